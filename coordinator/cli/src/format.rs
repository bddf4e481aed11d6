//! Formats response values as text and JSON. The JSON formats are stable, because scripts rely on
//! them.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use vigilmon_common::duration;
use vigilmon_common::time::Time;
pub(crate) use vigilmon_proto::convert::uptime::seconds_to_json as seconds;
use vigilmon_proto::v1;

use crate::local_zone;
use crate::output::columns;

/// The minimum length of an abbreviated ID.
pub(crate) const ID_SHOWN_MIN: usize = 8;
/// The line width of a detail view. Values that cannot be wrapped may exceed it.
pub(crate) const COLUMNS: usize = 80;
/// The column at which the values of a detail view start.
pub(crate) const INDENT: usize = 16;

/// The prefix length that makes all of these IDs unique. Commands accept such prefixes.
pub(crate) fn unique_prefix_len(mut ids: Vec<&str>) -> usize {
    ids.sort_unstable();
    ids.dedup();
    let same = |pair: &[&str]| {
        let both = pair[0].chars().zip(pair[1].chars());
        both.take_while(|(a, b)| a == b).count()
    };
    let longest = ids.windows(2).map(same).max();
    longest.map_or(ID_SHOWN_MIN, |same| ID_SHOWN_MIN.max(same + 1))
}

pub(crate) fn time(at: Option<&prost_types::Timestamp>) -> Option<Time> {
    at.map(vigilmon_proto::convert::time)
}

/// The current time of the local clock.
pub(crate) fn now() -> Time {
    vigilmon_runtime::clock::SystemClock::shared().now()
}

pub(crate) fn span(span: Option<&prost_types::Duration>) -> Option<Duration> {
    span.and_then(vigilmon_proto::convert::span)
}

/// Formats a duration: `30s`, `1h30m`.
pub(crate) fn span_text(value: Option<&prost_types::Duration>) -> String {
    span(value).map(duration::format).unwrap_or_default()
}

/// Formats an age: `4s ago`.
pub(crate) fn age_text(age: Option<Duration>) -> String {
    match age {
        None => "-".to_owned(),
        Some(age) if age < Duration::from_secs(1) => "just now".to_owned(),
        Some(age) => format!("{} ago", elapsed_text(age)),
    }
}

/// Formats a measured duration: `2s`, `1h4m10s`, or milliseconds below one second.
pub(crate) fn elapsed_text(span: Duration) -> String {
    match span.as_secs() {
        0 => duration::rounded(span),
        seconds => duration::format(Duration::from_secs(seconds)),
    }
}

fn local_text(at: Option<&prost_types::Timestamp>, pattern: &str) -> String {
    let at = time(at).and_then(|at| Timestamp::from_millisecond(at.as_millis()).ok());
    let local = at.map(|at| at.to_zoned_datetime(local_zone::for_display().clone()));
    local.map_or_else(|| "-".to_owned(), |at| at.strftime(pattern).to_string())
}

/// Formats a local time with its zone: `2026-03-01 10:02:03 CET`.
pub(crate) fn zoned_text(at: Option<&prost_types::Timestamp>) -> String {
    local_text(at, "%Y-%m-%d %H:%M:%S %Z")
}

/// Formats a local time: `2026-03-01 10:02:03`.
pub(crate) fn time_text(at: Option<&prost_types::Timestamp>) -> String {
    local_text(at, "%Y-%m-%d %H:%M:%S")
}

/// Formats a local time without seconds: `2026-03-01 10:02`.
pub(crate) fn minute_text(at: Option<&prost_types::Timestamp>) -> String {
    local_text(at, "%Y-%m-%d %H:%M")
}

/// The local date: `2026-03-01`.
pub(crate) fn day_text(at: Option<&prost_types::Timestamp>) -> String {
    local_text(at, "%Y-%m-%d")
}

/// The local time of day: `10:02`.
pub(crate) fn clock_text(at: Option<&prost_types::Timestamp>) -> String {
    local_text(at, "%H:%M")
}

/// One line of a detail view: a label and its value.
pub(crate) fn field(label: &str, value: &str) -> String {
    format!("  {label:<width$} {value}", width = INDENT - 3)
}

