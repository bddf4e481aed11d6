//! The incoming owner's loop.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::identity::incident_id;
use vigilmon_common::incident::context::monitor_of;
use vigilmon_common::incident::{ActionKind, Incident, Subject};
use vigilmon_common::incoming::{
    Alert, AlertState, Effect, Loss, Losses, Now, UnroutedAlert, Usage,
};
use vigilmon_common::notify::hold::{self, Checks};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::time::Time;

use super::{IncomingError, IncomingMessage};
use crate::engine::command::{CommandError, IncidentMessage, OperatorAction};
use crate::engine::context::EngineContext;
use crate::engine::pending_commit::PendingCommit;
use crate::engine::reroutes::Reroutes;

const TICK: Duration = Duration::from_secs(1);
/// A batch ends after this many messages or changed incidents, because other commits wait for it.
const BATCH_MAX: usize = 200;

/// The alerts of one project.
#[derive(Default)]
struct ProjectAlerts {
    states: BTreeMap<MonitorId, AlertState>,
    reroutes: Reroutes,
    unrouted: BTreeMap<MonitorId, UnroutedAlert>,
}

pub(crate) struct Owner {
    context: EngineContext,
    projects: BTreeMap<ProjectId, ProjectAlerts>,
    /// The projects whose removal has begun.
    removed: BTreeSet<ProjectId>,
    /// The fleet owner maintains their system incidents.
    losses: watch::Sender<Losses>,
    /// The number of incidents since startup, from which their IDs derive.
    opened: u64,
    /// The wall and monotonic time at startup.
    started: (Time, Duration),
    ticked_at: Time,
    /// The alerts of this batch whose text has changed.
    changed_texts: Vec<(ProjectId, MonitorId)>,
}

impl Owner {
    /// Adopts the cached incidents.
    pub(crate) fn new(context: EngineContext) -> (Self, watch::Receiver<Losses>) {
        let started = (context.clock.now(), context.clock.monotonic());
        let now = Now {
            wall: started.0,
            steady: started.0,
        };
        let (mut projects, mut losses) = (BTreeMap::<_, ProjectAlerts>::new(), Losses::default());
        for project in context.projects.all() {
            for incident in project.incidents.all().iter().rev() {
                losses.adopt(incident, now);
                let id =
                    monitor_of(incident).filter(|_| AlertState::is_relevant(incident, now.wall));
                if let Some(id) = id {
                    let state = projects.entry(project.id).or_default().states.entry(id);
                    let state = state.or_insert_with(|| AlertState::new(incident.severity, now));
                    state.adopt(incident, &context.constants, now);
                }
            }
        }
        let (losses, receiver) = watch::channel(losses);
        let owner = Self {
            context,
            projects,
            removed: BTreeSet::new(),
            losses,
            opened: 0,
            started,
            ticked_at: now.steady,
            changed_texts: Vec::new(),
        };
        (owner, receiver)
    }

    /// Processes messages until `stop` is canceled, and then drains the mailbox.
    pub(crate) async fn run(
        mut self,
        mut mailbox: mpsc::Receiver<IncomingMessage>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        loop {
            let is_idle = self.projects.is_empty() && self.losses.borrow().is_empty();
            let first = tokio::select! {
                biased;
                message = mailbox.recv() => match message {
                    Some(message) => Some(message),
                    None => return Ok(()),
                },
                () = stop.cancelled(), if !mailbox.is_closed() => {
                    mailbox.close();
                    continue;
                }
                () = tokio::time::sleep(TICK), if !is_idle => None,
            };
            let (mut out, now) = (PendingCommit::default(), self.now());
            if first.is_none() || now.steady >= self.ticked_at + TICK {
                self.tick(now, &mut out);
            }
            let queued = std::iter::from_fn(|| mailbox.try_recv().ok());
            for message in first.into_iter().chain(queued).take(BATCH_MAX) {
                self.handle(message, now, &mut out);
                if out.incidents.len() >= BATCH_MAX {
                    break;
                }
            }
            self.reroute(now, &mut out);
            out.commit(&self.context, |_| None).await?;
            let changed_texts = std::mem::take(&mut self.changed_texts);
            out.publish(&self.context, || self.publish_texts(changed_texts));
        }
    }

    fn now(&self) -> Now {
        let (clock, (wall, monotonic)) = (&self.context.clock, self.started);
        let steady = wall + clock.monotonic().saturating_sub(monotonic);
        Now {
            wall: clock.now(),
            steady,
        }
    }

