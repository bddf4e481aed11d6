//! The state store's backend on sled 0.34. No other file uses sled.
//!
//! # Usage rules
//! - One thread owns the database, all data is in one tree, and a group of commits is one batch,
//!   because sled's batches are atomic only within a tree.
//! - sled needs about 6 kB of memory per key until a batch ends. A large group is therefore written
//!   in several batches, which a [`redo`] file makes atomic.
//! - On Linux, sled's `flush` is `sync_file_range`, not `fsync`. The log file is therefore synced
//!   through a separate handle before anything is acknowledged.
//! - No stored value exceeds [`VALUE_MAX`]. A larger record is split into parts in the same batch.
//!   sled writes a leaf of up to 20 entries as one message, and puts a message over 128 KiB in a
//!   separate file in `blobs/`, which is never synced. [`open`] detects stores that predate this
//!   limit.
//! - `open` and any later call may panic on a corrupt file. Panics are converted to errors.
//! - The flush timer is disabled. Commits sync the log and reclaim space, whereas the timer calls
//!   `fsync` when idle and rewrites a fragmented file endlessly.
//! - The cache size is set explicitly, because the default is 1 GiB.
//!
//! Transactions, merge operators, `len` and compression are not used: they deadlock, are slow, or
//! cause conflicts.

use std::cell::Cell;
use std::collections::HashMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use vigilmon_common::id::Epoch;

use super::error::Cause;
use super::owner::{Failure, catch_panic};
use super::record::Seal;
use super::record::state::{Write, commit_key, first_write, read_number, redo_key};
use super::state_store::{Tree, TreeStateStore};
use super::{CommitNo, Entry, redo};

/// The engine keeps the state in memory, so reads are rare.
const CACHE_BYTES: u64 = 2 * 1024 * 1024;
/// Largest stored value: twenty of them, with their keys, stay below 128 KiB.
const VALUE_MAX: usize = 6 * 1024;
/// The size of the prefix in a record's first part that counts the additional parts.
const COUNT_LEN: usize = 2;
/// The maximum payload of a part, in bytes.
const PART_MAX: usize = VALUE_MAX - COUNT_LEN;
/// The key prefix of additional parts. No shard has this number.
const PARTS: u8 = 0xff;
/// The most writes that are committed without a redo file.
const SINGLE_BATCH_MAX: usize = 4096;
/// The writes per batch of a larger commit.
const WRITES_PER_BATCH: usize = 1024;

/// The database, used only by its owner thread.
struct Sled {
    db: sled::Db,
    dir: PathBuf,
    /// A second handle to sled's log file, for `fsync`.
    log: File,
    syncs: Arc<AtomicU64>,
    /// The number of additional parts of each split record, by key.
    parts: HashMap<Vec<u8>, u16>,
    /// Whether opening found a value larger than [`VALUE_MAX`] or a file in `blobs/`.
    has_large: bool,
    /// The first parts of all records, from the scan in [`Self::open`]. They avoid a second scan at
    /// startup. The first use or write discards them.
    scanned: Cell<Option<Vec<(sled::IVec, sled::IVec)>>>,
}

pub(super) fn create(dir: &Path, epoch: Epoch) -> Result<(), Cause> {
    create_with(dir, vec![first_write(epoch)])
}

pub(super) fn create_with(dir: &Path, writes: Vec<Write>) -> Result<(), Cause> {
    let mut sled = Sled::open(dir)?;
    sled.write(writes)?;
    sled.close()
}

