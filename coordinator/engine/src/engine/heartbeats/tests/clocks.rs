//! Edge cases of coordinator downtime and wall clock changes.

use vigilmon_common::heartbeat::GAP_MAX;
use vigilmon_store::Change;

use super::*;
use crate::engine::testkit::{Fixture, every, secs};

#[tokio::test(start_paused = true)]
async fn slowly_applying_a_downtime_does_not_count_as_another_downtime() {
    let fixture = Fixture::start().await;
    for n in 0..2100 {
        let job = fixture.create(&format!("job-{n}"), every(600)).await;
        fixture.ping(job, Signal::Success).await;
    }
    fixture.settle().await;
    let before = fixture.state.commits();
    // Each batch commits in time, but together they take longer than `GAP_MAX`.
    fixture.state.commit_takes(4);
    assert!(secs(3 * 4) > GAP_MAX);
    fixture.clock.advance(secs(20));
    let _ = fixture.engine.heartbeat_views(Some(Vec::new())).await;
    fixture.state.commit_takes(0);
    let commits = fixture.state.commits() - before;
    assert!(
        (4..8).contains(&commits),
        "only one notification and the liveness marks are committed: {commits}"
    );
    fixture.settle().await;
    let mark = fixture
        .stores
        .state
        .load()
        .await
        .unwrap()
        .intake_available_at
        .unwrap();
    assert!(fixture.now().since(mark) <= GAP_MAX);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_backward_clock_step_is_not_applied_again_after_a_crash() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(600)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(10)).await;
    fixture.clock.step(-3_600_000);
    fixture.pass(secs(5)).await;
    fixture.ping(job, Signal::Success).await;
    let fixture = fixture.crash_and_restart(secs(2)).await;
    fixture.pass(secs(500)).await;
    let opened = fixture.engine.incidents(false);
    assert!(opened.is_empty(), "{opened:?}");
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_ping_read_before_a_backward_clock_step_has_no_future_timestamp() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(10)).await;
    let in_flight = fixture.engine.begin_ping(job);
    fixture.clock.step(-3_600_000);
    fixture.finish(in_flight, Signal::Success).await.unwrap();
    let last = &fixture.engine.pings(job, 1).await.unwrap()[0];
    assert_eq!(last.at, fixture.now());
    fixture.pass(secs(60)).await;
    assert!(fixture.engine.incidents(true).is_empty());
    fixture.fire_deadline().await;
    assert_eq!(fixture.engine.incidents(true).len(), 1);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_crash_right_after_a_pause_leaves_no_heartbeat_listed() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(20)).await;
    let fixture = fixture.crash_and_restart(secs(300)).await;
    fixture.fire_deadline().await;
    let listed = |fixture: &Fixture| !fixture.engine.incidents(true).is_empty();
    fixture
        .until("the downtime incident lists the heartbeat", || {
            listed(&fixture)
        })
        .await;
    // Commit the pause as the fleet owner does, without notifying the heartbeat owner.
    let state = fixture.stores.state.load().await.unwrap();
    let mut paused = state.heartbeats[&job].clone();
    paused.paused = true;
    paused.version += 1;
    fixture
        .state
        .crash_at(crate::engine::testkit::CrashPoint::Now);
    let pause = Change::PutHeartbeat(Box::new(paused));
    fixture.stores.state.commit(vec![pause]).await.unwrap();
    let fixture = fixture.crash_and_restart(secs(1)).await;
    assert_eq!(fixture.status(job).await, HeartbeatStatus::Paused);
    fixture
        .until("the downtime incident is resolved", || !listed(&fixture))
        .await;
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn closing_the_servers_suspends_deadlines_and_starts_the_downtime() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(57)).await;
    let since = fixture.now();
    fixture.engine.intake().close();
    fixture.pass(secs(4)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    let fixture = fixture.restart_closed(secs(4)).await;
    let mark = fixture
        .stores
        .state
        .load()
        .await
        .unwrap()
        .intake_available_at;
    assert_eq!(mark, Some(since));
    fixture.engine.intake().open();
    fixture.settle().await;
    fixture.pass(secs(3)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.fire_deadline().await;
    assert_eq!(fixture.engine.incidents(true).len(), 1);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn downtime_continues_and_no_deadline_fires_until_the_servers_open() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(50)).await;
    let fixture = fixture.restart_closed(secs(5)).await;
    fixture.pass(secs(25)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.engine.intake().open();
    fixture.settle().await;
    fixture.pass(secs(10)).await;
    assert!(
        fixture.engine.incidents(false).is_empty(),
        "the deadline moves by the entire downtime"
    );
    fixture.fire_deadline().await;
    assert_eq!(fixture.engine.incidents(true).len(), 1);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_backward_clock_step_while_the_servers_are_closed_is_applied_once() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(600)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(10)).await;
    let fixture = fixture.restart_closed(secs(1)).await;
    fixture.clock.step(-3_600_000);
    fixture.pass(secs(2)).await;
    let fixture = fixture.restart_closed(secs(1)).await;
    fixture.engine.intake().open();
    fixture.settle().await;
    fixture.pass(secs(590)).await;
    assert!(fixture.engine.incidents(false).is_empty());
    fixture.pass(secs(12)).await;
    assert_eq!(fixture.engine.incidents(true).len(), 1);
    fixture.stop().await;
}
