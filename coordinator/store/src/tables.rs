//! The interface between the history store and its storage engine: ordered key-value tables.

use std::ops::ControlFlow;

use vigilmon_common::time::Time;

use super::error::Cause;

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
    /// Blocks of results that started on this day since the Unix epoch.
    Day(i64),
    /// Summaries of the hours of this month, counted from year 0.
    Month(i32),
}

impl Table {
    pub(super) const FIXED: [(Self, &'static str); 13] = [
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
    ];

    pub(super) fn name(self) -> String {
        match self {
            Self::Day(day) => {
                let date = Time::from_secs(day.saturating_mul(86_400)).to_rfc3339();
                format!("{DAY_PREFIX}{}", date.split('T').next().unwrap_or_default())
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
        if let Some(date) = name.strip_prefix(DAY_PREFIX) {
            let midnight = Time::parse_rfc3339(&format!("{date}T00:00:00Z")).ok()?;
            return Some(Self::Day(super::history::day_of(midnight)));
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

const DAY_PREFIX: &str = "results-";
const MONTH_PREFIX: &str = "summaries-";

/// One write of a batch. A value of `None` deletes the key.
pub(super) type Put = (Table, Vec<u8>, Option<Vec<u8>>);

/// Sorts after every key.
pub(super) const END: &[u8] = &[u8::MAX; 64];

/// Receives each key and value of a scan, and returns whether to continue.
pub(super) type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, Cause> + 'a;

/// A storage engine. All calls block.
pub(super) trait Tables: Send + Sync {
    /// Writes a batch atomically, and durably if `is_synced`. For duplicate keys, the last value
    /// wins.
    fn write(&self, puts: Vec<Put>, is_synced: bool) -> Result<(), Cause>;

    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, Cause>;

    /// Implements `scan` for a non-empty range.
    fn visit(
        &self,
        table: Table,
        range: (&[u8], &[u8]),
        is_reverse: bool,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause>;

    /// Discards the entries before `end` in a table whose keys only increase. Scans may still return
    /// them, so the caller must durably record where the table starts.
    fn trim(&self, table: Table, end: &[u8]) -> Result<(), Cause>;

    fn last_key(&self, table: Table) -> Result<Option<Vec<u8>>, Cause>;

    /// The tables that exist, in order.
    fn all(&self) -> Vec<Table>;

    /// Drops a day or month table. A table in use may remain until the next call.
    fn drop_table(&self, table: Table) -> Result<(), Cause>;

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

    /// The days that have a table, oldest first.
    pub(super) fn days(&self) -> Vec<i64> {
        let day = |table: &Table| match table {
            Table::Day(day) => Some(*day),
            _ => None,
        };
        self.all().iter().filter_map(day).collect()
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
