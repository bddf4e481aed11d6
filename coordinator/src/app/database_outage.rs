//! What a coordinator remembers between leadership terms in order to report a database outage or
//! lost commits.
//!
//! Only a former leader knows the channels while the database is unavailable, so only it sends the
//! notification that monitoring has stopped. It also knows what a lagging replica is missing. The other
//! coordinators therefore give it a head start whenever a report is due.
//!
//! Failing leaders can alternate. To notify once, a coordinator publishes a claim and then probes the
//! others. It withdraws if it finds another claim, and tries again later. Coordinators that cannot reach
//! each other both notify.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use vigilmon_common::cluster::Identity;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::storage::outage::{AlertState, Outage};
use vigilmon_common::storage::timers::{LeaderTimer, PROBE_INTERVAL, StallTimer};
use vigilmon_common::storage::{Snapshot, lost_commits};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::engine::start::stored_routing;
use vigilmon_engine::notify::SendersSlot;
use vigilmon_runtime::random;
use vigilmon_store::keys::Keys;
use vigilmon_store::postgres::{Cluster, Lease};
use vigilmon_store::{Loaded, Stores};

use super::outage_alert::{OutageAlert, Recipients};
use super::process::Process;
use super::stalls::StallDetector;
use crate::forward::{PeerStatus, Peers};

/// How long the other coordinators leave a free lease to the former leader.
const HEAD_START: Duration = Duration::from_secs(5);
/// How far back uptime marks are read to find the start of a lost period.
const MARKS_LOOKBACK: Duration = Duration::from_hours(24);
/// The reason of an outage in which the database returned no error.
const TOO_SLOW: &str = "the leader could not renew its database lease in time";

/// A database failure. It ends when a term has lasted the settling time.
struct Failure {
    timer: LeaderTimer,
    since: Time,
    first_error: Option<String>,
    /// The term of the other coordinator that was last seen working.
    other_term: Option<i64>,
    /// Whether the last probe found another leader.
    has_other_leader: bool,
    /// The earliest monotonic time of the next probe.
    probe_at: Duration,
    /// Whether another leader has the outage's incident, and will resolve it.
    is_delegated: bool,
}

