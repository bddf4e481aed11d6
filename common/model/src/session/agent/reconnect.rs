//! Reconnection backoff, with full jitter so that agents do not all reconnect together.
//!
//! A disconnected agent's votes age, and it cannot run confirmation checks. Attempts are cheap, so
//! the backoff is capped at [`BACKOFF_MAX`]. Even with an attempt in progress, an agent reconnects
//! within five seconds of the coordinator's return.

use std::time::Duration;

/// The upper limit of the first delay.
const BACKOFF_INITIAL: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// The minimum delay after a rejection, which an operator must fix. Jitter adds up to the same
/// amount.
const REJECTED_BACKOFF: Duration = Duration::from_secs(15);

/// Counts the attempts since the last established session.
#[derive(Debug, Default)]
pub(super) struct Reconnect {
    attempts: u32,
}

impl Reconnect {
    pub(super) fn reset(&mut self) {
        self.attempts = 0;
    }

    /// The wait before the next attempt; `jitter` is a random fraction in `0.0..1.0`.
    pub(super) fn next_delay(&mut self, refused: bool, jitter: f64) -> Duration {
        if refused {
            return REJECTED_BACKOFF + fraction_of(REJECTED_BACKOFF, jitter);
        }
        let bound = BACKOFF_INITIAL
            .saturating_mul(1 << self.attempts.min(10))
            .min(BACKOFF_MAX);
        self.attempts = self.attempts.saturating_add(1);
        fraction_of(bound, jitter)
    }
}

/// Scales `span` by `jitter`. A value outside `0.0..1.0` counts as 1.
pub(super) fn fraction_of(span: Duration, jitter: f64) -> Duration {
    if (0.0..1.0).contains(&jitter) {
        span.mul_f64(jitter)
    } else {
        span
    }
}
