//! The history store's backend on PostgreSQL, with one database table per history table.
//!
//! A scan reads a page and releases its connection before calling the visitor, which may run its
//! own queries. Result groups written in this term are cached until they are compacted, because every
//! query for a monitor's results scans all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included};
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

use parking_lot::Mutex;

use super::connection::Value::{self, Bytes, Int, List};
use super::connection::{LOCK_NOT_AVAILABLE, Row, UNDEFINED_TABLE};
use super::schema;
use super::session::{Changes, ClaimLog, Session};
use crate::Entry;
use crate::error::Cause;
use crate::tables::{END, KeyRange, Put, Table, Tables, Visitor};

const PREFIX: &str = "history_";
/// The row count of a scan's first page, where most scans end. Pages grow until they reach
/// `PAGE_BYTES`.
const PAGE_FIRST: usize = 32;
const PAGE_MAX: usize = 2048;
const PAGE_BYTES: usize = 512 << 10;
/// An hour usually has one block of a monitor, and a few more after backfills.
const ROWS_PER_RANGE: usize = 4;
/// The number of entries that `load` writes in one statement.
const LOAD_ROWS: usize = 512;
/// The size limit of the result group cache. Older groups are read from the database.
const RECENT_BYTES: usize = 128 << 20;

pub(crate) struct PostgresTables {
    session: Arc<Session>,
    existing: Mutex<BTreeSet<Table>>,
    recent: Mutex<Recent>,
}

/// A cache of the log's tail, without gaps. Keys increase monotonically.
#[derive(Default)]
struct Recent {
    groups: BTreeMap<Vec<u8>, Arc<[u8]>>,
    bytes: usize,
}

impl Recent {
    fn apply(&mut self, changes: Changes) {
        for (key, group) in changes {
            self.bytes += group.as_ref().map_or(0, Vec::len);
            let former = match group {
                Some(group) => self.groups.insert(key, group.into()),
                None => self.groups.remove(&key),
            };
            self.bytes -= former.map_or(0, |group| group.len());
        }
        while self.bytes > RECENT_BYTES
            && let Some((_, oldest)) = self.groups.pop_first()
        {
            self.bytes -= oldest.len();
        }
    }
}

fn name(table: Table) -> String {
    format!("{PREFIX}{}", table.name().replace('-', "_"))
}

impl PostgresTables {
    pub(crate) fn open(session: Arc<Session>) -> Result<Self, Cause> {
        let sql = "SELECT tablename::text FROM pg_tables WHERE schemaname = 'vigilmon'";
        let rows = session.wait(session.query(sql, &[]))?;
        let table = |row: &Row| {
            Table::named(
                &row.text("tablename")
                    .strip_prefix(PREFIX)?
                    .replace('_', "-"),
            )
        };
        Ok(Self {
            existing: Mutex::new(rows.iter().filter_map(table).collect()),
            recent: Mutex::default(),
            session,
        })
    }

    fn exists(&self, table: Table) -> bool {
        self.existing.lock().contains(&table)
    }

    fn page(
        &self,
        table: Table,
        (from, to): (&[u8], &[u8]),
        is_reverse: bool,
        rows: usize,
    ) -> Result<Vec<Row>, Cause> {
        let sql = schema::select_range(&name(table), is_reverse);
        self.select(table, &sql, &[Bytes(from), Bytes(to), Int(rows as i64)])
    }

