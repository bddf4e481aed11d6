//! Collects changes and reports while the outbox state machine processes one input.

use std::collections::BTreeMap;

use vigilmon_model::time::Time;

use super::{Change, Report};
use crate::notify::outbox::OutboxEntry;

/// The context of one call to [`super::Delivery::on`].
pub(super) struct Context<'a> {
    pub(super) now: Time,
    pub(super) ids: &'a mut dyn FnMut() -> u64,
    pub(super) changes: BTreeMap<u64, Change>,
    pub(super) reports: Vec<Report>,
}

impl Context<'_> {
    pub(super) fn save(&mut self, entry: OutboxEntry) {
        self.changes.insert(entry.id, Change::Save(entry));
    }

    pub(super) fn settle(&mut self, entry: OutboxEntry) {
        self.changes.insert(entry.id, Change::Settle(entry));
    }

    /// Removes a retained entry that is no longer needed.
    pub(super) fn forget(&mut self, entry: OutboxEntry) {
        let saved_now = self.changes.contains_key(&entry.id);
        let change = if saved_now {
            Change::Settle(entry.clone())
        } else {
            Change::Forget(entry.id)
        };
        self.changes.insert(entry.id, change);
    }
}
