//! Backups: the state and the long-term history in one file.
//!
//! The entries of a file are the data format, the state, and then each history table after an entry
//! with its name. Values are copied as they are stored, so secrets stay encrypted. The history can
//! be larger than memory, so it is streamed in both directions.
//!
//! A restore verifies the checksum and decodes the state before it writes anything. The restored
//! state has a new epoch, so agents reload their assignments and old event cursors are rejected.
//! Results and pings are not backed up, and their numbering starts again.

pub mod automatic;
mod file;
pub mod listing;
mod state_entries;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::{fs, io};

use futures_util::{Stream, stream};
use vigilmon_common::id::Epoch;
use vigilmon_common::notify::restored;
use vigilmon_common::time::Time;
use vigilmon_proto::store::v1 as pb;

use self::file::{Reader, Writer, malformed};
use self::state_entries::StateEntries;
use super::copy::BATCH_BYTES;
use super::data_dir::{self, DataDir, DataDirError};
use super::error::Cause;
use super::fjall_tables::FjallTables;
use super::open::create_atomically;
use super::record::{Seal, state};
use super::tables::{Table, Tables};
use super::{Entry, FORMAT, State, StoreError, Stores, sled_state};

/// The key of the data format. Formats up to 13 lack it, and reject it as a state record of an
/// unknown table. Their error names the version in the header, whereas a new first line would make
/// them report that the file is not a backup.
const FORMAT_KEY: &[u8] = b"format";
/// The key of the entry that starts a history table. Neither store has a key of this length.
const TABLE_KEY: &[u8] = b"table";

/// Why a backup cannot be restored. Only `Disk` leaves partially restored files.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The file cannot be read.
    #[error("cannot read {}: {source}", .file.display())]
    File {
        file: PathBuf,
        source: std::io::Error,
    },
    /// The file is not a backup.
    #[error("{} is not a Vigilmon backup", .0.display())]
    Foreign(PathBuf),
    /// The file is corrupt.
    #[error("{} is corrupt: {cause}; use a different backup", .file.display())]
    Damaged { file: PathBuf, cause: String },
    /// A record cannot be decoded.
    #[error(
        "cannot restore {}: {cause}; use the version that wrote it ({version}) or a newer one, and \
         the secret.key that was in use at backup time",
        .file.display()
    )]
    Unreadable {
        file: PathBuf,
        /// The Vigilmon version that wrote the backup.
        version: String,
        cause: StoreError,
    },
    /// The target directory is not empty.
    #[error("the directory {} is not empty: it contains `{found}`; {}", .directory.display(),
        data_dir::remedy_for(.found, "choose an empty or new directory"))]
    NotEmpty {
        directory: PathBuf,
        /// The name of one of its entries.
        found: String,
    },
    /// The target cannot be used as a data directory.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// A write failed.
    #[error("cannot write to {}: {cause}; you can delete the partially restored files there", .directory.display())]
    Disk { directory: PathBuf, cause: String },
}

/// Encodes state entries as a backup file, for tests.
#[must_use]
pub fn write(entries: &[Entry], version: &str, now: Time) -> Vec<u8> {
    write_state(entries.to_vec(), version, FORMAT, now, None).finish()
}

fn write_state(
    entries: Vec<Entry>,
    version: &str,
    format: u32,
    now: Time,
    pings_until: Option<Time>,
) -> Writer {
    let mut writer = Writer::new(&pb::BackupHead {
        version: version.to_owned(),
        made_ms: now.as_millis(),
        heard_ms: pings_until.map(Time::as_millis),
    });
    writer.entry((FORMAT_KEY.to_vec(), format.to_be_bytes().to_vec()));
    entries.into_iter().for_each(|entry| writer.entry(entry));
    writer
}

/// Streams a backup of both stores. The stored heartbeats must reflect all pings up to
/// `pings_until`.
pub async fn stream(
    stores: Stores,
    now: Time,
    pings_until: Time,
) -> Result<impl Stream<Item = Result<Vec<u8>, StoreError>>, StoreError> {
    let export = Export::of_running(stores, now, pings_until).await?;
    Ok(stream::try_unfold(export, |mut export| async move {
        Ok(export.next_piece().await?.map(|piece| (piece, export)))
    }))
}

