//! A ping that may have been lost to coordinator downtime is reported, but triggers no heartbeat
//! alert.

use std::sync::Arc;

use vigilmon_common::incident::{AFFECTED_MAX, Incident, Subject};

use super::*;
use crate::engine::testkit::{Fixture, by, every, secs};

fn open_downtime_incident(fixture: &Fixture) -> Option<Arc<Incident>> {
    let mut all = fixture.engine.incidents(true);
    all.retain(|one| one.reason.code == ReasonCode::CoordinatorDowntime);
    assert!(all.len() <= 1, "at most one downtime incident is open");
    all.pop()
}

fn affected(incident: &Incident) -> Vec<String> {
    match &incident.subject {
        Subject::System(details) => details.affected.clone(),
        Subject::Monitor(_) => panic!("expected a system incident"),
    }
}

#[tokio::test(start_paused = true)]
async fn heartbeats_due_during_downtime_are_listed_and_do_not_alert() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.create("other", every(3600)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(20)).await;
    let fixture = fixture.crash_and_restart(secs(300)).await;
    fixture.fire_deadline().await;
    fixture
        .until("the downtime incident lists the heartbeat", || {
            open_downtime_incident(&fixture).is_some()
        })
        .await;
    let incident = open_downtime_incident(&fixture).unwrap();
    assert_eq!(affected(&incident), ["nightly"]);
    assert!(
        incident
            .reason
            .text
            .contains("; heartbeats that were due in that period"),
        "{}",
        incident.reason.text
    );
    assert_eq!(
        fixture.engine.incidents(true).len(),
        1,
        "only the downtime incident is open"
    );
    assert_eq!(fixture.notifications(), ["system.opened"]);

    let fixture = fixture.restart(secs(1)).await;
    assert_eq!(open_downtime_incident(&fixture).unwrap().id, incident.id);
    fixture.ping(job, Signal::Success).await;
    fixture.settle().await;
    fixture
        .until("the downtime incident is resolved", || {
            open_downtime_incident(&fixture).is_none()
        })
        .await;
    fixture.pass(secs(62)).await;
    let missed = fixture.engine.incidents(true);
    assert_eq!(missed.len(), 1, "the next missed ping opens an incident");
    assert_eq!(missed[0].reason.code, ReasonCode::HeartbeatMissed);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn later_heartbeats_are_listed_without_another_notification() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let first = fixture.create("first", every(60)).await;
    let second = fixture.create("second", every(90)).await;
    for job in [first, second] {
        fixture.ping(job, Signal::Success).await;
    }
    fixture.pass(secs(30)).await;
    // The downtime overlaps the second half of both heartbeats' periods, and ends before `second`
    // is due.
    let fixture = fixture.crash_and_restart(secs(45)).await;
    fixture.fire_deadline().await;
    fixture
        .until("the incident lists the first heartbeat", || {
            open_downtime_incident(&fixture).is_some()
        })
        .await;
    let incident = open_downtime_incident(&fixture).unwrap();
    assert_eq!(affected(&incident), ["first"]);
    fixture.pass(secs(20)).await;
    fixture
        .until("the incident also lists the second heartbeat", || {
            open_downtime_incident(&fixture).is_some_and(|i| affected(&i).len() == 2)
        })
        .await;
    assert_eq!(open_downtime_incident(&fixture).unwrap().id, incident.id);
    assert_eq!(fixture.notifications(), ["system.opened"]);
    let stored = fixture.stores.state.load().await.unwrap();
    assert_eq!(
        affected(&stored.incidents[&incident.id]),
        ["first", "second"]
    );

    fixture
        .engine
        .pause_heartbeat(by(), "first", true)
        .await
        .unwrap();
    fixture
        .engine
        .remove_heartbeat(by(), "second", None, Vec::new())
        .await
        .unwrap();
    fixture.settle().await;
    fixture
        .until("the downtime incident is resolved", || {
            open_downtime_incident(&fixture).is_none()
        })
        .await;
    assert_eq!(
        fixture.notifications(),
        ["system.opened", "system.resolved"]
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_manually_resolved_downtime_incident_does_not_reopen_after_a_restart() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(20)).await;
    let fixture = fixture.crash_and_restart(secs(300)).await;
    fixture.fire_deadline().await;
    fixture
        .until("the downtime incident lists the heartbeat", || {
            open_downtime_incident(&fixture).is_some()
        })
        .await;
    let id = open_downtime_incident(&fixture).unwrap().id;
    fixture.pass(secs(1)).await;
    fixture.engine.resolve(by(), id, true).await.unwrap();
    let fixture = fixture.restart(secs(1)).await;
    assert!(fixture.engine.is_responsive().await);
    assert!(open_downtime_incident(&fixture).is_none());
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_short_restart_moves_the_deadline_by_its_length() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(50)).await;
    let fixture = fixture.restart(secs(20)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.pass(secs(10)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.fire_deadline().await;
    assert_eq!(
        fixture.only_incident().reason.code,
        ReasonCode::HeartbeatMissed
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_forward_clock_step_does_not_alert_and_a_backward_step_preserves_periods() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(10)).await;
    fixture.clock.step(600_000);
    fixture.settle().await;
    // A clock step initially looks like a process stall.
    fixture.pass(secs(8)).await;
    fixture
        .until("the downtime incident lists the heartbeat", || {
            open_downtime_incident(&fixture).is_some()
        })
        .await;
    assert_eq!(fixture.engine.incidents(true).len(), 1);
    fixture.ping(job, Signal::Success).await;
    fixture.settle().await;
    fixture
        .until("the downtime incident is resolved", || {
            open_downtime_incident(&fixture).is_none()
        })
        .await;

    fixture.pass(secs(10)).await;
    fixture.clock.step(-3_600_000);
    fixture.pass(secs(50)).await;
    assert!(fixture.engine.incidents(true).is_empty());
    fixture.fire_deadline().await;
    let open = fixture.engine.incidents(true);
    assert_eq!(open.len(), 1, "a clock step does not extend the period");
    assert_eq!(open[0].reason.code, ReasonCode::HeartbeatMissed);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn one_notification_covers_all_due_heartbeats() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    for n in 0..1500 {
        let job = fixture.create(&format!("job-{n}"), every(60)).await;
        fixture.ping(job, Signal::Success).await;
    }
    fixture.pass(secs(20)).await;
    let fixture = fixture.crash_and_restart(secs(300)).await;
    fixture.fire_deadline().await;
    fixture
        .until("the incident lists all heartbeats", || {
            open_downtime_incident(&fixture).is_some()
        })
        .await;
    let entries = fixture.outbox();
    assert_eq!(entries.len(), 1);
    let incident = open_downtime_incident(&fixture).unwrap();
    assert_eq!(affected(&incident).len(), AFFECTED_MAX);
    assert_eq!(fixture.engine.incidents(true).len(), 1);

    // Without coordinator downtime, each missed ping opens its own incident.
    let all: Vec<_> = fixture
        .engine
        .heartbeat_statuses()
        .read()
        .keys()
        .copied()
        .collect();
    for job in all {
        fixture.ping(job, Signal::Success).await;
    }
    fixture.pass(secs(62)).await;
    assert_eq!(fixture.engine.incidents(true).len(), 1500);
    fixture.stop().await;
}
