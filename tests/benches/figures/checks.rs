//! The CPU cost of checks in one agent, compared with the baseline's agent, plain blocking sockets
//! and blackbox_exporter.
//!
//! Each check opens a new connection to nginx. HTTPS hosts resemble public sites ([`HttpsSite`]).
//! HTTP hosts respond immediately with a short body, which exposes the fixed cost of a check. The
//! agent and the references run one after another at the same rate, so that they do not interfere.
//! The agent's CPU time includes delivering its results, but not the coordinator's work.
//! `VIGILMON_BENCH_SECONDS` sets how long the agent is measured.

mod agent;
mod chains;
mod exporter;
mod https_site;
pub(crate) mod ping;
mod sockets;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use vigilmon_proto::v1;
use vigilmon_tests::programs::Build;

pub(crate) use self::chains::Chain;
pub(crate) use self::https_site::HttpsSite;
use crate::env_number;
use crate::site::Site;
use crate::timing::percentile;

const SECONDS: u64 = 12;
/// The references have no periodic work, so a fraction of that time is enough for them.
const REFERENCE_DIVISOR: u32 = 3;
const HTTP_HOSTS: u8 = 16;

/// The checks that each client runs.
struct Workload<'a> {
    /// `None` for plain HTTP.
    https: Option<&'a HttpsSite>,
    addresses: Vec<SocketAddr>,
    monitors: u32,
    /// Checks per second. Two cores sustain this rate with the exporter too.
    rate: u32,
}

impl Workload<'_> {
    fn address(&self, n: u32) -> SocketAddr {
        self.addresses[n as usize % self.addresses.len()]
    }

    fn url(&self, n: u32) -> String {
        let scheme = self.https.map_or("http", |_| "https");
        format!("{scheme}://{}/", self.address(n))
    }

    fn http(&self, n: u32) -> v1::monitor_spec::Kind {
        v1::monitor_spec::Kind::Http(v1::HttpSpec {
            url: self.url(n),
            ..Default::default()
        })
    }

    fn ca_file(&self) -> PathBuf {
        let system = || chains::SYSTEM_CA_FILE.into();
        self.https.map_or_else(system, HttpsSite::ca_file)
    }

    fn checks_in(&self, span: Duration) -> u32 {
        (f64::from(self.rate) * span.as_secs_f64()) as u32
    }

    /// Prints the cost of the client that ran last.
    fn print(&self, client: &str, cost: &CheckCost) {
        let negotiated = self.https.map(HttpsSite::last_negotiated);
        println!(
            "    {client:<17} {:>6.0} per CPU-second ({:>4.0} us) at {:>4.0}/s; took p50 {:>5.0?}, \
             p99 {:>5.0?}  {}",
            cost.per_cpu(),
            1e6 / cost.per_cpu(),
            cost.checks as f64 / cost.span,
            percentile(&cost.duration, 50),
            percentile(&cost.duration, 99),
            negotiated.unwrap_or_default(),
        );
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
    duration: Vec<Duration>,
}

impl CheckCost {
    fn per_cpu(&self) -> f64 {
        self.checks as f64 / self.cpu
    }

    fn add(&mut self, other: Self) {
        self.checks += other.checks;
        self.span += other.span;
        self.cpu += other.cpu;
        self.duration.extend(other.duration);
    }
}

pub(crate) fn print() {
    println!("\nchecks by one agent, a new connection each:");
    for chain in [Chain::Ecdsa, Chain::Rsa] {
        let site = HttpsSite::start(chain);
        let hosts = https_site::HOSTS;
        println!(
            "  HTTPS, {chain}: {hosts} hosts, {} kB after {:?}",
            https_site::BODY_BYTES / 1000,
            https_site::DELAY,
        );
        let workload = Workload {
            https: Some(&site),
            addresses: (0..hosts as usize).map(|n| site.address(n)).collect(),
            monitors: hosts,
            rate: 250,
        };
        compare(&workload, "4 x blackbox_exporter");
    }
    let site = Site::start(HTTP_HOSTS);
    let addresses = (0..HTTP_HOSTS).map(|n| site.address(n.into()));
    let workload = Workload {
        https: None,
        addresses: addresses.collect(),
        monitors: 5000,
        rate: 1000,
    };
    let monitors = workload.monitors;
    println!("  HTTP: {monitors} monitors on {HTTP_HOSTS} hosts, a short response");
    compare(&workload, "0.85 x plain sockets");
    drop(site);
    ping::print();
}

fn span() -> Duration {
    Duration::from_secs(env_number("VIGILMON_BENCH_SECONDS", SECONDS))
}

fn compare(workload: &Workload<'_>, goal: &str) {
    let span = span();
    // The references run before and after the agent, because a shared machine's speed drifts.
    let reference_span = span / REFERENCE_DIVISOR;
    let mut exporter = exporter::check(workload, reference_span);
    let mut sockets = sockets::check(workload, reference_span);
    let agent = agent::check(workload, Build::Current, span, |n| workload.http(n));
    workload.print("agent", &agent.cost);
    sockets.add(sockets::check(workload, reference_span));
    workload.print("plain sockets", &sockets);
    exporter.add(exporter::check(workload, reference_span));
    workload.print("blackbox_exporter", &exporter);
    println!(
        "    {:.1} x blackbox_exporter, {:.2} x plain sockets   (goal >= {goal}); \
         started late by p99 {:.1?}; {:.0} MB",
        agent.cost.per_cpu() / exporter.per_cpu(),
        agent.cost.per_cpu() / sockets.per_cpu(),
        percentile(&agent.late, 99),
        agent.memory,
    );
    if Build::baseline().is_some() {
        agent::compare_with_baseline(workload, span / 2);
    }
}
