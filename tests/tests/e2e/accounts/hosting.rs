//! Operating a public installation: suspension, erasure, the footer, and what tenants share.

use std::time::Duration;

use reqwest::Method;
use serde_json::json;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, fails, json, ok};
use vigilmon_tests::mail::{MailServer, Protection};
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

const OWNER: &str = "owner@acme.example";
const REASON: &str = "Checks <without> consent";

fn tenant(up: &Up, name: &str, flags: &str) -> Cli {
    up.cli()
        .env("VIGILMON_TOKEN", &add_project(&up.cli(), name, flags))
}

fn add_webhook(cli: &Cli, receiver: &Receiver, inbox: &str) {
    let url = receiver.url(inbox);
    ok(
        cli,
        &format!("channel add {inbox} --webhook {url} --secret {SECRET}"),
    );
}

/// Returns its ping URL.
fn add_heartbeat(cli: &Cli, name: &str) -> String {
    ok(cli, &format!("heartbeat add {name} --every 1h"));
    let shown = json(cli, &format!("heartbeat show {name}"));
    shown["ping_url"].as_str().unwrap().to_owned()
}

fn post(url: &str, body: &str) -> u16 {
    let response = background::send(Method::POST, url, "application/json", body.as_bytes());
    response.unwrap().status
}

/// Waits until the inbox has this many notifications, and returns each as `TYPE MONITOR`.
fn wait_for(receiver: &Receiver, inbox: &str, count: usize) -> Vec<String> {
    wait::until_true("the notifications arrive", WAIT_TIMEOUT, || {
        receiver.messages(inbox).len() >= count
    });
    let messages = receiver.messages(inbox).into_iter();
    messages
        .map(|it| format!("{} {}", it.kind(), it.monitor()))
        .collect()
}

#[test]
fn an_object_that_was_removed_during_a_suspension_returns_as_the_tenant_left_it() {
    let (mut up, receiver, site) = (
        Up::start(&Options::new()),
        Receiver::start(),
        Target::start(),
    );
    let acme = tenant(&up, "acme", "--trusted");
    let operator = up.cli().env("VIGILMON_PROJECT", "acme");
    add_webhook(&acme, &receiver, "hook");
    ok(
        &acme,
        &format!("monitor add site --http {} --every 1s", site.url()),
    );
    let job = add_heartbeat(&acme, "job");
    add_heartbeat(&acme, "old");
    ok(&acme, "heartbeat pause old");
    let changes = || operator.rows(&["changes"]);
    let before = changes().len();
    ok(&operator, "project set acme --suspend quota");
    assert_eq!(changes().len(), before + 1, "all pauses are one commit");
    let removals = [
        "monitor remove site",
        "heartbeat remove job",
        "heartbeat remove old",
    ]
    .map(|line| {
        ok(&operator, line);
        changes()[0]["id"].as_str().unwrap().to_owned()
    });
    ok(&operator, "project set acme --resume");
    assert!(ok(&up.cli(), "audit -o json").contains("suspended: quota"));

    up.start_again(&Options::new());
    let undone = removals.map(|id| ok(&acme, &format!("undo {id}")));
    assert_eq!(
        undone.map(|it| it.contains("(paused)")),
        [false, false, true]
    );
    site.behave(Behaviour::status(503));
    wait_for(&receiver, "hook", 1);
    assert_eq!(post(&format!("{job}/fail"), ""), 200);
    assert_eq!(
        wait_for(&receiver, "hook", 2),
        ["incident.opened site", "incident.opened job"]
    );
}

