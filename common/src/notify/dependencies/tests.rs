//! Tests a dependent's incident and notifications while the state of one ancestor changes.

use std::collections::BTreeMap;

use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::heartbeat::Schedule;
use crate::incident::TransitionKind::{self, Acknowledged, Narrowed, Opened, Resolved, Widened};
use crate::incident::{Resolution, Scope};
use crate::notify::body::Body;
use crate::notify::channel::Route;
use crate::notify::message::Message;
use crate::notify::outbox::OutboxEntryState;
use crate::notify::routing::Routing;
use crate::notify::testkit::{
    START, channel_id, heartbeat_incident, incident, route, routing, step, then,
};
use crate::notify::{plan, reroute, silenced};
use crate::silence::tests::silence_from_flags;

const SECOND: Duration = Duration::from_secs(1);

/// Plays the owner and the outbox for the dependent. Its own rechecks complete immediately.
struct Fixture {
    incident: Incident,
    routing: Routing,
    router: Option<Ancestor>,
    entries: Vec<OutboxEntry>,
    now: Time,
    last_id: u64,
}

impl Fixture {
    fn new(route: Route) -> Self {
        Self {
            incident: incident(Scope::Global),
            routing: routing(&[1, 2, 3], vec![route]),
            router: Some(Ancestor {
                id: MonitorId::from_bytes([9; 16]),
                name: "router".to_owned(),
                outage: None,
                verified_at: Some(Time::FAR_FUTURE),
            }),
            entries: Vec::new(),
            now: START,
            last_id: 0,
        }
    }

    fn router(&mut self) -> &mut Ancestor {
        self.router.as_mut().unwrap()
    }

    fn router_fails(&mut self, channels: &[u8], escalation: &[u8]) -> &mut Self {
        self.router().outage = Some(Outage {
            recovered_at: None,
            channels: channels.iter().copied().map(channel_id).collect(),
            escalation: escalation.iter().copied().map(channel_id).collect(),
        });
        self.pass(0)
    }

    fn router_recovers(&mut self) -> &mut Self {
        let now = self.now;
        self.router().outage.as_mut().unwrap().recovered_at = Some(now);
        self.pass(0)
    }

    fn evaluate(&self, verified_at: Time) -> Update {
        let ancestors: Vec<_> = self.router.iter().collect();
        let constants = Constants::default();
        update(
            &self.incident,
            &ancestors,
            Some(verified_at),
            &constants,
            self.now,
        )
    }

    /// Returns whether held entries must be evaluated again.
    fn update(&mut self) -> bool {
        if !self.incident.is_open() {
            return true;
        }
        if self.incident.transitions.is_empty() {
            return false;
        }
        let record = self.evaluate(self.now).dependencies;
        let is_affected = affects_held_entries(&self.incident, &record);
        self.incident.scheduled.dependencies = record;
        is_affected
    }

    fn transition(&mut self, kind: TransitionKind) -> &mut Self {
        step(&mut self.incident, kind);
        self.incident.transitions.last_mut().unwrap().at = self.now;
        self.update();
        let mut ids = || {
            self.last_id += 1;
            self.last_id
        };
        let entries = plan::plan(&mut self.incident, &[], &self.routing, self.now, &mut ids);
        self.entries.extend(entries);
        self.fire(true);
        self
    }

    fn fire(&mut self, include_held: bool) {
        let mut ids = || {
            self.last_id += 1;
            self.last_id
        };
        let (incident, now) = (&mut self.incident, self.now);
        for entry in std::mem::take(&mut self.entries) {
            if (entry.is_waiting() && entry.next_at <= now) || (include_held && entry.is_held()) {
                let entries = silenced::decide(entry, incident, &[], &self.routing, now, &mut ids);
                self.entries.extend(entries);
            } else {
                self.entries.push(entry);
            }
        }
    }

