//! The disk of the embedded stores: measuring its free space, and recording an outage on it even
//! when it is full.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use vigilmon_common::fleet::stages::{self, Reported};
use vigilmon_common::storage::disk::MinFree;
use vigilmon_common::storage::outage::StoreOutage;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_store::disk_space::DiskSpace;

const MEASURE_INTERVAL: Duration = Duration::from_secs(2);
const MARKER: &str = "outage-marker";

/// Opens and resolves the low disk space incidents.
pub(super) async fn watch(directory: PathBuf, min: MinFree, engine: Handle) -> anyhow::Result<()> {
    let (mut reported, mut is_failing) = (Reported::default(), false);
    loop {
        let path = directory.clone();
        let measured = tokio::task::spawn_blocking(move || DiskSpace::measure(&path)).await?;
        let was_failing = std::mem::replace(&mut is_failing, measured.is_err());
        match measured {
            Err(error) if !was_failing => tracing::warn!(%error, "cannot measure free disk space"),
            Err(_) => {}
            Ok(DiskSpace { bytes, inodes }) => {
                for stage in reported.update(stages::of_disk(min, bytes, inodes)) {
                    engine.set_stage(stage).await?;
                }
            }
        }
        tokio::time::sleep(MEASURE_INTERVAL).await;
    }
}

/// An empty file whose name passes an outage on to the next process. With the embedded stores, it is
/// created in advance and then renamed, which needs neither a free block nor a free inode.
pub(super) struct OutageMarker<'a>(pub(super) &'a Path);

impl OutageMarker<'_> {
    pub(super) fn set(&self, StoreOutage { id, since }: StoreOutage) {
        let path = self.0.join(format!("{MARKER}.{}_{id}", since.as_millis()));
        let renamed = self
            .reset()
            .and_then(|()| fs::rename(self.0.join(MARKER), path));
        if let Err(error) = renamed.and_then(|()| File::open(self.0)?.sync_all()) {
            tracing::warn!(%error, "cannot record the outage; its alerts must be resolved manually");
        }
    }

    /// Returns the recorded outage, if there is one.
    pub(super) fn get(&self) -> io::Result<Option<StoreOutage>> {
        Ok(self.find()?.map(|(_, outage)| outage))
    }

    /// Forgets the recorded outage, and prepares for the next one.
    pub(super) fn reset(&self) -> io::Result<()> {
        let unset = self.0.join(MARKER);
        if let Some((path, _)) = self.find()? {
            return fs::rename(path, unset);
        }
        let mut options = File::options();
        options.create(true).append(true).mode(0o600);
        if let Err(error) = options.open(unset) {
            tracing::warn!(%error, "cannot create the outage-marker file; outages will not be recorded");
        }
        Ok(())
    }

    fn find(&self) -> io::Result<Option<(PathBuf, StoreOutage)>> {
        for entry in fs::read_dir(self.0)? {
            let path = entry?.path();
            if let Some(outage) = path.extension().and_then(|it| parse_outage(it.to_str()?))
                && path.file_stem().is_some_and(|stem| stem == MARKER)
            {
                return Ok(Some((path, outage)));
            }
        }
        Ok(None)
    }
}

/// Parses `MILLIS_ID`. Older versions wrote only the time, and derived the ID from it.
fn parse_outage(text: &str) -> Option<StoreOutage> {
    let (millis, id) = text.split_once('_').unwrap_or((text, ""));
    let since = Time::from_millis(millis.parse().ok()?);
    Some(
        id.parse()
            .map_or(StoreOutage::new(since.as_millis(), since), |id| {
                StoreOutage { id, since }
            }),
    )
}
