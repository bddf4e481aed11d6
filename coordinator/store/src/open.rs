//! Opens both stores of a data directory and detects corruption.
//!
//! A storage engine may silently drop the end of a corrupt file, so each store records the other's
//! position. A store that is behind the recorded position has lost acknowledged writes, and startup
//! fails. The same happens to a directory that was copied while in use. `recover` accepts the loss.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use vigilmon_common::id::Epoch;
use vigilmon_common::plural::pluralize;
use vigilmon_common::shell::shell_word;
use vigilmon_common::text::abbreviated_to;

use super::data_dir::{DataDir, DataDirError};
use super::error::Cause;
use super::fjall_tables::FjallTables;
use super::history_store::{HistoryStore, Witness};
use super::keyspace_repair::Broken;
use super::owner::{Failure, catch_panic};
use super::record::Seal;
use super::record::state::{rejoined, restored};
use super::{
    Entry, State, StateStore, StoreError, Stores, TreeStateStore, journals, keyspace_repair,
    sled_state,
};

/// The directory in which [`recover`] keeps the original files of what it changes.
const ORIGINALS: &str = "before-recovery";
/// The number of stray entries that an error lists.
const STRAYS_SHOWN: usize = 20;

/// Why the stores cannot be opened. The message includes the path and the fix.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The data directory is unusable.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The disk is full or read-only, or permission was denied.
    #[error("the {store} store in {} cannot be opened: {cause}; free up space or repair the disk, or \
         make this user the owner of the files", .directory.display())]
    Disk {
        /// `state` or `history`.
        store: &'static str,
        /// The store's directory.
        directory: PathBuf,
        /// The operating system's error message.
        cause: String,
    },
    /// A store is corrupt or incomplete.
    #[error("the {store} store in {} is {}", .directory.display(), explain(.store, .damage, .cause, .data, .backup.as_deref()))]
    Damaged {
        /// `state` or `history`.
        store: &'static str,
        /// The store's directory.
        directory: PathBuf,
        /// The data directory.
        data: PathBuf,
        damage: Damage,
        cause: String,
        /// The newest backup that was found.
        backup: Option<PathBuf>,
    },
    /// The state is intact, but the history that it refers to does not exist.
    #[error("the history store {} is missing; put it back, or start the coordinator once with \
         --allow-missing-history to keep the configuration and open incidents and continue with \
         an empty history", .directory.display())]
    HistoryMissing {
        /// Where the history store is expected.
        directory: PathBuf,
    },
    /// The state holds a record that this version cannot read.
    #[error(
        "{0}; run the version that wrote it or a newer one, with the secret.key that was in use at \
         the time"
    )]
    Unreadable(StoreError),
}

/// The kind of an [`OpenError::Damaged`], which determines its remedy.
#[derive(Debug, Eq, PartialEq)]
pub enum Damage {
    /// Writes or files are missing. [`recover`] keeps the rest.
    Incomplete,
    /// A history file has invalid contents. [`recover`] drops it.
    Unreadable,
    /// The store must be replaced with an earlier copy.
    Corrupt,
}

/// The cause, followed by one remedy per line, starting with the one that loses the least.
fn explain(
    store: &str,
    damage: &Damage,
    cause: &str,
    data: &Path,
    backup: Option<&Path>,
) -> String {
    let old = unused_name(data);
    let (file, newest) = match backup.map(|it| it.trim_prefix(data)) {
        Some(name) => (
            Path::new(&old).join(name).display().to_string(),
            format!("the newest backup is {}", name.display()),
        ),
        None => (
            "FILE".to_owned(),
            "no backup was found in the data directory".to_owned(),
        ),
    };
    let (problem, recover) = match damage {
        Damage::Incomplete => (
            format!(
                "incomplete: {cause}\nThe directory was copied while in use, or a file is damaged."
            ),
            "Start once with --recover to keep all readable data. The latest changes can be lost."
                .to_owned(),
        ),
        Damage::Unreadable => (
            format!("unreadable: {cause}"),
            "Start once with --recover to drop the damaged files. This loses the history in them."
                .to_owned(),
        ),
        Damage::Corrupt => (
            format!("corrupt: {cause}"),
            format!(
                "Replace the {store} directory with an earlier copy, and start once with \
                 --recover. This loses the {store} since that copy."
            ),
        ),
    };
    let mut lines = vec![
        problem,
        "Use the first of these remedies that you can:".to_owned(),
        format!("- {recover}"),
    ];
    lines.push(format!(
        "- Restore a backup ({newest}). This loses all later changes. Run: mv {data} {old} && \
         vigilmon-coordinator restore {file} --data {data} --keys {old}",
        data = shell_word(&data.display().to_string()),
        old = shell_word(&old),
        file = shell_word(&file),
    ));
    if store == "history" && *damage != Damage::Incomplete {
        lines.push(
            "- Move the history directory away, and start once with --allow-missing-history. \
             This keeps the configuration, but loses all uptime and logs."
                .to_owned(),
        );
    }
    lines.push(
        "For containers and separate keys, see docs/operations/backup-and-restore.md.".to_owned(),
    );
    lines.join("\n")
}