    fn pass(&mut self, seconds: u32) -> &mut Self {
        let start = self.now;
        for second in 0..=seconds {
            self.now = start + SECOND * second;
            let is_affected = self.update();
            self.fire(is_affected);
        }
        self
    }

    /// The events that were sent to a channel, each with its second.
    fn sent(&self, channel: u8) -> Vec<(&str, u64)> {
        let entries = self.entries.iter().filter(|entry| {
            entry.channel == channel_id(channel)
                && entry.state == OutboxEntryState::Pending
                && !entry.is_waiting()
        });
        let mut sent: Vec<_> = entries
            .map(|entry| {
                let event = entry.event.strip_prefix("incident.").unwrap();
                (event, entry.next_at.since(START).as_secs())
            })
            .collect();
        sent.sort_by_key(|(_, second)| *second);
        sent
    }
}

/// A dependent that has been down for a minute, behind a router that notified channel 1.
fn held() -> Fixture {
    let mut fixture = Fixture::new(route(1, &[1]));
    fixture.router_fails(&[1], &[]).transition(Opened).pass(60);
    assert_eq!(fixture.sent(1), []);
    fixture
}

/// The ancestor's own incident, after these transitions.
fn ancestor_incident(routing: &Routing, kinds: &[TransitionKind]) -> Incident {
    let mut incident = incident(Scope::Global);
    for kind in kinds {
        step(&mut incident, *kind);
        plan::plan(&mut incident, &[], routing, START, &mut || 1);
    }
    incident
}

/// The numbers of the outage's channels and of its escalation channels.
fn covered(incident: &Incident, routing: &Routing) -> Option<[Vec<u8>; 2]> {
    let outage = Outage::of(incident, &[], routing)?;
    let sets = [outage.channels, outage.escalation];
    Some(sets.map(|ids| ids.iter().map(|id| id.as_bytes()[0]).collect()))
}

#[test]
fn only_the_channels_of_the_ancestor_are_held() {
    let mut fixture = Fixture::new(route(1, &[1, 2]));
    fixture
        .router_fails(&[1], &[2])
        .transition(Opened)
        .pass(3_600);
    assert_eq!(fixture.sent(1), []);
    assert_eq!(fixture.sent(2), [("opened", 0)]);
    let entry = fixture
        .entries
        .iter()
        .find(|entry| entry.is_held())
        .unwrap();
    assert_eq!(entry.last_error, "held by dependency `router` (outage)");
    assert!(entry.is_held_by_dependency() && !entry.is_silenced());
}

#[test]
fn a_dependent_that_recovers_in_the_grace_period_is_suppressed_without_a_resolution() {
    let mut fixture = held();
    fixture.router_recovers().pass(29).transition(Resolved);
    let why =
        "held by dependency `router` (outage); the incident was resolved before the hold ended";
    let states: Vec<_> = fixture
        .entries
        .iter()
        .map(|entry| entry.state.clone())
        .collect();
    assert_eq!(states, [OutboxEntryState::Suppressed(why.to_owned())]);
}

#[test]
fn escalation_and_reminders_count_from_the_release() {
    let mut fixture = Fixture::new(Route {
        remind: Some(SECOND * 100),
        ..then(route(1, &[1]), &[(20, &[2])])
    });
    fixture
        .router_fails(&[1], &[2])
        .transition(Opened)
        .pass(600);
    fixture.router_recovers().pass(135);
    assert_eq!(fixture.sent(1), [("opened", 630), ("reminder", 730)]);
    assert_eq!(fixture.sent(2), [("opened", 650)]);
}

#[test]
fn the_release_waits_for_a_check_after_the_grace_period() {
    let mut fixture = held();
    let now = fixture.now;
    fixture.router().outage.as_mut().unwrap().recovered_at = Some(now);
    assert!(
        fixture.evaluate(Time::EPOCH).recheck,
        "the recovery triggers a check"
    );
    fixture.pass(29).now = now + SECOND * 30;
    let update = fixture.evaluate(now);
    assert!(update.recheck && update.dependencies.holds[0].is_active());
}

