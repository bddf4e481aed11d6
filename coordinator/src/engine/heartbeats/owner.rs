//! The owner's loop: groups of messages through the core, and what follows from them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use vigilmon_common::heartbeat::{
    Availability, Bodies, Deadlines, Durable, Effect, Heartbeat, HeartbeatState, Input, Intake,
    MARK_EVERY, StatusSummary,
};
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::incident::Refusal;
use vigilmon_common::notify::row::Row;
use vigilmon_common::time::Time;

use super::checkpoint::Checkpoint;
use super::message::HeartbeatMessage;
use super::unobserved::{OwnDowntimes, UnobservedPings};
use super::{Heartbeats, InFlightPings, IntakeStatus};
use crate::engine::command::OperatorAction;
use crate::engine::context::EngineContext;
use crate::engine::dependencies::{self, Dependents, Verified};
use crate::engine::pending_commit::{PendingCommit, views};
use crate::engine::reroutes::{POSTPONE, Reroutes};
use crate::store::Change;

/// Messages that are applied and committed together.
const GROUP_MAX: usize = 4096;
/// Deadlines that fire in one commit.
const FIRE_MAX: usize = 1000;
/// How often the clocks are looked at while there are heartbeats.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A deadline that an in-flight ping may meet is looked at again after this.
const AGAIN_AFTER: Duration = Duration::from_millis(20);
/// How often the cache is told of pings that changed no status.
const SHOW_EVERY: Duration = Duration::from_secs(1);

/// A heartbeat and what is to be done about it.
pub(super) struct Kept {
    pub(super) state: HeartbeatState,
    /// As it was last put into the cache.
    pub(super) summary: StatusSummary,
    /// Whether pings changed what lasts since it was last committed.
    pub(super) dirty: bool,
    /// Whether the cache is to be told of its pings.
    stale: bool,
}

impl Kept {
    pub(super) fn project(&self) -> ProjectId {
        self.state.heartbeat().project
    }
}

/// See the module.
pub(crate) struct Owner {
    pub(super) context: EngineContext,
    pub(super) in_flight: InFlightPings,
    pub(super) kept: HashMap<MonitorId, Kept>,
    pub(super) deadlines: Deadlines,
    pub(super) bodies: Bodies,
    pub(super) intake: IntakeStatus,
    pub(super) availability: Availability,
    /// What is stored of when pings could last come in.
    pub(super) marked_at: Time,
    pub(super) checkpoint: Checkpoint,
    /// The number of the newest ping.
    pub(super) seq: u64,
    pub(super) unobserved: UnobservedPings,
    pub(super) reroutes: Reroutes,
    pub(super) dependents: Dependents,
    told: watch::Sender<Option<OwnDowntimes>>,
    effects: Vec<Effect>,
    summaries: Vec<(MonitorId, StatusSummary)>,
    /// Whose pings the cache is to be told of.
    stale: Vec<MonitorId>,
    shown_at: Duration,
}

impl Owner {
    /// Starts without heartbeats; `told` gets what the system incident `own_downtime` lists, and
    /// all bodies that are kept take no more than `bodies_max` bytes.
    pub(crate) fn new(
        context: EngineContext,
        shared: &Heartbeats,
        told: watch::Sender<Option<OwnDowntimes>>,
        bodies_max: u64,
    ) -> Self {
        let shown_at = context.clock.monotonic();
        Self {
            in_flight: shared.in_flight.clone(),
            kept: HashMap::new(),
            deadlines: Deadlines::new(),
            bodies: Bodies::at_most(bodies_max),
            intake: shared.intake.clone(),
            availability: Availability::new(None),
            marked_at: Time::EPOCH,
            checkpoint: Checkpoint::new(shown_at),
            seq: 0,
            unobserved: UnobservedPings::new(shown_at),
            reroutes: Reroutes::default(),
            dependents: Dependents::new(&context),
            told,
            effects: Vec::new(),
            summaries: Vec::new(),
            stale: Vec::new(),
            shown_at,
            context,
        }
    }

