//! Uptime reports: the period, the order of the rows and their totals.

use std::cmp::Reverse;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use vigilmon_model::time::Time;

use super::{Percent, Span, Uptime};

/// How long uptime history is kept. A whole year can still be reported after it has ended.
pub const RETENTION: Duration = Duration::from_hours(400 * 24);

/// A calendar month in UTC, written as `2026-11`.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Month {
    first_day: Date,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("use the format YYYY-MM, such as 2026-11")]
pub struct InvalidMonth;

impl Month {
    #[must_use]
    pub fn containing(time: Time) -> Self {
        Self::containing_in(time, &TimeZone::UTC)
    }

    #[must_use]
    pub fn containing_in(time: Time, zone: &TimeZone) -> Self {
        let time = Timestamp::from_millisecond(time.as_millis()).unwrap_or_default();
        Self {
            first_day: zone.to_datetime(time).date().first_of_month(),
        }
    }

    #[must_use]
    pub fn previous(self) -> Self {
        Self {
            first_day: self.first_day.saturating_sub(1.month()).first_of_month(),
        }
    }

    #[must_use]
    pub fn next(self) -> Self {
        Self {
            first_day: self.first_day.saturating_add(1.month()).first_of_month(),
        }
    }

    /// The first and the last day.
    #[must_use]
    pub fn days(self) -> (Date, Date) {
        (self.first_day, self.first_day.last_of_month())
    }

    /// The span in UTC, for tests.
    #[must_use]
    pub fn span(self) -> Span {
        let start = |month: Self| {
            let since_epoch = month
                .first_day
                .duration_since(jiff::civil::date(1970, 1, 1));
            Time::from_secs(since_epoch.as_secs())
        };
        Span {
            from: start(self),
            to: start(self.next()),
        }
    }

    /// From its first midnight in `zone` to that of the next month.
    #[must_use]
    pub fn span_in(self, zone: &TimeZone) -> Span {
        Days::from(self).span_in(zone)
    }

    /// The English name with the year, such as `November 2026`.
    #[must_use]
    pub fn name(self) -> String {
        self.first_day.strftime("%B %Y").to_string()
    }
}

impl FromStr for Month {
    type Err = InvalidMonth;

    fn from_str(text: &str) -> Result<Self, InvalidMonth> {
        let (year, month) = text.trim().split_once('-').ok_or(InvalidMonth)?;
        let year = year.parse().ok().filter(|year| (1970..9999).contains(year));
        let (year, month) = year.zip(month.parse().ok()).ok_or(InvalidMonth)?;
        let first_day = Date::new(year, month, 1).map_err(|_| InvalidMonth)?;
        Ok(Self { first_day })
    }
}

impl fmt::Display for Month {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.first_day.strftime("%Y-%m"))
    }
}

/// The period of a report, in whole days.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Days {
    /// The first day.
    pub first: Date,
    /// The last day, which is included.
    pub last: Date,
}

impl Days {
    /// The common periods around `today`, with their names. Weeks start on Monday.
    #[must_use]
    pub fn presets(today: Date) -> [(&'static str, Self); 6] {
        let ago = |first: i64, last: i64| Self {
            first: today.saturating_sub(first.days()),
            last: today.saturating_sub(last.days()),
        };
        let monday = i64::from(today.weekday().to_monday_zero_offset());
        let month = Month {
            first_day: today.first_of_month(),
        };
        [
            ("Today", ago(0, 0)),
            ("Yesterday", ago(1, 1)),
            ("This week", ago(monday, monday - 6)),
            ("Last week", ago(monday + 7, monday + 1)),
            ("This month", month.into()),
            ("Last month", month.previous().into()),
        ]
    }

    /// The calendar month that has exactly these days.
    #[must_use]
    pub fn month(self) -> Option<Month> {
        let month = Month {
            first_day: self.first.first_of_month(),
        };
        (self == Self::from(month)).then_some(month)
    }

    /// From the start of the first day in `zone` to the end of the last.
    #[must_use]
    pub fn span_in(self, zone: &TimeZone) -> Span {
        let start = |day: Date| {
            let midnight = zone.to_timestamp(day.into());
            midnight.map_or(Time::FAR_FUTURE, |it| {
                Time::from_millis(it.as_millisecond())
            })
        };
        Span {
            from: start(self.first),
            to: start(self.last.saturating_add(1.day())),
        }
    }
}

impl From<Month> for Days {
    fn from(month: Month) -> Self {
        let (first, last) = month.days();
        Self { first, last }
    }
}

/// A sort key that puts the lowest uptime first, and what was not observed last.
#[must_use]
pub fn worst_first(uptime: &Uptime) -> impl Ord + use<> {
    let percent = uptime.uptime();
    (
        percent.is_none(),
        percent,
        Reverse((uptime.down, uptime.outages)),
        uptime.span.length().is_zero(),
    )
}

/// The sums over several monitors and heartbeats.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Totals {
    /// The time in which they existed.
    pub existed: Duration,
    pub observed: Duration,
    pub down: Duration,
    pub maintenance: Duration,
    pub outages: usize,
    /// The number of monitors and heartbeats with an outage.
    pub affected: usize,
}

