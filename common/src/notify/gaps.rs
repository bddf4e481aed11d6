//! Finds channels, warnings and system incidents that no route covers. [`super::unrouted`] does the
//! same for outages.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::{CompactMonitor, Severity};
use vigilmon_model::name::Name;
use vigilmon_model::text::abbreviated;
use vigilmon_model::time::Time;

use crate::heartbeat::Heartbeat;
use crate::notify::channel::{Channel, ChannelKind, Route, event};
use crate::notify::matching::{MatchInput, SelectionRule, includes_event, select_channels};
use crate::notify::routing::Routing;
use crate::notify::routing_cache::RoutingCache;
use crate::notify::unrouted::{Watched, is_excluded, is_routed};
use crate::notify::warnings::{expiry_event, outage_routes};
use crate::rotation::Overrides;

/// The channels that no route uses, and the warnings that reach no channel.
#[derive(Debug, Default)]
pub struct Gaps {
    /// The enabled channels that no route, `notify` list, fallback, rotation, override or report uses.
    channels: BTreeSet<Name>,
    /// The monitors whose `degraded` warnings reach no channel.
    slow: BTreeSet<Name>,
    /// The monitors whose expiry warnings reach no channel, although their outages do.
    expiring: BTreeSet<Name>,
    has_routes: bool,
}

impl Gaps {
    /// Finds the gaps of a project, without the warnings of monitors below `least_severity`.
    pub fn find<'a>(
        monitors: impl Iterator<Item = &'a CompactMonitor> + Clone,
        heartbeats: impl Iterator<Item = &'a Heartbeat>,
        least_severity: Severity,
        routing: &Routing,
        overrides: &BTreeMap<ChannelId, Overrides>,
        now: Time,
    ) -> Self {
        let assigned = monitors.clone().flat_map(|it| &it.spec.notify);
        let assigned = assigned.chain(heartbeats.flat_map(|it| &it.spec.notify));
        Self {
            channels: unused_channels(assigned, routing, overrides, now),
            ..Self::of_warnings(monitors, least_severity, routing)
        }
    }

    /// Finds only the warnings that reach no channel.
    pub(super) fn of_warnings<'a>(
        monitors: impl Iterator<Item = &'a CompactMonitor>,
        least_severity: Severity,
        routing: &Routing,
    ) -> Self {
        let mut gaps = Self {
            has_routes: !routing.has_default_routing(),
            ..Self::default()
        };
        if routing.channels.is_empty() {
            return gaps;
        }
        let cache = &mut RoutingCache::of(routing);
        for it in monitors.filter(|it| !it.paused && it.spec.severity >= least_severity) {
            let (monitor, spec) = (&Watched::from(it), &it.spec);
            let has_warnings = spec.has_degraded_warnings || spec.has_expiry_warnings;
            if !has_warnings || is_excluded(monitor, cache) {
                continue;
            }
            if spec.has_degraded_warnings && !is_warned(monitor, event::DEGRADED, cache) {
                gaps.slow.insert(spec.name.clone());
            }
            if spec.has_expiry_warnings
                && !is_warned(monitor, expiry_event(spec.kind.is_domain()), cache)
                && is_routed(monitor, cache)
            {
                gaps.expiring.insert(spec.name.clone());
            }
        }
        gaps
    }

    /// The gaps that did not exist in `before`.
    #[must_use]
    pub fn since(&self, before: &Self) -> Self {
        Self {
            channels: &self.channels - &before.channels,
            slow: &self.slow - &before.slow,
            expiring: &self.expiring - &before.expiring,
            has_routes: self.has_routes,
        }
    }

    /// A problem and its remedy for each type of gap.
    pub fn problems(&self) -> impl Iterator<Item = (String, &'static str)> {
        // These only add recipients. A first route or `notify` entry would end default routing, and a
        // route for expiry warnings would replace the outage routes that other monitors' warnings use.
        let remedy = |with_routes| match self.has_routes {
            true => with_routes,
            false => {
                "add a channel other than a call, PagerDuty or Jira channel, and include it in \
                 existing `notify` lists"
            }
        };
        [
            (
                "no route sends alerts to",
                &self.channels,
                "add each channel to a route, or delete it",
            ),
            (
                "no channel receives degraded warnings for",
                &self.slow,
                remedy("route the event `degraded` to a channel other than a call, PagerDuty or Jira channel"),
            ),
            (
                "no channel receives expiry warnings for",
                &self.expiring,
                remedy("add a channel other than a call, PagerDuty or Jira channel to their routes or \
                     `notify` lists, or disable the warnings"),
            ),
        ]
        .into_iter()
        .filter(|(_, names, _)| !names.is_empty())
        .map(|(text, names, remedy)| {
            (
                format!("{text} {}", abbreviated(names.iter().map(Name::as_str))),
                remedy,
            )
        })
    }
}

