//! Estimates how much the process has stalled lately, from the late wakeups of a runner.
//!
//! A CPU quota stops the process for most of every 100 ms. That is too short for `check::pause` to
//! detect, but it adds to the response time at every round trip. The runner has no timer in some of
//! these periods, so the estimate also covers the seconds before a check.

use std::time::Duration;

/// A wakeup that is later than this was delayed by more than the resolution of timers.
const TOLERANCE: Duration = Duration::from_millis(10);
const HALF_LIFE: Duration = Duration::from_secs(2);
/// Limits how long a suspension has an effect.
const TOTAL_MAX: Duration = Duration::from_secs(4);

/// The sum of the stalls, each of which fades.
#[derive(Debug, Default)]
pub(crate) struct RecentStalls {
    total: Duration,
    /// The monotonic time to which `total` refers.
    at: Duration,
}

impl RecentStalls {
    /// Records that the runner, which was to wake up by `due`, did so now.
    pub(crate) fn record_wakeup(&mut self, due: Duration, now: Duration) {
        let lateness = now.saturating_sub(due);
        if lateness > TOLERANCE {
            self.total = (self.total(now) + lateness).min(TOTAL_MAX);
            self.at = now;
        }
    }

    pub(crate) fn total(&self, now: Duration) -> Duration {
        let age = now.saturating_sub(self.at).div_duration_f32(HALF_LIFE);
        self.total.mul_f32((-age).exp2())
    }
}
