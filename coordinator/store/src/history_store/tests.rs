//! Tests of the layout of results in tables, and of interrupted compactions.

use std::ops::ControlFlow::Continue;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use vigilmon_common::identity;
use vigilmon_common::response_times::HOUR;

use super::key::Key;
use super::*;
use crate::Entry;
use crate::history::{day_of, hour_of_day};
use crate::tables::{KeyRange, Visitor};
use crate::tests::samples::{self, DAY_START};

const MINUTE: Duration = Duration::from_mins(1);
const DAY: Table = Table::Day(day_of(DAY_START));
const ALWAYS: Span = Span {
    from: Time::EPOCH,
    to: Time::FAR_FUTURE,
};

/// Real tables whose changes fail after a budget is used up.
struct Faulty {
    tables: FjallTables,
    budget: AtomicU64,
    /// Whether dropping has no effect, as during a PostgreSQL backup.
    is_locked: AtomicBool,
    _directory: tempfile::TempDir,
}

impl Tables for Faulty {
    fn write(&self, puts: Vec<Put>, is_synced: bool) -> Result<(), Cause> {
        self.spend()?.write(puts, is_synced)
    }

    fn load(&self, table: Table, mut entries: Vec<Entry>) -> Result<(), Cause> {
        let rest = entries.split_off(entries.len() / 2);
        self.spend()?.load(table, entries)?;
        self.spend()?.load(table, rest)
    }

    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, Cause> {
        self.tables.get(table, key)
    }

    fn visit(
        &self,
        table: Table,
        range: (&[u8], &[u8]),
        is_reverse: bool,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        self.tables.visit(table, range, is_reverse, visitor)
    }

    fn visit_ranges(
        &self,
        table: Table,
        ranges: &[KeyRange],
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        self.tables.visit_ranges(table, ranges, visitor)
    }

    fn trim(&self, table: Table, end: &[u8]) -> Result<(), Cause> {
        self.spend()?.trim(table, end)
    }

    fn last_key(&self, table: Table) -> Result<Option<Vec<u8>>, Cause> {
        self.tables.last_key(table)
    }

    fn all(&self) -> Vec<Table> {
        self.tables.all()
    }

    fn drop_table(&self, table: Table) -> Result<(), Cause> {
        match self.is_locked.load(Ordering::Relaxed) {
            true => Ok(()),
            false => self.spend()?.drop_table(table),
        }
    }

    fn size(&self) -> Result<u64, Cause> {
        self.tables.size()
    }
}

impl Faulty {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self {
            tables: FjallTables::open(directory.path()).unwrap(),
            budget: AtomicU64::new(u64::MAX),
            is_locked: AtomicBool::new(false),
            _directory: directory,
        }
    }

    fn spend(&self) -> Result<&FjallTables, Cause> {
        let spent = self
            .budget
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |it| it.checked_sub(1));
        spent
            .map(|_| &self.tables)
            .map_err(|_| Cause::new("interrupted"))
    }

    fn append(&self, group: &[RegionResult]) {
        let key = key::chunk_after(newest(self).unwrap());
        let put = (Table::Log, key, Some(results::encode(group.iter())));
        self.tables.write(vec![put], false).unwrap();
    }

    fn compact(&self, now: Time) -> Result<(), Cause> {
        compaction::compact(self, newest(self)?, now)?;
        merge::finished_hours(self, now)?;
        while summaries::step(self, now)? {}
        Ok(())
    }

    fn entries(&self, table: Table) -> Vec<Entry> {
        let mut all = Vec::new();
        let scanned = self.visit(table, (&[], key::END), false, &mut |key, value| {
            all.push((key.to_vec(), value.to_vec()));
            Ok(Continue(()))
        });
        scanned.map(|()| all).unwrap()
    }

    fn block_tables(&self) -> Vec<Table> {
        let all = self.all().into_iter();
        all.filter(|it| blocks::period_of(*it).is_some()).collect()
    }

    /// Checks that queries with different limits return the newest of `all`.
    fn assert_results(&self, all: &[RegionResult], monitor: u64) {
        for limit in [1, 4, 10, usize::MAX] {
            let query = ResultQuery {
                limit,
                ..ResultQuery::all(samples::monitor_id(monitor), ALWAYS)
            };
            let own = all.iter().filter(|it| query.matches(it)).cloned().collect();
            let found = read::results(self, &LogIndex::default(), &query).unwrap();
            assert_eq!(found, query.select(own), "monitor {monitor}, limit {limit}");
        }
    }

    fn summarized(&self, monitor: u64) -> usize {
        let span = SteppedSpan {
            from: DAY_START,
            to: DAY_START + HOUR * 24,
            step: HOUR,
            results_from: Time::FAR_FUTURE,
        };
        let monitor = samples::monitor_id(monitor);
        let points = summaries::response_times(self, &LogIndex::default(), monitor, span);
        points.unwrap().values().map(|it| it.up as usize).sum()
    }
}

