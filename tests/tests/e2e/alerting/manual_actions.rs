//! The status after a manual check and after a forced resolution.

use vigilmon_tests::background;
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::target::{Behaviour, Target};

use crate::heartbeats::{Ward, ping};
use crate::scene::Scene;
use crate::visit::Visit;

#[test]
fn a_manual_check_updates_a_monitor_in_both_directions() {
    let (scene, target) = (Scene::start(), Target::start());
    ok(
        &scene.cli,
        &format!(
            "monitor add app --http {} --every 1d --failures 2 --successes 2",
            target.url()
        ),
    );
    scene.wait_for_status("app", "up");
    target.behave(Behaviour::status(503));
    fails(&scene.cli, "monitor check app", 1);
    scene.wait_for("incident.opened", "app");
    target.behave(Behaviour::well());
    ok(&scene.cli, "monitor check app");
    scene.wait_for("incident.resolved", "app");
}

#[test]
fn a_monitor_stays_down_after_a_forced_resolution_until_a_check_passes() {
    let (mut scene, target) = (Scene::start(), Target::start());
    scene.watch("shop", &target.url(), &[]);
    ok(
        &scene.cli,
        "status-page add public --title Shop --monitors shop",
    );
    target.behave(Behaviour::status(503));
    let opened = scene.wait_for("incident.opened", "shop");
    scene
        .cli
        .ok(&["incident", "resolve", "--force", opened.incident()]);
    assert_eq!(scene.monitor("shop")["status"], "down");
    scene.restart();
    scene.wait_for_status("shop", "down");
    for text in [
        ok(&scene.cli, "monitor list"),
        scene.cli.run(&["doctor"]).out,
        Visit::begin(&scene.up, "viewer")
            .look("/monitors/shop")
            .body,
    ] {
        assert!(text.contains("cannot alert"), "{text}");
    }
    let summary = background::get(&scene.up.url("/status/public/summary.json"))
        .unwrap()
        .body;
    assert!(summary.contains(r#""status":"down""#), "{summary}");

    target.behave(Behaviour::well());
    scene.wait_for_status("shop", "up");
    assert_eq!(scene.told("shop"), ["incident.opened", "incident.resolved"]);
}

#[test]
fn a_failed_job_stays_down_after_a_forced_resolution_until_its_next_ping() {
    let ward = Ward::start();
    let url = ward.add("job", &["--every", "1h"]);
    ping(&format!("{url}/fail"));
    let opened = ward.wait_for("incident.opened", "job");
    ward.cli
        .ok(&["incident", "resolve", "--force", opened.incident()]);
    assert_eq!(ward.show("job")["status"], "down");
    ping(&url);
    ward.wait_for_status("job", "up");
}
