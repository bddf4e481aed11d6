use proptest::prelude::*;
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::incident::Scope;
use crate::incident::TransitionKind::{
    Acknowledged, Commented, Flapping, Narrowed, Opened, Resolved, Widened,
};
use crate::notify::channel::{ChannelKind, Route, StoredValue, event};
use crate::notify::message::Message;
use crate::notify::service::{Outgoing, SERVICES, Service, Settings};
use crate::notify::testkit::{
    START, channel_id, incident, matchers, route, routing, service_channel, step, system_incident,
    webhook_channel,
};

/// Applies a transition and returns its notifications as `(channel, event)`.
fn notified(incident: &mut Incident, kind: TransitionKind, routing: &Routing) -> Vec<(u8, String)> {
    notified_with(incident, kind, routing, &[])
}

fn notified_with(
    incident: &mut Incident,
    kind: TransitionKind,
    routing: &Routing,
    notify: &[ChannelId],
) -> Vec<(u8, String)> {
    step(incident, kind);
    let entries = plan(incident, notify, routing, START, &mut || 1);
    let mut notifications: Vec<_> = entries
        .into_iter()
        .map(|entry| (entry.channel.as_bytes()[0], entry.event))
        .collect();
    notifications.sort();
    notifications
}

fn expect(list: &[(u8, &str)]) -> Vec<(u8, String)> {
    list.iter()
        .map(|(n, event)| (*n, (*event).to_owned()))
        .collect()
}

fn with_events(mut route: Route, events: &[&str]) -> Route {
    route.events = events.iter().map(|e| (*e).to_owned()).collect();
    route
}

fn with_scopes(mut route: Route, scopes: &[Scope]) -> Route {
    route.scopes = scopes.to_vec();
    route
}

const OPENED_EVENT: &str = "incident.opened";
const UPDATED_EVENT: &str = "incident.updated";
const RESOLVED_EVENT: &str = "incident.resolved";

#[test]
fn without_routes_every_channel_gets_all_global_events() {
    let routing = routing(&[1, 2], Vec::new());
    let mut global = incident(Scope::Global);
    let begin = expect(&[(1, OPENED_EVENT), (2, OPENED_EVENT)]);
    assert_eq!(notified(&mut global, Opened, &routing), begin);
    let end = expect(&[(1, RESOLVED_EVENT), (2, RESOLVED_EVENT)]);
    assert_eq!(notified(&mut global, Resolved, &routing), end);
    let mut regional = incident(Scope::Regional);
    assert_eq!(notified(&mut regional, Opened, &routing), expect(&[]));
}

#[test]
fn a_monitors_own_channels_replace_the_default_route() {
    let routing = routing(&[1, 2], Vec::new());
    let notify = [channel_id(2)];
    let mut global = incident(Scope::Global);
    let actual = notified_with(&mut global, Opened, &routing, &notify);
    assert_eq!(actual, expect(&[(2, OPENED_EVENT)]));
}

#[test]
fn a_monitors_own_channels_are_added_to_those_of_routes() {
    let routing = routing(&[1, 2], vec![route(1, &[1])]);
    let mut global = incident(Scope::Global);
    let actual = notified_with(&mut global, Opened, &routing, &[channel_id(2)]);
    assert_eq!(actual, expect(&[(1, OPENED_EVENT), (2, OPENED_EVENT)]));
}

#[test]
fn a_channel_of_several_routes_gets_a_transition_once() {
    let routing = routing(&[1], vec![route(1, &[1]), route(2, &[1])]);
    let mut global = incident(Scope::Global);
    assert_eq!(
        notified(&mut global, Opened, &routing),
        expect(&[(1, OPENED_EVENT)])
    );
}

#[test]
fn a_route_that_does_not_match_notifies_no_channel() {
    let mismatches: [fn(&mut Route); 3] = [
        |r| r.severity = vec![Severity::Info],
        |r| r.labels = matchers("team=other"),
        |r| r.monitors = vec![vigilmon_model::name::Name::parse("shop").unwrap()],
    ];
    for change in mismatches {
        let mut other = route(1, &[1]);
        change(&mut other);
        let routing = routing(&[1], vec![other]);
        let mut global = incident(Scope::Global);
        assert_eq!(notified(&mut global, Opened, &routing), expect(&[]));
    }
}

#[test]
fn a_notified_channel_gets_the_resolution_after_its_route_is_removed() {
    let mut global = incident(Scope::Global);
    let before = routing(&[1, 2], vec![route(1, &[1])]);
    notified(&mut global, Opened, &before);
    let after = routing(&[1, 2], vec![route(2, &[2])]);
    assert_eq!(
        notified(&mut global, Resolved, &after),
        expect(&[(1, RESOLVED_EVENT)])
    );
}

