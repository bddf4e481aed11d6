//! History tables on fjall 3. No other file opens the database. `catalog`, `journals`, `manifest`,
//! `keyspace_repair` and `damaged_files` work on its files while it is closed.
//!
//! An LSM tree suits append-only data: it writes sequentially, compresses, and can free whole
//! keyspaces. Each hour's and day's results therefore have their own keyspace. A batch is atomic across
//! tables. Memory is bounded by the cache and by small write buffers.
//!
//! fjall's catalog grows with the square of the number of keyspaces that were created and deleted. The
//! tables of hours and days therefore reuse the keyspaces of two pools, which are never deleted. Their
//! keys start with the table's name, which identifies the table at startup and hides the next table
//! from a concurrent reader. Dropping a table drops its files, so it must not use the journal.
//! `Keyspace::clear` is no alternative: it leaks files, and a restart replays it.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fjall::compaction::Leveled;
use fjall::config::{CompressionPolicy, FilterPolicy, PartitioningPolicy};
use fjall::{
    AbstractTree, CompressionType, Database, JournalRecoveryError, Keyspace, KeyspaceCreateOptions,
    PersistMode,
};
use parking_lot::Mutex;
use vigilmon_runtime::clock::SystemClock;

use super::error::Cause;
use super::tables::{KeyRange, Put, Table, Tables, Visitor};
use super::{Entry, catalog, journals};

const CACHE_BYTES: u64 = 4 * 1024 * 1024;
/// Fits in what the listeners leave of 1,024 file descriptors, unlike the default of 900.
const OPEN_FILES_MAX: usize = 128;
/// The journal size limit, set to fjall's minimum because startup replays the journal.
const JOURNAL_BYTES: u64 = 64 * 1024 * 1024;
/// More journals than this indicate that an idle table retains them.
const JOURNALS_MAX: usize = 3;
/// No table has this key. It sorts first, because `trim` relies on the highest key of each file.
const UNUSED_KEY: &[u8] = &[0];
const FLUSH_POLL_INTERVAL: Duration = Duration::from_millis(2);
/// A smaller buffer of a ping table is not worth a file, which may not be merged for a long time.
const PING_FLUSH_MIN: u64 = 1024 * 1024;
/// The size of a table's files, in write buffers. Smaller buffers need smaller files, or each compaction
/// would rewrite more old data for the same amount of new data.
const BUFFERS_PER_FILE: u64 = 4;
/// The first worker requeues every compaction in a busy loop until another worker is free. With a
/// third worker, that is rarely long.
const WORKERS: usize = 3;
/// Each pass adds files to the table of an hour. Unless there are this many, compacting them is not
/// worth the writes, because the table is dropped soon.
const HOUR_FILES_MAX: u8 = 200;
/// The names of the keyspaces of a pool are these prefixes with a number.
const HOUR_POOL: &str = "pool-hour-";
const DAY_POOL: &str = "pool-day-";
/// Follows the table's name in the keys of a pooled keyspace.
const SEPARATOR: u8 = b'/';

impl Table {
    const fn pool(self) -> Option<&'static str> {
        match self {
            Self::Hour(_) => Some(HOUR_POOL),
            Self::Day(_) => Some(DAY_POOL),
            _ => None,
        }
    }

    /// A table uses up to three times this much memory: fjall does not count its own overhead, and
    /// keeps a flushed buffer until the next flush.
    const fn write_buffer_bytes(self) -> u64 {
        let mebibytes = match self {
            Self::Pings | Self::PingLog | Self::PingBodies => 16,
            Self::Log | Self::Day(_) => 4,
            _ => 2,
        };
        mebibytes * 1024 * 1024
    }

    /// fjall stores these with the table, so changes apply only to new tables.
    fn options(self) -> KeyspaceCreateOptions {
        let buffer = self.write_buffer_bytes();
        let mut compaction = Leveled::default().with_table_target_size(buffer * BUFFERS_PER_FILE);
        let mut options = KeyspaceCreateOptions::default();
        if let Self::Hour(_) = self {
            compaction = compaction.with_l0_threshold(HOUR_FILES_MAX);
        }
        if let Self::Hour(_) | Self::Day(_) = self {
            // By default, only compactions compress, and these files are written once.
            options =
                options.data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4));
        }
        options
            .max_memtable_size(buffer)
            .compaction_strategy(Arc::new(compaction))
            // Complete indexes would stay in memory for the first two levels of every day and month.
            .index_block_partitioning_policy(PartitioningPolicy::all(true))
            // Nearly all reads are ranges, which cannot use filters.
            .filter_policy(FilterPolicy::disabled())
    }
}

