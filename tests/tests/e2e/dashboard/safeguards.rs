//! Confirmations, kept input, and failures that must stay visible.

use reqwest::Method;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, json, ok};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Page, Visitor, value};
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

#[track_caller]
fn assert_shows(page: &Page, status: u16, text: &str) {
    assert!(
        page.status == status && page.body.contains(text),
        "{}: {}",
        page.status,
        page.body
    );
}

/// Selects the checkbox of a confirmation, and submits the form again with `changes`.
#[track_caller]
fn confirm(user: &Visitor, path: &str, page: &Page, changes: &[(&str, &str)]) -> Page {
    assert_shows(page, 422, "Not saved yet.");
    let body = page
        .body
        .replace("name=\"confirmed\"", "name=\"confirmed\" checked");
    user.submit_form(
        path,
        &Page {
            body,
            ..page.clone()
        },
        changes,
    )
}

fn ping(url: &str, body: &[u8]) {
    let response = background::send(Method::POST, url, "application/json; charset=utf-16", body);
    assert_eq!(response.unwrap().status, 200);
}

fn last_body(cli: &Cli) -> String {
    let number = json(cli, "heartbeat pings job")[0]["number"].take();
    ok(cli, &format!("heartbeat body job {number}"))
}

fn start_with_job() -> (Up, String) {
    let up = Up::start(&Options::coordinator());
    let url = ok(&up.cli(), "heartbeat add job --every 1h");
    (up, url.trim().to_owned())
}

fn incident_page(up: &Up) -> String {
    format!(
        "/incidents/{}",
        json(&up.cli(), "incident list")[0]["id"].as_str().unwrap()
    )
}

#[test]
fn a_body_in_utf_16_reports_a_failure_and_is_stored_as_utf_8() {
    let (up, url) = start_with_job();
    let report = r#"{"status":"fail","message":"Größe"}"#;
    let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| {
        Vec::from_iter(format!("\u{feff}{text}").encode_utf16().flat_map(bytes))
    };
    for body in [
        utf16(report, u16::to_le_bytes),
        utf16(report, u16::to_be_bytes),
        report.into(),
    ] {
        ping(&url, b"");
        ping(&url, &body);
        assert_eq!(json(&up.cli(), "heartbeat show job")["status"], "down");
        assert_eq!(last_body(&up.cli()).trim(), report);
    }
    let log = String::from_iter((0..20_000).map(|n| n.to_string() + "\n"));
    ping(&url, &utf16(&log, u16::to_le_bytes));
    let stored = last_body(&up.cli());
    let (_, end) = stored.split_once(" bytes omitted ...]\n").unwrap();
    assert!(stored.starts_with("0\n1\n") && log.ends_with(end) && end.len() > 7000);
}

#[test]
fn viewers_and_channels_get_no_ping_url_from_a_job() {
    let ((up, url), receiver) = (start_with_job(), Receiver::start());
    let (cli, token) = (up.cli(), url.rsplit('/').next().unwrap());
    ok(
        &cli,
        &format!(
            "channel add hook --webhook {} --secret {}",
            receiver.url("hook"),
            vigilmon_tests::receiver::SECRET
        ),
    );
    let other = ok(&cli, "heartbeat add other --every 1h");
    let (other, other_token) = (other.trim(), other.trim().rsplit('/').next().unwrap());
    let is_redacted = |text: &str| !text.contains(token) && !text.contains(other_token);
    let hidden = other.replace("/ping/", "/pi\u{1b}[0m\u{200b}ng/");
    let log = format!("+ curl {url}/start\r\n\u{1b}[31mkept\n+ curl {hidden}\n");
    ping(
        &format!("{url}/fail?msg=curl+{other}+failed"),
        log.as_bytes(),
    );
    let alert = receiver
        .wait_for("hook", "the alert", WAIT_TIMEOUT, |_| true)
        .body
        .to_string();
    assert!(
        alert.contains("/ping/… failed") && is_redacted(&alert),
        "{alert}"
    );

    assert!(last_body(&cli).ends_with(&log.replace(token, "…")));
    let secret = ok(&cli, "token add --role viewer");
    let viewer = up.cli().env("VIGILMON_TOKEN", secret.trim());
    let body = last_body(&viewer);
    assert!(
        body.contains("/ping/…\r\n") && body.contains("kept") && is_redacted(&body),
        "{body}"
    );
    let viewer = Visitor::with_token(&up, secret.trim());
    for path in ["/heartbeats/job", &incident_page(&up)] {
        let page = viewer.open(path).shows("kept").body;
        assert!(is_redacted(&page) && !page.contains(" stored<"), "{page}");
    }
}