/// Whether a monitor's warnings of this event reach a channel.
fn is_warned(monitor: &Watched<'_>, event: &'static str, cache: &mut RoutingCache<'_>) -> bool {
    let input = MatchInput {
        warning: Some(event),
        ..MatchInput::outage(monitor.name, monitor.labels, monitor.severity.lower())
    };
    cache.get(monitor, event, |routing| {
        !select_channels(&input, monitor.notify, routing).is_empty()
            || !outage_routes(&input, monitor.severity, routing).is_empty()
    })
}

/// The enabled channels that would receive alerts only without routes. `assigned` are the `notify` lists.
fn unused_channels<'a>(
    assigned: impl Iterator<Item = &'a ChannelId>,
    routing: &Routing,
    overrides: &BTreeMap<ChannelId, Overrides>,
    now: Time,
) -> BTreeSet<Name> {
    if routing.has_default_routing() {
        return BTreeSet::new();
    }
    let mut used: BTreeSet<ChannelId> = assigned.copied().collect();
    used.extend(routing.channels.values().filter_map(|it| it.fallback));
    for route in routing.routes.values() {
        used.extend(&route.to);
        used.extend(route.then.iter().flat_map(|step| &step.to));
    }
    used.extend(&routing.with_report);
    for (_, rotation) in routing.rotations() {
        used.extend(rotation.members.iter().flatten());
        used.extend(rotation.otherwise);
    }
    let unexpired = overrides.values().flat_map(|it| it.unexpired(now));
    used.extend(unexpired.flat_map(|it| &it.to));
    let rotations = routing
        .rotations()
        .filter_map(|(id, _)| routing.channels.get(&id));
    let unused = routing
        .default_channels()
        .chain(rotations)
        .filter(|it| it.disabled.is_none() && !used.contains(&it.id));
    unused.map(|it| it.name.clone()).collect()
}

/// Whether a route gives the system incidents of this severity a recipient.
#[must_use]
pub fn is_system_routed(severity: Severity, routing: &Routing) -> bool {
    let mut selections = select_channels(&MatchInput::system(severity), &[], routing).into_iter();
    selections.any(|(_, rule)| matches!(rule, SelectionRule::Route(_)))
}

/// Whether several default channels receive system incidents of any severity, although a `notify` list or a
/// route's monitor or label matcher divides the alerts among them.
pub fn shares_system_incidents<'a>(
    notify_lists: impl Iterator<Item = &'a [ChannelId]>,
    routing: &Routing,
) -> bool {
    let selects_monitors = |route: &Route| !route.monitors.is_empty() || !route.labels.is_empty();
    let is_routed = |severity| is_system_routed(severity, routing);
    let defaults: Vec<ChannelId> = routing.default_channels().map(|it| it.id).collect();
    if defaults.len() < 2 || (is_routed(Severity::Critical) && is_routed(Severity::Warning)) {
        return false;
    }
    let route_divides = |route: &Route| {
        selects_monitors(route)
            && !route.is_to_nobody()
            && defaults.iter().any(|it| !routing.selects(route, *it))
    };
    let list_divides = |list: &[ChannelId]| {
        let notified = routing.expand(list);
        defaults.iter().any(|it| !notified.contains(it))
    };
    routing.routes.values().any(route_divides)
        || notify_lists.filter(|it| !it.is_empty()).any(list_divides)
}

