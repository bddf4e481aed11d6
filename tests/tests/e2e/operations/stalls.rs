//! Notifications about a store that hangs, is too slow, or fails again in every leadership term.

use std::time::Duration;

use vigilmon_tests::agent::Agent;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::receiver::{Delivery, Manner, Receiver, SECRET};
use vigilmon_tests::syncs::Syncs;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up, launch_in};
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

const ALERT_AFTER: &[&str] = &["--store-alert-after", "10s"];
const CHANNELS: [&str; 2] = ["first", "second"];
/// A channel that fails until the store has been repaired.
const LATE: &str = "late";
const REGION: &str = "us-east";

fn start_embedded() -> (Syncs, Up) {
    let syncs = Syncs::compile();
    let up = Up::start(&syncs.preload(Options::coordinator().args(ALERT_AFTER)));
    (syncs, up)
}

fn add_channels(up: &Up) -> Receiver {
    let receiver = Receiver::start();
    for name in CHANNELS {
        let url = receiver.url(name);
        let add = format!("channel add {name} --webhook {url} --secret {SECRET}");
        ok(&up.cli(), &add);
    }
    receiver
}

fn add_site(up: &Up) -> (Agent, Target) {
    let (agent, site) = (Agent::start(up, REGION), Target::start());
    let url = site.url();
    let add = format!("monitor add site --http {url} --every 1s --timeout 1s");
    ok(&up.cli(), &add);
    site.wait_for_hits(&[REGION], 1, WAIT_TIMEOUT);
    (agent, site)
}

fn is_store_failing(delivery: &Delivery) -> bool {
    delivery.body["data"]["reason"]["code"] == "store_failing"
}

/// Waits for a `store_failing` event on every channel, and asserts that it contains `text`.
#[track_caller]
fn wait_for(receiver: &Receiver, event: &str, text: &str) {
    for channel in CHANNELS {
        let found = receiver.wait_for(channel, event, WAIT_TIMEOUT * 3, |it| {
            it.kind() == event && is_store_failing(it)
        });
        let system = found.body["data"]["system"].to_string();
        assert!(system.contains(text), "{system}");
    }
}

/// Asserts that every channel received only these `store_failing` events, all of one incident.
#[track_caller]
fn assert_events(receiver: &Receiver, expected: &[&str]) {
    for channel in CHANNELS {
        let mut all = receiver.attempts(channel);
        all.retain(is_store_failing);
        let events: Vec<&str> = all.iter().map(Delivery::kind).collect();
        assert_eq!(events, expected);
        for delivery in &all {
            assert_eq!(delivery.incident(), all[0].incident());
        }
    }
}

#[track_caller]
fn assert_resolved_once(receiver: &Receiver) {
    wait_for(receiver, "system.resolved", "");
    assert_events(receiver, &["system.opened", "system.resolved"]);
}

#[test]
fn a_hung_disk_is_notified_once_and_failures_are_listed_after_recovery() {
    let (syncs, up) = start_embedded();
    let receiver = add_channels(&up);
    let (_agent, site) = add_site(&up);
    let url = receiver.url(LATE);
    ok(
        &up.cli(),
        &format!("channel add {LATE} --webhook {url} --secret {SECRET}"),
    );
    receiver.behave(LATE, Manner::Status(502));
    syncs.block();
    site.behave(Behaviour::status(503));
    wait_for(&receiver, "system.opened", "not responded");
    site.behave(Behaviour::healthy());
    site.wait_for_hits(&[REGION], 2, WAIT_TIMEOUT);
    assert_events(&receiver, &["system.opened"]);

    syncs.repair();
    let id = receiver
        .attempts(CHANNELS[0])
        .into_iter()
        .find(is_store_failing);
    let show = ["incident", "show", id.as_ref().unwrap().incident()];
    wait::until_true("the incident is stored", WAIT_TIMEOUT, || {
        up.cli().run(&show).code == 0
    });
    receiver.behave(LATE, Manner::Accept);
    wait_for(&receiver, "system.resolved", "site (failed in 1 region");
    assert_resolved_once(&receiver);
    let mut late = receiver.messages(LATE);
    late.retain(|it| is_store_failing(it) && it.kind() == "system.opened");
    assert!(late.is_empty(), "paged after the repair: {late:?}");
}

#[test]
fn a_hang_that_ends_with_an_io_error_keeps_its_incident_across_a_restart() {
    let (syncs, mut up) = start_embedded();
    let receiver = add_channels(&up);
    let (_agent, site) = add_site(&up);
    syncs.block();
    site.behave(Behaviour::status(503));
    wait_for(&receiver, "system.opened", "not responded");
    syncs.fail();
    assert!(!up.process().wait(WAIT_TIMEOUT * 2).success());
    assert_events(&receiver, &["system.opened"]);

    up.start_again(&Options::coordinator().embedded().args(ALERT_AFTER));
    assert_resolved_once(&receiver);
}

#[test]
fn slow_syncs_that_trap_the_heartbeat_owner_are_notified() {
    let (syncs, up) = start_embedded();
    let receiver = add_channels(&up);
    let url = ok(&up.cli(), "heartbeat add job --every 15s --grace 0s");
    // A commit of more than 6 s counts as downtime, and recording that takes another commit.
    syncs.delay(Duration::from_secs(7));
    // The job's last ping starts the first of these commits, and may time out.
    let _ = background::get(url.trim());
    wait_for(&receiver, "system.opened", "not responded");

    syncs.repair();
    assert_resolved_once(&receiver);
}

#[test]
fn a_leader_that_fails_in_every_term_notifies_the_database_error_once() {
    let postgres = Postgres::start();
    let mut cluster = Cluster::start(&postgres.url(), 1);
    let receiver = add_channels(&cluster.nodes[0]);
    cluster.nodes[0].stop();
    // The janitor reads this table at the start of each term.
    postgres.sql(
        "CREATE TABLE IF NOT EXISTS vigilmon.history_events (k bytea PRIMARY KEY, v bytea NOT NULL);
         ALTER TABLE vigilmon.history_events RENAME v TO damaged",
    );
    let options = cluster.options(0).args(ALERT_AFTER);
    let leader = launch_in(cluster.nodes[0].directory(), &options);
    wait_for(&receiver, "system.opened", "does not exist");
    let failed_terms = || leader.log().matches("leadership lost").count();
    let before = failed_terms();
    wait::until_true("two more terms fail", WAIT_TIMEOUT, || {
        failed_terms() >= before + 2
    });
    assert_events(&receiver, &["system.opened"]);

    postgres.sql("ALTER TABLE vigilmon.history_events RENAME damaged TO v");
    assert_resolved_once(&receiver);
}
