//! Edge cases of coordinator downtime and wall clock changes.

use vigilmon_common::heartbeat::GAP_MAX;
use vigilmon_store::Change;

use super::*;
use crate::engine::testkit::{Fixture, every, secs};

#[tokio::test(start_paused = true)]
async fn slowly_applying_a_downtime_does_not_count_as_another_downtime() {
    let scene = Fixture::start().await;
    for n in 0..2100 {
        let job = scene.create(&format!("job-{n}"), every(600)).await;
        scene.ping(job, Signal::Success).await;
    }
    scene.settle().await;
    let before = scene.state.commits();
    // Each slice is committed in time; all of them take longer than a gap may be.
    scene.state.commit_takes(4);
    assert!(secs(3 * 4) > GAP_MAX);
    scene.clock.advance(secs(20));
    let _ = scene.engine.heartbeat_views(Some(Vec::new())).await;
    scene.state.commit_takes(0);
    let commits = scene.state.commits() - before;
    assert!(
        (4..8).contains(&commits),
        "told once, and marked: {commits}"
    );
    scene.settle().await;
    let mark = scene.stores.state.load().await.unwrap().alive.unwrap();
    assert!(scene.now().since(mark) <= GAP_MAX);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_backward_clock_step_is_not_applied_again_after_a_crash() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(600)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(10)).await;
    scene.clock.step(-3_600_000);
    scene.pass(secs(5)).await;
    scene.ping(job, Signal::Success).await;
    let scene = scene.crash_and_restart(secs(2)).await;
    scene.pass(secs(500)).await;
    let opened = scene.engine.incidents(false);
    assert!(opened.is_empty(), "{opened:?}");
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_ping_read_before_a_backward_clock_step_has_no_future_timestamp() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(10)).await;
    let in_flight = scene.engine.begin_ping(job);
    scene.clock.step(-3_600_000);
    scene.finish(in_flight, Signal::Success).await.unwrap();
    let last = &scene.engine.pings(job, 1).await.unwrap()[0];
    assert_eq!(last.at, scene.now());
    scene.pass(secs(60)).await;
    assert!(scene.engine.incidents(true).is_empty());
    scene.fire_deadline().await;
    assert_eq!(scene.engine.incidents(true).len(), 1);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_crash_right_after_a_pause_leaves_no_heartbeat_listed() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(20)).await;
    let scene = scene.crash_and_restart(secs(300)).await;
    scene.fire_deadline().await;
    let listed = |scene: &Fixture| !scene.engine.incidents(true).is_empty();
    scene.until("it is listed", || listed(&scene)).await;
    // What the fleet commits of a pause; the owner of heartbeats never learns of it.
    let state = scene.stores.state.load().await.unwrap();
    let mut paused = state.heartbeats[&job].clone();
    paused.paused = true;
    paused.version += 1;
    scene
        .state
        .crash_at(crate::engine::testkit::CrashPoint::Now);
    let pause = Change::PutHeartbeat(Box::new(paused));
    scene.stores.state.commit(vec![pause]).await.unwrap();
    let scene = scene.crash_and_restart(secs(1)).await;
    assert_eq!(scene.status(job).await, HeartbeatStatus::Paused);
    scene.until("it is over", || !listed(&scene)).await;
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn closing_the_servers_suspends_deadlines_and_starts_the_downtime() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(57)).await;
    let since = scene.now();
    scene.engine.intake().close();
    scene.pass(secs(4)).await;
    assert!(scene.engine.incidents(false).is_empty());
    let scene = scene.restart_closed(secs(4)).await;
    let mark = scene.stores.state.load().await.unwrap().alive;
    assert_eq!(mark, Some(since));
    scene.engine.intake().open();
    scene.settle().await;
    scene.pass(secs(3)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.fire_deadline().await;
    assert_eq!(scene.engine.incidents(true).len(), 1);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn downtime_continues_and_no_deadline_fires_until_the_servers_open() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(60)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(50)).await;
    let scene = scene.restart_closed(secs(5)).await;
    scene.pass(secs(25)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.engine.intake().open();
    scene.settle().await;
    scene.pass(secs(10)).await;
    assert!(
        scene.engine.incidents(false).is_empty(),
        "moved by the whole of it"
    );
    scene.fire_deadline().await;
    assert_eq!(scene.engine.incidents(true).len(), 1);
    scene.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_backward_clock_step_while_the_servers_are_closed_is_applied_once() {
    let scene = Fixture::start().await;
    let job = scene.create("nightly", every(600)).await;
    scene.ping(job, Signal::Success).await;
    scene.pass(secs(10)).await;
    let scene = scene.restart_closed(secs(1)).await;
    scene.clock.step(-3_600_000);
    scene.pass(secs(2)).await;
    let scene = scene.restart_closed(secs(1)).await;
    scene.engine.intake().open();
    scene.settle().await;
    scene.pass(secs(590)).await;
    assert!(scene.engine.incidents(false).is_empty());
    scene.pass(secs(12)).await;
    assert_eq!(scene.engine.incidents(true).len(), 1);
    scene.stop().await;
}
