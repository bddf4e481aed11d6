//! Tests that wall clock steps neither age nor renew votes, and fire no timer early.

use std::assert_matches;

use super::*;

const UP: Outcome = Outcome::Up;

/// Steps the coordinator's clock. Results carry relative ages, so their times move with it.
fn set_clock(world: &mut World, by_secs: i64) {
    world.state.clock_set(by_secs * 1000);
    world.now = world.now.moved(by_secs * 1000);
}

#[test]
fn a_clock_set_back_hides_no_outage() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(60), &[UP, UP, UP]);
    set_clock(&mut world, -120);
    world.advance(secs(1));
    world.report_all(&down());
    assert_eq!(world.status(), Status::Down);
}

#[test]
fn a_clock_set_back_after_an_outage_does_not_hide_the_next() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    for outcome in [down(), UP] {
        world.report_all(&outcome);
        world.advance(secs(30));
    }
    assert_eq!(world.scope(), None);
    set_clock(&mut world, -600);
    world.report_all(&down());
    assert_eq!(world.scope(), Some(Scope::Global));
    world.advance(secs(30));
    world.report_all(&UP);
    world.advance(secs(30));
    // The same holds if the clock is set back while the coordinator is stopped.
    world.now = world.now - secs(600);
    world.restart();
    for r in 0..3 {
        world.set_status(r, AgentStatus::Connected);
    }
    for _ in 0..2 {
        world.advance(secs(30));
        world.report_all(&down());
    }
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn a_clock_set_forward_does_not_lengthen_a_failure() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.advance(secs(8));
    set_clock(&mut world, 600);
    world.report(0, &down());
    world.advance(secs(1));
    world.report(0, &down());
    assert_eq!((world.votes(), world.scope()), ((1, 2), None));
    world.advance_with(secs(240), &[down(), UP, UP]);
    assert_eq!(world.scope(), None);
    world.advance_with(secs(90), &[down(), UP, UP]);
    assert_eq!(
        world.scope(),
        Some(Scope::Regional),
        "a regional incident opens after five minutes"
    );
}

#[test]
fn a_clock_step_does_not_age_votes() {
    for by in [-86_400, 86_400] {
        let mut world = World::up(monitor(3));
        let since = world.state.status_summary().since;
        set_clock(&mut world, by);
        world.on(Input::Tick).unwrap();
        assert_eq!((world.votes(), world.status()), ((0, 3), Status::Up));
        assert_eq!(world.state.status_summary().since, since.moved(by * 1000));
        world.advance(secs(80));
        assert_eq!(world.votes(), (0, 0), "a clock step does not renew a vote");
    }
}

#[test]
fn a_stored_result_from_the_future_does_not_hide_a_recovery() {
    let mut world = World::global();
    world.restart();
    for region in 0..3 {
        world.set_status(region, AgentStatus::Connected);
    }
    let at = world.now + secs(5);
    let stored = world.result(agent(0, 0), at, Run::Slot(at), &down());
    world.on(Input::Replay(&stored)).unwrap();
    world.on(Input::Replayed).unwrap();
    world.advance(secs(1));
    world.report_all(&UP);
    assert_eq!((world.status(), world.scope()), (Status::Up, None));
}

#[test]
fn a_clock_step_stores_the_flapping_history_immediately() {
    let mut world = World::global();
    world.advance_with(secs(60), &[UP, UP, UP]);
    assert_eq!(world.scope(), None);
    world.effects.clear();
    set_clock(&mut world, 7200);
    world.advance(Duration::ZERO);
    assert_matches!(world.effects[..], [Effect::Save]);
}
