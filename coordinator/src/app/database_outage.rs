//! What a coordinator remembers between leadership terms in order to report a database outage or
//! lost commits.
//!
//! Only the former leader knows the channels while the database is unavailable, so only it sends
//! the notification that monitoring has stopped. It also knows what a lagging replica is missing.
//! The other coordinators therefore give it a head start whenever a report is due.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::JoinSet;
use vigilmon_common::cluster::{HOLD, Identity};
use vigilmon_common::incident::Incident;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::row::OutboxEntry;
use vigilmon_common::storage::outage::{self, Outage};
use vigilmon_common::storage::{Snapshot, lost_commits};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_store::Stores;
use vigilmon_store::keys::Keys;
use vigilmon_store::postgres::{Cluster, Lease};

use super::process::Process;
use crate::forward::{Link, Peers};

/// How long the other coordinators leave a free lease to the former leader.
const HEAD_START: Duration = Duration::from_secs(5);
/// How long unstored notifications are retried.
const SEND_TIMEOUT: Duration = Duration::from_mins(10);
/// How far back uptime marks are read to find the start of a lost period.
const MARKS_LOOKBACK: Duration = Duration::from_hours(24);

/// What a leader knew when it lost its lease.
pub(super) struct FormerTerm {
    pub(super) term: i64,
    pub(super) snapshot: Snapshot,
    /// The other coordinators.
    pub(super) members: Vec<Identity>,
}

/// Tracks database outages and lost commits across leadership terms.
pub(super) struct OutageTracker {
    process: Arc<Process>,
    /// Monotonic time since which no working leader is known, because of a database failure.
    failing_since: Option<Duration>,
    /// Monotonic time since which the lease has been left to the former leader.
    deferring_since: Option<Duration>,
    former: Option<FormerTerm>,
    /// The unstored incident that the channels were notified of.
    notified: Option<Incident>,
    /// The outage that the next term has to report.
    outage: Option<Outage>,
    /// If the next term has to report lost commits: up to when the database is complete.
    lost_after: Option<Time>,
    sending: JoinSet<()>,
}

impl OutageTracker {
    pub(super) fn new(process: Arc<Process>) -> Self {
        Self {
            process,
            failing_since: None,
            deferring_since: None,
            former: None,
            notified: None,
            outage: None,
            lost_after: None,
            sending: JoinSet::new(),
        }
    }

    /// Records that the database failed while there is no working leader.
    pub(super) fn failed(&mut self) {
        // A leader notices a failure up to `HOLD` after it began.
        let began = self.process.clock.monotonic().saturating_sub(HOLD);
        self.failing_since.get_or_insert(began);
        self.deferring_since = None;
    }

    /// Records that this coordinator has stopped serving as the leader.
    pub(super) fn term_ended(&mut self, former: FormerTerm) {
        self.former = Some(former);
    }

    fn failing_for(&self) -> Option<Duration> {
        let now = self.process.clock.monotonic();
        Some(now.saturating_sub(self.failing_since?))
    }

    /// Notifies the channels once, if this was the leader and the failure has lasted long enough.
    pub(super) async fn notify_if_due(&mut self, error: &str, keys: &Keys, peers: &Peers) {
        let (Some(former), Some(lasted)) = (&self.former, self.failing_for()) else {
            return;
        };
        if lasted < self.process.options.store_alert_after
            || self.notified.is_some()
            || former.snapshot.has_open_outage()
        {
            return;
        }
        // If only this coordinator is cut off from the database, monitoring has not stopped.
        if any_leads(peers, &former.members).await {
            return self.leader_found(keys).await;
        }
        tracing::error!(error, "monitoring has stopped; notifying the channels");
        let (now, routing) = (
            self.process.clock.now(),
            Arc::clone(&former.snapshot.routing),
        );
        let outage = *self.outage.insert(Outage::new(former.term, now - lasted));
        let (incident, entries) = outage.open(error, &routing, now);
        self.notified = Some(incident);
        self.send(entries, routing, keys);
    }