pub(super) struct FjallTables {
    db: Database,
    keyspaces: Mutex<Keyspaces>,
}

#[derive(Default)]
struct Keyspaces {
    tables: BTreeMap<Table, Location>,
    /// The unused keyspaces of both pools. They are reused oldest first, because fjall can keep
    /// dropped files until then.
    free: Vec<Keyspace>,
}

/// Where a table is stored.
#[derive(Clone)]
struct Location {
    keyspace: Keyspace,
    /// Empty if the keyspace has the table's name. Format 22 also stored hours and days that way.
    prefix: Vec<u8>,
}

impl Location {
    const fn named(keyspace: Keyspace) -> Self {
        let prefix = Vec::new();
        Self { keyspace, prefix }
    }

    fn pooled(keyspace: Keyspace, table: Table) -> Self {
        let prefix = [table.name().as_bytes(), &[SEPARATOR]].concat();
        Self { keyspace, prefix }
    }

    fn stored_key(&self, key: &[u8]) -> Vec<u8> {
        [&self.prefix, key].concat()
    }
}

/// The table in a pooled keyspace, if it has any files.
fn pooled_table(keyspace: &Keyspace) -> Result<Option<Table>, Cause> {
    let version = keyspace.tree.current_version();
    let Some(file) = version.iter_tables().next() else {
        return Ok(None);
    };
    let key = file.metadata.key_range.min();
    let name = key.split(|byte| *byte == SEPARATOR).next();
    let table = name.and_then(|name| Table::named(str::from_utf8(name).ok()?));
    let unknown = || Cause::new(format!("{} holds an unknown table", keyspace.name()));
    table.map(Some).ok_or_else(unknown)
}

fn to_cause(error: fjall::Error) -> Cause {
    match error {
        fjall::Error::Io(error) => error.into(),
        fjall::Error::Storage(error) => error.into(),
        fjall::Error::JournalRecovery(JournalRecoveryError::InvalidFileName) => {
            Cause::new("a file name is not UTF-8, or ends in .jnl and is not a number")
        }
        fjall::Error::JournalRecovery(error) => {
            Cause::journal(format!("its journal is damaged ({error:?})"))
        }
        // fjall does not keep the original error.
        fjall::Error::Poisoned => Cause::new(
            "an earlier write or compaction failed (if a file is damaged, --recover drops it)",
        ),
        other => Cause::new(format!("{other:?}")),
    }
}

/// Converts the error of a read, and identifies a damaged table.
fn read_error(table: Table) -> impl Fn(fjall::Error) -> Cause {
    move |error| match to_cause(error) {
        cause if cause.is_damage() => {
            Cause::damage(format!("the table `{}` is damaged ({cause})", table.name()))
        }
        cause => cause,
    }
}

impl FjallTables {
    /// Opens or creates the tables in a directory.
    pub(super) fn open(dir: &Path) -> Result<Self, Cause> {
        catalog::prepare(dir)?;
        journals::ensure_one(dir)?;
        let db = Database::builder(dir)
            .cache_size(CACHE_BYTES)
            .max_cached_files(Some(OPEN_FILES_MAX))
            .max_journaling_size(JOURNAL_BYTES)
            // Tables are compressed, and the journal is short-lived.
            .journal_compression(CompressionType::None)
            .worker_threads(WORKERS)
            .open()
            .map_err(to_cause)?;
        let mut keyspaces = Keyspaces::default();
        for name in db.list_keyspace_names() {
            let keyspace = db.keyspace(&name, KeyspaceCreateOptions::default);
            let keyspace = keyspace.map_err(to_cause)?;
            if let Some(table) = Table::named(&name) {
                keyspaces.tables.insert(table, Location::named(keyspace));
            } else if name.starts_with(HOUR_POOL) || name.starts_with(DAY_POOL) {
                match pooled_table(&keyspace)? {
                    Some(table) => {
                        let location = Location::pooled(keyspace, table);
                        keyspaces.tables.insert(table, location);
                    }
                    None => keyspaces.free.push(keyspace),
                }
            }
        }
        let keyspaces = Mutex::new(keyspaces);
        let tables = Self { db, keyspaces };
        for (table, _) in Table::FIXED {
            tables.locate(table)?;
        }
        Ok(tables)
    }

