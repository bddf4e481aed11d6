//! Opens, updates and resolves the `monitors_unjudged` system incidents of each project. The rules
//! are in [`vigilmon_common::fleet::unevaluated`].

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::decide::{Status, Unreported, View, detection_bound};
use vigilmon_common::fleet::system::{Cause, project_key};
use vigilmon_common::fleet::unevaluated::hold::{Holder, Next};
use vigilmon_common::fleet::unevaluated::{
    Unevaluated, groups, is_blind_in, is_covered, lacks_agents, passed_at,
};
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::incident::{AFFECTED_MAX, Incident, Subject};
use vigilmon_common::name::Region;
use vigilmon_common::notify::audience::{Audience, OPENED_MAX};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::dependencies::Evaluation;
use crate::engine::owner::{ShardMessage, views};
use crate::engine::projects::ProjectState;

mod outages;
#[cfg(test)]
mod tests;

/// The time between two reviews. An overdue monitor must be reported within 15 seconds.
const REVIEW_INTERVAL: Duration = Duration::from_secs(10);

/// How long a monitor of an untrusted project must be unknown before its unavailable regions are reported.
const NEEDED_AFTER: Duration = Duration::from_secs(30);

/// The resolution can directly follow a monitor's alert, and must not read like its recovery.
const RESOLUTION_NOTE: &str =
    "this does not mean that the targets are up; outages are notified separately";

type Found = BTreeMap<MonitorId, Unevaluated>;
type Views = HashMap<MonitorId, View>;

/// The monitors that the next incident of an audience would report.
#[derive(Default)]
struct Group {
    due: Vec<MonitorId>,
    /// One fault reaches monitors at different times. These would otherwise wait for the backoff.
    imminent: Vec<MonitorId>,
}

/// The unavailable regions that leave monitors without a verdict.
#[derive(Default)]
struct Needed {
    lost: BTreeSet<Region>,
    blind: BTreeSet<Region>,
}

