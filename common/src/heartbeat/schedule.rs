//! Heartbeat schedules: an interval, or a cron expression with a time zone.
//!
//! # Daylight saving time
//! Some local times are skipped and others are repeated. Schedulers (cron, systemd, Kubernetes,
//! APScheduler) variously skip, delay or repeat the job, and none of this may cause a false alert:
//!
//! - A skipped local time expects no ping. A delayed run is neither required nor credited.
//! - A repeated local time expects one ping at either occurrence. Its window opens before the
//!   first, and it is due at the second.
//!
//! This also applies to expressions such as `*/10 * * * *`, because some schedulers run them in
//! only one pass of the repeated hour. A stopped job is then detected up to an hour later than
//! usual.
//!
//! # Early pings
//! To allow for clock skew and early manual runs, a window opens five minutes before the due time,
//! or halfway from the previous due time if that is later.

use std::fmt;
use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, TimeZone};
use vigilmon_model::duration;
use vigilmon_model::text::excerpt;
use vigilmon_model::time::Time;
use vigilmon_model::zones;

use super::{CRON_GRACE_DEFAULT, EARLY_MAX, proposed_grace};

mod calendars;
mod diagnosis;
mod fields;
mod parser;

pub use diagnosis::SuggestedSchedule;
use fields::Fields;

/// The default time zone of a cron expression.
pub const TIME_ZONE_DEFAULT: &str = "UTC";

/// When pings are expected.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Schedule {
    /// At least once per interval.
    Every(Duration),
    /// At each time that the expression matches.
    Cron(Cron),
}

impl Schedule {
    /// The grace period that applies unless one is configured.
    #[must_use]
    pub fn default_grace(&self) -> Duration {
        match self {
            Self::Every(every) => proposed_grace(*every).min(CRON_GRACE_DEFAULT),
            Self::Cron(_) => CRON_GRACE_DEFAULT,
        }
    }
}

/// A five-field cron expression with its time zone.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Cron {
    /// Boxed to keep interval schedules small.
    parts: Box<CronParts>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
struct CronParts {
    expression: Box<str>,
    time_zone: Box<str>,
    fields: Fields,
    zone: TimeZone,
}

/// A ping that a cron schedule expects.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Expected {
    /// The earliest time at which a ping counts.
    pub opens: Time,
    pub at: Time,
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidSchedule {
    #[error("`{given}` is not a valid cron expression: {cause}")]
    Expression {
        /// The input, truncated.
        given: String,
        cause: String,
        /// A suggested replacement, if one is known.
        spelling: Option<Box<SuggestedSchedule>>,
    },
    #[error("`{0}` is not a valid IANA time zone")]
    TimeZone(String),
}

/// The two instants of a local time. They are equal unless the time is repeated.
#[derive(Clone, Copy)]
struct Moments {
    first: Time,
    second: Time,
}

impl Cron {
    /// Parses a five-field expression or a shortcut such as `@daily`, and an IANA time zone.
    ///
    /// # Errors
    /// Either is invalid, or the expression matches no date.
    pub fn parse(expression: &str, time_zone: &str) -> Result<Self, InvalidSchedule> {
        let unknown = || InvalidSchedule::TimeZone(excerpt(time_zone));
        let zone = zones::get(time_zone).ok_or_else(unknown)?;
        Self::in_zone(expression, time_zone, Some(zone))
    }

    /// Like [`Self::parse`], but uses UTC for an unknown zone, and keeps its name. A stored name can
    /// be one that only another host had, such as `localtime`.
    ///
    /// # Errors
    /// The expression is invalid or matches no date.
    pub fn from_stored(expression: &str, time_zone: &str) -> Result<Self, InvalidSchedule> {
        Self::in_zone(expression, time_zone, zones::get(time_zone))
    }

    fn in_zone(
        expression: &str,
        name: &str,
        zone: Option<TimeZone>,
    ) -> Result<Self, InvalidSchedule> {
        let canonical = zone.as_ref().and_then(TimeZone::iana_name);
        let time_zone = canonical.unwrap_or(name).into();
        let (expression, fields) =
            parser::read(expression).map_err(|diagnosis| InvalidSchedule::Expression {
                given: excerpt(expression),
                cause: diagnosis.cause,
                spelling: diagnosis.spelling.map(Box::new),
            })?;
        Ok(Self {
            parts: Box::new(CronParts {
                expression: expression.into(),
                time_zone,
                fields,
                zone: zone.unwrap_or(TimeZone::UTC),
            }),
        })
    }

