//! The batch commit that the owners of incidents share. An owner collects the effects
//! of a batch of messages, commits them together, and only then publishes them.
//!
//! Incident transitions become outbox entries here, through `vigilmon_common::notify::plan`.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt::Display;
use std::sync::Arc;

use vigilmon_common::id::{ChannelId, MonitorId, ProjectId};
use vigilmon_common::incident::{ActionKind, Incident, Rejection, Subject};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject};
use vigilmon_common::notify::plan::plan;
use vigilmon_common::notify::reroute::reroute;
use vigilmon_common::notify::restored;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::{receipts, silenced, warnings};
use vigilmon_common::time::Time;
use vigilmon_common::warning::Warning;
use vigilmon_runtime::fault;
use vigilmon_store::Change;

use super::command::{CommandError, Object, OperatorAction};
use super::context::EngineContext;
use super::dependencies::{Changed, Evaluation};
use super::directory::Key;
use super::{audit, events};

/// The uncommitted effects of one batch.
#[derive(Default)]
pub(crate) struct PendingCommit {
    /// Incidents that changed, in the order of their changes.
    pub(crate) incidents: Vec<Incident>,
    /// New and updated outbox entries.
    pub(crate) entries: Vec<OutboxEntry>,
    /// The monitors or heartbeats whose durable state must be saved.
    pub(crate) save: BTreeSet<MonitorId>,
    /// Other changes to commit.
    pub(crate) changes: Vec<Change>,
    /// Replies to send after the commit.
    pub(crate) replies: Vec<Box<dyn FnOnce() + Send>>,
    /// The effects of evaluating the incidents' dependencies.
    pub(super) dependencies: Evaluation,
    /// The projects in which something changed that a page may show.
    changed: BTreeSet<ProjectId>,
    /// The routing version when the first notification was planned.
    first_routing: Option<u64>,
    /// Whether the monitor or heartbeat of an open incident was edited.
    has_edits: bool,
}

/// The views of the selected entries of `all`, or of every entry if `None`.
pub(crate) fn views<T, V>(
    all: &HashMap<MonitorId, T>,
    filter: Option<Vec<MonitorId>>,
    view: impl Fn(&T) -> V,
) -> Vec<(MonitorId, V)> {
    let ids = filter.unwrap_or_else(|| all.keys().copied().collect());
    let mut views = Vec::with_capacity(ids.len());
    views.extend(
        ids.into_iter()
            .filter_map(|id| Some((id, view(all.get(&id)?)))),
    );
    views
}

impl PendingCommit {
    /// The project's current routing. The first call in a batch records the routing version.
    pub(crate) fn routing(&mut self, context: &EngineContext, project: ProjectId) -> Arc<Routing> {
        self.first_routing
            .get_or_insert_with(|| context.projects.routing_version());
        context.projects.get(project).routing()
    }

    /// Wakes the project's pages after the commit.
    pub(crate) fn changed(&mut self, project: ProjectId) {
        self.changed.insert(project);
    }

    /// Plans the notifications for an incident transition, adds its event and logs it. Returns the
    /// incident as it will be committed, for the state that owns it.
    pub(crate) fn transition(
        &mut self,
        context: &EngineContext,
        (id, notify): (MonitorId, &[ChannelId]),
        mut incident: Incident,
        now: Time,
    ) -> &Incident {
        // One input can cause two transitions: an overdue deadline's and its own. The second was
        // decided before the notifications of the first were planned.
        let before = self.incidents.last();
        if let Some(before) = before.filter(|before| before.id == incident.id) {
            incident.notified.clone_from(&before.notified);
            incident.scheduled.clone_from(&before.scheduled);
        }
        self.dependencies.transition(&incident);
        self.dependencies.prepare(context, &mut incident, now);
        let project = incident.project();
        let routing = self.routing(context, project);
        let mut next = || context.outbox_ids.next();
        let entries = plan(&mut incident, notify, &routing, now, &mut next);
        log_transition(&incident, &entries);
        let event = Body::of_transition(&incident, &routing.public_url);
        self.changes
            .extend(event.map(|body| events::change(project, body)));
        self.entries.extend(entries);
        self.save.insert(id);
        self.put(incident)
    }

