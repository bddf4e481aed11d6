//! Holds, releases and cancels notifications that a silence affects.
//!
//! Silences apply when the transition is committed. At delivery, the channel would already be
//! recorded as notified.
//!
//! | Notification                                        | During a silence                  |
//! |-----------------------------------------------------|-----------------------------------|
//! | Opening, widening, relapse, warning                 | Held, then evaluated again        |
//! | Escalation step, reminder                           | Postponed                         |
//! | Acknowledgment or resolution, to a notified channel | Sent                              |
//! | Anything else                                       | Suppressed                        |
//!
//! A held entry waits in the outbox like an escalation step, with the silence as its `last_error`.

use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use crate::incident::{Incident, IncidentStatus, TransitionKind};
use crate::notify::body::Body;
use crate::notify::channel::event;
use crate::notify::dependencies::Kind;
use crate::notify::matching::includes_event;
use crate::notify::outbox::{OutboxEntry, OutboxEntryState, Purpose};
use crate::notify::routing::Routing;
use crate::notify::{handoff, hold, plan, reminders, reroute, resend, steps};

/// The suppression reason for a waiting entry whose channel was edited.
pub(super) const NOW_A_ROTATION: &str = "the channel was changed to a rotation";

/// Postpones an entry. The due time always changes, because that is how the outbox distinguishes
/// the owner's decision from an unchanged entry.
pub(super) fn postpone(entry: OutboxEntry, due: Time) -> OutboxEntry {
    let next_at = if entry.next_at == due {
        due + Duration::from_millis(1)
    } else {
        due
    };
    OutboxEntry { next_at, ..entry }
}

/// Releases a waiting entry for immediate delivery.
pub(super) fn release(
    entry: OutboxEntry,
    body: &Body,
    routing: &Routing,
    now: Time,
) -> OutboxEntry {
    OutboxEntry {
        purpose: if entry.purpose == Purpose::Held {
            Purpose::Notice
        } else {
            entry.purpose
        },
        body: body.to_json(),
        region_names: routing.names_in(body),
        created_at: now,
        next_at: now,
        last_error: String::new(),
        ..entry
    }
}

/// Cancels a held entry.
#[must_use]
pub fn withdraw(entry: OutboxEntry, reason: &str) -> OutboxEntry {
    let reason = format!("{}; {reason}", entry.last_error);
    steps::withdraw(entry, &reason)
}

/// Cancels a waiting entry whose incident was resolved or whose monitor was removed.
#[must_use]
pub fn cancel_obsolete(entry: OutboxEntry) -> OutboxEntry {
    match entry.purpose {
        _ if entry.is_held_by_dependency() || entry.last_error == hold::PASSING => {
            withdraw(entry, "the incident was resolved before the hold ended")
        }
        Purpose::Held => withdraw(entry, "the problem ended before the silence did"),
        Purpose::Reminder(_) => steps::withdraw(
            entry,
            "the incident was resolved before this reminder was due",
        ),
        Purpose::Step | Purpose::Notice | Purpose::Fallback(_) => {
            steps::withdraw(entry, steps::OVER)
        }
    }
}

