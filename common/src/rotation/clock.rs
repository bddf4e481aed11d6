//! Local times: their text form, and their conversion to and from instants.

use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::{Offset, TimeZone};
use vigilmon_model::text::excerpt;
use vigilmon_model::time::Time;

use crate::notify::zone::Zone;

pub(super) const DAY_MILLIS: i64 = 86_400_000;
/// The start of the year 1. Schedules are constant before it.
pub(super) const EARLIEST: Time = Time::from_secs(-62_135_596_800);
/// The start of the year 9999. Schedules are constant after it.
pub(super) const LATEST: Time = Time::from_secs(253_370_764_800);

/// Parses `YYYY-MM-DD HH:MM[:SS]`. The separator can be `T`, and leading zeros are optional.
///
/// # Errors
/// A message with the cause and the fix.
pub fn parse_time(text: &str) -> Result<DateTime, String> {
    let parse = || {
        let is_separator = |c: char| c.is_whitespace() || c == 'T' || c == 't';
        let (date, time) = text.trim().split_once(is_separator)?;
        let [year, month, day] = date.split('-').collect::<Vec<_>>()[..] else {
            return None;
        };
        let (hour, minute, second) = match time.trim().split(':').collect::<Vec<_>>()[..] {
            [hour, minute] => (hour, minute, "00"),
            [hour, minute, second] => (hour, minute, second),
            _ => return None,
        };
        let year = digits(year, 4, 4).filter(|year| (1..9999).contains(year))?;
        let part = |text: &str, min: usize| i8::try_from(digits(text, min, 2)?).ok();
        let (month, day) = (part(month, 1)?, part(day, 1)?);
        let (hour, minute, second) = (part(hour, 1)?, part(minute, 2)?, part(second, 2)?);
        DateTime::new(year, month, day, hour, minute, second, 0).ok()
    };
    parse().ok_or_else(|| {
        format!(
            "`{}` is not a valid time; use YYYY-MM-DD HH:MM in the rotation's time zone",
            excerpt(text.trim())
        )
    })
}

/// Formats a local time as `2027-01-04 09:00`, with seconds unless they are zero.
#[must_use]
pub fn format_time(time: DateTime) -> String {
    let format = match time.second() {
        0 => "%Y-%m-%d %H:%M",
        _ => "%Y-%m-%d %H:%M:%S",
    };
    time.strftime(format).to_string()
}

/// Formats an instant as a local time with its zone.
#[must_use]
pub fn format_instant(at: Time, zone: &Zone) -> String {
    zone.format(at)
}

/// Parses a local time as [`parse_time`] does, or an RFC 3339 time with its own offset.
///
/// # Errors
/// A message with the cause and the fix.
pub fn parse_instant(text: &str, zone: &Zone) -> Result<Time, String> {
    match parse_time(text) {
        Ok(local) => Ok(instant(local, zone)),
        Err(message) => Time::parse_rfc3339(text.trim()).map_err(|_| message),
    }
}

/// A skipped time moves forward by the gap, and a repeated time is its first occurrence.
#[must_use]
pub fn instant(local: DateTime, zone: &Zone) -> Time {
    Clock::new(zone).instant(wall(local))
}

impl Zone {
    /// The end of a period. Whole days are counted on the wall clock, as in a rotation's shifts, and
    /// the rest in elapsed time.
    #[must_use]
    pub fn end_of_period(&self, from: Time, length: Duration) -> Time {
        let rest = Duration::new(length.as_secs() % 86_400, length.subsec_nanos());
        let days = length.saturating_sub(rest);
        if days.is_zero() {
            return from + rest;
        }
        let clock = Clock::new(self);
        let wall = Time::from_millis(clock.wall(from)) + days;
        clock.instant(wall.as_millis()) + rest
    }
}

/// Converts between instants and wall times, which are local milliseconds since 1970-01-01 00:00.
pub(super) struct Clock(TimeZone);

impl Clock {
    pub(super) fn new(zone: &Zone) -> Self {
        Self(zone.rules())
    }

    pub(super) fn wall(&self, at: Time) -> i64 {
        let stamp = Timestamp::from_millisecond(at.as_millis());
        let offset = stamp.map_or(0, |stamp| self.0.to_offset(stamp).seconds());
        at.as_millis().saturating_add(i64::from(offset) * 1000)
    }

    pub(super) fn instant(&self, wall: i64) -> Time {
        let stamp = civil(wall).and_then(|local| self.0.to_timestamp(local).ok());
        Time::from_millis(stamp.map_or(wall, |stamp| stamp.as_millisecond()))
    }
}

pub(super) fn wall(local: DateTime) -> i64 {
    let epoch = Date::constant(1970, 1, 1).at(0, 0, 0, 0);
    local.duration_since(epoch).as_secs() * 1000
}

pub(super) fn civil(wall: i64) -> Option<DateTime> {
    let stamp = Timestamp::from_millisecond(wall).ok()?;
    Some(Offset::UTC.to_datetime(stamp))
}

/// Parses a number of `min` to `max` digits.
pub(super) fn digits(text: &str, min: usize, max: usize) -> Option<i16> {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    let is_valid = is_number && (min..=max).contains(&text.len());
    text.parse().ok().filter(|_| is_valid)
}
