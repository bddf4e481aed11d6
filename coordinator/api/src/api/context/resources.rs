//! The part of the directory that servers can read. It has no API tokens, agent tokens or ping key.
//! Monitors and channels include their secrets, which callers must mask.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::RwLockReadGuard;
use vigilmon_common::dependency::Graph;
use vigilmon_common::fleet::pending::DefaultRegions;
use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::{AgentId, ChannelId, MonitorId, ObjectiveId, RouteId, StatusPageId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, Route};
use vigilmon_common::objective::Objective;
use vigilmon_common::references::{Edit, Updates};
use vigilmon_common::rotation::Overrides;
use vigilmon_common::session::assignment::Reject;
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{AgentView, Catalog, Directory, PublicPage, RegionCount};
use vigilmon_store::RegionRecord;

/// A project's resources. This holds the directory's read lock, which most methods of a context also
/// take, so drop it before calling them or awaiting.
pub struct Resources<'a>(pub(super) RwLockReadGuard<'a, Directory>);

impl Resources<'_> {
    /// The target of `delegate!`.
    fn engine(&self) -> &Directory {
        &self.0
    }

    delegate! {
        pub fn monitor_count() -> usize;
        pub fn heartbeat_count() -> usize;
        pub fn region_counts() -> &BTreeMap<Region, RegionCount>;
        pub fn suggested_labels() -> &[String];
        pub fn catalog() -> Arc<Catalog>;
        pub fn heartbeat_by_id(id: MonitorId) -> Option<&Arc<Heartbeat>>;
        pub fn heartbeats() -> impl Iterator<Item = &Arc<Heartbeat>>;
        pub fn watched_name(id: MonitorId) -> Option<Name>;
        pub(crate) fn monitor(reference: &str) -> Option<&Arc<CompactMonitor>>;
        pub fn monitor_by_id(id: MonitorId) -> Option<&Arc<CompactMonitor>>;
        pub fn monitors() -> impl Iterator<Item = &Arc<CompactMonitor>>;
        pub fn find_watched(reference: &str) -> Option<(MonitorId, Name)>;
        pub fn names_of(ids: &[MonitorId]) -> Vec<String>;
        pub fn dependencies() -> &Arc<Graph>;
        pub fn missing_monitors(matcher: &[Name]) -> Vec<String>;
        pub fn can_match(matcher: &[Name]) -> bool;
        pub fn follow(edit: &Edit, now: Time) -> Updates;
        pub fn channels() -> &BTreeMap<ChannelId, Channel>;
        pub fn overrides() -> &BTreeMap<ChannelId, Overrides>;
        pub fn channel_names() -> BTreeMap<Name, ChannelId>;
        pub fn users_of_channel(id: ChannelId) -> Vec<String>;
        pub fn routes() -> &BTreeMap<RouteId, Route>;
        pub fn objectives() -> &BTreeMap<ObjectiveId, Objective>;
        pub fn status_pages() -> &BTreeMap<StatusPageId, Arc<PublicPage>>;
        pub fn page_details(id: StatusPageId) -> Arc<PageDetails>;
        pub fn regions() -> &BTreeMap<Region, RegionRecord>;
        pub fn usable_region_ids() -> Vec<Region>;
        pub fn shared_region_ids() -> Vec<Region>;
        pub fn capacity_warning(region: &Region, growth: isize) -> Option<String>;
        pub fn agent_name(id: AgentId) -> Option<Name>;
        pub fn display_name(region: &Region) -> String;
        pub fn agents() -> &BTreeMap<AgentId, AgentView>;
    }

    /// The number of confirmed subscribers of a status page.
    pub fn subscriber_count(&self, id: StatusPageId) -> usize {
        self.0.subscribers(id).confirmed_count()
    }

    pub fn rejected_by<'a>(&self, agent: &'a AgentView) -> Vec<&'a Reject> {
        self.0.rejected_by(agent)
    }

    /// The default regions, without those that became pending after `at`.
    pub fn default_regions_at(&self, at: Time) -> DefaultRegions {
        let mut defaults = self.0.default_regions();
        for later in self.0.usable_regions().filter(|it| it.created_at > at) {
            defaults.pending.retain(|region| *region != later.region);
        }
        defaults
    }

    /// Whether the channel's report has `only`.
    pub fn is_report_only(&self, channel: ChannelId) -> bool {
        let report = self.0.reports().get(&channel);
        report.is_some_and(|it| it.settings.only)
    }

    pub fn has_ping_key(&self) -> bool {
        self.0.ping_key().is_some()
    }

    /// A project without resources, for the tests of pages. Each call leaks a directory.
    pub fn empty() -> Self {
        let directory = Box::leak(Box::<parking_lot::RwLock<Directory>>::default());
        Self(directory.read())
    }
}
