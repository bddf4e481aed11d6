//! Routes, escalation steps and routing explanations.

use std::time::Duration;

use serde_json::json;
use vigilmon_tests::command_line::words;
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{command_line, receiver, wait};

use crate::fixture::{Fixture, HOOK, MAIL, WAIT_TIMEOUT, wall_time, without_scheme};
use crate::heartbeats::time;

mod matchers;

/// The name of the escalation channel and of its inbox.
const ESCALATION: &str = "later";

/// Starts with a route that escalates every incident after the given delay.
fn escalating(after: &str) -> Fixture {
    let fixture = Fixture::start();
    add_escalation_channel(&fixture);
    let step = format!("{after}={ESCALATION}");
    fixture
        .cli
        .ok(&["route", "add", "all", "--to", HOOK, "--then", &step]);
    fixture
}

fn add_escalation_channel(fixture: &Fixture) {
    let (url, secret) = (fixture.receiver.url(ESCALATION), receiver::SECRET);
    let add = [
        "channel",
        "add",
        ESCALATION,
        "--webhook",
        &url,
        "--secret",
        secret,
    ];
    fixture.cli.ok(&add);
}

/// The event types that the escalation channel received for a monitor.
fn escalated_events(fixture: &Fixture, monitor: &str) -> Vec<String> {
    let messages = fixture.receiver.messages(ESCALATION).into_iter();
    let about = messages.filter(|delivery| delivery.monitor() == monitor);
    about.map(|delivery| delivery.kind().to_owned()).collect()
}

#[track_caller]
fn wait_for_escalation(fixture: &Fixture, kind: &str, monitor: &str) -> receiver::Delivery {
    let what = format!("{kind} of {monitor}");
    fixture
        .receiver
        .wait_for(ESCALATION, &what, WAIT_TIMEOUT, |delivery| {
            delivery.kind() == kind && delivery.monitor() == monitor
        })
}

#[test]
fn one_route_sends_only_critical_incidents_to_webhook_and_email() {
    let fixture = Fixture::with_email();
    let to = [HOOK, MAIL].join(",");
    let add = [
        "route",
        "add",
        "critical",
        "--severity",
        "critical",
        "--to",
        &to,
    ];
    fixture.cli.ok(&add);
    let (shop, blog) = (Target::start(), Target::start());
    fixture.add_monitor("shop", &shop.url(), &["--severity", "critical"]);
    fixture.add_monitor("blog", &blog.url(), &["--severity", "warning"]);

    blog.behave(Behaviour::status(503));
    wait::until_true_slow("the blog's incident is open", WAIT_TIMEOUT, || {
        fixture.cli.rows(&["incident", "list", "--open"]).len() == 1
    });
    shop.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "shop");
    fixture.wait_for_mail("DOWN: ", &without_scheme(&shop.url()));
    shop.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "shop");
    fixture.wait_for_mail("UP: ", &without_scheme(&shop.url()));

    assert_eq!(fixture.webhook_events("blog"), Vec::<String>::new());
    assert_eq!(
        fixture.email_subjects(&without_scheme(&blog.url())),
        Vec::<String>::new()
    );
}

