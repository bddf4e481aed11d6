//! The CPU cost of checks in one agent, compared with plain blocking sockets and blackbox_exporter.
//!
//! Each check opens a new connection to nginx on one of 16 loopback addresses and reads a short
//! response. The three run one after another at the same rate, so that they do not interfere. The
//! agent's CPU time includes delivering its results, but not the coordinator's work.
//! `VIGILMON_BENCH_SECONDS` sets how long the agent is measured.

mod agent;
mod exporter;
mod sockets;

use std::time::Duration;

use crate::env_number;
use crate::site::{Scheme, Site};
use crate::timing::percentile;

/// Long enough for the agent to accumulate as many results as [`agent::MONITORS`] at 30 s produce
/// during its five-minute retention.
const SECONDS: u64 = 45;
/// The references keep no results, so a fraction of that time is enough for them.
const REFERENCE_DIVISOR: u32 = 6;
const HOSTS: u8 = 16;

impl Scheme {
    /// Checks per second. Two processors sustain this rate with the exporter too.
    const fn check_rate(self) -> u32 {
        match self {
            Self::Http => 1000,
            Self::Https => 500,
        }
    }
}

/// The cost of a series of checks.
struct CheckCost {
    checks: u64,
    /// Wall time in seconds.
    span: f64,
    /// CPU time in seconds.
    cpu: f64,
    /// The durations of all checks, or of a sample.
    took: Vec<Duration>,
}

impl CheckCost {
    fn per_cpu(&self) -> f64 {
        self.checks as f64 / self.cpu
    }

    fn rate(&self) -> f64 {
        self.checks as f64 / self.span
    }
}

pub(crate) fn print() {
    let span = Duration::from_secs(env_number("VIGILMON_BENCH_SECONDS", SECONDS));
    let site = Site::start(HOSTS);
    println!(
        "\nchecks by one agent, a new connection each ({} monitors, nginx on {HOSTS} addresses):",
        agent::MONITORS,
    );
    for scheme in [Scheme::Http, Scheme::Https] {
        let (sockets_target, exporter_target) = match scheme {
            Scheme::Http => (0.8, 5.0),
            Scheme::Https => (0.9, 3.0),
        };
        let sockets = sockets::check(&site, scheme, span / REFERENCE_DIVISOR);
        let exporter = exporter::check(&site, scheme, span / REFERENCE_DIVISOR);
        let agent = agent::check(&site, scheme, span);
        let checks = &agent.cost;
        println!(
            "  {scheme:<5} {:>6.0} per CPU-second: {:.2} of plain sockets   (target >= {sockets_target}), \
             {:.1} x blackbox_exporter   (target >= {exporter_target})",
            checks.per_cpu(),
            checks.per_cpu() / sockets.per_cpu(),
            checks.per_cpu() / exporter.per_cpu(),
        );
        for (name, cost) in [
            ("agent", checks),
            ("sockets", &sockets),
            ("exporter", &exporter),
        ] {
            println!(
                "        {name:<8} {:>5.0}/s, {:>6.1} us of CPU each; took p50 {:>7.0?}, p99 {:>7.0?}",
                cost.rate(),
                1e6 / cost.per_cpu(),
                percentile(&cost.took, 50),
                percentile(&cost.took, 99),
            );
        }
        println!(
            "        started late by p50 {:.1?}, p99 {:.1?}   (target < 20 ms); {:.1} MB with {} \
             results kept   (target < 30 MB)",
            percentile(&agent.late, 50),
            percentile(&agent.late, 99),
            agent.memory,
            agent.kept,
        );
    }
}
