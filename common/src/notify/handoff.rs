//! Hands open incidents over to the channels that come on duty.
//!
//! - The incoming member receives the opening once, even after an acknowledgment. This includes a
//!   rotation in an escalation step, once that step has fired. A hold only delays the opening.
//! - The outgoing member gets no more reminders, but receives updates and the resolution.
//!   [`super::plan`] omits the updates that would page them.
//! - A returning member gets one reminder of an unacknowledged incident, even without `remind`. If a
//!   widening or relapse skipped them, they get that instead, once, provided that it still applies.
//!
//! Everything compares the incident with who is on duty now, so a missed boundary loses nothing.
//! [`reroute::reroute`] applies these rules to monitors and heartbeats, and [`system`] to the rest.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use crate::incident::{
    Incident, IncidentStatus, ScheduledKind, Subject, Transition, TransitionKind,
};
use crate::notify::body::Body;
use crate::notify::matching::{MatchInput, SelectedStep, joined, steps as matching_steps};
use crate::notify::outbox::{OutboxEntry, Purpose};
use crate::notify::routing::Routing;
use crate::notify::system::held_opening;
use crate::notify::{plan, reminders, reroute, steps};

/// Returns the outbox entries that the channels on duty lack for an open system incident. Commit
/// them with the incident, whose `scheduled.handoffs` can also change without any.
///
/// `recipients` comes from [`super::system::recipients`]. For an incident with an audience, `routing`
/// comes from [`super::audience::routing`].
pub fn system(
    incident: &mut Incident,
    recipients: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    let applies = incident.is_open() && routing.has_rotations();
    let Some(seq) = incident.last_alert().filter(|_| applies).map(|it| it.seq) else {
        return Vec::new();
    };
    let reroutes = incident.scheduled.reroutes;
    incident.scheduled.reroutes = reroutes.wrapping_add(1);
    let mut selected: BTreeSet<ChannelId> = recipients.iter().copied().collect();
    selected.extend(escalated(incident, routing).into_keys());
    let mut entries = Vec::new();
    for &channel in selected.iter().filter(|it| routing.is_on_duty(**it)) {
        if steps::is_notified(incident, channel) || reroute::is_held(incident, channel) {
            continue;
        }
        if let Some(entry) = held_opening(incident, channel, routing, now, ids) {
            incident.scheduled.handoffs.returning.insert(channel);
            entries.push(entry);
        }
    }
    reroute::record(incident, &entries);
    entries.extend(returns(incident, &selected, routing, now, ids));
    if incident.status == IncidentStatus::Open {
        let mut later = reroute::missing_steps(incident, seq, routing, now);
        later.extend(reroute::missing_reminders(incident, routing, now));
        later.retain(|entry| routing.is_on_duty(entry.channel));
        for entry in &mut later {
            entry.id = ids();
        }
        reroute::record(incident, &later);
        entries.extend(later);
    }
    if entries.is_empty() {
        incident.scheduled.reroutes = reroutes;
    }
    entries
}

/// Records the rotations that a step to this channel notifies. A later step can have the same
/// member, but has not fired.
pub(super) fn record_step(
    incident: &mut Incident,
    channel: ChannelId,
    routing: &Routing,
    now: Time,
) {
    if !routing.is_on_duty(channel) {
        return;
    }
    let fired: Vec<ChannelId> = matching_steps(&MatchInput::of(incident), routing)
        .filter(|step| step.channel == channel)
        .filter(|step| {
            steps::starts_in_future(incident, now)
                || steps::due_at(incident, step, routing, now).is_some_and(|due| due <= now)
        })
        .flat_map(|step| rotations_of(&step, routing))
        .collect();
    incident.scheduled.handoffs.escalated.extend(fired);
}

