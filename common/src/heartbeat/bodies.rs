//! Limits the total size of stored ping bodies.
//!
//! Each heartbeat keeps only its latest bodies ([`super::HeartbeatState`]). This module evicts the
//! oldest across all heartbeats, so that together they cannot fill the disk.

use std::collections::BTreeMap;

use vigilmon_model::id::MonitorId;

use super::BODIES_TOTAL_MAX;

/// An index of all stored bodies by ping sequence number.
#[derive(Clone, Debug)]
pub struct Bodies {
    kept: BTreeMap<u64, (MonitorId, u32)>,
    pub(super) total: u64,
    max: u64,
}

impl Default for Bodies {
    fn default() -> Self {
        Self::new()
    }
}

impl Bodies {
    /// An empty index with a limit of [`BODIES_TOTAL_MAX`] bytes.
    #[must_use]
    pub const fn new() -> Self {
        Self::at_most(BODIES_TOTAL_MAX)
    }

    /// An empty index with a limit of `max` bytes.
    #[must_use]
    pub const fn at_most(max: u64) -> Self {
        Self {
            kept: BTreeMap::new(),
            total: 0,
            max,
        }
    }

    /// Registers a heartbeat's stored bodies at startup.
    pub fn load(&mut self, heartbeat: MonitorId, bodies: &[super::StoredBody]) {
        for body in bodies {
            self.insert(body.seq, heartbeat, body.size);
        }
    }

    /// Registers a new body, and returns those to evict, oldest first.
    pub fn keep(&mut self, seq: u64, heartbeat: MonitorId, size: u32) -> Vec<(MonitorId, u64)> {
        self.insert(seq, heartbeat, size);
        let mut evicted = Vec::new();
        while self.total > self.max {
            let Some((oldest, (owner, size))) = self.kept.pop_first() else {
                break;
            };
            self.total = self.total.saturating_sub(size.into());
            evicted.push((owner, oldest));
        }
        evicted
    }

    /// Unregisters a deleted body.
    pub fn forget(&mut self, seq: u64) {
        if let Some((_, size)) = self.kept.remove(&seq) {
            self.total = self.total.saturating_sub(size.into());
        }
    }

    /// The heartbeat and sequence number of the oldest body.
    #[must_use]
    pub fn oldest(&self) -> Option<(MonitorId, u64)> {
        let (seq, (owner, _)) = self.kept.first_key_value()?;
        Some((*owner, *seq))
    }

    fn insert(&mut self, seq: u64, heartbeat: MonitorId, size: u32) {
        self.forget(seq);
        self.kept.insert(seq, (heartbeat, size));
        self.total += u64::from(size);
    }
}
