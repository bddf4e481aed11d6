//! `vigilmon-coordinator restore`: creates a data directory from a backup, while no coordinator
//! uses it.
//!
//! A backup contains no keys. They are read from `--keys`, or else from the backup's directory or a
//! `keys-ID` directory in it. `secret.key` is required. `ca.pem` and `ca.key` are copied if present,
//! so that agents and the CLI still trust the coordinator. So are the local token files.

mod keys;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use vigilmon_common::id::{Epoch, ProjectId};
use vigilmon_common::incident::Subject;
use vigilmon_common::plural::pluralize;
use vigilmon_common::references::name_list;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SystemClock;
use vigilmon_runtime::random;
use vigilmon_store::backup::listing::{self, BackupFile};
use vigilmon_store::tls::{CA_FILE, CA_KEY_FILE};
use vigilmon_store::{State, secret};

use crate::agents_file::{AGENTS_FILE, AgentsFile};
use crate::context::TOKEN_FILES;

/// Restore a backup into an empty data directory (stop the coordinator first)
#[derive(Args, Debug)]
pub struct RestoreArgs {
    /// Backup file from auto-backups, or one created by `vigilmon backup`. Specify a directory to
    /// list its backups
    file: PathBuf,
    /// Data directory to restore into; it must be empty or not exist yet
    #[arg(long, value_name = "DIR", env = "VIGILMON_DATA")]
    data: PathBuf,
    /// Directory with the secret.key that was in use at backup time, and optionally ca.pem and
    /// ca.key [default: the backup file's directory, or a keys-ID directory in it]
    #[arg(long, value_name = "DIR")]
    keys: Option<PathBuf>,
}

/// Restores a backup and returns a summary for the user.
///
/// # Errors
/// The backup or key is invalid, the directory is not empty, or a write fails. Only a failed write
/// leaves files behind.
pub fn run(args: &RestoreArgs) -> anyhow::Result<String> {
    if args.file.is_dir() {
        anyhow::bail!(describe_directory(&args.file)?);
    }
    let (mut read, keys) = keys::read_backup(&args.file, args.keys.as_deref())?;
    let directory = &keys.path;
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
    let now = SystemClock::shared().now();
    let has_outdated_incidents = read.mark_outdated_incidents(now);
    let state = &read.state;
    let open = state.incidents.values().filter(|i| i.is_open());
    let mut summary = format!(
        "restored {}, {}, {}, {}, {} and {} from the backup of {} into {}\n\
         Changes made after the backup are lost: tokens revoked since then are valid\n\
         again, and later incidents alert again if their outage still exists.\n",
        pluralize(state.monitors.len(), "monitor"),
        pluralize(state.heartbeats.len(), "heartbeat"),
        pluralize(state.channels.len(), "channel"),
        pluralize(state.routes.len(), "route"),
        pluralize(state.status_pages.len(), "status page"),
        pluralize(open.count(), "open incident"),
        read.created_at.to_rfc3339(),
        args.data.display(),
    );
    let newer = describe_newer(&args.file, read.created_at);
    summary += newer.as_deref().unwrap_or_default();
    if keys.is_fallback {
        if newer.is_some() {
            summary += "It can be from another installation.\n";
        }
        summary += &format!("The matching keys are in {}.\n", directory.display());
    }
    if files.iter().all(|(name, _)| *name != AGENTS_FILE)
        && let Some(file) = AgentsFile::from_tokens(state.agent_tokens.values(), now)
    {
        files.push((AGENTS_FILE, file.contents));
        summary += &file.note;
    }
    for warning in keys::warnings(&keys, &args.data) {
        summary += &format!("warning: {warning}\n");
    }
    summary += &describe_open_incidents(state);
    if has_outdated_incidents {
        summary += "The backup is over ten minutes old, so unacknowledged incidents also alert\n\
                    again by themselves, at their next failed check, failed run or missed run.\n";
    }
    summary += &describe_mutes(state);
    let epoch = Epoch::new(now, random::bytes());
    read.restore(&args.data, &files, epoch)?;
    Ok(summary)
}

