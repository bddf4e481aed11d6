//! Tracks recently settled outbox entries, so that an entry that is added twice is sent only once.

use std::collections::{BTreeSet, VecDeque};

/// Far more entries than can be in transit between the engine and the outbox.
const SETTLED_MEMORY: usize = 10_000;

/// The IDs of the most recently settled entries.
#[derive(Debug, Default)]
pub(super) struct Settled {
    known: BTreeSet<u64>,
    order: VecDeque<u64>,
}

impl Settled {
    pub(super) fn contains(&self, id: u64) -> bool {
        self.known.contains(&id)
    }

    pub(super) fn insert(&mut self, id: u64) {
        if self.known.insert(id) {
            self.order.push_back(id);
        }
        if self.order.len() > SETTLED_MEMORY
            && let Some(oldest) = self.order.pop_front()
        {
            self.known.remove(&oldest);
        }
    }
}
