//! The bytes stored and written per result, and the time to read one monitor's results.
//!
//! This drives the store directly with a simulated clock, and compacts every five minutes as the
//! coordinator does.
//! `VIGILMON_BENCH_MONITORS`, `VIGILMON_BENCH_EVERY` (seconds) and `VIGILMON_BENCH_HOURS` select
//! other workloads. Without them, it also runs a small installation for a year.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use vigilmon_common::cluster::Member;
use vigilmon_common::id::{AgentId, Epoch, MonitorId};
use vigilmon_common::monitor::CheckHash;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::Outcome;
use vigilmon_common::response_times::HOUR;
use vigilmon_common::result::{CheckResult, Phases, Run};
use vigilmon_common::session::agent::{BATCH_MAX, STEADY_WAIT};
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SystemClock;
use vigilmon_store::postgres::{self, DatabaseUrl, Membership};
use vigilmon_store::{DataDir, HistoryStore, Plain, RegionResult, ResultQuery};
use vigilmon_tests::background::wait_for;
use vigilmon_tests::database::Database;
use vigilmon_tests::up::REGIONS;

use crate::{env_number, timing};

const COMPACTION_INTERVAL: Duration = Duration::from_mins(5);
/// 2026-03-01 00:00 UTC.
const START: Time = Time::from_secs(1_772_323_200);
const EPOCH: Epoch = Epoch::from_bytes([1; 16]);
/// The number of monitors whose results are read.
const READS: u64 = 200;

#[derive(Clone, Copy)]
struct Workload {
    monitors: u64,
    every: Duration,
    hours: u32,
}

pub(crate) fn print() {
    print_header("embedded store; written by system calls");
    for workload in workloads(&[1000, 10_000], &[1, 24]) {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let data = DataDir::open(&directory.path().join("data")).expect("the directory opens");
        let opened = wait_for(vigilmon_store::open(&data, EPOCH, Arc::new(Plain)));
        let history = opened.expect("the history opens").stores.history;
        let size = || allocated(data.path());
        measure(workload, &history, written_by_process, size);
    }
    if env_number("VIGILMON_BENCH_MONITORS", 0) == 0 {
        wait_for(print_year());
    }
}

/// The size of the data directory during a year without a restart. To shorten the run, results are
/// appended and compacted every half hour.
async fn print_year() {
    const DAY: Duration = Duration::from_hours(24);
    let workload = Workload {
        monitors: 10,
        every: Duration::from_mins(1),
        hours: 365 * 24,
    };
    println!(
        "\nthe data directory with {} monitors in {} regions every {:?}, in MB:",
        workload.monitors,
        REGIONS.len(),
        workload.every
    );
    println!("  days  in all  journals  catalog  peak so far");
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let data = DataDir::open(&directory.path().join("data")).expect("the directory opens");
    let opened = vigilmon_store::open(&data, EPOCH, Arc::new(Plain)).await;
    let history = opened.expect("the history opens").stores.history;
    let (mut now, mut peak) = (START, 0.0_f64);
    for day in 1..=workload.hours / 24 {
        while now < START + DAY * day {
            let (end, mut results) = (now + HOUR / 2, Vec::new());
            while now < end {
                results.extend(batches(workload, now).into_iter().flatten());
                now = now + STEADY_WAIT;
            }
            history.append(&results).await.expect("the append succeeds");
            compact(&history, now).await;
            let dropped = history.drop_before(now - DAY * 7).await;
            dropped.expect("the results can be dropped");
        }
        let total = allocated(data.path()) / 1e6;
        peak = peak.max(total);
        if [5, 60, 180, 365].contains(&day) {
            let store = data.path().join("history");
            let journals = allocated(&store) - allocated(&store.join("keyspaces"));
            let [journals, catalog] =
                [journals, allocated(&store.join("keyspaces/0"))].map(|bytes| bytes / 1e6);
            println!("  {day:>4} {total:>7.0} {journals:>9.0} {catalog:>8.2} {peak:>12.0}");
        }
    }
    history.close().await.expect("the history closes");
}

pub(crate) fn print_postgres() {
    print_header("PostgreSQL; written to the WAL");
    for workload in workloads(&[1000], &[24]) {
        let database = Database::create();
        let number = |sql| database.sql(sql).trim().parse().expect("it is a number");
        let history = wait_for(open_database(&database));
        let written = || number("SELECT pg_current_wal_insert_lsn() - '0/0'");
        let size = || number("SELECT pg_database_size(current_database())");
        measure(workload, &history, written, size);
    }
}

