//! Damaged and retained journals of the history store.

use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fjall::AbstractTree;
use tempfile::TempDir;
use vigilmon_common::id::{Epoch, ProjectId};
use vigilmon_common::response_times::HOUR;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, UptimeMark};

use super::fixture::{copy, open_directory, opened};
use super::samples::{self, DAY_START};
use crate::fjall_tables::FjallTables;
use crate::tables::{Table, Tables};
use crate::{
    Change, DataDir, HistoryNo, HistoryRecord, PendingId, Plain, Stores, journals, recover,
};

const JOURNAL: &str = "history/0.jnl";
const NEW_EPOCH: Epoch = Epoch::from_bytes([9; 16]);
const BLOCK_BYTES: usize = 4096;
/// The rounds of [`work`] before the flush.
const FLUSHED: u32 = 20;
const TIMEOUT: Duration = Duration::from_mins(1);

/// Each round writes a group of results, a ping, a mark and an audit entry.
async fn work(stores: &Stores, rounds: RangeInclusive<u32>) {
    let history = &stores.history;
    for round in rounds {
        let from = DAY_START + HOUR * round;
        let group = Vec::from_iter((0..20).map(|n| samples::up(n, 1, from)));
        let no = history.append(&group).await.unwrap();
        let seq = history.last_ping() + 1;
        let pings = vec![samples::stored_ping(1, seq, seq)];
        history.append_pings(pings, Vec::new()).await.unwrap();
        let (state, to) = (MarkState::Running, Some(from + HOUR));
        history
            .mark(&[UptimeMark { state, from, to }])
            .await
            .unwrap();
        let audit = Change::Record(HistoryRecord::Audit(samples::audit(round.into())));
        let changes = vec![audit, Change::SetApplied(no), Change::SetPinged(seq)];
        stores.state.commit(changes).await.unwrap();
    }
    stores.settle().await.unwrap();
}

/// How many groups, pings, marks and audit entries are stored.
async fn counts(stores: &Stores) -> [u32; 4] {
    let (history, end) = (&stores.history, (Time::FAR_FUTURE, PendingId::START));
    [
        history.replay(HistoryNo(0), 100).await.unwrap().len(),
        history.replay_pings(0, 100).await.unwrap().len(),
        history.marks(Time::EPOCH).await.unwrap().len(),
        history
            .audit(ProjectId::DEFAULT, end, 100)
            .await
            .unwrap()
            .len(),
    ]
    .map(|count| count.try_into().unwrap())
}

async fn after_shutdown() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let (data, opened) = open_directory(directory.path()).await;
    let stores = opened.unwrap().stores;
    work(&stores, 1..=FLUSHED).await;
    stores.close().await.unwrap();
    // This truncates the journal to its written part.
    drop(FjallTables::open(&data.history()).unwrap());
    directory
}

/// Has five more rounds, which are in the state and the journal but in no table.
async fn after_kill() -> TempDir {
    let (directory, flushed) = (after_shutdown().await, tempfile::tempdir().unwrap());
    let keyspaces = directory.path().join("history/keyspaces");
    copy(&keyspaces, flushed.path());
    let (_data, opened) = open_directory(directory.path()).await;
    let stores = opened.unwrap().stores;
    work(&stores, FLUSHED + 1..=FLUSHED + 5).await;
    stores.close().await.unwrap();
    fs::remove_dir_all(&keyspaces).unwrap();
    copy(flushed.path(), &keyspaces);
    directory
}

fn with_journal(original: &Path, journal: &[u8]) -> (TempDir, DataDir) {
    let directory = tempfile::tempdir().unwrap();
    copy(original, directory.path());
    fs::write(directory.path().join(JOURNAL), journal).unwrap();
    let data = DataDir::open(directory.path()).unwrap();
    (directory, data)
}

async fn recovered(data: &DataDir) -> Stores {
    recover(data, NEW_EPOCH, Arc::new(Plain)).await.unwrap();
    opened(data).await.unwrap().stores
}

async fn assert_damage_spares_flushed_writes(original: &Path) {
    let intact = fs::read(original.join(JOURNAL)).unwrap();
    for seed in 0..50_usize {
        let (mut journal, position) = (intact.clone(), seed * 15_485_863 % intact.len());
        if seed.is_multiple_of(2) {
            journal[position] ^= 1 << (seed / 2 % 8);
        } else {
            let block = journal.chunks_mut(BLOCK_BYTES).nth(position / BLOCK_BYTES);
            block.unwrap().fill(0);
        }
        let (_directory, data) = with_journal(original, &journal);
        let stores = match opened(&data).await.map_err(|error| error.to_string()) {
            Ok(opened) => opened.stores,
            Err(error) => {
                assert!(error.contains("--recover to keep"), "{seed}: {error}");
                recovered(&data).await
            }
        };
        let counts = counts(&stores).await;
        assert!(counts.iter().all(|it| *it >= FLUSHED), "{seed}: {counts:?}");
        stores.close().await.unwrap();
    }
}

#[tokio::test]
async fn after_a_shutdown_a_damaged_journal_loses_nothing() {
    assert_damage_spares_flushed_writes(after_shutdown().await.path()).await;
}

#[tokio::test]
async fn after_a_kill_a_damaged_journal_loses_only_writes_since_the_flush() {
    assert_damage_spares_flushed_writes(after_kill().await.path()).await;
}

