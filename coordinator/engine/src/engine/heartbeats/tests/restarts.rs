//! Heartbeat state across graceful restarts, crashes and restores.

use super::*;
use crate::engine::testkit::{CrashPoint, Fixture, every, secs};

#[tokio::test(start_paused = true)]
async fn pings_after_the_checkpoint_are_replayed() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.pass(secs(10)).await;
    let at = scene.now();
    scene.ping(job, Signal::Start).await;
    scene.ping(job, Signal::Success).await;
    let scene = scene.crash_and_restart(secs(1)).await;
    let view = scene
        .engine
        .heartbeat_views(None)
        .await
        .unwrap()
        .remove(&job);
    let view = view.unwrap();
    assert_eq!(view.status, HeartbeatStatus::Up);
    assert_eq!((view.last_success, view.pings), (Some(at), 2));
    assert!(view.runs.is_empty() && view.last_run.is_some());
    scene.ping(job, Signal::Success).await;
    let numbers = scene.engine.pings(job, 10).await.unwrap();
    let numbers: Vec<_> = numbers.iter().map(|ping| (ping.seq, ping.n)).collect();
    assert_eq!(numbers, [(3, 3), (2, 2), (1, 1)]);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_checkpoint_shortens_the_log_and_an_orderly_stop_empties_it() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(600)).await;
    for _ in 0..3 {
        scene.ping(job, Signal::Success).await;
    }
    let pinged = async |scene: &Fixture| scene.stores.state.load().await.unwrap().pinged;
    assert_eq!(pinged(&scene).await, 0);
    scene.pass(secs(61)).await;
    assert_eq!(pinged(&scene).await, 3);
    scene.ping(job, Signal::Success).await;
    let scene = scene.restart(secs(1)).await;
    let state = scene.stores.state.load().await.unwrap();
    assert_eq!(state.pinged, 4);
    assert_eq!(state.heartbeat_durables[&job].n, 4);
    assert_eq!(scene.status(job).await, HeartbeatStatus::Up);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_deadline_missed_before_a_crash_alerts_once_after_it() {
    for when in [CrashPoint::BeforeCommit, CrashPoint::AfterCommit] {
        let scene = Fixture::start().await;
        scene.channel("ops").await;
        let job = scene.create("nightly", every(60)).await;
        scene.ping(job, Signal::Success).await;
        scene.pass(secs(60)).await;
        scene.state.crash_at(when);
        scene.pass(secs(5)).await;
        scene
            .until("the commit failed", || scene.has_failed())
            .await;
        assert!(
            scene.notifications().is_empty(),
            "nothing leaves that is not on the disk"
        );
        let scene = scene.crash_and_restart(secs(2)).await;
        scene.pass(secs(120)).await;
        let open = scene.only_incident();
        assert_eq!(open.reason.code, ReasonCode::HeartbeatMissed, "{when:?}");
        let state = scene.stores.state.load().await.unwrap();
        assert_eq!(state.rows.len(), 1, "{when:?}");
        scene.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_notified_before_a_crash_is_not_notified_again() {
    for when in [CrashPoint::BeforeCommit, CrashPoint::AfterCommit] {
        let scene = Fixture::start().await;
        scene.channel("ops").await;
        let job = scene.create("nightly", every(600)).await;
        scene.state.crash_at(when);
        let in_flight = scene.engine.begin_ping(job);
        let answer = scene.finish(in_flight, Signal::Fail).await;
        assert_eq!(answer, Err(PingRefusal::Stopping), "it was not answered");
        let scene = scene.crash_and_restart(secs(2)).await;
        assert!(scene.only_incident().is_open());
        let state = scene.stores.state.load().await.unwrap();
        assert_eq!(state.rows.len(), 1, "{when:?}");
        scene.ping(job, Signal::Success).await;
        assert!(!scene.only_incident().is_open());
        scene.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_open_incident_stays_the_same_over_a_restart() {
    let scene = Fixture::start().await;
    scene.channel("ops").await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(62)).await;
    let open = scene.only_incident();
    let scene = scene.restart(secs(300)).await;
    scene.pass(secs(120)).await;
    assert_eq!(scene.only_incident().id, open.id);
    assert_eq!(scene.status(job).await, HeartbeatStatus::Down);
    assert_eq!(scene.notifications(), ["incident.opened"]);
    scene.ping(job, Signal::Success).await;
    assert_eq!(
        scene.notifications(),
        ["incident.opened", "incident.resolved"]
    );
    scene.stop().await;
}

/// What a system incident about our own downtime says.
fn own_downtime(scene: &Fixture) -> Vec<String> {
    let all = scene.engine.incidents(false);
    let own = all
        .iter()
        .filter(|one| one.reason.code == ReasonCode::OwnDowntime);
    own.map(|one| one.reason.text.to_string()).collect()
}

/// `10:02:03`, as texts for people have it.
fn time_of_day(scene: &Fixture) -> String {
    scene.now().to_rfc3339()[11..19].to_owned()
}

#[tokio::test]
async fn a_restore_reports_only_the_downtime_since_the_backup() {
    let scene = Fixture::start().await;
    scene.channel("ops").await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(20)).await;
    let scene = scene.crash_and_restart(secs(300)).await;
    scene.fire_deadline().await;
    scene
        .until("it is told", || scene.notifications() == ["system.opened"])
        .await;
    scene.ping(job, Signal::Success).await;
    scene.settle().await;
    scene
        .until("it is over", || scene.notifications().len() == 2)
        .await;
    scene.pass(secs(5)).await;

    let folder = tempfile::tempdir().unwrap();
    let backup = time_of_day(&scene);
    let scene = scene.restored(folder.path(), secs(600)).await;
    let start = time_of_day(&scene);
    scene.fire_deadline().await;
    scene
        .until("the new one is told", || scene.notifications().len() == 3)
        .await;
    let events = ["system.opened", "system.resolved", "system.opened"];
    assert_eq!(scene.notifications(), events);
    let said = own_downtime(&scene);
    let span = format!("{backup} to ");
    let new: Vec<_> = said.iter().filter(|text| text.contains(&span)).collect();
    assert!(
        new.len() == 1 && new[0].contains(&start),
        "{span}{start}: {said:?}"
    );

    scene.ping(job, Signal::Success).await;
    scene.settle().await;
    scene
        .until("it is over", || scene.notifications().len() == 4)
        .await;
    let scene = scene.restart(secs(1)).await;
    scene.pass(secs(30)).await;
    assert_eq!(scene.notifications().len(), 4, "once is enough");
    scene.stop().await;
}

#[tokio::test]
async fn a_restore_does_not_repeat_an_already_reported_downtime() {
    let scene = Fixture::start().await;
    scene.channel("ops").await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(20)).await;
    let scene = scene.crash_and_restart(secs(300)).await;
    scene.fire_deadline().await;
    scene
        .until("it is told", || scene.notifications() == ["system.opened"])
        .await;
    let folder = tempfile::tempdir().unwrap();
    let scene = scene.restored(folder.path(), secs(600)).await;
    scene.fire_deadline().await;
    scene.pass(secs(5)).await;
    assert_eq!(
        scene.notifications(),
        ["system.opened"],
        "it goes on as it was"
    );
    scene.ping(job, Signal::Success).await;
    scene.settle().await;
    scene
        .until("it is over", || scene.notifications().len() == 2)
        .await;
    scene.stop().await;
}
