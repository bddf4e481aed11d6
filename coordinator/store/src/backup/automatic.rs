//! Automatic backups of the embedded stores: one for each of the last two to seven days, and one from
//! before each of the last two upgrades of the data format.
//!
//! Nobody has enabled them, so they must do no harm. A failure changes no earlier daily file.
//! The files omit the largest tables, which uptime does not use.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, fs, io};

use parking_lot::Mutex;
use vigilmon_common::storage::disk::{DAILY_BACKUPS_MAX, MinFree, daily_backups_kept};
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SharedClock;

use self::partial::Partial;
use super::Export;
use super::file::Reader;
use crate::Stores;
use crate::disk_space::DiskSpace;
use crate::history::day_of;
use crate::keys::Keys;
use crate::secret::{self, SecretKey};

mod partial;

/// Its name in the data directory.
pub const DIRECTORY: &str = "auto-backups";
/// Starts the name of a subdirectory with the keys of one installation.
pub const KEYS_PREFIX: &str = "keys-";
/// Earlier formats have no history in their backups, and are not recorded in the data directory.
pub(crate) const OLDEST_FORMAT: u32 = 14;
/// Indexed by the day since the Unix epoch, which was a Thursday.
const DAILY: [&str; DAILY_BACKUPS_MAX] = [
    "thursday.backup",
    "friday.backup",
    "saturday.backup",
    "sunday.backup",
    "monday.backup",
    "tuesday.backup",
    "wednesday.backup",
];
const DAILY_PARTIAL: &str = "daily.partial";
const UPGRADE: &str = "before-upgrade.backup";
const PREVIOUS_UPGRADE: &str = "before-upgrade.previous.backup";
const UPGRADE_PARTIAL: &str = "before-upgrade.partial";
/// Container health checks allow about 90 seconds for the whole start.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(30);
const SMALLER_BACKUPS: &str = "set --incident-retention and --audit-retention, or schedule your \
    own backups and set --auto-backups false";

/// Why a backup was not written.
#[derive(Clone, Debug)]
pub struct Failure {
    pub cause: String,
    pub remedy: String,
}

impl Failure {
    fn new(cause: impl Into<String>, remedy: impl Into<String>) -> Self {
        let (cause, remedy) = (cause.into(), remedy.into());
        Self { cause, remedy }
    }

    fn interrupted() -> Self {
        let remedy = "check whether the coordinator was killed or ran out of memory";
        Self::new("the coordinator ended during the previous attempt", remedy)
    }
}

impl<E: Into<anyhow::Error>> From<E> for Failure {
    fn from(error: E) -> Self {
        let remedy = "check the disk, and the owner and permissions of the data directory";
        Self::new(format!("{:#}", error.into()), remedy)
    }
}

/// The automatic backups of one data directory.
pub struct AutoBackups {
    data: PathBuf,
    directory: PathBuf,
    key_directory: PathBuf,
    key: SecretKey,
    min_free: MinFree,
    measure: fn(&Path) -> io::Result<DiskSpace>,
    clock: SharedClock,
    last_attempt: Mutex<Attempt>,
    /// Set if this process has upgraded the data format without a backup.
    upgrade_failure: OnceLock<Failure>,
}

/// This process's latest attempt at a daily backup.
#[derive(Default)]
struct Attempt {
    day: Option<i64>,
    failure: Option<Failure>,
}

/// What `doctor` reports.
pub struct Status {
    pub directory: PathBuf,
    /// The time and path of the newest backup.
    pub newest: Option<(Time, PathBuf)>,
    /// Whether the directory has a copy of `secret.key`.
    pub has_key: bool,
    /// Why the latest daily backup failed.
    pub failure: Option<Failure>,
    /// Why this process has upgraded the data format without a backup.
    pub upgrade_failure: Option<Failure>,
}

impl fmt::Debug for AutoBackups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("AutoBackups").field(&self.directory).finish()
    }
}

impl AutoBackups {
    /// `data` is the canonical path of the data directory. Nothing is written yet.
    pub fn new(data: &Path, keys: &Keys, min_free: MinFree, clock: SharedClock) -> Arc<Self> {
        Arc::new(Self {
            data: data.to_owned(),
            directory: data.join(DIRECTORY),
            key_directory: keys.directory.clone(),
            key: keys.secret.clone(),
            min_free,
            measure: DiskSpace::measure,
            clock,
            last_attempt: Mutex::default(),
            upgrade_failure: OnceLock::new(),
        })
    }

    /// Counts a daily backup that the previous process left unfinished as today's failed attempt. It
    /// may have exhausted the memory, so repeating it could cause a crash loop.
    pub async fn discard_unfinished(&self) {
        let path = self.directory.join(DAILY_PARTIAL);
        if blocking(move || Ok(fs::remove_file(path)?)).await.is_ok() {
            self.last_attempt.lock().day = Some(day_of(self.clock.now()));
            self.record(Err(Failure::interrupted()));
        }
    }

