//! Decides the time from which retention periods are measured.
//!
//! Deletion cannot be undone, so retention does not trust a wall clock that has just jumped
//! forward. It keeps using the time before the jump until the coordinator has run for a day. A long
//! downtime looks the same as a jump and is treated the same. Each jump expires on its own, so
//! retention also advances on a coordinator that only runs occasionally.

use std::cmp::Reverse;
use std::time::Duration;

use vigilmon_model::time::Time;

use crate::uptime::{MarkState, UptimeMark};

/// A clock change or a downtime longer than this is a jump.
pub const CLOCK_JUMP: Duration = Duration::from_hours(1);
/// The running time after which a jump is trusted.
pub const HOLD: Duration = Duration::from_hours(24);

/// The wall clock, held back after forward jumps.
#[derive(Debug)]
pub struct RetentionClock {
    /// The previous reading of the wall clock and the monotonic clock.
    last: (Time, Duration),
    /// The jumps within the last [`HOLD`] of running time: at most one per reading.
    holds: Vec<Hold>,
}

#[derive(Debug)]
struct Hold {
    before_jump: Time,
    /// On the monotonic clock.
    until: Duration,
}

impl RetentionClock {
    /// Finds the jumps of earlier runs in their uptime marks, so that a restart neither hides a
    /// jump nor resets the wait. Older marks can be omitted if [`Self::is_covered_by`] the rest.
    #[must_use]
    pub fn new(marks: &[UptimeMark], now: Time, monotonic: Duration) -> Self {
        Self {
            last: (now, monotonic),
            holds: scan(marks, now, monotonic).0,
        }
    }

    /// Whether the marks contain enough running time that older ones do not matter.
    #[must_use]
    pub fn is_covered_by(marks: &[UptimeMark], now: Time) -> bool {
        scan(marks, now, Duration::ZERO).1 >= HOLD
    }

    /// The time from which to measure retention. It is never later than `now`.
    pub fn read(&mut self, now: Time, monotonic: Duration) -> Time {
        let (last_wall, last_monotonic) = std::mem::replace(&mut self.last, (now, monotonic));
        let expected = last_wall + monotonic.saturating_sub(last_monotonic);
        if now.since(expected) > CLOCK_JUMP {
            self.holds.push(Hold {
                before_jump: expected,
                until: monotonic + HOLD,
            });
        }
        self.holds.retain(|hold| hold.until > monotonic);
        let held = self.holds.iter().map(|hold| hold.before_jump);
        held.fold(now, Time::min)
    }
}

/// Walks back from `now` through [`HOLD`] of running time. Returns the jumps and the time covered.
fn scan(marks: &[UptimeMark], now: Time, monotonic: Duration) -> (Vec<Hold>, Duration) {
    let running = marks.iter().filter(|mark| mark.state == MarkState::Running);
    let mut spans: Vec<_> = running
        .filter_map(|mark| Some((mark.from, mark.to?)))
        .collect();
    spans.sort_unstable_by_key(|&(_, to)| Reverse(to));
    let (mut holds, mut ran, mut cursor) = (Vec::new(), Duration::ZERO, now);
    for (from, to) in spans {
        if ran >= HOLD {
            break;
        }
        if cursor.since(to) > CLOCK_JUMP {
            holds.push(Hold {
                before_jump: to,
                until: monotonic + HOLD.saturating_sub(ran),
            });
        }
        // Marks can overlap, and those written under a wrong clock can be in the future.
        ran += to.min(cursor).since(from);
        cursor = cursor.min(from);
    }
    (holds, ran)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LATER: u64 = 2 * 365 * 24;

    const fn hours(count: u64) -> Duration {
        Duration::from_hours(count)
    }

    fn at(hour: u64) -> Time {
        Time::from_secs(1_780_000_000) + hours(hour)
    }

    fn ran(from: u64, to: u64) -> UptimeMark {
        UptimeMark {
            state: MarkState::Running,
            from: at(from),
            to: Some(at(to)),
        }
    }

    #[test]
    fn a_forward_jump_is_trusted_after_a_day() {
        let mut clock = RetentionClock::new(&[], at(0), hours(0));
        assert_eq!(clock.read(at(5), hours(5)), at(5));
        assert_eq!(clock.read(at(LATER), hours(5)), at(5));
        assert_eq!(clock.read(at(LATER + 23), hours(28)), at(5));
        assert_eq!(clock.read(at(LATER + 24), hours(29)), at(LATER + 24));
    }

    #[test]
    fn restarts_neither_hide_a_jump_nor_reset_the_wait() {
        let mut clock = RetentionClock::new(&[ran(0, 48)], at(LATER), hours(0));
        assert_eq!(clock.read(at(LATER), hours(0)), at(48));

        let marks = [ran(0, 48), ran(LATER, LATER + 10), ran(LATER, LATER + 20)];
        assert!(!RetentionClock::is_covered_by(&marks[1..], at(LATER + 20)));
        let mut clock = RetentionClock::new(&marks, at(LATER + 20), hours(0));
        assert_eq!(clock.read(at(LATER + 23), hours(3)), at(48));
        assert_eq!(clock.read(at(LATER + 24), hours(4)), at(LATER + 24));
    }

    #[test]
    fn short_downtimes_and_marks_in_the_future_do_not_delay_retention() {
        let marks = [ran(0, 48), ran(LATER, LATER + 1)];
        assert!(RetentionClock::is_covered_by(&marks, at(49)));
        let mut clock = RetentionClock::new(&marks, at(49), hours(0));
        assert_eq!(clock.read(at(49), hours(0)), at(49));
    }

    #[test]
    fn retention_advances_on_a_coordinator_that_runs_eight_hours_a_day() {
        let marks: Vec<_> = (0..30).map(|day| ran(day * 24, day * 24 + 8)).collect();
        let mut clock = RetentionClock::new(&marks, at(30 * 24), hours(0));
        assert_eq!(clock.read(at(30 * 24), hours(0)), at(27 * 24 + 8));
    }
}
