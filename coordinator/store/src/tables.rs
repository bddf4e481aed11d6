//! The interface between the history store and its storage engine: ordered key-value tables.

use std::ops::ControlFlow;
use std::time::Duration;

use vigilmon_common::time::Time;

use super::Entry;
use super::error::Cause;
use super::history::{day_of, hour_of_day, start_of_day};

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Table {
    /// Individual metadata values.
    Meta,
    /// Groups of results by number, until they are compacted.
    Log,
    Audit,
    Deliveries,
    /// Assignment spans.
    Spans,
    Incidents,
    /// An index of incidents by monitor.
    IncidentsOf,
    Events,
    /// Each heartbeat's recent pings.
    Pings,
    /// Ping groups by sequence number, until a checkpoint of all heartbeats covers them.
    PingLog,
    PingBodies,
    /// The periods from which uptime is calculated.
    Marks,
    /// Markers for hours whose summaries are missing or stale.
    Unsummarised,
    /// Changes to the configuration, by project and ID.
    Changes,
    /// Like `Day`, but sorted by monitor. Only formats up to 21 write it.
    LegacyDay(i64),
    /// Blocks of results that started on this day since the Unix epoch, sorted by hour.
    Day(i64),
    /// Blocks of results of the hour that starts at this time, until they are merged.
    Hour(Time),
    /// Summaries of the hours of this month, counted from year 0.
    Month(i32),
}

impl Table {
    pub(super) const FIXED: [(Self, &'static str); 14] = [
        (Self::Meta, "meta"),
        (Self::Log, "log"),
        (Self::Audit, "audit"),
        (Self::Deliveries, "deliveries"),
        (Self::Spans, "spans"),
        (Self::Incidents, "incidents"),
        (Self::IncidentsOf, "incidents-of"),
        (Self::Events, "events"),
        (Self::Pings, "pings"),
        (Self::PingLog, "ping-log"),
        (Self::PingBodies, "ping-bodies"),
        (Self::Marks, "marks"),
        (Self::Unsummarised, "unsummarised"),
        (Self::Changes, "changes"),
    ];

    pub(super) fn name(self) -> String {
        match self {
            Self::LegacyDay(day) => format!("{LEGACY_DAY_PREFIX}{}", date(day)),
            Self::Day(day) => format!("{DAY_PREFIX}{}", date(day)),
            Self::Hour(hour) => {
                format!(
                    "{HOUR_PREFIX}{}-{:02}",
                    date(day_of(hour)),
                    hour_of_day(hour)
                )
            }
            Self::Month(month) => {
                let (year, month) = (month.div_euclid(12), month.rem_euclid(12) + 1);
                format!("{MONTH_PREFIX}{year:04}-{month:02}")
            }
            fixed => {
                let known = Self::FIXED.iter().find(|(table, _)| *table == fixed);
                known
                    .map(|(_, name)| (*name).to_owned())
                    .unwrap_or_default()
            }
        }
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        let time =
            |date: &str, hour: &str| Time::parse_rfc3339(&format!("{date}T{hour}:00:00Z")).ok();
        if let Some(date) = name.strip_prefix(LEGACY_DAY_PREFIX) {
            return Some(Self::LegacyDay(day_of(time(date, "00")?)));
        }
        if let Some(date) = name.strip_prefix(DAY_PREFIX) {
            return Some(Self::Day(day_of(time(date, "00")?)));
        }
        if let Some(rest) = name.strip_prefix(HOUR_PREFIX) {
            let (date, hour) = rest.rsplit_once('-')?;
            return Some(Self::Hour(time(date, hour)?));
        }
        if let Some(date) = name.strip_prefix(MONTH_PREFIX) {
            let (year, month) = date.rsplit_once('-')?;
            let month = month.parse::<i32>().ok()? - 1;
            return Some(Self::Month(year.parse::<i32>().ok()? * 12 + month));
        }
        let known = Self::FIXED.iter().find(|(_, known)| *known == name);
        known.map(|(table, _)| *table)
    }
}

fn date(day: i64) -> String {
    let midnight = start_of_day(day).to_rfc3339();
    midnight.split('T').next().unwrap_or_default().to_owned()
}

const LEGACY_DAY_PREFIX: &str = "results-";
const DAY_PREFIX: &str = "day-";
const HOUR_PREFIX: &str = "hour-";
const MONTH_PREFIX: &str = "summaries-";

/// One write of a batch. A value of `None` deletes the key.
pub(super) type Put = (Table, Vec<u8>, Option<Vec<u8>>);

/// Sorts after every key.
pub(super) const END: &[u8] = &[u8::MAX; 64];

/// The keys from the first up to but excluding the second.
pub(super) type KeyRange = (Vec<u8>, Vec<u8>);

/// Receives each key and value of a scan, and returns whether to continue.
pub(super) type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, Cause> + 'a;

/// A storage engine. All calls block.
pub(super) trait Tables: Send + Sync {
    /// Writes a batch atomically, and durably if `is_synced`. For duplicate keys, the last value
    /// wins.
    fn write(&self, puts: Vec<Put>, is_synced: bool) -> Result<(), Cause>;

