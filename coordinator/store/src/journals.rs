//! The journal files of a closed history store. Their format is private to fjall, so they are only
//! handled as a whole. [`Tables::flush_buffers`](super::tables::Tables::flush_buffers) makes them
//! dispensable.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::error::Cause;
use super::keyspace_repair::{KEYSPACES, number_of};

/// The journals, oldest first.
pub(super) fn list(history: &Path) -> Result<Vec<PathBuf>, Cause> {
    let mut journals = Vec::new();
    for entry in fs::read_dir(history)? {
        let path = entry?.path();
        if path.extension().is_some_and(|it| it == "jnl") {
            journals.push(path);
        }
    }
    journals.sort_by_key(|path| number_of(&path.with_extension("")));
    Ok(journals)
}

/// Gives an existing store an empty journal if it has none, as in a copy that omits empty files.
/// fjall would restart its sequence numbers at 0, and old entries would hide new ones.
pub(super) fn ensure_one(history: &Path) -> Result<(), Cause> {
    if history.join(KEYSPACES).exists() && list(history)?.is_empty() {
        File::create_new(history.join("0.jnl"))?;
    }
    Ok(())
}

/// Saves the journals in the directory `originals`, and then empties them.
pub(super) fn discard(history: &Path, originals: &Path) -> Result<(), Cause> {
    let journals = list(history)?;
    for journal in &journals {
        let copy = originals.join(journal.file_name().unwrap_or_default());
        fs::copy(journal, &copy)?;
        File::open(copy)?.sync_all()?;
    }
    File::open(originals)?.sync_all()?;
    // Newest first, so that an interruption leaves no gap between the remaining writes.
    for journal in journals.iter().rev() {
        File::create(journal)?.sync_all()?;
    }
    Ok(())
}
