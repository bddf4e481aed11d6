//! Runs the checks in a standalone agent, with a coordinator that stores the results.

use std::time::{Duration, Instant, SystemTime};

use vigilmon_proto::v1;
use vigilmon_proto::v1::result_service_client::ResultServiceClient;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::background::{self, wait_for};
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, wait};

use super::{CheckCost, Workload};
use crate::api::{self, authorised};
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

pub(super) fn check(
    workload: &Workload<'_>,
    build: Build,
    span: Duration,
    kind: impl Fn(u32) -> v1::monitor_spec::Kind,
) -> AgentMeasurements {
    let up = Up::start(&Options::coordinator());
    let metrics = format!("127.0.0.1:{}", ports::free());
    let environment = [
        ("SSL_CERT_FILE", workload.ca_file().into_os_string()),
        ("VIGILMON_METRICS", metrics.as_str().into()),
    ];
    let mut agent = Agent::start_build(&up, build, REGION, &environment);
    let monitors = workload.monitors;
    let process = agent.process().id();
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
    let name = |n: u32| format!("load-{n}");
    let channel = wait_for(async {
        let channel = api::connect(&up).await;
        let specs = (0..monitors).map(|n| (name(n), spec(n)));
        api::add_monitors(channel.clone(), &api::token(&up), specs).await;
        channel
    });
    let added = successful_checks(&metrics);
    wait::until_true(
        "every monitor is checked on schedule",
        WARMUP_TIMEOUT,
        || successful_checks(&metrics) >= added + 2 * u64::from(monitors),
    );

    let (since, start) = (SystemTime::now(), Instant::now());
    let first = successful_checks(&metrics);
    let [cpu] = CpuClock::measure([process], span);
    let checks = successful_checks(&metrics) - first;
    let span = start.elapsed().as_secs_f64();
    let memory = resident(process);

    let token = api::token(&up);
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
            authorised(request, &token),
        );
        async move { results.list_results(request).await }
    });
    let pages = wait_for(api::run_concurrently(calls));
    let results = pages.into_iter().flat_map(|page| page.into_inner().results);
    let (took, late): (Vec<_>, Vec<_>) = results
        .map(|result| (to_duration(result.took), to_duration(result.lateness)))
        .unzip();
    AgentMeasurements {
        cost: CheckCost {
            checks,
            span,
            cpu,
            took,
        },
        late,
        memory,
    }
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
