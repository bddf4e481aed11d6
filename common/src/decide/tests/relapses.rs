//! Tests which relapses are notified, and their effect on an acknowledgment.

use super::flapping::{flap, flapping};
use super::*;
use crate::incident::TransitionKind::{Acknowledged, Flapping};
use crate::incident::{ActionKind, IncidentStatus};
use crate::uptime::ClockJump;

fn run(world: &mut World, seconds: u64, outcome: &Outcome) {
    world.advance_with(secs(seconds), &vec![outcome.clone(); 3]);
}

fn acknowledge(world: &mut World) {
    let action = ActionKind::Acknowledge(String::new());
    world.on(Input::Action("admin".to_owned(), action)).unwrap();
}

/// A relapse was notified and acknowledged, and the target has been up for five minutes.
fn repaired() -> World {
    let mut world = flapping();
    run(&mut world, 120, &down());
    acknowledge(&mut world);
    run(&mut world, 300, &Outcome::Up);
    assert_eq!(world.transitions(), [Flapping, Acknowledged]);
    world
}

#[test]
fn a_second_relapse_is_notified_once_after_ten_minutes_and_clears_the_acknowledgment() {
    let mut world = repaired();
    run(&mut world, 570, &down());
    assert_eq!(world.transitions(), []);
    run(&mut world, 30, &down());
    let incident = world.last_incident();
    assert_eq!(
        (incident.status, incident.acknowledged_by),
        (IncidentStatus::Open, None)
    );
    run(&mut world, 7200, &down());
    assert_eq!(world.transitions(), [Flapping]);
}

#[test]
fn a_restart_keeps_the_deadline_of_a_relapse() {
    let mut world = repaired();
    run(&mut world, 300, &down());
    world.restart();
    (0..3).for_each(|r| world.set_status(r, AgentStatus::Connected));
    run(&mut world, 300, &down());
    assert_eq!(world.transitions(), [Flapping]);
}

#[test]
fn a_clock_jump_neither_loses_nor_repeats_a_relapse() {
    for (failed_for, expected) in [(0, 1), (300, 1), (900, 0)] {
        for by_millis in [-480_000, -150_000, 7_200_000] {
            let mut world = repaired();
            run(&mut world, failed_for, &down());
            world.effects.clear();
            world.now = world.now.moved(by_millis);
            world
                .state
                .split_incident_at(ClockJump::of_step(by_millis, world.now).unwrap());
            world.state.clock_set(by_millis);
            run(&mut world, 270, &down());
            assert_eq!(world.transitions(), []);
            run(&mut world, 360, &down());
            assert_eq!(
                world.transitions().len(),
                expected,
                "{failed_for} {by_millis}"
            );
        }
    }
}

#[test]
fn an_acknowledgment_covers_the_failure_in_progress() {
    let mut world = repaired();
    run(&mut world, 120, &down());
    let action = ActionKind::Acknowledge(String::new());
    assert!(!action.is_redundant(world.state.incident().unwrap()));
    acknowledge(&mut world);
    run(&mut world, 7200, &down());
    assert_eq!(world.transitions(), [Acknowledged]);
    assert_eq!(world.state.unreported(world.now), None);
}

#[test]
fn an_acknowledged_crash_loop_with_a_five_minute_backoff_stays_acknowledged() {
    let mut world = repaired();
    for _ in 0..8 {
        run(&mut world, 330, &down());
        run(&mut world, 30, &Outcome::Up);
    }
    assert_eq!(world.transitions(), []);
}

#[test]
fn short_failures_after_up_for_now_are_notified_when_they_total_ten_minutes() {
    let mut world = flapping();
    flap(&mut world, 19);
    assert_eq!(world.transitions(), []);
    flap(&mut world, 2);
    let last = world.last_incident().transitions.pop().unwrap();
    assert!(
        last.is_relapse() && !last.note.contains("staying down"),
        "{last:?}"
    );
    assert_eq!(world.transitions(), [Flapping]);
}

#[test]
fn an_old_acknowledgment_does_not_cover_a_monitor_that_cannot_be_evaluated() {
    for failed_for in [0, 120] {
        let mut world = repaired();
        run(&mut world, failed_for, &down());
        run(&mut world, 600, &inconclusive());
        assert!(world.state.unreported(world.now).is_some(), "{failed_for}");
    }
}

#[test]
fn a_relapse_after_up_for_now_is_notified_immediately_if_the_monitor_is_overdue() {
    let mut world = flapping();
    run(&mut world, 300, &inconclusive());
    run(&mut world, 30, &down());
    assert_eq!(world.transitions(), [Flapping]);
    assert_eq!(world.state.unreported(world.now), None);
}
