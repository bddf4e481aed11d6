//! Sends the opening of an open incident again if it was skipped or abandoned.
//!
//! The new entry is held, so the incident's owner evaluates it: silences, dependencies, passing
//! checks, an acknowledgment and the resolution apply as they do to a first notification. The
//! caller decides when to retry.

use vigilmon_model::id::ChannelId;
use vigilmon_model::identity::notification_key;
use vigilmon_model::time::Time;

use crate::incident::{Incident, IncidentStatus};
use crate::notify::routing::Routing;
use crate::notify::row::{OutboxEntry, Purpose};
use crate::notify::{steps, system};

/// Whether a channel lacks the opening of an unacknowledged incident.
#[must_use]
pub fn is_undelivered(incident: &Incident, channel: ChannelId) -> bool {
    incident.status == IncidentStatus::Open
        && incident
            .scheduled
            .dependencies
            .undelivered
            .contains(&channel)
        && was_opened(incident, channel)
}

/// The entry that repeats an opening, if it [is undelivered](is_undelivered) and the channel is enabled.
pub fn row(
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
    let entry = system::held_opening(incident, channel, routing, now, ids)?;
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

/// Whether a waiting entry repeats an opening.
pub(super) fn is_repetition(entry: &OutboxEntry, incident: &Incident) -> bool {
    entry.purpose == Purpose::Held
        && entry.event == steps::first_event(incident)
        && was_opened(incident, entry.channel)
}

fn was_opened(incident: &Incident, channel: ChannelId) -> bool {
    let mut notified = incident.told.iter();
    notified.any(|it| it.channel == channel && it.opened)
}
