//! The part of the directory that servers can read. It has no API tokens, agent tokens or ping key.
//! Monitors and channels include their secrets, which callers must mask.

use std::collections::BTreeMap;
use std::sync::{Arc, RwLockReadGuard};

use vigilmon_common::dependency::Graph;
use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::{AgentId, ChannelId, MonitorId, RouteId, StatusPageId};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, Route};
use vigilmon_common::references::{Edit, Updates};
use vigilmon_common::session::assignment::Reject;
use vigilmon_common::time::Time;

use crate::engine::{AgentView, Catalog, Directory, PublicPage};
use crate::store::RegionRecord;

/// A project's resources. This holds the directory's read lock, which most methods of a context also
/// take, so drop it before calling them or awaiting.
pub(crate) struct Resources<'a>(pub(super) RwLockReadGuard<'a, Directory>);

impl Resources<'_> {
    /// The target of `delegate!`.
    fn engine(&self) -> &Directory {
        &self.0
    }

    delegate! {
        pub(crate) fn monitor(reference: &str) -> Option<&Arc<Monitor>>;
        pub(crate) fn monitor_by_id(id: MonitorId) -> Option<&Arc<Monitor>>;
        pub(crate) fn monitors() -> impl Iterator<Item = &Arc<Monitor>>;
        pub(crate) fn suggested_labels() -> &[String];
        pub(crate) fn catalog() -> Arc<Catalog>;
        pub(crate) fn heartbeat_by_id(id: MonitorId) -> Option<&Arc<Heartbeat>>;
        pub(crate) fn heartbeats() -> impl Iterator<Item = &Arc<Heartbeat>>;
        pub(crate) fn watched_name(id: MonitorId) -> Option<Name>;
        pub(crate) fn find_watched(reference: &str) -> Option<(MonitorId, Name)>;
        pub(crate) fn names_of(ids: &[MonitorId]) -> Vec<String>;
        pub(crate) fn dependencies() -> &Arc<Graph>;
        pub(crate) fn missing_monitors(matcher: &[Name]) -> Vec<String>;
        pub(crate) fn can_match(matcher: &[Name]) -> bool;
        pub(crate) fn follow(edit: &Edit, now: Time) -> Updates;
        pub(crate) fn channels() -> &BTreeMap<ChannelId, Channel>;
        pub(crate) fn channel_names() -> BTreeMap<Name, ChannelId>;
        pub(crate) fn users_of_channel(id: ChannelId) -> Vec<String>;
        pub(crate) fn routes() -> &BTreeMap<RouteId, Route>;
        pub(crate) fn status_pages() -> &BTreeMap<StatusPageId, Arc<PublicPage>>;
        pub(crate) fn regions() -> &BTreeMap<Region, RegionRecord>;
        pub(crate) fn usable_region_ids() -> Vec<Region>;
        pub(crate) fn shared_region_ids() -> Vec<Region>;
        pub(crate) fn capacity_warning(region: &Region, growth: isize) -> Option<String>;
        pub(crate) fn agent_name(id: AgentId) -> Option<Name>;
        pub(crate) fn display_name(region: &Region) -> String;
        pub(crate) fn agents() -> &BTreeMap<AgentId, AgentView>;
    }

    pub(crate) fn rejected_by<'a>(&self, agent: &'a AgentView) -> Vec<&'a Reject> {
        self.0.rejected_by(agent)
    }

    pub(crate) fn has_ping_key(&self) -> bool {
        self.0.ping_key().is_some()
    }

    /// A project without resources, for the tests of pages. Each call leaks a directory.
    pub(crate) fn empty() -> Self {
        let directory = Box::leak(Box::<std::sync::RwLock<Directory>>::default());
        Self(directory.read().expect("a new lock is not poisoned"))
    }
}
