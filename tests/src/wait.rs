//! Polls for a condition with a deadline, so that tests need no fixed sleeps.

use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// For conditions that start a process.
const SLOW_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits until the probe returns a value. Panics with `description` on timeout.
#[track_caller]
pub fn until<T>(description: &str, timeout: Duration, probe: impl FnMut() -> Option<T>) -> T {
    poll(POLL_INTERVAL, description, timeout, probe)
}

/// Like [`until_true`], but polls less often, for a condition that starts a process.
#[track_caller]
pub fn until_true_slow(description: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    poll(SLOW_POLL_INTERVAL, description, timeout, || {
        condition().then_some(())
    });
}

#[track_caller]
fn poll<T>(
    interval: Duration,
    description: &str,
    timeout: Duration,
    mut probe: impl FnMut() -> Option<T>,
) -> T {
    let start = Instant::now();
    loop {
        if let Some(value) = probe() {
            return value;
        }
        assert!(
            start.elapsed() < timeout,
            "not within {timeout:?}: {description}"
        );
        std::thread::sleep(interval);
    }
}

/// Waits until the condition holds. Panics with `description` on timeout.
#[track_caller]
pub fn until_true(description: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    until(description, timeout, || condition().then_some(()));
}
