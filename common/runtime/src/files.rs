//! Reads small files with a size limit, and writes files atomically.
//!
//! [`vigilmon_model::text`] decodes what is read.

use std::fs::{self, File};
use std::io::{Error, ErrorKind, Read, Result, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

use vigilmon_model::text;

use crate::random;

/// The size limit of a file that holds a single value, such as a token.
pub const VALUE_MAX: u64 = 64 * 1024;
const TEMPORARY_SUFFIX: &str = ".tmp";

/// Reads a text file.
///
/// # Errors
/// The file is unreadable, larger than `max_bytes`, or not text.
pub fn text(path: &Path, max_bytes: u64) -> Result<String> {
    let mut bytes = Vec::new();
    // Limit the read itself, because a pipe has no known length.
    File::open(path)?
        .take(max_bytes + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        return Err(Error::other(format!(
            "the file is larger than {max_bytes} bytes"
        )));
    }
    let text = text::decode(&bytes).map_err(|error| Error::other(format!("the file {error}")))?;
    Ok(text.into_owned())
}

/// Reads and trims a single value, such as a token, URL or password.
///
/// # Errors
/// The same as [`text()`], or the file is empty or has several lines.
pub fn value(path: &Path) -> Result<String> {
    let text = text(path, VALUE_MAX)?;
    let value = text::value(&text).map_err(|error| Error::other(format!("the file {error}")))?;
    Ok(value.to_owned())
}

/// Creates or replaces a file atomically and durably. Writers of one path must not overlap.
///
/// # Errors
/// The file cannot be written. The previous contents remain.
pub fn replace(path: &Path, contents: &[u8], mode: u32) -> Result<()> {
    // The name is fixed, so that crashes cannot accumulate temporary files.
    let temporary = temporary_path(path, "");
    remove_if_exists(&temporary)?;
    write_new(&temporary, contents, mode)
        .and_then(|_| fs::rename(&temporary, path))
        .inspect_err(|_| drop(fs::remove_file(&temporary)))?;
    sync_parent(path)
}

/// Creates a file atomically and durably. If root calls this, the owner of the directory owns it.
///
/// # Errors
/// The file cannot be written, or it exists ([`ErrorKind::AlreadyExists`]).
pub fn create_new(path: &Path, contents: &[u8], mode: u32) -> Result<()> {
    let temporary = temporary_path(path, &format!(".{:x}", random::number()));
    let created = write_new(&temporary, contents, mode).and_then(|file| {
        // After `sudo`, the service that owns the directory must be able to read the file. Only
        // root may do this, so a failure is normal.
        let owner = parent(path).metadata()?;
        let _ = fchown(&file, Some(owner.uid()), Some(owner.gid()));
        match fs::hard_link(&temporary, path) {
            // The file system has no hard links, so only a lock of the caller protects the file.
            Err(_) if path.symlink_metadata().is_err() => fs::rename(&temporary, path),
            linked => linked,
        }
    });
    let _ = fs::remove_file(&temporary);
    created?;
    sync_parent(path)
}

/// Durably deletes a file if it exists, and whatever an interrupted [`replace`] left behind.
pub fn remove(path: &Path) -> Result<()> {
    remove_if_exists(&temporary_path(path, ""))?;
    remove_if_exists(path)?;
    sync_parent(path)
}

/// Whether a file name is one that an interrupted [`replace`] or [`create_new`] leaves behind.
#[must_use]
pub fn is_temporary(name: &str) -> bool {
    name.starts_with('.') && name.ends_with(TEMPORARY_SUFFIX)
}

fn temporary_path(path: &Path, infix: &str) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}{infix}{TEMPORARY_SUFFIX}"))
}

fn write_new(path: &Path, contents: &[u8], mode: u32) -> Result<File> {
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(path)?;
    file.write_all(contents)?;
    file.sync_all()?;
    Ok(file)
}

fn remove_if_exists(path: &Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

fn parent(path: &Path) -> &Path {
    let parent = path.parent().filter(|it| !it.is_empty());
    parent.unwrap_or(Path::new("."))
}

fn sync_parent(path: &Path) -> Result<()> {
    match File::open(parent(path))?.sync_all() {
        // Some network file systems cannot sync a directory.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::InvalidInput | ErrorKind::Unsupported
            ) =>
        {
            Ok(())
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_in_any_encoding_and_errors_do_not_leak_them() {
        let directory = std::env::temp_dir().join(format!("vigilmon-files-{}", std::process::id()));
        std::fs::create_dir_all(&directory).unwrap();
        let path = directory.join("token");
        let read = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            value(&path).map_err(|error| error.to_string())
        };
        let utf16: Vec<u8> = "\u{feff}hunter2\r\n"
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        for bytes in [
            &b"hunter2\n"[..],
            b"\xef\xbb\xbfhunter2\r\n",
            &utf16,
            b"\"hunter2\"",
        ] {
            assert_eq!(read(bytes).as_deref(), Ok("hunter2"));
        }
        let long = vec![b'x'; 70_000];
        for (bytes, expected) in [
            (&b" \n"[..], "the file is empty"),
            (b"hunter2\nhunter3", "the file contains multiple lines"),
            (b"hunter2\xe4", "the file is not valid UTF-8"),
            (&long, "the file is larger than 65536 bytes"),
        ] {
            let message = read(bytes).unwrap_err();
            assert!(message.starts_with(expected), "{message}");
            assert!(!message.contains("hunter"), "{message}");
        }
        std::fs::remove_dir_all(&directory).unwrap();
    }

    #[test]
    fn only_replace_overwrites_a_file_and_no_temporary_file_remains() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        let count = || fs::read_dir(&directory).unwrap().count();
        create_new(&path, b"first", 0o644).unwrap();
        let error = create_new(&path, b"second", 0o644).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::AlreadyExists);
        assert_eq!((value(&path).unwrap().as_str(), count()), ("first", 1));

        let leftover = temporary_path(&path, "");
        assert!(is_temporary(
            &leftover.file_name().unwrap().to_string_lossy()
        ));
        fs::write(&leftover, "interrupted").unwrap();
        replace(&path, b"third", 0o600).unwrap();
        assert_eq!((value(&path).unwrap().as_str(), count()), ("third", 1));
        assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600);

        fs::write(&leftover, "interrupted").unwrap();
        remove(&path).unwrap();
        assert_eq!(count(), 0);
    }
}