/// The position of a backup in the history.
struct Export {
    stores: Stores,
    /// `None` once the file is complete.
    writer: Option<Writer>,
    /// The rest of the state. Encoding it in one piece would hold it in memory twice.
    state: std::vec::IntoIter<Entry>,
    tables: VecDeque<Table>,
    /// The next key of the first table.
    from: Vec<u8>,
}

impl Export {
    async fn of_running(stores: Stores, now: Time, pings_until: Time) -> Result<Self, StoreError> {
        // Records only move from the state to the history, so this order misses none.
        let entries = stores.state.export().await?;
        stores.settle().await?;
        Self::new(stores, entries, FORMAT, now, Some(pings_until))
    }

    /// Exports stores that no engine has used yet, without changing them. Settling would encode
    /// records in the current format.
    async fn in_format(stores: Stores, format: u32, now: Time) -> Result<Self, StoreError> {
        let entries = stores.state.export().await?;
        Self::new(stores, entries, format, now, None)
    }

    fn new(
        stores: Stores,
        entries: Vec<Entry>,
        format: u32,
        now: Time,
        pings_until: Option<Time>,
    ) -> Result<Self, StoreError> {
        let tables = stores.history.backup_tables()?;
        let version = format!("{}, data format {format}", env!("CARGO_PKG_VERSION"));
        Ok(Self {
            writer: Some(write_state(Vec::new(), &version, format, now, pings_until)),
            state: entries.into_iter(),
            tables: tables.into(),
            from: Vec::new(),
            stores,
        })
    }

    async fn next_piece(&mut self) -> Result<Option<Vec<u8>>, StoreError> {
        while let Some(writer) = &mut self.writer
            && let Some(entry) = self.state.next()
        {
            writer.entry(entry);
            if writer.buffered() >= BATCH_BYTES {
                return Ok(Some(writer.drain()));
            }
        }
        while let Some(&table) = self.tables.front()
            && let Some(writer) = &mut self.writer
        {
            let from = std::mem::take(&mut self.from);
            let page = self.stores.history.page(table, from).await?;
            let Some((last, _)) = page.last() else {
                self.tables.pop_front();
                continue;
            };
            self.from = [last.as_slice(), &[0]].concat();
            writer.entry((TABLE_KEY.to_vec(), table.name().into_bytes()));
            page.into_iter().for_each(|entry| writer.entry(entry));
            return Ok(Some(writer.drain()));
        }
        Ok(self.writer.take().map(Writer::finish))
    }
}

/// A verified backup that is ready to restore.
pub struct Backup {
    pub created_at: Time,
    /// The Vigilmon version that wrote the backup, for tests.
    pub version: String,
    pub state: State,
    entries: Vec<Entry>,
    pings_until: Option<Time>,
    /// The first history table, and the rest of the file.
    history: Option<(Table, Reader)>,
}

/// Verifies a backup's checksum and decodes its state.
///
/// # Errors
/// The file is not a backup, is corrupt, or cannot be decoded with this version and key.
pub fn read(file: &Path, seal: &dyn Seal) -> Result<Backup, RestoreError> {
    let (mut source, mut entries) = (StateEntries::open(file)?, Vec::new());
    while let Some(entry) = source.next_entry()? {
        entries.push(entry);
    }
    let pairs = entries.iter().map(|(key, value)| (key, value));
    let state = state::read(pairs, seal).map_err(|e| source.unreadable(e))?;
    Ok(Backup {
        state: state.ok_or_else(|| source.missing_state())?,
        created_at: Time::from_millis(source.head.made_ms),
        version: source.head.version,
        entries,
        pings_until: source.head.heard_ms.map(Time::from_millis),
        history: source.first_table.map(|table| (table, source.reader)),
    })
}

/// Rejects the same files as [`read`], but drops each record after passing it to `inspect`.
pub(crate) fn verify(
    file: &Path,
    seal: &dyn Seal,
    inspect: impl Fn(&State),
) -> Result<(), RestoreError> {
    let (mut source, mut verification) =
        (StateEntries::open(file)?, state::Verification::default());
    while let Some((key, value)) = source.next_entry()? {
        let record = verification.decode(&key, &value, seal);
        inspect(&record.map_err(|e| source.unreadable(e))?);
    }
    let has_state = verification.finish().map_err(|e| source.unreadable(e))?;
    has_state.ok_or_else(|| source.missing_state())
}

