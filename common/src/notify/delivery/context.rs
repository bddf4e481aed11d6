//! Collects changes and reports while the outbox state machine processes one input.

use std::collections::BTreeMap;

use vigilmon_model::time::Time;

use super::{Change, Report};
use crate::notify::row::Row;

/// The context of one call to [`super::Delivery::on`].
pub(super) struct Context<'a> {
    pub(super) now: Time,
    pub(super) ids: &'a mut dyn FnMut() -> u64,
    pub(super) changes: BTreeMap<u64, Change>,
    pub(super) reports: Vec<Report>,
}

impl Context<'_> {
    pub(super) fn save(&mut self, row: Row) {
        self.changes.insert(row.id, Change::Save(row));
    }

    pub(super) fn settle(&mut self, row: Row) {
        self.changes.insert(row.id, Change::Settle(row));
    }

    /// Removes a retained entry that is no longer needed.
    pub(super) fn forget(&mut self, row: Row) {
        let saved_now = self.changes.contains_key(&row.id);
        let change = if saved_now {
            Change::Settle(row.clone())
        } else {
            Change::Forget(row.id)
        };
        self.changes.insert(row.id, change);
    }
}
