//! The history store, on tables in fjall, PostgreSQL or memory.
//!
//! # Results
//!
//! An append writes a group of results to the log as one value, keyed by sequence number. Later,
//! [`compaction`] turns the log into small [`blocks`] by monitor and hour. When an hour is over,
//! [`merge`] combines them into one block per monitor. A read scans the groups that the
//! [`log_index`] selects, then the monitor's blocks, and deduplicates results that were resent or
//! moved concurrently. Late results form an additional block in their hour. Hourly [`summaries`]
//! outlive the results.
//!
//! # Pings
//!
//! Pings stay in a log until a checkpoint of all heartbeats covers them. Each heartbeat also has a
//! ring buffer of recent pings. See [`pings`].
//!
//! # Concurrency
//!
//! One owner thread appends results and pings, with one `fsync` per group commit. Compaction and reads
//! run concurrently with it. This is safe because batches are atomic and delete only data that is
//! also stored elsewhere.

mod blocks;
mod changes;
mod compaction;
mod erasure;
mod events;
mod export;
mod incidents;
mod key;
mod log_index;
mod marks;
mod merge;
mod pings;
mod read;
mod retention;
mod summaries;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use vigilmon_common::heartbeat::Ping;
use vigilmon_common::id::{ChannelId, Epoch, MonitorId, ProjectId};
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::response_times::{Points, SteppedSpan};
use vigilmon_common::simulation::RecordedResult;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Span, UptimeMark};
use vigilmon_runtime::fault;

use self::log_index::{LogIndex, MonitorHash};
use super::error::Cause;
use super::fjall_tables::FjallTables;
use super::owner::{Engine, Failure, Owner, Reply, catch_panic};
use super::record::{self, results};
use super::tables::{Put, Table, Tables};
use super::undo::{ChangeQuery, ChangeRecord, ChangeRetention};
use super::{
    AssignmentSpan, AuditEntry, Chunk, CommitNo, DeliveryCursor, DeliveryRecord, EventRecord,
    Health, HistoryNo, HistoryRecord, IncidentQuery, PendingId, RegionResult, ResultQuery,
    StoreError, StoredPing,
};

/// The metadata key for the number of the last compacted group.
const LAST_COMPACTED: &[u8] = b"sealed";
/// The metadata key for the state store's newest commit at the time of the last append.
const WITNESS: &[u8] = b"witness";
/// How long closing waits for the write buffers to be flushed.
const CLOSE_FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// Past results and events: large, append-only, and subject to retention.
pub struct HistoryStore {
    owner: Owner<Writer>,
    /// Taken when the store is closed.
    tables: Mutex<Option<Arc<dyn Tables>>>,
    /// Serializes compaction, summarizing and the deletion of results.
    compacting: Arc<Mutex<()>>,
    index: LogIndex,
    last: Arc<AtomicU64>,
    last_ping: Arc<AtomicU64>,
    syncs: Arc<AtomicU64>,
}

enum Request {
    /// An encoded group of results, and their monitors. The writer moves the bytes out.
    Append(Vec<u8>, Vec<MonitorHash>, Reply<HistoryNo>),
    Record(Vec<Put>, Reply<()>),
    /// The writes for a group of pings, and its range of sequence numbers.
    Pings(Vec<Put>, Option<pings::Span>, Reply<()>),
    ForgetPings(u64, Reply<()>),
}

struct Writer {
    tables: Arc<dyn Tables>,
    index: LogIndex,
    last: Arc<AtomicU64>,
    groups: pings::Groups,
    last_ping: Arc<AtomicU64>,
    syncs: Arc<AtomicU64>,
    witness: Option<Witness>,
}

/// Records the state store's position in the history store, so that startup can detect lost
/// commits.
pub(super) struct Witness {
    pub(super) epoch: Epoch,
    /// The state store's newest commit.
    pub(super) committed: Arc<AtomicU64>,
    /// The last commit number written to the history store.
    pub(super) written: u64,
}

impl Witness {
    /// The write that records the newest commit, unless it is already recorded.
    fn next_put(&mut self) -> Option<Put> {
        let committed = self.committed.load(Ordering::Acquire);
        (committed > self.written).then(|| {
            self.written = committed;
            let mut value = self.epoch.as_bytes().to_vec();
            value.extend(committed.to_be_bytes());
            (Table::Meta, WITNESS.to_vec(), Some(value))
        })
    }
}

