//! Stores: what lasts. Small state that changes seldom, and history that only grows.
//!
//! # Two stores
//! [`StateStore`] keeps what the coordinator *is* (monitors, tokens, open incidents, unsent
//! messages): small, read whole at start, changed by atomic commits. [`HistoryStore`] keeps what
//! *happened* (results, audit, deliveries): large, append-only, dropped by the day. Nothing that
//! grows with the number of results goes into the state.
//!
//! # The promise
//! What a call acknowledged is on the disk: each returns after a real `fsync`. After a crash a
//! store reopens as a prefix of its commits that includes every acknowledged one. The first
//! storage error sticks: later calls fail with it and [`Health`] says so; a storage error is
//! never a verdict.
//!
//! # How records reach the history
//! Audit entries, deliveries and assignment spans are written with the change that they are
//! about, as [`Change::Record`]: one commit, so neither exists without the other. [`Stores::settle`]
//! then moves them over; the history takes the same record twice without harm.
//!
//! # What this module does not do
//! It decides nothing and reads no clock. Which commit comes when is the engine's order.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::Mutex;
use vigilmon_common::heartbeat::Ping;
use vigilmon_common::id::{ChannelId, MonitorId, ProjectId};
use vigilmon_common::incident::Incident;
use vigilmon_common::notify::row::Row;
use vigilmon_common::response_times::{Points, SteppedSpan};
use vigilmon_common::simulation::RecordedResult;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Mark, Span};

pub mod backup;
mod change;
pub mod copy;
mod data_dir;
mod disk_history;
mod disk_state;
mod error;
mod fjall_tables;
mod history;
mod keyspace_repair;
pub mod memory;
mod open;
mod owner;
pub mod postgres;
mod record;
mod sled_state;
mod tables;

pub use change::{
    AgentRecord, AgentTokenRecord, ApiTokenRecord, Change, CommitNo, PingKeyRecord, RegionRecord,
    Role, RowId, State,
};
pub use data_dir::{DataDir, DataDirError};
pub use disk_history::DiskHistory;
pub use disk_state::DiskState;
pub use error::{Health, StoreError};
pub use history::{
    AssignmentSpan, AuditEntry, Chunk, DeliveryPlace, DeliveryRecord, DeliveryResult, EventRecord,
    HistoryNo, HistoryRecord, KeptMessage, PendingId, PendingRecord, RefusalRecord, RegionResult,
    ResultQuery, SEAL_AGE, SUMMARY_AGE, StoredPing,
};
pub(crate) use open::recover;
pub use open::{OpenError, Opened, open, open_allowing_missing_history};
pub use record::{Plain, Seal, SealError};

/// The name of [`DiskState`] in the first release.
pub type SledState = DiskState;

/// The format of stored records. It grows with each change of their messages: a coordinator that does
/// not know the format of a database never leads, since it would drop the fields that it does not know.
pub const FORMAT: u32 = 14;

/// A key of the state and its value, as engines keep them.
pub type Entry = (Vec<u8>, Vec<u8>);

/// What the coordinator is: small, atomic, read whole at start.
#[async_trait]
pub trait StateStore: Send + Sync {
    /// Everything that is stored.
    ///
    /// # Errors
    /// The store failed, or holds a record that this version cannot read.
    async fn load(&self) -> Result<State, StoreError>;

    /// The outbox, ordered by ID.
    ///
    /// # Errors
    /// The store failed, or holds a record that this version cannot read.
    async fn rows(&self) -> Result<Vec<Row>, StoreError> {
        Ok(self.load().await?.rows.into_values().collect())
    }

    /// Everything that is stored as of one commit, as keys and values, save records on their way
    /// to the history.
    ///
    /// # Errors
    /// The store failed.
    async fn export(&self) -> Result<Vec<Entry>, StoreError>;

    /// Makes all changes or none, in order; durable when it returns.
    ///
    /// # Errors
    /// The store failed, now or before. Whether the changes were made is unknown until a restart.
    async fn commit(&self, changes: Vec<Change>) -> Result<CommitNo, StoreError>;

    /// Records that wait for their move to the history, oldest first. There are at most `limit`, except
    /// that the records of a large commit come in packs of 64, which are returned whole.
    ///
    /// # Errors
    /// The store failed, or holds a record that this version cannot read.
    async fn pending(&self, limit: usize) -> Result<Vec<PendingRecord>, StoreError>;