    fn select(&self, table: Table, sql: &str, values: &[Value<'_>]) -> Result<Vec<Row>, Cause> {
        if !self.exists(table) {
            return Ok(Vec::new());
        }
        self.session.wait(async {
            match self.session.query(sql, values).await {
                // The table was dropped concurrently.
                Err(error) if error.has_code(UNDEFINED_TABLE) => Ok(Vec::new()),
                other => other,
            }
        })
    }

    fn visit_stored(
        &self,
        table: Table,
        (from, to): (&[u8], &[u8]),
        is_reverse: bool,
        show: &mut Visitor<'_>,
    ) -> Result<ControlFlow<()>, Cause> {
        let (mut from, mut to) = (from.to_vec(), to.to_vec());
        let mut page_size = PAGE_FIRST;
        loop {
            let rows = self.page(table, (&from, &to), is_reverse, page_size)?;
            let mut bytes = 0;
            for row in &rows {
                let value = row.bytes("v");
                bytes += value.len();
                if show(row.bytes("k"), value)?.is_break() {
                    return Ok(Break(()));
                }
            }
            match rows.get(page_size - 1).map(|last| last.bytes("k")) {
                None => return Ok(Continue(())),
                Some(last) if is_reverse => to = last.to_vec(),
                Some(last) => from = [last, &[0]].concat(),
            }
            if bytes < PAGE_BYTES {
                page_size = PAGE_MAX.min(page_size * 4);
            }
        }
    }
}

impl Tables for PostgresTables {
    fn write(&self, puts: Vec<Put>, is_synced: bool) -> Result<(), Cause> {
        let mut changes: BTreeMap<Table, Changes> = BTreeMap::new();
        for (table, key, value) in puts {
            changes.entry(table).or_default().insert(key, value);
        }
        if changes.is_empty() {
            return Ok(());
        }
        for &table in changes.keys().filter(|table| !self.exists(**table)) {
            self.session.wait(
                self.session
                    .query(&schema::create_history(&name(table)), &[]),
            )?;
            self.existing.lock().insert(table);
        }
        let line = if is_synced {
            ClaimLog::History
        } else {
            ClaimLog::Background
        };
        let tables: Vec<_> = changes
            .iter()
            .map(|(table, changes)| (name(*table), changes))
            .collect();
        self.session.wait(self.session.write(line, 0, &tables))?;
        if let Some(groups) = changes.remove(&Table::Log) {
            self.recent.lock().apply(groups);
        }
        Ok(())
    }

    fn load(&self, table: Table, entries: Vec<Entry>) -> Result<(), Cause> {
        let puts = entries.into_iter().map(|(k, v)| (table, k, Some(v)));
        let mut puts = puts.peekable();
        while puts.peek().is_some() {
            self.write(puts.by_ref().take(LOAD_ROWS).collect(), false)?;
        }
        Ok(())
    }

    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, Cause> {
        if !self.exists(table) {
            return Ok(None);
        }
        self.session.get(&name(table), key)
    }

    fn visit(
        &self,
        table: Table,
        (from, to): (&[u8], &[u8]),
        is_reverse: bool,
        show: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        let mut recent = Vec::new();
        if table == Table::Log && !is_reverse {
            let all = self.recent.lock();
            let groups = all.groups.range::<[u8], _>((Included(from), Excluded(to)));
            recent.extend(groups.map(|(key, group)| (key.clone(), Arc::clone(group))));
        }
        let stored_to = recent.first().map_or(to, |(key, _)| key);
        if self
            .visit_stored(table, (from, stored_to), is_reverse, show)?
            .is_continue()
        {
            for (key, group) in &recent {
                if show(key, group)?.is_break() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Takes one round trip unless the ranges average [`ROWS_PER_RANGE`] entries.
    fn visit_ranges(
        &self,
        table: Table,
        ranges: &[KeyRange],
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        if ranges.len() > 1 {
            let (from, to) = ranges.iter().map(|(from, to)| (&**from, &**to)).unzip();
            let limit = ranges.len() * ROWS_PER_RANGE;
            let values = [List(from), List(to), Int(limit as i64)];
            let mut rows = self.select(table, &schema::select_ranges(&name(table)), &values)?;
            if rows.len() < limit {
                rows.sort_by(|a, b| b.bytes("k").cmp(a.bytes("k")));
                for row in &rows {
                    if visitor(row.bytes("k"), row.bytes("v"))?.is_break() {
                        break;
                    }
                }
                return Ok(());
            }
        }
        <dyn Tables>::scan_each(self, table, ranges, visitor)
    }

    fn trim(&self, table: Table, end: &[u8]) -> Result<(), Cause> {
        <dyn Tables>::delete(self, table, (&[], end))
    }

    fn last_key(&self, table: Table) -> Result<Option<Vec<u8>>, Cause> {
        let last = self.page(table, (&[], END), true, 1)?;
        Ok(last.first().map(|row| row.bytes("k").to_vec()))
    }

    fn all(&self) -> Vec<Table> {
        self.existing.lock().iter().copied().collect()
    }

    fn drop_table(&self, table: Table) -> Result<(), Cause> {
        self.session.wait(async {
            match self
                .session
                .query(&schema::drop_history(&name(table)), &[])
                .await
            {
                Ok(_) => drop(self.existing.lock().remove(&table)),
                Err(error) if error.has_code(LOCK_NOT_AVAILABLE) => {}
                Err(error) => return Err(error),
            }
            Ok(())
        })
    }

    fn size(&self) -> Result<u64, Cause> {
        self.session.size(PREFIX)
    }
}
