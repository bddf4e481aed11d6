//! The task that owns the scheduler and the session, and connects them to checks and sockets.
//!
//! `select` waits without changing state, and `apply` changes state without waiting. The scheduler
//! decides when a check task starts, and the session decides when its result is sent.

mod checks;
mod effects;
mod warnings;

use std::collections::{HashMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::{Id, JoinSet};
use tokio::time::Sleep;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::schedule::{self, Scheduler};
use vigilmon_common::session::agent::{self, AgentEnd};
use vigilmon_common::session::messages::{CoordinatorMessage, Leave, Welcome};
use vigilmon_runtime::random;
use vigilmon_runtime::supervisor::Supervisor;

use crate::control::Order;
use crate::link::{Backfill, Cause, Connection, Dialer, Event, Happened};
use crate::metrics::Metrics;
use crate::probe::Probe;
use crate::storage::{self, Storage};
use crate::time::AgentClock;
use checks::{Ended, Made, OVERDUE_EVERY, Underway};
use warnings::Warnings;

/// Capacity of the stream event queue. Streams wait when it is full.
const EVENTS_MAX: usize = 1024;
/// Timeout for the entire graceful shutdown.
pub(crate) const STOP_WITHIN: Duration = Duration::from_secs(5);
/// How long shutdown waits for running checks. The remaining time is for delivering results.
const CHECKS_END_WITHIN: Duration = Duration::from_secs(3);
/// How long the coordinator may take to close the stream after the last message.
const CLOSE_WITHIN: Duration = Duration::from_millis(500);

/// The status of a running agent.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Status {
    /// Whether a session with a coordinator is established.
    pub connected: bool,
    /// The number of assigned monitors.
    pub monitors: usize,
    /// Why the agent has permanently stopped connecting, if it has.
    pub left: Option<Leave>,
}

/// The runner's dependencies and settings.
pub(crate) struct Parts<P> {
    pub(crate) probe: P,
    pub(crate) clock: AgentClock,
    pub(crate) dialer: Dialer,
    pub(crate) storage: Option<Storage>,
    pub(crate) settings: agent::Settings,
    pub(crate) limits: schedule::Limits,
    pub(crate) addresses: AddressPolicy,
    pub(crate) supervisor: Supervisor,
    pub(crate) status: watch::Sender<Status>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) orders: mpsc::Receiver<Order>,
}

/// The owner of the agent's state.
pub(crate) struct Runner<P> {
    probe: Arc<P>,
    clock: AgentClock,
    dialer: Dialer,
    storage: Option<Storage>,
    addresses: AddressPolicy,
    supervisor: Supervisor,
    status: watch::Sender<Status>,
    metrics: Arc<Metrics>,
    orders: mpsc::Receiver<Order>,
    scheduler: Scheduler,
    session: AgentEnd,
    /// Session effects that are still to be performed, in order.
    wanted: VecDeque<agent::Effect>,
    checks: JoinSet<Made>,
    underway: HashMap<Id, Underway>,
    /// The timer for the next scan for hung checks.
    overdue: Pin<Box<Sleep>>,
    connection: Option<Connection>,
    backfill: Option<Backfill>,
    streams: u64,
    events: mpsc::Receiver<Event>,
    report: mpsc::Sender<Event>,
    stopping: Option<Duration>,
    warnings: Warnings,
    /// The system time minus the coordinator's latest timestamp, when that arrived.
    clock_lead_millis: i64,
}

/// The event that woke the runner.
enum Turn {
    Link(Event),
    Checked(Ended),
    Ordered(Order),
    Storage(storage::Event),
    Time,
    Overdue,
    Stop,
}

impl<P: Probe> Runner<P> {
    pub(crate) fn new(parts: Parts<P>) -> Self {
        let (event_sender, events) = mpsc::channel(EVENTS_MAX);
        let now = parts.clock.now();
        Self {
            probe: Arc::new(parts.probe),
            clock: parts.clock,
            dialer: parts.dialer,
            storage: parts.storage,
            addresses: parts.addresses,
            supervisor: parts.supervisor,
            status: parts.status,
            metrics: parts.metrics,
            orders: parts.orders,
            scheduler: Scheduler::new(parts.limits),
            session: AgentEnd::new(parts.settings, now.wall),
            wanted: VecDeque::new(),
            checks: JoinSet::new(),
            underway: HashMap::new(),
            overdue: Box::pin(tokio::time::sleep(OVERDUE_EVERY)),
            connection: None,
            backfill: None,
            streams: 0,
            events,
            report: event_sender,
            stopping: None,
            warnings: Warnings::default(),
            clock_lead_millis: 0,
        }
    }

