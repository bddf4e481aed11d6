//! The locked data directory, whose files are private and replaced atomically.
//!
//! The owner and mode of an existing directory are left alone, because a Kubernetes volume belongs
//! to root and is writable only through its group.

use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{Error, ErrorKind, Read, Result, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

const LOCK: &str = "agent.lock";
/// Several times the result buffer, and 1.3 kB for each monitor of the largest assignment.
pub(super) const FILE_MAX: u64 = 128 * 1024 * 1024;

#[derive(Debug)]
pub(super) struct Directory {
    path: PathBuf,
    /// The operating system releases the lock when the process exits.
    _lock: File,
}

impl Directory {
    /// Creates the directory if necessary, and locks it.
    pub(super) fn open(path: &Path) -> Result<Self> {
        DirBuilder::new().recursive(true).mode(0o700).create(path)?;
        let lock = private().create(true).open(path.join(LOCK))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                Error::new(ErrorKind::WouldBlock, "another agent uses this directory")
            }
            TryLockError::Error(error) => error,
        })?;
        Ok(Self {
            path: path.to_owned(),
            _lock: lock,
        })
    }

    /// The contents of a file, or `None` if it does not exist.
    pub(super) fn read(&self, name: &str) -> Result<Option<Vec<u8>>> {
        let path = self.path.join(name);
        let metadata = match fs::metadata(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            other => other?,
        };
        // Opening a named pipe would block.
        if !metadata.is_file() {
            return Err(Error::other("not a regular file"));
        }
        check_size(metadata.len())?;
        let mut contents = Vec::new();
        File::open(path)?
            .take(FILE_MAX)
            .read_to_end(&mut contents)?;
        Ok(Some(contents))
    }

    /// Replaces a file, or deletes it if there are no contents. A failed write leaves the old file.
    pub(super) fn replace(&self, name: &str, contents: Option<&[u8]>) -> Result<()> {
        let path = self.path.join(name);
        let temporary = path.with_extension("tmp");
        // A crash may have left one behind.
        remove(&temporary)?;
        match contents {
            Some(contents) => write_new(&temporary, contents)
                .and_then(|()| fs::rename(&temporary, &path))
                .inspect_err(|_| drop(remove(&temporary)))?,
            None => remove(&path)?,
        }
        // Some network file systems cannot sync a directory.
        let _ = File::open(&self.path).and_then(|directory| directory.sync_all());
        Ok(())
    }
}

/// How to fix an error that [`Directory`] returned.
pub(super) fn remedy(error: &Error) -> &'static str {
    match error.kind() {
        ErrorKind::WouldBlock => "give each agent its own --data directory",
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => "free up disk space",
        ErrorKind::ReadOnlyFilesystem => "mount a writable volume there, or change --data",
        ErrorKind::PermissionDenied => {
            "make the directory and its files writable for the agent's user, or change --data"
        }
        ErrorKind::FileTooLarge => "add agents to the region, so that each has fewer monitors",
        _ => "set --data to a writable directory that only this agent uses",
    }
}

fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).mode(0o600);
    options
}

fn write_new(path: &Path, contents: &[u8]) -> Result<()> {
    check_size(contents.len() as u64)?;
    let mut file = private().create_new(true).open(path)?;
    file.write_all(contents)?;
    file.sync_all()
}

fn check_size(bytes: u64) -> Result<()> {
    if bytes > FILE_MAX {
        let message = format!("the file is larger than {} MiB", FILE_MAX >> 20);
        return Err(Error::new(ErrorKind::FileTooLarge, message));
    }
    Ok(())
}

fn remove(path: &Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
