//! Caches the last committed status summary of each monitor and heartbeat. Owners update it on
//! changes, and lists read it instead of querying the owners for thousands of views.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use vigilmon_common::id::MonitorId;
use vigilmon_common::{decide, heartbeat};

/// The cache for monitors.
pub type MonitorStatuses = StatusCache<decide::StatusSummary>;

/// The latest measurements of monitors. A missing entry means that there are none.
pub type MonitorReadings = StatusCache<decide::Readings>;

/// The cache for heartbeats: statuses as last committed, the times of pings at most a second old.
pub type HeartbeatStatuses = StatusCache<heartbeat::StatusSummary>;

/// A shared map with one value per monitor or heartbeat.
#[derive(Debug)]
pub struct StatusCache<B>(Arc<RwLock<HashMap<MonitorId, B>>>);

impl<B> Clone for StatusCache<B> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<B> Default for StatusCache<B> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<B> StatusCache<B> {
    pub fn read(&self) -> RwLockReadGuard<'_, HashMap<MonitorId, B>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn put(&self, summaries: impl IntoIterator<Item = (MonitorId, B)>) {
        let mut summaries = summaries.into_iter().peekable();
        // Most batches change nothing, so avoid the write lock.
        if summaries.peek().is_some() {
            self.write().extend(summaries);
        }
    }

    pub(crate) fn remove(&self, id: MonitorId) {
        self.write().remove(&id);
    }

    fn write(&self) -> RwLockWriteGuard<'_, HashMap<MonitorId, B>> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}
