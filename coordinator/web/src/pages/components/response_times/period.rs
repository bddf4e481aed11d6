//! The period of a response time chart: its URL parameters and its resolution.

use std::time::Duration;

use vigilmon_common::incident::Incident;
use vigilmon_common::response_times::{HOUR, SteppedSpan};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::UPTIME_PERIODS;

use crate::pages::components::params::{Params, parse_time};

/// The `span` parameter of [`Period::Recent`].
const RECENT: &str = "recent";
const RECENT_POINTS: u32 = 60;
/// Younger monitors show [`Period::Recent`] by default, because a chart of 24 hours would be mostly
/// empty.
const YOUNG: Duration = Duration::from_hours(6);
/// The shortest chart of raw results.
const RAW_LENGTH_MIN: Duration = Duration::from_mins(4);
/// The shortest chart of hourly summaries.
const HOURLY_LENGTH_MIN: Duration = Duration::from_hours(6);
const LENGTH_MAX: Duration = Duration::from_hours(90 * 24);
/// The steps, in seconds, that refine the 15 minutes of a custom period with raw results.
const FINE_STEPS: [u64; 4] = [10, 30, 60, 300];
const POINTS_MAX: u32 = 100;
const MINUTE: Duration = Duration::from_mins(1);
/// The value of a `datetime-local` input.
const MINUTE_FORMAT: &str = "YYYY-MM-DDThh:mm";
const BEFORE_INCIDENT: Duration = Duration::from_mins(30);
const AFTER_INCIDENT: Duration = Duration::from_mins(10);

/// A period as it was requested. It never contains the current time, so that it can be a cache key.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Period {
    /// About one point for each of the latest checks.
    Recent,
    /// An entry of [`UPTIME_PERIODS`]: its `span` parameter and its length.
    Last(&'static str, Duration),
    /// A missing or future end means now.
    Custom(Time, Option<Time>),
}

impl Period {
    /// The period that a monitor's URL selects. `None` if its `from` and `to` are invalid.
    pub(super) fn read(params: &Params, monitor_age: Duration, now: Time) -> Option<Self> {
        let (from, to) = match (params.one("from"), params.one("to")) {
            ("", "") => return Some(Self::named(params.one("span"), monitor_age)),
            (from, "") => (parse_time(from)?, None),
            (from, to) => (parse_time(from)?, Some(parse_time(to)?)),
        };
        (Time::EPOCH..end(to, now))
            .contains(&from)
            .then_some(Self::Custom(from, to))
    }

    /// The period of a `span` parameter, or the default.
    pub(super) fn named(span: &str, monitor_age: Duration) -> Self {
        match UPTIME_PERIODS.into_iter().find(|(word, _)| *word == span) {
            Some((word, length)) => Self::Last(word, length),
            None if span == RECENT || monitor_age < YOUNG => Self::Recent,
            None => Self::Last(UPTIME_PERIODS[0].0, UPTIME_PERIODS[0].1),
        }
    }

    /// Omits the time before the monitor was created, which has no results.
    pub(super) fn around(incident: &Incident, created_at: Time) -> Self {
        let started = incident.started_at;
        let to = incident.ended_at.map(|end| end + AFTER_INCIDENT);
        Self::Custom(created_at.clamp(started - BEFORE_INCIDENT, started), to)
    }

    /// The query string that selects this period, without its `?`.
    pub(super) fn query(self) -> String {
        match self {
            Self::Recent => format!("span={RECENT}"),
            Self::Last(word, _) => format!("span={word}"),
            Self::Custom(from, None) => format!("from={from}"),
            Self::Custom(from, Some(to)) => format!("from={from}&to={to}"),
        }
    }

    /// The points of the chart for a monitor with this check interval.
    pub(super) fn span(self, interval: Duration, created_at: Time, now: Time) -> SteppedSpan {
        match self {
            Self::Recent => {
                let step = interval.clamp(Duration::from_secs(5), Duration::from_mins(5));
                let length = now
                    .since(created_at)
                    .clamp(RAW_LENGTH_MIN, step * RECENT_POINTS);
                raw_span(now - length, now, step)
            }
            Self::Last(_, length) => SteppedSpan::last(length, now),
            Self::Custom(from, to) => custom_span(clamp_custom(from, to, now), interval, now),
        }
    }
}

