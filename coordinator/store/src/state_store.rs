//! The state store. One owner numbers the commits and writes them to a storage engine in groups.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_runtime::fault;

use super::error::Cause;
use super::owner::{Engine, Failure, Owner, Reply};
use super::record::state::{
    Write, Writes, is_pending, outbox_prefix, pending, pending_prefix, read_in_parallel,
    read_record,
};
use super::record::{RECORDS_PER_PACK, Seal};
use super::{Change, CommitNo, Entry, Health, PendingRecord, Plain, State, StateStore, StoreError};

/// An ordered key-value map, implemented by each storage engine. All calls block.
pub(super) trait Tree: Send {
    /// Writes a group of commits atomically. Durable on return.
    fn commit(&mut self, writes: Vec<Write>, last: CommitNo) -> Result<(), Cause>;

    /// All entries, in key order.
    fn entries(&self) -> Result<Vec<Entry>, Cause>;

    /// The first `limit` entries whose keys start with `prefix`, in order.
    fn scan(&self, prefix: &[u8], limit: usize) -> Result<Vec<Entry>, Cause>;

    /// Bytes on disk.
    fn size(&self) -> Result<u64, Cause>;

    /// The number of file syncs by this process.
    fn syncs(&self) -> Arc<AtomicU64> {
        Arc::default()
    }

    fn close(&mut self) -> Result<(), Cause> {
        Ok(())
    }
}

/// The state store on sled, on PostgreSQL or in memory.
pub struct TreeStateStore {
    owner: Owner<Writer>,
    seal: Arc<dyn Seal>,
    syncs: Arc<AtomicU64>,
    committed: Arc<AtomicU64>,
}

pub(super) enum Request {
    Load(Reply<Vec<Entry>>),
    Rows(Reply<Vec<Entry>>),
    /// The writer moves the writes out.
    Commit(Option<Writes>, Reply<CommitNo>),
    Pending(usize, Reply<Vec<PendingRecord>>),
    Size(Reply<u64>),
}

pub(super) struct Writer {
    tree: Box<dyn Tree>,
    pub(super) commit: CommitNo,
    /// The newest commit, for other threads.
    committed: Arc<AtomicU64>,
}

impl TreeStateStore {
    /// Opens the store on a tree whose newest commit is `commit`.
    pub(super) fn with_tree(
        tree: Box<dyn Tree>,
        commit: CommitNo,
        seal: Arc<dyn Seal>,
        failure: Failure,
    ) -> Result<Self, Cause> {
        let writer = Writer::new(tree, commit);
        Ok(Self {
            seal,
            syncs: writer.tree.syncs(),
            committed: Arc::clone(&writer.committed),
            owner: Owner::start("state-store", writer, failure)?,
        })
    }

    /// Opens the store on a tree without commits. See [`Owner::inline`].
    pub(super) fn inline(tree: Box<dyn Tree>) -> Self {
        let writer = Writer::new(tree, CommitNo(0));
        Self {
            seal: Arc::new(Plain),
            syncs: writer.tree.syncs(),
            committed: Arc::clone(&writer.committed),
            owner: Owner::inline("state", writer),
        }
    }

    /// All entries, including pending history records.
    pub(super) async fn records(&self) -> Result<Vec<Entry>, StoreError> {
        self.owner.request(Request::Load).await
    }

    /// A shared counter with the number of the newest acknowledged commit.
    pub(super) fn committed(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.committed)
    }

    /// How often the log file was synced, for tests.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.syncs.load(Ordering::Acquire)
    }
}

#[async_trait]
impl StateStore for TreeStateStore {
    fn encryption(&self) -> Arc<dyn Seal> {
        Arc::clone(&self.seal)
    }

    async fn load(&self) -> Result<State, StoreError> {
        let entries = self.owner.request(Request::Load).await?;
        let seal = Arc::clone(&self.seal);
        let read = move || read_in_parallel(entries, &*seal);
        let state = match self.owner.is_inline() {
            true => Ok(read()),
            false => tokio::task::spawn_blocking(read).await,
        };
        let state = state.map_err(|e| self.owner.failure().record(Cause::new(e)))??;
        let missing = || Cause::new("its records are missing");
        state.ok_or_else(|| self.owner.failure().record(missing()))
    }

    async fn outbox(&self) -> Result<Vec<OutboxEntry>, StoreError> {
        let entries = self.owner.request(Request::Rows).await?;
        entries
            .iter()
            .map(|(_, entry)| read_record(entry))
            .collect()
    }

