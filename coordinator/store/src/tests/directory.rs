//! Tests of creating, identifying and locking the data directory.

use std::assert_matches;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::fixture::opened;
use crate::{DataDir, DataDirError, FORMAT};

#[test]
fn a_new_directory_is_private_and_ignored_by_git() {
    let parent = tempfile::tempdir().unwrap();
    let path = parent.path().join("deep/vigilmon-data");
    let data = DataDir::open(&path).unwrap();
    assert_eq!(data.path(), path.canonicalize().unwrap());
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o700
    );
    assert_eq!(fs::read_to_string(path.join(".gitignore")).unwrap(), "*\n");
}

#[test]
fn an_unrelated_directory_is_rejected_and_left_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("thesis.tex"), "x").unwrap();
    let error = DataDir::open(directory.path()).unwrap_err();
    assert_matches!(error, DataDirError::Foreign { .. });
    let text = error.to_string();
    assert!(text.contains(directory.path().to_str().unwrap()), "{text}");
    assert!(
        text.contains("thesis.tex") && text.contains("--data"),
        "{text}"
    );
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
}

#[test]
fn unknown_files_in_a_data_directory_are_ignored() {
    let directory = tempfile::tempdir().unwrap();
    drop(DataDir::open(directory.path()).unwrap());
    fs::write(directory.path().join("notes.txt"), "mine").unwrap();
    drop(DataDir::open(directory.path()).unwrap());
    assert_eq!(
        fs::read_to_string(directory.path().join("notes.txt")).unwrap(),
        "mine"
    );
}

#[test]
fn a_locked_directory_is_rejected_until_released() {
    let directory = tempfile::tempdir().unwrap();
    let first = DataDir::open(directory.path()).unwrap();
    let second = DataDir::open(directory.path()).unwrap_err();
    assert_matches!(second, DataDirError::InUse { .. }, "{second}");
    drop(first);
    DataDir::open(directory.path()).unwrap();
}

#[test]
fn failure_to_create_the_directory_reports_the_path_and_the_fix() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file");
    fs::write(&file, "x").unwrap();
    let text = DataDir::open(&file.join("data")).unwrap_err().to_string();
    assert!(
        text.contains("file/data") && text.contains("file is not a directory"),
        "{text}"
    );
}

#[test]
fn a_directory_of_a_newer_format_is_rejected_with_the_required_version() {
    let directory = tempfile::tempdir().unwrap();
    let marker = format!("{} (version 9.1.0)", FORMAT + 1);
    fs::write(directory.path().join("vigilmon.format"), &marker).unwrap();
    let text = DataDir::open(directory.path()).unwrap_err().to_string();
    assert!(
        text.contains(&format!("has data format {marker}")),
        "{text}"
    );
}

#[tokio::test]
async fn the_format_is_recorded_only_once_the_stores_have_opened() {
    for before in ["1\n", ""] {
        let directory = tempfile::tempdir().unwrap();
        let marker = directory.path().join("vigilmon.format");
        fs::write(&marker, before).unwrap();
        let data = DataDir::open(directory.path()).unwrap();
        assert_eq!(fs::read_to_string(&marker).unwrap(), before);
        opened(&data).await.unwrap().stores.close().await.unwrap();
        let after = fs::read_to_string(&marker).unwrap();
        assert!(after.starts_with(&format!("{FORMAT} (version ")), "{after}");
    }
}
