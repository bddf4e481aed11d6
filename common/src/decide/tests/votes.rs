//! Tests agent and region votes, including result order and expiry.

use super::*;

fn monitor_with(change: impl FnOnce(&mut MonitorSpec)) -> Monitor {
    let mut monitor = monitor(3);
    change(&mut monitor.spec);
    monitor
}

fn times(n: u8) -> NonZeroU8 {
    NonZeroU8::new(n).unwrap()
}

/// How long a vote of the test monitor stays fresh: 2 · interval + timeout + 10 s.
const WINDOW: Duration = Duration::from_secs(2 * 30 + 5 + 10);

#[test]
fn a_result_that_started_before_the_newest_changes_no_vote_and_starts_nothing() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &Outcome::Up);
    let earlier = world.now - secs(1);
    world.report_run(agent(0, 0), earlier, Run::Slot(earlier), &down());
    assert_eq!(world.votes(), (0, 3));
    assert_eq!(world.effects, []);
}

#[test]
fn a_duplicate_result_counts_once() {
    let mut world = World::up(monitor_with(|spec| spec.failures = times(2)));
    world.advance(secs(30));
    let started = world.now;
    for _ in 0..5 {
        world.report_run(agent(0, 0), started, Run::Slot(started), &down());
        world.advance(secs(2));
    }
    assert_eq!(
        world.votes(),
        (0, 3),
        "a repeated Down result counts only once"
    );
}

#[test]
fn an_inconclusive_result_affects_neither_the_vote_nor_the_streak() {
    let mut world = World::up(monitor_with(|spec| spec.failures = times(2)));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(secs(5));
    world.report(0, &inconclusive());
    assert_eq!(world.votes(), (0, 3));
    world.advance(secs(5));
    world.report(0, &down());
    assert_eq!(
        world.votes(),
        (1, 2),
        "an inconclusive result does not break the failure streak"
    );
    world.advance(WINDOW - secs(1));
    world.report(0, &inconclusive());
    world.advance(secs(1));
    assert_eq!(
        world.votes(),
        (0, 0),
        "an inconclusive result does not renew the vote"
    );
}

#[test]
fn a_vote_counts_while_its_newest_result_is_younger_than_the_window() {
    let mut world = World::up(monitor(1));
    world.now = Time::from_secs(BEGIN);
    world.advance(WINDOW - Duration::from_millis(1));
    assert_eq!(world.votes(), (0, 1));
    world.advance(Duration::from_millis(1));
    assert_eq!(world.votes(), (0, 0));
    assert_eq!(world.status(), Status::Unknown);
}

#[test]
fn the_votes_of_a_lost_agent_count_for_less_than_60_s() {
    let mut world = World::up(monitor(1));
    world.report(0, &Outcome::Up);
    world.set_status(0, AgentStatus::Lost(world.now));
    world.advance(secs(60) - Duration::from_millis(1));
    assert_eq!(world.votes(), (0, 1));
    world.advance(Duration::from_millis(1));
    assert_eq!(world.votes(), (0, 0));
}

#[test]
fn a_lost_agent_that_returns_counts_again_while_its_result_is_fresh() {
    let mut world = World::up(monitor(1));
    world.report(0, &Outcome::Up);
    world.set_status(0, AgentStatus::Lost(world.now));
    world.advance(secs(61));
    assert_eq!(world.votes(), (0, 0));
    world.set_status(0, AgentStatus::Connected);
    assert_eq!(world.votes(), (0, 1));
}

#[test]
fn a_revoked_agent_loses_its_vote_immediately() {
    let mut world = World::up(monitor(3));
    world.set_status(1, AgentStatus::Revoked);
    assert_eq!(world.votes(), (0, 2));
    world.report(1, &down());
    assert_eq!(
        world.votes(),
        (0, 2),
        "in-flight results of a revoked agent are ignored"
    );
}

#[test]
fn an_agent_that_was_never_assigned_has_no_vote() {
    let mut world = World::up(monitor(3));
    world.report_from(agent(0, 5), &down());
    assert_eq!((world.votes(), world.effects.len()), ((0, 3), 0));
}

