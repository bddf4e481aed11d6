//! Runs the embedded stores for two simulated years without reopening them. Disk use, files,
//! descriptors and memory must stop growing.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use vigilmon_common::response_times::{HOUR, SteppedSpan};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::RETENTION;
use vigilmon_common::uptime::{MarkState, Span, UptimeMark};

use super::fixture::{open_directory, opened};
use super::samples::{self, DAY_START};
use crate::{
    Change, EventRecord, HistoryNo, HistoryRecord, PendingId, RAW_RETENTION, RegionResult,
    ResultQuery, Stores,
};

/// Set in the child process, whose memory and descriptors no other test affects.
const CHILD_VARIABLE: &str = "VIGILMON_TEST_AGING";
const MONITORS: u64 = 5;
const MINUTE: Duration = Duration::from_mins(1);
const DAY: Duration = Duration::from_hours(24);
/// Each round writes one hour, three days after the previous one.
const ROUNDS_PER_YEAR: u32 = 122;
const ALWAYS: Span = Span {
    from: Time::EPOCH,
    to: Time::FAR_FUTURE,
};

#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    /// Without the journals, which are counted separately.
    bytes: u64,
    journals: u64,
    files: u64,
    descriptors: u64,
    resident_bytes: u64,
}

impl Usage {
    fn measure(directory: &Path) -> Self {
        let status = fs::read_to_string("/proc/self/status").unwrap();
        let resident = status.lines().find_map(|it| it.strip_prefix("RssAnon:"));
        let kibibytes = resident.unwrap().trim().trim_end_matches(" kB");
        let mut usage = Self {
            descriptors: fs::read_dir("/proc/self/fd").unwrap().count() as u64,
            resident_bytes: kibibytes.parse::<u64>().unwrap() * 1024,
            ..Self::default()
        };
        usage.add_files(directory);
        usage
    }

    /// Skips the files that background compactions delete meanwhile.
    fn add_files(&mut self, directory: &Path) {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                self.add_files(&path);
            } else if path.extension().is_none_or(|extension| extension != "jnl") {
                self.files += 1;
                self.bytes += entry.metadata().map_or(0, |file| file.len());
            } else {
                self.journals += 1;
            }
        }
    }

    fn max(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.max(other.bytes),
            journals: self.journals.max(other.journals),
            files: self.files.max(other.files),
            descriptors: self.descriptors.max(other.descriptors),
            resident_bytes: self.resident_bytes.max(other.resident_bytes),
        }
    }
}

fn event(at: Time) -> Change {
    Change::Record(HistoryRecord::Event(EventRecord {
        cursor: PendingId::START,
        at,
        event: "incident.opened".to_owned(),
        data: "{}".to_owned(),
        project: Default::default(),
    }))
}

/// Stores and applies half an hour of results, with an event and a short-lived outbox entry.
async fn write_half_hour(stores: &Stores, from: Time) {
    let minutes = (0..30).step_by(5).map(|minute| from + MINUTE * minute);
    let group = minutes.flat_map(|at| (0..MONITORS).map(move |n| samples::up(n, 1, at)));
    let no = stores.history.append(&Vec::from_iter(group)).await.unwrap();
    let changes = vec![
        event(from),
        Change::RemoveOutboxEntry(no.0 - 1),
        Change::PutOutboxEntry(Box::new(samples::outbox_entry(no.0))),
        Change::SetApplied(no),
    ];
    stores.state.commit(changes).await.unwrap();
}

/// The store operations of the engine's janitor.
async fn sweep(stores: &Stores, now: Time) {
    let history = &stores.history;
    stores.settle().await.unwrap();
    history.compact_results(history.last(), now).await.unwrap();
    while history.summarize(now).await.unwrap() {}
    history.drop_before(now - RAW_RETENTION).await.unwrap();
    let oldest = now - RETENTION;
    history.drop_summaries_before(oldest).await.unwrap();
    history.drop_marks_before(oldest).await.unwrap();
}

