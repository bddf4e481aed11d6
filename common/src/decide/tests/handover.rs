//! One agent of a region takes over from another.

use super::*;

fn connect_new(world: &mut World) -> AgentId {
    world.advance(secs(1));
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    agent(0, 1)
}

fn disconnect_old(world: &mut World) {
    world.set_status(0, AgentStatus::Lost(world.now));
}

/// Reports `count` results, one second apart.
fn report(world: &mut World, agent: AgentId, outcome: &Outcome, count: usize) {
    for _ in 0..count {
        world.advance(secs(1));
        world.report_from(agent, outcome);
    }
}

/// One region with an open incident, and thresholds of three results.
fn down_with_thresholds() -> World {
    let mut monitor = monitor(1);
    monitor.spec.failures = NonZeroU8::new(3).unwrap();
    monitor.spec.successes = NonZeroU8::new(3).unwrap();
    let mut world = World::up(monitor);
    report(&mut world, agent(0, 0), &down(), 3);
    assert_eq!(world.transitions(), [TransitionKind::Opened]);
    world
}

#[test]
fn a_replaced_agent_does_not_delay_an_incident() {
    for old_stops_first in [false, true] {
        let mut world = World::up(monitor(1));
        if old_stops_first {
            disconnect_old(&mut world);
        }
        let new = connect_new(&mut world);
        report(&mut world, new, &Outcome::Up, 1);
        if !old_stops_first {
            disconnect_old(&mut world);
        }
        report(&mut world, new, &down(), 2);
        assert_eq!(world.scope(), Some(Scope::Global), "{old_stops_first}");
    }
}

#[test]
fn an_outage_opens_an_incident_as_soon_as_a_dead_agent_is_noticed() {
    let mut world = World::up(monitor(1));
    let new = connect_new(&mut world);
    report(&mut world, new, &down(), 2);
    world.advance(secs(12));
    assert_eq!(world.scope(), None);
    disconnect_old(&mut world);
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn the_old_vote_counts_until_the_new_agent_has_a_vote() {
    let mut monitor = monitor(1);
    monitor.spec.failures = NonZeroU8::new(3).unwrap();
    let mut world = World::up(monitor);
    world.set_status(0, AgentStatus::Unassigned);
    let new = connect_new(&mut world);
    report(&mut world, new, &down(), 2);
    assert_eq!(world.status(), Status::Up);
    report(&mut world, new, &down(), 1);
    assert_eq!(world.status(), Status::Down);
}

#[test]
fn restarting_a_healthy_agent_does_not_let_a_faulty_neighbor_alert() {
    let mut world = World::up(monitor(1));
    let faulty = connect_new(&mut world);
    report(&mut world, faulty, &down(), 2);
    report(&mut world, agent(0, 0), &Outcome::Up, 1);
    disconnect_old(&mut world);
    report(&mut world, faulty, &down(), 30);
    assert_eq!(world.transitions(), []);
}

#[test]
fn an_agent_in_another_region_does_not_take_over() {
    let mut world = World::up(monitor(2));
    disconnect_old(&mut world);
    report(&mut world, agent(1, 0), &Outcome::Up, 2);
    assert_eq!(world.votes(), (0, 2));
}

#[test]
fn a_dropped_up_vote_does_not_return_when_the_new_agent_disconnects() {
    let mut world = World::up(monitor(1));
    disconnect_old(&mut world);
    let new = connect_new(&mut world);
    report(&mut world, new, &down(), 2);
    world.set_agent_status(new, AgentStatus::Lost(world.now));
    world.advance(secs(5));
    assert_eq!(world.transitions(), [TransitionKind::Opened]);
}

#[test]
fn an_agent_that_reconnects_votes_again_but_resolves_nothing_until_it_checks() {
    let mut world = World::up(monitor(1));
    disconnect_old(&mut world);
    let new = connect_new(&mut world);
    report(&mut world, new, &down(), 2);
    world.set_status(0, AgentStatus::Connected);
    assert_eq!(world.transitions(), [TransitionKind::Opened]);
    report(&mut world, agent(0, 0), &Outcome::Up, 1);
    assert_eq!(world.transitions(), [TransitionKind::Resolved]);
}

#[test]
fn a_new_agent_needs_as_many_successes_to_resolve_as_the_old_one() {
    let mut world = down_with_thresholds();
    disconnect_old(&mut world);
    let new = connect_new(&mut world);
    report(&mut world, new, &Outcome::Up, 2);
    assert_eq!(world.transitions(), []);
    report(&mut world, new, &Outcome::Up, 1);
    assert_eq!(world.transitions(), [TransitionKind::Resolved]);
}

#[test]
fn one_failure_of_a_new_agent_keeps_a_monitor_down() {
    let mut world = down_with_thresholds();
    disconnect_old(&mut world);
    let new = connect_new(&mut world);
    report(&mut world, new, &down(), 1);
    world.advance(secs(65));
    assert_eq!(world.status(), Status::Down);
    assert_eq!(world.transitions(), []);
}

#[test]
fn a_successor_that_leaves_without_a_vote_does_not_delay_an_incident() {
    for is_revoked in [false, true] {
        let mut world = World::up(monitor(1));
        let (successor, remaining) = (agent(0, 2), connect_new(&mut world));
        world.set_status(0, AgentStatus::Unassigned);
        world.set_agent_status(successor, AgentStatus::Connected);
        let status = match is_revoked {
            true => AgentStatus::Revoked,
            false => AgentStatus::Lost(world.now),
        };
        world.set_agent_status(successor, status);
        report(&mut world, remaining, &down(), 2);
        assert_eq!(world.scope(), Some(Scope::Global), "{is_revoked}");
    }
}