/// A name to which the data directory can be moved. `mv` would nest it in an existing directory.
fn unused_name(data: &Path) -> String {
    let mut name = format!("{}.old", data.display());
    while Path::new(&name).exists() {
        name += ".old";
    }
    name
}

/// The open stores and the loaded state.
pub struct Opened {
    pub stores: Stores,
    pub state: State,
}

/// Opens both stores of a data directory, or creates them with the epoch `fresh`. A corrupt state
/// store is left unchanged, but the history store may already have run its crash recovery.
///
/// # Errors
/// A store is corrupt or was written by another version, or the disk is full.
pub async fn open(data: &DataDir, fresh: Epoch, seal: Arc<dyn Seal>) -> Result<Opened, OpenError> {
    let is_first_opening = data.begin_opening();
    reject_stray_entries(data)?;
    let path = data.state();
    let of_state = |cause: Cause| open_error(data, "state", &path, &cause);
    let copy = path.with_extension("opening");
    finish_replacing(&path).map_err(of_state)?;
    if !path.exists() && copy.exists() {
        fs::rename(&copy, &path).map_err(|e| of_state(e.into()))?;
    }
    if !path.exists() {
        if data.history().exists() {
            let reason = "it is missing, but the history store exists";
            return Err(of_state(Cause::new(reason)));
        }
        let create = |dir: &Path| sled_state::create(dir, fresh);
        create_atomically(&path, create).map_err(of_state)?;
    }
    // Replaying the history's journal takes as long as copying and scanning a large state.
    let history = data.history();
    let tables = tokio::task::spawn_blocking(move || open_existing_tables(&history));
    // Opening repairs apparent torn writes. Keep a copy to restore if the store proves corrupt.
    if let Err(cause) = copy_files(&path, &copy) {
        drop((fs::remove_dir_all(&copy), tables.await));
        return Err(of_state(cause));
    }
    let opened = open_split(data, seal).await;
    let tables = tables.await.unwrap_or_else(|error| Err(Cause::new(error)));
    let opened = match opened {
        Ok((state_store, state)) => open_history(data, tables, state_store, &state)
            .await
            .map(|stores| Opened { stores, state }),
        Err(error) => Err(error),
    };
    match &opened {
        Err(OpenError::Damaged { store: "state", .. }) => restore_copy(&copy, &path),
        _ => fs::remove_dir_all(&copy).map_err(Cause::from),
    }
    .map_err(of_state)?;
    let opened = opened?;
    let upgraded = data.upgrade(&opened.stores, is_first_opening).await;
    upgraded.map_err(|e| of_state(e.into()))?;
    Ok(opened)
}

fn reject_stray_entries(data: &DataDir) -> Result<(), DataDirError> {
    let strays = keyspace_repair::stray_entries(&data.history());
    if strays.is_empty() {
        return Ok(());
    }
    let paths = strays.iter().map(|path| {
        let relative = path.trim_prefix(data.path());
        relative.display().to_string()
    });
    let found = abbreviated_to(paths, STRAYS_SHOWN);
    let directory = data.path().to_owned();
    Err(DataDirError::StrayEntries { directory, found })
}

