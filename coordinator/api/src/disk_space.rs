//! Measures the file system of the data directory, for the low disk space incident and diagnostics.

use std::io;
use std::path::Path;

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