    async fn export(&self) -> Result<Vec<Entry>, StoreError> {
        let mut entries = self.owner.request(Request::Load).await?;
        entries.retain(|(key, _)| !is_pending(key));
        Ok(entries)
    }

    async fn commit(&self, changes: Vec<Change>) -> Result<CommitNo, StoreError> {
        self.commit_iter(&mut changes.into_iter()).await
    }

    async fn commit_iter(
        &self,
        changes: &mut (dyn Iterator<Item = Change> + Send),
    ) -> Result<CommitNo, StoreError> {
        let writes = Writes::new(changes, &*self.seal);
        self.owner
            .request(|reply| Request::Commit(Some(writes), reply))
            .await
    }

    async fn pending(&self, limit: usize) -> Result<Vec<PendingRecord>, StoreError> {
        self.owner
            .request(|reply| Request::Pending(limit, reply))
            .await
    }

    async fn size(&self) -> Result<u64, StoreError> {
        self.owner.request(Request::Size).await
    }

    fn health(&self) -> &Health {
        self.owner.failure().health()
    }

    async fn close(&self) -> Result<(), StoreError> {
        self.owner.close().await
    }
}

impl Engine for Writer {
    type Request = Request;

    fn serve(&mut self, group: &mut [Request]) -> Result<(), Cause> {
        self.commit_all(group)?;
        for request in group {
            match request {
                Request::Commit(..) => {}
                Request::Load(reply) => reply.send(Ok(self.tree.entries()?)),
                Request::Rows(reply) => {
                    reply.send(Ok(self.tree.scan(&outbox_prefix(), usize::MAX)?))
                }
                Request::Pending(limit, reply) => reply.send(self.pending(*limit)?),
                Request::Size(reply) => reply.send(Ok(self.tree.size()?)),
            }
        }
        Ok(())
    }

    fn fail_request(request: &mut Request, error: StoreError) {
        match request {
            Request::Load(reply) | Request::Rows(reply) => reply.send(Err(error)),
            Request::Commit(_, reply) => reply.send(Err(error)),
            Request::Pending(_, reply) => reply.send(Err(error)),
            Request::Size(reply) => reply.send(Err(error)),
        }
    }

    fn close(&mut self) -> Result<(), Cause> {
        self.tree.close()
    }
}

/// Reads entries until there are `limit` records. A pack is never cut, because it is settled as a whole.
fn read_pending(entries: &[Entry], limit: usize) -> Result<Vec<PendingRecord>, StoreError> {
    let mut records = Vec::new();
    for (key, value) in entries {
        if records.len() >= limit {
            break;
        }
        records.extend(pending(key, value)?);
    }
    Ok(records)
}

impl Writer {
    pub(super) fn new(tree: Box<dyn Tree>, commit: CommitNo) -> Self {
        let committed = Arc::new(AtomicU64::new(commit.0));
        Self {
            tree,
            commit,
            committed,
        }
    }

    /// The outer error is the engine's, and the inner one is an unreadable record.
    fn pending(&self, limit: usize) -> Result<Result<Vec<PendingRecord>, StoreError>, Cause> {
        // If the oldest entries are packs, a few of them are enough.
        let few = limit.div_ceil(RECORDS_PER_PACK);
        let prefix = pending_prefix();
        let entries = self.tree.scan(&prefix, few)?;
        match read_pending(&entries, limit) {
            Ok(records) if records.len() < limit && entries.len() == few => {
                Ok(read_pending(&self.tree.scan(&prefix, limit)?, limit))
            }
            read => Ok(read),
        }
    }

    /// Writes all commits of the group in one transaction, and replies to their requests.
    fn commit_all(&mut self, group: &mut [Request]) -> Result<(), Cause> {
        let mut writes = Vec::new();
        let mut last = self.commit;
        for request in group.iter_mut() {
            if let Request::Commit(request_writes, _) = request {
                last = CommitNo(last.0 + 1);
                writes.extend(
                    request_writes
                        .take()
                        .into_iter()
                        .flat_map(|request_writes| request_writes.numbered(last)),
                );
            }
        }
        if last == self.commit {
            return Ok(());
        }
        fault::point("state-before-commit");
        self.tree.commit(writes, last)?;
        self.committed.store(last.0, Ordering::Release);
        fault::point("state-after-commit");
        for request in group {
            if let Request::Commit(_, reply) = request {
                self.commit = CommitNo(self.commit.0 + 1);
                reply.send(Ok(self.commit));
            }
        }
        Ok(())
    }
}
