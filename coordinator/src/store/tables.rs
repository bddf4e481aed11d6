//! Ordered tables of keys and values: all that the history asks of a storage engine.

use std::ops::ControlFlow;

use vigilmon_common::time::Time;

use super::error::Cause;

/// A table.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Table {
    /// Single values.
    Meta,
    /// Groups of results by number, until they are sealed.
    Log,
    /// Audit entries.
    Audit,
    /// Deliveries.
    Deliveries,
    /// Assignment spans.
    Spans,
    /// Incidents.
    Incidents,
    /// Which incidents a monitor had.
    IncidentsOf,
    /// Events.
    Events,
    /// The last pings of heartbeats.
    Pings,
    /// Groups of pings by number, until all heartbeats are stored as of them.
    PingLog,
    /// Kept bodies of pings.
    PingBodies,
    /// What uptime is made of.
    Marks,
    /// Hours whose results are not in their summaries yet.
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

/// One write of a batch: a key, and its value or that it goes away.
pub(super) type Put = (Table, Vec<u8>, Option<Vec<u8>>);

/// Behind every key.
pub(super) const END: &[u8] = &[u8::MAX; 64];

/// Takes a key and its value, and says whether a scan goes on.
pub(super) type Show<'a> = dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, Cause> + 'a;

/// A storage engine. All calls block.
pub(super) trait Tables: Send + Sync {
    /// Writes all or nothing; with `is_synced` it is on the disk afterwards. Of a key that comes twice
    /// the last value counts.
    fn write(&self, puts: Vec<Put>, is_synced: bool) -> Result<(), Cause>;

    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, Cause>;

    /// `scan` of a range that is not empty.
    fn visit(
        &self,
        table: Table,
        range: (&[u8], &[u8]),
        is_reverse: bool,
        show: &mut Show<'_>,
    ) -> Result<(), Cause>;

    fn last_key(&self, table: Table) -> Result<Option<Vec<u8>>, Cause>;

    /// The tables that exist, in order.
    fn all(&self) -> Vec<Table>;

    /// Drops the table of a day or a month. One that is in use may stay until the next call.
    fn drop_table(&self, table: Table) -> Result<(), Cause>;

    /// Bytes on disk.
    fn size(&self) -> Result<u64, Cause>;
}

impl dyn Tables + '_ {
    /// Shows keys and values from `from` up to, but not with, `to`, until told to stop. What is written
    /// meanwhile may be shown or not.
    pub(super) fn scan(
        &self,
        table: Table,
        (from, to): (&[u8], &[u8]),
        is_reverse: bool,
        mut show: impl FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, Cause>,
    ) -> Result<(), Cause> {
        if from >= to {
            return Ok(());
        }
        self.visit(table, (from, to), is_reverse, &mut show)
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