fn table_named(name: &[u8]) -> io::Result<Table> {
    Table::named(&String::from_utf8_lossy(name)).ok_or_else(malformed)
}

fn restore_history(mut table: Table, mut reader: Reader, to: &dyn Tables) -> Result<(), Cause> {
    let (mut batch, mut bytes) = (Vec::new(), 0);
    while let Some((key, value)) = reader.entry()? {
        if key == TABLE_KEY {
            table = table_named(&value)?;
            continue;
        }
        if bytes >= BATCH_BYTES {
            to.write(std::mem::take(&mut batch), false)?;
            bytes = 0;
        }
        bytes += key.len() + value.len();
        batch.push((table, key, Some(value)));
    }
    to.write(batch, true)
}

impl Backup {
    /// Marks the incidents that [alert again](restored) if the backup is restored now. Returns whether there are any.
    pub fn mark_outdated_incidents(&mut self, now: Time) -> bool {
        let all = self.state.incidents.values();
        let outdated = all.filter(|it| restored::must_repeat(it, self.created_at, now));
        let ids = Vec::from_iter(outdated.map(|it| it.id));
        state::mark_restored(&mut self.entries, &ids);
        !ids.is_empty()
    }

    /// Creates the stores in an empty directory, and copies the files in `keys` into it.
    ///
    /// # Errors
    /// The directory is not empty or cannot be written.
    pub fn restore(
        self,
        directory: &Path,
        keys: &[(&str, Vec<u8>)],
        epoch: Epoch,
    ) -> Result<(), RestoreError> {
        is_empty(directory)?;
        let data = DataDir::open(directory)?;
        let disk = |cause: Cause| RestoreError::Disk {
            directory: directory.to_owned(),
            cause: cause.to_string(),
        };
        for (name, bytes) in keys {
            write_key(&data.path().join(name), bytes).map_err(|e| disk(e.into()))?;
        }
        data.record_format().map_err(|e| disk(e.into()))?;
        // The state comes last, so that an interrupted restore cannot start without its history.
        if let Some((table, reader)) = self.history {
            let create = |at: &Path| restore_history(table, reader, &FjallTables::open(at)?);
            create_atomically(&data.history(), create).map_err(disk)?;
        }
        let writes = state::restored(self.entries, epoch, self.pings_until, &self.state);
        create_atomically(&data.state(), |at| sled_state::create_with(at, writes)).map_err(disk)
    }
}

pub fn is_empty(directory: &Path) -> Result<(), RestoreError> {
    // A missing directory counts as empty. An unreadable one is rejected when it is opened.
    let found = data_dir::unexpected_entry(directory, |name| name == data_dir::LOST_AND_FOUND);
    match found.unwrap_or_default() {
        None => Ok(()),
        Some(found) => Err(RestoreError::NotEmpty {
            directory: directory.to_owned(),
            found,
        }),
    }
}

pub fn write_key(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    use std::io::Write as _;
    use std::os::unix::fs::OpenOptionsExt as _;
    let mut options = fs::OpenOptions::new();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Plain;

    #[test]
    fn a_backup_of_a_newer_format_is_rejected_with_the_required_version() {
        let newer = (FORMAT_KEY.to_vec(), (FORMAT + 1).to_be_bytes().to_vec());
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, write(&[newer], "9.1.0", Time::EPOCH)).unwrap();
        let error = read(file.path(), &Plain).err().unwrap().to_string();
        assert!(error.contains("is newer than"), "{error}");
        assert!(
            error.contains("the version that wrote it (9.1.0)"),
            "{error}"
        );
    }

    #[test]
    fn a_version_that_reads_every_entry_as_state_rejects_a_backup() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, write(&[], "1", Time::EPOCH)).unwrap();
        let (_, mut reader) = Reader::open(file.path()).unwrap().unwrap();
        assert!(state::read(reader.entry().unwrap().into_iter(), &Plain).is_err());
    }
}