#[test]
fn the_documented_monitor_of_redundant_servers_pages_only_when_all_fail() {
    // Checks every second would exceed the token's default rate limit.
    let fixture = Fixture::start_with(|options, _| options.args(&["--api-rate", "6000"]));
    let run = |line: &str| fixture.cli.ok(&words(line));
    run(&format!("route add pager --severity critical --to {HOOK}"));
    let servers = [("ns1", Target::start()), ("ns2", Target::start())];
    for (name, server) in &servers {
        let member = ["--severity", "warning", "--label", "role=dns"];
        fixture.add_monitor(name, &server.url(), &member);
    }
    let token = run("token add --role viewer --label dns");
    let reader = Reader::new();
    reader.link(&fixture.up.data(), "vigilmon-data");
    let mut examples = blocks("monitoring/partial-failures.md", "sh").into_iter();
    let command = examples.find(|it| it.contains("VIEWER_TOKEN")).unwrap();
    let command = command.replace("https://vigilmon.example.com", &fixture.up.url(""));
    reader.types(&format!("export VIEWER_TOKEN={}\n{command}", token.trim()));
    fixture.wait_for_status("dns", "up");

    servers[0].1.behave(Behaviour::status(503));
    fixture.wait_for_status("ns1", "down");
    run("monitor check dns");
    assert!(fixture.receiver.messages(HOOK).is_empty());

    run("monitor edit dns --every 2s --timeout 2s --down-after 1s");
    servers[1].1.behave(Behaviour::status(503));
    let page = fixture.wait_for("incident.opened", "dns").body.to_string();
    assert!(page.contains("$.meta.total"), "{page}");

    servers[0].1.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "dns");
    for (name, _) in &servers {
        assert!(fixture.webhook_events(name).is_empty(), "{name}");
    }
}

#[test]
fn a_monitors_channels_are_notified_in_addition_to_routes() {
    let fixture = Fixture::with_email();
    fixture.cli.ok(&["route", "add", "all", "--to", HOOK]);
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &["--notify", MAIL]);
    target.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "site");
    fixture.wait_for_mail("DOWN: ", &without_scheme(&target.url()));
}

#[test]
fn an_escalation_channel_receives_an_unacknowledged_incident_and_its_resolution() {
    let fixture = escalating("2s");
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    let first = fixture.wait_for("incident.opened", "site");
    let second = wait_for_escalation(&fixture, "incident.opened", "site");

    assert_eq!(second.incident(), first.incident());
    assert!(first.body["data"]["step"].is_null());
    let step = json!({ "route": "all", "number": 1, "after_seconds": 2 });
    assert_eq!(second.body["data"]["step"], step);
    let decided = time(&first.body["data"]["incident"], "decided_at");
    let waited = wall_time(second.at) - Duration::from_millis(decided.as_millis().unsigned_abs());
    assert!(waited >= Duration::from_secs(2), "{waited:?}");

    target.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "site");
    wait_for_escalation(&fixture, "incident.resolved", "site");
    let both = ["incident.opened", "incident.resolved"];
    assert_eq!(escalated_events(&fixture, "site"), both);
    assert_eq!(fixture.webhook_events("site"), both);
}

/// The escalation of a later incident proves that the acknowledged incident's step was due.
#[test]
fn an_acknowledgment_stops_escalation_but_not_the_recovery_notification() {
    let after = Duration::from_secs(15);
    let fixture = escalating("15s");
    let (acknowledged, unacknowledged) = (Target::start(), Target::start());
    fixture.add_monitor("taken", &acknowledged.url(), &[]);
    fixture.add_monitor("left", &unacknowledged.url(), &[]);
    acknowledged.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "taken");
    fixture.cli.ok(&["incident", "ack", opened.incident()]);
    unacknowledged.behave(Behaviour::status(503));
    let timeout = after + WAIT_TIMEOUT;
    fixture
        .receiver
        .wait_for(ESCALATION, "the escalation", timeout, |notified| {
            notified.kind() == "incident.opened" && notified.monitor() == "left"
        });

    acknowledged.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "taken");
    unacknowledged.behave(Behaviour::healthy());
    wait_for_escalation(&fixture, "incident.resolved", "left");
    assert_eq!(escalated_events(&fixture, "taken"), Vec::<String>::new());
    let notified = ["incident.opened", "incident.updated", "incident.resolved"];
    assert_eq!(fixture.webhook_events("taken"), notified);
}

#[test]
fn an_escalation_step_survives_a_restart() {
    let mut fixture = escalating("6s");
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "site");
    assert_eq!(escalated_events(&fixture, "site"), Vec::<String>::new());

    fixture.restart();
    wait_for_escalation(&fixture, "incident.opened", "site");
    target.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "site");
    wait_for_escalation(&fixture, "incident.resolved", "site");
    let both = ["incident.opened", "incident.resolved"];
    assert_eq!(escalated_events(&fixture, "site"), both);
    assert_eq!(fixture.webhook_events("site"), both);
}