async fn run_hour(stores: &Stores, hour: Time) {
    let history = &stores.history;
    write_half_hour(stores, hour).await;
    sweep(stores, hour + MINUTE * 40).await;
    write_half_hour(stores, hour + MINUTE * 30).await;
    let seq = history.last_ping() + 1;
    let mut ping = samples::stored_ping(1, seq, seq);
    ping.body = None;
    history.append_pings(vec![ping], Vec::new()).await.unwrap();
    history.forget_pings(seq).await.unwrap();
    let running = UptimeMark {
        state: MarkState::Running,
        from: hour,
        to: Some(hour + HOUR),
    };
    history.mark(&[running]).await.unwrap();
    sweep(stores, hour + HOUR * 2).await;
    history.release_journals().await.unwrap();
    history.flush_buffers().await.unwrap();
}

async fn results(stores: &Stores, period: Span) -> Vec<RegionResult> {
    let query = ResultQuery::all(samples::monitor_id(3), period);
    stores.history.results(&query).await.unwrap()
}

async fn summarized_results(stores: &Stores, hour: Time) -> u32 {
    let span = SteppedSpan {
        from: hour,
        to: hour + HOUR,
        step: HOUR,
        results_from: Time::FAR_FUTURE,
    };
    let points = stores.history.response_times(samples::monitor_id(3), span);
    points.await.unwrap().values().map(|point| point.up).sum()
}

#[tokio::test]
async fn the_second_year_needs_no_more_resources_than_the_first() {
    if std::env::var_os(CHILD_VARIABLE).is_none() {
        let name = "tests::aging::the_second_year_needs_no_more_resources_than_the_first";
        let child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "--nocapture", name])
            .env(CHILD_VARIABLE, "1")
            .output()
            .unwrap();
        let output = String::from_utf8_lossy(&[child.stdout, child.stderr].concat()).into_owned();
        print!("{output}");
        assert!(child.status.success() && output.contains("1 passed"));
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let (data, first_start) = open_directory(directory.path()).await;
    let stores = first_start.unwrap().stores;
    let (mut peaks, mut hour) = ([Usage::default(); 2], DAY_START);
    for peak in &mut peaks {
        for _ in 0..ROUNDS_PER_YEAR {
            hour = hour + DAY * 3;
            if hour == DAY_START + DAY * 30 {
                // The clock is briefly five years ahead.
                write_half_hour(&stores, hour + DAY * 5 * 365).await;
            }
            run_hour(&stores, hour).await;
            *peak = peak.max(Usage::measure(data.path()));
        }
        println!("{peak:?}");
    }

    // The margins allow for the catalog entries of month tables, and for partly filled write buffers.
    let [first, second] = peaks;
    assert!(second.bytes <= first.bytes + 1_000_000);
    assert!(second.files <= first.files + 100);
    assert!(first.max(second).journals <= 3);
    assert!(second.descriptors <= first.descriptors + 20);
    assert!(second.resident_bytes <= first.resident_bytes + 4_000_000);

    assert_eq!(summarized_results(&stores, hour).await, 12);
    assert_eq!(summarized_results(&stores, DAY_START + DAY * 3).await, 0);
    // Three rounds are within the retention period.
    let past = Span {
        from: Time::EPOCH,
        to: hour + HOUR,
    };
    assert_eq!(results(&stores, past).await.len(), 3 * 12);
    let events = stores.events(PendingId::START, 1000).await.unwrap();
    assert_eq!(events.len(), 3 * 2);
    let log = stores.history.replay(HistoryNo(0), 1).await.unwrap();
    assert!(log.is_empty());

    // This hour is compacted, but not merged.
    write_half_hour(&stores, hour + DAY).await;
    sweep(&stores, hour + DAY + MINUTE * 40).await;
    let before = results(&stores, ALWAYS).await;
    assert!(before.iter().any(|one| one.result.started == hour + DAY));
    stores.close().await.unwrap();
    let reopened = opened(&data).await.unwrap().stores;
    assert_eq!(results(&reopened, ALWAYS).await, before);
}