    /// Writes many entries, which must be sorted and distinct. This is not atomic, but they are
    /// durable no later than any subsequent write. It is the only way to write an hour or a day.
    fn load(&self, table: Table, entries: Vec<Entry>) -> Result<(), Cause>;

    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, Cause>;

    /// Implements `scan` for a non-empty range.
    fn visit(
        &self,
        table: Table,
        range: (&[u8], &[u8]),
        is_reverse: bool,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause>;

    /// Visits the entries of ascending, disjoint ranges in reverse order, until the visitor breaks.
    fn visit_ranges(
        &self,
        table: Table,
        ranges: &[KeyRange],
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause>;

    /// Discards the entries before `end` in a table whose keys only increase. Scans may still return
    /// them, so the caller must durably record where the table starts.
    fn trim(&self, table: Table, end: &[u8]) -> Result<(), Cause>;

    fn last_key(&self, table: Table) -> Result<Option<Vec<u8>>, Cause>;

    /// The tables that exist, in order.
    fn all(&self) -> Vec<Table>;

    /// Drops the table of an hour, day or month. A table in use may remain until the next call.
    fn drop_table(&self, table: Table) -> Result<(), Cause>;

    /// Starts writing all buffered entries to their tables, so that a journal is not their only copy.
    /// Waits at most `timeout`. An unfinished flush is no error.
    fn flush_buffers(&self, _timeout: Duration) -> Result<(), Cause> {
        Ok(())
    }

    /// Starts writing the large buffers of the ping tables, which frees their memory.
    fn flush_pings(&self) -> Result<(), Cause> {
        Ok(())
    }

    /// Lets the engine delete its old journals if they have accumulated.
    fn release_journals(&self) -> Result<(), Cause> {
        Ok(())
    }

    /// Bytes on disk.
    fn size(&self) -> Result<u64, Cause>;
}

impl dyn Tables + '_ {
    /// Visits the entries in `from..to` until the visitor breaks. Concurrent writes may or may not
    /// be visible.
    pub(super) fn scan(
        &self,
        table: Table,
        (from, to): (&[u8], &[u8]),
        is_reverse: bool,
        mut visitor: impl FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, Cause>,
    ) -> Result<(), Cause> {
        if from >= to {
            return Ok(());
        }
        self.visit(table, (from, to), is_reverse, &mut visitor)
    }

    /// Deletes the entries in `from..to`.
    pub(super) fn delete(&self, table: Table, range: (&[u8], &[u8])) -> Result<(), Cause> {
        let mut puts = Vec::new();
        self.scan(table, range, false, |key, _| {
            puts.push((table, key.to_vec(), None));
            Ok(ControlFlow::Continue(()))
        })?;
        self.write(puts, false)
    }

    /// Implements `visit_ranges` with one scan for each range.
    pub(super) fn scan_each(
        &self,
        table: Table,
        ranges: &[KeyRange],
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        let mut flow = ControlFlow::Continue(());
        for (from, to) in ranges.iter().rev() {
            self.scan(table, (from, to), true, |key, value| {
                flow = visitor(key, value)?;
                Ok(flow)
            })?;
            if flow.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// The months that have a table, oldest first.
    pub(super) fn months(&self) -> Vec<i32> {
        let month = |table: &Table| match table {
            Table::Month(month) => Some(*month),
            _ => None,
        };
        self.all().iter().filter_map(month).collect()
    }
}
