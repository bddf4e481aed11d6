//! Parses the dates and times that users type, so that every flag and field accepts the same forms.
//!
//! The caller decides which time zone applies to a time without an offset.

use jiff::Timestamp;
use jiff::civil::{self, Date, DateTime};
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::{Offset, TimeZone};

use crate::zones;

/// A parsed date or time.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TimeInput {
    /// A date and time with an offset or a time zone.
    Instant(Timestamp),
    /// A date and time without an offset. A date alone means midnight.
    Civil(DateTime),
    /// A time without a date.
    TimeOfDay(civil::Time),
}

/// Why a text is not a date or time.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidTimeInput {
    /// The text has none of the supported forms.
    #[error("the format is not supported")]
    Format,
    /// For example, November 31 or 25:00.
    #[error("this date or time does not exist")]
    Range,
    /// Abbreviations such as CST are not supported, because they are ambiguous.
    #[error("the time can be followed only by an offset, UTC or an IANA time zone name")]
    Zone,
}

impl TimeInput {
    /// Parses `HH:MM[:SS]` or `DATE[ TIME][ ZONE]`. `T` can separate the date from the time, and the
    /// space before the zone is optional.
    ///
    /// # Errors
    /// The text has another form, or specifies a date, time or zone that does not exist.
    pub fn parse(text: &str) -> Result<Self, InvalidTimeInput> {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        if let Ok(instant) = text.parse() {
            return Ok(Self::Instant(instant));
        }
        // Parsing this as a `DateTime` would ignore the zone in the brackets.
        if text.contains('[') {
            let parse = |database| {
                DateTimeParser::new()
                    .parse_zoned_datetime_with(&database, &text)
                    .ok()
            };
            let zoned = zones::databases()
                .into_iter()
                .find_map(parse)
                .ok_or(InvalidTimeInput::Zone)?;
            return Ok(Self::Instant(zoned.timestamp()));
        }
        if let Ok(civil) = text.parse() {
            return Ok(Self::Civil(civil));
        }
        if let Some(time) = time_of_day(&text) {
            return Ok(Self::TimeOfDay(time));
        }
        let (date, rest) = text.split_once([' ', 'T', 't']).unwrap_or((&text, ""));
        let is_numeric = date.chars().all(|c| c.is_ascii_digit() || c == '-');
        if !is_numeric || date.find('-') != Some(4) || date.split('-').count() != 3 {
            return Err(InvalidTimeInput::Format);
        }
        let date = Date::strptime("%Y-%m-%d", date).map_err(|_| InvalidTimeInput::Range)?;
        let time_end = rest.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c));
        let (time, zone) = rest.split_at(time_end.unwrap_or(rest.len()));
        let time = match time {
            "" => Some(civil::Time::midnight()),
            time => time_of_day(time).or_else(|| time.parse().ok()),
        };
        let civil = date.to_datetime(time.ok_or(InvalidTimeInput::Range)?);
        if zone.is_empty() {
            return Ok(Self::Civil(civil));
        }
        let zone = time_zone(zone.trim()).ok_or(InvalidTimeInput::Zone)?;
        let instant = zone.to_timestamp(civil);
        instant
            .map(Self::Instant)
            .map_err(|_| InvalidTimeInput::Range)
    }

    /// The zone of a date and time that ends in `UTC` or an IANA name, with or without brackets.
    #[must_use]
    pub fn named_zone(text: &str) -> Option<TimeZone> {
        let Ok(Self::Instant(_)) = Self::parse(text) else {
            return None;
        };
        if let Some((_, bracketed)) = text.split_once('[') {
            return zones::get(bracketed.split_once(']')?.0.trim_start_matches('!'));
        }
        let (_, rest) = text
            .trim()
            .split_once(|c: char| c.is_whitespace() || "Tt".contains(c))?;
        let name = rest.trim_start_matches(|c: char| !c.is_ascii_alphabetic());
        // `GMT+0` is in the database, but is parsed as an offset.
        zones::get(name).filter(|_| name.contains('/') || !name.contains(['+', '-']))
    }
}

fn time_of_day(text: &str) -> Option<civil::Time> {
    let forms = ["%H:%M", "%H:%M:%S"];
    forms
        .iter()
        .find_map(|form| civil::Time::strptime(form, text).ok())
}

