//! Applies the dependency rules to the incidents of one batch, and collects the effects.

use std::collections::HashMap;
use std::sync::Arc;

use vigilmon_common::id::{ChannelId, IncidentId, MonitorId, ProjectId};
use vigilmon_common::incident::{Dependencies, Incident, Subject, Transition};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::notify::dependencies::{self, Ancestor, Observed, Outage, coverage};
use vigilmon_common::notify::{audience, hold};
use vigilmon_common::time::Time;

use crate::engine::context::EngineContext;
use crate::engine::projects::ProjectState;

type AncestorWithIncident = (Ancestor, Option<Arc<Incident>>);

/// The cached inputs and collected effects of one batch's dependency evaluation.
#[derive(Default)]
pub(in crate::engine) struct Evaluation {
    /// Read once for all of their dependents. `None` for one that was just removed.
    ancestors: HashMap<MonitorId, Option<AncestorWithIncident>>,
    /// The last success of each failing monitor and heartbeat, as its owner has reported it.
    pub(in crate::engine) passed_at: HashMap<MonitorId, Option<Time>>,
    silence_ends: HashMap<ProjectId, Time>,
    /// The monitors that must be checked.
    pub(in crate::engine) rechecks: Vec<MonitorId>,
    /// The incidents whose held outbox entries must be reevaluated after the commit.
    pub(in crate::engine) changed: Vec<IncidentId>,
}

impl Evaluation {
    pub(super) fn forget_ancestors(&mut self) {
        self.ancestors.clear();
    }

    /// [`hold::last_silence_end`], computed once per batch.
    pub(in crate::engine) fn last_silence_end(
        &mut self,
        context: &EngineContext,
        project: ProjectId,
        now: Time,
    ) -> Time {
        let entry = self.silence_ends.entry(project);
        *entry.or_insert_with(|| {
            hold::last_silence_end(&context.projects.get(project).routing(), now)
        })
    }

    /// Updates an incident before any of its notifications is planned.
    pub(in crate::engine) fn prepare(
        &mut self,
        context: &EngineContext,
        incident: &mut Incident,
        now: Time,
    ) {
        let Subject::Monitor(details) = &incident.subject else {
            return;
        };
        if let Some(record) = self.evaluate(context, incident, now) {
            incident.scheduled.dependencies = record;
        }
        let project = context.projects.get(details.project);
        let directory = project.directory.read();
        let count = directory.dependencies().dependent_count(details.id);
        incident.scheduled.dependencies.dependents = u32::try_from(count).unwrap_or(u32::MAX);
    }

    /// Marks an incident's held outbox entries for reevaluation, because a transition may cancel
    /// them, and a relapse releases those that "up for now" held.
    pub(in crate::engine) fn transition(&mut self, incident: &Incident) {
        let is_relapse = incident
            .transitions
            .last()
            .is_some_and(Transition::is_relapse);
        if is_relapse || dependencies::affects_held_entries(incident, &Dependencies::default()) {
            self.changed.push(incident.id);
        }
    }

    /// Returns the new record of an open incident, if it has changed.
    pub(in crate::engine) fn evaluate(
        &mut self,
        context: &EngineContext,
        incident: &Incident,
        now: Time,
    ) -> Option<Dependencies> {
        let Subject::Monitor(details) = &incident.subject else {
            return None;
        };
        let project = context.projects.get(details.project);
        let ids = project
            .directory
            .read()
            .dependencies()
            .ancestors(details.id);
        let record = &incident.scheduled.dependencies;
        let is_unaffected =
            ids.is_empty() && record.holds.is_empty() && record.confirmation.is_none();
        if is_unaffected || !incident.is_open() {
            return None;
        }
        self.read_ancestors(context, &project, &ids, now);
        let farthest_first = ids.iter().rev();
        let ancestors = farthest_first
            .filter_map(|id| self.ancestors.get(id)?.as_ref())
            .map(|(ancestor, incident)| (ancestor, incident.as_deref()));
        let observed = Observed {
            passed_at: self.passed_at.get(&details.id).copied().flatten(),
            verified_at: (!details.is_heartbeat())
                .then(|| context.ancestors.get(details.id).verified.at),
        };
        let (routing, constants) = (project.routing(), &context.constants);
        let update =
            dependencies::evaluate(incident, observed, ancestors, &routing, constants, now);
        for (id, since) in update.confirm {
            context.ancestors.request(id, since);
        }
        if update.recheck {
            self.rechecks.push(details.id);
        }
        if dependencies::affects_held_entries(incident, &update.dependencies) {
            self.changed.push(incident.id);
        }
        (update.dependencies != *record).then_some(update.dependencies)
    }

    /// Whether ancestors would hold the whole alert of a monitor that has no incident. `times` are those of
    /// [`coverage::expected`].
    pub(in crate::engine) fn covers(
        &mut self,
        context: &EngineContext,
        monitor: &CompactMonitor,
        times: (Time, Time),
        now: Time,
    ) -> bool {
        if monitor.spec.depends_on.is_empty() {
            return false;
        }
        let project = context.projects.get(monitor.project);
        let ids = project
            .directory
            .read()
            .dependencies()
            .ancestors(monitor.id);
        self.read_ancestors(context, &project, &ids, now);
        let (routing, input) = (project.routing(), audience::input(&monitor.spec));
        let expected = |id: &MonitorId| {
            let (ancestor, incident) = self.ancestors.get(id)?.as_ref()?;
            let (outage, incident) = ancestor.outage.clone().zip(incident.as_deref())?;
            coverage::expected(outage, incident, input, times, &routing, now)
        };
        let outages: Vec<Outage> = ids.iter().filter_map(expected).collect();
        audience::is_covered(&monitor.spec, &outages, &routing)
    }

    fn read_ancestors(
        &mut self,
        context: &EngineContext,
        project: &ProjectState,
        ids: &[MonitorId],
        now: Time,
    ) {
        for &id in ids {
            let entry = self.ancestors.entry(id);
            entry.or_insert_with(|| ancestor(context, project, id, now));
        }
    }
}

fn ancestor(
    context: &EngineContext,
    project: &ProjectState,
    id: MonitorId,
    now: Time,
) -> Option<AncestorWithIncident> {
    let (name, is_monitor, notify) = {
        let directory = project.directory.read();
        let monitor = directory.monitor_by_id(id);
        let notify: &[ChannelId] = match monitor {
            Some(monitor) => &monitor.spec.notify,
            None => &directory.heartbeat_by_id(id)?.spec.notify,
        };
        (
            directory.watched_name(id)?.to_string(),
            monitor.is_some(),
            notify.to_vec(),
        )
    };
    // Owners publish this after the incident, which is therefore at least as recent.
    let published = context.ancestors.get(id);
    let incident = published
        .incident
        .filter(|_| now < published.verified.known_until);
    let incident = incident.and_then(|id| project.incidents.get(id));
    let ancestor = Ancestor {
        id,
        name,
        outage: incident
            .as_ref()
            .and_then(|it| Outage::of(it, &notify, &project.routing())),
        verified_at: is_monitor.then_some(published.verified.at),
    };
    Some((ancestor, incident))
}
