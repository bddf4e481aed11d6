//! Finds the blocks of compacted results, which are in three kinds of tables:
//!
//! | Table | Key | Block |
//! |---|---|---|
//! | [`Table::Hour`] | Monitor, pass | A few minutes of one monitor |
//! | [`Table::Day`] | Hour, monitor, pass | Usually a whole hour of one monitor |
//! | [`Table::LegacyDay`] | Monitor, hour, agent, pass | A few minutes of one monitor and agent |
//!
//! A day's table is sorted by hour, so that new blocks are appended. Only late results make
//! fjall rewrite a part of it.

use std::collections::BTreeSet;
use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::id::MonitorId;
use vigilmon_common::response_times::HOUR;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Span;

use super::key::{self, MONITOR_BYTES};
use crate::error::Cause;
use crate::history::{hour_of_day, start_of_day};
use crate::tables::{KeyRange, Table, Tables};

/// The period of a table's results, or `None` if it has no blocks.
pub(super) fn period_of(table: Table) -> Option<Span> {
    let (from, hours) = match table {
        Table::Hour(hour) => (hour, 1),
        Table::Day(day) | Table::LegacyDay(day) => (start_of_day(day), 24),
        _ => return None,
    };
    let to = from + HOUR * hours;
    Some(Span { from, to })
}

/// The part of `period` that a table covers.
fn overlap(table: Table, period: Span) -> Option<Span> {
    let own = period_of(table)?;
    let (from, to) = (own.from.max(period.from), own.to.min(period.to));
    (from < to).then_some(Span { from, to })
}

/// Visits the blocks that can have results of a monitor in a period, roughly newest first. The
/// visitor can skip older hours by advancing the start of the period, which is its second argument.
///
/// Read the log before this, so that concurrent compaction causes a duplicate, not a gap. For the same
/// reason, the tables of days are listed after those of hours have been read.
pub(super) fn scan(
    tables: &dyn Tables,
    monitor: MonitorId,
    mut period: Span,
    mut visit: impl FnMut(&[u8], &mut Time) -> Result<(), Cause>,
) -> Result<(), Cause> {
    let monitor = key::monitor(monitor);
    for reads_hours in [true, false] {
        for table in tables.all().into_iter().rev() {
            let part = overlap(table, period);
            let Some(part) = part.filter(|_| matches!(table, Table::Hour(_)) == reads_hours) else {
                continue;
            };
            let ranges = ranges(table, &monitor, part);
            tables.visit_ranges(table, &ranges, &mut |key, block| {
                if hour_of(table, key)? + HOUR <= period.from {
                    return Ok(Break(()));
                }
                visit(block, &mut period.from).map(Continue)
            })?;
        }
    }
    Ok(())
}

/// The keys of a monitor's blocks in a part of the table's period.
fn ranges(table: Table, monitor: &[u8], part: Span) -> Vec<KeyRange> {
    let (first, last) = (hour_of_day(part.from), hour_of_day(part.to.moved(-1)));
    let with_prefix = |prefix: Vec<u8>| {
        let end = key::prefix_end(&prefix);
        (prefix, end)
    };
    match table {
        Table::Day(_) => (first..=last)
            .map(|hour| with_prefix([&[hour], monitor].concat()))
            .collect(),
        Table::LegacyDay(_) => vec![(
            [monitor, &[first]].concat(),
            [monitor, &[last + 1]].concat(),
        )],
        _ => vec![with_prefix(monitor.to_vec())],
    }
}

fn hour_of(table: Table, key: &[u8]) -> Result<Time, Cause> {
    let hour = |day, hour: &u8| start_of_day(day) + HOUR * u32::from(*hour);
    let hour = match table {
        Table::Hour(hour) => Some(hour),
        Table::Day(day) => key.first().map(|it| hour(day, it)),
        Table::LegacyDay(day) => key.get(MONITOR_BYTES).map(|it| hour(day, it)),
        _ => None,
    };
    hour.ok_or_else(|| Cause::new("a result block has no timestamp"))
}

/// The first `limit` monitors from the key `from` on that can have blocks in an hour, in key order.
pub(super) fn monitors(
    tables: &dyn Tables,
    hour: Span,
    from: &[u8],
    limit: usize,
) -> Result<Vec<MonitorId>, Cause> {
    let mut all = BTreeSet::new();
    let covering = tables.all().into_iter();
    for table in covering.filter(|table| overlap(*table, hour).is_some()) {
        all.extend(monitor_keys(tables, table, hour.from, from, limit)?);
    }
    let monitors = all.iter().take(limit);
    Ok(monitors.filter_map(|it| key::monitor_of(it)).collect())
}

fn monitor_keys(
    tables: &dyn Tables,
    table: Table,
    hour: Time,
    from: &[u8],
    limit: usize,
) -> Result<BTreeSet<Vec<u8>>, Cause> {
    let prefix = Vec::from_iter(matches!(table, Table::Day(_)).then(|| hour_of_day(hour)));
    let end = [&prefix, key::END].concat();
    let (mut found, mut next) = (BTreeSet::new(), Some([&prefix, from].concat()));
    while let Some(start) = next.take().filter(|_| found.len() < limit) {
        tables.scan(table, (&start, &end), false, |key, _| {
            let monitor = key.get(prefix.len()..prefix.len() + MONITOR_BYTES);
            let monitor = monitor.ok_or_else(|| Cause::new("a result block has no monitor"))?;
            found.insert(monitor.to_vec());
            // Seek past the monitor's hundreds of other blocks.
            next = matches!(table, Table::LegacyDay(_)).then(|| key::prefix_end(monitor));
            Ok(match next.is_some() || found.len() == limit {
                true => Break(()),
                false => Continue(()),
            })
        })?;
    }
    Ok(found)
}