/// Opens an existing store. Also returns whether an earlier version wrote values large enough for
/// sled to put in unsynced files. Rewriting the store with [`create_with`] splits them.
pub(super) fn open(dir: &Path, seal: Arc<dyn Seal>) -> Result<(TreeStateStore, bool), Cause> {
    if !dir.join(LOG).exists() {
        return Err(Cause::new(format!("its `{LOG}` file is missing")));
    }
    // An interrupted start leaves an unfinished snapshot, which sled would read as the newest one.
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|it| it == "generating") {
            fs::remove_file(path)?;
        }
    }
    let sled = catch_panic(|| Sled::open(dir))?;
    let (epoch_key, _) = first_write(Epoch::from_bytes([0; 16]));
    if sled.get(&epoch_key)?.is_none() {
        return Err(Cause::new("its records are missing"));
    }
    let commit = sled.get(&commit_key())?.map(|value| read_number(&value));
    let commit = CommitNo(commit.transpose().map_err(Cause::new)?.unwrap_or(0));
    let has_large_values = sled.has_large;
    let state = TreeStateStore::with_tree(
        Box::new(sled),
        commit,
        seal,
        Failure::in_directory("state", dir),
    )?;
    Ok((state, has_large_values))
}

/// All records of a closed store.
pub(super) fn entries(dir: &Path) -> Result<Vec<Entry>, Cause> {
    Sled::open(dir)?.entries()
}

impl Tree for Sled {
    fn commit(&mut self, writes: Vec<Write>, _: CommitNo) -> Result<(), Cause> {
        self.write(writes)
    }

    fn entries(&self) -> Result<Vec<Entry>, Cause> {
        let scan = || self.db.range(..[PARTS]).collect::<sled::Result<_>>();
        let heads = self.scanned.take().map_or_else(scan, Ok).map_err(cause)?;
        let mut entries = Vec::with_capacity(heads.len());
        for (key, head) in heads {
            entries.push((key.to_vec(), self.join(&key, &head)?));
        }
        Ok(entries)
    }

    fn scan(&self, prefix: &[u8], limit: usize) -> Result<Vec<Entry>, Cause> {
        let mut entries = Vec::new();
        for entry in self.db.scan_prefix(prefix).take(limit) {
            let (key, head) = entry.map_err(cause)?;
            entries.push((key.to_vec(), self.join(&key, &head)?));
        }
        Ok(entries)
    }

    fn size(&self) -> Result<u64, Cause> {
        self.db.size_on_disk().map_err(cause)
    }

    fn syncs(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.syncs)
    }

    fn close(&mut self) -> Result<(), Cause> {
        self.sync()
    }
}

/// The name that sled gives its log file.
const LOG: &str = "db";
/// The directory in which sled stores messages too large for the log.
const BLOBS: &str = "blobs";
/// The number of attempts to get sled's lock. The data directory's lock excludes other processes,
/// so only a previous handle in this process can hold it.
const OPEN_TRIES: u32 = 100;
const OPEN_PAUSE: Duration = Duration::from_millis(50);

/// Opens the database, retrying while it is locked. sled releases its lock on a background thread,
/// some time after the last handle is dropped.
fn open_unlocked(config: &sled::Config) -> sled::Result<sled::Db> {
    for _ in 1..OPEN_TRIES {
        match config.open() {
            Err(sled::Error::Io(error)) if error.to_string().contains("could not acquire lock") => {
                std::thread::sleep(OPEN_PAUSE);
            }
            other => return other,
        }
    }
    config.open()
}

impl Sled {
    fn open(dir: &Path) -> Result<Self, Cause> {
        let config = sled::Config::new()
            .path(dir)
            .cache_capacity(CACHE_BYTES)
            .flush_every_ms(None)
            .print_profile_on_drop(false);
        let db = open_unlocked(&config).map_err(cause)?;
        let log = File::open(dir.join(LOG))?;
        let mut sled = Self {
            db,
            dir: dir.to_owned(),
            log,
            syncs: Arc::default(),
            parts: HashMap::new(),
            has_large: false,
            scanned: Cell::default(),
        };
        sled.has_large = fs::read_dir(dir.join(BLOBS))?.next().is_some();
        let mut heads = Vec::new();
        for entry in sled.db.iter() {
            let (key, value) = entry.map_err(cause)?;
            sled.has_large |= value.len() > VALUE_MAX;
            if let Some((&PARTS, rest)) = key.split_first() {
                let record = rest.get(..rest.len().saturating_sub(COUNT_LEN));
                let record = record.unwrap_or_default().to_vec();
                *sled.parts.entry(record).or_default() += 1;
            } else {
                heads.push((key, value));
            }
        }
        sled.scanned.set(Some(heads));
        if let Some(digest) = sled.get(&redo_key())? {
            sled.finish_redo(redo::load(dir, &digest)?)?;
        }
        redo::remove(dir)?;
        Ok(sled)
    }