    /// Takes a heartbeat as it was stored.
    pub(crate) fn adopt(&mut self, heartbeat: &Heartbeat, durable: Durable, now: Time) {
        let id = heartbeat.id;
        if let Some(miss) = &durable.unobserved {
            self.unobserved.note(id, Some(miss), None);
        }
        let state = HeartbeatState::new(heartbeat, durable, self.context.epoch, now);
        if state.incident().is_some() {
            self.dependents.add(id);
        }
        let kept = Kept {
            summary: state.status_summary(),
            state,
            dirty: false,
            stale: false,
        };
        let project = self.context.projects.get(heartbeat.project);
        project.heartbeat_statuses.put([(id, kept.summary)]);
        self.deadlines.set(id, kept.state.next_wake());
        self.kept.insert(id, kept);
    }

    /// Serves the mailbox until `stop`, then what still waits in it.
    pub(crate) async fn run(
        mut self,
        mut mailbox: mpsc::Receiver<HeartbeatMessage>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let mut group = Vec::with_capacity(GROUP_MAX);
        loop {
            let sleep = self.sleep();
            tokio::select! {
                biased;
                taken = mailbox.recv_many(&mut group, GROUP_MAX) => if taken == 0 {
                    return self.end().await;
                },
                () = stop.cancelled(), if !mailbox.is_closed() => mailbox.close(),
                () = self.dependents.ready(self.context.clock.monotonic()) => {}
                () = wait(sleep) => {}
            }
            self.apply(&mut group).await?;
        }
    }

    /// How long nothing has to be done; `None` while there is no heartbeat.
    fn sleep(&self) -> Option<Duration> {
        if let Some(pause) = self.checkpoint.pause() {
            return Some(pause);
        }
        if self.kept.is_empty() {
            return None;
        }
        let due = self.deadlines.first();
        // None fires while pings cannot come in.
        let due = due.filter(|_| self.availability.intake() == Intake::Open);
        let now = self.context.clock.now();
        // A deadline fires later than it is.
        let due = due.map_or(LOOK_EVERY, |at| (at + Duration::from_millis(1)).since(now));
        Some(due.min(LOOK_EVERY))
    }

    async fn apply(&mut self, group: &mut Vec<HeartbeatMessage>) -> anyhow::Result<()> {
        let watch = self.context.metrics.start_batch();
        let mut out = PendingCommit::default();
        self.look(&mut out).await?;
        let mut pings = Vec::new();
        let now = self.context.clock.now();
        for message in group.drain(..) {
            match message {
                HeartbeatMessage::Ping(ping) => pings.push(*ping),
                other => self.take(other, now, &mut out),
            }
        }
        let had_pings = !pings.is_empty();
        let waiting = self.pings(pings, &mut out).await?;
        // Storing may have taken long.
        self.look(&mut out).await?;
        let all_fired = self.fire(&mut out);
        self.reroute(&mut out);
        self.update_dependencies(&mut out);
        let mark = self.mark_older_than(MARK_EVERY);
        out.changes.extend(mark);
        self.commit(&mut out).await?;
        for done in waiting {
            // Whoever pinged may have gone.
            let _ = done.send(Ok(()));
        }
        self.hand_over(out);
        if had_pings {
            self.context.metrics.committed(watch.elapsed());
        }
        self.note_full();
        if all_fired {
            self.tell();
        }
        self.show();
        self.check().await
    }