    /// Bytes on disk.
    ///
    /// # Errors
    /// The store failed.
    async fn size(&self) -> Result<u64, StoreError>;

    /// Whether it has failed.
    fn health(&self) -> &Health;

    /// Writes out everything and ends the store's threads; later calls fail.
    ///
    /// # Errors
    /// The store failed.
    async fn close(&self) -> Result<(), StoreError>;
}

/// What happened: large, append-only, with retention.
#[async_trait]
pub trait HistoryStore: Send + Sync {
    /// Stores a group of results; durable when it returns. Storing one twice is harmless.
    ///
    /// # Errors
    /// The store failed, now or before.
    async fn append(&self, results: &[RegionResult]) -> Result<HistoryNo, StoreError>;

    /// Stores a group of results that came by a Backfill; durable when it returns. The group is
    /// marked so that no start takes its results for live ones.
    ///
    /// # Errors
    /// The store failed, now or before.
    async fn append_back_filled(&self, results: &[RegionResult]) -> Result<HistoryNo, StoreError>;

    /// Stores records; durable when it returns. Storing one twice is harmless.
    ///
    /// # Errors
    /// The store failed, now or before.
    async fn record(&self, records: Vec<HistoryRecord>) -> Result<(), StoreError>;

    /// The number of the newest group of results; 0 before the first.
    fn last(&self) -> HistoryNo;

    /// Groups of results above `after` in their order, at most `limit` of them: what must be
    /// applied again at start. Those that [`Self::seal`] took are no longer here.
    ///
    /// # Errors
    /// The store failed.
    async fn replay(&self, after: HistoryNo, limit: usize) -> Result<Vec<Chunk>, StoreError>;

    /// A monitor's results, newest first, each natural key once.
    ///
    /// # Errors
    /// The store failed.
    async fn results(&self, query: &ResultQuery) -> Result<Vec<RegionResult>, StoreError>;

    /// A monitor's results that started in a period, in any order, each natural key once. Unless
    /// overridden, none is marked as backfilled.
    ///
    /// # Errors
    /// The store failed.
    async fn recorded_results(
        &self,
        monitor: MonitorId,
        period: Span,
    ) -> Result<Vec<RecordedResult>, StoreError> {
        let found = self.results(&ResultQuery::all(monitor, period)).await?;
        Ok(found.into_iter().map(|one| one.recorded(false)).collect())
    }

    /// A project's incidents that left the state, of one monitor or of all, decided before `before`,
    /// newest first. Unless overridden, only `default` has any.
    ///
    /// # Errors
    /// The store failed.
    async fn incidents_in(
        &self,
        project: ProjectId,
        monitor: Option<MonitorId>,
        before: Time,
        limit: usize,
    ) -> Result<Vec<Incident>, StoreError> {
        match project.is_default() {
            true => self.incidents(monitor, before, limit).await,
            false => Ok(Vec::new()),
        }
    }

    /// [`Self::incidents_in`] the `default` project.
    ///
    /// # Errors
    /// The store failed.
    async fn incidents(
        &self,
        monitor: Option<MonitorId>,
        before: Time,
        limit: usize,
    ) -> Result<Vec<Incident>, StoreError>;

