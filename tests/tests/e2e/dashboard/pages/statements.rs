//! The dashboard's statements about alerts are true, and its defaults are safe.

use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::receiver::{Manner, SECRET};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{HOOK, WAIT_TIMEOUT};
use crate::heartbeats::{HeartbeatFixture, ping};

const CHANNELS: [&str; 3] = [HOOK, "agency", "client"];

fn add_channel(fixture: &HeartbeatFixture, name: &str, flags: &str) {
    let url = fixture.receiver.url(name);
    ok(
        &fixture.cli,
        &format!("channel add {name} --webhook {url} --secret {SECRET} {flags}"),
    );
}

/// Adds `primary`, whose first member is on call.
fn add_rotation(fixture: &HeartbeatFixture, members: [&str; 2]) {
    let hook = json(&fixture.cli, &format!("channel show {HOOK}"));
    let start = &hook["created_at"].as_str().unwrap()[..16];
    let flags = format!("--rotation {} --start {start}", members.join(","));
    ok(&fixture.cli, &format!("channel add primary {flags}"));
}

/// The value of a page's fact, or an empty string.
fn fact(visitor: &Visitor, path: &str, label: &str) -> String {
    let body = visitor.open(path).expect(200).body;
    let (_, rest) = body
        .split_once(&format!("<dt>{label}</dt>"))
        .unwrap_or_default();
    rest.split("</dd>").next().unwrap().to_owned()
}

/// Fails a new heartbeat, and returns the path of its incident.
fn open_incident(fixture: &HeartbeatFixture, name: &str, flags: &[&str]) -> String {
    let url = fixture.add(name, &[&["--every", "1h"], flags].concat());
    ping(&format!("{url}/fail"));
    wait::until("the incident opens", WAIT_TIMEOUT, || {
        let rows = fixture.cli.rows(&["incident", "list", "--monitor", name]);
        Some(format!("/incidents/{}", rows.first()?["id"].as_str()?))
    })
}

#[test]
fn pages_agree_with_the_planned_notifications_of_generated_configurations() {
    // Each bit of the seed enables one feature.
    for seed in 0..8_usize {
        let fixture = HeartbeatFixture::start();
        let (cli, operator) = (&fixture.cli, Visitor::operator(&fixture.up));
        ok(cli, "region add eu");
        let pick = |offset: usize| CHANNELS[(seed + offset) % CHANNELS.len()];
        add_channel(&fixture, "agency", "");
        add_channel(
            &fixture,
            "client",
            ["", "--report monthly --report-only"][seed & 1],
        );
        if seed & 2 != 0 {
            add_rotation(&fixture, [pick(0), pick(1)]);
        }
        if seed & 4 != 0 {
            ok(cli, &format!("route add main --to {}", pick(1)));
        }
        for (name, flags) in [("plain", vec![]), ("assigned", vec!["--notify", pick(2)])] {
            let incident = open_incident(&fixture, name, &flags);
            let target = fixture.up.url("/");
            ok(
                cli,
                &format!(
                    "monitor add {name}-site --regions eu --http {target} {}",
                    flags.join(" ")
                ),
            );
            let stated = CHANNELS.map(|channel| {
                let path = format!("/alerts/channels/{channel}");
                let users = fact(&operator, &path, "Used by");
                let default = fact(&operator, &path, "Default routing");
                users.contains(name)
                    || users.contains("route main")
                    || (flags.is_empty()
                        && default
                            .contains("This channel receives system incidents and the alerts"))
            });
            for path in [
                format!("/heartbeats/{name}"),
                format!("/monitors/{name}-site"),
            ] {
                let notified = fact(&operator, &path, "Notifies");
                assert_eq!(
                    CHANNELS.map(|it| notified.contains(it)),
                    stated,
                    "seed {seed}: {path}"
                );
            }
            let what = format!("seed {seed}: {name} notifies {stated:?} of {CHANNELS:?}");
            wait::until_true(&what, WAIT_TIMEOUT, || {
                let planned = operator.get(&incident).body;
                CHANNELS.map(|it| planned.contains(&format!("<strong>{it}</strong>"))) == stated
            });
        }
    }
}

