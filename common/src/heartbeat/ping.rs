//! The stored form of a ping, and the parsing of its signal, run ID and failure message.

use std::fmt;
use std::net::IpAddr;

use vigilmon_model::id::MonitorId;
use vigilmon_model::text::{Lookalike, truncate_chars};
use vigilmon_model::time::Time;

use super::output::without_ping_urls;

/// Longest run id, in characters of `A-Za-z0-9._-`.
const RID_MAX: usize = 64;
/// The maximum stored length of a user agent, in characters.
pub const AGENT_MAX: usize = 100;
/// The maximum length of a failure message in alerts, in characters.
pub const MESSAGE_MAX: usize = 160;

/// The event that a ping reports.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Signal {
    Success,
    Start,
    Fail,
    /// The job's exit code: 0 is success, 1 to 255 failure.
    Exit(u8),
    /// A log entry, which does not affect the status.
    Log,
}

impl Signal {
    #[must_use]
    pub const fn is_success(self) -> bool {
        matches!(self, Self::Success | Self::Exit(0))
    }

    #[must_use]
    pub const fn is_failure(self) -> bool {
        matches!(self, Self::Fail | Self::Exit(1..))
    }

    /// Parses the last segment of a ping URL: `start`, `fail`, `log`, an exit code, or empty for
    /// success. The aliases come from other monitoring services.
    #[must_use]
    pub fn of_path(part: &str) -> Option<Self> {
        match part.to_ascii_lowercase().as_str() {
            "" | "success" | "complete" | "finish" => Some(Self::Success),
            "start" | "run" => Some(Self::Start),
            "fail" | "error" => Some(Self::Fail),
            "log" => Some(Self::Log),
            code => {
                let is_number = !code.is_empty() && code.bytes().all(|b| b.is_ascii_digit());
                is_number.then(|| code.parse().ok().map(Self::Exit))?
            }
        }
    }
}

impl fmt::Display for Signal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Success => f.pad("success"),
            Self::Start => f.pad("start"),
            Self::Fail => f.pad("fail"),
            Self::Log => f.pad("log"),
            Self::Exit(code) => f.pad(&format!("exit {code}")),
        }
    }
}

vigilmon_model::keyword_enum! {
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum Method {
        Get = "GET";
        Head = "HEAD";
        Post = "POST";
        Put = "PUT";
    }
}

/// A stored ping record.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Ping {
    pub heartbeat: MonitorId,
    /// The store-wide sequence number, in application order.
    pub seq: u64,
    /// The record number within the heartbeat, from 1. The last [`super::PINGS_KEPT`] are retained.
    pub n: u64,
    /// The heartbeat's total number of pings, including this one.
    pub total: u64,
    /// When its request was read.
    pub at: Time,
    pub signal: Signal,
    /// The run ID, if the job sent one.
    pub rid: Option<Box<str>>,
    pub method: Method,
    /// The client's address, if known.
    pub from: Option<IpAddr>,
    /// The user agent, truncated to [`AGENT_MAX`] characters.
    pub agent: Box<str>,
    /// The number of pings in this record. More than 1 if they were aggregated.
    pub count: u32,
    /// Whether this record aggregates pings above the rate limit. It then neither starts nor ends a
    /// run.
    pub shared: bool,
    /// The stored size of the body, in bytes.
    pub body_kept: u32,
    /// The number of body bytes that were read.
    pub body_size: u64,
    /// The text from [`failure_message`]. It is stored so that a replay produces the same alert.
    pub message: Option<Box<str>>,
}

/// Sanitizes a failure message into one line of at most [`MESSAGE_MAX`] characters, without ping
/// URLs. `None` if nothing remains.
#[must_use]
pub fn failure_message(text: &str) -> Option<Box<str>> {
    let shown = without_hidden(text);
    let line = without_ping_urls(&Vec::from_iter(shown.split_whitespace()).join(" "));
    (!line.is_empty()).then(|| truncate_chars(&line, MESSAGE_MAX).into())
}

/// Removes control and invisible characters, except whitespace and the joiners that scripts need.
pub(super) fn without_hidden(text: &str) -> String {
    let is_joiner = |c: char| matches!(c, '\u{200c}' | '\u{200d}');
    let is_hidden = |c: char| {
        let is_invisible = Lookalike::of(c).is_some_and(|it| it.replacement.is_none());
        !c.is_whitespace() && !is_joiner(c) && (c.is_control() || is_invisible)
    };
    text.replace(is_hidden, "")
}

#[must_use]
pub fn is_rid(text: &str) -> bool {
    let allowed = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
    (1..=RID_MAX).contains(&text.len()) && text.bytes().all(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_path_segment_selects_the_signal() {
        let read = Signal::of_path;
        assert_eq!(read(""), Some(Signal::Success));
        assert_eq!(read("start"), Some(Signal::Start));
        assert_eq!(read("FAIL"), Some(Signal::Fail));
        assert_eq!(read("finish"), Some(Signal::Success));
        assert_eq!(read("0"), Some(Signal::Exit(0)));
        assert_eq!(read("255"), Some(Signal::Exit(255)));
        assert!(Signal::Exit(0).is_success() && Signal::Exit(1).is_failure());
        for bad in ["256", "-1", "+1", "1.0", "done"] {
            assert_eq!(read(bad), None, "{bad}");
        }
    }

    #[test]
    fn the_message_of_a_failure_is_one_short_line_of_plain_text() {
        let kept = |text: &str| failure_message(text).map(String::from);
        assert_eq!(
            kept(" disk\r\n full\u{7}\u{202e} "),
            Some("disk full".to_owned())
        );
        assert_eq!(kept("می\u{200c}خواهم"), Some("می\u{200c}خواهم".to_owned()));
        assert_eq!(kept("\u{200b} \n"), None);
        assert_eq!(
            kept(&"ä".repeat(MESSAGE_MAX)),
            Some("ä".repeat(MESSAGE_MAX))
        );
        let cut = kept(&"ä".repeat(MESSAGE_MAX + 1)).unwrap();
        assert!(cut.ends_with("ä…") && cut.chars().count() == MESSAGE_MAX);
    }

    #[test]
    fn run_ids_are_limited_in_length_and_characters() {
        assert!(is_rid("0192d3c1-7f2a-7c3e-9a55-0242ac120002") && is_rid("job_1.2"));
        assert!(!is_rid("") && !is_rid("a b") && !is_rid(&"x".repeat(65)));
    }
}