/// Like [`field`], but wraps a long value.
pub(crate) fn wrapped_field(label: &str, value: &str) -> Vec<String> {
    wrapped(&field(label, ""), value)
}

/// The lines for a description and a runbook URL. The URL stays on one line, so that it can be copied.
pub(crate) fn annotations(description: &str, runbook_url: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for line in description.lines().filter(|line| !line.trim().is_empty()) {
        for piece in crate::output::wrapped(line, COLUMNS - INDENT) {
            let label = if lines.is_empty() { "Description" } else { "" };
            lines.push(field(label, &piece));
        }
    }
    if !runbook_url.is_empty() {
        lines.push(field("Runbook", runbook_url));
    }
    lines
}

/// A field of a detail view whose value is a list, wrapped between pieces at 80 columns.
pub(crate) fn filled(
    label: &str,
    pieces: impl IntoIterator<Item = String>,
    separator: &str,
) -> Vec<String> {
    fill_lines(&field(label, ""), pieces, separator, COLUMNS)
}

/// Word-wraps `text` to 80 columns after `prefix`, with a hanging indent.
pub(crate) fn wrapped(prefix: &str, text: &str) -> Vec<String> {
    wrapped_to(COLUMNS, prefix, text)
}

/// Like `wrapped`, with a custom width. Text in backticks stays on one line if it fits, so that it
/// can be copied.
pub(crate) fn wrapped_to(width: usize, prefix: &str, text: &str) -> Vec<String> {
    let available = width.saturating_sub(columns(prefix));
    let mut pieces: Vec<String> = Vec::new();
    let mut quoted: Vec<&str> = Vec::new();
    for word in text.split_whitespace() {
        let is_open = quoted.iter().flat_map(|word| word.matches('`')).count() % 2 == 1;
        let closes = word.matches('`').count() % 2 == 1;
        quoted.push(word);
        if is_open != closes {
            continue;
        }
        let whole = quoted.join(" ");
        if columns(&whole) <= available {
            pieces.push(whole);
        } else {
            pieces.extend(quoted.iter().map(ToString::to_string));
        }
        quoted.clear();
    }
    pieces.extend(quoted.iter().map(ToString::to_string));
    fill_lines(prefix, pieces, " ", width)
}

fn fill_lines(
    head: &str,
    pieces: impl IntoIterator<Item = String>,
    separator: &str,
    width: usize,
) -> Vec<String> {
    let (mut lines, mut line) = (Vec::new(), String::new());
    for piece in pieces {
        let needed = columns(head) + columns(&line) + separator.len() + columns(&piece);
        if line.is_empty() {
            line = piece;
        } else if needed + separator.trim_end().len() <= width {
            line = line + separator + &piece;
        } else {
            lines.push(line + separator.trim_end());
            line = piece;
        }
    }
    lines.push(line);
    let indent = " ".repeat(columns(head));
    let lines = lines.into_iter().enumerate();
    lines
        .map(|(index, line)| format!("{}{line}", if index == 0 { head } else { &indent }))
        .collect()
}

/// A JSON string, or `null` if `text` is empty.
pub(crate) fn text(text: &str) -> Value {
    if text.is_empty() {
        Value::Null
    } else {
        json!(text)
    }
}

/// The state of an API token or agent token at `now`: `good`, `expired` or `revoked`.
pub(crate) fn token_state(
    revoked: Option<&prost_types::Timestamp>,
    expires: Option<&prost_types::Timestamp>,
    now: Time,
) -> &'static str {
    let expired = time(expires).is_some_and(|at| at <= now);
    match (revoked.is_some(), expired) {
        (true, _) => "revoked",
        (false, true) => "expired",
        (false, false) => "good",
    }
}

/// A token state as tables show it. JSON uses `good` for a valid token.
pub(crate) fn token_state_text(state: &str) -> String {
    match state {
        "good" => "valid".to_owned(),
        other => other.to_owned(),
    }
}

/// An RFC 3339 string, or `null`.
pub(crate) fn time_json(at: Option<&prost_types::Timestamp>) -> Value {
    time(at).map_or(Value::Null, |at| json!(at.to_rfc3339()))
}

