//! The storage interfaces and their guarantees.
//!
//! # Two stores
//!
//! [`StateStore`] holds the current state, such as monitors, tokens, open incidents and the outbox.
//! It is small, loaded in full at startup, and changed by atomic commits. [`HistoryStore`] holds
//! results, audit entries and deliveries. It is large and append-only, and expires by day. Nothing
//! that grows with the number of results belongs in the state store.
//!
//! # Durability
//!
//! A write returns only after an `fsync`. After a crash, a store reopens with a prefix of its
//! commits that includes every acknowledged one. The first storage error is permanent: later calls
//! return it, and [`Health`] reports it. A storage error never determines a monitor's verdict.
//!
//! # Pending records
//!
//! Audit entries, deliveries and assignment spans are committed atomically with the change that
//! they describe, as [`Change::Record`]. [`Stores::settle`] then moves them to the history store,
//! where writes are idempotent.
//!
//! This module makes no decisions and reads no clock. The engine determines the order of commits.

use std::sync::Arc;

use async_trait::async_trait;
use tokio::sync::Mutex;
use vigilmon_common::id::ProjectId;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::time::Time;

pub mod backup;
mod catalog;
mod change;
pub mod copy;
mod damaged_files;
mod data_dir;
pub mod disk_space;
mod erasure;
mod error;
mod fjall_tables;
mod history;
mod history_store;
mod journals;
pub mod key_trial;
pub mod keys;
mod keyspace_repair;
mod manifest;
pub mod memory;
pub mod open;
mod owner;
pub mod postgres;
pub mod provision;
mod record;
mod redo;
pub mod secret;
mod sled_state;
mod state_store;
mod tables;
pub mod tls;
pub mod token;
pub mod undo;

pub use change::{
    AgentRecord, AgentTokenRecord, ApiTokenRecord, Change, CommitNo, IncomingKey, PingKeyRecord,
    RegionRecord, Role, State, keepalive_key,
};
pub use data_dir::{DataDir, DataDirError};
pub use erasure::Erasure;
pub use error::{Health, StoreError};
pub use history::RAW_RETENTION;
pub use history::{
    AssignmentSpan, AuditEntry, COMPACTION_AGE, Chunk, DeliveryCursor, DeliveryRecord,
    DeliveryResult, EventRecord, HistoryNo, HistoryRecord, IncidentQuery, PendingId, PendingRecord,
    RegionResult, RejectedRecipientRecord, ResultQuery, SUMMARY_AGE, StoredMessage, StoredPing,
};
pub use history_store::HistoryStore;
pub use open::{OpenError, Opened, open, open_allowing_missing_history, recover};
pub use record::{Plain, Seal, SealError};
pub use state_store::TreeStateStore;

/// The format version of stored records. Increment it with every change to their protobuf messages.
/// A coordinator never becomes leader of a database with an unknown format, because it would drop
/// unknown fields.
pub const FORMAT: u32 = 47;

/// A raw key and value.
pub type Entry = (Vec<u8>, Vec<u8>);

/// The coordinator's current state: small, changed atomically, and loaded in full at startup.
#[async_trait]
pub trait StateStore: Send + Sync {
    /// Loads the entire state.
    ///
    /// # Errors
    /// The store failed, or holds a record that this version cannot read.
    async fn load(&self) -> Result<State, StoreError>;

    /// The outbox, ordered by ID.
    ///
    /// # Errors
    /// The store failed, or holds a record that this version cannot read.
    async fn outbox(&self) -> Result<Vec<OutboxEntry>, StoreError> {
        Ok(self.load().await?.outbox.into_values().collect())
    }

    /// A consistent snapshot of all raw entries, except pending history records.
    async fn export(&self) -> Result<Vec<Entry>, StoreError>;

    /// Applies the changes atomically and in order. Durable on return.
    ///
    /// # Errors
    /// The store failed. Whether the changes were applied is unknown until a restart.
    async fn commit(&self, changes: Vec<Change>) -> Result<CommitNo, StoreError>;

    /// Like [`Self::commit`], for changes that are too large to hold in memory unless encoded.
    async fn commit_iter(
        &self,
        changes: &mut (dyn Iterator<Item = Change> + Send),
    ) -> Result<CommitNo, StoreError> {
        self.commit(changes.collect()).await
    }

