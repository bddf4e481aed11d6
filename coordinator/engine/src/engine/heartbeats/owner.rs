//! The heartbeat owner's loop, which applies batches of messages and commits their effects.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use vigilmon_common::heartbeat::{
    Availability, Bodies, Deadlines, Disruptions, Durable, Effect, Heartbeat, HeartbeatState,
    Input, Intake, MARK_EVERY, StatusSummary,
};
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::incident::Rejection;
use vigilmon_common::notify::hold::{self, Checks};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::checkpoint::Checkpoint;
use super::message::HeartbeatMessage;
use super::unobserved::{CoordinatorDowntimes, UnobservedPings};
use super::{Heartbeats, InFlightPings, IntakeStatus};
use crate::engine::command::{IncidentMessage, OperatorAction};
use crate::engine::context::EngineContext;
use crate::engine::dependencies::{self, Dependents, Verified};
use crate::engine::jumps::JumpDetector;
use crate::engine::pending_commit::{PendingCommit, views};
use crate::engine::reroutes::{POSTPONE, Reroutes};

/// Maximum number of messages per batch and commit.
const BATCH_MAX: usize = 4096;
/// Maximum number of deadlines that fire in one commit.
const FIRE_MAX: usize = 1000;
/// How often the clocks are checked while heartbeats exist.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The delay before rechecking a deadline that an in-flight ping may meet.
const RECHECK_DELAY: Duration = Duration::from_millis(20);
/// How often the status cache is updated for pings that changed no status.
const CACHE_REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// A heartbeat's state and its pending writes.
pub(super) struct HeartbeatEntry {
    pub(super) state: HeartbeatState,
    /// The latest summary for the status cache.
    pub(super) summary: StatusSummary,
    /// Whether pings changed the durable state since its last commit.
    pub(super) dirty: bool,
    /// Whether the status cache lacks its latest pings.
    stale: bool,
    /// For an incident from an old backup, the time since which the job can show that it has recovered.
    awaited_since: Time,
}

impl HeartbeatEntry {
    /// The heartbeat's own deadline, or the one at which a restored incident repeats its alert.
    pub(super) fn next_wake(&self) -> Option<Time> {
        let restored = self.state.restored_deadline(self.awaited_since);
        self.state.next_wake().into_iter().chain(restored).min()
    }

    pub(super) fn project(&self) -> ProjectId {
        self.state.heartbeat().project
    }
}

pub(crate) struct Owner {
    pub(super) context: EngineContext,
    pub(super) in_flight: InFlightPings,
    pub(super) heartbeats: HashMap<MonitorId, HeartbeatEntry>,
    pub(super) deadlines: Deadlines,
    pub(super) bodies: Bodies,
    pub(super) intake: IntakeStatus,
    pub(super) availability: Availability,
    pub(super) jumps: JumpDetector,
    /// The stored liveness mark: the last time at which pings could be received.
    pub(super) marked_at: Time,
    pub(super) checkpoint: Checkpoint,
    /// The sequence number of the newest ping.
    pub(super) seq: u64,
    pub(super) unobserved: UnobservedPings,
    pub(super) reroutes: Reroutes,
    pub(super) dependents: Dependents,
    downtimes: watch::Sender<Option<CoordinatorDowntimes>>,
    effects: Vec<Effect>,
    summaries: Vec<(MonitorId, StatusSummary)>,
    /// Heartbeats whose latest pings are not in the status cache yet.
    stale: Vec<MonitorId>,
    cache_refreshed_at: Duration,
}

