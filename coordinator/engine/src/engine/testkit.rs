//! The engine test fixture, with a manual clock, a recording notifier, and a state store that can
//! simulate a crash.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use vigilmon_common::decide::Constants;
use vigilmon_common::heartbeat::{
    BODIES_TOTAL_MAX, FIRES_AFTER, HeartbeatDraft, HeartbeatStatus, Method, PingToken, Signal,
};
use vigilmon_common::id::{ChannelId, Epoch, IncidentId, MonitorId};
use vigilmon_common::incident::Incident;
use vigilmon_common::monitor::draft::MonitorDraft;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntryState};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::storage::retention::Retention;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::Clock;
use vigilmon_runtime::supervisor::Supervisor;
use vigilmon_store::{
    Change, CommitNo, DataDir, Entry, Health, PendingRecord, Plain, State, StateStore, StoreError,
    Stores, backup, memory, open, token,
};

use crate::engine::fleet::Failure;
use crate::engine::{
    self, Actor, CommandError, DesiredChannel, DesiredConfiguration, DesiredMonitors,
    DesiredRegion, Handle, InFlightPing, IntakeStatus, MonitorOutline, Notifier,
    PendingNotification, PingRejection, PingRequest,
};
use crate::metrics::Metrics;
use crate::notify::Channels;

const MILLI: Duration = Duration::from_millis(1);
/// The step by which simulated time advances.
const TIME_STEP: Duration = Duration::from_millis(100);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

pub(in crate::engine) const fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

/// A heartbeat with an interval of `n` seconds and no grace period.
pub(in crate::engine) fn every(n: u64) -> HeartbeatDraft {
    HeartbeatDraft {
        every: Some(secs(n)),
        grace: Some(Duration::ZERO),
        ..HeartbeatDraft::default()
    }
}

/// Manually controlled wall and monotonic clocks.
pub(in crate::engine) struct TestClock {
    wall: AtomicI64,
    monotonic: AtomicI64,
}

impl TestClock {
    fn new() -> Arc<Self> {
        Arc::new(Self {
            wall: AtomicI64::new(1_780_000_000_000),
            monotonic: AtomicI64::new(0),
        })
    }

    /// Advances both clocks.
    pub(in crate::engine) fn advance(&self, by: Duration) {
        let by = i64::try_from(by.as_millis()).unwrap();
        self.wall.fetch_add(by, Ordering::SeqCst);
        self.monotonic.fetch_add(by, Ordering::SeqCst);
    }

    /// Shifts only the wall clock.
    pub(in crate::engine) fn step(&self, by_millis: i64) {
        self.wall.fetch_add(by_millis, Ordering::SeqCst);
    }
}

impl Clock for TestClock {
    fn now(&self) -> Time {
        Time::from_millis(self.wall.load(Ordering::SeqCst))
    }

    fn monotonic(&self) -> Duration {
        let millis = self.monotonic.load(Ordering::SeqCst);
        Duration::from_millis(millis.unsigned_abs())
    }
}

/// Records outbox entries instead of sending them.
#[derive(Default)]
pub(in crate::engine) struct RecordingNotifier {
    entries: Mutex<Vec<OutboxEntry>>,
    changed_holds: Mutex<Vec<IncidentId>>,
}

#[async_trait]
impl Notifier for RecordingNotifier {
    fn added(&self, entries: Vec<OutboxEntry>) {
        self.entries.lock().extend(entries);
    }

    fn holds_changed(&self, incidents: Vec<IncidentId>) {
        self.changed_holds.lock().extend(incidents);
    }

    fn channel_changed(&self, _channel: &Channel) {}

    async fn waiting(&self, _channel: ChannelId) -> Option<Vec<PendingNotification>> {
        Some(Vec::new())
    }
}

/// When the state store crashes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::engine) enum CrashPoint {
    Never = 0,
    /// At the next commit of an incident, before it is written.
    BeforeCommit = 1,
    /// At the next commit of an incident, immediately after it is written.
    AfterCommit = 2,
    Now = 3,
}

