//! The outcomes of the [`MissingVotes`] worlds. They follow from the injected faults, and not from the votes.

use std::time::Duration;

use vigilmon_common::monitor::MonitorSpec;

use super::Recovery;
use crate::faults::lost_regions::MissingVotes;
use crate::faults::{Fault, Kind};
use crate::oracle::{WARM_UP, window};
use crate::world::{World, secs};

impl Recovery<'_> {
    /// Call this before any further fault.
    pub(super) fn missing_votes_had_their_limits(&self) {
        let sim = self.sim;
        let Some(variant) = self.missing_votes() else {
            return;
        };
        let is_loss = |it: &&Fault| matches!(it.kind, Kind::AgentKilled { .. } | Kind::Link { .. });
        let lost = sim.world.faults.iter().find(is_loss).unwrap().at;
        let (record, [first, second]) = (sim.record(), self.scripted_outages());
        for (monitor, spec) in self.monitors_of_first_host() {
            let require = |holds, invariant| sim.require(holds, invariant, &spec.name);
            let was_paged = |period| record.pages.was_paged(*monitor, period);
            let ended_at = record.monitors[*monitor].status_flips.get(1);
            require(was_paged(first.at..lost), "the first outage pages");
            match variant {
                MissingVotes::Repair(_) => require(
                    was_paged(second.at..second.until),
                    "an outage that follows a repair pages despite lost regions",
                ),
                MissingVotes::Silence => {
                    require(
                        ended_at.is_some_and(|&at| at < second.at)
                            && was_paged(second.at..second.until),
                        "a silent region does not hold an incident forever",
                    );
                    require(
                        ended_at.is_some_and(|&at| at >= lost + secs(600)),
                        "a silent region holds an incident for ten minutes",
                    );
                }
                MissingVotes::Partition => require(
                    record.monitors[*monitor].changes.len() == 1
                        && ended_at.is_none_or(|&at| at >= first.until),
                    "an incident stays global while its failing regions are cut off",
                ),
            }
        }
    }

    /// Call this when the incidents have ended, before any further fault.
    pub(super) fn downtime_ended_with_the_repair(&self) {
        let sim = self.sim;
        if !matches!(self.missing_votes(), Some(MissingVotes::Repair(_))) {
            return;
        }
        let (record, outages) = (sim.record(), self.scripted_outages());
        for (monitor, spec) in self.monitors_of_first_host() {
            let monitor = &record.monitors[*monitor];
            // Without a quorum, the second outage opens no incident.
            let counted = &outages[..(monitor.status_flips.len() / 2).min(outages.len())];
            let limits = counted.iter().map(|it| it.until - it.at + window(spec) * 2);
            let most = limits.sum::<Duration>() + WARM_UP * record.killed_at.len() as u32;
            let least = (outages[0].until - outages[0].at).saturating_sub(window(spec));
            sim.require(
                (least..=most).contains(&monitor.downtime),
                "downtime ends with the repair despite lost regions",
                format_args!(
                    "{}: {:?}, not {least:?} to {most:?}",
                    spec.name, monitor.downtime
                ),
            );
        }
    }

    fn monitors_of_first_host(&self) -> impl Iterator<Item = &(usize, MonitorSpec)> {
        let monitors = self.monitors.iter();
        monitors.filter(|(monitor, _)| self.sim.world.host(*monitor) == 0)
    }

    /// `None` if the minimization of a failing world has removed a fault of the sequence.
    fn missing_votes(&self) -> Option<MissingVotes> {
        let world = &self.sim.world;
        World::missing_votes(world.seed)
            .filter(|_| World::new(world.seed).faults.len() == world.faults.len())
    }

    fn scripted_outages(&self) -> [Fault; 2] {
        let faults = self.sim.world.faults.iter().copied();
        let mut outages = faults.filter(|it| matches!(it.kind, Kind::Outage { .. }));
        std::array::from_fn(|_| outages.next().unwrap())
    }
}
