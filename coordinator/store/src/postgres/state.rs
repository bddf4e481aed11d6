//! The state store's backend on PostgreSQL. The newest commit number is stored in the claim,
//! because every commit would otherwise update the same row.

use std::sync::Arc;

use super::connection::Value;
use super::connection::Value::{Bytes, Int};
use super::session::{Changes, ClaimLog, Session};
use super::{records, schema};
use crate::error::Cause;
use crate::record::state::{Write, applied_key, commit_key, number, read_number};
use crate::state_store::Tree;
use crate::tables::END;
use crate::{CommitNo, Entry, HistoryNo};

const TABLE: &str = "state";

/// The `vigilmon.state` table.
pub(crate) struct PostgresTree(pub(crate) Arc<Session>);

impl PostgresTree {
    pub(super) fn last_commit(&self) -> CommitNo {
        CommitNo(self.0.upto(ClaimLog::State).cast_unsigned())
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Cause> {
        self.0.get(TABLE, key)
    }

    /// The number of the last applied result group.
    pub(super) fn applied(&self) -> Result<HistoryNo, Cause> {
        let applied = self.get(&applied_key())?.map(|value| read_number(&value));
        Ok(HistoryNo(
            applied.transpose().map_err(Cause::new)?.unwrap_or(0),
        ))
    }

    fn select(&self, sql: &str, values: &[Value<'_>]) -> Result<Vec<Entry>, Cause> {
        self.0.wait(self.0.query(sql, values)).map(records::entries)
    }
}

impl Tree for PostgresTree {
    fn commit(&mut self, writes: Vec<Write>, last: CommitNo) -> Result<(), Cause> {
        let mut changes = Changes::new();
        changes.extend(writes);
        changes.remove(&commit_key());
        let tables = [(TABLE.to_owned(), &changes)];
        self.0
            .wait(self.0.write(ClaimLog::State, last.0.cast_signed(), &tables))
    }

    fn entries(&self) -> Result<Vec<Entry>, Cause> {
        let mut entries = self.select("SELECT k, v FROM vigilmon.state", &[])?;
        if let CommitNo(commit @ 1..) = self.last_commit() {
            entries.push((commit_key(), number(commit)));
        }
        entries.sort_unstable();
        Ok(entries)
    }

    fn scan(&self, prefix: &[u8], limit: usize) -> Result<Vec<Entry>, Cause> {
        let to = [prefix, END].concat();
        self.select(
            &schema::select_range(TABLE, false),
            &[
                Bytes(prefix),
                Bytes(&to),
                Int(limit.try_into().unwrap_or(i64::MAX)),
            ],
        )
    }

    fn size(&self) -> Result<u64, Cause> {
        self.0.size(TABLE)
    }
}
