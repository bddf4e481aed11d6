//! Weekly periods such as `mon-fri 09:00-17:00`.

use std::fmt;
use std::ops::Range;

use vigilmon_model::text::excerpt;
use vigilmon_model::time::Time;

use super::clock::{Clock, DAY_MILLIS, digits};

const DAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];
const DAY_MINUTES: i16 = 24 * 60;

/// A period on some days of each week. It prints in a form that [`Hours::parse`] accepts.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Hours {
    /// The days on which the period starts. Bit 0 is Monday.
    days: u8,
    /// In minutes since midnight.
    from: i16,
    /// Exclusive, from 1 to 1440. It is on the next day if it is less than `from`.
    until: i16,
}

impl Hours {
    /// Parses `mon-fri 09:00-17:00`. Days use cron's syntax, and default to every day.
    ///
    /// # Errors
    /// A message with the cause and the fix.
    pub fn parse(text: &str) -> Result<Self, String> {
        let invalid = |cause: &str| format!("`{}` {cause}", excerpt(text.trim()));
        let malformed = || invalid("is not valid; use days and times, as in mon-fri 09:00-17:00");
        let lower = text.to_lowercase().replace('–', "-");
        let (rest, until) = lower.rsplit_once('-').ok_or_else(malformed)?;
        let rest = rest.trim();
        let (days, from) = rest.rsplit_once(char::is_whitespace).unwrap_or(("*", rest));
        if !from.contains(':') || !until.contains(':') {
            return Err(malformed());
        }
        let from = minutes(from).filter(|from| *from < DAY_MINUTES);
        let Some((from, until)) = from.zip(minutes(until.trim())) else {
            return Err(invalid(
                "has an invalid time; use HH:MM from 00:00 to 23:59, or 24:00 as the end",
            ));
        };
        if from == until {
            return Err(invalid(
                "starts and ends at the same time; use 00:00-24:00 for a whole day",
            ));
        }
        let add = |set: u8, item: &str| Some(set | day_set(item)?);
        let days = days.split(',').try_fold(0, add).ok_or_else(|| {
            invalid("has invalid days; use days such as mon-fri, sat,sun or * for every day")
        })?;
        let until = if until == 0 { DAY_MINUTES } else { until };
        Ok(Self { days, from, until })
    }

    /// The first period that ends after `at`.
    pub(super) fn period_after(self, at: Time, clock: &Clock) -> Option<Range<Time>> {
        let today = clock.wall(at).div_euclid(DAY_MILLIS);
        // 1970-01-01 was a Thursday. A clock change can skip one week's period.
        let days = (today - 2..=today + 15).filter(|day| self.has_day((day + 3).rem_euclid(7)));
        let mut periods = days.map(|day| {
            let last = day + i64::from(self.until < self.from);
            let time = |day: i64, minutes: i16| {
                clock.instant(day * DAY_MILLIS + i64::from(minutes) * 60_000)
            };
            time(day, self.from)..time(last, self.until)
        });
        periods.find(|period| period.end > at && !period.is_empty())
    }

    const fn has_day(self, day: i64) -> bool {
        (self.days >> day) & 1 == 1
    }
}

impl fmt::Display for Hours {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let days: Vec<usize> = (0..7_usize)
            .filter(|day| (self.days >> day) & 1 == 1)
            .collect();
        let name = |day: usize| &DAYS[day][..3];
        // Every day prints as `mon-sun`, because YAML and shells would interpret `*`.
        let runs = days.chunk_by(|day, next| day + 1 == *next);
        let runs = runs.map(|run| match *run {
            [first, _, .., last] => format!("{}-{}", name(first), name(last)),
            _ => Vec::from_iter(run.iter().copied().map(name)).join(","),
        });
        let time = |minutes: i16| format!("{:02}:{:02}", minutes / 60, minutes % 60);
        let days = runs.collect::<Vec<_>>().join(",");
        write!(f, "{days} {}-{}", time(self.from), time(self.until))
    }
}

/// Parses `9:00`, `09:00` or `09:00:00`, up to `24:00`.
fn minutes(text: &str) -> Option<i16> {
    let (hour, rest) = text.split_once(':')?;
    let minute = digits(rest.trim_suffix(":00"), 2, 2)?;
    let total = digits(hour, 1, 2)? * 60 + minute;
    (minute < 60 && total <= DAY_MINUTES).then_some(total)
}

/// Parses `*`, `mon`, `1-5` or `mon-fri/2`. Unlike in cron, a range such as `fri-mon` can wrap.
fn day_set(item: &str) -> Option<u8> {
    let (range, step) = match item.split_once('/') {
        Some((range, step)) => (range, Some(digits(step.trim(), 1, 1).filter(|it| *it > 0)?)),
        None => (item, None),
    };
    let (first, last) = match range.split_once('-') {
        Some((first, last)) => (day_number(first)?, day_number(last)?),
        None if range.trim() == "*" => (0, 6),
        None => {
            let day = day_number(range)?;
            (day, step.map_or(day, |_| day.max(6)))
        }
    };
    let last = if last < first { last + 7 } else { last };
    let days = (first..=last).step_by(usize::try_from(step.unwrap_or(1)).ok()?);
    Some(days.fold(0, |set: u8, day| set | (1 << ((day + 6) % 7))))
}

/// As in cron, Monday is 1, and Sunday is 0 or 7.
fn day_number(text: &str) -> Option<usize> {
    let text = text.trim();
    if let Some(number) = digits(text, 1, 1) {
        return usize::try_from(number).ok().filter(|day| *day <= 7);
    }
    let is_day = |name: &&str| text.len() >= 3 && name.starts_with(text);
    DAYS.iter().position(is_day).map(|index| (index + 1) % 7)
}