#[test]
fn a_channel_that_was_notified_first_gets_updates_but_no_reminders() {
    let mut fixture = Fixture::new(Route {
        remind: Some(SECOND * 100),
        ..route(1, &[1])
    });
    fixture.transition(Opened).pass(10).router_fails(&[1], &[]);
    fixture.pass(190).transition(Acknowledged);
    fixture.pass(10).transition(Resolved);
    let expected = [("opened", 0), ("updated", 200), ("resolved", 210)];
    assert_eq!(fixture.sent(1), expected);
}

#[test]
fn becoming_global_is_held_too() {
    let mut fixture = Fixture::new(Route {
        scopes: vec![Scope::Global, Scope::Regional],
        ..route(1, &[1])
    });
    fixture.incident = incident(Scope::Regional);
    fixture.transition(Opened).router_fails(&[1], &[]);
    fixture
        .transition(Widened)
        .pass(60)
        .router_recovers()
        .pass(60);
    assert_eq!(fixture.sent(1), [("opened", 0), ("updated", 90)]);
}

#[test]
fn there_is_no_grace_period_without_a_recovery() {
    let mut paused = held();
    paused.router().outage = None;
    assert_eq!(paused.pass(0).sent(1), [("opened", 60)]);
    let mut removed = held();
    removed.router = None;
    assert_eq!(removed.pass(0).sent(1), [("opened", 60)]);
}

#[test]
fn removing_the_dependency_ends_a_running_grace_period() {
    let mut fixture = held();
    fixture.router_recovers().pass(10).router = None;
    assert_eq!(fixture.pass(0).sent(1), [("opened", 70)]);
}

#[test]
fn setting_the_clock_back_at_most_restarts_the_grace_period_of_a_heartbeat() {
    let mut fixture = Fixture::new(route(1, &[1]));
    let schedule = Schedule::Every(SECOND * 60);
    fixture.incident = heartbeat_incident(ReasonCode::HttpStatus, "", schedule);
    fixture.router_fails(&[1], &[]).pass(10).router_recovers();
    let phase = |fixture: &Fixture| fixture.incident.scheduled.dependencies.holds[0].phase;
    assert_eq!(phase(&fixture), HoldPhase::Grace(fixture.now + SECOND * 60));
    fixture.now = START - SECOND * 7_200;
    fixture.pass(0);
    assert_eq!(phase(&fixture), HoldPhase::Grace(fixture.now + SECOND * 60));
}

#[test]
fn a_relapse_of_the_ancestor_explains_only_a_failure_that_began_after_its_recovery() {
    let at = |second: u32| START + SECOND * second;
    for (failed, is_held) in [(90, false), (110, true)] {
        let mut fixture = Fixture::new(route(1, &[1]));
        fixture.now = at(120);
        fixture.incident.started_at = at(failed);
        let (id, passed_at) = (fixture.router().id, at(failed - 5));
        let unrelated = Hold::unrelated(id, "router".to_owned(), passed_at);
        fixture.incident.scheduled.dependencies.holds = vec![unrelated];
        let mut cause = ancestor_incident(&fixture.routing, &[Opened]);
        cause.up_spans.ended.push((at(100), at(111)));
        let mut router = fixture.router().clone();
        router.outage = Outage::of(&cause, &[], &fixture.routing);
        let observed = Observed {
            passed_at: Some(passed_at),
            verified_at: None,
        };
        let update = super::evaluate(
            &fixture.incident,
            observed,
            std::iter::once((&router, Some(&cause))),
            &fixture.routing,
            &Constants::default(),
            fixture.now,
        );
        let holder = holder_in(&update.dependencies, channel_id(1), Kind::Opening);
        assert_eq!(holder.is_some(), is_held, "failed after {failed}s");
    }
}

