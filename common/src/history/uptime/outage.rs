//! Derives outage periods from an incident's transitions.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{MarkState, Span, UptimeMark};
use crate::decide::Constants;
use crate::incident::{Incident, Scope, Subject, TransitionKind};

/// The periods in which an incident was global, excluding temporary recoveries and the time that
/// clock jumps skipped. An ongoing period has no end. System incidents and incoming alerts have no outages.
#[must_use]
pub fn outages(incident: &Incident) -> Vec<UptimeMark> {
    let details = match &incident.subject {
        Subject::Monitor(details) if !details.is_incoming() => details,
        Subject::Monitor(_) | Subject::System(_) => return Vec::new(),
    };
    let mut periods = since_last_jump(incident);
    if let Some(jumps) = &incident.latest.jumps {
        // Periods can overlap after a backward jump, but each needs a start and an end of its own,
        // which identify it in the log and in the store.
        let mut ended = jumps.outages.clone();
        let ongoing = periods.iter().find(|(_, to)| to.is_none()).map(|it| it.0);
        let closed = |(from, to): (Time, Option<Time>)| Some(Span { from, to: to? });
        ended.extend(periods.into_iter().filter_map(closed));
        periods = ended.iter().map(|it| (it.from, Some(it.to))).collect();
        periods.extend(ongoing.map(|from| {
            let is_taken = ended.iter().any(|it| it.from == from);
            (from + Duration::from_millis(is_taken.into()), None)
        }));
    }
    let mark = |(from, to)| UptimeMark {
        state: MarkState::Down(details.id, incident.id),
        from,
        to,
    };
    periods.into_iter().map(mark).collect()
}

/// The outages since the incident's last clock jump, or all if it has none.
pub(crate) fn since_last_jump(incident: &Incident) -> Vec<(Time, Option<Time>)> {
    let jumps = incident.latest.jumps.as_ref();
    let started = incident.counted_from();
    let ended = jumps.map_or(incident.ended_at, |it| it.ended_at);
    let mut spans = Vec::new();
    let mut began = None;
    for transition in &incident.transitions {
        if jumps.is_some_and(|it| transition.seq <= it.seq) {
            began = (transition.scope == Scope::Global).then_some(started);
            continue;
        }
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
    spans.extend(began.map(|from| (from, ended)));
    let down = spans
        .into_iter()
        .flat_map(|span| incident.up_spans.cut_from(span));
    down.map(|(from, to)| (from, to.map(|to| to.max(from))))
        .collect()
}
