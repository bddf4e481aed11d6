//! Damaged data files and stray entries in the history store, and the recovery from them.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::TryStreamExt;
use vigilmon_common::id::Epoch;
use vigilmon_common::response_times::HOUR;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, Span, UptimeMark};

use super::fixture::{files_below, open_directory, opened};
use super::samples::{self, DAY_START};
use crate::fjall_tables::FjallTables;
use crate::history::{day_of, month_of};
use crate::tables::Table;
use crate::{
    Change, DataDir, Plain, ResultQuery, StoreError, Stores, backup, damaged_files, recover,
};

const HOURS: u32 = 4;
const DAY: Table = Table::Day(day_of(DAY_START));

fn start_of(hour: u32) -> Time {
    DAY_START + HOUR * hour
}

/// A closed directory. Its day table has one file for each hour, and its marks have one file.
async fn populated_directory() -> (tempfile::TempDir, DataDir) {
    let directory = tempfile::tempdir().unwrap();
    let (data, opened) = open_directory(directory.path()).await;
    let stores = opened.unwrap().stores;
    let history = &stores.history;
    for hour in 0..HOURS {
        let (from, to) = (start_of(hour), Some(start_of(hour + 1)));
        let no = history.append(&[samples::up(1, 1, from)]).await.unwrap();
        let monitor = Change::PutMonitor(Box::new(samples::monitor(1)));
        let changes = vec![monitor, Change::SetApplied(no)];
        stores.state.commit(changes).await.unwrap();
        history
            .compact_results(no, start_of(hour + 2))
            .await
            .unwrap();
        let state = MarkState::Running;
        history
            .mark(&[UptimeMark { state, from, to }])
            .await
            .unwrap();
    }
    stores.close().await.unwrap();
    FjallTables::open(&data.history())
        .unwrap()
        .flush(Table::Marks);
    (directory, data)
}

/// The data files of a table, oldest first.
fn files_of(data: &DataDir, table: Table) -> Vec<PathBuf> {
    let keyspace = FjallTables::open(&data.history()).unwrap().path(table);
    let mut files = Vec::new();
    files_below(&keyspace.join("tables"), &mut files);
    files.sort();
    files
}

/// Flips one bit. A negative offset counts from the end.
fn flip(file: &Path, offset: isize) {
    let mut bytes = fs::read(file).unwrap();
    let position = offset.rem_euclid(bytes.len().cast_signed());
    bytes[position.cast_unsigned()] ^= 1;
    fs::write(file, bytes).unwrap();
}

const IN_FIRST_BLOCK: isize = 40;
const IN_TRAILER: isize = -20;

/// The hours of a period that have a result.
async fn hours(stores: &Stores, from: u32, to: u32) -> Result<Vec<u32>, StoreError> {
    let (from, to) = (start_of(from), start_of(to));
    let query = ResultQuery::all(samples::monitor_id(1), Span { from, to });
    let found = stores.history.results(&query).await?;
    let has_result = |hour: &u32| {
        found
            .iter()
            .any(|one| one.result.started == start_of(*hour))
    };
    Ok((0..HOURS).filter(has_result).collect())
}

async fn recovered(data: &DataDir) -> Stores {
    let epoch = Epoch::from_bytes([9; 16]);
    recover(data, epoch, Arc::new(Plain)).await.unwrap();
    let opened = opened(data).await.unwrap();
    assert_eq!(opened.state.monitors.len(), 1);
    opened.stores
}

fn contents(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files = Vec::new();
    files_below(directory, &mut files);
    files.retain(|file| file.extension().is_none_or(|extension| extension != "jnl"));
    files.sort();
    let read = |file: PathBuf| (file.clone(), fs::read(file).unwrap());
    files.into_iter().map(read).collect()
}

#[tokio::test]
async fn a_damaged_block_fails_only_the_queries_that_read_it() {
    let (_directory, data) = populated_directory().await;
    flip(&files_of(&data, DAY)[1], IN_FIRST_BLOCK);
    let stores = opened(&data).await.unwrap().stores;
    let error = hours(&stores, 0, HOURS).await.unwrap_err().to_string();
    for part in [&DAY.name(), "--recover"] {
        assert!(error.contains(part), "{error}");
    }
    assert!(!error.contains("free up space"), "{error}");
    assert_eq!(stores.failure(), None);
    assert_eq!(hours(&stores, 2, HOURS).await.unwrap(), [2, 3]);
    let result = samples::up(1, 1, start_of(HOURS));
    stores.history.append(&[result]).await.unwrap();

    // Housekeeping cannot skip the block.
    assert!(stores.history.summarize(start_of(24)).await.is_err());
    assert!(stores.failure().is_some());
}

