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
    let incident = body.data.incident.as_ref();
    let is_acknowledged = incident.is_some_and(|it| it.status == "acknowledged");
    match (body.event.as_str(), kind) {
        ("test", _) => &[Action::Open, Action::Close],
        (event, _) if reminders::is_reminder(event) => &[],
        (_, "resolved") => &[Action::Close],
        // An alert that stayed triggered would start the service's own escalation.
        ("incident.opened" | "system.opened", _) if is_acknowledged => {
            &[Action::Open, Action::Acknowledge]
        }
        ("incident.opened" | "system.opened", _) | (_, "opened") => &[Action::Open],
        // Opening an existing alert pages nobody and keeps its priority. The alert may have been
        // acknowledged in the service itself, so it is replaced regardless of the incident's status.
        (_, "widened") => &[Action::Close, Action::Open],
        // "Up for now" changes nothing, because the target may be in a crash loop.
        _ if body.is_relapse() => &[Action::Close, Action::Open],
        (_, "acknowledged") => &[Action::Acknowledge],
        _ => &[],
    }
}

pub(super) fn opens_alert(body: &Body) -> bool {
    matches!(
        actions(body),
        [.., Action::Open] | [Action::Open, Action::Acknowledge]
    )
}

/// The state in which an event leaves the alert if only its first request succeeds.
#[must_use]
pub fn partial_alert_state(body: &Body) -> Option<&'static str> {
    Some(match actions(body).get(1)? {
        Action::Open => "the previous alert was resolved, but the new one is not open yet",
        Action::Acknowledge => "the alert is open, but not acknowledged yet",
        Action::Close => "the test alert is still open: resolve it manually",
    })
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

#[cfg(test)]
mod tests {
    use super::super::testkit::{outgoing, transitions};
    use super::*;
    use crate::incident::Scope;
    use crate::incident::TransitionKind::{Acknowledged, Flapping, Opened};

    /// A flapping event of an acknowledged incident with a quorum of two.
    fn flapping(scope: Scope, failing: usize) -> Body {
        let last = transitions(scope, &[Opened, Acknowledged, Flapping]).remove(2);
        let mut body = last.body.unwrap();
        body.data
            .regions
            .as_mut()
            .unwrap()
            .failing
            .truncate(failing);
        body
    }

    #[test]
    fn a_relapse_replaces_an_acknowledged_alert() {
        let mut held = flapping(Scope::Global, 1);
        held.timestamp = held.data.transition.as_ref().unwrap().at + Duration::from_secs(5);
        for (body, prefix) in [
            (flapping(Scope::Global, 2), "DOWN: "),
            (flapping(Scope::Regional, 1), "REGIONAL: "),
            (held, "DOWN: "),
        ] {
            assert_eq!(actions(&body), [Action::Close, Action::Open]);
            let text = outgoing(body).message.to_text();
            assert!(
                text.starts_with(prefix) && text.contains("Reason"),
                "{text}"
            );
        }
    }

    #[test]
    fn up_for_now_changes_no_alert_and_has_normal_priority() {
        for (scope, failing) in [(Scope::Global, 0), (Scope::Global, 1), (Scope::Regional, 0)] {
            let body = flapping(scope, failing);
            assert!(actions(&body).is_empty());
            let message = outgoing(body).message;
            assert!(message.title.starts_with("FLAPPING: "));
            assert!(!message.is_critical_alert());
            assert!(message.facts.iter().all(|it| it.label != "Reason"));
        }
    }
}