/// Tracks database outages and lost commits across leadership terms.
pub(super) struct OutageTracker {
    process: Arc<Process>,
    alert: OutageAlert,
    failure: Option<Failure>,
    /// Monotonic time since which the lease has been left to the former leader.
    deferring_since: Option<Duration>,
    /// This coordinator's last term that loaded the channels, and its routing.
    channels: Option<(i64, Arc<Routing>)>,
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
            process,
            failure: None,
            deferring_since: None,
            channels: None,
            served: None,
            members: Vec::new(),
            lost_after: None,
        }
    }

    /// Records that the database failed while no working leader is known.
    pub(super) fn failed(&mut self, error: Option<String>) {
        let (wall, now) = (self.process.clock.now(), self.process.clock.monotonic());
        let timer = LeaderTimer::start(now);
        let failure = self.failure.get_or_insert(Failure {
            timer,
            since: wall - timer.total(now),
            first_error: None,
            other_term: None,
            has_other_leader: false,
            probe_at: now,
            is_delegated: false,
        });
        failure.first_error = failure.first_error.take().or(error);
        if !failure.has_other_leader {
            failure.timer.resume(now);
        }
        self.deferring_since = None;
    }

    /// Records that the database responds, but no leader works.
    pub(super) fn leader_missing(&mut self) {
        if let Some(failure) = &mut self.failure {
            failure.has_other_leader = false;
            failure.timer.resume(self.process.clock.monotonic());
        }
    }

    /// Notifies the channels once, if they are known and the failure has lasted long enough.
    pub(super) async fn notify_if_due(&mut self, keys: &Keys, peers: &Peers) {
        let (Some((term, routing)), Some(failure)) = (self.channels.clone(), &self.failure) else {
            return;
        };
        let now = self.process.clock.monotonic();
        if failure.timer.total(now) < self.process.options.store_alert_after
            || now < failure.probe_at
        {
            return;
        }
        let error = failure
            .first_error
            .as_deref()
            .unwrap_or(TOO_SLOW)
            .to_owned();
        let own = self
            .alert
            .outage()
            .unwrap_or(Outage::new(term, failure.since));
        // A leader that misses a single probe has not failed.
        let had_leader = failure.has_other_leader;
        self.alert.set(own, AlertState::Claimed);
        let others = self.probe(peers).await;
        let (outage, state) = self
            .furthest_outage(&others)
            .unwrap_or((own, AlertState::Known));
        // If only this coordinator is cut off from the database, monitoring has not stopped.
        if others.iter().any(|it| it.leads) {
            self.alert.set(own, AlertState::Known);
            return self.other_leads();
        }
        if state == AlertState::Notified {
            return self.alert.set(outage, state);
        }
        if state == AlertState::Claimed || had_leader || self.alert.is_notified() {
            return self.alert.set(outage, AlertState::Known);
        }
        match self.process.unstored_senders(keys).map(Arc::new) {
            Ok(senders) => {
                let opened = outage.open(&error, &routing, self.process.clock.now());
                self.alert.notify(opened, Recipients { routing, senders });
            }
            Err(error) => {
                tracing::error!(%error, "cannot send unstored notifications");
                self.alert.set(outage, AlertState::Known);
            }
        }
    }

    /// Records that another coordinator works as the leader in `term`.
    pub(super) async fn leader_found(&mut self, term: i64, peers: &Peers) {
        let now = self.process.clock.monotonic();
        if let Some(failure) = &mut self.failure {
            if failure.other_term.replace(term) != Some(term) {
                failure.timer.resume(now);
            }
            if self.alert.is_notified() && !failure.is_delegated && now >= failure.probe_at {
                self.probe(peers).await;
            }
        }
        self.other_leads();
    }

    fn other_leads(&mut self) {
        (self.served, self.lost_after, self.deferring_since) = (None, None, None);
        let now = self.process.clock.monotonic();
        // A coordinator that has not led may only have been cut off from the database.
        if let Some(failure) = self.failure.as_mut().filter(|_| self.channels.is_some()) {
            failure.timer.pause(now);
            if !failure
                .timer
                .is_settled(self.process.options.store_alert_after, now)
            {
                return;
            }
        }
        self.channels = None;
        self.alert
            .end(self.failure.take().is_some_and(|it| it.is_delegated));
    }

    /// Whether to leave the free lease to the former leader for now.
    pub(super) fn defers(&mut self, cluster: &Cluster) -> bool {
        let is_report_due = cluster.has_lost_commits || self.reportable(cluster).is_some();
        if self.served.is_some() || !is_report_due {
            return false;
        }
        let now = self.process.clock.monotonic();
        now < *self.deferring_since.get_or_insert(now) + HEAD_START
    }

    /// The start of the outage, if it is long enough to be reported. This process may have started
    /// during the outage, so the age of an abandoned lease counts too.
    fn reportable(&self, cluster: &Cluster) -> Option<Time> {
        let (failure, clock) = (self.failure.as_ref()?, &self.process.clock);
        let lasted = failure
            .timer
            .total(clock.monotonic())
            .max(cluster.abandoned_for);
        (lasted >= self.process.options.store_alert_after)
            .then(|| failure.since.min(clock.now() - lasted))
    }

    /// Records that this coordinator acquired `lease` after reading `cluster`.
    pub(super) fn lease_taken(&mut self, cluster: &Cluster, lease: &Lease) {
        let term = cluster.lease.term;
        if let (Some(since), None) = (self.reportable(cluster), self.alert.outage()) {
            self.alert.set(Outage::new(term, since), AlertState::Known);
        }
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
        self.channels = Some((
            term,
            stored_routing(loaded, settings.link_base(), &self.process.clock),
        ));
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
        if let Some(failure) = &mut self.failure {
            failure.timer.pause(self.process.clock.monotonic());
        }
        let timer = StallTimer::new(self.process.options.store_alert_after);
        let mut stalls = StallDetector::new(engine, senders, timer);
        let others = statuses(peers, &self.members).await;
        if let Some((outage, AlertState::Notified)) = self.furthest_outage(&others) {
            // If a different incident is stored, the other coordinator resolves its own.
            self.alert
                .set(engine.open_outage().unwrap_or(outage), AlertState::Notified);
        }
        loop {
            if stalls.tick(&mut self.alert).await {
                self.failure = None;
            }
        }
    }

    /// Records that this coordinator has stopped serving as the leader.
    pub(super) fn term_ended(&mut self, term: i64, engine: &Handle) {
        if self.alert.end_if_resolved(engine) {
            self.failure = None;
        }
        self.channels = Some((term, engine.routing()));
        self.served = Some(engine.storage_snapshot());
    }

    /// Like [`statuses`], and applies them to the failure.
    async fn probe(&mut self, peers: &Peers) -> Vec<PeerStatus> {
        let others = statuses(peers, &self.members).await;
        if let Some(failure) = &mut self.failure {
            // The jitter separates two coordinators that have both withdrawn their claims.
            let [jitter] = random::bytes();
            let delay = PROBE_INTERVAL + Duration::from_millis(4) * jitter.into();
            failure.probe_at = self.process.clock.monotonic() + delay;
            failure.has_other_leader = others.iter().any(|it| it.leads);
            let own = self.alert.outage().map(|it| it.id);
            let mut of_leaders = others
                .iter()
                .filter(|it| it.leads)
                .filter_map(|it| it.outage);
            failure.is_delegated |= of_leaders.any(|(it, _)| Some(it.id) == own);
        }
        others
    }

    /// The outage whose alert another coordinator has advanced the furthest.
    fn furthest_outage(&self, others: &[PeerStatus]) -> Option<(Outage, AlertState)> {
        let outages = others.iter().filter_map(|it| it.outage);
        let ongoing = outages.filter(|(it, _)| !self.alert.has_ended(*it));
        ongoing.max_by_key(|(_, state)| *state)
    }
}

/// The statuses of the coordinators that respond.
async fn statuses(peers: &Peers, members: &[Identity]) -> Vec<PeerStatus> {
    let responses = join_all(members.iter().map(|it| peers.reach(it))).await;
    responses.into_iter().flatten().collect()
}
