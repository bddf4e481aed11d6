//! Formats times, durations and failures for evidence and reasons.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::time::Time;

use crate::heartbeat::{Ping, Signal};

/// Formats a time as `2026-11-25 10:00 UTC`, optionally with non-zero seconds.
pub(super) fn at(time: Time, seconds: bool) -> String {
    format_time(time, seconds, true)
}

/// Formats a time, omitting the date if it is today.
pub(super) fn near(time: Time, seconds: bool, now: Time) -> String {
    let day = |time: Time| time.as_millis().div_euclid(86_400_000);
    format_time(time, seconds, day(time) != day(now))
}

fn format_time(time: Time, seconds: bool, date: bool) -> String {
    let Ok(stamp) = jiff::Timestamp::from_millisecond(time.as_millis()) else {
        return time.to_rfc3339();
    };
    let seconds = seconds && time.as_millis().rem_euclid(60_000) >= 1_000;
    let pattern = match (date, seconds) {
        (true, true) => "%Y-%m-%d %H:%M:%S UTC",
        (true, false) => "%Y-%m-%d %H:%M UTC",
        (false, true) => "%H:%M:%S UTC",
        (false, false) => "%H:%M UTC",
    };
    stamp.strftime(pattern).to_string()
}

/// Formats a duration, truncated to seconds, or to minutes from one hour up.
pub(super) fn span(span: Duration) -> String {
    let secs = span.as_secs();
    let whole = match secs {
        3600.. => secs - secs % 60,
        _ => secs,
    };
    duration::format(Duration::from_secs(whole))
}

/// Describes a failure ping, such as `exit code 3: disk full`.
pub(super) fn failure(ping: &Ping) -> String {
    let cause = match ping.signal {
        Signal::Exit(code) => format!("exit code {code}"),
        Signal::Success | Signal::Start | Signal::Fail | Signal::Log => {
            "the job reported a failure".to_owned()
        }
    };
    match &ping.message {
        Some(message) => format!("{cause}: {message}"),
        None => cause,
    }
}
