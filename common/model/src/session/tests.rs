//! Tests of both ends over a simulated, ordered connection that can stall or drop at any time.
//!
//! The simulated coordinator keeps committed results (`durable`). It loses pending writes on
//! restart, and everything when it is restored from an empty backup.

use std::time::Duration;

use proptest::prelude::*;

use super::agent::Limits;
use super::coordinator;
use super::messages::{AgentMessage, CloseReason};
use super::testing::{batch, down, result};

mod world;

use world::{Step, World, step};

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn both_ends_converge_after_network_faults_and_no_acked_result_is_lost(
        steps in proptest::collection::vec(step(), 1..120),
    ) {
        let limits = Limits::DEFAULT;
        let mut world = World::new(limits);
        for step in steps {
            world.take(step);
            world.check_bounds(limits)?;
        }
        world.settle();
        prop_assert!(world.agent.is_connected());
        prop_assert_eq!(world.agent.position(), Some(world.position()));
        let in_force: Vec<_> = world.applied.values().collect();
        prop_assert_eq!(in_force, world.fleet.values().collect::<Vec<_>>());
        prop_assert_eq!(world.agent.unacked(), 0, "every result is acknowledged");
        // An acked result that a restore lost is less than five minutes old, so it is resent unless
        // its monitor was removed.
        let lost = world.acked.difference(&world.durable).count();
        prop_assert!(lost == 0 || lost <= world.refused, "{lost} acked results are lost");
        let settled = world.durable.len() + world.refused;
        prop_assert!(settled as u64 >= world.produced, "every result is stored or rejected");
        prop_assert_eq!(world.agent.dropped(), 0);
    }

    #[test]
    fn the_result_buffer_is_bounded_and_dropped_results_are_counted(
        steps in proptest::collection::vec(step(), 1..120),
    ) {
        let limits = Limits { count: 16, bytes: usize::MAX };
        let mut world = World::new(limits);
        for step in steps {
            world.take(step);
            world.check_bounds(limits)?;
        }
        world.settle();
        prop_assert_eq!(world.agent.unacked(), 0, "every result is acknowledged");
        // A full buffer may evict acked results before their five minutes are over.
        let stored = world.durable.union(&world.acked).count();
        let settled = (stored + world.refused) as u64 + world.agent.dropped();
        prop_assert!(settled >= world.produced);
    }
}

#[test]
fn a_lost_delta_is_repaired_within_two_keepalives() {
    let mut world = World::new(Limits::DEFAULT);
    world.settle();
    world.take(Step::LoseDelta(1));
    let lost_at = world.now;
    while world.agent.position() != Some(world.position()) {
        world.wait(Duration::from_millis(100));
        world.take(Step::Deliver(5));
        assert!(
            world.now.since(lost_at)
                <= coordinator::KEEPALIVE_INTERVAL * 2 + Duration::from_secs(1)
        );
    }
}

#[test]
fn nothing_of_a_fenced_session_reaches_the_engine() {
    let mut world = World::new(Limits::DEFAULT);
    world.take(Step::Save(1));
    world.settle();
    let mut effects = Vec::new();
    let mut fenced = world.coordinator.take().unwrap();
    fenced.on(
        coordinator::Input::Leave(CloseReason::Replaced),
        world.now,
        &mut effects,
    );
    effects.clear();
    let late = result(1, down(), world.now);
    let batch = batch(1, world.now, vec![late]);
    let late = coordinator::Input::Received(AgentMessage::Results(batch));
    fenced.on(late, world.now, &mut effects);
    assert!(effects.is_empty());
}
