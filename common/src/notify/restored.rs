//! Repeats the alert of an incident that was restored from an old backup.
//!
//! Its outage may have ended and recurred since the backup, and the recipients may have received that resolution. A
//! slow move of the installation looks the same, so no incident is closed, and acknowledgments still apply.

use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use crate::incident::{Incident, IncidentStatus, Subject};
use crate::notify::body::Body;
use crate::notify::dependencies::Kind;
use crate::notify::outbox::{OutboxEntry, Purpose};
use crate::notify::routing::Routing;
use crate::notify::silenced::release;
use crate::notify::{hold, plan, reroute, steps};

/// A younger backup is usually a planned move.
const RECENT: Duration = Duration::from_mins(10);

/// Whether the restore of a backup from `created_at` sets an incident's `is_restored`.
#[must_use]
pub fn must_repeat(incident: &Incident, created_at: Time, now: Time) -> bool {
    now.since(created_at) > RECENT
        && incident.status == IncidentStatus::Open
        && matches!(&incident.subject, Subject::Monitor(it) if !it.is_incoming())
}

/// Call this when a check or run has failed or was missed. Unless it returns `None`, it has cleared `is_restored`, and the incident
/// must be committed with the entries. While all recipients are held, the repetition stays pending.
pub fn repeat(
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Option<Vec<OutboxEntry>> {
    let alert = incident.last_alert();
    let seq = alert.filter(|_| incident.scheduled.is_restored)?.seq;
    let (held, recipients): (Vec<_>, Vec<_>) = recipients(incident, notify, routing)
        .into_iter()
        .partition(|to| {
            hold::while_failing(incident, (*to, Kind::Opening), routing, now).is_some()
        });
    if recipients.is_empty() && !held.is_empty() {
        return None;
    }
    let event = steps::first_event(incident);
    let body = Body::of_current_state(event, incident, &routing.public_url, now)?;
    incident.scheduled.is_restored = false;
    // This gives the entries idempotency keys of their own.
    incident.scheduled.reroutes = incident.scheduled.reroutes.wrapping_add(1);
    let entries = recipients.iter().map(|&channel| {
        let entry = OutboxEntry {
            id: ids(),
            fallback: steps::fallback(incident, channel, routing, now),
            ..reroute::new_entry(incident, seq, channel, Purpose::Notice, routing, now)
        };
        release(entry, &body, routing, now)
    });
    Some(entries.collect())
}

/// The channels that received the alert of an unacknowledged incident, except members who have since gone off duty.
fn recipients(incident: &Incident, notify: &[ChannelId], routing: &Routing) -> Vec<ChannelId> {
    let selected = plan::selected_channels(incident, notify, routing);
    let received = incident.notified.iter().filter(|it| it.opened);
    let current = received.map(|it| it.channel).filter(|to| {
        incident.status == IncidentStatus::Open
            && routing.is_recipient(*to)
            && !incident.scheduled.dependencies.undelivered.contains(to)
            && (selected.contains_key(to) || !routing.on_call.is_off_duty(*to))
    });
    current.collect()
}