impl Fleet {
    pub(in crate::engine) async fn review_all_unevaluated(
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
                .review_unevaluated(&views, now)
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
    async fn review_unevaluated(&mut self, views: &Views, now: Time) -> Result<(), Failure> {
        let is_starting = self.health().unevaluated.is_starting(now);
        if is_starting {
            self.restore_groups(views, now);
        }
        let (found, needed) = self.find_unevaluated(views, now);
        self.health().needed_blind = needed.blind;
        let presence = &mut self.health().presence;
        let effects = needed
            .lost
            .iter()
            .filter_map(|it| presence.report_now(it))
            .collect();
        self.presence_effects(effects, now).await?;

        let due = self.health().unevaluated.due(&found, now);
        if !is_starting {
            self.update_groups(&found, views, now).await?;
        }
        let (groups, rechecks) = self.next_groups(&found, &due, views, now);
        for id in rechecks {
            self.send_to_owner(id, ShardMessage::Recheck(id)).await;
        }
        self.open_groups(groups, &found, now).await
    }

    /// Returns the unreported monitors by audience, and those that must be checked first. The monitors that a region
    /// still passes have no audience.
    fn next_groups(
        &mut self,
        found: &Found,
        due: &[MonitorId],
        views: &Views,
        now: Time,
    ) -> (BTreeMap<Option<Audience>, Group>, Vec<MonitorId>) {
        let (mut groups, mut rechecks) = (BTreeMap::<_, Group>::new(), Vec::new());
        if found.is_empty() {
            return (groups, rechecks);
        }
        let outages = self.health().active_outages();
        let outages = outages::reported_monitors(&outages);
        let (routing, mut ancestors) = (self.project.routing(), Evaluation::default());
        let context = &self.fleet.context;
        let watch = &mut self.fleet.health.of(&self.project).unevaluated;
        for (&id, entry) in found {
            let monitor = self.directory.read().monitor_by_id(id).cloned();
            let Some((monitor, view)) = monitor.zip(views.get(&id)) else {
                continue;
            };
            if watch.groups.is_current(id, view, now) {
                watch.hold(id, Some(Holder::Report), now);
                continue;
            }
            let is_due = due.binary_search(&id).is_ok();
            let is_reported = outages.contains(entry.name.as_str())
                || (watch.groups.contains(id) && !entry.is_overdue());
            if is_reported || !(is_due || entry.is_imminent()) {
                continue;
            }
            let audience = Audience::of(&monitor.spec, &routing, now);
            let times = (passed_at(&monitor, view, now), view.since);
            let holder = match audience.is_silenced() {
                true => Some(Holder::Silence),
                false => {
                    (ancestors.covers(context, &monitor, times, now)).then_some(Holder::Ancestor)
                }
            };
            let own = view.incident.and_then(|id| self.project.incidents.get(id));
            let has_alerted = own.is_some_and(|it| it.reports_outage(now));
            let still_passes = match entry.is_overdue() {
                true => Some(false),
                false => watch.still_passes(id, &monitor.spec, view, now),
            };
            let recovery = watch.hold_recovery(id, has_alerted && still_passes == Some(false), now);
            let next = match watch.hold(id, holder, now) {
                Next::Report if still_passes == Some(true) => recovery,
                next => next,
            };
            let still_passes = match next {
                Next::Report => still_passes,
                Next::Check => {
                    rechecks.push(id);
                    None
                }
                Next::Wait => None,
            };
            if let Some(still_passes) = still_passes.filter(|passes| *passes || !has_alerted) {
                let group = groups
                    .entry((!still_passes).then_some(audience))
                    .or_default();
                if is_due {
                    &mut group.due
                } else {
                    &mut group.imminent
                }
                .push(id);
            }
        }
        (groups, rechecks)
    }

    /// Opens an incident for each group whose backoff has ended.
    async fn open_groups(
        &mut self,
        groups: BTreeMap<Option<Audience>, Group>,
        found: &Found,
        now: Time,
    ) -> Result<(), Failure> {
        let (project, spacing) = (
            Arc::clone(&self.project),
            self.context.constants.unevaluated_spacing,
        );
        let is_open = |id| project.incidents.get(id).is_some_and(|it| it.is_open());
        self.health().backoffs.expire(is_open, now);
        let mut opened = 0;
        for (audience, Group { mut due, imminent }) in groups {
            let (audience, backoffs) = (audience.as_ref(), &mut self.health().backoffs);
            if due.is_empty()
                || !backoffs.allows(audience, &due, spacing, now)
                || opened == OPENED_MAX
            {
                continue;
            }
            opened += 1;
            due.extend(imminent);
            let cause = Cause {
                resource: self.unused_subject(ReasonCode::MonitorsUnjudged, groups::resource),
                project: project.id,
                ..self.health().unevaluated.cause(&due, found, now)
            };
            let address = |it: &mut Incident| audience.into_iter().for_each(|to| to.address(it));
            let (incident, first) = self.begin_system(cause, now, address);
            let health = self.health();
            health
                .backoffs
                .opened(audience, (incident.id, &due), spacing, now);
            due.into_iter()
                .for_each(|id| health.unevaluated.groups.add(&incident, id));
            self.system_changed(incident, first, now).await?;
        }
        Ok(())
    }

    /// Returns the monitors that cannot be evaluated, and the regions whose incidents must report the
    /// other monitors without a verdict.
    fn find_unevaluated(&self, views: &Views, now: Time) -> (Found, Needed) {
        let (mut found, mut needed) = (Found::new(), Needed::default());
        let projects = &self.fleet.health.projects;
        let Some(health) = projects.get(&self.project.id).filter(|_| !views.is_empty()) else {
            return (found, needed);
        };
        let is_reported = |region: &Region| {
            let owners = [self.project.id, ProjectId::DEFAULT].into_iter();
            let mut owners = owners.filter_map(|id| projects.get(&id));
            owners.any(|owner| owner.quarantine.has_reported(region))
        };
        let directory = self.directory.read();
        let with_agents = directory.regions_with_agents(now);
        let unreported = self.project.unreported.read().clone();
        // A trusted project is notified of every unavailable region that it uses.
        let reports_unknown =
            !self.project.settings().trusted && !health.unevaluated.is_starting(now);
        for (&id, view) in views {
            let Some(spec) = directory.monitor_by_id(id).map(|it| &it.spec) else {
                continue;
            };
            // A blind region has its own incident.
            let is_blind = |region: &Region| is_reported(region) && is_blind_in(view, region);
            let is_absent = |region: &Region| health.presence.is_absent(region, now);
            let mut need_regions = || {
                let regions = spec.regions.iter();
                needed
                    .lost
                    .extend(regions.clone().filter(|it| is_absent(it)).cloned());
                needed
                    .blind
                    .extend(regions.filter(|it| is_blind(it)).cloned());
            };
            if unreported.get(&id) == Some(&Unreported::Unevaluated) {
                // The backstop's wait restarts when the incidents of its regions no longer cover it.
                let is_waiting = health.unevaluated.covered_until(view).is_some_and(|at| {
                    now < at
                        + detection_bound(&spec.expand(), 1)
                        + self.context.constants.backstop_delay
                });
                if is_covered(view, |it| is_absent(it) || is_blind(it)) {
                    need_regions();
                } else if !is_waiting {
                    found.insert(id, Unevaluated::overdue(spec.name.as_str(), view));
                    continue;
                }
            }
            let has_agent = |region: &Region| with_agents.contains(region) && !is_blind(region);
            if reports_unknown
                && now.since(view.since) >= NEEDED_AFTER
                && lacks_agents(view, has_agent)
            {
                need_regions();
            }
            let entry = Unevaluated::of(spec, view, has_agent);
            // Only a pass ends a report. The backstop's wait may just have restarted.
            let is_reported = || health.unevaluated.groups.is_current(id, view, now);
            let entry = entry
                .or_else(|| is_reported().then(|| Unevaluated::overdue(spec.name.as_str(), view)));
            found.extend(entry.map(|it| (id, it)));
        }
        (found, needed)
    }

    /// Finds the monitors that incidents from before the start have reported.
    fn restore_groups(&mut self, views: &Views, now: Time) {
        if views.is_empty() {
            return;
        }
        let routing = self.project.routing();
        let audience = |spec: &_| Audience::of(spec, &routing, now);
        // The names that a full list omits can also be those of another audience, or of silenced monitors.
        let required_audience = |incident: &Incident| {
            let listed = self.followed_monitors(incident)?;
            groups::is_full(incident).then(|| listed.first().map(|it| audience(&it.spec)))
        };
        let all = self.project.incidents.all().into_iter().rev();
        let incidents: Vec<_> = all
            .filter(|it| groups::is_group(it))
            .map(|it| (required_audience(&it), it))
            .collect();
        let directory = self.directory.read();
        let groups = &mut self.fleet.health.of(&self.project).unevaluated.groups;
        for (&id, view) in views {
            let Some(monitor) = directory.monitor_by_id(id).filter(|_| !groups.contains(id)) else {
                continue;
            };
            for (required, incident) in &incidents {
                if groups::has_reported(incident, monitor.spec.name.as_str(), view.since)
                    && (required.as_ref()).is_none_or(|it| *it == Some(audience(&monitor.spec)))
                {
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
        let (routing, project) = (self.project.routing(), Arc::clone(&self.project));
        let groups = &mut self.health().unevaluated.groups;
        // An edit can move a monitor to another audience, which gets its own incident.
        groups.remove_outdated(|id, incident, reported_at| {
            let directory = project.directory.read();
            let edited = directory
                .monitor_by_id(id)
                .filter(|it| it.updated_at > reported_at);
            edited.is_some_and(|monitor| {
                let audience = Audience::of(&monitor.spec, &routing, now);
                let incident = project.incidents.get(incident);
                incident.is_some_and(|it| it.is_open() && !audience.is_notified_by(&it))
            })
        });
        let remaining = groups.remaining(found, |id| views.get(&id), now);
        for incident in self.project.incidents.open() {
            let (Subject::System(details), true) = (&incident.subject, groups::is_group(&incident))
            else {
                continue;
            };
            let key = project_key(self.project.id, incident.reason.code, &details.resource);
            let Some(monitors) = remaining.get(&incident.id) else {
                self.close_with_note(&key, RESOLUTION_NOTE, now).await?;
                continue;
            };
            let mut names = self
                .health()
                .unevaluated
                .cause(monitors, found, now)
                .affected;
            names.truncate(AFFECTED_MAX);
            let open = self.system.get_mut(&key).and_then(|log| log.open.as_mut());
            if let Some(open) = open.filter(|_| names != details.affected) {
                let revised = outages::relist(open, names);
                self.save_revised(revised).await?;
            }
        }
        Ok(())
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
