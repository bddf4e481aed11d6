//! Detects that the previous process did not shut down cleanly, by a file that exists while the
//! coordinator runs. The file lists the recent starts that found it, which reveal a crash loop.
//!
//! The cause need not be a crash: a power loss or a disk snapshot has the same effect. An error with the
//! file never stops a start or a shutdown.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use tokio::task::spawn_blocking;
use vigilmon_common::fleet::crash_loop::{self, UncleanStarts, WINDOW};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;

use super::Process;

const FILE: &str = "running";

/// Whether the previous process left the file. Call it once the data directory is locked.
pub(super) fn exists_in(directory: &Path) -> bool {
    let is_left = directory.join(FILE).exists();
    if is_left {
        tracing::warn!("the previous run did not shut down cleanly");
    }
    is_left
}

/// Opens the `crash_loop` incident if necessary, and resolves it once this process has run for long
/// enough. Only a leader calls this, so failed starts and killed standbys do not count.
pub(super) async fn report_crash_loop(process: Arc<Process>, engine: Handle) -> anyhow::Result<()> {
    let age = |start| engine.clock().now().since(start);
    if let Some(start) = process.unclean_start.filter(|&it| age(it) < WINDOW) {
        match spawn_blocking(move || add_start(process.data_dir.path(), start)).await? {
            Ok(starts) if starts.is_loop() => engine.set_stage(crash_loop::stage(true)).await?,
            Ok(_) => {}
            Err(error) => tracing::warn!(%error, "cannot update the running file"),
        }
        tokio::time::sleep(WINDOW.saturating_sub(age(start))).await;
    }
    Ok(engine.set_stage(crash_loop::stage(false)).await?)
}

/// Never creates the file, because a shutdown may have removed it.
fn add_start(directory: &Path, start: Time) -> io::Result<UncleanStarts> {
    let mut file = File::options()
        .read(true)
        .write(true)
        .open(directory.join(FILE))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    let starts = UncleanStarts::with(&String::from_utf8_lossy(&bytes), start);
    let text = starts.to_text();
    file.write_all_at(text.as_bytes(), 0)?;
    file.set_len(text.len() as u64)?;
    file.sync_data()?;
    Ok(starts)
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
