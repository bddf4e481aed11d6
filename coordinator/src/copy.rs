//! `vigilmon-coordinator copy`: offline migration of state and history to or from PostgreSQL.
//!
//! The copy holds the database lease, like a leader. Once both digests match, it marks the source
//! as moved and only then opens the destination, so that coordinators can never start on both.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use clap::Args;
use vigilmon_common::cluster::{GONE_AFTER, Identity, Member};
use vigilmon_common::id::Epoch;
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SharedClock;
use vigilmon_runtime::{files, random};
use vigilmon_store as store;
use vigilmon_store::copy::{Contents, CopyError};
use vigilmon_store::keys::Keys;
use vigilmon_store::postgres::{Cluster, DatabaseUrl, Membership, Session, Status};
use vigilmon_store::{DataDir, backup, keys};

use crate::agents_file::{AGENTS_FILE, AgentsFile};
use crate::context::TOKEN_FILES;

#[derive(Args, Debug)]
pub struct CopyArgs {
    /// Source: a data directory, a database URL, or @FILE to read the URL from a file
    #[arg(long, value_name = "DIR|URL")]
    from: String,
    /// Empty destination: a database (URL or @FILE) if the source is a directory, and vice versa
    #[arg(long, value_name = "URL|DIR")]
    to: String,
    /// Directory with secret.key, ca.pem and ca.key [default: the --from directory]
    #[arg(long, value_name = "DIR", env = "VIGILMON_KEYS")]
    keys: Option<PathBuf>,
}

/// The validated arguments of a copy.
pub(crate) struct Plan {
    data_dir: PathBuf,
    database: DatabaseUrl,
    keys: PathBuf,
    is_into_database: bool,
}

impl CopyArgs {
    pub(crate) fn check(&self) -> Result<Plan, Problems> {
        let problem = |flag: &str, message: &str, remedy: &str| {
            let mut problems = Problems::none();
            problems.add(flag, message, remedy);
            problems
        };
        let is_database = |text: &str| text.contains("://") || text.starts_with('@');
        let is_into_database = is_database(&self.to);
        if is_into_database == is_database(&self.from) {
            return Err(problem(
                "--to",
                "is the same type of store as --from",
                "specify one data directory and one postgres:// URL",
            ));
        }
        let (data_dir, url, flag) = match is_into_database {
            true => (&self.from, &self.to, "--to"),
            false => (&self.to, &self.from, "--from"),
        };
        let url = match url.strip_prefix('@') {
            Some(file) => files::value(Path::new(file)).map_err(|error| {
                problem(
                    flag,
                    &format!("cannot read the file: {error}"),
                    "specify a file that contains the database URL",
                )
            })?,
            None => url.clone(),
        };
        let keys = self
            .keys
            .clone()
            .or(is_into_database.then(|| data_dir.into()));
        Ok(Plan {
            database: DatabaseUrl::parse(&url, flag)?,
            data_dir: data_dir.into(),
            keys: keys.ok_or_else(|| {
                problem(
                    "--keys",
                    "is required because keys are not stored in the database",
                    "specify the directory that contains secret.key, ca.pem and ca.key",
                )
            })?,
            is_into_database,
        })
    }
}

impl Plan {
    /// Runs the copy and returns a summary to print.
    pub(crate) async fn run(&self, clock: SharedClock) -> anyhow::Result<String> {
        let now = clock.now();
        let fresh = Epoch::new(now, random::bytes());
        let membership = Membership::new(self.database.clone(), clock);
        let (data_dir, database) = (
            self.data_dir.display().to_string(),
            self.database.to_string(),
        );
        let (sides, contents, start, note) = if self.is_into_database {
            let contents = self.copy_to_database(&membership, fresh).await?;
            ([data_dir, database], contents, "--store".to_owned(), None)
        } else {
            let start = format!("--data {data_dir}, without --store");
            let (contents, note) = self.copy_to_directory(&membership, now).await?;
            ([database, data_dir], contents, start, note)
        };
        let side = |(name, held): (&String, &Contents)| {
            let Contents {
                state,
                history,
                bytes,
                digest,
            } = held;
            let state = pluralize(*state, "state record");
            let history = pluralize(*history, "history record");
            format!("{name}\n  {state}, {history}, {bytes} bytes\n  digest {digest}\n")
        };
        let sides: String = sides.iter().zip(&contents).map(side).collect();
        Ok(format!(
            "{sides}Both stores are identical. Start the coordinator with {start}.\n{}",
            note.unwrap_or_default()
        ))
    }

