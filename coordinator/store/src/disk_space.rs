//! Measures the data directory and its file system.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{fs, io};

use vigilmon_common::storage::disk::Capacity;

#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    pub bytes: Capacity,
    pub inodes: Capacity,
}

impl DiskSpace {
    pub fn measure(directory: &Path) -> io::Result<Self> {
        let stats = rustix::fs::statvfs(directory)?;
        Ok(Self {
            bytes: Capacity {
                free: stats.f_bavail.saturating_mul(stats.f_frsize),
                total: stats.f_blocks.saturating_mul(stats.f_frsize),
            },
            inodes: Capacity {
                free: stats.f_favail,
                total: stats.f_files,
            },
        })
    }
}

/// The bytes that a directory occupies, as `du` reports them. The journals are sparse files. Entries
/// that are deleted meanwhile or cannot be read are skipped.
pub fn usage(directory: &Path) -> u64 {
    let (mut bytes, mut paths) = (0, vec![directory.to_owned()]);
    while let Some(path) = paths.pop() {
        let Ok(metadata) = path.symlink_metadata() else {
            continue;
        };
        bytes += metadata.blocks() * 512;
        if metadata.is_dir() {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            paths.extend(entries.map(|entry| entry.path()));
        }
    }
    bytes
}