pub(crate) fn outcome(value: i32) -> &'static str {
    match v1::Outcome::try_from(value) {
        Ok(v1::Outcome::Up) => "up",
        Ok(v1::Outcome::Degraded) => "degraded",
        Ok(v1::Outcome::Down) => "down",
        Ok(v1::Outcome::Inconclusive) => "inconclusive",
        _ => "unknown",
    }
}

/// The vote that corresponds to a `v1::Standing`.
pub(crate) fn vote(value: i32) -> &'static str {
    match v1::Standing::try_from(value) {
        Ok(v1::Standing::Failing) => "down",
        Ok(v1::Standing::Passing) => "up",
        _ => "none",
    }
}

/// The name of a `v1::MonitorStatus`.
pub(crate) fn status(value: i32) -> &'static str {
    match v1::MonitorStatus::try_from(value) {
        Ok(v1::MonitorStatus::Up) => "up",
        Ok(v1::MonitorStatus::Degraded) => "degraded",
        Ok(v1::MonitorStatus::Down) => "down",
        Ok(v1::MonitorStatus::Paused) => "paused",
        _ => "unknown",
    }
}

/// Converts a protobuf enum name for display: `SCOPE_GLOBAL` → `global`.
pub(crate) fn word(name: &str, prefix: &str) -> String {
    name.trim_prefix(prefix).to_ascii_lowercase()
}

pub(crate) fn severity(value: i32) -> String {
    let severity = v1::Severity::try_from(value).unwrap_or_default();
    word(severity.as_str_name(), "SEVERITY_")
}

pub(crate) fn reason_json(reason: Option<&v1::Reason>) -> Value {
    match reason {
        None => Value::Null,
        Some(reason) => json!({
            "code": reason.code,
            "text": reason.text,
            "status_code": reason.status_code,
        }),
    }
}

/// The reason's text, or its code if it has no text.
pub(crate) fn reason_text(reason: Option<&v1::Reason>) -> String {
    match reason {
        None => String::new(),
        Some(reason) if reason.text.is_empty() => reason.code.clone(),
        Some(reason) => reason.text.clone(),
    }
}

/// Phases as JSON, in milliseconds.
pub(crate) fn phases_json(phases: Option<&v1::Phases>) -> Value {
    let millis = |micros: Option<u64>| micros.map(|us| us as f64 / 1000.0);
    let phases = phases.copied().unwrap_or_default();
    json!({
        "dns_ms": millis(phases.dns_us),
        "connect_ms": millis(phases.connect_us),
        "tls_ms": millis(phases.tls_us),
        "first_byte_ms": millis(phases.first_byte_us),
        "transfer_ms": millis(phases.transfer_us),
    })
}

pub(crate) fn observation_json(observation: Option<&v1::Observation>) -> Value {
    match observation {
        None => Value::Null,
        Some(observation) => json!({
            "status_code": observation.status_code,
            "address": text(&observation.address),
            "body_excerpt": text(&observation.body_excerpt),
            "assertions": observation.assertions,
            "redirects": observation.redirects,
            "certificate_not_after": time_json(observation.certificate_not_after.as_ref()),
            "hint": text(&observation.hint),
            "steps": observation.steps.iter().map(step_json).collect::<Value>(),
        }),
    }
}

fn step_json(step: &v1::StepResult) -> Value {
    json!({
        "name": text(&step.name),
        "outcome": step.outcome,
        "status_code": step.status_code,
        "latency_ms": step.latency_us.map(|us| us as f64 / 1000.0),
    })
}

