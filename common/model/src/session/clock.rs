//! Estimates the offset of an agent's clock.
//!
//! A sample is the agent's timestamp minus the coordinator's time of receipt. Network delay only
//! lowers a sample, so the largest recent one is the best estimate. Slots need the offset because
//! they use the agent's clock, whereas start times are sent as ages.

use std::collections::VecDeque;
use std::time::Duration;

use crate::time::Time;

/// The number of recent samples to keep.
const SAMPLES: usize = 8;
/// The samples required before skew is reported, because a single one may have been delayed.
const SAMPLES_MIN: usize = 2;
/// The largest clock skew that is not reported.
pub const TOLERATED: Duration = Duration::from_secs(5);

/// The estimated offset of one agent's clock.
#[derive(Clone, Debug, Default)]
pub struct Offset {
    samples: VecDeque<i64>,
}

impl Offset {
    /// Records an agent timestamp that was received at `now`.
    pub fn note(&mut self, agent_time: Time, now: Time) {
        if self.samples.len() == SAMPLES {
            self.samples.pop_front();
        }
        let sample = agent_time.as_millis().saturating_sub(now.as_millis());
        self.samples.push_back(sample);
    }

    /// Adjusts the samples after the local clock was stepped forward by `by_millis`.
    pub fn stepped(&mut self, by_millis: i64) {
        for sample in &mut self.samples {
            *sample = sample.saturating_sub(by_millis);
        }
    }

    /// How many milliseconds the agent's clock is ahead of ours.
    #[must_use]
    pub fn ahead_millis(&self) -> i64 {
        self.samples.iter().copied().max().unwrap_or(0)
    }

    /// Converts an agent timestamp to the coordinator's clock.
    #[must_use]
    pub fn to_ours(&self, agent_time: Time) -> Time {
        Time::from_millis(agent_time.as_millis().saturating_sub(self.ahead_millis()))
    }

    /// Whether an agent timestamp is too far in the future. The first sample may have waited
    /// seconds for a leader or for startup, so it alone does not prove that the agent's clock is
    /// behind.
    #[must_use]
    pub fn is_future(&self, agent_time: Time, now: Time) -> bool {
        let has_enough_samples = self.samples.len() >= SAMPLES_MIN;
        let local_time = self.to_ours(agent_time);
        (if has_enough_samples {
            local_time
        } else {
            local_time.min(agent_time)
        }) > now + TOLERATED
    }

    /// The skew in milliseconds, if it exceeds the tolerance and there are enough samples.
    #[must_use]
    pub fn off_by(&self) -> Option<i64> {
        let ahead = self.ahead_millis();
        let is_skewed = u128::from(ahead.unsigned_abs()) > TOLERATED.as_millis();
        (is_skewed && self.samples.len() >= SAMPLES_MIN).then_some(ahead)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delayed_hello_does_not_move_slots_into_the_future() {
        let (now, waited) = (Time::from_secs(100), Duration::from_secs(9));
        let mut offset = Offset::default();
        offset.note(now - waited, now);
        assert!(!offset.is_future(now, now));
        assert!(offset.is_future(now + waited, now));
        offset.note(now - waited, now);
        assert!(
            offset.is_future(now, now),
            "now the clock is known to be behind"
        );
    }

    #[test]
    fn a_delayed_message_is_not_clock_skew() {
        let mut offset = Offset::default();
        offset.note(Time::from_secs(100), Time::from_secs(120));
        assert_eq!(offset.off_by(), None);
        offset.note(Time::from_secs(130), Time::from_secs(130));
        assert_eq!((offset.off_by(), offset.ahead_millis()), (None, 0));
    }

    #[test]
    fn a_clock_that_is_ahead_is_marked_and_corrected() {
        let mut offset = Offset::default();
        for at in [100, 110] {
            offset.note(Time::from_secs(at + 60), Time::from_secs(at));
        }
        assert_eq!(offset.off_by(), Some(60_000));
        assert_eq!(offset.to_ours(Time::from_secs(200)), Time::from_secs(140));
    }
}
