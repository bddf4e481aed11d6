//! Removes the damaged data files from a closed keyspace, and keeps all others.
//!
//! The storage engine drops files only by key range, which would include the healthy files within
//! that range. It also cannot open a keyspace if the metadata of one file is damaged. A damaged file
//! is therefore replaced with a placeholder that has one unused key, and that key is dropped.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use lsm_tree::table::Writer;
use lsm_tree::{AbstractTree, Cache, Checksum, InternalValue, Table};

use super::error::Cause;
use super::keyspace_repair::{self, TABLES, number_of};
use super::owner::catch_panic;

/// Reads every file of a keyspace, and returns the damaged ones. These include the placeholders of an
/// interrupted recovery.
pub(super) fn find(keyspace: &Path) -> Result<Vec<PathBuf>, Cause> {
    let mut damaged = Vec::new();
    for entry in fs::read_dir(keyspace.join(TABLES)).into_iter().flatten() {
        let path = entry?.path();
        // A panic also means invalid contents.
        let is_intact = || catch_panic(|| Ok(is_intact(&path))).unwrap_or(Ok(false));
        if number_of(&path).is_some() && !is_intact()? {
            damaged.push(path);
        }
    }
    Ok(damaged)
}

fn is_intact(path: &Path) -> Result<bool, Cause> {
    let (cache, unused) = (Cache::with_capacity_bytes(0), Checksum::from_raw(0));
    let file = Table::recover(path.into(), unused, 0, 0, Arc::new(cache), None, true, true);
    let read = file.and_then(|file| {
        file.iter().try_for_each(|entry| entry.map(drop))?;
        Ok(!is_placeholder(&file))
    });
    match read.map_err(Cause::from) {
        Err(cause) if cause.is_damage() => Ok(false),
        other => other,
    }
}

/// Replaces each damaged file with a placeholder, so that the keyspace can be opened.
pub(super) fn replace(keyspace: &Path) -> Result<(), Cause> {
    let damaged = find(keyspace)?;
    damaged
        .iter()
        .try_for_each(|path| write_placeholder(path, &[0]))
}

/// Drops the placeholders of a keyspace that can be opened.
pub(super) fn drop_replaced(keyspace: &Path) -> Result<(), Cause> {
    // Files are found by binary search, so a placeholder's key must follow the preceding file.
    let mut placeholders = Vec::new();
    let version = keyspace_repair::open(keyspace)?.current_version();
    for run in version.iter_levels().flat_map(|level| level.iter()) {
        let mut key = Vec::new();
        for file in run.iter() {
            if is_placeholder(file) {
                key.push(0);
                placeholders.push((PathBuf::clone(&file.path), key.clone()));
            } else {
                key = file.metadata.key_range.max().to_vec();
            }
        }
    }
    for (path, key) in &placeholders {
        write_placeholder(path, key)?;
    }
    let tree = keyspace_repair::open(keyspace)?;
    for (_, key) in &placeholders {
        tree.drop_range(key.as_slice()..=key.as_slice())?;
    }
    Ok(())
}

/// No other file has a weak tombstone.
fn is_placeholder(file: &Table) -> bool {
    file.weak_tombstone_count() > 0
}

fn write_placeholder(path: &Path, key: &[u8]) -> Result<(), Cause> {
    let id = number_of(path).ok_or_else(|| Cause::new("a data file has no number"))?;
    // The storage engine ignores a leftover with this prefix.
    let temporary = path.with_file_name("._placeholder");
    if temporary.exists() {
        fs::remove_file(&temporary)?;
    }
    let mut writer = Writer::new(temporary.clone(), id, 0)?;
    writer.write(InternalValue::new_weak_tombstone(key, 0))?;
    writer.finish()?;
    Ok(fs::rename(temporary, path)?)
}
