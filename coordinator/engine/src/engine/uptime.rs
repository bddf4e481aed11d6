//! Writes the uptime marks, which record each minute in which the engine runs, and the monitors and
//! heartbeats that cannot be evaluated.
//!
//! This task has its own timer, because compaction blocks the janitor's. The first mark after a
//! start waits for the agents to restore their votes, since no status is known until then.
//!
//! Unevaluated periods are split at clock jumps here. The owners split their own incidents, except
//! at startup.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::{Mutex, Notify};
use tokio_util::sync::CancellationToken;
use vigilmon_common::decide::{self, Status};
use vigilmon_common::fleet::presence::WARM_UP;
use vigilmon_common::heartbeat::{self, HeartbeatStatus};
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::incident::Incident;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{
    ClockJump, Evaluable, IN_MEMORY, RUNNING_MAX, UptimeLog, UptimeMark, outages, until_next_mark,
};
use vigilmon_runtime::clock::ClockSteps;
use vigilmon_store::{Change, State, StoreError, Stores};

use super::context::EngineContext;
use super::directory::Directory;

/// How often to check whether the votes are restored.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait for the votes after the agents have reconnected.
const VOTES_TIMEOUT: Duration = Duration::from_secs(10);
/// How long shutdown waits for the store to write the last marks.
const FINAL_MARK_TIMEOUT: Duration = Duration::from_secs(1);

/// The in-memory uptime log of the last 90 days. Owners add incidents, [`mark`] adds the rest, and
/// the API layer reads it.
#[derive(Clone)]
pub(crate) struct SharedUptime {
    log: Arc<RwLock<UptimeLog>>,
    /// The fingerprint of the last mark that compared every monitor with the log.
    compared: Arc<AtomicU64>,
    /// Locked while marks are written.
    writer: Arc<Mutex<Writer>>,
    clock_jumped: Arc<Notify>,
    /// The jump between the previous run and this one.
    pub(super) jump_at_start: Option<ClockJump>,
}

struct Writer {
    steps: ClockSteps,
    /// Kept until its marks are stored, because shutdown can cancel the write.
    unmarked_jump: Option<ClockJump>,
    has_marked: bool,
}

impl SharedUptime {
    /// Loads the stored marks in one scan. Call [`Self::resume`] next. `now` is the last reading of
    /// `steps`.
    pub(crate) async fn load(
        stores: Stores,
        steps: ClockSteps,
        now: Time,
    ) -> Result<Self, StoreError> {
        // Older versions archived incidents through pending records, which may still be in the state.
        stores.settle().await?;
        let mut log = UptimeLog::default();
        for mark in stores.history.marks(now - IN_MEMORY).await? {
            log.take(&mark);
        }
        Ok(Self {
            jump_at_start: log.jump_at_start(now),
            log: Arc::new(RwLock::new(log)),
            compared: Arc::default(),
            writer: Arc::new(Mutex::new(Writer {
                steps,
                unmarked_jump: None,
                has_marked: false,
            })),
            clock_jumped: Arc::default(),
        })
    }

    /// Splits every open period if the clock has jumped since the previous run, and adds the
    /// incidents of the state. Returns the incidents that changed.
    pub(super) async fn resume(
        &self,
        stores: &Stores,
        state: &mut State,
        now: Time,
    ) -> Result<Vec<Incident>, StoreError> {
        let (recorded_until, jump) = (self.read().recorded_until(now), self.jump_at_start);
        let monitors = state.durables.values_mut().map(|it| &mut it.incidents);
        let heartbeats = state.heartbeat_durables.values_mut();
        let logs = monitors.chain(heartbeats.map(|it| &mut it.incidents));
        let mut split = Vec::new();
        for open in logs.filter_map(|log| log.open.as_mut()) {
            if recorded_until.is_some_and(|until| open.split_at_start(until, jump, now)) {
                state.incidents.insert(open.id, open.clone());
                split.push(open.clone());
            }
        }
        if !split.is_empty() {
            let changes = split.iter().cloned().map(Box::new).map(Change::PutIncident);
            state.commit = stores.state.commit(changes.collect()).await?;
        }
        state.incidents.values().for_each(|it| self.incident(it));
        // This replaces the reading of the clock, so it is last.
        if let Some(jump) = jump {
            self.split(stores, &HashMap::new(), jump).await?;
        }
        Ok(split)
    }

    /// Wakes the task that writes the marks, which would notice a jump only at the next minute.
    pub(super) fn clock_jumped(&self) {
        self.clock_jumped.notify_one();
    }

    /// Splits the unevaluated periods, first in the store and then in memory.
    async fn split(
        &self,
        stores: &Stores,
        all: &HashMap<MonitorId, Evaluable>,
        jump: ClockJump,
    ) -> Result<(), StoreError> {
        let marks = self.read().jump_marks(all, jump);
        stores.history.mark(&marks).await?;
        self.log.write().jumped(&marks, jump);
        self.compared.store(0, Ordering::Relaxed);
        Ok(())
    }

