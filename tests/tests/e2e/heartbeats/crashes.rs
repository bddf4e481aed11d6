//! The coordinator crashes under ping load and at fault points. Every acknowledged ping survives,
//! punctual jobs cause no alert, and a missed ping is notified once.

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant, SystemTime};

use serde_json::Value;
use vigilmon_tests::ping_load::{PingLoad, Seen};
use vigilmon_tests::up::Options;
use vigilmon_tests::{background, wait};

use super::{HeartbeatFixture, ping, pings, time, wait_elapsed};
use crate::fixture::WAIT_TIMEOUT;

/// The number of jobs that ping concurrently.
const JOBS: usize = 24;
/// The heartbeat interval: longer than the pause in which the test inspects all jobs, and shorter
/// than the whole load.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
/// The delay between a job's pings. Keeps the rate below the coalescing threshold.
const PING_DELAY: Duration = Duration::from_millis(14);
/// The number of times that the coordinator is killed.
const KILLS: usize = 4;
/// The number of pings that a heartbeat retains.
const RETAINED_PINGS: usize = 100;

#[test]
fn acknowledged_pings_survive_crashes_under_load_without_false_alerts() {
    let mut fixture = HeartbeatFixture::start();
    let name = |job: usize| format!("job-{job:02}");
    let every = format!("{}s", HEARTBEAT_INTERVAL.as_secs());
    let urls: Vec<String> = (0..JOBS)
        .map(|job| fixture.add(&name(job), &["--every", &every, "--grace=0s"]))
        .collect();
    let ping_load = PingLoad::start(&urls, PING_DELAY);
    let started = Instant::now();
    for kill in 1..=KILLS {
        let before = ping_load.answered();
        let load = JOBS * 10;
        wait::until_true("the jobs resume pinging", WAIT_TIMEOUT, || {
            ping_load.answered() >= before + load
        });
        wait_elapsed(Instant::now(), random_delay());
        fixture.up.process().kill();
        let paused = ping_load.pause();
        fixture.up.start_again(&Options::coordinator());
        for (job, seen) in ping_load.seen().iter().enumerate() {
            let shown = fixture.show(&name(job));
            assert_pings_stored(&fixture, &shown, seen);
            assert_eq!(shown["status"], "up", "kill {kill}: {shown:#}");
        }
        drop(paused);
    }
    wait::until_true(
        "the test has run for longer than the heartbeat interval",
        HEARTBEAT_INTERVAL + WAIT_TIMEOUT,
        || started.elapsed() > HEARTBEAT_INTERVAL,
    );
    let before = ping_load.answered();
    wait::until_true("all jobs are still pinging", WAIT_TIMEOUT, || {
        ping_load.answered() >= before + 10 * JOBS
    });
    drop(ping_load);
    assert_eq!(fixture.receiver.messages(crate::fixture::HOOK).len(), 0);
    let incidents = fixture.cli.rows(&["incident", "list"]);
    assert!(incidents.is_empty(), "{incidents:#?}");
}

/// A delay below 200 ms that varies between runs.
fn random_delay() -> Duration {
    let clock = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    Duration::from_millis(u64::from(clock.unwrap().subsec_micros() % 200))
}

/// Asserts that the retained history lacks no acknowledged ping, and that the stored count is
/// between the acknowledged and sent counts.
#[track_caller]
fn assert_pings_stored(fixture: &HeartbeatFixture, shown: &Value, seen: &Seen) {
    let number = |ping: &Value| ping["rid"].as_str().unwrap().parse::<u64>().unwrap();
    let rows = fixture
        .cli
        .rows(&["heartbeat", "pings", shown["name"].as_str().unwrap()]);
    let kept: BTreeSet<u64> = rows.iter().map(number).collect();
    let stored = shown["pings"].as_u64().unwrap();
    let acknowledged = seen.answered.len() as u64;
    assert!(
        (acknowledged..=seen.sent).contains(&stored),
        "{stored} pings stored, {acknowledged} acknowledged, {} sent: {shown:#}",
        seen.sent
    );
    let oldest = match kept.len() < RETAINED_PINGS {
        true => 0,
        false => *kept.first().expect("the ping history is not empty"),
    };
    let due = seen.answered.iter().filter(|number| **number >= oldest);
    let lost: Vec<&u64> = due.filter(|number| !kept.contains(number)).collect();
    assert!(
        lost.is_empty(),
        "acknowledged pings were lost: {lost:?}, stored: {kept:?}"
    );
    assert!(seen.refused.is_empty(), "{:?}", seen.refused);
}

