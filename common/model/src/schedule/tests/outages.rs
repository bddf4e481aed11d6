//! Many checks that hang at the same time.

use super::*;

const EVERY: Duration = secs(30);
const HOST: &str = "shared.example.org";
/// The number of a monitor that never hangs.
const HEALTHY: u16 = 1000;

/// A world in which the monitors below [`HEALTHY`] have just begun to hang.
fn outage(checks: u32, monitors: impl Iterator<Item = Assignment>) -> World {
    let mut world = World::new(Limits {
        checks,
        ..Limits::default()
    });
    world.assign(monitors.collect());
    world.advance(EVERY);
    world.starts.clear();
    world.hanging_below = HEALTHY;
    world
}

/// 400 hosts hang, and [`HEALTHY`] has just had its turn.
fn overload_with_a_passed_check() -> World {
    let mut world = outage(42, (600..=HEALTHY).map(|n| assignment(n, EVERY)));
    world.advance(HANG);
    world.starts.clear();
    let had_turn = (0..200).any(|_| {
        world.advance(secs(1));
        !world.starts_of(HEALTHY).is_empty()
    });
    assert!(had_turn);
    world.advance(secs(1));
    world
}

fn punctual_starts(world: &World, n: u16) -> usize {
    let starts = world.starts_of(n).into_iter();
    starts.filter(|start| start.lateness < millis(10)).count()
}

fn request(nonce: u64, target: Target) -> Input {
    Input::Request(CheckRequest {
        nonce,
        result_only: matches!(target, Target::Inline(_)),
        target,
        count: 1,
        spacing: secs(1),
        delay: Duration::ZERO,
        timeout: Some(HANG),
    })
}

#[test]
fn hanging_checks_of_one_host_delay_no_check() {
    let mut world = outage(512, (800..1200).map(|n| on_host(n, EVERY, HOST)));
    world.advance(EVERY * 4);
    assert!((800..1200).all(|n| punctual_starts(&world, n) == 4));
    assert_eq!(world.scheduler.overload(world.now), None);
}

#[test]
fn one_host_cannot_take_the_whole_capacity() {
    let hanging = (0..600).map(|n| on_host(n, EVERY, HOST));
    let mut world = outage(30, hanging.chain([assignment(HEALTHY, EVERY)]));
    for _ in 0..12 {
        let nonce = world.now.monotonic.as_secs();
        (0..50).for_each(|n| world.on(request(nonce, Target::Assigned(id(n)))));
        world.advance(HANG);
    }
    assert_eq!(punctual_starts(&world, HEALTHY), 4);
}

#[test]
fn one_project_cannot_take_the_whole_capacity() {
    let other = Assignment {
        project: 1,
        ..assignment(HEALTHY, EVERY)
    };
    let mut world = outage(30, (0..600).map(|n| assignment(n, EVERY)).chain([other]));
    world.advance(EVERY * 4 + HANG);
    assert!(world.starts_of(HEALTHY).len() >= 4);
    assert!(
        world
            .overloaded
            .iter()
            .all(|run| run.monitor != id(HEALTHY))
    );
}

#[test]
fn failing_monitors_yield_to_healthy_ones_and_take_turns() {
    let mut world = outage(30, (800..=HEALTHY).map(|n| on_host(n, EVERY, HOST)));
    world.advance(EVERY * 10);
    world.starts.clear();
    world.advance(EVERY * 6);
    assert_eq!(punctual_starts(&world, HEALTHY), 6);
    assert_eq!(world.planned_slots().len(), 201);
}

#[test]
fn a_monitor_that_passes_during_an_overload_misses_no_later_check() {
    let mut world = overload_with_a_passed_check();
    world.starts.clear();
    world.advance(EVERY * 4);
    assert!(world.starts_of(HEALTHY).len() >= 4);
}

#[test]
fn a_monitor_that_passed_during_an_overload_is_confirmed_first() {
    let mut world = overload_with_a_passed_check();
    (600..=HEALTHY).for_each(|n| world.on(request(1, Target::Assigned(id(n)))));
    world.starts.clear();
    world.advance(HANG);
    let mut starts = world.starts.iter();
    let first = starts.find(|start| matches!(start.run, Run::OnDemand { .. }));
    assert_eq!(first.map(|start| start.monitor), Some(id(HEALTHY)));
}

#[test]
fn a_new_outage_during_an_overload_is_checked_until_it_is_confirmed() {
    let mut world = overload_with_a_passed_check();
    world.hanging_below = HEALTHY + 1;
    world.starts.clear();
    world.advance(EVERY * 2 + HANG);
    assert_eq!(world.starts_of(HEALTHY).len(), 2);
}

#[test]
fn responsive_monitors_starve_no_other_monitor() {
    let mut world = outage(3, (990..3000).map(|n| assignment(n, EVERY)));
    world.advance(EVERY * 4);
    world.starts.clear();
    world.advance(EVERY * 20);
    assert!(!world.overloaded.is_empty());
    assert_eq!(world.planned_slots().len(), 2010);
}

#[test]
fn equally_fast_monitors_take_turns_during_an_overload() {
    let mut world = outage(2, (HEALTHY..3000).map(|n| assignment(n, EVERY)));
    world.advance(EVERY * 2);
    world.starts.clear();
    world.advance(EVERY * 4);
    assert!(!world.overloaded.is_empty());
    assert_eq!(world.planned_slots().len(), 2000);
}