/// A state store that can simulate a crash, after which all commits fail.
pub(in crate::engine) struct CrashableStore {
    inner: Arc<dyn StateStore>,
    crash_at: AtomicU8,
    clock: Arc<TestClock>,
    commit_takes: AtomicU64,
    commits: AtomicU64,
}

impl CrashableStore {
    pub(in crate::engine) fn crash_at(&self, when: CrashPoint) {
        self.crash_at.store(when as u8, Ordering::SeqCst);
    }

    /// Sets the simulated duration of each further commit.
    pub(in crate::engine) fn commit_takes(&self, seconds: u64) {
        self.commit_takes.store(seconds, Ordering::SeqCst);
    }

    /// The number of commits since the start.
    pub(in crate::engine) fn commits(&self) -> u64 {
        self.commits.load(Ordering::SeqCst)
    }

    fn is(&self, when: CrashPoint) -> bool {
        self.crash_at.load(Ordering::SeqCst) == when as u8
    }

    fn killed() -> StoreError {
        StoreError::Closed { store: "state" }
    }
}

#[async_trait]
impl StateStore for CrashableStore {
    fn encryption(&self) -> Arc<dyn vigilmon_store::Seal> {
        self.inner.encryption()
    }

    async fn load(&self) -> Result<State, StoreError> {
        self.inner.load().await
    }

    async fn export(&self) -> Result<Vec<Entry>, StoreError> {
        self.inner.export().await
    }

    async fn commit(&self, changes: Vec<Change>) -> Result<CommitNo, StoreError> {
        let has_incident = changes.iter().any(|c| matches!(c, Change::PutIncident(_)));
        if self.is(CrashPoint::Now) {
            return Err(Self::killed());
        }
        if has_incident && self.is(CrashPoint::BeforeCommit) {
            self.crash_at(CrashPoint::Now);
            return Err(Self::killed());
        }
        let done = self.inner.commit(changes).await;
        self.commits.fetch_add(1, Ordering::SeqCst);
        self.clock
            .advance(secs(self.commit_takes.load(Ordering::SeqCst)));
        if has_incident && self.is(CrashPoint::AfterCommit) {
            self.crash_at(CrashPoint::Now);
            return Err(Self::killed());
        }
        done
    }

    async fn pending(&self, limit: usize) -> Result<Vec<PendingRecord>, StoreError> {
        self.inner.pending(limit).await
    }

    async fn size(&self) -> Result<u64, StoreError> {
        self.inner.size().await
    }

    fn health(&self) -> &Health {
        self.inner.health()
    }

    async fn close(&self) -> Result<(), StoreError> {
        self.inner.close().await
    }
}

pub(in crate::engine) struct Fixture {
    pub(in crate::engine) engine: Handle,
    pub(in crate::engine) clock: Arc<TestClock>,
    /// Survives restarts.
    pub(in crate::engine) stores: Stores,
    pub(in crate::engine) state: Arc<CrashableStore>,
    notifications: Arc<RecordingNotifier>,
    bodies_max: u64,
    tasks: Supervisor,
}

const EPOCH: Epoch = Epoch::from_bytes([1; 16]);

/// Opens the embedded stores in a data directory.
async fn on_disk(data: &DataDir) -> Stores {
    let opened = open(data, EPOCH, Arc::new(Plain)).await;
    opened.unwrap().stores
}

impl Fixture {
    pub(in crate::engine) async fn start() -> Self {
        Self::start_with(memory::stores(EPOCH), BODIES_TOTAL_MAX).await
    }

    /// Starts with on-disk stores.
    pub(in crate::engine) async fn start_on(data: &DataDir) -> Self {
        Self::start_with(on_disk(data).await, BODIES_TOTAL_MAX).await
    }

    /// Starts with this limit on the total size of ping bodies.
    pub(in crate::engine) async fn start_with_body_limit(bodies_max: u64) -> Self {
        Self::start_with(memory::stores(EPOCH), bodies_max).await
    }

    async fn start_with(stores: Stores, bodies_max: u64) -> Self {
        let persistent = (TestClock::new(), Arc::default(), bodies_max);
        Self::on(stores, persistent, IntakeStatus::default()).await
    }