/// The channels on duty in the rotations that a step has notified, with their event filters.
pub(super) fn escalated(
    incident: &Incident,
    routing: &Routing,
) -> BTreeMap<ChannelId, Vec<String>> {
    let mut channels = BTreeMap::new();
    if incident.scheduled.handoffs.escalated.is_empty() {
        return channels;
    }
    for step in matching_steps(&MatchInput::of(incident), routing) {
        if has_fired(incident, &step, routing) && !routing.is_own_failure(incident, step.channel) {
            let events: &[String] = match incident.subject {
                Subject::Monitor(_) => &step.route.events,
                Subject::System(_) => &[],
            };
            channels
                .entry(step.channel)
                .and_modify(|known: &mut Vec<String>| *known = joined(known, events))
                .or_insert_with(|| events.to_vec());
        }
    }
    channels
}

/// Whether a step has notified a rotation in which its channel is now on duty.
pub(super) fn has_fired(incident: &Incident, step: &SelectedStep<'_>, routing: &Routing) -> bool {
    let fired = &incident.scheduled.handoffs.escalated;
    !fired.is_empty()
        && rotations_of(step, routing)
            .iter()
            .any(|it| fired.contains(it))
}

/// The rotations through which a step selects its channel.
pub(super) fn rotations_of(step: &SelectedStep<'_>, routing: &Routing) -> Vec<ChannelId> {
    let listed = step.route.then.get(step.number.saturating_sub(1));
    listed.map_or_default(|it| routing.rotations_with(&it.to, step.channel))
}

/// Records which notified channels have left or rejoined the `selected` ones, and returns a
/// skipped page or a reminder, due now, for each one that is on duty again.
pub(super) fn returns(
    incident: &mut Incident,
    selected: &BTreeSet<ChannelId>,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    if !selected.iter().any(|it| routing.is_on_duty(*it)) {
        return Vec::new();
    }
    let notified = incident.notified.iter().filter(|it| it.opened);
    let notified: BTreeSet<ChannelId> = notified.map(|it| it.channel).collect();
    // A member who leaves with a held or canceled opening gets a new one in the next shift.
    let scheduled = &mut *incident.scheduled;
    let handoffs = &mut scheduled.handoffs;
    scheduled.entries.retain(|row| {
        let is_member =
            handoffs.returning.contains(&row.channel) || routing.on_call.is_off_duty(row.channel);
        let is_needed = selected.contains(&row.channel) || notified.contains(&row.channel);
        row.kind != ScheduledKind::Held || !is_member || is_needed
    });
    let mut back = std::mem::replace(&mut handoffs.relieved, &notified - selected);
    handoffs.returning.retain(|it| selected.contains(it));
    let is_back = |it: &ChannelId| selected.contains(it) && routing.is_on_duty(*it);
    let skipped = handoffs.skipped.clone();
    handoffs.skipped.retain(|it| !is_back(it));
    let mut entries: Vec<OutboxEntry> = skipped
        .into_iter()
        .filter(is_back)
        .filter_map(|channel| skipped_page(channel, incident, routing, now, ids))
        .collect();
    back.retain(|it| {
        is_back(it)
            && !reroute::is_held(incident, *it)
            && entries.iter().all(|entry| entry.channel != *it)
    });
    for channel in back {
        entries.extend(reminders::on_return(channel, incident, routing, now, ids));
    }
    let returning = &mut incident.scheduled.handoffs.returning;
    returning.extend(entries.iter().map(|entry| entry.channel));
    reroute::record(incident, &entries);
    entries
}

/// The widening or relapse, if only comments have followed it.
fn skipped_page(
    channel: ChannelId,
    incident: &Incident,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Option<OutboxEntry> {
    let notified = incident.notified.iter().find(|it| it.channel == channel)?;
    let mut transitions = incident.transitions.iter();
    let last = transitions.rfind(|it| it.kind != TransitionKind::Commented)?;
    if !last.pages_again() || !plan::receives_update(notified, last, routing) {
        return None;
    }
    Some(held_page(last, channel, incident, routing, now, ids))
}

/// A widening or relapse that is due now, but that the incident's owner evaluates first.
pub(super) fn held_page(
    page: &Transition,
    channel: ChannelId,
    incident: &Incident,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> OutboxEntry {
    let body = Body::of_delayed("incident.updated", incident, page, &routing.public_url, now);
    OutboxEntry {
        id: ids(),
        body: body.to_json(),
        event: body.event,
        ..reroute::new_entry(incident, page.seq, channel, Purpose::Held, routing, now)
    }
}
