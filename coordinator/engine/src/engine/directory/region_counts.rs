//! The number of monitors in each region. The directory updates it with every change, so that pages and
//! diagnostics do not read all monitors.

use std::collections::BTreeMap;

use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;

use super::Directory;

/// The monitors that use a region.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct RegionCount {
    pub monitors: usize,
    /// The monitors that are not paused.
    pub active: usize,
}

#[derive(Debug, Default)]
pub(super) struct RegionCounts(BTreeMap<Region, RegionCount>);

impl RegionCounts {
    pub(super) fn add(&mut self, monitor: &CompactMonitor) {
        for region in &monitor.spec.regions {
            let count = self.0.entry(region.clone()).or_default();
            count.monitors += 1;
            count.active += usize::from(!monitor.paused);
        }
    }

    pub(super) fn remove(&mut self, monitor: &CompactMonitor) {
        for region in &monitor.spec.regions {
            if let Some(count) = self.0.get_mut(region) {
                count.monitors -= 1;
                count.active -= usize::from(!monitor.paused);
                if count.monitors == 0 {
                    self.0.remove(region);
                }
            }
        }
    }
}

impl Directory {
    /// The own and shared regions that at least one monitor uses.
    pub const fn region_counts(&self) -> &BTreeMap<Region, RegionCount> {
        &self.region_counts.0
    }
}
