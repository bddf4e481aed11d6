//! What the dashboard shows about the recipients of alerts, and about the problems that stop them.

use vigilmon_tests::command_line::{add_project, json, ok};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

const LINE: &str = "could stop an alert";
const ONE_PROBLEM: &str = ">1 problem could stop an alert";

/// The overview after a new diagnosis.
fn diagnosed_overview(operator: &Visitor) -> String {
    operator.get("/settings/diagnostics").expect(200);
    operator.get("/").body
}

#[test]
fn a_failed_test_is_a_problem_until_one_succeeds() {
    let (up, hook) = (
        Up::start(&Options::new().args(&["--regions", "local"])),
        Target::start(),
    );
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    ok(&cli, &format!("channel add pager --webhook {}", hook.url()));
    ok(&cli, "heartbeat add job --every 1h");
    hook.behave(Behaviour::status(403));
    assert_eq!(cli.run(&["channel", "test", "pager"]).code, 1);
    operator
        .get("/settings/diagnostics")
        .shows("the last delivery to pager failed");
    wait::until_true_slow("the failure is counted", WAIT_TIMEOUT, || {
        diagnosed_overview(&operator).contains(ONE_PROBLEM)
    });
    hook.behave(Behaviour::healthy());
    ok(&cli, "channel test pager");
    assert!(!diagnosed_overview(&operator).contains(LINE));
}

#[test]
fn unrouted_info_alerts_are_not_counted_and_hide_no_others() {
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let (cli, operator, hook) = (up.cli(), Visitor::operator(&up), Target::start());
    ok(&cli, &format!("channel add pager --webhook {}", hook.url()));
    ok(&cli, "route add prod --label env=prod --to pager");
    for n in 0..12 {
        ok(
            &cli,
            &format!("heartbeat add dev-{n} --every 1h --severity info"),
        );
    }
    let flags = "--severity info --degraded-latency 2s";
    ok(
        &cli,
        &format!("monitor add dev --http {} {flags}", hook.url()),
    );
    ok(&cli, &format!("channel add chat --webhook {}", hook.url()));
    let page = operator
        .get("/settings/diagnostics")
        .shows("degraded warnings for dev")
        .shows("Routing system incidents");
    assert!(!page.body.contains("the first route"));
    ok(&cli, "route add chat --label env=test --to chat");
    ok(&cli, "route add system --event system --to pager");
    wait::until_true_slow("nothing is counted", WAIT_TIMEOUT, || {
        !diagnosed_overview(&operator).contains(LINE)
    });
    ok(&cli, "heartbeat add payments --every 1h");
    assert!(diagnosed_overview(&operator).contains(ONE_PROBLEM));
    ok(&cli, "heartbeat add backup --every 1h --severity warning");
    let page = operator
        .get("/settings/diagnostics")
        .shows("Review routing");
    let (_, rest) = page.body.split_once("when payments fails").unwrap();
    let (critical, _) = rest.split_once("when backup fails").unwrap();
    assert!(critical.contains("Review routing"));
}

#[test]
fn admins_see_the_number_of_problems_in_their_project() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let tenant = add_project(&cli, "acme", "");
    let editor = json(&cli, "token add --role editor --label editor");
    ok(&cli, "heartbeat add job --every 1h");
    ok(&cli, "--project acme heartbeat add job --every 1h");
    wait::until_true_slow("the missing channel is counted", WAIT_TIMEOUT, || {
        operator.get("/").body.contains(LINE)
    });
    let admin = Visitor::with_token(&up, &tenant);
    let link = format!("/projects/acme/alerts/routing\"{ONE_PROBLEM}");
    wait::until_true_slow("the unrouted heartbeat is counted", WAIT_TIMEOUT, || {
        admin.open("/projects/acme/").body.contains(&link)
    });
    operator.open("/projects/acme/").shows(&link);
    operator
        .open("/projects/acme/settings/diagnostics")
        .shows("no notifications are sent in project default")
        .shows("none active in project default");
    let page = Visitor::with_token(&up, editor["token"].as_str().unwrap()).open("/");
    assert!(!page.shows("1 heartbeat").body.contains(LINE));
    ok(&cli, "heartbeat remove job");
    assert!(!operator.get("/").body.contains(LINE));
}

#[test]
fn a_page_lists_its_own_recipients_and_its_form_lists_none() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    for line in [
        "channel add pager --webhook http://127.0.0.1:9/a",
        "channel add lead --webhook http://127.0.0.1:9/b",
        "channel add primary --rotation pager",
        "route add urgent --severity critical --to primary --then 15m=lead",
        "heartbeat add backup --every 1h",
        "heartbeat add cleanup --every 1h --severity warning",
    ] {
        ok(&cli, line);
    }
    operator
        .get("/heartbeats/backup")
        .shows(">pager (on call for primary), lead (after 15m)<");
    operator.get("/heartbeats/cleanup").shows(">No channel<");
    operator
        .get("/heartbeats/cleanup/edit")
        .shows(">If a route matches, its channels are also notified.<");
}

