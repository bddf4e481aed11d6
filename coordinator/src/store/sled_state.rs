//! The state in sled 0.34: the only file that names it.
//!
//! # Rules of its use, each with its reason
//! - One thread owns the database, everything is in one tree, a group of commits is one batch:
//!   sled's batches are atomic within a tree only.
//! - Its `flush` is `sync_file_range` on Linux, which is no `fsync`: the log file is synced by a
//!   handle of our own before anything is acknowledged.
//! - No stored value exceeds [`VALUE_MAX`]; a larger record is written in parts, in the same batch.
//!   sled writes a leaf of up to 20 entries as one message, and one over 128 KiB goes to a file of its
//!   own in `blobs/`, which nobody syncs. [`open`] finds stores from before
//!   this limit.
//! - `open` may panic on a damaged file; so may anything after it. Both are errors here.
//! - Its flush timer is disabled. Commits sync the log and reclaim space, whereas the timer calls
//!   `fsync` when idle and rewrites a fragmented file endlessly.
//! - The cache is bounded explicitly, for its default is 1 GiB.
//!
//! No transactions, merge operators, `len` or compression: they deadlock, are slow, or clash.

use std::cell::Cell;
use std::collections::HashMap;
use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use vigilmon_common::id::Epoch;

use super::disk_state::{DiskState, Tree};
use super::error::Cause;
use super::owner::{Failure, caught};
use super::record::Seal;
use super::record::state::{Write, commit_key, first_write, read_number};
use super::{CommitNo, Entry};

/// The engine keeps the state in memory, so reads are rare.
const CACHE_BYTES: u64 = 8 * 1024 * 1024;
/// Largest stored value: twenty of them, with their keys, stay below 128 KiB.
const VALUE_MAX: usize = 6 * 1024;
/// What the first part of a record begins with: how many others there are.
const COUNT_LEN: usize = 2;
/// Bytes of a record in each of its parts.
const PART_MAX: usize = VALUE_MAX - COUNT_LEN;
/// What keys of further parts begin with; no shard has this number.
const PARTS: u8 = 0xff;

/// The database in the hands of its owner thread.
struct Sled {
    db: sled::Db,
    /// The file that all is logged to, to sync it.
    log: File,
    syncs: Arc<AtomicU64>,
    /// How many further parts the records have that do not fit one value.
    parts: HashMap<Vec<u8>, u16>,
    /// Whether a value exceeded [`VALUE_MAX`] when it was opened, or a file was in `blobs/`.
    has_large: bool,
    /// The first parts of all records, from the scan in [`Self::open`]. They avoid a second scan at
    /// startup. The first use or write discards them.
    scanned: Cell<Option<Vec<(sled::IVec, sled::IVec)>>>,
}

/// Makes an empty store.
pub(super) fn create(folder: &Path, epoch: Epoch) -> Result<(), Cause> {
    create_of(folder, vec![first_write(epoch)])
}

/// Makes a store of what another one held.
pub(super) fn create_of(folder: &Path, writes: Vec<Write>) -> Result<(), Cause> {
    let mut sled = Sled::open(folder)?;
    sled.write(writes)?;
    sled.close()
}

/// Opens a store that was made before. Also says whether an earlier version wrote values that sled may
/// put into files that nobody syncs; [`create_of`] its records has none.
pub(super) fn open(folder: &Path, seal: Arc<dyn Seal>) -> Result<(DiskState, bool), Cause> {
    if !folder.join(LOG).exists() {
        return Err(Cause::new(format!("its `{LOG}` file is missing")));
    }
    // An interrupted start leaves an unfinished snapshot, which sled would read as the newest one.
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|it| it == "generating") {
            fs::remove_file(path)?;
        }
    }
    let sled = caught(|| Sled::open(folder))?;
    let (epoch_key, _) = first_write(Epoch::from_bytes([0; 16]));
    if sled.get(&epoch_key)?.is_none() {
        return Err(Cause::new("its records are missing"));
    }
    let commit = sled.get(&commit_key())?.map(|value| read_number(&value));
    let commit = CommitNo(commit.transpose().map_err(Cause::new)?.unwrap_or(0));
    let has_large_values = sled.has_large;
    let state = DiskState::on(Box::new(sled), commit, seal, Failure::of("state", folder))?;
    Ok((state, has_large_values))
}

