//! Runs the checks in a standalone agent, with a coordinator that stores the results.

use std::time::{Duration, Instant, SystemTime};

use vigilmon_proto::v1;
use vigilmon_proto::v1::result_service_client::ResultServiceClient;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use super::CheckCost;
use crate::api::{self, authorised};
use crate::metrics::successful_checks;
use crate::site::{Scheme, Site};
use crate::usage::{cpu, resident};

pub(super) const MONITORS: u32 = 5000;
const REGION: &str = "load";
/// Time limit for all monitors to reach their regular schedule.
const WARMUP_TIMEOUT: Duration = Duration::from_secs(60);
/// Results are read for one in this many monitors, because each query scans all results.
const SAMPLE_STEP: usize = 25;
const RESULTS_MAX: i32 = 1000;

pub(super) struct AgentMeasurements {
    pub(super) cost: CheckCost,
    /// The delay between scheduled time and start, for a sample of checks.
    pub(super) late: Vec<Duration>,
    /// Memory in MB at the end.
    pub(super) memory: f64,
    /// The number of results since the agent started. It retains the last 65,536.
    pub(super) kept: u64,
}

pub(super) fn check(site: &Site, scheme: Scheme, span: Duration) -> AgentMeasurements {
    let up = Up::start(&Options::coordinator());
    let trust = [("SSL_CERT_FILE", site.ca_file())];
    let mut agent = Agent::start_with(&up, REGION, &trust);
    let process = agent.process().id();
    let every = prost_types::Duration {
        seconds: i64::from(MONITORS / scheme.check_rate()),
        nanos: 0,
    };
    let spec = |n| v1::MonitorSpec {
        interval: Some(every),
        regions: vec![REGION.to_owned()],
        kind: Some(v1::monitor_spec::Kind::Http(v1::HttpSpec {
            url: site.url(scheme, n),
            ..Default::default()
        })),
        ..Default::default()
    };
    let name = |n: usize| format!("load-{n}");
    let channel = wait_for(async {
        let channel = api::connect(&up).await;
        let specs = (0..MONITORS as usize).map(|n| (name(n), spec(n)));
        api::add_monitors(channel.clone(), &api::token(&up), specs).await;
        channel
    });
    let added = successful_checks(&up);
    wait::until_true(
        "each monitor is checked in its slots",
        WARMUP_TIMEOUT,
        || successful_checks(&up) >= added + 2 * u64::from(MONITORS),
    );

    let (since, start) = (SystemTime::now(), Instant::now());
    let (first, before) = (successful_checks(&up), cpu(process));
    std::thread::sleep(span);
    let (kept, cpu_seconds) = (successful_checks(&up), cpu(process) - before);
    let span = start.elapsed().as_secs_f64();
    let memory = resident(process);

    let token = api::token(&up);
    let calls = (0..MONITORS as usize).step_by(SAMPLE_STEP).map(|n| {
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
            checks: kept - first,
            span,
            cpu: cpu_seconds,
            took,
        },
        late,
        memory,
        kept,
    }
}

fn to_duration(span: Option<prost_types::Duration>) -> Duration {
    let span = span.expect("each result has it");
    span.try_into().expect("it is not negative")
}
