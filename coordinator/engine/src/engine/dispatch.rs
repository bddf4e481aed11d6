//! The table of live sessions, which routes check requests, deltas and close messages to agents.
//!
//! The fleet owner and the shard owners share it under a lock, held only for a lookup and a
//! non-blocking send. `CheckNow` bypasses the fleet owner's mailbox, where a commit would delay it
//! and thus the alert.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::mpsc;
use vigilmon_common::decide;
use vigilmon_common::fleet::budget::Budgets;
use vigilmon_common::id::{AgentId, BootId, MonitorId, SessionId};
use vigilmon_common::outcome::Reason;
use vigilmon_common::result::CheckResult;
use vigilmon_common::session::assignment::Delta;
use vigilmon_common::session::messages::{CheckNow, CloseReason, Target};

/// The capacity of a session's outgoing queue. If a delta does not fit, the session is closed, so
/// that the agent reconnects and gets a snapshot.
pub const SESSION_QUEUE: usize = 1024;

/// A message from the engine to an agent.
#[derive(Clone, Debug)]
pub enum ToAgent {
    Delta(Delta),
    /// A request for on-demand checks.
    CheckNow(CheckNow),
    /// A request to resend the vote summary for these monitors.
    RequestSummary(Vec<MonitorId>),
    /// Closes the session with this reason.
    Close(CloseReason),
}

struct LiveSession {
    session: SessionId,
    boot: BootId,
    /// Kept out of the directory, which every role can read.
    peer: Option<IpAddr>,
    revision: u64,
    sender: mpsc::Sender<ToAgent>,
}

/// Sends messages to connected agents.
pub(crate) struct Dispatch {
    table: Mutex<Table>,
    /// The number of `CheckNow` requests dropped because of a missing session or a full queue.
    undelivered: AtomicU64,
}

struct Table {
    live: HashMap<AgentId, LiveSession>,
    /// The monitors whose latest check each agent declined to run. It outlasts a reconnect.
    declined: HashMap<AgentId, HashSet<MonitorId>>,
    budgets: Budgets,
}

impl Dispatch {
    pub(crate) fn new(budgets: Budgets) -> Self {
        let (live, declined) = Default::default();
        Self {
            table: Mutex::new(Table {
                live,
                declined,
                budgets,
            }),
            undelivered: AtomicU64::new(0),
        }
    }

    /// Registers a session and closes the agent's previous one.
    pub(crate) fn register(
        &self,
        agent: AgentId,
        session: SessionId,
        boot: BootId,
        peer: Option<IpAddr>,
        revision: u64,
        sender: mpsc::Sender<ToAgent>,
    ) {
        let former = self.table.lock().live.insert(
            agent,
            LiveSession {
                session,
                boot,
                peer,
                revision,
                sender,
            },
        );
        // A late handshake can replace a newer session of the same process. `Replaced` would end that
        // process, whereas it reconnects if the sender is only dropped.
        if let Some(former) = former.filter(|it| it.boot != boot) {
            let _ = former
                .sender
                .try_send(ToAgent::Close(CloseReason::Replaced));
        }
    }

    /// Unregisters a session unless it was replaced. Returns whether it was the live session.
    pub(crate) fn unregister(&self, agent: AgentId, session: SessionId) -> bool {
        let mut table = self.table.lock();
        let is_live = table
            .live
            .get(&agent)
            .is_some_and(|live| live.session == session);
        if is_live {
            table.live.remove(&agent);
        }
        is_live
    }

    /// Whether this is the agent's live session.
    #[must_use]
    pub(crate) fn is_live(&self, agent: AgentId, session: SessionId) -> bool {
        self.table
            .lock()
            .live
            .get(&agent)
            .is_some_and(|live| live.session == session)
    }

    /// The peer address of the agent's live session.
    pub(crate) fn peer(&self, agent: AgentId) -> Option<IpAddr> {
        self.table.lock().live.get(&agent)?.peer
    }