    /// Records that another coordinator is the leader, and resolves the unstored incident.
    pub(super) async fn leader_found(&mut self, keys: &Keys) {
        let notified = self.notified.take().zip(self.former.take());
        self.reset();
        if let Some((incident, former)) = notified {
            self.sending.shutdown().await;
            let routing = former.snapshot.routing;
            let entries = outage::resolve_unstored(incident, &routing, self.process.clock.now());
            self.send(entries, routing, keys);
        }
    }

    /// Whether to leave the free lease to the former leader for now.
    pub(super) fn defers(&mut self, cluster: &Cluster) -> bool {
        let is_report_due = cluster.has_lost_commits || self.reportable(cluster).is_some();
        if self.former.is_some() || !is_report_due {
            return false;
        }
        let now = self.process.clock.monotonic();
        now < *self.deferring_since.get_or_insert(now) + HEAD_START
    }

    /// The duration of the outage, if it is long enough to be reported. This process may have
    /// started during the outage, so the age of an abandoned lease counts too.
    fn reportable(&self, cluster: &Cluster) -> Option<Duration> {
        let lasted = self.failing_for()?.max(cluster.abandoned_for);
        (lasted >= self.process.options.store_alert_after).then_some(lasted)
    }

    /// Records that this coordinator acquired `lease` after reading `cluster`.
    pub(super) fn lease_taken(&mut self, cluster: &Cluster, lease: &Lease) {
        let term = cluster.lease.term;
        if let Some(lasted) = self.reportable(cluster) {
            let since = self.process.clock.now() - lasted;
            self.outage.get_or_insert(Outage::new(term, since));
        }
        if lease.follows_lost_commits {
            self.lost_after.get_or_insert(Time::from_millis(term));
        }
    }

    /// Narrows the lost period, if there is one. Must be called before the engine starts writing.
    pub(super) async fn inspect(&mut self, stores: &Stores) -> anyhow::Result<()> {
        if let Some(from) = &mut self.lost_after {
            let since = self.process.clock.now() - MARKS_LOOKBACK;
            *from = lost_commits::complete_until(&stores.history.marks(since).await?, *from);
        }
        Ok(())
    }

    /// Stores the incidents that are due. Must be called before the new term accepts requests.
    pub(super) async fn report(&mut self, engine: &Handle) -> anyhow::Result<()> {
        if let Some(outage) = self.outage {
            engine.record_outage(outage).await?;
        }
        if let Some(from) = self.lost_after {
            let before = self.former.as_ref().map(|former| &former.snapshot);
            engine.report_lost_commits(from, before).await?;
        }
        if self.notified.is_some() {
            // A late retry would reopen an alert after its resolution.
            self.sending.shutdown().await;
        }
        self.reset();
        Ok(())
    }

    fn reset(&mut self) {
        (self.failing_since, self.deferring_since) = (None, None);
        (self.former, self.notified) = (None, None);
        (self.outage, self.lost_after) = (None, None);
    }

    fn send(&mut self, entries: Vec<OutboxEntry>, routing: Arc<Routing>, keys: &Keys) {
        while self.sending.try_join_next().is_some() {}
        let clock = Arc::clone(&self.process.clock);
        match self.process.unstored_senders(keys) {
            Ok(senders) => drop(self.sending.spawn(async move {
                senders
                    .send_unstored(&entries, &routing, &clock, SEND_TIMEOUT)
                    .await;
            })),
            Err(error) => tracing::error!(%error, "cannot send unstored notifications"),
        }
    }
}

async fn any_leads(peers: &Peers, members: &[Identity]) -> bool {
    let mut probes = Vec::new();
    for member in members {
        let link = Link::new(peers.clone(), member.clone());
        probes.push(async move {
            let leads = link.check().await.is_ok();
            link.abort();
            leads
        });
    }
    join_all(probes).await.contains(&true)
}
