//! Leader election for coordinators on PostgreSQL.
//!
//! A coordinator starts as a standby. When the lease is free, it acquires the lease, takes over the
//! claims and starts the engine as after a crash. It stops the engine and returns to standby if
//! another coordinator becomes the leader or the database is unavailable for 6 s.
//!
//! The process does not exit during a database outage, because repeated exits would trigger a
//! restart backoff.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use async_trait::async_trait;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use vigilmon_common::cluster::{Identity, LEASE, Listed, Member, RENEW_EVERY, Step};
use vigilmon_common::id::Epoch;
use vigilmon_common::storage::outage_protocol::Input;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::keys::Keys;
use vigilmon_store::postgres::{
    Cluster, DatabaseError, DatabaseUrl, Lease, Membership, Session, Status,
};
use vigilmon_store::{DataDir, keys, postgres};

use super::database_outage::OutageTracker;
use super::process::Process;
use super::term::{STEP_TIMEOUT, Term};
use crate::context;
use crate::forward::{Link, Peers, Role};
use crate::grpc::Coordinators;

/// How often a standby reads the lease, and probes the leader.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The poll interval while requests are waiting for a leader.
const WAITING_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Timeout for releasing the lease and for leaving the cluster.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs until the process stops. Returns only errors that retrying cannot fix.
pub(super) async fn run(
    process: Arc<Process>,
    url: DatabaseUrl,
    grpc: TcpListener,
) -> anyhow::Result<()> {
    let stop = process.servers.stop_token();
    let mut tracker = OutageTracker::new(Arc::clone(&process));
    let Some(joined) = stop
        .run_until_cancelled(Election::join(process, url, grpc, &mut tracker))
        .await
    else {
        return Ok(());
    };
    let mut election = joined?;
    let ended = async {
        while let Some(taken) = stop
            .run_until_cancelled(election.stand_by(&mut tracker))
            .await
        {
            Box::pin(election.lead(taken?, &mut tracker)).await?;
        }
        Ok(())
    };
    let ended = ended.await;
    election.leave().await;
    ended
}

struct Election {
    process: Arc<Process>,
    url: DatabaseUrl,
    membership: Arc<Membership>,
    keys: Keys,
    peers: Peers,
    me: Member,
    /// When this coordinator entered its current role.
    since: Time,
    has_led: bool,
    following: Option<Following>,
    /// The `context.toml` token, as stored in the database.
    token: Option<String>,
}

/// The leader of one term. A separate task probes it, so that a hanging database does not delay the
/// probes, and a hanging leader does not delay lease polling.
struct Following {
    term: i64,
    /// Monotonic time at which this term was first seen.
    since: Duration,
    link: Arc<Link>,
    watch: JoinSet<()>,
}

impl Election {
    /// Waits for the database and joins the cluster. Creates keys only if the cluster has none.
    async fn join(
        process: Arc<Process>,
        url: DatabaseUrl,
        grpc: TcpListener,
        tracker: &mut OutageTracker,
    ) -> anyhow::Result<Self> {
        let membership = Arc::new(Membership::new(url.clone(), Arc::clone(&process.clock)));
        let keys_dir = process.keys_dir();
        let keys = match Keys::existing(keys_dir)? {
            Some(keys) => keys,
            None => match prepare(&process, &url, &membership, &[], tracker).await? {
                (_, cluster) if cluster.keys.is_empty() => Keys::open(keys_dir)?,
                // Another coordinator may have just created them in the same directory.
                _ => Keys::existing(keys_dir)?
                    .ok_or_else(|| keys::wrong_keys_error(&url, keys_dir))?,
            },
        };
        process.serve_grpc(grpc, &keys)?;
        tracker.keys = Some(keys.secret.clone());
        let (own, cluster) =
            prepare(&process, &url, &membership, &keys.fingerprint(), tracker).await?;
        let election = Self {
            peers: Peers::new(&keys)?,
            me: process.member(own),
            since: process.clock.now(),
            has_led: false,
            following: None,
            token: None,
            process,
            url,
            membership,
            keys,
        };
        election.check(&cluster)?;
        let Self {
            process, url, me, ..
        } = &election;
        process.data_dir.mark_in_database(url)?;
        process.dispatcher.set_identity(me.identity.clone());
        tracing::info!(database = %url, address = me.identity.address, "joined the database cluster");
        Ok(election)
    }

