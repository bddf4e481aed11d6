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

use crate::given;
use crate::site::{Scheme, Site};
use crate::timing::percentile;

/// By its end the agent keeps as many results as those of [`agent::MONITORS`] at 30 s in the five
/// minutes for which it keeps them.
const SECONDS: u64 = 45;
/// The references keep no results, so a fraction of that time is enough for them.
const REFERENCE_DIVISOR: u32 = 6;
const HOSTS: u8 = 16;

impl Scheme {
    /// Checks per second. Two processors sustain this rate with the exporter too.
    const fn pace(self) -> u32 {
        match self {
            Self::Http => 1000,
            Self::Https => 500,
        }
    }
}

/// What checks took.
struct Spent {
    checks: u64,
    /// In how many seconds they were made.
    span: f64,
    /// Seconds of CPU.
    cpu: f64,
    /// How long each of them took, or a sample of them.
    took: Vec<Duration>,
}

impl Spent {
    fn per_cpu(&self) -> f64 {
        self.checks as f64 / self.cpu
    }

    fn rate(&self) -> f64 {
        self.checks as f64 / self.span
    }
}

pub(crate) fn print() {
    let span = Duration::from_secs(given("VIGILMON_BENCH_SECONDS", SECONDS));
    let site = Site::start(HOSTS);
    println!(
        "\nchecks by one agent, a new connection each ({} monitors, nginx on {HOSTS} addresses):",
        agent::MONITORS,
    );
    for scheme in [Scheme::Http, Scheme::Https] {
        let (least_sockets, least_exporter) = match scheme {
            Scheme::Http => (0.8, 5.0),
            Scheme::Https => (0.9, 3.0),
        };
        let sockets = sockets::check(&site, scheme, span / REFERENCE_DIVISOR);
        let exporter = exporter::check(&site, scheme, span / REFERENCE_DIVISOR);
        let agent = agent::check(&site, scheme, span);
        let checks = &agent.spent;
        println!(
            "  {scheme:<5} {:>6.0} per CPU-second: {:.2} of plain sockets   (target >= {least_sockets}), \
             {:.1} x blackbox_exporter   (target >= {least_exporter})",
            checks.per_cpu(),
            checks.per_cpu() / sockets.per_cpu(),
            checks.per_cpu() / exporter.per_cpu(),
        );
        for (name, spent) in [
            ("agent", checks),
            ("sockets", &sockets),
            ("exporter", &exporter),
        ] {
            println!(
                "        {name:<8} {:>5.0}/s, {:>6.1} us of CPU each; took p50 {:>7.0?}, p99 {:>7.0?}",
                spent.rate(),
                1e6 / spent.per_cpu(),
                percentile(&spent.took, 50),
                percentile(&spent.took, 99),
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
