//! Tests how votes are restored after coordinator restarts and agent reconnects.

use super::*;

const UP: Outcome = Outcome::Up;

/// Restarts the coordinator and reconnects all agents, without any results.
fn restarted(world: &mut World) {
    world.restart();
    for r in 0..world.monitor.spec.regions.len() {
        world.set_status(r, AgentStatus::Connected);
    }
    world.effects.clear();
}

#[test]
fn a_restart_of_a_healthy_monitor_publishes_nothing() {
    let mut world = World::up(monitor(3));
    restarted(&mut world);
    for r in 0..3 {
        world.summary(r, &UP, 10, 40, 1200, None);
    }
    assert_eq!(world.status(), Status::Up);
    assert_eq!(world.check_requests(), []);
    world.advance_with(secs(300), &[UP, UP, UP]);
    assert_eq!(world.transitions(), []);
}

#[test]
fn a_restart_during_an_incident_sends_no_second_page() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    let open = world.state.incident().unwrap().clone();
    restarted(&mut world);
    assert_eq!(world.state.incident(), Some(&open));
    assert_eq!(world.status(), Status::Unknown);
    for r in 0..3 {
        world.summary(r, &down(), 10, 3, 70, Some(90));
    }
    assert_eq!(world.status(), Status::Down);
    world.advance_with(secs(300), &[down(), down(), down()]);
    assert_eq!(world.transitions(), []);
    assert_eq!(world.state.incident().unwrap().id, open.id);
}

#[test]
fn restored_votes_are_rechecked_during_an_incident() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    restarted(&mut world);
    for r in 0..3 {
        world.summary(r, &UP, 10, 3, 70, Some(90));
        assert_eq!(world.check_requests(), [(r, 0, 1)]);
    }
}

#[test]
fn up_votes_from_summaries_close_nothing_until_live_results_renew_them() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    restarted(&mut world);
    for r in 0..3 {
        world.summary(r, &UP, 10, 3, 70, Some(90));
    }
    assert_eq!(
        (world.votes(), world.scope()),
        ((0, 3), Some(Scope::Global))
    );
    world.advance(secs(1));
    world.report(0, &UP);
    world.report(1, &UP);
    assert_eq!(
        world.scope(),
        Some(Scope::Global),
        "the incident waits for the third affected region"
    );
    world.report(2, &UP);
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Recovered));
    let first_up = world.now - secs(1) - secs(70);
    assert!(incident.ended_at.unwrap() >= first_up.max(incident.started_at));
}

