//! Records in an incident what only the outbox knows: which pages were undelivered, and which
//! fallback channels were sent a copy.
//!
//! A channel with a copy receives the acknowledgment and the resolution directly, because its primary
//! channel may be edited or removed. It does not count as notified, which would cancel its escalation
//! step. [`super::resend`] repeats the undelivered pages.

use vigilmon_model::time::Time;

use crate::incident::{Incident, IncidentStatus, Scope, TransitionKind};
use crate::notify::body::Body;
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use crate::notify::plan::SYSTEM_UPDATED;
use crate::notify::routing::Routing;
use crate::notify::{dependencies, reroute, steps};

/// Records a fallback copy that was attempted, or any other entry that was skipped or given up.
/// Returns the incident if that changes it.
#[must_use]
pub fn record(incident: &Incident, entry: &OutboxEntry) -> Option<Incident> {
    if entry.subject != OutboxEntrySubject::Incident(incident.id) {
        return None;
    }
    let mut scheduled = incident.scheduled.clone();
    if let Purpose::Fallback(primary) = entry.purpose {
        scheduled.handoffs.copies.insert((entry.channel, primary));
    } else {
        scheduled.dependencies = dependencies::undelivered(incident, entry)?;
        if entry.event == steps::first_event(incident) {
            scheduled.handoffs.unopened.insert(entry.channel);
        }
    }
    (scheduled != incident.scheduled).then(|| Incident {
        scheduled,
        ..incident.clone()
    })
}

/// The acknowledgment for a pager whose first copy of a system incident is sent after it. The outbox
/// cannot copy it from the primary channel, which need not receive one. Call this before [`record`].
pub fn late_acknowledgment(
    incident: &Incident,
    copy: &OutboxEntry,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Option<OutboxEntry> {
    let to = copy.channel;
    let is_due = matches!(copy.purpose, Purpose::Fallback(_))
        && (incident.scope, incident.status) == (Scope::System, IncidentStatus::Acknowledged)
        && routing.channels.get(&to)?.kind.pages_until_acknowledged()
        && !incident.has_alerted(to);
    let mut transitions = incident.transitions.iter().filter(|_| is_due);
    let transition = transitions.rfind(|it| it.kind == TransitionKind::Acknowledged)?;
    let body = Body::of_delayed(
        SYSTEM_UPDATED,
        incident,
        transition,
        &routing.public_url,
        now,
    );
    Some(OutboxEntry {
        id: ids(),
        body: body.to_json(),
        event: body.event,
        ..reroute::new_entry(incident, transition.seq, to, copy.purpose, routing, now)
    })
}

#[cfg(test)]
mod tests;
