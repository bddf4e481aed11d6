//! Reads and shrinks fjall's catalog, the keyspace that lists the others.
//!
//! fjall never removes the tombstones of deleted keyspaces, and keeps a new copy of them for every
//! keyspace that it creates or deletes. Format 22 did both every hour. Month tables still do.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};

use lsm_tree::{AbstractTree, AnyTree, Guard, SeqNo};

use super::error::Cause;
use super::keyspace_repair::{self, CATALOG, KEYSPACES};
use super::manifest;

/// The file that fjall locks while the store is open.
const LOCK: &str = "lock";
/// Precedes the big-endian ID in the key of a keyspace's name.
const NAME_PREFIX: &[u8] = b"n";

/// Verifies all manifests and removes the catalog's tombstones, unless the store is open. The
/// compaction takes effect with an atomic rename, so it can be interrupted at any time.
pub(super) fn prepare(history: &Path) -> Result<(), Cause> {
    let keyspaces = history.join(KEYSPACES);
    if !keyspaces.try_exists()? {
        return Ok(());
    }
    // Some backup tools omit empty files, and fjall does not create it again.
    let lock = File::options()
        .append(true)
        .create(true)
        .open(history.join(LOCK))?;
    if lock.try_lock().is_err() {
        return Ok(());
    }
    let prepared = verify_and_compact(&keyspaces.join(CATALOG));
    // A child process that is being spawned could otherwise keep the lock.
    lock.unlock()?;
    prepared
}

fn verify_and_compact(catalog: &Path) -> Result<(), Cause> {
    // Opening deletes the old copies, which frees the space for the compaction.
    let tree = open(catalog)?;
    for keyspace in directories(&tree, catalog)? {
        manifest::verify(&keyspace)?;
    }
    if tree.tombstone_count() > 0 {
        tree.major_compact(u64::MAX, SeqNo::MAX)?;
    }
    Ok(())
}

/// The directories of the keyspaces that a closed catalog lists.
pub(super) fn listed(catalog: &Path) -> Result<Vec<PathBuf>, Cause> {
    directories(&open(catalog)?, catalog)
}

fn open(catalog: &Path) -> Result<AnyTree, Cause> {
    // Without a catalog, fjall would start a new one and delete every other keyspace.
    manifest::verify(catalog)?;
    keyspace_repair::open(catalog)
}

fn directories(tree: &AnyTree, catalog: &Path) -> Result<Vec<PathBuf>, Cause> {
    let mut by_name = BTreeMap::new();
    for entry in tree.prefix(NAME_PREFIX, SeqNo::MAX, None) {
        let (key, name) = entry.into_inner()?;
        let id = u64::from_be_bytes(key[NAME_PREFIX.len()..].try_into().map_err(Cause::damage)?);
        // The highest ID wins, because a table that was lost and created again is listed twice.
        by_name.insert(name.to_vec(), catalog.with_file_name(id.to_string()));
    }
    Ok(by_name.into_values().collect())
}
