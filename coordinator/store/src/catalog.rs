//! Shrinks fjall's catalog, the keyspace that lists the others.
//!
//! fjall never removes the tombstones of deleted keyspaces, and keeps a new copy of them for every
//! keyspace that it creates or deletes. Format 22 did both every hour. Month tables still do.

use std::fs::File;
use std::path::Path;

use lsm_tree::{AbstractTree, SeqNo};

use super::error::Cause;
use super::keyspace_repair::{self, CATALOG, CURRENT, KEYSPACES};

/// The file that fjall locks while the store is open.
const LOCK: &str = "lock";

/// Removes the tombstones from the catalog of a history store, unless the store is open. The
/// compaction takes effect with an atomic rename, so it can be interrupted at any time.
pub(super) fn shrink(history: &Path) -> Result<(), Cause> {
    let catalog = history.join(KEYSPACES).join(CATALOG);
    if !catalog.exists() {
        return Ok(());
    }
    if !catalog.join(CURRENT).exists() {
        // fjall would start a new catalog, and delete every other keyspace.
        return Err(Cause::new(format!(
            "{KEYSPACES}/{CATALOG}/{CURRENT} is missing"
        )));
    }
    // Some backup tools omit empty files, and fjall does not create it again.
    let lock = File::options()
        .append(true)
        .create(true)
        .open(history.join(LOCK))?;
    if lock.try_lock().is_err() {
        return Ok(());
    }
    let compacted = compact(&catalog);
    // A child process that is being spawned could otherwise keep the lock.
    lock.unlock()?;
    compacted
}

fn compact(catalog: &Path) -> Result<(), Cause> {
    // Opening deletes the old copies, which frees the space for the compaction.
    let tree = keyspace_repair::open(catalog)?;
    if tree.tombstone_count() > 0 {
        tree.major_compact(u64::MAX, SeqNo::MAX)?;
    }
    Ok(())
}