    /// Writes the backup of this UTC date, unless it exists or has failed. `checkpoint` stores what
    /// the engine holds in memory, and returns the time up to which the heartbeats reflect all pings.
    pub async fn write_daily(
        self: &Arc<Self>,
        stores: &Stores,
        checkpoint: impl Future<Output = anyhow::Result<Time>>,
    ) {
        let now = self.clock.now();
        let day = day_of(now);
        let is_repeated = self.last_attempt.lock().day.replace(day) == Some(day);
        if is_repeated && self.last_attempt.lock().failure.is_some() {
            return;
        }
        let name = DAILY[day.rem_euclid(7) as usize];
        let write = async {
            let path = self.directory.join(name);
            // Verifying the checksum reads the whole file, so do that only once a day.
            let exists = move || match is_repeated {
                true => Ok(path.exists()),
                false => Ok(is_intact_backup_of(&path, day)),
            };
            if blocking(exists).await? {
                return Ok(());
            }
            let partial = Partial::create(self, DAILY_PARTIAL).await?;
            let pings_until = checkpoint.await?;
            let export = Export::of_running(stores.clone(), now, pings_until).await?;
            let file = partial.complete(export, name, Duration::MAX).await?;
            tracing::info!(file = %file.display(), "daily backup written");
            let backups = Arc::clone(self);
            if let Err(failure) = blocking(move || backups.delete_surplus(&file)).await {
                tracing::warn!(error = failure.cause, "cannot delete older daily backups");
            }
            Ok(())
        };
        self.record(write.await);
    }

    /// Backs up stores in their older `format`, unless opening them has required a repair.
    pub(crate) async fn write_before_upgrade(
        self: &Arc<Self>,
        stores: &Stores,
        format: u32,
        is_unchanged: bool,
    ) {
        let write = async {
            let deadline = self.clock.monotonic() + UPGRADE_TIMEOUT;
            let directory = self.directory.clone();
            blocking(move || prepare_upgrade(&directory)).await?;
            if !is_unchanged {
                let remedy = "to downgrade, use an earlier backup";
                return Err(Failure::new("the stores needed a repair", remedy));
            }
            let partial = Partial::create(self, UPGRADE_PARTIAL).await?;
            let export = Export::in_format(stores.clone(), format, self.clock.now()).await?;
            partial.complete(export, UPGRADE, deadline).await
        };
        let (from, to) = (format, crate::FORMAT);
        match write.await {
            Ok(file) => {
                tracing::info!(from, to, file = %file.display(), "upgrading the data format after a backup");
            }
            Err(failure) => {
                let Failure { cause, remedy } = self.upgrade_failure.get_or_init(|| failure);
                tracing::warn!(
                    from,
                    to,
                    error = cause,
                    remedy,
                    "upgrading the data format without a backup"
                );
            }
        }
    }

    /// Reads the header of each file, and therefore blocks.
    #[must_use]
    pub fn status(&self) -> Status {
        Status {
            directory: self.directory.clone(),
            newest: self.dated().max(),
            has_key: self.directory.join(secret::FILE).exists(),
            failure: self.failure(),
            upgrade_failure: self.upgrade_failure.get().cloned(),
        }
    }

    /// Whether the latest daily backup has failed. It reads no file.
    #[must_use]
    pub fn is_failing(&self) -> bool {
        self.last_attempt.lock().failure.is_some()
    }

    /// Why the latest daily backup has failed. It reads no file.
    #[must_use]
    pub fn failure(&self) -> Option<Failure> {
        self.last_attempt.lock().failure.clone()
    }

    /// The times of the backups. Reads the header of each file, and therefore blocks.
    #[must_use]
    pub fn dates(&self) -> Vec<Time> {
        self.dated().map(|(at, _)| at).collect()
    }

    fn dated(&self) -> impl Iterator<Item = (Time, PathBuf)> {
        let names = DAILY.into_iter().chain([UPGRADE]);
        let paths = names.map(|name| self.directory.join(name));
        paths.filter_map(|path| Some((created_at(&path)?, path)))
    }

    /// Deletes the oldest daily files that do not fit on the disk. `written` always stays: after a
    /// wrong clock it can look oldest, and would then be written again every minute.
    fn delete_surplus(&self, written: &Path) -> Result<(), Failure> {
        let total = (self.measure)(&self.directory)?.bytes.total;
        let kept = daily_backups_kept(written.metadata()?.len(), total);
        let mut others = Vec::from(DAILY.map(|name| self.directory.join(name)));
        others.retain(|path| path != written && path.exists());
        others.sort_by_cached_key(|path| Reverse(created_at(path)));
        for path in others.iter().skip(kept - 1) {
            if let Err(error) = fs::remove_file(path) {
                tracing::warn!(file = %path.display(), %error, "cannot delete an older daily backup");
            }
        }
        Ok(())
    }

    fn record(&self, result: Result<(), Failure>) {
        if let Err(Failure { cause, remedy }) = &result {
            tracing::warn!(error = cause, remedy, "daily backup failed");
        }
        self.last_attempt.lock().failure = result.err();
    }
}

fn created_at(path: &Path) -> Option<Time> {
    Reader::peek(path).map(|head| Time::from_millis(head.made_ms))
}

fn is_intact_backup_of(path: &Path, day: i64) -> bool {
    let opened = Reader::open(path).ok().flatten();
    opened.is_some_and(|(head, _)| day_of(Time::from_millis(head.made_ms)) == day)
}

/// Renames the previous upgrade's backup, which must not be mistaken for this one's. Fails if an
/// earlier start was killed during its backup, because that could happen at every start.
fn prepare_upgrade(directory: &Path) -> Result<(), Failure> {
    match fs::rename(directory.join(UPGRADE), directory.join(PREVIOUS_UPGRADE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
        Ok(()) | Err(_) => {}
    }
    match fs::remove_file(directory.join(UPGRADE_PARTIAL)) {
        Ok(()) => Err(Failure::interrupted()),
        Err(_) => Ok(()),
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    tokio::task::spawn_blocking(work).await?
}

#[cfg(test)]
mod tests;
