//! Chooses the resolution of a response time chart, and whether its points come from raw results or
//! hourly summaries.

use std::time::Duration;

use vigilmon_model::time::Time;

/// The period of a stored summary.
pub const HOUR: Duration = Duration::from_hours(1);

const DAY: Duration = Duration::from_hours(24);
/// The step for spans of up to a day whose raw results still exist.
const FINE_STEP: Duration = Duration::from_mins(15);
/// The approximate maximum number of points that a chart can show legibly.
const POINTS: u32 = 100;
/// Multiples of an hour that divide a day.
const STEPS: [Duration; 4] = [HOUR, Duration::from_hours(2), Duration::from_hours(8), DAY];
/// Raw results up to this age are guaranteed to exist. Their retention is one day longer.
const RAW_RESULTS_MAX_AGE: Duration = Duration::from_hours(6 * 24);

/// A time range divided into points of equal length.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SteppedSpan {
    /// The start of the first point.
    pub from: Time,
    /// The end of the last point.
    pub to: Time,
    /// The length of a point. Points are aligned to multiples of it in UTC.
    pub step: Duration,
    /// Points from this time on use raw results. Earlier ones use hourly summaries.
    pub results_from: Time,
}

impl SteppedSpan {
    /// Chooses the points of `from..to`. The last 24 hours use raw results, because summaries lag
    /// behind. A recent span of up to a day uses only raw results, which allows steps below an
    /// hour.
    #[must_use]
    pub fn new(from: Time, to: Time, now: Time) -> Self {
        let length = to.since(from);
        let is_fine = length <= DAY && now.since(from) <= RAW_RESULTS_MAX_AGE;
        let fits = |step: &Duration| length <= step.saturating_mul(POINTS);
        let step = match is_fine {
            true => FINE_STEP,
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

    /// The last `length` before `now`, without a partial first point.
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

    /// The start time of each point.
    pub fn points(self) -> impl Iterator<Item = Time> {
        let later = move |at: &Time| Some(*at + self.step);
        std::iter::successors(Some(self.from), later).take_while(move |at| *at < self.to)
    }
}
