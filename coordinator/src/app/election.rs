//! Leader election for coordinators on PostgreSQL.
//!
//! A coordinator starts as a standby. When the lease is free, it acquires the lease, takes over the
//! claims and starts the engine as after a crash. It stops the engine and returns to standby if
//! another coordinator becomes the leader or the database is unavailable for 6 s, or for a `handover`.
//!
//! The process does not exit during a database outage, because repeated exits would trigger a
//! restart backoff.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use futures_util::FutureExt;
use tokio::net::TcpListener;
use tokio::sync::Mutex;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};
use vigilmon_common::cluster::{CoordinatorRecord, Identity, LEASE, Member, RENEW_EVERY, Step};
use vigilmon_common::storage::outage_protocol::{Alert, Cause, Input, OutageProtocol};
use vigilmon_common::time::Time;
use vigilmon_runtime::supervisor::Policy;
use vigilmon_store::keys::Keys;
use vigilmon_store::postgres::{Cluster, DatabaseError, DatabaseUrl, Lease, Membership, Status};
use vigilmon_store::{DataDir, keys};

use super::database_outage::{OutageTracker, database_failed};
use super::lost_commits::LostCommits;
use super::process::Process;
use super::term::STEP_TIMEOUT;
use crate::forward::{Link, Peers, Role};

mod handover;
mod leading;
mod members;

