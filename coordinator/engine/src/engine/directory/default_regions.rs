//! Determines which regions are pending. See [`vigilmon_common::fleet::pending`].

use vigilmon_common::fleet::pending::DefaultRegions;
use vigilmon_store::RegionRecord;

use super::Directory;

impl Directory {
    /// The own and shared regions, split by whether they are pending.
    pub fn default_regions(&self) -> DefaultRegions {
        let mut defaults = DefaultRegions::default();
        for record in self.usable_regions() {
            let list = match self.in_region(&record.region, |owner| owner.is_pending(record)) {
                true => &mut defaults.pending,
                false => &mut defaults.established,
            };
            list.push(record.region.clone());
        }
        defaults
    }

    /// Only the token that created a region has the region's creation time.
    fn is_pending(&self, record: &RegionRecord) -> bool {
        let (region, created_at) = (&record.region, record.created_at);
        let mut agents = self.agents.values().map(|it| &it.record);
        // Revoked agents can remain from a removed region with the same ID.
        let has_connected = agents
            .any(|it| it.region == *region && it.revoked_at.is_none_or(|at| at >= created_at));
        let mut tokens = self.agent_tokens.values();
        !has_connected && tokens.any(|it| it.region == *region && it.created_at == created_at)
    }
}
