//! Detects and reports quarantined regions, and blind regions, which cannot reach their reference
//! targets. The shard owners are updated after the incident is committed.
//!
//! A region's state is decided once, and stored as an incident of the project that owns the region.
//! Monitors of untrusted projects do not count toward the quarantine of a shared region. Each other
//! project that uses the region gets a separate incident, which has no effect on that state. An untrusted
//! project gets it only if the region affects one of its monitors.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use vigilmon_common::decide::Status;
use vigilmon_common::fleet::quarantine::{Connectivity, Effect, Failing, RegionObservations};
use vigilmon_common::fleet::system::{self, Cause};
use vigilmon_common::id::ProjectId;
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::plural::pluralize;
use vigilmon_common::time::Time;

use super::health::{ProjectHealth, REPORTS_PER_TICK};
use super::{Failure, Fleet, ProjectFleet};
use crate::engine::directory::Key;
use crate::engine::owner::ShardMessage;
use crate::engine::projects::ProjectState;

const CODE: ReasonCode = ReasonCode::RegionQuarantined;
/// A placeholder for the name of another project's monitor, which the region's owner must not see.
const UNNAMED: &str = "";

/// A monitor that fails in one region while the other regions see it up.
struct Outvoted {
    monitor: Arc<CompactMonitor>,
    region: Region,
    since: Time,
}

type ByProject = BTreeMap<ProjectId, Vec<Outvoted>>;

/// What a project's incident reports about a region.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Reported {
    Blind,
    /// The names of the project's monitors that have failed there.
    Quarantined(BTreeSet<String>),
}

impl Reported {
    pub(super) fn of(incident: &Incident) -> Self {
        match &incident.subject {
            Subject::System(details) if !incident.affected_regions.is_empty() => {
                Self::Quarantined(details.affected.iter().cloned().collect())
            }
            Subject::System(_) | Subject::Monitor(_) => Self::Blind,
        }
    }
}

impl Fleet {
    pub(super) async fn review_quarantine(&mut self, now: Time) -> Result<(), Failure> {
        let outvoted = self.outvoted();
        let mut changed = false;
        for owner in self.health.with_agents() {
            for (region, effect) in self.evaluate_regions(&owner, &outvoted, now) {
                changed = true;
                let mut fleet = self.in_project(Arc::clone(&owner));
                fleet.quarantine_effect(&region, effect, now).await?;
            }
        }
        if changed {
            self.publish_quarantined().await;
        }
        self.report_shared_regions(&outvoted, now).await
    }

    pub(super) async fn publish_quarantined(&self) {
        let regions = self.health.quarantined();
        for owner in self.owners.iter() {
            // Sending fails only while the engine is stopping.
            let _ = owner.send(ShardMessage::Quarantined(regions.clone())).await;
        }
    }

    fn outvoted(&self) -> ByProject {
        let mut all = ByProject::new();
        // A copy, because shard owners must not wait for the directories.
        let cached = self.context.outvoted.read().clone();
        for (id, regions) in cached {
            let project = self.context.projects.owner(&Key::Monitor(id));
            let Some(monitor) = project.directory.read().monitor_by_id(id).cloned() else {
                continue;
            };
            let found = regions.into_iter().map(|one| Outvoted {
                monitor: Arc::clone(&monitor),
                region: one.region,
                since: one.since,
            });
            all.entry(project.id).or_default().extend(found);
        }
        all
    }

    /// Evaluates the regions that a project owns.
    fn evaluate_regions(
        &mut self,
        owner: &Arc<ProjectState>,
        outvoted: &ByProject,
        now: Time,
    ) -> Vec<(Region, Effect)> {
        let monitors = self.counted_monitors(owner);
        let mut regions: BTreeMap<&Region, RegionObservations<'_>> = BTreeMap::new();
        for (region, &count) in &monitors {
            // A region with no monitors that count must still be able to recover.
            regions.entry(region).or_default().monitors = count.max(1);
        }
        let directory = owner.directory.read();
        // An agent that runs no checks cannot detect that it is blind.
        let checking = directory.agents().iter().filter(|&(&id, agent)| {
            let rejected: BTreeSet<_> = agent.rejected.iter().map(|it| it.monitor).collect();
            let is_accepted =
                |it: &_| self.assignments.is_assigned(id, it) && !rejected.contains(it);
            let declined = self.context.dispatch.count_declined(id, is_accepted);
            agent.session.is_some() && agent.monitors > agent.rejected.len() + declined
        });
        for (_, agent) in checking {
            if let Some(seen) = regions.get_mut(&agent.record.region) {
                let faults = agent.health.as_ref().map_or(&[][..], |it| &it.faults);
                let connectivity = Connectivity::of(faults, now.since(agent.since));
                seen.connectivity = seen.connectivity.max(Some(connectivity));
            }
        }
        let counts = |project: ProjectId| {
            project == owner.id
                || (owner.id.is_default() && self.context.projects.get(project).settings().trusted)
        };
        let counting = outvoted.iter().filter(|(project, _)| counts(**project));
        // An inverted monitor fails where the network works.
        let failures = counting.flat_map(|(_, found)| found);
        for one in failures.filter(|one| !one.monitor.spec.invert) {
            let is_own = directory.regions().contains_key(&one.region);
            if let Some(seen) = regions.get_mut(&one.region).filter(|_| is_own) {
                let spec = &one.monitor.spec;
                seen.failures.push(Failing {
                    name: match one.monitor.project == owner.id {
                        true => spec.name.as_str(),
                        false => UNNAMED,
                    },
                    host: spec.kind.host(),
                    since: one.since,
                });
            }
        }
        let monotonic = self.context.clock.monotonic();
        self.health.of(owner).quarantine.on(regions, monotonic)
    }