#[test]
fn a_widening_explains_a_failure_only_if_the_ancestor_was_regional() {
    let routing = routing(&[1], Vec::new());
    for (kinds, expected) in [
        ([Opened, Acknowledged, Widened], true),
        ([Opened, Narrowed, Widened], false),
    ] {
        let ancestor = ancestor_incident(&routing, &kinds);
        let widened_at = ancestor.transitions[2].at;
        assert_eq!(
            is_unrelated(&ancestor, widened_at, &routing, widened_at),
            expected
        );
    }
}

#[test]
fn a_new_failure_waits_for_checks_of_the_ancestor() {
    let mut fixture = Fixture::new(route(1, &[1]));
    fixture.router().verified_at = Some(START - SECOND);
    fixture.transition(Opened).pass(5);
    let id = fixture.router().id;
    assert_eq!(fixture.evaluate(START).confirm, [(id, START)]);
    let why = "held by dependency `router` (confirmation checks)";
    assert_eq!(fixture.entries[0].last_error, why);
    fixture.router().verified_at = Some(START);
    assert_eq!(fixture.pass(0).sent(1), [("opened", 5)]);
}

#[test]
fn the_wait_for_checks_is_limited() {
    let mut fixture = Fixture::new(route(1, &[1]));
    fixture.router().verified_at = Some(Time::EPOCH);
    fixture.transition(Opened).pass(400);
    assert_eq!(fixture.sent(1), [("opened", 300)]);
}

#[test]
fn a_flapping_ancestor_cannot_hold_forever() {
    let mut fixture = held();
    for _ in 0..10 {
        fixture.router_recovers().pass(10);
        fixture.router_fails(&[1], &[]).pass(10);
    }
    // The third grace period starts after 100 seconds.
    assert_eq!(fixture.sent(1), [("opened", 130)]);
}

#[test]
fn a_flapping_dependent_is_not_reported_while_it_is_up() {
    let mut fixture = held();
    fixture.incident.up_spans.since = Some(fixture.now);
    fixture.router_recovers().pass(100);
    assert_eq!(fixture.sent(1), []);
    fixture.incident.up_spans.since = None;
    assert_eq!(fixture.pass(0).sent(1), [("opened", 160)]);
}

#[test]
fn a_failure_that_is_confirmed_after_the_recovery_gets_the_rest_of_the_grace_period() {
    for (started, sent) in [(5, 40), (11, 15)] {
        let mut fixture = Fixture::new(route(1, &[1]));
        fixture.incident.started_at = START + SECOND * started;
        fixture.router_fails(&[1], &[]).pass(10).router_recovers();
        fixture.pass(5).transition(Opened).pass(60);
        assert_eq!(fixture.sent(1), [("opened", sent)]);
    }
}

#[test]
fn an_entry_waits_for_both_a_silence_and_a_dependency() {
    for (silence, sent) in [("for=1m", 150), ("for=5m", 300)] {
        let mut fixture = Fixture::new(route(1, &[1]));
        fixture
            .routing
            .silences
            .push(silence_from_flags(silence, START).unwrap());
        fixture.router_fails(&[1], &[]).transition(Opened).pass(120);
        fixture.router_recovers().pass(300);
        assert_eq!(fixture.sent(1), [("opened", sent)]);
    }
}

#[test]
fn a_new_route_is_held_and_replaces_no_held_entry() {
    let mut fixture = Fixture::new(then(route(1, &[1]), &[(20, &[3])]));
    fixture
        .router_fails(&[1, 2], &[3])
        .transition(Opened)
        .pass(60);
    let added = route(2, &[2]);
    fixture.routing.routes.insert(added.id, added);
    let entries = reroute::reroute(
        &mut fixture.incident,
        &[],
        &fixture.routing,
        fixture.now,
        &mut || 99,
    );
    let entries: Vec<_> = entries
        .iter()
        .map(|entry| (entry.channel, entry.is_held_by_dependency()))
        .collect();
    assert_eq!(entries, [(channel_id(2), true)]);
}

