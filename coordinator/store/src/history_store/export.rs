//! Reads the part of the history that belongs in a backup: everything that is kept long term.

use std::ops::ControlFlow::{Break, Continue};

use super::HistoryStore;
use crate::tables::{END, Table};
use crate::{Entry, StoreError};

/// A page ends with the entry that reaches this size.
const PAGE_BYTES: usize = 1 << 20;

impl HistoryStore {
    /// The tables to back up, in the order in which to read them while they change.
    pub(crate) fn backup_tables(&self) -> Result<Vec<Table>, StoreError> {
        // The marks must be closest in time to the state, and an index must precede its targets.
        let mut tables = vec![
            Table::Marks,
            Table::Audit,
            Table::IncidentsOf,
            Table::Incidents,
            Table::Deliveries,
            Table::Changes,
        ];
        tables.extend(self.tables()?.months().into_iter().map(Table::Month));
        Ok(tables)
    }

    /// The next entries of a table, starting at the key `from`. Empty at the end of the table.
    pub(crate) async fn page(&self, table: Table, from: Vec<u8>) -> Result<Vec<Entry>, StoreError> {
        self.query(move |tables| {
            let (mut entries, mut bytes) = (Vec::new(), 0);
            tables.scan(table, (&from, END), false, |key, value| {
                entries.push((key.to_vec(), value.to_vec()));
                bytes += key.len() + value.len();
                Ok(match bytes < PAGE_BYTES {
                    true => Continue(()),
                    false => Break(()),
                })
            })?;
            Ok(entries)
        })
        .await
    }
}
