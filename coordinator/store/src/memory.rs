//! In-memory stores for tests and the simulator. The state store is the production one, on a map.

mod history;
mod pings;
mod tree;

use std::sync::Arc;

use vigilmon_common::id::Epoch;

use self::tree::MemoryTree;
use super::record::state::first_write;
use super::{DiskState, Stores};

pub use history::MemoryHistory;

/// Creates empty state and history stores.
#[must_use]
pub fn stores(epoch: Epoch) -> Stores {
    // The epoch is not written by a commit, because the simulator derives delays from commit numbers.
    let mut tree = MemoryTree::default();
    tree.apply(first_write(epoch));
    let state = Arc::new(DiskState::inline(Box::new(tree)));
    Stores::new(state, Arc::new(MemoryHistory::default()))
}
