//! How long a policy simulation takes for seven days of a 10 s monitor in three regions.
//!
//! The results are written to the stores of a stopped coordinator, already compacted into blocks.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use vigilmon_common::id::Epoch;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::result::CheckResult;
use vigilmon_common::time::Time;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;
use vigilmon_proto::v1::result_service_client::ResultServiceClient;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::{Change, DataDir, RegionResult, ResultQuery};
use vigilmon_tests::background::wait_for;
use vigilmon_tests::command_line::words;
use vigilmon_tests::up::{Options, REGIONS, Up};

use crate::timing::median;
use crate::{api, storage};

const INTERVAL: Duration = Duration::from_secs(10);
const CHECKS: u32 = 7 * 24 * 360;
/// Five minutes of checks are compacted into one block.
const CHECKS_PER_BLOCK: u32 = 30;
const RUNS: usize = 5;

pub(crate) fn print() {
    let options = Options::coordinator().embedded();
    let mut up = Up::start(&options);
    let cli = up.cli();
    for region in REGIONS {
        cli.ok(&["region", "add", region]);
    }
    cli.ok(&words("monitor add api --tcp 127.0.0.1:9 --every 10s"));
    up.stop();
    let (since, reading) = wait_for(store_results(&up.data()));
    up.start_again(&options);

    let request = v1::SimulatePolicyRequest {
        monitor: "api".to_owned(),
        failures: Some(3),
        since: Some(timestamp(since)),
        ..Default::default()
    };
    let (mut times, mut report) = (Vec::new(), v1::SimulatePolicyResponse::default());
    wait_for(async {
        let mut client = ResultServiceClient::new(api::connect(&up).await);
        for _ in 0..RUNS {
            let request = api::authorized(request.clone(), &api::token(&up));
            let start = Instant::now();
            let response = client.simulate_policy(request).await;
            times.push(start.elapsed());
            report = response.expect("the simulation succeeds").into_inner();
        }
    });
    assert_eq!(report.results, u64::from(CHECKS) * REGIONS.len() as u64);
    let simulating = median(&times);
    println!(
        "\npolicy simulation: 7 days x {} regions x {INTERVAL:?} ({} results)",
        REGIONS.len(),
        report.results
    );
    println!("  {}", report.comparison);
    println!("  through the API  {simulating:.0?}   (target < 1 s)");
    println!(
        "  {:.2} times as long as only reading the results ({reading:.0?})",
        simulating.as_secs_f64() / reading.as_secs_f64()
    );
}

/// Returns the start of the results, and how long it takes to read them all.
async fn store_results(data: &Path) -> (Time, Duration) {
    let data = DataDir::open(data).expect("the coordinator has stopped");
    let key = SecretKey::open(data.path()).expect("the coordinator created the secret key");
    let opened = vigilmon_store::open(&data, Epoch::from_bytes([0; 16]), Arc::new(key)).await;
    let opened = opened.expect("the stores are intact");
    let monitor = opened
        .state
        .monitors
        .values()
        .next()
        .expect("the monitor was added")
        .expand();
    let (since, until) = (monitor.created_at - INTERVAL * CHECKS, monitor.created_at);
    let backdated = Change::PutMonitor(Box::new(Monitor {
        created_at: since,
        ..monitor.clone()
    }));
    let committed = opened.stores.state.commit(vec![backdated]).await;
    committed.expect("the write to the store succeeds");

    let history = &opened.stores.history;
    for first in (0..CHECKS).step_by(CHECKS_PER_BLOCK as usize) {
        let checks = first..first + CHECKS_PER_BLOCK;
        let block: Vec<_> = checks.flat_map(|n| results(&monitor, since, n)).collect();
        history
            .append(&block)
            .await
            .expect("the write to the store succeeds");
        let sealed = history
            .compact_results(history.last(), Time::FAR_FUTURE)
            .await;
        sealed.expect("the write to the store succeeds");
    }
    // Otherwise the coordinator would summarize the week during the measurement.
    while history
        .summarize(until)
        .await
        .expect("the write to the store succeeds")
    {}

    let query = ResultQuery {
        monitor: monitor.id,
        region: None,
        from: since,
        to: until,
        limit: usize::MAX,
    };
    let mut times = Vec::new();
    for _ in 0..RUNS {
        let start = Instant::now();
        history
            .results(&query)
            .await
            .expect("the results can be read");
        times.push(start.elapsed());
    }
    opened
        .stores
        .close()
        .await
        .expect("the stores close cleanly");
    (since, median(&times))
}

/// The results of the `n`th check in all regions. Every day has a 10-minute outage, a 20-second outage
/// and 30 minutes in which one region fails.
fn results(monitor: &Monitor, since: Time, n: u32) -> Vec<RegionResult> {
    let check_hash = monitor.spec.check_hash();
    let in_region = |(agent, region): (u8, &str)| {
        let is_down = match n % (24 * 360) {
            1000..1060 | 3000..3002 => true,
            6000..6180 => agent == 0,
            _ => false,
        };
        let slot = since + INTERVAL * n + Duration::from_secs(3 * u64::from(agent));
        RegionResult {
            region: Region::parse(region).expect("the region name is valid"),
            result: CheckResult {
                monitor: monitor.id,
                check_hash,
                outcome: match is_down {
                    true => Outcome::Down(Reason::new(ReasonCode::TcpRefused, "refused")),
                    false => Outcome::Up,
                },
                ..storage::result(0, agent, slot)
            },
        }
    };
    (0..).zip(REGIONS).map(in_region).collect()
}
