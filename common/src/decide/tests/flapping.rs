//! Tests flap detection and the hold on resolutions.

use super::*;
use crate::incident::TransitionKind::{Flapping, Narrowed, Opened, Resolved};
use crate::incident::{ActionKind, Resolution};
use crate::uptime::outages;

const UP: [Outcome; 3] = [Outcome::Up, Outcome::Up, Outcome::Up];

/// Repeats a cycle of 30 seconds down and one minute up.
pub(super) fn flap(world: &mut World, times: usize) {
    for _ in 0..times {
        world.advance_with(secs(30), &[down(), down(), down()]);
        world.advance_with(secs(60), &UP);
    }
}

pub(super) fn flapping() -> World {
    let mut world = World::up(monitor(3));
    flap(&mut world, 3);
    world.effects.clear();
    world
}

#[test]
fn eight_outages_cause_seven_transitions_and_up_periods_are_not_downtime() {
    let mut world = World::up(monitor(3));
    flap(&mut world, 8);
    let recovered = world.now - secs(60);
    world.advance_with(secs(1200), &UP);
    let incident = world.last_incident();
    assert_eq!(
        world.transitions(),
        [
            Opened, Resolved, Opened, Resolved, Opened, Flapping, Resolved
        ]
    );
    assert_eq!(incident.ended_at, Some(recovered));
    assert_eq!(incident.resolved_at, Some(recovered + secs(1200)));
    assert_eq!(incident.up_duration(), Some(secs(5 * 60)));
    let down = outages(&incident)
        .into_iter()
        .map(|one| one.to.unwrap().since(one.from));
    assert_eq!(down.collect::<Vec<_>>(), [secs(30); 6]);
}

#[test]
fn continued_flapping_keeps_one_incident_and_notifies_twice_an_hour() {
    let mut world = flapping();
    flap(&mut world, 90);
    assert_eq!(world.transitions(), [Flapping; 4]);
}

#[test]
fn one_down_vote_restarts_the_hold_without_adding_downtime() {
    let mut world = flapping();
    world.advance_with(secs(600), &UP);
    world.report(2, &down());
    world.advance(secs(1));
    world.advance_with(secs(1170), &UP);
    assert_eq!(world.transitions(), []);
    world.advance_with(secs(30), &UP);
    let down = outages(&world.last_incident());
    assert_eq!((down.len(), down[0].to), (1, Some(down[0].from + secs(30))));
    assert_eq!(world.transitions(), [Resolved]);
}

#[test]
fn a_monitor_has_a_response_time_during_the_hold() {
    let world = flapping();
    assert_eq!(world.status(), Status::Down);
    assert!(world.state.readings(world.now).response_time.is_some());
}

#[test]
fn the_hold_also_delays_narrowing() {
    let mut world = flapping();
    world.advance_with(secs(30), &[down(), down(), down()]);
    let outcomes = [down(), Outcome::Up, Outcome::Up];
    world.advance_with(secs(1170), &outcomes);
    assert_eq!(world.transitions(), []);
    world.advance_with(secs(30), &outcomes);
    assert_eq!(world.transitions(), [Narrowed]);
}

#[test]
fn a_third_outage_longer_than_an_hour_resolves_without_a_hold() {
    let mut world = World::up(monitor(3));
    flap(&mut world, 2);
    world.advance_with(secs(3630), &[down(), down(), down()]);
    world.effects.clear();
    world.report_all(&Outcome::Up);
    assert_eq!(world.transitions(), [Resolved]);
}

#[test]
fn a_manual_resolution_during_the_hold_counts_as_recovered() {
    let mut world = flapping();
    let resolve = Input::Action("ann".to_owned(), ActionKind::Resolve { force: false });
    world.on(resolve).unwrap();
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Recovered));
    assert_eq!(incident.duration(), Some(secs(30)));
}

#[test]
fn a_regional_relapse_is_notified_too() {
    let mut world = World::up(monitor(3));
    for _ in 0..3 {
        world.advance_with(secs(360), &[down(), Outcome::Up, Outcome::Up]);
        world.advance_with(secs(60), &UP);
    }
    assert_eq!(world.transitions().last(), Some(&Flapping));
    world.advance_with(secs(3600), &[down(), Outcome::Up, Outcome::Up]);
    assert_eq!(world.transitions(), [Flapping]);
}

#[test]
fn repeated_lasting_relapses_cause_two_notifications_per_hour() {
    let mut world = flapping();
    for _ in 0..15 {
        world.advance_with(secs(120), &[down(), down(), down()]);
        world.advance_with(secs(60), &UP);
    }
    assert_eq!(world.transitions(), [Flapping]);
    for _ in 0..20 {
        world.advance_with(secs(120), &[down(), down(), down()]);
        world.advance_with(secs(60), &UP);
    }
    assert_eq!(world.transitions(), [Flapping, Flapping]);
}

#[test]
fn a_relapse_waits_for_down_after_if_that_is_longer() {
    let mut world = flapping();
    world.save(|it| it.spec.down_after = secs(150));
    world.advance_with(secs(150), &[down(), down(), down()]);
    assert_eq!(world.transitions(), []);
    world.advance(secs(1));
    world.report_all(&down());
    assert_eq!(world.transitions(), [Flapping]);
}

#[test]
fn staying_down_after_flapping_notifies_once_after_a_minute() {
    let mut world = flapping();
    world.report_all(&down());
    world.advance(secs(59));
    assert_eq!(world.transitions(), []);
    world.advance(secs(1));
    assert_eq!(world.last_incident().transitions.len(), 3);
    world.advance_with(secs(3 * 3600), &[down(), down(), down()]);
    let last = world.last_incident().transitions.pop().unwrap();
    assert_eq!(last.note, "down again and staying down");
    assert_eq!(world.transitions(), [Flapping]);
}
