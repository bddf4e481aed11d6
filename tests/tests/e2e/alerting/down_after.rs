//! Tests of `--down-after`, which delays an incident until a failure has lasted long enough.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};
use crate::heartbeats::time;

/// Adds a daily monitor, so that only requested checks can decide.
fn add(fixture: &Fixture, name: &str, target: &Target, flags: &str) {
    ok(
        &fixture.cli,
        &format!(
            "monitor add {name} --http {} --every 1d {flags}",
            target.url()
        ),
    );
    fixture.wait_for_status(name, "up");
}

/// Makes the target fail, and returns the monitor once its delay has started.
fn begin_outage(fixture: &Fixture, name: &str, target: &Target) -> Value {
    target.behave(Behaviour::status(503));
    fails(&fixture.cli, &format!("monitor check {name}"), 1);
    wait::until_true_slow("the alert delay starts", WAIT_TIMEOUT, || {
        !fixture.monitor(name)["alert_at"].is_null()
    });
    fixture.monitor(name)
}

#[test]
fn a_short_outage_is_ignored_and_a_long_one_alerts_despite_a_restart() {
    let (mut fixture, target) = (Fixture::start(), Target::start());
    add(&fixture, "app", &target, "--down-after 20s");
    begin_outage(&fixture, "app", &target);
    target.behave(Behaviour::healthy());
    wait::until_true_slow("the alert delay ends", WAIT_TIMEOUT * 2, || {
        fixture.monitor("app")["reason"].is_null()
    });
    assert!(fixture.cli.rows(&["incident", "list"]).is_empty());

    let began = Instant::now();
    let deadline = time(&begin_outage(&fixture, "app", &target), "alert_at");
    let shown = ok(&fixture.cli, "monitor show app");
    assert!(
        shown.contains("failing since") && shown.contains("alerting in"),
        "{shown}"
    );
    fixture.restart();
    let opened = fixture
        .receiver
        .wait_for(HOOK, "the alert", WAIT_TIMEOUT * 2, |it| {
            it.monitor() == "app"
        });
    let (incident, after) = (&opened.body["data"]["incident"], Duration::from_secs(20));
    assert!(opened.at >= began + after);
    assert!(
        time(incident, "started_at") + after <= deadline,
        "{incident}"
    );
}

#[test]
fn a_parent_with_the_same_delay_holds_a_dependent_that_failed_first() {
    let (fixture, target) = (Fixture::start(), Target::start());
    add(&fixture, "router", &target, "--down-after 30s");
    add(
        &fixture,
        "shop",
        &target,
        "--down-after 30s --depends-on router",
    );
    begin_outage(&fixture, "shop", &target);
    fixture
        .receiver
        .wait_for(HOOK, "the alert", WAIT_TIMEOUT * 3, |it| {
            it.monitor() == "router"
        });
    fixture.wait_for_status("shop", "down");
    fixture.wait_for_checks(3);
    assert!(fixture.webhook_events("shop").is_empty());
}

#[test]
fn the_setting_is_validated_exported_kept_and_cleared() {
    let (fixture, target) = (Fixture::start(), Target::start());
    add(&fixture, "app", &target, "--down-after 3m");
    let stored = || fixture.monitor("app")["down_after_seconds"].clone();
    assert!(fails(&fixture.cli, "monitor edit app --down-after 25h", 1).contains("use 0s to 24h"));
    ok(&fixture.cli, "monitor edit app --failures 2");
    assert_eq!(stored(), 180);
    let exported = ok(&fixture.cli, "export");
    for (value, expected) in [(json!(null), 0), (json!(86_400), 86_400)] {
        let patch = json!({ "spec": { "down_after_seconds": value } });
        assert_eq!(
            Rest::admin(&fixture.up)
                .patch("/monitors/app", &patch)
                .status,
            200
        );
        assert_eq!(stored(), expected);
    }
    for (text, expected) in [(exported.replace("down_after: 3m", ""), 0), (exported, 180)] {
        std::fs::write(fixture.up.directory().join("all.yaml"), text).unwrap();
        ok(&fixture.cli, "apply -f all.yaml");
        assert_eq!(stored(), expected);
    }
}
