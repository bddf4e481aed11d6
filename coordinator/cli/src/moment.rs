//! The value of `--since` and `--until`: a point in time, or a duration before now.

use std::sync::Once;
use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use vigilmon_common::duration;
use vigilmon_common::time::Time;
use vigilmon_common::time_input::TimeInput;

use crate::output::Format;
use crate::{format, local_zone, output};

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Moment {
    Ago(Duration),
    At(Time),
    /// A date and time without an offset.
    Civil(DateTime),
}

impl Moment {
    /// A clap value parser.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if let Ok(age) = duration::parse(text.trim()) {
            return Ok(Self::Ago(age));
        }
        let cause = match TimeInput::parse(text) {
            Ok(TimeInput::Instant(at)) => {
                return Ok(Self::At(Time::from_millis(at.as_millisecond())));
            }
            Ok(TimeInput::Civil(civil)) => return Ok(Self::Civil(civil)),
            Ok(TimeInput::TimeOfDay(_)) => "the date is missing".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(format!(
            "{cause}; use a date such as 2026-11-01, '2026-11-01 08:00' or \
             '2026-11-01 08:00 +01:00', or a duration in days, hours, minutes or seconds, such as 30d"
        ))
    }

    /// Reads a time without an offset as UTC. Tables show local time, so they get a hint.
    pub(crate) fn assume_utc(self, format: Format) -> Time {
        static HINT: Once = Once::new();
        if format == Format::Table
            && matches!(self, Self::Civil(_))
            && local_zone::differs_from_utc()
        {
            HINT.call_once(|| {
                output::note(
                    "hint: dates without an offset are in UTC; for local time, append an offset or \
                     a zone, as in '2026-11-01 08:00 Europe/Berlin'",
                );
            });
        }
        self.time(&TimeZone::UTC)
    }

    /// `zone` applies only to a time without an offset.
    pub(crate) fn time(self, zone: &TimeZone) -> Time {
        match self {
            Self::Ago(age) => format::now() - age,
            Self::At(time) => time,
            Self::Civil(civil) => match zone.to_timestamp(civil) {
                Ok(at) => Time::from_millis(at.as_millisecond()),
                // Only the first and last days of the years -9999 and 9999 are out of range.
                Err(_) if civil.year() < 0 => Time::EPOCH,
                Err(_) => Time::from_millis(jiff::Timestamp::MAX.as_millisecond()),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_date_formats_are_accepted() {
        let at = |text: &str| {
            Moment::parse(text)
                .unwrap()
                .time(&TimeZone::UTC)
                .to_rfc3339()
        };
        assert_eq!(at("2026-11-01"), "2026-11-01T00:00:00.000Z");
        assert_eq!(at(" 2026-11-01 08:00 "), "2026-11-01T08:00:00.000Z");
        assert_eq!(at("2026-11-01T08:00:30"), "2026-11-01T08:00:30.000Z");
        assert_eq!(at("2026-11-01T08:00:00+01:00"), "2026-11-01T07:00:00.000Z");
        assert_eq!(at("2026-11-01T08:00:00Z"), "2026-11-01T08:00:00.000Z");
        assert_eq!(at("2026-12-25 19:00 +01:00"), "2026-12-25T18:00:00.000Z");
        let age = Duration::from_hours(30 * 24);
        assert_eq!(Moment::parse("30d"), Ok(Moment::Ago(age)));
        for bad in ["", "yesterday", "2026-13-01", "01.11.2026", "30", "08:00"] {
            let error = Moment::parse(bad).unwrap_err();
            assert!(error.contains("2026-11-01 08:00"), "{bad}: {error}");
        }
        let error = Moment::parse("2026-11-31").unwrap_err();
        assert!(
            error.starts_with("this date or time does not exist"),
            "{error}"
        );
    }

    #[test]
    fn the_zone_applies_only_to_a_time_without_an_offset() {
        let tokyo = vigilmon_common::zones::get("Asia/Tokyo").unwrap();
        let at = |text: &str| Moment::parse(text).unwrap().time(&tokyo).to_rfc3339();
        assert_eq!(at("2026-11-01"), "2026-10-31T15:00:00.000Z");
        assert_eq!(at("2026-11-01 08:00 UTC"), "2026-11-01T08:00:00.000Z");
    }
}
