//! Pings that wait in unread connections, at the connection limit or after a process stall.

use vigilmon_common::heartbeat::HeartbeatDraft;
use vigilmon_common::incident::{Incident, Subject};

use super::*;
use crate::engine::testkit::{Fixture, every, secs};

fn affected(incident: &Incident) -> Vec<String> {
    match &incident.subject {
        Subject::System(details) => details.affected.clone(),
        Subject::Monitor(_) => panic!("expected a system incident"),
    }
}

#[tokio::test(start_paused = true)]
async fn while_the_connection_limit_is_reached_no_deadline_fires_and_waiting_pings_come_first() {
    let fixture = Fixture::start().await;
    let waits = fixture.create("waits", every(60)).await;
    let silent = fixture.create("silent", every(60)).await;
    for job in [waits, silent] {
        fixture.ping(job, Signal::Success).await;
    }
    fixture.pass(secs(59)).await;
    let reached = fixture.engine.intake().limit_reached();
    fixture.pass(secs(4)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    drop(reached);
    fixture.settle().await;
    // A second until connections count as free, and one until the deadlines fire.
    fixture.pass(Duration::from_millis(1_900)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.ping(waits, Signal::Success).await;
    fixture.pass(secs(1)).await;
    let opened = fixture.only_incident();
    assert_eq!(opened.reason.code, ReasonCode::HeartbeatMissed);
    assert_eq!(fixture.status(silent).await, HeartbeatStatus::Down);
    assert_eq!(fixture.status(waits).await, HeartbeatStatus::Up);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_connection_limit_that_is_reached_for_longer_moves_deadlines() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(50)).await;
    let reached = fixture.engine.intake().limit_reached();
    fixture.pass(secs(20)).await;
    drop(reached);
    fixture.settle().await;
    fixture.pass(secs(10)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.pass(secs(3)).await;
    let opened = fixture.only_incident();
    assert_eq!(opened.reason.code, ReasonCode::HeartbeatMissed);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn heartbeats_due_during_a_long_period_at_the_connection_limit_are_reported_immediately() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let first = fixture.create("first", every(60)).await;
    let second = fixture.create("second", every(120)).await;
    fixture.create("never", every(60)).await;
    for job in [first, second] {
        fixture.ping(job, Signal::Success).await;
    }
    fixture.pass(secs(50)).await;
    let since = fixture.now();
    let reached = fixture.engine.intake().limit_reached();
    fixture.pass(secs(28)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.pass(secs(5)).await;
    let listed = |names: &[&str]| {
        let all = fixture.engine.incidents(true);
        all.len() == 1 && affected(&all[0]) == names
    };
    fixture
        .until("the system incident opens", || listed(&["first"]))
        .await;
    let incident = fixture.only_incident();
    assert_eq!(incident.reason.code, ReasonCode::CoordinatorDowntime);
    let text = &incident.reason.text;
    assert!(text.contains("has been at its connection limit"), "{text}");
    assert!(text.contains("; heartbeats that were due since"), "{text}");
    assert_eq!(incident.started_at, since);
    fixture.pass(secs(60)).await;
    fixture
        .until("the incident also lists the second heartbeat", || {
            listed(&["first", "second"])
        })
        .await;
    // A ping that arrives despite the limit still counts.
    fixture.ping(second, Signal::Success).await;
    fixture.pass(secs(2)).await;
    fixture
        .until("the incident no longer lists the second heartbeat", || {
            listed(&["first"])
        })
        .await;
    drop(reached);
    fixture.settle().await;
    fixture.pass(secs(20)).await;
    fixture
        .until("the downtime incident is resolved", || {
            let text = fixture.only_incident().reason.text.clone();
            text.contains("could not receive pings from")
        })
        .await;
    let unobserved = fixture.engine.heartbeat_views(Some(vec![first])).await;
    assert!(unobserved.unwrap()[&first].unobserved.is_some());
    assert_eq!(
        fixture.notifications(),
        ["system.opened"],
        "only one notification is sent"
    );
    fixture.ping(first, Signal::Success).await;
    fixture.pass(secs(2)).await;
    fixture
        .until("all incidents are resolved", || {
            fixture.engine.incidents(true).is_empty()
        })
        .await;
    assert_eq!(
        fixture.notifications(),
        ["system.opened", "system.resolved"]
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_at_the_connection_limit_stores_the_earlier_liveness_mark() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(40)).await;
    let _reached = fixture.engine.intake().limit_reached();
    fixture.pass(secs(15)).await;
    fixture.engine.intake().close();
    let fixture = fixture.restart(secs(10)).await;
    let mark = fixture
        .stores
        .state
        .load()
        .await
        .unwrap()
        .intake_available_at
        .unwrap();
    assert!(
        mark >= fixture.now() - secs(1),
        "the liveness mark is updated: {mark:?}"
    );
    // The deadline moved by the time at the limit plus the restart.
    fixture.pass(secs(20)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.pass(secs(2)).await;
    assert_eq!(fixture.engine.incidents(true).len(), 1);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn after_a_short_stall_waiting_pings_are_read_before_a_deadline_fires() {
    // With a grace period, the stall begins when the ping is late but not yet missed.
    for (stall, grace) in [(1, 0), (3, 0), (3, 1)] {
        let fixture = Fixture::start().await;
        let draft = HeartbeatDraft {
            grace: Some(secs(grace)),
            ..every(60)
        };
        let waits = fixture.create("waits", draft.clone()).await;
        let silent = fixture.create("silent", draft).await;
        for job in [waits, silent] {
            fixture.ping(job, Signal::Success).await;
        }
        fixture
            .pass(secs(60) + Duration::from_millis(grace * 500))
            .await;
        fixture.clock.advance(secs(stall));
        fixture.settle().await;
        fixture.pass(Duration::from_millis(900)).await;
        assert!(fixture.engine.incidents(false).is_empty());
        fixture.ping(waits, Signal::Success).await;
        fixture.pass(secs(1)).await;
        let opened = fixture.only_incident();
        assert_eq!(fixture.status(silent).await, HeartbeatStatus::Down);
        assert_eq!(opened.reason.code, ReasonCode::HeartbeatMissed);
        fixture.stop().await;
    }
}
