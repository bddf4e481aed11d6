//! The heartbeat owner in a complete engine, with in-memory stores and a manual clock.

mod clocks;
mod connection_limit;
mod downtime;
mod flapping;
mod manual;
mod never_pinged;
mod pings;
mod restarts;

mod slugs;

use std::time::Duration;

use vigilmon_common::heartbeat::{HeartbeatStatus, Signal};
use vigilmon_common::incident::Resolution;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_runtime::exposition::Format;

use super::PingRejection;
use crate::engine::testkit::{Fixture, every, secs};

const MILLI: Duration = Duration::from_millis(1);

#[tokio::test(start_paused = true)]
async fn a_missed_ping_opens_one_incident_and_notifies_each_channel_once() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    fixture.channel("dev").await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.pass(secs(600)).await;
    assert!(
        fixture.engine.incidents(false).is_empty(),
        "no incident opens before the first ping"
    );
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(60)).await;
    assert!(
        fixture.engine.incidents(false).is_empty(),
        "the heartbeat is not late at the exact deadline"
    );
    fixture.fire_deadline().await;
    let open = fixture.only_incident();
    assert_eq!(open.reason.code, ReasonCode::HeartbeatMissed);
    assert_eq!(
        fixture.notifications(),
        ["incident.opened", "incident.opened"]
    );
    assert_eq!(fixture.status(job).await, HeartbeatStatus::Down);
    let statuses = fixture.engine.heartbeat_statuses().read()[&job].status;
    assert_eq!(statuses, HeartbeatStatus::Down);

    fixture.pass(secs(600)).await;
    assert_eq!(
        fixture.notifications().len(),
        2,
        "the notifications are not repeated"
    );
    let at = fixture.now();
    fixture.ping(job, Signal::Success).await;
    let closed = fixture.only_incident();
    assert_eq!(closed.resolution, Some(Resolution::Recovered));
    assert_eq!(closed.ended_at, Some(at));
    assert_eq!(
        fixture.notifications()[2..],
        ["incident.resolved", "incident.resolved"]
    );
    let metrics = fixture
        .engine
        .render_metrics(Format::OpenMetrics)
        .await
        .unwrap();
    assert!(
        metrics.contains("vigilmon_heartbeats{status=\"up\"} 1"),
        "{metrics}"
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_ping_exactly_at_its_deadline_does_not_alert() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(60)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_deadline_waits_for_a_ping_that_is_being_read_and_for_no_longer() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(60)).await;
    let in_flight = fixture.engine.begin_ping(job);
    fixture.pass(secs(4)).await;
    assert!(
        fixture.engine.incidents(false).is_empty(),
        "no incident opens while a ping's body is being received"
    );
    fixture.finish(in_flight, Signal::Success).await.unwrap();
    fixture.pass(secs(50)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    assert_eq!(fixture.status(job).await, HeartbeatStatus::Up);

    fixture.pass(secs(6)).await;
    let in_flight = fixture.engine.begin_ping(job);
    fixture.pass(secs(2)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    drop(in_flight);
    fixture.pass(secs(1)).await;
    assert_eq!(
        fixture.only_incident().reason.code,
        ReasonCode::HeartbeatMissed
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_in_flight_ping_that_started_too_late_does_not_delay_the_deadline() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(60)).await;
    let in_time = fixture.engine.begin_ping(job);
    fixture.fire_deadline().await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.clock.advance(MILLI);
    let in_flight = fixture.engine.begin_ping(job);
    drop(in_time);
    fixture.pass(secs(1)).await;
    assert!(fixture.only_incident().is_open());
    fixture.finish(in_flight, Signal::Success).await.unwrap();
    assert!(!fixture.only_incident().is_open());
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_or_overlong_run_opens_an_incident_immediately() {
    let fixture = Fixture::start().await;
    let mut draft = every(3600);
    draft.max_run = Some(secs(30));
    let job = fixture.create("nightly", draft).await;
    fixture.ping(job, Signal::Exit(3)).await;
    let open = fixture.only_incident();
    assert_eq!(open.reason.code, ReasonCode::HeartbeatFailed);
    assert_eq!(open.reason.text, "exit code 3");
    fixture.ping(job, Signal::Success).await;
    fixture.ping(job, Signal::Start).await;
    fixture.pass(secs(32)).await;
    let all = fixture.engine.incidents(true);
    assert_eq!(all.len(), 1);
    assert_eq!(all[0].reason.code, ReasonCode::HeartbeatOverrun);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_owner_is_idle_and_stores_nothing_without_heartbeats() {
    let fixture = Fixture::start().await;
    let before = fixture.commits().await;
    tokio::time::sleep(secs(3600)).await;
    assert_eq!(fixture.commits().await, before);
    assert_eq!(
        fixture
            .stores
            .state
            .load()
            .await
            .unwrap()
            .intake_available_at,
        None
    );
    fixture.create("nightly", every(60)).await;
    fixture.pass(secs(1)).await;
    assert!(
        fixture
            .stores
            .state
            .load()
            .await
            .unwrap()
            .intake_available_at
            .is_some()
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pings_are_rejected_when_the_mailbox_is_full() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    let mut waiting = Vec::new();
    let mut rejected = 0;
    for _ in 0..super::MAILBOX + 5 {
        let in_flight = fixture.engine.begin_ping(job);
        let mut ping = Box::pin(fixture.finish(in_flight, Signal::Success));
        tokio::select! {
            biased;
            response = &mut ping => {
                assert_eq!(response, Err(PingRejection::Overloaded));
                rejected += 1;
            }
            () = std::future::ready(()) => waiting.push(ping),
        }
    }
    assert_eq!(rejected, 5);
    for ping in waiting {
        assert_eq!(ping.await, Ok(()));
    }
    fixture.stop().await;
}