    /// Records which checks the agents declined to run.
    pub(crate) fn record_declines(&self, results: &[CheckResult]) {
        let mut table = self.table.lock();
        for batch in results.chunk_by(|a, b| a.agent == b.agent) {
            let declined = table.declined.entry(batch[0].agent).or_default();
            for result in batch {
                match result.outcome.reason().is_some_and(Reason::is_decline) {
                    true => declined.insert(result.monitor),
                    false => declined.remove(&result.monitor),
                };
            }
        }
    }

    /// Counts the monitors whose latest check the agent declined, and forgets those that `keep` rejects.
    pub(crate) fn count_declined(
        &self,
        agent: AgentId,
        keep: impl Fn(&MonitorId) -> bool,
    ) -> usize {
        self.table
            .lock()
            .declined
            .get_mut(&agent)
            .map_or(0, |declined| {
                declined.retain(keep);
                declined.len()
            })
    }

    /// Closes an agent's session.
    pub(crate) fn close(&self, agent: AgentId, reason: CloseReason) {
        if let Some(live) = self.table.lock().live.remove(&agent) {
            let _ = live.sender.try_send(ToAgent::Close(reason));
        }
    }

    /// Drops the state of agents that have been removed.
    pub(crate) fn forget(&self, agents: &[AgentId]) {
        let mut table = self.table.lock();
        table.budgets.forget(agents);
        table.declined.retain(|agent, _| !agents.contains(agent));
    }

    pub(crate) fn close_all(&self, reason: CloseReason) {
        for (_, live) in self.table.lock().live.drain() {
            let _ = live.sender.try_send(ToAgent::Close(reason));
        }
    }

    /// Sends a delta. If the queue is full, closes the session, after which the agent gets a
    /// snapshot.
    pub(crate) fn send_delta(&self, agent: AgentId, delta: Delta) {
        let mut table = self.table.lock();
        let Some(live) = table.live.get_mut(&agent) else {
            return;
        };
        live.revision = delta.position.revision;
        if live.sender.try_send(ToAgent::Delta(delta)).is_err() {
            table.live.remove(&agent);
        }
    }

    /// Requests a vote summary for these monitors.
    pub(crate) fn request_summary(&self, agent: AgentId, monitors: Vec<MonitorId>) {
        if let Some(live) = self.table.lock().live.get(&agent) {
            let _ = live.sender.try_send(ToAgent::RequestSummary(monitors));
        }
    }

    /// Requests confirmation checks, if the budgets for `host` allow them. Checks without a host
    /// are exempt from the budgets. `now` is monotonic.
    pub(crate) fn check_now(
        &self,
        monitor: MonitorId,
        host: Option<&str>,
        confirmation: &decide::CheckNow,
        now: Duration,
    ) {
        let mut table = self.table.lock();
        if !table.live.contains_key(&confirmation.agent) {
            self.undelivered.fetch_add(1, Ordering::Relaxed);
            return;
        }
        if host.is_some_and(|host| {
            !table
                .budgets
                .take(confirmation.agent, host, confirmation.count, now)
        }) {
            return;
        }
        let Some(live) = table.live.get(&confirmation.agent) else {
            return;
        };
        let request = CheckNow {
            nonce: confirmation.nonce,
            count: confirmation.count,
            spacing: confirmation.spacing,
            delay: confirmation.delay,
            timeout: None,
            target: Target::Monitor {
                monitor,
                revision: live.revision,
            },
            returns_results: false,
        };
        // Leave room for deltas, which close the session if the queue is full.
        let is_nearly_full = live.sender.capacity() < live.sender.max_capacity() / 16;
        if is_nearly_full || live.sender.try_send(ToAgent::CheckNow(request)).is_err() {
            self.undelivered.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Requests an on-demand check for a waiting caller. Returns whether the request was queued.
    pub(crate) fn request_check(&self, agent: AgentId, request: CheckNow) -> bool {
        let table = self.table.lock();
        let Some(live) = table.live.get(&agent) else {
            return false;
        };
        live.sender.try_send(ToAgent::CheckNow(request)).is_ok()
    }

    /// The numbers of `CheckNow` requests that exceeded a budget, and that could not be queued.
    #[must_use]
    pub(crate) fn dropped_checks(&self) -> (u64, u64) {
        (
            self.table.lock().budgets.refused(),
            self.undelivered.load(Ordering::Relaxed),
        )
    }
}
