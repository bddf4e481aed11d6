//! In-memory stores for tests and the simulator. They are also the reference model against which
//! the persistent stores are tested.

mod history;
mod pings;
mod state;

use std::sync::Arc;

use vigilmon_common::id::Epoch;

use super::Stores;

pub use history::MemoryHistory;
pub use state::MemoryState;

/// Creates empty state and history stores.
#[must_use]
pub fn stores(epoch: Epoch) -> Stores {
    let state = Arc::new(MemoryState::new(epoch));
    Stores::new(state, Arc::new(MemoryHistory::default()))
}
