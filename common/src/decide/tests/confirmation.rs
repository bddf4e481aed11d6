//! Tests the confirmation of Down votes: a single lost packet never alerts.

use super::*;

fn with_quorum_any(regions: usize) -> Monitor {
    let mut monitor = monitor(regions);
    monitor.spec.quorum = Policy::Any;
    monitor
}

fn confirmed(world: &World) -> Vec<usize> {
    let regions = world.state.regions.iter().enumerate();
    regions
        .filter(|(_, region)| region.confirmed)
        .map(|(r, _)| r)
        .collect()
}

#[test]
fn one_lost_packet_opens_nothing_with_one_region() {
    let mut world = World::up(monitor(1));
    world.advance(secs(30));
    world.report(0, &down());
    assert_eq!(world.check_requests(), [(0, 1, 1)]);
    assert_eq!((world.votes(), world.scope()), ((1, 0), None));
    world.advance(secs(1));
    world.report(0, &Outcome::Up);
    world.advance(secs(60));
    assert_eq!(world.scope(), None);
}

#[test]
fn one_lost_packet_opens_nothing_even_with_quorum_any() {
    let mut world = World::up(with_quorum_any(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(secs(1));
    world.report(0, &Outcome::Up);
    assert_eq!(world.scope(), None);
}

#[test]
fn one_lost_packet_opens_nothing_while_another_region_is_always_down() {
    let mut world = World::up(monitor(3));
    world.save(|monitor| monitor.spec.regional_after = secs(0));
    world.advance_with(secs(3600), &[down(), Outcome::Up, Outcome::Up]);
    world.report(0, &down());
    world.report(1, &down());
    assert_eq!(world.votes(), (2, 1));
    assert_eq!(confirmed(&world), [0]);
    world.advance(secs(1));
    world.report(1, &Outcome::Up);
    world.advance(secs(60));
    assert_eq!(world.scope(), None);
}

#[test]
fn a_second_down_result_in_a_row_1_s_after_the_first_confirms() {
    let mut world = World::up(with_quorum_any(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(Duration::from_millis(999));
    world.report(0, &down());
    assert!(
        confirmed(&world).is_empty(),
        "the second result is too early to confirm the failure"
    );
    world.advance(Duration::from_millis(1));
    world.report(0, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn another_region_that_turned_down_within_the_window_confirms() {
    let mut world = World::up(monitor(5));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(secs(75));
    assert!(confirmed(&world).is_empty());
    world.report(0, &down());
    for r in 2..5 {
        world.report(r, &Outcome::Up);
    }
    world.report(1, &down());
    assert_eq!(confirmed(&world), [0, 1]);
}

#[test]
fn regions_that_fail_far_apart_do_not_confirm_each_other() {
    let mut world = World::up(monitor(5));
    world.advance(secs(30));
    world.advance_with(
        secs(90),
        &[down(), Outcome::Up, Outcome::Up, Outcome::Up, Outcome::Up],
    );
    world.report(0, &down());
    world.report(1, &down());
    assert_eq!(confirmed(&world), [0], "90 s exceeds the vote window");
}

#[test]
fn the_correlation_window_is_capped_at_ten_minutes() {
    let mut monitor = monitor(5);
    monitor.spec.interval = secs(3600);
    for (apart, expected) in [(600, vec![0, 1]), (601, vec![])] {
        let mut world = World::up(monitor.clone());
        world.advance(secs(30));
        world.report(0, &down());
        world.advance(secs(apart));
        world.report(1, &down());
        assert_eq!(confirmed(&world), expected);
    }
}

#[test]
fn a_down_vote_whose_newest_result_is_not_down_is_not_confirmed_and_confirms_none() {
    let mut monitor = with_quorum_any(3);
    monitor.spec.successes = NonZeroU8::new(2).unwrap();
    let mut world = World::up(monitor);
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(secs(1));
    world.report(0, &Outcome::Up);
    assert_eq!(
        world.votes(),
        (1, 2),
        "the region still votes Down after one of two required successes"
    );
    world.report(1, &down());
    assert_eq!((confirmed(&world), world.scope()), (vec![], None));
}

#[test]
fn two_regions_failing_together_confirm_immediately_under_any_policy() {
    for k in 1..=2 {
        let mut monitor = monitor(3);
        monitor.spec.quorum = Policy::AtLeast(NonZeroU8::new(k).unwrap());
        let mut world = World::up(monitor);
        world.advance(secs(30));
        world.report(0, &down());
        assert_eq!(world.scope(), None);
        world.report(1, &down());
        assert_eq!(world.scope(), Some(Scope::Global));
    }
}

#[test]
fn an_always_failing_agent_does_not_confirm_its_neighbors_lost_packet() {
    let mut world = World::without_results(monitor(1));
    for replica in 1..3 {
        world.set_agent_status(agent(0, replica), AgentStatus::Connected);
    }
    for _ in 0..20 {
        world.advance(secs(30));
        world.report_from(agent(0, 0), &down());
        world.report_from(agent(0, 1), &Outcome::Up);
        world.report_from(agent(0, 2), &Outcome::Up);
    }
    world.advance(secs(5));
    world.report_from(agent(0, 1), &down());
    assert_eq!((world.votes(), world.scope()), ((1, 0), None));
    world.report_from(agent(0, 0), &down());
    assert_eq!(
        world.scope(),
        None,
        "each agent has failed only once in this round"
    );
    world.advance(secs(1));
    world.report_from(agent(0, 1), &down());
    assert_eq!(
        world.scope(),
        Some(Scope::Global),
        "a repeated failure confirms the vote"
    );
}

#[test]
fn a_region_that_was_never_up_does_not_confirm_a_single_failure() {
    // As after a cold start, no earlier results are known.
    let mut world = World::without_results(monitor(3));
    for r in 0..3 {
        world.report(r, &if r == 0 { down() } else { Outcome::Up });
    }
    world.advance(secs(20));
    world.report(0, &down());
    world.report(1, &down());
    assert_eq!((confirmed(&world), world.scope()), (vec![0], None));
    world.advance(secs(1));
    world.report(1, &Outcome::Up);
    assert_eq!(world.scope(), None);
}

#[test]
fn a_new_agent_in_a_down_region_is_not_a_new_failure() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(1200), &[down(), Outcome::Up, Outcome::Up]);
    world
        .on(Input::Action(
            "ann".to_owned(),
            ActionKind::Resolve { force: true },
        ))
        .unwrap();
    world.set_agent_status(agent(0, 1), AgentStatus::Connected);
    world.report_from(agent(0, 1), &down());
    world.advance(secs(10));
    world.report(0, &down());
    world.report_from(agent(0, 1), &down());
    world.report(1, &down());
    assert_eq!((confirmed(&world), world.scope()), (vec![0], None));
}