    pub(crate) fn read(&self) -> RwLockReadGuard<'_, UptimeLog> {
        self.log.read()
    }

    /// Records a committed incident.
    pub(crate) fn incident(&self, incident: &Incident) {
        self.log.write().incident(incident);
    }
}

/// Runs until `stop`. A storage error ends the process.
pub(crate) async fn run(context: EngineContext, stop: CancellationToken) -> anyhow::Result<()> {
    let marking = async {
        wait_for_votes(&context).await;
        loop {
            let marked = mark(&context).await?;
            tokio::time::sleep(until_next_mark(marked, context.clock.now())).await;
        }
    };
    let following = async {
        loop {
            context.uptime.clock_jumped.notified().await;
            let mut writer = context.uptime.writer.lock().await;
            let now = read_clock(&context, &mut writer).await?;
            if writer.has_marked {
                mark_minute(&context, now).await?;
            }
        }
    };
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        ended = marking => return ended,
        ended = following => return ended,
    }
    // After a store failure or a lost lease, this fails and the outcome is that of a crash.
    let _ = tokio::time::timeout(FINAL_MARK_TIMEOUT, close_unevaluated(&context)).await;
    Ok(())
}

/// Stores the end of every unevaluated period that is over. The next start would extend such a
/// period to the restart, and discard the uptime and downtime since the last mark.
pub(super) async fn close_unevaluated(context: &EngineContext) -> Result<(), StoreError> {
    let mut writer = context.uptime.writer.lock().await;
    read_clock(context, &mut writer).await?;
    let all = evaluability(context);
    let marks = context.uptime.read().closing_marks(&all);
    if marks.is_empty() {
        return Ok(());
    }
    context.stores.history.mark(&marks).await
}

/// The current time. Splits the unevaluated periods if the clock has jumped since the last call.
async fn read_clock(context: &EngineContext, writer: &mut Writer) -> Result<Time, StoreError> {
    let (now, step) = writer.steps.now();
    if let Some(jump) = step.and_then(|by_millis| ClockJump::of_step(by_millis, now)) {
        writer.unmarked_jump.get_or_insert(jump).to = now;
    }
    if let Some(jump) = writer.unmarked_jump {
        if jump.is_backward() {
            reload(context, now).await?;
        }
        let all = evaluability(context);
        context.uptime.split(&context.stores, &all, jump).await?;
        writer.unmarked_jump = None;
    }
    Ok(now)
}

/// Restores the past that the in-memory log discarded as too old while the clock was ahead.
/// Ongoing outages are never discarded, so they are left to their owners.
async fn reload(context: &EngineContext, now: Time) -> Result<(), StoreError> {
    let projects = context.projects.all();
    let incidents: Vec<_> = projects.iter().flat_map(|it| it.incidents.all()).collect();
    context.stores.settle().await?;
    let mut marks = context.stores.history.marks(now - IN_MEMORY).await?;
    let outages = incidents.iter().flat_map(|incident| outages(incident));
    marks.extend(outages.filter(|mark| mark.to.is_some()));
    let mut log = context.uptime.log.write();
    marks.iter().for_each(|mark| log.take(mark));
    Ok(())
}

/// Waits for the agents that were connected until the restart, and then for their votes. An earlier
/// mark would store an unevaluated period for every monitor.
async fn wait_for_votes(context: &EngineContext) {
    let directory = &context.projects.default_project().directory;
    // A crash records no disconnection. A graceful shutdown does, so only a short one is recognized.
    let recently = context.clock.now() - WARM_UP;
    let awaited: HashSet<AgentId> = {
        let directory = directory.read();
        let agents = directory.agents().values().map(|agent| &agent.record);
        let had_session = agents
            .filter(|one| one.lost_at.is_none_or(|at| at > recently) && one.revoked_at.is_none());
        had_session.map(|one| one.id).collect()
    };
    if awaited.is_empty() {
        return;
    }
    let have_reconnected = || {
        let directory = directory.read();
        let agents = directory.agents();
        let mut awaited = awaited.iter().filter_map(|id| agents.get(id));
        awaited.all(|agent| agent.session.is_some() || agent.record.revoked_at.is_some())
    };
    let have_voted = || {
        let projects = context.projects.all();
        projects
            .iter()
            .all(|it| it.statuses.count(Status::Unknown) == 0)
    };
    // An agent that does not return must not delay the mark if the others provide every status.
    if wait_until(context, WARM_UP, || have_reconnected() || have_voted()).await {
        wait_until(context, VOTES_TIMEOUT, have_voted).await;
    }
}

