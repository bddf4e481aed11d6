//! Pings of one heartbeat that arrive too fast to be stored individually.

use std::time::{Duration, Instant};

use http::Method;
use vigilmon_common::heartbeat::{RUNS_MAX, STORED_A_SECOND};
use vigilmon_tests::ping_load::PingLoad;
use vigilmon_tests::up::Options;
use vigilmon_tests::{background, wait};

use super::{HeartbeatFixture, pings};
use crate::fixture::WAIT_TIMEOUT;

/// The number of clients that ping concurrently, without a delay.
const CLIENTS: usize = 24;
/// The number of acknowledged pings to wait for before inspecting the history.
const MIN_PINGS: usize = 5000;
/// The maximum rows per second: individual pings, one coalesced row per signal type, and an end and
/// a new start for each open run.
const MAX_ROWS_PER_SECOND: u64 = STORED_A_SECOND as u64 + 4 + 2 * RUNS_MAX as u64;

#[test]
fn pings_above_a_hundred_per_second_are_coalesced_and_survive_a_crash() {
    let mut fixture = HeartbeatFixture::start();
    let url = fixture.add("busy", &["--every", "1h", "--max-run", "30m"]);
    let suffixes = ["", "/start", "/0", "/log"];
    let urls: Vec<String> = suffixes.map(|suffix| format!("{url}{suffix}")).into();
    let urls: Vec<String> = urls.into_iter().cycle().take(CLIENTS).collect();
    let started = Instant::now();
    let ping_load = PingLoad::start(&urls, Duration::ZERO);
    wait::until_true("enough pings are acknowledged", WAIT_TIMEOUT, || {
        ping_load.answered() >= MIN_PINGS
    });
    wait::until_true_slow(
        "a recent row aggregates several pings",
        WAIT_TIMEOUT,
        || {
            let rows = pings(&fixture.show("busy"));
            rows.iter().any(|row| row["count"].as_u64() > Some(1))
        },
    );
    let _paused = ping_load.pause();
    let acknowledged = u64::try_from(ping_load.answered()).unwrap();
    // The first and last seconds may be partial.
    let max_rows = (started.elapsed().as_secs() + 2) * MAX_ROWS_PER_SECOND;
    let before = fixture.show("busy");
    assert_eq!(before["pings"], acknowledged, "{before:#}");
    let rows = pings(&before);
    let newest = rows[0]["number"].as_u64().unwrap();
    assert!(newest <= max_rows, "{newest} rows of {acknowledged} pings");
    let metrics = metrics(&fixture);
    let counted = |result| counted(&metrics, result);
    assert_eq!(counted("accepted") + counted("thinned"), acknowledged);
    assert!(counted("accepted") <= max_rows);
    assert!(
        counted("thinned") > 0,
        "the ping rate is high enough to trigger thinning"
    );

    fixture.up.process().kill();
    fixture.up.start_again(&Options::coordinator());
    let after = fixture.show("busy");
    for field in [
        "pings",
        "status",
        "last_pings",
        "last_ping_at",
        "last_signal",
        "last_success_at",
        "last_run_seconds",
        "runs",
        "never_finished",
    ] {
        assert_eq!(after[field], before[field], "{field}");
    }
    assert_eq!(fixture.receiver.messages(crate::fixture::HOOK).len(), 0);
}

/// Scrapes `/metrics`.
#[track_caller]
fn metrics(fixture: &HeartbeatFixture) -> String {
    let add = ["token", "add", "--role", "viewer", "--label", "metrics"];
    let token = fixture.cli.ok(&add);
    let bearer = format!("Bearer {}", token.trim());
    let headers = [("authorization", &*bearer)];
    let response = background::request(Method::GET, &fixture.up.url("/metrics"), &headers).unwrap();
    assert_eq!(response.status, 200, "{response:?}");
    response.body
}

/// The value of the ping counter with this `result` label.
#[track_caller]
fn counted(text: &str, result: &str) -> u64 {
    let name = format!("vigilmon_heartbeat_pings_total{{result=\"{result}\"}} ");
    let value = text.lines().find_map(|line| line.strip_prefix(&*name));
    value
        .and_then(|value| value.parse().ok())
        .expect("the metric has a value")
}