#[test]
fn an_opened_only_route_gets_no_resolution() {
    let routing = routing(&[1], vec![with_events(route(1, &[1]), &["opened"])]);
    let mut global = incident(Scope::Global);
    assert_eq!(
        notified(&mut global, Opened, &routing),
        expect(&[(1, OPENED_EVENT)])
    );
    assert_eq!(notified(&mut global, Acknowledged, &routing), expect(&[]));
    assert_eq!(notified(&mut global, Resolved, &routing), expect(&[]));
}

#[test]
fn every_page_passes_an_event_filter_to_each_service_but_not_to_a_webhook() {
    for service in SERVICES {
        let filtered = with_events(route(1, &[1, 2]), &["opened", "resolved"]);
        let mut routing = routing(&[], vec![filtered]);
        for channel in [service_channel(1, service), webhook_channel(2)] {
            routing.channels.insert(channel.id, channel);
        }
        let mut incident = incident(Scope::Global);
        assert_eq!(notified(&mut incident, Opened, &routing).len(), 2);
        // The second widening is from global to global, and `Flapping` is a relapse.
        for kind in [
            Commented,
            Narrowed,
            Acknowledged,
            Widened,
            Widened,
            Flapping,
        ] {
            step(&mut incident, kind);
            let entries = plan(&mut incident, &[], &routing, START, &mut || 1);
            let to: Vec<ChannelId> = entries.iter().map(|it| it.channel).collect();
            if !matches!(kind, Widened | Flapping) {
                assert_eq!(to, [], "{kind} to {service:?}");
                continue;
            }
            assert_eq!(to, [channel_id(1)], "{kind} to {service:?}");
            let body = Body::from_json(&entries[0].body).unwrap();
            let outgoing = Outgoing {
                message: Message::render(&body, &BTreeMap::new(), None),
                body: Some(body),
                key: entries[0].key.clone(),
            };
            let mut settings = Settings::default();
            settings.set("url", "https://example.org/topic");
            let requests = (service.requests)(&settings, &outgoing);
            assert!(!requests.is_empty(), "{kind} to {service:?}");
        }
    }
}

#[test]
fn a_resolved_only_route_gets_only_the_resolution() {
    let routing = routing(&[1], vec![with_events(route(1, &[1]), &["resolved"])]);
    let mut global = incident(Scope::Global);
    assert_eq!(notified(&mut global, Opened, &routing), expect(&[]));
    assert_eq!(notified(&mut global, Commented, &routing), expect(&[]));
    assert_eq!(
        notified(&mut global, Resolved, &routing),
        expect(&[(1, RESOLVED_EVENT)])
    );
}

#[test]
fn a_resolved_only_route_added_during_the_incident_gets_the_resolution() {
    let mut global = incident(Scope::Global);
    let before = routing(&[1, 2], vec![route(1, &[1])]);
    notified(&mut global, Opened, &before);
    let only_end = with_events(route(2, &[2]), &["resolved"]);
    let after = routing(&[1, 2], vec![only_end, route(1, &[1])]);
    let end = expect(&[(1, RESOLVED_EVENT), (2, RESOLVED_EVENT)]);
    assert_eq!(notified(&mut global, Resolved, &after), end);
}

#[test]
fn a_route_added_during_the_incident_gets_no_resolution_without_an_opening() {
    let mut global = incident(Scope::Global);
    let before = routing(&[1, 2], vec![route(1, &[1])]);
    notified(&mut global, Opened, &before);
    let after = routing(&[1, 2], vec![route(1, &[1]), route(2, &[2])]);
    assert_eq!(
        notified(&mut global, Resolved, &after),
        expect(&[(1, RESOLVED_EVENT)])
    );
}

#[test]
fn the_first_notification_of_a_widened_incident_is_an_opening() {
    let regional = with_scopes(route(1, &[1]), &[Scope::Regional]);
    let routing = routing(&[1, 2], vec![regional, route(2, &[2])]);
    let mut incident = incident(Scope::Regional);
    let opened = notified(&mut incident, Opened, &routing);
    assert_eq!(opened, expect(&[(1, OPENED_EVENT)]));
    let widened = notified(&mut incident, Widened, &routing);
    assert_eq!(widened, expect(&[(1, UPDATED_EVENT), (2, OPENED_EVENT)]));
    let narrowed = notified(&mut incident, Narrowed, &routing);
    assert_eq!(narrowed, expect(&[(1, UPDATED_EVENT), (2, UPDATED_EVENT)]));
    let resolved = notified(&mut incident, Resolved, &routing);
    assert_eq!(
        resolved,
        expect(&[(1, RESOLVED_EVENT), (2, RESOLVED_EVENT)])
    );
}