    /// Fails unless the database is open and uses this coordinator's keys.
    fn check(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let url = &self.url;
        match cluster.status {
            Status::Open => {}
            Status::Copying => bail!(
                "a copy into {url} has not finished; wait for `vigilmon-coordinator copy`, or \
                 run it again"
            ),
            Status::Moved => bail!(
                "the data in {url} was copied to a data directory; start with that directory and \
                 without --store. To keep using the database instead, run: UPDATE \
                 vigilmon.leader SET status = 'open';"
            ),
        }
        ensure!(
            cluster.keys == self.keys.fingerprint(),
            keys::wrong_keys_error(url, &self.keys.directory)
        );
        Ok(())
    }

    /// Follows the leader until this coordinator acquires the lease.
    async fn stand_by(&mut self, tracker: &mut OutageTracker) -> anyhow::Result<Arc<Lease>> {
        let mut announce_at = Duration::ZERO;
        loop {
            let polled = self.poll_lease(&mut announce_at, tracker).await;
            let failure = polled.as_ref().err().map(ToString::to_string);
            self.process.dispatcher.set_database_error(failure);
            match polled {
                Ok(Some(lease)) => return Ok(lease),
                Ok(None) => {}
                Err(error) => {
                    // Database errors are transient. Any other error ends the process.
                    let error: DatabaseError = error.downcast()?;
                    // Without the database, keep forwarding to the known leader while it responds.
                    if let Some(following) = self.following.as_ref().filter(|_| self.forwards()) {
                        tracker
                            .apply_and_probe(Input::LeaderFound(following.term), &self.peers)
                            .await;
                    } else {
                        self.stop_following().await;
                        let error = error.to_string();
                        set_not_ready(&self.process, &error);
                        tracker.failed(Some(error));
                        tracker.apply_and_probe(Input::Tick, &self.peers).await;
                    }
                }
            }
            sleep(if self.forwards() {
                POLL_INTERVAL
            } else {
                WAITING_POLL_INTERVAL
            })
            .await;
        }
    }

    async fn poll_lease(
        &mut self,
        announce_at: &mut Duration,
        tracker: &mut OutageTracker,
    ) -> anyhow::Result<Option<Arc<Lease>>> {
        let cluster = self.membership.read().await?;
        self.check(&cluster)?;
        let now = self.process.clock.monotonic();
        if now >= *announce_at {
            self.membership.announce(&self.me, self.since).await?;
            *announce_at = now + RENEW_EVERY;
        }
        if let Ok(token) = self.keys.secret.unseal_text(&cluster.context)
            && self.token.as_ref() != Some(&token)
        {
            self.process.write_context(&self.keys, &token)?;
            self.token = Some(token.to_string());
        }
        match cluster.lease.step(&self.me, self.has_led) {
            // Wait for `context.toml`, because the local CLI must work once the coordinator is
            // ready.
            Step::Follow(_) if self.token.is_none() => {}
            Step::Follow(leader) => {
                self.follow(leader, &cluster).await;
                let input = match self.has_working_leader() {
                    true => Input::LeaderFound(cluster.lease.term),
                    false => Input::LeaderMissing,
                };
                tracker.apply_and_probe(input, &self.peers).await;
            }
            Step::TooOld => {
                self.stop_following().await;
                let reason = format!(
                    "there is no leader, and this version cannot become the leader: the database \
                     has data format {}, but this version supports {}; upgrade this coordinator",
                    cluster.lease.format, self.me.format
                );
                set_not_ready(&self.process, &reason);
            }
            Step::Take => {
                self.stop_following().await;
                tracker.apply(Input::LeaderMissing);
                if tracker.defers(&cluster) {
                    return Ok(None);
                }
                let lease = self.membership.take(&self.me, &cluster).await?;
                return Ok(lease.inspect(|lease| tracker.lease_taken(&cluster, lease)));
            }
        }
        Ok(None)
    }

    fn forwards(&self) -> bool {
        matches!(self.process.dispatcher.role(), Role::Standby(_))
    }

