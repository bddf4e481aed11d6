//! Tests the start and end times of incidents.

use super::*;

const UP: Outcome = Outcome::Up;

#[test]
fn an_incident_starts_with_the_earliest_streak_of_the_deciding_regions() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    let first = world.now;
    world.report(1, &down());
    world.advance(secs(4));
    world.report(2, &down());
    let incident = world.state.incident().unwrap();
    assert_eq!(
        (incident.started_at, incident.decided_at),
        (first, world.now)
    );
}

#[test]
fn a_region_that_has_failed_for_days_does_not_backdate_an_outage() {
    let mut world = World::up(monitor(3));
    world.save(|monitor| monitor.spec.regional_after = secs(0));
    world.advance_with(secs(7200), &[down(), UP, UP]);
    let began = world.now;
    world.report(1, &down());
    world.advance(secs(1));
    world.report(0, &down());
    world.report(1, &down());
    let incident = world.state.incident().unwrap();
    assert_eq!(
        incident.started_at, began,
        "other regions reported Up until then"
    );
}

#[test]
fn an_incident_ends_with_the_earliest_streak_of_the_recovery() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    world.advance(secs(60));
    world.report(0, &UP);
    world.advance(secs(5));
    world.report(0, &down());
    world.advance(secs(5));
    let ended = world.now;
    world.report(1, &UP);
    world.advance(secs(5));
    world.report(0, &UP);
    world.report(2, &UP);
    let incident = world.last_incident();
    assert_eq!(
        incident.ended_at,
        Some(ended),
        "region 0 failed again before this time"
    );
    assert_eq!(incident.resolved_at, Some(world.now));
    assert_eq!(incident.duration(), Some(ended.since(incident.started_at)));
}

#[test]
fn an_incident_never_starts_before_the_previous_one_ended() {
    let mut world = World::up(monitor(3));
    world.save(|monitor| monitor.spec.regional_after = secs(0));
    world.advance(secs(30));
    world.report_all(&down());
    world.advance(secs(60));
    for r in 0..3 {
        world.report(r, &down());
    }
    world
        .on(Input::Action(
            "ann".into(),
            ActionKind::Resolve { force: true },
        ))
        .unwrap();
    let ended = world.last_incident().ended_at.unwrap();
    assert_eq!(ended, world.now);
    world.advance(secs(1));
    world.report(0, &UP);
    world.report(1, &UP);
    assert_eq!(world.votes(), (1, 2));
    world.advance(secs(1));
    world.report(0, &down());
    world.report(1, &down());
    world.advance(secs(1));
    world.report(2, &down());
    let incident = world.state.incident().unwrap();
    assert!(incident.started_at >= ended);
}

#[test]
fn an_end_is_never_before_the_start() {
    let mut world = World::up(monitor(1));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(secs(1));
    world.report(0, &down());
    world.report_run(
        agent(0, 0),
        world.now + Duration::from_millis(1),
        on_demand_run(1, 0),
        &UP,
    );
    let incident = world.last_incident();
    assert!(incident.ended_at.unwrap() >= incident.started_at);
    assert!(incident.ended_at.unwrap() <= incident.resolved_at.unwrap());
}

#[test]
fn a_start_slightly_in_the_future_is_clamped_to_now() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    let ahead = world.now + secs(3);
    for r in 0..2 {
        world.report_run(agent(r, 0), ahead, Run::Slot(ahead), &down());
    }
    let incident = world.state.incident().unwrap();
    assert_eq!(incident.started_at, world.now);
}