    pub(crate) async fn run(mut self, stop: CancellationToken) {
        while !self.is_done() {
            let wakeup = self.select(&stop).await;
            self.apply(wakeup);
        }
        if let Some(storage) = self.storage.take() {
            storage.close(&self.session, self.clock.now().wall).await;
        }
        self.close().await;
    }

    /// Waits for the next event without changing state.
    async fn select(&mut self, stop: &CancellationToken) -> Turn {
        let sleep = self.until_next_wake();
        tokio::select! {
            event = self.events.recv() => event.map_or(Turn::Time, Turn::Link),
            Some(ended) = self.checks.join_next_with_id() => Turn::Checked(ended),
            Some(order) = self.orders.recv() => Turn::Ordered(order),
            Some(event) = Storage::event(self.storage.as_mut()) => Turn::Storage(event),
            () = tokio::time::sleep(sleep) => Turn::Time,
            () = self.overdue.as_mut(), if !self.underway.is_empty() => Turn::Overdue,
            () = stop.cancelled(), if self.stopping.is_none() => Turn::Stop,
        }
    }

    fn until_next_wake(&self) -> Duration {
        let now = self.clock.now();
        let after = |at: Duration| at.saturating_sub(now.monotonic);
        let schedule = self.scheduler.next_wake().map(after);
        let session = self.session.next_wake().map(|at| at.since(now.wall));
        let storage = self.storage.as_ref();
        let storage = storage.and_then(|storage| storage.next_wake(&self.session, now.wall));
        let storage = storage.map(|at| at.since(now.wall));
        let end = self.stopping.map(|since| after(since + STOP_WITHIN));
        let checks_timeout = self.stopping.map(|since| after(since + CHECKS_END_WITHIN));
        let checks_timeout = checks_timeout.filter(|left| !left.is_zero());
        let schedule = schedule.filter(|_| self.stopping.is_none());
        [schedule, session, storage, end, checks_timeout]
            .into_iter()
            .flatten()
            .min()
            .unwrap_or(STOP_WITHIN)
    }

    fn apply(&mut self, wakeup: Turn) {
        match wakeup {
            Turn::Link(event) => self.link(event),
            Turn::Checked(ended) => {
                let mut next = Some(ended);
                // Checks that start together tend to finish together, so handle them as a batch.
                while let Some(ended) = next {
                    self.checked(ended);
                    next = self.checks.try_join_next_with_id();
                }
            }
            // The caller may have stopped waiting.
            Turn::Ordered(Order::Answer(reply)) => drop(reply.send(())),
            Turn::Ordered(Order::Dial(dialer, token)) => {
                let is_new = !self.dialer.has_token_of(&dialer);
                self.dialer = *dialer;
                if is_new && let Some(storage) = &mut self.storage {
                    storage.change_token(&token);
                }
                // The current session uses the old token, which may be revoked next.
                if is_new && self.connection.is_some() {
                    self.lost(Cause::Connection, "reconnecting with the new token");
                }
            }
            Turn::Storage(event) => {
                let (storage, now) = (self.storage.as_mut(), self.clock.now().wall);
                if let Some(saved) = storage.and_then(|storage| storage.on(event, now)) {
                    self.session(agent::Input::Restored(saved));
                }
            }
            Turn::Time => {
                self.schedule(schedule::Input::Tick);
                self.session(agent::Input::Tick);
            }
            Turn::Overdue => self.end_overdue(),
            Turn::Stop => {
                info!(running = self.underway.len(), "stopping");
                self.stopping = Some(self.clock.now().monotonic);
                self.session.stop(self.clock.now().wall);
                // The service manager may kill the process before it has finished stopping.
                if let Some(storage) = &mut self.storage {
                    storage.expedite();
                }
            }
        }
        if let Some(storage) = &mut self.storage {
            storage.save(&self.session, self.clock.now().wall);
        }
        self.publish();
    }

