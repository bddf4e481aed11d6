//! The disk space of results and of response time summaries.
//!
//! An hour is summarized long after it ends, so this drives the store directly with a simulated
//! clock. It writes several days of results, and compacts them every five minutes as the
//! coordinator does.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::{AgentId, Epoch, MonitorId};
use vigilmon_common::monitor::CheckHash;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::Outcome;
use vigilmon_common::result::{CheckResult, Phases, Run};
use vigilmon_common::time::Time;
use vigilmon_coordinator::store::{self, DataDir, Plain, RegionResult};
use vigilmon_tests::background::wait_for;
use vigilmon_tests::up::REGIONS;

const MONITORS: u64 = 1000;
const EVERY: Duration = Duration::from_secs(30);
const COMPACTION_INTERVAL: Duration = Duration::from_mins(5);
const DAYS: u32 = 2;
const MONTH: u32 = 30;
const DAY: Duration = Duration::from_hours(24);
/// 2026-03-01 00:00 UTC.
const START: Time = Time::from_secs(1_772_323_200);

pub(crate) fn print() {
    println!(
        "\nstorage ({MONITORS} monitors x {} regions x {EVERY:?}, {DAYS} days):",
        REGIONS.len()
    );
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let data =
        DataDir::open(&directory.path().join("data")).expect("the data directory can be opened");
    wait_for(async {
        let opened = store::open(&data, Epoch::from_bytes([1; 16]), Arc::new(Plain)).await;
        let history = opened.expect("the history can be opened").stores.history;
        let (end, mut now) = (START + DAY * DAYS, START);
        let mut results = 0;
        // Continue until the last hour is old enough to be summarized.
        while now < end + Duration::from_hours(2) {
            if now < end {
                let group = group(now);
                results += group.len();
                history
                    .append(&group)
                    .await
                    .expect("the write to the store succeeds");
            }
            now = now + COMPACTION_INTERVAL;
            let sealed = history.seal(history.last(), now).await;
            sealed.expect("the write to the store succeeds");
            while history
                .summarise(now)
                .await
                .expect("the write to the store succeeds")
            {}
        }
        let before = history.size().await.expect("the history size can be read");
        let dropped = history.drop_summaries_before(end + DAY * 60).await;
        dropped.expect("the summaries can be dropped");
        let size = before - history.size().await.expect("the history size can be read");
        println!(
            "  {:>8.0} MB of summaries for a month of {MONTH} days",
            size as f64 / 1e6 * f64::from(MONTH) / f64::from(DAYS)
        );
        let before = history.size().await.expect("the history size can be read");
        let dropped = history.drop_before(end + DAY * 60).await;
        dropped.expect("the results can be dropped");
        let size = before - history.size().await.expect("the history size can be read");
        println!(
            "  {:>8.0} bytes per raw result",
            size as f64 / results as f64
        );
        history.close().await.expect("the history closes cleanly");
    });
}

/// The results of all monitors in all regions until the next compaction.
fn group(from: Time) -> Vec<RegionResult> {
    let mut group = Vec::new();
    for (agent, region) in (1..).zip(REGIONS) {
        let region = Region::parse(region).expect("the region name is valid");
        let mut slot = from;
        while slot < from + COMPACTION_INTERVAL {
            for monitor in 0..MONITORS {
                let result = result(monitor, agent, slot);
                let region = region.clone();
                group.push(RegionResult { region, result });
            }
            slot = slot + EVERY;
        }
    }
    group
}

/// An HTTPS check result of 60 to 180 ms. One in 64 takes four times as long.
pub(crate) fn result(monitor: u64, agent: u8, slot: Time) -> CheckResult {
    let mixed = (monitor + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15)
        ^ (slot.as_millis().unsigned_abs() + u64::from(agent)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let random = (mixed ^ mixed >> 31).wrapping_mul(0x94d0_49bb_1331_11eb) >> 40;
    let slow = if random.is_multiple_of(64) { 4 } else { 1 };
    let took = Duration::from_micros((60_000 + random % 60_000 + random / 64 % 60_000) * slow);
    let mut id = [0; 16];
    // Shards and parts depend on the whole ID, so vary all of it, as random IDs do.
    id[..8].copy_from_slice(&monitor.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    id[8..].copy_from_slice(&monitor.to_be_bytes());
    CheckResult {
        monitor: MonitorId::from_bytes(id),
        agent: AgentId::from_bytes([agent; 16]),
        run: Run::Slot(slot),
        meaning: CheckHash(monitor),
        started: slot + Duration::from_millis(1),
        took,
        lateness: Duration::from_micros(1000 + random % 500),
        outcome: Outcome::Up,
        phases: Phases {
            dns: Some(took / 20),
            connect: Some(took / 5),
            tls: Some(took / 4),
            first_byte: Some(took / 2),
            transfer: Some(Duration::from_micros(random % 300)),
        },
        observation: None,
        certificate: None,
        trace: None,
    }
}
