//! Marks up the dated UTC times in a stored reason, so that the page's script converts them to local
//! time. Output that the reason quotes from a job or a target stays unchanged.

use std::fmt;
use std::ops::Range;

use askama::filters::{Html, HtmlSafe, escape};
use jiff::Timestamp;

use super::code_spans::code;

/// The format of a time with seconds, where `0` is any digit.
const PATTERN: &str = "0000-00-00 00:00:00";
const LEN_WITHOUT_SECONDS: usize = 16;
const ZONE: &str = " UTC";
/// The separators of two times that share one [`ZONE`].
const SEPARATORS: [&str; 3] = [" to ", " and ", "–"];

/// Renders as escaped HTML with a `time` element for each time.
pub(crate) struct LocalTimes {
    text: String,
    has_code_spans: bool,
}

/// For templates, which call it by its full path.
pub(crate) fn plain(text: &str) -> LocalTimes {
    LocalTimes {
        text: text.to_owned(),
        has_code_spans: false,
    }
}

/// As [`plain`], with a `code` element for each pair of backticks.
pub(crate) fn with_code(text: &str) -> LocalTimes {
    LocalTimes {
        has_code_spans: true,
        ..plain(text)
    }
}

impl LocalTimes {
    fn write_text(&self, f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
        if self.has_code_spans {
            return write!(f, "{}", code(text));
        }
        let Ok(escaped) = escape(text, Html);
        write!(f, "{}", escaped.0)
    }
}

/// A time contains only digits and separators, and all other text is escaped.
impl HtmlSafe for LocalTimes {}

impl fmt::Display for LocalTimes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = self.text.as_str();
        let quote = quoted_output(text);
        let mut written = 0;
        for (start, _) in text.char_indices() {
            let (before, rest) = text.split_at(start);
            let Some((at, len)) = leading_time(rest) else {
                continue;
            };
            let is_code = before.matches('`').count() % 2 == 1 && rest.contains('`');
            if start < written || quote.contains(&start) || is_code {
                continue;
            }
            let end = if rest[len..].starts_with(ZONE) {
                start + len + ZONE.len()
            } else if continues_in_utc(&rest[len..]) {
                start + len
            } else {
                continue;
            };
            self.write_text(f, &text[written..start])?;
            let class = match len {
                LEN_WITHOUT_SECONDS => " class=\"minute\"",
                _ => "",
            };
            let shown = &text[start..end];
            write!(f, "<time datetime=\"{at}\"{class}>{shown}</time>")?;
            written = end;
        }
        self.write_text(f, &text[written..])
    }
}

/// A reason quotes output after a colon, and appends its own text after a last semicolon.
fn quoted_output(text: &str) -> Range<usize> {
    let start = text.find(": ").unwrap_or(text.len());
    let end = text.rfind(';').filter(|end| *end > start);
    start..end.unwrap_or(text.len())
}

/// The time at the start of `text`, read as UTC, and its length in bytes.
fn leading_time(text: &str) -> Option<(Timestamp, usize)> {
    let is_match = |(byte, wanted): &(u8, u8)| match wanted {
        b'0' => byte.is_ascii_digit(),
        _ => byte == wanted,
    };
    let pairs = text.bytes().zip(PATTERN.bytes());
    let matched = pairs.take_while(is_match).count();
    let lengths = [PATTERN.len(), LEN_WITHOUT_SECONDS];
    let len = lengths.into_iter().find(|len| *len <= matched)?;
    let at = format!("{}Z", &text[..len]).parse().ok()?;
    Some((at, len))
}

/// Whether `text` starts with a separator and a UTC time.
fn continues_in_utc(text: &str) -> bool {
    let mut rests = SEPARATORS.iter().filter_map(|it| text.strip_prefix(*it));
    rests.any(|rest| leading_time(rest).is_some_and(|(_, len)| rest[len..].starts_with(ZONE)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_times_of_a_reason_become_time_elements() {
        assert_eq!(
            plain("<é> no ping since 2026-03-01 15:48:33 UTC; resolved manually").to_string(),
            "&#60;é&#62; no ping since <time datetime=\"2026-03-01T15:48:33Z\">\
             2026-03-01 15:48:33 UTC</time>; resolved manually"
        );
        assert_eq!(
            with_code("`a` 2026-03-01 23:50–2026-03-02 00:10 UTC").to_string(),
            "<code>a</code> <time datetime=\"2026-03-01T23:50:00Z\" class=\"minute\">\
             2026-03-01 23:50</time>–<time datetime=\"2026-03-02T00:10:00Z\" class=\"minute\">\
             2026-03-02 00:10 UTC</time>"
        );
    }

    #[test]
    fn quoted_invalid_and_zoneless_times_stay_text() {
        for text in [
            "exit code 1: locked since 2026-03-01 08:00 UTC",
            "keyword `2026-03-01 08:00 UTC` not found",
            "since 2026-13-01 08:00 UTC",
            "since 2026-03-01 08:00 CET",
        ] {
            assert!(!with_code(text).to_string().contains("<time"), "{text}");
        }
        let both = "exit code 1: at 2026-03-01 08:00 UTC; no ping since 2026-03-01 09:02 UTC";
        let html = plain(both).to_string();
        assert!(html.contains("at 2026-03-01 08:00 UTC; no ping since <time"));
    }
}