/// `Z`, `UTC`, `GMT`, `+01:00`, `+0100`, `+1`, `UTC+1` or `Europe/Berlin`.
fn time_zone(text: &str) -> Option<TimeZone> {
    if text.contains('/') {
        return zones::get(text);
    }
    let text = text.to_ascii_uppercase();
    let offset = ["UTC", "GMT"]
        .iter()
        .find_map(|name| text.strip_prefix(*name));
    let offset = offset.unwrap_or(&text);
    if matches!(offset, "" | "Z") {
        return Some(TimeZone::UTC);
    }
    let (sign, digits) = match offset.split_at_checked(1)? {
        ("+", digits) => (1, digits),
        ("-", digits) => (-1, digits),
        _ => return None,
    };
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 4 => digits.split_at_checked(2)?,
        None => (digits, "00"),
    };
    let number = |text: &str, limit: i32| {
        let is_digits = text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse::<i32>()
            .ok()
            .filter(|number| is_digits && *number < limit)
    };
    let seconds = number(hours, 24)? * 3600 + number(minutes, 60)? * 60;
    Offset::from_seconds(sign * seconds)
        .ok()
        .map(TimeZone::fixed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_an_instant_has_the_same_meaning() {
        let expected = TimeInput::Instant("2026-12-25T18:00:00Z".parse().unwrap());
        for text in [
            "2026-12-25T19:00+01:00",
            "2026-12-25 19:00 +01:00",
            "2026-12-25T19:00 +01:00",
            "2026-12-25 19:00+0100",
            " 2026-12-25  19:00:00 +0100 ",
            "2026-12-25 19:00:00.000 +01",
            "2026-12-25 19:00 UTC+1",
            "2026-12-25 9:30 -08:30",
            "2026-12-26 +06:00",
            "2026-12-25 18:00Z",
            "2026-12-25 18:00 z",
            "2026-12-25 18:00 UTC",
            "2026-12-25T18:00:00GMT",
            "2026-12-25 19:00 Europe/Berlin",
            "2026-12-25T19:00[Europe/Berlin]",
        ] {
            assert_eq!(TimeInput::parse(text), Ok(expected), "{text}");
        }
    }

    #[test]
    fn only_a_name_counts_as_the_zone_of_a_time() {
        for (text, expected) in [
            (" 2027-03-27  04:00 europe/berlin ", Some("Europe/Berlin")),
            ("2027-03-27T04:00Etc/GMT+5", Some("Etc/GMT+5")),
            ("2027-03-27 Asia/Tokyo", Some("Asia/Tokyo")),
            (
                "2027-03-27T04:00+01:00[Europe/Berlin]",
                Some("Europe/Berlin"),
            ),
            ("2027-03-27 04:00 utc", Some("UTC")),
            ("2027-03-27 04:00 UTC+1", None),
            ("2027-03-27 04:00 GMT+0", None),
            ("2027-03-27T04:00Z", None),
            ("2027-03-27 04:00", None),
            ("04:00 Europe/Berlin", None),
        ] {
            let zone = TimeInput::named_zone(text);
            assert_eq!(
                zone.as_ref().and_then(TimeZone::iana_name),
                expected,
                "{text}"
            );
        }
    }

    #[test]
    fn a_time_without_an_offset_stays_civil() {
        let civil = |hour| Ok(TimeInput::Civil(civil::datetime(2027, 3, 8, hour, 0, 0, 0)));
        assert_eq!(TimeInput::parse("2027-03-08"), civil(0));
        assert_eq!(TimeInput::parse("2027-3-8 7:00"), civil(7));
        let time = TimeInput::TimeOfDay(civil::time(7, 5, 0, 0));
        assert_eq!(TimeInput::parse("7:05"), Ok(time));
    }

    #[test]
    fn an_error_identifies_the_invalid_part() {
        for (text, error) in [
            ("", InvalidTimeInput::Format),
            ("25.12.2026", InvalidTimeInput::Format),
            ("2026-11-31", InvalidTimeInput::Range),
            ("2026-12-25 25:00 UTC", InvalidTimeInput::Range),
            ("2026-12-25 19:00 CST", InvalidTimeInput::Zone),
            ("2026-12-25 7:00 pm", InvalidTimeInput::Zone),
            ("2026-12-25 19:00 +01:75", InvalidTimeInput::Zone),
            ("2026-12-25 19:00 é", InvalidTimeInput::Zone),
        ] {
            assert_eq!(TimeInput::parse(text), Err(error), "{text}");
        }
    }
}
