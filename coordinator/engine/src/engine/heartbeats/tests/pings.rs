//! Storage of pings: their numbers, bodies and counts.

use bytes::Bytes;
use vigilmon_common::heartbeat::{BODIES_KEPT, RUNS_MAX, STORED_A_SECOND, Signal, View};
use vigilmon_common::id::MonitorId;
use vigilmon_runtime::exposition::Format;
use vigilmon_store::DataDir;

use super::*;
use crate::engine::testkit::{Fixture, by, every, request, secs};

async fn view(fixture: &Fixture, job: MonitorId) -> View {
    let mut views = fixture
        .engine
        .heartbeat_views(Some(vec![job]))
        .await
        .unwrap();
    views.remove(&job).unwrap()
}

async fn with_body(fixture: &Fixture, job: MonitorId, body: &'static str) {
    let in_flight = fixture.engine.begin_ping(job);
    let mut ping = request(Signal::Log);
    ping.body = Some(Bytes::from_static(body.as_bytes()));
    ping.body_size = body.len() as u64;
    fixture.engine.ping(in_flight, ping).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn pings_above_the_storage_rate_are_aggregated_and_counted() {
    let fixture = Fixture::start().await;
    let job = fixture.create("busy", every(60)).await;
    let burst = (0..250).map(|_| fixture.ping(job, Signal::Success));
    futures_util::future::join_all(burst).await;
    let pings = fixture.engine.pings(job, 1000).await.unwrap();
    let limit = u64::from(STORED_A_SECOND);
    assert_eq!((pings[0].n, pings[0].count), (limit + 1, 150));
    assert_eq!(view(&fixture, job).await.pings, 250);
    let counted = &fixture.engine.metrics().heartbeats.pings;
    assert_eq!(
        (counted.accepted.get(), counted.thinned.get()),
        (limit, 150)
    );
    fixture.stop().await;
}

/// Sends bursts of pings, each with distinct run IDs, within one simulated second.
async fn send_bursts(fixture: &Fixture, job: MonitorId) {
    for group in 0..GROUPS {
        let burst = (0..GROUP).map(|n| {
            let signals = [Signal::Start, Signal::Success, Signal::Exit(0), Signal::Log];
            let mut ping = request(signals[n % signals.len()]);
            ping.rid = Some(format!("run-{group}-{}", n / 2).into());
            fixture.engine.ping(fixture.engine.begin_ping(job), ping)
        });
        let responses = futures_util::future::join_all(burst).await;
        assert!(responses.iter().all(Result::is_ok));
        fixture.clock.advance(20 * MILLI);
    }
}

const GROUPS: usize = 40;
const GROUP: usize = 60;

#[tokio::test]
async fn stored_pings_per_second_are_limited_and_survive_a_crash() {
    let directory = tempfile::tempdir().unwrap();
    let data = DataDir::open(directory.path()).unwrap();
    let fixture = Fixture::start_on(&data).await;
    let mut draft = every(60);
    draft.max_run = Some(secs(30));
    let job = fixture.create("busy", draft).await;
    send_bursts(&fixture, job).await;
    fixture.ping(job, Signal::Success).await;
    let before = view(&fixture, job).await;
    let rows = fixture.engine.pings(job, 1000).await.unwrap();
    let all = GROUPS * GROUP + 1;
    assert_eq!(before.pings, all as u64);
    let newest = rows.iter().map(|row| row.n).max().unwrap();
    // The pings span at most two calendar seconds.
    let limit = 2 * (u64::from(STORED_A_SECOND) + 4 + 2 * RUNS_MAX as u64);
    assert!((rows.len() as u64..=limit).contains(&newest), "{newest}");
    let counted = &fixture.engine.metrics().heartbeats.pings;
    let (accepted, thinned) = (counted.accepted.get(), counted.thinned.get());
    assert_eq!(accepted + thinned, all as u64);
    assert!(accepted <= limit, "{accepted} of {all} pings were accepted");
    let logged = fixture.stores.history.replay_pings(0, usize::MAX).await;
    let logged = logged.unwrap().len();
    assert!(logged <= usize::try_from(accepted).unwrap() + 4 * (GROUPS + 1));

    let fixture = fixture.crash_and_restart_on(&data).await;
    assert_eq!(view(&fixture, job).await, before);
    assert_eq!(fixture.engine.pings(job, 1000).await.unwrap(), rows);
    fixture.ping(job, Signal::Success).await;
    assert_eq!(view(&fixture, job).await.pings, all as u64 + 1);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_bodies_of_the_last_ten_pings_are_kept_over_a_restart() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(3600)).await;
    for _ in 0..BODIES_KEPT + 2 {
        with_body(&fixture, job, "rows: 7").await;
    }
    let fixture = fixture.crash_and_restart(secs(1)).await;
    with_body(&fixture, job, "rows: 8").await;
    let body = async |n| fixture.engine.ping_body(job, n).await.unwrap();
    assert_eq!(body(3).await, None);
    assert_eq!(body(4).await.unwrap(), "rows: 7");
    assert_eq!(body(13).await.unwrap(), "rows: 8");
    assert_eq!(body(99).await, None);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_oldest_body_is_evicted_and_counted_at_the_size_limit_even_after_a_crash() {
    let body = async |fixture: &Fixture, job, n| fixture.engine.ping_body(job, n).await.unwrap();
    let dropped = async |fixture: &Fixture| {
        let metrics = fixture
            .engine
            .render_metrics(Format::OpenMetrics)
            .await
            .unwrap();
        let name = "vigilmon_heartbeat_bodies_dropped_total ";
        let line = metrics.lines().find_map(|line| line.strip_prefix(name));
        line.unwrap().to_owned()
    };
    let fixture = Fixture::start_with_body_limit(20).await;
    let nightly = fixture.create("nightly", every(3600)).await;
    let hourly = fixture.create("hourly", every(3600)).await;
    with_body(&fixture, nightly, "rows: 1").await;
    let oldest = fixture.engine.pings(nightly, 1).await.unwrap()[0].seq;
    with_body(&fixture, hourly, "rows: 2").await;
    assert_eq!(dropped(&fixture).await, "0");
    with_body(&fixture, hourly, "rows: 3").await;
    assert_eq!(body(&fixture, nightly, 1).await, None);
    let history = &fixture.stores.history;
    assert_eq!(
        history.ping_body(oldest).await.unwrap(),
        None,
        "the oldest body is deleted"
    );
    assert_eq!(body(&fixture, hourly, 1).await.unwrap(), "rows: 2");
    assert_eq!(body(&fixture, hourly, 2).await.unwrap(), "rows: 3");
    assert_eq!(dropped(&fixture).await, "1");

    let fixture = fixture.crash_and_restart(secs(1)).await;
    assert_eq!(
        dropped(&fixture).await,
        "0",
        "a deleted body is not dropped again"
    );
    with_body(&fixture, nightly, "rows: 4").await;
    assert_eq!(body(&fixture, hourly, 1).await, None);
    assert_eq!(body(&fixture, hourly, 2).await.unwrap(), "rows: 3");
    assert_eq!(body(&fixture, nightly, 2).await.unwrap(), "rows: 4");
    assert_eq!(dropped(&fixture).await, "1");
    let fixture = fixture.restart(secs(1)).await;
    with_body(&fixture, nightly, "rows: 5").await;
    assert_eq!(body(&fixture, hourly, 2).await, None);
    assert_eq!(dropped(&fixture).await, "1");
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn removing_a_heartbeat_deletes_its_pings() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    with_body(&fixture, job, "rows: 7").await;
    let in_flight = fixture.engine.begin_ping(job);
    let seq = fixture.engine.pings(job, 1).await.unwrap()[0].seq;
    fixture.ping(job, Signal::Fail).await;
    assert!(fixture.only_incident().is_open());
    fixture
        .engine
        .remove_heartbeat(by(), "nightly", None, Vec::new())
        .await
        .unwrap();
    assert_eq!(
        fixture.only_incident().resolution,
        Some(Resolution::Removed)
    );
    let late = fixture.finish(in_flight, Signal::Success).await;
    assert_eq!(late, Err(PingRejection::Gone));
    assert_eq!(fixture.engine.find_ping("nightly"), None);
    assert!(fixture.engine.pings(job, 10).await.unwrap().is_empty());
    let history = &fixture.stores.history;
    assert_eq!(history.ping_body(seq).await.unwrap(), None);
    assert!(fixture.engine.heartbeat_statuses().read().is_empty());
    let fixture = fixture.crash_and_restart(secs(1)).await;
    assert!(fixture.engine.heartbeat("nightly").is_err());
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_status_cache_reflects_pings_within_a_second() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(20)).await;
    let at = fixture.now();
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(1)).await;
    let summary = fixture.engine.heartbeat_statuses().read()[&job];
    assert_eq!(summary.last_ping, Some(at));
    assert_eq!(summary.due, Some(at + secs(60)));
    fixture.stop().await;
}
