//! Hourly response time summaries, which outlive the raw results.
//!
//! Compaction writes a marker for each hour that gets new blocks. Until the hour is due, one marker
//! covers all monitors. After that, markers are per monitor, so that a late result recomputes only
//! one summary. Marked hours are summarized in small steps from all their blocks, replacing any
//! previous summary. A summary is written in the same batch that deletes its marker, so a crash
//! loses no work. A day's results are deleted only when it has no markers left.

use std::collections::BTreeMap;
use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::id::MonitorId;
use vigilmon_common::response_times::{HOUR, Points, SteppedSpan, Timing, summarize};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Span;

use super::log_index::LogIndex;
use super::read::unreadable;
use super::{blocks, compaction, key};
use crate::error::Cause;
use crate::history::{day_of, is_due, month_of, start_of_day};
use crate::record::{results, summaries};
use crate::tables::{Put, Table, Tables};

/// The metadata key for the time before which results were deleted.
const RESULTS_FROM: &[u8] = b"results-from";
/// The metadata key that is set once existing hours are marked. Older versions kept no summaries.
const INITIALIZED: &[u8] = b"summaries";
/// The result limit of a step, which takes a few milliseconds and a few megabytes.
const STEP_RESULTS: usize = 20_000;
/// The monitor limit of a step, however few results they have.
const STEP_MONITORS: usize = 500;
/// The number of monitors that a step lists at a time.
const LIST_MONITORS: usize = 32;

/// Marks all existing hours of a store that has no summaries yet.
pub(super) fn initialize(tables: &dyn Tables) -> Result<(), Cause> {
    if tables.get(Table::Meta, INITIALIZED)?.is_some() {
        return Ok(());
    }
    let days = tables.all().into_iter().filter_map(blocks::period_of);
    let hours = days.flat_map(|day| (0..24).map(move |hour| day.from + HOUR * hour));
    let mut puts: Vec<Put> = hours.map(hour_marker).collect();
    puts.push((Table::Meta, INITIALIZED.to_vec(), Some(Vec::new())));
    tables.write(puts, false)
}

fn hour_marker(hour: Time) -> Put {
    let resume_key = Vec::new();
    let key = key::unsummarised(hour);
    (Table::Unsummarised, key, Some(resume_key))
}

/// The markers to write with new blocks of an hour.
pub(super) fn markers(
    tables: &dyn Tables,
    hour: Time,
    monitors: impl Iterator<Item = MonitorId>,
    now: Time,
) -> Result<Vec<Put>, Cause> {
    let existing = tables.get(Table::Unsummarised, &key::unsummarised(hour))?;
    Ok(match existing {
        Some(resume_key) if resume_key.is_empty() => Vec::new(),
        None if !is_due(hour, now) => vec![hour_marker(hour)],
        _ => {
            let note = |monitor| key::unsummarised_of(hour, monitor);
            let note = |monitor| (Table::Unsummarised, note(monitor), Some(Vec::new()));
            monitors.map(note).collect()
        }
    })
}

/// The writes and counters of the current step.
struct Step {
    /// The time before which results were deleted.
    results_from: Time,
    puts: Vec<Put>,
    results: usize,
    monitors: usize,
}

impl Step {
    fn is_full(&self) -> bool {
        self.results >= STEP_RESULTS || self.monitors >= STEP_MONITORS
    }

    /// Summarizes one hour of one monitor.
    fn summarize_monitor(
        &mut self,
        tables: &dyn Tables,
        monitor: MonitorId,
        hour: Time,
    ) -> Result<(), Cause> {
        self.monitors += 1;
        let (table, key) = (Table::Month(month_of(hour)), key::summary(monitor, hour));
        // Results that are late, or from a clock that is behind, must not replace a complete summary.
        // Other summaries are written, because the limit can come from a clock that was ahead.
        if hour < self.results_from && tables.get(table, &key)?.is_some() {
            return Ok(());
        }
        let mut found = Vec::new();
        compacted(tables, monitor, hour, &mut found)?;
        self.results += found.len();
        let mut points = Points::new();
        summarize(found, HOUR, &mut points);
        if !points.is_empty() {
            let regions = points.iter();
            let regions = regions.map(|((region, _), summary)| (region, summary));
            let record = Some(summaries::encode(regions));
            self.puts.push((table, key, record));
        }
        Ok(())
    }

    /// Summarizes an hour for all monitors, starting at the monitor key `from`.
    fn summarize_all(
        &mut self,
        tables: &dyn Tables,
        hour: Time,
        marker: Vec<u8>,
        mut from: Vec<u8>,
    ) -> Result<(), Cause> {
        while !self.is_full() {
            let monitors = blocks::monitors(tables, span_of(hour), &from, LIST_MONITORS)?;
            if monitors.is_empty() {
                self.puts.push((Table::Unsummarised, marker, None));
                return Ok(());
            }
            for monitor in monitors {
                if !self.is_full() {
                    self.summarize_monitor(tables, monitor, hour)?;
                    from = key::prefix_end(&key::monitor(monitor));
                }
            }
        }
        self.puts.push((Table::Unsummarised, marker, Some(from)));
        Ok(())
    }
}

