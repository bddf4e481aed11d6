//! What a coordinator remembers between leadership terms in order to report a database outage or
//! lost commits.
//!
//! Only a former leader knows the channels while the database is unavailable, so only it sends the
//! notification that monitoring has stopped. It also knows what a lagging replica is missing. The other
//! coordinators therefore give it a head start whenever a report is due.
//! [`OutageProtocol`] decides who notifies.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use vigilmon_common::cluster::{Identity, Moment};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::storage::outage::{AlertState, Outage};
use vigilmon_common::storage::outage_protocol::{Effect, Input, OutageProtocol, PeerStatus};
use vigilmon_common::storage::timers::StallTimer;
use vigilmon_common::storage::{Snapshot, lost_commits};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::engine::start::stored_routing;
use vigilmon_engine::notify::SendersSlot;
use vigilmon_runtime::random;
use vigilmon_store::postgres::{Cluster, Lease};
use vigilmon_store::secret::SecretKey;
use vigilmon_store::{Loaded, Stores};

use super::outage_alert::{OutageAlert, Recipients};
use super::process::Process;
use super::stalls::StallDetector;
use crate::forward::Peers;

/// How long the other coordinators leave a free lease to the former leader.
const HEAD_START: Duration = Duration::from_secs(5);
/// How far back uptime marks are read to find the start of a lost period.
const MARKS_LOOKBACK: Duration = Duration::from_hours(24);

/// Tracks database outages and lost commits across leadership terms.
pub(super) struct OutageTracker {
    process: Arc<Process>,
    alert: OutageAlert,
    protocol: OutageProtocol,
    /// Monotonic time since which the lease has been left to the former leader.
    deferring_since: Option<Duration>,
    routing: Arc<Routing>,
    /// Set once the cluster is joined.
    pub(super) keys: Option<SecretKey>,
    /// The snapshot of the last term that served requests, if that was this coordinator's.
    served: Option<Snapshot>,
    /// The other coordinators.
    pub(super) members: Vec<Identity>,
    /// If the next term has to report lost commits: up to when the database is complete.
    lost_after: Option<Time>,
}

impl OutageTracker {
    pub(super) fn new(process: Arc<Process>) -> Self {
        let mut alert = OutageAlert::new(Arc::clone(&process));
        alert.restore();
        Self {
            alert,
            protocol: OutageProtocol::new(process.options.store_alert_after),
            process,
            deferring_since: None,
            routing: Arc::default(),
            keys: None,
            served: None,
            members: Vec::new(),
            lost_after: None,
        }
    }

    fn now(&self) -> Moment {
        Moment {
            wall: self.process.clock.now(),
            monotonic: self.process.clock.monotonic(),
        }
    }

    /// Performs the effects of an input, except for a probe. Returns whether one is due.
    pub(super) fn apply(&mut self, input: Input) -> bool {
        for effect in self.protocol.on(input, self.alert.state(), self.now()) {
            match effect {
                Effect::Publish(outage, state) => self.alert.set(outage, state),
                Effect::Probe => return true,
                Effect::Notify { outage, reason } => self.notify(outage, &reason),
                Effect::Resolve { is_stored } => self.alert.end(is_stored),
            }
        }
        false
    }

    pub(super) async fn apply_and_probe(&mut self, input: Input, peers: &Peers) {
        let mut has_other_leader = matches!(input, Input::LeaderFound(_));
        if self.apply(input) {
            let (peers, [jitter]) = (statuses(peers, &self.members).await, random::bytes());
            has_other_leader |= peers.iter().flatten().any(|it| it.leads);
            self.apply(Input::Probed { peers, jitter });
        }
        if has_other_leader {
            (self.served, self.lost_after, self.deferring_since) = (None, None, None);
        }
    }

    /// Records that the database failed while no working leader is known.
    pub(super) fn failed(&mut self, error: Option<String>) {
        self.apply(Input::DatabaseFailed(error));
        self.deferring_since = None;
    }

