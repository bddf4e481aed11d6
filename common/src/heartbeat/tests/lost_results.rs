//! Tests runs whose result may have been lost to coordinator downtime.

use super::*;

fn daily() -> World {
    let draft = HeartbeatDraft {
        max_run: Some(secs(25)),
        ..every(hours(24))
    };
    World::begin(&draft, at("2026-11-25T02:00:00Z"))
}

fn lose_result(world: &mut World) {
    world.send_for_run(Signal::Start, Some(&world.seq.to_string()));
    world.down_for(secs(40));
    world.restart();
}

#[test]
fn a_lost_result_is_unobserved_and_a_later_run_overruns_as_usual() {
    let mut world = daily();
    lose_result(&mut world);
    world.advance(hours(1));
    assert!(world.incidents.is_empty() && world.state.unobserved().is_some());
    world.send(Signal::Start);
    assert_eq!(world.state.unobserved(), None);
    world.advance(secs(26));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatOverrun);
}

#[test]
fn a_job_that_has_pinged_since_the_downtime_is_not_unobserved() {
    let mut world = daily();
    lose_result(&mut world);
    world.success();
    world.advance(hours(1));
    assert!(world.incidents.is_empty() && world.state.unobserved().is_none());
}

#[test]
fn two_separate_downtimes_between_results_excuse_runs() {
    for (apart, expected) in [(mins(1), [0, 0, 0]), (hours(1), [0, 0, 1])] {
        let mut world = daily();
        for incidents in expected {
            lose_result(&mut world);
            world.advance(apart);
            assert_eq!(world.incidents.len(), incidents);
        }
    }
}

#[test]
fn nightly_downtime_does_not_extend_a_hung_run_forever() {
    let mut world = daily();
    world.save(|it| it.spec.max_run = Some(hours(30)));
    world.send(Signal::Start);
    for _ in 0..4 {
        world.down_for(secs(40));
        world.advance(hours(24));
    }
    assert!(world.state.is_failing() || world.state.unobserved().is_some());
}
