//! A store with values above the current size limit is rewritten on opening, and must stay intact
//! if that is interrupted.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use super::fixture::open_directory;
use super::samples;
use crate::sled_state::create_in_large_parts;
use crate::{Change, HistoryRecord, Plain, State, StateStore, sled_state};

/// Nine adjacent values of this size made sled create a blob file.
const SIZE: usize = 15_500;
const INCIDENTS: u64 = 60;

/// A data directory in the older layout, which split records at 16 KiB, and its state.
async fn directory_with_large_values() -> (tempfile::TempDir, State) {
    let directory = tempfile::tempdir().unwrap();
    let (_, opened) = open_directory(directory.path()).await;
    let stores = opened.unwrap().stores;
    let incidents =
        (1..=INCIDENTS).map(|n| Change::PutIncident(Box::new(samples::incident(n, SIZE))));
    let mut changes: Vec<_> = incidents.collect();
    changes.push(Change::Record(HistoryRecord::Audit(samples::audit(1))));
    stores.state.commit(changes).await.unwrap();
    let state = stores.state.load().await.unwrap();
    stores.close().await.unwrap();
    let at = directory.path().join("state");
    let (store, _) = sled_state::open(&at, Arc::new(Plain)).unwrap();
    let records = store.records().await.unwrap();
    store.close().await.unwrap();
    fs::remove_dir_all(&at).unwrap();
    create_in_large_parts(&at, &records);
    (directory, state)
}

fn blobs(directory: &Path) -> usize {
    fs::read_dir(directory.join("state/blobs")).unwrap().count()
}

/// The sorted names of the store directories, including temporary ones.
fn stores_in(directory: &Path) -> Vec<String> {
    let names = fs::read_dir(directory).unwrap();
    let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut stores: Vec<_> = names
        .filter(|name| name.starts_with("state") || name.starts_with("history"))
        .collect();
    stores.sort();
    stores
}

async fn assert_opens_intact(directory: &Path, expected: &State) {
    let (_data, opened) = open_directory(directory).await;
    let opened = opened.unwrap();
    assert_eq!(opened.state, *expected);
    let pending = opened.stores.state.pending(9).await.unwrap();
    assert_eq!(pending.len(), 1, "the pending history entry is preserved");
    assert_eq!(blobs(directory), 0);
    assert_eq!(stores_in(directory), ["history", "state"]);
    opened.stores.close().await.unwrap();
}

#[tokio::test]
async fn a_store_with_large_values_is_rewritten_on_open() {
    let (directory, state) = directory_with_large_values().await;
    assert!(
        blobs(directory.path()) > 0,
        "the fixture has blob files, as in earlier versions"
    );
    assert_opens_intact(directory.path(), &state).await;
    assert_opens_intact(directory.path(), &state).await;
}

#[tokio::test]
async fn a_replacement_interrupted_at_any_step_leaves_an_intact_store() {
    let (directory, state) = directory_with_large_values().await;
    assert_opens_intact(directory.path(), &state).await;
    let at = |name: &str| directory.path().join(name);
    // The new store is complete, but the old one is still in place and takes precedence.
    fs::create_dir(at("state.whole")).unwrap();
    assert_opens_intact(directory.path(), &state).await;
    // The old store has been moved aside.
    fs::rename(at("state"), at("state.whole")).unwrap();
    fs::create_dir(at("state.former")).unwrap();
    fs::create_dir(at("state.opening")).unwrap();
    assert_opens_intact(directory.path(), &state).await;
    // The new store is in place, but the old one has not been deleted.
    fs::create_dir(at("state.former")).unwrap();
    assert_opens_intact(directory.path(), &state).await;
}

#[tokio::test]
async fn a_corrupt_store_with_large_values_is_left_unchanged() {
    let (directory, _) = directory_with_large_values().await;
    let log = directory.path().join("state/db");
    let mut bytes = fs::read(&log).unwrap();
    bytes.truncate(bytes.len() / 3);
    fs::write(&log, &bytes).unwrap();
    let (_data, opened) = open_directory(directory.path()).await;
    assert!(opened.is_err());
    assert_eq!(fs::read(&log).unwrap(), bytes);
    assert!(blobs(directory.path()) > 0);
}