/// Defines a test for each fault point on the ping path. The boolean is whether the ping is stored
/// at that point.
macro_rules! pinged_at {
    ($($name:ident: $point:literal $is_stored:literal,)*) => {$(
        #[test]
        fn $name() {
            acknowledged_pings_survive_a_crash_at($point, $is_stored);
        }
    )*};
}

pinged_at! {
    killed_before_pings_are_stored: "history-before-commit" false,
    killed_when_pings_are_stored: "history-after-commit" true,
    killed_before_pings_are_evaluated: "after-pings" true,
}

fn acknowledged_pings_survive_a_crash_at(point: &str, is_stored: bool) {
    let mut fixture = HeartbeatFixture::start_with(|options, directory| {
        let armed = directory.join("armed");
        options.fault(&format!("{point}:0@{}", armed.display()))
    });
    let url = fixture.add("job", &["--every", "1h"]);
    ping(&format!("{url}?rid=answered"));
    fs::write(fixture.up.directory().join("armed"), "").unwrap();
    let lost = background::get(&format!("{url}?rid=unanswered"));
    assert!(lost.is_none(), "the interrupted ping gets no response");
    assert!(!fixture.up.process().wait(WAIT_TIMEOUT).success());
    fixture.up.start_again(&Options::coordinator());
    let shown = fixture.show("job");
    let stored = pings(&shown);
    assert_eq!(stored.len(), 1 + usize::from(is_stored), "{shown:#}");
    assert_eq!(stored.last().unwrap()["rid"], "answered");
    ping(&format!("{url}?rid=again"));
    assert_eq!(pings(&fixture.show("job"))[0]["rid"], "again");
}

/// Defines a test for each fault point between a missed ping and its notification.
macro_rules! missed_at {
    ($($name:ident: $point:literal,)*) => {$(
        #[test]
        fn $name() {
            a_miss_is_notified_once_despite_a_crash_at($point);
        }
    )*};
}

missed_at! {
    killed_before_a_miss_is_committed: "before-commit",
    killed_when_a_miss_is_committed: "after-commit",
    killed_when_a_miss_was_told: "after-send",
}

fn a_miss_is_notified_once_despite_a_crash_at(point: &str) {
    // Long enough to ping and arm the fault first. The fault must not hit the ping's own commit.
    let every = Duration::from_secs(5);
    let mut fixture = HeartbeatFixture::start_with(|options, directory| {
        let armed = directory.join("armed");
        options.fault(&format!("{point}:0@{}", armed.display()))
    });
    let url = fixture.add("job", &["--every", "5s", "--grace=0s"]);
    ping(&url);
    let last = time(&fixture.show("job"), "last_ping_at");
    fs::write(fixture.up.directory().join("armed"), "").unwrap();
    assert!(!fixture.up.process().wait(WAIT_TIMEOUT).success());

    fixture.up.start_again(&Options::coordinator());
    let opened = fixture.wait_for("incident.opened", "job");
    let started = time(&opened.body["data"]["incident"], "started_at");
    assert!(started.since(last) >= every, "{started:?} {last:?}");
    wait_elapsed(opened.at, every / 2);
    assert_eq!(fixture.webhook_events("job"), ["incident.opened"]);
    ping(&url);
    let resolved = fixture.wait_for("incident.resolved", "job");
    assert_eq!(resolved.incident(), opened.incident());
}