    /// Writes atomically. Durable on return.
    fn write(&mut self, mut writes: Vec<Write>) -> Result<(), Cause> {
        if writes.len() <= SINGLE_BATCH_MAX {
            return self.write_batch(writes);
        }
        // Each batch then touches few pages. The sort is stable, so the last write of a key still wins.
        writes.sort_by(|a, b| a.0.cmp(&b.0));
        self.begin_redo(&writes)?;
        self.finish_redo(writes)?;
        redo::remove(&self.dir)
    }

    /// Commits the writes without applying them. After a crash, [`Self::open`] applies them.
    fn begin_redo(&mut self, writes: &[Write]) -> Result<(), Cause> {
        let digest = redo::save(&self.dir, writes)?;
        self.write_batch(vec![(redo_key(), Some(digest))])
    }

    /// Syncs after every batch, because sled reuses the space of the pages that a batch has replaced.
    fn finish_redo(&mut self, writes: Vec<Write>) -> Result<(), Cause> {
        let mut writes = writes.into_iter().chain([(redo_key(), None)]).peekable();
        while writes.peek().is_some() {
            self.write_batch(writes.by_ref().take(WRITES_PER_BATCH).collect())?;
        }
        Ok(())
    }

    fn write_batch(&mut self, writes: Vec<Write>) -> Result<(), Cause> {
        self.scanned.take();
        let (mut batch, count) = (sled::Batch::default(), writes.len());
        for (key, value) in writes {
            self.put(&mut batch, key, value.as_deref());
        }
        self.db.apply_batch(batch).map_err(cause)?;
        collect_garbage(count);
        self.sync()
    }

    /// Adds a record to the batch, split into parts if necessary. The first part starts with the
    /// number of additional parts.
    fn put(&mut self, batch: &mut sled::Batch, key: Vec<u8>, value: Option<&[u8]>) {
        let old_parts = self.parts.remove(&key).unwrap_or(0);
        let Some(value) = value else {
            (0..old_parts).for_each(|n| batch.remove(part_key(&key, n)));
            batch.remove(key);
            return;
        };
        let mut chunks = value.chunks(PART_MAX);
        let first = chunks.next().unwrap_or_default();
        let mut new_parts = 0_u16;
        for part in chunks {
            batch.insert(part_key(&key, new_parts), part);
            new_parts += 1;
        }
        (new_parts..old_parts).for_each(|n| batch.remove(part_key(&key, n)));
        let mut head = new_parts.to_be_bytes().to_vec();
        head.extend(first);
        if new_parts > 0 {
            self.parts.insert(key.clone(), new_parts);
        }
        batch.insert(key, head);
    }

