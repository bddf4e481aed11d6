//! The text and HTML parts of an uptime report email.

use askama::Template;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::message::report::{Row, email_text, percent, rows};
use vigilmon_common::notify::message::{Marker, Message};
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::report::{EVENT, Summary};

#[derive(Template)]
#[template(path = "report.html")]
struct ReportPage<'a> {
    message: &'a Message,
    report: &'a Summary,
    uptime: Option<String>,
    color: String,
    rows: Vec<Row>,
    omitted: usize,
}

/// The report that an entry delivers, if any.
pub(super) fn of(entry: &OutboxEntry) -> Option<Box<Summary>> {
    if entry.event != EVENT {
        return None;
    }
    Body::from_json(&entry.body).ok()?.data.report
}

pub(super) fn parts(message: &Message, report: &Summary) -> askama::Result<(String, String)> {
    let marker = match report.uptime_percent {
        _ if report.firing.as_ref().is_some_and(|it| it.total > 0) => Marker::Yellow,
        None => Marker::Grey,
        Some(_) if report.counts.below_target + report.counts.down > 0 => Marker::Yellow,
        Some(_) => Marker::Green,
    };
    let page = ReportPage {
        message,
        report,
        uptime: report.uptime_percent.map(percent),
        color: marker.hex(),
        rows: rows(report),
        omitted: report.total.saturating_sub(report.monitors.len()),
    };
    Ok((email_text(message, report), page.render()?))
}