#[test]
fn down_votes_from_summaries_open_nothing_until_live_results_renew_them() {
    let mut world = World::up(monitor(3));
    restarted(&mut world);
    for r in 0..3 {
        world.summary(r, &down(), 10, 5, 130, Some(160));
    }
    assert_eq!((world.votes(), world.scope()), ((3, 0), None));
    world.advance(secs(20));
    assert_eq!(
        world.scope(),
        None,
        "no incident opens after the round either"
    );
    world.report(0, &down());
    assert_eq!(world.scope(), None);
    world.report(1, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
    let incident = world.state.incident().unwrap();
    assert_eq!(
        incident.started_at,
        world.now - secs(20 + 130),
        "the failure streak began before the restart"
    );
}

#[test]
fn a_vote_that_turned_down_by_a_summary_starts_a_round() {
    let mut world = World::up(monitor(3));
    restarted(&mut world);
    world.summary(1, &down(), 5, 2, 35, Some(65));
    assert_eq!(world.check_requests(), [(0, 0, 1), (2, 0, 1), (1, 1, 1)]);
    world.summary(2, &down(), 5, 2, 35, Some(65));
    assert_eq!(
        world.check_requests(),
        [(2, 1, 1)],
        "the second summary joins the active round"
    );
}

#[test]
fn a_reconnect_is_treated_as_a_restart() {
    let mut world = World::up(monitor(3));
    world.advance(secs(20));
    world.set_status(0, AgentStatus::Lost(world.now));
    world.set_status(1, AgentStatus::Lost(world.now));
    world.advance(secs(20));
    for r in 0..2 {
        world.set_status(r, AgentStatus::Connected);
        world.summary(r, &down(), 3, 2, 10, Some(40));
    }
    assert_eq!((world.votes(), world.scope()), ((2, 1), None));
    world.advance(secs(1));
    world.report(0, &down());
    world.report(1, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn a_vote_from_before_a_reconnect_opens_nothing_until_it_is_renewed() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(secs(5));
    world.set_status(0, AgentStatus::Connected);
    world.summary(0, &down(), 5, 1, 5, Some(35));
    assert_eq!(world.votes(), (1, 2), "the vote still counts");
    assert!(world.check_requests().contains(&(0, 0, 1)));
    world.report(1, &down());
    assert_eq!(world.scope(), None);
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn a_summary_older_than_a_live_result_is_ignored() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &UP);
    world.summary(0, &down(), 20, 3, 80, Some(100));
    assert_eq!((world.votes(), world.effects.len()), ((0, 3), 0));
}

#[test]
fn a_summary_with_another_check_hash_is_ignored() {
    let mut world = World::without_results(monitor(1));
    let entry = SummaryEntry {
        monitor: world.monitor.id,
        check_hash: vigilmon_model::monitor::CheckHash(world.state.check_hash.0 ^ 1),
        outcome: down(),
        age: secs(1),
        streak_length: 9,
        run_age: secs(300),
        other_age: None,
    };
    world
        .on(Input::Summary {
            agent: agent(0, 0),
            entry,
        })
        .unwrap();
    assert_eq!((world.votes(), world.effects.len()), ((0, 0), 0));
}

#[test]
fn a_summary_older_than_the_window_is_no_vote_and_starts_no_round() {
    let mut world = World::without_results(monitor(3));
    world.summary(0, &down(), 75, 9, 300, None);
    assert_eq!((world.votes(), world.check_requests()), ((0, 0), vec![]));
}

#[test]
fn a_summary_of_an_agent_that_was_never_assigned_is_ignored() {
    let mut world = World::without_agents(monitor(3), Durable::default());
    world.summary(0, &down(), 5, 9, 300, None);
    assert_eq!((world.votes(), world.effects.len()), ((0, 0), 0));
}

#[test]
fn a_regional_incident_does_not_open_by_a_summary_alone() {
    let mut world = World::up(monitor(3));
    restarted(&mut world);
    world.summary(0, &down(), 5, 40, 1200, Some(1230));
    world.summary(1, &UP, 5, 40, 1200, None);
    world.summary(2, &UP, 5, 40, 1200, None);
    world.advance(secs(20));
    assert_eq!(world.scope(), None);
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Regional));
}

#[test]
fn a_short_streak_in_a_summary_keeps_the_presumed_vote() {
    let mut three = monitor(3);
    three.spec.failures = NonZeroU8::new(3).unwrap();
    let mut world = World::without_results(three);
    world.summary(0, &down(), 5, 2, 35, Some(65));
    assert_eq!(world.votes(), (0, 1), "the previous Up vote is kept");
    world.summary(1, &down(), 5, 2, 35, None);
    assert_eq!(world.votes(), (0, 1), "the agent never had a vote");
    world.summary(2, &UP, 5, 1, 5, Some(35));
    assert_eq!(world.votes(), (0, 2));
}

#[test]
fn the_presumed_vote_of_an_affected_region_is_down() {
    let mut two = monitor(3);
    two.spec.successes = NonZeroU8::new(2).unwrap();
    let mut world = World::up(two);
    world.advance(secs(30));
    world.report_all(&down());
    restarted(&mut world);
    world.summary(0, &UP, 5, 1, 5, Some(35));
    assert_eq!(world.votes(), (1, 0));
}