/// Like [`open`], but replaces a missing history with an empty one. The state is then rewritten as
/// a restore would write it, with `fresh` as its epoch. An existing history is never discarded.
///
/// # Errors
/// The same as [`open`], except for [`OpenError::HistoryMissing`].
pub async fn open_allowing_missing_history(
    data: &DataDir,
    fresh: Epoch,
    seal: Arc<dyn Seal>,
) -> Result<Opened, OpenError> {
    match open(data, fresh, Arc::clone(&seal)).await {
        Err(OpenError::HistoryMissing { .. }) => {}
        opened => return opened,
    }
    let path = data.state();
    let failed = |error: StoreError| open_error(data, "state", &path, &Cause::new(error));
    let (store, state, _) = open_state(data, Arc::clone(&seal)).await?;
    let entries = store.export().await.map_err(failed)?;
    store.close().await.map_err(failed)?;
    drop(store);
    let writes = restored(entries, fresh, None, &state).into_iter();
    let records = writes.filter_map(|(key, value)| Some((key, value?)));
    replace(&path, records.collect()).map_err(|cause| open_error(data, "state", &path, &cause))?;
    tracing::warn!(
        directory = %data.history().display(),
        "the history store is missing; starting with an empty history"
    );
    open(data, fresh, seal).await
}

/// Drops the damaged files of the history, makes the stores consistent with each other, and gives
/// the state the epoch `fresh`. Stores that are intact or have another fault are left for [`open`].
pub async fn recover(data: &DataDir, fresh: Epoch, seal: Arc<dyn Seal>) -> Result<(), OpenError> {
    let of_state = |cause: Cause| open_error(data, "state", &data.state(), &cause);
    let of_history = |cause: Cause| open_error(data, "history", &data.history(), &cause);
    let state_failed = |error: StoreError| of_state(Cause::new(error));
    let history_failed = |error: StoreError| of_history(Cause::new(error));
    let incomplete = match open(data, fresh, Arc::clone(&seal)).await {
        Ok(opened) => {
            opened.stores.state.close().await.map_err(state_failed)?;
            // This fails if a compaction has read a damaged file.
            let _ = opened.stores.history.close().await;
            None
        }
        Err(OpenError::Damaged {
            damage: Damage::Incomplete,
            cause,
            ..
        }) => Some(format!("incomplete: {cause}")),
        Err(OpenError::Damaged {
            store: "history", ..
        }) => None,
        Err(_) => return Ok(()),
    };
    let broken = keyspace_repair::find_by_reading(&data.history()).map_err(of_history)?;
    if incomplete.is_none() && broken.is_empty() {
        return Ok(());
    }
    let reason = incomplete.as_deref().unwrap_or("damaged history files");
    let originals = data.path().join(ORIGINALS).join(fresh.to_string());
    tracing::warn!(reason, originals = %originals.display(), "recovering the data directory");
    copy_files(&data.state(), &originals.join("state")).map_err(of_state)?;
    let history =
        catch_panic(|| repair_history(&data.history(), broken, &originals)).map_err(of_history)?;
    let (store, state, _) = open_state(data, seal).await?;
    let mut records = store.records().await.map_err(state_failed)?;
    store.close().await.map_err(state_failed)?;
    drop(store);
    let witnessed = history.witnessed(state.epoch).map_err(of_history)?;
    records.extend(rejoined(&state, fresh, witnessed, history.last()));
    replace(&data.state(), records).map_err(of_state)?;
    let skipped = history.skip_pings(last_applied_ping(&state)).await;
    history.close().await.and(skipped).map_err(history_failed)
}

fn repair_history(
    path: &Path,
    found: Vec<Broken>,
    originals: &Path,
) -> Result<HistoryStore, Cause> {
    let mut repaired = Vec::new();
    for directory in found.iter().map(Broken::at_risk).filter(|it| it.exists()) {
        let name = directory.strip_prefix(path).map_err(Cause::new)?;
        copy_files(directory, &originals.join(name))?;
    }
    sync_files(originals)?;
    for broken in found {
        repaired.push((broken.repair()?, broken.directory));
    }
    // A repaired catalog can list further broken keyspaces. They were saved with it.
    for broken in keyspace_repair::find(path)? {
        repaired.push((broken.repair()?, broken.directory));
    }
    let tables = match FjallTables::open(path) {
        Err(cause) if cause.is_journal_damage() => {
            journals::discard(path, originals)?;
            tracing::warn!("history journals emptied; after a crash, up to a day may be missing");
            FjallTables::open(path)?
        }
        opened => opened?,
    };
    for (emptied, directory) in repaired {
        // A pooled keyspace without files has no table.
        let table = tables.name_at(&directory);
        let table = table.as_deref().unwrap_or("results");
        tracing::warn!(
            table,
            emptied,
            "history table repaired; it may lack entries"
        );
    }
    HistoryStore::with_tables(
        Arc::new(tables),
        None,
        Failure::in_directory("history", path),
    )
}