#[test]
fn successes_do_not_evict_the_output_of_the_last_failure() {
    let (mut up, url) = start_with_job();
    let path = url.strip_prefix(&up.url("")).unwrap().to_owned();
    for output in ["older failure", "newer failure"] {
        ping(&format!("{url}/fail"), output.as_bytes());
    }
    for n in 0..12 {
        if n == 5 {
            up.start_again(&Options::coordinator());
        }
        ping(&up.url(&path), format!("success {n}").as_bytes());
    }
    let operator = Visitor::operator(&up);
    assert!(
        !operator
            .get(&incident_page(&up))
            .body
            .contains("no longer stored")
    );
    let page = operator
        .open("/heartbeats/job?pings=all")
        .shows("success 2")
        .shows("success 11")
        .body;
    assert_eq!(page.matches("no longer stored").count(), 3);
}

#[test]
fn a_status_page_publishes_an_own_name_only_after_a_confirmation() {
    let (up, _) = start_with_job();
    ok(&up.cli(), "heartbeat add db-internal --every 1h");
    let (editor, new) = (Visitor::with_role(&up, "editor"), "/new/status-page");
    let submit = |path, changes: &[_]| editor.submit_form(path, &editor.get(path), changes);
    let invalid = submit(new, &[("name", "Not valid"), ("monitors", "job")]);
    assert!(invalid.status == 422 && !invalid.body.contains("Not saved yet."));
    let asked = submit(
        new,
        &[("title", "Acme"), ("name", "acme"), ("monitors", "job")],
    );
    assert_shows(&asked, 422, "heartbeat names: job. To hide");
    assert_eq!(value(&asked, "title"), "Acme");
    assert_shows(
        &editor.submit_form(new, &asked, &[]),
        422,
        "Publish these names",
    );
    let more = confirm(&editor, new, &asked, &[("monitors", "job\ndb-internal")]);
    assert_shows(&more, 422, "names: db-internal, job. ");
    assert_eq!(
        background::get(&up.url("/status/acme")).unwrap().status,
        404
    );
    let saved = confirm(
        &editor,
        new,
        &asked,
        &[("monitors", "job\ndb-internal=Database")],
    );
    assert_eq!(saved.status, 303);

    let edit = "/publish/pages/acme/edit";
    assert_eq!(submit(edit, &[("title", "Shop")]).status, 303);
    assert_shows(
        &submit(edit, &[("monitors", "job\nCore/db-internal")]),
        422,
        "names: db-internal. ",
    );
}

