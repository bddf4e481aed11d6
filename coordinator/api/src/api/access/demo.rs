//! Access for anonymous readers of the demo page, which only `vigilmon up --demo` serves.

use std::sync::Arc;

use tokio::sync::watch;
use vigilmon_common::decide;
use vigilmon_common::heartbeat::{self, Heartbeat, Ping};
use vigilmon_common::id::{MonitorId, StatusPageId};
use vigilmon_common::incident::Incident;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_engine::engine::CommandError;

access! {
    /// Reads monitors, heartbeats, incidents, and the names of regions and status pages.
    pub struct DemoAccess;
}

impl DemoAccess {
    delegate! {
        pub fn changes() -> watch::Receiver<u64>;
        pub fn incidents(only_open: bool) -> Vec<Arc<Incident>>;
    }

    delegate! {
        pub async fn pings(heartbeat: MonitorId, limit: usize) -> Result<Vec<Ping>, CommandError>;
    }

    /// All monitors with their state, ordered by name.
    pub async fn monitors(&self) -> Result<Vec<(Arc<CompactMonitor>, decide::View)>, CommandError> {
        let mut views = self.engine().views(None).await?;
        let directory = self.engine().directory().read();
        let with_view = |it: &Arc<CompactMonitor>| Some((Arc::clone(it), views.remove(&it.id)?));
        Ok(directory.monitors().filter_map(with_view).collect())
    }

    /// The first `limit` heartbeats with their state, ordered by name.
    pub async fn heartbeats(
        &self,
        limit: usize,
    ) -> Result<Vec<(Arc<Heartbeat>, heartbeat::View)>, CommandError> {
        let first: Vec<Arc<Heartbeat>> = {
            let directory = self.engine().directory().read();
            directory.heartbeats().take(limit).cloned().collect()
        };
        let ids = first.iter().map(|heartbeat| heartbeat.id).collect();
        let mut views = self.engine().heartbeat_views(Some(ids)).await?;
        let with_view = |it: Arc<Heartbeat>| views.remove(&it.id).map(|view| (it, view));
        Ok(first.into_iter().filter_map(with_view).collect())
    }

    pub fn region_name(&self, region: &Region) -> String {
        self.engine().directory().read().display_name(region)
    }

    pub fn status_page_name(&self, id: StatusPageId) -> Option<String> {
        let found = self.engine().status_page(&id.to_string()).ok()?;
        Some(found.page.slug.to_string())
    }

    /// The region whose ID sorts last.
    pub fn last_region(&self) -> Option<Region> {
        let directory = self.engine().directory().read();
        directory.regions().keys().next_back().cloned()
    }
}
