//! Local hostnames. Region 0 is in the target's network, and the others are remote.

use super::*;

const UP: Outcome = Outcome::Up;

fn missing() -> Outcome {
    Outcome::Down(Reason::new(ReasonCode::DnsNxdomain, "does not exist"))
}

fn world_of(host: &str) -> World {
    let mut monitor = monitor(3);
    monitor.spec.kind = kind(&format!("http://{host}"));
    World::without_results(monitor)
}

fn state(world: &World) -> (Status, Option<Scope>, u8) {
    let required = world.state.view(world.now).required;
    (world.status(), world.scope(), required)
}

#[test]
fn remote_regions_decline_a_local_name_and_its_outage_alerts() {
    for (host, failure) in [
        ("nas.home.arpa", down()),
        ("NAS.lan.", missing()),
        ("nas", down()),
    ] {
        let mut world = world_of(host);
        world.advance_with_regions(secs(30), &[(1, missing()), (2, missing())]);
        world.advance_with(secs(30), &[UP, missing(), missing()]);
        assert_eq!(world.transitions(), []);
        world.advance_with(secs(600), &[UP, missing(), missing()]);
        assert_eq!(state(&world), (Status::Up, None, 1));
        assert_eq!(world.check_requests(), []);
        world.advance_with(secs(60), &[failure, missing(), missing()]);
        assert_eq!(
            (world.scope(), world.affected()),
            (Some(Scope::Global), vec![0])
        );
        world.report(0, &UP);
        assert_eq!(world.scope(), None);
    }
}

#[test]
fn a_public_name_and_a_region_that_has_passed_still_vote() {
    let mut has_passed = world_of("nas.lan");
    has_passed.report_all(&UP);
    for mut world in [world_of("nas.example.com"), has_passed] {
        world.advance_with(secs(60), &[UP, missing(), missing()]);
        assert_eq!(state(&world), (Status::Down, Some(Scope::Global), 2));
    }
}

#[test]
fn a_name_that_exists_nowhere_alerts_and_recovers_once_one_region_passes() {
    let mut world = world_of("nas.lan");
    for _ in 0..2 {
        world.report_all(&missing());
        world.advance(secs(1));
    }
    assert_eq!(state(&world), (Status::Down, Some(Scope::Global), 2));
    world.report(0, &UP);
    assert_eq!(state(&world), (Status::Up, None, 1));
}

#[test]
fn a_region_without_results_delays_the_alert_only_until_the_detection_bound() {
    let mut world = world_of("nas.lan");
    let deadline = world.now + world.state.rules.detection_bound;
    world.advance_with_regions(secs(30), &[(1, missing()), (2, missing())]);
    (1..3).for_each(|r| world.report(r, &missing()));
    world.advance(deadline.since(world.now) - secs(1));
    assert_eq!(world.scope(), None);
    world.advance(secs(1));
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn summaries_and_replayed_results_decline_too() {
    let ways: [fn(&mut World, usize); 2] = [
        |world, r| world.summary(r, &missing(), 5, 100, 3_000, None),
        |world, r| {
            for age in [31, 1] {
                let at = world.now - secs(age);
                let result = world.result(agent(r, 0), at, Run::Slot(at), &missing());
                world
                    .state
                    .on(Input::Replay(&result), world.now, &mut world.effects)
                    .unwrap();
            }
            world.on(Input::Replayed).unwrap();
        },
    ];
    for way in ways {
        let mut world = world_of("nas.lan");
        world.advance_with(secs(60), &[UP, missing(), missing()]);
        world.restart();
        (0..3).for_each(|r| world.set_status(r, AgentStatus::Connected));
        (1..3).for_each(|r| way(&mut world, r));
        assert_eq!(state(&world), (Status::Unknown, None, 1));
        (1..3).for_each(|r| world.set_status(r, AgentStatus::Lost(world.now)));
        world.advance_with(secs(300), &[UP]);
        assert_eq!(state(&world), (Status::Up, None, 1));
    }
}

#[test]
fn declined_results_are_not_part_of_a_later_streak() {
    let mut world = world_of("nas.lan");
    world.save(|it| it.spec.successes = NonZeroU8::new(3).unwrap());
    world.advance_with(secs(600), &[UP, missing(), missing()]);
    world.report(1, &UP);
    world.report(2, &down());
    assert_eq!((world.votes(), world.scope()), ((1, 2), None));
}
