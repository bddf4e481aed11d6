//! An open incident follows the current failure and edits of its monitor.

use std::assert_matches;

use vigilmon_model::id::ChannelId;

use super::*;
use crate::incident::Subject;
use crate::notify::body::Body;
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use crate::notify::routing::Routing;

fn refused(text: &str) -> Outcome {
    Outcome::Down(Reason::new(ReasonCode::TcpRefused, text))
}

fn failing() -> World {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    world.effects.clear();
    world
}

fn reason(world: &World) -> &str {
    &world.state.incident().unwrap().current_reason().text
}

fn saves(world: &mut World) -> usize {
    let effects = world.effects.drain(..);
    effects.filter(|effect| *effect == Effect::Save).count()
}

#[test]
fn a_new_reason_is_stored_without_a_transition_and_the_resolution_has_the_first() {
    let mut world = failing();
    world.report_all(&refused("port closed"));
    assert!(world.effects.contains(&Effect::Save));
    assert_eq!(world.transitions(), []);
    let body = Body::of_transition(world.state.incident().unwrap(), "").unwrap();
    assert_eq!(body.data.reason.unwrap().text, "port closed");
    assert_eq!(body.data.first_reason.unwrap().status_code, Some(503));

    let mut restarted = world.clone();
    restarted.restart();
    assert_eq!(reason(&restarted), "port closed");

    world.report_all(&Outcome::Up);
    let body = Body::of_transition(&world.last_incident(), "").unwrap();
    assert_eq!(body.data.reason.unwrap().status_code, Some(503));
    assert_eq!(body.data.first_reason, None);
}

#[test]
fn regions_that_disagree_do_not_make_the_reason_alternate() {
    let mut world = failing();
    for _ in 0..3 {
        for (region, outcome) in [refused("a"), down(), refused("b")].iter().enumerate() {
            world.advance(secs(10));
            world.report(region, outcome);
            assert_eq!(reason(&world), "503 Service Unavailable");
        }
    }
}

#[test]
fn a_reason_whose_text_changes_with_every_check_is_not_committed_each_time() {
    let mut world = failing();
    world.report_all(&refused("after 0 ms"));
    assert_eq!(saves(&mut world), 1);
    for n in 1..6 {
        world.advance(secs(1));
        world.report_all(&refused(&format!("after {n} ms")));
    }
    assert_eq!((saves(&mut world), reason(&world)), (0, "after 5 ms"));
    world.advance(secs(10));
    world.report_all(&refused("after 5 ms"));
    assert_eq!(saves(&mut world), 1);
}

#[test]
fn a_reason_that_keeps_changing_is_committed_every_five_minutes() {
    for (interval, is_new_cause) in [(30, false), (1, true)] {
        let mut world = failing();
        for n in 0..960 / interval {
            world.advance(secs(interval));
            let code = match is_new_cause && n % 2 == 1 {
                true => ReasonCode::HttpStatus,
                false => ReasonCode::TcpRefused,
            };
            let text = format!("check {n}");
            world.report_all(&Outcome::Down(Reason::new(code, &text)));
            assert_eq!(reason(&world), text);
            assert!(world.state.take_reason_change());
            assert!(!world.state.take_reason_change());
        }
        let saves = saves(&mut world);
        assert!((5..=6).contains(&saves), "{saves} commits");
    }
}

#[test]
fn a_later_notification_lists_the_regions_that_fail_now() {
    let mut world = World::global();
    world.advance(secs(30));
    world.report_all(&down());
    world.state.refresh_incident(world.now);
    let body = Body::of_transition(world.state.incident().unwrap(), "").unwrap();
    assert_eq!(body.data.regions.unwrap().failing.len(), 3);
    world.report_all(&Outcome::Up);
    let body = Body::of_transition(&world.last_incident(), "").unwrap();
    assert_eq!(body.data.regions.unwrap().passing.len(), 3);
}

#[test]
fn a_regional_incident_stays_one_level_below_an_edited_severity() {
    let mut world = World::regional();
    world.save(|monitor| monitor.spec.severity = Severity::Warning);
    assert_eq!(world.state.incident().unwrap().severity, Severity::Info);
    assert!(world.effects.contains(&Effect::Save));
}

#[test]
fn an_edit_that_also_pauses_the_monitor_resolves_the_incident_under_the_new_name() {
    let mut world = failing();
    world.save(|monitor| {
        monitor.spec.name = Name::parse("gateway").unwrap();
        monitor.paused = true;
    });
    let subject = world.last_incident().subject;
    assert_matches!(subject, Subject::Monitor(details) if details.name == "gateway");
}

#[test]
fn the_recovery_names_the_target_that_was_checked() {
    let mut world = failing();
    world.save(|monitor| monitor.spec.kind = kind("https://api.example.com/ready"));
    world.report_all(&Outcome::Up);
    let body = Body::of_transition(&world.last_incident(), "").unwrap();
    assert_eq!(body.event, "incident.resolved");
    let target = body.data.monitor.unwrap().target.unwrap();
    assert_eq!(target, "https://api.example.com/ready");
}

#[test]
fn a_warning_released_after_a_rename_has_the_new_name() {
    let mut world = World::up(super::warnings::latency_monitor());
    world.advance_with(secs(600), &[degraded(), degraded(), degraded()]);
    let warning = world.effects.iter().find_map(|effect| match effect {
        Effect::Warning(warning) => Some(warning.clone()),
        Effect::CheckNow(_) | Effect::Transition(_) | Effect::Status { .. } | Effect::Save => None,
    });
    let warning = warning.unwrap();
    let subject = (OutboxEntrySubject::Warning(warning.id), warning.seq);
    let channel = ChannelId::from_bytes([1; 16]);
    let held = OutboxEntry {
        body: Body::of_warning(&warning, "").to_json(),
        ..OutboxEntry::new(1, String::new(), subject, channel, world.now)
    };
    world.save(|monitor| monitor.spec.name = Name::parse("gateway").unwrap());
    let (spec, routing) = (&world.monitor.spec, Routing::default());
    let entry = crate::notify::warnings::fire(held, spec, &mut world.state, &routing, world.now);
    let body = Body::from_json(&entry.body).unwrap();
    assert_eq!(body.data.monitor.unwrap().name, "gateway");
}
