//! Heartbeat state across graceful restarts, crashes and restores.

use super::*;
use crate::engine::testkit::{CrashPoint, Fixture, every, secs};

#[tokio::test(start_paused = true)]
async fn pings_after_the_checkpoint_are_replayed() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.pass(secs(10)).await;
    let at = fixture.now();
    fixture.ping(job, Signal::Start).await;
    fixture.ping(job, Signal::Success).await;
    let fixture = fixture.crash_and_restart(secs(1)).await;
    let view = fixture
        .engine
        .heartbeat_views(None)
        .await
        .unwrap()
        .remove(&job);
    let view = view.unwrap();
    assert_eq!(view.status, HeartbeatStatus::Up);
    assert_eq!((view.last_success, view.pings), (Some(at), 2));
    assert!(view.runs.is_empty() && view.last_run.is_some());
    fixture.ping(job, Signal::Success).await;
    let numbers = fixture.engine.pings(job, 10).await.unwrap();
    let numbers: Vec<_> = numbers.iter().map(|ping| (ping.seq, ping.n)).collect();
    assert_eq!(numbers, [(3, 3), (2, 2), (1, 1)]);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_checkpoint_shortens_the_log_and_an_orderly_stop_empties_it() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(600)).await;
    for _ in 0..3 {
        fixture.ping(job, Signal::Success).await;
    }
    let pinged =
        async |fixture: &Fixture| fixture.stores.state.load().await.unwrap().last_applied_ping;
    assert_eq!(pinged(&fixture).await, 0);
    fixture.pass(secs(61)).await;
    assert_eq!(pinged(&fixture).await, 3);
    fixture.ping(job, Signal::Success).await;
    let fixture = fixture.restart(secs(1)).await;
    let state = fixture.stores.state.load().await.unwrap();
    assert_eq!(state.last_applied_ping, 4);
    assert_eq!(state.heartbeat_durables[&job].n, 4);
    assert_eq!(fixture.status(job).await, HeartbeatStatus::Up);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_deadline_missed_before_a_crash_alerts_once_after_it() {
    for when in [CrashPoint::BeforeCommit, CrashPoint::AfterCommit] {
        let fixture = Fixture::start().await;
        fixture.channel("ops").await;
        let job = fixture.create("nightly", every(60)).await;
        fixture.ping(job, Signal::Success).await;
        fixture.pass(secs(60)).await;
        fixture.state.crash_at(when);
        fixture.pass(secs(5)).await;
        fixture
            .until("the commit failed", || fixture.has_failed())
            .await;
        assert!(
            fixture.notifications().is_empty(),
            "no notification is sent before its commit"
        );
        let fixture = fixture.crash_and_restart(secs(2)).await;
        fixture.pass(secs(120)).await;
        let open = fixture.only_incident();
        assert_eq!(open.reason.code, ReasonCode::HeartbeatMissed, "{when:?}");
        let state = fixture.stores.state.load().await.unwrap();
        assert_eq!(state.outbox.len(), 1, "{when:?}");
        fixture.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_ping_interrupted_by_a_crash_is_notified_once() {
    for when in [CrashPoint::BeforeCommit, CrashPoint::AfterCommit] {
        let fixture = Fixture::start().await;
        fixture.channel("ops").await;
        let job = fixture.create("nightly", every(600)).await;
        fixture.state.crash_at(when);
        let in_flight = fixture.engine.begin_ping(job);
        let response = fixture.finish(in_flight, Signal::Fail).await;
        assert_eq!(
            response,
            Err(PingRejection::Stopping),
            "the ping is not acknowledged"
        );
        let fixture = fixture.crash_and_restart(secs(2)).await;
        assert!(fixture.only_incident().is_open());
        let state = fixture.stores.state.load().await.unwrap();
        assert_eq!(state.outbox.len(), 1, "{when:?}");
        fixture.ping(job, Signal::Success).await;
        assert!(!fixture.only_incident().is_open());
        fixture.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_open_incident_stays_the_same_over_a_restart() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(62)).await;
    let open = fixture.only_incident();
    let fixture = fixture.restart(secs(300)).await;
    fixture.pass(secs(120)).await;
    assert_eq!(fixture.only_incident().id, open.id);
    assert_eq!(fixture.status(job).await, HeartbeatStatus::Down);
    assert_eq!(fixture.notifications(), ["incident.opened"]);
    fixture.ping(job, Signal::Success).await;
    assert_eq!(
        fixture.notifications(),
        ["incident.opened", "incident.resolved"]
    );
    fixture.stop().await;
}

/// The reason texts of all coordinator downtime incidents.
fn downtime_reasons(fixture: &Fixture) -> Vec<String> {
    let all = fixture.engine.incidents(false);
    let own = all
        .iter()
        .filter(|one| one.reason.code == ReasonCode::CoordinatorDowntime);
    own.map(|one| one.reason.text.to_string()).collect()
}

/// The current time as it appears in notifications, such as `10:02:03`.
fn time_of_day(fixture: &Fixture) -> String {
    fixture.now().to_rfc3339()[11..19].to_owned()
}

#[tokio::test]
async fn a_restore_reports_only_the_downtime_since_the_backup() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(20)).await;
    let fixture = fixture.crash_and_restart(secs(300)).await;
    fixture.fire_deadline().await;
    fixture
        .until("the downtime is reported", || {
            fixture.notifications() == ["system.opened"]
        })
        .await;
    fixture.ping(job, Signal::Success).await;
    fixture.settle().await;
    fixture
        .until("the downtime incident is resolved", || {
            fixture.notifications().len() == 2
        })
        .await;
    fixture.pass(secs(5)).await;

    let directory = tempfile::tempdir().unwrap();
    let backup = time_of_day(&fixture);
    let fixture = fixture.restored(directory.path(), secs(600)).await;
    let start = time_of_day(&fixture);
    fixture.fire_deadline().await;
    fixture
        .until("the new incident's notification is sent", || {
            fixture.notifications().len() == 3
        })
        .await;
    let events = ["system.opened", "system.resolved", "system.opened"];
    assert_eq!(fixture.notifications(), events);
    let reasons = downtime_reasons(&fixture);
    let span = format!("{backup} to ");
    let new: Vec<_> = reasons.iter().filter(|text| text.contains(&span)).collect();
    assert!(
        new.len() == 1 && new[0].contains(&start),
        "{span}{start}: {reasons:?}"
    );

    fixture.ping(job, Signal::Success).await;
    fixture.settle().await;
    fixture
        .until("the downtime incident is resolved", || {
            fixture.notifications().len() == 4
        })
        .await;
    let fixture = fixture.restart(secs(1)).await;
    fixture.pass(secs(30)).await;
    assert_eq!(
        fixture.notifications().len(),
        4,
        "the notifications are not repeated"
    );
    fixture.stop().await;
}

#[tokio::test]
async fn a_restore_does_not_repeat_an_already_reported_downtime() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(20)).await;
    let fixture = fixture.crash_and_restart(secs(300)).await;
    fixture.fire_deadline().await;
    fixture
        .until("the downtime is reported", || {
            fixture.notifications() == ["system.opened"]
        })
        .await;
    let directory = tempfile::tempdir().unwrap();
    let fixture = fixture.restored(directory.path(), secs(600)).await;
    fixture.fire_deadline().await;
    fixture.pass(secs(5)).await;
    assert_eq!(
        fixture.notifications(),
        ["system.opened"],
        "the incident continues without another notification"
    );
    fixture.ping(job, Signal::Success).await;
    fixture.settle().await;
    fixture
        .until("the downtime incident is resolved", || {
            fixture.notifications().len() == 2
        })
        .await;
    fixture.stop().await;
}
