//! Escalation steps and reminders for an [outage without a quorum](crate::fleet::unjudged::outages).
//!
//! Its system incident stands in for the incidents of its monitors, so their routes and silences apply.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_model::id::RouteId;
use vigilmon_model::monitor::MonitorSpec;
use vigilmon_model::time::Time;

use crate::notify::channel::{Route, event};
use crate::notify::hold::Reason;
use crate::notify::matching::{Case, asks_for, mismatches, silenced};
use crate::notify::routing::Routing;
use crate::notify::row::OutboxEntry;
use crate::notify::silenced::postpone;

/// How long an entry waits if all monitors are passing, but not yet long enough to resolve the
/// incident.
const RECOVERY_DELAY: Duration = Duration::from_secs(5);

/// The global incident that a monitor would have with a quorum.
#[must_use]
pub fn case(spec: &MonitorSpec) -> Case<'_> {
    Case::outage(&spec.name, &spec.labels, spec.severity)
}

/// The routes with escalation steps or reminders for a monitor.
#[must_use]
pub fn routes(spec: &MonitorSpec, routing: &Routing) -> BTreeSet<RouteId> {
    let escalates = |route: &&Route| {
        (!route.then.is_empty() || route.remind.is_some())
            && asks_for(&route.events, event::OPENED)
            && mismatches(route, &case(spec)).is_empty()
    };
    routing
        .routes
        .values()
        .filter(escalates)
        .map(|route| route.id)
        .collect()
}

/// A copy of `routing` in which the [`routes`] of these monitors match a system incident.
#[must_use]
pub fn routing(monitors: &[&MonitorSpec], routing: &Routing) -> Routing {
    let ids: BTreeSet<RouteId> = monitors.iter().flat_map(|it| routes(it, routing)).collect();
    let mut routing = routing.clone();
    for route in routing
        .routes
        .values_mut()
        .filter(|it| ids.contains(&it.id))
    {
        route.events = vec![event::SYSTEM.to_owned()];
        route.severity.clear();
        route.monitors.clear();
        route.labels.clear();
    }
    routing
}

/// Postpones a due outbox entry unless a monitor is still `failing` and not silenced.
#[must_use]
pub fn postponed(
    entry: &OutboxEntry,
    failing: &[&MonitorSpec],
    routing: &Routing,
    now: Time,
) -> Option<OutboxEntry> {
    let silences = failing
        .iter()
        .map(|it| silenced(&case(it), Some(entry.channel), routing, now));
    let silences: Vec<_> = silences.collect::<Option<_>>()?;
    Some(match silences.into_iter().min_by_key(|by| by.until) {
        Some(by) => Reason::Silence(by).hold(entry.clone(), now),
        None => postpone(entry.clone(), now + RECOVERY_DELAY),
    })
}
