//! Tests confirmation rounds, recovery rounds and other unscheduled checks.

use super::*;

/// Returns the nonce of the first check request in `effects`.
fn nonce(world: &World) -> u64 {
    let mut checks = world.effects.iter().filter_map(|effect| match effect {
        Effect::CheckNow(check) => Some(check.nonce),
        Effect::Transition(_) | Effect::Warning(_) | Effect::Status { .. } | Effect::Save => None,
    });
    checks.next().unwrap()
}

fn monitor_with(regions: usize, change: impl FnOnce(&mut MonitorSpec)) -> Monitor {
    let mut monitor = monitor(regions);
    change(&mut monitor.spec);
    monitor
}

fn times(n: u8) -> NonZeroU8 {
    NonZeroU8::new(n).unwrap()
}

/// The duration of a confirmation round of the test monitor: failures · (timeout + 1 s) + 3 s.
const ROUND: Duration = Duration::from_secs(5 + 1 + 3);

#[test]
fn a_failure_triggers_immediate_checks_elsewhere_and_a_recheck_after_1_s() {
    let mut world = World::up(monitor_with(4, |spec| spec.failures = times(2)));
    world.advance(secs(30));
    world.report(1, &down());
    assert_eq!(
        world.check_requests(),
        [(0, 0, 2), (2, 0, 2), (3, 0, 2), (1, 1, 2)]
    );
}

#[test]
fn a_round_includes_other_agents_in_the_failing_region() {
    let mut world = World::without_results(monitor(2));
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    world.report_all(&Outcome::Up);
    world.report_from(agent(0, 1), &Outcome::Up);
    world.effects.clear();
    world.advance(secs(30));
    world.report(0, &down());
    assert_eq!(world.check_requests(), [(1, 0, 1), (0, 0, 1), (0, 1, 1)]);
}

#[test]
fn disconnected_agents_get_no_requests() {
    let mut world = World::up(monitor(3));
    world.advance(secs(10));
    world.set_status(2, AgentStatus::Lost(world.now));
    world.report(0, &down());
    assert_eq!(world.check_requests(), [(1, 0, 1), (0, 1, 1)]);
}

#[test]
fn an_agent_that_votes_down_already_starts_no_round() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(ROUND);
    world.effects.clear();
    world.report(0, &down());
    assert_eq!(world.check_requests(), []);
}

#[test]
fn another_failing_agent_adds_only_its_recheck_to_the_round() {
    let mut world = World::up(monitor(5));
    world.advance(secs(30));
    world.report(0, &down());
    world.effects.clear();
    world.advance(Duration::from_millis(200));
    world.report(1, &down());
    assert_eq!(world.check_requests(), [(1, 1, 1)]);
    world.advance(Duration::from_millis(200));
    world.report(1, &Outcome::Up);
    world.report_run(
        agent(1, 0),
        world.now + Duration::from_millis(1),
        on_demand_run(9, 0),
        &down(),
    );
    assert_eq!(
        world.check_requests(),
        [],
        "each round requests only one confirmation check"
    );
}

#[test]
fn remaining_requested_checks_serve_as_the_recheck() {
    let mut world = World::up(monitor_with(3, |spec| spec.failures = times(2)));
    world.advance(secs(30));
    world.report(0, &down());
    let nonce = nonce(&world);
    world.effects.clear();
    world.report_run(agent(1, 0), world.now, on_demand_run(nonce, 0), &down());
    assert_eq!(world.check_requests(), []);
    world.advance(secs(1));
    world.report_run(agent(1, 0), world.now, on_demand_run(nonce, 1), &down());
    assert_eq!(world.votes(), (1, 2));
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn a_round_times_out_and_the_next_failure_starts_another() {
    let mut world = World::up(monitor(5));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(ROUND - Duration::from_millis(1));
    assert!(world.state.round.is_some());
    world.advance(Duration::from_millis(1));
    assert!(world.state.round.is_none());
    world.effects.clear();
    world.report(1, &down());
    assert_eq!(world.check_requests().len(), 5);
}

#[test]
fn a_round_ends_with_an_opening_and_none_starts_while_a_global_incident_is_open() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.report(1, &down());
    assert!(world.state.round.is_none());
    world.effects.clear();
    world.report(2, &down());
    assert_eq!(world.check_requests(), []);
}

#[test]
fn an_older_down_vote_opens_an_incident_only_after_the_round() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(120), &[down(), Outcome::Up, Outcome::Up]);
    world.advance(secs(10));
    assert_eq!(world.votes(), (1, 2));
    world.report(1, &down());
    world.advance(secs(2));
    world.report(1, &down());
    assert!(
        world
            .state
            .regions
            .iter()
            .filter(|region| region.confirmed)
            .count()
            == 2
    );
    assert_eq!(
        world.scope(),
        None,
        "the older vote needs a confirmation check"
    );
    world.advance(ROUND);
    assert_eq!(
        world.scope(),
        Some(Scope::Global),
        "older votes count when no agent responds"
    );
}

