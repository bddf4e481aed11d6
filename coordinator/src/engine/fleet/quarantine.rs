//! Quarantined and blind regions: counted here, committed as incidents, then told to the shard owners.

use std::collections::BTreeMap;

use vigilmon_common::decide::Status;
use vigilmon_common::fleet::quarantine::{Effect, Failing, Seen, Sight};
use vigilmon_common::fleet::system::{self, Cause, cause_key};
use vigilmon_common::id::ProjectId;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::plural::counted;
use vigilmon_common::time::Time;

use super::{Failure, ProjectFleet};
use crate::engine::owner::ShardMessage;
use crate::store::Change;

const CODE: ReasonCode = ReasonCode::RegionQuarantined;

impl ProjectFleet<'_> {
    pub(super) async fn review_quarantine(&mut self, now: Time) -> Result<(), Failure> {
        let effects = self.judge_regions(now);
        if effects.is_empty() {
            return Ok(());
        }
        for (region, effect) in effects {
            let shown = self.directory.read().display_name(&region);
            let cause = |summary, affected, since| Cause {
                code: CODE,
                about: region.to_string(),
                summary,
                affected,
                since,
                project: ProjectId::DEFAULT,
            };
            match effect {
                Effect::Quarantined(names) => {
                    let summary = format!(
                        "{shown} is quarantined: {} failed there while up in the other regions",
                        counted(names.len(), "monitor")
                    );
                    self.save_quarantine(cause(summary, names, now), vec![region.clone()], now)
                        .await?;
                }
                Effect::Blind(lasted) => {
                    let names = self.unknown_in(&region);
                    let unknown = match names.len() {
                        0 => String::new(),
                        1 => "; 1 monitor is unknown".to_owned(),
                        count => format!("; {count} monitors are unknown"),
                    };
                    let summary =
                        format!("{shown} is blind: its reference targets are unreachable{unknown}");
                    self.save_quarantine(cause(summary, names, now - lasted), Vec::new(), now)
                        .await?;
                }
                Effect::Over => {
                    self.close_system(&cause_key(CODE, region.as_str()), now)
                        .await?
                }
            }
        }
        self.tell_quarantined().await;
        Ok(())
    }

    pub(super) async fn tell_quarantined(&self) {
        for owner in self.owners.iter() {
            // An error says that the engine stops.
            let _ = owner
                .send(ShardMessage::Quarantined(self.quarantine.regions()))
                .await;
        }
    }

    fn judge_regions(&mut self, now: Time) -> Vec<(Region, Effect)> {
        let directory = self.directory.read();
        let mut regions: BTreeMap<&Region, Seen<'_>> = BTreeMap::new();
        for (region, &count) in self.fleet.monitored.iter().filter(|(_, count)| **count > 0) {
            regions.entry(region).or_default().monitors = count as usize;
        }
        // One that checks nothing never finds out that it is blind.
        for agent in directory
            .agents()
            .values()
            .filter(|agent| agent.session.is_some() && agent.monitors > 0)
        {
            if let Some(seen) = regions.get_mut(&agent.record.region) {
                let faults = agent
                    .health
                    .as_ref()
                    .map_or(&[][..], |health| &health.faults);
                seen.sight = seen
                    .sight
                    .max(Some(Sight::of(faults, now.since(agent.since))));
            }
        }
        for (&id, outvoted) in self.context.outvoted.read().iter() {
            let Some(monitor) = directory.monitor_by_id(id) else {
                continue;
            };
            let (name, host) = (monitor.spec.name.as_str(), monitor.spec.kind.host());
            for one in outvoted {
                if let Some(seen) = regions.get_mut(&one.region) {
                    seen.failures.push(Failing {
                        name,
                        host,
                        since: one.since,
                    });
                }
            }
        }
        self.fleet
            .quarantine
            .on(regions, self.fleet.context.clock.monotonic())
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

    /// Opens or revises a region's incident. A start reads from `named` whether the region abstains.
    async fn save_quarantine(
        &mut self,
        cause: Cause,
        named: Vec<Region>,
        now: Time,
    ) -> Result<(), Failure> {
        let key = cause.key();
        let open = self.system.get(&key).and_then(|log| log.open.as_ref());
        // From blind to quarantined, or back, is news.
        if open.is_some_and(|open| open.named != named) {
            self.close_system(&key, now).await?;
        }
        let incidents = self.fleet.system.entry(key.clone()).or_default();
        if let Some(open) = &mut incidents.open {
            system::revise(open, cause);
            let revised = open.clone();
            return self.save_revised(revised).await;
        }
        let mut opened = *system::open(incidents, cause, self.fleet.context.epoch, now);
        opened.named = named;
        incidents.open = Some(opened.clone());
        let first = vec![Change::PutGeneration(key, incidents.generation)];
        self.system_changed(opened, first, now).await
    }
}
