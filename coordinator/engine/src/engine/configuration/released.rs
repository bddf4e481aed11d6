//! The released forms of a configuration and a plan, which hold full monitors. Their methods convert
//! them to the compact forms, which the coordinator itself uses.

use std::collections::HashMap;
use std::sync::Arc;

use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::monitor::{CompactMonitor, Monitor};
use vigilmon_common::name::Name;
use vigilmon_common::notify::unheard::Unrouted;

use super::plan::PlanOf;
use super::{CompactConfiguration, CompactPlan, ConfigurationOf, Save};
use crate::engine::directory::Directory;

/// A snapshot of a project's configuration.
pub type Configuration = ConfigurationOf<Monitor>;
/// The changes to apply.
pub type Plan = PlanOf<Monitor>;

impl Directory {
    #[must_use]
    pub fn configuration(&self) -> Configuration {
        self.compact_configuration().expand()
    }
}

impl Configuration {
    /// The names of all monitors and heartbeats.
    #[must_use]
    pub fn watched_names(&self) -> HashMap<MonitorId, Name> {
        self.compact().watched_names()
    }

    /// The configuration after applying `plan`. The etag is not updated.
    #[must_use]
    pub fn with(&self, plan: &Plan) -> Self {
        self.compact().with(&plan.compact()).expand()
    }

    /// The unrouted monitors and heartbeats, for which no channel is notified.
    #[must_use]
    pub fn unheard(&self) -> Unrouted {
        self.compact().unheard()
    }

    /// The monitors and heartbeats that become unrouted in `after`.
    #[must_use]
    pub fn silenced_by(&self, after: &Self) -> Unrouted {
        self.compact().silenced_by(&after.compact())
    }

    /// The monitors and heartbeats that become unrouted if `channel` is disabled.
    #[must_use]
    pub fn silenced_without(&self, channel: ChannelId) -> Unrouted {
        self.compact().silenced_without(channel)
    }

    pub(crate) fn compact(&self) -> CompactConfiguration {
        self.clone().convert(compact)
    }
}

impl Plan {
    /// The monitors and heartbeats that it saves, with their names.
    pub fn saved_names(&self) -> impl Iterator<Item = (MonitorId, Name)> {
        let names: Vec<_> = self.compact().saved_names().collect();
        names.into_iter()
    }

    pub(crate) fn compact(&self) -> CompactPlan {
        self.clone().convert(compact)
    }
}

impl CompactConfiguration {
    fn expand(self) -> Configuration {
        self.convert(expand)
    }
}

impl CompactPlan {
    pub(crate) fn expand(self) -> Plan {
        self.convert(expand)
    }
}

impl<M> ConfigurationOf<M> {
    fn convert<N>(self, convert: fn(Arc<M>) -> Arc<N>) -> ConfigurationOf<N> {
        let monitors = self.monitors.into_iter();
        ConfigurationOf {
            etag: self.etag,
            monitors: monitors.map(|(name, it)| (name, convert(it))).collect(),
            heartbeats: self.heartbeats,
            channels: self.channels,
            reports: self.reports,
            overrides: self.overrides,
            notify_shifts: self.notify_shifts,
            routes: self.routes,
            silences: self.silences,
            status_pages: self.status_pages,
            regions: self.regions,
            page_details: self.page_details,
            shared_regions: self.shared_regions,
            project: self.project,
        }
    }
}

impl<M> PlanOf<M> {
    fn convert<N>(self, convert: fn(Arc<M>) -> Arc<N>) -> PlanOf<N> {
        let save = |save: Save<Arc<M>>| Save {
            former: save.former.map(convert),
            now: convert(save.now),
        };
        PlanOf {
            etag: self.etag,
            regions: self.regions,
            channels: self.channels,
            reports: self.reports,
            notify_shifts: self.notify_shifts,
            routes: self.routes,
            monitors: self.monitors.into_iter().map(save).collect(),
            gone: self.gone.into_iter().map(convert).collect(),
            heartbeats: self.heartbeats,
            gone_heartbeats: self.gone_heartbeats,
            status_pages: self.status_pages,
            silences: self.silences,
            page_details: self.page_details,
            evicted_silences: self.evicted_silences,
            notes: self.notes,
            references: self.references,
            unchanged: self.unchanged,
            audit_detail: self.audit_detail,
        }
    }
}

impl Default for Configuration {
    fn default() -> Self {
        CompactConfiguration::default().expand()
    }
}

impl Default for Plan {
    fn default() -> Self {
        CompactPlan::default().expand()
    }
}

fn compact(monitor: Arc<Monitor>) -> Arc<CompactMonitor> {
    CompactMonitor::shared(&monitor)
}

fn expand(monitor: Arc<CompactMonitor>) -> Arc<Monitor> {
    Arc::new(monitor.expand())
}