    /// Makes all writes durable.
    fn sync(&self) -> Result<(), Cause> {
        self.db.flush().map_err(cause)?;
        self.log.sync_data()?;
        self.syncs.fetch_add(1, Ordering::AcqRel);
        Ok(())
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Cause> {
        let head = self.db.get(key).map_err(cause)?;
        head.map(|head| self.join(key, &head)).transpose()
    }

    /// Reassembles a record from its parts, given the first.
    fn join(&self, key: &[u8], head: &[u8]) -> Result<Vec<u8>, Cause> {
        let missing_part = || Cause::new("part of a record is missing");
        let (count, first) = head
            .split_first_chunk::<COUNT_LEN>()
            .ok_or_else(missing_part)?;
        let mut value = first.to_vec();
        for n in 0..u16::from_be_bytes(*count) {
            let part = self.db.get(part_key(key, n)).map_err(cause)?;
            value.extend_from_slice(&part.ok_or_else(missing_part)?);
        }
        Ok(value)
    }
}

/// Frees the copies of nodes that a batch has replaced, several kB per write. sled would free them a
/// few at a time during later operations.
fn collect_garbage(writes: usize) {
    // Each flush frees up to eight groups of objects, and a write creates at most about one group.
    for _ in 0..writes / 4 {
        crossbeam_epoch::pin().flush();
    }
}

fn part_key(key: &[u8], n: u16) -> Vec<u8> {
    let mut part = Vec::with_capacity(key.len() + 3);
    part.push(PARTS);
    part.extend(key);
    part.extend(n.to_be_bytes());
    part
}

fn cause(error: sled::Error) -> Cause {
    match error {
        sled::Error::Io(error) => error.into(),
        other => Cause::new(other),
    }
}

/// Creates a store as written by the versions that split records at 16 KiB.
#[cfg(test)]
pub(super) fn create_in_large_parts(dir: &Path, records: &[Entry]) {
    let mut sled = Sled::open(dir).unwrap();
    let mut batch = sled::Batch::default();
    for (key, value) in records {
        let mut parts = value.chunks(16 * 1024);
        let first = parts.next().unwrap_or_default();
        let mut count = 0_u16;
        for part in parts {
            batch.insert(part_key(key, count), part);
            count += 1;
        }
        batch.insert(&key[..], [&count.to_be_bytes(), first].concat());
    }
    sled.db.apply_batch(batch).unwrap();
    sled.close().unwrap();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::owner::{Engine, Reply};
    use crate::record::state::Writes;
    use crate::state_store::{Request, Writer};
    use crate::{Change, Plain};

    #[test]
    fn a_group_of_commits_costs_one_sync() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path().join("state");
        create(&dir, Epoch::from_bytes([1; 16])).unwrap();
        let sled = Sled::open(&dir).unwrap();
        let syncs = sled.syncs();
        let mut sled = Writer::new(Box::new(sled), CommitNo(0));
        for expected in 1..=3 {
            let commit = |n| {
                let changes = vec![Change::SetRevision(n)];
                Request::Commit(Some(Writes::new(changes, &Plain)), Reply::detached())
            };
            let mut group: Vec<_> = (0..100).map(commit).collect();
            sled.serve(&mut group).unwrap();
            assert_eq!(syncs.load(Ordering::Acquire), expected);
            assert_eq!(sled.commit, CommitNo(expected * 100));
        }
        sled.serve(&mut [Request::Size(Reply::detached())]).unwrap();
        assert_eq!(syncs.load(Ordering::Acquire), 3, "a read does not sync");
    }

    #[test]
    fn a_write_before_the_first_load_is_loaded() {
        let dir = tempfile::tempdir().unwrap();
        let mut sled = Sled::open(&dir.path().join("state")).unwrap();
        sled.write(vec![(vec![0, 1], Some(vec![7]))]).unwrap();
        assert_eq!(sled.entries().unwrap(), [(vec![0, 1], vec![7])]);
    }

    /// More writes than fit in one batch, which replace, delete and add records. Also returns the
    /// records before and after them.
    fn large_commit() -> (Vec<Write>, Vec<Write>, Vec<Entry>) {
        let key = |n: usize| [&[0][..], &n.to_be_bytes()].concat();
        let before = (0..3).map(|n| (key(n), Some(vec![1; 3 * PART_MAX])));
        let added = (3..SINGLE_BATCH_MAX + 3).map(|n| (key(n), vec![2]));
        let added_writes = added.clone().map(|(key, value)| (key, Some(value)));
        let mut writes = vec![(key(0), Some(vec![9])), (key(1), None)];
        writes.extend(added_writes.rev());
        writes.extend([(key(0), Some(vec![])), (key(2), Some(vec![3; VALUE_MAX]))]);
        let after = [(key(0), vec![]), (key(2), vec![3; VALUE_MAX])];
        let after = after.into_iter().chain(added).collect();
        (before.collect(), writes, after)
    }