impl HistoryStore {
    pub(super) fn create(dir: &Path) -> Result<(), Cause> {
        FjallTables::open(dir)?.write(Vec::new(), true)
    }

    /// Opens the store on `tables`. A witness is required if the state store can lose commits
    /// independently of the history store.
    pub(super) fn with_tables(
        tables: Arc<dyn Tables>,
        witness: Option<Witness>,
        failure: Failure,
    ) -> Result<Self, Cause> {
        let writer = catch_panic(|| Writer::open(Arc::clone(&tables), witness))?;
        Self::with_writer(writer, |writer| {
            Ok(Owner::start("history-store", writer, failure)?)
        })
    }

    /// Opens the store without a thread. See [`Owner::inline`].
    pub(super) fn inline(tables: Arc<dyn Tables>) -> Result<Self, Cause> {
        let writer = Writer::open(tables, None)?;
        Self::with_writer(writer, |writer| Ok(Owner::inline("history", writer)))
    }

    fn with_writer(
        writer: Writer,
        start: impl FnOnce(Writer) -> Result<Owner<Writer>, Cause>,
    ) -> Result<Self, Cause> {
        Ok(Self {
            tables: Mutex::new(Some(Arc::clone(&writer.tables))),
            compacting: Arc::default(),
            index: writer.index.clone(),
            last: Arc::clone(&writer.last),
            last_ping: Arc::clone(&writer.last_ping),
            syncs: Arc::clone(&writer.syncs),
            owner: start(writer)?,
        })
    }

    /// The newest state commit recorded for `epoch`, or 0.
    pub(super) fn witnessed(&self, epoch: Epoch) -> Result<CommitNo, Cause> {
        let tables = self.tables().map_err(Cause::new)?;
        let value = catch_panic(|| tables.get(Table::Meta, WITNESS))?.unwrap_or_default();
        let commit = value.strip_prefix(epoch.as_bytes());
        let commit = commit.and_then(|no| Some(u64::from_be_bytes(no.try_into().ok()?)));
        Ok(CommitNo(commit.unwrap_or(0)))
    }

    /// Ensures that new groups are numbered above `applied`. A database failover may have lost
    /// groups that the state records as applied.
    pub(super) fn number_above(&self, applied: HistoryNo) {
        self.last.fetch_max(applied.0, Ordering::AcqRel);
    }

    /// Continues the ping log after `seq`, if it has lost the pings up to that number.
    pub(super) async fn skip_pings(&self, seq: u64) -> Result<(), StoreError> {
        if seq <= self.last_ping() {
            return Ok(());
        }
        let (numbers, empty) = ((seq, seq), record::pings::Group::with_capacity(0).done());
        let puts = vec![(Table::PingLog, key::ping_group(numbers), Some(empty))];
        self.owner
            .request(|reply| Request::Pings(puts, Some(numbers), reply))
            .await
    }

    /// Starts flushing the write buffers. Afterward, a damaged journal can only lose later writes.
    pub async fn flush_buffers(&self) -> Result<(), StoreError> {
        self.run(|tables| tables.flush_buffers(Duration::ZERO))
            .await
    }

    /// Starts flushing the large buffers of pings, which a small installation would keep for a day.
    pub async fn flush_pings(&self) -> Result<(), StoreError> {
        self.run(|tables| tables.flush_pings()).await
    }

    /// Starts deleting the journals that idle tables retain.
    pub async fn release_journals(&self) -> Result<(), StoreError> {
        self.run(|tables| tables.release_journals()).await
    }