#[test]
fn a_suspended_project_is_silent_and_pages_once_after_it_is_resumed() {
    let (receiver, site, control) = (Receiver::start(), Target::start(), Target::start());
    let options = Options::new();
    let mut up = Up::start(&options);
    let (operator, acme) = (up.cli(), tenant(&up, "acme", "--trusted"));
    add_webhook(&acme, &receiver, "hook");
    site.behave(Behaviour::status(503));
    for (cli, name, target) in [(&acme, "site", &site), (&operator, "control", &control)] {
        ok(
            cli,
            &format!("monitor add {name} --http {} --every 1s", target.url()),
        );
    }
    let job = add_heartbeat(&acme, "job");
    add_heartbeat(&acme, "old");
    ok(&acme, "heartbeat pause old");
    ok(
        &acme,
        "status-page add acme --title Acme --monitors site --host status.acme.example",
    );
    let incoming = ok(&acme, "incoming url");
    let by_slug = json(&acme, "heartbeat key")["url_prefix"]
        .as_str()
        .unwrap()
        .to_owned();
    wait_for(&receiver, "hook", 1);

    let done = operator.run(&["project", "set", "acme", "--suspend", REASON]);
    assert!(
        done.out.contains("suspended") && done.err.contains("nobody was emailed"),
        "{done:#?}"
    );
    let resolved = ["incident.opened site", "incident.resolved site"];
    assert_eq!(wait_for(&receiver, "hook", 2), resolved);
    let page = |up: &Up| {
        let on_domain = |header| {
            let headers = [(header, "status.acme.example")];
            background::request(Method::GET, &up.url("/"), &headers)
                .unwrap()
                .status
        };
        let on_path = background::get(&up.url("/status/acme")).unwrap().status;
        [on_path, on_domain("host"), on_domain("x-forwarded-host")]
    };
    for is_restarted in [false, true] {
        if is_restarted {
            up.start_again(&options);
        }
        control.wait_for_hits(&["us-east"], 2, WAIT_TIMEOUT);
        let checks = site.hits().len();
        for line in [
            "monitor resume site",
            "monitor check site",
            "channel test hook",
        ] {
            assert!(fails(&acme, line, 5).contains(REASON), "{line}");
        }
        assert_eq!(post(&format!("{job}/fail"), ""), 200);
        assert_eq!(post(&format!("{by_slug}new?create=1"), ""), 403);
        assert_eq!(post(incoming.trim(), r#"{"alerts": [{}]}"#), 403);
        assert_eq!(page(&up), [404; 3]);
        assert!(ok(&acme, "export").contains("site"));
        assert_eq!(json(&acme, "project show")["suspension_reason"], REASON);
        assert!(ok(&operator, "project list").contains(REASON));
        control.wait_for_hits(&["us-east"], 3, WAIT_TIMEOUT);
        assert_eq!(site.hits().len(), checks);
        assert_eq!(wait_for(&receiver, "hook", 2), resolved);
    }

    ok(&operator, "project set acme --resume");
    assert_eq!(page(&up), [200; 3]);
    assert_eq!(
        wait_for(&receiver, "hook", 3)[2..],
        ["incident.opened site"]
    );
    assert_eq!(post(&format!("{job}/fail"), ""), 200);
    assert_eq!(wait_for(&receiver, "hook", 4)[3..], ["incident.opened job"]);
    assert_eq!(json(&acme, "heartbeat show old")["status"], "paused");
    assert!(ok(&acme, "audit").contains("project.update"));
}

#[test]
fn an_alert_that_a_suspension_withheld_is_sent_when_it_ends() {
    let (up, receiver) = (Up::start(&Options::coordinator()), Receiver::start());
    let (operator, acme) = (up.cli(), tenant(&up, "acme", "--trusted"));
    add_webhook(&acme, &receiver, "hook");
    ok(&operator, "project set acme --suspend unpaid");
    // Only an operator can activate something.
    ok(&operator, "--project acme heartbeat add job --every 1h");
    let job = json(&operator, "--project acme heartbeat show job");
    assert_eq!(
        post(&format!("{}/fail", job["ping_url"].as_str().unwrap()), ""),
        200
    );
    wait::until_true("the alert is withheld", WAIT_TIMEOUT, || {
        json(&acme, "channel deliveries hook")
            .to_string()
            .contains("the project is suspended")
    });
    assert!(receiver.attempts("hook").is_empty());
    ok(&operator, "project set acme --resume");
    assert_eq!(wait_for(&receiver, "hook", 1), ["incident.opened job"]);
}

#[test]
fn the_users_of_a_suspended_project_learn_the_reason() {
    let mail = MailServer::start();
    let up = Up::start(&Options::coordinator().smtp(&mail).args(&["--sign-up"]));
    let owner = Visitor::sign_up(&up, &mail, OWNER, "acme");
    let (operator, plan) = (Visitor::operator(&up), "/projects/acme/settings/plan");
    let suspend = |reason| operator.post(plan, &[("suspension_reason", reason)]);
    suspend(" ").expect(422).shows("is empty");
    suspend(REASON).expect(200).shows(OWNER);
    let notice = "This project is suspended, and nothing is monitored: Checks ";
    let email = wait::until("the owner is emailed", WAIT_TIMEOUT, || {
        mail.messages().into_iter().nth(1)
    });
    assert_eq!(email.to, [OWNER]);
    assert!(email.text.unwrap().contains(&format!("{notice}<without>")));
    let overview = owner.get("/projects/acme/").expect(200).shows(notice);
    assert!(!overview.body.contains("<without>"));
    owner.post(&format!("{plan}/resume"), &[]).expect(403);

    operator.post(&format!("{plan}/resume"), &[]).expect(303);
    assert!(!owner.get("/projects/acme/").body.contains(notice));
    let rest = Rest::admin(&up);
    let update = |name: &str, body| rest.patch(&format!("/projects/{name}"), &body);
    let long = json!({ "suspension_reason": "a".repeat(201), "min_every_seconds": 0 });
    assert_eq!(
        update("acme", long).invalid_keys(),
        ["min_every_seconds", "suspension_reason"]
    );
    update("default", json!({ "suspension_reason": "mistake" })).error(409);
    for reason in ["unpaid", ""] {
        let project = update("acme", json!({ "suspension_reason": reason })).data(200);
        assert_eq!(
            project["suspension_reason"].as_str().unwrap_or_default(),
            reason
        );
    }
    fails(&up.cli(), "project set acme --suspend ''", 2);
}

#[test]
fn the_history_of_a_removed_project_is_erased() {
    let mail = MailServer::start();
    let options = Options::coordinator().smtp(&mail);
    let mut up = Up::start(&options);
    let (acme, other) = (
        tenant(&up, "acme", "--trusted"),
        tenant(&up, "other", "--trusted"),
    );
    let operator = up.cli();
    for (cli, mark) in [(&acme, "erased"), (&other, "kept"), (&operator, "own")] {
        for channel in ["former", "current"] {
            let address = format!("{channel}@{mark}-canary.example");
            ok(cli, &format!("channel add {channel} --email {address}"));
        }
        let job = add_heartbeat(cli, &format!("{mark}-canary"));
        assert_eq!(
            post(&format!("{job}/fail"), &format!("output {mark}-canary")),
            200
        );
        wait::until_true("both deliveries are logged", WAIT_TIMEOUT, || {
            let is_sent =
                |channel| ok(cli, &format!("channel deliveries {channel}")).contains("sent");
            is_sent("former") && is_sent("current")
        });
        ok(cli, "channel remove former");
    }
    let backup_has = |up: &Up, text: &str| {
        let file = tempfile::tempdir().unwrap();
        let path = file.path().join("backup");
        up.cli().ok(&["backup", path.to_str().unwrap()]);
        String::from_utf8_lossy(&std::fs::read(path).unwrap()).contains(text)
    };
    let history = || ["export", "audit", "channel deliveries current"].map(|it| json(&other, it));
    let before = history();
    ok(&operator, "project remove acme --force");
    assert!(backup_has(&up, "erased-canary"));
    let successor = tenant(&up, "acme", "");

    up.start_again(&options);
    wait::until_true("the history is erased", WAIT_TIMEOUT, || {
        !backup_has(&up, "erased-canary")
    });
    assert!(backup_has(&up, "former@kept-canary") && backup_has(&up, "former@own-canary"));
    assert_eq!(history(), before);
    assert!(ok(&successor, "audit").contains("token.create"));
}

#[test]
fn the_footer_is_on_the_dashboard_and_the_account_pages_only() {
    let mail = MailServer::start();
    let options = Options::coordinator().smtp(&mail).args(&["--sign-up"]);
    let mut up = Up::start(&options);
    let cli = up.cli();
    add_heartbeat(&cli, "job");
    ok(&cli, "status-page add public --title Status --monitors job");
    let footer = "[Terms](https://example.org/terms) <b> [Bad](javascript:alert(1))";
    cli.ok(&["settings", "set", "--footer", footer]);
    let too_long = format!("settings set --footer {}", "a".repeat(1001));
    assert!(fails(&cli, &too_long, 1).contains("--footer: is too long"));
    up.start_again(&options);
    assert_eq!(json(&cli, "settings show")["footer"], footer);

    let (operator, visitor) = (Visitor::operator(&up), Visitor::new(&up));
    let has_footer = |visitor: &Visitor, path| {
        let body = visitor.get(path).expect(200).body;
        assert!(!body.contains("href=\"javascript") && !body.contains("</a> <b>"));
        body.contains("href=\"https://example.org/terms\"")
    };
    assert!(has_footer(&operator, "/heartbeats"));
    assert!(has_footer(&visitor, "/sign-in") && has_footer(&visitor, "/account/sign-up"));
    assert!(!has_footer(&operator, "/wall") && !has_footer(&visitor, "/status/public"));
    ok(&cli, "settings set --footer ''");
    assert!(!has_footer(&visitor, "/sign-in"));
}

#[test]
fn a_failing_smtp_server_pages_the_operator() {
    assert_smtp_failure_pages(
        ("AUTH", "454 4.7.0 directory unavailable"),
        "directory unavailable",
    );
}

#[test]
fn a_sender_that_is_rejected_with_the_recipient_or_the_message_pages_the_operator() {
    let at_recipient =
        format!("553 5.7.1 <alerts@example.org>: Sender address rejected for {OWNER}");
    let at_message = "550 5.4.5 Daily user sending limit exceeded";
    std::thread::scope(|scope| {
        scope.spawn(|| assert_smtp_failure_pages((OWNER, &at_recipient), "sender was rejected"));
        assert_smtp_failure_pages(("DATA", at_message), "sender was rejected");
    });
}

fn assert_smtp_failure_pages(rejection: (&str, &str), expected: &str) {
    let login = Some(("user", "password"));
    let (mail, receiver) = (
        MailServer::start_with(Protection::None, login),
        Receiver::start(),
    );
    let options = Options::coordinator().smtp(&mail);
    let up = Up::start(&options.env("VIGILMON_SMTP_URL", &mail.url_for(login)));
    let acme = tenant(&up, "acme", "--trusted");
    add_webhook(&up.cli(), &receiver, "operator");
    ok(&acme, &format!("channel add email --email {OWNER}"));
    mail.refuse(&[rejection]);
    assert_eq!(
        post(&format!("{}/fail", add_heartbeat(&acme, "job")), ""),
        200
    );
    let page = receiver.wait_for("operator", "a page", Duration::from_secs(200), |_| true);
    assert_eq!(page.body["data"]["reason"]["code"], "smtp_failing");
    let text = page.body.to_string();
    assert!(text.contains(expected) && !text.contains("acme"), "{text}");

    mail.refuse(&[]);
    ok(&up.cli(), "settings test-email ops@example.org");
    receiver.wait_for("operator", "the resolution", WAIT_TIMEOUT, |it| {
        it.kind() == "system.resolved"
    });
    assert_eq!(receiver.messages("operator").len(), 2);
}

#[test]
fn expensive_regular_expressions_are_rejected_until_a_project_is_trusted() {
    let up = Up::start(&Options::new());
    let (operator, acme) = (up.cli(), tenant(&up, "acme", ""));
    let costly = format!("(?i){}", r"[\p{Greek}]".repeat(8));
    let file = up.directory().join("acme.yaml");
    let route =
        format!("routes: [{{name: file, match: {{labels: ['a=~{costly}']}}, to: [nobody]}}]");
    std::fs::write(&file, route).unwrap();
    ok(
        &acme,
        r"monitor add shop --http https://shop.invalid --matches (?i)pay[\s\S]*ok",
    );
    let lines = [
        format!("route add night --label a=~{costly} --to nobody"),
        format!("monitor add new --http https://shop.invalid --matches {costly}"),
        format!("monitor edit shop --not-matches {costly}"),
        format!("apply -f {}", file.display()),
    ];
    let check = format!("monitor check https://shop.invalid --matches {costly}");
    for line in lines.iter().chain([&check]) {
        assert!(fails(&acme, line, 1).contains("remove `(?i)`"), "{line}");
    }
    ok(&operator, "project set acme --trusted");
    for line in &lines {
        ok(&acme, line);
    }
    ok(&operator, "project set acme --untrusted");
    ok(&acme, "monitor edit shop --every 5m");
    ok(&acme, "route edit night --severity warning");
}

#[test]
fn sign_ups_have_a_visible_total_that_resets_do_not_share() {
    let mail = MailServer::start();
    let mut up = Up::start(&Options::coordinator().smtp(&mail).args(&["--sign-up"]));
    Visitor::set_up(&up, OWNER);
    let visitor = Visitor::new(&up);
    let sign_up = |email: &str| visitor.post("/account/sign-up", &[("email", email)]);
    mail.refuse(&[("new@example.org", "550 5.1.1 no such user")]);
    sign_up("new@example.org")
        .expect(200)
        .shows("is being sent");
    wait::until_true("the email fails", WAIT_TIMEOUT, || {
        up.process().log().contains("account email not sent")
    });
    mail.refuse(&[]);
    sign_up("new@example.org").expect(200);
    visitor.get(&mail.link_to("new@example.org", 0)).expect(200);

    // An address with an account counts too.
    sign_up(OWNER).expect(200);
    for n in 3..100 {
        sign_up(&format!("{n}@example.org")).expect(200);
    }
    for email in ["late@example.org", OWNER] {
        let page = sign_up(email)
            .expect(429)
            .shows("Too many sign-ups. Try again in ");
        assert!(page.header("retry-after").is_some());
    }
    visitor
        .post("/account/forgot", &[("email", OWNER)])
        .expect(200);
    visitor
        .get(&mail.link_to(OWNER, 0))
        .shows("Reset your password");
}
