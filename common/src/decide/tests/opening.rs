//! Tests the common cases of opening and resolving an incident.

use super::*;

#[test]
fn one_failing_region_of_three_opens_no_incident() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    assert_eq!(world.check_requests(), [(1, 0, 1), (2, 0, 1), (0, 1, 1)]);
    world.report(1, &Outcome::Up);
    world.report(2, &Outcome::Up);
    world.advance(secs(1));
    world.report(0, &down());
    assert_eq!(world.scope(), None);
    assert_eq!(world.status(), Status::Up);
}

#[test]
fn two_of_three_regions_down_opens_one_incident_immediately() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.effects.clear();
    world.advance(Duration::from_millis(100));
    world.report(1, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
    assert_eq!(world.transitions(), [TransitionKind::Opened]);
    assert_eq!(world.affected(), [0, 1]);
    assert_eq!(world.status(), Status::Down);
    world.report(2, &down());
    world.advance_with(secs(600), &[down(), down(), down()]);
    assert_eq!(
        world.transitions(),
        [],
        "further results open no second incident"
    );
    assert_eq!(world.affected(), [0, 1, 2]);
}

#[test]
fn an_incident_resolves_when_every_affected_region_votes_up() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    let began = world.state.incident().unwrap().started_at;
    world.advance(secs(60));
    world.effects.clear();
    let recovered_at = world.now;
    world.report(2, &Outcome::Up);
    assert_eq!(world.check_requests(), [(0, 0, 1), (1, 0, 1)]);
    world.advance(Duration::from_millis(50));
    world.report(0, &Outcome::Up);
    assert_eq!(world.scope(), Some(Scope::Global));
    world.report(1, &Outcome::Up);
    assert_eq!(world.scope(), None);
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Recovered));
    assert_eq!(incident.started_at, began);
    assert_eq!(
        incident.ended_at,
        Some(recovered_at),
        "the incident ends at the first successful result"
    );
    assert_eq!(world.transitions(), [TransitionKind::Resolved]);
    assert_eq!(world.status(), Status::Up);
}
