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
use bytes::Bytes;
use tokio::sync::Mutex;
use vigilmon_common::heartbeat::Ping;
use vigilmon_common::id::{ChannelId, MonitorId, ProjectId};
use vigilmon_common::incident::Incident;
use vigilmon_common::notify::row::OutboxEntry;
use vigilmon_common::response_times::{Points, SteppedSpan};
use vigilmon_common::simulation::RecordedResult;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Mark, Span};

pub mod backup;
mod catalog;
mod change;
pub mod copy;
mod damaged_files;
mod data_dir;
mod disk_history;
pub mod disk_space;
mod disk_state;
mod error;
mod fjall_tables;
mod history;
mod journals;
pub mod key_trial;
pub mod keys;
mod keyspace_repair;
mod loaded;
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
mod tables;
pub mod tls;
pub mod token;
pub mod undo;

pub use change::{
    AgentRecord, AgentTokenRecord, ApiTokenRecord, Change, CommitNo, IncomingKey, PingKeyRecord,
    RegionRecord, Role, State,
};
pub use data_dir::{DataDir, DataDirError};
pub use disk_history::DiskHistory;
pub use disk_state::DiskState;
pub use error::{Health, StoreError};
pub use history::RAW_RETENTION;
pub use history::{
    AssignmentSpan, AuditEntry, Chunk, DeliveryPlace, DeliveryRecord, DeliveryResult, EventRecord,
    HistoryNo, HistoryRecord, IncidentQuery, KeptMessage, PendingId, PendingRecord, RefusalRecord,
    RegionResult, ResultQuery, SEAL_AGE, SUMMARY_AGE, StoredPing,
};
pub use loaded::Loaded;
pub use open::{OpenError, Opened, open, open_allowing_missing_history, open_compact, recover};
pub use record::{Plain, Seal, SealError};

/// The format version of stored records. Increment it with every change to their protobuf messages.
/// A coordinator never becomes leader of a database with an unknown format, because it would drop
/// unknown fields.
pub const FORMAT: u32 = 43;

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

    /// Like [`Self::load`], with compact monitors and the records that [`State`] lacks. The default
    /// omits those records, so a store that wraps another must forward this method.
    async fn load_compact(&self) -> Result<Loaded, StoreError> {
        Ok(self.load().await?.into())
    }

    /// The outbox, ordered by ID.
    ///
    /// # Errors
    /// The store failed, or holds a record that this version cannot read.
    async fn rows(&self) -> Result<Vec<OutboxEntry>, StoreError> {
        Ok(self.load().await?.rows.into_values().collect())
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

    /// The encryption of monitors, for their copies in other records. A store that wraps another must
    /// forward this method.
    fn encryption(&self) -> Arc<dyn Seal> {
        Arc::new(Plain)
    }

    /// Bytes on disk.
    async fn size(&self) -> Result<u64, StoreError>;

    fn health(&self) -> &Health;

    /// Flushes the store and stops its threads. Later calls fail.
    async fn close(&self) -> Result<(), StoreError>;
}

/// Past results and events: large, append-only, and subject to retention.
#[async_trait]
pub trait HistoryStore: Send + Sync {
    /// Stores a group of results. Durable on return. Duplicates are harmless.
    async fn append(&self, results: &[RegionResult]) -> Result<HistoryNo, StoreError>;

    /// Stores a group of backfilled results. Durable on return. The group is marked so that replay
    /// does not treat its results as live.
    async fn append_back_filled(&self, results: &[RegionResult]) -> Result<HistoryNo, StoreError>;

    /// Stores records. Durable on return, and idempotent.
    async fn record(&self, records: Vec<HistoryRecord>) -> Result<(), StoreError>;

    /// The number of the newest group of results; 0 before the first.
    fn last(&self) -> HistoryNo;

    /// Up to `limit` result groups numbered above `after`, in order, for replay at startup.
    /// Excludes the groups that [`Self::seal`] has compacted.
    async fn replay(&self, after: HistoryNo, limit: usize) -> Result<Vec<Chunk>, StoreError>;

    /// A monitor's results, newest first, deduplicated by natural key.
    async fn results(&self, query: &ResultQuery) -> Result<Vec<RegionResult>, StoreError>;

    /// A monitor's results that started in a period, in any order, deduplicated by natural key.
    /// Unless overridden, none is marked as backfilled.
    async fn recorded_results(
        &self,
        monitor: MonitorId,
        period: Span,
    ) -> Result<Vec<RecordedResult>, StoreError> {
        let found = self.results(&ResultQuery::all(monitor, period)).await?;
        Ok(found.into_iter().map(|one| one.recorded(false)).collect())
    }

    /// The archived incidents that match a query, newest first.
    async fn incidents(&self, query: IncidentQuery) -> Result<Vec<Incident>, StoreError>;

    /// A project's audit entries before a position, newest first.
    /// Unless overridden, only `default` has any.
    async fn audit_in(
        &self,
        project: ProjectId,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        match project.is_default() {
            true => self.audit(before, limit).await,
            false => Ok(Vec::new()),
        }
    }