#[test]
fn slow_healthy_monitors_do_not_starve_a_failing_one() {
    let mut world = outage(30, (999..1300).map(|n| on_host(n, EVERY, HOST)));
    world.advance(EVERY * 3);
    world.check_duration = secs(9);
    world.advance(EVERY * 3 + HANG);
    assert!(world.starts_of(999).len() >= 6);
}

#[test]
fn an_overload_is_reported_while_it_lasts() {
    let mut world = outage(30, (0..300).map(|n| assignment(n, EVERY)));
    assert_eq!(world.scheduler.overload(world.now), None);
    world.advance(EVERY);
    assert!(world.scheduler.overload(world.now).is_some());
    world.hanging_below = 0;
    world.advance(EVERY * 3);
    assert_eq!(world.scheduler.overload(world.now), None);
}

#[test]
fn every_monitor_can_be_confirmed_at_the_same_time() {
    let mut world = outage(5000, (0..1500).map(|n| on_host(n, EVERY, HOST)));
    (0..1500).for_each(|n| world.on(request(1, Target::Assigned(id(n)))));
    assert_eq!(world.starts.len(), 1500);
}

#[test]
fn manual_checks_are_limited_per_host() {
    let mut world = World::new(Limits::default());
    (0..30).for_each(|nonce| world.on(request(nonce, Target::Inline(check(HOST)))));
    world.advance(secs(1));
    assert_eq!((world.peak, world.starts.len()), (10, 30));
}

#[test]
fn running_out_of_descriptors_reduces_the_capacity_for_a_minute() {
    let mut world = outage(512, (0..300).map(|n| assignment(n, EVERY)));
    world.advance(HANG);
    let (_, (mut ticket, _)) = world.running.pop_last().unwrap();
    let exhausted_at = world.running.len();
    ticket.record(&Outcome::Inconclusive(Reason::new(
        ReasonCode::AgentDescriptors,
        "",
    )));
    world.on(Input::Finished(ticket));
    world.advance(EVERY);
    assert!(world.running.len() <= exhausted_at * 3 / 4);
    world.advance(EVERY * 3);
    assert!(world.running.len() >= exhausted_at);
}

#[test]
fn checks_that_run_out_of_descriptors_together_reduce_the_capacity_once() {
    let running_after = |failures: usize| {
        let mut world = outage(512, (0..300).map(|n| assignment(n, EVERY)));
        world.advance(HANG);
        let reason = Reason::new(ReasonCode::AgentDescriptors, "");
        for _ in 0..failures {
            let (_, (mut ticket, _)) = world.running.pop_first().unwrap();
            ticket.record(&Outcome::Inconclusive(reason.clone()));
            world.on(Input::Finished(ticket));
        }
        world.advance(EVERY);
        world.running.len()
    };
    assert_eq!(running_after(50), running_after(1));
}

#[test]
fn a_confirmation_that_adds_a_vote_goes_before_a_repeated_one() {
    let daily = (0..3).map(|n| assignment(n, secs(86_400)));
    let mut world = outage(2, daily);
    for (nonce, n, wait) in [
        (1, 0, HANG),
        (2, 1, secs(5)),
        (3, 0, millis(100)),
        (4, 2, secs(5)),
    ] {
        world.on(request(nonce, Target::Assigned(id(n))));
        world.advance(wait);
    }
    let order: Vec<_> = world.starts.iter().map(|start| start.monitor).collect();
    assert_eq!(order, [id(0), id(1), id(2)]);
}

#[test]
fn a_batch_of_new_monitors_queues_behind_the_existing_ones() {
    for (checks, interval) in [(64, EVERY), (64, secs(600)), (20, EVERY), (20, secs(600))] {
        let mut world = outage(checks, (HEALTHY..1010).map(|n| assignment(n, EVERY)));
        let batch = (0..750).map(|n| assignment(n, interval));
        world.assign(batch.collect());
        world.advance(EVERY * 3 + HANG);
        assert!(world.scheduler.overload(world.now).is_some());
        assert!((HEALTHY..1010).all(|n| world.starts_of(n).len() >= 3));
    }
}

#[test]
fn a_monitor_that_is_added_during_an_overload_is_checked_first() {
    let mut world = outage(30, (0..400).map(|n| assignment(n, EVERY)));
    world.advance(EVERY);
    world.assign(vec![assignment(HEALTHY, EVERY)]);
    world.advance(HANG + secs(1));
    assert!(!world.starts_of(HEALTHY).is_empty());
}

#[test]
fn a_short_interval_does_not_fall_between_the_timeouts_of_hanging_checks() {
    for interval in [secs(2), secs(5), HANG] {
        let hanging = (0..400).map(|n| assignment(n, EVERY));
        let healthy = (HEALTHY..1010).map(|n| assignment(n, interval));
        let mut world = outage(30, hanging.chain(healthy));
        // 24 permits give each monitor one turn in this time.
        world.advance(HANG * 19);
        for _ in 0..3 {
            world.starts.clear();
            world.advance(HANG * 2);
            assert!((HEALTHY..1010).all(|n| !world.starts_of(n).is_empty()));
        }
    }
}
