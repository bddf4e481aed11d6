//! Notifies the recipients of a system incident that [`plan`] did not notify when it opened.
//!
//! - A silenced channel of an [`audience`] is notified when the silence ends.
//! - An incident that has reached no channel follows the configuration until it reaches one.
//! - A channel that is failing or disabled does not count, unless its fallback channel works and
//!   does not skip the incident. If no recipient remains, all default channels are notified.
//!
//! Each channel is added once, through a held entry that the incident's owner evaluates. An
//! acknowledgment therefore cancels it.

use std::collections::BTreeSet;

use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::{CompactSpec, Severity};
use vigilmon_model::time::Time;

use crate::incident::{Incident, IncidentStatus};
use crate::notify::body::Body;
use crate::notify::matching::{MatchInput, select_channels};
use crate::notify::outbox::{OutboxEntry, Purpose};
use crate::notify::routing::Routing;
use crate::notify::{audience, plan, reroute, steps};

/// The channels that should receive a system incident, whether or not they are silenced.
/// `monitors` is present for an incident with an [`audience`].
#[must_use]
pub fn recipients(
    incident: &Incident,
    monitors: Option<&[&CompactSpec]>,
    routing: &Routing,
) -> Vec<ChannelId> {
    let of_monitor = |spec: &&CompactSpec| audience::channels(spec, routing);
    let selected: BTreeSet<ChannelId> = match monitors {
        Some(monitors) => monitors.iter().flat_map(of_monitor).collect(),
        None => plan::selected_channels(incident, &[], routing)
            .into_keys()
            .collect(),
    };
    // A channel is marked as failing just after its incident opens, which routes the incident again.
    let awaits_replacement =
        |id: &ChannelId| routing.is_own_failure(incident, *id) && routing.awaits_replacement(*id);
    let input = MatchInput::of(incident);
    if selected.iter().any(|it| is_reachable(*it, &input, routing))
        || routing.channels.keys().any(awaits_replacement)
    {
        return selected.into_iter().collect();
    }
    let all = routing.default_recipients(&input);
    all.filter(|it| !routing.is_own_failure(incident, *it))
        .collect()
}

/// The [`recipients`] of a future incident that has no audience, and is not about a channel.
pub(super) fn expected_recipients(severity: Severity, routing: &Routing) -> BTreeSet<ChannelId> {
    let input = MatchInput::system(severity);
    let selections = select_channels(&input, &[], routing).into_iter();
    let mut selected = BTreeSet::from_iter(selections.map(|(channel, _)| channel));
    if !selected.iter().any(|it| is_reachable(*it, &input, routing)) {
        selected.extend(routing.default_recipients(&input));
    }
    selected
}

/// Whether an unacknowledged incident has no reachable channel that was notified or is about to be.
#[must_use]
pub fn is_unreported(incident: &Incident, routing: &Routing) -> bool {
    let (mut channels, input) = (routing.channels.keys(), MatchInput::of(incident));
    incident.status == IncidentStatus::Open
        && !channels.any(|it| has_entry(incident, *it) && is_reachable(*it, &input, routing))
}

/// Returns a held entry that is due now for each recipient without a notification, and records it
/// in the incident. Commit both together.
pub fn add_missing(
    incident: &mut Incident,
    recipients: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<OutboxEntry> {
    let is_missing =
        |channel: &&ChannelId| routing.is_recipient(**channel) && !has_entry(incident, **channel);
    let missing = recipients.iter().filter(is_missing);
    let entries: Vec<OutboxEntry> = missing
        .filter_map(|channel| held_opening(incident, *channel, routing, now, ids))
        .collect();
    reroute::record(incident, &entries);
    entries
}

/// An opening that is due now, but that the incident's owner evaluates first.
pub(super) fn held_opening(
    incident: &Incident,
    channel: ChannelId,
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Option<OutboxEntry> {
    let (event, seq) = (steps::first_event(incident), incident.last_alert()?.seq);
    let body = Body::of_current_state(event, incident, &routing.public_url, now)?;
    Some(OutboxEntry {
        id: ids(),
        event: event.to_owned(),
        body: body.to_json(),
        ..reroute::new_entry(incident, seq, channel, Purpose::Held, routing, now)
    })
}

pub(super) fn has_entry(incident: &Incident, channel: ChannelId) -> bool {
    steps::is_notified(incident, channel) || reroute::is_held(incident, channel)
}

fn is_reachable(channel: ChannelId, input: &MatchInput<'_>, routing: &Routing) -> bool {
    let delivers = |id: ChannelId| routing.delivers(id, input);
    delivers(channel) || routing.fallback(channel).is_some_and(delivers)
}
