//! Performs the effects of the [`OutageProtocol`], which reports that a cluster has no leader.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Mutex;
use vigilmon_common::cluster::Identity;
use vigilmon_common::notify::delivery::EXPIRY;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::storage::outage::{AlertState, StoreOutage};
use vigilmon_common::storage::outage_protocol::{Cause, Effect, Input, OutageProtocol, PeerStatus};
use vigilmon_common::storage::timers::StallTimer;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::engine::start::stored_routing;
use vigilmon_engine::notify::SendersSlot;
use vigilmon_runtime::random;
use vigilmon_store::State;
use vigilmon_store::postgres::{Cluster, DatabaseError};
use vigilmon_store::secret::SecretKey;

use super::outage_alert::{OutageAlert, Recipients};
use super::process::Process;
use super::stalls::StallDetector;
use crate::forward::Peers;

/// Much shorter than the jitter of probes.
const TICK_INTERVAL: Duration = Duration::from_millis(100);

/// The input for a database error while no working leader is known.
pub(super) fn database_failed(error: &DatabaseError) -> Input {
    Input::DatabaseFailed(match error {
        DatabaseError::Rejected(_) => Cause::Permanent(error.to_string()),
        _ => Cause::Transient(error.to_string()),
    })
}

/// Tracks outages across leadership terms. Never wait for the database while holding its lock.
pub(super) struct OutageTracker {
    process: Arc<Process>,
    me: Identity,
    key: SecretKey,
    alert: OutageAlert,
    protocol: OutageProtocol,
    routing: Arc<Routing>,
    has_seen_leader: bool,
}

impl OutageTracker {
    pub(super) fn new(
        process: Arc<Process>,
        protocol: OutageProtocol,
        me: Identity,
        key: SecretKey,
    ) -> Self {
        let mut alert = OutageAlert::new(Arc::clone(&process));
        alert.restore();
        Self {
            process,
            me,
            key,
            alert,
            protocol,
            routing: Arc::default(),
            has_seen_leader: false,
        }
    }

    /// Runs the timer and the probes. They need their own task, because the start of a term can hang.
    pub(super) async fn run(shared: Arc<Mutex<Self>>, peers: Peers) {
        loop {
            tokio::time::sleep(TICK_INTERVAL).await;
            let mut tracker = shared.lock().await;
            if tracker.apply(Input::Tick) == Some(Effect::Probe) {
                let others = tracker.process.dispatcher.peers();
                drop(tracker);
                let (peers, [jitter]) = (statuses(&peers, &others).await, random::bytes());
                let mut tracker = shared.lock().await;
                if tracker.apply(Input::Probed { peers, jitter }) == Some(Effect::TestChannels)
                    && let Some(outage) = tracker.alert.outage()
                    && let Some(Recipients { routing, senders }) = tracker.recipients()
                {
                    // The reason does not affect routing.
                    let (_, entries) = outage.open("", &routing, tracker.process.clock.now());
                    drop(tracker);
                    if senders.reaches_any(&entries, &routing).await {
                        shared.lock().await.apply(Input::ChannelReached);
                    }
                }
            }
        }
    }

    /// Performs the effects of an input, and returns the one that has to wait for the network.
    pub(super) fn apply(&mut self, input: Input) -> Option<Effect> {
        self.has_seen_leader |= match &input {
            Input::Probed { peers, .. } => peers.iter().flatten().any(|it| it.leads),
            other => matches!(other, Input::LeaderFound(_)),
        };
        let effects = self
            .protocol
            .on(input, self.alert.state(), self.process.moment());
        self.alert.set_stopped(self.protocol.lacks_leader());
        for effect in effects {
            match effect {
                Effect::Publish(outage, state) => self.alert.set(outage, state),
                Effect::Probe | Effect::TestChannels => return Some(effect),
                Effect::Notify {
                    outage,
                    reason,
                    is_certain,
                } => self.notify(outage, &reason, is_certain),
                Effect::Resolve { is_stored } => self.alert.end(is_stored),
            }
        }
        None
    }

    fn recipients(&self) -> Option<Recipients> {
        let senders = self
            .process
            .unstored_senders(&self.key)
            .inspect_err(|error| tracing::error!(%error, "cannot send unstored notifications"));
        Some(Recipients {
            routing: Arc::clone(&self.routing),
            senders: Arc::new(senders.ok()?),
        })
    }

    fn notify(&mut self, outage: StoreOutage, reason: &str, is_certain: bool) {
        let Some(recipients) = self.recipients() else {
            return self.alert.set(outage, AlertState::Known);
        };
        let now = self.process.clock.now();
        let opened = match is_certain {
            true => outage.open(reason, &self.routing, now),
            false => outage.open_uncertain(&self.me, reason, &self.routing, now),
        };
        self.alert.notify(opened, recipients, EXPIRY);
    }

    /// Whether another coordinator has led since the previous call or this coordinator's last term.
    pub(super) fn take_has_seen_leader(&mut self) -> bool {
        std::mem::take(&mut self.has_seen_leader)
    }

    /// Whether the next term has to report a database outage.
    pub(super) fn is_reportable(&self, cluster: &Cluster) -> bool {
        self.protocol
            .reportable(cluster.abandoned_for, self.process.moment())
            .is_some()
    }

    /// Keeps the server settings, the channels and any open outage among these records.
    pub(super) fn set_stored(&mut self, state: &State) {
        let Process {
            settings,
            configured,
            clock,
            ..
        } = &*self.process;
        if settings.borrow().version != state.settings.version {
            settings.send_replace(Arc::new(configured.resolve(&state.settings, &self.key)));
        }
        self.routing = stored_routing(state, settings.borrow().link_base(), clock);
        self.apply(Input::ChannelsLoaded);
        if self.alert.needs_recipients()
            && let Some(recipients) = self.recipients()
        {
            self.alert.adopt_restored(recipients);
        }
        if let Some(stored) = StoreOutage::find_open(state.incidents.values()) {
            self.alert.set(stored, AlertState::Known);
        }
    }

    /// Runs while this coordinator serves requests. Stores and resolves the outage, and reports stalls.
    pub(super) async fn lead(&mut self, engine: &Handle, senders: SendersSlot, peers: &Peers) {
        self.apply(Input::Serving);
        let timer = StallTimer::new(self.process.options.store_alert_after);
        let mut stalls = StallDetector::new(engine, senders, timer);
        let others = statuses(peers, &self.process.dispatcher.peers()).await;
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
        (self.routing, self.has_seen_leader) = (engine.outage_routing(), false);
    }
}

/// The status of each coordinator, if it responds.
async fn statuses(peers: &Peers, members: &[Identity]) -> Vec<Option<PeerStatus>> {
    let responses = join_all(members.iter().map(|it| peers.reach(it))).await;
    responses.into_iter().map(Result::ok).collect()
}