    async fn copy_to_database(
        &self,
        membership: &Membership,
        fresh: Epoch,
    ) -> anyhow::Result<[Contents; 2]> {
        ensure!(
            DataDir::has_stores(&self.data_dir),
            "{} contains no store; specify a coordinator's data directory",
            self.data_dir.display()
        );
        let data_dir = Arc::new(DataDir::open(&self.data_dir)?);
        let keys = Keys::required(&self.keys)?;
        membership.prepare().await?;
        let cluster = membership.read().await?;
        if cluster.status != Status::Copying {
            ensure!(
                !membership.has_state().await?,
                "{} is not empty; choose another database, or delete its data with: DROP SCHEMA \
                 vigilmon CASCADE;",
                self.database
            );
        }
        // A copy that was interrupted in its last step has already marked the directory.
        if cluster.status != Status::Copying || cluster.keys != keys.fingerprint() {
            data_dir.check_embedded()?;
        }
        // Open the stores as at startup, so that corrupt data is not copied.
        let opened = store::open(&data_dir, fresh, Arc::new(keys.secret.clone())).await?;
        opened.stores.close().await?;
        self.with_lease(membership, &cluster, async |session| {
            session.set_status(Status::Copying).await?;
            session.set_keys(&keys.fingerprint()).await?;
            let (from, to) = (Arc::clone(&data_dir), Arc::clone(&session));
            let contents = copy_and_verify(move || store::copy::into_database(&from, &to)).await;
            let contents = contents.context("the copy is incomplete; run the command again")?;
            data_dir.mark_in_database(&self.database)?;
            session.set_status(Status::Open).await?;
            Ok(contents)
        })
        .await
    }

    /// Also returns the note of [`Self::write_agents_file`].
    async fn copy_to_directory(
        &self,
        membership: &Membership,
        now: Time,
    ) -> anyhow::Result<([Contents; 2], Option<String>)> {
        backup::is_empty(&self.data_dir)?;
        let lacks_data = || {
            anyhow::anyhow!(
                "{} contains no store; specify the database URL that the coordinators use",
                self.database
            )
        };
        ensure!(membership.is_prepared().await?, lacks_data());
        membership.prepare().await?;
        let cluster = membership.read().await?;
        ensure!(
            membership.has_state().await? && cluster.status != Status::Copying,
            lacks_data()
        );
        let keys = Keys::existing(&self.keys)?.map(|keys| keys.fingerprint());
        ensure!(
            keys.as_ref() == Some(&cluster.keys),
            keys::wrong_keys_error(&self.database, &self.keys)
        );
        self.with_lease(membership, &cluster, async |session| {
            let data_dir = Arc::new(DataDir::open(&self.data_dir)?);
            data_dir.mark_in_database(&self.database)?;
            for name in keys::FILES.into_iter().chain(TOKEN_FILES) {
                let (from, to) = (self.keys.join(name), data_dir.path().join(name));
                if from.exists() {
                    let copied = fs::read(&from).and_then(|bytes| backup::write_key(&to, &bytes));
                    copied.with_context(|| format!("cannot copy {}", from.display()))?;
                }
            }
            let note = self.write_agents_file(&session, now).await?;
            let (from, to) = (Arc::clone(&session), Arc::clone(&data_dir));
            let contents = copy_and_verify(move || store::copy::into_directory(&from, &to)).await;
            let contents = contents
                .context("the copy is incomplete; empty the directory and run the command again")?;
            session.set_status(Status::Moved).await?;
            data_dir.mark_embedded()?;
            Ok((contents, note))
        })
        .await
    }

    /// Writes the file if the key directory had none, and then returns a note about it.
    async fn write_agents_file(
        &self,
        session: &Arc<Session>,
        now: Time,
    ) -> anyhow::Result<Option<String>> {
        let path = self.data_dir.join(AGENTS_FILE);
        if path.exists() {
            return Ok(None);
        }
        let session = Arc::clone(session);
        let tokens =
            tokio::task::spawn_blocking(move || store::copy::agent_tokens(&session)).await??;
        let Some(file) = AgentsFile::from_tokens(tokens.iter(), now) else {
            return Ok(None);
        };
        backup::write_key(&path, &file.contents)
            .with_context(|| format!("cannot write {}", path.display()))?;
        Ok(Some(file.note))
    }

    /// Runs `work` while holding the lease.
    async fn with_lease<T>(
        &self,
        membership: &Membership,
        cluster: &Cluster,
        work: impl AsyncFnOnce(Arc<Session>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        ensure!(
            cluster.lease.format <= store::FORMAT,
            "{} was written by a newer version; use that version to copy it",
            self.database
        );
        let in_use = format!(
            "{} is in use; stop all of its coordinators, and wait {}s if one was killed",
            self.database,
            GONE_AFTER.as_secs()
        );
        ensure!(
            cluster.running == 0 && cluster.lease.holder.is_none(),
            in_use
        );
        let identity = Identity {
            name: "copy".to_owned(),
            address: String::new(),
        };
        let me = Member {
            identity,
            format: store::FORMAT,
            ..Member::default()
        };
        let lease = membership.take(&me, cluster).await?.context(in_use)?;
        let work = async {
            let done = async { work(membership.session(Arc::clone(&lease)).await?).await }.await;
            // If this fails, the lease expires.
            let _ = membership.release(&lease).await;
            done
        };
        tokio::join!(work, membership.keep(&lease)).0
    }
}

async fn copy_and_verify(
    copy: impl FnOnce() -> Result<[Contents; 2], CopyError> + Send + 'static,
) -> anyhow::Result<[Contents; 2]> {
    let [source, target] = tokio::task::spawn_blocking(copy).await??;
    ensure!(
        source == target,
        "digest mismatch: the source has {} and the destination has {}",
        source.digest,
        target.digest
    );
    Ok([source, target])
}