/// The ends of a custom period, within the past and the maximum length.
fn clamp_custom(from: Time, to: Option<Time>, now: Time) -> (Time, Time) {
    let to = end(to, now);
    (from.max(to - LENGTH_MAX), to)
}

fn end(to: Option<Time>, now: Time) -> Time {
    to.map_or(now, |to| to.min(now))
}

/// The initial values of the form for a custom period: the URL's `from` and `to`, in UTC and rounded
/// outward to minutes. `from` defaults to the start of the chart.
pub(super) fn form_values(params: &Params, chart_start: Time) -> [String; 2] {
    let from = parse_time(params.one("from")).unwrap_or(chart_start);
    let to = parse_time(params.one("to")).map(|to| to + (MINUTE - Duration::from_millis(1)));
    let minute = |at: Time| at.to_rfc3339().chars().take(MINUTE_FORMAT.len()).collect();
    [minute(from), to.map_or_default(minute)]
}

fn custom_span((from, to): (Time, Time), interval: Duration, now: Time) -> SteppedSpan {
    let coarse = SteppedSpan::new(from, to, now).step;
    if coarse >= HOUR {
        let margin = HOURLY_LENGTH_MIN.saturating_sub(to.since(from)) / 2;
        return SteppedSpan::new((from - margin).max(Time::EPOCH), to + margin, now);
    }
    let to = now.min(to + RAW_LENGTH_MIN.saturating_sub(to.since(from)) / 2);
    let from = from.min(to - RAW_LENGTH_MIN);
    let fits = |step: &Duration| *step >= interval && to.since(from) <= *step * POINTS_MAX;
    let step = FINE_STEPS.map(Duration::from_secs).into_iter().find(fits);
    raw_span(from, to, step.unwrap_or(coarse))
}

fn raw_span(from: Time, to: Time, step: Duration) -> SteppedSpan {
    let from = from.floor(step);
    SteppedSpan {
        from,
        to,
        step,
        results_from: from,
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_common::uptime::DAY;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn now() -> Time {
        Time::parse_rfc3339("2026-03-08T10:20:00Z").unwrap()
    }

    #[test]
    fn a_young_monitor_shows_its_recent_checks_by_default() {
        let period = |span, age| Period::named(span, age).query();
        assert_eq!(period("", HOUR), "span=recent");
        assert_eq!(period("7d", HOUR), "span=7d");
        assert_eq!(period("nonsense", DAY), "span=24h");
        assert_eq!(period("recent", DAY), "span=recent");

        let points = |age| {
            Period::Recent
                .span(SECOND * 30, now() - age, now())
                .points()
                .count()
        };
        assert_eq!([Duration::ZERO, SECOND * 600, DAY].map(points), [8, 20, 60]);
    }

    #[test]
    fn a_short_period_is_widened_on_both_sides_but_not_into_the_future() {
        for (age, before, after) in [(HOUR, 90, 90), (SECOND * 70, 170, 10)] {
            let (from, to) = (now() - age, now() - age + MINUTE);
            let span = Period::Custom(from, Some(to)).span(SECOND, Time::EPOCH, now());
            assert_eq!(
                (span.from, span.to),
                (from - SECOND * before, to + SECOND * after)
            );
        }
    }

    #[test]
    fn a_custom_period_has_the_finest_step_that_gives_about_100_points() {
        for (age, length, interval, step, points) in [
            (HOUR, SECOND, SECOND, SECOND * 10, 25),
            (HOUR, SECOND * 3000, SECOND, SECOND * 30, 100),
            (HOUR, SECOND * 3000, SECOND * 45, SECOND * 60, 50),
            (HOUR, HOUR, DAY, HOUR / 4, 5),
            (DAY * 6, DAY, SECOND, HOUR / 4, 97),
            (DAY * 8, SECOND * 600, SECOND, HOUR, 7),
            (DAY * 3, DAY * 2, SECOND, HOUR, 49),
            (DAY * 400, DAY * 500, SECOND, DAY, 91),
        ] {
            let period = Period::Custom(now() - age, Some(now() - age + length));
            let span = period.span(interval, Time::EPOCH, now());
            assert_eq!(
                (span.step, span.points().count()),
                (step, points),
                "{period:?}"
            );
        }
    }
}
