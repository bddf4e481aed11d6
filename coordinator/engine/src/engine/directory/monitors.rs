//! Lookups of a project's monitors.

use std::ops::Bound;
use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Name;

use super::{Directory, by_reference};

impl Directory {
    /// A monitor by ID or name.
    pub fn monitor(&self, reference: &str) -> Option<&Arc<CompactMonitor>> {
        by_reference(
            reference,
            |id| self.monitor_by_id(id),
            |name| self.monitor_named(name),
        )
    }

    pub fn monitor_by_id(&self, id: MonitorId) -> Option<&Arc<CompactMonitor>> {
        self.monitors.get(&id)
    }

    pub fn monitor_named(&self, name: &Name) -> Option<&Arc<CompactMonitor>> {
        self.names.get(name)
    }

    /// All monitors, sorted by name.
    pub fn monitors(&self) -> impl Iterator<Item = &Arc<CompactMonitor>> + Clone {
        self.names.values()
    }

    /// The monitors whose names sort after `name`, by name.
    pub fn monitors_after(
        &self,
        name: &str,
    ) -> impl Iterator<Item = &Arc<CompactMonitor>> + use<'_> {
        let names = self
            .names
            .range::<str, _>((Bound::Excluded(name), Bound::Unbounded));
        names.map(|(_, monitor)| monitor)
    }
}