impl Owner {
    /// Starts without heartbeats. `downtimes` receives the heartbeats to list in the `own_downtime`
    /// system incident. `bodies_max` limits the total bytes of stored ping bodies.
    pub(crate) fn new(
        context: EngineContext,
        shared: &Heartbeats,
        downtimes: watch::Sender<Option<CoordinatorDowntimes>>,
        bodies_max: u64,
        jumps: JumpDetector,
    ) -> Self {
        let monotonic = context.clock.monotonic();
        Self {
            in_flight: shared.in_flight.clone(),
            heartbeats: HashMap::new(),
            deadlines: Deadlines::new(),
            bodies: Bodies::at_most(bodies_max),
            intake: shared.intake.clone(),
            availability: Availability::new(None),
            jumps,
            marked_at: Time::EPOCH,
            checkpoint: Checkpoint::new(monotonic),
            seq: 0,
            unobserved: UnobservedPings::new(monotonic),
            reroutes: Reroutes::default(),
            dependents: Dependents::new(&context),
            downtimes,
            effects: Vec::new(),
            summaries: Vec::new(),
            stale: Vec::new(),
            cache_refreshed_at: monotonic,
            context,
        }
    }

    /// Adds a heartbeat with its stored state.
    pub(crate) fn adopt(
        &mut self,
        heartbeat: &Heartbeat,
        stored: (Durable, Option<Disruptions>),
        now: Time,
    ) {
        let id = heartbeat.id;
        if let Some(miss) = &stored.0.unobserved {
            self.unobserved.update(id, Some(miss), None);
        }
        let state = HeartbeatState::new(
            heartbeat,
            stored,
            self.context.projects.start_epoch(),
            &self.context.constants,
            now,
        );
        if state.incident().is_some() {
            self.dependents.add(id);
        }
        let entry = HeartbeatEntry {
            summary: state.status_summary(),
            state,
            dirty: false,
            stale: false,
            awaited_since: now,
        };
        let project = self.context.projects.get(heartbeat.project);
        project.heartbeat_statuses.put([(id, entry.summary)]);
        self.deadlines.set(id, entry.next_wake());
        self.heartbeats.insert(id, entry);
    }

    /// Processes messages until `stop` is canceled, and then drains the mailbox.
    pub(crate) async fn run(
        mut self,
        mut mailbox: mpsc::Receiver<HeartbeatMessage>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let mut batch = Vec::with_capacity(BATCH_MAX);
        loop {
            let sleep = self.sleep();
            tokio::select! {
                biased;
                taken = mailbox.recv_many(&mut batch, BATCH_MAX) => if taken == 0 {
                    return self.final_checkpoint().await;
                },
                () = stop.cancelled(), if !mailbox.is_closed() => mailbox.close(),
                () = self.dependents.ready(self.context.clock.monotonic()) => {}
                () = wait(sleep) => {}
            }
            self.apply(&mut batch).await?;
        }
    }

    /// The time until the next scheduled work. `None` while there are no heartbeats.
    fn sleep(&self) -> Option<Duration> {
        if let Some(pause) = self.checkpoint.pause() {
            return Some(pause);
        }
        if self.heartbeats.is_empty() {
            return None;
        }
        let due = self.deadlines.first();
        // No deadline fires while pings cannot be received.
        let due = due.filter(|_| self.availability.intake() == Intake::Open);
        let now = self.context.clock.now();
        // A deadline is due only strictly after its time.
        let due = due.map_or(CLOCK_CHECK_INTERVAL, |at| {
            (at + Duration::from_millis(1)).since(now)
        });
        Some(due.min(CLOCK_CHECK_INTERVAL))
    }

    async fn apply(&mut self, batch: &mut Vec<HeartbeatMessage>) -> anyhow::Result<()> {
        let timer = self.context.metrics.start_batch();
        let mut out = PendingCommit::default();
        self.detect_gaps(&mut out).await?;
        let mut pings = Vec::new();
        let now = self.context.clock.now();
        for message in batch.drain(..) {
            match message {
                HeartbeatMessage::Ping(ping) => pings.push(*ping),
                other => self.handle_message(other, now, &mut out),
            }
        }
        let had_pings = !pings.is_empty();
        let waiting = self.process_pings(pings, &mut out).await?;
        // Check again, because the write may have been slow.
        self.detect_gaps(&mut out).await?;
        let all_fired = self.fire(&mut out);
        self.reroute(&mut out);
        self.update_dependencies(&mut out);
        let mark = self.mark_older_than(MARK_EVERY);
        out.changes.extend(mark);
        self.commit(&mut out).await?;
        // A client that reads the status after its ping must see the ping's effect.
        self.publish(out);
        for done in waiting {
            // The client may have disconnected.
            let _ = done.send(Ok(()));
        }
        if had_pings {
            self.context.metrics.committed(timer.elapsed());
        }
        self.list_overdue_at_limit();
        if all_fired {
            self.report_downtime();
        }
        self.refresh_cache();
        self.advance_checkpoint().await
    }