#[tokio::test]
async fn damaged_summaries_fail_only_the_backup() {
    let (_directory, data) = populated_directory().await;
    let stores = opened(&data).await.unwrap().stores;
    while stores.history.summarize(start_of(24)).await.unwrap() {}
    stores.close().await.unwrap();
    let month = Table::Month(month_of(DAY_START));
    FjallTables::open(&data.history()).unwrap().flush(month);
    flip(&files_of(&data, month)[0], IN_FIRST_BLOCK);
    let back_up = async |stores: &Stores| {
        let pieces = backup::stream(stores.clone(), DAY_START, DAY_START).await;
        pieces.unwrap().try_concat().await
    };

    let stores = opened(&data).await.unwrap().stores;
    let error = back_up(&stores).await.unwrap_err().to_string();
    assert!(error.contains(&month.name()), "{error}");
    assert_eq!(stores.failure(), None);
    stores.close().await.unwrap();
    back_up(&recovered(&data).await).await.unwrap();
}

#[tokio::test]
async fn damaged_marks_prevent_startup_until_they_are_recovered() {
    let (_directory, data) = populated_directory().await;
    flip(&files_of(&data, Table::Marks)[0], IN_FIRST_BLOCK);
    let error = opened(&data).await.err().unwrap().to_string();
    for part in ["`marks` is damaged", "once with --recover to drop"] {
        assert!(error.contains(part), "{error}");
    }
    let history = recovered(&data).await.history;
    // They were still in the journal.
    assert_eq!(history.marks(Time::EPOCH).await.unwrap().len(), 4);
}

#[tokio::test]
async fn recovery_drops_exactly_the_damaged_files_and_saves_the_originals() {
    let cases: [&[(usize, isize)]; 5] = [
        &[(1, IN_FIRST_BLOCK)],
        &[(2, IN_TRAILER)],
        &[(0, IN_TRAILER), (3, IN_FIRST_BLOCK)],
        &[(1, IN_TRAILER), (2, IN_TRAILER)],
        &[0, 1, 2, 3].map(|hour| (hour, IN_FIRST_BLOCK)),
    ];
    for damage in cases {
        let (_directory, data) = populated_directory().await;
        let files = files_of(&data, DAY);
        assert_eq!(files.len(), 4);
        for (hour, offset) in damage {
            flip(&files[*hour], *offset);
        }
        let original = fs::read(&files[damage[0].0]).unwrap();
        let stores = recovered(&data).await;
        let is_kept = |hour: &u32| damage.iter().all(|(damaged, _)| *damaged != *hour as usize);
        let kept = Vec::from_iter((0..HOURS).filter(is_kept));
        assert_eq!(hours(&stores, 0, HOURS).await.unwrap(), kept, "{damage:?}");
        while stores.history.summarize(start_of(24)).await.unwrap() {}
        let saved = contents(&data.path().join("before-recovery"));
        assert!(saved.iter().any(|(_, bytes)| *bytes == original));
    }
}

#[tokio::test]
async fn an_interrupted_recovery_can_be_repeated() {
    let (_directory, data) = populated_directory().await;
    let file = &files_of(&data, DAY)[0];
    flip(file, IN_FIRST_BLOCK);
    damaged_files::replace(file.ancestors().nth(2).unwrap()).unwrap();
    let stores = recovered(&data).await;
    assert_eq!(hours(&stores, 0, HOURS).await.unwrap(), [1, 2, 3]);
}

#[tokio::test]
async fn stray_entries_are_listed_and_nothing_changes() {
    let (_directory, data) = populated_directory().await;
    let tables = files_of(&data, DAY)[0].parent().unwrap().to_owned();
    let file = tables.join(".nfs000000000001");
    let directories = [
        tables.join("@eaDir"),
        data.history().join("keyspaces/@eaDir"),
    ];
    fs::write(&file, "x").unwrap();
    // The storage engines ignore these.
    fs::write(tables.join(".DS_Store"), "x").unwrap();
    let harmless = ["state", "state/blobs", "history", "history/keyspaces/0"];
    let harmless = harmless.map(|parent| data.path().join(parent).join("@eaDir"));
    for directory in directories.iter().chain(&harmless) {
        fs::create_dir(directory).unwrap();
    }
    let before = contents(data.path());
    recover(&data, samples::EPOCH, Arc::new(Plain))
        .await
        .unwrap();
    let error = opened(&data).await.err().unwrap().to_string();
    for stray in directories.iter().chain([&file]) {
        let relative = stray.strip_prefix(data.path()).unwrap();
        assert!(error.contains(relative.to_str().unwrap()), "{error}");
    }
    assert!(contents(data.path()) == before);

    fs::remove_file(file).unwrap();
    directories.iter().try_for_each(fs::remove_dir).unwrap();
    let stores = opened(&data).await.unwrap().stores;
    assert_eq!(hours(&stores, 0, HOURS).await.unwrap(), [0, 1, 2, 3]);
}

