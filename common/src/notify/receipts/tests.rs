use std::assert_matches;

use super::*;
use crate::incident::TransitionKind::{
    Acknowledged, Flapping, Narrowed, Opened, Resolved, Widened,
};
use crate::notify::channel::Route;
use crate::notify::outbox::OutboxEntryState;
use crate::notify::service::Service;
use crate::notify::testkit::{
    START, channel_id, incident, route, routing, service_channel, step, system_incident, then,
};
use crate::notify::{plan, resend, silenced};
use crate::outcome::ReasonCode;

fn apply(incident: &mut Incident, kind: TransitionKind, routing: &Routing) -> Vec<OutboxEntry> {
    step(incident, kind);
    plan::plan(incident, &[], routing, START, &mut || 1)
}

/// The copy of an entry for channel 2.
fn copy(entry: &OutboxEntry) -> OutboxEntry {
    OutboxEntry {
        channel: channel_id(2),
        purpose: Purpose::Fallback(entry.channel),
        ..entry.clone()
    }
}

#[test]
fn a_repaired_channel_receives_the_page_that_it_missed_once() {
    for (received, missed, event) in [
        (&[Opened][..], &[Flapping][..], "incident.updated"),
        (&[Opened, Acknowledged], &[Flapping], "incident.updated"),
        (&[Opened], &[Widened], "incident.updated"),
        (&[], &[Opened, Flapping], "incident.opened"),
    ] {
        let (mut incident, routing) = (incident(Scope::Global), routing(&[1], Vec::new()));
        for kind in received {
            apply(&mut incident, *kind, &routing);
        }
        for kind in missed {
            let entry = apply(&mut incident, *kind, &routing).remove(0);
            incident = record(&incident, &entry).unwrap();
        }
        let held = [2, 3].map(|id| {
            resend::entry(&incident, channel_id(1), &routing, START, &mut || id).unwrap()
        });
        let [first, second] = held.map(|it| {
            silenced::decide(it, &mut incident, &[], &routing, START, &mut || 4).remove(0)
        });
        assert!(first.state == OutboxEntryState::Pending && !first.is_waiting());
        assert_eq!(first.event, event);
        assert_matches!(second.state, OutboxEntryState::Suppressed(_));
    }
}

#[test]
fn a_skipped_narrowing_is_sent_again_only_to_a_channel_without_the_opening() {
    for has_opening in [true, false] {
        let (mut incident, routing) = (incident(Scope::Global), routing(&[1], Vec::new()));
        let opening = apply(&mut incident, Opened, &routing).remove(0);
        if !has_opening {
            incident = record(&incident, &opening).unwrap();
        }
        let narrowing = apply(&mut incident, Narrowed, &routing).remove(0);
        incident = record(&incident, &narrowing).unwrap_or(incident);
        let again = resend::entry(&incident, channel_id(1), &routing, START, &mut || 2);
        assert_eq!(again.is_none(), has_opening);
    }
}

#[test]
fn a_copy_follows_the_event_filter_of_its_primary_and_cancels_no_step() {
    let filtered = Route {
        events: vec!["opened".to_owned(), "resolved".to_owned()],
        ..then(route(1, &[1]), &[(60, &[2])])
    };
    let (mut incident, mut routing) = (incident(Scope::Global), routing(&[1, 2], vec![filtered]));
    let opening = apply(&mut incident, Opened, &routing).remove(0);
    incident = record(&incident, &copy(&opening)).unwrap();
    assert!(steps::remaining(&incident, &routing).contains_key(&channel_id(2)));
    assert!(
        routing.channels[&channel_id(2)]
            .removal_warning([&incident])
            .is_some()
    );

    routing.channels.remove(&channel_id(1));
    assert_eq!(apply(&mut incident, Acknowledged, &routing), []);
    let [resolution] = apply(&mut incident, Resolved, &routing).try_into().unwrap();
    assert_eq!(
        (resolution.channel, &*resolution.event),
        (channel_id(2), "incident.resolved")
    );
}

#[test]
fn only_a_pager_receives_the_acknowledgment_of_a_system_incident_before_or_after_its_copy() {
    for (service, expected) in [("pagerduty", 1), ("slack", 0)] {
        for is_copy_late in [false, true] {
            let mut routing = routing(&[1], Vec::new());
            let mut incident = system_incident(ReasonCode::RegionLost, "eu-west");
            let copy = copy(&apply(&mut incident, Opened, &routing)[0]);
            routing.channels.insert(
                channel_id(2),
                service_channel(2, Service::named(service).unwrap()),
            );
            if !is_copy_late {
                incident = record(&incident, &copy).unwrap();
            }
            let mut entries = apply(&mut incident, Acknowledged, &routing);
            entries.extend(late_acknowledgment(
                &incident,
                &copy,
                &routing,
                START,
                &mut || 2,
            ));
            assert_eq!(entries.len(), expected, "{service} {is_copy_late}");
        }
    }
}
