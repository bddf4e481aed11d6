//! Applies configuration changes to open incidents.
//!
//! After an edit of a monitor, a heartbeat, a route or a channel, an open incident gets the
//! notifications that it would have had under the new configuration:
//!
//! - A channel that now matches and was not notified receives `incident.opened`, unless a silence
//!   or a dependency holds it. This also applies to an acknowledged incident.
//! - Default routing adds channels only if none was notified. Otherwise, replacing the last route
//!   would send every open incident to every channel. Until the incident is acknowledged, a channel
//!   that cannot deliver does not count as notified. Channels on duty are always added.
//! - A change of duty in a rotation is such an edit. See [`handoff`].
//! - Missing escalation steps and reminders are scheduled, and those that are now due earlier are
//!   replaced. Steps count from the start of the incident, so an overdue step fires immediately.
//!
//! [`reroute`] is idempotent, so the caller may run it after any change and after a restart. It
//! cancels nothing: a waiting entry is evaluated again when it is due, and a notified channel
//! always receives the resolution. System incidents follow [`crate::notify::system`] instead.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::identity::notification_key;
use vigilmon_model::monitor::MonitorSpec;
use vigilmon_model::time::Time;

use crate::decide::MonitorState;
use crate::heartbeat::HeartbeatState;
use crate::incident::{
    Incident, IncidentStatus, Scheduled, ScheduledEntry, ScheduledKind, Subject,
};
use crate::notify::body::Body;
use crate::notify::channel::{Channel, event};
use crate::notify::dependencies::{Kind, holder};
use crate::notify::matching::{MatchInput, SelectionRule, includes_event, select_channels};
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use crate::notify::routing::Routing;
use crate::notify::silenced::release;
use crate::notify::{handoff, hold, plan, reminders, steps};

const OPENED: &str = "incident.opened";
/// A waiting entry is replaced only by one that is due at least this much earlier.
const REPLACE_MARGIN: Duration = Duration::from_secs(1);

/// Returns the outbox entries that an open incident lacks under this configuration, and records
/// them in the incident. Commit both together. `notify` is the monitor's own channel list.
///
/// With rotations, `incident.scheduled.handoffs` can change even if no entry is returned.
pub fn reroute(
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    let applies = incident.is_open() && matches!(incident.subject, Subject::Monitor(_));
    let Some(seq) = incident.last_alert().filter(|_| applies).map(|t| t.seq) else {
        return Vec::new();
    };
    let reroutes = incident.scheduled.reroutes;
    incident.scheduled.reroutes = reroutes.wrapping_add(1);
    let mut entries = openings(incident, seq, notify, routing, now, ids);
    record(incident, &entries);
    if routing.has_rotations() {
        let picked = plan::selected_channels(incident, notify, routing).into_keys();
        let escalated = handoff::escalated(incident, routing).into_keys();
        let selected: BTreeSet<ChannelId> = picked.chain(escalated).collect();
        entries.extend(handoff::returns(incident, &selected, routing, now, ids));
    }
    if incident.status == IncidentStatus::Open {
        let mut later = missing_steps(incident, seq, routing, now);
        later.extend(missing_reminders(incident, routing, now));
        for entry in &mut later {
            entry.id = ids();
        }
        record(incident, &later);
        entries.extend(later);
    }
    if entries.is_empty() {
        incident.scheduled.reroutes = reroutes;
    }
    entries
}

impl MonitorState {
    /// Rebuilds the open incident's record of waiting notifications if an older version stored it
    /// without one. `outbox` contains the incident's outbox entries.
    pub fn rebuild_scheduled(
        &mut self,
        spec: &MonitorSpec,
        outbox: &[&OutboxEntry],
        routing: &Routing,
        now: Time,
    ) {
        if let Some((stored, edited)) = self.legacy_incident(spec) {
            *stored.scheduled = rebuild(edited, outbox, &spec.notify, routing, now);
        }
    }
}

impl HeartbeatState {
    /// Rebuilds the open incident's record of waiting notifications if an older version stored it
    /// without one. `outbox` contains the incident's outbox entries.
    pub fn rebuild_scheduled(&mut self, outbox: &[&OutboxEntry], routing: &Routing, now: Time) {
        let notify = self.heartbeat().spec.notify.clone();
        if let Some((stored, edited)) = self.legacy_incident() {
            *stored.scheduled = rebuild(edited, outbox, &notify, routing, now);
        }
    }
}

