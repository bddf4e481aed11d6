//! In how many points a span of response times is shown, and what these are made of.

use std::time::Duration;

use crate::time::Time;

/// The length of what is summarised for good.
pub const HOUR: Duration = Duration::from_hours(1);

const DAY: Duration = Duration::from_hours(24);
/// The points of a day whose results are there.
const FINE: Duration = Duration::from_mins(15);
/// About how many points are shown; a finer line would not be read.
const POINTS: u32 = 100;
/// Steps that are made of hours, and that days are made of.
const STEPS: [Duration; 4] = [HOUR, Duration::from_hours(2), Duration::from_hours(8), DAY];
/// Younger results are certainly there; they are kept for a day more.
const RESULTS_THERE: Duration = Duration::from_hours(6 * 24);

/// A span of time in points of equal length.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SteppedSpan {
    /// The begin of the first point.
    pub from: Time,
    /// The end of the last one.
    pub to: Time,
    /// The length of a point; all begin at a multiple of it, in UTC.
    pub step: Duration,
    /// From here on points are made of results, before it of the summaries of hours.
    pub results_from: Time,
}

impl SteppedSpan {
    /// Chooses the points of `from..to`. The last 24 hours come from results, since summaries are made
    /// later; a day at most comes from them alone, so that it can have finer points than hours.
    #[must_use]
    pub fn new(from: Time, to: Time, now: Time) -> Self {
        let length = to.since(from);
        let is_fine = length <= DAY && now.since(from) <= RESULTS_THERE;
        let fits = |step: &Duration| length <= step.saturating_mul(POINTS);
        let step = match is_fine {
            true => FINE,
            false => STEPS.into_iter().find(fits).unwrap_or(DAY),
        };
        let from = from.floor(step);
        let results_from = match is_fine {
            true => from,
            false => (now - DAY).floor(HOUR).max(from),
        };
        Self {
            from,
            to,
            step,
            results_from,
        }
    }

    /// The points of the time until now, with none at its begin that is only a part of one.
    #[must_use]
    pub fn last(length: Duration, now: Time) -> Self {
        let span = Self::new(now - length, now, now);
        let from = match span.from < now - length {
            true => span.from + span.step,
            false => span.from,
        };
        Self {
            from,
            results_from: span.results_from.max(from),
            ..span
        }
    }

    /// The begins of all points.
    pub fn points(self) -> impl Iterator<Item = Time> {
        let later = move |at: &Time| Some(*at + self.step);
        std::iter::successors(Some(self.from), later).take_while(move |at| *at < self.to)
    }
}
