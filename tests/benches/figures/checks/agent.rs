//! Runs the checks in a standalone agent, with a coordinator that stores the results.

use std::thread;
use std::time::{Duration, Instant, SystemTime};

use vigilmon_proto::v1;
use vigilmon_proto::v1::result_service_client::ResultServiceClient;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::background::{self, wait_for};
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, wait};

use super::{CheckCost, Workload};
use crate::api::{self, authorized};
use crate::baseline;
use crate::usage::{CpuClock, resident};

const REGION: &str = "load";
/// Time limit for all monitors to reach their regular schedule.
const WARMUP_TIMEOUT: Duration = Duration::from_secs(60);
/// Results are read for this many monitors, because each query scans all results.
const SAMPLED_MONITORS: u32 = 100;
const RESULTS_MAX: i32 = 1000;

pub(super) struct AgentMeasurements {
    pub(super) cost: CheckCost,
    /// The delay between scheduled time and start, for a sample of checks.
    pub(super) late: Vec<Duration>,
    /// Memory in MB at the end.
    pub(super) memory: f64,
}

/// An agent with its own coordinator.
struct Running {
    process: u32,
    metrics: String,
    _agent: Agent,
    up: Up,
}

impl Running {
    fn start(workload: &Workload<'_>, build: Build) -> Self {
        let up = Up::start(&Options::coordinator());
        let metrics = format!("127.0.0.1:{}", ports::free());
        let environment = [
            ("SSL_CERT_FILE", workload.ca_file().into_os_string()),
            ("VIGILMON_METRICS", metrics.as_str().into()),
        ];
        let mut agent = Agent::start_build(&up, build, REGION, &environment);
        Self {
            process: agent.process().id(),
            metrics,
            _agent: agent,
            up,
        }
    }
}

/// Adds the monitors, and waits until they have reached their regular schedule. All agents begin together,
/// because their memory grows with the results that they keep for resending.
fn warm_up(
    agents: &[Running],
    workload: &Workload<'_>,
    kind: impl Fn(u32) -> v1::monitor_spec::Kind,
) {
    let monitors = workload.monitors;
    let every = prost_types::Duration {
        seconds: i64::from(monitors / workload.rate),
        nanos: 0,
    };
    let spec = |n| v1::MonitorSpec {
        interval: Some(every),
        regions: vec![REGION.to_owned()],
        kind: Some(kind(n)),
        ..Default::default()
    };
    thread::scope(|scope| {
        for Running { up, .. } in agents {
            let (channel, token) = (wait_for(api::connect(up)), api::token(up));
            let specs = Vec::from_iter((0..monitors).map(|n| (name(n), spec(n))));
            scope.spawn(move || wait_for(api::add_monitors(channel, &token, specs.into_iter())));
        }
    });
    let added = Vec::from_iter(agents.iter().map(|it| successful_checks(&it.metrics)));
    for (agent, added) in agents.iter().zip(added) {
        wait::until_true(
            "every monitor is checked on schedule",
            WARMUP_TIMEOUT,
            || successful_checks(&agent.metrics) >= added + 2 * u64::from(monitors),
        );
    }
}

/// The successful checks and the CPU seconds of each agent, in the same period.
fn measure<const N: usize>(agents: [&Running; N], span: Duration) -> [(u64, f64); N] {
    let first = agents.map(|it| successful_checks(&it.metrics));
    let cpu = CpuClock::measure(agents.map(|it| it.process), span);
    std::array::from_fn(|n| (successful_checks(&agents[n].metrics) - first[n], cpu[n]))
}

/// Runs the current agent and that of the baseline concurrently, and so at the same machine speed.
pub(super) fn compare_with_baseline(workload: &Workload<'_>, span: Duration) {
    // The target cannot sign twice as many RSA handshakes, so each agent runs at half the rate.
    let workload = &Workload {
        rate: workload.rate / 2,
        addresses: workload.addresses.clone(),
        ..*workload
    };
    let agents = [Build::Current, Build::Baseline].map(|it| Running::start(workload, it));
    warm_up(&agents, workload, |n| workload.http(n));
    baseline::print_ratio("  at half the rate, checks per CPU-second", || {
        measure(agents.each_ref(), span).map(|(checks, cpu)| checks as f64 / cpu)
    });
    let [current, other] = agents.each_ref().map(|it| resident(it.process));
    println!(
        "    memory {:.2} of {}   ({current:.1} and {other:.1} MB)",
        current / other,
        Build::Baseline
    );
}

pub(super) fn check(
    workload: &Workload<'_>,
    build: Build,
    span: Duration,
    kind: impl Fn(u32) -> v1::monitor_spec::Kind,
) -> AgentMeasurements {
    let agent = Running::start(workload, build);
    warm_up(std::slice::from_ref(&agent), workload, kind);
    let (since, start) = (SystemTime::now(), Instant::now());
    let [(checks, cpu)] = measure([&agent], span);
    let span = start.elapsed().as_secs_f64();
    let memory = resident(agent.process);

    let (token, channel) = (api::token(&agent.up), wait_for(api::connect(&agent.up)));
    let monitors = workload.monitors;
    let step = (monitors / SAMPLED_MONITORS) as usize;
    let calls = (0..monitors).step_by(step).map(|n| {
        let request = v1::ListResultsRequest {
            monitor: name(n),
            since: Some(since.into()),
            page_size: RESULTS_MAX,
            ..Default::default()
        };
        let (mut results, request) = (
            ResultServiceClient::new(channel.clone()),
            authorized(request, &token),
        );
        async move { results.list_results(request).await }
    });
    let pages = wait_for(api::run_concurrently(calls));
    let results = pages.into_iter().flat_map(|page| page.into_inner().results);
    let (duration, late): (Vec<_>, Vec<_>) = results
        .map(|result| (to_duration(result.took), to_duration(result.lateness)))
        .unzip();
    AgentMeasurements {
        cost: CheckCost {
            checks,
            span,
            cpu,
            duration,
        },
        late,
        memory,
    }
}

fn name(n: u32) -> String {
    format!("load-{n}")
}

/// Reads the agent's own counter, because the coordinator receives results in batches.
fn successful_checks(metrics: &str) -> u64 {
    let response = background::get(&format!("http://{metrics}/metrics"));
    let body = response.map(|response| response.body).unwrap_or_default();
    let mut lines = body.lines();
    let series = lines.find(|line| {
        line.starts_with("vigilmon_agent_checks_total") && line.contains("outcome=\"up\"")
    });
    let count = series.and_then(|series| series.rsplit(' ').next()?.parse().ok());
    count.unwrap_or(0)
}

fn to_duration(span: Option<prost_types::Duration>) -> Duration {
    let span = span.expect("every result has this duration");
    span.try_into().expect("the duration is not negative")
}