#[tokio::test]
async fn a_copy_without_empty_files_opens() {
    let (_directory, data) = populated_directory().await;
    fs::remove_file(data.history().join("lock")).unwrap();
    let stores = opened(&data).await.unwrap().stores;
    assert_eq!(hours(&stores, 0, HOURS).await.unwrap(), [0, 1, 2, 3]);
}

#[tokio::test]
async fn a_catalog_without_its_manifest_does_not_cause_tables_to_be_deleted() {
    for missing in ["keyspaces/0/current", "keyspaces/0"] {
        let (_directory, data) = populated_directory().await;
        let files = files_of(&data, DAY);
        fs::rename(data.history().join(missing), data.path().join("lost")).unwrap();
        recover(&data, samples::EPOCH, Arc::new(Plain))
            .await
            .unwrap();
        let error = opened(&data).await.err().unwrap().to_string();
        assert!(error.contains("keyspaces/0/current is missing"), "{error}");
        assert!(files.iter().all(|file| file.exists()));
    }
}

#[tokio::test]
async fn a_damaged_catalog_is_not_changed_and_the_error_does_not_promise_a_recovery() {
    let (_directory, data) = populated_directory().await;
    let results = files_of(&data, DAY);
    let mut catalog = Vec::new();
    files_below(&data.history().join("keyspaces/0/tables"), &mut catalog);
    catalog.iter().for_each(|file| flip(file, IN_FIRST_BLOCK));
    recover(&data, samples::EPOCH, Arc::new(Plain))
        .await
        .unwrap();
    let error = opened(&data).await.err().unwrap().to_string();
    assert!(error.contains("its list of tables is damaged"), "{error}");
    assert!(!error.contains("drop the damaged files"), "{error}");
    assert!(results.iter().chain(&catalog).all(|file| file.exists()));
}

/// The directory of a table, which has only its current manifest.
fn keyspace_of(data: &DataDir, table: Table) -> PathBuf {
    let keyspace = FjallTables::open(&data.history()).unwrap().path(table);
    crate::keyspace_repair::open(&keyspace).unwrap();
    keyspace
}

#[tokio::test]
async fn a_table_without_a_valid_manifest_prevents_startup_and_keeps_its_files() {
    for (file, is_removed, problem) in [
        ("current", true, "current is missing"),
        ("current", false, "does not match its checksum"),
        ("v", false, "does not match its checksum"),
    ] {
        let (_directory, data) = populated_directory().await;
        let keyspace = keyspace_of(&data, DAY);
        let mut entries = fs::read_dir(&keyspace).unwrap().flatten();
        let entry = entries.find(|it| it.file_name().to_string_lossy().starts_with(file));
        match is_removed {
            true => fs::remove_file(entry.unwrap().path()).unwrap(),
            false => flip(&entry.unwrap().path(), 20),
        }
        let before = contents(&keyspace);
        let error = opened(&data).await.err().unwrap().to_string();
        for part in [problem, "once with --recover to keep"] {
            assert!(error.contains(part), "{error}");
        }
        assert!(contents(&keyspace) == before);
        let kept = hours(&recovered(&data).await, 0, HOURS).await.unwrap();
        // A damaged manifest may be unusable.
        assert!(kept == [0, 1, 2, 3] || (file == "v" && kept.is_empty()));
    }
}

#[tokio::test]
async fn a_table_without_a_directory_prevents_startup_until_it_is_recovered() {
    let (_directory, data) = populated_directory().await;
    fs::remove_dir_all(keyspace_of(&data, Table::Marks)).unwrap();
    let error = opened(&data).await.err().unwrap().to_string();
    assert!(error.contains("current is missing"), "{error}");
    let history = recovered(&data).await.history;
    // They were still in the journal.
    assert_eq!(history.marks(Time::EPOCH).await.unwrap().len(), 4);
}

#[tokio::test]
async fn a_replaced_table_and_an_unlisted_directory_need_no_recovery() {
    let (_directory, data) = populated_directory().await;
    fs::remove_file(keyspace_of(&data, Table::Audit).join("current")).unwrap();
    // Earlier versions started without verifying the manifests.
    let db = fjall::Database::builder(data.history()).open().unwrap();
    db.keyspace("audit", Default::default).unwrap();
    drop(db);
    fs::create_dir(data.history().join("keyspaces/99")).unwrap();
    opened(&data).await.unwrap().stores.close().await.unwrap();
}