    /// [`Self::audit_in`] the `default` project.
    async fn audit(
        &self,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError>;

    /// Deliveries of a channel that come before `before`, newest first.
    async fn deliveries(
        &self,
        channel: ChannelId,
        before: DeliveryPlace,
        limit: usize,
    ) -> Result<Vec<DeliveryRecord>, StoreError>;

    /// A monitor's assignment spans that overlap `from..to`, oldest first.
    async fn spans(
        &self,
        monitor: MonitorId,
        from: Time,
        to: Time,
    ) -> Result<Vec<AssignmentSpan>, StoreError>;

    /// The events after a cursor, oldest first.
    async fn events(&self, after: PendingId, limit: usize) -> Result<Vec<EventRecord>, StoreError>;

    /// The cursor of a project's newest expired event. Unless overridden, only `default` has any.
    async fn events_dropped_in(&self, project: ProjectId) -> Result<PendingId, StoreError> {
        match project.is_default() {
            true => self.events_dropped().await,
            false => Ok(PendingId::START),
        }
    }

    /// [`Self::events_dropped_in`] the `default` project.
    async fn events_dropped(&self) -> Result<PendingId, StoreError>;

    /// Appends pings to the replay log and to their heartbeats' recent pings, and deletes the
    /// bodies in `drop_bodies`. Sequence numbers must be ascending and above [`Self::last_ping`].
    /// Durable on return.
    async fn append_pings(
        &self,
        pings: Vec<StoredPing>,
        drop_bodies: Vec<u64>,
    ) -> Result<(), StoreError>;

    /// The number of the newest ping that was stored; 0 before the first.
    fn last_ping(&self) -> u64;

    /// Up to `limit` logged pings numbered above `after`, in order, for replay at startup. May
    /// include pings of removed heartbeats.
    async fn replay_pings(&self, after: u64, limit: usize) -> Result<Vec<Ping>, StoreError>;

    /// Up to `limit` of a heartbeat's retained pings, newest first.
    async fn pings(&self, heartbeat: MonitorId, limit: usize) -> Result<Vec<Ping>, StoreError>;

    /// The retained part of a ping's body.
    async fn ping_body(&self, seq: u64) -> Result<Option<Bytes>, StoreError>;

    /// Deletes the log groups with no ping above `up_to`, except the newest group, which preserves
    /// the sequence number. Each heartbeat's recent pings remain.
    async fn forget_pings(&self, up_to: u64) -> Result<(), StoreError>;

    /// Deletes a heartbeat's recent pings and the listed bodies. Does not change the log.
    async fn remove_pings(&self, heartbeat: MonitorId, bodies: Vec<u64>) -> Result<(), StoreError>;

    /// Stores marks, the periods from which uptime is calculated. Durable on return, and
    /// idempotent.
    async fn mark(&self, marks: &[Mark]) -> Result<(), StoreError>;

    /// All marks that did not end before `since`, including the outages of archived incidents. May
    /// also return marks from the preceding hour.
    async fn marks(&self, since: Time) -> Result<Vec<Mark>, StoreError>;

    /// Drops marks that ended before a time.
    async fn drop_marks_before(&self, time: Time) -> Result<(), StoreError>;

    /// Compacts the result log into per-monitor blocks, so that reading one monitor does not scan
    /// all results. Covers the groups up to `applied` that are older than [`SEAL_AGE`], and returns
    /// the number of results. It also merges the blocks of finished hours. Call it every few minutes:
    /// a longer interval writes less, but leaves more groups for readers to scan.
    async fn seal(&self, applied: HistoryNo, now: Time) -> Result<usize, StoreError>;

    /// Summarizes a small batch of compacted hours that ended at least [`SUMMARY_AGE`] ago and
    /// whose summary is missing or stale. Returns whether more work may remain.
    async fn summarise(&self, now: Time) -> Result<bool, StoreError>;

    /// A monitor's response times for each step of a span. Steps without results are omitted.
    async fn response_times(
        &self,
        monitor: MonitorId,
        span: SteppedSpan,
    ) -> Result<Points, StoreError>;

    /// Drops the summaries of all months that ended before `time`.
    async fn drop_summaries_before(&self, time: Time) -> Result<(), StoreError>;

    /// Deletes the results of all summarized days that ended before `time`, and the events before
    /// `time`.
    async fn drop_before(&self, time: Time) -> Result<(), StoreError>;

    /// The changes that a query selects, newest first. Unless overridden, there are none.
    async fn changes(
        &self,
        _query: undo::ChangeQuery,
    ) -> Result<Vec<undo::ChangeRecord>, StoreError> {
        Ok(Vec::new())
    }

    /// Deletes the changes that `retention` does not keep, of one project or of all.
    async fn expire_changes(
        &self,
        _retention: undo::ChangeRetention,
        _only: Option<ProjectId>,
    ) -> Result<(), StoreError> {
        Ok(())
    }

    /// This store, if it is on disk or in PostgreSQL. Backups and log retention work on its tables.
    fn persistent(&self) -> Option<&DiskHistory> {
        None
    }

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
    pub history: Arc<dyn HistoryStore>,
    /// Serializes `settle`, so that an earlier call cannot overwrite a later call's records.
    settling: Arc<Mutex<()>>,
}

impl Stores {
    #[must_use]
    pub fn new(state: Arc<dyn StateStore>, history: Arc<dyn HistoryStore>) -> Self {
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

    /// [`Self::audit_in`] the `default` project.
    pub async fn audit(
        &self,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.audit_in(ProjectId::DEFAULT, before, limit).await
    }

    /// A project's audit entries before a position, newest first, including those that have not yet
    /// moved to the history.
    pub async fn audit_in(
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
        all.extend(self.history.audit_in(project, before, limit + 1).await?);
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
