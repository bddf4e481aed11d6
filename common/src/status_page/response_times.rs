//! The recent response times of a monitor on a status page. They are never stored.

use std::collections::VecDeque;
use std::iter;
use std::num::NonZeroU16;
use std::time::Duration;

const SAMPLE_SECONDS: u64 = 60;
/// 24 hours.
const SAMPLES_MAX: usize = 1_440;
const POINTS_MAX: usize = 96;

/// The response times that an entry shows. Empty for a heartbeat.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ResponseTimes {
    pub current: Option<Duration>,
    pub line: Option<Line>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Line {
    /// At least two averages in milliseconds, oldest first. `None` is a gap.
    pub points: Vec<Option<u32>>,
    pub period: Duration,
}

/// One sample per minute of the monotonic clock.
#[derive(Debug, Default)]
pub struct Samples {
    /// Oldest first.
    millis: VecDeque<Option<NonZeroU16>>,
    latest_minute: Option<u64>,
}

/// The delay from the monotonic time `now` to the first second of the next minute.
#[must_use]
pub const fn until_next_sample(now: Duration) -> Duration {
    Duration::from_secs(SAMPLE_SECONDS - now.as_secs() % SAMPLE_SECONDS)
}

impl Samples {
    /// Records the first value of each minute. Minutes that were missed have no value.
    pub fn record(&mut self, now: Duration, value: Option<Duration>) {
        let minute = now.as_secs() / SAMPLE_SECONDS;
        let expected = self.latest_minute.map_or(minute, |latest| latest + 1);
        if minute < expected {
            return;
        }
        self.latest_minute = Some(minute);
        let value = value.map(|it| u16::try_from(it.as_millis()).unwrap_or(u16::MAX));
        let value = value.and_then(|it| NonZeroU16::new(it.max(1)));
        let missed = (expected..minute).take(SAMPLES_MAX).map(|_| None);
        self.millis.reserve_exact(SAMPLES_MAX - self.millis.len());
        for sample in missed.chain(iter::once(value)) {
            if self.millis.len() == SAMPLES_MAX {
                self.millis.pop_front();
            }
            self.millis.push_back(sample);
        }
    }

    /// `None` unless two samples have values.
    #[must_use]
    pub fn line(&self) -> Option<Line> {
        self.millis.iter().flatten().nth(1)?;
        let all = Vec::from_iter(self.millis.iter().copied());
        let chunks = all.chunks(all.len().div_ceil(POINTS_MAX));
        Some(Line {
            points: chunks.map(average).collect(),
            period: Duration::from_secs(SAMPLE_SECONDS * all.len() as u64),
        })
    }
}

fn average(samples: &[Option<NonZeroU16>]) -> Option<u32> {
    let values = samples.iter().flatten().map(|it| u32::from(it.get()));
    let (sum, count) = values.fold((0_u32, 0), |(sum, count), it| (sum + it, count + 1));
    sum.checked_div(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The points for pairs of a minute and a value in milliseconds.
    fn points(values: impl IntoIterator<Item = (u64, u64)>) -> Option<Vec<Option<u32>>> {
        let mut samples = Samples::default();
        for (minute, millis) in values {
            samples.record(
                Duration::from_mins(minute),
                Some(Duration::from_millis(millis)),
            );
        }
        samples.line().map(|line| line.points)
    }

    #[test]
    fn a_line_needs_values_from_two_minutes_of_the_last_day() {
        assert_eq!(points([(5, 10), (5, 20)]), None);
        assert_eq!(points([(5, 10), (1_445, 20)]), None);
        assert!(points([(5, 10), (1_444, 20)]).is_some());
    }

    #[test]
    fn values_saturate_and_a_missed_minute_is_a_gap() {
        let line = points([(5, 0), (7, 70_000)]).unwrap();
        assert_eq!(line, [Some(1), None, Some(65_535)]);
    }

    #[test]
    fn a_point_averages_only_the_samples_that_have_values() {
        let line = points([(0, 100), (1, 200), (2, 40), (96, 7)]).unwrap();
        assert_eq!(line[..3], [Some(150), Some(40), None]);
        assert_eq!(line[48..], [Some(7)]);
    }
}
