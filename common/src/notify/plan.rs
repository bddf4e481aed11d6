//! Who is told of a transition, and with which event: decided in the commit of the transition.
//!
//! # The rules
//! - A transition that changes the scope (opened, widened, narrowed) goes to every channel that a
//!   route or the monitor's own `notify` picks now, and to every channel told before.
//! - What is said between (acknowledged, commented, flapping) and the end go to the channels told
//!   before, whatever the routes say by then: nobody hears of a beginning without an end.
//! - A route's `event` list, as it stood when it matched, keeps binding: `opened` alone gets no
//!   end, `resolved` alone only the end. Where several routes pick a channel, their lists add up.
//! - The first message to a channel is `incident.opened`, whichever transition it is about; the
//!   last is `incident.resolved`.
//! - While a project has no route and the monitor no `notify`, every channel gets everything of
//!   scope global. Regional incidents go only where a route names that scope.
//! - System incidents go by routes that name `system`; without such a route to every channel, but
//!   never to the channel whose own failure they tell.
//! - A channel gets a transition once, however many routes pick it.
//! - A transition that changes the scope also makes the rows of the steps ([`steps`]) and the
//!   [`reminders`]: they wait. So does a row that is on [`hold`].
//!
//! # What this module does not do
//! It sends nothing and knows no attempts: [`crate::notify::delivery`] does. That widening voids
//! an acknowledgement is the incident's own rule: [`crate::decide`].

use std::collections::{BTreeMap, BTreeSet};

use crate::fleet::unjudged::outages;
use crate::id::{ChannelId, Epoch};
use crate::identity::notification_key;
use crate::incident::{Incident, NotifiedChannel, Subject, TransitionKind};
use crate::notify::body::Body;
use crate::notify::channel::event;
use crate::notify::dependencies::Kind;
use crate::notify::hold::{self, Reason};
use crate::notify::matching::{Case, Picker, asks_for, extended, joined, picks};
use crate::notify::routing::Routing;
use crate::notify::row::{Purpose, Row, RowSubject};
use crate::notify::{matching, reminders, reroute, silenced, steps};
use crate::time::Time;

mod outage;

pub use outage::outage_recipients;

