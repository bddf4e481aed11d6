//! The life cycle of an alert in a paging service, which keeps one alert per incident.

use std::time::Duration;

use super::{Body, DeliveryOutcome, Outgoing, Reply};
use crate::notify::reminders;

/// Paging services limit requests per key and minute, and their 429 does not specify a delay. The
/// backoff of each notification would grow to an hour while the channel works.
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(30);

/// A change to an alert.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Action {
    Open,
    Acknowledge,
    Close,
}

/// The changes that an event causes, in order.
pub(super) fn actions(body: &Body) -> &'static [Action] {
    let kind = body.data.transition.as_ref().map_or("", |it| &it.kind);
    match (body.event.as_str(), kind) {
        ("test", _) => &[Action::Open, Action::Close],
        (event, _) if reminders::is_reminder(event) => &[],
        (_, "resolved") => &[Action::Close],
        ("incident.opened" | "system.opened", _) | (_, "opened") => &[Action::Open],
        // Opening an existing alert pages nobody and keeps its priority. The alert may have been
        // acknowledged in the service itself, so it is replaced regardless of the incident's status.
        (_, "widened") => &[Action::Close, Action::Open],
        (_, "acknowledged") => &[Action::Acknowledge],
        _ => &[],
    }
}

pub(super) fn opens_alert(body: &Body) -> bool {
    actions(body).last() == Some(&Action::Open)
}

/// The deduplication key of the alert.
pub(super) fn alert_id(outgoing: &Outgoing) -> &str {
    outgoing.incident_id().unwrap_or(&outgoing.key)
}

/// Pauses the whole channel after a 429.
pub(super) fn with_rate_limit_pause(outcome: DeliveryOutcome, reply: &Reply) -> DeliveryOutcome {
    let pause = (reply.status == 429).then_some(RATE_LIMIT_PAUSE);
    outcome.with_retry_after(reply.retry_after.max(pause))
}
