//! Tests repeated short downtimes, and incidents across backward clock steps.

use super::*;
use HeartbeatStatus::{Down, Up};

const BEGIN: &str = "2026-11-25T10:00:00Z";

#[test]
fn repeated_short_downtimes_eventually_report_an_unobserved_miss() {
    for every_span in [secs(10), mins(5), hours(1), hours(25)] {
        let mut world = World::begin(&every(every_span), at(BEGIN));
        world.success();
        let most = every_span + MOVED_MAX.max(every_span / 2);
        // The coordinator is up for only one second between downtimes.
        while world.state.durable().unobserved.is_none() {
            world.down_for(DOWNTIME_SHORT_MAX);
            world.advance(secs(1));
            assert!(world.incidents.is_empty());
            let silent = world.now.since(at(BEGIN));
            assert!(silent <= most + mins(1), "{every_span:?}: {silent:?}");
        }
        let silent = world.now.since(at(BEGIN));
        assert!(silent >= most - mins(1), "{every_span:?}: {silent:?}");
        // Once the coordinator stays up, the next miss alerts.
        world.advance(every_span + secs(1));
        assert_eq!(world.status(), Down);
    }
}

#[test]
fn no_incident_starts_in_the_future_after_a_clock_is_set_back() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.success();
    world.send(Signal::Fail);
    world.advance(mins(10));
    world.success();
    let ended = world.now;
    assert_eq!(world.state.durable().incidents.last_ended_at, Some(ended));
    world.advance(mins(5));
    world.now = world.now - hours(3);
    world.apply(Input::SetBack(hours(3))).unwrap();
    let as_long_ago = Some(ended - hours(3));
    assert_eq!(world.state.durable().incidents.last_ended_at, as_long_ago);
    world.advance(mins(1));
    world.effects.clear();
    let failed = world.now;
    // The earlier incident keeps its original timestamps, so exclude it from the overlap check.
    world.incidents.clear();
    world.send(Signal::Fail);
    assert_eq!(world.open().started_at, failed);
    world.advance(mins(1));
    world.success();
    assert_eq!(world.status(), Up);
}

#[test]
fn a_clock_set_back_during_an_incident_leaves_no_future_timestamps() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.send(Signal::Fail);
    world.advance(mins(10));
    world.now = world.now - hours(3);
    world.apply(Input::SetBack(hours(3))).unwrap();
    world.advance(mins(1));
    world.success();
    let closed = world.now;
    assert_eq!(world.status(), Up);
    assert_eq!(world.state.durable().incidents.last_ended_at, Some(closed));
    world.incidents.clear();
    world.advance(mins(1));
    world.send(Signal::Fail);
    assert_eq!(world.open().started_at, closed + mins(1));
}
