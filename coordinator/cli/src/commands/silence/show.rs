//! Formats silences as JSON, and as text in the local time zone.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use serde_json::{Value, json};
use vigilmon_common::matcher::label_texts;
use vigilmon_proto::v1;

use crate::{format, local_zone};

const DAY_AND_TIME: &str = "%a %Y-%m-%d %H:%M";

pub(super) fn title(silence: &v1::Silence) -> String {
    format!(
        "{} {}",
        if silence.planned {
            "maintenance"
        } else {
            "silence"
        },
        silence.name
    )
}

/// The text output, with at most `windows` occurrences.
pub(super) fn lines(silence: &v1::Silence, windows: usize) -> Vec<String> {
    let mut lines = vec![format!(
        "{}, created by {}",
        title(silence),
        silence.creator
    )];
    let mut add_field = |label: &str, value: &str| {
        if !value.is_empty() {
            lines.extend(format::wrapped_field(label, value));
        }
    };
    let matching = silence.r#match.clone().unwrap_or_default();
    add_field("Reason", &silence.reason);
    let announcement: Vec<_> = silence.announce.split_whitespace().collect();
    add_field("Announcement", &announcement.join(" "));
    if matching == v1::SilenceMatch::default() {
        add_field("Monitors", "all");
    }
    add_field("Monitors", &matching.monitors.join(", "));
    add_field("Removed", &silence.missing_monitors.join(", "));
    add_field("Labels", &label_texts(&matching.labels).join(", "));
    add_field("Severity", &severities(&matching).join(", "));
    add_field("Channels", &matching.channels.join(", "));
    if silence.next.len() > 1 {
        add_field("Repeats", &silence.schedule);
    }
    for (index, window) in silence.next.iter().take(windows).enumerate() {
        let (start, end) = (local(window.start_time), local(window.end_time));
        let end_form = if start.date() == end.date() {
            "%H:%M"
        } else {
            DAY_AND_TIME
        };
        let start_zone = match start.offset() == end.offset() {
            true => String::new(),
            false => start.strftime(" %Z").to_string(),
        };
        let text = format!(
            "{}{start_zone} to {} {}",
            start.strftime(DAY_AND_TIME),
            end.strftime(end_form),
            end.strftime("%Z")
        );
        add_field(
            if index == 0 && silence.active {
                "Active"
            } else {
                "Next"
            },
            &text,
        );
    }
    if silence.end_time.is_some() {
        add_field(
            "Ended",
            &local(silence.end_time)
                .strftime(&format!("{DAY_AND_TIME} %Z"))
                .to_string(),
        );
    }
    lines
}

pub(super) fn to_json(silence: &v1::Silence) -> Value {
    let matching = silence.r#match.clone().unwrap_or_default();
    let window = |window: &v1::SilenceWindow| {
        json!({
            "starts_at": format::time_json(window.start_time.as_ref()),
            "ends_at": format::time_json(window.end_time.as_ref()),
        })
    };
    json!({
        "id": silence.id,
        "name": silence.name,
        "planned": silence.planned,
        "active": silence.active,
        "reason": format::text(&silence.reason),
        "announce": format::text(&silence.announce),
        "monitors": matching.monitors,
        "labels": labels(&matching),
        "severity": severities(&matching),
        "channels": matching.channels,
        "schedule": silence.schedule,
        "next": silence.next.iter().map(window).collect::<Value>(),
        "created_by": silence.creator,
        "created_at": format::time_json(silence.create_time.as_ref()),
        "ended_at": format::time_json(silence.end_time.as_ref()),
    })
}

fn labels(matching: &v1::SilenceMatch) -> BTreeMap<&String, &String> {
    matching.labels.iter().collect()
}

fn severities(matching: &v1::SilenceMatch) -> Vec<String> {
    matching
        .severities
        .iter()
        .copied()
        .map(format::severity)
        .collect()
}

fn local(at: Option<prost_types::Timestamp>) -> ZonedDateTime {
    // Every time is printed with its zone, so UTC is a safe fallback.
    static ZONE: LazyLock<TimeZone> = LazyLock::new(|| local_zone::get().unwrap_or(TimeZone::UTC));
    let at = Timestamp::from_second(at.unwrap_or_default().seconds);
    at.unwrap_or_default().to_zoned_datetime(ZONE.clone())
}
