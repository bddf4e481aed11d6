//! Lookups of a project's monitors.
//!
//! The directory holds them in their compact form. Some lookups return a reference to the full
//! form, which then stays in memory, so `clippy.toml` forbids them in this workspace.

use std::ops::Bound;
use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::{CompactMonitor, Monitor};
use vigilmon_common::name::Name;

use super::{Directory, by_reference};

impl Directory {
    /// A monitor by ID or name.
    pub fn compact_monitor(&self, reference: &str) -> Option<&Arc<CompactMonitor>> {
        by_reference(
            reference,
            |id| self.compact_by_id(id),
            |name| self.compact_named(name),
        )
    }

    pub fn compact_by_id(&self, id: MonitorId) -> Option<&Arc<CompactMonitor>> {
        self.monitors.get(&id)
    }

    pub fn compact_named(&self, name: &Name) -> Option<&Arc<CompactMonitor>> {
        self.names.get(name)
    }

    /// All monitors, sorted by name.
    pub fn compact_monitors(&self) -> impl Iterator<Item = &Arc<CompactMonitor>> + Clone {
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

    /// A monitor by ID or name.
    #[must_use]
    pub fn monitor(&self, reference: &str) -> Option<&Arc<Monitor>> {
        Some(self.compact_monitor(reference)?.cached())
    }

    #[must_use]
    pub fn monitor_by_id(&self, id: MonitorId) -> Option<&Arc<Monitor>> {
        Some(self.compact_by_id(id)?.cached())
    }

    #[must_use]
    pub fn monitor_named(&self, name: &Name) -> Option<&Arc<Monitor>> {
        Some(self.compact_named(name)?.cached())
    }

    /// All monitors, sorted by name.
    pub fn monitors(&self) -> impl Iterator<Item = &Arc<Monitor>> {
        self.compact_monitors().map(|monitor| monitor.cached())
    }
}
