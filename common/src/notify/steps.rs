//! Escalation steps, which notify more channels while an incident is unacknowledged.
//!
//! # Rules
//! - [`begin`] creates a waiting outbox entry in the transition's commit for each channel that is
//!   not yet notified, due at its earliest step. Delays count from the opening, and restart when
//!   the incident becomes global, or a widening or relapse clears its acknowledgment.
//! - When the entry is due, the incident's owner calls [`fire`], which sends the current state. The
//!   step is canceled if the incident is resolved, acknowledged or has another scope, or if the
//!   channel is already notified or no longer routed. If the delay was increased, it is postponed.
//! - A step never repeats a channel's opening notification. A fallback copy does not count as one,
//!   because it is marked as another channel's.
//! - A channel that a step notifies also receives later updates and the resolution.
//!
//! The same owner commits acknowledgments and steps, so no step fires after an acknowledgment. A
//! step that has already fired is still delivered.
//!
//! [`crate::notify::delivery`] holds the entries until they are due.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::id::ChannelId;
use vigilmon_model::identity::notification_key;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use crate::incident::{
    Incident, IncidentStatus, NotifiedChannel, Subject, Transition, TransitionKind,
};
use crate::notify::body::{Body, Seconds, StepPart};
use crate::notify::channel::{Step, event};
use crate::notify::dependencies::{self, Kind};
use crate::notify::matching::{
    MatchInput, MatchSubject, SelectedStep, extended_events, includes_event, joined, silenced,
    steps,
};
use crate::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose};
use crate::notify::routing::Routing;
use crate::notify::silenced::{postpone, release};
use crate::notify::{handoff, hold};

/// The maximum number of steps per route.
pub const STEPS_MAX: usize = 10;
/// The minimum escalation delay.
pub const AFTER_MIN: Duration = Duration::from_secs(1);
/// The maximum escalation delay.
pub const AFTER_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Whether a route may have this many steps. If not, its steps are not validated.
pub(super) fn check_count(count: usize, problems: &mut Problems) -> bool {
    if count > STEPS_MAX {
        let message = format!("too many escalation steps ({count}, limit {STEPS_MAX})");
        problems.add("then", message, "combine steps that have similar delays");
    }
    count <= STEPS_MAX
}

/// Validates a route's steps. `to` lists its immediate channels, and `name` returns a channel's
/// name for errors.
pub fn check(
    then: &[Step],
    to: &[ChannelId],
    events: &[String],
    name: &dyn Fn(ChannelId) -> String,
    problems: &mut Problems,
) {
    if !check_count(then.len(), problems) {
        return;
    }
    let includes_opening =
        includes_event(events, event::OPENED) || includes_event(events, event::SYSTEM);
    if !then.is_empty() && !includes_opening {
        let message = "escalation steps require the `opened` event";
        problems.add("then", message, "add `opened` to the route's events");
    }
    let mut notified: BTreeSet<ChannelId> = to.iter().copied().collect();
    let mut before: Option<Duration> = None;
    for step in then {
        let after = duration::format(step.after);
        if !(AFTER_MIN..=AFTER_MAX).contains(&step.after) {
            let message = format!("escalation delay {after} is out of range");
            problems.add("then", message, "use 1s to 7d");
        }
        if let Some(before) = before.filter(|before| *before >= step.after) {
            let message = format!(
                "delay {after} is not longer than the previous delay, {}",
                duration::format(before)
            );
            problems.add(
                "then",
                message,
                "list the steps in order of increasing delay",
            );
        }
        if step.to.is_empty() {
            let message = format!("the escalation step at {after} has no channel");
            problems.add("then", message, "specify a channel");
        }
        for channel in &step.to {
            if !notified.insert(*channel) {
                let name = name(*channel);
                let message =
                    format!("channel `{name}` is already notified before the step at {after}");
                problems.add("then", message, "escalate to a different channel");
            }
        }
        before = Some(step.after);
    }
}

/// The escalation to one channel, merged from all matching routes.
#[derive(Clone, Debug)]
pub struct MergedEscalation<'a> {
    /// The earliest step.
    pub first: SelectedStep<'a>,
    /// The events that the channel then receives. Empty means all.
    pub events: Vec<String>,
}