    /// The number of synced writes, for tests.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.syncs.load(Ordering::Acquire)
    }

    fn tables(&self) -> Result<Arc<dyn Tables>, StoreError> {
        self.health().check()?;
        let tables = self.tables.lock();
        tables
            .clone()
            .ok_or(StoreError::Closed { store: "history" })
    }

    async fn append_chunk(
        &self,
        results: &[RegionResult],
        encode: impl FnOnce(&[RegionResult]) -> Vec<u8> + Send,
    ) -> Result<HistoryNo, StoreError> {
        if results.is_empty() {
            self.health().check()?;
            return Ok(self.last());
        }
        let chunk = encode(results);
        let monitors = results.iter().map(|it| MonitorHash::of(it.result.monitor));
        let monitors = monitors.collect();
        self.owner
            .request(|reply| Request::Append(chunk, monitors, reply))
            .await
    }

    /// Runs housekeeping, or a part of a write. An error fails the store.
    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Tables) -> Result<T, Cause> + Send + 'static,
    ) -> Result<T, StoreError> {
        let done = self.unblock(self.tables()?, work).await;
        done.map_err(|cause| self.owner.failure().record(cause))
    }

    /// Runs a read. With the embedded store, an error fails only this call.
    async fn query<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Tables) -> Result<T, Cause> + Send + 'static,
    ) -> Result<T, StoreError> {
        let done = self.unblock(self.tables()?, work).await;
        done.map_err(|cause| self.owner.failure().of_query(cause))
    }

    /// Runs `work` on the blocking thread pool, unless the store is inline.
    async fn unblock<T: Send + 'static>(
        &self,
        tables: Arc<dyn Tables>,
        work: impl FnOnce(&dyn Tables) -> Result<T, Cause> + Send + 'static,
    ) -> Result<T, Cause> {
        if self.owner.is_inline() {
            return work(&*tables);
        }
        let done = tokio::task::spawn_blocking(move || catch_panic(|| work(&*tables))).await;
        done.unwrap_or_else(|error| Err(Cause::new(error)))
    }

    /// Stores a group of results. Durable on return. Duplicates are harmless.
    pub async fn append(&self, results: &[RegionResult]) -> Result<HistoryNo, StoreError> {
        self.append_chunk(results, |results| results::encode(results.iter()))
            .await
    }

    /// Stores a group of backfilled results. Durable on return. The group is marked so that replay
    /// does not treat its results as live.
    pub async fn append_backfilled(
        &self,
        results: &[RegionResult],
    ) -> Result<HistoryNo, StoreError> {
        self.append_chunk(results, |results| {
            results::encode_back_filled(results.iter())
        })
        .await
    }

    /// Stores records. Durable on return, and idempotent.
    pub async fn record(&self, records: Vec<HistoryRecord>) -> Result<(), StoreError> {
        let puts = records.iter().flat_map(puts_of).collect();
        self.owner
            .request(|reply| Request::Record(puts, reply))
            .await
    }

    /// The number of the newest group of results; 0 before the first.
    #[must_use]
    pub fn last(&self) -> HistoryNo {
        HistoryNo(self.last.load(Ordering::Acquire))
    }

    /// Up to `limit` result groups numbered above `after`, in order, for replay at startup.
    /// Excludes the groups that [`Self::compact_results`] has compacted.
    pub async fn replay(&self, after: HistoryNo, limit: usize) -> Result<Vec<Chunk>, StoreError> {
        self.run(move |tables| read::replay(tables, after, limit))
            .await
    }

    /// A monitor's results, newest first, deduplicated by natural key.
    pub async fn results(&self, query: &ResultQuery) -> Result<Vec<RegionResult>, StoreError> {
        let (index, query) = (self.index.clone(), query.clone());
        self.query(move |tables| read::results(tables, &index, &query))
            .await
    }

    /// A monitor's results that started in a period, in any order, deduplicated by natural key.
    pub async fn recorded_results(
        &self,
        monitor: MonitorId,
        period: Span,
    ) -> Result<Vec<RecordedResult>, StoreError> {
        let (index, query) = (self.index.clone(), ResultQuery::all(monitor, period));
        self.query(move |tables| read::recorded_results(tables, &index, &query))
            .await
    }

    /// The archived incidents that match a query, newest first.
    pub async fn incidents(&self, query: IncidentQuery) -> Result<Vec<Incident>, StoreError> {
        self.query(move |tables| read::incidents(tables, &query))
            .await
    }

    /// A project's audit entries before a position, newest first.
    pub async fn audit(
        &self,
        project: ProjectId,
        before: (Time, PendingId),
        limit: usize,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.query(move |tables| read::audit(tables, project, before, limit))
            .await
    }

    /// Deliveries of a channel that come before `before`, newest first.
    pub async fn deliveries(
        &self,
        channel: ChannelId,
        before: DeliveryCursor,
        limit: usize,
    ) -> Result<Vec<DeliveryRecord>, StoreError> {
        self.query(move |tables| read::deliveries(tables, channel, before, limit))
            .await
    }

    /// A monitor's assignment spans that overlap `from..to`, oldest first.
    pub async fn spans(
        &self,
        monitor: MonitorId,
        from: Time,
        to: Time,
    ) -> Result<Vec<AssignmentSpan>, StoreError> {
        self.query(move |tables| read::spans(tables, monitor, from, to))
            .await
    }

    /// The events after a cursor, oldest first.
    pub async fn events(
        &self,
        after: PendingId,
        limit: usize,
    ) -> Result<Vec<EventRecord>, StoreError> {
        self.query(move |tables| events::after(tables, after, limit))
            .await
    }

    /// The cursor of a project's newest expired event.
    pub async fn events_dropped(&self, project: ProjectId) -> Result<PendingId, StoreError> {
        self.query(move |tables| events::dropped(tables, project))
            .await
    }

    /// Appends pings to the replay log and to their heartbeats' recent pings, and deletes the
    /// bodies in `drop_bodies`. Sequence numbers must be ascending and above [`Self::last_ping`].
    /// Durable on return.
    pub async fn append_pings(
        &self,
        pings: Vec<StoredPing>,
        drop_bodies: Vec<u64>,
    ) -> Result<(), StoreError> {
        let (puts, group) = pings::append_puts(&pings, drop_bodies);
        self.owner
            .request(|reply| Request::Pings(puts, group, reply))
            .await
    }

    /// The number of the newest ping that was stored; 0 before the first.
    #[must_use]
    pub fn last_ping(&self) -> u64 {
        self.last_ping.load(Ordering::Acquire)
    }

    /// Up to `limit` logged pings numbered above `after`, in order, for replay at startup. May
    /// include pings of removed heartbeats.
    pub async fn replay_pings(&self, after: u64, limit: usize) -> Result<Vec<Ping>, StoreError> {
        self.run(move |tables| pings::replay(tables, after, limit))
            .await
    }

    /// Up to `limit` of a heartbeat's retained pings, newest first.
    pub async fn pings(&self, heartbeat: MonitorId, limit: usize) -> Result<Vec<Ping>, StoreError> {
        self.query(move |tables| pings::recent(tables, heartbeat, limit))
            .await
    }

    /// The retained part of a ping's body.
    pub async fn ping_body(&self, seq: u64) -> Result<Option<Bytes>, StoreError> {
        self.query(move |tables| pings::body(tables, seq)).await
    }

    /// Deletes the log groups with no ping above `up_to`, except the newest group, which preserves
    /// the sequence number. Each heartbeat's recent pings remain.
    pub async fn forget_pings(&self, up_to: u64) -> Result<(), StoreError> {
        self.owner
            .request(|reply| Request::ForgetPings(up_to, reply))
            .await
    }

    /// Deletes a heartbeat's recent pings and the listed bodies. Does not change the log.
    pub async fn remove_pings(
        &self,
        heartbeat: MonitorId,
        bodies: Vec<u64>,
    ) -> Result<(), StoreError> {
        let puts = self.run(move |tables| pings::removal_puts(tables, heartbeat, bodies));
        let puts = puts.await?;
        self.owner
            .request(|reply| Request::Record(puts, reply))
            .await
    }

    /// Stores marks, the periods from which uptime is calculated. Durable on return, and
    /// idempotent.
    pub async fn mark(&self, marks: &[UptimeMark]) -> Result<(), StoreError> {
        let puts = marks.iter().flat_map(marks::puts).collect();
        self.owner
            .request(|reply| Request::Record(puts, reply))
            .await
    }

    /// All marks that did not end before `since`, including the outages of archived incidents. May
    /// also return marks from the preceding hour.
    pub async fn marks(&self, since: Time) -> Result<Vec<UptimeMark>, StoreError> {
        self.query(move |tables| marks::since(tables, since)).await
    }

    /// Drops marks that ended before a time.
    pub async fn drop_marks_before(&self, time: Time) -> Result<(), StoreError> {
        self.run(move |tables| marks::drop_before(tables, time))
            .await
    }

    /// Compacts the result log into per-monitor blocks, so that reading one monitor does not scan
    /// all results. Covers the groups up to `applied` that are older than [`crate::COMPACTION_AGE`], and
    /// returns the number of results. It also merges the blocks of finished hours. Call it every few
    /// minutes: a longer interval writes less, but leaves more groups for readers to scan.
    pub async fn compact_results(
        &self,
        applied: HistoryNo,
        now: Time,
    ) -> Result<usize, StoreError> {
        let (compacting, index) = (Arc::clone(&self.compacting), self.index.clone());
        self.run(move |tables| {
            let _guard = compacting.lock();
            let count = compaction::compact(tables, applied, now)?;
            index.remove_through(compaction::last_compacted(tables)?);
            merge::finished_hours(tables, now)?;
            Ok(count)
        })
        .await
    }

    /// Summarizes a small batch of compacted hours that ended at least [`crate::SUMMARY_AGE`] ago
    /// and whose summary is missing or stale. Returns whether more work may remain.
    pub async fn summarize(&self, now: Time) -> Result<bool, StoreError> {
        let compacting = Arc::clone(&self.compacting);
        self.run(move |tables| {
            let _guard = compacting.lock();
            summaries::step(tables, now)
        })
        .await
    }

    /// A monitor's response times for each step of a span. Steps without results are omitted.
    pub async fn response_times(
        &self,
        monitor: MonitorId,
        span: SteppedSpan,
    ) -> Result<Points, StoreError> {
        let index = self.index.clone();
        self.query(move |tables| summaries::response_times(tables, &index, monitor, span))
            .await
    }

    /// Drops the summaries of all months that ended before `time`.
    pub async fn drop_summaries_before(&self, time: Time) -> Result<(), StoreError> {
        self.run(move |tables| summaries::drop_summaries(tables, time))
            .await
    }

    /// Deletes the results of all summarized days that ended before `time`, and the events before
    /// `time`.
    pub async fn drop_before(&self, time: Time) -> Result<(), StoreError> {
        let compacting = Arc::clone(&self.compacting);
        self.run(move |tables| {
            let _guard = compacting.lock();
            summaries::drop_results(tables, time)?;
            events::drop_before(tables, time)
        })
        .await
    }

    /// The changes that a query selects, newest first.
    pub async fn changes(&self, query: ChangeQuery) -> Result<Vec<ChangeRecord>, StoreError> {
        self.query(move |tables| changes::read(tables, &query))
            .await
    }

    /// Deletes the changes that `retention` does not keep, of one project or of all.
    pub async fn expire_changes(
        &self,
        retention: ChangeRetention,
        only: Option<ProjectId>,
    ) -> Result<(), StoreError> {
        self.run(move |tables| changes::expire(tables, &retention, only))
            .await
    }

    /// Bytes on disk.
    pub async fn size(&self) -> Result<u64, StoreError> {
        self.run(|tables| tables.size()).await
    }

    #[must_use]
    pub fn health(&self) -> &Health {
        self.owner.failure().health()
    }

    /// Flushes the store and stops its threads. Later calls fail.
    pub async fn close(&self) -> Result<(), StoreError> {
        let closed = self.owner.close().await;
        let tables = self.tables.lock().take();
        if !self.owner.is_inline() {
            // Dropping the last handle flushes and waits for background work.
            let _ = tokio::task::spawn_blocking(move || drop(tables)).await;
        }
        closed
    }
}

