//! Corrupt files must cause an error with the directory and the fix, never a panic or silent data
//! loss.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::Epoch;
use vigilmon_common::time::Time;

use super::fixture::{copy, files_below, open_directory, opened};
use super::samples::{self, DAY_START};
use crate::history_store::HistoryStore;
use crate::open::{create_atomically, open_allowing_missing_history};
use crate::{COMPACTION_AGE, Change, DataDir, HistoryNo, OpenError, Opened, Plain, ResultQuery};

const COMMITS: u64 = 20;

/// A closed data directory with state, results and pings.
async fn populated_directory() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let data = DataDir::open(directory.path()).unwrap();
    let stores = opened(&data).await.unwrap().stores;
    for n in 1..=COMMITS {
        let started = DAY_START + Duration::from_secs(n * 60);
        let group: Vec<_> = (0..50).map(|m| samples::up(m, 1, started)).collect();
        let no = stores.history.append(&group).await.unwrap();
        let changes = vec![
            Change::PutMonitor(Box::new(samples::monitor(n))),
            Change::PutIncident(Box::new(samples::incident(n, 40_000))),
            Change::SetApplied(no),
        ];
        stores.state.commit(changes).await.unwrap();
    }
    let later = DAY_START + Duration::from_mins(5) + COMPACTION_AGE;
    stores
        .history
        .compact_results(HistoryNo(COMMITS), later)
        .await
        .unwrap();
    let pings = (1..=COMMITS).map(|n| samples::stored_ping(1, n, n));
    let history = &stores.history;
    history.append_pings(pings.collect(), vec![]).await.unwrap();
    let pinged = vec![Change::SetPinged(COMMITS)];
    stores.state.commit(pinged).await.unwrap();
    // One more append, which carries the newest commit's number.
    stores
        .history
        .append(&[samples::up(1, 1, DAY_START)])
        .await
        .unwrap();
    stores.close().await.unwrap();
    directory
}

