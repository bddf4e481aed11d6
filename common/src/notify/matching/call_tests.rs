//! Tests that routing selects a call channel only for what it delivers.

use std::collections::BTreeMap;

use vigilmon_model::monitor::Severity::{self, Critical};
use vigilmon_model::name::Name;
use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::fleet::system::{Cause, open};
use crate::incident::IncidentLog;
use crate::incident::TransitionKind::{Opened, Widened};
use crate::notify::outbox::OutboxEntry;
use crate::notify::plan::{outage_channels, plan};
use crate::notify::reroute::reroute;
use crate::notify::service::twilio_call::TWILIO_CALL;
use crate::notify::testkit::{
    START, add_rotation, channel, channel_id, incident, route, routing, service_channel, step,
    system_incident, then,
};
use crate::notify::unrouted::{Watched, unrouted};
use crate::notify::{gaps, system};

const CALL: u8 = 1;
const PUSH: u8 = 2;
const ROTATION: u8 = 3;

/// A call channel and an ordinary one.
fn with_call(routes: Vec<Route>) -> Routing {
    let mut routing = routing(&[PUSH], routes);
    routing
        .channels
        .insert(channel_id(CALL), service_channel(CALL, &TWILIO_CALL));
    routing
}

fn heartbeat<'a>(
    name: &'a Name,
    labels: &'a BTreeMap<String, String>,
    severity: Severity,
) -> Watched<'a> {
    Watched {
        id: vigilmon_model::id::MonitorId::from_bytes([1; 16]),
        command: "heartbeat",
        name,
        severity,
        labels,
        notify: &[],
        paused: false,
    }
}

fn numbers(channels: impl IntoIterator<Item = ChannelId>) -> Vec<u8> {
    channels.into_iter().map(|it| it.as_bytes()[0]).collect()
}

fn notified(entries: Vec<OutboxEntry>) -> Vec<u8> {
    numbers(entries.iter().map(|it| it.channel))
}

#[test]
fn no_rule_selects_a_call_channel_for_a_lower_severity_or_a_warning() {
    let (name, labels) = (Name::parse("blog").unwrap(), BTreeMap::new());
    for (routes, notify, others) in [
        (vec![], None, &[PUSH][..]),
        (vec![], Some(CALL), &[]),
        (vec![route(1, &[CALL])], None, &[]),
        (vec![route(1, &[ROTATION])], None, &[]),
        (
            vec![then(route(1, &[PUSH]), &[(60, &[CALL])])],
            None,
            &[PUSH],
        ),
    ] {
        let mut routing = with_call(routes);
        add_rotation(&mut routing, ROTATION, &[CALL]);
        let notify = Vec::from_iter(notify.map(channel_id));
        let selected = |severity, warning| {
            let input = MatchInput {
                warning,
                ..MatchInput::outage(&name, &labels, severity)
            };
            let immediate = select_channels(&input, &notify, &routing)
                .into_iter()
                .map(|it| it.0);
            numbers(immediate.chain(steps(&input, &routing).map(|it| it.channel)))
        };
        assert!(selected(Critical, None).contains(&CALL));
        assert_eq!(selected(Severity::Warning, None), others);
        assert_eq!(selected(Critical, Some(event::DEGRADED)), others);
    }
}

#[test]
fn a_monitor_that_only_a_call_channel_matches_is_unrouted_unless_its_fallback_is_in_use() {
    let (name, labels) = (Name::parse("blog").unwrap(), BTreeMap::new());
    let blog = heartbeat(&name, &labels, Severity::Warning);
    let mut routing = with_call(vec![route(1, &[CALL])]);
    let found = unrouted([blog], &routing);
    assert!(
        found
            .remedy
            .starts_with("call channels receive only critical alerts")
    );
    let input = MatchInput::outage(&name, &labels, blog.severity);
    assert_eq!(numbers(outage_channels(&input, &[], &routing)), [PUSH]);

    let call = routing.channels.get_mut(&channel_id(CALL)).unwrap();
    (call.fallback, call.disabled) = (Some(channel_id(PUSH)), Some(String::new()));
    assert_eq!(unrouted([blog], &routing).names, []);
}

