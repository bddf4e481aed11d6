//! Writes one automatic backup under a temporary name, and renames it once it is verified and the
//! keys that restore it are in place.

use std::fs::{self, DirBuilder, File};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use vigilmon_runtime::files;
use zeroize::Zeroizing;

use super::{AutoBackups, Failure, KEYS_PREFIX, SMALLER_BACKUPS, blocking};
use crate::backup::Export;
use crate::data_dir::FORMAT_FILE;
use crate::disk_space::DiskSpace;
use crate::key_trial::KeyTrial;
use crate::tables::Table;
use crate::{keys, secret};

const KEY_ID_PURPOSE: &[u8] = b"vigilmon backup key directory";

/// An unfinished backup. Dropping it removes the file, so only a killed process leaves one behind.
pub(super) struct Partial {
    backups: Arc<AutoBackups>,
    path: PathBuf,
    file: Arc<File>,
}

impl Drop for Partial {
    fn drop(&mut self) {
        // A completed file has another name.
        let _ = fs::remove_file(&self.path);
    }
}

impl Partial {
    pub(super) async fn create(backups: &Arc<AutoBackups>, name: &str) -> Result<Self, Failure> {
        let (backups, path) = (Arc::clone(backups), backups.directory.join(name));
        blocking(move || {
            backups.check_key()?;
            let mut options = File::options();
            options.write(true).create(true).truncate(true).mode(0o600);
            let cannot_create = |path: &Path| format!("cannot create {}", path.display());
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&backups.directory)
                .with_context(|| cannot_create(&backups.directory))?;
            let file = options.open(&path).with_context(|| cannot_create(&path))?;
            Ok(Self {
                backups,
                path,
                file: Arc::new(file),
            })
        })
        .await
    }

    /// Writes the export, and returns the final path. `deadline` is on the monotonic clock.
    pub(super) async fn complete(
        self,
        mut export: Export,
        name: &str,
        deadline: Duration,
    ) -> Result<PathBuf, Failure> {
        export
            .tables
            .retain(|it| !matches!(it, Table::Changes | Table::Deliveries | Table::Month(_)));
        while let Some(piece) = export.next_piece().await? {
            if self.backups.clock.monotonic() > deadline {
                return Err(Failure::new("the backup took too long", SMALLER_BACKUPS));
            }
            let (backups, file) = (Arc::clone(&self.backups), Arc::clone(&self.file));
            blocking(move || backups.append(&file, &piece)).await?;
        }
        let (backups, file) = (Arc::clone(&self.backups), Arc::clone(&self.file));
        let (from, to) = (self.path.clone(), backups.directory.join(name));
        blocking(move || {
            file.sync_all()?;
            backups.verify(&from)?;
            backups.copy_keys()?;
            fs::rename(from, &to)?;
            File::open(&backups.directory)?.sync_all()?;
            Ok(to)
        })
        .await
    }
}

impl AutoBackups {
    /// A backup is useless without its key, and the earlier backups need the copy that they have.
    fn check_key(&self) -> Result<(), Failure> {
        let [original, copy] =
            [&self.key_directory, &self.directory].map(|it| it.join(secret::FILE));
        let is_in_use = |path: &PathBuf| {
            secret::load(path).is_ok_and(|(key, _)| key.derive(b"") == self.key.derive(b""))
        };
        if !is_in_use(&original) {
            let cause = format!(
                "{} is missing, or is not the key in use",
                original.display()
            );
            let remedy = "restore the right secret.key, because the coordinator needs it to start";
            return Err(Failure::new(cause, remedy));
        }
        if copy.exists() && !is_in_use(&copy) {
            let (copy, original) = (copy.display(), original.display());
            let remedy = format!(
                "restore the right secret.key and restart the coordinator, or move {} aside to \
                 begin new backups",
                self.directory.display()
            );
            return Err(Failure::new(
                format!("{copy} differs from {original}"),
                remedy,
            ));
        }
        Ok(())
    }

    /// Applies the checks of a restore.
    fn verify(&self, file: &Path) -> Result<(), Failure> {
        let trial = KeyTrial::new(self.key.clone());
        trial.verify_backup(file)?;
        if trial.is_wrong_key() {
            let remedy = "restore the right secret.key and restart the coordinator, or enter the \
                channel secrets again and rotate the ping URLs";
            return Err(Failure::new(
                "secret.key decrypts none of the stored secrets",
                remedy,
            ));
        }
        Ok(())
    }

    fn append(&self, mut file: &File, piece: &[u8]) -> Result<(), Failure> {
        let DiskSpace { bytes, inodes } = (self.measure)(&self.directory)?;
        let (written, more) = (file.metadata()?.len(), piece.len() as u64);
        if !self.min_free.allows_backup(bytes, inodes, written, more) {
            let remedy = format!("free up space, lower --min-free-space, {SMALLER_BACKUPS}");
            return Err(Failure::new("the disk has too little free space", remedy));
        }
        Ok(file.write_all(piece)?)
    }

    /// Copies the keys that have changed, unless the operator keeps them apart from the data: in
    /// another directory, behind a symbolic link or on another device.
    ///
    /// Older versions read the copies beside the backups. Those in the subdirectory survive if another
    /// installation's backups are copied over them.
    fn copy_keys(&self) -> Result<(), Failure> {
        self.check_key()?;
        // On overlayfs, files and directories can report different devices.
        let device = self.data.join(FORMAT_FILE).metadata()?.dev();
        let id = self.key.derive(KEY_ID_PURPOSE);
        let id = u32::from_be_bytes([id[0], id[1], id[2], id[3]]);
        let own = self.directory.join(format!("{KEYS_PREFIX}{id:08x}"));
        for name in keys::FILES
            .into_iter()
            .filter(|_| self.key_directory == self.data)
        {
            let from = self.data.join(name);
            let metadata = from.symlink_metadata();
            if !metadata.is_ok_and(|it| it.is_file() && it.dev() == device) {
                continue;
            }
            let contents = Zeroizing::new(fs::read(&from)?);
            DirBuilder::new().recursive(true).mode(0o700).create(&own)?;
            for to in [own.join(name), self.directory.join(name)] {
                if fs::read(&to).map(Zeroizing::new).ok().as_ref() != Some(&contents) {
                    files::replace(&to, &contents, 0o600)?;
                }
            }
        }
        Ok(())
    }
}
