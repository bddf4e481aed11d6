//! Caches the last committed status summary of each monitor and heartbeat. Owners update it on
//! changes, and lists read it instead of querying the owners for thousands of views. It also
//! counts the entries of each status, which every page shows.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{RwLock, RwLockReadGuard};
use vigilmon_common::decide::Status;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::id::MonitorId;
use vigilmon_common::{decide, heartbeat};

/// The cache for monitors.
pub type MonitorStatuses = StatusCache<decide::StatusSummary>;

/// The latest measurements of monitors. A missing entry means that there are none.
pub type MonitorReadings = StatusCache<decide::Readings>;

/// The cache for heartbeats: statuses as last committed, the times of pings at most a second old.
pub type HeartbeatStatuses = StatusCache<heartbeat::StatusSummary>;

const _: () = assert!(HeartbeatStatus::ALL.len() <= Status::ALL.len());

/// A shared map with one value per monitor or heartbeat.
#[derive(Debug)]
pub struct StatusCache<B> {
    entries: Arc<RwLock<HashMap<MonitorId, B>>>,
    /// By [`Counted::status_index`]. They change only while `entries` is locked for writing.
    counts: Arc<[AtomicUsize; Status::ALL.len()]>,
}

/// A value in a [`StatusCache`].
pub(crate) trait Counted {
    /// `None` if the value has no status.
    fn status_index(&self) -> Option<usize> {
        None
    }
}

impl Counted for decide::StatusSummary {
    fn status_index(&self) -> Option<usize> {
        Some(self.status as usize)
    }
}

impl Counted for heartbeat::StatusSummary {
    fn status_index(&self) -> Option<usize> {
        Some(self.status as usize)
    }
}

impl Counted for decide::Readings {}

impl Counted for decide::StatusNotes {}

impl Counted for decide::Unreported {}

impl Counted for Vec<decide::Outvoted> {}

impl<B> Clone for StatusCache<B> {
    fn clone(&self) -> Self {
        Self {
            entries: Arc::clone(&self.entries),
            counts: Arc::clone(&self.counts),
        }
    }
}

impl<B> Default for StatusCache<B> {
    fn default() -> Self {
        Self {
            entries: Arc::default(),
            counts: Arc::default(),
        }
    }
}

impl MonitorStatuses {
    /// The number of monitors with a status. It takes no lock, so it can be called during a read.
    pub fn count(&self, status: Status) -> usize {
        self.counts[status as usize].load(Ordering::Relaxed)
    }
}

impl MonitorReadings {
    pub(super) fn response_time(&self, id: MonitorId) -> Option<Duration> {
        self.read().get(&id)?.response_time
    }
}

impl HeartbeatStatuses {
    /// Like [`MonitorStatuses::count`].
    pub fn count(&self, status: HeartbeatStatus) -> usize {
        self.counts[status as usize].load(Ordering::Relaxed)
    }
}

impl<B> StatusCache<B> {
    pub fn read(&self) -> RwLockReadGuard<'_, HashMap<MonitorId, B>> {
        self.entries.read()
    }

    pub(crate) fn put(&self, summaries: impl IntoIterator<Item = (MonitorId, B)>)
    where
        B: Counted,
    {
        let mut summaries = summaries.into_iter().peekable();
        // Most batches change nothing, so avoid the write lock.
        if summaries.peek().is_some() {
            let mut entries = self.entries.write();
            for (id, summary) in summaries {
                let to = summary.status_index();
                let from = entries.insert(id, summary).and_then(|it| it.status_index());
                self.recount(from, to);
            }
        }
    }

    pub(crate) fn remove(&self, id: MonitorId)
    where
        B: Counted,
    {
        let mut entries = self.entries.write();
        self.recount(entries.remove(&id).and_then(|it| it.status_index()), None);
    }

    fn recount(&self, from: Option<usize>, to: Option<usize>) {
        if from == to {
            return;
        }
        if let Some(index) = from {
            self.counts[index].fetch_sub(1, Ordering::Relaxed);
        }
        if let Some(index) = to {
            self.counts[index].fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_common::time::Time;

    use super::*;

    #[test]
    fn counts_follow_insertions_changes_and_removals() {
        let id = |n| MonitorId::from_bytes([n; 16]);
        let entry = |(n, status)| {
            let summary = decide::StatusSummary {
                status,
                since: Time::EPOCH,
                failing: false,
                muted_since: None,
            };
            (id(n), summary)
        };
        let cache = MonitorStatuses::default();
        let counts = || [Status::Up, Status::Down].map(|it| cache.count(it));
        cache.put([(1, Status::Up), (2, Status::Up), (1, Status::Up)].map(entry));
        assert_eq!(counts(), [2, 0]);
        cache.put([entry((1, Status::Down))]);
        assert_eq!(counts(), [1, 1]);
        [1, 1, 3]
            .map(id)
            .into_iter()
            .for_each(|it| cache.remove(it));
        assert_eq!(counts(), [1, 0]);
    }
}