#[test]
fn the_event_filters_of_several_routes_are_merged() {
    let routes = vec![
        with_events(route(1, &[1]), &["opened"]),
        with_events(route(2, &[1]), &["resolved"]),
    ];
    let routing = routing(&[1], routes);
    let mut global = incident(Scope::Global);
    assert_eq!(
        notified(&mut global, Opened, &routing),
        expect(&[(1, OPENED_EVENT)])
    );
    assert_eq!(notified(&mut global, Commented, &routing), expect(&[]));
    assert_eq!(
        notified(&mut global, Resolved, &routing),
        expect(&[(1, RESOLVED_EVENT)])
    );
}

/// Found by the property test below: the channel received the opening after the scope change.
#[test]
fn an_updates_only_channel_gets_no_late_opening() {
    let updates = with_events(route(1, &[1]), &["updated"]);
    let any_scope = [Scope::Global, Scope::Regional];
    let before = routing(&[1], vec![with_scopes(updates, &any_scope)]);
    let mut incident = incident(Scope::Regional);
    assert_eq!(notified(&mut incident, Opened, &before), expect(&[]));
    assert_eq!(
        notified(&mut incident, Widened, &before),
        expect(&[(1, UPDATED_EVENT)])
    );
    let after = routing(&[1], vec![with_scopes(route(2, &[1]), &any_scope)]);
    assert_eq!(
        notified(&mut incident, Narrowed, &after),
        expect(&[(1, UPDATED_EVENT)])
    );
    assert_eq!(
        notified(&mut incident, Resolved, &after),
        expect(&[(1, RESOLVED_EVENT)])
    );
}

#[test]
fn nothing_is_sent_after_the_resolution() {
    let routing = routing(&[1], Vec::new());
    let mut global = incident(Scope::Global);
    notified(&mut global, Opened, &routing);
    notified(&mut global, Resolved, &routing);
    assert_eq!(notified(&mut global, Commented, &routing), expect(&[]));
}

#[test]
fn a_removed_channel_is_not_notified() {
    let mut global = incident(Scope::Global);
    notified(&mut global, Opened, &routing(&[1, 2], Vec::new()));
    let after = routing(&[2], Vec::new());
    assert_eq!(
        notified(&mut global, Resolved, &after),
        expect(&[(2, RESOLVED_EVENT)])
    );
}

#[test]
fn system_incidents_use_system_routes_or_else_every_channel() {
    let named = vec![with_events(route(1, &[1]), &["system"]), route(2, &[2])];
    let to_one = routing(&[1, 2], named);
    let mut lost = system_incident(ReasonCode::RegionLost, "us-east");
    let opened = notified(&mut lost, Opened, &to_one);
    assert_eq!(opened, expect(&[(1, "system.opened")]));
    assert_eq!(notified(&mut lost, Acknowledged, &to_one), expect(&[]));
    let resolved = notified(&mut lost, Resolved, &to_one);
    assert_eq!(resolved, expect(&[(1, "system.resolved")]));

    let to_all = routing(&[1, 2], vec![route(2, &[2])]);
    let mut lost = system_incident(ReasonCode::RegionLost, "us-east");
    let opened = notified(&mut lost, Opened, &to_all);
    assert_eq!(
        opened,
        expect(&[(1, "system.opened"), (2, "system.opened")])
    );
}

#[test]
fn the_acknowledgment_of_a_system_incident_goes_only_to_services_that_keep_paging() {
    for (name, priority, expected) in [
        ("pagerduty", "", 1),
        ("jira", "", 1),
        ("pushover", "2", 1),
        ("pushover", "1", 0),
        ("slack", "", 0),
    ] {
        let mut routing = routing(&[1, 2], Vec::new());
        let channel = routing.channels.get_mut(&channel_id(1)).unwrap();
        channel.fallback = Some(channel_id(2));
        channel.kind = ChannelKind::Post {
            service: Service::named(name).unwrap(),
            shown: String::new(),
            settings: [("priority".into(), StoredValue::Plain(priority.into()))].into(),
        };
        let mut lost = system_incident(ReasonCode::RegionLost, "us-east");
        notified(&mut lost, Opened, &routing);
        step(&mut lost, Acknowledged);
        let entries = plan(&mut lost, &[], &routing, START, &mut || 1);
        assert_eq!(entries.len(), expected, "{name}");
        for entry in entries {
            assert_eq!((entry.channel, entry.fallback), (channel_id(1), None));
            let body = Body::from_json(&entry.body).unwrap();
            let message = Message::render(&body, &entry.region_names, None);
            assert!(message.title.starts_with("SYSTEM ACKNOWLEDGED: "));
            assert!(!message.is_critical_alert());
        }
    }
}

#[test]
fn a_system_only_route_matches_no_monitor() {
    let routing = routing(&[1], vec![with_events(route(1, &[1]), &["system"])]);
    let mut global = incident(Scope::Global);
    assert_eq!(notified(&mut global, Opened, &routing), expect(&[]));
    assert_eq!(notified(&mut global, Resolved, &routing), expect(&[]));
}

