//! The locked data directory, whose files are private and replaced atomically.
//!
//! The owner and mode of an existing directory are left alone, because a Kubernetes volume belongs
//! to root and is writable only through its group.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{Error, ErrorKind, Read, Result};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use vigilmon_runtime::{files, volume};

const LOCK: &str = "agent.lock";
const FILE_MODE: u32 = 0o600;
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
        let lock = File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(FILE_MODE)
            .open(path.join(LOCK))?;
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
            return Err(Error::new(ErrorKind::InvalidData, "not a regular file"));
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
        let Some(contents) = contents else {
            return files::remove(&path);
        };
        check_size(contents.len() as u64)?;
        files::replace(&path, contents, FILE_MODE)
    }
}

/// Whether [`Directory::read`] failed because the agent cannot have written this file. After any
/// other error, the file may be intact.
pub(super) fn is_invalid_file(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::InvalidData | ErrorKind::FileTooLarge
    )
}

/// How to fix an error that [`Directory`] returned.
pub(super) fn remedy(path: &Path, error: &Error) -> String {
    match error.kind() {
        ErrorKind::WouldBlock => "give each agent its own --data directory".to_owned(),
        ErrorKind::FileTooLarge => {
            "add agents to the region, so that each has fewer monitors".to_owned()
        }
        _ => {
            let fix = volume::explain_unwritable_tree(path, error);
            format!("{fix}. Alternatively, choose another directory with --data")
        }
    }
}

fn check_size(bytes: u64) -> Result<()> {
    if bytes > FILE_MAX {
        let message = format!("the file is larger than {} MiB", FILE_MAX >> 20);
        return Err(Error::new(ErrorKind::FileTooLarge, message));
    }
    Ok(())
}
