//! Finds unrouted monitors and heartbeats, whose outages would notify no channel.
//!
//! Any route change can leave a monitor unrouted, and users should learn that before an outage.
//!
//! A monitor is routed if the opening of its global incident reaches a channel through a route, an
//! escalation step, its own `notify` or default routing. A disabled channel counts only if its
//! fallback is enabled and does not skip the incident. Regional incidents are opt-in, so they are
//! ignored.
//!
//! An excluded monitor is still reported by the change that excludes it, and on its own page. That is
//! the only sign of a wrong label or a removed route.
//!
//! This uses the same [`matching`] as real notifications.
//!
//! [`matching`]: crate::notify::matching

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::{ChannelId, MonitorId};
use vigilmon_model::monitor::{CompactMonitor, Monitor, Severity};
use vigilmon_model::name::Name;
use vigilmon_model::shell::shell_word;

use crate::heartbeat::Heartbeat;
use crate::notify::channel::event;
use crate::notify::exclusion::{NOBODY, excluding_route};
use crate::notify::matching::{MatchInput, includes_event, select_channels};
use crate::notify::routing::Routing;
use crate::notify::routing_cache::RoutingCache;
use crate::notify::steps;

/// The fix for a project without channels.
const ADD_CHANNEL: &str = "add a channel with `vigilmon channel add`";
/// The fix if every channel is disabled.
const ALL_DISABLED: &str = "all channels are disabled; run `vigilmon channel list` to see why";
/// The fix if no route matches. A command that assigns a channel is appended.
const ADD_ROUTE: &str = "add a catch-all route with `vigilmon route add NAME --to CHANNEL`, or \
    assign a channel directly with ";

/// The attributes of a monitor or heartbeat that affect routing.
#[derive(Clone, Copy, Debug)]
pub struct Watched<'a> {
    pub id: MonitorId,
    /// The CLI subcommand: `monitor` or `heartbeat`.
    pub command: &'static str,
    pub name: &'a Name,
    pub severity: Severity,
    pub labels: &'a BTreeMap<String, String>,
    /// The directly assigned channels.
    pub notify: &'a [ChannelId],
    /// Paused monitors cannot fail, so they are ignored.
    pub paused: bool,
}

impl<'a> From<&'a Monitor> for Watched<'a> {
    fn from(monitor: &'a Monitor) -> Self {
        let spec = &monitor.spec;
        Self {
            id: monitor.id,
            command: "monitor",
            name: &spec.name,
            severity: spec.severity,
            labels: &spec.labels,
            notify: &spec.notify,
            paused: monitor.paused,
        }
    }
}

impl<'a> From<&'a CompactMonitor> for Watched<'a> {
    fn from(monitor: &'a CompactMonitor) -> Self {
        let spec = &monitor.spec;
        Self {
            id: monitor.id,
            command: "monitor",
            name: &spec.name,
            severity: spec.severity,
            labels: &spec.labels,
            notify: &spec.notify,
            paused: monitor.paused,
        }
    }
}

impl<'a> From<&'a Heartbeat> for Watched<'a> {
    fn from(heartbeat: &'a Heartbeat) -> Self {
        let spec = &heartbeat.spec;
        Self {
            id: heartbeat.id,
            command: "heartbeat",
            name: &spec.name,
            severity: spec.severity,
            labels: &spec.labels,
            notify: &spec.notify,
            paused: heartbeat.paused,
        }
    }
}

/// Unrouted monitors and heartbeats, with a fix.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Unrouted {
    /// Sorted by name, except that `by_severity` sorts by descending severity first.
    pub names: Vec<Name>,
    /// One line.
    pub remedy: String,
}

/// Finds all unrouted monitors and heartbeats.
pub fn unrouted<'a>(watched: impl IntoIterator<Item = Watched<'a>>, routing: &Routing) -> Unrouted {
    let found = find_unrouted(watched, routing);
    of(found.into_values(), routing)
}

