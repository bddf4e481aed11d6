//! Opens, updates and resolves the `monitors_unjudged` system incidents of each project. The rules
//! are in [`vigilmon_common::fleet::unjudged`].

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::decide::{Status, Unreported, View, detection_bound};
use vigilmon_common::fleet::system::{Cause, project_key};
use vigilmon_common::fleet::unjudged::{Unjudged, groups, is_blind_in, is_covered};
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::incident::Subject;
use vigilmon_common::name::Region;
use vigilmon_common::notify::matching::{Case, silenced};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::owner::views;
use crate::engine::projects::ProjectState;

mod outages;
#[cfg(test)]
mod tests;

/// The time between two reviews. An overdue monitor must be reported within 15 seconds.
const REVIEW_INTERVAL: Duration = Duration::from_secs(10);

/// The resolution can directly follow a monitor's alert, and must not read like its recovery.
const RESOLUTION_NOTE: &str =
    "this does not mean that the targets are up; outages are notified separately";

type Found = BTreeMap<MonitorId, Unjudged>;
type Views = HashMap<MonitorId, View>;

impl Fleet {
    pub(in crate::engine) async fn review_all_unjudged(
        &mut self,
        now: Time,
    ) -> Result<(), Failure> {
        self.review_outages(now).await?;
        if now.since(self.reviewed_at) < REVIEW_INTERVAL {
            return Ok(());
        }
        self.reviewed_at = now;
        let projects = self.health.projects.values();
        let unknown: Vec<_> = projects
            .map(|it| (Arc::clone(&it.project), candidates(&it.project)))
            .collect();
        let ids: Vec<_> = unknown.iter().flat_map(|(_, ids)| ids).copied().collect();
        let Some(mut all) = self.views_in_any_project(&ids).await else {
            return Ok(());
        };
        for (project, ids) in unknown {
            let views = take_views(&mut all, &project, ids);
            self.in_project(project)
                .review_unjudged(&views, now)
                .await?;
        }
        Ok(())
    }

    /// Queries the shard owners once for all projects, or not at all if there are no IDs. Pass the
    /// result to [`take_views`]. `None` while the engine is stopping.
    async fn views_in_any_project(&self, ids: &[MonitorId]) -> Option<Views> {
        if ids.is_empty() {
            return Some(Views::new());
        }
        let directory = &self.context.projects.default_project().directory;
        views(&self.owners, directory, Some(ids)).await.ok()
    }
}

