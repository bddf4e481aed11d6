//! The `region_lost` system incidents. A region without agents has one in the project that owns it,
//! and in each trusted project that uses it. An untrusted project has one only if a monitor needs the region.

use std::collections::BTreeSet;

use vigilmon_common::fleet::presence::{Effect, Input};
use vigilmon_common::fleet::system::Cause;
use vigilmon_common::fleet::unevaluated::lacks_agents;
use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::VoteState;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::plural::pluralize;
use vigilmon_common::time::Time;

use super::health::{ProjectHealth, REPORTS_PER_TICK};
use super::{Failure, Fleet, ProjectFleet};

impl Fleet {
    pub(super) async fn review_presence(&mut self, now: Time) -> Result<(), Failure> {
        let recount = self.health.shared_agents_changed;
        let due: Vec<_> = (self.health.projects.values_mut())
            .filter_map(|health| {
                let effects = health.presence_due(recount, now);
                (!effects.is_empty()).then(|| (health.project.clone(), effects))
            })
            .take(REPORTS_PER_TICK)
            .collect();
        // If the limit was reached, the next tick continues with the remaining projects.
        self.health.shared_agents_changed = recount && due.len() == REPORTS_PER_TICK;
        for (project, effects) in due {
            self.in_project(project)
                .presence_effects(effects, now)
                .await?;
        }
        Ok(())
    }
}

impl ProjectHealth {
    fn presence_due(&mut self, recount: bool, now: Time) -> Vec<Effect> {
        if recount && !self.project.id.is_default() {
            let directory = self.project.directory.read();
            for region in self.monitored.keys() {
                let count = directory.connected_agents(region);
                self.presence.on(region, Input::Agents(count), now);
            }
        }
        let project = &self.project;
        let is_optional = |region: &Region| {
            !project.settings().trusted && !project.directory.read().regions().contains_key(region)
        };
        self.presence.due(is_optional, now)
    }
}

impl ProjectFleet<'_> {
    /// Call this after an agent in one of the project's own regions has connected or disconnected.
    pub(super) async fn update_presence(
        &mut self,
        region: &Region,
        now: Time,
    ) -> Result<(), Failure> {
        // The other projects follow in the next tick, so that the agent does not wait for them.
        self.fleet.health.shared_agents_changed |= self.project.id.is_default();
        let count = self.directory.read().connected_agents(region);
        let health = self.health();
        health.has_agents |= count > 0;
        health.presence.on(region, Input::Agents(count), now);
        let effects = health.presence_due(false, now);
        self.presence_effects(effects, now).await
    }

    /// Updates the monitor counts of the regions. Each change is a monitor's new and previous state.
    pub(super) async fn count_monitors<'a>(
        &mut self,
        changed: impl IntoIterator<Item = (Option<&'a CompactMonitor>, Option<&'a CompactMonitor>)>,
        now: Time,
    ) -> Result<(), Failure> {
        let monitored = &mut self.health().monitored;
        let mut moved = BTreeSet::new();
        for (after, before) in changed {
            let (after, before) = (active_regions(after), active_regions(before));
            for region in after.iter().filter(|r| !before.contains(r)) {
                *monitored.entry(region.clone()).or_default() += 1;
                moved.insert(region.clone());
            }
            for region in before.iter().filter(|r| !after.contains(r)) {
                let count = monitored.entry(region.clone()).or_default();
                *count = count.saturating_sub(1);
                moved.insert(region.clone());
            }
        }
        for region in moved {
            self.recount(&region, now).await?;
            let owner = self.context.projects.region_owner(&region);
            if owner.is_some_and(|owner| owner != self.project.id) {
                self.fleet.in_default().recount(&region, now).await?;
            }
        }
        Ok(())
    }

    async fn recount(&mut self, region: &Region, now: Time) -> Result<(), Failure> {
        let agents = self.directory.read().connected_agents(region);
        let monitors = self.fleet.health.assigned(self.project.id, region);
        let health = self.health();
        // The project has no agent count yet for a shared region that it has not used before.
        health.presence.on(region, Input::Agents(agents), now);
        health.presence.on(region, Input::Monitors(monitors), now);
        let effects = health.presence_due(false, now);
        self.presence_effects(effects, now).await
    }

    pub(super) async fn presence_effects(
        &mut self,
        effects: Vec<Effect>,
        now: Time,
    ) -> Result<(), Failure> {
        for effect in effects {
            match effect {
                Effect::Lost { region, since } => self.region_lost(&region, since, now).await?,
                Effect::Back { region } => {
                    self.resolve_cause(ReasonCode::RegionLost, region.as_str(), now)
                        .await?;
                }
            }
        }
        Ok(())
    }

    async fn region_lost(
        &mut self,
        region: &Region,
        since: Time,
        now: Time,
    ) -> Result<(), Failure> {
        // The agent counts of shared regions can be a few ticks old.
        if self.directory.read().connected_agents(region) > 0 {
            return Ok(());
        }
        let (down, unknown) = self.affected(region, since, now).await;
        let display_name = self.directory.read().display_name(region);
        let count = self.fleet.health.assigned(self.project.id, region);
        let count = pluralize(count, "monitor");
        let mut summary = format!("{display_name} has no agent; {count} assigned to it");
        if !down.is_empty() {
            summary.push_str(&format!(", {} down in other regions", down.len()));
        }
        if !unknown.is_empty() {
            summary.push_str(&format!(", {} now unknown", unknown.len()));
        }
        let cause = Cause {
            code: ReasonCode::RegionLost,
            resource: region.as_str().to_owned(),
            summary,
            affected: [down, unknown].concat(),
            since,
            project: self.project.id,
        };
        self.open_system(cause, now).await
    }

    /// The sorted names of a lost region's monitors that are down elsewhere, and of those that have
    /// become unknown without it.
    async fn affected(
        &self,
        region: &Region,
        since: Time,
        now: Time,
    ) -> (Vec<String>, Vec<String>) {
        let assigned: Vec<MonitorId> = {
            let directory = self.directory.read();
            let monitors = directory.monitors();
            let assigned = monitors.filter(|monitor| monitor.spec.regions.contains(region));
            assigned.map(|monitor| monitor.id).collect()
        };
        // The region's votes expire at this moment, and owners expire votes after each message.
        self.views(&[]).await;
        let views = self.views(&assigned).await.unwrap_or_default();
        let directory = self.directory.read();
        let with_agents = directory.regions_with_agents(now);
        let has_agent = |region: &Region| with_agents.contains(region);
        let (mut down, mut unknown) = (Vec::new(), Vec::new());
        for monitor in directory.monitors() {
            let Some(view) = views.get(&monitor.id) else {
                continue;
            };
            let name = monitor.spec.name.to_string();
            if view
                .regions
                .iter()
                .any(|r| r.vote_state == VoteState::Failing)
            {
                down.push(name);
            } else if view.since >= since && lacks_agents(view, has_agent) {
                unknown.push(name);
            }
        }
        down.sort();
        unknown.sort();
        (down, unknown)
    }
}

/// The regions that check a monitor. A paused monitor has none.
fn active_regions(monitor: Option<&CompactMonitor>) -> &[Region] {
    monitor
        .filter(|m| !m.paused)
        .map_or(&[], |m| &m.spec.regions)
}