/// All records of a closed store.
pub(super) fn entries(folder: &Path) -> Result<Vec<Entry>, Cause> {
    Sled::open(folder)?.entries()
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
/// The folder in which it puts what is too large for the log.
const BLOBS: &str = "blobs";
/// How often an open is tried while sled's own threads let a former handle go, and how long
/// between. Other processes are kept out by the data folder's lock, so it is one of ours.
const OPEN_TRIES: u32 = 100;
const OPEN_PAUSE: Duration = Duration::from_millis(50);

/// Opens, and waits for a former handle of this process that is still being closed: sled lets go
/// of its lock on a thread of its own, some time after the last handle is dropped.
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
    fn open(folder: &Path) -> Result<Self, Cause> {
        let config = sled::Config::new()
            .path(folder)
            .cache_capacity(CACHE_BYTES)
            .flush_every_ms(None)
            .print_profile_on_drop(false);
        let db = open_unlocked(&config).map_err(cause)?;
        let log = File::open(folder.join(LOG))?;
        let mut sled = Self {
            db,
            log,
            syncs: Arc::default(),
            parts: HashMap::new(),
            has_large: false,
            scanned: Cell::default(),
        };
        sled.has_large = fs::read_dir(folder.join(BLOBS))?.next().is_some();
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
        Ok(sled)
    }

    fn write(&mut self, writes: Vec<(Vec<u8>, Option<Vec<u8>>)>) -> Result<(), Cause> {
        self.scanned.take();
        let (mut batch, count) = (sled::Batch::default(), writes.len());
        for (key, value) in writes {
            self.put(&mut batch, key, value.as_deref());
        }
        self.db.apply_batch(batch).map_err(cause)?;
        collect_garbage(count);
        self.sync()
    }

    /// Puts a record into the batch, in parts where it does not fit one value: the first begins
    /// with the number of the others.
    fn put(&mut self, batch: &mut sled::Batch, key: Vec<u8>, value: Option<&[u8]>) {
        let had = self.parts.remove(&key).unwrap_or(0);
        let Some(value) = value else {
            (0..had).for_each(|n| batch.remove(part_key(&key, n)));
            batch.remove(key);
            return;
        };
        let mut chunks = value.chunks(PART_MAX);
        let first = chunks.next().unwrap_or_default();
        let mut has = 0_u16;
        for part in chunks {
            batch.insert(part_key(&key, has), part);
            has += 1;
        }
        (has..had).for_each(|n| batch.remove(part_key(&key, n)));
        let mut head = has.to_be_bytes().to_vec();
        head.extend(first);
        if has > 0 {
            self.parts.insert(key.clone(), has);
        }
        batch.insert(key, head);
    }

    /// Makes all that was written last.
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

    /// A record from its first part.
    fn join(&self, key: &[u8], head: &[u8]) -> Result<Vec<u8>, Cause> {
        let cut = || Cause::new("part of a record is missing");
        let (count, first) = head.split_first_chunk::<COUNT_LEN>().ok_or_else(cut)?;
        let mut value = first.to_vec();
        for n in 0..u16::from_be_bytes(*count) {
            let part = self.db.get(part_key(key, n)).map_err(cause)?;
            value.extend_from_slice(&part.ok_or_else(cut)?);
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

/// Makes a store of records as versions left it that split them at 16 KiB.
#[cfg(test)]
pub(super) fn create_in_large_parts(folder: &Path, records: &[Entry]) {
    let mut sled = Sled::open(folder).unwrap();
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
    use crate::store::disk_state::{Request, Writer};
    use crate::store::owner::{Engine, Reply};
    use crate::store::record::state::Writes;
    use crate::store::{Change, Plain};

    #[test]
    fn a_group_of_commits_costs_one_sync() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path().join("state");
        create(&folder, Epoch::from_bytes([1; 16])).unwrap();
        let sled = Sled::open(&folder).unwrap();
        let syncs = sled.syncs();
        let mut sled = Writer::new(Box::new(sled), CommitNo(0));
        for expected in 1..=3 {
            let commit = |n| {
                let changes = vec![Change::SetRevision(n)];
                Request::Commit(Some(Writes::of(changes, &Plain)), Reply::unheard())
            };
            let mut group: Vec<_> = (0..100).map(commit).collect();
            sled.serve(&mut group).unwrap();
            assert_eq!(syncs.load(Ordering::Acquire), expected);
            assert_eq!(sled.commit, CommitNo(expected * 100));
        }
        sled.serve(&mut [Request::Size(Reply::unheard())]).unwrap();
        assert_eq!(syncs.load(Ordering::Acquire), 3, "reading needs none");
    }

    #[test]
    fn a_write_before_the_first_load_is_loaded() {
        let folder = tempfile::tempdir().unwrap();
        let mut sled = Sled::open(&folder.path().join("state")).unwrap();
        sled.write(vec![(vec![0, 1], Some(vec![7]))]).unwrap();
        assert_eq!(sled.entries().unwrap(), [(vec![0, 1], vec![7])]);
    }

    fn blobs(folder: &Path) -> usize {
        fs::read_dir(folder.join(BLOBS)).unwrap().count()
    }

    #[test]
    fn large_neighbours_leave_no_files_beside_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path().join("state");
        let mut sled = Sled::open(&folder).unwrap();
        for len in [16 * 1024, VALUE_MAX, PART_MAX, 100_000, 10, 16 * 1024] {
            for n in 0..100 {
                sled.write(vec![(vec![0, n], Some(vec![n; len]))]).unwrap();
                assert_eq!(blobs(&folder), 0, "record {n} of {len} bytes");
            }
        }
        assert!(!sled.has_large);
    }

    #[test]
    fn a_record_that_got_shorter_leaves_no_part_behind() {
        let folder = tempfile::tempdir().unwrap();
        let mut sled = Sled::open(&folder.path().join("state")).unwrap();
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