/// The unrouted monitors and heartbeats that should alert, most severe first, and those with the
/// severity `info`, which users may leave unrouted on purpose. It omits those that a route excludes.
pub fn by_severity<'a>(
    watched: impl IntoIterator<Item = Watched<'a>>,
    routing: &Routing,
) -> (Unrouted, Unrouted) {
    let mut found: Vec<_> = find_unrouted(watched, routing).into_values().collect();
    let mut cache = RoutingCache::of(routing);
    found.retain(|it| !is_excluded(it, &mut cache));
    found.sort_by_key(|it| (Reverse(it.severity), it.name));
    let (urgent, info) = found.split_at(found.partition_point(|it| it.severity > Severity::Info));
    (with_remedy(urgent, routing), with_remedy(info, routing))
}

/// Finds the monitors and heartbeats that a change leaves newly unrouted, including new ones.
///
/// Reports nothing while a project has no channels, to avoid a warning on every command during
/// setup. Adding the first channel reports all unrouted ones, because users then rely on alerts.
pub fn silenced<'a, 'b>(
    before: (impl IntoIterator<Item = Watched<'a>>, &Routing),
    after: (impl IntoIterator<Item = Watched<'b>>, &Routing),
) -> Unrouted {
    if before.1.channels.is_empty() && after.1.channels.is_empty() {
        return Unrouted::default();
    }
    let known: BTreeSet<MonitorId> = match before.1.channels.is_empty() {
        true => BTreeSet::new(),
        false => find_unrouted(before.0, before.1).into_keys().collect(),
    };
    let mut found = find_unrouted(after.0, after.1);
    found.retain(|id, _| !known.contains(id));
    of(found.into_values(), after.1)
}

fn of<'a>(found: impl Iterator<Item = Watched<'a>>, routing: &Routing) -> Unrouted {
    let mut found: Vec<Watched<'a>> = found.collect();
    found.sort_by_key(|monitor| monitor.name);
    with_remedy(&found, routing)
}

fn with_remedy(found: &[Watched<'_>], routing: &Routing) -> Unrouted {
    let mut channels = routing.alert_channels();
    let remedy = match found.first() {
        None => String::new(),
        Some(_) if routing.channels.is_empty() => ADD_CHANNEL.to_owned(),
        Some(_) if !routing.has_alert_channels() => {
            format!("all channels are limited to reports; {ADD_CHANNEL}")
        }
        Some(_) if channels.all(|channel| channel.disabled.is_some()) => ALL_DISABLED.to_owned(),
        // A first route or `notify` entry would take the outages away from the default channels.
        Some(first) if would_call(first, routing) && routing.has_default_routing() => {
            "call channels receive only critical alerts, so add another channel, and include it in \
             existing `notify` lists"
                .to_owned()
        }
        Some(first) if would_call(first, routing) => format!(
            "call channels receive only critical alerts, so add another channel to a route, or \
             assign one with {}",
            assign_channel_command(first)
        ),
        // The first route would turn off default routing for all other monitors.
        Some(first) if routing.has_default_routing() => {
            format!(
                "assign an enabled channel with {}",
                assign_channel_command(first)
            )
        }
        Some(first) => format!("{ADD_ROUTE}{}", assign_channel_command(first)),
    };
    let names = found.iter().map(|monitor| monitor.name.clone()).collect();
    Unrouted { names, remedy }
}

/// Whether only its severity keeps a monitor's outages from a call channel.
fn would_call(monitor: &Watched<'_>, routing: &Routing) -> bool {
    let critical = MatchInput::outage(monitor.name, monitor.labels, Severity::Critical);
    let is_call = |id| {
        routing
            .channels
            .get(&id)
            .is_some_and(|it| it.kind.is_call())
    };
    let mut picked = select_channels(&critical, monitor.notify, routing).into_iter();
    monitor.severity != Severity::Critical && picked.any(|(channel, _)| is_call(channel))
}

/// The shell command that assigns a channel directly.
fn assign_channel_command(monitor: &Watched<'_>) -> String {
    let (command, name) = (monitor.command, shell_word(monitor.name.as_str()));
    format!("`vigilmon {command} edit {name} --add-notify CHANNEL`")
}

fn find_unrouted<'a>(
    watched: impl IntoIterator<Item = Watched<'a>>,
    routing: &Routing,
) -> BTreeMap<MonitorId, Watched<'a>> {
    let mut cache = RoutingCache::of(routing);
    let active = watched.into_iter().filter(|monitor| !monitor.paused);
    active
        .filter(|monitor| !is_routed(monitor, &mut cache))
        .map(|monitor| (monitor.id, monitor))
        .collect()
}

