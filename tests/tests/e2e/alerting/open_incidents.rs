//! The notifications that follow when a failure or the configuration changes during an incident.

use serde_json::Value;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::receiver::{self, Delivery, Receiver};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::Options;
use vigilmon_tests::wait;

use crate::heartbeats::{Ward, ping};
use crate::scene::{HOOK, SOON, Scene, place};

const PAGER: &str = "pager";
const MANAGER: &str = "manager";

fn run(cli: &Cli, line: &str) -> String {
    cli.ok(&line.split(' ').collect::<Vec<_>>())
}

fn add_channel(cli: &Cli, receiver: &Receiver, name: &str) {
    let (url, secret) = (receiver.url(name), receiver::SECRET);
    run(
        cli,
        &format!("channel add {name} --webhook {url} --secret {secret}"),
    );
}

#[track_caller]
fn wait_for(receiver: &Receiver, channel: &str, event: &str) -> Delivery {
    receiver.wait_for(channel, event, SOON, |delivery| delivery.kind() == event)
}

fn data(delivery: &Delivery) -> &Value {
    &delivery.body["data"]
}

#[test]
fn the_recovery_names_the_new_target_and_check_type() {
    let (scene, old, new) = (Scene::with_email(), Target::start(), Target::start());
    scene.watch("shop", &old.url(), &[]);
    scene.watch("port", &old.url(), &[]);
    old.behave(Behaviour::status(410));
    scene.wait_for("incident.opened", "shop");
    scene.wait_for("incident.opened", "port");

    run(
        &scene.cli,
        &format!("monitor edit shop --http {}", new.url()),
    );
    scene.wait_for_mail("UP: ", &format!("{} (shop)", place(&new.url())));

    let url = place(&new.url());
    let address = url.split('/').next().unwrap();
    run(&scene.cli, &format!("monitor edit port --tcp {address}"));
    let resolved = scene.wait_for("incident.resolved", "port");
    let monitor = &data(&resolved)["monitor"];
    assert_eq!(monitor["kind"], "tcp");
    assert!(monitor["target"].as_str().unwrap().contains(address));
    let shown = scene.cli.json(&["incident", "show", resolved.incident()]);
    assert_eq!(&shown["monitor"], monitor);
}

#[test]
fn reminders_steps_and_held_notifications_have_the_current_reason_after_a_restart() {
    let (mut scene, site) = (Scene::with_email(), Target::start());
    add_channel(&scene.cli, &scene.receiver, PAGER);
    add_channel(&scene.cli, &scene.receiver, MANAGER);
    run(
        &scene.cli,
        "route add all --to hook,pager --then 1h=manager",
    );
    run(&scene.cli, "maintenance add quiet --channel pager --for 1h");
    scene.watch("shop", &site.url(), &[]);
    site.behave(Behaviour::status(502));
    let opened = scene.wait_for("incident.opened", "shop");
    site.behave(Behaviour::status(429));
    wait::until_a_command_says("the incident has the new reason", SOON, || {
        let shown = scene.cli.json(&["incident", "show", opened.incident()]);
        shown["latest_reason"]["status_code"] == 429
    });
    let shown = scene.cli.ok(&["incident", "show", opened.incident()]);
    assert!(shown.contains("Reason        429"), "{shown}");
    assert!(shown.contains("First reason  502"), "{shown}");

    scene.restart();
    run(&scene.cli, "route edit all --remind 1s --then 1s=manager");
    run(&scene.cli, "maintenance remove quiet");
    for (channel, event) in [
        (HOOK, "incident.reminder"),
        (MANAGER, "incident.opened"),
        (PAGER, "incident.opened"),
    ] {
        let delivery = wait_for(&scene.receiver, channel, event);
        assert_eq!(data(&delivery)["reason"]["status_code"], 429, "{channel}");
        assert_eq!(data(&delivery)["first_reason"]["status_code"], 502);
    }
}

#[test]
fn raising_the_severity_notifies_new_routes_and_leaves_quiet_hours() {
    let (scene, site) = (Scene::with_email(), Target::start());
    let (cli, receiver) = (&scene.cli, &scene.receiver);
    add_channel(cli, receiver, PAGER);
    add_channel(cli, receiver, MANAGER);
    run(cli, "route add all --to hook,manager");
    run(cli, "route add urgent --severity critical --to pager");
    run(
        cli,
        "silence add --severity warning --channel manager --for 1h",
    );
    scene.watch("shop", &site.url(), &["--severity", "warning"]);
    site.behave(Behaviour::status(500));
    let opened = scene.wait_for("incident.opened", "shop");

    run(cli, "monitor edit shop --severity critical --rename store");
    for channel in [PAGER, MANAGER] {
        let delivery = wait_for(receiver, channel, "incident.opened");
        assert_eq!(delivery.monitor(), "store");
        assert_eq!(data(&delivery)["incident"]["severity"], "critical");
    }
    run(cli, "route remove urgent");
    run(cli, "monitor remove store");
    for channel in [HOOK, PAGER, MANAGER] {
        let resolved = wait_for(receiver, channel, "incident.resolved");
        assert_eq!(resolved.incident(), opened.incident());
        assert_eq!(receiver.messages(channel).len(), 2);
    }
}

#[test]
fn a_heartbeat_incident_follows_new_failures_labels_and_channels() {
    let mut ward = Ward::start();
    add_channel(&ward.cli, &ward.receiver, PAGER);
    add_channel(&ward.cli, &ward.receiver, MANAGER);
    run(&ward.cli, "route add all --to hook");
    run(
        &ward.cli,
        "route add gold --label tier=gold --to pager --remind 1s",
    );
    let url = ward.add("export", &["--every", "1h"]);
    ping(&format!("{url}/3"));
    ward.wait_for("incident.opened", "export");
    ping(&format!("{url}/5"));
    ward.up.process().kill();
    ward.up.start_again(&Options::coordinator());

    run(&ward.cli, "heartbeat edit export --label tier=gold");
    for event in ["incident.opened", "incident.reminder"] {
        let delivery = wait_for(&ward.receiver, PAGER, event);
        assert_eq!(data(&delivery)["reason"]["text"], "exit code 5");
        assert_eq!(data(&delivery)["monitor"]["labels"]["tier"], "gold");
    }
    run(&ward.cli, "heartbeat edit export --notify manager");
    wait_for(&ward.receiver, MANAGER, "incident.opened");
    run(&ward.cli, "heartbeat pause export");
    for channel in [HOOK, PAGER, MANAGER] {
        wait_for(&ward.receiver, channel, "incident.resolved");
    }
    assert_eq!(
        ward.told("export"),
        ["incident.opened", "incident.resolved"]
    );
}
