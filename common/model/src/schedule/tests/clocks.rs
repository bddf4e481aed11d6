//! Process suspension and wall clock steps.

use super::*;
use crate::schedule::scheduler::START_STEP;

const N: u16 = 200;

fn steady(interval: Duration) -> World {
    let mut world = World::new(Limits::default());
    world.assign((0..N).map(|n| assignment(n, interval)).collect());
    world.advance(interval * 3);
    world
}

#[test]
fn missed_slots_are_skipped_and_reported_not_replayed() {
    let mut world = steady(secs(10));
    let before = world.starts.len();
    world.sleep(secs(600));
    world.on(Input::Tick);
    let woke = world.now.monotonic;
    assert_eq!(world.starts.len(), before, "no burst of checks starts");
    let reported: u64 = world.missed.iter().map(|(_, _, _, count)| count).sum();
    assert!((u64::from(N) * 59..=u64::from(N) * 61).contains(&reported));
    world.advance(secs(10));
    assert!(world.starts_between(woke, woke + secs(10)) <= usize::from(N));
    for n in 0..N {
        assert!(
            world.starts_of(n).last().unwrap().at >= woke,
            "monitor {n} is still scheduled"
        );
    }
}

#[test]
fn a_wall_clock_step_causes_no_burst_and_no_future_slot() {
    for step in [3_600_000, -3_600_000, 4_000, -4_000, 700, -700] {
        let mut world = steady(secs(10));
        let before = world.now.monotonic;
        world.step_wall(step);
        world.on(Input::Tick);
        // `World` asserts that no started slot is in the future.
        world.advance(secs(40));
        for second in 0..40 {
            let from = before + secs(second);
            let starts = world.starts_between(from, from + secs(1));
            assert!(
                starts <= usize::from(N) / 3,
                "{starts} within second {second} of {step}"
            );
        }
        let last: Vec<_> = (0..N)
            .map(|n| *world.starts_of(n).last().unwrap())
            .collect();
        for (n, start) in (0..N).zip(last) {
            assert_eq!(
                start.run,
                Run::Slot(grid(n, secs(10)).at_or_before(start.wall))
            );
            assert!(
                start.at + secs(11) > world.now.monotonic,
                "the monitor is still scheduled"
            );
        }
    }
}

#[test]
fn lateness_uses_the_monotonic_clock() {
    let mut world = steady(secs(10));
    world.step_wall(5_000);
    world.starts.clear();
    world.advance(secs(30));
    let most = START_STEP + millis(2);
    assert!(world.starts.iter().all(|start| start.lateness <= most));
}