    /// Everything that is no ping, put to the core one by one.
    fn take(&mut self, message: HeartbeatMessage, now: Time, out: &mut PendingCommit) {
        match message {
            HeartbeatMessage::Ping(_) => {}
            HeartbeatMessage::Saved(heartbeat) => self.saved(&heartbeat, now, out),
            HeartbeatMessage::Removed { heartbeat, done } => {
                let bodies = self.removed(heartbeat, now, out);
                out.replies.push(Box::new(move || drop(done.send(bodies))));
            }
            HeartbeatMessage::OperatorAction(action) => self.action(action, now, out),
            HeartbeatMessage::StepDue { heartbeat, row } => {
                self.step_due(heartbeat, *row, now, out);
            }
            HeartbeatMessage::Undelivered { heartbeat, row } => {
                self.undelivered(heartbeat, &row, out);
            }
            HeartbeatMessage::Checkpoint { done } => self.checkpoint.wanted.push(done),
            HeartbeatMessage::Views { of, reply } => {
                let views = views(&self.kept, of, |kept| kept.state.view(now));
                out.replies.push(Box::new(move || drop(reply.send(views))));
            }
        }
    }

    fn saved(&mut self, heartbeat: &Arc<Heartbeat>, now: Time, out: &mut PendingCommit) {
        let id = heartbeat.id;
        if !self.kept.contains_key(&id) {
            if self.kept.is_empty() {
                // Nobody has looked while there was none.
                self.availability = Availability::new(None);
            }
            self.adopt(heartbeat, Durable::default(), now);
        }
        let _ = self.decide(id, Input::Saved(heartbeat), now, out);
        self.unobserved.renamed(id);
        if self.has_incident(id) {
            self.reroutes.add(id);
            out.incident_edited(heartbeat.project);
        }
    }

    /// Closes what is open; the numbers of pings whose bodies are kept.
    fn removed(&mut self, id: MonitorId, now: Time, out: &mut PendingCommit) -> Vec<u64> {
        let _ = self.decide(id, Input::Removed, now, out);
        // What closed it is committed from here; the heartbeat's own record by the fleet.
        self.summaries.retain(|(of, _)| *of != id);
        self.deadlines.set(id, None);
        self.unobserved.note(id, None, None);
        out.save.remove(&id);
        let Some(gone) = self.kept.remove(&id) else {
            return Vec::new();
        };
        let project = self.context.projects.get(gone.project());
        project.heartbeat_statuses.remove(id);
        self.context.ancestors.remove(id);
        let durable = gone.state.durable();
        let bodies: Vec<u64> = durable.bodies.iter().map(|body| body.seq).collect();
        for seq in &bodies {
            self.bodies.forget(*seq);
        }
        out.changes
            .push(Change::PutHeartbeatDurable(id, Box::new(durable)));
        bodies
    }

    fn action(&mut self, action: OperatorAction, now: Time, out: &mut PendingCommit) {
        let id = action.monitor;
        self.refresh_incident(id, now, out);
        let open = self.kept.get(&id).and_then(|kept| {
            let name = kept.state.heartbeat().spec.name.clone();
            Some((kept.state.incident()?.clone(), name))
        });
        out.action(action, open, now, |by, what, out| {
            self.decide(id, Input::Action(by, what), now, out)
        });
    }

    fn step_due(&mut self, id: MonitorId, row: Row, now: Time, out: &mut PendingCommit) {
        if !self.is_current(id, None) {
            let next_at = now + POSTPONE;
            out.row(Row { next_at, ..row });
            return;
        }
        self.refresh_incident(id, now, out);
        let kept = self.kept.get_mut(&id);
        let open = kept.as_ref().and_then(|kept| kept.state.incident());
        let notify = kept
            .as_ref()
            .map_or(&[][..], |kept| &kept.state.heartbeat().spec.notify);
        let committed = out.step(&self.context, row, open, notify, now);
        if let (Some(kept), Some(committed)) = (kept, committed) {
            kept.state.complete(committed);
        }
    }