/// One result of each monitor from each of three agents, with varying durations.
fn group(monitors: u64, minute: u32) -> Vec<RegionResult> {
    let result = |n: u64| {
        let random = identity::h(format!("{n} {minute}").as_bytes());
        let mut one = samples::up(n / 3, n % 3, DAY_START + MINUTE * minute);
        let phase = |shift: u32| Some(Duration::from_micros((random >> shift) % 200_000));
        one.result.duration = phase(0).unwrap();
        one.result.phases.connect = phase(20);
        one.result.phases.first_byte = phase(40);
        one
    };
    (0..monitors * 3).map(result).collect()
}

#[test]
fn a_group_of_appends_costs_one_sync() {
    let dir = tempfile::tempdir().unwrap();
    let mut writer = Writer {
        tables: Arc::new(FjallTables::open(dir.path()).unwrap()),
        index: LogIndex::default(),
        last: Arc::default(),
        groups: pings::Groups::default(),
        last_ping: Arc::default(),
        syncs: Arc::default(),
        witness: Some(Witness {
            epoch: Epoch::from_bytes([1; 16]),
            committed: Arc::new(AtomicU64::new(5)),
            written: 0,
        }),
    };
    for expected in 1..=3 {
        let append = |_| Request::Append(vec![1, 2, 3], Vec::new(), Reply::detached());
        let mut group: Vec<_> = (0..100).map(append).collect();
        writer.serve(&mut group).unwrap();
        assert_eq!(writer.syncs.load(Ordering::Acquire), expected);
        assert_eq!(writer.last.load(Ordering::Acquire), expected * 100);
    }
}

#[test]
fn a_finished_hour_has_one_small_block_per_monitor() {
    let (tables, mut all) = (Faulty::new(), Vec::new());
    for minute in (0..140).step_by(5) {
        if minute < 120 {
            all.extend(group(40, minute));
            tables.append(&group(40, minute));
        }
        tables.compact(DAY_START + MINUTE * minute).unwrap();
        tables.assert_results(&all, 7);
    }
    assert_eq!(tables.block_tables(), [DAY]);
    let blocks = tables.entries(DAY);
    assert_eq!(blocks.len(), 2 * 40);
    let bytes: usize = blocks.iter().map(|(k, v)| k.len() + v.len()).sum();
    assert!(bytes < 20 * all.len(), "{bytes} bytes for {}", all.len());
}

