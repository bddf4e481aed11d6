//! Converts uptime to API messages, and those to the rows of a report.

use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_common::csv;
use vigilmon_common::id::MonitorId;
use vigilmon_common::uptime::{Percent, UPTIME_PERIODS, Uptime};

use super::{duration, span, time, timestamp};
use crate::v1;

/// The fields of [`uptime_to_json`], in the order of the CSV columns.
const COLUMNS: [&str; 9] = [
    "name",
    "since",
    "until",
    "uptime_percent",
    "coverage_percent",
    "observed_seconds",
    "down_seconds",
    "outages",
    "maintenance_seconds",
];

/// The uptime of a monitor or heartbeat over a period.
#[must_use]
pub fn uptime_to_wire(id: MonitorId, name: &str, uptime: &Uptime) -> v1::Uptime {
    v1::Uptime {
        id: id.to_string(),
        name: name.to_owned(),
        since: Some(timestamp(uptime.span.from)),
        until: Some(timestamp(uptime.span.to)),
        uptime_percent: uptime.uptime().map(Percent::as_f64),
        coverage_percent: uptime.coverage().map(Percent::as_f64),
        observed: Some(duration(uptime.observed)),
        down: Some(duration(uptime.down)),
        maintenance: Some(duration(uptime.maintenance)),
        outages: u32::try_from(uptime.outages).unwrap_or(u32::MAX),
    }
}

/// The uptime for each of the standard recent periods.
#[must_use]
pub fn recent_uptimes_to_wire(uptimes: &[Uptime; UPTIME_PERIODS.len()]) -> Vec<v1::RecentUptime> {
    let spans = UPTIME_PERIODS.iter().zip(uptimes);
    let recent = spans.map(|((span, _), uptime)| v1::RecentUptime {
        span: (*span).to_owned(),
        uptime_percent: uptime.uptime().map(Percent::as_f64),
        coverage_percent: uptime.coverage().map(Percent::as_f64),
        maintenance: Some(duration(uptime.maintenance)),
    });
    recent.collect()
}

/// A row of a report, as `vigilmon uptime -o json` prints it.
#[must_use]
pub fn uptime_to_json(uptime: &v1::Uptime) -> Value {
    let rfc3339 = |at: &prost_types::Timestamp| time(at).to_rfc3339();
    json!({
        "name": uptime.name,
        "since": uptime.since.as_ref().map(rfc3339),
        "until": uptime.until.as_ref().map(rfc3339),
        "uptime_percent": uptime.uptime_percent,
        "coverage_percent": uptime.coverage_percent,
        "observed_seconds": seconds_to_json(uptime.observed.as_ref().and_then(span)),
        "down_seconds": seconds_to_json(uptime.down.as_ref().and_then(span)),
        "outages": uptime.outages,
        "maintenance_seconds": seconds_to_json(uptime.maintenance.as_ref().and_then(span)),
    })
}

/// A report as CSV, for the CLI and the dashboard.
#[must_use]
pub fn uptimes_to_csv(uptimes: &[v1::Uptime]) -> String {
    let rows: Vec<Value> = uptimes.iter().map(uptime_to_json).collect();
    csv::write(&COLUMNS, &rows)
}

/// A duration in seconds: an integer if it has no fraction, and `null` if it is absent.
#[must_use]
pub fn seconds_to_json(span: Option<Duration>) -> Value {
    match span {
        None => Value::Null,
        Some(span) if span.subsec_nanos() == 0 => json!(span.as_secs()),
        Some(span) => json!(span.as_secs_f64()),
    }
}
