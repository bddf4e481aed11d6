//! Limits the rate of check starts while the agent is short of CPU. All times are monotonic.
//!
//! Permits are sized for checks that hang, so they do not protect the CPU. If every due check started,
//! the run queue would grow until all timers fire late, and all results would be discarded.
//!
//! While timers keep firing late, starts are spaced by a multiple of the measured cost of a check. That limit
//! then fades, until timers are late again. An agent without such a series of late timers is never limited.
//!
//! A CPU quota usually throttles the process while it waits for I/O, which no check measures. The spacing
//! is therefore also at least a share of the time per check for which the scheduler woke up late.
//! The same stalls determine whether a slow response counts ([`Pace::recent_stalls`]).

use std::time::Duration;

/// The spacing directly after a late timer, as a multiple of the cost. It lets the run queue drain, and
/// leaves time for work that is not measured, such as the coordinator's in the same process.
const INITIAL_FACTOR: u32 = 3;
/// The spacing as a share of the stall. A throttled process spends much of its quota on waking up, however
/// few checks it starts. The stall per check thus grows with the spacing, so a share of 1 would increase
/// the spacing without limit.
const STALL_SHARE: f32 = 2.0 / 3.0;
/// The time in which the spacing halves.
const HALF_LIFE: Duration = Duration::from_secs(15);
/// A shorter series of late timers comes from a single stall, after which a busy agent needs all of its time.
const SERIES_MIN: Duration = Duration::from_secs(1);
/// A series ends after this time without a late timer.
const SERIES_GAP: Duration = Duration::from_secs(5);
/// Starts that were not used within this time expire.
const BURST: Duration = Duration::from_millis(50);
/// A wakeup that is later than this was delayed by more than the resolution of timers.
const WAKEUP_TOLERANCE: Duration = Duration::from_millis(10);
/// The cost and the stall are moving averages of about this many checks.
const SAMPLES: u32 = 64;
/// Limits the effect of a check during which the process was suspended.
const SAMPLE_MAX: Duration = Duration::from_millis(250);
/// The time in which the sum of recent stalls halves.
const RECENT_HALF_LIFE: Duration = Duration::from_secs(2);
/// Limits how long a suspension remains in that sum.
const RECENT_MAX: Duration = Duration::from_secs(4);

/// The rate limit of all schedulers whose checks share the same threads.
#[derive(Debug, Default)]
pub struct Pace {
    /// How long a check occupies all threads of its runtime.
    cost: Duration,
    /// How long the schedulers are stalled per check.
    stall: Duration,
    /// The stalls since the last finished check, and the end of the latest.
    new_stall: Duration,
    stalled_until: Duration,
    /// The value of [`Self::recent_stalls`] at that end.
    recent_stalls: Duration,
    /// The first timer of the latest series.
    late_since: Option<Duration>,
    /// The latest timer that renewed the limit.
    late_at: Option<Duration>,
    next_start: Duration,
}

impl Pace {
    /// Records that the timer of a check fired late.
    pub fn record_late_timer(&mut self, now: Duration) {
        let previous = self.late_at.max(self.late_since);
        if previous.is_none_or(|at| now > at + SERIES_GAP) {
            self.late_since = Some(now);
        } else if self.late_since.is_some_and(|at| now >= at + SERIES_MIN) {
            self.late_at = Some(now);
        }
    }

    /// Records that a scheduler, which was to wake up by `due`, did so now.
    pub fn record_wakeup(&mut self, due: Duration, now: Duration) {
        if now > due + WAKEUP_TOLERANCE {
            // All schedulers observe the same stall.
            let stall = now.saturating_sub(due.max(self.stalled_until));
            self.new_stall += stall;
            self.recent_stalls = (self.recent_stalls(now) + stall).min(RECENT_MAX);
            self.stalled_until = now;
        }
    }

    /// The sum of the stalls, each of which fades.
    ///
    /// A CPU quota stops the process for most of every 100 ms. That is too short for the timers of a check
    /// to detect, but it adds to the response time at every round trip. A scheduler has no timer in some of
    /// these periods, so the sum also covers the seconds before a check.
    #[must_use]
    pub fn recent_stalls(&self, now: Duration) -> Duration {
        let age = now.saturating_sub(self.stalled_until);
        fade(self.recent_stalls, age, RECENT_HALF_LIFE)
    }

    /// Records a finished check, which occupied one of `threads` threads for `busy`.
    pub fn record_cost(&mut self, busy: Duration, threads: u32) {
        let average = |old: Duration, sample| (old * (SAMPLES - 1) + sample) / SAMPLES;
        self.cost = average(self.cost, busy.min(SAMPLE_MAX) / threads);
        self.stall = average(
            self.stall,
            std::mem::take(&mut self.new_stall).min(SAMPLE_MAX),
        );
    }

    /// Records that `count` checks have started.
    pub fn record_starts(&mut self, count: u32, now: Duration) {
        self.next_start = self.earliest(now) + self.spacing(now) * count;
    }

    /// How many checks may start now.
    #[must_use]
    pub fn allowance(&self, now: Duration) -> u32 {
        let spacing = self.spacing(now);
        match now.checked_sub(self.earliest(now)) {
            None => 0,
            Some(_) if spacing.is_zero() => u32::MAX,
            Some(credit) => credit.div_duration_f32(spacing) as u32 + 1,
        }
    }

    /// Whether far more time is lost in stalls than checks use, so that more threads would not help.
    #[must_use]
    pub fn is_throttled(&self) -> bool {
        self.stall > self.cost * 2
    }

    /// The allowance is zero until this time.
    #[must_use]
    pub const fn next_start(&self) -> Duration {
        self.next_start
    }

    fn earliest(&self, now: Duration) -> Duration {
        self.next_start.max(now.saturating_sub(BURST))
    }

    fn spacing(&self, now: Duration) -> Duration {
        self.late_at.map_or_default(|at| {
            let initial = (self.cost * INITIAL_FACTOR).max(self.stall.mul_f32(STALL_SHARE));
            fade(initial, now.saturating_sub(at), HALF_LIFE)
        })
    }
}

fn fade(value: Duration, age: Duration, half_life: Duration) -> Duration {
    value.mul_f32((-age.div_duration_f32(half_life)).exp2())
}
