//! Creates, identifies and locks the data directory.
//!
//! A marker file identifies a data directory. An empty directory is adopted. Any other directory
//! without the marker is rejected, because it could be a user's home. Unknown files in a data
//! directory are ignored.

use std::fs::{self, DirBuilder, File, Permissions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rustix::fs::Mode;
use rustix::process::{geteuid, umask};
use vigilmon_runtime::{files, volume};

use super::FORMAT;
use super::postgres::DatabaseUrl;
use crate::backup::automatic::{self, AutoBackups};
use crate::{Stores, keys, provision};

/// Identifies a data directory. Its first word is the data format of the embedded stores.
pub(crate) const FORMAT_FILE: &str = "vigilmon.format";
/// The format marker of a directory without stores. Formats up to 13 always wrote it, and reject
/// any other.
const INITIAL_FORMAT: u32 = 1;
/// Locked by the process that uses the directory.
const LOCK: &str = "lock";
/// Records the PostgreSQL database that holds the data. If this file exists, the embedded stores
/// are stale.
const IN_DATABASE: &str = "in-postgresql";
/// Created by file systems, and therefore allowed in an empty directory.
pub(super) const LOST_AND_FOUND: &str = "lost+found";

/// The data directory, locked until this value is dropped.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    lock: File,
    /// The data format in the marker file when the directory was opened.
    format: u32,
    /// Where the next opening of the stores saves them before it raises the format.
    upgrade_backups: Mutex<Option<Arc<AutoBackups>>>,
    /// Whether this process has tried to open the stores, after which a repair may have changed them.
    has_opened_stores: AtomicBool,
}

impl Drop for DataDir {
    fn drop(&mut self) {
        // Closing releases the lock only with the last duplicate of the descriptor, and a child
        // process that is being spawned holds duplicates of all open descriptors.
        let _ = self.lock.unlock();
    }
}

/// Why a data directory cannot be used. The message includes the path and the fix.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// The directory cannot be created, read or written.
    #[error("cannot use the data directory {}: {}. Alternatively, choose another directory with \
         --data", .directory.display(), volume::explain_unwritable_tree(.directory, .r#source))]
    Unusable {
        directory: PathBuf,
        /// The cause. The raw identifier keeps it out of the error chain, which would print it
        /// again after the fix.
        r#source: io::Error,
    },
    /// The directory has no marker file and is not empty.
    #[error("{} is not a Vigilmon data directory: it contains `{found}`; {}", .directory.display(),
        remedy_for(.found, "choose an empty or new directory with --data"))]
    Foreign {
        directory: PathBuf,
        /// The name of an unexpected entry.
        found: String,
    },
    /// Another program has added files or directories to the history store.
    #[error("the history store in {} contains unexpected entries: {found}; move them out of the \
         data directory, then start again", .directory.display())]
    StrayEntries {
        directory: PathBuf,
        /// Their paths, relative to the data directory.
        found: String,
    },
    /// Another process holds the lock.
    #[error("the data directory {} is in use by another process; stop that process, or choose \
         another directory with --data", .directory.display())]
    InUse { directory: PathBuf },
    /// The data was moved to PostgreSQL.
    #[error("the data in {} was moved to {database}; start with --store, or move it back with \
         `vigilmon-coordinator copy`. To use the old data in the directory instead, delete its \
         {IN_DATABASE} file", .directory.display())]
    InDatabase {
        directory: PathBuf,
        database: String,
    },
    /// The directory contains embedded stores that `--store` would ignore.
    #[error("the data directory {at} contains an embedded store, which --store would ignore; move \
         the data with `vigilmon-coordinator copy --from {at} --to URL`, or choose another \
         directory with --data", at = .directory.display())]
    NotCopied { directory: PathBuf },
    /// The data format is newer than this version supports, or invalid.
    #[error("the data directory {} has data format {found}, but this version supports up to \
         {FORMAT}; run the version that wrote it or a newer one, or follow \"Downgrading\" in the \
         manual to restore auto-backups/before-upgrade.backup", .directory.display())]
    OtherFormat {
        directory: PathBuf,
        /// The contents of the marker file.
        found: String,
    },
}