    #[test]
    fn a_large_commit_is_applied_in_order_and_leaves_no_redo_file() {
        let dir = tempfile::tempdir().unwrap();
        let (before, writes, after) = large_commit();
        let mut sled = Sled::open(dir.path()).unwrap();
        sled.write(before).unwrap();
        sled.write(writes).unwrap();
        assert_eq!(sled.entries().unwrap(), after);
        assert!(!dir.path().join("redo").exists());
    }

    #[test]
    fn opening_finishes_an_interrupted_large_commit() {
        let (before, writes, after) = large_commit();
        for written in [0, WRITES_PER_BATCH, writes.len()] {
            let dir = tempfile::tempdir().unwrap();
            let mut sled = Sled::open(dir.path()).unwrap();
            sled.write(before.clone()).unwrap();
            sled.begin_redo(&writes).unwrap();
            sled.write_batch(writes[..written].to_vec()).unwrap();
            drop(sled);
            let sled = Sled::open(dir.path()).unwrap();
            assert_eq!(sled.entries().unwrap(), after, "{written} written");
            assert_eq!(sled.db.scan_prefix([PARTS]).count(), 1);
            assert!(!dir.path().join("redo").exists());
        }
    }

    #[test]
    fn only_the_redo_file_of_an_unfinished_commit_is_used() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let writes = [(vec![0, 1], Some(vec![7]))];
        redo::save(dir, &writes).unwrap();
        let mut sled = Sled::open(dir).unwrap();
        assert_eq!(sled.entries().unwrap(), []);

        sled.begin_redo(&writes).unwrap();
        let unfinished = sled.entries().unwrap().into_iter();
        assert!(crate::record::state::read(unfinished, &Plain).is_err());
        drop(sled);
        redo::save(dir, &[(vec![0, 2], None)]).unwrap();
        assert!(
            Sled::open(dir).is_err(),
            "a mismatched redo file is rejected"
        );
        redo::remove(dir).unwrap();
        assert!(Sled::open(dir).is_err(), "a missing redo file is rejected");
    }

    fn blobs(dir: &Path) -> usize {
        fs::read_dir(dir.join(BLOBS)).unwrap().count()
    }

    #[test]
    fn adjacent_large_records_create_no_blob_files() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path().join("state");
        let mut sled = Sled::open(&dir).unwrap();
        for len in [16 * 1024, VALUE_MAX, PART_MAX, 100_000, 10, 16 * 1024] {
            for n in 0..100 {
                sled.write(vec![(vec![0, n], Some(vec![n; len]))]).unwrap();
                assert_eq!(blobs(&dir), 0, "record {n} of {len} bytes");
            }
        }
        assert!(!sled.has_large);
    }

    #[test]
    fn a_record_that_got_shorter_leaves_no_part_behind() {
        let dir = tempfile::tempdir().unwrap();
        let mut sled = Sled::open(&dir.path().join("state")).unwrap();
        let key = vec![0, 1];
        for (len, parts) in [
            (PART_MAX, 0),
            (10 * PART_MAX, 9),
            (2 * PART_MAX + 1, 2),
            (PART_MAX + 1, 1),
            (0, 0),
        ] {
            let value = vec![7; len];
            sled.write(vec![(key.clone(), Some(value.clone()))])
                .unwrap();
            assert_eq!(sled.db.scan_prefix([PARTS]).count(), parts, "{len} bytes");
            assert_eq!(sled.get(&key).unwrap(), Some(value));
        }
        sled.write(vec![(key.clone(), Some(vec![7; 3 * PART_MAX]))])
            .unwrap();
        sled.write(vec![(key, None)]).unwrap();
        assert_eq!(sled.db.iter().count(), 0);
    }
}