    /// The name of the table that is stored in a directory.
    pub(super) fn name_at(&self, directory: &Path) -> Option<String> {
        let keyspaces = self.keyspaces.lock();
        let mut tables = keyspaces.tables.iter();
        let found = tables.find(|(_, location)| location.keyspace.path() == directory);
        found.map(|(table, _)| table.name())
    }

    /// Creates the table of an hour or day as format 22 did.
    #[cfg(test)]
    pub(super) fn create_without_pool(&self, table: Table) {
        let keyspace = self.db.keyspace(&table.name(), || table.options());
        let location = Location::named(keyspace.unwrap());
        self.keyspaces.lock().tables.insert(table, location);
    }

    #[cfg(test)]
    pub(super) fn path(&self, table: Table) -> std::path::PathBuf {
        self.locate(table).unwrap().keyspace.path().to_owned()
    }

    #[cfg(test)]
    pub(super) fn flush(&self, table: Table) {
        self.table(table)
            .unwrap()
            .rotate_memtable_and_wait()
            .unwrap();
    }

    /// Flushes and compacts a table, as the background workers eventually do.
    #[cfg(test)]
    pub(super) fn compact(&self, table: Table) -> std::path::PathBuf {
        self.flush(table);
        self.table(table).unwrap().major_compact().unwrap();
        self.path(table)
    }

    /// The keyspaces that are not pooled. Only they use the journal.
    fn journaled(&self) -> Vec<Keyspace> {
        let keyspaces = self.keyspaces.lock();
        let named = keyspaces.tables.values().filter(|it| it.prefix.is_empty());
        named.map(|it| it.keyspace.clone()).collect()
    }

    /// Finds or creates a table.
    fn locate(&self, table: Table) -> Result<Location, Cause> {
        let mut keyspaces = self.keyspaces.lock();
        if let Some(location) = keyspaces.tables.get(&table) {
            return Ok(location.clone());
        }
        let create = |name: &str| self.db.keyspace(name, || table.options()).map_err(to_cause);
        let location = match table.pool() {
            None => Location::named(create(&table.name())?),
            Some(pool) => {
                let mut free = keyspaces.free.iter();
                let keyspace = match free.position(|free| free.name().starts_with(pool)) {
                    Some(position) => keyspaces.free.remove(position),
                    None => {
                        let mut names = (0_u64..).map(|number| format!("{pool}{number}"));
                        let unused = names.find(|name| !self.db.keyspace_exists(name));
                        create(&unused.expect("the names are unlimited"))?
                    }
                };
                Location::pooled(keyspace, table)
            }
        };
        keyspaces.tables.insert(table, location.clone());
        Ok(location)
    }

    /// Finds or creates the keyspace of a table that is not pooled.
    pub(super) fn table(&self, table: Table) -> Result<Keyspace, Cause> {
        if table.pool().is_some() {
            let name = table.name();
            return Err(Cause::new(format!("{name} can only be loaded and scanned")));
        }
        Ok(self.locate(table)?.keyspace)
    }
}

impl Tables for FjallTables {
    fn write(&self, puts: Vec<Put>, is_synced: bool) -> Result<(), Cause> {
        let mode = if is_synced {
            PersistMode::SyncData
        } else {
            PersistMode::Buffer
        };
        let mut batch = self.db.batch().durability(Some(mode));
        let mut last: Option<(Table, Keyspace)> = None;
        for (table, key, value) in puts {
            let keyspace = match last.take() {
                Some((previous, keyspace)) if previous == table => keyspace,
                _ => self.table(table)?,
            };
            match value {
                Some(value) => batch.insert(&keyspace, key, value),
                None => batch.remove(&keyspace, key),
            }
            last = Some((table, keyspace));
        }
        batch.commit().map_err(to_cause)
    }

    /// Writes a file directly, which bypasses the journal and the write buffer.
    fn load(&self, table: Table, entries: Vec<Entry>) -> Result<(), Cause> {
        let location = self.locate(table)?;
        let mut file = location.keyspace.start_ingestion().map_err(to_cause)?;
        for (key, value) in entries {
            let key = location.stored_key(&key);
            file.write(key, value).map_err(to_cause)?;
        }
        file.finish().map_err(to_cause)
    }

    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, Cause> {
        let value = self.table(table)?.get(key).map_err(read_error(table))?;
        Ok(value.map(|v| v.to_vec()))
    }

