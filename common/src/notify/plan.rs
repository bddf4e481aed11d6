//! Creates the outbox entries for a transition: which channels are notified, and with which event.
//!
//! # Rules
//! - An *alert* is the opening, a change of scope, or any other page that clears an acknowledgment.
//!   It goes to the channels that a route or the monitor's `notify` selects now, and to all
//!   previously notified channels.
//! - Other updates and the resolution go to the previously notified channels, even if the routes
//!   have changed.
//! - The event filter that a route had when it matched stays in effect: `opened` alone gets no
//!   resolution, and `resolved` alone gets nothing else. The filters of several routes are merged.
//!   A widening or relapse is the exception: see [`receives_update`].
//! - A channel's first notification is `incident.opened`, whichever transition causes it. The last
//!   is `incident.resolved`.
//! - Without routes and `notify`, the [default channels](Routing::default_channels) receive all global
//!   incidents. Regional incidents require a route with that scope.
//! - System incidents use their [`audience`] if they have one, the routes that list `system`, or else
//!   the default channels. A channel is never notified of its own failure. The channels on duty in
//!   its rotations are.
//! - A widening or relapse skips an off-duty member if it reaches their rotation immediately.
//! - A channel that was sent a fallback copy also receives the acknowledgment and the resolution.
//! - A channel receives each transition once, however many routes select it.
//! - An alert also schedules escalation [`steps`] and [`reminders`]. These wait in the outbox, like
//!   entries on [`hold`].
//!
//! [`crate::notify::delivery`] schedules the attempts. A widening or relapse has already cleared the
//! acknowledgment.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::{ChannelId, Epoch};
use vigilmon_model::identity::notification_key;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use crate::incident::{Incident, NotifiedChannel, Subject, Transition, TransitionKind};
use crate::notify::body::Body;
use crate::notify::channel::{ChannelKind, event};
use crate::notify::dependencies::Kind;
use crate::notify::hold::{self, Reason};
use crate::notify::matching::{
    MatchInput, SelectionRule, extended_events, includes_event, joined, select_channels,
};
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use crate::notify::routing::Routing;
use crate::notify::{audience, matching, reminders, reroute, silenced, steps};

mod outage;

pub use outage::outage_channels;

/// The acknowledgment of a system incident. It only stops pages, so webhooks do not receive it and
/// the outbox does not copy it.
pub(super) const SYSTEM_UPDATED: &str = "system.updated";

