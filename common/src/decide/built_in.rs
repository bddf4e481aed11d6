//! Built-in regions, whose agents run in the coordinator's own process.
//!
//! They share one machine and one network, so they must not outvote real regions. Once two other
//! regions have passed the check, only the first built-in region counts toward `majority` and `all`.
//! With one other region, the quorum would become 2 of 2. Regions that have never passed may be
//! unable to reach the target, and would form a quorum by themselves.

use std::sync::Arc;

use vigilmon_model::name::Region;
use vigilmon_model::quorum::Policy;

use super::MonitorState;

impl MonitorState {
    /// Sets the built-in regions. Call it before the first input.
    pub fn set_built_in(&mut self, regions: &Arc<[Region]>) {
        if !regions.is_empty() {
            self.rules = self.rules.with_built_in(regions);
        }
    }

    /// Marks the built-in regions that do not count.
    pub(super) fn mark_redundant_regions(&mut self) {
        let built_in = &self.rules.built_in;
        let remote = self
            .regions
            .iter()
            .filter(|it| it.has_passed && !built_in.contains(&it.name));
        let applies =
            matches!(self.rules.policy, Policy::Majority | Policy::All) && remote.count() >= 2;
        let regions = self
            .regions
            .iter_mut()
            .filter(|it| built_in.contains(&it.name));
        for (n, region) in regions.enumerate() {
            region.is_redundant = applies && n > 0;
        }
    }

    /// Explains why a redundant region does not vote.
    pub(super) fn describe_redundancy(&self) -> String {
        let mut names = self.regions.iter().map(|it| &it.name);
        let first = names.find(|it| self.rules.built_in.contains(it));
        format!(
            "built-in regions count as one, and {} casts their vote",
            first.map_or("", Region::as_str)
        )
    }
}