/// A named way to corrupt a file.
type Damage = (&'static str, fn(&Path));

fn damages() -> [Damage; 4] {
    [
        ("empty", |file| fs::write(file, []).unwrap()),
        ("scattered", |file| {
            let mut bytes = fs::read(file).unwrap();
            bytes
                .iter_mut()
                .skip(16)
                .step_by(7)
                .for_each(|byte| *byte ^= 0x5a);
            fs::write(file, bytes).unwrap();
        }),
        ("half", |file| {
            let bytes = fs::read(file).unwrap();
            fs::write(file, &bytes[..bytes.len() / 2]).unwrap();
        }),
        ("a hole", |file| {
            let mut bytes = fs::read(file).unwrap();
            let len = bytes.len();
            bytes[len / 3..len / 3 + len / 4].fill(0xa5);
            fs::write(file, bytes).unwrap();
        }),
    ]
}

/// Asserts that no data was lost silently. Returns `true` if it is intact and `false` if a read
/// fails.
async fn is_intact_or_reading_fails(opened: Opened) -> bool {
    let state = &opened.state;
    let n = usize::try_from(COMMITS).unwrap();
    assert_eq!(state.monitors.len(), n);
    assert_eq!(state.incidents.len(), n);
    let query = ResultQuery {
        monitor: samples::monitor_id(7),
        region: None,
        from: Time::EPOCH,
        to: Time::FAR_FUTURE,
        limit: 1000,
    };
    match opened.stores.history.results(&query).await {
        Ok(results) => {
            assert_eq!(results.len(), n);
            pings_are_intact_or_reading_fails(&opened).await
        }
        Err(error) => {
            assert!(error.to_string().contains("--recover"), "{error}");
            false
        }
    }
}

async fn pings_are_intact_or_reading_fails(opened: &Opened) -> bool {
    let history = &opened.stores.history;
    match history.pings(samples::monitor_id(1), usize::MAX).await {
        Ok(pings) => {
            let numbers: Vec<_> = pings.iter().map(|ping| ping.n).collect();
            assert_eq!(numbers, (1..=COMMITS).rev().collect::<Vec<_>>());
            true
        }
        Err(error) => {
            assert!(error.to_string().contains("--recover"), "{error}");
            false
        }
    }
}

async fn damage_every_file_of(store: &str) {
    let pristine = populated_directory().await;
    let mut files = Vec::new();
    files_below(&pristine.path().join(store), &mut files);
    assert!(!files.is_empty());
    let mut detected = 0;
    for file in &files {
        let file = file.strip_prefix(pristine.path()).unwrap();
        for (damage_name, damage) in damages() {
            let directory = tempfile::tempdir().unwrap();
            copy(pristine.path(), directory.path());
            damage(&directory.path().join(file));
            let damaged = fs::read(directory.path().join(file)).unwrap();
            let case = format!("{} {damage_name}", file.display());
            match open_directory(directory.path()).await.1 {
                Ok(opened) => {
                    let is_intact = is_intact_or_reading_fails(opened).await;
                    detected += usize::from(!is_intact);
                }
                Err(error) => {
                    detected += 1;
                    if store == "state" {
                        let left = fs::read(directory.path().join(file)).unwrap();
                        assert!(
                            left == damaged,
                            "{case}: the damaged file is left unchanged"
                        );
                    }
                    assert!(
                        matches!(error, OpenError::Damaged { .. }),
                        "{case}: {error}"
                    );
                    let text = error.to_string();
                    let data = directory.path().canonicalize().unwrap();
                    assert!(text.contains(data.to_str().unwrap()), "{case}: {text}");
                    assert!(text.contains("no backup was found"), "{case}: {text}");
                }
            }
        }
    }
    assert!(detected > 0);
}

#[tokio::test]
async fn a_corrupt_state_file_fails_startup_or_loses_nothing() {
    damage_every_file_of("state").await;
}

#[tokio::test]
async fn a_corrupt_history_file_fails_startup_or_loses_nothing() {
    damage_every_file_of("history").await;
}

async fn open_error_without(store: &str) -> String {
    let directory = populated_directory().await;
    fs::remove_dir_all(directory.path().join(store)).unwrap();
    match open_directory(directory.path()).await.1 {
        Ok(_) => panic!("opened without its {store}"),
        Err(error) => error.to_string(),
    }
}

#[tokio::test]
async fn a_missing_store_is_detected() {
    let text = open_error_without("state").await;
    assert!(
        text.contains("it is missing, but the history store exists"),
        "{text}"
    );
    let text = open_error_without("history").await;
    assert!(text.contains("history is missing"), "{text}");
    assert!(text.contains("--allow-missing-history"), "{text}");
}

fn replace_history_with_an_empty_one(data: &Path) {
    let history = data.join("history");
    fs::remove_dir_all(&history).unwrap();
    create_atomically(&history, HistoryStore::create).unwrap();
}

fn new_epoch() -> Epoch {
    Epoch::new(DAY_START, [0xe7; 10])
}

#[tokio::test]
async fn a_missing_history_is_replaced_only_on_request_and_the_state_is_kept() {
    let directory = populated_directory().await;
    let history = directory.path().join("history");
    fs::remove_dir_all(&history).unwrap();
    let (data, rejected) = open_directory(directory.path()).await;
    assert!(matches!(rejected, Err(OpenError::HistoryMissing { .. })));
    assert!(!history.exists(), "no empty history directory is created");

    let reset = open_allowing_missing_history(&data, new_epoch(), Arc::new(Plain)).await;
    let Opened { stores, state } = reset.unwrap();
    assert_eq!(state.epoch, new_epoch());
    assert_eq!((state.monitors.len(), state.incidents.len()), (20, 20));
    assert_eq!((state.applied, state.last_applied_ping), (HistoryNo(0), 0));
    let group = [samples::up(1, 1, DAY_START)];
    let no = stores.history.append(&group).await.unwrap();
    let applied = vec![Change::SetApplied(no)];
    stores.state.commit(applied).await.unwrap();
    stores.close().await.unwrap();

    let again = opened(&data).await.unwrap();
    assert_eq!(again.state.applied, HistoryNo(1));
}

#[tokio::test]
async fn an_existing_history_is_never_discarded() {
    let directory = populated_directory().await;
    let data = DataDir::open(directory.path()).unwrap();
    let open = || open_allowing_missing_history(&data, new_epoch(), Arc::new(Plain));
    let intact = open().await.unwrap();
    assert_ne!(intact.state.epoch, new_epoch());
    assert_eq!(intact.state.applied, HistoryNo(COMMITS));
    intact.stores.close().await.unwrap();
    drop(intact);

    replace_history_with_an_empty_one(directory.path());
    let text = open().await.err().unwrap().to_string();
    assert!(
        text.contains("it ends at result group 0, expected 20"),
        "{text}"
    );
    assert!(
        text.contains("--recover") && !text.contains("discard"),
        "{text}"
    );
}

#[tokio::test]
async fn a_state_older_than_the_history_is_detected() {
    let directory = populated_directory().await;
    let (data, opened_before) = open_directory(directory.path()).await;
    let stores = opened_before.unwrap().stores;
    stores.close().await.unwrap();
    let older = tempfile::tempdir().unwrap();
    copy(&directory.path().join("state"), older.path());
    let stores = opened(&data).await.unwrap().stores;
    stores
        .state
        .commit(vec![Change::SetRevision(9)])
        .await
        .unwrap();
    stores
        .history
        .append(&[samples::up(1, 1, DAY_START)])
        .await
        .unwrap();
    stores.close().await.unwrap();
    drop(data);
    fs::remove_dir_all(directory.path().join("state")).unwrap();
    copy(older.path(), &directory.path().join("state"));
    fs::create_dir(directory.path().join("backups")).unwrap();
    fs::write(directory.path().join("backups/one.backup"), "x").unwrap();
    let error = match open_directory(directory.path()).await.1 {
        Ok(_) => panic!("an outdated state store was accepted"),
        Err(error) => error.to_string(),
    };
    assert!(
        error.contains("it ends at commit 21, expected 22"),
        "{error}"
    );
    assert!(error.contains("the newest backup is"), "{error}");
    let remedies: Vec<&str> = error.lines().filter(|it| it.starts_with("- ")).collect();
    let [first, second] = remedies[..] else {
        panic!("{error}")
    };
    assert!(first.contains("--recover"), "{error}");
    assert!(second.contains(".old/backups/one.backup --data"), "{error}");
}

#[tokio::test]
async fn a_history_that_lost_pings_is_detected() {
    let data = tempfile::tempdir().unwrap();
    for changes in [
        vec![Change::SetPinged(5)],
        vec![
            Change::SetPinged(0),
            Change::PutHeartbeatDurable(
                samples::monitor_id(1),
                Box::new(samples::heartbeat_durable(7, None)),
            ),
        ],
    ] {
        let directory = tempfile::tempdir_in(data.path()).unwrap();
        let (data_dir, opened) = open_directory(directory.path()).await;
        let stores = opened.unwrap().stores;
        let last_ping = if changes.len() == 1 { 5 } else { 7 };
        let pings = vec![samples::stored_ping(1, last_ping, 1)];
        stores.history.append_pings(pings, vec![]).await.unwrap();
        stores.state.commit(changes).await.unwrap();
        stores.close().await.unwrap();
        drop(data_dir);
        replace_history_with_an_empty_one(directory.path());
        let error = open_directory(directory.path())
            .await
            .1
            .err()
            .unwrap()
            .to_string();
        let expected = format!("it ends at ping 0, expected {last_ping}");
        assert!(error.contains(&expected), "{error}");
    }
}
