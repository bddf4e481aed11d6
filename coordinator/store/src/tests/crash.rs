//! Tests of commits that are interrupted by a kill or a full disk.
//!
//! The test binary runs itself as a child process that commits and prints each acknowledgment. The
//! store must then reopen with a prefix of its commits that includes every acknowledged one.

use std::assert_matches;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use vigilmon_common::heartbeat::PINGS_KEPT;
use vigilmon_common::response_times::{HOUR, SteppedSpan};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, Span, UptimeLog, UptimeMark};
use vigilmon_runtime::clock::SystemClock;

use super::fixture::{open_directory, opened};
use super::samples::{self, DAY_START};
use crate::{
    Change, DataDir, HistoryNo, HistoryStore, RegionResult, ResultQuery, StateStore, StoreError,
    StoredPing,
};

/// The environment variable with the child's data directory. If it is unset, the child test does
/// nothing.
const DIRECTORY_VARIABLE: &str = "VIGILMON_TEST_STORE_FOLDER";

fn entry_of(commit: u64) -> Change {
    Change::PutOutboxEntry(Box::new(samples::outbox_entry(commit)))
}

/// Every tenth commit carries a record of several parts.
fn incident_size(commit: u64) -> usize {
    if commit.is_multiple_of(10) { 60_000 } else { 5 }
}

fn group_of(n: u64) -> Vec<RegionResult> {
    (0..20)
        .map(|m| samples::down(m, n, DAY_START + Duration::from_secs(n)))
        .collect()
}

/// Commits until an error occurs. Commit `n` atomically writes an outbox entry, an incident and
/// revision `n`.
async fn commit_until_error(state: &dyn StateStore, from: u64) -> StoreError {
    for n in from..u64::MAX {
        let changes = vec![
            entry_of(n),
            Change::PutIncident(Box::new(samples::incident(1, incident_size(n)))),
            Change::SetRevision(n),
        ];
        match state.commit(changes).await {
            Ok(_) => println!("acked commit {n}"),
            Err(error) => return error,
        }
    }
    unreachable!("there are more numbers than commits")
}

async fn append_until_error(history: &HistoryStore, lane: u64) -> StoreError {
    for n in 0..u64::MAX {
        let seed = lane * 1_000_000 + n;
        match history.append(&group_of(seed)).await {
            Ok(no) => println!("acked group {} {seed}", no.0),
            Err(error) => return error,
        }
    }
    unreachable!("there are more numbers than groups")
}

/// The number of pings per group. A group is written atomically.
const PINGS_PER_GROUP: u64 = 5;

/// The ping with this number: three heartbeats take turns, every seventh ping has a body.
fn ping_of(seq: u64) -> StoredPing {
    let mut stored = samples::stored_ping(seq % 3, seq, seq / 3 + 1);
    stored.body = stored.body.filter(|_| seq.is_multiple_of(7));
    stored
}

/// Appends groups of pings until an error occurs, and periodically truncates the log.
async fn ping_until_error(history: &HistoryStore) -> StoreError {
    loop {
        let first = history.last_ping() + 1;
        let last = first + PINGS_PER_GROUP - 1;
        let pings = (first..=last).map(ping_of).collect();
        if let Err(error) = history.append_pings(pings, vec![]).await {
            return error;
        }
        println!("acked ping {last}");
        if last.is_multiple_of(10 * PINGS_PER_GROUP)
            && let Err(error) = history.forget_pings(last / 2).await
        {
            return error;
        }
    }
}

/// The uptime marks of a minute: the engine ran, and in odd minutes a monitor could not be
/// evaluated.
fn marks_of(minute: u64) -> Vec<UptimeMark> {
    let at = |minute: u64| DAY_START + Duration::from_mins(minute);
    let ran = UptimeMark {
        state: MarkState::Running,
        from: at(minute - minute % 60),
        to: Some(at(minute + 1)),
    };
    let odd = minute % 2;
    let unevaluated = UptimeMark {
        state: MarkState::Unevaluated(samples::monitor_id(1)),
        from: at(minute - 1 + odd),
        to: (odd == 0).then(|| at(minute)),
    };
    vec![ran, unevaluated]
}

