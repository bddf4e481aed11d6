//! Parses and formats durations such as `500ms`, `5s`, `1h30m`, `25h` and `30d`.
//!
//! A duration consists of integers with units, largest first and each at most once. The resolution
//! is one millisecond. A bare `0` is valid, and disables some settings.
//!
//! Unambiguous variants such as `30 s`, `30S`, `5 min` and `2 hours` are accepted. Other numbers
//! without a unit are rejected, because tools disagree on seconds or minutes. So is `5M`, which can
//! mean five months.

use std::time::Duration;

use crate::text::excerpt;

/// Longest duration that is accepted: ten years. Sums of a few of them cannot overflow.
pub const DURATION_MAX: Duration = Duration::from_secs(3650 * 86_400);

/// The units in milliseconds, largest first.
const UNITS: [(&str, u64); 5] = [
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("m", 60_000),
    ("s", 1_000),
    ("ms", 1),
];

/// Case-insensitive aliases of the units.
const UNIT_ALIASES: [&[&str]; 5] = [
    &["d", "day", "days"],
    &["h", "hr", "hrs", "hour", "hours"],
    &["min", "mins", "minute", "minutes"],
    &["s", "sec", "secs", "second", "seconds"],
    &["ms", "msec", "msecs", "millisecond", "milliseconds"],
];

/// A parse error, with the rejected input.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{}", error_message(.0))]
pub struct InvalidDuration(pub String);

fn error_message(text: &str) -> String {
    let lowercase = text.to_ascii_lowercase();
    if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) {
        format!("`{text}` has no unit; use {text}s, {text}m, {text}h or {text}d")
    } else if lowercase != text && parse(&lowercase).is_ok() {
        format!("`{text}` is ambiguous (minutes or months); use {lowercase} for minutes")
    } else {
        format!(
            "`{text}` is not a valid duration; use a value such as 500ms, 5s, 1h30m, 25h or 30d"
        )
    }
}

/// Parses a duration.
///
/// # Errors
/// The syntax is invalid, or the value exceeds [`DURATION_MAX`].
pub fn parse(text: &str) -> Result<Duration, InvalidDuration> {
    let text = text.trim();
    let refused = || InvalidDuration(excerpt(text));
    let mut rest = text;
    if rest == "0" {
        return Ok(Duration::ZERO);
    }
    let (mut millis, mut next_unit) = (0_u64, 0);
    while !rest.is_empty() || next_unit == 0 {
        let digits = rest
            .find(|c: char| !c.is_ascii_digit())
            .unwrap_or(rest.len());
        let (number, tail) = rest.split_at(digits);
        let tail = tail.trim_start();
        let letters = tail
            .find(|c: char| !c.is_ascii_alphabetic())
            .unwrap_or(tail.len());
        let (unit, tail) = tail.split_at(letters);
        let index = unit_of(unit).ok_or_else(refused)?;
        if index < next_unit {
            return Err(refused());
        }
        let number: u64 = number.parse().map_err(|_| refused())?;
        millis = number
            .checked_mul(UNITS[index].1)
            .and_then(|part| millis.checked_add(part))
            .ok_or_else(refused)?;
        next_unit = index + 1;
        rest = tail.trim_start();
    }
    let span = Duration::from_millis(millis);
    if span > DURATION_MAX {
        Err(refused())
    } else {
        Ok(span)
    }
}

/// The index in `UNITS` of a unit name or alias.
fn unit_of(name: &str) -> Option<usize> {
    let short = UNITS.iter().position(|(unit, _)| *unit == name);
    short.or_else(|| {
        let named = |names: &[&str]| names.iter().any(|alias| alias.eq_ignore_ascii_case(name));
        UNIT_ALIASES.iter().position(|names| named(names))
    })
}

/// Formats a duration in the syntax of [`parse`], truncated to milliseconds.
#[must_use]
pub fn format(span: Duration) -> String {
    let mut millis = u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
    if millis == 0 {
        return "0s".to_owned();
    }
    let mut text = String::new();
    for (index, (unit, size)) in UNITS.iter().enumerate() {
        // Use days only for whole days: 25h reads better than 1d1h.
        if (index == 0 && !millis.is_multiple_of(*size)) || millis < *size {
            continue;
        }
        text.push_str(&(millis / size).to_string());
        text.push_str(unit);
        millis %= size;
    }
    text
}

/// Formats a measurement for display: `850 ms`, `1.40 s`.
#[must_use]
pub fn rounded(span: Duration) -> String {
    if span < Duration::from_secs(1) {
        format!("{} ms", span.as_millis())
    } else {
        format!("{:.2} s", span.as_secs_f64())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn standard_durations_are_parsed() {
        let millis = |text| parse(text).map(|span| span.as_millis());
        assert_eq!(millis("500ms"), Ok(500));
        assert_eq!(millis("5s"), Ok(5_000));
        assert_eq!(millis("1h30m"), Ok(5_400_000));
        assert_eq!(millis("25h"), Ok(90_000_000));
        assert_eq!(millis("30d"), Ok(2_592_000_000));
        assert_eq!(millis(" 0 "), Ok(0));
    }

    #[test]
    fn unambiguous_variants_are_accepted() {
        for (text, seconds) in [
            ("30 s", 30),
            ("30S", 30),
            ("30 seconds", 30),
            ("5 min", 300),
            ("1 Hour 30 minutes", 5_400),
            ("1h 30m", 5_400),
            ("2D", 172_800),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
    }

    #[test]
    fn ambiguous_input_is_rejected_with_a_suggestion() {
        let error_of = |text| parse(text).unwrap_err().to_string();
        assert_eq!(error_of("30"), "`30` has no unit; use 30s, 30m, 30h or 30d");
        assert_eq!(
            error_of("5M"),
            "`5M` is ambiguous (minutes or months); use 5m for minutes"
        );
    }

    #[test]
    fn invalid_input_is_rejected_with_examples() {
        for bad in [
            "",
            "s",
            "-5s",
            "1.5s",
            "5 5s",
            "5s5s",
            "5s1h",
            "5x",
            "99999999999d",
            "4000d",
        ] {
            let error = parse(bad).unwrap_err().to_string();
            assert!(error.contains("1h30m"), "{bad}: {error}");
        }
    }

    #[test]
    fn long_durations_are_written_in_hours_unless_they_are_whole_days() {
        let written = |secs| format(Duration::from_secs(secs));
        assert_eq!(written(90_000), "25h");
        assert_eq!(written(2_592_000), "30d");
        assert_eq!(written(90), "1m30s");
        assert_eq!(written(0), "0s");
        assert_eq!(format(Duration::from_millis(1_500)), "1s500ms");
    }

    proptest! {
        #[test]
        fn format_and_parse_round_trip(millis in 0_u64..=DURATION_MAX.as_millis() as u64) {
            let span = Duration::from_millis(millis);
            prop_assert_eq!(parse(&format(span)), Ok(span));
        }

        #[test]
        fn arbitrary_input_never_panics(text in ".{0,30}") {
            let _ = parse(&text);
        }

        #[test]
        fn almost_valid_input_never_panics(text in "[0-9dhmsx. -]{0,24}") {
            let _ = parse(&text);
        }
    }
}