#[test]
fn a_customers_report_is_widened_only_after_a_confirmation() {
    let up = Up::start(&Options::coordinator());
    let add = "channel add acme --slack https://hooks.slack.com/services/a/b/c --report monthly";
    ok(
        &up.cli(),
        &format!("{add} --report-label customer=acme --report-only"),
    );
    let (editor, edit) = (
        Visitor::with_role(&up, "editor"),
        "/alerts/channels/acme/edit",
    );
    let submit = |changes: &[_]| editor.submit_form(edit, &editor.get(edit), changes);
    assert_shows(
        &submit(&[("report.every", "off")]),
        422,
        "to stop the report, delete the channel",
    );
    let both = submit(&[("report.labels", ""), ("report.only", "false")]);
    assert_shows(&both, 422, "and heartbeat. This report covers");
    for (change, label, before, target) in [
        (
            ("report.labels", ""),
            "Report on all monitors",
            "customer",
            "99",
        ),
        (
            ("report.only", "false"),
            "Send alerts to this channel",
            "only: true",
            "98",
        ),
    ] {
        let asked = submit(&[change]);
        assert_shows(&asked, 422, label);
        assert!(ok(&up.cli(), "export").contains(before));
        assert!(confirm(&editor, edit, &asked, &[]).status < 400);
        assert!(!ok(&up.cli(), "export").contains(before));
        assert!(submit(&[("report.target", target)]).status < 400);
    }
}

#[test]
fn a_demotion_revokes_tokens_only_after_a_confirmation() {
    let up = Up::start(&Options::coordinator());
    let (operator, cli) = (Visitor::set_up(&up, "ops@example.org"), up.cli());
    let link = ok(&cli, "member invite dev@example.org --role admin");
    let developer = Visitor::join(&up, link.trim());
    for (label, role) in [("deploy", "admin"), ("metrics", "viewer")] {
        developer
            .post("/settings/tokens", &[("label", label), ("role", role)])
            .expect(200);
    }
    let demote = |confirmed| {
        let form = [
            ("email", "dev@example.org"),
            ("role", "editor"),
            ("confirmed", confirmed),
        ];
        operator.post("/settings/members/role", &form)
    };
    let sentence = "This permanently revokes the admin token deploy in default.";
    demote("yes").expect(422).shows(sentence);
    developer.get("/settings/tokens").expect(200);
    demote(sentence).shows("revoked the admin token deploy");
    developer.get("/settings/tokens").expect(403);
}

#[test]
fn the_sign_up_setting_lists_the_regions_that_it_opens() {
    let up = Up::start(&Options::coordinator());
    let page = || Visitor::operator(&up).get("/settings/server");
    page().shows("Allow sign-up</label>");
    ok(&up.cli(), "region add eu");
    ok(&up.cli(), "region add office --private");
    page().shows("from the shared regions: eu</label>");
}

#[test]
fn a_placeholder_inside_a_hidden_body_is_rejected() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    ok(&cli, "region add eu");
    let body = r#"{"username":"a","password":"hunter2"}"#;
    cli.ok(&[
        "monitor",
        "add",
        "login",
        "--http",
        "https://shop.invalid",
        "--method",
        "POST",
        "--body",
        body,
    ]);
    let template = r#"{"token": "hunter2"}"#;
    cli.ok(&[
        "channel",
        "add",
        "hook",
        "--webhook",
        "https://shop.invalid",
        "--template",
        template,
    ]);
    let editor = Visitor::with_role(&up, "editor");
    for (path, field, text) in [
        ("/monitors/login/edit", "http.body", body),
        ("/alerts/channels/hook/edit", "webhook.template", template),
    ] {
        let form = editor.get(path);
        assert_shows(&form, 200, "The stored value is hidden.");
        let rejected = editor.submit_form(path, &form, &[(field, &text.replace("hunter2", "…"))]);
        assert_shows(&rejected, 422, "contains the placeholder");
    }
    assert_eq!(
        ok(&cli, "export --show-secrets").matches("hunter2").count(),
        2
    );
}