/// The minute that was marked last.
async fn last_marked_minute(history: &HistoryStore) -> u64 {
    let marks = history.marks(Time::EPOCH).await.unwrap();
    let ran = marks.iter().filter(|mark| mark.state == MarkState::Running);
    let last = ran.filter_map(|mark| mark.to).max();
    last.map_or(0, |to| to.since(DAY_START).as_secs() / 60 - 1)
}

/// Marks minutes until an error occurs, resuming after the last stored one.
async fn mark_until_error(history: &HistoryStore) -> StoreError {
    for minute in last_marked_minute(history).await + 1.. {
        match history.mark(&marks_of(minute)).await {
            Ok(()) => println!("acked minute {minute}"),
            Err(error) => return error,
        }
    }
    unreachable!("there are more numbers than minutes")
}

/// The child process. Passes immediately in a normal test run.
#[tokio::test]
async fn the_child_commits_until_it_cannot() {
    let Some(directory) = std::env::var_os(DIRECTORY_VARIABLE) else {
        return;
    };
    let data = DataDir::open(Path::new(&directory)).unwrap();
    let opened = match opened(&data).await {
        Ok(opened) => opened,
        Err(error) => return println!("refused {error}"),
    };
    let (state, history) = (&*opened.stores.state, &*opened.stores.history);
    let revision = opened.state.revision;
    let (first, second, third, fourth, fifth) = tokio::join!(
        commit_until_error(state, revision + 1),
        append_until_error(history, 1),
        append_until_error(history, 2),
        ping_until_error(history),
        mark_until_error(history),
    );
    for (error, health) in [
        (first, state.health()),
        (second, history.health()),
        (third, history.health()),
        (fourth, history.health()),
        (fifth, history.health()),
    ] {
        assert_eq!(
            health.failure(),
            Some(error.clone()),
            "the first error is retained"
        );
        println!("refused {error}");
    }
    let again = state.commit(Vec::new()).await;
    assert_matches!(again, Err(StoreError::Failed { .. }));
    let again = history.append(&group_of(1)).await;
    assert_matches!(again, Err(StoreError::Failed { .. }));
    println!("refused everything");
}

fn start(command: Command, directory: &Path) -> (Child, BufReader<ChildStdout>) {
    start_test(
        command,
        "the_child_commits_until_it_cannot",
        (DIRECTORY_VARIABLE, directory),
    )
}

fn start_test(
    mut command: Command,
    test: &str,
    (variable, directory): (&str, &Path),
) -> (Child, BufReader<ChildStdout>) {
    let test = format!("tests::crash::{test}");
    let mut child = command
        .args(["--exact", "--nocapture", &test])
        .env(variable, directory)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let output = BufReader::new(child.stdout.take().unwrap());
    (child, output)
}

/// The acknowledgments and errors that a child printed.
#[derive(Default)]
struct ChildReport {
    commit: u64,
    groups: Vec<(u64, u64)>,
    ping: u64,
    minute: u64,
    errors: Vec<String>,
}

impl ChildReport {
    fn parse_line(&mut self, line: &str) {
        if let Some(error) = line.strip_prefix("refused ") {
            self.errors.push(error.to_owned());
        }
        let number = |text: &str| text.parse::<u64>().unwrap();
        let words: Vec<_> = line.split(' ').collect();
        match words.as_slice() {
            ["acked", "commit", n] => self.commit = number(n),
            ["acked", "ping", n] => self.ping = number(n),
            ["acked", "minute", n] => self.minute = number(n),
            ["acked", "group", no, seed] => self.groups.push((number(no), number(seed))),
            _ => {}
        }
    }

