//! Loads and commits outbox entries. No other part of the notifier accesses the stores.

use std::sync::Arc;

use vigilmon_common::notify::delivery::Change;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_store as store;
use vigilmon_store::{DeliveryRecord, HistoryRecord, StateStore, StoreError};

pub(super) struct Outbox(pub(super) Arc<dyn StateStore>);

impl Outbox {
    pub(super) async fn load(&self) -> Result<Vec<OutboxEntry>, StoreError> {
        self.0.outbox().await
    }

    /// Commits the changes and their delivery records atomically and durably.
    pub(super) async fn commit(
        &self,
        changes: Vec<Change>,
        records: Vec<DeliveryRecord>,
    ) -> Result<(), StoreError> {
        let change = |change| match change {
            Change::Save(entry) => store::Change::PutOutboxEntry(Box::new(entry)),
            Change::Settle(entry) => store::Change::RemoveOutboxEntry(entry.id),
            Change::Forget(id) => store::Change::RemoveOutboxEntry(id),
        };
        let record = |r| store::Change::Record(HistoryRecord::Delivery(r));
        let changes = changes.into_iter().map(change);
        let all = changes.chain(records.into_iter().map(record)).collect();
        self.0.commit(all).await.map(drop)
    }
}
