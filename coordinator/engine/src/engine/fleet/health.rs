//! Per-project state from which the fleet owner opens and resolves system incidents.
//!
//! A project that was created after the start has no entry until it has a monitor or an agent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::fleet::capacity::LogLimiter;
use vigilmon_common::fleet::presence::{self, Presence, WARM_UP};
use vigilmon_common::fleet::quarantine::{Quarantine, Thresholds};
use vigilmon_common::fleet::unevaluated::Watch;
use vigilmon_common::id::ProjectId;
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::name::Region;
use vigilmon_common::notify::audience::Backoffs;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::session::agent::MONITORS_MAX;
use vigilmon_common::time::Time;

use super::declines::Declines;
use super::quarantine::Reported;
use super::{Fleet, ProjectFleet};
use crate::engine::context::EngineContext;
use crate::engine::projects::ProjectState;

/// The most projects in which one tick reports a change of a shared region. Each report is a commit,
/// during which the fleet owner serves no command.
pub(super) const REPORTS_PER_TICK: usize = 50;

/// The entries of all projects. `default` always has one.
pub(super) struct Health {
    pub(super) projects: BTreeMap<ProjectId, ProjectHealth>,
    /// Whether a project may not have seen the latest agent counts of the shared regions.
    pub(super) shared_agents_changed: bool,
    /// As last sent to the shard owners.
    pub(super) declines: Declines,
    capacity_log: LogLimiter,
    started: Time,
    thresholds: Thresholds,
}

pub(super) struct ProjectHealth {
    pub(super) project: Arc<ProjectState>,
    /// The number of its active monitors in each region that it uses or has used.
    pub(super) monitored: BTreeMap<Region, u32>,
    /// Whether it has or had an agent of its own.
    pub(super) has_agents: bool,
    pub(super) presence: Presence,
    /// Covers only its own regions.
    pub(super) quarantine: Quarantine,
    /// The blind or quarantined shared regions that were reported to it.
    pub(super) reported: BTreeMap<Region, Reported>,
    /// The blind regions without which one of its monitors has no verdict.
    pub(super) needed_blind: BTreeSet<Region>,
    pub(super) unevaluated: Watch,
    pub(super) backoffs: Backoffs,
    /// The monotonic time until which a `clock_off` incident from before the start stays open.
    pub(super) skew_unknown_until: Duration,
    /// Since when at least one of its agents has been overloaded.
    pub(super) overloaded_since: Option<Time>,
}

impl Health {
    pub(super) fn load(context: &EngineContext) -> Self {
        let (started, thresholds) = (context.clock.now(), context.constants.quarantine);
        let load = |project: Arc<ProjectState>| {
            let mut health = ProjectHealth::new(project, thresholds, started);
            health.skew_unknown_until = context.clock.monotonic() + WARM_UP;
            health.count_stored_monitors();
            (health.project.id, health)
        };
        let mut health = Self {
            projects: context.projects.all().into_iter().map(load).collect(),
            shared_agents_changed: false,
            declines: Declines::new(),
            capacity_log: LogLimiter::default(),
            started,
            thresholds,
        };
        health.load_presence(context);
        health
    }

    fn load_presence(&mut self, context: &EngineContext) {
        let mut counts = BTreeMap::new();
        for (&project, health) in &self.projects {
            for region in health.monitored.keys() {
                for project in std::iter::once(project).chain(context.projects.region_owner(region))
                {
                    let entry = counts.entry((project, region.clone()));
                    entry.or_insert_with(|| self.assigned(project, region));
                }
            }
        }
        for ((project, region), count) in counts {
            if let Some(health) = self.projects.get_mut(&project) {
                let input = presence::Input::Monitors(count);
                health.presence.on(&region, input, self.started);
            }
        }
    }

    /// The number of a project's active monitors in a region. For `default`, it includes those of the
    /// other projects, which can use no other project's regions.
    pub(super) fn assigned(&self, project: ProjectId, region: &Region) -> u32 {
        let count = |health: &ProjectHealth| health.monitored.get(region).copied();
        match project.is_default() {
            true => self.projects.values().filter_map(count).sum(),
            false => self.projects.get(&project).and_then(count).unwrap_or(0),
        }
    }

    pub(super) fn of(&mut self, project: &Arc<ProjectState>) -> &mut ProjectHealth {
        let new = || ProjectHealth::new(Arc::clone(project), self.thresholds, self.started);
        self.projects.entry(project.id).or_insert_with(new)
    }

    /// The regions that abstain from voting, sorted.
    pub(super) fn quarantined(&self) -> Vec<Region> {
        let all = self.projects.values();
        let all: BTreeSet<_> = all.flat_map(|it| it.quarantine.regions()).collect();
        all.into_iter().collect()
    }

