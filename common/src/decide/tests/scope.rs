//! Tests the opening, widening and narrowing of incidents.

use super::*;

const UP: Outcome = Outcome::Up;

fn monitor_with(regions: usize, change: impl FnOnce(&mut MonitorSpec)) -> Monitor {
    let mut monitor = monitor(regions);
    change(&mut monitor.spec);
    monitor
}

#[test]
fn a_region_that_fails_alone_for_regional_after_is_a_regional_incident_one_severity_lower() {
    let mut world = World::up(monitor(3));
    let began = world.now;
    world.advance_with(secs(300), &[down(), UP, UP]);
    assert_eq!(world.scope(), None);
    world.effects.clear();
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Regional));
    let incident = world.last_incident();
    assert_eq!(incident.severity, Severity::Warning);
    assert_eq!(
        (incident.started_at, incident.decided_at),
        (began, world.now)
    );
    assert_eq!(world.status(), Status::Up, "no quorum votes Down");
}

#[test]
fn a_failing_region_is_rechecked_at_regional_after() {
    let mut world = World::up(monitor_with(3, |spec| spec.interval = secs(3600)));
    world.advance(secs(60));
    world.report(0, &down());
    world.advance(secs(1));
    world.report(0, &down());
    world.effects.clear();
    world.advance(secs(298));
    assert_eq!(world.check_requests(), []);
    world.advance(secs(1));
    assert_eq!(world.check_requests(), [(0, 0, 1)]);
    assert_eq!(
        world.scope(),
        None,
        "the incident waits for a check that confirms the failure"
    );
    world.advance(Duration::from_millis(50));
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Regional));
}

#[test]
fn a_pass_restarts_regional_after() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(270), &[down(), UP, UP]);
    world.report(0, &UP);
    world.advance(secs(1));
    world.advance_with(secs(300), &[down(), UP, UP]);
    assert_eq!(world.scope(), None);
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Regional));
}

#[test]
fn a_regional_incident_lists_every_region_that_failed_for_regional_after() {
    let mut world = World::up(monitor(5));
    world.save(|monitor| monitor.spec.quorum = Policy::All);
    world.advance_with(secs(300), &[UP, down(), UP, down(), UP]);
    world.report(1, &down());
    world.report(3, &down());
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![1, 3])
    );
}

#[test]
fn no_regional_incident_opens_with_too_few_votes() {
    let mut world = World::up(monitor(3));
    world.set_status(1, AgentStatus::Revoked);
    world.set_status(2, AgentStatus::Revoked);
    world.advance_with(secs(900), &[down()]);
    assert_eq!((world.votes(), world.scope()), ((1, 0), None));
    world.set_status(1, AgentStatus::Connected);
    world.report(1, &UP);
    assert_eq!(
        world.scope(),
        Some(Scope::Regional),
        "enough regions are voting again"
    );
}

#[test]
fn where_one_region_is_a_quorum_or_regional_after_is_zero_nothing_is_regional() {
    let off = monitor_with(3, |spec| spec.regional_after = secs(0));
    let mut world = World::up(off);
    world.advance_with(secs(3600), &[down(), UP, UP]);
    assert_eq!(world.scope(), None);
    let mut world = World::up(monitor_with(3, |spec| spec.quorum = Policy::Any));
    world.advance_with(secs(60), &[down(), UP, UP]);
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn a_regional_incident_widens_on_k_confirmed_down_votes() {
    let mut world = World::regional();
    let regional = world.state.incident().unwrap().clone();
    world
        .on(Input::Action(
            "ann".into(),
            ActionKind::Acknowledge(String::new()),
        ))
        .unwrap();
    world.effects.clear();
    world.advance(secs(10));
    let began = world.now;
    world.report(1, &down());
    world.report(0, &down());
    assert_eq!(
        world.scope(),
        Some(Scope::Regional),
        "the second vote is not confirmed yet"
    );
    world.advance(secs(1));
    world.report(1, &down());
    let incident = world.last_incident();
    assert_eq!(world.transitions(), [TransitionKind::Widened]);
    assert_eq!(
        (incident.scope, incident.severity),
        (Scope::Global, Severity::Critical)
    );
    assert_eq!(
        (incident.id, incident.started_at),
        (regional.id, regional.started_at)
    );
    assert_eq!(
        incident.status,
        IncidentStatus::Open,
        "widening the incident clears the acknowledgement"
    );
    assert_eq!(incident.acknowledged_by, None);
    let widened = incident.transitions.last().unwrap();
    assert_eq!(
        widened.since,
        Some(began),
        "the transition dates from the first region's failure"
    );
    assert_eq!(world.affected(), [0, 1]);
    assert_eq!(world.status(), Status::Down);
}

#[test]
fn a_region_becomes_affected_when_its_down_vote_is_confirmed() {
    let mut world = World::up(monitor_with(5, |spec| spec.regional_after = secs(60)));
    world.advance_with(secs(90), &[down(), UP, UP, UP, UP]);
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![0])
    );
    world.effects.clear();
    world.advance(secs(75));
    world.advance_with(secs(30), &[down(), UP, UP, UP, down()]);
    assert_eq!(world.affected(), [0]);
    world.effects.clear();
    world.report(4, &down());
    assert_eq!(world.affected(), [0, 4]);
    assert!(
        world.effects.contains(&Effect::Save),
        "the affected regions are saved"
    );
    assert_eq!(world.transitions(), []);
}

