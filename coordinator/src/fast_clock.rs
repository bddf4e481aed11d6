//! A clock for tests that need real sockets, and so cannot pause time.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::{Clock, SharedClock, SystemClock};

/// The system clock, plus the time that a test has skipped.
pub(crate) struct FastClock {
    system: SharedClock,
    ahead: Mutex<Duration>,
}

impl FastClock {
    pub(crate) fn start() -> Arc<Self> {
        Arc::new(Self {
            system: SystemClock::shared(),
            ahead: Mutex::default(),
        })
    }

    pub(crate) fn skip(&self, span: Duration) {
        *self.ahead.lock() += span;
    }
}

impl Clock for FastClock {
    fn now(&self) -> Time {
        self.system.now() + *self.ahead.lock()
    }

    fn monotonic(&self) -> Duration {
        self.system.monotonic() + *self.ahead.lock()
    }
}