async fn open_database(database: &Database) -> Arc<HistoryStore> {
    let url = DatabaseUrl::parse(&database.url(), "").expect("the URL is valid");
    let membership = Membership::new(url, SystemClock::shared());
    membership.prepare().await.expect("the schema is created");
    let cluster = membership.read().await.expect("the cluster can be read");
    let mut member = Member::default();
    member.identity.name = "bench".to_owned();
    let lease = membership.take(&member, &cluster).await;
    let lease = lease.ok().flatten().expect("the lease is free");
    let session = membership.session(Arc::clone(&lease)).await;
    tokio::spawn(async move { membership.keep(&lease).await });
    let opened = postgres::open(session.expect("it connects"), EPOCH, Arc::new(Plain)).await;
    opened.expect("the history opens").history
}

fn workloads(monitors: &[u64], hours: &[u64]) -> Vec<Workload> {
    let select = |variable, defaults: &[u64]| match env_number(variable, 0) {
        0 => defaults.to_vec(),
        one => vec![one],
    };
    let mut all = Vec::new();
    for monitors in select("VIGILMON_BENCH_MONITORS", monitors) {
        for seconds in select("VIGILMON_BENCH_EVERY", &[30, 120, 300]) {
            let hours = select("VIGILMON_BENCH_HOURS", hours).into_iter();
            all.extend(hours.map(|hours| Workload {
                monitors,
                every: Duration::from_secs(seconds),
                hours: u32::try_from(hours).expect("the number of hours is small"),
            }));
        }
    }
    all
}

fn print_header(backend: &str) {
    println!(
        "\nstorage in {} regions, in bytes per result ({backend}):",
        REGIONS.len()
    );
    println!(
        "  monitors every hours  stored summaries written  ratio  directory   read 50  read all"
    );
}

fn measure(
    workload: Workload,
    history: &Arc<HistoryStore>,
    written: impl Fn() -> f64,
    size: impl Fn() -> f64,
) {
    let Workload {
        monitors,
        every,
        hours,
    } = workload;
    let (end, before) = (START + HOUR * hours, written());
    let results = wait_for(write(history, workload, START, end));
    let [newest, all] = [50, usize::MAX].map(|limit| read_time(history, monitors, limit));
    // The last hour is merged and summarized after it ends.
    let idle = Workload {
        monitors: 0,
        ..workload
    };
    wait_for(write(history, idle, end, end + HOUR / 2));
    let (written, size) = ((written() - before) / results, size() / 1e6);

    let stored = || wait_for(history.size()).expect("the size can be read") as f64 / results;
    let (with_results, much_later) = (stored(), end + HOUR * 24 * 60);
    wait_for(history.drop_before(much_later)).expect("the results can be dropped");
    let with_summaries = stored();
    wait_for(history.drop_summaries_before(much_later)).expect("the summaries can be dropped");
    let (stored, summaries) = (with_results - with_summaries, with_summaries - stored());
    println!(
        "  {monitors:>8} {every:>5?} {hours:>5} {stored:>7.1} {summaries:>9.1} {written:>7.0} {:>5.1}x {size:>7.0} MB {newest:>9.1?} {all:>9.1?}",
        written / stored,
    );
    wait_for(history.close()).expect("the history closes");
}

/// Appends, compacts and summarizes the results of a period, and returns their number.
async fn write(history: &Arc<HistoryStore>, workload: Workload, mut now: Time, end: Time) -> f64 {
    let mut results = 0;
    while now < end {
        let compaction = now + COMPACTION_INTERVAL;
        // Concurrent appends share a sync, which only shortens the run.
        let mut appends = JoinSet::new();
        while now < compaction {
            for batch in batches(workload, now) {
                results += batch.len();
                let history = Arc::clone(history);
                appends.spawn(async move { history.append(&batch).await });
            }
            now = now + STEADY_WAIT;
            if appends.len() >= 32 || now >= compaction {
                for appended in std::mem::take(&mut appends).join_all().await {
                    appended.expect("the append succeeds");
                }
            }
        }
        compact(history, now).await;
    }
    results as f64
}

