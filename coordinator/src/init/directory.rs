//! Stores the entries of `init --out` as files.

use std::fs::{DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use anyhow::{anyhow, ensure};
use vigilmon_common::redact::Secret;
use vigilmon_common::shell::shell_word;
use vigilmon_runtime::{files, volume};
use vigilmon_store::tls::CA_FILE;
use vigilmon_store::{DataDir, keys, provision};

use super::{Destination, Entries};

/// The directories for tokens and keys, which may be the same. Locked until this is dropped.
pub(super) struct Directories {
    tokens: PathBuf,
    keys: PathBuf,
    _locks: Vec<File>,
}

impl Directories {
    /// Creates the directories if necessary, and waits for other runs and starting coordinators.
    pub(super) fn lock(tokens: &Path, keys: &Path) -> anyhow::Result<Self> {
        let mut paths = Vec::new();
        for directory in [tokens, keys] {
            let created = DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(directory);
            let opened = created.and_then(|()| File::open(directory));
            let opened = opened.and_then(|file| Ok((file.metadata()?, file)));
            let (metadata, file) = opened.map_err(|error| unwritable(directory, &error))?;
            paths.push(((metadata.dev(), metadata.ino()), file));
        }
        // Locking each directory once, and always in the same order, prevents deadlocks.
        paths.sort_by_key(|(id, _)| *id);
        paths.dedup_by_key(|(id, _)| *id);
        let locks = paths.into_iter().map(|(_, file)| file);
        Ok(Self {
            tokens: tokens.to_owned(),
            keys: keys.to_owned(),
            // Not every file system has locks. Even without them, no file is replaced.
            _locks: locks.inspect(|file| drop(file.lock())).collect(),
        })
    }

    fn directory_of(&self, name: &str) -> &Path {
        match keys::FILES.contains(&name) {
            true => &self.keys,
            false => &self.tokens,
        }
    }
}

impl Destination for Directories {
    fn locate(&self, name: &str) -> String {
        self.directory_of(name).join(name).display().to_string()
    }

    fn delete_command(&self, name: &str) -> String {
        format!("rm {}", shell_word(&self.locate(name)))
    }

    async fn read(&mut self) -> anyhow::Result<Entries> {
        let listed = provision::list(&self.tokens);
        let mut names = listed.map_err(|error| unwritable(&self.tokens, &error))?;
        let (present, missing): (Vec<_>, Vec<_>) = keys::FILES.into_iter().partition(|name| {
            let metadata = self.keys.join(name).symlink_metadata();
            !metadata.is_err_and(|error| error.kind() == ErrorKind::NotFound)
        });
        ensure!(
            missing.is_empty() || !DataDir::has_stores(&self.keys),
            "{} contains data but not {}, and new keys would not match that data; restore the \
             keys, or specify their directory with --keys",
            self.keys.display(),
            missing.join(", ")
        );
        names.extend(present.into_iter().map(str::to_owned));
        let (mut entries, mut failures) = (Entries::new(), Vec::new());
        for name in names {
            match provision::read_file(&self.directory_of(&name).join(&name)) {
                Ok(contents) => drop(entries.insert(name, Secret::new(contents))),
                Err(failure) => failures.push(format!("{} {failure}", self.locate(&name))),
            }
        }
        ensure!(failures.is_empty(), failures.join("\n  "));
        Ok(entries)
    }

    async fn add(&self, entries: &[(String, Secret)]) -> anyhow::Result<bool> {
        for (name, _) in entries {
            let directory = self.directory_of(name);
            volume::check_writable(directory).map_err(|error| unwritable(directory, &error))?;
        }
        for (name, contents) in entries {
            let directory = self.directory_of(name);
            let mode = if name == CA_FILE { 0o644 } else { 0o600 };
            match files::create_new(&directory.join(name), contents.expose().as_bytes(), mode) {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(false),
                Err(error) => return Err(unwritable(directory, &error)),
            }
        }
        Ok(true)
    }
}

fn unwritable(directory: &Path, error: &io::Error) -> anyhow::Error {
    let cause = volume::explain_unwritable(directory, error);
    anyhow!("cannot write to {}: {cause}", directory.display())
}
