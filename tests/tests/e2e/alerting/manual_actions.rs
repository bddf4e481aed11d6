//! The status after a manual check and after a forced resolution.

use vigilmon_tests::background;
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::visitor::Visitor;

use crate::fixture::Fixture;
use crate::heartbeats::{HeartbeatFixture, ping};

#[test]
fn a_manual_check_updates_a_monitor_in_both_directions() {
    let (fixture, target) = (Fixture::start(), Target::start());
    ok(
        &fixture.cli,
        &format!(
            "monitor add app --http {} --every 1d --failures 2 --successes 2",
            target.url()
        ),
    );
    fixture.wait_for_status("app", "up");
    target.behave(Behaviour::status(503));
    fails(&fixture.cli, "monitor check app", 1);
    fixture.wait_for("incident.opened", "app");
    target.behave(Behaviour::healthy());
    ok(&fixture.cli, "monitor check app");
    fixture.wait_for("incident.resolved", "app");
}

#[test]
fn a_monitor_stays_down_after_a_forced_resolution_until_a_check_passes() {
    let (mut fixture, target) = (Fixture::start(), Target::start());
    fixture.add_monitor("shop", &target.url(), &[]);
    ok(
        &fixture.cli,
        "status-page add public --title Shop --monitors shop",
    );
    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "shop");
    fixture
        .cli
        .ok(&["incident", "resolve", "--force", opened.incident()]);
    assert_eq!(fixture.monitor("shop")["status"], "down");
    fixture.restart();
    fixture.wait_for_status("shop", "down");
    for text in [
        ok(&fixture.cli, "monitor list"),
        fixture.cli.run(&["doctor"]).out,
        Visitor::with_role(&fixture.up, "viewer")
            .get("/monitors/shop")
            .body,
    ] {
        assert!(text.contains("resolved manually"), "{text}");
    }
    let summary = background::get(&fixture.up.url("/status/public/summary.json"))
        .unwrap()
        .body;
    assert!(summary.contains(r#""status":"down""#), "{summary}");

    target.behave(Behaviour::healthy());
    fixture.wait_for_status("shop", "up");
    assert_eq!(
        fixture.webhook_events("shop"),
        ["incident.opened", "incident.resolved"]
    );
}

#[test]
fn a_failed_job_stays_down_after_a_forced_resolution_until_its_next_ping() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    ping(&format!("{url}/fail"));
    let opened = fixture.wait_for("incident.opened", "job");
    fixture
        .cli
        .ok(&["incident", "resolve", "--force", opened.incident()]);
    assert_eq!(fixture.show("job")["status"], "down");
    ping(&url);
    fixture.wait_for_status("job", "up");
}