/// How often a standby reads the lease, and probes the leader.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The poll interval while requests are waiting for a leader.
const WAITING_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How often a standby reads the channels, which it needs if no leader can start.
const CHANNELS_INTERVAL: Duration = Duration::from_secs(10);
/// Timeout for releasing the lease and for leaving the cluster.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs until the process stops. Returns only errors that retrying cannot fix.
pub(super) async fn run(
    process: Arc<Process>,
    url: DatabaseUrl,
    grpc: TcpListener,
) -> anyhow::Result<()> {
    let stop = process.servers.stop_token();
    let Some(joined) = stop
        .run_until_cancelled(Election::join(process, url, grpc))
        .await
    else {
        return Ok(());
    };
    let mut election = joined?;
    let tracker = OutageTracker::run(Arc::clone(&election.tracker), election.peers.clone());
    let tracker = stop.clone().run_until_cancelled_owned(tracker);
    let servers = &election.process.servers;
    servers.spawn("outage tracker", Policy::Critical, tracker.map(|_| Ok(())));
    let mut lost = LostCommits::default();
    let ended = async {
        while let Some(taken) = stop.run_until_cancelled(election.stand_by(&mut lost)).await {
            Box::pin(election.lead(taken?, &mut lost)).await?;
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
    tracker: Arc<Mutex<OutageTracker>>,
    /// The monotonic times at which a standby next announces itself, and reads the channels.
    announce_at: Duration,
    read_channels_at: Duration,
    channels_error: Option<String>,
    /// When this coordinator entered its current role.
    since: Time,
    has_led: bool,
    /// The monotonic time at which this process last handed over its lease.
    last_handover: Option<Duration>,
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
    ) -> anyhow::Result<Self> {
        let mut protocol = OutageProtocol::new(process.options.store_alert_after);
        let membership = Arc::new(Membership::new(url.clone(), Arc::clone(&process.clock)));
        let keys_dir = process.keys_dir();
        let keys = match Keys::existing(keys_dir)? {
            Some(keys) => keys,
            None => match prepare(&process, &url, &membership, &[], &mut protocol).await? {
                (_, cluster) if cluster.keys.is_empty() => Keys::open(keys_dir)?,
                // Another coordinator may have just created them in the same directory.
                _ => Keys::existing(keys_dir)?
                    .ok_or_else(|| keys::wrong_keys_error(&url, keys_dir))?,
            },
        };
        process.serve_grpc(grpc, &keys)?;
        let (own, cluster) = prepare(
            &process,
            &url,
            &membership,
            &keys.fingerprint(),
            &mut protocol,
        )
        .await?;
        let me = process.member(own);
        let mut tracker = OutageTracker::new(
            Arc::clone(&process),
            protocol,
            me.identity.clone(),
            keys.secret.clone(),
        );
        tracker.apply(Input::Joined(cluster.abandoned_for));
        let election = Self {
            peers: Peers::new(&keys, &me.identity)?,
            me,
            tracker: Arc::new(Mutex::new(tracker)),
            announce_at: Duration::ZERO,
            read_channels_at: Duration::ZERO,
            channels_error: None,
            since: process.clock.now(),
            has_led: false,
            last_handover: None,
            following: None,
            token: None,
            process,
            url,
            membership,
            keys,
        };
        election.check(&cluster)?;
        if election.me.format > cluster.lease.format {
            election.check_readable().await?;
        }
        let Self {
            process, url, me, ..
        } = &election;
        process.data_dir.mark_in_database(url)?;
        process.dispatcher.set_identity(me.identity.clone());
        let (weak, key) = (Arc::downgrade(process), election.keys.secret.clone());
        process
            .dispatcher
            .set_connection_test(Box::new(move |endpoints| {
                let senders = weak.upgrade().and_then(|it| it.unstored_senders(&key).ok());
                Box::pin(async move { Some(senders?.reachable(endpoints).await) })
            }));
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

    /// Fails if this version cannot read the state. Acquiring the lease would raise the data format, after
    /// which the previous version could not lead either.
    async fn check_readable(&self) -> anyhow::Result<()> {
        let records = loop {
            match self.membership.all_records().await {
                Ok(records) => break records,
                Err(error) => set_not_ready(&self.process, &error.to_string()),
            }
            sleep(POLL_INTERVAL).await;
        };
        let key = self.keys.secret.clone();
        spawn_blocking(move || records.decode(&key).map(drop)).await?.context(
            "this version cannot read the database, and has not changed it; keep the previous version running",
        )
    }

    /// Follows the leader until this coordinator acquires the lease.
    async fn stand_by(&mut self, lost: &mut LostCommits) -> anyhow::Result<Arc<Lease>> {
        self.announce_at = Duration::ZERO;
        loop {
            let polled = self.poll_lease(lost).await;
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
                        self.track(Input::LeaderFound(following.term)).await;
                    } else {
                        self.stop_following().await;
                        set_not_ready(&self.process, &error.to_string());
                        lost.restart_head_start();
                        self.track(database_failed(&error)).await;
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

    async fn poll_lease(&mut self, lost: &mut LostCommits) -> anyhow::Result<Option<Arc<Lease>>> {
        let cluster = self.membership.read().await?;
        self.check(&cluster)?;
        self.refresh().await?;
        if let Ok(token) = self.keys.secret.unseal_text(&cluster.context)
            && self.token.as_ref() != Some(&token)
        {
            self.process.write_context(&self.keys, &token)?;
            self.token = Some(token.to_string());
        }
        // If another coordinator began this term, a lease in this one's name was handed over to it.
        let is_others_term = self
            .following
            .as_ref()
            .is_some_and(|it| it.term == cluster.lease.term && it.link.leader != self.me.identity);
        match cluster
            .lease
            .step(&self.me, self.has_led && !is_others_term)
        {
            // Wait for `context.toml`, because the local CLI must work once the coordinator is
            // ready.
            Step::Follow(_) if self.token.is_none() => {}
            Step::Follow(leader) => {
                self.follow(leader, &cluster).await;
                let input = match self.has_working_leader() {
                    true => Input::LeaderFound(cluster.lease.term),
                    false => Input::LeaderMissing(Cause::NotStarted),
                };
                self.track(input).await;
            }
            Step::TooOld => {
                self.stop_following().await;
                let reason = format!(
                    "there is no leader, and this version cannot become the leader: the database \
                     has data format {}, but this version supports {}; upgrade this coordinator",
                    cluster.lease.format, self.me.format
                );
                set_not_ready(&self.process, &reason);
                self.track(Input::LeaderMissing(Cause::Permanent(reason)))
                    .await;
            }
            Step::Take => return self.take(&cluster, lost).await,
        }
        Ok(None)
    }

    /// Announces this standby, and reads what it needs to report an outage.
    async fn refresh(&mut self) -> Result<(), DatabaseError> {
        let now = self.process.clock.monotonic();
        if now >= self.announce_at {
            self.announce().await?;
            self.announce_at = now + RENEW_EVERY;
        }
        if now >= self.read_channels_at {
            self.read_channels_at = now + CHANNELS_INTERVAL;
            // After an error, such as a record in a newer format, the previous copy remains.
            let error = self.read_channels().await.err().map(|it| it.to_string());
            if error.is_some() && error != self.channels_error {
                tracing::warn!(
                    error,
                    "cannot read the channels for reporting a missing leader"
                );
            }
            self.channels_error = error;
        }
        Ok(())
    }

    async fn read_channels(&self) -> anyhow::Result<()> {
        let records = self.membership.routing_records().await?;
        if let Some(loaded) = records.decode(&self.keys.secret)? {
            self.tracker.lock().await.set_stored(&loaded);
        }
        Ok(())
    }

    /// Registers this coordinator as running, and returns all coordinators.
    async fn announce(&self) -> Result<Vec<CoordinatorRecord>, DatabaseError> {
        self.membership.announce(&self.me, self.since).await?;
        let members = self.membership.members().await?;
        self.process.dispatcher.set_members(&members);
        Ok(members)
    }

    async fn take(
        &mut self,
        cluster: &Cluster,
        lost: &mut LostCommits,
    ) -> anyhow::Result<Option<Arc<Lease>>> {
        self.stop_following().await;
        let mut tracker = self.tracker.lock().await;
        tracker.apply(Input::LeaderMissing(Cause::NotStarted));
        if tracker.take_has_seen_leader() {
            *lost = LostCommits::default();
        }
        let is_report_due = cluster.has_lost_commits || tracker.is_reportable(cluster);
        drop(tracker);
        if is_report_due && lost.defers(self.process.clock.monotonic()) {
            return Ok(None);
        }
        let lease = self.membership.take(&self.me, cluster).await?;
        if let Some(lease) = &lease {
            let (term, abandoned_for) = (cluster.lease.term, cluster.abandoned_for);
            self.track(Input::LeaseTaken {
                term,
                abandoned_for,
            })
            .await;
            if lease.follows_lost_commits {
                lost.found_in(term);
            }
        }
        Ok(lease)
    }

    async fn track(&self, input: Input) {
        self.tracker.lock().await.apply(input);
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
    protocol: &mut OutageProtocol,
) -> anyhow::Result<(IpAddr, Cluster)> {
    loop {
        let attempt = async {
            let own = membership.prepare().await?;
            if DataDir::has_stores(process.data_dir.path()) && !membership.has_state().await? {
                let text = "it is empty, but the data directory contains a store; specify the URL that \
                     you passed to `vigilmon-coordinator copy`, or a different --data";
                return Err(DatabaseError::Rejected(text.to_owned()));
            }
            membership.offer_keys(keys).await?;
            Ok((own, membership.read().await?))
        };
        match attempt.await {
            Err(error @ (DatabaseError::Unavailable(_) | DatabaseError::Timeout)) => {
                protocol.on(database_failed(&error), Alert::default(), process.moment());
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