#[test]
fn a_channel_is_not_notified_of_its_own_failure() {
    let mut failing = system_incident(ReasonCode::ChannelFailing, "channel-1");
    let actual = notified(&mut failing, Opened, &routing(&[1, 2], Vec::new()));
    assert_eq!(actual, expect(&[(2, "system.opened")]));
}

#[test]
fn a_directly_notified_fallback_gets_no_copy() {
    let mut both = routing(&[1, 2], Vec::new());
    both.channels.get_mut(&channel_id(1)).unwrap().fallback = Some(channel_id(2));
    let mut global = incident(Scope::Global);
    step(&mut global, Opened);
    let entries = plan(&mut global.clone(), &[], &both, START, &mut || 1);
    assert!(entries.iter().all(|entry| entry.fallback.is_none()));
    let entries = plan(&mut global, &[channel_id(1)], &both, START, &mut || 1);
    assert_eq!(entries[0].fallback, Some(channel_id(2)));
}

#[test]
fn an_entry_stores_the_display_names_of_its_regions() {
    let mut routing = routing(&[1], Vec::new());
    for (id, name) in [("eu-west", "Frankfurt"), ("sa-east", "São Paulo")] {
        let region = Region::parse(id).unwrap();
        routing.region_names.insert(region, name.to_owned());
    }
    let mut global = incident(Scope::Global);
    step(&mut global, Opened);
    let entries = plan(&mut global, &[], &routing, START, &mut || 1);
    let names: Vec<&str> = entries[0]
        .region_names
        .values()
        .map(String::as_str)
        .collect();
    assert_eq!(names, ["Frankfurt"]);
}

/// A sequence of transitions, each with the routes that are configured at that time.
fn scenario() -> impl Strategy<Value = Vec<(usize, Vec<Route>)>> {
    let events = prop::sample::subsequence(vec!["opened", "updated", "resolved", "system"], 0..=4);
    let scopes = prop::sample::subsequence(vec![Scope::Global, Scope::Regional], 0..=2);
    let to = prop::sample::subsequence(vec![1, 2, 3], 1..=3);
    let route = (1..4u8, to, events, scopes).prop_map(|(n, to, events, scopes)| {
        with_scopes(with_events(route(n, &to), &events), &scopes)
    });
    prop::collection::vec((0..5usize, prop::collection::vec(route, 0..3)), 1..8)
}

/// The `n`th of `of` transitions: the first opens, the last resolves, `choice` picks the others.
fn nth(n: usize, of: usize, choice: usize, scope: Scope) -> TransitionKind {
    let other_scope = if scope == Scope::Global {
        Narrowed
    } else {
        Widened
    };
    match choice {
        _ if n == 0 => Opened,
        _ if n + 1 == of => Resolved,
        0 | 1 => other_scope,
        2 => Acknowledged,
        3 => Commented,
        _ => Flapping,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn with_any_routes_the_opening_is_first_and_the_resolution_last(
        story in scenario(), regional in any::<bool>(),
    ) {
        let mut incident = incident(if regional { Scope::Regional } else { Scope::Global });
        let mut selected: BTreeMap<ChannelId, Vec<String>> = BTreeMap::new();
        let mut keys = BTreeSet::new();
        let of = story.len();
        for (n, (choice, routes)) in story.into_iter().enumerate() {
            let kind = nth(n, of, choice, incident.scope);
            step(&mut incident, kind);
            let routing = routing(&[1, 2, 3], routes);
            let entries = plan(&mut incident, &[], &routing, START, &mut || n as u64);
            let receivers: BTreeSet<_> = entries.iter().map(|r| r.channel).collect();
            prop_assert_eq!(receivers.len(), entries.len(), "a channel got a transition twice");
            for entry in entries {
                prop_assert!(keys.insert(entry.key.clone()), "two outbox entries share an idempotency key");
                prop_assert_eq!(entry.seq, incident.seq());
                selected.entry(entry.channel).or_default().push(entry.event);
            }
        }
        for recipient in &incident.notified {
            let selected = selected.get(&recipient.channel).cloned().unwrap_or_default();
            let subscribes_to = |event| includes_event(&recipient.events, event);
            if recipient.opened {
                prop_assert_eq!(selected.first().map(String::as_str), Some(OPENED_EVENT));
                prop_assert_eq!(selected.iter().filter(|e| *e == OPENED_EVENT).count(), 1);
            } else {
                prop_assert!(!selected.iter().any(|e| e == OPENED_EVENT));
            }
            let ended = selected.last().map(String::as_str) == Some(RESOLVED_EVENT);
            let due = of > 1
                && subscribes_to(event::RESOLVED)
                && (recipient.opened || !subscribes_to(event::OPENED));
            prop_assert_eq!(ended, due);
        }
    }
}
