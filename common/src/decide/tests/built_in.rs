//! Built-in regions. Regions 0 to 2 are built in, and 3 and 4 are remote.

use super::*;

const UP: Outcome = Outcome::Up;

fn connect(world: &mut World) {
    world.state.set_built_in(&(0..3).map(region).collect());
    (0..5).for_each(|r| world.set_status(r, AgentStatus::Connected));
}

fn after_passes(regions: usize) -> World {
    let mut world = World::without_agents(monitor(5), Durable::default());
    connect(&mut world);
    world.advance_with(secs(30), &vec![UP; regions]);
    world
}

fn quorum(world: &World) -> (u8, usize) {
    let view = world.state.view(world.now);
    (view.required, view.eligible_regions())
}

#[test]
fn two_remote_regions_open_an_incident_and_are_not_outvoted() {
    let mut world = after_passes(5);
    world.advance_with(secs(90), &[UP, UP, UP, down(), down()]);
    assert_eq!(
        (world.scope(), world.state.outvoted()),
        (Some(Scope::Global), &[][..])
    );
    world.report_all(&UP);
    assert_eq!(world.scope(), None);
}

#[test]
fn the_built_in_regions_alone_open_no_global_incident() {
    let mut world = after_passes(5);
    world.advance_with(secs(600), &[down(), down(), down(), UP, UP]);
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![0])
    );
}

#[test]
fn all_regions_count_until_two_remote_ones_have_passed() {
    let mut world = after_passes(4);
    assert_eq!(quorum(&world), (3, 5));
    let mut lan = after_passes(3);
    lan.advance_with(secs(90), &[UP, UP, UP, down(), down()]);
    assert_eq!((lan.scope(), quorum(&lan)), (None, (3, 5)));
    world.report(4, &UP);
    assert_eq!(quorum(&world), (2, 3));
    world.save(|it| it.spec.quorum = Policy::All);
    assert_eq!(quorum(&world), (3, 3));
    world.save(|it| it.spec.quorum = Policy::Any);
    assert_eq!(quorum(&world), (1, 5));
}

#[test]
fn disconnections_and_restarts_keep_the_quorum_and_a_changed_target_resets_it() {
    let mut world = after_passes(5);
    world.restart();
    connect(&mut world);
    (3..5).for_each(|r| world.set_status(r, AgentStatus::Lost(world.now)));
    assert_eq!(quorum(&world), (2, 3));
    world.save(|it| it.spec.kind = kind("https://example.org"));
    assert_eq!(quorum(&world), (3, 5));
}

#[test]
fn an_edit_that_keeps_the_target_reports_no_recovery_even_after_a_crash() {
    let ways: [fn(&mut World); 3] = [
        |world| world.save(|it| it.spec.timeout = secs(6)),
        |world| {
            world.save(|it| it.spec.timeout = secs(6));
            world.restart();
        },
        |world| {
            // The coordinator crashes between the commits of the edit and of the state.
            world.monitor.spec.timeout = secs(6);
            world.restart();
        },
    ];
    let outage = [UP, UP, UP, down(), down()];
    for way in ways {
        let mut world = after_passes(5);
        world.advance_with(secs(90), &outage);
        way(&mut world);
        connect(&mut world);
        world.advance_with(secs(300), &outage);
        assert_eq!(
            (world.scope(), quorum(&world)),
            (Some(Scope::Global), (2, 3))
        );
    }
}