    /// Asserts that the directory holds a prefix of the writes that includes every acknowledged
    /// one.
    async fn check(&self, directory: &Path) {
        let blobs = std::fs::read_dir(directory.join("state/blobs")).unwrap();
        assert_eq!(
            blobs.count(),
            0,
            "no blob files exist, because they are never synced"
        );
        let (_data, opened) = open_directory(directory).await;
        let opened = opened.unwrap();
        let state = opened.state;
        assert!(
            state.revision >= self.commit,
            "{} < {}",
            state.revision,
            self.commit
        );
        let rows: Vec<_> = state.outbox.keys().copied().collect();
        assert_eq!(rows, (1..=state.revision).collect::<Vec<_>>());
        let incident = state.incidents.values().next();
        assert_eq!(
            incident,
            Some(&samples::incident(1, incident_size(state.revision)))
        );
        let history = &opened.stores.history;
        let chunks = history.replay(HistoryNo(0), usize::MAX).await.unwrap();
        let numbers: Vec<_> = chunks.iter().map(|c| c.no.0).collect();
        assert_eq!(numbers, (1..=history.last().0).collect::<Vec<_>>());
        for (no, seed) in &self.groups {
            let chunk = &chunks[usize::try_from(no - 1).unwrap()];
            assert_eq!(chunk.results, group_of(*seed), "group {no}");
        }
        self.check_pings(history).await;
        self.check_marks(history).await;
        opened.stores.close().await.unwrap();
    }

    async fn check_marks(&self, history: &HistoryStore) {
        let last = last_marked_minute(history).await;
        assert!(last >= self.minute, "{last} < {}", self.minute);
        let mut expected = UptimeLog::default();
        let all = (1..=last).flat_map(marks_of);
        all.for_each(|mark| expected.take(&mark));
        let mut found = UptimeLog::default();
        let marks = history.marks(Time::EPOCH).await.unwrap();
        marks.iter().for_each(|mark| found.take(mark));
        assert_eq!(found, expected, "up to minute {last}");
    }

    async fn check_pings(&self, history: &HistoryStore) {
        let last = history.last_ping();
        assert!(last >= self.ping, "{last} < {}", self.ping);
        assert!(
            last.is_multiple_of(PINGS_PER_GROUP),
            "a group is stored atomically: {last}"
        );
        let logged = history.replay_pings(0, usize::MAX).await.unwrap();
        let first = logged.first().map_or(1, |ping| ping.seq);
        assert!(
            first <= last / 2 + 1,
            "ping {first} is the first in the log, so too many were pruned"
        );
        let pings = |all: Vec<u64>| all.into_iter().map(|seq| ping_of(seq).ping);
        assert!(pings((first..=last).collect()).eq(logged));
        for heartbeat in 0..3 {
            let own = (1..=last).rev().filter(|seq| seq % 3 == heartbeat);
            let own = pings(own.take(PINGS_KEPT).collect());
            let id = samples::monitor_id(heartbeat);
            assert!(own.eq(history.pings(id, usize::MAX).await.unwrap()));
        }
        for seq in last.saturating_sub(20)..=last {
            let body = history.ping_body(seq).await.unwrap();
            assert_eq!(body, ping_of(seq).body.filter(|_| seq > 0), "{seq}");
        }
    }
}

#[tokio::test]
async fn a_killed_process_leaves_a_prefix_with_every_acknowledged_commit() {
    let directory = tempfile::tempdir().unwrap();
    let mut report = ChildReport::default();
    for round in 1..=5 {
        let exe = std::env::current_exe().unwrap();
        let (mut child, output) = start(Command::new(exe), directory.path());
        let mut lines = output.lines().map(Result::unwrap);
        for line in lines
            .by_ref()
            .filter(|l| l.starts_with("acked"))
            .take(round * 37)
        {
            report.parse_line(&line);
        }
        child.kill().unwrap();
        child.wait().unwrap();
        // Read the output from before the signal arrived.
        lines.for_each(|line| report.parse_line(&line));
        report.check(directory.path()).await;
    }
    assert!(report.commit > 0 && report.ping > 0 && report.minute > 0);
    assert!(!report.groups.is_empty());
}