    /// Plans a warning's notifications, and returns the channels that are notified now.
    pub(crate) fn warning(
        &mut self,
        context: &EngineContext,
        routing: &Routing,
        monitor: &Monitor,
        warning: &Warning,
    ) -> Vec<ChannelId> {
        let id = monitor.id;
        let mut next = || context.outbox_ids.next();
        let entries = warnings::entries(warning, &monitor.spec, routing, &mut next);
        tracing::info!(
            monitor = %id,
            event = warning.about.event_type(),
            reason = %warning.reason.code,
            messages = entries.len(),
            "warning notifications queued"
        );
        let body = Body::of_warning(warning, &routing.public_url);
        self.changes.push(events::change(monitor.project, body));
        let notified = entries
            .iter()
            .filter(|entry| !entry.is_waiting())
            .map(|entry| entry.channel)
            .collect();
        self.entries.extend(entries);
        self.save.insert(id);
        self.changed(monitor.project);
        notified
    }

    /// Applies a user's action by calling `decide`. `open` is the open incident and its subject's current name.
    pub(crate) fn action(
        &mut self,
        action: OperatorAction,
        open: Option<(Incident, impl Display)>,
        now: Time,
        decide: impl FnOnce(String, ActionKind, &mut Self) -> Result<(), Rejection>,
    ) {
        let OperatorAction {
            monitor,
            incident,
            by,
            kind,
            seen_at,
            reply,
        } = action;
        let action_name = kind.as_str();
        let result = match open {
            Some((open, _)) if open.id == incident && open.failed_at() > seen_at => {
                Err(CommandError::Rejected {
                    message: format!("incident {incident} has failed again"),
                    hint: "use its latest notification".to_owned(),
                })
            }
            Some((open, _)) if open.id == incident && kind.is_redundant(&open) => {
                self.replies
                    .push(Box::new(move || drop(reply.send(Ok(open)))));
                return;
            }
            Some((open, name)) if open.id == incident => decide(by.name.clone(), kind, self)
                .map_err(|rejection| rejection_error(monitor, &name, &rejection)),
            // The incident ended while the action was queued, and another may have opened.
            Some(_) | None => Err(not_open(monitor)),
        };
        let result = result.and_then(|()| {
            let incident = self.incidents.last().ok_or_else(|| not_open(monitor))?;
            let object = format!("incident {}", incident.id);
            let mut entries = [audit::entry(&by, action_name, &object, "", "", now)];
            audit::assign(&mut entries, incident.project());
            self.changes.extend(entries);
            Ok(incident.clone())
        });
        self.replies
            .push(Box::new(move || drop(reply.send(result))));
    }

    /// Evaluates a due outbox entry against the `open` incident, and returns that incident for the
    /// state that owns it. Acknowledgments use the same mailbox, so they cannot race with this.
    pub(crate) fn step(
        &mut self,
        context: &EngineContext,
        entry: OutboxEntry,
        open: Option<&Incident>,
        notify: &[ChannelId],
        now: Time,
    ) -> Option<&Incident> {
        let open = open.filter(|open| entry.subject == OutboxEntrySubject::Incident(open.id));
        let Some(open) = open else {
            self.add_entry(silenced::cancel_obsolete(entry));
            return None;
        };
        let mut incident = open.clone();
        self.dependencies.prepare(context, &mut incident, now);
        let routing = self.routing(context, incident.project());
        Some(self.fire(context, entry, incident, notify, &routing, now))
    }

    /// Evaluates a due outbox entry of an open incident under this routing.
    pub(crate) fn fire(
        &mut self,
        context: &EngineContext,
        entry: OutboxEntry,
        mut incident: Incident,
        notify: &[ChannelId],
        routing: &Routing,
        now: Time,
    ) -> &Incident {
        let mut next = || context.outbox_ids.next();
        let entries = silenced::decide(entry, &mut incident, notify, routing, now, &mut next);
        entries.first().into_iter().for_each(log_step);
        self.entries.extend(entries);
        self.put(incident)
    }

