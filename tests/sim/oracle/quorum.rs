//! Which regions count toward a monitor's quorum. That depends on the regions that have passed its current check.

use std::collections::BTreeSet;

use vigilmon_common::decide::Durable;
use vigilmon_common::monitor::MonitorSpec;
use vigilmon_common::quorum::Policy;

use super::{Record, required};
use crate::faults::Obstacle;
use crate::simulation::Sim;

impl Record {
    /// Call this before the incidents of the same commit.
    pub(super) fn passes_stored(&mut self, sim: &Sim, monitor: usize, durable: &Durable) {
        let spec = &self.monitors[monitor].spec;
        let target_hash = spec.kind.target_hash(spec.invert);
        let passed = durable
            .passed
            .iter()
            .filter(|it| it.check_hash == target_hash);
        let regions = passed.flat_map(|it| it.regions.iter());
        let regions: BTreeSet<usize> = regions.map(|it| sim.world.region(it.as_str())).collect();
        for &region in regions.difference(&self.monitors[monitor].passed) {
            sim.require(
                self.votes(sim, monitor).has_passed(region),
                "a region is stored as passed only after a pass",
                region,
            );
        }
        self.monitors[monitor].passed = regions;
    }

    /// Whether a region may have left the quorum, because it denies an address that it has never passed.
    pub(super) fn may_decline(&self, sim: &Sim, monitor: usize, region: usize) -> bool {
        let (world, record) = (&sim.world, &self.monitors[monitor]);
        let was_denied = |agent| {
            let faults = sim.faults.lock().unwrap();
            let mut begun = faults.iter().filter(|it| it.at <= sim.now());
            begun.any(|it| {
                it.kind.obstacle(world, agent, world.host(monitor)) == Some(Obstacle::AddressDenied)
            })
        };
        world.declines(region, record.spec.kind.host())
            || (!record.passed.contains(&region) && world.agents_in(region).any(was_denied))
    }

    /// The built-in regions that do not count: all but the first, once two other regions have passed.
    pub(crate) fn redundant_regions(&self, sim: &Sim, monitor: usize) -> Vec<usize> {
        let monitor = &self.monitors[monitor];
        let regions = sim.world.regions_of(&monitor.spec).into_iter();
        let (built_in, remote): (Vec<_>, Vec<_>) =
            regions.partition(|&it| sim.world.is_built_in(it));
        let applies = matches!(monitor.spec.quorum, Policy::Majority | Policy::All)
            && remote
                .iter()
                .filter(|it| monitor.passed.contains(it))
                .count()
                >= 2;
        built_in.into_iter().skip(1).filter(|_| applies).collect()
    }

    /// The monitor without its redundant regions, and without those that are `declining` if enough remain.
    pub(crate) fn for_quorum(
        &self,
        sim: &Sim,
        monitor: usize,
        declining: impl Fn(usize) -> bool,
    ) -> MonitorSpec {
        let (spec, redundant) = (
            &self.monitors[monitor].spec,
            self.redundant_regions(sim, monitor),
        );
        let mut reduced = spec.clone();
        reduced.regions.retain(|name| {
            let region = sim.world.region(name.as_str());
            !redundant.contains(&region) && !declining(region)
        });
        match (1..=reduced.regions.len()).contains(&required(&reduced)) {
            true => reduced,
            false => spec.clone(),
        }
    }

    /// The monitor with the smallest quorum that the engine may apply.
    pub(super) fn for_smallest_quorum(&self, sim: &Sim, monitor: usize) -> MonitorSpec {
        let declining = |region| {
            let mut agents = sim.world.agents_in(region).map(|agent| &self.agents[agent]);
            // It keeps declining while it is lost.
            self.may_decline(sim, monitor, region) && agents.any(|it| it.id.is_some())
        };
        // A region that has passed or failed is not declining now, whatever it did before.
        let votes = self.votes(sim, monitor);
        self.for_quorum(sim, monitor, |region| {
            declining(region) && !votes.surely_checks(region)
        })
    }
}
