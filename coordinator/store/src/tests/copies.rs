//! Data directories that were copied while in use, or left by an interrupted start.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use vigilmon_common::id::{Epoch, ProjectId};
use vigilmon_common::identity;
use vigilmon_common::time::Time;

use super::fixture::{files_below, open_directory, opened};
use super::samples::{self, DAY_START};
use crate::fjall_tables::FjallTables;
use crate::tables::Table;
use crate::{Change, DataDir, HistoryRecord, Opened, PendingId, Plain, Stores, recover};

const NEW_EPOCH: Epoch = Epoch::from_bytes([9; 16]);

/// Writes a result, a ping, a monitor and an audit entry, in the engine's order.
async fn work(stores: &Stores, n: u64) {
    let history = &stores.history;
    let no = history.append(&[samples::up(n, 1, DAY_START)]).await;
    let seq = history.last_ping() + 1;
    let pings = vec![samples::stored_ping(1, seq, seq)];
    history.append_pings(pings, Vec::new()).await.unwrap();
    let changes = vec![
        Change::PutMonitor(Box::new(samples::monitor(n))),
        Change::Record(HistoryRecord::Audit(samples::audit(n))),
        Change::SetApplied(no.unwrap()),
        Change::SetPinged(seq),
    ];
    stores.state.commit(changes).await.unwrap();
    stores.settle().await.unwrap();
}

/// Like a backup tool, this skips files that have vanished. `cp` keeps the journal sparse.
fn copy(from: &Path, files: &[PathBuf], to: &Path) {
    Command::new("cp")
        .current_dir(from)
        .args(["--parents", "--sparse=always"])
        .args(files.iter().map(|it| it.strip_prefix(from).unwrap()))
        .arg(to)
        .output()
        .unwrap();
}

/// Opens the stores, following the advice of an error. Also returns that error.
async fn start(data: &DataDir) -> (Opened, String) {
    let error = match opened(data).await {
        Ok(opened) => return (opened, String::new()),
        Err(error) => error.to_string(),
    };
    for part in ["is incomplete", "missing", "--recover"] {
        assert!(error.contains(part), "{error}");
    }
    recover(data, NEW_EPOCH, Arc::new(Plain)).await.unwrap();
    let recovered = opened(data).await.unwrap();
    assert_eq!(recovered.state.epoch, NEW_EPOCH);
    (recovered, error)
}

/// The commit numbers of the audit entries, newest first.
async fn audit(stores: &Stores) -> Vec<u64> {
    let all = stores
        .audit(
            ProjectId::DEFAULT,
            (Time::FAR_FUTURE, PendingId::START),
            1000,
        )
        .await;
    all.unwrap().iter().map(|it| it.place.commit.0).collect()
}

/// A closed directory with one round of [`work`].
async fn populated_directory() -> (tempfile::TempDir, DataDir) {
    let directory = tempfile::tempdir().unwrap();
    let (data, opened) = open_directory(directory.path()).await;
    let stores = opened.unwrap().stores;
    work(&stores, 1).await;
    stores.close().await.unwrap();
    (directory, data)
}

#[tokio::test]
async fn twenty_copies_of_a_busy_directory_start_with_everything_from_before_the_copy() {
    let (_directory, data) = populated_directory().await;
    let busy = opened(&data).await.unwrap().stores;
    let (mut written, mut behind) = (1, BTreeSet::new());
    for seed in 0..20 {
        let before = audit(&busy).await;
        let (target, mut files) = (tempfile::tempdir().unwrap(), Vec::new());
        files_below(data.path(), &mut files);
        files.sort_by_cached_key(|file| {
            let name = file.strip_prefix(data.path()).unwrap().display();
            identity::h(format!("{seed} {name}").as_bytes())
        });
        for files in files.chunks(files.len().div_ceil(4)) {
            copy(data.path(), files, target.path());
            written += 1;
            work(&busy, written).await;
        }

        let copy = DataDir::open(target.path()).unwrap();
        let (Opened { stores, state }, error) = start(&copy).await;
        behind.extend(error.split(' ').nth(1).map(str::to_owned));
        assert!(state.monitors.len() >= before.len(), "seed {seed}");
        let history = &stores.history;
        let results = history.replay(Default::default(), 1000).await.unwrap();
        let pings = history.replay_pings(0, 1000).await.unwrap();
        assert!(
            results.len().min(pings.len()) >= before.len(),
            "seed {seed}"
        );
        work(&stores, 1000).await;
        let after = audit(&stores).await;
        assert!(after.ends_with(&before), "seed {seed}");
        assert!(after.is_sorted_by(|a, b| a > b), "seed {seed}: {after:?}");
        stores.close().await.unwrap();
    }
    assert_eq!(Vec::from_iter(behind), ["history", "state"]);
}

#[tokio::test]
async fn a_table_that_was_copied_during_a_compaction_does_not_cost_the_history() {
    for lacks_manifest in [true, false] {
        let (_directory, data) = populated_directory().await;
        let keyspace = FjallTables::open(&data.history())
            .unwrap()
            .compact(Table::Log);
        let expected = if lacks_manifest {
            fs::write(keyspace.join("current"), 99_u64.to_le_bytes()).unwrap();
            "/v99 is missing"
        } else {
            // Opening removes the older manifests.
            drop(FjallTables::open(&data.history()).unwrap());
            fs::remove_dir_all(keyspace.join("tables")).unwrap();
            "lists are missing"
        };
        let (Opened { stores, state }, error) = start(&data).await;
        assert!(error.contains(expected), "{error}");
        assert_eq!((state.monitors.len(), audit(&stores).await.len()), (1, 1));
        assert_eq!(stores.history.last().0, 1);
        assert!(data.path().join("before-recovery").exists());
    }
}

#[tokio::test]
async fn leftovers_of_an_interrupted_start_are_removed_and_need_no_recovery() {
    let (_directory, data) = populated_directory().await;
    let snapshot = data.state().join("snap.00000000000FFFFF.generating");
    fs::write(&snapshot, "").unwrap();
    let partial_copy = data.path().join("state.opening");
    fs::create_dir(&partial_copy).unwrap();
    opened(&data).await.unwrap().stores.close().await.unwrap();
    assert!(!snapshot.exists() && !partial_copy.exists());

    recover(&data, NEW_EPOCH, Arc::new(Plain)).await.unwrap();
    let state = opened(&data).await.unwrap().state;
    assert_eq!((state.epoch, state.monitors.len()), (samples::EPOCH, 1));
}