/// Whether the outages of a monitor reach a channel.
pub(super) fn is_routed(monitor: &Watched<'_>, cache: &mut RoutingCache<'_>) -> bool {
    let input = MatchInput::outage(monitor.name, monitor.labels, monitor.severity);
    cache.get(monitor, event::OPENED, |routing| {
        has_recipient(&input, monitor.notify, routing)
    })
}

/// Whether a route to nobody excludes the outages of a monitor.
pub(super) fn is_excluded(monitor: &Watched<'_>, cache: &mut RoutingCache<'_>) -> bool {
    let input = MatchInput::outage(monitor.name, monitor.labels, monitor.severity);
    cache.get(monitor, NOBODY, |routing| {
        excluding_route(&input, monitor.notify, routing).is_some()
    })
}

/// Whether the opening of an incident reaches a channel, immediately or through an escalation step.
pub(super) fn has_recipient(
    input: &MatchInput<'_>,
    notify: &[ChannelId],
    routing: &Routing,
) -> bool {
    let mut immediate = select_channels(input, notify, routing).into_iter();
    let is_notified = immediate.any(|(channel, rule)| {
        includes_event(rule.events(), event::OPENED) && is_deliverable(channel, input, routing)
    });
    let mut later = steps::earliest(input, routing, |_| false).into_keys();
    is_notified || later.any(|channel| is_deliverable(channel, input, routing))
}