    /// Whether another coordinator serves requests, or is unreachable but renews its lease.
    fn has_working_leader(&self) -> bool {
        let now = self.process.clock.monotonic();
        self.following.as_ref().is_some_and(|it| {
            let is_presumed = now > it.since + LEASE && !it.link.is_not_serving();
            it.link.leader != self.me.identity && (self.forwards() || is_presumed)
        })
    }

    async fn follow(&mut self, leader: Identity, cluster: &Cluster) {
        let (term, format) = (cluster.lease.term, cluster.lease.format);
        if self.following.as_ref().is_some_and(|it| it.term == term) {
            return;
        }
        if format > self.me.format {
            tracing::warn!(
                format,
                known = self.me.format,
                "this version does not support the data format and cannot become the leader; \
                 upgrade it"
            );
        }
        let since = self.process.clock.monotonic();
        // The link may already carry requests to the restarted leader, and must not abort them.
        if let Some(same) = self
            .following
            .as_mut()
            .filter(|it| it.link.leader == leader)
        {
            (same.term, same.since) = (term, since);
            same.link.abort_stale().await;
            tracing::info!(leader = leader.address, "the leader has started a new term");
            return;
        }
        self.stop_following().await;
        let link = Arc::new(Link::new(self.peers.clone(), leader));
        let mut watch = JoinSet::new();
        watch.spawn(watch_leader(Arc::clone(&self.process), Arc::clone(&link)));
        self.following = Some(Following {
            term,
            since,
            link,
            watch,
        });
    }

    async fn stop_following(&mut self) {
        if let Some(mut former) = self.following.take() {
            former.link.abort();
            former.watch.shutdown().await;
            self.process
                .dispatcher
                .set_waiting("a new leader is starting", self.process.clock.now());
        }
    }

    /// Leads for one term. An error ends the process, unless the lease was lost.
    async fn lead(&mut self, lease: Arc<Lease>, tracker: &mut OutageTracker) -> anyhow::Result<()> {
        (self.has_led, self.since) = (true, self.process.clock.now());
        // Renew in a separate task, because startup is CPU-bound for a while.
        let mut renewing = JoinSet::new();
        let (membership, kept) = (Arc::clone(&self.membership), Arc::clone(&lease));
        renewing.spawn(async move { membership.keep(&kept).await });
        let ended = self.run_term(&lease, tracker).await;
        let was_lost = !lease.holds();
        // If this fails, the lease expires.
        let _ = timeout(RELEASE_TIMEOUT, self.membership.release(&lease)).await;
        self.since = self.process.clock.now();
        if !was_lost {
            return ended;
        }
        let error = lease.first_error();
        let why = error.clone().or(ended.err().map(|it| format!("{it:#}")));
        let why = why.unwrap_or_else(|| DatabaseError::TermOver.to_string());
        tracing::warn!(term = lease.term, reason = why, "leadership lost");
        self.process.dispatcher.set_waiting(&why, self.since);
        tracker.failed(error);
        tracker.apply_and_probe(Input::Tick, &self.peers).await;
        // This coordinator may be at fault, so let the others try first.
        sleep(POLL_INTERVAL).await;
        Ok(())
    }

    async fn run_term(
        &self,
        lease: &Arc<Lease>,
        tracker: &mut OutageTracker,
    ) -> anyhow::Result<()> {
        let (process, keys) = (&self.process, &self.keys);
        let session = self.membership.session(Arc::clone(lease)).await?;
        let fresh = Epoch::new(self.since, random::bytes());
        let stores =
            postgres::open(Arc::clone(&session), fresh, Arc::new(keys.secret.clone())).await?;
        let term = Term::new(Arc::clone(process), stores.clone());
        let (mut serving, mut others) = (None, Vec::new());
        let work = async {
            self.announce_leading(&mut tracker.members).await;
            others.clone_from(&tracker.members);
            let loaded = stores.state.load_compact().await?;
            tracker.inspect(lease.term, &loaded, &stores).await?;
            let engine = term.start(loaded, keys, Some(Arc::clone(lease))).await?;
            let token = context::token(process.data_dir.path(), &engine).await?;
            session
                .share_context(&keys.secret.seal(token.as_bytes()))
                .await?;
            process.write_context(keys, &token)?;
            let members = Members {
                session,
                peers: self.peers.clone(),
            };
            tracker.report_lost_commits(&engine).await?;
            serving = Some(engine.clone());
            term.serve(engine.clone(), keys, Arc::new(members)).await?;
            tracing::info!(term = lease.term, "became the leader");
            let announce = async {
                loop {
                    sleep(RENEW_EVERY).await;
                    self.announce_leading(&mut others).await;
                }
            };
            let senders = term.senders()?;
            tokio::select! {
                () = tracker.lead(&engine, senders, &self.peers) => Ok(()),
                () = announce => Ok(()),
            }
        };
        let worked: anyhow::Result<()> = tokio::select! {
            failed = work => failed,
            () = term.wait() => Ok(()),
            () = lease.over() => Ok(()),
        };
        if !lease.holds() {
            process
                .dispatcher
                .set_waiting(&DatabaseError::TermOver.to_string(), process.clock.now());
        }
        let ended = term.shut_down().await.and(worked);
        if let Some(engine) = serving {
            tracker.members = others;
            tracker.term_ended(&engine);
        }
        ended
    }