    /// Adds the notifications that an open incident lacks after a configuration change. Returns the
    /// incident if it has changed, for the state that owns it. `routing` is from [`Self::routing`].
    pub(crate) fn reroute(
        &mut self,
        context: &EngineContext,
        routing: &Routing,
        open: Option<&Incident>,
        notify: &[ChannelId],
        now: Time,
    ) -> Option<&Incident> {
        let open = open?;
        let mut incident = open.clone();
        self.dependencies.prepare(context, &mut incident, now);
        let mut next = || context.outbox_ids.next();
        let entries = reroute(&mut incident, notify, routing, now, &mut next);
        if entries.is_empty() && incident.scheduled.handoffs == open.scheduled.handoffs {
            return None;
        }
        tracing::info!(
            incident = %incident.id,
            notifications = entries.len(),
            "incident rerouted after a configuration change"
        );
        self.entries.extend(entries);
        Some(self.put(incident))
    }

    /// Applies [`restored::repeat`]. Returns the incident if that has changed it, for the state that owns it.
    pub(super) fn repeat_restored(
        &mut self,
        context: &EngineContext,
        open: Option<&Incident>,
        notify: &[ChannelId],
        now: Time,
    ) -> Option<&Incident> {
        let mut incident = open.filter(|it| it.scheduled.is_restored)?.clone();
        self.dependencies.prepare(context, &mut incident, now);
        let routing = self.routing(context, incident.project());
        let mut next = || context.outbox_ids.next();
        let entries = restored::repeat(&mut incident, notify, &routing, now, &mut next)?;
        self.entries.extend(entries);
        Some(self.put(incident))
    }

    /// Applies the state of its ancestors to an open incident. Returns the incident if that has
    /// changed it, for the state that owns it.
    pub(super) fn update_holds(
        &mut self,
        context: &EngineContext,
        open: Option<&Incident>,
        now: Time,
    ) -> Option<&Incident> {
        let record = self.dependencies.evaluate(context, open?, now)?;
        let mut incident = open?.clone();
        incident.scheduled.dependencies = record;
        Some(self.put(incident))
    }

    /// Applies [`receipts::record`]. Returns the incident if that has changed it, for the state that
    /// owns it.
    pub(super) fn receipt(
        &mut self,
        open: Option<&Incident>,
        entry: &OutboxEntry,
    ) -> Option<&Incident> {
        Some(self.put(receipts::record(open?, entry)?))
    }

    /// The monitors and heartbeats whose incidents have changed, each with the last of them.
    pub(super) fn changed_monitors(&self) -> Changed {
        let mut changed = Changed::new();
        for incident in &self.incidents {
            if let Subject::Monitor(details) = &incident.subject {
                changed.insert((details.project, details.id), Some(incident.id));
            }
        }
        changed
    }

    /// Notes an edit during an open incident, which a silence may no longer match.
    pub(crate) fn incident_edited(&mut self, project: ProjectId) {
        self.has_edits = true;
        self.changed(project);
    }

    /// Adds an incident that has changed without a transition.
    pub(super) fn put(&mut self, incident: Incident) -> &Incident {
        self.changed(incident.project());
        let index = self.incidents.len();
        self.incidents.push(incident);
        &self.incidents[index]
    }

    /// Adds and logs the outbox entry of an evaluated escalation step.
    pub(crate) fn add_entry(&mut self, entry: OutboxEntry) {
        log_step(&entry);
        self.entries.push(entry);
    }