    /// The regions in use, each with the number of monitors that count toward its quarantine. This
    /// includes the shared regions that the project uses, because the number of regions limits how
    /// many can be quarantined.
    fn counted_monitors(&mut self, owner: &Arc<ProjectState>) -> BTreeMap<Region, usize> {
        let own = self.health.of(owner).used_regions();
        let mut all: BTreeMap<_, _> = own.map(|(region, n)| (region.clone(), n)).collect();
        if !owner.id.is_default() {
            return all;
        }
        let directory = owner.directory.read();
        let others = self.health.projects.values();
        for other in others.filter(|it| it.project.id != owner.id) {
            let is_trusted = other.project.settings().trusted;
            for (region, count) in other.used_regions() {
                let count = if is_trusted { count } else { 0 };
                if let Some(total) = all.get_mut(region) {
                    *total += count;
                } else if directory.regions().contains_key(region) {
                    all.insert(region.clone(), count);
                }
            }
        }
        all
    }

    /// Makes the incidents of the other projects follow the state of the shared regions.
    async fn report_shared_regions(
        &mut self,
        outvoted: &ByProject,
        now: Time,
    ) -> Result<(), Failure> {
        let impaired = self.impaired_shared_regions();
        let others = self.health.projects.values();
        let due: Vec<_> = others
            .filter(|it| !it.project.id.is_default())
            .filter(|it| !impaired.is_empty() || !it.reported.is_empty())
            .filter_map(|health| {
                let outvoted = outvoted.get(&health.project.id);
                let desired = health.to_report(&impaired, outvoted.map_or(&[], Vec::as_slice));
                (desired != health.reported).then(|| (Arc::clone(&health.project), desired))
            })
            .take(REPORTS_PER_TICK)
            .collect();
        for (project, desired) in due {
            self.in_project(project).report_shared(desired, now).await?;
        }
        Ok(())
    }

    /// The regions of `default` that are blind or quarantined, and whether each is quarantined.
    fn impaired_shared_regions(&mut self) -> BTreeMap<Region, bool> {
        let default = self.context.projects.default_project();
        let quarantine = &self.health.of(default).quarantine;
        let quarantined = quarantine.regions();
        let directory = default.directory.read();
        let impaired = directory
            .regions()
            .keys()
            .filter(|r| quarantine.has_reported(r));
        impaired
            .map(|region| (region.clone(), quarantined.contains(region)))
            .collect()
    }
}

impl ProjectHealth {
    fn to_report(
        &self,
        impaired: &BTreeMap<Region, bool>,
        outvoted: &[Outvoted],
    ) -> BTreeMap<Region, Reported> {
        let report = |(region, _): (&Region, usize)| {
            if !*impaired.get(region)? {
                return Some((region.clone(), Reported::Blind));
            }
            // The list only grows, so that the resolution shows what the incident was about.
            let mut names = match self.reported.get(region) {
                Some(Reported::Quarantined(names)) => names.clone(),
                Some(Reported::Blind) | None => BTreeSet::new(),
            };
            let failing = outvoted.iter().filter(|one| one.region == *region);
            names.extend(failing.map(|one| one.monitor.spec.name.to_string()));
            Some((region.clone(), Reported::Quarantined(names)))
        };
        let is_trusted = self.project.settings().trusted;
        let is_affected = |(region, _): &(&Region, usize)| {
            is_trusted
                || self.reported.contains_key(*region)
                || self.needed_blind.contains(*region)
                || outvoted.iter().any(|one| one.region == **region)
        };
        self.used_regions()
            .filter(is_affected)
            .filter_map(report)
            .collect()
    }
}