/// Formats a latency: `12 ms`.
pub(crate) fn latency_text(latency: Option<&prost_types::Duration>) -> String {
    match span(latency) {
        None => "-".to_owned(),
        Some(latency) if latency < Duration::from_millis(10) => {
            format!("{:.1} ms", latency.as_secs_f64() * 1000.0)
        }
        Some(latency) => format!("{} ms", latency.as_millis()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_prefix_is_long_enough_to_be_unique() {
        assert_eq!(unique_prefix_len(Vec::new()), 8);
        let alone = "0199f2c4-77a0-7d51-9b3e-6a1f0c2d4e58";
        assert_eq!(unique_prefix_len(vec![alone]), 8);
        // IDs created in the same minute, and then in the same millisecond.
        let later = "0199f2c4-88a0-7d51-9b3e-6a1f0c2d4e58";
        assert_eq!(unique_prefix_len(vec![alone, "0199f2c5-77a0", later]), 10);
        let same = "0199f2c4-77a0-7d52-9b3e-6a1f0c2d4e58";
        assert_eq!(unique_prefix_len(vec![same, later, alone]), 18);
    }

    #[test]
    fn enum_names_match_the_documented_output() {
        assert_eq!(severity(v1::Severity::Critical as i32), "critical");
        assert_eq!(vote(v1::Standing::Stale as i32), "none");
        assert_eq!(status(v1::MonitorStatus::Degraded as i32), "degraded");
        assert_eq!(outcome(v1::Outcome::Inconclusive as i32), "inconclusive");
    }

    #[test]
    fn ages_omit_fractions_of_seconds() {
        let age = |millis| age_text(Some(Duration::from_millis(millis)));
        assert_eq!(age(2_770), "2s ago");
        assert_eq!(age(3_850_400), "1h4m10s ago");
        assert_eq!(age(999), "just now");
        assert_eq!(elapsed_text(Duration::from_millis(40)), "40 ms");
    }

    #[test]
    fn a_token_is_valid_until_it_expires_or_is_revoked() {
        let at = |millis| vigilmon_proto::convert::timestamp(Time::from_millis(millis));
        let now = Time::from_millis(2_000);
        assert_eq!(token_state(None, None, now), "good");
        assert_eq!(token_state(None, Some(&at(2_001)), now), "good");
        assert_eq!(token_state(None, Some(&at(2_000)), now), "expired");
        assert_eq!(
            token_state(Some(&at(1_000)), Some(&at(1_500)), now),
            "revoked"
        );
    }

    #[test]
    fn a_list_wraps_only_between_items() {
        let filled = |pieces: &[&str]| {
            let pieces = pieces.iter().map(|&piece| piece.to_owned());
            filled("label", pieces, "; ")
        };
        assert_eq!(filled(&["a", "b c"]), ["  label         a; b c"]);
        let (long, longer) = ("x".repeat(31), "y y ".repeat(30));
        let lines = filled(&[&long, &long[1..], "z", &longer]);
        assert_eq!(lines[0].len(), 80);
        assert!(lines[0].ends_with("x;"), "{lines:?}");
        assert_eq!(
            lines[1..],
            [format!("{:16}z;", ""), format!("{:16}{longer}", "")]
        );
    }

    #[test]
    fn long_text_wraps_with_a_hanging_indent() {
        let text = "word ".repeat(16) + "end";
        let lines = wrapped("  ", &text);
        assert_eq!(
            lines,
            [
                format!("  {}", text[..74].trim_end()),
                "  word end".to_owned()
            ]
        );
        assert_eq!(wrapped("  a ", ""), ["  a "]);
    }

    #[test]
    fn a_quoted_command_stays_on_one_line_if_it_fits() {
        let hint = "see what it does with `vigilmon monitor show api`, or leave it out";
        assert_eq!(
            wrapped_to(40, "hint: ", hint),
            [
                "hint: see what it does with",
                "      `vigilmon monitor show api`, or",
                "      leave it out"
            ]
        );
        let narrow = wrapped_to(20, "", "a `command that is too long` b");
        assert_eq!(narrow, ["a `command that is", "too long` b"]);
        assert_eq!(wrapped_to(20, "", "it`s odd"), ["it`s odd"]);
    }

    #[test]
    fn times_are_formatted_to_the_second() {
        let at = vigilmon_proto::convert::timestamp(Time::from_millis(1_772_359_323_004));
        assert_eq!(time_text(Some(&at)), "2026-03-01 10:02:03");
        assert_eq!(minute_text(Some(&at)), "2026-03-01 10:02");
        assert_eq!(day_text(Some(&at)), "2026-03-01");
        assert_eq!(clock_text(Some(&at)), "10:02");
        assert_eq!(zoned_text(Some(&at)), "2026-03-01 10:02:03 UTC");
        assert_eq!(time_text(None), "-");
    }
}