    async fn on(
        stores: Stores,
        (clock, notifier, bodies_max): (Arc<TestClock>, Arc<RecordingNotifier>, u64),
        intake: IntakeStatus,
    ) -> Self {
        let tasks = Supervisor::new(CancellationToken::new());
        let state = Arc::new(CrashableStore {
            inner: Arc::clone(&stores.state),
            crash_at: AtomicU8::new(CrashPoint::Never as u8),
            clock: Arc::clone(&clock),
            commit_takes: AtomicU64::new(0),
            commits: AtomicU64::new(0),
        });
        let options = engine::Options {
            stores: Stores::new(state.clone(), Arc::clone(&stores.history)),
            clock: clock.clone(),
            notifier: notifier.clone(),
            metrics: Arc::new(Metrics::new()),
            owners: 1,
            public_url: "http://127.0.0.1:8440".to_owned(),
            probe_addresses: None,
            intake,
            bodies_max,
        };
        let loaded = options.stores.state.load().await.unwrap();
        let (constants, retention) = (Constants::default(), Retention::default());
        let engine = engine::start(loaded, options, constants, Vec::new(), retention, &tasks)
            .await
            .unwrap();
        let fixture = Self {
            engine,
            clock,
            stores,
            state,
            notifications: notifier,
            bodies_max,
            tasks,
        };
        fixture.settle().await;
        fixture
    }

    /// Stops gracefully, and starts again after `down`.
    pub(in crate::engine) async fn restart(self, down: Duration) -> Self {
        self.restart_with(down, IntakeStatus::default()).await
    }

    /// Stops gracefully, and starts again with a wall clock that differs by `by_millis`.
    pub(in crate::engine) async fn restart_stepped(self, by_millis: i64) -> Self {
        let (stores, persistent) = (self.stores.clone(), self.persistent_parts());
        self.stop().await;
        persistent.0.step(by_millis);
        Self::on(stores, persistent, IntakeStatus::default()).await
    }

    /// Like `restart`, but with the ping intake still closed.
    pub(in crate::engine) async fn restart_closed(self, down: Duration) -> Self {
        self.restart_with(down, IntakeStatus::closed()).await
    }

    async fn restart_with(self, down: Duration, intake: IntakeStatus) -> Self {
        let (stores, persistent) = (self.stores.clone(), self.persistent_parts());
        self.stop().await;
        persistent.0.advance(down);
        Self::on(stores, persistent, intake).await
    }

    /// Crashes the engine unless it has already crashed, and starts again after `down`.
    pub(in crate::engine) async fn crash_and_restart(self, down: Duration) -> Self {
        self.state.crash_at(CrashPoint::Now);
        self.tasks.shut_down(SHUTDOWN_TIMEOUT).await;
        self.clock.advance(down);
        let persistent = self.persistent_parts();
        Self::on(self.stores, persistent, IntakeStatus::default()).await
    }

    /// Crashes the engine, and immediately restarts it from the on-disk stores.
    pub(in crate::engine) async fn crash_and_restart_on(self, data: &DataDir) -> Self {
        self.state.crash_at(CrashPoint::Now);
        self.tasks.shut_down(SHUTDOWN_TIMEOUT).await;
        self.stores.close().await.unwrap();
        let persistent = self.persistent_parts();
        Self::on(on_disk(data).await, persistent, IntakeStatus::default()).await
    }

