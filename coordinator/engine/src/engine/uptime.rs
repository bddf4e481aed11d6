//! Writes the uptime marks, which record each minute in which the engine runs, and the monitors and
//! heartbeats that cannot be evaluated.
//!
//! This task has its own timer, because compaction blocks the janitor's. The first mark after a
//! start waits for the agents to reconnect, since no status is known until then.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use vigilmon_common::decide::{self, Status};
use vigilmon_common::fleet::presence::WARM_UP;
use vigilmon_common::heartbeat::{self, HeartbeatStatus};
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::incident::Incident;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::retention::CLOCK_JUMP;
use vigilmon_common::uptime::{IN_MEMORY, Judged, UptimeLog, outages, until_next_mark};
use vigilmon_store::{State, StoreError, Stores};

use super::context::EngineContext;

/// How often to check whether the agents have reconnected.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long shutdown waits for the store to write the last marks.
const FINAL_MARK_TIMEOUT: Duration = Duration::from_secs(1);

/// The in-memory uptime log of the last 90 days. Owners add incidents, [`mark`] adds the rest, and
/// the API layer reads it.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedUptime(Arc<RwLock<UptimeLog>>);

impl SharedUptime {
    /// Loads the log from the stores in one scan.
    pub(crate) async fn load(
        stores: &Stores,
        state: &State,
        now: Time,
    ) -> Result<Self, StoreError> {
        // A recently archived incident may not have reached the history yet.
        stores.settle().await?;
        let mut log = UptimeLog::default();
        for mark in stores.history.marks(now - IN_MEMORY).await? {
            log.take(&mark);
        }
        let outages = state.incidents.values().flat_map(outages);
        outages.for_each(|outage| log.take(&outage));
        Ok(Self(Arc::new(RwLock::new(log))))
    }

    pub(crate) fn read(&self) -> RwLockReadGuard<'_, UptimeLog> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a committed incident.
    pub(crate) fn incident(&self, incident: &Incident) {
        self.write().incident(incident);
    }

    fn write(&self) -> RwLockWriteGuard<'_, UptimeLog> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs until `stop`. A storage error ends the process.
pub(crate) async fn run(context: EngineContext, stop: CancellationToken) -> anyhow::Result<()> {
    let mut previous = context.clock.now();
    let marking = async {
        wait_for_agents(&context).await;
        loop {
            let marked = mark(&context).await?;
            if previous.since(marked) > CLOCK_JUMP {
                reload(&context, marked).await?;
            }
            previous = marked;
            tokio::time::sleep(until_next_mark(marked, context.clock.now())).await;
        }
    };
    tokio::select! {
        ended = marking => return ended,
        () = stop.cancelled() => {}
    }
    // After a store failure or a lost lease, this fails and the outcome is that of a crash.
    let _ = tokio::time::timeout(FINAL_MARK_TIMEOUT, close_unevaluated(&context)).await;
    Ok(())
}

/// Stores the end of every unevaluated period that is over. The next start would extend such a
/// period to the restart, and discard the uptime and downtime since the last mark.
pub(super) async fn close_unevaluated(context: &EngineContext) -> Result<(), StoreError> {
    let all = evaluability(context);
    let marks = context.uptime.read().closing_marks(&all);
    if marks.is_empty() {
        return Ok(());
    }
    context.stores.history.mark(&marks).await
}

/// Restores the past that the in-memory log discarded as too old while the clock was ahead.
/// Ongoing spans are never discarded, so they are left to their owners.
async fn reload(context: &EngineContext, now: Time) -> Result<(), StoreError> {
    let projects = context.projects.all();
    let incidents: Vec<_> = projects.iter().flat_map(|it| it.incidents.all()).collect();
    context.stores.settle().await?;
    let mut marks = context.stores.history.marks(now - IN_MEMORY).await?;
    marks.extend(incidents.iter().flat_map(|incident| outages(incident)));
    let mut log = context.uptime.write();
    for mark in marks.iter().filter(|mark| mark.to.is_some()) {
        log.take(mark);
    }
    Ok(())
}

/// Waits up to `WARM_UP` for the agents that were connected when the coordinator stopped.
async fn wait_for_agents(context: &EngineContext) {
    let began = context.clock.monotonic();
    let awaited: HashSet<AgentId> = {
        let directory = context.projects.default_project().directory.read();
        let agents = directory.agents().values().map(|agent| &agent.record);
        let had_session = agents.filter(|one| one.lost_at.is_none() && one.revoked_at.is_none());
        had_session.map(|one| one.id).collect()
    };
    let is_back = || {
        let directory = context.projects.default_project().directory.read();
        let agents = directory.agents();
        let mut awaited = awaited.iter().filter_map(|id| agents.get(id));
        awaited.all(|agent| agent.session.is_some() || agent.record.revoked_at.is_some())
    };
    while !is_back() && context.clock.monotonic().saturating_sub(began) < WARM_UP {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Marks the current minute, first in the store and then in memory. Returns the marked time.
pub(crate) async fn mark(context: &EngineContext) -> Result<Time, StoreError> {
    let now = context.clock.now();
    let all = evaluability(context);
    let marks = context.uptime.read().marks(&all, now);
    context.stores.history.mark(&marks).await?;
    context.uptime.write().marked(&marks, &all, now);
    context.older_marks.set(None);
    Ok(now)
}

/// Whether each monitor and heartbeat can currently be evaluated.
fn evaluability(context: &EngineContext) -> HashMap<MonitorId, Judged> {
    let mut all = HashMap::new();
    for project in context.projects.all() {
        let monitors = project.statuses.read();
        all.extend(monitors.iter().map(|(id, one)| (*id, of_monitor(one))));
        let heartbeats = project.heartbeat_statuses.read();
        all.extend(heartbeats.iter().map(|(id, one)| (*id, of_heartbeat(one))));
    }
    all
}

/// Whether a monitor with this status can be evaluated.
pub(crate) const fn of_monitor(summary: &decide::StatusSummary) -> Judged {
    match summary.status {
        Status::Up | Status::Degraded | Status::Down => Judged::Yes,
        Status::Unknown | Status::Paused => Judged::NotSince(summary.since),
    }
}

/// Whether a heartbeat with this status can be evaluated.
pub(crate) const fn of_heartbeat(summary: &heartbeat::StatusSummary) -> Judged {
    match summary.status {
        HeartbeatStatus::Up | HeartbeatStatus::Late | HeartbeatStatus::Down => Judged::Yes,
        HeartbeatStatus::New | HeartbeatStatus::Paused => Judged::NotSince(summary.since),
    }
}