    /// The projects that have or had agents of their own, and `default`.
    pub(super) fn with_agents(&self) -> Vec<Arc<ProjectState>> {
        let all = self.projects.values();
        all.filter(|it| it.has_agents || it.project.id.is_default())
            .map(|it| Arc::clone(&it.project))
            .collect()
    }

    /// Shifts all timestamps after the wall clock was changed.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            projects,
            shared_agents_changed: _,
            declines: _,
            capacity_log: _,
            started,
            thresholds: _,
        } = self;
        *started = started.moved(by_millis);
        for health in projects.values_mut() {
            let ProjectHealth {
                project: _,
                monitored: _,
                has_agents: _,
                presence,
                quarantine: _,
                // These times are those of published incidents.
                reported: _,
                needed_blind: _,
                unevaluated,
                backoffs,
                skew_unknown_until: _,
                // This is compared with the published times of incidents.
                overloaded_since: _,
            } = health;
            presence.clock_set(by_millis);
            unevaluated.clock_set(by_millis);
            backoffs.clock_set(by_millis);
        }
    }
}

impl ProjectHealth {
    /// Continues from the project's open incidents.
    fn new(project: Arc<ProjectState>, thresholds: Thresholds, started: Time) -> Self {
        let lost = open_region_incidents(&project, ReasonCode::RegionLost);
        let (own, shared) = quarantine_incidents(&project);
        let has_agents = !project.directory.read().agents().is_empty();
        let reported = |(region, open): (_, Arc<Incident>)| (region, Reported::of(&open));
        Self {
            project,
            monitored: BTreeMap::new(),
            has_agents,
            presence: Presence::new(started, lost.into_keys()),
            quarantine: Quarantine::new(thresholds, own.values().map(Arc::as_ref)),
            reported: shared.into_iter().map(reported).collect(),
            needed_blind: BTreeSet::new(),
            unevaluated: Watch::new(started),
            backoffs: Backoffs::default(),
            skew_unknown_until: Duration::ZERO,
            overloaded_since: None,
        }
    }

    fn count_stored_monitors(&mut self) {
        let directory = self.project.directory.read();
        let active = directory.monitors().filter(|it| !it.paused);
        let mut counts: BTreeMap<&Region, u32> = BTreeMap::new();
        for region in active.flat_map(|monitor| &monitor.spec.regions) {
            *counts.entry(region).or_default() += 1;
        }
        self.monitored = counts
            .into_iter()
            .map(|(region, count)| (region.clone(), count))
            .collect();
    }

    /// The regions in which it has active monitors, and how many.
    pub(super) fn used_regions(&self) -> impl Iterator<Item = (&Region, usize)> {
        let used = self.monitored.iter().filter(|(_, count)| **count > 0);
        used.map(|(region, count)| (region, *count as usize))
    }
}

impl Fleet {
    /// Drops the entries of projects that were removed.
    pub(super) async fn forget_removed_projects(&mut self) {
        let projects = &self.context.projects;
        let entries = &mut self.health.projects;
        let removed = entries.extract_if(.., |id, _| projects.find(*id).is_none());
        if removed.count() > 0 {
            // The ID of a quarantined region may be used again.
            self.publish_quarantined().await;
        }
    }
}

impl ProjectFleet<'_> {
    pub(super) fn health(&mut self) -> &mut ProjectHealth {
        self.fleet.health.of(&self.project)
    }

    /// Logs the project's own regions in which an agent has more monitors than it accepts.
    pub(super) fn log_capacity(&mut self) {
        let now = self.context.clock.monotonic();
        let directory = self.directory.read();
        for (region, load) in directory.loads() {
            if self.fleet.health.capacity_log.should_log(region, load, now) {
                tracing::warn!(
                    %region, assigned = load.busiest(), limit = MONITORS_MAX,
                    agents_needed = load.agents_needed(),
                    "an agent has more monitors than it can check; add agents to the region"
                );
            }
        }
    }
}

/// The regions that were quarantined when the engine stopped, sorted.
pub(crate) fn stored_quarantines(context: &EngineContext) -> Vec<Region> {
    Health::load(context).quarantined()
}

type ByRegion = BTreeMap<Region, Arc<Incident>>;

/// The open `region_quarantined` incidents for the project's own regions, and for shared regions.
fn quarantine_incidents(project: &ProjectState) -> (ByRegion, ByRegion) {
    let all = open_region_incidents(project, ReasonCode::RegionQuarantined);
    let directory = project.directory.read();
    all.into_iter().partition(|(region, _)| {
        project.id.is_default() || directory.regions().contains_key(region)
    })
}

fn open_region_incidents(project: &ProjectState, code: ReasonCode) -> ByRegion {
    let all = project.incidents.all().into_iter();
    all.filter(|incident| incident.is_open() && incident.reason.code == code)
        .filter_map(|incident| {
            let Subject::System(details) = &incident.subject else {
                return None;
            };
            Some((Region::parse(&details.resource).ok()?, incident))
        })
        .collect()
}

#[cfg(test)]
mod tests;
