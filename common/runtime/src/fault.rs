//! Fault injection for tests: named points at which a test can terminate the process, as a power
//! failure would.
//!
//! Only the binaries in `tests/fault-points` call [`install`]. In the released binaries, a point
//! costs one memory read.

use std::sync::OnceLock;
use std::time::Duration;

static HOOK: OnceLock<fn(&str)> = OnceLock::new();
static CLOCK_BEHIND: OnceLock<Duration> = OnceLock::new();
static ADDRESS_CHECK_SPEED: OnceLock<u32> = OnceLock::new();

/// Sets the wall clock of this process back, so that a test can cross a calendar boundary. Only the
/// first call has an effect.
pub fn set_clock_behind(by: Duration) {
    let _ = CLOCK_BEHIND.set(by);
}

pub(crate) fn clock_behind() -> Duration {
    CLOCK_BEHIND.get().copied().unwrap_or_default()
}

/// Divides the waits between address checks by `factor`. Only the first call has an effect.
pub fn set_address_check_speed(factor: u32) {
    let _ = ADDRESS_CHECK_SPEED.set(factor);
}

pub fn address_check_speed() -> u32 {
    ADDRESS_CHECK_SPEED.get().copied().unwrap_or(1)
}

/// Sets the hook that [`point`] calls with its name. Only the first call has an effect.
pub fn install(hook: fn(&str)) {
    let _ = HOOK.set(hook);
}

/// Calls the installed hook, if any.
#[inline]
pub fn point(name: &str) {
    if let Some(reached) = HOOK.get() {
        reached(name);
    }
}
