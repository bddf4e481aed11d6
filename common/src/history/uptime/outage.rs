//! Derives outage periods from an incident's transitions.

use vigilmon_model::time::Time;

use super::{Mark, Marked};
use crate::decide::Constants;
use crate::incident::{Incident, Scope, Subject, TransitionKind};

/// The periods in which an incident was global, excluding temporary recoveries. An ongoing period
/// has no end. System incidents have no outages.
#[must_use]
pub fn outages(incident: &Incident) -> Vec<Mark> {
    let Subject::Monitor(facts) = &incident.subject else {
        return Vec::new();
    };
    let started = incident.started_at;
    let mut spans = Vec::new();
    let mut began = None;
    for transition in &incident.transitions {
        let at = transition.at;
        match transition.kind {
            TransitionKind::Opened if transition.scope == Scope::Global => began = Some(started),
            TransitionKind::Widened => {
                began = began.or(Some(transition.since.unwrap_or(at).max(started)));
            }
            TransitionKind::Narrowed => {
                // Early versions did not store `since`.
                let since = transition
                    .since
                    .unwrap_or(at - Constants::default().narrow_after);
                spans.extend(began.take().map(|from| (from, Some(since))));
            }
            TransitionKind::Opened
            | TransitionKind::Acknowledged
            | TransitionKind::Commented
            | TransitionKind::Flapping
            | TransitionKind::Resolved => {}
        }
    }
    spans.extend(began.map(|from| (from, incident.ended_at)));
    let mark = |(from, to): (Time, Option<Time>)| Mark {
        what: Marked::Down(facts.id, incident.id),
        from,
        to: to.map(|to| to.max(from)),
    };
    let down = spans
        .into_iter()
        .flat_map(|span| incident.up_spans.cut_from(span));
    down.map(mark).collect()
}
