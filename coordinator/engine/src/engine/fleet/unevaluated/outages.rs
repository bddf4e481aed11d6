//! Opens, updates and resolves the system incidents for outages below the quorum. The rules are in
//! [`vigilmon_common::fleet::unevaluated::outages`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use vigilmon_common::decide::{Status, Unreported, View};
use vigilmon_common::fleet::system::{self, Cause};
use vigilmon_common::fleet::unevaluated::outages::{self, Condition};
use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::{AFFECTED_MAX, Author, Incident, Subject};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::audience::{Audience, OPENED_MAX};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Views, take_views};
use crate::engine::fleet::health::ProjectHealth;
use crate::engine::fleet::{Failure, Fleet, ProjectFleet};
use crate::engine::projects::ProjectState;

/// The inputs of one project's review.
struct Review {
    project: Arc<ProjectState>,
    active: Vec<Arc<Incident>>,
    /// The monitors that are failing without a quorum or were already reported, by name.
    monitors: BTreeMap<String, Arc<CompactMonitor>>,
}

impl Fleet {
    pub(super) async fn review_outages(&mut self, now: Time) -> Result<(), Failure> {
        let projects = self.health.projects.values_mut();
        let reviews: Vec<Review> = projects
            .filter_map(|it| it.begin_outage_review(now))
            .collect();
        let monitors = reviews.iter().flat_map(|review| review.monitors.values());
        let ids: Vec<MonitorId> = monitors.map(|monitor| monitor.id).collect();
        let Some(mut all) = self.views_in_any_project(&ids).await else {
            return Ok(());
        };
        for review in reviews {
            let ids = review.monitors.values().map(|monitor| monitor.id);
            let views = take_views(&mut all, &review.project, ids);
            let mut fleet = self.in_project(Arc::clone(&review.project));
            fleet.update_outages(&review, &views, now).await?;
        }
        Ok(())
    }
}

impl ProjectHealth {
    /// `None` if no review is due, or if there is nothing to review.
    fn begin_outage_review(&mut self, now: Time) -> Option<Review> {
        if !self.unevaluated.outages.begin_review(now) {
            return None;
        }
        let active = self.active_outages();
        let monitors = outage_candidates(&self.project, &reported_monitors(&active));
        if active.is_empty() && monitors.is_empty() {
            // Forgets the conditions that had not lasted long enough.
            self.unevaluated.outages.settle(BTreeMap::new(), now);
            return None;
        }
        Some(Review {
            project: Arc::clone(&self.project),
            active,
            monitors,
        })
    }

    pub(super) fn active_outages(&mut self) -> Vec<Arc<Incident>> {
        let shared = &self.project.incidents;
        let mut active = match &self.unevaluated.outages.incidents {
            Some(ids) => ids.iter().filter_map(|id| shared.get(*id)).collect(),
            None => shared.all(),
        };
        active.retain(|incident| outages::is_active(incident));
        self.unevaluated.outages.incidents = Some(active.iter().map(|one| one.id).collect());
        active
    }
}

