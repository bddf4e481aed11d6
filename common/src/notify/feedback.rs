//! What a monitor's [decisions](crate::decide) need to know about its routing.

use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::CompactSpec;
use vigilmon_model::time::Time;

use crate::decide::Feedback;
use crate::incident::{Incident, IncidentStatus, ScheduledKind};
use crate::notify::matching::{MatchInput, select_channels, silenced, steps};
use crate::notify::routing::Routing;

/// Computes the argument of [`crate::decide::MonitorState::set_feedback`]. `open` is the monitor's open
/// incident.
#[must_use]
pub fn compute(
    spec: &CompactSpec,
    open: Option<&Incident>,
    routing: &Routing,
    now: Time,
) -> Feedback {
    let outage = MatchInput::outage(&spec.name, &spec.labels, spec.severity);
    Feedback {
        is_in_maintenance: routing.is_in_maintenance(&spec.name, &spec.labels, spec.severity, now),
        has_global_only_recipient: open.is_some_and(|it| has_global_only_recipient(it, routing)),
        is_silenced: defers_page(&outage, open, routing, now),
    }
}

/// Whether a narrowed incident has notified a channel that receives only global incidents. Nothing but
/// the resolution notifies that channel that its outage has ended.
fn has_global_only_recipient(incident: &Incident, routing: &Routing) -> bool {
    if incident.last_narrowing().is_none() {
        return false;
    }
    let input = MatchInput::of(incident);
    let immediate = select_channels(&input, &[], routing)
        .into_iter()
        .map(|it| it.0);
    let selected = Vec::from_iter(immediate.chain(steps(&input, routing).map(|it| it.channel)));
    // A member who is off duty now was selected by the route of their rotation.
    let is_selected = |channel: ChannelId| {
        selected.contains(&channel)
            || routing
                .peers(channel)
                .iter()
                .any(|it| selected.contains(it))
    };
    let mut notified = incident.notified.iter().filter(|it| it.opened);
    notified.any(|it| !is_selected(it.channel))
}

/// Whether a silence for all channels defers the page for a total outage. It does not if it holds a page
/// of the `open` incident, which follows the silence anyway. A deferred page would repeat that one.
fn defers_page(
    outage: &MatchInput<'_>,
    open: Option<&Incident>,
    routing: &Routing,
    now: Time,
) -> bool {
    let has_held_page = |incident: &Incident| {
        let mut waiting = incident.scheduled.entries.iter();
        incident.status == IncidentStatus::Open && waiting.any(|it| it.kind == ScheduledKind::Held)
    };
    silenced(outage, None, routing, now).is_some() && !open.is_some_and(has_held_page)
}

#[cfg(test)]
mod tests;