    fn visit(
        &self,
        table: Table,
        (from, to): (&[u8], &[u8]),
        is_reverse: bool,
        show: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        // The table may have been dropped concurrently.
        let Some(location) = self.keyspaces.lock().tables.get(&table).cloned() else {
            return Ok(());
        };
        let range = location.stored_key(from)..location.stored_key(to);
        let mut entries = location.keyspace.range(range);
        loop {
            let entry = match is_reverse {
                true => entries.next_back(),
                false => entries.next(),
            };
            let Some(entry) = entry else { return Ok(()) };
            let (key, value) = entry.into_inner().map_err(read_error(table))?;
            if show(&key[location.prefix.len()..], &value)?.is_break() {
                return Ok(());
            }
        }
    }

    fn visit_ranges(
        &self,
        table: Table,
        ranges: &[KeyRange],
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Cause> {
        <dyn Tables>::scan_each(self, table, ranges, visitor)
    }

    /// Drops whole files, because tombstones for their entries would make fjall rewrite all newer
    /// files. Buffered entries do get tombstones, which keep them from being flushed.
    fn trim(&self, table: Table, end: &[u8]) -> Result<(), Cause> {
        let tree = &self.table(table)?.tree;
        let version = tree.current_version();
        let last_keys = || version.iter_tables().map(|it| it.metadata.key_range.max());
        let flushed: &[u8] = last_keys().max().map_or(&[], |key| key);
        // The last file stays, because fjall cannot delete old journals of a table without files.
        let obsolete = end.min(flushed);
        if last_keys().any(|key| **key < *obsolete) {
            tree.drop_range(..obsolete)?;
        }
        <dyn Tables>::delete(self, table, (&[flushed, &[0]].concat(), end))
    }

    fn last_key(&self, table: Table) -> Result<Option<Vec<u8>>, Cause> {
        let last = self.table(table)?.last_key_value();
        let key = last
            .map(|entry| entry.key())
            .transpose()
            .map_err(read_error(table))?;
        Ok(key.map(|key| key.to_vec()))
    }

    fn all(&self) -> Vec<Table> {
        self.keyspaces.lock().tables.keys().copied().collect()
    }

    fn drop_table(&self, table: Table) -> Result<(), Cause> {
        let Some(Location { keyspace, prefix }) = self.keyspaces.lock().tables.remove(&table)
        else {
            return Ok(());
        };
        if prefix.is_empty() {
            return self.db.delete_keyspace(keyspace).map_err(to_cause);
        }
        keyspace.tree.drop_range::<&[u8], _>(..)?;
        self.keyspaces.lock().free.push(keyspace);
        Ok(())
    }

    /// `rotate_memtable_and_wait` would never return after a failed flush.
    fn flush_buffers(&self, timeout: Duration) -> Result<(), Cause> {
        let (keyspaces, clock) = (self.journaled(), SystemClock::shared());
        let deadline = clock.monotonic() + timeout;
        for keyspace in &keyspaces {
            keyspace.rotate_memtable().map_err(to_cause)?;
        }
        let is_flushing = || keyspaces.iter().any(|it| it.sealed_memtable_count() > 0);
        while clock.monotonic() < deadline && is_flushing() {
            std::thread::sleep(FLUSH_POLL_INTERVAL);
        }
        Ok(())
    }

    fn flush_pings(&self) -> Result<(), Cause> {
        for table in [Table::Pings, Table::PingLog, Table::PingBodies] {
            let keyspace = self.table(table)?;
            if keyspace.tree.active_memtable().size() > PING_FLUSH_MIN {
                keyspace.rotate_memtable().map_err(to_cause)?;
            }
        }
        Ok(())
    }

    /// fjall keeps a journal until each table has a file as recent as its last write there. If that
    /// was a deletion, a compaction may have removed it, so this gives every table a newer file.
    fn release_journals(&self) -> Result<(), Cause> {
        if self.db.journal_count() <= JOURNALS_MAX {
            return Ok(());
        }
        let mut batch = self.db.batch();
        for keyspace in self.journaled() {
            // A weak tombstone would mark the file as a placeholder of `damaged_files`.
            batch.remove(&keyspace, UNUSED_KEY);
        }
        batch.commit().map_err(to_cause)?;
        self.flush_buffers(Duration::ZERO)
    }

    fn size(&self) -> Result<u64, Cause> {
        self.db.disk_space().map_err(to_cause)
    }
}