impl ProjectFleet<'_> {
    async fn update_outages(
        &mut self,
        review: &Review,
        views: &Views,
        now: Time,
    ) -> Result<(), Failure> {
        let Review {
            active, monitors, ..
        } = review;
        let reported = reported_monitors(active);
        let with_agents = self.directory.read().regions_with_agents(now);

        let removed = |name: &&str| ((*name).to_owned(), Condition::Removed);
        let mut current: BTreeMap<_, _> = reported.iter().map(removed).collect();
        let mut overdue = Vec::new();
        for (name, monitor) in monitors {
            let unreported = self.project.unreported.read().get(&monitor.id).copied();
            let condition = views
                .get(&monitor.id)
                .map_or(Condition::Undetermined, |view| {
                    let incident = view.incident.and_then(|id| self.project.incidents.get(id));
                    let outages = &self.health().unevaluated.outages;
                    outages.classify(
                        &monitor.spec,
                        view,
                        unreported,
                        incident.as_deref(),
                        &with_agents,
                        now,
                    )
                });
            if unreported == Some(Unreported::Outage) {
                overdue.push((name.clone(), condition));
            }
            current.insert(name.clone(), condition);
        }
        let mut settled = self.health().unevaluated.outages.settle(current, now);
        // These have already lasted long enough.
        settled.extend(overdue);
        for incident in active {
            self.end_outages(incident, &settled, now).await?;
        }
        if !self.health().unevaluated.outages.is_group_due(now) {
            return Ok(());
        }
        let new: Vec<_> = settled
            .iter()
            .filter(|(name, state)| **state == Condition::Down && !reported.contains(name.as_str()))
            .filter_map(|(name, _)| monitors.get(name))
            .filter_map(|monitor| Some((&**monitor, views.get(&monitor.id)?)))
            .collect();
        self.report_outages(&new, &with_agents, now).await
    }

    /// Removes the monitors whose outage has ended from an incident, and resolves it with the last.
    async fn end_outages(
        &mut self,
        incident: &Incident,
        settled: &BTreeMap<String, Condition>,
        now: Time,
    ) -> Result<(), Failure> {
        let (mut ended, mut remaining) = (Vec::new(), Vec::new());
        for name in outages::monitors_of(incident).unwrap_or_default() {
            match settled.get(name).filter(|state| state.end().is_some()) {
                Some(state) => ended.push((name.as_str(), *state)),
                None => remaining.push(name.clone()),
            }
        }
        if ended.is_empty() {
            return Ok(());
        }
        let key = system::key_of(incident).filter(|_| incident.is_open());
        let revised = match key.and_then(|key| self.system.get_mut(&key)) {
            Some(log) if remaining.is_empty() => {
                let (resolution, note) = outages::resolution(&ended);
                let author = Author { by: None, note };
                return match log.close(resolution, now, author, None, now) {
                    Some(closed) => self.system_changed(*closed, Vec::new(), now).await,
                    None => Ok(()),
                };
            }
            Some(log) => log.open.as_mut().map(|open| relist(open, remaining)),
            // Resolved manually. Read it again, in case a comment was added during the review.
            None => (self.project.incidents.get(incident.id))
                .map(|closed| relist(&mut Incident::clone(&closed), remaining)),
        };
        match revised {
            Some(revised) => self.save_revised(revised).await,
            None => Ok(()),
        }
    }

    async fn report_outages(
        &mut self,
        monitors: &[(&CompactMonitor, &View)],
        with_agents: &BTreeSet<Region>,
        now: Time,
    ) -> Result<(), Failure> {
        let routing = self.project.routing();
        let mut groups: BTreeMap<Audience, Vec<(&str, &View)>> = BTreeMap::new();
        for (monitor, view) in monitors {
            let audience = Audience::of(&monitor.spec, &routing, now);
            if !audience.is_silenced() {
                let group = groups.entry(audience).or_default();
                group.push((monitor.spec.name.as_str(), view));
            }
        }
        if groups.is_empty() || !self.health().unevaluated.outages.begin_group(now) {
            return Ok(());
        }
        let mut batches = Vec::new();
        for (audience, group) in &groups {
            batches.extend(group.chunks(AFFECTED_MAX).map(|batch| (audience, batch)));
        }
        for (audience, batch) in batches.into_iter().take(OPENED_MAX) {
            let about = self.unused_subject(ReasonCode::RegionLost, outages::resource);
            let cause = Cause {
                project: self.project.id,
                ..outages::cause(about, batch, with_agents, now)
            };
            let (incident, first) = self.begin_system(cause, now, |it| audience.address(it));
            let active = self
                .health()
                .unevaluated
                .outages
                .incidents
                .get_or_insert_default();
            active.push(incident.id);
            self.system_changed(incident, first, now).await?;
        }
        Ok(())
    }
}

pub(super) fn reported_monitors(active: &[Arc<Incident>]) -> BTreeSet<&str> {
    let lists = active.iter().filter_map(|it| outages::monitors_of(it));
    lists.flatten().map(String::as_str).collect()
}

fn outage_candidates(
    project: &ProjectState,
    reported: &BTreeSet<&str>,
) -> BTreeMap<String, Arc<CompactMonitor>> {
    let directory = project.directory.read();
    let statuses = project.statuses.read();
    // This runs every few seconds. Scanning the statuses avoids two lookups per monitor.
    let failing = statuses
        .iter()
        .filter(|(_, it)| it.status == Status::Unknown && it.failing)
        .filter_map(|(id, _)| directory.monitor_by_id(*id));
    let unreported = project.unreported.read();
    let unreported = unreported
        .iter()
        .filter(|(_, it)| **it != Unreported::Unevaluated)
        .filter_map(|(id, _)| directory.monitor_by_id(*id));
    let reported = reported
        .iter()
        .filter_map(|name| directory.monitor_named(&Name::parse(name).ok()?));
    failing
        .chain(unreported)
        .chain(reported)
        .map(|monitor| (monitor.spec.name.to_string(), Arc::clone(monitor)))
        .collect()
}

/// Replaces the monitors that an incident lists and returns a copy. The summary is kept, so that the
/// resolution has the same title as the first notification.
pub(super) fn relist(incident: &mut Incident, monitors: Vec<String>) -> Incident {
    if let Subject::System(details) = &mut incident.subject {
        details.affected = monitors;
    }
    incident.clone()
}
