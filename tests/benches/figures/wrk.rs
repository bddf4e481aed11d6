//! Generates HTTP load at maximum throughput with wrk.

use std::fs;
use std::process::Command;
use std::time::Duration;

use vigilmon_tests::programs;
use vigilmon_tests::up::Up;

use crate::usage::cpu;

const THREADS: &str = "2";

/// The results of a load test.
pub(crate) struct Load {
    /// The number of completed requests.
    pub(crate) requests: f64,
    pub(crate) duration: Duration,
    /// Requests that were rejected, interrupted or timed out.
    pub(crate) lost: u64,
    /// Median latency.
    pub(crate) p50: Duration,
    /// 99th percentile latency.
    pub(crate) p99: Duration,
    /// The coordinator's CPU time in seconds.
    pub(crate) cpu: f64,
}

impl Load {
    /// Requests `paths` round-robin from a coordinator for `span`.
    pub(crate) fn run(up: &mut Up, paths: &[String], connections: u32, span: Duration) -> Self {
        let file = up.directory().join("paths");
        fs::write(&file, paths.join("\n")).expect("the file can be written");
        let script = programs::tests().join("benches/figures/ping.lua");
        let mut wrk = Command::new("wrk");
        wrk.args(["--threads", THREADS])
            .args(["--connections", &connections.to_string()])
            .args(["--duration", &format!("{}s", span.as_secs())])
            // Browsers send this header.
            .args(["--header", "accept-encoding: gzip"])
            .arg("--script")
            .arg(script)
            .arg(up.url("/"))
            .env("PATHS", &file);
        let before = cpu(up.process().id());
        let output = wrk.output().expect("wrk is installed: `tests/run bench`");
        let cpu_seconds = cpu(up.process().id()) - before;
        let text = String::from_utf8_lossy(&output.stdout);
        let figures = text.lines().find_map(|line| line.strip_prefix("figures "));
        let figures = figures.unwrap_or_else(|| panic!("unexpected wrk output: {text} {output:?}"));
        let figures: Vec<u64> = figures
            .split(' ')
            .map(|figure| figure.parse().expect("the value is a number"))
            .collect();
        let [requests, duration, lost, p50, p99] = figures[..] else {
            panic!("unexpected wrk output: {text}");
        };
        Self {
            requests: requests as f64,
            duration: Duration::from_micros(duration),
            lost,
            p50: Duration::from_micros(p50),
            p99: Duration::from_micros(p99),
            cpu: cpu_seconds,
        }
    }

    /// Responses per second.
    pub(crate) fn rate(&self) -> f64 {
        self.requests / self.duration.as_secs_f64()
    }

    /// Responses per CPU-second of the coordinator.
    pub(crate) fn per_cpu(&self) -> f64 {
        self.requests / self.cpu
    }
}
