//! The pooled keyspaces of hours and days, and the catalog that format 22 left behind.

use std::collections::BTreeMap;
use std::fs;
use std::ops::ControlFlow::Continue;
use std::path::{Path, PathBuf};

use vigilmon_common::response_times::HOUR;

use super::fixture::files_below;
use super::samples::DAY_START;
use crate::Entry;
use crate::fjall_tables::FjallTables;
use crate::tables::{END, Table, Tables};

fn hour(number: u32) -> Table {
    Table::Hour(DAY_START + HOUR * number)
}

/// Entries with the same keys in every table, and the table's name as their value.
fn entries_of(table: Table) -> Vec<Entry> {
    let entry = |key| (vec![key], table.name().into_bytes());
    (1..=3).map(entry).collect()
}

fn load(tables: &FjallTables, table: Table) {
    tables.load(table, entries_of(table)).unwrap();
}

fn read(tables: &dyn Tables, table: Table) -> Vec<Entry> {
    let mut found = Vec::new();
    let scanned = tables.scan(table, (&[], END), false, |key, value| {
        found.push((key.to_vec(), value.to_vec()));
        Ok(Continue(()))
    });
    scanned.map(|()| found).unwrap()
}

/// Asserts that these are all tables of hours and days, and that each has its own entries.
#[track_caller]
fn assert_tables(tables: &FjallTables, expected: &[Table]) {
    let mut all = tables.all();
    all.retain(|table| matches!(table, Table::Hour(_) | Table::Day(_)));
    assert_eq!(all, expected);
    for table in all {
        assert_eq!(read(tables, table), entries_of(table));
    }
}

fn keyspace_count(history: &Path) -> usize {
    fs::read_dir(history.join("keyspaces")).unwrap().count()
}

#[test]
fn a_new_table_reuses_the_keyspace_of_a_dropped_one_also_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let mut tables = FjallTables::open(directory.path()).unwrap();
    let before_1970 = Table::Day(-1);
    load(&tables, before_1970);
    load(&tables, hour(0));
    let keyspaces = keyspace_count(directory.path());
    for number in 0..6 {
        tables.drop_table(hour(number)).unwrap();
        if number % 2 == 0 {
            drop(tables);
            tables = FjallTables::open(directory.path()).unwrap();
        }
        assert_tables(&tables, &[before_1970]);
        load(&tables, hour(number + 1));
        if number % 3 == 0 {
            drop(tables);
            tables = FjallTables::open(directory.path()).unwrap();
        }
        assert_tables(&tables, &[before_1970, hour(number + 1)]);
        assert_eq!(read(&tables, hour(number)), []);
    }
    assert_eq!(keyspace_count(directory.path()), keyspaces);
}

#[test]
fn a_scan_is_not_affected_when_its_keyspace_is_reused() {
    let directory = tempfile::tempdir().unwrap();
    let tables = FjallTables::open(directory.path()).unwrap();
    load(&tables, hour(0));
    let mut found = Vec::new();
    let scanned = tables.visit(hour(0), (&[], END), false, &mut |key, value| {
        let number = u32::from(key[0]);
        tables.drop_table(hour(number - 1))?;
        load(&tables, hour(number));
        found.push((key.to_vec(), value.to_vec()));
        Ok(Continue(()))
    });
    scanned.unwrap();
    assert_eq!(found, entries_of(hour(0)));
}

#[test]
fn a_pooled_table_rejects_writes_to_the_journal() {
    let directory = tempfile::tempdir().unwrap();
    let tables = FjallTables::open(directory.path()).unwrap();
    let put = (hour(0), vec![1], Some(Vec::new()));
    assert!(tables.write(vec![put], false).is_err());
}

type Files = BTreeMap<PathBuf, Vec<u8>>;

fn read_files(directory: &Path) -> Files {
    let mut paths = Vec::new();
    files_below(directory, &mut paths);
    let contents = |path: PathBuf| (path.clone(), fs::read(path).unwrap());
    paths.into_iter().map(contents).collect()
}

fn replace_files(directory: &Path, files: &Files) {
    fs::remove_dir_all(directory).unwrap();
    for (path, contents) in files {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, contents).unwrap();
    }
}

fn bytes(files: &Files) -> usize {
    files.values().map(Vec::len).sum()
}

#[test]
fn a_catalog_of_format_22_shrinks_and_an_interruption_at_any_step_loses_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let catalog = directory.path().join("keyspaces/0");
    let kept = [Table::Day(20_000), hour(48)];
    let tables = FjallTables::open(directory.path()).unwrap();
    let new_catalog = bytes(&read_files(&catalog));
    for table in (0..48).map(hour).chain(kept) {
        tables.create_without_pool(table);
        load(&tables, table);
        if !kept.contains(&table) {
            tables.drop_table(table).unwrap();
        }
    }
    let bloated = read_files(&catalog);
    assert!(bytes(&bloated) > 10 * new_catalog);
    drop(tables);

    // The catalog of a killed process still has the replaced files.
    replace_files(&catalog, &bloated);
    assert_tables(&FjallTables::open(directory.path()).unwrap(), &kept);
    let shrunk = read_files(&catalog);
    assert!(bytes(&shrunk) < bytes(&bloated) / 100);
    assert!(bytes(&shrunk) < new_catalog);

    // The compaction writes a table file and a manifest, and then replaces `current`.
    let current = catalog.join("current");
    let mut added = Vec::from_iter(shrunk.keys().filter(|path| !bloated.contains_key(*path)));
    assert_eq!(added.len(), 2, "{added:?}");
    added.push(&current);
    let mut files = bloated.clone();
    for path in added {
        let length = shrunk[path].len();
        for written in [0, length / 2, length] {
            if written < length && *path == current {
                continue;
            }
            files.insert(path.clone(), shrunk[path][..written].to_vec());
            replace_files(&catalog, &files);
            assert_tables(&FjallTables::open(directory.path()).unwrap(), &kept);
            assert!(bytes(&read_files(&catalog)) < new_catalog);
        }
    }

    // The old tables are dropped as before, and pooled ones take their place.
    let tables = FjallTables::open(directory.path()).unwrap();
    tables.drop_table(hour(48)).unwrap();
    load(&tables, hour(48));
    drop(tables);
    assert_tables(&FjallTables::open(directory.path()).unwrap(), &kept);
}