#[test]
fn an_explanation_lists_notified_channels_and_why_other_routes_do_not_match() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor(
        "site",
        &target.url(),
        &["--severity", "critical", "--label", "team=core"],
    );
    let text = fixture.cli.ok(&["route", "explain", "site"]);
    assert!(
        text.contains("default routing (no route to a channel, no notify setting)"),
        "{text}"
    );

    add_escalation_channel(&fixture);
    let step = format!("5m={ESCALATION}");
    let routes: [&[&str]; 3] = [
        &[
            "critical",
            "--severity",
            "critical",
            "--to",
            HOOK,
            "--then",
            &step,
        ],
        &["web", "--label", "team=web", "--to", MAIL],
        &[
            "parts",
            "--scope",
            "regional",
            "--event",
            "opened,resolved",
            "--to",
            MAIL,
        ],
    ];
    for route in routes {
        fixture.cli.ok(&[&["route", "add"], route].concat());
    }
    let expected = "\
global incidents of site (critical)
  immediately  hook   route critical
  after 5m     later  route critical, step 1; unless acknowledged
  route parts does not match
    scope: matches only regional (not global)
  route web does not match
    label: requires team=web, but the monitor has team=core

regional incidents of site (warning)
  immediately  mail  route parts; event filter: opened, resolved
  route critical does not match
    scope: matches only global (not regional)
    severity: matches only critical (not warning)
  route web does not match
    scope: matches only global (not regional)
    label: requires team=web, but the monitor has team=core
";
    assert_eq!(fixture.cli.ok(&["route", "explain", "site"]), expected);
    let explained = fixture.cli.json(&["route", "explain", "site"]);
    let later = json!({
        "channel": ESCALATION,
        "after_seconds": 300,
        "by": [{ "route": "critical", "step": 1 }],
        "event": [],
        "disabled": null,
        "held": null,
    });
    assert_eq!(explained["scopes"][0]["heard"][1], later);
}

#[test]
fn a_change_lists_the_monitors_that_it_leaves_unrouted() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("shop", &target.url(), &["--severity", "warning"]);
    let warned = |words: &[&str], names: &str| {
        let done = fixture.cli.run(words);
        assert_eq!(done.code, 0, "{done:#?}");
        let warning = format!("warning: no channel is notified when {names}");
        assert!(done.err.contains(&warning), "{warning}: {done:#?}");
    };
    let silent = |words: &[&str]| {
        let done = fixture.cli.run(words);
        assert!(done.code == 0 && !done.err.contains("warning"), "{done:#?}");
    };
    let critical = [
        "route",
        "add",
        "critical",
        "--severity",
        "critical",
        "--to",
        HOOK,
    ];
    warned(&critical, "shop fails");
    let url = target.url();
    let add = [
        "monitor",
        "add",
        "blog",
        "--http",
        &url,
        "--severity",
        "info",
    ];
    warned(&add, "blog fails");
    let add = [
        "heartbeat",
        "add",
        "nightly",
        "--every",
        "1h",
        "--severity",
        "info",
    ];
    warned(&add, "nightly fails");
    silent(&["monitor", "edit", "blog", "--notify", HOOK]);
    warned(&["monitor", "edit", "blog", "--notify", ""], "blog fails");

    let doctor = fixture.cli.rows(&["doctor"]);
    let alarms = doctor.iter().filter(|row| row["check"] == "alarms");
    let texts: Vec<&str> = alarms.filter_map(|row| row["text"].as_str()).collect();
    assert_eq!(
        texts,
        [
            "no channel is notified when shop fails",
            "no channel is notified about blog, nightly (severity info)",
            "no route sends alerts to mail"
        ]
    );

    silent(&["route", "add", "all", "--to", MAIL]);
    let removed = fixture.cli.json(&["route", "remove", "all"]);
    assert_eq!(
        removed["unheard"]["names"],
        json!(["blog", "nightly", "shop"])
    );
    silent(&["route", "remove", "critical"]);
}