/// Opens the state store, first rewriting it if any value exceeds the current size limit. The state
/// is small, and is loaded in full at startup anyway.
async fn open_split(
    data: &DataDir,
    seal: Arc<dyn Seal>,
) -> Result<(TreeStateStore, State), OpenError> {
    let (store, state, has_large_values) = open_state(data, Arc::clone(&seal)).await?;
    if !has_large_values {
        return Ok((store, state));
    }
    let path = data.state();
    let failed = |error: StoreError| open_error(data, "state", &path, &Cause::new(error));
    let records = store.records().await.map_err(failed)?;
    store.close().await.map_err(failed)?;
    drop(store);
    match replace(&path, records) {
        Ok(()) => tracing::info!("state store rewritten with smaller records"),
        // The store is unchanged, and splits new values regardless.
        Err(error) => tracing::warn!(%error, "cannot rewrite the state store with smaller records"),
    }
    let (store, state, _) = open_state(data, seal).await?;
    Ok((store, state))
}

async fn open_state(
    data: &DataDir,
    seal: Arc<dyn Seal>,
) -> Result<(TreeStateStore, State, bool), OpenError> {
    let path = data.state();
    let damaged = |cause: Cause| open_error(data, "state", &path, &cause);
    let (store, has_large_values) =
        catch_panic(|| sled_state::open(&path, seal)).map_err(damaged)?;
    let loaded = store.load().await;
    if loaded.is_err() {
        // Report the load error, even if closing fails too.
        let _ = store.close().await;
    }
    match loaded {
        Ok(state) => Ok((store, state, has_large_values)),
        Err(error @ StoreError::Unreadable { .. }) => Err(OpenError::Unreadable(error)),
        Err(error) => Err(damaged(Cause::new(error))),
    }
}

fn open_existing_tables(dir: &Path) -> Result<Option<FjallTables>, Cause> {
    let open = || catch_panic(|| FjallTables::open(dir));
    dir.try_exists()?.then(open).transpose().map_err(|cause| {
        let broken = keyspace_repair::find(dir).unwrap_or_default();
        let problems: Vec<_> = broken.into_iter().map(|it| it.problem).collect();
        if !cause.is_disk_error() && !problems.is_empty() {
            Cause::incomplete(problems.join(", "))
        } else if cause.is_journal_damage() {
            Cause::incomplete(cause)
        } else if cause.is_damage() {
            // Every table opens, so `recover` has no file that it could drop.
            Cause::new(format!("its list of tables is damaged ({cause})"))
        } else {
            cause
        }
    })
}

/// The number of the last ping that the state reflects.
fn last_applied_ping(state: &State) -> u64 {
    let durables = state.heartbeat_durables.values();
    durables
        .map(|it| it.seq)
        .fold(state.last_applied_ping, u64::max)
}

async fn open_history(
    data: &DataDir,
    existing: Result<Option<FjallTables>, Cause>,
    state_store: TreeStateStore,
    state: &State,
) -> Result<Stores, OpenError> {
    let path = data.history();
    let history_error = |cause: Cause| open_error(data, "history", &path, &cause);
    let pinged = last_applied_ping(state);
    let tables = match existing.map_err(history_error)? {
        Some(tables) => tables,
        // A new or restored state refers to no history yet.
        None if state.applied.0 == 0 && pinged == 0 => {
            create_atomically(&path, HistoryStore::create).map_err(history_error)?;
            catch_panic(|| FjallTables::open(&path)).map_err(history_error)?
        }
        None => {
            let _ = state_store.close().await;
            return Err(OpenError::HistoryMissing { directory: path });
        }
    };
    let committed = state_store.committed();
    let witness = Witness {
        epoch: state.epoch,
        written: committed.load(Ordering::Acquire),
        committed,
    };
    let failure = Failure::in_directory("history", &path);
    let history =
        catch_panic(|| HistoryStore::with_tables(Arc::new(tables), Some(witness), failure));
    let history = history.map_err(history_error)?;
    let witnessed = history.witnessed(state.epoch).map_err(history_error)?;
    let stores = Stores::new(Arc::new(state_store), Arc::new(history));
    let history = &stores.history;
    let positions = [
        ("state", "commit", state.commit.0, witnessed.0),
        ("history", "result group", history.last().0, state.applied.0),
        ("history", "ping", history.last_ping(), pinged),
    ];
    let behind = positions
        .into_iter()
        .find(|(.., last, expected)| last < expected);
    let lost = behind.map(|(store, unit, last, expected)| {
        let missing = pluralize(expected - last, unit);
        let cause = format!("it ends at {unit} {last}, expected {expected} ({missing} missing)");
        open_error(
            data,
            store,
            &data.path().join(store),
            &Cause::incomplete(cause),
        )
    });
    match lost {
        None => Ok(stores),
        Some(lost) => {
            let _ = stores.close().await;
            Err(lost)
        }
    }
}

