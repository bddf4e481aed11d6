//! Retries of inconclusive checks, and the suspension of votes.

use super::*;

fn no_resolver() -> Outcome {
    unable(ReasonCode::AgentResolver)
}

fn with_interval(regions: usize, interval: u64) -> World {
    let mut world = World::up(monitor(regions));
    world.save(|it| it.spec.interval = secs(interval));
    world.advance(secs(1));
    world
}

/// Reports an outcome from region 0, and returns the seconds until a retry, if that is within a minute.
fn retry_delay(world: &mut World, outcome: &Outcome) -> Option<u64> {
    world.report(0, outcome);
    (1..=60).find(|_| {
        world.report(1, &Outcome::Up);
        world.effects.clear();
        world.advance(secs(1));
        let is_retry =
            |it: &Effect| matches!(it, Effect::CheckNow(check) if world.state.is_retry(check));
        world.effects.iter().any(is_retry)
    })
}

#[test]
fn the_retry_delay_doubles_until_it_exceeds_the_interval_and_a_conclusive_result_resets_it() {
    let mut world = with_interval(2, 45);
    let delays = [(); 4].map(|()| retry_delay(&mut world, &no_resolver()));
    assert_eq!(delays, [Some(10), Some(20), Some(40), None]);
    assert_eq!(retry_delay(&mut world, &inconclusive()), None);
    assert_eq!(retry_delay(&mut world, &no_resolver()), None);
    assert_eq!(retry_delay(&mut world, &Outcome::Up), None);
    assert_eq!(retry_delay(&mut world, &no_resolver()), Some(10));
}

#[test]
fn declines_overload_and_domain_lookups_are_not_retried() {
    use ReasonCode::{AddressDenied, AgentCapability, AgentOverload, DomainUnknown};
    for code in [AddressDenied, AgentCapability, AgentOverload, DomainUnknown] {
        let mut world = World::without_results(monitor(2));
        assert_eq!(retry_delay(&mut world, &unable(code)), None, "{code}");
    }
}

#[test]
fn a_retry_without_a_result_is_requested_again() {
    let mut world = with_interval(1, 86_400);
    world.report(0, &no_resolver());
    world.advance(secs(30));
    assert_eq!(world.check_requests(), [(0, 0, 1); 2]);
}

#[test]
fn two_faults_in_a_row_suspend_the_vote_and_a_duplicate_does_not_count() {
    let mut world = with_interval(2, 120);
    world.report(0, &no_resolver());
    world.report(0, &no_resolver());
    world.advance(secs(10));
    assert_eq!(world.votes(), (0, 2));
    world.report(0, &no_resolver());
    assert_eq!(
        (world.votes(), world.state.view(world.now).required),
        ((0, 1), 2)
    );
    world.advance(secs(1));
    world.report(0, &inconclusive());
    assert_eq!(world.votes(), (0, 1));
    world.report(0, &Outcome::Up);
    assert_eq!(world.votes(), (0, 2));
}

#[test]
fn a_suspended_agent_does_not_block_its_region_and_still_receives_requests() {
    let mut world = with_interval(1, 120);
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    for outcome in [Outcome::Up, no_resolver(), no_resolver()] {
        world.report_from(agent(0, 1), &outcome);
        world.advance(secs(1));
    }
    world.report(0, &down());
    assert_eq!(world.check_requests(), [(0, 0, 1), (0, 1, 1)]);
    world.advance(secs(1));
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn a_confirmed_failure_is_reported_without_the_wait_if_suspended_regions_prevent_a_quorum() {
    for (regions, expected) in [(2, Some(Unreported::QuorumUnreachable)), (3, None)] {
        let mut world = World::without_results(monitor(regions));
        world.advance_with_regions(secs(31), &[(1, no_resolver())]);
        world.report(1, &Outcome::Up);
        for outcome in [no_resolver(), no_resolver()] {
            world.advance(secs(1));
            world.report(1, &outcome);
        }
        world.report(0, &down());
        assert_eq!(world.state.unreported(world.now), None);
        world.advance(secs(1));
        world.report(0, &down());
        assert_eq!(world.state.unreported(world.now), expected);
    }
}

#[test]
fn inconclusive_and_disagreeing_agents_are_listed_after_a_minute_but_declines_are_not() {
    let mut world = World::without_results(monitor(3));
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    let run = |world: &mut World| {
        world.report_from(agent(0, 1), &Outcome::Up);
        world.advance_with(
            secs(30),
            &[down(), no_resolver(), unable(ReasonCode::AddressDenied)],
        );
        let issues = world.state.agent_issues(world.now);
        issues
            .map(|it| (region_of(it.agent), it.kind))
            .collect::<Vec<_>>()
    };
    assert_eq!(run(&mut world), []);
    assert_eq!(
        run(&mut world),
        [
            (0, AgentIssueKind::Disagrees),
            (1, AgentIssueKind::Inconclusive)
        ]
    );
    world.report(1, &Outcome::Up);
    assert_eq!(
        world.state.view(world.now).reason,
        "the agents of af-south have disagreed since 08:00, so it votes up; one reports: 503 Service Unavailable"
    );
}