/// Builds the record of waiting entries for an incident that an older version stored without one.
/// `outbox` contains the incident's own entries.
///
/// The notifications that the incident lacks at this point were canceled, or belong to changes made
/// before the upgrade. They are recorded without an outbox entry, so that [`reroute`] never adds
/// them.
fn rebuild(
    mut incident: Incident,
    outbox: &[&OutboxEntry],
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
) -> Scheduled {
    *incident.scheduled = Scheduled::default();
    let seq = incident.last_alert().map(|t| t.seq);
    let waiting = outbox
        .iter()
        .filter(|entry| entry.is_waiting() && Some(entry.seq) == seq);
    let waiting: Vec<OutboxEntry> = waiting.map(|&entry| entry.clone()).collect();
    record(&mut incident, &waiting);
    let mut scheduled = Scheduled::clone(&incident.scheduled);
    for entry in reroute(&mut incident, notify, routing, now, &mut || 0) {
        let kind = match entry.purpose {
            Purpose::Reminder(n) => ScheduledKind::Reminder(n),
            Purpose::Held | Purpose::Step | Purpose::Notice | Purpose::Fallback(_) => {
                ScheduledKind::Held
            }
        };
        let (channel, is_reminder) = (entry.channel, kind != ScheduledKind::Held);
        let known = scheduled.find(channel, is_reminder);
        scheduled.remove(channel, is_reminder);
        scheduled.entries.push(ScheduledEntry {
            id: known.map_or(0, |known| known.id),
            channel,
            kind,
            // No later reminder is due earlier than this, so none replaces the entry.
            due: now,
        });
    }
    scheduled
}

/// Updates the incident's record of waiting entries with those that were just created or evaluated.
pub(super) fn record(incident: &mut Incident, entries: &[OutboxEntry]) {
    for entry in entries {
        let (id, channel) = (entry.id, entry.channel);
        let is_reminder = matches!(entry.purpose, Purpose::Reminder(_));
        let known = incident.scheduled.find(channel, is_reminder);
        let kind = match entry.purpose {
            Purpose::Held => Some(ScheduledKind::Held),
            Purpose::Step => Some(ScheduledKind::Step),
            Purpose::Reminder(n) => Some(ScheduledKind::Reminder(n)),
            Purpose::Notice | Purpose::Fallback(_) => None,
        };
        if let Some(kind) = kind.filter(|_| entry.is_waiting()) {
            let due = entry.next_at;
            incident.scheduled.remove(channel, is_reminder);
            incident.scheduled.entries.push(ScheduledEntry {
                id,
                channel,
                kind,
                due,
            });
            continue;
        }
        // An acknowledgment cancels a held notification. Its entry remains, or the next unrelated
        // change would send it after all.
        let is_canceled =
            entry.purpose == Purpose::Held && incident.status == IncidentStatus::Acknowledged;
        if known.is_some_and(|known| known.id == id) && !is_canceled {
            incident.scheduled.remove(channel, is_reminder);
        }
    }
}

/// Whether a newer entry has replaced this one. The outbox drops such an entry unless it was
/// already due.
pub(super) fn is_replaced(entry: &OutboxEntry, incident: &Incident) -> bool {
    let is_reminder = matches!(entry.purpose, Purpose::Reminder(_));
    let known = incident.scheduled.find(entry.channel, is_reminder);
    known.is_some_and(|known| known.id > entry.id)
        && incident.last_alert().is_some_and(|t| t.seq == entry.seq)
}

/// The first notification for each channel that matches and has neither received nor awaits one.
fn openings(
    incident: &mut Incident,
    seq: u32,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    // Default routing does not send an old outage to each new channel. A call channel that is older
    // than the incident was usually left out because of a lower severity, which may have been raised.
    let is_limited =
        is_default_routed(incident, notify, routing) && !is_unreported(incident, routing);
    let is_older_call = |it: &Channel| it.kind.is_call() && it.created_at < incident.decided_at;
    if is_limited && !routing.has_rotations() && !routing.channels.values().any(is_older_call) {
        return Vec::new();
    }
    let mut picked = plan::selected_channels(incident, notify, routing);
    picked.retain(|channel, events| {
        includes_event(events, event::OPENED) && routing.channels.contains_key(channel)
    });
    for (channel, events) in handoff::escalated(incident, routing) {
        picked.entry(channel).or_insert(events);
    }
    picked.retain(|id, _| {
        !is_limited
            || routing.is_on_duty(*id)
            || routing.channels.get(id).is_some_and(is_older_call)
    });
    let mut entries = Vec::new();
    for (&channel, events) in &picked {
        if steps::is_notified(incident, channel) || is_held(incident, channel) {
            continue;
        }
        let Some(body) = Body::of_current_state(OPENED, incident, &routing.public_url, now) else {
            continue;
        };
        let entry = OutboxEntry {
            id: ids(),
            ..new_entry(incident, seq, channel, Purpose::Notice, routing, now)
        };
        let mut entry = release(entry, &body, routing, now);
        if let Some(reason) = hold::while_failing(incident, (channel, Kind::Opening), routing, now)
        {
            entries.push(reason.hold(entry, now));
            if routing.is_on_duty(channel) {
                incident.scheduled.handoffs.returning.insert(channel);
            }
            continue;
        }
        steps::mark_notified(incident, channel, events.clone());
        let fallback = steps::fallback(incident, channel, routing, now);
        entry.fallback = fallback.filter(|to| !picked.contains_key(to));
        entries.push(entry);
    }
    entries
}

