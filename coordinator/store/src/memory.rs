//! The production stores on maps in memory, for tests and the simulator. Their calls never yield.

mod tables;
mod tree;

use std::sync::Arc;

use vigilmon_common::id::Epoch;

use self::tables::MemoryTables;
use self::tree::MemoryTree;
use super::record::state::first_write;
use super::{HistoryStore, Stores, TreeStateStore};

/// Creates empty state and history stores.
#[must_use]
pub fn stores(epoch: Epoch) -> Stores {
    // The epoch is not written by a commit, because the simulator derives delays from commit numbers.
    let mut tree = MemoryTree::default();
    tree.apply(first_write(epoch));
    let state = Arc::new(TreeStateStore::inline(Box::new(tree)));
    let history = HistoryStore::inline(Arc::new(MemoryTables::default()));
    let history = history.expect("empty tables in memory are readable");
    Stores::new(state, Arc::new(history))
}
