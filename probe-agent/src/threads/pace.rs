//! Shares one [`Pace`] among the runners and the checks that use the same threads.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use vigilmon_model::schedule::Pace;

use crate::time::AgentClock;

tokio::task_local! {
    static CURRENT: (SharedPace, AgentClock);
}

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedPace(Arc<Mutex<Pace>>);

impl SharedPace {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Pace> {
        self.0.lock()
    }

    /// Runs a check whose late timers slow down this pace.
    pub(super) fn scope<F: Future>(
        &self,
        clock: &AgentClock,
        check: F,
    ) -> impl Future<Output = F::Output> {
        CURRENT.scope((self.clone(), clock.clone()), check)
    }
}

/// Records that a timer of the current check fired late. Checks that no runner started have no pace.
pub(crate) fn record_late_timer() {
    let _ = CURRENT.try_with(|(pace, clock)| pace.lock().record_late_timer(clock.monotonic()));
}
