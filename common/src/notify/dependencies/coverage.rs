//! Selects the channels for which an ancestor's alert is a substitute for a dependent's.
//!
//! It must be at least as severe, and no later. A maintenance window of the ancestor covers its channels
//! regardless, because the outage is planned.

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use super::{COALESCE, Outage, RELATED_WITHIN, is_unrelated};
use crate::incident::Incident;
use crate::notify::matching::{MatchInput, select_channels, silenced, silences};
use crate::notify::routing::Routing;
use crate::notify::steps;

/// The incident of a dependent, or one that it might have.
#[derive(Clone, Copy, Debug)]
pub struct Dependent<'a> {
    /// The attributes that routes match on.
    pub input: MatchInput<'a>,
    /// The time from which its escalation steps count.
    pub opened_at: Time,
    /// Whether any channel has been notified of it.
    pub is_notified: bool,
}

impl<'a> Dependent<'a> {
    pub(super) fn of(incident: &'a Incident) -> Self {
        Self {
            input: MatchInput::of(incident),
            opened_at: opened_at(incident),
            is_notified: incident.notified.iter().any(|it| it.opened),
        }
    }
}

/// The part of an ancestor's `outage` that would hold the alert of a dependent which has no incident.
///
/// The dependent last passed a check at `passed_at`, and its incident would have opened at `failed_at`.
#[must_use]
pub fn expected(
    mut outage: Outage,
    ancestor: &Incident,
    input: MatchInput<'_>,
    (passed_at, failed_at): (Time, Time),
    routing: &Routing,
    now: Time,
) -> Option<Outage> {
    if !outage.is_ongoing() || is_unrelated(ancestor, passed_at, routing, now) {
        return None;
    }
    let dependent = Dependent {
        input,
        opened_at: failed_at,
        is_notified: false,
    };
    limit(&mut outage, ancestor, &dependent, routing, now);
    Some(outage)
}

/// Changes the `outage` of `ancestor` so that it lists the channels that it holds for this dependent.
pub fn limit(
    outage: &mut Outage,
    ancestor: &Incident,
    dependent: &Dependent<'_>,
    routing: &Routing,
    now: Time,
) {
    let input = MatchInput::of(ancestor);
    let at = outage.recovered_at.unwrap_or(now);
    let is_silenced = |to: &ChannelId| silenced(&input, Some(*to), routing, at).is_some();
    if !outage.is_ongoing() {
        // A resolved incident no longer lists the notifications that a silence held.
        outage.channels.extend(
            select_channels(&input, &[], routing)
                .iter()
                .map(|it| it.0)
                .filter(is_silenced),
        );
    }
    if ancestor.severity < dependent.input.severity {
        outage.channels.clear();
        outage.escalation.clear();
    }
    if ancestor.acknowledged_by.is_none() {
        outage.escalation.retain(|to| {
            is_silenced(to)
                || escalates_first(ancestor, outage.recovered_at, dependent, *to, routing)
        });
    }
    for window in silences(&input, routing, at)
        .map(|it| it.silence)
        .filter(|it| it.maintenance.is_some())
    {
        if window.severity.is_empty() || window.severity.contains(&dependent.input.severity) {
            let is_covered =
                |to: &&ChannelId| window.channels.is_empty() || window.channels.contains(to);
            outage
                .channels
                .extend(routing.channels.keys().filter(is_covered));
        }
    }
}

/// Whether the ancestor escalates to a channel no later than the dependent, apart from the time to check it.
fn escalates_first(
    ancestor: &Incident,
    recovered_at: Option<Time>,
    dependent: &Dependent<'_>,
    to: ChannelId,
    routing: &Routing,
) -> bool {
    let delay = |input| {
        Some(
            steps::earliest(input, routing, |it| it != to)
                .get(&to)?
                .first
                .after,
        )
    };
    let input = MatchInput::of(ancestor);
    let (Some(ancestor_delay), Some(own_delay)) = (delay(&input), delay(&dependent.input)) else {
        return false;
    };
    let due = opened_at(ancestor) + ancestor_delay;
    if recovered_at.is_some_and(|at| at < due) {
        return false;
    }
    let failed_together = opened_at(ancestor) <= dependent.opened_at + RELATED_WITHIN
        && (!dependent.is_notified
            || ancestor.failing_since() <= dependent.opened_at + COALESCE * 2);
    due <= dependent.opened_at + own_delay || (failed_together && ancestor_delay <= own_delay)
}

fn opened_at(incident: &Incident) -> Time {
    steps::start_transition(incident).map_or(incident.decided_at, |it| it.at)
}