/// Whether the channel or its fallback is enabled, and does not skip the case.
fn is_deliverable(channel: ChannelId, input: &MatchInput<'_>, routing: &Routing) -> bool {
    let is_on = |id| {
        let channel = routing.channels.get(&id);
        channel.is_some_and(|channel| channel.disabled.is_none()) && !routing.skips(id, input)
    };
    let fallback = routing.channels.get(&channel).and_then(|c| c.fallback);
    is_on(channel) || fallback.is_some_and(is_on)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incident::Scope;
    use crate::notify::channel::Route;
    use crate::notify::testkit::{channel_id, matchers, route, routing, then};

    /// The fields of a monitor that affect routing.
    struct TestMonitor {
        id: MonitorId,
        name: Name,
        severity: Severity,
        labels: BTreeMap<String, String>,
        notify: Vec<ChannelId>,
        paused: bool,
    }

    impl TestMonitor {
        fn watched(&self) -> Watched<'_> {
            Watched {
                id: self.id,
                command: "monitor",
                name: &self.name,
                severity: self.severity,
                labels: &self.labels,
                notify: &self.notify,
                paused: self.paused,
            }
        }
    }

    /// The critical monitor `m-n` with a `team` label.
    fn one(n: u16, team: &str) -> TestMonitor {
        let mut id = [0; 16];
        id[..2].copy_from_slice(&n.to_be_bytes());
        TestMonitor {
            id: MonitorId::from_bytes(id),
            name: Name::parse(&format!("m-{n}")).unwrap(),
            severity: Severity::Critical,
            labels: BTreeMap::from([("team".to_owned(), team.to_owned())]),
            notify: Vec::new(),
            paused: false,
        }
    }

    fn names(unrouted: &Unrouted) -> Vec<&str> {
        unrouted.names.iter().map(Name::as_str).collect()
    }

    fn lacks_route(monitor: &TestMonitor, routing: &Routing) -> bool {
        !unrouted([monitor.watched()], routing).names.is_empty()
    }

    fn of_team(mut route: Route, team: &str) -> Route {
        route.labels = matchers(&format!("team={team}"));
        route
    }

    #[test]
    fn the_first_route_leaves_unmatched_monitors_unrouted() {
        let all = [one(1, "web"), one(2, "core"), one(3, "core")];
        let watched = || all.iter().map(TestMonitor::watched);
        let before = routing(&[1], Vec::new());
        let after = routing(&[1], vec![of_team(route(1, &[1]), "web")]);
        let reported = silenced((watched(), &before), (watched(), &after));
        assert_eq!(names(&reported), ["m-2", "m-3"]);
        let command = "`vigilmon monitor edit m-2 --add-notify CHANNEL`";
        assert_eq!(reported.remedy, format!("{ADD_ROUTE}{command}"));
        let again = silenced((watched(), &after), (watched(), &after));
        assert_eq!(
            again,
            Unrouted::default(),
            "already unrouted monitors are not reported again"
        );
        let added = silenced((watched().take(2), &after), (watched(), &after));
        assert_eq!(names(&added), ["m-3"], "a new unrouted monitor is reported");
    }

    #[test]
    fn the_remedy_keeps_default_routing_and_the_notify_list() {
        let (mut m, mut routing) = (one(1, "web"), routing(&[1, 2], Vec::new()));
        m.notify = vec![channel_id(1)];
        let first = routing.channels.get_mut(&channel_id(1)).unwrap();
        first.disabled = Some("410".to_owned());
        assert_eq!(
            unrouted([m.watched()], &routing).remedy,
            "assign an enabled channel with `vigilmon monitor edit m-1 --add-notify CHANNEL`"
        );
    }

    #[test]
    fn the_remedy_is_a_command_to_copy() {
        let mut job = one(1, "web");
        job.name = Name::parse("Mom's R&D").unwrap();
        let watched = Watched {
            command: "heartbeat",
            ..job.watched()
        };
        let reported = assign_channel_command(&watched);
        assert_eq!(
            reported,
            "`vigilmon heartbeat edit 'Mom'\\''s R&D' --add-notify CHANNEL`"
        );
    }

    #[test]
    fn only_a_project_that_has_or_had_a_channel_is_warned() {
        let all = [one(1, "web")];
        let watched = || all.iter().map(TestMonitor::watched);
        let (none, some) = (routing(&[], Vec::new()), routing(&[1], Vec::new()));
        let reported = silenced((watched().take(0), &none), (watched(), &none));
        assert_eq!(reported, Unrouted::default());
        let narrow = routing(&[1], vec![of_team(route(1, &[1]), "core")]);
        let reported = silenced((watched(), &none), (watched(), &narrow));
        assert_eq!(
            names(&reported),
            ["m-1"],
            "a monitor that the first route does not match is reported"
        );
        let reported = silenced((watched(), &some), (watched(), &none));
        assert_eq!(
            (names(&reported), &*reported.remedy),
            (vec!["m-1"], ADD_CHANNEL)
        );
    }

    #[test]
    fn a_report_only_channel_counts_only_for_monitors_that_list_it() {
        let mut routing = routing(&[1], Vec::new());
        routing.report_only.insert(channel_id(1));
        let (mut listing, plain) = (one(1, "web"), one(1, "web"));
        listing.notify = vec![channel_id(1)];
        assert!(!lacks_route(&listing, &routing));
        let reported = silenced(
            ([listing.watched()], &routing),
            ([plain.watched()], &routing),
        );
        assert_eq!(names(&reported), ["m-1"]);
        assert!(reported.remedy.contains("limited to reports"));
    }

    #[test]
    fn labels_are_normalized_in_the_cache_key() {
        let typed = [one(1, "Bu\u{308}ro"), one(2, "core")];
        let routing = routing(&[1], vec![of_team(route(1, &[1]), "B\u{fc}ro")]);
        let found = unrouted(typed.iter().map(TestMonitor::watched), &routing);
        assert_eq!(names(&found), ["m-2"]);
    }

    #[test]
    fn only_a_route_with_the_opened_event_counts() {
        let m = one(1, "web");
        let with = |change: &dyn Fn(&mut Route)| {
            let mut route = route(1, &[1]);
            change(&mut route);
            routing(&[1], vec![route])
        };
        for (events, unrouted) in [
            (&["resolved"][..], true),
            (&["updated"], true),
            (&["system"], true),
            (&["opened"], false),
            (&["system", "opened"], false),
        ] {
            let events: Vec<String> = events.iter().map(|e| (*e).to_owned()).collect();
            let routing = with(&|route| route.events.clone_from(&events));
            assert_eq!(lacks_route(&m, &routing), unrouted, "{events:?}");
        }
        assert!(lacks_route(
            &m,
            &with(&|r| r.severity = vec![Severity::Warning])
        ));
        assert!(lacks_route(
            &m,
            &with(&|r| r.scopes = vec![Scope::Regional])
        ));
        assert!(lacks_route(
            &m,
            &with(&|r| r.monitors = vec![one(2, "").name])
        ));
        assert!(!lacks_route(
            &m,
            &with(&|r| r.monitors = vec![one(1, "").name])
        ));
    }

    #[test]
    fn escalation_steps_and_notify_lists_count() {
        let mut m = one(1, "web");
        let off = |mut routing: Routing| {
            let first = routing.channels.get_mut(&channel_id(1)).unwrap();
            first.disabled = Some("410".to_owned());
            routing
        };
        let later = off(routing(&[1, 2], vec![then(route(1, &[1]), &[(300, &[2])])]));
        assert!(!lacks_route(&m, &later));
        let other = routing(&[1], vec![of_team(route(1, &[1]), "core")]);
        assert!(lacks_route(&m, &other));
        m.notify = vec![channel_id(1)];
        assert!(!lacks_route(&m, &other));
        assert!(lacks_route(&m, &off(other)));
    }

    #[test]
    fn a_disabled_channel_counts_only_with_a_fallback() {
        let m = one(1, "web");
        let mut routing = routing(&[1, 2], vec![route(1, &[1])]);
        let first = routing.channels.get_mut(&channel_id(1)).unwrap();
        first.disabled = Some("410".to_owned());
        assert!(lacks_route(&m, &routing));
        let first = routing.channels.get_mut(&channel_id(1)).unwrap();
        first.fallback = Some(channel_id(2));
        assert!(!lacks_route(&m, &routing));
        for channel in routing.channels.values_mut() {
            channel.disabled = Some("410".to_owned());
        }
        assert_eq!(unrouted([m.watched()], &routing).remedy, ALL_DISABLED);
    }

    #[test]
    fn a_paused_monitor_is_reported_when_it_is_resumed() {
        let mut m = one(1, "web");
        let routing = routing(&[1], vec![of_team(route(1, &[1]), "core")]);
        m.paused = true;
        assert!(!lacks_route(&m, &routing));
        let resumed = one(1, "web");
        let reported = silenced(([m.watched()], &routing), ([resumed.watched()], &routing));
        assert_eq!(names(&reported), ["m-1"]);
    }

    #[test]
    fn the_cache_distinguishes_monitors_by_every_operator() {
        let mut all = [
            one(0, "db"),
            one(1, "shop"),
            one(2, "shops"),
            one(3, ""),
            one(4, ""),
        ];
        all[4].labels.clear();
        for (text, expected) in [
            ("team!=shop", [true, false, true, true, true]),
            ("team=~shop.*", [false, true, true, false, false]),
            ("team!~.+", [false, false, false, true, true]),
            ("team!=", [true, true, true, false, false]),
            ("team=", [false, false, false, true, false]),
        ] {
            let mut selective = route(1, &[1]);
            selective.labels = matchers(text);
            let routing = routing(&[1], vec![selective]);
            let mut cache = RoutingCache::of(&routing);
            let routed = all
                .each_ref()
                .map(|it| is_routed(&it.watched(), &mut cache));
            assert_eq!(routed, expected, "{text}");
        }
    }

    #[test]
    fn equivalent_monitors_are_matched_once() {
        let all: Vec<TestMonitor> = (0..10_000)
            .map(|n| {
                let mut one = one(n, &format!("t-{}", n % 100));
                one.labels.insert("host".to_owned(), format!("h-{n}"));
                one
            })
            .collect();
        let mut routes: Vec<Route> = (0..49)
            .map(|n| of_team(route(n, &[1]), &format!("t-{n}")))
            .collect();
        let mut by_name = route(49, &[1]);
        by_name.monitors = all.iter().skip(9_000).map(|one| one.name.clone()).collect();
        routes.push(by_name);
        let routing = routing(&[1], routes);
        let mut cache = RoutingCache::of(&routing);
        let routed = all
            .iter()
            .filter(|one| is_routed(&one.watched(), &mut cache));
        assert_eq!(routed.count(), 4_900 + 510);
        assert_eq!(cache.known.len(), 2 * 50);
    }
}
