//! The three files that all coordinators of one store have in common.

use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

use crate::secret::{self, SecretKey};
use crate::store::postgres::DatabaseUrl;
use crate::tls::{Authority, CA_FILE, CA_KEY_FILE};

pub(crate) const FILES: [&str; 3] = [secret::FILE, CA_FILE, CA_KEY_FILE];

pub(crate) struct Keys {
    pub(crate) secret: SecretKey,
    pub(crate) authority: Authority,
    /// Where they are, as an absolute path.
    pub(crate) folder: PathBuf,
}

impl Keys {
    /// The keys of a folder; those that are missing are made.
    pub(crate) fn open(folder: &Path) -> anyhow::Result<Self> {
        let unusable = || {
            format!(
                "cannot use {} as the key directory; make this user its owner, or set --keys",
                folder.display()
            )
        };
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)
            .with_context(unusable)?;
        let folder = folder.canonicalize().with_context(unusable)?;
        // Coordinators that share the folder may start together. Not every file system has locks.
        let _lock = File::open(&folder).inspect(|folder| drop(folder.lock()));
        Ok(Self {
            secret: SecretKey::open(&folder)?,
            authority: Authority::open(&folder)?,
            folder,
        })
    }

    /// The keys of a folder that has all of them; nothing is made.
    pub(crate) fn existing(folder: &Path) -> anyhow::Result<Option<Self>> {
        // Where the folder cannot be read, opening says so.
        let may_exist = |name| folder.join(name).try_exists().unwrap_or(true);
        FILES
            .into_iter()
            .all(may_exist)
            .then(|| Self::open(folder))
            .transpose()
    }

    /// The same where they must be there.
    pub(crate) fn required(folder: &Path) -> anyhow::Result<Self> {
        Self::existing(folder)?.with_context(|| {
            format!(
                "secret.key, ca.pem or ca.key is missing from {}; specify their directory with \
                 --keys",
                folder.display()
            )
        })
    }

    /// Tells them from other keys, and gives nothing of them away.
    pub(crate) fn fingerprint(&self) -> Vec<u8> {
        self.secret
            .derive(&[b"keys ", &*self.authority.public_parts()].concat())
    }
}

/// A folder lacks the keys of a database, or has others.
pub(crate) fn not_of(database: &DatabaseUrl, folder: &Path) -> anyhow::Error {
    anyhow::anyhow!(
        "{} does not contain the keys for {database}; copy secret.key, ca.pem and ca.key there \
         from another coordinator of that database, or specify their directory with --keys",
        folder.display()
    )
}
