//! Lists the backups in a directory by the date in their headers. Copying a file can change its
//! modification time, and the names of automatic backups contain no date.

use std::path::{Path, PathBuf};
use std::{fs, io};

use vigilmon_common::time::Time;

use super::file::Reader;

/// A file whose checksum has not been verified.
#[derive(Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct BackupFile {
    /// `None` for a `*.backup` file whose header cannot be read.
    pub created_at: Option<Time>,
    pub path: PathBuf,
    pub bytes: u64,
}

/// Newest first. A backup can have any name, such as the `monday.backup~` that `rsync --backup` keeps.
pub fn list(directory: &Path) -> io::Result<Vec<BackupFile>> {
    let listed = |entry: io::Result<fs::DirEntry>| {
        let path = entry.ok()?.path();
        // Opening a pipe would block.
        let bytes = path.metadata().ok().filter(fs::Metadata::is_file)?.len();
        let created_at = Reader::peek(&path).map(|head| Time::from_millis(head.made_ms));
        let is_backup = match path.extension().and_then(|it| it.to_str()) {
            Some("backup") => true,
            Some("partial") => false,
            _ => created_at.is_some(),
        };
        is_backup.then_some(BackupFile {
            created_at,
            path,
            bytes,
        })
    };
    let mut all = Vec::from_iter(fs::read_dir(directory)?.filter_map(listed));
    all.sort_by(|a, b| b.cmp(a));
    Ok(all)
}
