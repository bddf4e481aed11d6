//! Access to the system clocks. No other module reads them directly.
#![expect(
    clippy::disallowed_methods,
    reason = "this module provides the replacement"
)]

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use vigilmon_model::time::Time;

/// A source of time. Wall time may jump; monotonic time never does.
pub trait Clock: Send + Sync + 'static {
    /// Wall time, for timestamps that are stored, displayed or compared between machines.
    fn now(&self) -> Time;

    /// Time since a fixed point in this process, for timers and durations.
    fn monotonic(&self) -> Duration;
}

/// A clock shared by the parts of a process.
pub type SharedClock = Arc<dyn Clock>;

#[derive(Debug)]
pub struct SystemClock {
    origin: Instant,
}

impl SystemClock {
    /// Starts the monotonic clock at zero.
    #[must_use]
    pub fn shared() -> SharedClock {
        Arc::new(Self {
            origin: Instant::now(),
        })
    }
}

impl Clock for SystemClock {
    fn now(&self) -> Time {
        let since = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .saturating_sub(crate::fault::clock_behind());
        Time::from_millis(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
    }

    fn monotonic(&self) -> Duration {
        self.origin.elapsed()
    }
}

/// A larger drift between the wall and monotonic clocks since the last reading counts as a clock
/// step.
const STEP_THRESHOLD: Duration = Duration::from_secs(1);

/// Detects wall clock steps by comparison with the monotonic clock.
#[derive(Clone)]
pub struct ClockSteps {
    clock: SharedClock,
    wall: Time,
    monotonic: Duration,
}

impl ClockSteps {
    #[must_use]
    pub fn new(clock: SharedClock) -> Self {
        let (wall, monotonic) = (clock.now(), clock.monotonic());
        Self {
            clock,
            wall,
            monotonic,
        }
    }

    /// Returns the wall time and any clock step since the last call, in milliseconds (negative if
    /// backward).
    pub fn now(&mut self) -> (Time, Option<i64>) {
        let (wall, monotonic) = (self.clock.now(), self.clock.monotonic());
        let expected = self.wall + monotonic.saturating_sub(self.monotonic);
        let by_millis = wall.as_millis().saturating_sub(expected.as_millis());
        let is_step = u128::from(by_millis.unsigned_abs()) > STEP_THRESHOLD.as_millis();
        (self.wall, self.monotonic) = (wall, monotonic);
        (wall, is_step.then_some(by_millis))
    }
}

/// Measures elapsed time with the system's monotonic clock.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    #[must_use]
    pub fn start() -> Self {
        Self(Instant::now())
    }

    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

/// The current time on the clock that Tokio's timers use.
#[must_use]
pub fn tokio_now() -> tokio::time::Instant {
    tokio::time::Instant::now()
}
