//! Reminders, which repeat a notification until the incident is acknowledged.
//!
//! Each notified channel has one waiting reminder, and sending it schedules the next. The interval
//! doubles each time, up to a day, and a scope change or a cleared acknowledgment resets it.
//! Reminders are not copied to fallback channels.
//! Only the system incidents with an [`audience`] have reminders.
//! A member who [returns to duty](super::handoff) is reminded of any incident.

use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::identity::notification_key;
use vigilmon_model::time::Time;

use crate::incident::{Incident, IncidentStatus, Subject};
use crate::notify::body::{Body, Seconds};
use crate::notify::dependencies::Kind;
use crate::notify::matching::{MatchInput, reminds_after};
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use crate::notify::routing::Routing;
use crate::notify::silenced::release;
use crate::notify::steps::{reset_cause, withdraw};
use crate::notify::{audience, hold};

/// The event type of a reminder.
pub const EVENT: &str = "incident.reminder";
/// The maximum interval between reminders.
pub const INTERVAL_MAX: Duration = Duration::from_hours(24);

/// The event type for a system incident, whose body has no monitor.
const SYSTEM_EVENT: &str = "system.reminder";

pub(super) fn is_reminder(event: &str) -> bool {
    matches!(event, EVENT | SYSTEM_EVENT)
}

/// The event type of an incident's reminders, if it can have any.
fn event(incident: &Incident) -> Option<&'static str> {
    match incident.subject {
        Subject::Monitor(_) => Some(EVENT),
        Subject::System(_) => audience::monitors_of(incident).map(|_| SYSTEM_EVENT),
    }
}

/// Schedules the nth reminder for a channel that was just notified, if a route enables reminders.
pub(super) fn plan(
    n: u32,
    channel: ChannelId,
    incident: &Incident,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Option<OutboxEntry> {
    let event = event(incident)?;
    let first = reminds_after(&MatchInput::of(incident), channel, routing)?;
    let delay = first.saturating_mul(2_u32.saturating_pow(n - 1));
    let due = (n, delay.min(INTERVAL_MAX));
    new_entry(due, event, channel, incident, routing, now, ids)
}

/// The reminder for a channel that is on duty again. It is due now, and restarts the intervals.
pub(super) fn on_return(
    channel: ChannelId,
    incident: &Incident,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Option<OutboxEntry> {
    let event = event(incident).unwrap_or(SYSTEM_EVENT);
    new_entry(
        (1, Duration::ZERO),
        event,
        channel,
        incident,
        routing,
        now,
        ids,
    )
}

fn new_entry(
    (n, delay): (u32, Duration),
    event: &str,
    channel: ChannelId,
    incident: &Incident,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Option<OutboxEntry> {
    let (subject, seq) = (
        OutboxEntrySubject::Incident(incident.id),
        incident.last_alert()?.seq,
    );
    let purpose = Purpose::Reminder(n);
    // A configuration change can restart the numbering.
    let serial = (incident.scheduled.reroutes << 16).wrapping_add(n);
    let key = notification_key(routing.epoch, &subject, seq, channel, purpose, serial);
    (incident.status == IncidentStatus::Open).then(|| OutboxEntry {
        purpose,
        event: event.to_owned(),
        next_at: now + delay,
        ..OutboxEntry::new(ids(), key, (subject, seq), channel, now)
    })
}

/// Cancels, holds or releases a due reminder of an open incident.
pub(super) fn fire(
    entry: OutboxEntry,
    incident: &Incident,
    routing: &Routing,
    now: Time,
) -> OutboxEntry {
    if incident.status == IncidentStatus::Acknowledged {
        let by = incident.acknowledged_by.as_deref().unwrap_or("a user");
        return withdraw(
            entry,
            &format!("{by} acknowledged the incident before this reminder was due"),
        );
    }
    let is_same = incident
        .last_alert()
        .is_some_and(|last| last.seq == entry.seq);
    let Some(mut body) = Body::of_current_state(&entry.event, incident, &routing.public_url, now)
        .filter(|_| is_same)
    else {
        return withdraw(
            entry,
            &format!("{}, which resets its reminders", reset_cause(incident)),
        );
    };
    if let Some(part) = &mut body.data.incident {
        part.up_seconds = incident.up_spans.total(now).map(Seconds);
    }
    let input = MatchInput::of(incident);
    let handoffs = &incident.scheduled.handoffs;
    let is_returning =
        handoffs.returning.contains(&entry.channel) && routing.is_on_duty(entry.channel);
    if !is_returning && reminds_after(&input, entry.channel, routing).is_none() {
        let reason = match routing.on_call.is_off_duty(entry.channel) {
            true => "the channel is no longer on call",
            false => "no matching route has reminders enabled",
        };
        return withdraw(entry, reason);
    }
    match hold::while_failing(incident, (entry.channel, Kind::FollowUp), routing, now) {
        Some(reason) => reason.hold(entry, now),
        None => release(entry, &body, routing, now),
    }
}
