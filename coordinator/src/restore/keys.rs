//! Finds the keys that belong to a backup, and reports their problems.

use std::fs;
use std::path::{Path, PathBuf};

use vigilmon_store::backup::Backup;
use vigilmon_store::backup::automatic::KEYS_PREFIX;
use vigilmon_store::key_trial::KeyTrial;
use vigilmon_store::secret;
use vigilmon_store::tls::{CA_FILE, CA_KEY_FILE, CertificateAuthority};

use super::parent;

/// The directory whose `secret.key` decrypts a backup.
pub(super) struct KeyDirectory {
    pub(super) path: PathBuf,
    /// Whether it is a `keys-ID` directory that the user did not specify.
    pub(super) is_fallback: bool,
    /// Whether other users can access `secret.key`.
    is_exposed: bool,
}

/// Verifies the backup with the specified keys. By default, it uses those beside the file, or else
/// those in one of the `keys-ID` directories there.
pub(super) fn read_backup(
    file: &Path,
    specified: Option<&Path>,
) -> anyhow::Result<(Backup, KeyDirectory)> {
    let first = key_directory(file, specified).and_then(|it| read_with(file, it, false));
    // A pipe cannot be read again.
    if first.is_ok() || specified.is_some() || !file.is_file() {
        return first;
    }
    let entries = fs::read_dir(parent(file)).into_iter().flatten().flatten();
    let mut others = entries.filter(|it| it.file_name().to_string_lossy().starts_with(KEYS_PREFIX));
    let matching = others.find_map(|it| read_with(file, &it.path(), true).ok());
    matching.map_or(first, Ok)
}

fn read_with(
    file: &Path,
    directory: &Path,
    is_fallback: bool,
) -> anyhow::Result<(Backup, KeyDirectory)> {
    let (key, is_exposed) = secret::load(&directory.join(secret::FILE))?;
    let trial = KeyTrial::new(key);
    let read = trial.read_backup(file);
    anyhow::ensure!(
        !trial.is_wrong_key(),
        "{} does not decrypt the secrets in {}; use --keys to specify the directory with the \
         secret.key that was in use at backup time",
        directory.join(secret::FILE).display(),
        file.display()
    );
    // The message already includes its source.
    let backup = read.map_err(|error| anyhow::anyhow!("{error}"))?;
    let keys = KeyDirectory {
        path: directory.to_owned(),
        is_fallback,
        is_exposed,
    };
    Ok((backup, keys))
}

/// The problems with the key files that do not prevent a restore into `data`.
pub(super) fn warnings(keys: &KeyDirectory, data: &Path) -> Vec<String> {
    let (directory, is_exposed) = (&keys.path, keys.is_exposed);
    let (keys, data) = (directory.display(), data.display());
    let exposed = is_exposed.then(|| {
        format!("secret.key in {keys} is accessible to other users; restrict or delete that copy")
    });
    let unusable = match [CA_FILE, CA_KEY_FILE].map(|name| directory.join(name).exists()) {
        [true, true] => CertificateAuthority::open(directory)
            .err()
            .map(|it| it.to_string()),
        [false, true] => None,
        [true, false] => Some(format!(
            "ca.key is missing from {keys}, and the coordinator does not start without it; copy it \
             to {data}"
        )),
        [false, false] => Some(format!(
            "ca.pem and ca.key are missing from {keys}; copy them to {data} before the start, or it \
             creates a new CA, which every remote agent and CLI rejects"
        )),
    };
    exposed.into_iter().chain(unusable).collect()
}

/// The key directory: the specified one, or else the backup's.
fn key_directory<'a>(file: &'a Path, specified: Option<&'a Path>) -> anyhow::Result<&'a Path> {
    let directory = specified.unwrap_or_else(|| parent(file));
    let key_file = directory.join(secret::FILE);
    if key_file.exists() {
        return Ok(directory);
    }
    match specified {
        Some(_) => anyhow::bail!(
            "{} does not exist; use --keys to specify the directory that contains the keys",
            key_file.display()
        ),
        None => anyhow::bail!(
            "secret.key is not in the backup's directory ({} does not exist); use --keys to \
             specify the directory with the secret.key that was in use at backup time, and \
             ca.pem and ca.key if you have them",
            key_file.display()
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_directory_defaults_to_that_of_the_backup() {
        let (keys, backup_directory) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let file = backup_directory.path().join("backup");
        fs::write(keys.path().join(secret::FILE), "").unwrap();
        assert_eq!(
            key_directory(&file, Some(keys.path())).unwrap(),
            keys.path()
        );

        let error = key_directory(&file, None).unwrap_err().to_string();
        assert!(error.contains("--keys"), "{error}");
        assert!(
            error.contains("secret.key is not in the backup's directory"),
            "{error}"
        );

        fs::write(backup_directory.path().join(secret::FILE), "").unwrap();
        assert_eq!(key_directory(&file, None).unwrap(), backup_directory.path());
        let empty = tempfile::tempdir().unwrap();
        let error = key_directory(&file, Some(empty.path()))
            .unwrap_err()
            .to_string();
        assert!(error.contains("does not exist"), "{error}");
    }
}