impl Totals {
    /// Adds up the rows of a report.
    #[must_use]
    pub fn of<'a>(rows: impl IntoIterator<Item = &'a Uptime>) -> Self {
        rows.into_iter().fold(Self::default(), |sum, row| Self {
            existed: sum.existed + row.span.length(),
            observed: sum.observed + row.observed,
            down: sum.down + row.down,
            maintenance: sum.maintenance + row.maintenance,
            outages: sum.outages + row.outages,
            affected: sum.affected + usize::from(row.outages > 0),
        })
    }

    /// The uptime, weighted by observed time. `None` if nothing was observed.
    #[must_use]
    pub fn uptime(&self) -> Option<Percent> {
        Percent::of(self.observed.saturating_sub(self.down), self.observed)
    }

    /// The observed share of the time outside maintenance, or `None` if there was no such time.
    #[must_use]
    pub fn coverage(&self) -> Option<Percent> {
        Percent::of(self.observed, self.existed.saturating_sub(self.maintenance))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(existed: u64, observed: u64, down: u64) -> Uptime {
        Uptime {
            span: Span {
                from: Time::EPOCH,
                to: Time::EPOCH + Duration::from_hours(existed),
            },
            observed: Duration::from_hours(observed),
            down: Duration::from_hours(down),
            maintenance: Duration::ZERO,
            outages: usize::from(down > 0),
        }
    }

    #[test]
    fn maintenance_does_not_lower_coverage() {
        for (observed, maintenance, expected) in
            [(8, 2, Some(100.0)), (4, 2, Some(50.0)), (0, 10, None)]
        {
            let row = Uptime {
                maintenance: Duration::from_hours(maintenance),
                ..row(10, observed, 0)
            };
            assert_eq!(row.coverage().map(Percent::as_f64), expected);
            assert_eq!(Totals::of([&row, &row]).coverage(), row.coverage());
        }
    }

    #[test]
    fn a_month_follows_the_calendar() {
        let february: Month = " 2028-2 ".parse().unwrap();
        let span = february.span();
        assert_eq!(span.from.to_rfc3339(), "2028-02-01T00:00:00.000Z");
        assert_eq!(span.to.to_rfc3339(), "2028-03-01T00:00:00.000Z");
        assert_eq!(february.days().1.to_string(), "2028-02-29");
        assert_eq!(february.name(), "February 2028");
        assert_eq!(february.previous().previous().to_string(), "2027-12");
        assert_eq!(Month::containing(span.to.moved(-1)), february);
        assert_eq!(Month::containing(span.to), february.next());
    }

    #[test]
    fn a_month_starts_and_ends_at_local_midnight() {
        let november: Month = "2026-11".parse().unwrap();
        for (tz, from, to) in [
            ("UTC", "2026-11-01T00:00", "2026-12-01T00:00"),
            ("America/New_York", "2026-11-01T04:00", "2026-12-01T05:00"),
            ("Asia/Kathmandu", "2026-10-31T18:15", "2026-11-30T18:15"),
        ] {
            let zone = vigilmon_model::zones::get(tz).unwrap();
            let span = november.span_in(&zone);
            assert!(span.from.to_rfc3339().starts_with(from), "{tz}");
            assert!(span.to.to_rfc3339().starts_with(to), "{tz}");
            let months = [span.to.moved(-1), span.to].map(|it| Month::containing_in(it, &zone));
            assert_eq!(months, [november, november.next()], "{tz}");
        }
    }

    #[test]
    fn a_malformed_month_is_rejected() {
        for text in [
            "",
            "2026",
            "2026-13",
            "2026-00",
            "26-11",
            "2026-11-01",
            "9999-12",
            "May",
        ] {
            assert_eq!(text.parse::<Month>(), Err(InvalidMonth), "{text}");
        }
    }

    #[test]
    fn rows_are_ranked_and_weighted_by_observed_time() {
        let expected = [row(10, 10, 5), row(90, 90, 0), row(100, 0, 0), row(0, 0, 0)];
        let mut rows = expected;
        rows.reverse();
        rows.sort_by_key(worst_first);
        assert_eq!(rows, expected);
        let totals = Totals::of(&rows);
        assert_eq!(totals.uptime().unwrap().to_string(), "95.00%");
        assert_eq!(totals.coverage().unwrap().to_string(), "50.00%");
        assert_eq!((totals.outages, totals.affected), (1, 1));
        assert_eq!(Totals::of(&rows[2..]).uptime(), None);
    }
}
