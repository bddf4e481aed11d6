//! Sends the opening, widening or relapse of an open incident again if it was skipped or abandoned.
//!
//! The new entry is held, so the incident's owner evaluates it: silences, dependencies, passing
//! checks, an acknowledgment and the resolution apply as they do to a first notification. The
//! caller decides when to retry.

use vigilmon_model::id::ChannelId;
use vigilmon_model::identity::notification_key;
use vigilmon_model::time::Time;

use crate::incident::{Incident, IncidentStatus, TransitionKind};
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use crate::notify::routing::Routing;
use crate::notify::{handoff, plan, steps, system};

/// Whether a channel lacks the latest page of an unacknowledged incident.
#[must_use]
pub fn is_undelivered(incident: &Incident, channel: ChannelId) -> bool {
    // A narrowing is no page, and paging services skip it.
    let is_narrowed = incident
        .last_failure()
        .is_some_and(|it| it.kind == TransitionKind::Narrowed);
    incident.status == IncidentStatus::Open
        && (!is_narrowed || incident.scheduled.handoffs.unopened.contains(&channel))
        && incident
            .scheduled
            .dependencies
            .undelivered
            .contains(&channel)
        && was_opened(incident, channel)
}

/// Whether the opening of an incident has not arrived at a channel whose outbox has the `pending`
/// entries. Unlike [`is_undelivered`], this is false after a lost relapse.
#[must_use]
pub fn lacks_opening(incident: &Incident, channel: ChannelId, pending: &[OutboxEntry]) -> bool {
    // A step that is not due, or a retry for a single recipient, can follow a delivered opening.
    let is_opening = |entry: &OutboxEntry| {
        entry.subject == OutboxEntrySubject::Incident(incident.id)
            && entry.event == steps::first_event(incident)
            && !(entry.purpose == Purpose::Step && entry.is_waiting())
            && entry.recipients.only.is_none()
    };
    incident.scheduled.handoffs.unopened.contains(&channel) || pending.iter().any(is_opening)
}

/// The entry that repeats a page, if it [is undelivered](is_undelivered) and the channel is enabled.
pub fn entry(
    incident: &Incident,
    channel: ChannelId,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Option<OutboxEntry> {
    if !is_undelivered(incident, channel) || routing.channels.get(&channel)?.disabled.is_some() {
        return None;
    }
    if routing.is_rotation(channel) {
        return None;
    }
    // A second opening would not page a service that already has an alert for the incident.
    let notified = incident.notified.iter().find(|it| it.channel == channel)?;
    let has_opening = !incident.scheduled.handoffs.unopened.contains(&channel);
    let page = incident.last_failure().filter(|it| {
        has_opening && it.pages_again() && plan::receives_update(notified, it, routing)
    });
    let entry = match page {
        Some(page) => handoff::held_page(page, channel, incident, routing, now, ids),
        None => system::held_opening(incident, channel, routing, now, ids)?,
    };
    // The body differs from that of the abandoned entry, so the key must too. Other openings count
    // up from zero.
    let serial = u32::MAX - u32::try_from(entry.id % (1 << 31)).ok()?;
    let key = notification_key(
        routing.epoch,
        &entry.subject,
        entry.seq,
        channel,
        entry.purpose,
        serial,
    );
    Some(OutboxEntry { key, ..entry })
}

/// Whether a waiting entry repeats a page.
pub(super) fn is_repetition(entry: &OutboxEntry, incident: &Incident) -> bool {
    // The incident records every held page except those of `entry`.
    let is_resent_page = incident
        .last_failure()
        .is_some_and(|it| it.seq == entry.seq)
        && incident
            .scheduled
            .entries
            .iter()
            .all(|it| it.id != entry.id);
    entry.purpose == Purpose::Held
        && (entry.event == steps::first_event(incident) || is_resent_page)
        && was_opened(incident, entry.channel)
}

fn was_opened(incident: &Incident, channel: ChannelId) -> bool {
    let mut notified = incident.notified.iter();
    notified.any(|it| it.channel == channel && it.opened)
}