#[test]
fn a_report_links_to_a_prefilled_channel_that_lists_and_pickers_mark() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator) = (up.cli(), Visitor::operator(&up));
    let report = operator
        .get("/reports/uptime?label=customer=acme,env=prod")
        .body;
    assert!(
        !operator
            .get("/reports/uptime?q=acme")
            .body
            .contains("Send monthly")
    );
    let (before, _) = report.split_once("\">Send monthly").unwrap();
    let link = before.rsplit('"').next().unwrap().replace("&#38;", "&");
    operator
        .get(&link)
        .shows("value=\"monthly\" selected")
        .shows(">customer=acme\nenv=prod<")
        .shows("checked> Reports only");

    ok(
        &cli,
        "channel add acme --webhook http://127.0.0.1:9/a --report monthly --report-only",
    );
    operator.get("/alerts/channels").shows(">Reports only<");
    for form in [
        "/new/route",
        "/new/monitor/http",
        "/heartbeats/new",
        "/new/silence",
    ] {
        let page = operator.get(form).shows("> acme (reports only)<");
        assert!(!page.body.contains("> acme<"), "{form}");
    }
}

#[test]
fn the_error_page_of_a_form_has_sentences_and_links_back_to_its_own_host() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator, hook) = (up.cli(), Visitor::operator(&up), Target::start());
    ok(&cli, &format!("channel add pager --webhook {}", hook.url()));
    ok(&cli, "route add all --to pager");
    for (referer, has_link) in [
        (up.url("/alerts/channels/pager?x=1"), true),
        (up.url("//example.org/"), false),
        (
            "http://example.org/alerts/channels/pager?x=1".to_owned(),
            false,
        ),
    ] {
        let headers = [
            (
                "content-type",
                "application/x-www-form-urlencoded".to_owned(),
            ),
            ("cookie", operator.cookie_header()),
            ("origin", up.url("")),
            ("referer", referer),
        ];
        let headers = headers
            .map(|(name, value)| (http::HeaderName::from_static(name), value.parse().unwrap()));
        let url = up.url("/alerts/channels/pager/remove");
        let page = background::post(&url, &http::HeaderMap::from_iter(headers), b"sure=yes")
            .unwrap()
            .body;
        assert!(
            page.contains("<code>all</code>") && page.contains(".</p>") && !page.contains('`'),
            "{page}"
        );
        assert_eq!(page.contains(">Back<"), has_link, "{page}");
        assert_eq!(
            page.contains("href=\"/alerts/channels/pager?x=1\""),
            has_link
        );
    }
}

#[test]
fn an_alert_that_is_being_retried_is_listed_and_not_reported_as_sent() {
    let up = Up::start(&Options::coordinator());
    let (cli, operator, hook) = (up.cli(), Visitor::operator(&up), Target::start());
    hook.behave(Behaviour::status(503));
    ok(&cli, &format!("channel add pager --webhook {}", hook.url()));
    let job = json(&cli, "heartbeat add job --every 1h");
    background::get(&format!("{}/fail", job["ping_url"].as_str().unwrap())).unwrap();
    wait::until_true_slow("the first attempt fails", WAIT_TIMEOUT, || {
        operator
            .get("/alerts/channels/pager")
            .body
            .contains(">failed<")
    });
    let url = format!("{}?key=2", hook.url());
    let edited = cli.run(&["channel", "edit", "pager", "--webhook", &url]);
    assert_eq!(edited.code, 0);
    assert!(!edited.err.contains("previous settings"), "{}", edited.err);
    wait::until_true_slow("the list shows the retry", WAIT_TIMEOUT, || {
        operator
            .get("/alerts/channels")
            .body
            .contains("1 notification is being retried: ")
    });
}

#[test]
fn forms_show_the_failed_tests_and_the_warnings_that_the_cli_prints() {
    const TEST: &str = "the test failed or is still pending: ";
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let (cli, healthy, failing) = (up.cli(), Target::start(), Target::start());
    failing.behave(Behaviour::status(403));
    let (url, failing_url) = (healthy.url(), failing.url());
    for line in [
        format!("channel add phone --webhook {url}").as_str(),
        &format!("channel add mail --webhook {failing_url}"),
        "channel add primary --rotation phone+mail",
        "route add all --to primary",
        &format!("monitor add web --http {url} --label tier=1"),
        &format!("monitor add shop --http {url} --label tier=1"),
        "heartbeat add job --every 1h --label tier=1",
        "objective add gold --label tier=1 --target 99",
    ] {
        ok(&cli, line);
    }
    let editor = Visitor::with_role(&up, "editor");
    let test = ("do", "test");
    let new_channel = [("name", "new"), ("webhook.url", failing_url.as_str()), test];
    type Fields<'a> = &'a [(&'a str, &'a str)];
    let forms: [(&str, Fields<'_>, &str); 6] = [
        ("/alerts/channels/mail/edit", &[test], TEST),
        (
            "/alerts/channels/mail/edit",
            &[("tz", "Europe/Paris"), test],
            TEST,
        ),
        ("/new/channel/webhook", &new_channel, TEST),
        ("/monitors/web/edit", &[("labels", "")], "gold"),
        ("/heartbeats/job/edit", &[("labels", "")], "gold"),
        (
            "/reports/objectives/gold/edit",
            &[("labels", "tier=2")],
            "Warning: ",
        ),
    ];
    for (path, typed, warning) in forms {
        let page = editor.submit_form(path, &editor.get(path), typed);
        assert!(
            page.status == 200 && page.body.contains(warning),
            "{path}: {}",
            page.body
        );
    }
    let operator = Visitor::operator(&up);
    operator
        .post("/alerts/channels/primary/test", &[])
        .shows(TEST)
        .shows("mail: ");

    let step = cli.run(&["route", "edit", "all", "--then", "15m=phone"]);
    assert!(
        step.err.contains("escalate to a different channel"),
        "{}",
        step.err
    );
    ok(&cli, "route add other --label tier=1 --to phone");
    operator
        .post("/alerts/routing/all/remove", &[("sure", "yes")])
        .shows("no channel is notified about job, web");
}