    /// One input through the core; what follows is gathered.
    pub(super) fn decide(
        &mut self,
        id: MonitorId,
        input: Input<'_>,
        now: Time,
        out: &mut PendingCommit,
    ) -> Result<(), Refusal> {
        let Some(kept) = self.kept.get_mut(&id) else {
            return Ok(());
        };
        let answer = kept.state.on(input, now, &mut self.effects);
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Transition(incident) => {
                    let notify = &kept.state.heartbeat().spec.notify;
                    let committed = out.transition(&self.context, (id, notify), *incident, now);
                    kept.state.complete(committed);
                }
                Effect::Status { .. } => out.changed(kept.project()),
                Effect::Unobserved => {
                    self.unobserved.note(id, kept.state.unobserved(), Some(now));
                }
                Effect::Save => {
                    out.save.insert(id);
                }
            }
        }
        let summary = kept.state.status_summary();
        if summary.status != kept.summary.status {
            kept.summary = summary;
            self.summaries.push((id, summary));
        } else if summary != kept.summary {
            kept.summary = summary;
            if !std::mem::replace(&mut kept.stale, true) {
                self.stale.push(id);
            }
        }
        self.deadlines.set(id, kept.state.next_wake());
        answer
    }

    /// Lets deadlines fire as [`Deadlines`] says; whether none is left that could.
    fn fire(&mut self, out: &mut PendingCommit) -> bool {
        match self.availability.intake() {
            Intake::Open => {}
            Intake::Full => return true,
            // After a start it is known only later whose ping is missing.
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
                self.deadlines.look_again(id, now + AGAIN_AFTER);
            } else {
                let _ = self.decide(id, Input::Tick, due.found, out);
            }
        }
        false
    }

    /// What must last is committed in one batch.
    pub(super) async fn commit(&mut self, out: &mut PendingCommit) -> anyhow::Result<()> {
        let durable = |id| {
            let kept = self.kept.get_mut(&id)?;
            kept.dirty = false;
            let durable = Change::PutHeartbeatDurable(id, Box::new(kept.state.durable()));
            Some((kept.state.incident().cloned(), durable))
        };
        out.commit(&self.context, durable).await
    }

    /// What is on the disk may be told.
    pub(super) fn hand_over(&mut self, out: PendingCommit) {
        let changed = out.changed_monitors();
        let summaries = self.summaries.drain(..);
        out.hand_over(&self.context, || {
            for (id, summary) in summaries {
                if let Some(kept) = self.kept.get(&id) {
                    let project = self.context.projects.get(kept.project());
                    project.heartbeat_statuses.put([(id, summary)]);
                }
            }
        });
        // Incidents also open in the commits of a start, which do not evaluate dependencies.
        for &(_, id) in changed.keys() {
            self.dependents.watch(id);
        }
        let verified = |id| self.kept.contains_key(&id).then(Verified::default);
        dependencies::publish(&self.context, changed, verified);
    }

    /// The fleet owner keeps the system incident of our own downtime.
    pub(super) fn tell(&mut self) {
        let kept = &self.kept;
        let name = |id| {
            let heartbeat = kept.get(&id)?.state.heartbeat();
            Some((heartbeat.project, heartbeat.spec.name.to_string()))
        };
        if let Some(now) = self.unobserved.take(name) {
            self.told.send_replace(Some(now));
        }
    }

    /// The cache is told of pings that changed no status, seldom: readers must not wait for pings.
    fn show(&mut self) {
        let now = self.context.clock.monotonic();
        if self.stale.is_empty() || now.saturating_sub(self.shown_at) < SHOW_EVERY {
            return;
        }
        self.shown_at = now;
        let mut by_project: HashMap<ProjectId, Vec<_>> = HashMap::new();
        for id in self.stale.drain(..) {
            if let Some(kept) = self.kept.get_mut(&id) {
                kept.stale = false;
                let summaries = by_project.entry(kept.project()).or_default();
                summaries.push((id, kept.summary));
            }
        }
        for (id, summaries) in by_project {
            let project = self.context.projects.get(id);
            project.heartbeat_statuses.put(summaries);
            project.notify_pages();
        }
    }
}

/// Sleeps; for ever where nothing has to be done.
async fn wait(sleep: Option<Duration>) {
    match sleep {
        Some(sleep) => tokio::time::sleep(sleep).await,
        None => std::future::pending().await,
    }
}