/// Summarizes a batch of marked hours that are due, oldest first. Returns whether there were any.
pub(super) fn step(tables: &dyn Tables, now: Time) -> Result<bool, Cause> {
    let mut due_markers = Vec::new();
    tables.scan(Table::Unsummarised, (&[], key::END), false, |key, from| {
        let (hour, monitor) = parse_marker(key)?;
        if due_markers.len() == STEP_MONITORS || !is_due(hour, now) {
            return Ok(Break(()));
        }
        due_markers.push((hour, monitor, key.to_vec(), from.to_vec()));
        Ok(Continue(()))
    })?;
    let mut step = Step {
        results_from: results_from(tables)?,
        puts: Vec::new(),
        results: 0,
        monitors: 0,
    };
    for (hour, monitor, marker, from) in due_markers {
        if step.is_full() {
            break;
        }
        match monitor {
            None => step.summarize_all(tables, hour, marker, from)?,
            Some(monitor) => {
                step.summarize_monitor(tables, monitor, hour)?;
                step.puts.push((Table::Unsummarised, marker, None));
            }
        }
    }
    let any = !step.puts.is_empty();
    if any {
        tables.write(step.puts, false)?;
    }
    Ok(any)
}

fn parse_marker(marker: &[u8]) -> Result<(Time, Option<MonitorId>), Cause> {
    key::unsummarised_parts(marker)
        .ok_or_else(|| Cause::new("a pending summary marker has no timestamp"))
}

/// Adds a monitor's compacted results of an hour.
fn compacted(
    tables: &dyn Tables,
    monitor: MonitorId,
    hour: Time,
    found: &mut Vec<Timing>,
) -> Result<(), Cause> {
    blocks::scan(tables, monitor, span_of(hour), |block, _| {
        results::timings(block, found).map_err(unreadable("result block"))
    })
}

fn span_of(hour: Time) -> Span {
    let (from, to) = (hour, hour + HOUR);
    Span { from, to }
}

/// A monitor's response times, from summaries before `span.results_from` and from raw results after
/// it.
pub(super) fn response_times(
    tables: &dyn Tables,
    index: &LogIndex,
    monitor: MonitorId,
    span: SteppedSpan,
) -> Result<Points, Cause> {
    let mut points = Points::new();
    summarized(tables, monitor, span, &mut points)?;
    // Read the log first, so that concurrent compaction causes a duplicate, not a gap.
    let mut logged = logged(tables, index, monitor, span)?;
    let mut hour = span.results_from.floor(HOUR);
    while hour < span.to {
        // Hour by hour, so that a day of checks every second need not be in memory.
        let mut found = logged.remove(&hour).unwrap_or_default();
        compacted(tables, monitor, hour, &mut found)?;
        found.retain(|one| (span.results_from..span.to).contains(&one.started));
        summarize(found, span.step, &mut points);
        hour = hour + HOUR;
    }
    Ok(points)
}

fn logged(
    tables: &dyn Tables,
    index: &LogIndex,
    monitor: MonitorId,
    span: SteppedSpan,
) -> Result<BTreeMap<Time, Vec<Timing>>, Cause> {
    let mut found = Vec::new();
    index.scan(tables, monitor, |value| {
        let unreadable = unreadable("result group");
        let head = results::Header::read(value).map_err(&unreadable)?;
        if head.earliest < span.to && head.latest >= span.results_from {
            results::timings(value, &mut found).map_err(&unreadable)?;
        }
        Ok(())
    })?;
    let mut by_hour: BTreeMap<Time, Vec<Timing>> = BTreeMap::new();
    for one in found {
        let hour = one.started.floor(HOUR);
        by_hour.entry(hour).or_default().push(one);
    }
    Ok(by_hour)
}

fn summarized(
    tables: &dyn Tables,
    monitor: MonitorId,
    span: SteppedSpan,
    points: &mut Points,
) -> Result<(), Cause> {
    let to = span.results_from.min(span.to);
    let range = (
        &*key::summary(monitor, span.from),
        &*key::summary(monitor, to),
    );
    let months = month_of(span.from)..=month_of(to);
    for month in tables.months().into_iter().filter(|m| months.contains(m)) {
        tables.scan(Table::Month(month), range, false, |key, value| {
            let hour = key::summary_hour(key);
            let hour = hour.ok_or_else(|| Cause::new("an hourly summary has no timestamp"))?;
            let regions = summaries::decode(value).map_err(unreadable("summary"))?;
            for (region, summary) in regions {
                let point = (region, hour.floor(span.step));
                points.entry(point).or_default().merge(&summary);
            }
            Ok(Continue(()))
        })?;
    }
    Ok(())
}