    /// A project's audit entries before a position, newest first.
    /// Unless overridden, only `default` has any.
    ///
    /// # Errors
    /// The store failed.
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
    ///
    /// # Errors
    /// The store failed.
    async fn audit(
        &self,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError>;

    /// Deliveries of a channel that come before `before`, newest first.
    ///
    /// # Errors
    /// The store failed.
    async fn deliveries(
        &self,
        channel: ChannelId,
        before: DeliveryPlace,
        limit: usize,
    ) -> Result<Vec<DeliveryRecord>, StoreError>;

    /// A monitor's assignment spans that touch `from..to`, oldest first.
    ///
    /// # Errors
    /// The store failed.
    async fn spans(
        &self,
        monitor: MonitorId,
        from: Time,
        to: Time,
    ) -> Result<Vec<AssignmentSpan>, StoreError>;

    /// Events behind a cursor, oldest first.
    ///
    /// # Errors
    /// The store failed.
    async fn events(&self, after: PendingId, limit: usize) -> Result<Vec<EventRecord>, StoreError>;

    /// The cursor of a project's newest expired event. Unless overridden, only `default` has any.
    ///
    /// # Errors
    /// The store failed.
    async fn events_dropped_in(&self, project: ProjectId) -> Result<PendingId, StoreError> {
        match project.is_default() {
            true => self.events_dropped().await,
            false => Ok(PendingId::START),
        }
    }

    /// [`Self::events_dropped_in`] the `default` project.
    ///
    /// # Errors
    /// The store failed.
    async fn events_dropped(&self) -> Result<PendingId, StoreError>;

    /// Stores a group of pings, in the order of their numbers, which all are above
    /// [`Self::last_ping`]; drops the bodies of the pings named. Durable when it returns: in the
    /// log, to be applied again at a start, and among the last pings of their heartbeats.
    ///
    /// # Errors
    /// The store failed, now or before.
    async fn append_pings(
        &self,
        pings: Vec<StoredPing>,
        drop_bodies: Vec<u64>,
    ) -> Result<(), StoreError>;

    /// The number of the newest ping that was stored; 0 before the first.
    fn last_ping(&self) -> u64;

    /// Pings of the log above `after` in their order, at most `limit` of them: what must be
    /// applied again at start. Those of heartbeats that were removed may be among them.
    ///
    /// # Errors
    /// The store failed.
    async fn replay_pings(&self, after: u64, limit: usize) -> Result<Vec<Ping>, StoreError>;

    /// A heartbeat's last pings, newest first: at most `limit`, and no more than are kept.
    ///
    /// # Errors
    /// The store failed.
    async fn pings(&self, heartbeat: MonitorId, limit: usize) -> Result<Vec<Ping>, StoreError>;

    /// What is kept of the body of the ping with this number.
    ///
    /// # Errors
    /// The store failed.
    async fn ping_body(&self, seq: u64) -> Result<Option<Bytes>, StoreError>;

    /// Drops groups of the log that hold nothing above `up_to`, save the newest one, which keeps
    /// the numbers growing. A heartbeat's last pings stay.
    ///
    /// # Errors
    /// The store failed.
    async fn forget_pings(&self, up_to: u64) -> Result<(), StoreError>;

    /// Drops a heartbeat's last pings, and the bodies of the pings named. The log is left as it is.
    ///
    /// # Errors
    /// The store failed.
    async fn remove_pings(&self, heartbeat: MonitorId, bodies: Vec<u64>) -> Result<(), StoreError>;

    /// Stores what uptime is made of; durable when it returns. Storing it twice is harmless.
    ///
    /// # Errors
    /// The store failed, now or before.
    async fn mark(&self, marks: &[Mark]) -> Result<(), StoreError>;

    /// What uptime since a time is made of: all marks that did not end before it, and perhaps some
    /// of the hour before; with the outages of incidents that left the state.
    ///
    /// # Errors
    /// The store failed.
    async fn marks(&self, since: Time) -> Result<Vec<Mark>, StoreError>;

    /// Drops marks that ended before a time.
    ///
    /// # Errors
    /// The store failed.
    async fn drop_marks_before(&self, time: Time) -> Result<(), StoreError>;

    /// Sorts groups of results by monitor, so that reading one does not scan all. Takes those up
    /// to `applied` that are older than [`SEAL_AGE`]; returns how many results
    /// it took. To be called every few minutes: the rarer, the more results a block has, and the more
    /// groups a reader looks through.
    ///
    /// # Errors
    /// The store failed.
    async fn seal(&self, applied: HistoryNo, now: Time) -> Result<usize, StoreError>;

    /// Takes a small step in summarising sealed hours that ended [`SUMMARY_AGE`] ago or earlier and
    /// have no summary, or got results since it was made. Whether there may be more to do.
    ///
    /// # Errors
    /// The store failed.
    async fn summarise(&self, now: Time) -> Result<bool, StoreError>;

    /// A monitor's response times in the points of a span; one without results is absent.
    ///
    /// # Errors
    /// The store failed.
    async fn response_times(
        &self,
        monitor: MonitorId,
        span: SteppedSpan,
    ) -> Result<Points, StoreError>;

    /// Drops the summaries of all months that ended before `time`.
    ///
    /// # Errors
    /// The store failed.
    async fn drop_summaries_before(&self, time: Time) -> Result<(), StoreError>;

    /// Drops the results of all days that ended before `time` and are summarised, and the events of
    /// before it.
    ///
    /// # Errors
    /// The store failed.
    async fn drop_before(&self, time: Time) -> Result<(), StoreError>;

    /// This store, if it is on disk or in PostgreSQL. Backups and log retention work on its tables.
    #[doc(hidden)]
    fn persistent(&self) -> Option<&DiskHistory> {
        None
    }

    /// Bytes on disk.
    ///
    /// # Errors
    /// The store failed.
    async fn size(&self) -> Result<u64, StoreError>;

    /// Whether it has failed.
    fn health(&self) -> &Health;

    /// Writes out everything and ends the store's threads; later calls fail.
    ///
    /// # Errors
    /// The store failed.
    async fn close(&self) -> Result<(), StoreError>;
}

/// Most records that one step of [`Stores::settle`] moves.
const SETTLE_MAX: usize = 1024;

/// Both stores of a coordinator.
#[derive(Clone)]
pub struct Stores {
    /// What it is.
    pub state: Arc<dyn StateStore>,
    /// What happened.
    pub history: Arc<dyn HistoryStore>,
    /// One move at a time: an earlier one must not put back what a later one has changed.
    settling: Arc<Mutex<()>>,
}

impl Stores {
    /// Both.
    #[must_use]
    pub fn new(state: Arc<dyn StateStore>, history: Arc<dyn HistoryStore>) -> Self {
        Self {
            state,
            history,
            settling: Arc::default(),
        }
    }

