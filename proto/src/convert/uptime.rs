//! Uptime on its way out.

use vigilmon_common::id::MonitorId;
use vigilmon_common::uptime::{LATELY, Percent, Uptime};

use super::{duration, timestamp};
use crate::v1;

/// The uptime of a monitor or heartbeat in a span.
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
        outages: u32::try_from(uptime.outages).unwrap_or(u32::MAX),
    }
}

/// The uptime of each of the spans that are shown everywhere.
#[must_use]
pub fn lately_to_wire(uptimes: &[Uptime; LATELY.len()]) -> Vec<v1::RecentUptime> {
    let spans = LATELY.iter().zip(uptimes);
    let recent = spans.map(|((span, _), uptime)| v1::RecentUptime {
        span: (*span).to_owned(),
        uptime_percent: uptime.uptime().map(Percent::as_f64),
        coverage_percent: uptime.coverage().map(Percent::as_f64),
    });
    recent.collect()
}