#[test]
fn a_call_channel_counts_as_a_fallback_only_for_critical_incidents() {
    const OTHER: u8 = 4;
    let system = Route {
        events: vec![event::SYSTEM.to_owned()],
        ..route(2, &[PUSH])
    };
    let mut routing = with_call(vec![route(1, &[PUSH]), system]);
    let push = routing.channels.get_mut(&channel_id(PUSH)).unwrap();
    (push.fallback, push.disabled) = (Some(channel_id(CALL)), Some(String::new()));
    routing.channels.insert(channel_id(OTHER), channel(OTHER));
    let (name, labels) = (Name::parse("blog").unwrap(), BTreeMap::new());
    for (severity, is_covered) in [(Critical, true), (Severity::Warning, false)] {
        let blog = heartbeat(&name, &labels, severity);
        let is_routed = unrouted([blog], &routing).names.is_empty();

        let mut incident = system_incident(ReasonCode::ClockOff, "agent");
        incident.severity = severity;
        step(&mut incident, Opened);
        plan(&mut incident, &[], &routing, START, &mut || 1);
        let is_reported = !system::is_unreported(&incident, &routing);
        let recipients = numbers(system::recipients(&incident, None, &routing));
        assert_eq!(
            [is_routed, is_reported, !recipients.contains(&OTHER)],
            [is_covered; 3]
        );
    }
}

#[test]
fn raising_the_severity_calls_once_and_does_not_repeat_the_push() {
    for routes in [vec![], vec![route(1, &[CALL, PUSH])]] {
        let (routing, mut incident) = (with_call(routes), incident(Scope::Global));
        incident.severity = Severity::Warning;
        step(&mut incident, Opened);
        assert_eq!(
            notified(plan(&mut incident, &[], &routing, START, &mut || 1)),
            [PUSH]
        );
        incident.severity = Critical;
        for expected in [&[CALL][..], &[]] {
            assert_eq!(
                notified(reroute(&mut incident, &[], &routing, START, &mut || 2)),
                expected
            );
        }
    }
}

#[test]
fn a_regional_incident_calls_once_it_becomes_global() {
    let scopes = vec![Scope::Global, Scope::Regional];
    let routing = with_call(vec![Route {
        scopes,
        ..route(1, &[CALL])
    }]);
    let mut incident = incident(Scope::Regional);
    for (kind, expected) in [(Opened, &[][..]), (Widened, &["incident.opened"])] {
        step(&mut incident, kind);
        let entries = plan(&mut incident, &[], &routing, START, &mut || 1);
        assert_eq!(Vec::from_iter(entries.iter().map(|it| &it.event)), expected);
    }
}

#[test]
fn a_wrong_clock_and_an_expiring_certificate_reach_a_channel_but_do_not_call() {
    use ReasonCode::{CertificateExpiring, ChannelFailing, ClockOff, TlsExpired};
    let system_route = |to, severity: &[Severity]| Route {
        events: vec![event::SYSTEM.to_owned()],
        severity: severity.to_vec(),
        ..route(1, to)
    };
    for (route, is_complete) in [
        (system_route(&[CALL, PUSH], &[]), true),
        (system_route(&[CALL], &[]), false),
        (system_route(&[CALL, PUSH], &[Critical]), false),
    ] {
        let routing = with_call(vec![route]);
        let recipients = |code| {
            let cause = Cause {
                code,
                resource: "subject".to_owned(),
                summary: String::new(),
                affected: Vec::new(),
                since: START,
                project: Default::default(),
            };
            let incident = open(&mut IncidentLog::default(), cause, routing.epoch, START);
            numbers(system::recipients(&incident, None, &routing))
        };
        assert_eq!([ClockOff, CertificateExpiring].map(recipients), [[PUSH]; 2]);
        assert!(
            [ChannelFailing, TlsExpired]
                .map(recipients)
                .iter()
                .all(|it| it.contains(&CALL))
        );
        let notify = [channel_id(PUSH)];
        let is_shared = gaps::shares_system_incidents([&notify[..]].into_iter(), &routing);
        assert_eq!(is_shared, !is_complete);
    }
}