    /// Takes a backup and crashes the engine. After `down`, starts from that backup, restored in
    /// `dir`.
    pub(in crate::engine) async fn restored(self, dir: &Path, down: Duration) -> Self {
        let read_by = self.engine.checkpoint_heartbeats().await.unwrap();
        self.engine.checkpoint_uptime().await.unwrap();
        let pieces = backup::stream(self.stores.clone(), self.now(), read_by).await;
        let bytes = futures_util::TryStreamExt::try_concat(pieces.unwrap()).await;
        let file = dir.join("backup");
        std::fs::write(&file, bytes.unwrap()).unwrap();
        let data = dir.join("data");
        let read = backup::read(&file, &Plain).unwrap();
        let epoch = Epoch::from_bytes([2; 16]);
        read.restore(&data, &[], epoch).unwrap();
        self.state.crash_at(CrashPoint::Now);
        self.tasks.shut_down(SHUTDOWN_TIMEOUT).await;
        self.stores.close().await.unwrap();
        self.clock.advance(down);
        let persistent = self.persistent_parts();
        let data = DataDir::open(&data).unwrap();
        Self::on(on_disk(&data).await, persistent, IntakeStatus::default()).await
    }

    fn persistent_parts(&self) -> (Arc<TestClock>, Arc<RecordingNotifier>, u64) {
        (
            self.clock.clone(),
            self.notifications.clone(),
            self.bodies_max,
        )
    }

    pub(in crate::engine) async fn stop(self) {
        assert!(
            self.tasks.shut_down(SHUTDOWN_TIMEOUT).await,
            "all tasks stop before the timeout"
        );
        assert!(!self.tasks.has_failed());
    }

    /// Whether a critical task has failed.
    pub(in crate::engine) fn has_failed(&self) -> bool {
        self.tasks.has_failed()
    }

    pub(in crate::engine) fn now(&self) -> Time {
        self.clock.now()
    }

    /// Lets the heartbeat owner process everything that is due.
    pub(in crate::engine) async fn settle(&self) {
        // Twice, because the owner publishes some effects of a batch after its reply.
        for _ in 0..2 {
            let _ = self.engine.heartbeat_views(Some(Vec::new())).await;
        }
    }

    /// Advances one millisecond past a deadline, and then until it fires.
    pub(in crate::engine) async fn fire_deadline(&self) {
        self.pass(MILLI).await;
        self.pass(FIRES_AFTER + MILLI).await;
    }

    /// Advances time in small steps, and lets the owner run after each.
    pub(in crate::engine) async fn pass(&self, span: Duration) {
        let mut left = span;
        while !left.is_zero() {
            let step = left.min(TIME_STEP);
            left -= step;
            self.clock.advance(step);
            self.settle().await;
        }
    }

