//! Detects that the previous process did not shut down cleanly, by an empty file that exists while the
//! coordinator runs.
//!
//! The cause need not be a crash: a power loss or a disk snapshot has the same effect. An error with the
//! file never stops a start or a shutdown.

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;

use super::Process;

const FILE: &str = "running";

/// Whether the previous process left the file. Call it once the data directory is locked.
pub(super) fn is_left_in(directory: &Path) -> bool {
    let is_left = directory.join(FILE).exists();
    if is_left {
        tracing::warn!("the previous run did not shut down cleanly");
    }
    is_left
}

/// Removes the file when it is dropped, unless the coordinator has failed.
pub(super) struct RunMarker(Arc<Process>);

impl RunMarker {
    pub(super) fn create(process: &Arc<Process>) -> Self {
        let directory = process.data_dir.path();
        let mut options = File::options();
        options.create(true).append(true).mode(0o600);
        // The sync lets the file survive a power loss.
        let created = options.open(directory.join(FILE));
        if let Err(error) = created.and_then(|_| File::open(directory)?.sync_all()) {
            tracing::warn!(%error, "cannot create the running file; a crash will not be reported");
        }
        Self(Arc::clone(process))
    }
}

impl Drop for RunMarker {
    fn drop(&mut self) {
        let process = &self.0;
        let has_failed = process.servers.stop_token().is_cancelled() || std::thread::panicking();
        // On PostgreSQL, a start can still fail after the file was created. A failed start keeps the file only
        // if the previous run left it.
        if has_failed && (process.dispatcher.has_served() || process.unclean_start.is_some()) {
            return;
        }
        if let Err(error) = fs::remove_file(process.data_dir.path().join(FILE)) {
            tracing::warn!(%error, "cannot remove the running file");
        }
    }
}