    /// Records that wait for their move to the history, oldest first. There are at most `limit`, except
    /// that the records of a large commit come in packs of 64, which are returned whole.
    ///
    /// # Errors
    /// The store failed, or holds a record that this version cannot read.
    async fn pending(&self, limit: usize) -> Result<Vec<PendingRecord>, StoreError>;

    /// The encryption of monitors, for their copies in other records.
    fn encryption(&self) -> Arc<dyn Seal>;

    /// Bytes on disk.
    async fn size(&self) -> Result<u64, StoreError>;

    fn health(&self) -> &Health;

    /// Flushes the store and stops its threads. Later calls fail.
    async fn close(&self) -> Result<(), StoreError>;
}

/// The batch size of [`Stores::settle`], in records.
const SETTLE_MAX: usize = 1024;

#[derive(Clone)]
pub struct Stores {
    pub state: Arc<dyn StateStore>,
    pub history: Arc<HistoryStore>,
    /// Serializes `settle`, so that an earlier call cannot overwrite a later call's records.
    settling: Arc<Mutex<()>>,
}

impl Stores {
    #[must_use]
    pub fn new(state: Arc<dyn StateStore>, history: Arc<HistoryStore>) -> Self {
        Self {
            state,
            history,
            settling: Arc::default(),
        }
    }

    /// Moves pending records from the state store to the history store, and returns their number.
    /// All records that were committed before the call are moved. Later ones may remain, because it
    /// ends after the first partial batch.
    ///
    /// # Errors
    /// A store failed. The remaining records stay pending for the next call.
    pub async fn settle(&self) -> Result<usize, StoreError> {
        let _guard = self.settling.lock().await;
        let mut moved = 0;
        loop {
            let pending = self.state.pending(SETTLE_MAX).await?;
            if pending.is_empty() {
                return Ok(moved);
            }
            let is_last = pending.len() < SETTLE_MAX;
            moved += pending.len();
            let (ids, records): (Vec<_>, Vec<_>) = pending
                .into_iter()
                .map(|p| (p.id, p.record.with_position(p.id)))
                .unzip();
            self.history.record(records).await?;
            let settled = ids.into_iter().map(Change::Settled).collect();
            self.state.commit(settled).await?;
            if is_last {
                return Ok(moved);
            }
        }
    }

    /// A project's audit entries before a position, newest first, including those that have not yet
    /// moved to the history.
    pub async fn audit(
        &self,
        project: ProjectId,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        // Read pending records first, so that a concurrent move causes a duplicate, not a gap.
        let pending = self.state.pending(usize::MAX).await?;
        let entry = |p: PendingRecord| match p.record.with_position(p.id) {
            HistoryRecord::Audit(entry) if entry.project == project => Some(entry),
            _ => None,
        };
        let unsettled = pending.into_iter().filter_map(entry);
        let mut all: Vec<_> = unsettled.collect();
        // Fetch one extra: the key of an entry without a commit sorts slightly before its position.
        all.extend(self.history.audit(project, before, limit + 1).await?);
        all.retain(|e| (e.at, e.place) < before);
        all.sort_by_key(|e| std::cmp::Reverse((e.at, e.place)));
        all.dedup_by_key(|e| (e.at, e.place));
        all.truncate(limit);
        Ok(all)
    }

    /// The events after a cursor, oldest first and without gaps, including those that have not yet
    /// moved to the history.
    pub async fn events(
        &self,
        after: PendingId,
        limit: usize,
    ) -> Result<Vec<EventRecord>, StoreError> {
        // Read pending records first, so that a concurrent move causes a duplicate, not a gap.
        let pending = self.state.pending(usize::MAX).await?;
        let mut all = self.history.events(after, limit).await?;
        let event = |p: PendingRecord| match p.record.with_position(p.id) {
            HistoryRecord::Event(event) => Some(event),
            _ => None,
        };
        let unsettled = pending.into_iter().filter_map(event);
        all.extend(unsettled.filter(|event| event.cursor > after));
        all.sort_by_key(|event| event.cursor);
        all.dedup_by_key(|event| event.cursor);
        all.truncate(limit);
        Ok(all)
    }

    /// The first error of either store, if there was one.
    #[must_use]
    pub fn failure(&self) -> Option<StoreError> {
        self.state
            .health()
            .failure()
            .or_else(|| self.history.health().failure())
    }

    /// Closes both, the state last.
    pub async fn close(&self) -> Result<(), StoreError> {
        let history = self.history.close().await;
        self.state.close().await.and(history)
    }
}

#[cfg(test)]
mod tests;
