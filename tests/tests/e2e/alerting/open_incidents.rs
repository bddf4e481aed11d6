//! The notifications that follow when a failure or the configuration changes during an incident.

use serde_json::Value;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::receiver::{self, Delivery, Receiver};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::Options;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT, without_scheme};
use crate::heartbeats::{HeartbeatFixture, ping};

const PAGER: &str = "pager";
const MANAGER: &str = "manager";

fn add_channel(cli: &Cli, receiver: &Receiver, name: &str) {
    let (url, secret) = (receiver.url(name), receiver::SECRET);
    ok(
        cli,
        &format!("channel add {name} --webhook {url} --secret {secret}"),
    );
}

#[track_caller]
fn wait_for(receiver: &Receiver, channel: &str, event: &str) -> Delivery {
    receiver.wait_for(channel, event, WAIT_TIMEOUT, |delivery| {
        delivery.kind() == event
    })
}

fn data(delivery: &Delivery) -> &Value {
    &delivery.body["data"]
}

#[test]
fn the_recovery_names_the_new_target_and_check_type() {
    let (fixture, old, new) = (Fixture::with_email(), Target::start(), Target::start());
    fixture.add_monitor("shop", &old.url(), &[]);
    fixture.add_monitor("port", &old.url(), &[]);
    old.behave(Behaviour::status(410));
    fixture.wait_for("incident.opened", "shop");
    fixture.wait_for("incident.opened", "port");

    ok(
        &fixture.cli,
        &format!("monitor edit shop --http {}", new.url()),
    );
    fixture.wait_for_mail("UP: ", &format!("{} (shop)", without_scheme(&new.url())));

    let url = without_scheme(&new.url());
    let address = url.split('/').next().unwrap();
    ok(&fixture.cli, &format!("monitor edit port --tcp {address}"));
    let resolved = fixture.wait_for("incident.resolved", "port");
    let monitor = &data(&resolved)["monitor"];
    assert_eq!(monitor["kind"], "tcp");
    assert!(monitor["target"].as_str().unwrap().contains(address));
    let shown = fixture.cli.json(&["incident", "show", resolved.incident()]);
    assert_eq!(&shown["monitor"], monitor);
}

#[test]
fn reminders_steps_and_held_notifications_have_the_current_reason_after_a_restart() {
    let (mut fixture, site) = (Fixture::with_email(), Target::start());
    add_channel(&fixture.cli, &fixture.receiver, PAGER);
    add_channel(&fixture.cli, &fixture.receiver, MANAGER);
    ok(
        &fixture.cli,
        "route add all --to hook,pager --then 1h=manager",
    );
    ok(
        &fixture.cli,
        "maintenance add quiet --channel pager --for 1h",
    );
    fixture.add_monitor("shop", &site.url(), &[]);
    site.behave(Behaviour::status(502));
    let opened = fixture.wait_for("incident.opened", "shop");
    site.behave(Behaviour::status(429));
    wait::until_true_slow("the incident has the new reason", WAIT_TIMEOUT, || {
        let shown = fixture.cli.json(&["incident", "show", opened.incident()]);
        shown["latest_reason"]["status_code"] == 429
    });
    let shown = fixture.cli.ok(&["incident", "show", opened.incident()]);
    assert!(shown.contains("Reason        429"), "{shown}");
    assert!(shown.contains("First reason  502"), "{shown}");

    fixture.restart();
    ok(&fixture.cli, "route edit all --remind 1s --then 1s=manager");
    ok(&fixture.cli, "maintenance remove quiet");
    for (channel, event) in [
        (HOOK, "incident.reminder"),
        (MANAGER, "incident.opened"),
        (PAGER, "incident.opened"),
    ] {
        let delivery = wait_for(&fixture.receiver, channel, event);
        assert_eq!(data(&delivery)["reason"]["status_code"], 429, "{channel}");
        assert_eq!(data(&delivery)["first_reason"]["status_code"], 502);
    }
}

#[test]
fn raising_the_severity_notifies_new_routes_and_leaves_quiet_hours() {
    let (fixture, site) = (Fixture::with_email(), Target::start());
    let (cli, receiver) = (&fixture.cli, &fixture.receiver);
    add_channel(cli, receiver, PAGER);
    add_channel(cli, receiver, MANAGER);
    ok(cli, "route add all --to hook,manager");
    ok(cli, "route add urgent --severity critical --to pager");
    ok(
        cli,
        "silence add --severity warning --channel manager --for 1h",
    );
    fixture.add_monitor("shop", &site.url(), &["--severity", "warning"]);
    site.behave(Behaviour::status(500));
    let opened = fixture.wait_for("incident.opened", "shop");

    ok(cli, "monitor edit shop --severity critical --rename store");
    for channel in [PAGER, MANAGER] {
        let delivery = wait_for(receiver, channel, "incident.opened");
        assert_eq!(delivery.monitor(), "store");
        assert_eq!(data(&delivery)["incident"]["severity"], "critical");
    }
    ok(cli, "route remove urgent");
    ok(cli, "monitor remove store");
    for channel in [HOOK, PAGER, MANAGER] {
        let resolved = wait_for(receiver, channel, "incident.resolved");
        assert_eq!(resolved.incident(), opened.incident());
        assert_eq!(receiver.messages(channel).len(), 2);
    }
}

#[test]
fn a_heartbeat_incident_follows_new_failures_labels_and_channels() {
    let mut fixture = HeartbeatFixture::start();
    add_channel(&fixture.cli, &fixture.receiver, PAGER);
    add_channel(&fixture.cli, &fixture.receiver, MANAGER);
    ok(&fixture.cli, "route add all --to hook");
    ok(
        &fixture.cli,
        "route add gold --label tier=gold --to pager --remind 1s",
    );
    let url = fixture.add("export", &["--every", "1h"]);
    ping(&format!("{url}/3"));
    fixture.wait_for("incident.opened", "export");
    ping(&format!("{url}/5"));
    fixture.up.process().kill();
    fixture.up.start_again(&Options::coordinator());

    ok(&fixture.cli, "heartbeat edit export --label tier=gold");
    for event in ["incident.opened", "incident.reminder"] {
        let delivery = wait_for(&fixture.receiver, PAGER, event);
        assert_eq!(data(&delivery)["reason"]["text"], "exit code 5");
        assert_eq!(data(&delivery)["monitor"]["labels"]["tier"], "gold");
    }
    ok(&fixture.cli, "heartbeat edit export --notify manager");
    wait_for(&fixture.receiver, MANAGER, "incident.opened");
    ok(&fixture.cli, "heartbeat pause export");
    for channel in [HOOK, PAGER, MANAGER] {
        wait_for(&fixture.receiver, channel, "incident.resolved");
    }
    assert_eq!(
        fixture.webhook_events("export"),
        ["incident.opened", "incident.resolved"]
    );
}