#[test]
fn a_route_that_matches_nothing_is_saved_with_a_warning() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("shop", &target.url(), &["--label", "team=web"]);
    let warns_of_no_match = |name: &str, label: &str| {
        let add = ["route", "add", name, "--label", label, "--to", HOOK];
        let done = fixture.cli.run(&add);
        assert_eq!(done.code, 0, "{done:#?}");
        done.err.contains(&format!("{name} matches no monitor"))
    };
    assert!(warns_of_no_match("mistyped", "team=wbe"));
    assert!(!warns_of_no_match("web", "team=web"));
}

#[test]
fn every_way_to_save_a_route_warns_if_a_webhook_would_miss_a_widening() {
    const WARNING: &str = "widens or relapses";
    let fixture = Fixture::start();
    let is_printed = |line: &str| {
        let done = fixture.cli.run(&command_line::words(line));
        assert_eq!(done.code, 0, "{done:#?}");
        let words = done
            .out
            .split_whitespace()
            .chain(done.err.split_whitespace());
        Vec::from_iter(words).join(" ").contains(WARNING)
    };
    assert!(is_printed(&format!(
        "route add pager --event opened,resolved --to {HOOK}"
    )));
    assert!(!is_printed("route edit pager --event opened,updated"));

    let file = format!("routes: [{{name: pager, match: {{event: [opened]}}, to: {HOOK}}}]");
    std::fs::write(fixture.up.directory().join("routes.yaml"), file).unwrap();
    assert!(is_printed("apply -f routes.yaml"));
    assert!(!is_printed("apply -f routes.yaml"));

    let editor = Visitor::with_role(&fixture.up, "editor");
    let form = "/alerts/routing/pager/edit";
    let saved = editor.submit_form(form, &editor.get(form), &[("remind", "1h")]);
    assert!(saved.body.contains(WARNING), "{}", saved.body);
}

#[test]
fn an_edited_route_keeps_unspecified_fields() {
    let fixture = escalating("5m");
    let edit = words("route edit all --severity critical,warning --rename loud");
    fixture.cli.ok(&edit);
    let shown = fixture.cli.json(&["route", "show", "loud"]);
    assert_eq!(shown["severity"], json!(["critical", "warning"]));
    let then = json!([{ "after_seconds": 300, "to": [ESCALATION] }]);
    assert_eq!((&shown["to"], &shown["then"]), (&json!([HOOK]), &then));
    let text = fixture.cli.ok(&["route", "show", "loud"]);
    assert!(text.contains("Escalation    after 5m → later"), "{text}");

    fixture
        .cli
        .ok(&["route", "edit", "loud", "--then", "", "--severity", ""]);
    let shown = fixture.cli.json(&["route", "show", "loud"]);
    assert_eq!(
        (&shown["severity"], &shown["then"]),
        (&json!([]), &json!([]))
    );
}

#[test]
fn steps_are_configured_as_code_and_exported() {
    let fixture = Fixture::with_email();
    add_escalation_channel(&fixture);
    let text = format!(
        "routes:
  - {{name: all, to: {HOOK}, then: [{{after: 5m, to: {ESCALATION}}}, {{after: 1h, to: {MAIL}}}]}}
"
    );
    std::fs::write(fixture.up.directory().join("routes.yaml"), text).unwrap();
    let apply = ["apply", "-f", "routes.yaml"];
    fixture.cli.ok(&apply);
    assert_eq!(fixture.cli.ok(&apply), "no changes\n");
    let shown = fixture.cli.json(&["route", "show", "all"]);
    let then = json!([
        { "after_seconds": 300, "to": [ESCALATION] },
        { "after_seconds": 3600, "to": [MAIL] },
    ]);
    assert_eq!(shown["then"], then);

    let export = fixture.cli.ok(&["export"]);
    std::fs::write(fixture.up.directory().join("export.yaml"), export).unwrap();
    assert_eq!(
        fixture.cli.ok(&["apply", "-f", "export.yaml"]),
        "no changes\n"
    );
}
