//! A ping that may have been lost to coordinator downtime is reported, but triggers no heartbeat
//! alert.

use std::sync::Arc;

use vigilmon_common::incident::{Incident, Subject};

use super::*;
use crate::engine::testkit::{Fixture, by, every, secs};

fn own_downtime(scene: &Fixture) -> Option<Arc<Incident>> {
    let mut all = scene.engine.incidents(true);
    all.retain(|one| one.reason.code == ReasonCode::OwnDowntime);
    assert!(all.len() <= 1, "one at a time");
    all.pop()
}

fn affected(incident: &Incident) -> Vec<String> {
    match &incident.subject {
        Subject::System(facts) => facts.affected.clone(),
        Subject::Monitor(_) => panic!("a system incident"),
    }
}

#[tokio::test(start_paused = true)]
async fn heartbeats_due_during_downtime_are_listed_and_do_not_alert() {
    let scene = Fixture::start().await;
    scene.channel("ops").await;
    let job = scene.create("nightly", every(60)).await;
    scene.create("other", every(3600)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(20)).await;
    let scene = scene.crash_and_restart(secs(300)).await;
    scene.fire_deadline().await;
    scene
        .until("it is listed", || own_downtime(&scene).is_some())
        .await;
    let incident = own_downtime(&scene).unwrap();
    assert_eq!(affected(&incident), ["nightly"]);
    assert!(
        incident
            .reason
            .text
            .contains("1 heartbeat was due in that period"),
        "{}",
        incident.reason.text
    );
    assert_eq!(scene.engine.incidents(true).len(), 1, "no alarm beside it");
    assert_eq!(scene.notifications(), ["system.opened"]);

    let scene = scene.restart(secs(1)).await;
    assert_eq!(own_downtime(&scene).unwrap().id, incident.id);
    scene.ping(job, Signal::Success).await;
    scene.settle().await;
    scene
        .until("it is over", || own_downtime(&scene).is_none())
        .await;
    scene.pass(secs(62)).await;
    let missed = scene.engine.incidents(true);
    assert_eq!(missed.len(), 1, "the next one counts again");
    assert_eq!(missed[0].reason.code, ReasonCode::HeartbeatMissed);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn later_heartbeats_are_listed_without_another_notification() {
    let scene = Fixture::start().await;
    scene.channel("ops").await;
    let first = scene.create("first", every(60)).await;
    let second = scene.create("second", every(90)).await;
    for job in [first, second] {
        scene.ping(job, Signal::Success).await;
    }
    scene.pass(secs(30)).await;
    // The downtime lies in the second half of both allowances, and ends before the second is due.
    let scene = scene.crash_and_restart(secs(45)).await;
    scene.fire_deadline().await;
    scene
        .until("the first is listed", || own_downtime(&scene).is_some())
        .await;
    let incident = own_downtime(&scene).unwrap();
    assert_eq!(affected(&incident), ["first"]);
    scene.pass(secs(20)).await;
    scene
        .until("the second joins", || {
            own_downtime(&scene).is_some_and(|i| affected(&i).len() == 2)
        })
        .await;
    assert_eq!(own_downtime(&scene).unwrap().id, incident.id);
    assert_eq!(scene.notifications(), ["system.opened"]);
    let stored = scene.stores.state.load().await.unwrap();
    assert_eq!(
        affected(&stored.incidents[&incident.id]),
        ["first", "second"]
    );

    scene
        .engine
        .pause_heartbeat(by(), "first", true)
        .await
        .unwrap();
    scene
        .engine
        .remove_heartbeat(by(), "second", None)
        .await
        .unwrap();
    scene.settle().await;
    scene
        .until("both left", || own_downtime(&scene).is_none())
        .await;
    assert_eq!(scene.notifications(), ["system.opened", "system.resolved"]);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_manually_resolved_incident_reopens_only_for_newly_affected_heartbeats() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(20)).await;
    let scene = scene.crash_and_restart(secs(300)).await;
    scene.fire_deadline().await;
    scene
        .until("it is listed", || own_downtime(&scene).is_some())
        .await;
    let id = own_downtime(&scene).unwrap().id;
    scene.pass(secs(1)).await;
    scene.engine.resolve(by(), id, true).await.unwrap();
    let scene = scene.restart(secs(1)).await;
    assert!(scene.engine.answers().await);
    assert!(own_downtime(&scene).is_none());
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_short_restart_moves_the_deadline_by_its_length() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(50)).await;
    let scene = scene.restart(secs(20)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.pass(secs(10)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.fire_deadline().await;
    assert_eq!(
        scene.only_incident().reason.code,
        ReasonCode::HeartbeatMissed
    );
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_forward_clock_step_does_not_alert_and_a_backward_step_preserves_periods() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(10)).await;
    scene.clock.step(600_000);
    scene.settle().await;
    // A clock that was set is a stall at first sight.
    scene.pass(secs(8)).await;
    scene
        .until("it is listed", || own_downtime(&scene).is_some())
        .await;
    assert_eq!(scene.engine.incidents(true).len(), 1);
    scene.ping(job, Signal::Success).await;
    scene.settle().await;
    scene
        .until("it is over", || own_downtime(&scene).is_none())
        .await;

    scene.pass(secs(10)).await;
    scene.clock.step(-3_600_000);
    scene.pass(secs(50)).await;
    assert!(scene.engine.incidents(true).is_empty());
    scene.fire_deadline().await;
    let open = scene.engine.incidents(true);
    assert_eq!(open.len(), 1, "a period waits no longer for the clock");
    assert_eq!(open[0].reason.code, ReasonCode::HeartbeatMissed);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn one_notification_counts_all_listed_heartbeats() {
    let scene = Fixture::start().await;
    scene.channel("ops").await;
    for n in 0..1500 {
        let job = scene.create(&format!("job-{n}"), every(60)).await;
        scene.ping(job, Signal::Success).await;
    }
    scene.pass(secs(20)).await;
    let scene = scene.crash_and_restart(secs(300)).await;
    scene.fire_deadline().await;
    scene
        .until("all are listed", || own_downtime(&scene).is_some())
        .await;
    let rows = scene.rows();
    assert_eq!(rows.len(), 1);
    assert!(
        rows[0]
            .body
            .contains("1500 heartbeats were due in that period"),
        "{}",
        rows[0].body
    );
    assert_eq!(scene.engine.incidents(true).len(), 1);

    // The same again, and this time we are up.
    let all: Vec<_> = scene
        .engine
        .heartbeat_statuses()
        .read()
        .keys()
        .copied()
        .collect();
    for job in all {
        scene.ping(job, Signal::Success).await;
    }
    scene.pass(secs(62)).await;
    assert_eq!(scene.engine.incidents(true).len(), 1500);
    scene.stop().await;
}
