//! The load of each region's agents. The cost depends on the number of agents, not of monitors.

use std::collections::BTreeMap;

use vigilmon_common::fleet::capacity::Load;
use vigilmon_common::name::Region;

use super::{AgentView, Directory};

impl Directory {
    /// The load of each of the project's own regions that has agents.
    pub fn loads(&self) -> BTreeMap<&Region, Load> {
        let mut loads: BTreeMap<&Region, Load> = BTreeMap::new();
        for agent in self.agents.values().filter(|agent| has_share(agent)) {
            let load = loads.entry(&agent.record.region).or_default();
            load.add_agent(agent.monitors);
        }
        loads
    }

    /// A warning if an own or shared region is over capacity with `growth` more active monitors.
    pub fn capacity_warning(&self, region: &Region, growth: isize) -> Option<String> {
        let is_shared = self.is_shared(region);
        // Otherwise, repeated dry runs would reveal how many monitors the other projects have.
        let growth = if is_shared { 0 } else { growth };
        let load = self.in_region(region, |owner| owner.loads().remove(region))?;
        load.after(growth).warning(region, is_shared)
    }
}

fn has_share(agent: &AgentView) -> bool {
    agent.record.revoked_at.is_none() && (agent.session.is_some() || agent.monitors > 0)
}
