//! Formats times, durations and votes for the dashboard.

use std::fmt;
use std::time::Duration;

use askama::filters::HtmlSafe;
use vigilmon_api::api::Resources;
use vigilmon_common::decide::{RegionView, Status, View};
use vigilmon_common::duration;
use vigilmon_common::incident::VoteState;
use vigilmon_common::phrase::split_notes;
use vigilmon_common::time::Time;

/// A time rendered in UTC, which the page's script converts to local time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HtmlTime {
    at: Time,
    /// Selects the script's format. Empty for date and time.
    class: &'static str,
}

impl HtmlTime {
    /// Shown as a date and a time.
    pub(crate) const fn at(at: Time) -> Self {
        Self { at, class: "" }
    }

    /// Like [`Self::at`], with the date even if it is today.
    pub(crate) const fn dated(at: Time) -> Self {
        Self { at, class: "dated" }
    }

    /// Shown as a date.
    pub(crate) const fn day(at: Time) -> Self {
        Self { at, class: "day" }
    }

    /// Shown as how long ago it was.
    pub(crate) const fn ago(at: Time) -> Self {
        Self { at, class: "ago" }
    }

    /// The start of a current state, shown as its duration: `for 4 min`.
    pub(crate) const fn ongoing(at: Time) -> Self {
        Self {
            at,
            class: "ago for",
        }
    }

    /// Shown as hour and minute.
    pub(crate) const fn clock(at: Time) -> Self {
        Self { at, class: "clock" }
    }

    /// Shown as hour, minute and second.
    pub(crate) const fn seconds(at: Time) -> Self {
        Self {
            at,
            class: "seconds",
        }
    }

    /// Shown as hour and minute, with the date unless it is today.
    pub(crate) const fn minute(at: Time) -> Self {
        Self {
            at,
            class: "minute",
        }
    }

    /// Shown as a relative time, future or past.
    pub(crate) const fn until(at: Time) -> Self {
        Self {
            at,
            class: "ago until",
        }
    }
}

/// The output contains no user input.
impl HtmlSafe for HtmlTime {}

impl fmt::Display for HtmlTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let iso = self.at.to_rfc3339();
        let text = iso.get(..19).unwrap_or(&iso).replace('T', " ");
        let (shown, zone) = match self.class {
            "" => return write!(f, "<time datetime=\"{iso}\">{text} UTC</time>"),
            "clock" => (text.get(11..16), ""),
            "seconds" => (text.get(11..), ""),
            "day" => (text.get(..10), ""),
            _ => (Some(text.as_str()), " UTC"),
        };
        let (class, shown) = (self.class, shown.unwrap_or_default());
        let head = format_args!("<time datetime=\"{iso}\" class=\"{class}\">");
        write!(f, "{head}{shown}{zone}</time>")
    }
}

/// Formats a duration: `850 ms`, `2m10s`.
pub(crate) fn format_duration(span: Duration) -> String {
    match span.as_secs() {
        0 => duration::rounded(span),
        seconds => duration::format(Duration::from_secs(seconds)),
    }
}

/// Formats a short duration: `< 1 ms`, `850 ms`, `1.40 s`.
pub(crate) fn format_latency(span: Duration) -> String {
    match span.as_millis() {
        0 => "< 1 ms".to_owned(),
        _ => duration::rounded(span),
    }
}

/// How long a run took: `850 ms`, `1.40 s`, `1m35s`.
pub(crate) fn format_run_time(span: Duration) -> String {
    match span.as_secs() {
        0..10 => format_latency(span),
        _ => format_duration(span),
    }
}

pub(crate) const fn vote(vote_state: VoteState) -> &'static str {
    match vote_state {
        VoteState::Failing => "down",
        VoteState::Passing => "up",
        VoteState::Stale | VoteState::Abstaining => "none",
    }
}

/// A one-line summary of a region's state.
pub(crate) fn region_summary(region: &RegionView) -> String {
    match (&region.reason, region.vote_state) {
        (Some(reason), _) => reason.to_string(),
        (None, VoteState::Passing) => "up".to_owned(),
        (None, VoteState::Failing | VoteState::Stale | VoteState::Abstaining) => {
            region.no_vote_reason.clone()
        }
    }
}

/// Since when a monitor that is not down has been failing in some regions.
pub(crate) fn failing_since(view: &View) -> Option<Time> {
    view.failing_since
        .filter(|_| !matches!(view.status, Status::Down | Status::Paused))
}

/// The reason for a monitor's status, without its notes about partial failures. Its clock times
/// are plain text, so they get their time zone.
pub(crate) fn status_reason(view: &View) -> String {
    // With one region, the cause is more useful than the number of missing votes.
    if let [region] = view.regions.as_slice()
        && view.status != Status::Paused
        && view.down_at.is_none()
        && !region.no_vote_reason.is_empty()
    {
        return region
            .no_vote_reason
            .replace("no vote yet", "no results yet");
    }
    let (_, reason) = split_notes(&view.reason);
    match (view.status, view.failing_since) {
        // The text of a check, not of the quorum.
        (Status::Degraded, None) => reason.to_owned(),
        _ => with_utc(reason),
    }
}

/// The words for monitors that fail without being down.
pub(crate) fn failing_label(directory: &Resources) -> &'static str {
    match directory.usable_region_ids().len() {
        0 | 1 => "failing",
        _ => "failing in some regions",
    }
}

/// An event type in words: `incident.opened` is `opened`.
pub(crate) fn event_label(event: &str) -> String {
    let name = event.rsplit('.').next().unwrap_or(event);
    name.replace('_', " ")
}

/// Appends `UTC` to each `HH:MM`.
fn with_utc(text: &str) -> String {
    let label = |word: &str| match word.as_bytes() {
        [b'0'..=b'2', b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9', ..] => {
            format!("{} UTC{}", &word[..5], &word[5..])
        }
        _ => word.to_owned(),
    };
    text.split(' ').map(label).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_times_in_a_reason_get_their_time_zone() {
        assert_eq!(
            with_utc("flapping: up since 23:58; the incident resolves at 00:08 if"),
            "flapping: up since 23:58 UTC; the incident resolves at 00:08 UTC if"
        );
    }

    #[test]
    fn a_time_renders_in_utc_with_a_datetime_attribute() {
        let at = Time::parse_rfc3339("2026-03-01T10:02:03.004Z").unwrap();
        let shown = HtmlTime::ago(at).to_string();
        let expected = "<time datetime=\"2026-03-01T10:02:03.004Z\" class=\"ago\">\
                      2026-03-01 10:02:03 UTC</time>";
        assert_eq!(shown, expected);
    }
}