async fn compact(history: &Arc<HistoryStore>, now: Time) {
    let sealed = history.compact_results(history.last(), now).await;
    sealed.expect("the compaction succeeds");
    while history.summarize(now).await.expect("the step succeeds") {}
    if now.since(START).as_secs() % (HOUR * 24).as_secs() < COMPACTION_INTERVAL.as_secs() {
        history.flush_buffers().await.expect("the flush starts");
    }
}

/// The batches that the agents send in the next [`STEADY_WAIT`]. Checks are spread over the interval.
fn batches(
    Workload {
        monitors, every, ..
    }: Workload,
    from: Time,
) -> Vec<Vec<RegionResult>> {
    let mut batches = Vec::new();
    let every = every.as_secs() * 1000;
    let due =
        |time: Time| (time.as_millis().abs_diff(START.as_millis()) * monitors).div_ceil(every);
    for (agent, region) in (1..).zip(REGIONS) {
        let region = Region::parse(region).expect("the region name is valid");
        let results = (due(from)..due(from + STEADY_WAIT)).map(|n| {
            let slot = START + Duration::from_millis(n * every / monitors);
            let (region, result) = (region.clone(), result(n % monitors, agent, slot));
            RegionResult { region, result }
        });
        let results: Vec<_> = results.collect();
        batches.extend(results.chunks(BATCH_MAX).map(<[_]>::to_vec));
    }
    batches
}

/// The median time to read a monitor's newest results.
fn read_time(history: &Arc<HistoryStore>, monitors: u64, limit: usize) -> Duration {
    let read = |n| {
        let query = ResultQuery {
            monitor: monitor_id(n * monitors / READS),
            region: None,
            from: START,
            to: Time::FAR_FUTURE,
            limit,
        };
        timing::once(|| drop(wait_for(history.results(&query)).expect("the read succeeds")))
    };
    timing::median(&(0..READS).map(read).collect::<Vec<_>>())
}

/// Includes the store's background threads, so no other benchmark may run concurrently.
fn written_by_process() -> f64 {
    let text = fs::read_to_string("/proc/self/io").expect("/proc is readable");
    let bytes = text.lines().find_map(|line| line.strip_prefix("wchar: "));
    bytes.and_then(|it| it.parse().ok()).expect("it has wchar")
}

/// The disk space of a directory or file, in bytes. The journal is a sparse file.
fn allocated(path: &Path) -> f64 {
    let own = path.metadata().map_or(0, |it| it.blocks() * 512);
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    own as f64 + entries.map(|it| allocated(&it.path())).sum::<f64>()
}

const fn mix(number: u64) -> u64 {
    let mixed = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ mixed >> 31).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed ^ mixed >> 29
}

fn monitor_id(monitor: u64) -> MonitorId {
    let id = u128::from(mix(monitor)) << 64 | u128::from(mix(!monitor));
    MonitorId::from_bytes(id.to_be_bytes())
}

/// An HTTPS check result. Each monitor and agent has its own round-trip time of 5 to 150 ms. Phases
/// vary independently, and one response in 64 is ten times slower.
pub(crate) fn result(monitor: u64, agent: u8, slot: Time) -> CheckResult {
    let path = mix(monitor << 8 | u64::from(agent));
    let (round_trip, mut random) = (
        5000 + path % 145_000,
        path ^ slot.as_millis().unsigned_abs(),
    );
    let mut around = |micros: u64| {
        random = mix(random);
        Duration::from_micros(micros / 2 + random % micros)
    };
    let [dns, connect, tls, first_byte, transfer, lateness] = [
        8000,
        round_trip,
        round_trip + 3000,
        round_trip + 40_000,
        1500,
        1500,
    ]
    .map(&mut around);
    let first_byte = first_byte * if random >> 58 == 0 { 10 } else { 1 };
    CheckResult {
        monitor: monitor_id(monitor),
        agent: AgentId::from_bytes(*monitor_id(u64::from(agent) << 40).as_bytes()),
        run: Run::Slot(slot),
        check_hash: CheckHash(mix(monitor << 20)),
        started: slot + lateness,
        duration: dns + connect + tls + first_byte + transfer,
        lateness,
        outcome: Outcome::Up,
        phases: Phases {
            dns: Some(dns),
            connect: Some(connect),
            tls: Some(tls),
            first_byte: Some(first_byte),
            transfer: Some(transfer),
        },
        observation: None,
        certificate: None,
        trace: None,
    }
}