/// Returns whether the condition became true within the timeout.
async fn wait_until(context: &EngineContext, timeout: Duration, is_met: impl Fn() -> bool) -> bool {
    let deadline = context.clock.monotonic() + timeout;
    while !is_met() {
        if context.clock.monotonic() >= deadline {
            return false;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    true
}

/// Marks the current minute, first in the store and then in memory. Returns the marked time.
pub(crate) async fn mark(context: &EngineContext) -> Result<Time, StoreError> {
    let mut writer = context.uptime.writer.lock().await;
    let now = read_clock(context, &mut writer).await?;
    mark_minute(context, now).await?;
    writer.has_marked = true;
    Ok(now)
}

/// Comparing every monitor with the log is slow, and finds nothing in most minutes. It is skipped
/// while a fingerprint of which monitors can be evaluated stays the same.
async fn mark_minute(context: &EngineContext, now: Time) -> Result<(), StoreError> {
    // A new hour changes the fingerprint, so that expired history is pruned.
    let hour = now.floor(RUNNING_MAX).as_millis().cast_unsigned() | 1;
    let (uptime, mut current) = (&context.uptime, hour);
    for_each_watched(context, |id, evaluable| current ^= hash_of(id, evaluable));
    if current == uptime.compared.load(Ordering::Relaxed) {
        let marks = [
            uptime.read().running_mark(now),
            UptimeMark::clock_reading(now),
        ];
        context.stores.history.mark(&marks).await?;
        uptime.log.write().advance(&marks, now);
    } else {
        let all = evaluability(context);
        let mut marks = uptime.read().marks(&all, now);
        marks.push(UptimeMark::clock_reading(now));
        context.stores.history.mark(&marks).await?;
        uptime.log.write().marked(&marks, &all, now);
        // Computed again, because a status may have changed between the two reads.
        let hashes = all.iter().map(|(id, evaluable)| hash_of(*id, *evaluable));
        let compared = hashes.fold(hour, |sum, hash| sum ^ hash);
        uptime.compared.store(compared, Ordering::Relaxed);
    }
    context.older_uptime_marks.set(None);
    Ok(())
}

fn hash_of(id: MonitorId, evaluable: Evaluable) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((id, evaluable == Evaluable::Yes))
}

/// Whether each monitor and heartbeat can currently be evaluated.
fn evaluability(context: &EngineContext) -> HashMap<MonitorId, Evaluable> {
    let mut all = HashMap::new();
    for_each_watched(context, |id, evaluable| {
        all.insert(id, evaluable);
    });
    all
}

/// The log forgets an ID that is not visited, and counts unmarked time as up. An object is therefore
/// unevaluated from its removal until its restoration has a status.
fn for_each_watched(context: &EngineContext, mut visit: impl FnMut(MonitorId, Evaluable)) {
    for project in context.projects.all() {
        let known = watched_or_removed(&project.directory.read());
        let (monitors, heartbeats) = (project.statuses.read(), project.heartbeat_statuses.read());
        for (id, since) in known {
            let monitor = monitors.get(&id).map(of_monitor);
            let status = monitor.or_else(|| heartbeats.get(&id).map(of_heartbeat));
            visit(id, status.unwrap_or(Evaluable::NotSince(since)));
        }
    }
}

/// Each ID with the time of its last save or its removal.
fn watched_or_removed(directory: &Directory) -> Vec<(MonitorId, Time)> {
    let monitors = directory.monitors().map(|it| (it.id, it.updated_at));
    let heartbeats = directory.heartbeats().map(|it| (it.id, it.updated_at));
    let removed = directory
        .removals()
        .iter()
        .filter(|it| it.kind.is_watched());
    let removed = removed.map(|it| (MonitorId::from_bytes(it.id), it.at));
    monitors.chain(heartbeats).chain(removed).collect()
}

/// Whether a monitor with this status can be evaluated. A muted one is not up, but neither is it
/// certainly down, because false outages are also resolved with `--force`.
pub(crate) fn of_monitor(summary: &decide::StatusSummary) -> Evaluable {
    let unknown_since = match summary.status {
        Status::Up | Status::Degraded | Status::Down => None,
        Status::Unknown | Status::Paused => Some(summary.since),
    };
    let since = unknown_since.into_iter().chain(summary.muted_since).min();
    since.map_or(Evaluable::Yes, Evaluable::NotSince)
}

/// Whether a heartbeat with this status can be evaluated.
pub(crate) fn of_heartbeat(summary: &heartbeat::StatusSummary) -> Evaluable {
    match summary.status {
        HeartbeatStatus::Up | HeartbeatStatus::Late | HeartbeatStatus::Down => summary
            .muted_since
            .map_or(Evaluable::Yes, Evaluable::NotSince),
        HeartbeatStatus::New | HeartbeatStatus::Paused => Evaluable::NotSince(summary.since),
    }
}
