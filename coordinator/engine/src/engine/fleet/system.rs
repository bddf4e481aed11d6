//! Opens, updates and resolves system incidents, which are keyed by their cause. Notifications
//! follow the routes that match `system`, or go to every channel if those reach none.

use vigilmon_common::fleet::system::{self, Cause, project_key};
use vigilmon_common::id::{IncidentId, ProjectId};
use vigilmon_common::incident::{
    AFFECTED_MAX, ActionKind, Author, Incident, IncidentLog, Resolution, Subject,
};
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::notify::plan::plan;
use vigilmon_common::notify::silenced;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, ProjectFleet};
use crate::engine::command::{Actor, CommandError, Object, not_found};
use crate::engine::pending_commit::PendingCommit;
use crate::engine::{audit, events};

impl ProjectFleet<'_> {
    pub(super) async fn open_system(&mut self, cause: Cause, now: Time) -> Result<(), Failure> {
        if self.is_open(cause.code, &cause.resource) {
            return Ok(());
        }
        let (opened, first) = self.begin_system(cause, now, |_| {});
        self.system_changed(opened, first, now).await
    }

    /// Opens a cause's next incident in memory. Pass the result to [`Self::system_changed`].
    ///
    /// A project has one counter for all its causes, because their keys contain names and times, and
    /// would grow the state without limit.
    pub(super) fn begin_system(
        &mut self,
        cause: Cause,
        now: Time,
        adjust: impl FnOnce(&mut Incident),
    ) -> (Incident, Vec<Change>) {
        let (key, epoch) = (cause.key(), self.context.projects.start_epoch());
        let counter = counter_key(self.project.id);
        let (last, mut changes) = self.forget_ended_causes(&counter);
        let log = self.fleet.system.entry(key).or_default();
        log.generation = last;
        let mut opened = *system::open(log, cause, epoch, now);
        adjust(&mut opened);
        log.open = Some(opened.clone());
        let generation = log.generation;
        self.system.entry(counter.clone()).or_default().generation = generation;
        changes.push(Change::PutGeneration(counter, generation));
        (opened, changes)
    }

    /// Returns the project's highest generation, and the deletions of the counters that earlier
    /// versions stored for each cause of `default`.
    fn forget_ended_causes(&mut self, counter: &str) -> (u64, Vec<Change>) {
        let is_default = self.project.id.is_default();
        let (mut last, mut removals) = (0, Vec::new());
        self.system.retain(|key, log| {
            let is_own = key.starts_with(counter) || (is_default && has_no_project(key));
            if !is_own {
                return true;
            }
            last = log.generation.max(last);
            let is_kept = log.open.is_some() || key == counter;
            if is_default && !is_kept {
                removals.push(Change::RemoveGeneration(key.clone()));
            }
            is_kept
        });
        (last, removals)
    }

    /// Opens the incident for a cause whose affected set changes over time, or updates the open one
    /// without a notification. After a manual resolution, a new incident opens only if `joined`,
    /// the time of the latest addition, is later.
    pub(super) async fn upsert_system(
        &mut self,
        cause: Cause,
        joined: Option<Time>,
        now: Time,
    ) -> Result<(), Failure> {
        let key = cause.key();
        let incidents = self.system.get_mut(&key);
        let Some(open) = incidents.and_then(|incidents| incidents.open.as_mut()) else {
            let all = self.project.incidents.all();
            let closed = all.iter().filter(|i| was_resolved_manually(i, cause.code));
            let last = closed.max_by_key(|i| i.resolved_at);
            // If that time is unknown, compare the names with those already reported.
            let unknown = joined == Some(Time::EPOCH);
            let was_reported = last.is_some_and(|last| {
                joined <= last.resolved_at && (!unknown || lists_all_affected(last, &cause))
            });
            if !was_reported {
                return self.open_system(cause, now).await;
            }
            return Ok(());
        };
        if !system::revise(open, cause) {
            return Ok(());
        }
        let incident = open.clone();
        self.save_revised(incident).await
    }

    /// Commits a system incident that changed without a transition.
    pub(super) async fn save_revised(&self, incident: Incident) -> Result<(), Failure> {
        let change = Change::PutIncident(Box::new(incident.clone()));
        self.commit(vec![change]).await?;
        self.project.incidents.put(incident);
        self.changed();
        Ok(())
    }

    /// Whether the project has an open incident with this cause.
    pub(super) fn is_open(&self, code: ReasonCode, resource: &str) -> bool {
        let log = self
            .system
            .get(&project_key(self.project.id, code, resource));
        log.is_some_and(|log| log.open.is_some())
    }

    /// The first of a cause's numbered subjects that has no open incident.
    pub(super) fn unused_subject(&self, code: ReasonCode, resource: fn(usize) -> String) -> String {
        let mut number = 1;
        while self.is_open(code, &resource(number)) {
            number += 1;
        }
        resource(number)
    }

    /// Resolves the project's incident with this cause, if one is open.
    pub(super) async fn resolve_cause(
        &mut self,
        code: ReasonCode,
        resource: &str,
        now: Time,
    ) -> Result<(), Failure> {
        self.close_system(&project_key(self.project.id, code, resource), now)
            .await
    }

    pub(super) async fn close_system(&mut self, key: &str, now: Time) -> Result<(), Failure> {
        self.close_with_note(key, "", now).await
    }

    /// Resolves an incident whose cause then opens a new one, which notifies again.
    pub(super) async fn close_as_replaced(&mut self, key: &str, now: Time) -> Result<(), Failure> {
        self.close_with_note(key, "replaced by a newer incident", now)
            .await
    }

    pub(super) async fn close_with_note(
        &mut self,
        key: &str,
        note: &str,
        now: Time,
    ) -> Result<(), Failure> {
        let closed = self.system.get_mut(key).and_then(|incidents| {
            let author = Author {
                by: None,
                note: note.to_owned(),
            };
            incidents.close(Resolution::Recovered, now, author, None, now)
        });
        match closed {
            Some(closed) => self.system_changed(*closed, Vec::new(), now).await,
            None => Ok(()),
        }
    }

    pub(crate) async fn system_action(
        &mut self,
        by: Actor,
        id: IncidentId,
        action: ActionKind,
    ) -> Result<Incident, Failure> {
        let now = self.context.clock.now();
        let project = self.project.id;
        let has_incident = |incidents: &&mut IncidentLog| {
            let open = incidents.open.as_ref();
            open.is_some_and(|open| open.id == id && open.project() == project)
        };
        let incidents = self.system.values_mut().find(has_incident);
        let open = incidents.as_ref().and_then(|one| one.open.as_ref());
        if let Some(open) = open.filter(|open| action.is_redundant(open)) {
            return Ok(open.clone());
        }
        if let (ActionKind::Resolve { force: false }, Some(open)) = (&action, open) {
            return Err(CommandError::Rejected {
                message: format!("incident {id} is still ongoing: {}", open.reason),
                hint: "acknowledge it (`incident ack`), or add --force".to_owned(),
            }
            .into());
        }
        let object = format!("incident {id}");
        let mut first = vec![audit::entry(&by, action.as_str(), &object, "", "", now)];
        let changed = incidents.and_then(|incidents| incidents.act(by.name, action, now));
        let changed = changed.ok_or_else(|| not_found(Object::Incident, &id.to_string()))?;
        if !changed.is_open() {
            first.extend(self.mark_after_resolution(&changed));
        }
        self.system_changed((*changed).clone(), first, now).await?;
        if !changed.is_open() {
            // This has no effect on a region of another project.
            self.health().quarantine.dismiss(&changed);
            self.publish_quarantined().await;
        }
        Ok(*changed)
    }

    /// Handles a due escalation step, reminder or held notification of a system incident.
    pub(crate) async fn step_due(&mut self, entry: OutboxEntry) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let mut all = self.system.values().filter_map(|log| log.open.as_ref());
        let open = all
            .find(|open| entry.subject == OutboxEntrySubject::Incident(open.id))
            .cloned();
        let mut out = PendingCommit::default();
        match open {
            None => out.add_entry(silenced::cancel_obsolete(entry)),
            Some(open) => {
                let project = self.context.projects.get(open.project());
                self.fleet
                    .in_project(project)
                    .fire(entry, open, now, &mut out);
            }
        }
        let commit = out.commit(&self.context, |_| None).await;
        commit.map_err(Failure::Store)?;
        out.publish(&self.context, || {});
        Ok(())
    }

    fn fire(&mut self, entry: OutboxEntry, open: Incident, now: Time, out: &mut PendingCommit) {
        // Records the routing version, so that a concurrent change wakes a postponed outbox entry.
        out.routing(&self.context, self.project.id);
        if let Some(later) = self.postponed(&entry, &open, now) {
            return out.add_entry(later);
        }
        let routing = self.system_routing(&open);
        let recipients = self.recipients(&open);
        let committed = out.fire(&self.context, entry, open, &recipients, &routing, now);
        if let Some(log) = system::key_of(committed).and_then(|key| self.system.get_mut(&key)) {
            log.merge_committed(committed);
        }
    }

    /// Commits a system incident with the notifications for its last transition.
    pub(super) async fn system_changed(
        &mut self,
        mut incident: Incident,
        mut changes: Vec<Change>,
        now: Time,
    ) -> Result<(), Failure> {
        let routing = self.system_routing(&incident);
        let mut entries = plan(&mut incident, &[], &routing, now, &mut || {
            self.context.outbox_ids.next()
        });
        if incident.seq() == 1 {
            entries.extend(self.add_recipients(&mut incident, now));
        }
        changes.push(Change::PutIncident(Box::new(incident.clone())));
        changes.extend(
            entries
                .iter()
                .map(|entry| Change::PutOutboxEntry(Box::new(entry.clone()))),
        );
        let event = Body::of_transition(&incident, &routing.public_url);
        changes.extend(event.map(|body| events::change(incident.project(), body)));
        self.commit(changes).await?;
        tracing::warn!(
            incident = %incident.id,
            reason = %incident.reason.code,
            status = %incident.status,
            "system incident changed"
        );
        let key = system::key_of(&incident);
        if let Some(incidents) = key.and_then(|key| self.system.get_mut(&key)) {
            incidents.merge_committed(&incident);
        }
        if !incident.is_open() && system::unavailable_region(&incident).is_some() {
            // The cache still has this incident as open.
            let open = self.project.incidents.open();
            let regions = open.iter().filter_map(|it| system::unavailable_region(it));
            self.health()
                .unevaluated
                .region_returned(regions.collect(), now);
        }
        self.project.incidents.put(incident);
        if !entries.is_empty() {
            self.context.notifier.added(entries);
        }
        self.changed();
        Ok(())
    }
}

/// The key of a project's counter. Except in `default`, it is also the prefix of its causes' keys.
pub(super) fn counter_key(project: ProjectId) -> String {
    format!("{project}/")
}

/// Whether a key starts with a reason code instead of a project ID. A subject may contain a slash.
fn has_no_project(key: &str) -> bool {
    key.chars().find(|c| matches!(c, ':' | '/')) == Some(':')
}

/// Whether a system incident lists everything that a cause affects.
fn lists_all_affected(incident: &Incident, cause: &Cause) -> bool {
    let Subject::System(details) = &incident.subject else {
        return false;
    };
    let mut listed = cause.affected.iter().take(AFFECTED_MAX);
    listed.all(|name| details.affected.contains(name))
}

fn was_resolved_manually(incident: &Incident, code: ReasonCode) -> bool {
    incident.reason.code == code
        && matches!(incident.subject, Subject::System(_))
        && incident.resolution == Some(Resolution::Forced)
}