/// The number of the newest group, in the log or compacted.
fn newest(tables: &dyn Tables) -> Result<HistoryNo, Cause> {
    let logged = tables.last_key(Table::Log)?;
    let logged = logged
        .and_then(|key| key::chunk_no(&key))
        .unwrap_or_default();
    Ok(logged.max(compaction::last_compacted(tables)?))
}

fn puts_of(history_record: &HistoryRecord) -> Vec<Put> {
    match history_record {
        HistoryRecord::Audit(e) => {
            vec![(
                Table::Audit,
                key::audit(e.project, e.at, e.place),
                Some(record::encode(e)),
            )]
        }
        HistoryRecord::Delivery(d) => {
            let key = key::delivery(d.channel, d.cursor());
            vec![(Table::Deliveries, key, Some(record::encode(d)))]
        }
        HistoryRecord::Span(s) => {
            let key = key::span(s.monitor, s.from, s.agent);
            vec![(Table::Spans, key, Some(record::encode(s)))]
        }
        HistoryRecord::Event(e) => {
            vec![(Table::Events, key::event(e.cursor), Some(record::encode(e)))]
        }
        HistoryRecord::Change(c) => {
            vec![(
                Table::Changes,
                changes::key(c.project, c.id),
                Some(record::encode(&**c)),
            )]
        }
        HistoryRecord::Incident(i) => {
            let key = key::incident(i.project(), i.decided_at, i.id);
            let mut puts = vec![(Table::Incidents, key, Some(record::encode(&**i)))];
            if let Subject::Monitor(details) = &i.subject {
                let index_key = key::incident_of(details.id, i.decided_at, i.id);
                puts.push((
                    Table::IncidentsOf,
                    index_key,
                    Some(key::project(i.project())),
                ));
            }
            puts.extend(marks::incident_puts(i));
            puts
        }
    }
}