/// The rows that an incident's last transition makes; `incident.told` is brought up to date.
/// `notify` is the monitor's own list, `ids` gives each row its number, growing.
///
/// Rows and incident belong into one commit with the transition: then no crash loses a message.
pub fn plan(
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<Row> {
    let Some(kind) = incident.transitions.last().map(|t| t.kind) else {
        return Vec::new();
    };
    if kind == TransitionKind::Commented && !incident.is_open() {
        return Vec::new();
    }
    let told_before = incident.told.clone();
    widen_circle(incident, kind, notify, routing);
    let mut messages: Vec<(ChannelId, &'static str)> = Vec::new();
    let is_system = matches!(incident.subject, Subject::System(_));
    for told in &mut incident.told {
        let known = routing.channels.contains_key(&told.channel);
        let Some(event) = event_for(kind, told, is_system).filter(|_| known) else {
            continue;
        };
        told.opened |= event == "incident.opened" || event == "system.opened";
        messages.push((told.channel, event));
    }
    let told_now: BTreeSet<ChannelId> = messages.iter().map(|(channel, _)| *channel).collect();
    let row = |(channel, event): (ChannelId, &str)| {
        let body = Body::of_incident(event, incident, &routing.public_url)?;
        let mut row = new_row(
            RowSubject::Incident(incident.id),
            (routing.epoch, incident.seq()),
            channel,
            &body,
            ids(),
            now,
        );
        row.region_names = routing.names_in(&body);
        row.fallback = routing.fallback(channel).filter(|f| !told_now.contains(f));
        Some(row)
    };
    let mut rows: Vec<Row> = messages.into_iter().filter_map(row).collect();
    for row in &mut rows {
        if kind.sets_scope() {
            let undelivered = &mut incident.scheduled.dependencies.undelivered;
            undelivered.remove(&row.channel);
        }
        apply_holds(row, incident, kind, routing, now);
        if row.is_waiting() && row.event == "incident.opened" {
            // The channel has not been notified after all.
            incident.told.retain(|told| told.channel != row.channel);
            let before = told_before.iter().find(|told| told.channel == row.channel);
            incident.told.extend(before.cloned());
        }
    }
    // A held row stands for the step and the reminder of its channel.
    let held: BTreeSet<ChannelId> = rows
        .iter()
        .filter(|row| row.is_waiting())
        .map(|row| row.channel)
        .collect();
    let mut later = steps::begin(incident, kind, routing, now, ids);
    let told = incident
        .told
        .iter()
        .filter(|told| told.opened && kind.sets_scope());
    later.extend(
        told.filter_map(|told| reminders::plan(1, told.channel, incident, routing, now, ids)),
    );
    rows.extend(later.into_iter().filter(|row| !held.contains(&row.channel)));
    // A change of scope cancels the rows that were waiting, and so does the resolution.
    if kind.sets_scope() || !incident.is_open() {
        incident.scheduled.rows.clear();
    }
    reroute::record(incident, &rows);
    rows
}

/// Holds or suppresses a new row by the table of [`silenced`].
fn apply_holds(
    row: &mut Row,
    incident: &Incident,
    kind: TransitionKind,
    routing: &Routing,
    now: Time,
) {
    let is_relief = matches!(
        kind,
        TransitionKind::Acknowledged | TransitionKind::Resolved
    );
    let silence_at =
        |channel, at| matching::silenced(&Case::of(incident), Some(channel), routing, at);
    // Whoever may have heard of the incident, by a copy or by its updates too, hears of the relief.
    let may_know = |channel| {
        let was_told = incident
            .told
            .iter()
            .any(|told| told.channel == channel && told.opened);
        is_relief && (was_told || silence_at(channel, incident.decided_at).is_none())
    };
    let silence_of = |channel| silence_at(channel, now).filter(|_| !may_know(channel));
    row.fallback = row.fallback.filter(|to| silence_of(*to).is_none());
    if is_opening(row, kind) {
        if let Some(reason) =
            hold::while_failing(incident, (row.channel, Kind::Opening), routing, now)
        {
            *row = reason.hold(row.clone(), now);
        }
    } else if let Some(by) = silence_of(row.channel) {
        *row = silenced::withdraw(
            Reason::Silence(by).hold(row.clone(), now),
            "this type of notification is not sent after a silence",
        );
    }
}

/// Whether a row reports a new outage to its channel. Only such a row is sent after a hold.
fn is_opening(row: &Row, kind: TransitionKind) -> bool {
    row.event == "incident.opened" || kind == TransitionKind::Widened
}

/// The row of a `channel test`; `nonce` tells tests apart.
#[must_use]
pub fn test_row(channel: ChannelId, nonce: &str, id: u64, now: Time) -> Row {
    let subject = RowSubject::Test(nonce.to_owned());
    let seq = (Epoch::default(), 1);
    new_row(subject, seq, channel, &Body::of_test(now), id, now)
}

fn new_row(
    subject: RowSubject,
    (epoch, seq): (Epoch, u32),
    channel: ChannelId,
    body: &Body,
    id: u64,
    now: Time,
) -> Row {
    let key = notification_key(epoch, &subject, seq, channel, Purpose::Notice, 0);
    Row {
        event: body.event.clone(),
        body: body.to_json(),
        ..Row::new(id, key, (subject, seq), channel, now)
    }
}

/// Adds the channels that the configuration picks now to those told, where the transition may
/// bring new ones.
fn widen_circle(
    incident: &mut Incident,
    kind: TransitionKind,
    notify: &[ChannelId],
    routing: &Routing,
) {
    // `outage_recipients` has already chosen these channels, and has left out the silenced ones.
    if outages::monitors_of(incident).is_some() {
        return;
    }
    let picked = match kind {
        TransitionKind::Opened | TransitionKind::Widened | TransitionKind::Narrowed => {
            picked(incident, notify, routing)
        }
        TransitionKind::Resolved => {
            let mut picked = picked(incident, notify, routing);
            picked.retain(|channel, events| {
                let untold = incident.told.iter().all(|t| t.channel != *channel);
                untold && asks_for(events, event::RESOLVED) && !asks_for(events, event::OPENED)
            });
            picked
        }
        TransitionKind::Acknowledged | TransitionKind::Commented | TransitionKind::Flapping => {
            BTreeMap::new()
        }
    };
    for (channel, events) in picked {
        match incident.told.iter_mut().find(|t| t.channel == channel) {
            Some(told) => told.events = extended(told, &events),
            None => incident.told.push(NotifiedChannel {
                channel,
                events,
                opened: false,
            }),
        }
    }
}

/// Which event a told channel gets for a transition, if any.
fn event_for(
    kind: TransitionKind,
    told: &NotifiedChannel,
    is_system: bool,
) -> Option<&'static str> {
    if is_system {
        return match kind {
            TransitionKind::Opened => Some("system.opened"),
            TransitionKind::Resolved => told.opened.then_some("system.resolved"),
            TransitionKind::Widened
            | TransitionKind::Narrowed
            | TransitionKind::Acknowledged
            | TransitionKind::Commented
            | TransitionKind::Flapping => None,
        };
    }
    let asks = |event| asks_for(&told.events, event);
    // A channel that asked for beginnings and was told of none hears of nothing later either.
    let may_follow = told.opened || !asks(event::OPENED);
    match kind {
        TransitionKind::Opened => asks(event::OPENED).then_some("incident.opened"),
        TransitionKind::Widened | TransitionKind::Narrowed if !may_follow => {
            Some("incident.opened")
        }
        TransitionKind::Widened
        | TransitionKind::Narrowed
        | TransitionKind::Acknowledged
        | TransitionKind::Commented
        | TransitionKind::Flapping => {
            (may_follow && asks(event::UPDATED)).then_some("incident.updated")
        }
        TransitionKind::Resolved => {
            (may_follow && asks(event::RESOLVED)).then_some("incident.resolved")
        }
    }
}

/// The channels that the configuration picks for an incident as it stands, each with the events
/// that it asks for; an empty list means all.
pub(super) fn picked(
    incident: &Incident,
    notify: &[ChannelId],
    routing: &Routing,
) -> BTreeMap<ChannelId, Vec<String>> {
    let is_system = matches!(incident.subject, Subject::System(_));
    let mut picked = BTreeMap::new();
    // `outage_recipients` has already chosen the channels of such an incident, including the default.
    let is_outage = outages::monitors_of(incident).is_some();
    for (channel, by) in picks(&Case::of(incident), notify, routing) {
        if is_outage && matches!(by, Picker::Default) {
            continue;
        }
        let events = if is_system { &[] } else { by.events() };
        picked
            .entry(channel)
            .and_modify(|known: &mut Vec<String>| *known = joined(known, events))
            .or_insert_with(|| events.to_vec());
    }
    picked.retain(|channel, _| !routing.tells_own_failure(incident, *channel));
    picked
}

#[cfg(test)]
mod tests;