impl DataDir {
    /// Opens and locks the directory, creating it if necessary.
    ///
    /// If another user owns the directory, this sets the umask of the whole process to 077.
    ///
    /// # Errors
    /// Fails if the directory is inaccessible, is not a data directory, is in use, or has an
    /// unsupported format.
    pub fn open(path: &Path) -> Result<Self, DataDirError> {
        let unusable = |source| DataDirError::Unusable {
            directory: path.to_owned(),
            source,
        };
        let make = DirBuilder::new().recursive(true).mode(0o700).create(path);
        make.map_err(unusable)?;
        let path = fs::canonicalize(path).map_err(unusable)?;
        if path.metadata().map_err(unusable)?.uid() != geteuid().as_raw() {
            // Only its owner can make the directory private, so every file in it must be. The
            // storage engines take the modes of their files from the umask alone.
            umask(Mode::RWXG | Mode::RWXO);
        }
        let mark = path.join(FORMAT_FILE);
        if !mark.try_exists().map_err(unusable)? {
            adopt(&path, unusable)?;
        }
        volume::check_writable(&path).map_err(unusable)?;
        let lock = File::create(path.join(LOCK)).map_err(unusable)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(DataDirError::InUse { directory: path }),
            Err(TryLockError::Error(source)) => return Err(unusable(source)),
        }
        let found = fs::read_to_string(&mark).map_err(unusable)?;
        // An interrupted first start can leave the file empty.
        let first_word = found.split_whitespace().next();
        match first_word.map_or(Ok(INITIAL_FORMAT), str::parse) {
            Ok(format) if format <= FORMAT => Ok(Self {
                path,
                lock,
                format,
                upgrade_backups: Mutex::default(),
                has_opened_stores: AtomicBool::new(false),
            }),
            _ => Err(DataDirError::OtherFormat {
                directory: path,
                found: found.trim().chars().take(40).collect(),
            }),
        }
    }

    /// Requests a backup of the stores if opening them raises the data format.
    pub fn back_up_before_upgrade(&self, backups: Arc<AutoBackups>) {
        if (automatic::OLDEST_FORMAT..FORMAT).contains(&self.format) {
            *self.upgrade_backups.lock() = Some(backups);
        }
    }

    /// Call this before each opening of the stores. Returns whether it is the first.
    pub(super) fn begin_opening(&self) -> bool {
        !self.has_opened_stores.swap(true, Ordering::Relaxed)
    }

    /// Writes the requested backup, if any, and then records the current format.
    pub(super) async fn upgrade(&self, stores: &Stores, is_first_opening: bool) -> io::Result<()> {
        let requested = self.upgrade_backups.lock().take();
        if let Some(backups) = requested {
            backups
                .write_before_upgrade(stores, self.format, is_first_opening)
                .await;
        }
        self.record_format()
    }

    /// Locks older versions out. Call this before records of the current format are written, but
    /// no earlier, so that an upgrade that fails to start can be rolled back.
    pub(super) fn record_format(&self) -> io::Result<()> {
        if self.format == FORMAT {
            return Ok(());
        }
        // Older versions print the first 20 characters in their error.
        let mark = format!("{FORMAT} (version {})\n", env!("CARGO_PKG_VERSION"));
        files::replace(&self.path.join(FORMAT_FILE), mark.as_bytes(), 0o600)
    }

    /// The canonical path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether a directory has embedded stores. Does not create or lock anything.
    #[must_use]
    pub fn has_stores(path: &Path) -> bool {
        path.join(FORMAT_FILE).exists() && path.join("state").exists()
    }

    /// Fails if both stores are missing, but their automatic backups exist. An empty installation
    /// would monitor nothing, and replace the backups.
    pub fn check_no_backups_await_restore(&self) -> Result<(), DataDirError> {
        let has_store = self.state().exists() || self.history().exists();
        match has_store || !self.path.join(automatic::DIRECTORY).exists() {
            true => Ok(()),
            false => Err(DataDirError::Foreign {
                directory: self.path.clone(),
                found: automatic::DIRECTORY.to_owned(),
            }),
        }
    }

    /// Fails if the data was moved to PostgreSQL.
    pub fn check_embedded(&self) -> Result<(), DataDirError> {
        match fs::read_to_string(self.path.join(IN_DATABASE)) {
            Ok(database) => Err(DataDirError::InDatabase {
                directory: self.path.clone(),
                database: database.trim().to_owned(),
            }),
            Err(_) => Ok(()),
        }
    }

    /// Fails if the directory has stores that were not copied to PostgreSQL.
    pub fn check_copied(&self) -> Result<(), DataDirError> {
        if Self::has_stores(&self.path) && self.check_embedded().is_ok() {
            return Err(DataDirError::NotCopied {
                directory: self.path.clone(),
            });
        }
        Ok(())
    }

    /// Records that the data is in `database`, so that starting without `--store` fails.
    pub fn mark_in_database(&self, database: &DatabaseUrl) -> Result<(), DataDirError> {
        let write = || {
            fs::write(self.path.join(IN_DATABASE), format!("{database}\n"))?;
            File::open(&self.path)?.sync_all()
        };
        write().map_err(|source| DataDirError::Unusable {
            directory: self.path.clone(),
            source,
        })
    }

    /// Reverts `mark_in_database`.
    pub fn mark_embedded(&self) -> Result<(), DataDirError> {
        let removed = fs::remove_file(self.path.join(IN_DATABASE));
        removed.map_err(|source| DataDirError::Unusable {
            directory: self.path.clone(),
            source,
        })
    }

    pub(super) fn state(&self) -> PathBuf {
        self.path.join("state")
    }

    pub(super) fn history(&self) -> PathBuf {
        self.path.join("history")
    }

    /// The newest automatic backup, or the newest file in the `backups` subdirectory.
    pub(super) fn newest_backup(&self) -> Option<PathBuf> {
        let files = |name| {
            let entries = fs::read_dir(self.path.join(name)).into_iter().flatten();
            entries.flatten().map(|entry| entry.path())
        };
        let automatic = files(automatic::DIRECTORY);
        let all = automatic.filter(|it| it.extension() == Some("backup".as_ref()));
        let all = all.chain(files("backups"));
        all.max_by_key(|path| path.metadata().and_then(|it| it.modified()).ok())
    }
}