/// Whether the incident goes to every channel only because there are no routes.
fn is_default_routed(incident: &Incident, notify: &[ChannelId], routing: &Routing) -> bool {
    let selections = select_channels(&MatchInput::of(incident), notify, routing);
    selections
        .iter()
        .any(|(_, by)| matches!(by, SelectionRule::Default))
}

/// Whether no channel that can deliver was notified, of the incident or of the ancestor that holds it, or
/// sent a copy. After an acknowledgment, any notified channel counts, and so does a held notification that
/// it canceled.
pub(super) fn is_unreported(incident: &Incident, routing: &Routing) -> bool {
    let scheduled = &incident.scheduled;
    let listed = incident.notified.iter().map(|it| it.channel);
    let mut notified = listed.filter(|it| steps::is_notified(incident, *it));
    if incident.status == IncidentStatus::Acknowledged {
        return notified.next().is_none()
            && scheduled
                .entries
                .iter()
                .all(|it| it.kind != ScheduledKind::Held);
    }
    let copied = scheduled.handoffs.copies.iter().map(|(to, _)| *to);
    let input = MatchInput::of(incident);
    let covered = scheduled
        .entries
        .iter()
        .map(|it| it.channel)
        .filter(|it| is_held(incident, *it) && holder(incident, *it, Kind::Opening).is_some());
    !notified
        .chain(copied)
        .chain(covered)
        .any(|it| routing.delivers(it, &input))
}

pub(super) fn missing_steps(
    incident: &Incident,
    seq: u32,
    routing: &Routing,
    now: Time,
) -> Vec<OutboxEntry> {
    let mut entries = Vec::new();
    for (channel, merged) in steps::remaining(incident, routing) {
        let Some(due) = steps::due_at(incident, &merged.first, routing, now) else {
            continue;
        };
        let entry = OutboxEntry {
            next_at: due.max(now),
            ..new_entry(incident, seq, channel, Purpose::Step, routing, now)
        };
        if is_needed(&entry, incident, routing, now) {
            entries.push(entry);
        }
    }
    entries
}

pub(super) fn missing_reminders(
    incident: &Incident,
    routing: &Routing,
    now: Time,
) -> Vec<OutboxEntry> {
    let notified = incident.notified.iter().filter(|it| it.opened);
    let planned = notified.filter_map(|it| {
        let waiting = incident.scheduled.find(it.channel, true);
        let n = match waiting.map(|entry| entry.kind) {
            Some(ScheduledKind::Reminder(n)) => n,
            Some(ScheduledKind::Held | ScheduledKind::Step) | None => 1,
        };
        reminders::plan(n, it.channel, incident, routing, now, &mut || 0)
    });
    planned
        .filter(|entry| is_needed(entry, incident, routing, now))
        .collect()
}

/// Whether a step or reminder is not scheduled yet, or is scheduled too late.
fn is_needed(entry: &OutboxEntry, incident: &Incident, routing: &Routing, now: Time) -> bool {
    // A held notification takes the place of its channel's step and reminder.
    if is_held(incident, entry.channel) {
        return false;
    }
    let is_reminder = matches!(entry.purpose, Purpose::Reminder(_));
    let known = incident.scheduled.find(entry.channel, is_reminder);
    known.is_none_or(|known| {
        entry.next_at + REPLACE_MARGIN <= known.due
            && hold::while_failing(incident, (entry.channel, Kind::FollowUp), routing, now)
                .is_none()
    })
}

pub(super) fn is_held(incident: &Incident, channel: ChannelId) -> bool {
    let known = incident.scheduled.find(channel, false);
    known.is_some_and(|entry| entry.kind == ScheduledKind::Held)
}

/// An outbox entry without an ID or a body.
pub(super) fn new_entry(
    incident: &Incident,
    seq: u32,
    channel: ChannelId,
    purpose: Purpose,
    routing: &Routing,
    now: Time,
) -> OutboxEntry {
    let subject = OutboxEntrySubject::Incident(incident.id);
    let reroutes = incident.scheduled.reroutes;
    let key = notification_key(routing.epoch, &subject, seq, channel, purpose, reroutes);
    OutboxEntry {
        purpose,
        event: OPENED.to_owned(),
        ..OutboxEntry::new(0, key, (subject, seq), channel, now)
    }
}

#[cfg(test)]
mod tests;
