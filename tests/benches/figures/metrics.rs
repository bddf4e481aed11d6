//! Values from a coordinator's `/metrics`.

use std::time::Duration;

use vigilmon_tests::up::Up;
use vigilmon_tests::{background, wait};

use crate::api;

/// Long enough for the first checks of all monitors at the longest interval that a benchmark uses.
const UP_TIMEOUT: Duration = Duration::from_secs(300);

/// The number of stored results of successful checks.
pub(crate) fn successful_checks(up: &Up) -> u64 {
    sum(up, "vigilmon_results_total", "outcome=\"up\"")
}

pub(crate) fn failed_checks(up: &Up) -> u64 {
    sum(up, "vigilmon_results_total", "outcome=\"down\"")
}

pub(crate) fn conclusive_checks(up: &Up, region: &str) -> u64 {
    let labels = ["up", "down"].map(|outcome| format!("region=\"{region}\",outcome=\"{outcome}\""));
    labels
        .iter()
        .map(|it| sum(up, "vigilmon_results_total", it))
        .sum()
}

pub(crate) fn monitors_up(up: &Up) -> u64 {
    sum(up, "vigilmon_monitors", "status=\"up\"")
}

pub(crate) fn monitors_down(up: &Up) -> u64 {
    sum(up, "vigilmon_monitors", "status=\"down\"")
}

pub(crate) fn monitors_unknown(up: &Up) -> u64 {
    sum(up, "vigilmon_monitors", "status=\"unknown\"")
}

pub(crate) fn wait_until_up(up: &Up, monitors: u64) {
    wait::until_true_slow("all monitors are up", UP_TIMEOUT, || {
        monitors_up(up) >= monitors
    });
}

/// Adds up the series of a metric that have a label.
fn sum(up: &Up, metric: &str, label: &str) -> u64 {
    let bearer = format!("Bearer {}", api::token(up));
    let headers = [("authorization", &*bearer)];
    let response = background::request(reqwest::Method::GET, &up.url("/metrics"), &headers);
    let response = response.expect("the coordinator responds");
    assert_eq!(response.status, 200, "{}", response.body);
    let value = |line: &str| {
        let (labels, value) = line.strip_prefix(metric)?.rsplit_once(' ')?;
        let matches = labels.starts_with('{') && labels.contains(label);
        matches.then(|| {
            value
                .parse::<u64>()
                .expect("the metric value is an integer")
        })
    };
    response.body.lines().filter_map(value).sum()
}
