//! The alert rules and the Grafana dashboard, against a real Prometheus server.

mod dashboard;
mod faults;
mod prometheus;
mod rules;

use std::path::PathBuf;
use std::time::Duration;

use vigilmon_tests::programs;

const TIMEOUT: Duration = Duration::from_secs(180);

/// The path of a file in `deploy/monitoring`.
fn shipped(name: &str) -> PathBuf {
    programs::tests().join("../deploy/monitoring").join(name)
}
