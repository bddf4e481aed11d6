//! `vigilmon-coordinator restore`: creates a data directory from a backup, while no coordinator
//! uses it.
//!
//! A backup contains no keys. They are read from `--keys`, or else from the backup's directory.
//! `secret.key` is required. `ca.pem` and `ca.key` are copied if present, so that agents and the
//! CLI still trust the coordinator. So are the local token files.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use vigilmon_api::api::fleet::BUILT_IN_LABEL;
use vigilmon_common::id::Epoch;
use vigilmon_common::plural::counted;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SystemClock;
use vigilmon_runtime::random;
use vigilmon_store::backup::Backup;
use vigilmon_store::key_trial::KeyTrial;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::tls::{Authority, CA_FILE, CA_KEY_FILE};
use vigilmon_store::{State, secret};

use crate::context::{AGENTS_FILE, LAST_REGIONS, TOKEN_FILES};

/// Restore a backup into an empty data directory (stop the coordinator first)
#[derive(Args, Debug)]
pub struct RestoreArgs {
    /// Backup file from auto-backups, or one created by `vigilmon backup`
    file: PathBuf,
    /// Data directory to restore into; it must be empty or not exist yet
    #[arg(long, value_name = "DIR", env = "VIGILMON_DATA")]
    data: PathBuf,
    /// Directory with the secret.key that was in use at backup time, and optionally ca.pem and
    /// ca.key [default: the backup file's directory]
    #[arg(long, value_name = "DIR")]
    keys: Option<PathBuf>,
}

/// Restores a backup and returns a summary for the user.
///
/// # Errors
/// The backup or key is invalid, the directory is not empty, or a write fails. Only a failed write
/// leaves files behind.
pub fn run(args: &RestoreArgs) -> anyhow::Result<String> {
    anyhow::ensure!(
        !args.file.is_dir(),
        "{} is a directory; specify one of the backup files in it",
        args.file.display()
    );
    let directory = key_directory(&args.file, args.keys.as_deref())?;
    let (key, is_exposed) = secret::load(&directory.join(secret::FILE))?;
    let read = read_backup(&args.file, directory, key)?;
    let mut files = Vec::new();
    for name in [secret::FILE, CA_FILE, CA_KEY_FILE] {
        let path = directory.join(name);
        if path.exists() {
            let bytes = fs::read(&path);
            let bytes = bytes.with_context(|| format!("cannot read {}", path.display()))?;
            files.push((name, bytes));
        }
    }
    let readable = |name| Some((name, fs::read(directory.join(name)).ok()?));
    files.extend(TOKEN_FILES.into_iter().filter_map(readable));
    let (state, now) = (&read.state, SystemClock::shared().now());
    let open = state.incidents.values().filter(|i| i.is_open());
    let mut summary = format!(
        "restored {}, {}, {}, {}, {} and {} from the backup of {} into {}\n\
         Changes made after the backup are lost: tokens revoked since then are valid\n\
         again, and outages that still exist alert again.\n",
        counted(state.monitors.len(), "monitor"),
        counted(state.heartbeats.len(), "heartbeat"),
        counted(state.channels.len(), "channel"),
        counted(state.routes.len(), "route"),
        counted(state.status_pages.len(), "status page"),
        counted(open.count(), "open incident"),
        read.made_at.to_rfc3339(),
        args.data.display(),
    );
    let regions = built_in_regions(state, now);
    if !regions.is_empty() && files.iter().all(|(name, _)| *name != AGENTS_FILE) {
        let contents = format!("{LAST_REGIONS} = \"{}\"\n", regions.join(","));
        files.push((AGENTS_FILE, contents.into_bytes()));
        summary += &format!(
            "`vigilmon up` will run these regions: {}\n\
             Their earlier agents will be listed as lost. Revoke them on the Agents page.\n",
            regions.join(", ")
        );
    }
    for warning in key_warnings(directory, &args.data, is_exposed) {
        summary += &format!("warning: {warning}\n");
    }
    let epoch = Epoch::new(now, random::bytes());
    read.restore(&args.data, &files, epoch)?;
    Ok(summary)
}

/// Verifies the backup, and that the key from this directory belongs to it.
fn read_backup(file: &Path, directory: &Path, key: SecretKey) -> anyhow::Result<Backup> {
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
    read.map_err(|error| anyhow::anyhow!("{error}"))
}

/// The regions that `vigilmon up` ran, according to its agent tokens.
///
/// A region that was handed to a remote agent keeps its built-in token, and must not get a local
/// vote. Regions with another token are therefore omitted, unless none would remain.
fn built_in_regions(state: &State, now: Time) -> Vec<&str> {
    let regions = |is_built_in: bool| -> BTreeSet<&str> {
        let valid = state
            .agent_tokens
            .values()
            .filter(|it| it.revoked_at.is_none() && it.expires_at.is_none_or(|at| now < at));
        let tokens = valid.filter(|it| (it.label == BUILT_IN_LABEL) == is_built_in);
        tokens.map(|it| it.region.as_str()).collect()
    };
    let (built_in, remote) = (regions(true), regions(false));
    match built_in.is_subset(&remote) {
        true => built_in.into_iter().collect(),
        false => built_in.difference(&remote).copied().collect(),
    }
}

/// The problems with the key files that do not prevent a restore into `data`.
fn key_warnings(directory: &Path, data: &Path, is_exposed: bool) -> Vec<String> {
    let (keys, data) = (directory.display(), data.display());
    let exposed = is_exposed.then(|| {
        format!("secret.key in {keys} is accessible to other users; restrict or delete that copy")
    });
    let unusable = match [CA_FILE, CA_KEY_FILE].map(|name| directory.join(name).exists()) {
        [true, true] => Authority::open(directory).err().map(|it| it.to_string()),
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
    let backup_directory = match file.parent() {
        Some(directory) if directory != Path::new("") => directory,
        _ => Path::new("."),
    };
    let directory = specified.unwrap_or(backup_directory);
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
