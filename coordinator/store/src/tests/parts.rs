//! A store with values above the current size limit is rewritten on opening, and must stay intact
//! if that is interrupted.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use super::bed::open_folder;
use super::samples;
use crate::sled_state;
use crate::sled_state::create_in_large_parts;
use crate::{Change, HistoryRecord, Plain, State, StateStore};

/// Nine neighbours of this size were put into a file of their own.
const SIZE: usize = 15_500;
const INCIDENTS: u64 = 60;

/// A data folder as versions left it that split records at 16 KiB, and its state.
async fn folder_with_large_values() -> (tempfile::TempDir, State) {
    let folder = tempfile::tempdir().unwrap();
    let (_, opened) = open_folder(folder.path()).await;
    let stores = opened.unwrap().stores;
    let incidents =
        (1..=INCIDENTS).map(|n| Change::PutIncident(Box::new(samples::incident(n, SIZE))));
    let mut changes: Vec<_> = incidents.collect();
    changes.push(Change::Record(HistoryRecord::Audit(samples::audit(1))));
    stores.state.commit(changes).await.unwrap();
    let state = stores.state.load().await.unwrap();
    stores.close().await.unwrap();
    let at = folder.path().join("state");
    let (store, _) = sled_state::open(&at, Arc::new(Plain)).unwrap();
    let records = store.records().await.unwrap();
    store.close().await.unwrap();
    fs::remove_dir_all(&at).unwrap();
    create_in_large_parts(&at, &records);
    (folder, state)
}

fn blobs(folder: &Path) -> usize {
    fs::read_dir(folder.join("state/blobs")).unwrap().count()
}

/// What lies in a data folder beside its mark and its lock.
fn stores_in(folder: &Path) -> Vec<String> {
    let names = fs::read_dir(folder).unwrap();
    let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut stores: Vec<_> = names
        .filter(|name| name.starts_with("state") || name.starts_with("history"))
        .collect();
    stores.sort();
    stores
}

async fn opens_whole(folder: &Path, expected: &State) {
    let (_data, opened) = open_folder(folder).await;
    let opened = opened.unwrap();
    assert_eq!(opened.state, *expected);
    let pending = opened.stores.state.pending(9).await.unwrap();
    assert_eq!(pending.len(), 1, "what is on its way to the history");
    assert_eq!(blobs(folder), 0);
    assert_eq!(stores_in(folder), ["history", "state"]);
    opened.stores.close().await.unwrap();
}

#[tokio::test]
async fn a_store_with_large_values_is_rewritten_on_open() {
    let (folder, state) = folder_with_large_values().await;
    assert!(blobs(folder.path()) > 0, "as versions before left it");
    opens_whole(folder.path(), &state).await;
    opens_whole(folder.path(), &state).await;
}

#[tokio::test]
async fn a_replacement_interrupted_at_any_step_leaves_an_intact_store() {
    let (folder, state) = folder_with_large_values().await;
    opens_whole(folder.path(), &state).await;
    let at = |name: &str| folder.path().join(name);
    // The new store is there, the former one still in its place: that one counts.
    fs::create_dir(at("state.whole")).unwrap();
    opens_whole(folder.path(), &state).await;
    // The former one has left its place.
    fs::rename(at("state"), at("state.whole")).unwrap();
    fs::create_dir(at("state.former")).unwrap();
    fs::create_dir(at("state.opening")).unwrap();
    opens_whole(folder.path(), &state).await;
    // The new one has taken it.
    fs::create_dir(at("state.former")).unwrap();
    opens_whole(folder.path(), &state).await;
}

#[tokio::test]
async fn a_corrupt_store_with_large_values_is_left_unchanged() {
    let (folder, _) = folder_with_large_values().await;
    let log = folder.path().join("state/db");
    let mut bytes = fs::read(&log).unwrap();
    bytes.truncate(bytes.len() / 3);
    fs::write(&log, &bytes).unwrap();
    let (_data, opened) = open_folder(folder.path()).await;
    assert!(opened.is_err());
    assert_eq!(fs::read(&log).unwrap(), bytes);
    assert!(blobs(folder.path()) > 0);
}