#[test]
fn a_global_incident_narrows_when_refuted_for_60_s() {
    let mut world = World::global();
    world.advance(secs(10));
    let refuted = world.now;
    world.report(1, &UP);
    world
        .on(Input::Action(
            "ann".into(),
            ActionKind::Acknowledge(String::new()),
        ))
        .unwrap();
    world.effects.clear();
    world.advance(secs(59));
    assert_eq!(world.scope(), Some(Scope::Global));
    world.advance(secs(1));
    assert_eq!(world.transitions(), [TransitionKind::Narrowed]);
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![0])
    );
    let incident = world.state.incident().unwrap();
    assert_eq!(incident.severity, Severity::Warning);
    assert_eq!(incident.status, IncidentStatus::Acknowledged);
    let narrowed = incident.transitions.last().unwrap();
    assert_eq!(narrowed.since, Some(refuted));
    assert_eq!(world.status(), Status::Up);
}

#[test]
fn an_incident_refuted_for_less_than_60_s_stays_global() {
    let mut world = World::global();
    world.advance(secs(10));
    world.report(1, &UP);
    world.advance(secs(30));
    for (r, outcome) in [(0, down()), (1, down()), (2, UP)] {
        world.report(r, &outcome);
    }
    world.advance(secs(29));
    world.report(1, &UP);
    world.advance(secs(2));
    assert_eq!(
        world.scope(),
        Some(Scope::Global),
        "the 60 s delay restarts"
    );
}

#[test]
fn narrowing_keeps_down_regions_and_affected_regions_without_a_vote() {
    let mut world = World::up(monitor(5));
    world.advance(secs(30));
    for r in 0..4 {
        world.report(r, &down());
    }
    world.report(4, &UP);
    assert_eq!(world.affected(), [0, 1, 2, 3]);
    world.set_status(0, AgentStatus::Revoked);
    for _ in 0..3 {
        world.advance(secs(30));
        world.report(1, &UP);
        world.report(2, &UP);
        world.report(3, &down());
        world.report(4, &UP);
    }
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![0, 3])
    );
}

#[test]
fn narrowing_drops_a_region_that_recovered_before_it_stopped_reporting() {
    let mut world = World::up(monitor(5));
    world.advance(secs(30));
    for r in 0..4 {
        world.report(r, &down());
    }
    world.advance(secs(1));
    world.report(0, &UP);
    world.set_status(0, AgentStatus::Revoked);
    world.report(4, &UP);
    for _ in 0..3 {
        world.advance(secs(30));
        for (r, outcome) in [(1, UP), (2, UP), (3, down()), (4, UP)] {
            world.report(r, &outcome);
        }
    }
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![3])
    );
}

#[test]
fn sixty_failed_checks_cause_one_incident_with_one_transition() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(1800), &[down(), down(), down()]);
    assert_eq!(world.transitions(), [TransitionKind::Opened]);
}

#[test]
fn consecutive_incidents_have_distinct_ids() {
    let mut world = World::global();
    let first = world.state.incident().unwrap().id;
    world.advance(secs(1));
    world.report_all(&UP);
    assert_eq!(world.scope(), None);
    world.advance(secs(30));
    world.report_all(&down());
    assert_ne!(world.state.incident().unwrap().id, first);
    assert_eq!(world.state.durable().incidents.generation, 2);
}
