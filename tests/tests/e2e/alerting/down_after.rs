//! `--down-after`

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::wait;

use crate::heartbeats::time;
use crate::scene::{HOOK, SOON, Scene};

/// Adds a daily monitor, so that only requested checks can decide.
fn add(scene: &Scene, name: &str, target: &Target, flags: &str) {
    ok(
        &scene.cli,
        &format!(
            "monitor add {name} --http {} --every 1d {flags}",
            target.url()
        ),
    );
    scene.wait_for_status(name, "up");
}

/// Breaks the target, and returns the monitor once it waits.
fn begin_outage(scene: &Scene, name: &str, target: &Target) -> Value {
    target.behave(Behaviour::status(503));
    fails(&scene.cli, &format!("monitor check {name}"), 1);
    wait::until_a_command_says("the wait begins", SOON, || {
        !scene.monitor(name)["alert_at"].is_null()
    });
    scene.monitor(name)
}

#[test]
fn a_short_outage_is_ignored_and_a_long_one_alerts_despite_a_restart() {
    let (mut scene, target) = (Scene::start(), Target::start());
    add(&scene, "app", &target, "--down-after 20s");
    begin_outage(&scene, "app", &target);
    target.behave(Behaviour::well());
    wait::until_a_command_says("the wait ends", SOON * 2, || {
        scene.monitor("app")["reason"].is_null()
    });
    assert!(scene.cli.rows(&["incident", "list"]).is_empty());

    let began = Instant::now();
    let deadline = time(&begin_outage(&scene, "app", &target), "alert_at");
    let shown = ok(&scene.cli, "monitor show app");
    assert!(
        shown.contains("failing since") && shown.contains("alerting in"),
        "{shown}"
    );
    scene.restart();
    let opened = scene
        .receiver
        .wait_for(HOOK, "the alert", SOON * 2, |it| it.monitor() == "app");
    let (incident, after) = (&opened.body["data"]["incident"], Duration::from_secs(20));
    assert!(opened.at >= began + after);
    assert!(
        time(incident, "started_at") + after <= deadline,
        "{incident}"
    );
}

#[test]
fn a_parent_with_the_same_delay_holds_a_dependent_that_failed_first() {
    let (scene, target) = (Scene::start(), Target::start());
    add(&scene, "router", &target, "--down-after 30s");
    add(
        &scene,
        "shop",
        &target,
        "--down-after 30s --depends-on router",
    );
    begin_outage(&scene, "shop", &target);
    scene
        .receiver
        .wait_for(HOOK, "the alert", SOON * 3, |it| it.monitor() == "router");
    scene.wait_for_status("shop", "down");
    scene.let_slots_pass(3);
    assert!(scene.told("shop").is_empty());
}

#[test]
fn the_setting_is_validated_exported_kept_and_cleared() {
    let (scene, target) = (Scene::start(), Target::start());
    add(&scene, "app", &target, "--down-after 3m");
    let stored = || scene.monitor("app")["down_after_seconds"].clone();
    assert!(fails(&scene.cli, "monitor edit app --down-after 25h", 1).contains("use 0s to 24h"));
    ok(&scene.cli, "monitor edit app --failures 2");
    assert_eq!(stored(), 180);
    let exported = ok(&scene.cli, "export");
    for (value, expected) in [(json!(null), 0), (json!(86_400), 86_400)] {
        let patch = json!({ "spec": { "down_after_seconds": value } });
        assert_eq!(
            Rest::admin(&scene.up).patch("/monitors/app", &patch).status,
            200
        );
        assert_eq!(stored(), expected);
    }
    for (text, expected) in [(exported.replace("down_after: 3m", ""), 0), (exported, 180)] {
        std::fs::write(scene.up.folder().join("all.yaml"), text).unwrap();
        ok(&scene.cli, "apply -f all.yaml");
        assert_eq!(stored(), expected);
    }
}