    /// Errors are ignored: lease renewal uses the same connection and reports them.
    async fn announce_leading(&self, others: &mut Vec<Identity>) {
        if self.membership.announce(&self.me, self.since).await.is_ok()
            && let Ok(cluster) = self.membership.read().await
        {
            self.process.intake.set_forwarded(cluster.running > 1);
            if cluster.running > 1
                && let Ok(running) = self.membership.others(&self.me.identity).await
            {
                *others = running;
            }
        }
    }

    async fn leave(mut self) {
        if self.following.is_some() {
            // Let in-flight requests finish. Streams never end by themselves.
            self.process.servers.shut_down(STEP_TIMEOUT / 2).await;
            self.stop_following().await;
        }
        let _ = timeout(RELEASE_TIMEOUT, self.membership.leave(&self.me.identity)).await;
    }
}

/// Waits until the database responds, and offers it the key fingerprint. Returns this coordinator's
/// address on that connection, and the cluster state.
async fn prepare(
    process: &Process,
    url: &DatabaseUrl,
    membership: &Membership,
    keys: &[u8],
    tracker: &mut OutageTracker,
) -> anyhow::Result<(IpAddr, Cluster)> {
    loop {
        let attempt = async {
            let own = membership.prepare().await?;
            if DataDir::has_stores(process.data_dir.path()) && !membership.has_state().await? {
                let text = "it is empty, but the data directory contains a store; specify the URL that \
                     you passed to `vigilmon-coordinator copy`, or a different --data";
                return Err(DatabaseError::Refused(text.to_owned()));
            }
            membership.offer_keys(keys).await?;
            Ok((own, membership.read().await?))
        };
        match attempt.await {
            Err(error @ (DatabaseError::Unavailable(_) | DatabaseError::Timeout)) => {
                tracker.failed(Some(error.to_string()));
                set_not_ready(process, &error.to_string());
            }
            done => return done.with_context(|| url.to_string()),
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Probes the leader. Requests are forwarded while it responds, and wait otherwise.
async fn watch_leader(process: Arc<Process>, link: Arc<Link>) {
    let (mut was_reached, leader) = (false, &link.leader.address);
    loop {
        let reached = link.check().await;
        match &reached {
            Ok(()) if was_reached => {}
            Ok(()) => {
                tracing::info!(leader, "running as standby");
                process
                    .dispatcher
                    .set_role(Role::Standby(Arc::clone(&link)));
            }
            Err(error) => set_not_ready(
                &process,
                &format!("the leader at {leader} is unavailable: {error:#}"),
            ),
        }
        was_reached = reached.is_ok();
        sleep(if was_reached {
            POLL_INTERVAL
        } else {
            WAITING_POLL_INTERVAL
        })
        .await;
    }
}

fn set_not_ready(process: &Process, reason: &str) {
    if process.dispatcher.set_waiting(reason, process.clock.now()) {
        tracing::warn!(reason, "not ready");
    }
}

struct Members {
    session: Arc<Session>,
    peers: Peers,
}

#[async_trait]
impl Coordinators for Members {
    async fn list(&self) -> anyhow::Result<Vec<Listed>> {
        Ok(self.session.members().await?)
    }

    async fn reach(&self, other: &Identity) -> anyhow::Result<()> {
        self.peers.reach(other).await.map(drop)
    }
}
