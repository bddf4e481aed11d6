//! Finds and repairs the history tables that have missing or damaged files.
//!
//! Each table is a keyspace with its own directory. The file `current` selects a manifest `vN`,
//! which lists files in `tables`. A flush or compaction replaces some of them, so a copy made at
//! that time can be inconsistent. fjall then rejects the whole database without naming a file.

use std::fs;
use std::path::{Path, PathBuf};

use lsm_tree::AnyTree;

use super::error::Cause;
use super::manifest::{self, CURRENT};
use super::owner::catch_panic;
use super::{catalog, damaged_files};

/// The directory of all keyspaces.
pub(super) const KEYSPACES: &str = "keyspaces";
/// The directory with the data files of a keyspace.
pub(super) const TABLES: &str = "tables";
/// The keyspace with the names of the others. fjall deletes any keyspace that it does not list.
pub(super) const CATALOG: &str = "0";

/// A keyspace that needs a repair.
pub(super) struct Broken {
    pub(super) directory: PathBuf,
    /// Which files are missing or invalid.
    pub(super) problem: String,
}

/// The entries of a history store that another program has added and that fjall rejects.
pub(super) fn stray_entries(history: &Path) -> Vec<PathBuf> {
    let entries = |directory: &Path| {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).collect::<Vec<_>>()
    };
    let mut strays = Vec::new();
    for keyspace in entries(&history.join(KEYSPACES)) {
        if number_of(&keyspace).is_some() {
            strays.extend(entries(&keyspace.join(TABLES)).into_iter().filter(|file| {
                let name = file.file_name().unwrap_or_default().to_string_lossy();
                let is_skipped = name == ".DS_Store" || name.starts_with("._");
                !is_skipped && number_of(file).is_none()
            }));
        } else if !keyspace.is_file() {
            strays.push(keyspace);
        }
    }
    strays.sort();
    strays
}

/// The ID of a keyspace or a data file, which is its name.
pub(super) fn number_of(path: &Path) -> Option<u64> {
    path.file_name()?.to_str()?.parse().ok()
}

/// The catalog and the keyspaces that it lists. If it is unreadable, all finished keyspaces.
fn keyspaces(history: &Path) -> Result<Vec<PathBuf>, Cause> {
    let catalog = history.join(KEYSPACES).join(CATALOG);
    if let Ok(listed) = catch_panic(|| catalog::listed(&catalog)) {
        return Ok([vec![catalog], listed].concat());
    }
    let mut found = Vec::new();
    for entry in fs::read_dir(history.join(KEYSPACES))? {
        let directory = entry?.path();
        if directory.join(CURRENT).exists() {
            found.push(directory);
        }
    }
    Ok(found)
}

/// Like [`find`], but also reads every file of the keyspaces that can be opened.
pub(super) fn find_by_reading(history: &Path) -> Result<Vec<Broken>, Cause> {
    let mut found = find(history)?;
    for directory in keyspaces(history)? {
        let is_found = found.iter().any(|broken| broken.directory == directory);
        if !is_found
            && !directory.ends_with(CATALOG)
            && !damaged_files::find(&directory)?.is_empty()
        {
            let problem = "it has damaged files".to_owned();
            found.push(Broken { directory, problem });
        }
    }
    Ok(found)
}

/// The keyspaces of a closed history store that cannot be opened.
pub(super) fn find(history: &Path) -> Result<Vec<Broken>, Cause> {
    let mut found = Vec::new();
    for directory in keyspaces(history)? {
        let problem = match manifest::selected(&directory)? {
            Err(problem) => problem,
            Ok(_) if opens(&directory)? => continue,
            Ok(manifest) => format!("files that {manifest} lists are missing or unreadable"),
        };
        found.push(Broken { directory, problem });
    }
    Ok(found)
}

impl Broken {
    /// The directory in which a repair can delete files.
    pub(super) fn at_risk(&self) -> &Path {
        let all = self
            .directory
            .parent()
            .filter(|_| self.directory.ends_with(CATALOG));
        all.unwrap_or(&self.directory)
    }

    /// Drops the damaged files. fjall then adds the entries that are still in its journal. Returns
    /// whether the keyspace had to be emptied.
    pub(super) fn repair(&self) -> Result<bool, Cause> {
        if self.directory.ends_with(CATALOG) {
            // Without one of its files, fjall would delete the keyspaces that it lists.
            return self.revert();
        }
        fs::create_dir_all(&self.directory)?;
        damaged_files::replace(&self.directory)?;
        let is_complete = manifest::selected(&self.directory)?.is_ok() && opens(&self.directory)?;
        let is_emptied = !is_complete && self.revert()?;
        damaged_files::drop_replaced(&self.directory)?;
        Ok(is_emptied)
    }

    /// Selects the newest manifest whose files are complete, or else empties the keyspace. Returns
    /// whether it was emptied.
    fn revert(&self) -> Result<bool, Cause> {
        let directory = &self.directory;
        let number = |it: fs::DirEntry| it.file_name().to_str()?.strip_prefix('v')?.parse().ok();
        let mut manifests: Vec<u64> = fs::read_dir(directory)?
            .flatten()
            .filter_map(number)
            .collect();
        manifests.sort_unstable();
        for manifest in manifests.into_iter().rev() {
            fs::write(directory.join(CURRENT), manifest.to_le_bytes())?;
            if opens(directory)? {
                return Ok(false);
            }
        }
        if directory.ends_with(CATALOG) {
            return Err(Cause::new(format!(
                "its list of tables is lost: {}",
                self.problem
            )));
        }
        fs::remove_dir_all(directory)?;
        opens(directory)
    }
}

/// Opens a keyspace without fjall, its journal and its background compactions, or creates it.
pub(super) fn open(directory: &Path) -> Result<AnyTree, Cause> {
    let config = lsm_tree::Config::new(directory, Default::default(), Default::default());
    catch_panic(|| Ok(config.open()?))
}

/// Whether [`open`] succeeds. Only faults of the disk are errors.
fn opens(directory: &Path) -> Result<bool, Cause> {
    match open(directory) {
        Err(cause) if cause.is_disk_error() => Err(cause),
        other => Ok(other.is_ok()),
    }
}