#[test]
fn a_tenant_learns_that_an_invitation_failed_and_keeps_a_denied_form() {
    let mail = MailServer::start();
    let up = Up::start(&Options::coordinator().smtp(&mail));
    let token = add_project(&up.cli(), "acme", "");
    let tenant = Visitor::with_token(&up, &token);
    mail.refuse(&[("typo@example.org", "550 5.1.1 internal detail")]);
    let invite = |email| {
        tenant.post(
            "/projects/acme/settings/members",
            &[("email", email), ("role", "viewer")],
        )
    };
    let failed = invite("typo@example.org").shows("could not be sent. Check the address");
    assert!(!failed.body.contains("internal detail"));
    invite("dev@example.org").shows("An email is being sent to dev@example.org.");

    ok(&up.cli(), "--project acme heartbeat add job --every 1h");
    let form = [
        ("title", "Kept title"),
        ("name", "acme"),
        ("monitors", "job=Job"),
        ("host", "status.example.org"),
    ];
    tenant
        .post("/projects/acme/new/status-page", &form)
        .expect(422)
        .shows("Kept title");
}

#[test]
fn the_delete_form_lists_the_consequences() {
    let mail = MailServer::start();
    let up = Up::start(&Options::coordinator().smtp(&mail));
    let url = ok(&up.cli(), "heartbeat add job --every 1h");
    ok(
        &up.cli(),
        "status-page add shop --title Shop --monitors job --subscriptions on",
    );
    let (operator, note) = (Visitor::operator(&up), "sends no resolution");
    let page = operator
        .open("/heartbeats/job")
        .shows("class=\"consequences");
    assert!(!page.body.contains(note));
    ping(&format!("{}/fail", url.trim()), b"");
    operator.open("/heartbeats/job").shows(note);
}

#[test]
fn an_old_alert_can_be_resent_from_its_incident() {
    let ((up, url), hook) = (start_with_job(), vigilmon_tests::target::Target::start());
    let cli = up.cli();
    let channel = json(&cli, &format!("channel add hook --webhook {}", hook.url()));
    ping(&format!("{url}/fail"), b"");
    let (operator, incident) = (Visitor::operator(&up), incident_page(&up));
    let delivery = wait::until("Resend is offered", WAIT_TIMEOUT, || {
        let page = operator.get(&incident).body;
        Some(
            page.split_once("id=\"resend-")?
                .1
                .split_once('"')?
                .0
                .to_owned(),
        )
    });
    let id = incident.rsplit('/').next().unwrap();
    let action = format!(
        "/alerts/channels/{}/resend",
        channel["id"].as_str().unwrap()
    );
    let form = [
        ("delivery", &*delivery),
        ("incident", id),
        ("back", "incident"),
        ("sure", "yes"),
    ];
    assert_eq!(operator.post(&action, &form).location(), Some(&*incident));
    assert_eq!(hook.hits().len(), 2);
}

#[test]
fn a_reload_creates_no_second_token_or_channel() {
    let up = Up::start(&Options::coordinator());
    let admin = Visitor::with_role(&up, "admin");
    let unlabeled = admin.post("/settings/tokens", &[("label", " "), ("role", "viewer")]);
    assert_shows(&unlabeled, 422, "enter what the token is for");
    let (path, url) = (
        "/new/channel/webhook",
        [("webhook.url", "https://shop.invalid")],
    );
    let form = admin.get(path);
    assert_shows(&admin.submit_form(path, &form, &url), 200, "Signing secret");
    let again = admin.submit_form(path, &form, &url);
    assert_shows(&again, 422, "already exists");
    assert_eq!(up.cli().rows(&["channel", "list"]).len(), 1);
    assert_shows(&admin.submit_form(path, &again, &[]), 200, "Signing secret");
}

#[test]
fn an_exclusion_changes_the_error_budget_immediately() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let url = ok(&cli, "heartbeat add job --every 1h --label tier=1");
    ok(&cli, "objective add jobs --label tier=1 --target 99");
    for suffix in ["", "/fail"] {
        ping(&format!("{}{suffix}", url.trim()), b"");
        std::thread::sleep(std::time::Duration::from_secs(2));
    }
    ping(url.trim(), b"");
    let before = json(&cli, "objective list");
    let incident = incident_page(&up);
    ok(
        &cli,
        &format!("incident exclude {}", incident.rsplit('/').next().unwrap()),
    );
    assert_ne!(json(&cli, "objective list"), before);
}