#[test]
fn a_result_with_another_check_hash_is_ignored() {
    let mut world = World::up(monitor(3));
    world.advance(secs(1));
    let mut result = world.result(agent(0, 0), world.now, Run::Slot(world.now), &down());
    result.check_hash.0 ^= 1;
    world.on(Input::Result(&result)).unwrap();
    assert_eq!((world.votes(), world.effects.len()), ((0, 3), 0));
}

#[test]
fn a_result_from_the_future_is_no_vote() {
    let mut world = World::up(monitor(3));
    let hour_ahead = world.now + secs(3600);
    world.report_run(agent(0, 0), hour_ahead, Run::Slot(hour_ahead), &down());
    assert_eq!(world.votes(), (0, 3));
    world.advance(WINDOW);
    assert_eq!(
        world.votes(),
        (0, 0),
        "a result from the future does not renew the vote"
    );
}

#[test]
fn an_agent_votes_down_only_after_the_required_consecutive_failures() {
    let mut world = World::up(monitor_with(|spec| spec.failures = times(3)));
    for (outcome, votes) in [
        (down(), (0, 3)),
        (down(), (0, 3)),
        (Outcome::Up, (0, 3)),
        (down(), (0, 3)),
        (down(), (0, 3)),
        (down(), (1, 2)),
    ] {
        world.advance(secs(2));
        world.report(0, &outcome);
        assert_eq!(world.votes(), votes);
    }
}

#[test]
fn an_agent_votes_up_only_after_the_required_consecutive_successes() {
    let mut world = World::up(monitor_with(|spec| spec.successes = times(2)));
    for (outcome, votes) in [
        (down(), (1, 2)),
        (Outcome::Up, (1, 2)),
        (down(), (1, 2)),
        (Outcome::Up, (1, 2)),
        (degraded(), (0, 3)),
    ] {
        world.advance(secs(2));
        world.report(0, &outcome);
        assert_eq!(world.votes(), votes);
    }
}

#[test]
fn an_agent_without_a_vote_votes_up_after_one_pass() {
    let mut world = World::without_results(monitor_with(|spec| {
        spec.failures = times(2);
        spec.successes = times(3);
    }));
    world.report(0, &down());
    assert_eq!(
        world.votes(),
        (0, 0),
        "one of two required failures is not a Down vote"
    );
    world.advance(secs(2));
    world.report(0, &Outcome::Up);
    assert_eq!(world.votes(), (0, 1));
}

#[test]
fn a_region_votes_down_only_by_a_strict_majority_of_its_countable_agents() {
    let mut world = World::without_results(monitor(1));
    for replica in 1..4 {
        world.set_agent_status(agent(0, replica), AgentStatus::Connected);
    }
    for replica in 0..4 {
        world.report_from(agent(0, replica), &Outcome::Up);
    }
    for (replica, votes) in [(0, (0, 1)), (1, (0, 1)), (2, (1, 0))] {
        world.advance(secs(2));
        world.report_from(agent(0, replica), &down());
        assert_eq!(world.votes(), votes);
    }
}

#[test]
fn an_agent_that_abstains_counts_for_neither_side_of_its_region() {
    let mut world = World::without_results(monitor(1));
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    world.report_from(agent(0, 0), &Outcome::Up);
    world.report_from(agent(0, 1), &down());
    assert_eq!(world.votes(), (0, 1), "one of two is not a majority");
    world.set_status(0, AgentStatus::Lost(world.now));
    world.advance(secs(60));
    assert_eq!(world.votes(), (1, 0));
}

#[test]
fn an_agent_no_longer_assigned_counts_until_its_successors_first_conclusive_result() {
    let mut world = World::up(monitor(1));
    world.advance(secs(1));
    world.set_status(0, AgentStatus::Unassigned);
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    assert_eq!(world.votes(), (0, 1));
    world.report_from(agent(0, 1), &inconclusive());
    assert_eq!(
        world.votes(),
        (0, 1),
        "an inconclusive result does not change the vote"
    );
    world.report_from(agent(0, 1), &down());
    assert_eq!(world.votes(), (1, 0));
}