    /// Handles any message other than a ping.
    fn handle_message(&mut self, message: HeartbeatMessage, now: Time, out: &mut PendingCommit) {
        match message {
            HeartbeatMessage::Ping(_) => {}
            HeartbeatMessage::Saved(heartbeat) => {
                self.saved(&heartbeat, Durable::default(), now, out)
            }
            HeartbeatMessage::Restored(heartbeat, durable) => {
                self.saved(&heartbeat, *durable, now, out)
            }
            HeartbeatMessage::Removed { heartbeat, done } => {
                let durable = self.removed(heartbeat, now, out);
                out.replies.push(Box::new(move || drop(done.send(durable))));
            }
            HeartbeatMessage::Incident(message) => match message {
                IncidentMessage::OperatorAction(action) => self.action(action, now, out),
                IncidentMessage::StepDue(id, entry) => self.step_due(id, *entry, now, out),
                IncidentMessage::Receipt(id, entry) => self.receipt(id, &entry, out),
            },
            HeartbeatMessage::Checkpoint { done } => self.checkpoint.requests.push(done),
            HeartbeatMessage::Views { of, reply } => {
                let views = views(&self.heartbeats, of, |entry| entry.state.view(now));
                out.replies.push(Box::new(move || drop(reply.send(views))));
            }
        }
    }

    /// `initial` is the state of a heartbeat that the owner does not have yet.
    fn saved(
        &mut self,
        heartbeat: &Arc<Heartbeat>,
        initial: Durable,
        now: Time,
        out: &mut PendingCommit,
    ) {
        let id = heartbeat.id;
        if !self.heartbeats.contains_key(&id) {
            if self.heartbeats.is_empty() {
                // The clocks were not checked while there were no heartbeats.
                self.availability = Availability::new(None);
            }
            self.adopt(heartbeat, (initial, None), now);
            // Pages omit a heartbeat without a status, and may have been rendered since its creation.
            out.changed(heartbeat.project);
        }
        let _ = self.decide(id, Input::Saved(heartbeat), now, out);
        self.unobserved.renamed(id);
        if self.has_incident(id) {
            self.reroutes.add(id);
            out.incident_edited(heartbeat.project);
        }
    }

    /// Resolves the open incident, and returns the final state.
    fn removed(&mut self, id: MonitorId, now: Time, out: &mut PendingCommit) -> Durable {
        let _ = self.decide(id, Input::Removed, now, out);
        // This owner commits the resolution. The fleet owner deletes the heartbeat's record.
        self.summaries.retain(|(of, _)| *of != id);
        self.deadlines.set(id, None);
        self.unobserved.update(id, None, None);
        out.save.remove(&id);
        let Some(removed) = self.heartbeats.remove(&id) else {
            return Durable::default();
        };
        let project = self.context.projects.get(removed.project());
        project.heartbeat_statuses.remove(id);
        self.context.ancestors.remove(id);
        let durable = removed.state.durable();
        for body in &durable.bodies {
            self.bodies.forget(body.seq);
        }
        out.changes
            .push(Change::PutHeartbeatDurable(id, Box::new(durable.clone())));
        durable
    }

    fn action(&mut self, action: OperatorAction, now: Time, out: &mut PendingCommit) {
        let id = action.monitor;
        self.refresh_incident(id, now, out);
        let open = self.heartbeats.get(&id).and_then(|entry| {
            let name = entry.state.heartbeat().spec.name.clone();
            Some((entry.state.incident()?.clone(), name))
        });
        out.action(action, open, now, |by, kind, out| {
            self.decide(id, Input::Action(by, kind), now, out)
        });
    }

