//! Warnings in the response to a change.

use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::Route;
use vigilmon_common::notify::exclusion::omitted_alerts_warning;
use vigilmon_common::notify::gaps::filtered_webhooks_warning;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::unrouted::{Watched, silenced};
use vigilmon_common::text::abbreviated;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Configuration;
use vigilmon_proto::convert::route::unrouted_to_wire;
use vigilmon_proto::v1;

use super::Viewer;

/// The monitors and heartbeats that were routed to a channel in `before`, and no longer are.
pub(super) fn unrouted_since(ctx: &Viewer, before: &Configuration) -> Option<v1::Unheard> {
    unrouted_to_wire(&before.silenced_by(&ctx.configuration()))
}

/// Like [`unrouted_since`], for a response that has only text warnings.
pub(super) fn unrouted_warning(ctx: &Viewer, before: &Configuration) -> Option<String> {
    let unrouted = before.silenced_by(&ctx.configuration());
    let names = abbreviated(unrouted.names.iter().map(Name::as_str));
    (!names.is_empty())
        .then(|| format!("no channel is notified about {names}; {}", unrouted.remedy))
}

/// The channels and warnings that lose their notifications in a change of the routes, and the
/// escalation steps that would notify nobody new.
pub(super) fn new_gaps(before: &Configuration, after: &Configuration, now: Time) -> Vec<String> {
    let gaps = after.gaps(now).since(&before.gaps(now));
    let mut warnings = with_remedies(gaps.problems());
    // These are not shown permanently, because a small team may overlap on purpose.
    warnings.extend(with_remedies(after.added_shift_problems(before, now)));
    warnings
}

/// The warnings about a saved route. `routing` includes it.
pub(super) fn route_warnings(ctx: &Viewer, route: &Route, routing: &Routing) -> Vec<String> {
    let has_alerts = ctx.has_incoming_key();
    let omitted = has_alerts.then(|| omitted_alerts_warning(route, routing));
    let filtered = filtered_webhooks_warning(route, &routing.channels);
    filtered.into_iter().chain(omitted.flatten()).collect()
}

/// Joins each problem and its remedy into one warning.
pub(super) fn with_remedies<'a>(
    problems: impl IntoIterator<Item = (String, &'a str)>,
) -> Vec<String> {
    let problems = problems.into_iter();
    problems
        .map(|(text, remedy)| format!("{text}; {remedy}"))
        .collect()
}

/// A new or changed monitor or heartbeat, if the change left it unrouted.
pub(super) fn unrouted<'a>(
    ctx: &Viewer,
    before: Option<Watched<'a>>,
    after: Watched<'a>,
) -> Option<v1::Unheard> {
    let routing = ctx.routing();
    unrouted_to_wire(&silenced((before, &*routing), ([after], &*routing)))
}

/// Adds a warning to the `advice` field of a response.
pub(super) fn add_warning(advice: &mut String, warning: &str) {
    if !advice.is_empty() {
        advice.push_str("; also, ");
    }
    advice.push_str(warning);
}
