//! An open incident follows the job's current state and edits of its heartbeat.

use std::assert_matches;

use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Name;

use super::*;
use crate::incident::Subject;
use crate::notify::body::{Body, Data};

fn hourly() -> World {
    let draft = HeartbeatDraft {
        max_run: Some(mins(10)),
        ..every(hours(1))
    };
    let mut world = World::begin(&draft, at("2026-05-04T08:00:00Z"));
    world.success();
    world
}

/// What a notification would contain now.
fn notified(world: &mut World) -> Data {
    world.state.refresh_incident(world.now);
    Body::of_transition(world.open(), "").unwrap().data
}

fn reason(world: &mut World) -> String {
    let reason = notified(world).reason.unwrap();
    assert_eq!(world.state.view(world.now).reason, reason.text);
    format!("{}: {}", reason.code, reason.text)
}

#[test]
fn a_later_failure_replaces_the_reason_and_survives_a_restart() {
    let mut world = hourly();
    world.advance(hours(2));
    world.send(Signal::Exit(7));
    assert_eq!(world.effects, [Effect::Save]);
    world.restart();
    assert_eq!(reason(&mut world), "heartbeat_failed: exit code 7");
    let data = notified(&mut world);
    assert_eq!(data.first_reason.unwrap().code, "heartbeat_missed");
    assert_eq!(data.heartbeat.unwrap().last_ping_at, Some(world.now));

    world.send(Signal::Exit(7));
    assert_eq!(world.effects, []);
    world.send(Signal::Exit(9));
    assert_eq!(reason(&mut world), "heartbeat_failed: exit code 9");
}

#[test]
fn a_job_that_stops_after_a_failure_is_reported_as_missed_with_that_failure() {
    let mut world = hourly();
    world.send(Signal::Exit(2));
    world.send(Signal::Exit(4));
    world.advance(hours(3));
    assert_eq!(
        reason(&mut world),
        "heartbeat_missed: last failure: exit code 4; no ping since 2026-05-04 08:00 UTC"
    );
}

#[test]
fn a_late_run_is_reported_as_started_and_then_as_an_overrun() {
    let mut world = hourly();
    world.advance(hours(2));
    world.send(Signal::Start);
    assert_eq!(
        reason(&mut world),
        "heartbeat_missed: a run started at 2026-05-04 10:00 UTC and has not finished yet"
    );
    world.advance(mins(11));
    assert_eq!(
        reason(&mut world),
        "heartbeat_overrun: a run did not finish within 10m"
    );
}

#[test]
fn an_edit_updates_the_open_incident() {
    let mut world = hourly();
    world.send(Signal::Fail);
    world.save(|heartbeat| {
        heartbeat.spec.name = Name::parse("export").unwrap();
        heartbeat.spec.labels.insert("tier".into(), "1".into());
        heartbeat.spec.severity = Severity::Info;
        heartbeat.spec.grace = mins(7);
    });
    world.restart();
    let details = notified(&mut world).heartbeat.unwrap();
    assert_eq!(details.grace_seconds.0, mins(7));
    world.success();
    let incident = &world.incidents[0];
    assert_eq!(
        (incident.is_open(), incident.severity),
        (false, Severity::Info)
    );
    assert_matches!(&incident.subject,
        Subject::Monitor(details) if details.name == "export" && details.labels["tier"] == "1");
}