fn parent(file: &Path) -> &Path {
    match file.parent() {
        Some(directory) if directory != Path::new("") => directory,
        _ => Path::new("."),
    }
}

/// Lists the backups, but chooses none. The newest can be from a new installation, from a wrong
/// clock or from after the mistake.
fn describe_directory(directory: &Path) -> anyhow::Result<String> {
    let name = directory.display();
    let backups = listing::list(directory).with_context(|| format!("cannot read {name}"))?;
    if backups.is_empty() {
        return Ok(format!(
            "{name} is a directory without backups; specify a backup file, or an auto-backups \
             directory to list its files"
        ));
    }
    let row = |it: &BackupFile| {
        let date = it
            .created_at
            .map_or("unreadable".to_owned(), Time::to_rfc3339);
        let (size, path) = (it.bytes.div_ceil(1000), it.path.display());
        format!("\n  {date:24} {size:7} kB  {path}")
    };
    let rows: String = backups.iter().map(row).collect();
    Ok(format!(
        "{name} is a directory; specify one of its backups (newest first):{rows}"
    ))
}

/// Not a warning, because a downgrade needs an older file.
fn describe_newer(file: &Path, created_at: Time) -> Option<String> {
    let newest = listing::list(parent(file)).ok()?.into_iter().next()?;
    let date = newest
        .created_at
        .filter(|at| *at > created_at)?
        .to_rfc3339();
    Some(format!(
        "A newer backup exists: {} ({date}).\n",
        newest.path.display()
    ))
}

/// They stay open, because a planned move would page for every acknowledged outage.
fn describe_open_incidents(state: &State) -> String {
    let open = state
        .incidents
        .values()
        .filter(|it| it.is_open() && !it.is_incoming());
    let names = open.filter_map(|incident| match &incident.subject {
        Subject::Monitor(details) => Some(qualified_name(state, &details.name, details.project)),
        Subject::System(_) => None,
    });
    describe_suppressed(names.collect(), "incident", "open", |them| {
        format!(
            "Review {them} after the start with `vigilmon incident list --open`. To close\n\
             one, so that the next failed check or run alerts again, pause and resume\n\
             its monitor or heartbeat."
        )
    })
}

/// The mutes stay, because a planned move would page for every dismissed outage.
fn describe_mutes(state: &State) -> String {
    let muted = state
        .durables
        .iter()
        .filter(|(_, it)| it.muted_until_not_down);
    let monitors = muted.filter_map(|(id, _)| state.monitors.get(id));
    let names = monitors.map(|it| qualified_name(state, it.spec.name.as_str(), it.project));
    let condition = "muted by a forced resolution";
    describe_suppressed(names.collect(), "monitor", condition, |them| {
        format!(
            "Review {them} after the start with `vigilmon doctor`. To end a mute, so that\n\
             the next failed check alerts again, pause and resume the monitor."
        )
    })
}

/// Lists objects whose restored `condition` can cover a new outage. `remedy` receives their pronoun.
fn describe_suppressed(
    mut names: Vec<String>,
    noun: &str,
    condition: &str,
    remedy: fn(&str) -> String,
) -> String {
    names.sort();
    let (were, they, them) = match names.len() {
        0 => return String::new(),
        1 => ("was", "It", "it"),
        _ => ("were", "They", "them"),
    };
    format!(
        "{} {were} {condition} in the backup ({}).\n\
         {they} may not alert again, even if the outage has ended and recurred since.\n\
         {}\n",
        pluralize(names.len(), noun),
        name_list(&names),
        remedy(them),
    )
}

fn qualified_name(state: &State, name: &str, project: ProjectId) -> String {
    match state
        .projects
        .get(&project)
        .filter(|it| !it.id.is_default())
    {
        Some(project) => format!("{name} in project {}", project.name),
        None => name.to_owned(),
    }
}