    fn step_due(
        &mut self,
        id: MonitorId,
        outbox_entry: OutboxEntry,
        now: Time,
        out: &mut PendingCommit,
    ) {
        if !self.is_current(id, None) {
            let next_at = now + POSTPONE;
            out.add_entry(OutboxEntry {
                next_at,
                ..outbox_entry
            });
            return;
        }
        self.refresh_incident(id, now, out);
        let entry = self.heartbeats.get_mut(&id);
        let open = entry.as_ref().and_then(|entry| entry.state.incident());
        let notify = entry
            .as_ref()
            .map_or(&[][..], |entry| &entry.state.heartbeat().spec.notify);
        if let Some(open) =
            open.filter(|it| outbox_entry.subject == OutboxEntrySubject::Incident(it.id))
        {
            let routing = out.routing(&self.context, open.project());
            // A heartbeat has no checks, so only its incident's flapping can hold the entry.
            if let Some(held) =
                hold::await_checks(&outbox_entry, open, Checks::Failing, &routing, now)
            {
                return out.add_entry(held);
            }
        }
        let committed = out.step(&self.context, outbox_entry, open, notify, now);
        if let (Some(entry), Some(committed)) = (entry, committed) {
            entry.state.merge_committed(committed);
        }
    }

    /// Applies one input to a heartbeat's state, and collects the effects in `out`.
    pub(super) fn decide(
        &mut self,
        id: MonitorId,
        input: Input<'_>,
        now: Time,
        out: &mut PendingCommit,
    ) -> Result<(), Rejection> {
        let Some(entry) = self.heartbeats.get_mut(&id) else {
            return Ok(());
        };
        if !matches!(input, Input::Ping(ping) if ping.signal.is_success()) {
            let routing = self.context.projects.get(entry.project()).routing();
            let spec = &entry.state.heartbeat().spec;
            let is_planned =
                routing.is_in_maintenance(&spec.name, &spec.labels, spec.severity, now);
            entry.state.set_in_maintenance(is_planned);
        }
        let (before, was_failing) = (
            entry.state.incident().map(|it| it.id),
            entry.state.is_failing(),
        );
        let is_failure = matches!(input, Input::Ping(ping) if ping.signal.is_failure());
        // The clock may have been set back.
        entry.awaited_since = entry.awaited_since.min(now);
        let is_missed = matches!(input, Input::Tick)
            && (entry.state.restored_deadline(entry.awaited_since)).is_some_and(|at| now > at);
        if is_missed {
            // If all recipients are held, the next missed run tries again.
            entry.awaited_since = now;
        }
        let result = entry.state.on(input, now, &mut self.effects);
        // A flapping job fails and recovers without a transition.
        if before.is_some() && entry.state.is_failing() != was_failing {
            self.dependents.add(id);
            self.reroutes.add(id);
            out.changed(entry.project());
        }
        if !was_failing
            && entry
                .state
                .incident()
                .is_none_or(|it| it.up_since().is_none())
        {
            // The entries that waited while the job was up.
            out.dependencies.changed.extend(before);
        }
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Transition(mut incident) => {
                    self.jumps.split_onset(&mut incident);
                    let notify = &entry.state.heartbeat().spec.notify;
                    let committed = out.transition(&self.context, (id, notify), *incident, now);
                    entry.state.merge_committed(committed);
                }
                Effect::Status { .. } => out.changed(entry.project()),
                Effect::Unobserved => {
                    self.unobserved
                        .update(id, entry.state.unobserved(), Some(now));
                }
                Effect::Save => {
                    out.save.insert(id);
                }
            }
        }
        // Only a new failure or miss shows that the job has not recovered since a backup.
        if is_missed || (is_failure && was_failing) {
            let (open, notify) = (entry.state.incident(), &entry.state.heartbeat().spec.notify);
            if let Some(committed) = out.repeat_restored(&self.context, open, notify, now) {
                entry.state.merge_committed(committed);
            }
        }
        let summary = entry.state.status_summary();
        if summary.status != entry.summary.status {
            entry.summary = summary;
            self.summaries.push((id, summary));
        } else if summary != entry.summary {
            entry.summary = summary;
            if !std::mem::replace(&mut entry.stale, true) {
                self.stale.push(id);
            }
        }
        self.deadlines.set(id, entry.next_wake());
        result
    }

    /// Fires the due [`Deadlines`]. Returns whether none is left that could fire.
    fn fire(&mut self, out: &mut PendingCommit) -> bool {
        match self.availability.intake() {
            Intake::Open => {}
            Intake::Full => return true,
            // After a start, the missing pings are not known until the servers are open.
            Intake::Closed => return false,
        }
        let now = self.availability.last_open();
        self.deadlines.set_forwarded(self.intake.is_forwarded());
        for _ in 0..FIRE_MAX {
            let Some(due) = self.deadlines.due(now) else {
                return true;
            };
            let id = due.heartbeat;
            if self.in_flight.any_read_by(id, due.read_by) {
                self.deadlines.look_again(id, now + RECHECK_DELAY);
            } else {
                let _ = self.decide(id, Input::Tick, due.found, out);
            }
        }
        false
    }

    /// Commits the batch's durable changes.
    pub(super) async fn commit(&mut self, out: &mut PendingCommit) -> anyhow::Result<()> {
        out.changes.extend(out.save.iter().filter_map(|id| {
            let disruptions = self.heartbeats.get(id)?.state.disruptions()?;
            Some(Change::PutDisruptions(*id, Box::new(disruptions.clone())))
        }));
        let durable = |id| {
            let entry = self.heartbeats.get_mut(&id)?;
            entry.dirty = false;
            let durable = Change::PutHeartbeatDurable(id, Box::new(entry.state.durable()));
            Some((entry.state.incident().cloned(), durable))
        };
        out.commit(&self.context, durable).await
    }

    /// Publishes the effects of a committed batch.
    pub(super) fn publish(&mut self, out: PendingCommit) {
        let changed = out.changed_monitors();
        let summaries = self.summaries.drain(..);
        out.publish(&self.context, || {
            for (id, summary) in summaries {
                if let Some(entry) = self.heartbeats.get(&id) {
                    let project = self.context.projects.get(entry.project());
                    project.heartbeat_statuses.put([(id, summary)]);
                }
            }
        });
        // Incidents also open in the commits of a start, which do not evaluate dependencies.
        for &(_, id) in changed.keys() {
            self.dependents.watch(id);
        }
        let verified = |id| self.heartbeats.contains_key(&id).then(Verified::default);
        dependencies::publish(&self.context, changed, verified);
    }

    /// Sends changes to the fleet owner, which maintains the `own_downtime` system incident.
    pub(super) fn report_downtime(&mut self) {
        let heartbeats = &self.heartbeats;
        let name = |id| {
            let heartbeat = heartbeats.get(&id)?.state.heartbeat();
            Some((heartbeat.project, heartbeat.spec.name.to_string()))
        };
        if let Some(downtimes) = self.unobserved.take(name) {
            self.downtimes.send_replace(Some(downtimes));
        }
    }

    /// Updates the status cache for pings that changed no status. This is rate-limited, so that
    /// pings do not block readers.
    fn refresh_cache(&mut self) {
        let now = self.context.clock.monotonic();
        if self.stale.is_empty()
            || now.saturating_sub(self.cache_refreshed_at) < CACHE_REFRESH_INTERVAL
        {
            return;
        }
        self.cache_refreshed_at = now;
        let mut by_project: HashMap<ProjectId, Vec<_>> = HashMap::new();
        for id in self.stale.drain(..) {
            if let Some(entry) = self.heartbeats.get_mut(&id) {
                entry.stale = false;
                let summaries = by_project.entry(entry.project()).or_default();
                summaries.push((id, entry.summary));
            }
        }
        for (id, summaries) in by_project {
            let project = self.context.projects.get(id);
            project.heartbeat_statuses.put(summaries);
            project.notify_pages();
        }
    }
}

/// Sleeps forever if `sleep` is `None`.
async fn wait(sleep: Option<Duration>) {
    match sleep {
        Some(sleep) => tokio::time::sleep(sleep).await,
        None => std::future::pending().await,
    }
}