#[tokio::test]
async fn a_full_disk_causes_a_clear_error_and_no_data_loss() {
    let directory = tempfile::tempdir().unwrap();
    let mut shell = Command::new("sh");
    // Without the trap the signal would end the process instead.
    shell.args(["-c", "trap '' XFSZ; exec \"$@\"", "sh"]);
    shell.arg(std::env::current_exe().unwrap());
    let (mut child, output) = start(shell, directory.path());
    let mut report = ChildReport::default();
    let mut lines = output.lines().map(Result::unwrap);
    for line in lines.by_ref().filter(|l| l.starts_with("acked")).take(100) {
        report.parse_line(&line);
    }
    // From here on, writes fail as they would on a full disk.
    let limit = format!("--pid={}", child.id());
    let limited = Command::new("prlimit")
        .args([&*limit, "--fsize=4096"])
        .status();
    assert!(limited.unwrap().success());
    lines.for_each(|line| report.parse_line(&line));
    assert!(child.wait().unwrap().success());
    assert_eq!(report.errors.len(), 6, "{:?}", report.errors);
    for error in &report.errors[..5] {
        let directory = directory.path().canonicalize().unwrap();
        assert!(error.contains(directory.to_str().unwrap()), "{error}");
        assert!(
            error.contains("free up space or repair the disk"),
            "{error}"
        );
    }
    report.check(directory.path()).await;
}

#[test]
fn a_full_disk_at_startup_is_not_reported_as_corruption() {
    let directory = tempfile::tempdir().unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", "trap '' XFSZ; ulimit -f 16; exec \"$@\"", "sh"]);
    shell.arg(std::env::current_exe().unwrap());
    let (mut child, output) = start(shell, directory.path());
    let mut report = ChildReport::default();
    output
        .lines()
        .for_each(|line| report.parse_line(&line.unwrap()));
    child.wait().unwrap();
    let error = report.errors.concat();
    assert!(error.contains("cannot be opened"), "{error}");
    assert!(
        error.contains("free up space or repair the disk"),
        "{error}"
    );
    // With free space again, the stores open normally.
    let data = DataDir::open(directory.path()).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    runtime.block_on(async {
        opened(&data).await.unwrap().stores.close().await.unwrap();
    });
}

/// The environment variable with the data directory of the summarizing child.
const SUMMARY_DIRECTORY_VARIABLE: &str = "VIGILMON_TEST_SUMMARISED_FOLDER";
/// More monitors than one summary step processes.
const MONITORS: u64 = 1200;
/// The number of hours that the results are spread over.
const HOURS: u32 = 3;

/// One result per monitor. For every seventh monitor, it has the previous group's timestamp.
fn late_group(n: u64) -> Vec<RegionResult> {
    let at = |n: u64| {
        let hour = u32::try_from(n).unwrap() % HOURS;
        DAY_START + HOUR * hour + Duration::from_secs(n)
    };
    let results = (0..MONITORS).map(|monitor| {
        let again = monitor.is_multiple_of(7) && n > 0;
        let mut one = samples::up(monitor, n % 2, at(if again { n - 1 } else { n }));
        one.result.duration = Duration::from_millis(n + monitor);
        one
    });
    results.collect()
}

/// The child process. Passes immediately in a normal test run.
#[tokio::test]
async fn the_child_summarises_until_it_is_killed() {
    let Some(directory) = std::env::var_os(SUMMARY_DIRECTORY_VARIABLE) else {
        return;
    };
    let data = DataDir::open(Path::new(&directory)).unwrap();
    let history = opened(&data).await.unwrap().stores.history;
    for n in history.last().0..u64::MAX {
        let no = history.append(&late_group(n)).await.unwrap();
        // The first groups arrive while their hours are recent. The others arrive late.
        let early = DAY_START + HOUR * HOURS + Duration::from_mins(11);
        let now = if n < 3 { early } else { early + HOUR };
        history.compact_results(no, now).await.unwrap();
        println!("sealed {n}");
        while history.summarize(now).await.unwrap() {
            println!("took a step");
        }
    }
}