    /// Waits until a condition holds.
    pub(in crate::engine) async fn until(&self, what: &str, holds: impl Fn() -> bool) {
        for _ in 0..1000 {
            if holds() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        panic!("timed out waiting until {what}");
    }

    pub(in crate::engine) async fn channel(&self, name: &str) -> Channel {
        let kind = ChannelKind::Email {
            to: vec!["ops@example.com".to_owned()],
        };
        let name = Name::parse(name).unwrap();
        let created = self.engine.create_channel(by(), name, kind, None).await;
        created.unwrap()
    }

    pub(in crate::engine) async fn try_create(
        &self,
        name: &str,
        draft: HeartbeatDraft,
    ) -> Result<MonitorId, CommandError> {
        let draft = HeartbeatDraft {
            name: Some(name.to_owned()),
            ..draft
        };
        let created = self
            .engine
            .create_heartbeat(by(), draft, token_of(name))
            .await;
        created.map(|heartbeat| heartbeat.id)
    }

    pub(in crate::engine) async fn create(&self, name: &str, draft: HeartbeatDraft) -> MonitorId {
        self.try_create(name, draft).await.unwrap()
    }

    pub(in crate::engine) async fn ping(&self, id: MonitorId, signal: Signal) {
        let ping = self.engine.begin_ping(id);
        self.finish(ping, signal).await.unwrap();
    }

    pub(in crate::engine) async fn finish(
        &self,
        ping: InFlightPing,
        signal: Signal,
    ) -> Result<(), PingRejection> {
        self.engine.ping(ping, request(signal)).await
    }

    pub(in crate::engine) async fn status(&self, id: MonitorId) -> HeartbeatStatus {
        self.engine.heartbeat_views(Some(vec![id])).await.unwrap()[&id].status
    }

    /// The event types of the recorded outbox entries, in order.
    pub(in crate::engine) fn notifications(&self) -> Vec<String> {
        let notifier = self.notifications.entries.lock();
        notifier.iter().map(|entry| entry.event.clone()).collect()
    }

    pub(in crate::engine) fn outbox(&self) -> Vec<OutboxEntry> {
        self.notifications.entries.lock().clone()
    }

    /// Runs the fleet owner's periodic work, and then lets the owners evaluate the waiting outbox
    /// entries that are due, as the notifier would.
    pub(in crate::engine) async fn dispatch_due(&self) {
        let tick = self
            .engine
            .fleet(|fleet| Box::pin(async { fleet.tick().await.map_err(Failure::Store) }));
        tick.await.unwrap();
        let latest: BTreeMap<_, _> = self.outbox().into_iter().map(|it| (it.id, it)).collect();
        for entry in latest.into_values() {
            if entry.is_waiting() && entry.next_at <= self.now() {
                self.engine.step_due(entry).await;
            }
        }
        let barrier = self.engine.fleet(|_| Box::pin(async { Ok(()) }));
        barrier.await.unwrap();
        self.engine.views(None).await.unwrap();
        self.settle().await;
    }

    /// The event types that were queued for delivery to a channel, in order.
    pub(in crate::engine) fn queued_for(&self, channel: &Channel) -> Vec<String> {
        let is_queued =
            |entry: &OutboxEntry| entry.state == OutboxEntryState::Pending && !entry.is_waiting();
        let entries = self.outbox().into_iter().filter(is_queued);
        entries
            .filter(|entry| entry.channel == channel.id)
            .map(|entry| entry.event)
            .collect()
    }

    /// The incidents whose holds have changed since the last call.
    pub(in crate::engine) fn take_changed_holds(&self) -> Vec<IncidentId> {
        std::mem::take(&mut self.notifications.changed_holds.lock())
    }

    /// The only incident, open or closed.
    pub(in crate::engine) fn only_incident(&self) -> Arc<Incident> {
        let mut all = self.engine.incidents(false);
        assert_eq!(all.len(), 1, "{all:?}");
        all.remove(0)
    }

    /// The store's latest commit number.
    pub(in crate::engine) async fn commits(&self) -> u64 {
        self.stores.state.load().await.unwrap().commit.0
    }
}

pub(in crate::engine) fn by() -> Actor {
    Actor {
        name: "tester".to_owned(),
    }
}

pub(in crate::engine) fn token_of(text: &str) -> PingToken {
    PingToken {
        digest: token::digest(text),
        sealed: text.as_bytes().to_vec(),
        until: None,
    }
}

pub(in crate::engine) fn request(signal: Signal) -> PingRequest {
    PingRequest {
        signal,
        rid: None,
        method: Method::Get,
        from: None,
        agent: "test".into(),
        body: None,
        body_size: 0,
        message: None,
    }
}

/// A desired configuration together with its monitors.
#[derive(Default)]
pub(in crate::engine) struct Desired {
    pub(in crate::engine) regions: Vec<DesiredRegion>,
    pub(in crate::engine) channels: Vec<DesiredChannel>,
    pub(in crate::engine) routes: Vec<RouteDraft>,
    pub(in crate::engine) monitors: Vec<MonitorDraft>,
    pub(in crate::engine) heartbeats: Vec<HeartbeatDraft>,
    pub(in crate::engine) prune: Option<BTreeMap<String, String>>,
}

impl Desired {
    /// The two inputs of a plan.
    pub(in crate::engine) fn split(&self) -> (DesiredConfiguration, DesiredMonitors<'_>) {
        let configuration = DesiredConfiguration {
            regions: self.regions.clone(),
            channels: self.channels.clone(),
            routes: self.routes.clone(),
            heartbeats: self.heartbeats.clone(),
            prune: self.prune.clone(),
            ..DesiredConfiguration::default()
        };
        let monitors = DesiredMonitors {
            outlines: self.monitors.iter().map(MonitorOutline::of).collect(),
            draft: Box::new(move |index| self.monitors[index].clone()),
        };
        (configuration, monitors)
    }
}
