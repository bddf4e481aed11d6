//! Notifications about a stopped database and about lost commits.

use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::target::Behaviour;
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::wait;

use super::database_faults::pair;
use super::{Scene, add_job, says};
use crate::scene::{HOOK, SOON};

/// Waits for a `store_failing` event, and returns its incident ID and its text.
#[track_caller]
fn store_event(scene: &Scene, event: &str) -> (String, String) {
    let found = scene.receiver.wait_for(HOOK, event, SOON * 2, |it| {
        it.kind() == event && it.body["data"]["reason"]["code"] == "store_failing"
    });
    let text = found.body["data"]["system"].to_string();
    (found.incident().to_owned(), text)
}

/// Stops the database until the channel is notified, with a failure of `site` in the meantime.
/// Calls `meanwhile` before the database starts again, and checks the report.
fn database_outage(meanwhile: impl FnOnce(&mut Scene)) {
    let mut postgres = Postgres::start();
    let mut cluster = Cluster::start(&postgres.url(), 0);
    for _ in 0..3 {
        cluster.add(|options| options.args(&["--store-alert-after", "10s"]));
    }
    let mut scene = Scene::around(cluster);
    postgres.stop();
    wait::until_true("the leader steps down", SOON, || {
        scene.cluster.leads(0) == Some(false)
    });
    for behaviour in [Behaviour::status(503), Behaviour::well()] {
        scene.site.behave(behaviour);
        scene.site.wait_for_hits(&REGIONS, 1, SOON);
    }
    let (stopped, text) = store_event(&scene, "system.opened");
    says(&text, &["monitoring has stopped", "database"]);

    meanwhile(&mut scene);
    postgres.start_again();
    let (resumed, text) = store_event(&scene, "system.resolved");
    assert_eq!(resumed, stopped);
    says(
        &text,
        &["1 monitor had failed checks", "site (failed in 3 regions"],
    );
    assert_eq!(scene.receiver.attempts(HOOK).len(), 2);
    scene.no_result_is_missing(1);
}

#[test]
fn a_stopped_database_is_notified_once_and_failures_are_listed_after_recovery() {
    database_outage(|_| {});
}

#[test]
fn another_coordinator_resolves_the_outage_if_the_former_leader_is_gone() {
    database_outage(|scene| scene.cluster.nodes[0].process().kill());
}

#[test]
fn a_promoted_lagging_replica_opens_an_incident_and_resolves_lost_ones() {
    let (mut primary, mut replica, scene) = pair();
    let written = primary.sql("SELECT pg_current_wal_flush_lsn()");
    wait::until_a_command_says("the replica has the monitors", SOON, || {
        replica.sql(&format!("SELECT pg_last_wal_replay_lsn() >= '{written}'")) == "t"
    });
    replica.stop();
    add_job(&scene.cli(0), "new-job", "1h");
    scene.site.behave(Behaviour::status(503));
    let lost = scene.message(1);

    primary.crash();
    scene.site.behave(Behaviour::well());
    replica.start_again();
    replica.sql("SELECT pg_promote()");

    let (id, text) = store_event(&scene, "system.opened");
    says(
        &text,
        &[
            "lost commits",
            "heartbeat new-job (missing)",
            lost.incident(),
        ],
    );
    scene.receiver.wait_for(HOOK, "the resolution", SOON, |it| {
        it.kind() == "incident.resolved" && it.incident() == lost.incident()
    });
    scene.cluster.leader_among(&[0, 1, 2]);
    scene.no_result_is_missing(0);
    scene.cli(0).ok(&["incident", "resolve", &id, "--force"]);
    assert_eq!(store_event(&scene, "system.resolved").0, id);
}