#[test]
fn a_region_that_is_not_assigned_has_no_vote() {
    let mut world = World::up(monitor(3));
    world.save(|monitor| monitor.spec.regions = vec![region(0), region(1)]);
    world.advance(secs(1));
    world.report(2, &down());
    assert_eq!(world.votes(), (0, 2));
    assert_eq!(world.check_requests(), []);
}

#[test]
fn an_agent_that_changes_region_loses_its_vote() {
    let mut world = World::up(monitor(3));
    let moved = Input::Agent {
        agent: agent(0, 0),
        region: region(1),
        status: AgentStatus::Connected,
    };
    world.on(moved).unwrap();
    assert_eq!(world.votes(), (0, 2));
}

/// Nearly every result takes this path, so it must not re-evaluate or allocate.
#[test]
fn an_up_result_that_only_renews_a_vote_takes_the_fast_path() {
    let mut world = World::up(monitor(3));
    let wake = world.state.next_wake();
    world.advance(secs(10));
    assert!(world.state.steady);
    world.report(0, &Outcome::Up);
    assert_eq!(
        world.state.next_wake(),
        wake,
        "an evaluation would have moved the timer"
    );
    world.report(1, &down());
    world.report(2, &Outcome::Up);
    assert!(!world.state.steady, "a confirmation round is active");
}

#[test]
fn a_region_reports_the_duration_of_its_latest_conclusive_check() {
    let reported_duration = |world: &World| world.state.view(world.now).regions[0].duration;
    let mut world = World::up(monitor(3));
    for (outcome, duration, reported) in
        [(Outcome::Up, 2, 2), (down(), 3, 3), (inconclusive(), 4, 3)]
    {
        world.advance(secs(5));
        world.duration = secs(duration);
        world.report(0, &outcome);
        assert_eq!(
            reported_duration(&world),
            Some(secs(reported)),
            "{outcome:?}"
        );
    }
    world.advance(secs(20));
    world.summary(0, &Outcome::Up, 1, 2, 10, Some(25));
    assert_eq!(reported_duration(&world), None, "a summary has no duration");
}

#[test]
fn the_time_of_the_last_check_outlasts_a_pause_and_is_restored_from_a_summary() {
    let checked = |world: &World| world.state.view(world.now).last_checked_at;
    let mut world = World::without_results(monitor(3));
    world.advance(secs(5));
    world.report(0, &inconclusive());
    assert_eq!(checked(&world), None);
    world.advance(secs(5));
    let started = world.now;
    world.report(0, &Outcome::Up);
    world.advance(secs(5));
    world.save(|monitor| monitor.paused = true);
    assert_eq!(checked(&world), Some(started));
    world.save(|monitor| monitor.paused = false);
    world.restart();
    world.set_status(0, AgentStatus::Connected);
    world.summary(0, &Outcome::Up, 5, 1, 5, None);
    assert_eq!(checked(&world), Some(started));
}

#[test]
fn neither_the_first_nor_the_last_to_see_an_outage_is_outvoted() {
    let mut world = World::up(monitor(3));
    world.advance_with_regions(secs(60), &[(0, down())]);
    assert_eq!(world.state.outvoted(), []);
    world.report_all(&down());
    world.advance_with_regions(secs(30), &[(1, Outcome::Up), (2, Outcome::Up)]);
    assert_eq!(world.state.outvoted(), []);
    world.report(0, &down());
    assert_eq!(world.state.outvoted()[0].region, region(0));
}

#[test]
fn a_quarantined_region_without_a_fresh_result_is_not_shown_as_up() {
    let mut world = World::up(monitor(3));
    world.on(Input::Quarantined(&[region(0)])).unwrap();
    for reported in ["up", "nothing"] {
        let reason = world.state.view(world.now).regions.remove(0).reason;
        assert_eq!(
            reason.unwrap().text,
            format!("the region is quarantined; it reports: {reported}")
        );
        world.advance(secs(300));
    }
}