/// Creates the outbox entries for an incident's last transition, and updates `incident.notified`.
/// `notify` is the monitor's own list, and `ids` allocates increasing entry IDs.
///
/// Commit the entries together with the incident, so that a crash cannot lose a notification.
pub fn plan(
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    let Some(last) = incident.transitions.last().cloned() else {
        return Vec::new();
    };
    let kind = last.kind;
    if kind == TransitionKind::Commented && !incident.is_open() {
        return Vec::new();
    }
    let is_alert = incident
        .last_alert()
        .is_some_and(|it| it.seq == incident.seq());
    let reports_failure = is_alert || pages_again(incident);
    incident.scheduled.is_restored &= !reports_failure;
    // An alert or the resolution cancels the waiting entries.
    if is_alert || !incident.is_open() {
        incident.scheduled.entries.clear();
        incident.scheduled.handoffs.returning.clear();
    }
    let notified_before = incident.notified.clone();
    add_selected_channels(incident, is_alert, notify, routing);
    let mut messages: Vec<(ChannelId, &'static str)> = Vec::new();
    let is_system = matches!(incident.subject, Subject::System(_));
    for notified in &mut incident.notified {
        let known = routing.is_recipient(notified.channel);
        let Some(event) =
            event_for(&last, is_alert, notified, is_system, routing).filter(|_| known)
        else {
            continue;
        };
        notified.opened |= event == "incident.opened" || event == "system.opened";
        messages.push((notified.channel, event));
    }
    skip_off_duty(&mut messages, incident, notify, routing, now);
    for (channel, event) in &mut messages {
        if reports_failure && incident.scheduled.handoffs.unopened.contains(channel) {
            *event = steps::first_event(incident);
        }
    }
    let primaries = add_fallback_channels(&mut messages, incident, &last, routing);
    let notified_now: BTreeSet<ChannelId> = messages.iter().map(|(channel, _)| *channel).collect();
    let entry = |(channel, event): (ChannelId, &str)| {
        let body = Body::of_incident(event, incident, &routing.public_url)?;
        let mut entry = new_entry(
            OutboxEntrySubject::Incident(incident.id),
            (routing.epoch, incident.seq()),
            channel,
            &body,
            ids(),
            now,
        );
        entry.region_names = routing.names_in(&body);
        if let Some(&primary) = primaries.get(&channel) {
            entry.purpose = Purpose::Fallback(primary);
        } else if event != SYSTEM_UPDATED {
            entry.fallback = routing
                .fallback(channel)
                .filter(|it| !notified_now.contains(it));
        }
        Some(entry)
    };
    let mut entries: Vec<OutboxEntry> = messages.into_iter().filter_map(entry).collect();
    for entry in &mut entries {
        apply_holds(entry, incident, kind, routing, now);
        // A held opening is repeated only while the first one counts as undelivered.
        if reports_failure && !(entry.is_waiting() && entry.event == "incident.opened") {
            incident.scheduled.clear_undelivered(entry.channel);
        }
        if entry.is_waiting() && entry.event == "incident.opened" {
            // The channel has not been notified after all.
            incident
                .notified
                .retain(|notified| notified.channel != entry.channel);
            let before = notified_before
                .iter()
                .find(|notified| notified.channel == entry.channel);
            incident.notified.extend(before.cloned());
        }
    }
    // A held entry replaces the escalation step and the reminder of its channel.
    let held: BTreeSet<ChannelId> = entries
        .iter()
        .filter(|entry| entry.is_waiting())
        .map(|entry| entry.channel)
        .collect();
    let mut later = match is_alert {
        true => steps::begin(incident, routing, now, ids),
        false => Vec::new(),
    };
    // A channel also lacks its reminder if a recovery canceled its held alert.
    let notified = incident.notified.iter().filter(|it| {
        reports_failure && it.opened && incident.scheduled.find(it.channel, true).is_none()
    });
    later.extend(
        notified.filter_map(|notified| {
            reminders::plan(1, notified.channel, incident, routing, now, ids)
        }),
    );
    entries.extend(
        later
            .into_iter()
            .filter(|entry| !held.contains(&entry.channel)),
    );
    reroute::record(incident, &entries);
    entries
}

/// Adds an acknowledgment or resolution for each channel that was sent a copy, subject to the event
/// filter of its primary channel. Returns the primary channel of each added one.
fn add_fallback_channels(
    messages: &mut Vec<(ChannelId, &'static str)>,
    incident: &Incident,
    transition: &Transition,
    routing: &Routing,
) -> BTreeMap<ChannelId, ChannelId> {
    let mut primaries = BTreeMap::new();
    if !matches!(
        transition.kind,
        TransitionKind::Acknowledged | TransitionKind::Resolved
    ) {
        return primaries;
    }
    let is_system = matches!(incident.subject, Subject::System(_));
    for &(channel, primary) in &incident.scheduled.handoffs.copies {
        let of_primary = incident.notified.iter().find(|it| it.channel == primary);
        let events = of_primary.map(|it| it.events.clone()).unwrap_or_default();
        let notified = NotifiedChannel {
            channel,
            events,
            opened: true,
        };
        if let Some(event) = event_for(transition, false, &notified, is_system, routing)
            && routing.is_recipient(channel)
            && messages.iter().all(|(to, _)| *to != channel)
        {
            messages.push((channel, event));
            primaries.insert(channel, primary);
        }
    }
    primaries
}

/// Holds or suppresses a new entry according to the table in [`silenced`].
fn apply_holds(
    entry: &mut OutboxEntry,
    incident: &Incident,
    kind: TransitionKind,
    routing: &Routing,
    now: Time,
) {
    let is_ack_or_resolution = matches!(
        kind,
        TransitionKind::Acknowledged | TransitionKind::Resolved
    );
    let silence_at =
        |channel, at| matching::silenced(&MatchInput::of(incident), Some(channel), routing, at);
    // A channel that may know of the incident, even from a copy or an update, receives the
    // acknowledgment and the resolution despite a silence.
    let may_know = |channel| {
        is_ack_or_resolution
            && (incident.has_alerted(channel) || silence_at(channel, incident.decided_at).is_none())
    };
    let silence_of = |channel| silence_at(channel, now).filter(|_| !may_know(channel));
    entry.fallback = entry.fallback.filter(|to| silence_of(*to).is_none());
    if reports_new_outage(entry, incident) {
        if let Some(reason) =
            hold::while_failing(incident, (entry.channel, Kind::Opening), routing, now)
        {
            *entry = reason.hold(entry.clone(), now);
        }
    } else if let Some(by) = silence_of(entry.channel) {
        *entry = silenced::withdraw(
            Reason::Silence(by).hold(entry.clone(), now),
            "this type of notification is not sent after a silence",
        );
    }
}

/// Whether an entry reports a new outage to its channel. Only such an entry is sent after a hold.
fn reports_new_outage(entry: &OutboxEntry, incident: &Incident) -> bool {
    entry.event == "incident.opened" || pages_again(incident)
}

/// Whether the last transition is a widening or a relapse.
fn pages_again(incident: &Incident) -> bool {
    let last = incident.transitions.last();
    last.is_some_and(Transition::pages_again)
}

/// Removes the repeated page of each off-duty member whom nothing else selects, provided that a
/// working channel on duty in their rotation receives it immediately.
fn skip_off_duty(
    messages: &mut Vec<(ChannelId, &'static str)>,
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
) {
    if !pages_again(incident) {
        return;
    }
    incident.scheduled.handoffs.skipped.clear();
    if !routing.has_rotations() {
        return;
    }
    let (mut selected, input) = (routing.expand(notify), MatchInput::of(incident));
    selected.extend(selected_channels(incident, notify, routing).into_keys());
    selected.extend(matching::steps(&input, routing).map(|step| step.channel));
    let paged: BTreeSet<ChannelId> = messages
        .iter()
        .map(|(channel, _)| *channel)
        .filter(|it| routing.delivers(*it, &input))
        .filter(|it| hold::while_failing(incident, (*it, Kind::Opening), routing, now).is_none())
        .collect();
    messages.retain(|&(channel, event)| {
        let is_kept = event == "incident.opened"
            || routing.is_on_duty(channel)
            || selected.contains(&channel)
            || routing.peers(channel).is_disjoint(&paged);
        if !is_kept {
            incident.scheduled.handoffs.skipped.insert(channel);
        }
        is_kept
    });
}

/// The outbox entry for a `channel test`. `nonce` identifies the test.
#[must_use]
pub fn channel_test_entry(channel: ChannelId, nonce: &str, id: u64, now: Time) -> OutboxEntry {
    let subject = OutboxEntrySubject::Test(nonce.to_owned());
    let seq = (Epoch::default(), 1);
    new_entry(subject, seq, channel, &Body::of_test(now), id, now)
}

fn new_entry(
    subject: OutboxEntrySubject,
    (epoch, seq): (Epoch, u32),
    channel: ChannelId,
    body: &Body,
    id: u64,
    now: Time,
) -> OutboxEntry {
    let key = notification_key(epoch, &subject, seq, channel, Purpose::Notice, 0);
    OutboxEntry {
        event: body.event.clone(),
        body: body.to_json(),
        ..OutboxEntry::new(id, key, (subject, seq), channel, now)
    }
}

/// Adds the currently selected channels to `incident.notified`, if this transition can add any.
fn add_selected_channels(
    incident: &mut Incident,
    is_alert: bool,
    notify: &[ChannelId],
    routing: &Routing,
) {
    // Its audience has already chosen the channels, and has left out the silenced ones.
    if audience::monitors_of(incident).is_some() {
        return;
    }
    if !is_alert && incident.is_open() {
        return;
    }
    let mut picked = selected_channels(incident, notify, routing);
    if !is_alert {
        picked.retain(|channel, events| {
            let is_new = incident.notified.iter().all(|t| t.channel != *channel);
            is_new
                && includes_event(events, event::RESOLVED)
                && !includes_event(events, event::OPENED)
        });
    }
    for (channel, events) in picked {
        match incident.notified.iter_mut().find(|t| t.channel == channel) {
            Some(notified) => notified.events = extended_events(notified, &events),
            None => incident.notified.push(NotifiedChannel {
                channel,
                events,
                opened: false,
            }),
        }
    }
}

/// The event that a notified channel receives for a transition, if any.
fn event_for(
    transition: &Transition,
    is_alert: bool,
    notified: &NotifiedChannel,
    is_system: bool,
    routing: &Routing,
) -> Option<&'static str> {
    if is_system {
        return match transition.kind {
            TransitionKind::Opened => Some("system.opened"),
            TransitionKind::Resolved => notified.opened.then_some("system.resolved"),
            TransitionKind::Acknowledged => {
                let channel = routing.channels.get(&notified.channel)?;
                (notified.opened && channel.kind.pages_until_acknowledged())
                    .then_some(SYSTEM_UPDATED)
            }
            TransitionKind::Widened
            | TransitionKind::Narrowed
            | TransitionKind::Commented
            | TransitionKind::Flapping => None,
        };
    }
    let subscribes_to = |event| includes_event(&notified.events, event);
    // A channel that subscribes to `opened` receives no later event before that one.
    let may_follow = notified.opened || !subscribes_to(event::OPENED);
    match transition.kind {
        TransitionKind::Opened => subscribes_to(event::OPENED).then_some("incident.opened"),
        _ if is_alert && !may_follow => Some("incident.opened"),
        TransitionKind::Widened
        | TransitionKind::Narrowed
        | TransitionKind::Acknowledged
        | TransitionKind::Commented
        | TransitionKind::Flapping => (may_follow
            && receives_update(notified, transition, routing))
        .then_some("incident.updated"),
        TransitionKind::Resolved => {
            (may_follow && subscribes_to(event::RESOLVED)).then_some("incident.resolved")
        }
    }
}

/// Whether a channel's event filter lets this update through.
///
/// A widening or relapse is a new outage, so it reaches every channel that received the opening. A
/// webhook's filter stays exact, because its consumer may treat any other type of event as a recovery.
pub(super) fn receives_update(
    notified: &NotifiedChannel,
    update: &Transition,
    routing: &Routing,
) -> bool {
    let channel = routing.channels.get(&notified.channel);
    let is_webhook = channel.is_some_and(|it| matches!(it.kind, ChannelKind::Webhook { .. }));
    includes_event(&notified.events, event::UPDATED)
        || (update.pages_again() && notified.opened && !is_webhook)
}

/// The channels that the configuration currently selects for an incident, with their event filters.
/// An empty filter means all. For a system incident, `notify` lists additional recipients.
pub(super) fn selected_channels(
    incident: &Incident,
    notify: &[ChannelId],
    routing: &Routing,
) -> BTreeMap<ChannelId, Vec<String>> {
    let is_system = matches!(incident.subject, Subject::System(_));
    let mut picked = BTreeMap::new();
    // An audience already includes the default channels where they apply.
    let has_audience = audience::monitors_of(incident).is_some();
    for (channel, by) in select_channels(&MatchInput::of(incident), notify, routing) {
        if has_audience && matches!(by, SelectionRule::Default) {
            continue;
        }
        let events = if is_system { &[] } else { by.events() };
        picked
            .entry(channel)
            .and_modify(|known: &mut Vec<String>| *known = joined(known, events))
            .or_insert_with(|| events.to_vec());
    }
    if is_system {
        let mut others = routing.expand(notify);
        if routing.has_rotations() && incident.reason.code == ReasonCode::ChannelFailing {
            let mut all = routing.channels.keys().copied();
            let failing = all.find(|it| routing.is_own_failure(incident, *it));
            others.extend(failing.into_iter().flat_map(|it| routing.peers(it)));
        }
        picked.extend(others.into_iter().map(|channel| (channel, Vec::new())));
    }
    picked.retain(|channel, _| !routing.is_own_failure(incident, *channel));
    picked
}

#[cfg(test)]
mod tests;