impl Writer {
    /// Upgrades the tables of older formats, and reads where the logs end.
    fn open(tables: Arc<dyn Tables>, witness: Option<Witness>) -> Result<Self, Cause> {
        marks::backfill(&*tables)?;
        let newest = newest(&*tables)?;
        summaries::initialize(&*tables)?;
        let groups = pings::Groups::load(&*tables)?;
        let index = LogIndex::default();
        index.remove_through(compaction::last_compacted(&*tables)?);
        Ok(Self {
            tables,
            index,
            last: Arc::new(AtomicU64::new(newest.0)),
            last_ping: Arc::new(AtomicU64::new(groups.last())),
            groups,
            syncs: Arc::default(),
            witness,
        })
    }
}

impl Engine for Writer {
    type Request = Request;

    fn serve(&mut self, group: &mut [Request]) -> Result<(), Cause> {
        let mut puts = Vec::with_capacity(group.len() + 1);
        let mut last = self.last.load(Ordering::Acquire);
        for request in group.iter_mut() {
            match request {
                Request::Append(chunk, _, _) => {
                    last += 1;
                    let chunk = std::mem::take(chunk);
                    puts.push((Table::Log, key::chunk(HistoryNo(last)), Some(chunk)));
                }
                Request::Record(request_puts, _) => puts.append(request_puts),
                Request::Pings(request_puts, group, _) => {
                    puts.append(request_puts);
                    group.iter().for_each(|group| self.groups.push(*group));
                }
                Request::ForgetPings(up_to, _) => puts.append(&mut self.groups.forget(*up_to)),
            }
        }
        puts.extend(self.witness.as_mut().and_then(Witness::next_put));
        fault::point("history-before-commit");
        self.tables.write(puts, true)?;
        self.syncs.fetch_add(1, Ordering::AcqRel);
        fault::point("history-after-commit");
        self.last_ping.store(self.groups.last(), Ordering::Release);
        let mut no = self.last.swap(last, Ordering::AcqRel);
        for request in group {
            match request {
                Request::Append(_, monitors, reply) => {
                    no += 1;
                    self.index.add(HistoryNo(no), monitors);
                    reply.send(Ok(HistoryNo(no)));
                }
                Request::Record(_, reply)
                | Request::Pings(_, _, reply)
                | Request::ForgetPings(_, reply) => reply.send(Ok(())),
            }
        }
        Ok(())
    }

    fn fail_request(request: &mut Request, error: StoreError) {
        match request {
            Request::Append(_, _, reply) => reply.send(Err(error)),
            Request::Record(_, reply)
            | Request::Pings(_, _, reply)
            | Request::ForgetPings(_, reply) => reply.send(Err(error)),
        }
    }

    fn close(&mut self) -> Result<(), Cause> {
        self.tables.write(Vec::new(), true)?;
        if let Err(error) = self.tables.flush_buffers(CLOSE_FLUSH_TIMEOUT) {
            // Every write is in the journal.
            tracing::warn!(%error, "cannot flush the history's write buffers");
        }
        Ok(())
    }
}
