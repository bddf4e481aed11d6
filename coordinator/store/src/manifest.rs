//! Verifies the manifest of a closed keyspace without opening it.
//!
//! The storage engine ignores the manifest's checksum, and deletes the files that it does not list.
//! Without `current`, it deletes the whole keyspace.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use lsm_tree::checksum::ChecksummedWriter;

use super::error::Cause;
use super::keyspace_repair::KEYSPACES;

/// Starts with the manifest's number (`u64`) and checksum (`u128`), both little-endian. A repair
/// writes only the number.
pub(super) const CURRENT: &str = "current";

/// Fails if opening the keyspace could delete its data.
pub(super) fn verify(keyspace: &Path) -> Result<(), Cause> {
    selected(keyspace)?.map(drop).map_err(Cause::new)
}

/// The path of the current manifest within the store, or else which file is missing or invalid.
pub(super) fn selected(keyspace: &Path) -> io::Result<Result<String, String>> {
    let at = format!(
        "{KEYSPACES}/{}",
        keyspace.file_name().unwrap_or_default().display()
    );
    let read = |name: &str| match fs::read(keyspace.join(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    };
    let Some(current) = read(CURRENT)? else {
        return Ok(Err(format!("{at}/{CURRENT} is missing")));
    };
    let Some((number, checksum)) = current.split_first_chunk() else {
        return Ok(Err(format!("{at}/{CURRENT} is truncated")));
    };
    let name = format!("v{}", u64::from_le_bytes(*number));
    let Some(manifest) = read(&name)? else {
        return Ok(Err(format!("{at}/{name} is missing")));
    };
    let mut hasher = ChecksummedWriter::new(io::sink());
    hasher.write_all(&manifest)?;
    let actual = hasher.checksum().into_u128().to_le_bytes();
    if !checksum.is_empty() && !checksum.starts_with(&actual) {
        return Ok(Err(format!("{at}/{name} does not match its checksum")));
    }
    Ok(Ok(format!("{at}/{name}")))
}