    fn tick(&mut self, now: Now, out: &mut PendingCommit) {
        self.ticked_at = now.steady;
        self.projects.retain(|_, project| {
            project.states.retain(|&id, state| {
                if let Some(Effect::Transition(incident)) = state.tick(&self.context.constants, now)
                {
                    state.merge_committed(out.transition(
                        &self.context,
                        (id, &[]),
                        *incident,
                        now.wall,
                    ));
                }
                !state.is_obsolete(now)
            });
            let states = &project.states;
            project
                .unrouted
                .retain(|id, _| states.get(id).is_some_and(|it| it.firing().is_some()));
            !states.is_empty()
        });
        self.removed
            .retain(|id| self.context.projects.find(*id).is_some());
        self.losses.send_if_modified(|losses| {
            let mut has_changed = false;
            for (id, project) in &self.projects {
                for (alert_id, alert) in &project.unrouted {
                    if let Some(firing) = project.states.get(alert_id).and_then(AlertState::firing)
                    {
                        let routing = out.routing(&self.context, *id);
                        has_changed |=
                            losses.record_unrouted((alert, firing), &routing, now.wall, now);
                    }
                }
            }
            losses.expire(now) || has_changed
        });
    }

    fn handle(&mut self, message: IncomingMessage, now: Now, out: &mut PendingCommit) {
        match message {
            IncomingMessage::Alerts {
                project,
                alerts,
                done,
            } => {
                let result = self.receive(project, &alerts, now, out);
                // The sender may have disconnected.
                out.replies.push(Box::new(move || _ = done.send(result)));
            }
            IncomingMessage::Lost(project, loss) => self.record_loss(project, loss, now),
            IncomingMessage::Incident(project, message) => match message {
                IncidentMessage::OperatorAction(action) => self.act(project, action, now, out),
                IncidentMessage::StepDue(id, entry) => {
                    self.step_due(project, id, *entry, now.wall, out);
                }
                IncidentMessage::Receipt(id, entry) => {
                    if let Some(state) = state_of(&mut self.projects, project, id)
                        && let Some(changed) = out.receipt(state.incident(), &entry)
                    {
                        state.merge_committed(changed);
                    }
                }
            },
            IncomingMessage::ProjectRemoved(project, done) => {
                self.projects.remove(&project);
                self.removed.insert(project);
                out.replies.push(Box::new(move || _ = done.send(())));
            }
            IncomingMessage::Probe(done) => out.replies.push(Box::new(move || _ = done.send(()))),
        }
    }

    /// Applies alerts, and returns how many exceeded the project's limit.
    fn receive(
        &mut self,
        project_id: ProjectId,
        alerts: &[Alert],
        now: Now,
        out: &mut PendingCommit,
    ) -> Result<usize, IncomingError> {
        let shared = self.context.projects.find(project_id);
        let shared = shared.filter(|it| !self.removed.contains(&it.id));
        let shared = shared.ok_or(IncomingError::ProjectRemoved)?;
        let mut rejected = 0;
        // The manual's template for Alertmanager would otherwise cause a loop.
        let is_own = |alert: &&Alert| {
            alert
                .origin
                .is_some_and(|id| shared.incidents.get(id).is_some())
        };
        for alert in alerts.iter().filter(|it| !is_own(it)) {
            let (id, project) = (
                alert.details.id,
                self.projects.entry(project_id).or_default(),
            );
            let known = project.states.get(&id);
            if known.is_none_or(|it| it.incident().is_none()) {
                if !alert.is_firing {
                    continue;
                }
                let usage = Usage::of(project.states.values(), alert.severity);
                if !usage.has_room(known.is_some(), shared.settings().trusted) {
                    rejected += 1;
                    continue;
                }
            }
            let state = project
                .states
                .entry(id)
                .or_insert_with(|| AlertState::new(alert.severity, now));
            let next_id = || {
                self.opened += 1;
                incident_id(self.context.projects.start_epoch(), id, self.opened)
            };
            for effect in state.receive(alert, next_id, &self.context.constants, now) {
                match (effect, state.incident()) {
                    (Effect::Transition(incident), _) => {
                        state.merge_committed(out.transition(
                            &self.context,
                            (id, &[]),
                            *incident,
                            now.wall,
                        ));
                        project.reroutes.add(id);
                    }
                    (Effect::Held, Some(open)) => _ = out.put(open.clone()),
                    (Effect::Relapsed, Some(open)) => {
                        out.dependencies.changed.push(open.id);
                        out.put(open.clone());
                        project.reroutes.add(id);
                    }
                    (Effect::Text, _) => {
                        self.changed_texts.push((project_id, id));
                        // An earlier version may have stored fewer of its labels.
                        project.reroutes.add(id);
                    }
                    (Effect::Held | Effect::Relapsed, None) => {}
                }
            }
        }
        if rejected > 0 {
            self.record_loss(project_id, Loss::Limit, now);
        }
        Ok(rejected)
    }