    /// The five fields.
    #[must_use]
    pub fn expression(&self) -> &str {
        &self.parts.expression
    }

    #[must_use]
    pub fn time_zone(&self) -> &str {
        &self.parts.time_zone
    }

    pub(crate) fn zone(&self) -> &TimeZone {
        &self.parts.zone
    }

    /// The matching local times after an instant, including those that daylight saving time skips.
    pub(crate) fn local_times_after(&self, after: Time) -> impl Iterator<Item = DateTime> {
        let next = |local: &DateTime| self.parts.fields.first_from(next_minute(*local)?);
        std::iter::successors(self.local(after), next).skip(1)
    }

    /// The first expected ping that a ping at `pinged_at` does not satisfy.
    #[must_use]
    pub fn expected_after(&self, pinged_at: Time) -> Option<Expected> {
        let mut local = self.local(pinged_at)?;
        loop {
            local = self.parts.fields.first_from(next_minute(local)?)?;
            let Some(moments) = self.moments(local) else {
                continue;
            };
            let opens = moments.first - self.early_margin(local, moments);
            if opens > pinged_at {
                return Some(Expected {
                    opens,
                    at: moments.second,
                });
            }
        }
    }

    /// The next `count` due times after `from`, for previews.
    #[must_use]
    pub fn times_after(&self, from: Time, count: usize) -> Vec<Time> {
        // Windows open before their due times.
        let first = self.expected_after(from - EARLY_MAX);
        let next = |expected: &Expected| self.expected_after(expected.at);
        let times = std::iter::successors(first, next).map(|expected| expected.at);
        times.filter(|at| *at > from).take(count).collect()
    }

    /// How early a ping can be for this due time.
    fn early_margin(&self, local: DateTime, moments: Moments) -> Duration {
        let lookback = EARLY_MAX * 2;
        // Start a minute earlier to include a match on the boundary.
        let from = self.local(moments.first - lookback - Duration::from_secs(60));
        let mut gap = lookback;
        let mut before = from.and_then(|from| self.parts.fields.first_from(from));
        while let Some(at) = before.filter(|at| *at < local) {
            if let Some(previous) = self.moments(at) {
                // Within a repeated hour, compare the first occurrences.
                let last = match previous.second < moments.first {
                    true => previous.second,
                    false => previous.first,
                };
                gap = lookback.min(moments.first.since(last));
            }
            before = next_minute(at).and_then(|from| self.parts.fields.first_from(from));
        }
        gap / 2
    }

    /// The instants of a local time, or `None` if it is skipped.
    fn moments(&self, local: DateTime) -> Option<Moments> {
        let time = |offset: jiff::tz::Offset| {
            let stamp = offset.to_timestamp(local).ok()?;
            Some(Time::from_millis(stamp.as_millisecond()))
        };
        match self.parts.zone.to_ambiguous_timestamp(local).offset() {
            AmbiguousOffset::Unambiguous { offset } => {
                let only = time(offset)?;
                Some(Moments {
                    first: only,
                    second: only,
                })
            }
            AmbiguousOffset::Fold { before, after } => Some(Moments {
                first: time(before)?,
                second: time(after)?,
            }),
            AmbiguousOffset::Gap { .. } => None,
        }
    }

    /// Converts an instant to local time.
    fn local(&self, at: Time) -> Option<DateTime> {
        let stamp = jiff::Timestamp::from_millisecond(at.as_millis()).ok()?;
        Some(self.parts.zone.to_datetime(stamp))
    }
}

/// The beginning of the minute after that of `local`.
fn next_minute(local: DateTime) -> Option<DateTime> {
    let minute = local.date().at(local.hour(), local.minute(), 0, 0);
    minute.checked_add(Duration::from_secs(60)).ok()
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Every(every) => write!(f, "every {}", duration::format(*every)),
            Self::Cron(cron) => write!(f, "{} {}", cron.expression(), cron.time_zone()),
        }
    }
}
