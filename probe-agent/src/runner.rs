//! The task that owns the scheduler and the session, and connects them to checks and sockets.
//!
//! `select` waits without changing state, and `apply` changes state without waiting. The scheduler
//! decides when a check task starts, and the session decides when its result is sent.

mod addresses;
mod checks;
mod effects;
mod paths;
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
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::address_checks::AddressChecks;
use vigilmon_model::network_path::Paths;
use vigilmon_model::schedule;
use vigilmon_model::schedule::Scheduler;
use vigilmon_model::session::agent;
use vigilmon_model::session::agent::AgentEnd;
use vigilmon_model::session::messages::{CloseReason, CoordinatorMessage, Welcome};
use vigilmon_runtime::random;
use vigilmon_runtime::supervisor::Supervisor;

use crate::check::evaluator::Tenants;
use crate::control::ControlCommand;
use crate::link::{Backfill, Cause, Connection, Dialer, Event, StreamEventKind};
use crate::metrics::Metrics;
use crate::probe::Probe;
use crate::storage::{self, Storage};
use crate::threads::{Balancer, Threads};
use crate::time::AgentClock;
use addresses::FinishedAddressCheck;
use checks::{CheckTaskResult, FinishedCheck, OVERDUE_SCAN_INTERVAL, RunningCheck};
use warnings::Warnings;

/// Capacity of the stream event queue. Streams wait when it is full, so that only a small part of a
/// snapshot is ever in its decoded form.
const EVENTS_MAX: usize = 64;
/// How many finished checks are handled together. Without a limit, worker threads could supply them
/// indefinitely, and the runner would send neither results nor keepalives.
const FINISHED_BATCH_MAX: usize = 32;
/// Timeout for the entire graceful shutdown.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// How long shutdown waits for running checks. The remaining time is for delivering results.
const CHECK_DRAIN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the coordinator may take to close the stream after the last message.
const STREAM_CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// The status of a running agent.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Status {
    /// Whether a session with a coordinator is established.
    pub connected: bool,
    /// The number of assigned monitors.
    pub monitors: usize,
    /// Why the agent has permanently stopped connecting, if it has.
    pub left: Option<CloseReason>,
}

/// The runner's dependencies and settings.
pub(crate) struct Parts<P> {
    pub(crate) probe: P,
    pub(crate) clock: AgentClock,
    pub(crate) dialer: Dialer,
    pub(crate) storage: Option<Storage>,
    pub(crate) settings: agent::Settings,
    pub(crate) scheduler: Scheduler,
    pub(crate) threads: Threads,
    pub(crate) addresses: AddressPolicy,
    pub(crate) supervisor: Supervisor,
    pub(crate) status: watch::Sender<Status>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) commands: mpsc::Receiver<ControlCommand>,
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
    commands: mpsc::Receiver<ControlCommand>,
    scheduler: Scheduler,
    session: AgentEnd,
    /// Session effects that are still to be performed, in order.
    pending_effects: VecDeque<agent::Effect>,
    checks: JoinSet<FinishedCheck>,
    address_checks: AddressChecks,
    address_tasks: JoinSet<FinishedAddressCheck>,
    paths: Paths,
    /// The running trace, which returns the description of its path.
    trace: JoinSet<Option<String>>,
    balancer: Balancer,
    tenants: Tenants,
    running: HashMap<Id, RunningCheck>,
    /// The timer for the next scan for hung checks.
    overdue: Pin<Box<Sleep>>,
    connection: Option<Connection>,
    backfill: Option<Backfill>,
    last_stream_id: u64,
    events: mpsc::Receiver<Event>,
    event_sender: mpsc::Sender<Event>,
    stopping: Option<Duration>,
    warnings: Warnings,
    /// The system time minus the coordinator's latest timestamp, when that arrived.
    clock_lead_millis: i64,
}

