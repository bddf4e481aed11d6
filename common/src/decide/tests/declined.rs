//! Regions that decline a monitor.

use super::*;

fn decline(world: &mut World, r: usize, declines: bool) {
    let why = declines.then_some(Decline::AddressDenied);
    world.state.set_declining(agent(r, 0), &region(r), why);
    world.on(Input::Tick).unwrap();
}

fn required(world: &World) -> u8 {
    world.state.view(world.now).required
}

#[test]
fn the_remaining_region_decides_whichever_way_the_other_declines() {
    let ways: [fn(&mut World); 3] = [
        |world| decline(world, 1, true),
        |world| world.report(1, &unable(ReasonCode::AddressDenied)),
        |world| {
            // An agent that lacks a capability is never assigned.
            world.set_status(1, AgentStatus::Revoked);
            decline(world, 1, true);
        },
    ];
    for (way, policy) in ways
        .iter()
        .flat_map(|way| [(way, Policy::Majority), (way, Policy::All)])
    {
        let mut world = World::without_results(monitor(2));
        world.save(|it| it.spec.quorum = policy);
        world.report(0, &Outcome::Up);
        way(&mut world);
        assert_eq!((world.status(), required(&world)), (Status::Up, 1));
        world.advance(secs(1));
        world.advance_with(secs(60), &[down()]);
        assert_eq!(world.scope(), Some(Scope::Global));
        world.report(0, &Outcome::Up);
        assert_eq!(world.scope(), None);
    }
}

#[test]
fn a_lost_blind_or_overloaded_region_still_counts() {
    for code in [
        ReasonCode::AgentBlind,
        ReasonCode::AgentOverload,
        ReasonCode::AgentResolver,
    ] {
        let mut world = World::without_results(monitor(2));
        world.advance_with(secs(120), &[down(), unable(code)]);
        assert_eq!((world.scope(), required(&world)), (None, 2));
    }
    let mut world = World::up(monitor(2));
    world.report(1, &unable(ReasonCode::AgentCapability));
    world.set_status(1, AgentStatus::Lost(world.now));
    assert_eq!(required(&world), 2);
}

#[test]
fn a_lost_region_that_never_passed_keeps_declining_until_it_reports() {
    let ways: [fn(&mut World); 3] = [
        |world| decline(world, 1, true),
        |world| world.report(1, &unable(ReasonCode::AddressDenied)),
        |world| {
            world.set_status(1, AgentStatus::Revoked);
            decline(world, 1, true);
        },
    ];
    for (n, way) in ways.iter().enumerate() {
        for report in [Outcome::Up, down(), inconclusive()] {
            let mut world = World::without_results(monitor(2));
            way(&mut world);
            // An agent that was never assigned has no status.
            if n < 2 {
                world.set_status(1, AgentStatus::Lost(world.now));
            }
            decline(&mut world, 1, false);
            world.save(|it| it.spec.timeout = secs(6));
            world.advance_with(secs(600), &[Outcome::Up]);
            assert_eq!((world.status(), required(&world)), (Status::Up, 1));
            assert!(world.state.view(world.now).regions[1].reason.is_some());
            world.advance_with(secs(60), &[down()]);
            assert_eq!(world.scope(), Some(Scope::Global));
            world.set_status(1, AgentStatus::Connected);
            assert_eq!(required(&world), 1);
            world.report(1, &report);
            assert_eq!(required(&world), 2);
        }
    }
}

#[test]
fn a_lost_region_does_not_keep_declining_another_target() {
    let mut world = World::without_results(monitor(2));
    world.report(1, &unable(ReasonCode::AddressDenied));
    world.set_status(1, AgentStatus::Lost(world.now));
    assert_eq!(required(&world), 1);
    world.save(|it| it.spec.kind = kind("https://example.org"));
    assert_eq!(required(&world), 2);
}

#[test]
fn a_region_counts_while_one_of_its_agents_accepts() {
    let mut world = World::without_results(monitor(2));
    decline(&mut world, 1, true);
    decline(&mut world, 1, false);
    assert_eq!(required(&world), 2);
    decline(&mut world, 1, true);
    world.set_agent_status(agent(1, 1), AgentStatus::Connected);
    assert_eq!(required(&world), 2);
}

#[test]
fn an_explicit_number_is_never_lowered() {
    let mut world = World::without_results(monitor(2));
    world.save(|it| it.spec.quorum = "2".parse().unwrap());
    decline(&mut world, 1, true);
    world.advance_with(secs(60), &[down()]);
    assert_eq!((world.scope(), world.status()), (None, Status::Unknown));
    let warning = quorum_advice(&world.monitor.spec, Some(&world.state.view(world.now)));
    assert!(
        warning
            .unwrap()
            .starts_with("the quorum of 2 cannot be reached")
    );
}

#[test]
fn a_denied_hostname_is_checked_again_after_a_restart() {
    let mut world = World::up(monitor(2));
    world.save(|it| it.spec.interval = secs(86_400));
    world.restart();
    (0..2).for_each(|r| world.set_status(r, AgentStatus::Connected));
    world.summary(0, &Outcome::Up, 5, 1, 5, None);
    world.advance(WARM_UP);
    assert_eq!(world.check_requests(), [(1, 0, 1)]);
}

#[test]
fn there_is_no_detection_time_if_all_regions_decline() {
    let mut world = World::without_results(monitor(1));
    decline(&mut world, 0, true);
    let view = world.state.view(world.now);
    assert_eq!(detection_time(&world.monitor.spec, &view), None);
}

#[test]
fn a_majority_of_two_regions_is_advised_to_add_a_third() {
    let mut spec = monitor(2).spec;
    let ending = "sends no alert by default; add a third region";
    assert!(quorum_advice(&spec, None).unwrap().ends_with(ending));
    spec.quorum = Policy::All;
    assert!(
        quorum_advice(&spec, None)
            .unwrap()
            .contains("use `majority`")
    );
}

#[test]
fn an_address_denial_after_a_pass_keeps_the_quorum_also_after_a_restart() {
    let ways: [fn(&mut World, usize); 2] = [
        |world, r| decline(world, r, true),
        |world, r| world.report(r, &unable(ReasonCode::AddressDenied)),
    ];
    for deny in ways {
        let mut world = World::up(monitor(3));
        for _ in 0..2 {
            world.advance(secs(1));
            (1..3).for_each(|r| deny(&mut world, r));
            world.report(0, &Outcome::Up);
            assert_eq!((world.status(), required(&world)), (Status::Unknown, 2));
            world.restart();
            (0..3).for_each(|r| world.set_status(r, AgentStatus::Connected));
        }
    }
}

#[test]
fn a_changed_target_or_a_resumption_forgets_the_passes() {
    let ways: [fn(&mut World); 3] = [
        |world| world.save(|it| it.spec.kind = kind("http://nas.lan")),
        |world| {
            [true, false]
                .into_iter()
                .for_each(|paused| world.save(|it| it.paused = paused))
        },
        |world| {
            // The coordinator crashes between the commits of the edit and of the state.
            world.monitor.spec.kind = kind("http://nas.lan");
            world.restart();
            (0..2).for_each(|r| world.set_status(r, AgentStatus::Connected));
        },
    ];
    for way in ways {
        let mut world = World::up(monitor(2));
        way(&mut world);
        world.report(1, &unable(ReasonCode::AddressDenied));
        assert_eq!(required(&world), 1);
    }
}

#[test]
fn an_unsupported_check_lowers_the_quorum_even_after_a_pass() {
    let mut world = World::up(monitor(2));
    world.report(1, &unable(ReasonCode::AgentCapability));
    assert_eq!(required(&world), 1);
}