impl ProjectFleet<'_> {
    async fn quarantine_effect(
        &mut self,
        region: &Region,
        effect: Effect,
        now: Time,
    ) -> Result<(), Failure> {
        match effect {
            Effect::Quarantined(mut names) => {
                names.retain(|name| name != UNNAMED);
                self.report_quarantined(region, names, now).await
            }
            Effect::Blind(lasted) => self.report_blind(region, now - lasted, now).await,
            Effect::Over => self.resolve_cause(CODE, region.as_str(), now).await,
        }
    }

    async fn report_shared(
        &mut self,
        desired: BTreeMap<Region, Reported>,
        now: Time,
    ) -> Result<(), Failure> {
        let before = std::mem::replace(&mut self.health().reported, desired.clone());
        for region in before.keys().filter(|r| !desired.contains_key(*r)) {
            self.resolve_cause(CODE, region.as_str(), now).await?;
        }
        for (region, report) in desired {
            match (before.get(&region), report) {
                (Some(Reported::Blind), Reported::Blind) => {}
                (_, Reported::Blind) => self.report_blind(&region, now, now).await?,
                // An incident that was resolved manually stays resolved.
                (Some(Reported::Quarantined(_)), Reported::Quarantined(_))
                    if !self.is_open(CODE, region.as_str()) => {}
                (_, Reported::Quarantined(names)) => {
                    let names = names.into_iter().collect();
                    self.report_quarantined(&region, names, now).await?;
                }
            }
        }
        Ok(())
    }

    async fn report_quarantined(
        &mut self,
        region: &Region,
        names: Vec<String>,
        now: Time,
    ) -> Result<(), Failure> {
        let display_name = self.directory.read().display_name(region);
        let failed = match names.len() {
            0 => "monitors of other projects".to_owned(),
            count => pluralize(count, "monitor"),
        };
        let summary = format!(
            "{display_name} is quarantined: {failed} failed there while up in the other regions"
        );
        let cause = self.region_cause(region, summary, names, now);
        self.save_quarantine(cause, vec![region.clone()], now).await
    }

    async fn report_blind(
        &mut self,
        region: &Region,
        since: Time,
        now: Time,
    ) -> Result<(), Failure> {
        let display_name = self.directory.read().display_name(region);
        let names = self.unknown_in(region);
        let unknown = match names.len() {
            0 => String::new(),
            1 => "; 1 monitor is unknown".to_owned(),
            count => format!("; {count} monitors are unknown"),
        };
        let summary =
            format!("{display_name} is blind: its reference targets are unreachable{unknown}");
        let cause = self.region_cause(region, summary, names, since);
        self.save_quarantine(cause, Vec::new(), now).await
    }

    fn region_cause(
        &self,
        region: &Region,
        summary: String,
        affected: Vec<String>,
        since: Time,
    ) -> Cause {
        Cause {
            code: CODE,
            resource: region.to_string(),
            summary,
            affected,
            since,
            project: self.project.id,
        }
    }

    fn unknown_in(&self, region: &Region) -> Vec<String> {
        let mut monitors: Vec<_> = self.directory.read().monitors().cloned().collect();
        monitors.retain(|one| one.spec.regions.contains(region));
        let statuses = self.project.statuses.read();
        monitors.retain(|one| statuses.get(&one.id).map(|it| it.status) == Some(Status::Unknown));
        monitors
            .iter()
            .map(|one| one.spec.name.to_string())
            .collect()
    }

    /// Opens or revises a region's incident. `affected_regions` records whether the region abstains.
    async fn save_quarantine(
        &mut self,
        cause: Cause,
        affected_regions: Vec<Region>,
        now: Time,
    ) -> Result<(), Failure> {
        let key = cause.key();
        let open = self.system.get(&key).and_then(|log| log.open.as_ref());
        // A change between blind and quarantined needs a new notification.
        if open.is_some_and(|open| open.affected_regions != affected_regions) {
            self.close_system(&key, now).await?;
        }
        if let Some(open) = self.system.get_mut(&key).and_then(|log| log.open.as_mut()) {
            if !system::revise(open, cause) {
                return Ok(());
            }
            let revised = open.clone();
            return self.save_revised(revised).await;
        }
        let (opened, first) = self.begin_system(cause, now, |opened| {
            opened.affected_regions = affected_regions
        });
        self.system_changed(opened, first, now).await
    }
}