#[test]
fn a_down_vote_renewed_by_the_round_opens_an_incident_immediately() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(120), &[down(), Outcome::Up, Outcome::Up]);
    world.advance(secs(10));
    world.report(1, &down());
    world.advance(secs(1));
    world.report(0, &down());
    assert_eq!(
        world.scope(),
        None,
        "the region's own vote needs a confirmation check"
    );
    world.report(1, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn an_older_down_vote_that_the_round_refutes_opens_nothing() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(120), &[down(), Outcome::Up, Outcome::Up]);
    world.advance(secs(10));
    world.report(1, &down());
    world.advance(Duration::from_millis(100));
    world.report(0, &Outcome::Up);
    world.advance(secs(1));
    world.report(1, &down());
    world.advance(ROUND);
    assert_eq!(world.scope(), None);
}

#[test]
fn a_reconnected_agents_result_needs_no_extra_recheck() {
    let mut world = World::up(monitor_with(3, |spec| spec.failures = times(2)));
    world.advance(secs(10));
    world.report(0, &down());
    world.set_status(1, AgentStatus::Lost(world.now));
    world.effects.clear();
    world.set_status(1, AgentStatus::Connected);
    let Some(Effect::CheckNow(check)) = world.effects.pop() else {
        panic!("expected a check request for the reconnected agent")
    };
    world.report_run(
        agent(1, 0),
        world.now,
        on_demand_run(check.nonce, 0),
        &down(),
    );
    assert_eq!(world.check_requests(), []);
}

#[test]
fn a_reconnecting_agent_joins_the_round() {
    let mut world = World::up(monitor(3));
    world.advance(secs(10));
    world.set_status(2, AgentStatus::Lost(world.now));
    world.report(0, &down());
    world.effects.clear();
    world.set_status(2, AgentStatus::Connected);
    assert_eq!(world.check_requests(), [(2, 0, 1)]);
    world.set_status(1, AgentStatus::Connected);
    assert_eq!(
        world.check_requests(),
        [(1, 0, 1)],
        "the request is repeated because the session was lost"
    );
}

#[test]
fn a_pass_during_an_incident_rechecks_all_down_regions() {
    let mut world = World::up(monitor_with(4, |spec| spec.successes = times(2)));
    world.advance(secs(30));
    world.report(0, &down());
    world.report(1, &down());
    world.report(2, &down());
    world.advance(secs(30));
    world.effects.clear();
    world.report(1, &Outcome::Up);
    assert_eq!(world.check_requests(), [(0, 0, 2), (2, 0, 2), (1, 1, 2)]);
    world.report(2, &Outcome::Up);
    assert_eq!(
        world.check_requests(),
        [(2, 1, 2)],
        "the active round only adds a confirmation check for this region"
    );
}

#[test]
fn a_recovery_without_an_incident_requests_no_checks() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.report(1, &Outcome::Up);
    world.effects.clear();
    world.advance(secs(30));
    world.report(0, &Outcome::Up);
    assert_eq!(world.check_requests(), []);
}

#[test]
fn down_regions_are_polled_with_backoff_for_intervals_above_60_s() {
    let mut world = World::up(monitor_with(3, |spec| spec.interval = secs(3600)));
    world.report_all(&down());
    let began = world.now;
    world.effects.clear();
    let mut requested_at = Vec::new();
    while world.now < began + secs(3000) {
        world.advance(secs(10));
        let requests = world.check_requests();
        if !requests.is_empty() {
            assert_eq!(requests, [(0, 0, 1), (1, 0, 1), (2, 0, 1)]);
            requested_at.push(world.now.since(began).as_secs());
        }
    }
    assert_eq!(
        requested_at[..9],
        [60, 120, 180, 240, 300, 360, 420, 480, 540]
    );
    let gaps: Vec<u64> = requested_at
        .windows(2)
        .map(|pair| pair[1] - pair[0])
        .collect();
    let last = *gaps.last().unwrap();
    assert!(
        (200..=300).contains(&last),
        "the interval is a tenth of the incident's age: {gaps:?}"
    );
}

#[test]
fn down_regions_are_not_polled_for_intervals_up_to_60_s() {
    let mut world = World::up(monitor_with(3, |spec| spec.interval = secs(60)));
    world.report_all(&down());
    world.effects.clear();
    world.advance(secs(120));
    assert_eq!(world.check_requests(), []);
}

#[test]
fn nonces_are_unique_per_agent() {
    let mut world = World::up(monitor(3));
    let mut seen = std::collections::HashSet::new();
    for _ in 0..20 {
        world.advance(secs(30));
        world.report(0, &down());
        world.report(1, &Outcome::Up);
        world.advance(secs(1));
        world.report(0, &Outcome::Up);
    }
    for effect in &world.effects {
        if let Effect::CheckNow(check) = effect {
            assert!(seen.insert((check.agent, check.nonce)));
        }
    }
    assert!(seen.len() > 50);
}

#[test]
fn a_failure_after_too_few_successes_is_rechecked() {
    let mut monitor = monitor(1);
    monitor.spec.successes = NonZeroU8::new(3).unwrap();
    let mut world = World::up(monitor);
    world.advance_with(secs(30), &[down()]);
    world.advance_with(secs(30), &[Outcome::Up]);
    world.effects.clear();
    world.report(0, &down());
    assert_eq!(world.check_requests(), [(0, 1, 1)]);
}

#[test]
fn an_outage_during_a_round_that_found_nothing_starts_another() {
    let mut world = World::up(monitor(3));
    world.report(0, &down());
    world.advance(secs(1));
    world.report_all(&Outcome::Up);
    world.effects.clear();
    world.report(1, &down());
    assert_eq!(world.check_requests(), [(0, 0, 1), (2, 0, 1), (1, 1, 1)]);
}