fn open_error(data: &DataDir, store: &'static str, dir: &Path, cause: &Cause) -> OpenError {
    let dir = dir.to_owned();
    if cause.is_disk_error() {
        return OpenError::Disk {
            store,
            directory: dir,
            cause: cause.to_string(),
        };
    }
    let damage = if cause.is_incomplete() {
        Damage::Incomplete
    } else if cause.is_damage() {
        Damage::Unreadable
    } else {
        Damage::Corrupt
    };
    OpenError::Damaged {
        store,
        directory: dir,
        data: data.path().to_owned(),
        damage,
        cause: cause.to_string(),
        backup: data.newest_backup(),
    }
}

/// Creates a store in a temporary directory, and renames it when it is complete.
pub(super) fn create_atomically(
    dir: &Path,
    create: impl FnOnce(&Path) -> Result<(), Cause>,
) -> Result<(), Cause> {
    let unfinished = dir.with_extension("new");
    if unfinished.exists() {
        fs::remove_dir_all(&unfinished)?;
    }
    catch_panic(|| create(&unfinished))?;
    // Storage engines sync their logs, but not all their other files.
    sync_files(&unfinished)?;
    fs::rename(&unfinished, dir)?;
    let parent = dir.parent().unwrap_or(dir);
    File::open(parent)?.sync_all()?;
    Ok(())
}

/// Syncs a directory recursively.
fn sync_files(dir: &Path) -> Result<(), Cause> {
    let mut dirs = vec![dir.to_owned()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(&dir)? {
            let entry = entry?;
            match entry.file_type()?.is_dir() {
                true => dirs.push(entry.path()),
                false => File::open(entry.path())?.sync_all()?,
            }
        }
        File::open(&dir)?.sync_all()?;
    }
    Ok(())
}

/// The temporary paths of a replacement: the complete new store and the old store.
fn replacement(path: &Path) -> [PathBuf; 2] {
    ["whole", "former"].map(|name| path.with_extension(name))
}

/// Replaces a closed store with one that contains `records`. After a crash at any point,
/// [`finish_replacing`] finds one of the two intact.
fn replace(path: &Path, records: Vec<Entry>) -> Result<(), Cause> {
    let [new_store, old_store] = replacement(path);
    let writes = records.into_iter().map(|(key, value)| (key, Some(value)));
    let writes = writes.collect();
    create_atomically(&new_store, |dir| sled_state::create_with(dir, writes))?;
    fs::rename(path, &old_store)?;
    finish_replacing(path).inspect_err(|_| {
        if !path.exists() {
            // If this also fails, the next start uses the new store.
            let _ = fs::rename(&old_store, path);
        }
    })
}

/// Completes a replacement. The new store takes effect once the old one has been moved away.
fn finish_replacing(path: &Path) -> Result<(), Cause> {
    let [new_store, old_store] = replacement(path);
    if !path.exists() && new_store.exists() {
        fs::rename(&new_store, path)?;
        File::open(path.parent().unwrap_or(path))?.sync_all()?;
    }
    for leftover in [new_store, old_store] {
        if path.exists() && leftover.exists() {
            fs::remove_dir_all(leftover)?;
        }
    }
    Ok(())
}

/// Copies a directory recursively, replacing `to`.
fn copy_files(from: &Path, to: &Path) -> Result<(), Cause> {
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    let mut dirs = vec![(from.to_owned(), to.to_owned())];
    while let Some((from, to)) = dirs.pop() {
        fs::create_dir_all(&to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            let target = to.join(entry.file_name());
            if entry.file_type()?.is_dir() {
                dirs.push((entry.path(), target));
            } else {
                fs::copy(entry.path(), target)?;
            }
        }
    }
    Ok(())
}

/// Replaces the store with the copy made before opening it.
fn restore_copy(copy: &Path, path: &Path) -> Result<(), Cause> {
    sync_files(copy)?;
    fs::remove_dir_all(path)?;
    Ok(fs::rename(copy, path)?)
}
