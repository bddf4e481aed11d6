//! Routes to `nobody`, which record that nobody needs to be notified of something.
//!
//! Only such a route distinguishes an exclusion from an omission. A negative matcher does not: after the
//! route for `team=shop` is removed, `team!=shop` would hide that team's production alerts.

use std::collections::BTreeMap;

use vigilmon_model::id::ChannelId;
use vigilmon_model::matcher::{Matcher, Operator};
use vigilmon_model::monitor::Severity;
use vigilmon_model::problem::Problems;

use super::channel::{Route, event};
use super::matching::{
    MatchInput, MatchSubject, Mismatch, includes_event, matching_routes, mismatches,
};
use super::routing::Routing;
use super::unrouted::has_recipient;
use crate::incoming::{Alert, LABEL};

/// The recipient of such a route in requests and responses. It is stored as an empty list. In a project that has a
/// channel of this name, the word refers to that channel.
pub const NOBODY: &str = "nobody";
/// The fix for a critical alert that no route matches.
pub(crate) const REMEDY: &str = "add a route to a channel, or to `nobody` if this is intended";
/// How many of the values that a route's matchers leave out are tested.
const VALUES_MAX: usize = 10;

/// The route that excludes an incident or warning: it matches and notifies nobody, and neither another route nor the
/// monitor's own `notify` list selects a channel for the opening.
#[must_use]
pub fn excluding_route<'a>(
    input: &MatchInput<'_>,
    notify: &[ChannelId],
    routing: &'a Routing,
) -> Option<&'a Route> {
    let exists = routing.routes.values().any(Route::is_to_nobody);
    if !exists || !notify.is_empty() || matches!(input.subject, MatchSubject::System) {
        return None;
    }
    let (to_nobody, others): (Vec<_>, Vec<_>) =
        matching_routes(input, routing).partition(|it| it.is_to_nobody());
    let first_event = input.warning.unwrap_or(event::OPENED);
    let is_routed = others
        .iter()
        .any(|it| includes_event(&it.events, first_event));
    to_nobody.first().copied().filter(|_| !is_routed)
}

/// Whether an incoming alert is critical, and reaches nobody although no route excludes it.
pub(crate) fn is_omitted(alert: &MatchInput<'_>, routing: &Routing) -> bool {
    alert.severity == Severity::Critical
        && !has_recipient(alert, &[], routing)
        && excluding_route(alert, &[], routing).is_none()
}

/// The problem of giving a channel this name. The next edit of a route to nobody would select that channel.
#[must_use]
pub fn name_problem<'a>(name: &str, mut routes: impl Iterator<Item = &'a Route>) -> Problems {
    let mut problems = Problems::none();
    if let Some(route) = routes.find(|it| name == NOBODY && it.is_to_nobody()) {
        let message = format!(
            "route `{}` uses `{NOBODY}` to notify no channel",
            route.name
        );
        problems.add("name", message, "choose another name");
    }
    problems
}

/// The warning about the critical alerts that only a negative matcher keeps from a route, and that no other route matches.
#[must_use]
pub fn omitted_alerts_warning(route: &Route, routing: &Routing) -> Option<String> {
    let mut required = route.labels.equalities();
    required.remove(LABEL.0);
    let left_out = route.labels.iter().flat_map(|matcher| {
        let values = left_out_values(matcher).into_iter();
        values.map(move |value| (matcher, value))
    });
    let omitted = left_out.take(VALUES_MAX).filter_map(|(matcher, value)| {
        let mut labels: BTreeMap<String, String> = required.clone();
        labels.insert(matcher.key.clone(), value.to_owned());
        let alert = Alert::with_labels(&labels);
        let input = MatchInput::alert(&alert.details.labels, alert.severity);
        let shown = labels
            .iter()
            .map(|(key, it)| Matcher::equal(key, it).to_string());
        let is_unmatched = matching_routes(&input, routing).next().is_none();
        let is_left_out = mismatches(route, &input).eq([Mismatch::Label(matcher)]);
        (is_left_out && is_unmatched && is_omitted(&input, routing))
            .then(|| Vec::from_iter(shown).join(", "))
    });
    let omitted = Vec::from_iter(omitted).join(" or ");
    (!omitted.is_empty()).then(|| {
        format!("critical alerts with {omitted} match no route, and would open a system incident; {REMEDY}")
    })
}

/// The literal values for which a negative matcher fails.
fn left_out_values(matcher: &Matcher) -> Vec<&str> {
    let is_literal = |part: &&str| !part.contains(|c| r"\.+*?()[]{}^$".contains(c));
    let mut values = match matcher.operator {
        Operator::NotEqual => vec![matcher.value.as_str()],
        Operator::NotRegex => matcher.value.split('|').filter(is_literal).collect(),
        Operator::Equal | Operator::Regex => Vec::new(),
    };
    values.retain(|it| !it.is_empty());
    values
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notify::matching::select_channels;
    use crate::notify::testkit::{channel_id, matchers, route, routing};

    fn with_labels(n: u8, to: &[u8], labels: &str) -> Route {
        Route {
            labels: matchers(labels),
            ..route(n, to)
        }
    }

    #[test]
    fn a_route_to_nobody_excludes_only_what_nothing_else_selects() {
        let labels = BTreeMap::from([("env".to_owned(), "staging".to_owned())]);
        let staging = MatchInput::alert(&labels, Severity::Critical);
        let nobody = with_labels(1, &[], "env=staging");
        let resolutions = Route {
            events: vec![event::RESOLVED.to_owned()],
            ..route(2, &[1])
        };
        for (others, notify, is_excluded) in [
            (vec![], &[][..], true),
            (vec![resolutions], &[], true),
            (vec![route(2, &[1])], &[], false),
            (vec![], &[channel_id(1)], false),
        ] {
            let routing = routing(&[1], [vec![nobody.clone()], others].concat());
            let found = excluding_route(&staging, notify, &routing);
            assert_eq!(found.is_some(), is_excluded);
        }
        let (routing, unlabeled) = (routing(&[1], vec![nobody]), BTreeMap::new());
        let production = MatchInput::alert(&unlabeled, Severity::Critical);
        let counts = [staging, production].map(|it| select_channels(&it, &[], &routing).len());
        assert_eq!(counts, [0, 1]);
    }

    #[test]
    fn the_warning_lists_the_literal_values_that_no_route_matches() {
        let labels = "team!=shop, env!~staging|dev|qa-.*, severity!=warning";
        let rest = with_labels(1, &[1], labels);
        let mut routes = vec![rest.clone(), with_labels(2, &[1], "team=shop")];
        for (excluded, expected) in [
            ("env=other", Some("with env=staging or env=dev match")),
            ("env=dev", Some("with env=staging match")),
            ("env=staging", None),
        ] {
            routes.push(with_labels(routes.len() as u8 + 1, &[], excluded));
            let warning = omitted_alerts_warning(&rest, &routing(&[1], routes.clone()));
            assert_eq!(warning.is_some(), expected.is_some(), "{warning:?}");
            assert!(
                warning
                    .zip(expected)
                    .is_none_or(|(it, part)| it.contains(part))
            );
        }
    }
}
