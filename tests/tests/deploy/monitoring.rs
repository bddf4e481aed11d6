//! The alert rules and the Grafana dashboard, against a real Prometheus server.

mod dashboard;
mod faults;
mod monitors;
mod prometheus;
mod rules;

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;
use vigilmon_tests::programs;
use vigilmon_tests::up::Up;

const PAGE: &str = "operations/self-monitoring.md";
const TIMEOUT: Duration = Duration::from_secs(180);

/// The path of a file in `deploy/monitoring`.
fn shipped(name: &str) -> PathBuf {
    programs::tests().join("../deploy/monitoring").join(name)
}

fn apply(coordinator: &Up, configuration: &Value) {
    let file = coordinator.directory().join("vigilmon.yaml");
    fs::write(&file, configuration.to_string()).unwrap();
    coordinator
        .cli()
        .ok(&["apply", "-f", file.to_str().unwrap()]);
}
