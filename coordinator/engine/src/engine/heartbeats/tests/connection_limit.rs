//! Pings that wait in unread connections, at the connection limit or after a process stall.

use vigilmon_common::heartbeat::HeartbeatDraft;
use vigilmon_common::incident::{Incident, Subject};

use super::*;
use crate::engine::testkit::{Fixture, every, secs};

fn affected(incident: &Incident) -> Vec<String> {
    match &incident.subject {
        Subject::System(facts) => facts.affected.clone(),
        Subject::Monitor(_) => panic!("a system incident"),
    }
}

#[tokio::test(start_paused = true)]
async fn while_the_connection_limit_is_reached_no_deadline_fires_and_waiting_pings_come_first() {
    let scene = Fixture::start().await;
    let waits = scene.create("waits", every(60)).await;
    let silent = scene.create("silent", every(60)).await;
    for job in [waits, silent] {
        scene.ping(job, Signal::Success).await;
    }
    scene.pass(secs(59)).await;
    let reached = scene.engine.intake().limit_reached();
    scene.pass(secs(4)).await;
    assert!(scene.engine.incidents(false).is_empty());
    drop(reached);
    scene.settle().await;
    // A second until connections count as free, and one until the deadlines fire.
    scene.pass(Duration::from_millis(1_900)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.ping(waits, Signal::Success).await;
    scene.pass(secs(1)).await;
    let opened = scene.only_incident();
    assert_eq!(opened.reason.code, ReasonCode::HeartbeatMissed);
    assert_eq!(scene.status(silent).await, HeartbeatStatus::Down);
    assert_eq!(scene.status(waits).await, HeartbeatStatus::Up);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_connection_limit_that_is_reached_for_longer_moves_deadlines() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(50)).await;
    let reached = scene.engine.intake().limit_reached();
    scene.pass(secs(20)).await;
    drop(reached);
    scene.settle().await;
    scene.pass(secs(10)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.pass(secs(3)).await;
    let opened = scene.only_incident();
    assert_eq!(opened.reason.code, ReasonCode::HeartbeatMissed);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn heartbeats_due_during_a_long_period_at_the_connection_limit_are_reported_immediately() {
    let scene = Fixture::start().await;
    scene.channel("ops").await;
    let first = scene.create("first", every(60)).await;
    let second = scene.create("second", every(120)).await;
    scene.create("never", every(60)).await;
    for job in [first, second] {
        scene.ping(job, Signal::Success).await;
    }
    scene.pass(secs(50)).await;
    let since = scene.now();
    let reached = scene.engine.intake().limit_reached();
    scene.pass(secs(28)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.pass(secs(5)).await;
    let listed = |names: &[&str]| {
        let all = scene.engine.incidents(true);
        all.len() == 1 && affected(&all[0]) == names
    };
    scene.until("it is told", || listed(&["first"])).await;
    let incident = scene.only_incident();
    assert_eq!(incident.reason.code, ReasonCode::OwnDowntime);
    let text = &incident.reason.text;
    assert!(text.contains("has been at its connection limit"), "{text}");
    assert!(text.contains("1 heartbeat was due since"), "{text}");
    assert_eq!(incident.started_at, since);
    scene.pass(secs(60)).await;
    scene
        .until("the second joins", || listed(&["first", "second"]))
        .await;
    // What comes in all the same counts.
    scene.ping(second, Signal::Success).await;
    scene.pass(secs(2)).await;
    scene.until("the second left", || listed(&["first"])).await;
    drop(reached);
    scene.settle().await;
    scene.pass(secs(20)).await;
    scene
        .until("it is over", || {
            let text = scene.only_incident().reason.text.clone();
            text.contains("could not receive pings from")
        })
        .await;
    let unobserved = scene.engine.heartbeat_views(Some(vec![first])).await;
    assert!(unobserved.unwrap()[&first].unobserved.is_some());
    assert_eq!(scene.notifications(), ["system.opened"], "told once");
    scene.ping(first, Signal::Success).await;
    scene.pass(secs(2)).await;
    scene
        .until("all is well", || scene.engine.incidents(true).is_empty())
        .await;
    assert_eq!(scene.notifications(), ["system.opened", "system.resolved"]);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_at_the_connection_limit_stores_the_earlier_liveness_mark() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(40)).await;
    let _reached = scene.engine.intake().limit_reached();
    scene.pass(secs(15)).await;
    scene.engine.intake().close();
    let scene = scene.restart(secs(10)).await;
    let mark = scene.stores.state.load().await.unwrap().alive.unwrap();
    assert!(mark >= scene.now() - secs(1), "marked anew: {mark:?}");
    // Moved by all of it.
    scene.pass(secs(20)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.pass(secs(2)).await;
    assert_eq!(scene.engine.incidents(true).len(), 1);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn after_a_short_stall_waiting_pings_are_read_before_a_deadline_fires() {
    // With a grace, the stall begins when the ping is late already and could still be in time.
    for (stall, grace) in [(1, 0), (3, 0), (3, 1)] {
        let scene = Fixture::start().await;
        let draft = HeartbeatDraft {
            grace: Some(secs(grace)),
            ..every(60)
        };
        let waits = scene.create("waits", draft.clone()).await;
        let silent = scene.create("silent", draft).await;
        for job in [waits, silent] {
            scene.ping(job, Signal::Success).await;
        }
        scene
            .pass(secs(60) + Duration::from_millis(grace * 500))
            .await;
        scene.clock.advance(secs(stall));
        scene.settle().await;
        scene.pass(Duration::from_millis(900)).await;
        assert!(scene.engine.incidents(false).is_empty());
        scene.ping(waits, Signal::Success).await;
        scene.pass(secs(1)).await;
        let opened = scene.only_incident();
        assert_eq!(scene.status(silent).await, HeartbeatStatus::Down);
        assert_eq!(opened.reason.code, ReasonCode::HeartbeatMissed);
        scene.stop().await;
    }
}