/// The earliest matching step for each existing channel that has not been notified.
#[must_use]
pub fn earliest<'a>(
    input: &MatchInput<'_>,
    routing: &'a Routing,
    is_notified: impl Fn(ChannelId) -> bool,
) -> BTreeMap<ChannelId, MergedEscalation<'a>> {
    let mut merged: BTreeMap<ChannelId, MergedEscalation<'a>> = BTreeMap::new();
    for step in steps(input, routing) {
        if is_notified(step.channel) || !routing.channels.contains_key(&step.channel) {
            continue;
        }
        let events = match input.subject {
            MatchSubject::Monitor { .. } => step.route.events.as_slice(),
            MatchSubject::System => &[],
        };
        let known = merged
            .entry(step.channel)
            .or_insert_with(|| MergedEscalation {
                first: step,
                events: events.to_vec(),
            });
        known.events = joined(&known.events, events);
        if step.after < known.first.after {
            known.first = step;
        }
    }
    merged
}

/// Creates the outbox entries for the steps of an incident whose last transition is an alert.
pub(super) fn begin(
    incident: &Incident,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    let begins = incident.status == IncidentStatus::Open;
    let Some(from) = start_transition(incident).filter(|_| begins).map(|t| t.at) else {
        return Vec::new();
    };
    let entry = |(channel, merged): (ChannelId, MergedEscalation<'_>)| {
        let (subject, seq) = (OutboxEntrySubject::Incident(incident.id), incident.seq());
        let key = notification_key(routing.epoch, &subject, seq, channel, Purpose::Step, 0);
        OutboxEntry {
            purpose: Purpose::Step,
            event: first_event(incident).to_owned(),
            next_at: from + merged.first.after,
            ..OutboxEntry::new(ids(), key, (subject, seq), channel, now)
        }
    };
    remaining(incident, routing)
        .into_iter()
        .map(entry)
        .collect()
}

/// Evaluates a due step and returns the entry to store: released with a body, suppressed with a
/// reason, or postponed. Releasing it also updates `incident.notified`.
#[must_use]
pub fn fire(
    mut entry: OutboxEntry,
    incident: &mut Incident,
    routing: &Routing,
    now: Time,
) -> OutboxEntry {
    if let Some(why) = suppression_reason(&entry, incident, routing) {
        return withdraw(entry, &why);
    }
    let merged = remaining(incident, routing).remove(&entry.channel);
    let due = merged
        .as_ref()
        .and_then(|merged| due_at(incident, &merged.first, routing, now));
    let (Some(due), Some(merged)) = (due, merged) else {
        return withdraw(entry, NO_ROUTE);
    };
    if let Some(reason) =
        hold::while_failing(incident, (entry.channel, Kind::FollowUp), routing, now)
    {
        return reason.hold(entry, now);
    }
    if due > now && (entry.next_at > now || !starts_in_future(incident, now)) {
        entry.last_error.clear();
        return postpone(entry, due);
    }
    let part = StepPart {
        route: merged.first.route.name.as_str().to_owned(),
        number: merged.first.number,
        after_seconds: Seconds(merged.first.after),
    };
    let event = first_event(incident);
    let Some(body) = Body::of_step(event, incident, part, &routing.public_url, now) else {
        return withdraw(entry, NO_ROUTE);
    };
    mark_notified(incident, entry.channel, merged.events);
    handoff::record_step(incident, entry.channel, routing, now);
    entry.fallback = fallback(incident, entry.channel, routing, now);
    release(entry, &body, routing, now)
}

/// The time and channels of the earliest of an incident's `waiting` steps. It omits those that
/// [`fire`] would cancel, and those that are held, whose time is not known.
#[must_use]
pub fn next(
    waiting: &[OutboxEntry],
    incident: &Incident,
    routing: &Routing,
    now: Time,
) -> Option<(Time, Vec<ChannelId>)> {
    let remaining = remaining(incident, routing);
    let mut by_time = BTreeMap::<Time, Vec<ChannelId>>::new();
    for entry in waiting {
        let is_held = |at| {
            hold::while_failing(incident, (entry.channel, Kind::FollowUp), routing, at).is_some()
        };
        if let Some(step) = remaining.get(&entry.channel)
            && let Some(due) = due_at(incident, &step.first, routing, now)
            && suppression_reason(entry, incident, routing).is_none()
            && !entry.is_held()
            && !hold::is_passing(incident, Kind::FollowUp)
            && !is_held(now)
            && !is_held(due)
        {
            let at = due.max(entry.next_at);
            by_time.entry(at).or_default().push(entry.channel);
        }
    }
    by_time.pop_first()
}

