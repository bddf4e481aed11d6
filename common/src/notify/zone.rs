//! The time zone in which a channel's notifications show times. Stored bodies and machine-readable
//! timestamps are always in UTC.

use std::sync::LazyLock;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use regex::{Captures, Regex};
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;
use vigilmon_model::zones;

/// A time as stored reasons and summaries write it, or two times that share one `UTC`.
static UTC_TIMES: LazyLock<Regex> = LazyLock::new(|| {
    let time = "[0-9]{4}-[0-9]{2}-[0-9]{2} [0-9]{2}:[0-9]{2}(?::[0-9]{2})?";
    Regex::new(&format!("(?:({time})( to | and ))?({time}) UTC")).expect("the pattern is valid")
});

/// An IANA time zone. The default is UTC.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Zone(Option<String>);

impl Zone {
    /// Parses an IANA name, ignoring case. An empty name means UTC. An unknown name is added to
    /// `problems`, and the result is then UTC.
    pub fn parse(name: &str, problems: &mut Problems) -> Self {
        let name = name.trim();
        let zone = zones::get(name);
        let known = zone.as_ref().and_then(TimeZone::iana_name);
        if known.is_none() && !name.is_empty() {
            problems.add(
                "tz",
                format!(
                    "unknown time zone `{:.100}`",
                    name.escape_debug().to_string()
                ),
                "use an IANA name such as Europe/Berlin or UTC",
            );
        }
        Self(known.filter(|name| *name != "UTC").map(str::to_owned))
    }

    /// Like [`Self::parse`], but accepts the name of `stored` even if this host lacks it.
    pub fn parse_over(name: &str, stored: Option<&Self>, problems: &mut Problems) -> Self {
        let kept = stored.filter(|it| it.name() == Some(name.trim()));
        kept.cloned().unwrap_or_else(|| Self::parse(name, problems))
    }

    /// Restores a stored name without validating it.
    #[must_use]
    pub const fn from_stored(name: Option<String>) -> Self {
        Self(name)
    }

    /// The IANA name, or `None` for UTC.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.0.as_deref()
    }

    /// An unknown stored name counts as UTC, so that notifications are still sent. The store and
    /// `doctor` warn about it.
    pub(crate) fn rules(&self) -> TimeZone {
        self.name().and_then(zones::get).unwrap_or(TimeZone::UTC)
    }

    /// Formats a time as `2026-03-01 11:02:03 CET`.
    pub(crate) fn format(&self, at: Time) -> String {
        self.format_time(at, true)
    }

    /// Formats a time as `2026-03-01 11:02 CET`.
    pub(super) fn format_minute(&self, at: Time) -> String {
        self.format_time(at, false)
    }

    fn format_time(&self, at: Time, with_seconds: bool) -> String {
        match Timestamp::from_millisecond(at.as_millis()) {
            Ok(at) => self.format_timestamp(at, with_seconds),
            Err(_) => at.to_rfc3339(),
        }
    }

    /// Converts the UTC times in a text that Vigilmon wrote. Texts are stored once for all channels,
    /// so they cannot be written in the right zone to begin with.
    pub(super) fn convert_text(&self, text: &str) -> String {
        if self.0.is_none() {
            return text.to_owned();
        }
        let convert = |time: &str| {
            let utc = TimeZone::UTC.to_timestamp(time.parse::<DateTime>().ok()?);
            Some(self.format_timestamp(utc.ok()?, time.matches(':').count() == 2))
        };
        let convert_match = |found: &Captures<'_>| {
            let last = convert(&found[3])?;
            Some(match found.get(1) {
                Some(first) => format!("{}{}{last}", convert(first.as_str())?, &found[2]),
                None => last,
            })
        };
        let replacement =
            |found: &Captures<'_>| convert_match(found).unwrap_or_else(|| found[0].to_owned());
        UTC_TIMES.replace_all(text, replacement).into_owned()
    }

    fn format_timestamp(&self, at: Timestamp, with_seconds: bool) -> String {
        let local = at.to_zoned_datetime(self.rules());
        let clock = if with_seconds { "%H:%M:%S" } else { "%H:%M" };
        // Many zones have only a number, such as `+04`, as their abbreviation.
        let is_numeric = local.strftime("%Z").to_string().starts_with(['+', '-']);
        let zone = if is_numeric { "UTC%:z" } else { "%Z" };
        let format = format!("%Y-%m-%d {clock} {zone}");
        local.strftime(&format).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn zone(name: &str) -> Zone {
        let mut problems = Problems::none();
        let zone = Zone::parse(name, &mut problems);
        problems.or(zone).unwrap()
    }

    #[test]
    fn only_iana_names_are_accepted() {
        assert_eq!(zone(" asia/tokyo ").name(), Some("Asia/Tokyo"));
        assert_eq!([zone(""), zone("utc")], [Zone::default(), Zone::default()]);
        for name in ["Mars/Olympus", "+02:00", "Etc/Unknown", "../etc/passwd"] {
            let mut problems = Problems::none();
            Zone::parse(name, &mut problems);
            assert_eq!(problems.as_slice()[0].field, "tz", "{name}");
        }
    }

    #[test]
    fn a_time_shows_the_offset_that_applied_at_that_time() {
        for (name, at, expected) in [
            ("", "2026-10-25T00:30:00.9Z", "2026-10-25 00:30:00 UTC"),
            (
                "Europe/Paris",
                "2026-10-25T00:30:00Z",
                "2026-10-25 02:30:00 CEST",
            ),
            (
                "Europe/Paris",
                "2026-10-25T01:30:00Z",
                "2026-10-25 02:30:00 CET",
            ),
            (
                "Asia/Kathmandu",
                "2026-01-31T20:00:00Z",
                "2026-02-01 01:45:00 UTC+05:45",
            ),
        ] {
            assert_eq!(
                zone(name).format(Time::parse_rfc3339(at).unwrap()),
                expected
            );
        }
        let missing = Zone::from_stored(Some("Mars/Olympus".to_owned()));
        assert_eq!(missing.format(Time::EPOCH), "1970-01-01 00:00:00 UTC");
    }

    #[test]
    fn times_and_ranges_in_a_text_are_converted() {
        for (text, expected) in [
            ("since 2026-05-01 20:00 UTC", "since 2026-05-02 05:00 JST"),
            (
                "from 2026-05-01 01:00:05 to 2026-05-01 02:00:00 UTC (1h)",
                "from 2026-05-01 10:00:05 JST to 2026-05-01 11:00:00 JST (1h)",
            ),
            ("2026-13-01 20:00 UTC", "2026-13-01 20:00 UTC"),
            ("2026-05-01 20:00", "2026-05-01 20:00"),
        ] {
            assert_eq!(zone("Asia/Tokyo").convert_text(text), expected);
        }
    }
}
