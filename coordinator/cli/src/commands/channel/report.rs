//! Displays the settings of a channel's uptime report.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use vigilmon_common::matcher::label_texts;
use vigilmon_proto::v1;

use crate::format;

/// `monthly report`, or `monthly report only`.
pub(super) fn brief(report: &v1::ChannelReport) -> String {
    let only = if report.only() { " only" } else { "" };
    format!("{} report{only}", every(report))
}

/// Confirms the schedule of a saved report. `zone` is the channel's time zone.
pub(super) fn schedule(report: &v1::ChannelReport, zone: &str) -> String {
    let zone = if zone.is_empty() { "UTC" } else { zone };
    let next = format::zoned_text(report.next_time.as_ref());
    format!(
        "report: {} at {} {zone}, next {next}",
        every(report),
        report.at
    )
}

pub(super) fn lines(report: &v1::ChannelReport) -> Vec<String> {
    let mut parts = vec![format!("{} at {}", every(report), report.at)];
    parts.extend(label_texts(labels(report)));
    if !report.target.is_empty() {
        parts.push(format!("target {}%", report.target));
    }
    parts.push(format!(
        "next {}",
        format::zoned_text(report.next_time.as_ref())
    ));
    format::filled("Report", parts, ", ")
}

pub(super) fn to_json(report: &v1::ChannelReport) -> Value {
    json!({
        "every": every(report),
        "at": report.at,
        "labels": labels(report),
        "target_percent": report.target.parse::<f64>().ok(),
        "only": report.only(),
        "next_at": format::time_json(report.next_time.as_ref()),
    })
}

fn every(report: &v1::ChannelReport) -> String {
    format::word(report.every().as_str_name(), "REPORT_FREQUENCY_")
}

fn labels(report: &v1::ChannelReport) -> BTreeMap<&String, &String> {
    report.labels.iter().collect()
}
