//! Fault injection: named points at which a test can terminate the process, as a power failure
//! would.
//!
//! Only the binaries in `tests/fault-points` call [`install`]. In the released binaries, a point
//! costs one memory read.

use std::sync::OnceLock;

static HOOK: OnceLock<fn(&str)> = OnceLock::new();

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