#[tokio::test]
async fn recovery_saves_the_journal_and_can_be_repeated_after_an_interruption() {
    let original = after_kill().await;
    let mut journal = fs::read(original.path().join(JOURNAL)).unwrap();
    let key = journal.windows(7).position(|it| it == b"witness").unwrap();
    journal[key] ^= 1;
    for finished_steps in 0..4 {
        let (_directory, data) = with_journal(original.path(), &journal);
        let saved = data.path().join(format!("before-recovery/{NEW_EPOCH}"));
        if finished_steps >= 1 {
            fs::create_dir_all(&saved).unwrap();
            fs::write(saved.join("0.jnl"), &journal[..key]).unwrap();
        }
        if finished_steps >= 2 {
            journals::discard(&data.history(), &saved).unwrap();
        }
        if finished_steps >= 3 {
            // The state is replaced, but the history has not skipped the lost pings.
            recovered(&data).await.close().await.unwrap();
            fs::remove_dir_all(data.history()).unwrap();
            copy(&original.path().join("history"), &data.history());
            fs::write(data.path().join(JOURNAL), []).unwrap();
        }
        let stores = recovered(&data).await;
        assert!(fs::read(saved.join("0.jnl")).unwrap() == journal);
        work(&stores, 30..=30).await;
        stores.close().await.unwrap();
        let stores = opened(&data).await.unwrap().stores;
        assert_eq!(counts(&stores).await, [FLUSHED + 1; 4], "{finished_steps}");
    }
}

#[test]
fn old_entries_do_not_hide_new_ones_in_a_copy_without_a_journal() {
    let directory = tempfile::tempdir().unwrap();
    let open = || FjallTables::open(directory.path()).unwrap();
    let put = |value| vec![(Table::Meta, vec![1], Some(vec![value]))];
    let tables = open();
    tables.write(put(1), true).unwrap();
    tables.flush_buffers(TIMEOUT).unwrap();
    drop(tables);
    fs::remove_file(directory.path().join("0.jnl")).unwrap();
    open().write(put(2), true).unwrap();
    assert_eq!(open().get(Table::Meta, &[1]).unwrap(), Some(vec![2]));
}

#[test]
fn a_flush_that_does_not_finish_is_no_error() {
    let directory = tempfile::tempdir().unwrap();
    let tables = FjallTables::open(directory.path()).unwrap();
    let audit = tables.table(Table::Audit).unwrap();
    audit.insert("key", "value").unwrap();
    let _blocked = audit.tree.get_flush_lock();
    tables.flush_buffers(Duration::from_millis(10)).unwrap();
    assert_eq!(audit.sealed_memtable_count(), 1);
}

#[track_caller]
fn wait_until(condition: impl Fn() -> bool) {
    let is_met = (0..TIMEOUT.as_millis()).any(|_| {
        std::thread::sleep(Duration::from_millis(1));
        condition()
    });
    assert!(is_met);
}

#[test]
fn an_idle_table_does_not_retain_journals() {
    let directory = tempfile::tempdir().unwrap();
    let tables = FjallTables::open(directory.path()).unwrap();
    let count = || journals::list(directory.path()).unwrap().len();
    let fill_journal = || {
        let before = count();
        let put = |key| (Table::Pings, vec![key], Some(vec![0; 1_000_000]));
        tables.write((1..=65).map(put).collect(), false).unwrap();
        wait_until(|| count() > before);
    };
    let [idle, busy] = [Table::Events, Table::Pings].map(|it| tables.table(it).unwrap());
    tables
        .load(Table::Day(1), vec![(vec![1], vec![1])])
        .unwrap();
    idle.remove("expired").unwrap();
    // The deletion is compacted away while a slower flush still needs the journal.
    let slow_flush = busy.tree.get_flush_lock();
    fill_journal();
    idle.rotate_memtable().unwrap();
    wait_until(|| idle.sealed_memtable_count() == 0);
    idle.major_compact().unwrap();
    drop(slow_flush);
    fill_journal();
    fill_journal();
    tables.flush_buffers(TIMEOUT).unwrap();
    assert_eq!(count(), 4);

    tables.release_journals().unwrap();
    wait_until(|| count() == 1);
    tables.flush_buffers(TIMEOUT).unwrap();
    let all = tables.all();
    drop((idle, busy, tables));
    let broken = crate::keyspace_repair::find_by_reading(directory.path());
    assert!(broken.unwrap().is_empty());
    assert_eq!(FjallTables::open(directory.path()).unwrap().all(), all);
}

#[test]
fn only_ping_tables_with_large_buffers_are_flushed_hourly() {
    let directory = tempfile::tempdir().unwrap();
    let tables = FjallTables::open(directory.path()).unwrap();
    let sizes = [
        (Table::PingBodies, 1_100_000),
        (Table::Pings, 900_000),
        (Table::Events, 1_100_000),
    ];
    let puts = sizes.map(|(table, bytes)| (table, vec![1], Some(vec![7; bytes])));
    tables.write(puts.into(), true).unwrap();
    tables.flush_pings().unwrap();
    let keyspaces = sizes.map(|(table, _)| tables.table(table).unwrap());
    wait_until(|| keyspaces.iter().all(|it| it.sealed_memtable_count() == 0));
    assert_eq!(keyspaces.map(|it| it.table_count()), [1, 0, 0]);

    drop(tables);
    let tables = FjallTables::open(directory.path()).unwrap();
    for (table, bytes) in sizes {
        let stored = tables.table(table).unwrap().get([1]).unwrap();
        assert_eq!(stored.map(|it| it.len()), Some(bytes));
    }
}