/// When a step is due. Nobody can acknowledge an incident before being notified, so
/// the delay counts from the end of a silence that covers all channels, or of a hold on the step's channel.
pub(super) fn due_at(
    incident: &Incident,
    step: &SelectedStep<'_>,
    routing: &Routing,
    now: Time,
) -> Option<Time> {
    let released_at = dependencies::released_at(incident, step.channel);
    let mut from = start_transition(incident)?
        .at
        .max(released_at.unwrap_or(Time::EPOCH));
    while from <= now
        && let Some(by) = silenced(&MatchInput::of(incident), None, routing, from)
    {
        from = by.until;
    }
    let due = from + step.after;
    // A step that has fired for an earlier member stays due, even if the clock was set back since.
    Some(match handoff::has_fired(incident, step, routing) {
        true => due.min(now),
        false => due,
    })
}

/// Whether the clock was set back to before the start of the escalation. Stored transitions keep
/// their times, so [`due_at`] is then too late, and only an entry's own time counts. A smaller clock
/// step postpones a step by at most its delay.
pub(super) fn starts_in_future(incident: &Incident, now: Time) -> bool {
    start_transition(incident).is_some_and(|it| it.at > now)
}

/// The fallback channel of a deferred notification, unless it is already notified or silenced.
pub(super) fn fallback(
    incident: &Incident,
    of: ChannelId,
    routing: &Routing,
    now: Time,
) -> Option<ChannelId> {
    let is_silenced = |to| silenced(&MatchInput::of(incident), Some(to), routing, now).is_some();
    routing
        .fallback(of)
        .filter(|to| !is_notified(incident, *to) && !is_silenced(*to))
}

/// Suppresses an entry with a reason.
#[must_use]
pub fn withdraw(mut entry: OutboxEntry, reason: &str) -> OutboxEntry {
    entry.state = OutboxEntryState::Suppressed(reason.to_owned());
    entry
}

/// The suppression reason for a step of a resolved incident.
pub const OVER: &str = "the incident was resolved before this escalation step was due";
const NO_ROUTE: &str = "no matching route escalates to this channel";

fn suppression_reason(
    entry: &OutboxEntry,
    incident: &Incident,
    routing: &Routing,
) -> Option<String> {
    let reason = match incident.status {
        IncidentStatus::Resolved => OVER.to_owned(),
        IncidentStatus::Acknowledged => {
            let by = incident.acknowledged_by.as_deref().unwrap_or("a user");
            format!("{by} acknowledged the incident before this escalation step was due")
        }
        IncidentStatus::Open if !routing.channels.contains_key(&entry.channel) => {
            "the channel was removed".to_owned()
        }
        IncidentStatus::Open if is_notified(incident, entry.channel) => {
            "the channel was already notified of the incident".to_owned()
        }
        IncidentStatus::Open if incident.last_alert().is_none_or(|t| t.seq != entry.seq) => {
            format!(
                "{}, which resets its escalation steps",
                reset_cause(incident)
            )
        }
        IncidentStatus::Open => return None,
    };
    Some(reason)
}

pub(super) fn remaining<'a>(
    incident: &Incident,
    routing: &'a Routing,
) -> BTreeMap<ChannelId, MergedEscalation<'a>> {
    earliest(&MatchInput::of(incident), routing, |channel| {
        is_notified(incident, channel) || routing.is_own_failure(incident, channel)
    })
}

pub(super) fn mark_notified(incident: &mut Incident, channel: ChannelId, events: Vec<String>) {
    match incident.notified.iter_mut().find(|t| t.channel == channel) {
        Some(notified) => {
            notified.events = extended_events(notified, &events);
            notified.opened = true;
        }
        None => incident.notified.push(NotifiedChannel {
            channel,
            events,
            opened: true,
        }),
    }
}

/// Whether a channel received the opening, or subscribes to updates without it.
pub(super) fn is_notified(incident: &Incident, channel: ChannelId) -> bool {
    let mut notified = incident.notified.iter().filter(|t| t.channel == channel);
    notified.any(|t| {
        let follows =
            includes_event(&t.events, event::UPDATED) && !includes_event(&t.events, event::OPENED);
        t.opened || follows
    })
}

pub(super) const fn first_event(incident: &Incident) -> &'static str {
    match incident.subject {
        Subject::Monitor(_) => "incident.opened",
        Subject::System(_) => "system.opened",
    }
}

/// The transition that steps count from.
pub(super) fn start_transition(incident: &Incident) -> Option<&Transition> {
    incident
        .alerts()
        .filter(|it| it.kind != TransitionKind::Narrowed)
        .last()
}

/// Why the waiting entries of earlier transitions are canceled.
pub(super) fn reset_cause(incident: &Incident) -> &'static str {
    match incident.last_alert() {
        Some(alert) if alert.is_relapse() => "the incident relapsed",
        Some(alert) if alert.kind == TransitionKind::Widened => "the incident widened",
        Some(_) | None => "the incident's scope changed",
    }
}

#[cfg(test)]
mod tests;
