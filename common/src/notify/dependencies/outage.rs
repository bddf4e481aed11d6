//! Determines which channels receive an ancestor's incident.

use std::collections::BTreeSet;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use crate::incident::{Incident, Resolution, ScheduledKind, Scope};
use crate::notify::channel::event;
use crate::notify::matching::{MatchInput, SelectionRule, includes_event, select_channels};
use crate::notify::routing::Routing;
use crate::notify::{handoff, reroute, steps};

/// The global incident of an ancestor, as far as it affects the dependents.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Outage {
    /// When the ancestor recovered, if it has. A flapping monitor recovers before its incident ends.
    pub recovered_at: Option<Time>,
    /// The channels that were notified of the incident, or are about to be.
    pub channels: BTreeSet<ChannelId>,
    /// The channels of its remaining escalation steps.
    pub escalation: BTreeSet<ChannelId>,
}

impl Outage {
    /// Returns `None` if the incident is not global, or has ended without a recovery. `notify` is the
    /// ancestor's own channel list, which can contain rotations.
    ///
    /// Silences and acknowledgments have no effect. Otherwise they would release the alerts of all dependents.
    #[must_use]
    pub fn of(incident: &Incident, notify: &[ChannelId], routing: &Routing) -> Option<Self> {
        if incident.scope != Scope::Global {
            return None;
        }
        let recovered_at = match incident.resolution {
            None => incident.up_since(),
            Some(Resolution::Recovered | Resolution::Refuted) => {
                Some(incident.up_spans.since.or(incident.resolved_at)?)
            }
            Some(
                Resolution::Unobserved
                | Resolution::Forced
                | Resolution::Paused
                | Resolution::Removed
                | Resolution::Reassigned,
            ) => return None,
        };
        let notified = incident.notified.iter().filter(|it| it.opened);
        let mut channels: BTreeSet<_> = notified.map(|it| it.channel).collect();
        if recovered_at.is_none() {
            channels.extend(upcoming(incident, notify, routing));
        } else if !channels.is_empty() {
            // A handoff does not end the grace period of the dependents.
            channels.extend(on_duty(incident, notify, routing));
        }
        let undelivered = &incident.scheduled.dependencies.undelivered;
        channels.retain(|channel| !undelivered.contains(channel));
        let escalation = steps::remaining(incident, routing).into_keys();
        Some(Self {
            recovered_at,
            channels,
            escalation: escalation.filter(|to| !undelivered.contains(to)).collect(),
        })
    }

    /// Whether the ancestor is still down.
    #[must_use]
    pub const fn is_ongoing(&self) -> bool {
        self.recovered_at.is_none()
    }

    pub(super) fn has_channels(&self) -> bool {
        !(self.channels.is_empty() && self.escalation.is_empty())
    }
}

/// The channels whose opening notification is held, or has yet to be added for a new route, by
/// default routing or after a handoff.
///
/// The owners of an ancestor and of its dependents run concurrently. Without these channels, the
/// dependents could be notified first when a silence ends or a common ancestor recovers.
fn upcoming(
    incident: &Incident,
    notify: &[ChannelId],
    routing: &Routing,
) -> impl Iterator<Item = ChannelId> {
    let entries = incident.scheduled.entries.iter();
    let held = entries.filter(|entry| entry.kind == ScheduledKind::Held);
    let is_unreported = reroute::is_unreported(incident, routing);
    let routed = select_channels(&MatchInput::of(incident), notify, routing).into_iter();
    let routed = routed.filter(|(_, by)| match by {
        SelectionRule::Route(_) => includes_event(by.events(), event::OPENED),
        SelectionRule::Default => is_unreported,
        SelectionRule::Notify => false,
    });
    let mut channels: BTreeSet<ChannelId> = routed.map(|(channel, _)| channel).collect();
    channels.extend(on_duty(incident, notify, routing));
    for entry in held {
        // ID 0 means that there is no outbox entry.
        if entry.id != 0 {
            channels.insert(entry.channel);
        } else {
            channels.remove(&entry.channel);
        }
    }
    channels.retain(|channel| !steps::is_notified(incident, *channel));
    channels.into_iter()
}

/// The channels on duty that the incident selects by any rule.
fn on_duty(incident: &Incident, notify: &[ChannelId], routing: &Routing) -> Vec<ChannelId> {
    if !routing.has_rotations() {
        return Vec::new();
    }
    let mut picked = select_channels(&MatchInput::of(incident), notify, routing);
    picked.retain(|(to, by)| routing.is_on_duty(*to) && includes_event(by.events(), event::OPENED));
    let escalated = handoff::escalated(incident, routing).into_keys();
    picked
        .into_iter()
        .map(|(to, _)| to)
        .chain(escalated)
        .collect()
}