#[test]
fn an_interruption_at_any_write_loses_no_result() {
    // These stage blocks, merge them, add late ones, and then set the clock back.
    let steps = [(0, 10), (20, 30), (55, 75), (30, 200), (40, 50)];
    for budget in 0.. {
        let (tables, mut all) = (Faulty::new(), Vec::new());
        tables.budget.store(budget, Ordering::Relaxed);
        let is_complete = steps.into_iter().all(|(minute, now)| {
            all.extend(group(2, minute));
            tables.append(&group(2, minute));
            tables.compact(DAY_START + MINUTE * now).is_ok()
        });
        (0..2).for_each(|monitor| tables.assert_results(&all, monitor));
        // The repeated pass has more results than the interrupted one.
        all.extend(group(2, 59));
        tables.append(&group(2, 59));
        tables.budget.store(u64::MAX, Ordering::Relaxed);
        tables.compact(DAY_START + HOUR * 5).unwrap();
        assert_eq!(tables.block_tables(), [DAY], "after {budget} writes");
        for monitor in 0..2 {
            tables.assert_results(&all, monitor);
            assert_eq!(
                tables.summarized(monitor),
                all.len() / 2,
                "after {budget} writes"
            );
        }
        if is_complete {
            assert!(budget > 20, "only {budget} writes");
            return;
        }
    }
}

#[test]
fn a_merged_hour_that_cannot_be_dropped_yet_gets_no_more_results() {
    let tables = Faulty::new();
    tables.is_locked.store(true, Ordering::Relaxed);
    // The clock is set back before the last pass.
    for (minute, now) in [(10, 20), (20, 75), (30, 40)] {
        tables.append(&group(1, minute));
        tables.compact(DAY_START + MINUTE * now).unwrap();
    }
    assert_eq!(tables.block_tables(), [DAY, Table::Hour(DAY_START)]);
    tables.is_locked.store(false, Ordering::Relaxed);
    tables.compact(DAY_START + HOUR * 2).unwrap();
    assert_eq!(tables.block_tables(), [DAY]);
    tables.assert_results(&[10, 20, 30].map(|it| group(1, it)).concat(), 0);
}

#[test]
fn blocks_of_format_21_are_read_summarized_and_dropped_with_newer_ones() {
    // More than are listed at a time. The newer blocks have other monitors too.
    let (tables, monitors) = (Faulty::new(), 70);
    let mut all = [50, 65, 70].map(|it| group(monitors, it)).concat();
    let legacy = all.iter().zip(0..).map(|(one, pass)| {
        let key = Key::new()
            .monitor(one.result.monitor)
            .bytes(&[hour_of_day(one.result.started)]);
        let key = key.bytes(one.result.agent.as_bytes()).number(pass).done();
        let block = results::encode([one].into_iter());
        (Table::LegacyDay(day_of(DAY_START)), key, Some(block))
    });
    tables.write(legacy.collect(), false).unwrap();
    summaries::initialize(&tables).unwrap();
    all.extend(group(2 * monitors, 80));
    tables.append(&group(2 * monitors, 80));
    for now in [90, 200, 25 * 60] {
        tables.compact(DAY_START + MINUTE * now).unwrap();
        tables.assert_results(&all, 3);
    }
    for monitor in 0..2 * monitors {
        let expected = if monitor < monitors { 12 } else { 3 };
        assert_eq!(tables.summarized(monitor), expected, "monitor {monitor}");
    }
    summaries::drop_results(&tables, DAY_START + HOUR * 24).unwrap();
    assert_eq!(tables.block_tables(), []);
}

#[test]
fn trimming_drops_sealed_files_and_readers_skip_the_rest() {
    let tables = Faulty::new();
    for minute in 0..6 {
        tables.append(&group(1, minute));
        if minute < 3 {
            tables.tables.flush(Table::Log);
        }
    }
    compaction::compact(&tables, HistoryNo(5), DAY_START + HOUR).unwrap();
    let left = tables.entries(Table::Log).into_iter();
    let left: Vec<_> = left.filter_map(|(key, _)| key::chunk_no(&key)).collect();
    assert_eq!(left, [HistoryNo(3), HistoryNo(6)]);
    let replayed = read::replay(&tables, HistoryNo(0), 10).unwrap();
    assert_eq!(
        Vec::from_iter(replayed.iter().map(|it| it.no)),
        [HistoryNo(6)]
    );
}