/// Evaluates a waiting outbox entry and updates `incident.notified`. Returns the entry to store,
/// followed by the next reminder, if any. `notify` is the monitor's own list.
pub fn decide(
    entry: OutboxEntry,
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    let was_held = entry.purpose == Purpose::Held;
    let is_repetition = resend::is_repetition(&entry, incident);
    let is_undelivered = incident
        .scheduled
        .dependencies
        .undelivered
        .contains(&entry.channel);
    let (entry, next) = match entry.purpose {
        _ if !incident.is_open() => return vec![cancel_obsolete(entry)],
        _ if reroute::is_replaced(&entry, incident) => {
            let reason = "it was rescheduled after a configuration change";
            return vec![steps::withdraw(entry, reason)];
        }
        _ if routing.is_rotation(entry.channel) => (steps::withdraw(entry, NOW_A_ROTATION), 1),
        _ if is_repetition && !is_undelivered => (
            steps::withdraw(entry, "the channel was already notified of the incident"),
            1,
        ),
        Purpose::Reminder(n) => (
            reminders::fire(entry, incident, routing, now),
            n.saturating_add(1),
        ),
        Purpose::Held => (fire(entry, incident, notify, routing, now), 1),
        Purpose::Step | Purpose::Notice | Purpose::Fallback(_) => {
            (steps::fire(entry, incident, routing, now), 1)
        }
    };
    let is_sent = entry.state == OutboxEntryState::Pending && !entry.is_waiting();
    let has_returned =
        is_sent && !is_repetition && incident.scheduled.handoffs.returning.remove(&entry.channel);
    if is_sent && was_held {
        incident.scheduled.clear_undelivered(entry.channel);
    }
    // A held relapse or a repetition does not restart the reminders.
    let has_reminder = was_held && incident.scheduled.find(entry.channel, true).is_some();
    let reminder = (is_sent && (has_returned || !has_reminder))
        .then(|| reminders::plan(next, entry.channel, incident, routing, now, ids));
    let entries: Vec<OutboxEntry> = [entry].into_iter().chain(reminder.flatten()).collect();
    reroute::record(incident, &entries);
    entries
}

/// Cancels, holds or releases a held opening.
fn fire(
    mut entry: OutboxEntry,
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
) -> OutboxEntry {
    let during = match entry.is_held_by_dependency() || entry.last_error == hold::PASSING {
        true => "before the hold ended",
        false => "during the silence",
    };
    let is_acknowledged = incident.status == IncidentStatus::Acknowledged;
    let is_handoff = incident
        .scheduled
        .handoffs
        .returning
        .contains(&entry.channel)
        && !steps::is_notified(incident, entry.channel);
    if is_acknowledged && !is_handoff {
        let by = incident.acknowledged_by.as_deref().unwrap_or("a user");
        return withdraw(entry, &format!("{by} acknowledged the incident {during}"));
    }
    // A later page of an unacknowledged incident can follow the last alert.
    let alert = incident.last_alert().map(|it| it.seq);
    let mut transitions = incident.transitions.iter();
    let Some(transition) = transitions.find(|it| it.seq == entry.seq && Some(it.seq) >= alert)
    else {
        return withdraw(entry, &format!("{} {during}", steps::reset_cause(incident)));
    };
    // The next relapse would not reach a channel that has no opening.
    if transition.is_relapse()
        && entry.event != steps::first_event(incident)
        && transitions.any(|it| it.kind == TransitionKind::Flapping)
    {
        let end = if incident.is_incoming() {
            "the alert was resolved"
        } else {
            "the monitor recovered"
        };
        return withdraw(entry, &format!("{end} {during}"));
    }
    let body = Body::of_delayed(&entry.event, incident, transition, &routing.public_url, now);
    if let Some(reason) =
        hold::while_failing(incident, (entry.channel, Kind::Opening), routing, now)
    {
        return reason.hold(entry, now);
    }
    let mut picked = plan::selected_channels(incident, notify, routing);
    picked.retain(|_, events| includes_event(events, event::OPENED));
    // The acknowledgment would cancel a step, although it has fired for the outgoing member.
    if is_acknowledged {
        for (channel, events) in handoff::escalated(incident, routing) {
            picked.entry(channel).or_insert(events);
        }
    }
    if !steps::is_notified(incident, entry.channel) {
        let Some(events) = picked.remove(&entry.channel) else {
            let step = OutboxEntry {
                purpose: Purpose::Step,
                body: String::new(),
                ..entry
            };
            return steps::fire(step, incident, routing, now);
        };
        steps::mark_notified(incident, entry.channel, events);
    }
    // A fallback channel that is also selected has its own held entry.
    entry.fallback = steps::fallback(incident, entry.channel, routing, now)
        .filter(|to| !picked.contains_key(to));
    release(entry, &body, routing, now)
}

#[cfg(test)]
mod tests;