/// The event that woke the runner.
enum Wakeup {
    Link(Event),
    Checked(CheckTaskResult),
    AddressesChecked(FinishedAddressCheck),
    Traced(Option<String>),
    Command(ControlCommand),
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
            commands: parts.commands,
            scheduler: parts.scheduler,
            session: AgentEnd::new(parts.settings, now.wall),
            pending_effects: VecDeque::new(),
            checks: JoinSet::new(),
            address_checks: AddressChecks::default(),
            address_tasks: JoinSet::new(),
            paths: Paths::default(),
            trace: JoinSet::new(),
            balancer: Balancer::new(parts.threads),
            tenants: Tenants::default(),
            running: HashMap::new(),
            overdue: Box::pin(tokio::time::sleep(OVERDUE_SCAN_INTERVAL)),
            connection: None,
            backfill: None,
            last_stream_id: 0,
            events,
            event_sender,
            stopping: None,
            warnings: Warnings::default(),
            clock_lead_millis: 0,
        }
    }

    pub(crate) async fn run(mut self, stop: CancellationToken) {
        while !self.is_done() {
            let sleep = self.until_next_wake();
            let due = self.clock.monotonic() + sleep;
            let wakeup = self.select(sleep, &stop).await;
            let now = self.clock.monotonic();
            self.balancer.pace().lock().record_wakeup(due, now);
            self.apply(wakeup);
        }
        if let Some(storage) = self.storage.take() {
            storage.close(&self.session, self.clock.now().wall).await;
        }
        self.close().await;
    }

    /// Waits for the next event without changing state.
    async fn select(&mut self, sleep: Duration, stop: &CancellationToken) -> Wakeup {
        tokio::select! {
            event = self.events.recv() => event.map_or(Wakeup::Time, Wakeup::Link),
            Some(ended) = self.checks.join_next_with_id() => Wakeup::Checked(ended),
            Some(Ok(done)) = self.address_tasks.join_next() => Wakeup::AddressesChecked(done),
            Some(path) = self.trace.join_next() => Wakeup::Traced(path.ok().flatten()),
            Some(order) = self.commands.recv() => Wakeup::Command(order),
            Some(event) = Storage::event(self.storage.as_mut()) => Wakeup::Storage(event),
            () = tokio::time::sleep(sleep) => Wakeup::Time,
            () = self.overdue.as_mut(), if !self.running.is_empty() => Wakeup::Overdue,
            () = stop.cancelled(), if self.stopping.is_none() => Wakeup::Stop,
        }
    }

    fn until_next_wake(&self) -> Duration {
        let now = self.clock.now();
        let after = |at: Duration| at.saturating_sub(now.monotonic);
        let paced = self
            .scheduler
            .awaits_allowance()
            .then(|| self.balancer.pace().lock().next_start());
        let schedule = self
            .scheduler
            .next_wake()
            .into_iter()
            .chain(paced)
            .min()
            .map(after);
        let session = self.session.next_wake().map(|at| at.since(now.wall));
        let storage = self.storage.as_ref();
        let storage = storage.and_then(|storage| storage.next_wake(&self.session, now.wall));
        let storage = storage.map(|at| at.since(now.wall));
        let end = self.stopping.map(|since| after(since + SHUTDOWN_TIMEOUT));
        let checks_timeout = self
            .stopping
            .map(|since| after(since + CHECK_DRAIN_TIMEOUT));
        let checks_timeout = checks_timeout.filter(|left| !left.is_zero());
        let schedule = schedule.filter(|_| self.stopping.is_none());
        [schedule, session, storage, end, checks_timeout]
            .into_iter()
            .flatten()
            .min()
            .unwrap_or(SHUTDOWN_TIMEOUT)
    }

    fn apply(&mut self, wakeup: Wakeup) {
        match wakeup {
            Wakeup::Link(event) => self.on_stream_event(event),
            Wakeup::Checked(ended) => {
                self.on_check_finished(ended);
                // Checks that start together tend to finish together, so handle them as a batch.
                for _ in 1..FINISHED_BATCH_MAX {
                    let Some(ended) = self.checks.try_join_next_with_id() else {
                        break;
                    };
                    self.on_check_finished(ended);
                }
            }
            Wakeup::AddressesChecked(done) => self.on_addresses_checked(done),
            Wakeup::Traced(path) => self.paths.finish(path),
            // The caller may have stopped waiting.
            Wakeup::Command(ControlCommand::Ping(reply)) => drop(reply.send(())),
            Wakeup::Command(ControlCommand::SetDialer(dialer, token)) => {
                let is_new = !self.dialer.has_token_of(&dialer);
                self.dialer = *dialer;
                if is_new && let Some(storage) = &mut self.storage {
                    storage.change_token(&token);
                }
                // The current session uses the old token, which may be revoked next.
                if is_new && self.connection.is_some() {
                    self.on_disconnect(Cause::Connection, "reconnecting with the new token");
                }
            }
            Wakeup::Storage(event) => {
                let (storage, now) = (self.storage.as_mut(), self.clock.now().wall);
                if let Some(saved) = storage.and_then(|storage| storage.on(event, now)) {
                    self.session(agent::Input::Restored(saved));
                }
            }
            Wakeup::Time => {
                self.schedule(schedule::Input::Tick);
                self.session(agent::Input::Tick);
            }
            Wakeup::Overdue => self.abort_overdue(),
            Wakeup::Stop => {
                info!(running = self.running.len(), "stopping");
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

    fn on_stream_event(&mut self, event: Event) {
        let from_session = self.connection.as_ref().map(|c| c.stream) == Some(event.stream);
        let from_backfill = self.backfill.as_ref().map(|b| b.stream) == Some(event.stream);
        match event.kind {
            StreamEventKind::Opened(client) if from_session => {
                if let Some(connection) = &mut self.connection {
                    connection.opened(client);
                }
                self.session(agent::Input::Connected);
            }
            StreamEventKind::Received(message) if from_session => {
                self.log_session_change(&message);
                self.compare_clocks(&message);
                self.session(agent::Input::Received(*message));
            }
            StreamEventKind::Ended { cause, error } if from_session => {
                self.on_disconnect(cause, &error)
            }
            StreamEventKind::BackfillAcked(ack) if from_backfill => {
                self.session(agent::Input::BackfillAcked(ack));
            }
            StreamEventKind::BackfillEnded(error) if from_backfill => {
                warn!(error, "backfill ended early");
                self.backfill = None;
                let jitter = random::fraction();
                self.session(agent::Input::BackfillEnded { jitter });
            }
            // Events from an abandoned stream.
            StreamEventKind::Opened(_)
            | StreamEventKind::Received(_)
            | StreamEventKind::Ended { .. }
            | StreamEventKind::BackfillAcked(_)
            | StreamEventKind::BackfillEnded(_) => {}
        }
    }

    /// Logs the start and the announced end of a session.
    fn log_session_change(&self, message: &CoordinatorMessage) {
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
        | CoordinatorMessage::Keepalive { clock } = message
        {
            let local_millis = self.clock.system_time().as_millis();
            self.clock_lead_millis = local_millis.saturating_sub(clock.as_millis());
        }
    }

    fn on_disconnect(&mut self, cause: Cause, error: &str) {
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
        } else if self.warnings.should_log(&coordinator, error, now) {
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
        self.metrics.running.set(gauge(self.running.len()));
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
        let checks_ended = self.running.is_empty() || waited >= CHECK_DRAIN_TIMEOUT;
        // Wait for a reconnection even with local storage, because the agent may never restart.
        let settled = self.session.unacked() == 0 || self.status.borrow().left.is_some();
        waited >= SHUTDOWN_TIMEOUT || (checks_ended && settled)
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
                if event.stream == connection.stream
                    && matches!(event.kind, StreamEventKind::Ended { .. })
                {
                    return;
                }
            }
        };
        let closed = tokio::time::timeout(STREAM_CLOSE_TIMEOUT, closed)
            .await
            .is_ok();
        info!(closed, unacked = self.session.unacked(), "agent stopped");
    }
}