#[test]
fn disconnecting_all_agents_opens_no_incident() {
    let mut world = World::up(monitor(3));
    for r in 0..3 {
        world.set_status(r, AgentStatus::Lost(world.now));
    }
    world.advance(secs(3600));
    assert_eq!(world.status(), Status::Unknown);
    for r in 0..3 {
        world.set_status(r, AgentStatus::Connected);
        world.summary(r, &UP, 20, 100, 3000, Some(3100));
    }
    world.advance(secs(10));
    world.advance_with(secs(600), &[UP, UP, UP]);
    assert_eq!((world.status(), world.transitions()), (Status::Up, vec![]));
}

/// Regression: the first of two required failures turned an Up vote from a summary into a live
/// vote.
#[test]
fn a_down_result_does_not_renew_an_up_vote() {
    let mut two = monitor(1);
    two.spec.failures = NonZeroU8::new(2).unwrap();
    let mut world = World::up(two);
    world.advance_with(secs(60), &[down()]);
    assert_eq!(world.scope(), Some(Scope::Global));
    restarted(&mut world);
    world.summary(0, &UP, 10, 3, 70, Some(90));
    world.advance(secs(1));
    world.report(0, &down());
    assert_eq!(
        (world.votes(), world.scope()),
        ((0, 1), Some(Scope::Global))
    );
}

/// Regression: an incident narrowed to an empty set of regions.
#[test]
fn an_incident_narrows_to_no_fewer_than_the_regions_that_did_not_vote_up_live() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    restarted(&mut world);
    world.summary(0, &UP, 1, 2, 40, Some(70));
    for _ in 0..4 {
        world.advance(secs(20));
        world.report(1, &UP);
        world.report(2, &UP);
    }
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![0])
    );
}

/// Applies earlier results again, as the coordinator does on startup.
fn replay_results(world: &mut World, history: &[(usize, Time, Outcome)]) {
    for (r, started, outcome) in history {
        world.report_run(agent(*r, 0), *started, Run::Slot(*started), outcome);
    }
}

/// Regression: replayed Up results from before an incident resolved it, and the Down results after
/// them opened a second one.
#[test]
fn already_evaluated_results_neither_close_nor_open_an_incident() {
    let mut world = World::without_results(monitor(3));
    let mut history = Vec::new();
    for outcome in [UP, down(), UP] {
        for r in 0..3 {
            history.push((r, world.now, outcome.clone()));
            world.report(r, &outcome);
            world.advance(Duration::from_millis(10));
        }
        let open = world.state.incident().cloned();
        restarted(&mut world);
        replay_results(&mut world, &history);
        assert_eq!(world.transitions(), [], "after {outcome:?}");
        assert_eq!(world.state.incident(), open.as_ref());
        for r in 0..3 {
            world.summary(r, &outcome, 1, 1, 1, None);
        }
        world.advance(secs(30));
        world.effects.clear();
    }
    assert_eq!(world.scope(), None);
}

#[test]
fn a_summary_completes_the_streak_of_a_replayed_failure() {
    for (streak_length, votes) in [(2, (0, 0)), (3, (1, 0))] {
        let mut monitor = monitor(3);
        monitor.spec.failures = 3.try_into().unwrap();
        let mut world = World::up(monitor);
        world.advance(secs(120));
        let last = world.result(agent(0, 0), world.now, Run::Slot(world.now), &down());
        world.advance(secs(10));
        restarted(&mut world);
        world.on(Input::Replay(&last)).unwrap();
        world.on(Input::Replayed).unwrap();
        world.summary(0, &down(), 10, streak_length, 70, None);
        assert_eq!(world.votes(), votes, "{streak_length} failures");
    }
}

#[test]
fn a_restart_preserves_the_status_and_its_start_time() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(600), &[UP, UP, UP]);
    let before = world.state.status_summary();
    restarted(&mut world);
    assert_eq!(world.status(), Status::Unknown);
    for r in 0..3 {
        world.summary(r, &UP, 10, 40, 1200, None);
    }
    assert_eq!(world.state.status_summary(), before);
    assert_eq!(world.effects, [], "nothing is reported or saved");
}

