//! Warnings about regions that are over capacity after a plan.

use std::collections::BTreeMap;

use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::{Name, Region};
use vigilmon_engine::engine::Plan;
use vigilmon_proto::v1;

use crate::api::warnings::add_warning;
use crate::api::{Object, Viewer};

/// The regions of the active monitors that a plan saves. Each has the name of its first monitor, and
/// the net change in its number of active monitors.
pub(super) struct RegionGrowth(BTreeMap<Region, (Name, isize)>);

impl RegionGrowth {
    pub(super) fn of(plan: &Plan) -> Self {
        let mut regions = BTreeMap::new();
        for monitor in plan.monitors.iter().map(|save| &save.after) {
            for region in active_regions(monitor) {
                let first = || (monitor.spec.name.clone(), 0);
                regions.entry(region.clone()).or_insert_with(first).1 += 1;
            }
        }
        let replaced = plan.monitors.iter().filter_map(|save| save.before.as_ref());
        for region in replaced
            .chain(&plan.removed_monitors)
            .flat_map(|it| active_regions(it))
        {
            if let Some((_, growth)) = regions.get_mut(region) {
                *growth -= 1;
            }
        }
        Self(regions)
    }

    /// Warns once per region, because a warning in every step could exceed the response size limit.
    /// The load is estimated unless the plan was applied.
    pub(super) fn warn(&self, ctx: &Viewer, steps: &mut [v1::ConfigStep], is_applied: bool) {
        for (region, (name, growth)) in &self.0 {
            let pending = if is_applied { 0 } else { *growth };
            let warning = ctx.directory().capacity_warning(region, pending);
            if let Some(warning) = warning
                && let Some(step) = steps.iter_mut().find(|step| {
                    step.object == Object::Monitor.as_str() && step.name == name.as_str()
                })
            {
                add_warning(&mut step.advice, &warning);
            }
        }
    }
}

fn active_regions(monitor: &CompactMonitor) -> &[Region] {
    if monitor.paused {
        &[]
    } else {
        &monitor.spec.regions
    }
}