fn results_from(tables: &dyn Tables) -> Result<Time, Cause> {
    let value = tables.get(Table::Meta, RESULTS_FROM)?;
    let from = value.and_then(|value| key::time_of(&value));
    Ok(from.unwrap_or(Time::from_millis(i64::MIN)))
}

/// Deletes the results of all days that ended before `time` and are fully summarized.
pub(super) fn drop_results(tables: &dyn Tables, time: Time) -> Result<(), Cause> {
    let with_day = |table| Some((day_of(blocks::period_of(table)?.from), table));
    let mut past: Vec<_> = tables.all().into_iter().filter_map(with_day).collect();
    past.retain(|(day, _)| *day < day_of(time));
    if past.is_empty() {
        return Ok(());
    }
    let mut kept = day_of(time);
    tables.scan(Table::Unsummarised, (&[], key::END), false, |key, _| {
        kept = kept.min(day_of(parse_marker(key)?.0));
        Ok(Break(()))
    })?;
    // Results in the log get their markers only when they are compacted.
    let uncompacted = key::chunk_after(compaction::last_compacted(tables)?);
    tables.scan(Table::Log, (&uncompacted, key::END), false, |_, value| {
        let head = results::Header::read(value).map_err(unreadable("result group"))?;
        kept = kept.min(day_of(head.earliest));
        Ok(Continue(()))
    })?;
    past.retain(|(day, _)| *day < kept);
    let Some((last, _)) = past.iter().max() else {
        return Ok(());
    };
    let next = start_of_day(last + 1);
    // The limit moves back only after the clock did.
    if !(next..=time).contains(&results_from(tables)?) {
        let from = Some(key::unsummarised(next));
        // Sync first: dropping a table takes effect immediately, so its summaries must be durable.
        tables.write(vec![(Table::Meta, RESULTS_FROM.to_vec(), from)], true)?;
    }
    let mut past = past.into_iter();
    past.try_for_each(|(_, table)| tables.drop_table(table))
}

/// Drops the summaries of all months that ended before a time.
pub(super) fn drop_summaries(tables: &dyn Tables, time: Time) -> Result<(), Cause> {
    let past = tables.months().into_iter();
    let mut past = past.filter(|month| *month < month_of(time));
    past.try_for_each(|month| tables.drop_table(Table::Month(month)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HistoryNo;
    use crate::fjall_tables::FjallTables;
    use crate::tests::samples;
    use crate::tests::samples::DAY_START;

    fn hours(tables: &dyn Tables, monitor: u64, results_from: Time) -> Points {
        let span = SteppedSpan {
            from: DAY_START,
            to: DAY_START + HOUR * 24,
            step: HOUR,
            results_from,
        };
        let index = LogIndex::default();
        response_times(tables, &index, samples::monitor_id(monitor), span).unwrap()
    }

    #[test]
    fn results_from_a_version_without_summaries_are_summarized() {
        let directory = tempfile::tempdir().unwrap();
        let tables: &dyn Tables = &FjallTables::open(directory.path()).unwrap();
        // More monitors than one step processes.
        let monitors = STEP_MONITORS as u64 * 2 + 7;
        let group: Vec<_> = (0..monitors)
            .flat_map(|monitor| [(monitor, 0), (monitor, 5)])
            .map(|(monitor, hour)| samples::up(monitor, 1, DAY_START + HOUR * hour))
            .collect();
        let no = key::chunk(HistoryNo(1));
        let log = (Table::Log, no, Some(results::encode(group.iter())));
        tables.write(vec![log], false).unwrap();
        let now = DAY_START + HOUR * 24 * 3;
        compaction::compact(tables, HistoryNo(1), now).unwrap();
        let mut existing = Vec::new();
        let all = (&[][..], key::END);
        let marker = |key: &[u8], _: &[u8]| {
            existing.push((Table::Unsummarised, key.to_vec(), None));
            Ok(Continue(()))
        };
        tables
            .scan(Table::Unsummarised, all, false, marker)
            .unwrap();
        tables.write(existing, false).unwrap();

        initialize(tables).unwrap();
        let mut steps = 0;
        while step(tables, now).unwrap() {
            steps += 1;
        }
        assert!(steps > 4, "expected several small steps, got {steps}");
        for monitor in 0..monitors {
            let summarized = hours(tables, monitor, Time::FAR_FUTURE);
            assert_eq!(summarized.len(), 2, "{monitor}");
            assert_eq!(summarized, hours(tables, monitor, DAY_START), "{monitor}");
        }
        // A second initialization adds no work.
        initialize(tables).unwrap();
        assert!(!step(tables, now).unwrap());
    }
}