    fn record_loss(&self, project: ProjectId, loss: Loss, now: Now) {
        self.losses
            .send_if_modified(|it| it.record(project, loss, now));
    }

    fn act(
        &mut self,
        project: ProjectId,
        action: OperatorAction,
        now: Now,
        out: &mut PendingCommit,
    ) {
        let id = action.monitor;
        let state = state_of(&mut self.projects, project, id);
        let firing = state
            .as_ref()
            .and_then(|it| it.firing())
            .filter(|it| it.id == action.incident);
        if let (Some(firing), ActionKind::Resolve { force: false }) = (firing, &action.kind) {
            let error = CommandError::Rejected {
                message: format!("the incident for `{}` cannot be resolved: the sender has not resolved the alert", name(firing)),
                hint: "acknowledge it (`incident ack`), or add --force; the sender's next repeat then pages again".to_owned(),
            };
            return drop(action.reply.send(Err(error)));
        }
        let open = state.as_ref().and_then(|it| it.incident());
        let open = open.map(|it| (it.clone(), name(it).to_owned()));
        out.action(action, open, now.wall, |by, kind, out| {
            if let Some(state) = state
                && let Some(Effect::Transition(incident)) = state.act(by, kind, now)
            {
                state.merge_committed(out.transition(
                    &self.context,
                    (id, &[]),
                    *incident,
                    now.wall,
                ));
            }
            Ok(())
        });
    }

    fn step_due(
        &mut self,
        project: ProjectId,
        id: MonitorId,
        entry: OutboxEntry,
        now: Time,
        out: &mut PendingCommit,
    ) {
        let state = state_of(&mut self.projects, project, id);
        let open = state.as_ref().and_then(|it| it.incident());
        if let Some(open) = open.filter(|it| entry.subject == OutboxEntrySubject::Incident(it.id)) {
            let routing = out.routing(&self.context, project);
            // An alert has no checks, so only a hold can delay the entry.
            if let Some(held) = hold::await_checks(&entry, open, Checks::Failing, &routing, now) {
                return out.add_entry(held);
            }
        }
        let committed = out.step(&self.context, entry, open, &[], now);
        if let Some((state, committed)) = state.zip(committed) {
            state.merge_committed(committed);
        }
    }

    /// Applies the current routing to the alerts that have begun to fire, and to all if it has changed.
    fn reroute(&mut self, now: Now, out: &mut PendingCommit) {
        let version = self.context.projects.routing_version();
        for (&project_id, project) in &mut self.projects {
            // A restart forgets which kinds were reported, so the age of its oldest alert decides for each.
            let is_first = project.reroutes.is_first();
            let all = project.states.keys().copied();
            let mut ids = Vec::from_iter(project.reroutes.take(version, all));
            ids.sort_by_cached_key(|id| Some(project.states.get(id)?.firing()?.decided_at));
            for id in ids {
                let Some(state) = project.states.get_mut(&id) else {
                    continue;
                };
                let routing = out.routing(&self.context, project_id);
                if let Some(committed) =
                    out.reroute(&self.context, &routing, state.firing(), &[], now.wall)
                {
                    state.merge_committed(committed);
                }
                let known = project.unrouted.remove(&id);
                if let Some(firing) = state.firing()
                    && let Some(alert) = UnroutedAlert::of(firing, known, &routing)
                {
                    let since = if is_first {
                        firing.decided_at
                    } else {
                        now.wall
                    };
                    self.losses.send_if_modified(|it| {
                        it.record_unrouted((&alert, firing), &routing, since, now)
                    });
                    project.unrouted.insert(id, alert);
                }
            }
        }
    }

    /// Updates the cached incidents of alerts whose text has changed.
    fn publish_texts(&self, alerts: Vec<(ProjectId, MonitorId)>) {
        for (project, id) in alerts {
            let state = self
                .projects
                .get(&project)
                .and_then(|it| it.states.get(&id));
            if let Some(open) = state.and_then(AlertState::incident) {
                let project = self.context.projects.get(project);
                project.incidents.put(open.clone());
                project.notify_pages();
            }
        }
    }
}

fn state_of(
    projects: &mut BTreeMap<ProjectId, ProjectAlerts>,
    project: ProjectId,
    id: MonitorId,
) -> Option<&mut AlertState> {
    projects.get_mut(&project)?.states.get_mut(&id)
}

fn name(incident: &Incident) -> &str {
    match &incident.subject {
        Subject::Monitor(details) => &details.name,
        Subject::System(details) => &details.resource,
    }
}