    fn link(&mut self, event: Event) {
        let from_session = self.connection.as_ref().map(|c| c.stream) == Some(event.stream);
        let from_backfill = self.backfill.as_ref().map(|b| b.stream) == Some(event.stream);
        match event.what {
            Happened::Opened(client) if from_session => {
                if let Some(connection) = &mut self.connection {
                    connection.opened(client);
                }
                self.session(agent::Input::Connected);
            }
            Happened::Received(message) if from_session => {
                self.note(&message);
                self.compare_clocks(&message);
                self.session(agent::Input::Received(*message));
            }
            Happened::Ended { cause, error } if from_session => self.lost(cause, &error),
            Happened::BackfillAcked(ack) if from_backfill => {
                self.session(agent::Input::BackfillAcked(ack));
            }
            Happened::BackfillEnded(error) if from_backfill => {
                warn!(error, "backfill ended early");
                self.backfill = None;
                let jitter = random::fraction();
                self.session(agent::Input::BackfillEnded { jitter });
            }
            // Events from an abandoned stream.
            Happened::Opened(_)
            | Happened::Received(_)
            | Happened::Ended { .. }
            | Happened::BackfillAcked(_)
            | Happened::BackfillEnded(_) => {}
        }
    }

    /// Logs the start and the announced end of a session.
    fn note(&self, message: &CoordinatorMessage) {
        let coordinator = self.connection.as_ref().map(|c| c.coordinator.as_str());
        match message {
            CoordinatorMessage::Welcome(welcome) => {
                let (agent, session) = (welcome.agent, welcome.session);
                info!(%agent, %session, coordinator, "session established");
            }
            CoordinatorMessage::GoAway { window, why } => {
                let window_ms = window.as_millis();
                info!(reason = ?why, window_ms, coordinator, "coordinator is closing the session");
            }
            _ => {}
        }
    }

    fn compare_clocks(&mut self, message: &CoordinatorMessage) {
        if let CoordinatorMessage::Welcome(Welcome { clock, .. })
        | CoordinatorMessage::Pulse { clock } = message
        {
            let local_millis = self.clock.system_time().as_millis();
            self.clock_lead_millis = local_millis.saturating_sub(clock.as_millis());
        }
    }

    fn lost(&mut self, cause: Cause, error: &str) {
        let refused = cause != Cause::Connection;
        let connection = self.connection.take();
        self.backfill = None;
        let coordinator = connection.map(|c| c.coordinator).unwrap_or_default();
        let now = self.clock.now().monotonic;
        if self.session.is_connected() {
            warn!(coordinator, error, "session lost");
            self.warnings = Warnings::default();
        } else if refused {
            warn!(
                coordinator,
                error, "coordinator rejected this agent, retrying"
            );
        } else if self.warnings.is_news(&coordinator, error, now) {
            warn!(coordinator, error, "cannot reach the coordinator");
        }
        let jitter = random::fraction();
        self.session(match cause {
            Cause::Token => agent::Input::Rejected { jitter },
            Cause::Connection | Cause::Protocol => agent::Input::Disconnected { refused, jitter },
        });
    }

    fn publish(&self) {
        let connected = self.session.is_connected();
        let monitors = self.scheduler.monitors();
        let gauge = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        self.metrics.connected.set(i64::from(connected));
        self.metrics.monitors.set(gauge(monitors));
        self.metrics.running.set(gauge(self.underway.len()));
        self.metrics.unacked.set(gauge(self.session.unacked()));
        let dropped = self.session.dropped();
        self.metrics
            .dropped
            .set(i64::try_from(dropped).unwrap_or(i64::MAX));
        self.status.send_if_modified(|status| {
            let before = *status;
            status.connected = connected;
            status.monitors = monitors;
            *status != before
        });
    }

    /// Whether a graceful shutdown has nothing left to wait for.
    fn is_done(&self) -> bool {
        let Some(since) = self.stopping else {
            return false;
        };
        let waited = self.clock.now().monotonic.saturating_sub(since);
        let checks_ended = self.underway.is_empty() || waited >= CHECKS_END_WITHIN;
        // Wait for a reconnection even with local storage, because the agent may never restart.
        let settled = self.session.unacked() == 0 || self.status.borrow().left.is_some();
        waited >= STOP_WITHIN || (checks_ended && settled)
    }

    /// Closes the stream gracefully, so that the coordinator reads all sent messages.
    async fn close(mut self) {
        self.checks.abort_all();
        let Some(mut connection) = self.connection.take() else {
            return;
        };
        connection.finish();
        let closed = async {
            while let Some(event) = self.events.recv().await {
                if event.stream == connection.stream && matches!(event.what, Happened::Ended { .. })
                {
                    return;
                }
            }
        };
        let closed = tokio::time::timeout(CLOSE_WITHIN, closed).await.is_ok();
        info!(closed, unacked = self.session.unacked(), "agent stopped");
    }
}