#[test]
fn an_outage_lasts_while_the_incident_is_global_or_has_recovered() {
    let routing = routing(&[1, 2], vec![then(route(1, &[1]), &[(60, &[2])])]);
    let both = Some([vec![1], vec![2]]);
    for last in [Acknowledged, Resolved] {
        let incident = ancestor_incident(&routing, &[Opened, last]);
        assert_eq!(covered(&incident, &routing), both);
    }
    let narrowed = ancestor_incident(&routing, &[Opened, Narrowed]);
    assert_eq!(covered(&narrowed, &routing), None);
    let mut forced = ancestor_incident(&routing, &[Opened, Resolved]);
    forced.resolution = Some(Resolution::Forced);
    assert_eq!(covered(&forced, &routing), None);
}

#[test]
fn a_flapping_ancestor_recovers_when_it_is_up_and_not_when_its_incident_ends() {
    let routing = routing(&[1], Vec::new());
    for kinds in [&[Opened][..], &[Opened, Resolved]] {
        let mut incident = ancestor_incident(&routing, kinds);
        incident.up_spans.since = Some(START + SECOND);
        let outage = Outage::of(&incident, &[], &routing).unwrap();
        assert_eq!(outage.recovered_at, Some(START + SECOND));
    }
}

#[test]
fn a_silence_or_acknowledgment_does_not_change_what_an_ancestor_covers() {
    let mut routing = routing(&[1, 2], vec![then(route(1, &[1]), &[(60, &[2])])]);
    routing
        .silences
        .push(silence_from_flags("for=1m", START).unwrap());
    for kinds in [&[Opened][..], &[Opened, Acknowledged]] {
        let incident = ancestor_incident(&routing, kinds);
        assert_eq!(covered(&incident, &routing), Some([vec![1], vec![2]]));
    }
}

#[test]
fn an_undelivered_channel_is_not_covered_until_it_is_notified_of_a_new_scope() {
    let routing = routing(&[1, 2], Vec::new());
    let mut incident = incident(Scope::Global);
    let notify = |incident: &mut Incident, kind| {
        step(incident, kind);
        plan::plan(incident, &[], &routing, START, &mut || 1).remove(0)
    };
    let channels = |incident: &Incident| covered(incident, &routing).unwrap()[0].clone();
    let opening = notify(&mut incident, Opened);
    let acknowledgment = notify(&mut incident, Acknowledged);
    assert_eq!(undelivered(&incident, &acknowledgment), None);
    let mut to_one = opening.clone();
    to_one.recipients.only = Some("ada@example.com".to_owned());
    assert_eq!(undelivered(&incident, &to_one), None);

    incident.scheduled.dependencies = undelivered(&incident, &opening).unwrap();
    assert_eq!(channels(&incident), [2]);
    notify(&mut incident, Narrowed);
    notify(&mut incident, Widened);
    assert_eq!(channels(&incident), [1, 2]);
    assert_eq!(undelivered(&incident, &opening), None);
}

#[test]
fn a_notification_counts_the_dependents_if_there_are_any() {
    let mut incident = ancestor_incident(&Routing::default(), &[Opened]);
    let body = |incident: &Incident| Body::of_transition(incident, "").unwrap();
    assert!(!body(&incident).to_json().contains("dependents"));
    incident.scheduled.dependencies.dependents = 30;
    let body = body(&incident);
    assert!(body.to_json().contains(r#""dependents":30"#));
    let text = Message::render(&body, &BTreeMap::new(), None).to_text();
    assert!(text.contains("Dependents: 30 monitors depend on this one\n"));
    let digest = Message::digest(&Default::default(), &[body], None, None).to_text();
    assert!(digest.contains("Down: api (30 dependents)\n"), "{digest}");
}