#[test]
fn statements_about_all_or_no_alerts_include_their_exceptions() {
    let fixture = HeartbeatFixture::start();
    let (cli, operator) = (&fixture.cli, Visitor::operator(&fixture.up));
    ok(cli, "region add eu");
    let shows = |path: &str, text: &str| {
        operator.get(path).shows(text);
    };
    ok(cli, &format!("channel add primary --rotation {HOOK}"));
    ok(
        cli,
        "monitor add site --regions eu --http https://127.0.0.1:9 --notify primary",
    );
    let site = json(cli, "monitor show site");
    let bulk = format!("/monitors?do=edit&monitor={}", site["id"].as_str().unwrap());
    shows(&bulk, "> All channels<");
    shows(
        "/alerts/channels/primary",
        "on call receives system incidents and the alerts",
    );
    for path in ["/", "/assets/times.js"] {
        assert!(
            !operator
                .get(path)
                .expect(200)
                .body
                .contains("Hover over a time")
        );
    }
    shows("/alerts/routing", "notifies its assigned channels");
    shows("/heartbeats/new", "limited to reports or off duty");
    shows("/alerts/routing?of=site", ">certificate expiring, warning<");

    add_channel(&fixture, "client", "--report monthly --report-only");
    shows("/alerts/channels/client", "No pending or recent deliveries");
    ok(cli, "route add main --to client");
    ok(cli, "silence add --for 1h --reason migration");
    shows(&bulk, "> No assigned channels<");
    shows("/alerts/routing", "except regional and system incidents");
    shows("/alerts/channels", "Reports and assigned alerts");
    for name in [HOOK, "primary"] {
        let path = format!("/alerts/channels/{name}");
        shows(&path, "system incidents that no route matches");
        shows(&path, "migration");
    }
}

#[test]
fn a_rotation_counts_as_routed_until_its_last_member_is_disabled() {
    let fixture = HeartbeatFixture::start();
    let cli = &fixture.cli;
    add_channel(&fixture, "spare", "");
    add_rotation(&fixture, [HOOK, "spare"]);
    for (member, expected) in [(HOOK, "none unrouted"), ("spare", "when spare-job fails")] {
        fixture.receiver.behave(member, Manner::Status(410));
        open_incident(&fixture, &format!("{member}-job"), &["--notify", "primary"]);
        wait::until_true_slow("the member is disabled", WAIT_TIMEOUT, || {
            let channel = json(cli, &format!("channel show {member}"));
            channel["disabled"].to_string().contains("HTTP 410")
        });
        wait::until_true_slow(expected, WAIT_TIMEOUT, || {
            cli.run(&["doctor"]).out.contains(expected)
        });
    }
}

#[test]
fn forms_offer_nothing_that_fails_or_reaches_a_customer_by_accident() {
    let fixture = HeartbeatFixture::start();
    let (cli, operator) = (&fixture.cli, Visitor::operator(&fixture.up));
    ok(cli, "region add eu");
    let has = |path: &str, text: &str| operator.open(path).expect(200).body.contains(text);
    assert!(has("/alerts/channels", "/ntfy\">New channel"));

    add_channel(&fixture, "client", "--report monthly --report-only");
    assert!(has(&format!("/alerts/channels/{HOOK}"), ">Test<"));
    assert!(!has("/alerts/channels/client", ">Test<"));
    assert!(has("/new/channel/ntfy", "Save and test"));
    assert!(!has("/new/channel/ntfy?report.only=true", "Save and test"));
    assert!(!has("/alerts/channels/client/edit", "Save and test"));

    ok(
        cli,
        "monitor add site --regions eu --http https://127.0.0.1:9",
    );
    for (name, is_ambiguous) in [("a", false), ("b", true)] {
        ok(
            cli,
            &format!("status-page add {name} --title {name} --monitors site"),
        );
        assert_eq!(has("/", "selected>New status page"), is_ambiguous);
    }
    assert!(!has("/publish/pages/a", "until every notice is resolved"));
}
