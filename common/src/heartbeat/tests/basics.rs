//! Tests timely, late and missing pings.

use super::*;
use HeartbeatStatus::{Down, Late, New, Paused, Up};

#[test]
fn a_missed_ping_alerts_once_after_the_interval() {
    let mut world = World::begin(&every(mins(5)), at("2026-11-25T10:00:00Z"));
    assert_eq!(world.status(), New);
    world.success();
    assert_eq!(world.status(), Up);
    world.advance(mins(5));
    assert!(
        world.incidents.is_empty(),
        "a ping exactly at the deadline is on time"
    );
    world.advance(Duration::from_millis(1));
    assert_eq!(world.status(), Down);
    world.advance(hours(48));
    assert_eq!(world.incidents.len(), 1);
    let incident = world.open();
    assert_eq!(incident.reason.code, ReasonCode::HeartbeatMissed);
    assert_eq!(incident.reason.text, "no ping since 2026-11-25 10:00 UTC");
    assert_eq!(incident.started_at, at("2026-11-25T10:05:00Z"));
    assert_eq!(incident.transitions.len(), 1);
    world.success();
    assert_eq!(world.status(), Up);
    let incident = &world.incidents[0];
    assert_eq!(incident.resolution, Some(Resolution::Recovered));
    assert_eq!(incident.ended_at, Some(world.now));
}

#[test]
fn a_25_hour_interval_tolerates_a_daily_job() {
    let mut world = World::begin(&every(hours(25)), at("2026-10-01T02:00:00Z"));
    for day in 0..60_u64 {
        // Some runs take a minute, some most of an hour.
        world.advance_to(at("2026-10-01T02:00:00Z") + hours(24 * day) + mins((day * 17) % 59));
        world.success();
    }
    assert!(world.incidents.is_empty());
    world.advance(hours(25));
    assert!(world.incidents.is_empty());
    world.advance(secs(1));
    assert_eq!(world.incidents.len(), 1);
}

#[test]
fn a_new_heartbeat_alerts_only_with_alarm_before_first_ping() {
    let begin = at("2026-11-25T10:00:00Z");
    let mut world = World::begin(&every(mins(5)), begin);
    world.advance(hours(24 * 365));
    assert_eq!((world.status(), world.incidents.len()), (New, 0));
    assert_eq!(world.state.next_wake(), None);

    let mut draft = every(mins(5));
    draft.alarm_before_first_ping = Some(true);
    let mut world = World::begin(&draft, begin);
    world.advance(mins(5));
    assert_eq!((world.status(), world.incidents.len()), (New, 0));
    world.advance(secs(1));
    assert_eq!(world.status(), Down);
    assert_eq!(world.open().reason.text, "no ping yet");
    assert_eq!(world.open().started_at, begin + mins(5));
}

#[test]
fn with_grace_a_ping_is_late_before_it_is_missed() {
    let mut draft = every(hours(1));
    draft.grace = Some(mins(10));
    let mut world = World::begin(&draft, at("2026-11-25T10:00:00Z"));
    world.success();
    world.advance(hours(1));
    assert_eq!(world.status(), Up);
    world.advance(mins(3));
    assert_eq!(world.status(), Late);
    let view = world.state.view(world.now);
    assert_eq!(view.reason, "a ping is 3m overdue; alert at 11:10 UTC");
    assert_eq!(view.since, at("2026-11-25T11:00:00Z"));
    assert_eq!(view.due, Some(at("2026-11-25T11:00:00Z")));
    assert_eq!(view.deadline, Some(at("2026-11-25T11:10:00Z")));
    world.advance(mins(7));
    assert_eq!(
        world.status(),
        Late,
        "the grace period includes its last instant"
    );
    world.success();
    assert_eq!((world.status(), world.incidents.len()), (Up, 0));
    world.advance(mins(70) + secs(1));
    assert_eq!(world.status(), Down);
    assert_eq!(world.statuses, [Up, Late, Up, Late, Down]);
}

#[test]
fn a_paused_heartbeat_is_silent_and_a_ping_does_not_resume_it() {
    let mut world = World::begin(&every(mins(5)), at("2026-11-25T10:00:00Z"));
    world.success();
    world.advance(mins(6));
    assert_eq!(world.status(), Down);
    world.save(|h| h.paused = true);
    assert_eq!(world.status(), Paused);
    assert_eq!(world.incidents[0].resolution, Some(Resolution::Paused));
    world.advance(hours(5));
    world.send(Signal::Fail);
    assert_eq!((world.status(), world.incidents.len()), (Paused, 1));
    assert_eq!(world.state.view(world.now).pings, 2);
    world.save(|h| h.paused = false);
    assert_eq!(world.status(), New);
    world.advance(mins(5));
    assert_eq!(world.status(), New);
    world.advance(secs(1));
    assert_eq!((world.status(), world.incidents.len()), (Down, 2));
}

#[test]
fn a_crash_right_after_an_edit_restarts_the_schedule() {
    let mut world = World::begin(&every(hours(25)), at("2026-11-25T10:00:00Z"));
    world.success();
    world.committed = world.state.durable();
    world.advance(hours(20));
    // The edit is committed, but the resulting state change is not.
    world.heartbeat.spec = spec(&every(hours(1)));
    world.heartbeat.version += 1;
    world.restart();
    world.advance(mins(59));
    assert_eq!(world.status(), HeartbeatStatus::Up);
    world.advance(mins(2));
    assert_eq!(world.status(), HeartbeatStatus::Down);
}