    fn notify(&mut self, outage: Outage, reason: &str) {
        let Some(key) = &self.keys else { return };
        let routing = Arc::clone(&self.routing);
        match self.process.unstored_senders(key).map(Arc::new) {
            Ok(senders) => {
                let opened = outage.open(reason, &routing, self.process.clock.now());
                self.alert.notify(opened, Recipients { routing, senders });
            }
            Err(error) => {
                tracing::error!(%error, "cannot send unstored notifications");
                self.alert.set(outage, AlertState::Known);
            }
        }
    }

    /// Whether to leave the free lease to the former leader for now.
    pub(super) fn defers(&mut self, cluster: &Cluster) -> bool {
        let is_report_due = cluster.has_lost_commits
            || self
                .protocol
                .reportable(cluster.abandoned_for, self.now())
                .is_some();
        if self.served.is_some() || !is_report_due {
            return false;
        }
        let now = self.process.clock.monotonic();
        now < *self.deferring_since.get_or_insert(now) + HEAD_START
    }

    /// Records that this coordinator acquired `lease` after reading `cluster`.
    pub(super) fn lease_taken(&mut self, cluster: &Cluster, lease: &Lease) {
        let term = cluster.lease.term;
        self.apply(Input::LeaseTaken {
            term,
            abandoned_for: cluster.abandoned_for,
        });
        if lease.follows_lost_commits {
            self.lost_after.get_or_insert(Time::from_millis(term));
        }
    }

    /// Keeps the channels of a term that is starting, and narrows the lost period, if there is one. Must
    /// be called before the engine starts writing.
    pub(super) async fn inspect(
        &mut self,
        term: i64,
        loaded: &Loaded,
        stores: &Stores,
    ) -> anyhow::Result<()> {
        let settings = Arc::clone(&self.process.settings.borrow());
        self.routing = stored_routing(loaded, settings.link_base(), &self.process.clock);
        self.apply(Input::Led(term));
        if let Some(stored) = Outage::find_open(loaded.state.incidents.values()) {
            self.alert.set(stored, AlertState::Known);
        }
        if let Some(from) = &mut self.lost_after {
            let since = self.process.clock.now() - MARKS_LOOKBACK;
            *from = lost_commits::complete_until(&stores.history.marks(since).await?, *from);
        }
        Ok(())
    }

    /// Stores the lost commits, if there are any. Must be called before the new term accepts requests.
    pub(super) async fn report_lost_commits(&mut self, engine: &Handle) -> anyhow::Result<()> {
        if let Some(from) = self.lost_after {
            engine
                .report_lost_commits(from, self.served.as_ref())
                .await?;
        }
        (self.served, self.lost_after, self.deferring_since) = (None, None, None);
        Ok(())
    }

    /// Runs while this coordinator serves requests. Stores and resolves the outage, and reports stalls.
    pub(super) async fn lead(&mut self, engine: &Handle, senders: SendersSlot, peers: &Peers) {
        self.apply(Input::Serving);
        let timer = StallTimer::new(self.process.options.store_alert_after);
        let mut stalls = StallDetector::new(engine, senders, timer);
        let others = statuses(peers, &self.members).await;
        if let Some((outage, AlertState::Notified)) = self.alert.state().furthest(&others) {
            // If a different incident is stored, the other coordinator resolves its own.
            self.alert
                .set(engine.open_outage().unwrap_or(outage), AlertState::Notified);
        }
        loop {
            if stalls.tick(&mut self.alert).await {
                self.apply(Input::Settled);
            }
        }
    }

    /// Records that this coordinator has stopped serving as the leader.
    pub(super) fn term_ended(&mut self, engine: &Handle) {
        if self.alert.end_if_resolved(engine) {
            self.apply(Input::Settled);
        }
        self.routing = engine.routing();
        self.served = Some(engine.storage_snapshot());
    }
}

/// The status of each coordinator, if it responds.
async fn statuses(peers: &Peers, members: &[Identity]) -> Vec<Option<PeerStatus>> {
    let responses = join_all(members.iter().map(|it| peers.reach(it))).await;
    responses.into_iter().map(Result::ok).collect()
}
