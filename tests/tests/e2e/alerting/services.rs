//! PagerDuty, Telegram, Teams and ntfy, and the acknowledgment link.

use reqwest::Method;
use vigilmon_tests::background::request;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::words;
use vigilmon_tests::services::{
    CANARY, GROUP, PAGERDUTY_KEY, SUPERGROUP, Services, TELEGRAM_TOKEN,
};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};
use crate::operations::secrets::assert_no_secret_in_directory;

/// Adds a channel for each service, named after its mock endpoint.
fn add_all(cli: &Cli, services: &Services) {
    let url = services.url("");
    for channel in [
        format!("pagerduty --pagerduty {PAGERDUTY_KEY} --url {url}/v2/enqueue"),
        format!("telegram --telegram {TELEGRAM_TOKEN}:{GROUP} --topic 42 --url {url}"),
        format!("teams --teams {url}/workflows/usual?sig={CANARY}"),
        format!("bare --teams {url}/workflows/bare --card bare"),
        format!("ntfy --ntfy {url}/{CANARY}"),
    ] {
        cli.ok(&words(&format!("channel add {channel}")));
    }
}

#[test]
fn every_service_is_notified_and_acknowledging_in_ntfy_stops_escalation() {
    let (mut fixture, services, site) = (Fixture::with_email(), Services::start(), Target::start());
    let cli = fixture.up.cli();
    add_all(&cli, &services);
    cli.ok(&words(
        "route add all --to pagerduty,telegram,teams,bare,ntfy,mail --then 30s=hook",
    ));
    fixture.add_monitor("api", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    for service in ["telegram", "teams", "bare", "ntfy"] {
        let payload = services.wait_for(service, 1, WAIT_TIMEOUT)[0].to_string();
        for part in ["DOWN: ", "503 Service Unavailable", "/incidents/", "/ack/"] {
            assert!(payload.contains(part), "{service}: {payload}");
        }
    }
    let mail = fixture.wait_for_mail("DOWN: ", "api");
    assert!(mail.text.unwrap().contains("/ack/") && mail.html.unwrap().contains("/ack/"));
    let push = services.wait_for("ntfy", 1, WAIT_TIMEOUT).remove(0);
    assert_eq!(push["priority"], 5);
    let button = &push["actions"][0];
    assert_eq!([&button["action"], &button["method"]], ["http", "POST"]);
    let link = button["url"].as_str().unwrap();
    let status = |method, link: &str| request(method, link, &[]).unwrap().status;
    let step = || cli.rows(&["channel", "deliveries", HOOK])[0]["result"].clone();
    assert_eq!(status(Method::POST, &link[..link.len() - 2]), 404);
    assert_eq!(status(Method::GET, link), 200);
    assert_eq!(step(), "waiting");

    assert_eq!(
        [status(Method::POST, link), status(Method::POST, link)],
        [200; 2]
    );
    // An escalation step is evaluated only when it is due.
    wait::until_true_slow("the escalation step is canceled", 3 * WAIT_TIMEOUT, || {
        step() == "suppressed"
    });
    site.behave(Behaviour::healthy());
    let events = services.wait_for("pagerduty", 3, WAIT_TIMEOUT);
    let actions: Vec<_> = events.iter().map(|event| &event["event_action"]).collect();
    assert_eq!(actions, ["trigger", "acknowledge", "resolve"]);
    let incident = cli.rows(&["incident", "list"]).remove(0);
    assert!(
        events
            .iter()
            .all(|event| event["dedup_key"] == incident["id"])
    );
    assert_eq!(
        [status(Method::GET, link), status(Method::POST, link)],
        [410; 2]
    );

    let trigger = cli
        .rows(&["channel", "deliveries", "pagerduty"])
        .pop()
        .unwrap();
    let again = cli.run(&[
        "channel",
        "deliveries",
        "pagerduty",
        "--resend",
        trigger["key"].as_str().unwrap(),
    ]);
    assert!(
        again.err.contains("the incident is resolved, so resending"),
        "{again:#?}"
    );

    let mut shown = fixture.up.process().log();
    for line in [
        "export",
        "channel list -o json",
        "channel deliveries ntfy -o json",
    ] {
        shown.push_str(&cli.ok(&words(line)));
    }
    fixture.up.stop();
    for secret in [CANARY, link.rsplit_once('/').unwrap().1] {
        assert!(!shown.contains(secret), "{shown}");
        assert_no_secret_in_directory(&fixture.up.data(), secret);
    }
}

#[test]
fn channels_survive_a_restart_an_export_and_a_form_submission() {
    let (mut up, services) = (Up::start(&Options::new()), Services::start());
    let cli = up.cli();
    add_all(&cli, &services);
    up.stop();
    up.start_again(&Options::new());
    let exported = cli.ok(&["export"]);
    let editor = Visitor::with_role(&up, "editor");
    for name in ["pagerduty", "telegram", "bare", "ntfy"] {
        let form = format!("/alerts/channels/{name}/edit");
        let saved = editor.submit_form(&form, &editor.get(&form), &[]);
        assert_eq!(saved.status, 303, "{}", saved.body);
    }
    let apply = |text: &str| {
        let file = up.directory().join("channels.yaml");
        std::fs::write(&file, text).unwrap();
        cli.run(&["apply", "-f", file.to_str().unwrap()])
    };
    assert!(apply(&exported).out.contains("no changes"), "{exported}");

    let test = |name| cli.ok(&["channel", "test", name]);
    test("pagerduty");
    let events = services.wait_for("pagerduty", 2, WAIT_TIMEOUT);
    assert_eq!(
        [&events[0]["event_action"], &events[1]["event_action"]],
        ["trigger", "resolve"]
    );
    assert_eq!(events[0]["dedup_key"], events[1]["dedup_key"]);
    assert!(test("teams").contains("202 Accepted; check the workflow's run history"));
    assert!(test("telegram").contains(&SUPERGROUP.to_string()));
    let posted = services.wait_for("telegram", 1, WAIT_TIMEOUT);
    assert_eq!(posted[0]["message_thread_id"], 42);
    let telegram = |url: &str| {
        let keys = format!("token: keep, chat: {SUPERGROUP}, url: '{url}'");
        apply(&format!(
            "channels: [{{name: telegram, telegram: {{{keys}}}}}]"
        ))
    };
    let elsewhere = Services::start();
    let rejected = telegram(&elsewhere.url(""));
    assert!(
        rejected
            .err
            .contains("cannot be reused when the host changes"),
        "{rejected:#?}"
    );
    assert_eq!(telegram("keep").code, 0);
    assert!(!test("telegram").contains("moved"));
}

#[test]
fn invalid_settings_fail_validation_or_report_the_services_error() {
    let (up, services) = (Up::start(&Options::new()), Services::start());
    let cli = up.cli();
    let add = |flags: &str| {
        let flags = flags
            .replace("URL", &services.url(""))
            .replace("TOKEN", TELEGRAM_TOKEN);
        cli.run(&words(&format!("channel add x {flags}")))
    };
    for (flags, expected) in [
        (
            "--telegram TOKEN --url URL",
            "--telegram: does not specify a chat",
        ),
        ("--telegram 42:TOKEN --url URL", "is not a numeric chat ID"),
        (
            "--teams URL --card wide",
            "--card: unknown card format `wide`",
        ),
        ("--ntfy URL", "--ntfy: is not a topic URL"),
        ("--ntfy URL/a --card bare", "applies only to --teams"),
        (
            "--pagerduty TOKEN --url nowhere",
            "--url: is not a valid URL",
        ),
    ] {
        let done = add(flags);
        assert!(
            done.code != 0 && done.err.contains(expected) && !done.err.contains(CANARY),
            "{done:#?}"
        );
    }
    for (flags, expected) in [
        ("--telegram TOKEN --chat -7 --url URL", "chat not found"),
        ("--telegram 1:wrong:7 --url URL", "401: Unauthorized"),
        ("--pagerduty short --url URL/v2/enqueue", "400: Length of"),
        ("--teams URL/TOKEN", "HTTP 404"),
    ] {
        assert_eq!(add(flags).code, 0, "{flags}");
        let done = cli.run(&["channel", "test", "x"]);
        assert!(
            done.code == 1 && done.err.contains(expected) && !done.err.contains(CANARY),
            "{done:#?}"
        );
        cli.ok(&["channel", "remove", "x"]);
    }
}

#[test]
fn changing_a_pagerduty_key_during_an_incident_warns_about_the_open_alert() {
    let (fixture, services, site) = (Fixture::with_email(), Services::start(), Target::start());
    let (file, url) = (
        fixture.up.directory().join("duty.yaml"),
        services.url("/v2/enqueue"),
    );
    let apply = |digit: &str| {
        let settings = format!("key: k{}, url: '{url}'", digit.repeat(31));
        let yaml = format!("channels: [{{name: duty, pagerduty: {{{settings}}}}}]");
        std::fs::write(&file, yaml).unwrap();
        let done = fixture.cli.run(&["apply", "-f", file.to_str().unwrap()]);
        assert_eq!(done.code, 0, "{done:#?}");
        done.err
    };
    apply("1");
    assert!(!apply("2").contains("PagerDuty"));
    fixture.add_monitor("api", &site.url(), &[]);
    site.behave(Behaviour::status(503));
    services.wait_for("pagerduty", 1, WAIT_TIMEOUT);
    wait::until_true_slow("the incident is listed", WAIT_TIMEOUT, || {
        !fixture.cli.rows(&["incident", "list"]).is_empty()
    });

    let warned = apply("3");
    assert!(warned.contains("warning: duty: PagerDuty"), "{warned}");

    let editor = Visitor::with_role(&fixture.up, "editor");
    let form = "/alerts/channels/duty/edit";
    let save = |fields: &[(&str, &str)]| editor.submit_form(form, &editor.get(form), fields);
    assert_eq!(save(&[]).status, 303);
    let page = save(&[("pagerduty.key", PAGERDUTY_KEY)]).body;
    assert!(
        page.contains("open incident") && page.contains("api"),
        "{page}"
    );
    assert!(!page.contains(CANARY), "{page}");
}
