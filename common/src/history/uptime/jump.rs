//! Detects clock jumps. Every open outage and unevaluated period ends at the time before the jump, and
//! continues at the time after it. Otherwise it would cover all the time in between, which is either
//! recorded already or will be.
//!
//! The direction does not matter. A period that spans a forward jump covers no recorded time yet,
//! but does once the clock is corrected. A long downtime is indistinguishable from a forward jump, and
//! is treated as one. That changes no figure, because the time in between is unobserved.

use std::time::Duration;

use vigilmon_model::time::Time;

/// A smaller difference is not a jump. It exceeds the age of the time that the last mark stored.
pub(super) const JUMP_MIN: Duration = Duration::from_mins(2);

/// A discontinuity of the wall clock: a step, or a restart at a distant time.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ClockJump {
    /// The clock ran without interruption from this time until `from`. It may have begun earlier.
    pub steady_since: Time,
    /// Where open periods end.
    pub from: Time,
    /// Where they continue.
    pub to: Time,
}

impl ClockJump {
    /// The jump of a clock that shows `now` after a step, unless the step is small.
    #[must_use]
    pub fn of_step(by_millis: i64, now: Time) -> Option<Self> {
        let from = Time::from_millis(now.as_millis().saturating_sub(by_millis));
        is_jump(from, now).then_some(Self {
            steady_since: from,
            from,
            to: now,
        })
    }

    #[must_use]
    pub fn is_backward(self) -> bool {
        self.to < self.from
    }
}

pub(super) fn is_jump(from: Time, to: Time) -> bool {
    from.since(to).max(to.since(from)) > JUMP_MIN
}
