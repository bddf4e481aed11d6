//! Tests the automatic resolution of incidents.

use super::*;

const UP: Outcome = Outcome::Up;

fn monitor_with(regions: usize, change: impl FnOnce(&mut MonitorSpec)) -> Monitor {
    let mut monitor = monitor(regions);
    change(&mut monitor.spec);
    monitor
}

#[test]
fn with_regional_after_zero_a_refuted_incident_resolves_as_refuted() {
    let mut world = World::up(monitor_with(3, |spec| spec.regional_after = secs(0)));
    world.advance(secs(30));
    world.report_all(&down());
    world.advance(secs(30));
    world.report(1, &UP);
    let refuted = world.now;
    world.report(2, &UP);
    world.report(0, &down());
    world.effects.clear();
    world.advance(secs(60));
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Refuted));
    assert_eq!(incident.ended_at, Some(refuted));
    assert_eq!((world.scope(), world.status()), (None, Status::Up));
}

#[test]
fn a_regional_incident_resolves_when_its_regions_vote_up() {
    let mut world = World::regional();
    world.advance(secs(10));
    world.report(0, &UP);
    assert_eq!(
        world.last_incident().resolution,
        Some(Resolution::Recovered)
    );
    assert_eq!(world.transitions(), [TransitionKind::Resolved]);
}

#[test]
fn nothing_resolves_while_any_region_votes_down() {
    let mut world = World::global();
    world.advance(secs(30));
    world.report(0, &UP);
    world.report(2, &down());
    world.report(1, &UP);
    assert_eq!(
        (world.votes(), world.scope()),
        ((1, 2), Some(Scope::Global))
    );
    world.advance(secs(1));
    world.report(2, &UP);
    assert_eq!(world.scope(), None);
}

#[test]
fn an_incident_stays_open_until_every_affected_region_votes_up() {
    let mut world = World::global();
    world.set_status(0, AgentStatus::Revoked);
    world.advance(secs(1));
    world.report(1, &UP);
    assert_eq!(
        (world.votes(), world.scope()),
        ((0, 2), Some(Scope::Global))
    );
}

#[test]
fn missing_results_never_resolve_an_incident() {
    let mut world = World::global();
    world.advance(secs(48 * 3600));
    assert_eq!(world.scope(), Some(Scope::Global));
    let mut world = World::regional();
    world.advance(secs(48 * 3600));
    assert_eq!(world.scope(), Some(Scope::Regional));
}

#[test]
fn a_regional_incident_whose_regions_fell_silent_closes_as_unobserved() {
    let mut world = World::regional();
    world.set_status(0, AgentStatus::Revoked);
    let silent_since = world.now;
    world.effects.clear();
    while world.scope().is_some() {
        world.advance(secs(30));
        world.report(1, &UP);
        world.report(2, &UP);
    }
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Unobserved));
    assert_eq!(incident.resolved_at, Some(silent_since + secs(600)));
}

#[test]
fn the_silence_timeout_is_at_least_the_vote_window() {
    let mut world = World::up(monitor_with(3, |spec| spec.interval = secs(600)));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(secs(300));
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Regional));
    world.set_status(0, AgentStatus::Revoked);
    let silent_since = world.now;
    while world.scope().is_some() {
        world.advance(secs(60));
        world.report(1, &UP);
        world.report(2, &UP);
    }
    assert_eq!(
        world.last_incident().resolved_at,
        Some(silent_since + secs(1215))
    );
}

#[test]
fn a_global_incident_of_a_silent_region_first_narrows_and_then_closes_as_unobserved() {
    let mut world = World::global();
    world.set_status(0, AgentStatus::Revoked);
    for _ in 0..40 {
        world.advance(secs(20));
        world.report(1, &UP);
        world.report(2, &UP);
    }
    assert_eq!(
        world.transitions(),
        [TransitionKind::Narrowed, TransitionKind::Resolved]
    );
}

#[test]
fn unobserved_waits_for_regions_that_still_vote_down() {
    let mut world = World::up(monitor_with(5, |spec| spec.regional_after = secs(60)));
    world.advance_with(secs(120), &[down(), down(), UP, UP, UP]);
    assert_eq!(world.affected(), [0, 1]);
    world.set_status(0, AgentStatus::Revoked);
    for _ in 0..40 {
        world.advance(secs(30));
        for (r, outcome) in [(1, down()), (2, UP), (3, UP), (4, UP)] {
            world.report(r, &outcome);
        }
    }
    assert_eq!(world.scope(), Some(Scope::Regional));
    world.effects.clear();
    world.report(1, &UP);
    world.advance(secs(1));
    world.report(1, &UP);
    assert_eq!(
        world.last_incident().resolution,
        Some(Resolution::Unobserved)
    );
}