/// An entry that is not allowed. It is the directory of automatic backups if, and only if, that
/// exists without a state store.
pub(crate) fn unexpected_entry(
    path: &Path,
    is_allowed: impl Fn(&str) -> bool,
) -> io::Result<Option<String>> {
    let has_state = path.join("state").exists();
    if !has_state && path.join(automatic::DIRECTORY).exists() {
        return Ok(Some(automatic::DIRECTORY.to_owned()));
    }
    for entry in fs::read_dir(path)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name != automatic::DIRECTORY && !is_allowed(&name) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// The fix for an [`unexpected_entry`]. A new directory would not help if backups await a restore.
pub(crate) fn remedy_for(found: &str, otherwise: &'static str) -> &'static str {
    match found == automatic::DIRECTORY {
        true => {
            "move auto-backups out of it, and then restore one of those backups with \
             `vigilmon-coordinator restore`"
        }
        false => otherwise,
    }
}

/// Initializes an empty directory as a data directory.
fn adopt(path: &Path, unusable: impl Fn(io::Error) -> DataDirError) -> Result<(), DataDirError> {
    // An interrupted or concurrent start can leave just the lock file. An additional
    // coordinator receives the keys, and possibly token files, before its first start.
    let is_allowed = |name: &str| {
        [LOST_AND_FOUND, LOCK, ".gitignore"].contains(&name)
            || keys::FILES.contains(&name)
            || provision::is_token_file(name)
            || files::is_temporary(name)
    };
    if let Some(found) = unexpected_entry(path, is_allowed).map_err(&unusable)? {
        let directory = path.to_owned();
        return Err(DataDirError::Foreign { directory, found });
    }
    // This fails on a volume that root owns, such as an emptyDir, which may be writable anyway.
    let _ = fs::set_permissions(path, Permissions::from_mode(0o700));
    let write = || {
        fs::write(path.join(".gitignore"), "*\n")?;
        fs::write(path.join(FORMAT_FILE), format!("{INITIAL_FORMAT}\n"))?;
        File::open(path.join(FORMAT_FILE))?.sync_all()?;
        File::open(path)?.sync_all()
    };
    write().map_err(unusable)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::error::Error as _;

    use super::*;

    #[test]
    fn a_temporary_file_of_an_interrupted_init_does_not_make_a_directory_foreign() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(".ca.key.1f3a.tmp"), "").unwrap();
        DataDir::open(directory.path()).unwrap();
    }

    #[test]
    fn the_cause_is_available_as_a_field_and_is_not_repeated_in_the_error_chain() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = DataDir::open(file.path()).unwrap_err();
        assert!(error.source().is_none());
        assert_matches!(error, DataDirError::Unusable { source, .. } if source.raw_os_error().is_some());
    }
}