#[test]
fn a_restart_preserves_the_time_of_a_pause() {
    let mut world = World::up(monitor(3));
    world.save(|monitor| monitor.paused = true);
    let before = world.state.status_summary();
    world.advance(secs(600));
    world.restart();
    assert_eq!(world.state.status_summary(), before);
}

#[test]
fn one_result_after_a_restart_does_not_change_the_degraded_state() {
    for (before, seen) in [(UP, degraded()), (degraded(), UP)] {
        let mut world = World::up(monitor(3));
        world.advance_with(secs(120), &[before.clone(), before.clone(), before]);
        let status = world.status();
        restarted(&mut world);
        for r in 0..3 {
            world.summary(r, &seen, 1, 1, 1, None);
        }
        assert_eq!(world.status(), status);
        world.advance(secs(30));
        world.report_all(&seen);
        assert_ne!(
            world.status(),
            status,
            "the second consecutive result changes the status"
        );
    }
}

#[test]
fn a_restart_preserves_the_recovered_regions() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    world.advance(secs(30));
    world.report(0, &UP);
    assert!(world.effects.contains(&Effect::Save));
    world.restart();
    world.set_status(1, AgentStatus::Connected);
    world.set_status(2, AgentStatus::Connected);
    world.advance_with_regions(secs(120), &[(1, UP), (2, UP)]);
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Recovered));
}

#[test]
fn only_its_own_successor_ends_the_vote_of_an_agent_that_is_no_longer_assigned() {
    let mut world = World::without_results(monitor(3));
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    world.report_all(&UP);
    world.report_from(agent(0, 1), &UP);
    world.set_status(0, AgentStatus::Unassigned);
    world.set_agent_status(agent(0, 2), AgentStatus::Connected);
    world.advance(secs(1));
    world.report_from(agent(0, 1), &UP);
    assert_eq!(world.state.voters_in(0).count(), 3);
    world.report_from(agent(0, 2), &inconclusive());
    assert_eq!(world.state.voters_in(0).count(), 3);
    world.report_from(agent(0, 2), &UP);
    assert_eq!(world.state.voters_in(0).count(), 2);
}

#[test]
fn an_agent_without_successor_stops_counting_when_its_vote_is_stale() {
    let mut world = World::without_results(monitor(3));
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    world.report_all(&UP);
    world.report_from(agent(0, 1), &UP);
    world.set_status(0, AgentStatus::Unassigned);
    world.advance(secs(74));
    assert_eq!(world.state.voters_in(0).count(), 2);
    world.advance(secs(1));
    assert_eq!(world.state.voters_in(0).count(), 1);
}

#[test]
fn reconnecting_agents_recheck_while_a_region_fails() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(60), &[down(), UP, UP]);
    world.effects.clear();
    world.set_status(1, AgentStatus::Connected);
    world.effects.clear();
    world.summary(1, &UP, 30, 5, 90, None);
    assert_eq!(world.check_requests(), [(1, 0, 1)]);
}

#[test]
fn a_restart_preserves_the_up_time_of_a_rarely_checked_monitor() {
    let mut monitor = monitor(3);
    monitor.spec.interval = secs(3600);
    let mut world = World::up(monitor);
    let before = world.state.status_summary();
    restarted(&mut world);
    world.advance(secs(1200));
    assert_eq!(world.status(), Status::Unknown);
    world.report_all(&UP);
    assert_eq!(world.state.status_summary(), before);
    world.advance(secs(7300));
    world.report_all(&UP);
    assert_ne!(
        world.state.status_summary(),
        before,
        "a gap without a restart changes the status summary"
    );
}

#[test]
fn a_summary_with_too_few_failures_for_a_vote_starts_a_round() {
    let mut monitor = monitor(3);
    monitor.spec.failures = NonZeroU8::new(2).unwrap();
    let mut world = World::up(monitor);
    world.advance(secs(30));
    world.effects.clear();
    world.summary(0, &down(), 5, 1, 5, Some(30));
    assert_eq!(world.check_requests(), [(1, 0, 2), (2, 0, 2), (0, 1, 2)]);
}