    /// Commits, in one batch: the collected changes, the incidents, the monitors' durable state,
    /// and the outbox entries. `durable` returns a monitor's durable state with its open incident,
    /// which can change without a transition, as when another region starts failing.
    pub(crate) async fn commit(
        &mut self,
        context: &EngineContext,
        durable: impl FnMut(MonitorId) -> Option<(Option<Incident>, Change)>,
    ) -> anyhow::Result<()> {
        let saved = std::mem::take(&mut self.save).into_iter();
        let (open, durables): (Vec<_>, Vec<_>) = saved.filter_map(durable).unzip();
        self.incidents.extend(open.into_iter().flatten());
        let mut changes = std::mem::take(&mut self.changes);
        let mut newest: BTreeMap<_, &Incident> = BTreeMap::new();
        for incident in &self.incidents {
            newest.insert(incident.id, incident);
        }
        let incidents = newest.into_values().cloned().map(Box::new);
        changes.extend(incidents.map(Change::PutIncident));
        changes.extend(durables);
        let entries = self.entries.iter().cloned().map(Box::new);
        changes.extend(entries.map(Change::PutOutboxEntry));
        if changes.is_empty() {
            return Ok(());
        }
        fault::point("before-commit");
        let events = context.events.begin(&changes);
        let commit = context.stores.state.commit(changes).await?;
        fault::point("after-commit");
        if let Some(events) = events {
            events.committed(commit);
        }
        Ok(())
    }

    /// Publishes the committed effects. `show` updates the status caches after the incidents are
    /// visible, so that no reader sees a down status without its incident.
    pub(crate) fn publish(mut self, context: &EngineContext, show: impl FnOnce()) {
        for entry in &self.entries {
            let owner = context.projects.owner(&Key::Channel(entry.channel));
            self.changed.insert(owner.id);
        }
        for incident in self.incidents {
            context.uptime.incident(&incident);
            context
                .projects
                .get(incident.project())
                .incidents
                .put(incident);
        }
        show();
        if !self.entries.is_empty() {
            let any_silenced = self.entries.iter().any(OutboxEntry::is_silenced);
            context.notifier.added(self.entries);
            // A silence that ended during the commit has not released these entries.
            if any_silenced
                && self
                    .first_routing
                    .is_some_and(|first| first != context.projects.routing_version())
            {
                context.notifier.silence_ended();
            }
        }
        if !self.dependencies.changed.is_empty() {
            context.notifier.holds_changed(self.dependencies.changed);
        }
        if self.has_edits {
            context.notifier.silence_ended();
        }
        for reply in self.replies {
            reply();
        }
        for project in self.changed {
            context.projects.get(project).notify_pages();
        }
    }
}

fn rejection_error(monitor: MonitorId, name: &impl Display, rejection: &Rejection) -> CommandError {
    let watched = match rejection {
        Rejection::NotOpen => return not_open(monitor),
        Rejection::StillDown { .. } => "monitor",
        Rejection::StillSilent => "heartbeat",
    };
    CommandError::Rejected {
        message: format!("the incident for `{name}` cannot be resolved: {rejection}"),
        hint: format!("acknowledge it (`incident ack`), pause the {watched}, or add --force"),
    }
}

fn not_open(monitor: MonitorId) -> CommandError {
    CommandError::NotFound {
        object: Object::Incident,
        reference: format!("of monitor {monitor}"),
    }
}

fn log_transition(incident: &Incident, entries: &[OutboxEntry]) {
    let messages = entries.iter().filter(|entry| !entry.is_waiting()).count();
    if let Some(last) = incident.transitions.last() {
        tracing::info!(
            incident = %incident.id,
            transition = %last.kind,
            scope = %incident.scope,
            reason = %incident.reason.code,
            messages,
            "incident changed"
        );
    }
}

/// Logs the outcome of a due escalation step.
fn log_step(entry: &OutboxEntry) {
    let (channel, key, purpose) = (&entry.channel, &entry.key, entry.purpose);
    match &entry.state {
        OutboxEntryState::Suppressed(reason) => {
            tracing::info!(%channel, key, ?purpose, reason, "escalation step or reminder suppressed");
        }
        _ if entry.is_waiting() => {
            let to = entry.next_at.to_rfc3339();
            tracing::info!(%channel, key, ?purpose, to, "escalation step or reminder postponed");
        }
        _ => {
            tracing::info!(%channel, key, ?purpose, "escalation step or reminder queued for delivery")
        }
    }
}
