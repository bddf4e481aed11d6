//! Polls for a condition with a deadline, so that tests need no fixed sleeps.
//!
//! The functions that end in `_lasting` back off to save CPU time, and may return a second late. Use a
//! fixed interval if the state is short-lived, if the test measures time, or if its next step is urgent.

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// For conditions that start a process.
const SLOW_POLL_INTERVAL: Duration = Duration::from_millis(200);
const BROWSER_POLL_INTERVAL: Duration = Duration::from_millis(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Waits until the probe returns a value. Panics with `description` on timeout.
#[track_caller]
pub fn until<T>(description: &str, timeout: Duration, probe: impl FnMut() -> Option<T>) -> T {
    poll(POLL_INTERVAL..=POLL_INTERVAL, description, timeout, probe)
}

/// Waits until the condition holds. Panics with `description` on timeout.
#[track_caller]
pub fn until_true(description: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    until(description, timeout, || condition().then_some(()));
}

/// Like [`until_true`], but with a longer fixed interval, for a condition that starts a process.
#[track_caller]
pub fn until_true_slow(description: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    let intervals = SLOW_POLL_INTERVAL..=SLOW_POLL_INTERVAL;
    poll(intervals, description, timeout, || {
        condition().then_some(())
    });
}

/// Like [`until`], but backs off, for a probe that starts a process and awaits a lasting state.
#[track_caller]
pub fn until_lasting<T>(
    description: &str,
    timeout: Duration,
    probe: impl FnMut() -> Option<T>,
) -> T {
    let intervals = SLOW_POLL_INTERVAL..=MAX_POLL_INTERVAL;
    poll(intervals, description, timeout, probe)
}

/// Like [`until_lasting`], for a condition.
#[track_caller]
pub fn until_true_lasting(
    description: &str,
    timeout: Duration,
    mut condition: impl FnMut() -> bool,
) {
    until_lasting(description, timeout, || condition().then_some(()));
}

/// Like [`until_true_lasting`], but starts with a shorter interval, for a condition that calls the browser.
#[track_caller]
pub fn until_shown_lasting(
    description: &str,
    timeout: Duration,
    mut condition: impl FnMut() -> bool,
) {
    let intervals = BROWSER_POLL_INTERVAL..=MAX_POLL_INTERVAL;
    poll(intervals, description, timeout, || {
        condition().then_some(())
    });
}

/// Sleeps for a quarter of the elapsed time between probes, within `intervals`. The last sleep ends at the
/// deadline, and one more probe follows it.
#[track_caller]
fn poll<T>(
    intervals: RangeInclusive<Duration>,
    description: &str,
    timeout: Duration,
    mut probe: impl FnMut() -> Option<T>,
) -> T {
    let (shortest, longest) = intervals.into_inner();
    let start = Instant::now();
    loop {
        if let Some(value) = probe() {
            return value;
        }
        let elapsed = start.elapsed();
        assert!(elapsed < timeout, "not within {timeout:?}: {description}");
        let interval = (elapsed / 4).clamp(shortest, longest);
        std::thread::sleep(interval.min(timeout.saturating_sub(elapsed)));
    }
}
