//! Loads or creates the secret key and the CA, which all coordinators of one store share.

use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use vigilmon_runtime::{files, volume};
use zeroize::Zeroizing;

use crate::postgres::DatabaseUrl;
use crate::secret::{self, SecretKey};
use crate::tls::{CA_FILE, CA_KEY_FILE, CertificateAuthority};

pub const FILES: [&str; 3] = [secret::FILE, CA_FILE, CA_KEY_FILE];
/// The gRPC server certificate in the data directory. Every start writes it, and a restore does not.
const SERVER_FILE: &str = "server.pem";

pub struct Keys {
    pub secret: SecretKey,
    pub authority: CertificateAuthority,
    /// The absolute path of the key directory.
    pub directory: PathBuf,
    /// The contents of `secret.key`, if [`Keys::reopen`] has replaced a missing one in memory.
    unsaved_secret: Option<Zeroizing<String>>,
}

impl Keys {
    /// Loads the keys from a directory, creating those that are missing.
    pub fn open(directory: &Path) -> anyhow::Result<Self> {
        Self::open_with(directory, None)
    }

    fn open_with(
        directory: &Path,
        new_secret: Option<(SecretKey, Zeroizing<String>)>,
    ) -> anyhow::Result<Self> {
        let unusable = |error| {
            let cause = volume::explain_unwritable(directory, &error);
            anyhow::anyhow!(
                "cannot use the key directory {}: {cause}",
                directory.display()
            )
        };
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory)
            .map_err(unusable)?;
        let directory = directory.canonicalize().map_err(unusable)?;
        // Coordinators that share the directory may start together. Not every file system has
        // locks.
        let _lock = File::open(&directory).inspect(|directory| drop(directory.lock()));
        let is_missing = |name: &&str| matches!(directory.join(name).try_exists(), Ok(false));
        let missing: Vec<_> = FILES.into_iter().filter(is_missing).collect();
        if !missing.is_empty()
            && let Err(error) = volume::check_writable(&directory)
        {
            anyhow::bail!(
                "cannot create {} in the key directory {}: {}. Alternatively, provide the keys, \
                 which `vigilmon-coordinator init` creates",
                missing.join(", "),
                directory.display(),
                volume::explain_unwritable(&directory, &error)
            );
        }
        let (secret, unsaved_secret) = match new_secret {
            Some((key, contents)) => (key, Some(contents)),
            None => (SecretKey::open(&directory)?, None),
        };
        Ok(Self {
            secret,
            unsaved_secret,
            authority: CertificateAuthority::open(&directory)?,
            directory,
        })
    }

    /// The keys in a data directory that already contains a store.
    ///
    /// A new CA locks out every agent, so it is created only if the directory shows no sign of an
    /// earlier one, as after a restore without the CA files. A new `secret.key` would look like the lost
    /// one, so only [`Self::save_new_secret`] writes it.
    pub fn reopen(data: &Path) -> anyhow::Result<Self> {
        let is_missing = |name| matches!(data.join(name).try_exists(), Ok(false));
        if is_missing(CA_KEY_FILE) {
            anyhow::ensure!(
                is_missing(SERVER_FILE) && is_missing(CA_FILE),
                "the CA key {} is missing, and a new CA would lock out every agent; restore \
                 ca.pem and ca.key, or specify their directory with --keys. To create a new CA \
                 anyway, delete {SERVER_FILE} and any ca.pem from the data directory, and then \
                 give the new ca.pem to every agent and CLI client",
                data.join(CA_KEY_FILE).display()
            );
            tracing::warn!(
                ca_file = %data.join(CA_FILE).display(),
                "creating a new CA; agents and CLI clients cannot connect until they have the new ca.pem"
            );
        }
        Self::open_with(data, is_missing(secret::FILE).then(secret::generate))
    }

    /// Writes `secret.key` if it was missing. Call this once the state has loaded without it.
    pub fn save_new_secret(&self) -> anyhow::Result<()> {
        let Some(contents) = &self.unsaved_secret else {
            return Ok(());
        };
        let path = self.directory.join(secret::FILE);
        files::replace(&path, contents.as_bytes(), 0o600)
            .with_context(|| format!("cannot write {}", path.display()))?;
        tracing::warn!(
            file = %path.display(),
            "created a new secret.key because it was missing; channels with secrets cannot deliver \
             until you restore the original file (see auto-backups) and restart, or enter their \
             secrets again"
        );
        Ok(())
    }

    /// The error for a state that this `secret.key` does not decrypt.
    #[must_use]
    pub fn wrong_secret_error(&self) -> anyhow::Error {
        let problem = match self.unsaved_secret {
            Some(_) => "is missing, so the stored monitors cannot be decrypted",
            None => "does not decrypt the stored monitors",
        };
        let path = self.directory.join(secret::FILE);
        anyhow::anyhow!(
            "{} {problem}; restore the original file from auto-backups in the data directory, or \
             from your copy of the keys",
            path.display()
        )
    }

    /// Loads the keys without creating any. `None` if one is missing.
    pub fn existing(directory: &Path) -> anyhow::Result<Option<Self>> {
        // If the directory is unreadable, `open` reports the error.
        let may_exist = |name| directory.join(name).try_exists().unwrap_or(true);
        FILES
            .into_iter()
            .all(may_exist)
            .then(|| Self::open(directory))
            .transpose()
    }

    /// Like `existing`, but a missing key is an error.
    pub fn required(directory: &Path) -> anyhow::Result<Self> {
        Self::existing(directory)?.with_context(|| {
            format!(
                "secret.key, ca.pem or ca.key is missing from {}; specify their directory with \
                 --keys",
                directory.display()
            )
        })
    }

    /// Identifies the keys without revealing them.
    pub fn fingerprint(&self) -> Vec<u8> {
        self.secret
            .derive(&[b"keys ", &*self.authority.public_parts()].concat())
    }
}

/// The error for a directory whose keys are missing or do not match the database.
pub fn wrong_keys_error(database: &DatabaseUrl, directory: &Path) -> anyhow::Error {
    anyhow::anyhow!(
        "{} does not contain the keys for {database}; copy secret.key, ca.pem and ca.key there \
         from another coordinator of that database, or specify their directory with --keys",
        directory.display()
    )
}
