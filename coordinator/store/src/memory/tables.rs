//! The history store's backend in memory.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::Entry;
use crate::error::Cause;
use crate::tables::{KeyRange, Put, Table, Tables, Visitor};

/// A scan shares the entries instead of holding the lock, because its visitor can use the tables.
/// They are copied only if they are written during a scan.
type Entries = Arc<BTreeMap<Vec<u8>, Vec<u8>>>;

#[derive(Default)]
pub(super) struct MemoryTables(Mutex<BTreeMap<Table, Entries>>);

impl MemoryTables {
    fn snapshot(&self, table: Table) -> Option<Entries> {
        self.0.lock().get(&table).cloned()
    }
}

impl Tables for MemoryTables {
    fn write(&self, puts: Vec<Put>, _is_synced: bool) -> Result<(), Cause> {
        let mut tables = self.0.lock();
        for (table, key, value) in puts {
            let entries = Arc::make_mut(tables.entry(table).or_default());
            match value {
                Some(value) => entries.insert(key, value),
                None => entries.remove(&key),
            };
        }
        Ok(())
    }

    fn load(&self, table: Table, entries: Vec<Entry>) -> Result<(), Cause> {
        let puts = entries.into_iter().map(|(k, v)| (table, k, Some(v)));
        self.write(puts.collect(), false)
    }

    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, Cause> {
        Ok(self
            .0
            .lock()
            .get(&table)
            .and_then(|it| it.get(key).cloned()))
    }

    fn visit(
        &self,
        table: Table,
        (from, to): (&[u8], &[u8]),
        is_reverse: bool,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        let Some(entries) = self.snapshot(table) else {
            return Ok(());
        };
        let mut range = entries.range::<[u8], _>((Included(from), Excluded(to)));
        let mut next = || match is_reverse {
            true => range.next_back(),
            false => range.next(),
        };
        while let Some((key, value)) = next() {
            if visitor(key, value)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    fn visit_ranges(
        &self,
        table: Table,
        ranges: &[KeyRange],
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        <dyn Tables>::scan_each(self, table, ranges, visitor)
    }

    fn trim(&self, table: Table, end: &[u8]) -> Result<(), Cause> {
        if let Some(entries) = self.0.lock().get_mut(&table) {
            let entries = Arc::make_mut(entries);
            *entries = entries.split_off(end);
        }
        Ok(())
    }

    fn last_key(&self, table: Table) -> Result<Option<Vec<u8>>, Cause> {
        let entries = self.snapshot(table);
        Ok(entries.and_then(|it| it.keys().next_back().cloned()))
    }

    fn all(&self) -> Vec<Table> {
        self.0.lock().keys().copied().collect()
    }

    fn drop_table(&self, table: Table) -> Result<(), Cause> {
        self.0.lock().remove(&table);
        Ok(())
    }

    fn size(&self) -> Result<u64, Cause> {
        Ok(0)
    }
}