impl ProjectFleet<'_> {
    async fn review_unjudged(&mut self, views: &Views, now: Time) -> Result<(), Failure> {
        let is_starting = self.health().unjudged.is_starting(now);
        if is_starting {
            self.restore_groups(views);
        }
        let (found, lost) = self.find_unjudged(views, now);
        let presence = &mut self.health().presence;
        let effects = lost
            .iter()
            .filter_map(|it| presence.report_now(it))
            .collect();
        self.presence_effects(effects, now).await?;

        let mut due = self.health().unjudged.due(&found, now);
        if !is_starting {
            self.update_groups(&found, views, now).await?;
        }
        let groups = &self.health().unjudged.groups;
        due.retain(|id| {
            let is_overdue = found.get(id).is_some_and(Unjudged::is_overdue);
            let is_current = || {
                views
                    .get(id)
                    .is_none_or(|view| groups.is_current(*id, view, now))
            };
            !groups.contains(*id) || (is_overdue && !is_current())
        });
        self.retain_notifiable(&mut due, now);
        let spacing = self.context.constants.unjudged_spacing;
        if !self
            .health()
            .unjudged
            .groups
            .begin(!due.is_empty(), spacing, now)
        {
            return Ok(());
        }
        // One fault reaches monitors at different times. These would wait for the backoff.
        let groups = &self.health().unjudged.groups;
        let imminent = found
            .iter()
            .filter(|(id, it)| it.has_fault() && !groups.contains(**id));
        let mut imminent: Vec<_> = imminent.map(|(id, _)| *id).collect();
        imminent.retain(|id| due.binary_search(id).is_err());
        self.retain_notifiable(&mut imminent, now);
        due.extend(imminent);
        let cause = Cause {
            about: self.unused_subject(ReasonCode::MonitorsUnjudged, groups::about),
            project: self.project.id,
            ..self.health().unjudged.cause(&due, &found, now)
        };
        let (incident, first) = self.begin_system(cause, now, |_| {});
        let groups = &mut self.health().unjudged.groups;
        due.into_iter().for_each(|id| groups.add(&incident, id));
        self.system_changed(incident, first, now).await
    }

    /// Returns the monitors that cannot be evaluated, and the regions without agents that explain why
    /// other monitors are overdue.
    fn find_unjudged(&self, views: &Views, now: Time) -> (Found, BTreeSet<Region>) {
        let (mut found, mut lost) = (Found::new(), BTreeSet::new());
        let projects = &self.fleet.health.projects;
        let Some(health) = projects.get(&self.project.id).filter(|_| !views.is_empty()) else {
            return (found, lost);
        };
        let is_reported = |region: &Region| {
            let owners = [self.project.id, ProjectId::DEFAULT].into_iter();
            let mut owners = owners.filter_map(|id| projects.get(&id));
            owners.any(|owner| owner.quarantine.is_told(region))
        };
        let directory = self.directory.read();
        let with_agents = directory.regions_with_agents(now);
        let unreported = self.project.unreported.read().clone();
        for (&id, view) in views {
            let Some(spec) = directory.compact_by_id(id).map(|it| &it.spec) else {
                continue;
            };
            // A blind region has its own incident.
            let is_blind = |region: &Region| is_reported(region) && is_blind_in(view, region);
            if unreported.get(&id) == Some(&Unreported::Unevaluated) {
                let is_absent = |region: &Region| health.presence.is_absent(region, now);
                // The backstop's wait restarts when the incidents of its regions no longer cover it.
                let is_waiting = health.unjudged.covered_until(view).is_some_and(|at| {
                    now < at
                        + detection_bound(&spec.expand(), 1)
                        + self.context.constants.backstop_delay
                });
                if is_covered(view, |it| is_absent(it) || is_blind(it)) {
                    lost.extend(spec.regions.iter().filter(|it| is_absent(it)).cloned());
                } else if !is_waiting {
                    found.insert(id, Unjudged::overdue(spec.name.as_str(), view));
                    continue;
                }
            }
            let has_agent = |region: &Region| with_agents.contains(region) && !is_blind(region);
            let entry = Unjudged::find(spec.name.as_str(), spec.interval, view, has_agent);
            // Only a pass ends a report. The backstop's wait may just have restarted.
            let is_reported = || health.unjudged.groups.is_current(id, view, now);
            let entry = entry
                .or_else(|| is_reported().then(|| Unjudged::overdue(spec.name.as_str(), view)));
            found.extend(entry.map(|it| (id, it)));
        }
        (found, lost)
    }

    /// Finds the monitors that incidents from before the start have reported.
    fn restore_groups(&mut self, views: &Views) {
        if views.is_empty() {
            return;
        }
        let mut incidents = self.project.incidents.all();
        incidents.retain(|it| groups::is_group(it));
        let directory = self.directory.read();
        let groups = &mut self.fleet.health.of(&self.project).unjudged.groups;
        for (&id, view) in views {
            let Some(monitor) = directory.compact_by_id(id).filter(|_| !groups.contains(id)) else {
                continue;
            };
            for incident in incidents.iter().rev() {
                if groups::has_reported(incident, monitor.spec.name.as_str(), view.since) {
                    groups.add(incident, id);
                }
            }
        }
    }

    /// Removes the monitors that can be evaluated from the open incidents, and resolves the empty ones.
    async fn update_groups(
        &mut self,
        found: &Found,
        views: &Views,
        now: Time,
    ) -> Result<(), Failure> {
        let groups = &mut self.health().unjudged.groups;
        let remaining = groups.remaining(found, |id| views.get(&id), now);
        for incident in self.project.incidents.open() {
            let (Subject::System(facts), true) = (&incident.subject, groups::is_group(&incident))
            else {
                continue;
            };
            let Some(monitors) = remaining.get(&incident.id) else {
                let key = project_key(self.project.id, incident.reason.code, &facts.about);
                self.close_with_note(&key, RESOLUTION_NOTE, now).await?;
                continue;
            };
            let cause = Cause {
                about: facts.about.clone(),
                project: self.project.id,
                ..self.health().unjudged.cause(monitors, found, now)
            };
            self.upsert_system(cause, None, now).await?;
        }
        Ok(())
    }

    /// Omits the monitors that are silenced, or reported as an outage without a quorum.
    fn retain_notifiable(&mut self, monitors: &mut Vec<MonitorId>, now: Time) {
        if monitors.is_empty() {
            return;
        }
        let outages = self.health().active_outages();
        let outages = outages::reported_monitors(&outages);
        let (routing, directory) = (self.project.routing(), self.directory.read());
        monitors.retain(|id| {
            directory.compact_by_id(*id).is_some_and(|monitor| {
                let spec = &monitor.spec;
                let case = Case::outage(&spec.name, &spec.labels, spec.severity);
                !outages.contains(spec.name.as_str())
                    && silenced(&case, None, &routing, now).is_none()
            })
        });
    }

    /// The state of some of the project's monitors. `None` while the engine is stopping.
    pub(super) async fn views(&self, ids: &[MonitorId]) -> Option<Views> {
        views(&self.owners, &self.directory, Some(ids)).await.ok()
    }
}

/// The monitors that are unknown or overdue.
fn candidates(project: &ProjectState) -> Vec<MonitorId> {
    let statuses = project.statuses.read();
    let unknown = statuses.iter().filter(|(_, s)| s.status == Status::Unknown);
    let mut ids: Vec<_> = unknown.map(|(&id, _)| id).collect();
    let is_known = |id: &&MonitorId| {
        statuses
            .get(id)
            .is_some_and(|it| it.status != Status::Unknown)
    };
    ids.extend(project.unreported.read().keys().filter(is_known));
    ids
}

/// Moves one project's views out of `all`, and adds the reasons for their missing votes.
fn take_views(
    all: &mut Views,
    project: &ProjectState,
    ids: impl IntoIterator<Item = MonitorId>,
) -> Views {
    let taken = ids.into_iter().filter_map(|id| all.remove_entry(&id));
    let mut views: Views = taken.collect();
    if !views.is_empty() && !project.id.is_default() {
        project.directory.read().explain_abstentions(&mut views);
    }
    views
}