    /// Moves records that were committed with changes over to the history; returns how many.
    ///
    /// # Errors
    /// A store failed. What was not moved stays and is moved by the next call.
    pub async fn settle(&self) -> Result<usize, StoreError> {
        let _one = self.settling.lock().await;
        let mut moved = 0;
        loop {
            let pending = self.state.pending(SETTLE_MAX).await?;
            if pending.is_empty() {
                return Ok(moved);
            }
            moved += pending.len();
            let (ids, records): (Vec<_>, Vec<_>) = pending
                .into_iter()
                .map(|p| (p.id, p.record.placed(p.id)))
                .unzip();
            self.history.record(records).await?;
            let settled = ids.into_iter().map(Change::Settled).collect();
            self.state.commit(settled).await?;
        }
    }

    /// [`Self::audit_in`] the `default` project.
    ///
    /// # Errors
    /// A store failed.
    pub async fn audit(
        &self,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.audit_in(ProjectId::DEFAULT, before, limit).await
    }

    /// A project's audit entries before a position, newest first, including those that have not yet
    /// moved to the history.
    ///
    /// # Errors
    /// A store failed.
    pub async fn audit_in(
        &self,
        project: ProjectId,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        // First those on their way: what moves meanwhile is met twice rather than never.
        let pending = self.state.pending(usize::MAX).await?;
        let entry = |p: PendingRecord| match p.record.placed(p.id) {
            HistoryRecord::Audit(entry) if entry.project == project => Some(entry),
            _ => None,
        };
        let young = pending.into_iter().filter_map(entry);
        let mut all: Vec<_> = young.collect();
        // One more: of an entry without a commit the key is a little smaller than its place says.
        all.extend(self.history.audit_in(project, before, limit + 1).await?);
        all.retain(|e| (e.at, e.place) < before);
        all.sort_by_key(|e| std::cmp::Reverse((e.at, e.place)));
        all.dedup_by_key(|e| (e.at, e.place));
        all.truncate(limit);
        Ok(all)
    }

    /// Events behind a cursor, oldest first: those of the history, and those that are on their way
    /// there. None is missing between two of them.
    ///
    /// # Errors
    /// A store failed.
    pub async fn events(
        &self,
        after: PendingId,
        limit: usize,
    ) -> Result<Vec<EventRecord>, StoreError> {
        // First those on their way: what moves meanwhile is met twice rather than never.
        let pending = self.state.pending(usize::MAX).await?;
        let mut all = self.history.events(after, limit).await?;
        let event = |p: PendingRecord| match p.record.placed(p.id) {
            HistoryRecord::Event(event) => Some(event),
            _ => None,
        };
        let young = pending.into_iter().filter_map(event);
        all.extend(young.filter(|event| event.cursor > after));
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
    ///
    /// # Errors
    /// A store failed.
    pub async fn close(&self) -> Result<(), StoreError> {
        let history = self.history.close().await;
        self.state.close().await.and(history)
    }
}

#[cfg(test)]
mod tests;