/// The warning about the webhooks that receive an incident's opening from a route, but no later page.
/// It is not one of the [`Gaps`], because a ticket system may want that filter.
#[must_use]
pub fn filtered_webhooks_warning(
    route: &Route,
    channels: &BTreeMap<ChannelId, Channel>,
) -> Option<String> {
    if !includes_event(&route.events, event::OPENED)
        || includes_event(&route.events, event::UPDATED)
    {
        return None;
    }
    let steps = route.then.iter().flat_map(|step| &step.to);
    let mut ids: Vec<ChannelId> = route.to.iter().chain(steps).copied().collect();
    for rotation in Vec::from_iter(
        ids.iter()
            .filter_map(|id| channels.get(id)?.kind.rotation()),
    ) {
        ids.extend(rotation.members.iter().flatten());
        ids.extend(rotation.otherwise);
    }
    let webhooks: BTreeSet<&str> = ids
        .iter()
        .filter_map(|id| channels.get(id))
        .filter(|it| matches!(it.kind, ChannelKind::Webhook { .. }))
        .map(|it| it.name.as_str())
        .collect();
    (!webhooks.is_empty()).then(|| {
        format!(
            "this route does not notify webhooks when an open incident widens or relapses ({}); if \
             one pages someone, add `updated` to the route's events",
            abbreviated(webhooks.iter().copied())
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notify::service::pagerduty::PAGERDUTY;
    use crate::notify::testkit::{
        add_rotation, channel_id, http_monitor, matchers, route, routing, service_channel, then,
        webhook_channel,
    };

    #[test]
    fn expiry_warnings_need_a_channel_that_sends_warnings() {
        let critical = |to| Route {
            severity: vec![Severity::Critical],
            ..route(1, to)
        };
        // Channel 1 is PagerDuty.
        for (url, channels, notify, routes, has_gap) in [
            ("https://a.test", &[1][..], &[][..], vec![], true),
            ("http://a.test", &[1], &[], vec![], false),
            ("https://a.test", &[1, 2], &[], vec![], false),
            ("https://a.test", &[1, 2], &[1], vec![], true),
            ("https://a.test", &[1, 2], &[2], vec![route(1, &[1])], false),
            (
                "https://a.test",
                &[1, 2],
                &[],
                vec![then(route(1, &[1]), &[(300, &[2])])],
                true,
            ),
            (
                "https://a.test",
                &[1, 2],
                &[],
                vec![critical(&[1, 2])],
                false,
            ),
            ("https://a.test", &[1, 2], &[], vec![critical(&[])], false),
        ] {
            let mut routing = routing(channels, routes);
            routing
                .channels
                .insert(channel_id(1), service_channel(1, &PAGERDUTY));
            let mut monitor = http_monitor(url);
            monitor.spec.notify = notify.iter().copied().map(channel_id).collect();
            for paused in [false, true] {
                monitor.paused = paused;
                let monitors = [CompactMonitor::from(&monitor)];
                let gaps = Gaps::of_warnings(monitors.iter(), Severity::Info, &routing);
                let expected = usize::from(has_gap && !paused);
                assert_eq!(
                    gaps.problems().count(),
                    expected,
                    "{url} {:?}",
                    routing.routes
                );
            }
        }
    }

    fn is_shared(notify: &[u8], routing: &Routing) -> bool {
        let notify: Vec<ChannelId> = notify.iter().copied().map(channel_id).collect();
        shares_system_incidents(std::iter::once(notify.as_slice()), routing)
    }

    #[test]
    fn a_notify_list_divides_alerts_if_it_omits_one_of_several_default_channels() {
        let mut routing = routing(&[1, 2], Vec::new());
        assert!(is_shared(&[1], &routing));
        assert!(!is_shared(&[], &routing));
        assert!(!is_shared(&[1, 2], &routing));
        routing.report_only.insert(channel_id(2));
        assert!(!is_shared(&[2], &routing));
    }

    #[test]
    fn a_filter_without_updated_warns_about_each_webhook_that_the_route_can_notify() {
        let mut routing = routing(&[1], Vec::new());
        routing.channels.insert(channel_id(2), webhook_channel(2));
        add_rotation(&mut routing, 3, &[1, 2]);
        for (events, route, is_warned) in [
            ("opened resolved", route(1, &[1, 2]), true),
            ("opened", then(route(1, &[1]), &[(60, &[2])]), true),
            ("opened", route(1, &[3]), true),
            ("opened", route(1, &[1]), false),
            ("opened updated", route(1, &[2]), false),
            ("resolved system", route(1, &[2]), false),
            ("", route(1, &[2]), false),
        ] {
            let events = events.split_whitespace().map(str::to_owned).collect();
            let route = Route { events, ..route };
            let warning = filtered_webhooks_warning(&route, &routing.channels);
            let lists_webhook = warning.map(|it| it.contains("(channel-2)"));
            assert_eq!(lists_webhook, is_warned.then_some(true), "{route:?}");
        }
    }

    #[test]
    fn teams_share_system_incidents_until_a_route_matches_them() {
        let by_monitor = |to: &[u8]| Route {
            monitors: vec![Name::parse("shop").unwrap()],
            ..route(1, to)
        };
        let by_label = || Route {
            labels: matchers("team=web"),
            ..route(1, &[1])
        };
        let system = |base: Route| Route {
            events: vec![event::SYSTEM.to_owned()],
            ..base
        };
        for (routes, expected) in [
            (vec![route(1, &[1])], false),
            (vec![by_monitor(&[1])], true),
            (vec![by_monitor(&[1, 2])], false),
            (vec![by_label()], true),
            (vec![by_label(), system(route(2, &[2]))], false),
            (vec![system(by_label())], true),
        ] {
            let routing = routing(&[1, 2], routes);
            assert_eq!(is_shared(&[], &routing), expected, "{:?}", routing.routes);
        }
    }
}