#[tokio::test]
async fn a_process_killed_while_it_summarises_leaves_summaries_of_all_results() {
    let directory = tempfile::tempdir().unwrap();
    for round in 1..=6 {
        let exe = Command::new(std::env::current_exe().unwrap());
        let test = "the_child_summarises_until_it_is_killed";
        let (mut child, output) =
            start_test(exe, test, (SUMMARY_DIRECTORY_VARIABLE, directory.path()));
        let steps = output.lines().map(Result::unwrap);
        let steps = steps.filter(|line| line == "took a step" || line.starts_with("sealed"));
        assert_eq!(steps.take(round * 3 + 1).count(), round * 3 + 1);
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let (_data, opened) = open_directory(directory.path()).await;
    let history = opened.unwrap().stores.history;
    let now = DAY_START + HOUR * 24;
    history.compact_results(history.last(), now).await.unwrap();
    while history.summarize(now).await.unwrap() {}
    for monitor in 0..MONITORS {
        let read = |results_from| {
            let span = SteppedSpan {
                from: DAY_START,
                to: now,
                step: HOUR,
                results_from,
            };
            history.response_times(samples::monitor_id(monitor), span)
        };
        let summaries = read(Time::FAR_FUTURE).await.unwrap();
        assert!(!summaries.is_empty());
        assert_eq!(summaries, read(DAY_START).await.unwrap(), "{monitor}");
    }
    history.close().await.unwrap();
}

/// The environment variable with the data directory of the child that creates and drops tables.
const TABLES_DIRECTORY_VARIABLE: &str = "VIGILMON_TEST_TABLES_FOLDER";
/// Two or three groups share the table of a day.
const GROUP_INTERVAL: Duration = Duration::from_hours(10);
/// The number of groups for which results are kept.
const GROUPS_KEPT: u32 = 6;

fn time_of_group(no: u64) -> Time {
    DAY_START + GROUP_INTERVAL * u32::try_from(no).unwrap()
}

/// The child process. Passes immediately in a normal test run.
#[tokio::test]
async fn the_child_creates_and_drops_tables_until_it_is_killed() {
    let Some(directory) = std::env::var_os(TABLES_DIRECTORY_VARIABLE) else {
        return;
    };
    let data = DataDir::open(Path::new(&directory)).unwrap();
    let history = opened(&data).await.unwrap().stores.history;
    loop {
        let at = time_of_group(history.last().0 + 1);
        let no = history.append(&[samples::up(1, 1, at)]).await.unwrap();
        println!("acked {}", no.0);
        history.flush_buffers().await.unwrap();
        // The first pass creates the table of the hour. The second merges and drops it.
        for now in [at + HOUR / 2, at + HOUR * 2] {
            history.compact_results(no, now).await.unwrap();
            while history.summarize(now).await.unwrap() {}
        }
        let oldest = at - GROUP_INTERVAL * GROUPS_KEPT;
        history.drop_before(oldest).await.unwrap();
    }
}

#[tokio::test]
async fn a_process_killed_while_it_flushes_and_reuses_keyspaces_loses_no_result() {
    let directory = tempfile::tempdir().unwrap();
    for round in 0..20 {
        let exe = Command::new(std::env::current_exe().unwrap());
        let test = "the_child_creates_and_drops_tables_until_it_is_killed";
        let (mut child, output) =
            start_test(exe, test, (TABLES_DIRECTORY_VARIABLE, directory.path()));
        let lines = output.lines().map(Result::unwrap);
        let mut acked = lines.filter_map(|line| line.strip_prefix("acked ")?.parse::<u64>().ok());
        acked.next().unwrap();
        let clock = SystemClock::shared();
        let started = clock.monotonic();
        let second = acked.next().unwrap();
        // The kills are spread over the time that one group takes.
        std::thread::sleep((clock.monotonic() - started) * round / 20);
        child.kill().unwrap();
        child.wait().unwrap();
        let acked = acked.last().unwrap_or(second);

        let (_data, opened) = open_directory(directory.path()).await;
        let stores = opened.unwrap().stores;
        let last = stores.history.last().0;
        assert!(last >= acked, "{last} < {acked}");
        let oldest = last.saturating_sub(GROUPS_KEPT.into()).max(1);
        let (from, to) = (time_of_group(oldest), Time::FAR_FUTURE);
        let query = ResultQuery::all(samples::monitor_id(1), Span { from, to });
        let found = stores.history.results(&query).await.unwrap();
        let expected = (oldest..=last).rev().map(time_of_group);
        let expected = expected.map(|at| samples::up(1, 1, at));
        assert_eq!(found, Vec::from_iter(expected), "round {round}");
        stores.close().await.unwrap();
    }
}
