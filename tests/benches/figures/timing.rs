//! Repeated measurements of wall time, and their percentiles.

use std::time::{Duration, Instant};

/// With this many runs, a slow first one cannot be the median.
const RUNS_MIN: usize = 3;

/// Calls `action` up to `count` times, and returns the durations. After [`RUNS_MIN`] calls, it stops
/// when `budget` is used up.
pub(crate) fn repeat(count: usize, budget: Duration, mut action: impl FnMut()) -> Vec<Duration> {
    let (start, mut times) = (Instant::now(), Vec::new());
    while times.len() < count && (times.len() < RUNS_MIN || start.elapsed() < budget) {
        times.push(once(&mut action));
    }
    times
}

pub(crate) fn once(action: impl FnOnce()) -> Duration {
    let start = Instant::now();
    action();
    start.elapsed()
}

/// `percent` is below 100, and `times` is not empty.
pub(crate) fn percentile(times: &[Duration], percent: usize) -> Duration {
    let rank = times.len() * percent / 100;
    *times.to_vec().select_nth_unstable(rank).1
}

pub(crate) fn median(times: &[Duration]) -> Duration {
    percentile(times, 50)
}
