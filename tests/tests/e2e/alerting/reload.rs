//! A target that is reloaded or loses a worker causes no alert.

use std::time::SystemTime;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use vigilmon_tests::application::{Application, Databases};
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::wait;

use crate::fixture::{CHECK_INTERVAL, Fixture, WAIT_TIMEOUT};

const MONITOR: &str = "flask";
/// The number of results required from each region after a disruption.
const RESULTS: usize = 4;

#[test]
fn a_rolling_restart_of_the_target_causes_no_alert() {
    let databases = Databases::start();
    let flask = Application::flask(&databases);
    // No request may fail here, so the timeout allows for forking a worker.
    let fixture = start_monitoring(&flask, "2s");
    for _ in 0..3 {
        let before = flask.workers();
        assert_eq!(before.len(), 2);
        flask.signal(Signal::HUP);
        wait::until_true("gunicorn has replaced its workers", WAIT_TIMEOUT, || {
            let now = flask.workers();
            now.len() == 2 && !now.iter().any(|id| before.contains(id))
        });
        assert_no_alert(&fixture, true);
    }
}

#[test]
fn a_killed_worker_of_the_target_causes_no_alert() {
    let databases = Databases::start();
    let flask = Application::flask(&databases);
    let fixture = start_monitoring(&flask, "1s");
    let before = flask.workers();
    let victim = i32::try_from(before[0]).ok().and_then(Pid::from_raw);
    kill_process(victim.unwrap(), Signal::KILL).unwrap();
    wait::until_true("gunicorn has replaced its worker", WAIT_TIMEOUT, || {
        let now = flask.workers();
        now.len() == 2 && !now.contains(&before[0])
    });
    // A request that dies with its worker affects one region, and the confirmation checks succeed.
    assert_no_alert(&fixture, false);
}

/// Monitors the application with `every` as both interval and timeout.
fn start_monitoring(flask: &Application, every: &str) -> Fixture {
    let fixture = Fixture::with_email();
    let add = ["monitor", "add", MONITOR, "--http", &flask.url("/health")];
    let assertion = ["--json", r#"$.status == "ok""#];
    let times = ["--every", every, "--timeout", every];
    fixture.cli.ok(&[&add[..], &assertion, &times].concat());
    fixture.wait_for_status(MONITOR, "up");
    fixture
}

/// Waits for new results from every region, and asserts that no notification was sent. With
/// `none_failed`, also asserts that no check ever failed. Inconclusive results are not failures.
#[track_caller]
fn assert_no_alert(fixture: &Fixture, none_failed: bool) {
    let now = SystemTime::now();
    let results = || {
        fixture
            .cli
            .rows(&["monitor", "results", MONITOR, "--since", "10m"])
    };
    wait::until_true_slow(
        "every region continues to run checks",
        WAIT_TIMEOUT + CHECK_INTERVAL * 4,
        || {
            let results = results();
            REGIONS.iter().all(|region| {
                let later = results
                    .iter()
                    .filter(|result| result["region"] == *region && started(result) > now);
                later.count() >= RESULTS
            })
        },
    );
    let failed = |result: &Value| !["up", "inconclusive"].contains(&outcome(result));
    let failed: Vec<Value> = results().into_iter().filter(failed).collect();
    assert!(failed.is_empty() || !none_failed, "{failed:#?}");
    assert_eq!(fixture.notification_count(), 0);
    assert_eq!(fixture.cli.rows(&["incident", "list"]).len(), 0);
    assert_eq!(fixture.monitor(MONITOR)["status"], "up");
}

#[track_caller]
fn outcome(result: &Value) -> &str {
    result["outcome"].as_str().unwrap()
}

#[track_caller]
fn started(result: &Value) -> SystemTime {
    let at = result["started_at"].as_str().unwrap();
    let at: prost_types::Timestamp = at.parse().unwrap();
    at.try_into().unwrap()
}
