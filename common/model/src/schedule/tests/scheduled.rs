//! Scheduled check times, and how edits affect them.

use super::*;
use crate::schedule::scheduler::START_STEP;

#[test]
fn a_new_monitor_is_checked_immediately_and_then_on_schedule() {
    let mut world = World::new(Limits::default());
    let begin = world.now;
    world.assign(vec![assignment(1, secs(30))]);
    assert_eq!(world.starts_of(1).len(), 1);
    world.advance(secs(90));
    let starts = world.starts_of(1);
    let grid = grid(1, secs(30));
    assert_eq!(starts[0].run, Run::Slot(begin.wall));
    assert_eq!(starts.len(), 4, "{starts:?}");
    for start in &starts[1..] {
        let Run::Slot(slot) = start.run else {
            panic!("expected a scheduled run")
        };
        assert_eq!(grid.at_or_before(slot), slot);
        let most = START_STEP + millis(1);
        assert!(start.wall.since(slot) <= most && start.lateness <= most);
    }
    assert!(world.missed.is_empty());
}

#[test]
fn a_first_check_does_not_delay_or_replace_the_next_slot() {
    for n in 0..50 {
        for duration in [millis(20), secs(29)] {
            let mut world = World::new(Limits::default());
            world.check_duration = duration;
            let slot = grid(n, secs(30)).after(world.now.wall);
            world.assign(vec![assignment(n, secs(30))]);
            world.advance(secs(31));
            let second = world.starts_of(n)[1];
            assert_eq!(second.run, Run::Slot(slot), "monitor {n}");
            assert!(second.lateness <= START_STEP + millis(1), "{second:?}");
            assert!(world.overloaded.is_empty());
        }
    }
}

#[test]
fn a_new_phase_does_not_postpone_the_next_check() {
    let replica = |replica| Assignment {
        place: Place::new(0, 1, replica, 2).unwrap(),
        ..assignment(1, secs(30))
    };
    for moved_after in 31..61 {
        let mut world = World::new(Limits::default());
        world.assign(vec![replica(1)]);
        world.advance(secs(moved_after));
        world.assign(vec![replica(0)]);
        world.advance(secs(90));
        for pair in world.starts_of(1).windows(2) {
            let gap = pair[1].at.saturating_sub(pair[0].at);
            assert!(gap <= secs(30) + START_STEP, "{pair:?}");
        }
    }
}

#[test]
fn many_new_monitors_are_spread_over_at_most_one_interval() {
    let mut world = World::new(Limits::default());
    let begin = world.now.monotonic;
    world.assign((0..3000).map(|n| assignment(n, secs(5))).collect());
    assert!(world.starts.len() < 10);
    world.advance(secs(5));
    let first: HashSet<_> = world.starts.iter().map(|start| start.monitor).collect();
    assert_eq!(first.len(), 3000);
    assert!(world.starts_between(begin, begin + millis(100)) <= 100);
}

#[test]
fn scheduled_runs_are_coalesced_and_never_early() {
    let mut world = World::new(Limits::default());
    world.assign((0..3000).map(|n| assignment(n, secs(5))).collect());
    world.advance(secs(5));
    world.starts.clear();
    world.advance(secs(5));
    let times: HashSet<_> = world.starts.iter().map(|start| start.at).collect();
    assert!(
        world.starts.len() >= 3000 && times.len() <= 1000,
        "{times:?}"
    );
    for start in &world.starts {
        let Run::Slot(slot) = start.run else {
            panic!("expected a scheduled run")
        };
        assert!(slot <= start.wall && start.wall.since(slot) < START_STEP);
    }
}

#[test]
fn restart_and_failover_do_not_move_the_slots() {
    let mut first = World::new(Limits::default());
    let mut second = World::new(Limits::default());
    first.assign(vec![assignment(1, secs(10))]);
    first.advance(secs(60));
    second.sleep(millis(23_456));
    second.assign(vec![assignment(1, secs(10))]);
    second.advance(secs(40));
    let slots = |world: &World| world.planned_slots()[&id(1)].clone();
    let common = slots(&first).intersection(&slots(&second)).count();
    assert!(common >= 2, "both schedulers use the same slots");
}

#[test]
fn an_edit_that_keeps_the_check_hash_and_grid_does_not_affect_the_schedule() {
    let mut world = World::new(Limits::default());
    world.assign(vec![assignment(1, secs(10))]);
    world.advance(secs(25));
    let before = world.starts.len();
    let wake = world.scheduler.next_wake();
    let mut edited = assignment(1, secs(10));
    edited.spec_hash = 77;
    world.assign(vec![edited.clone()]);
    world.assign(vec![edited]);
    assert_eq!(world.starts.len(), before);
    assert_eq!(world.scheduler.next_wake(), wake);
}

#[test]
fn a_new_check_hash_triggers_an_immediate_check() {
    let mut world = World::new(Limits::default());
    world.check_duration = secs(5);
    world.assign(vec![assignment(1, secs(60))]);
    world.advance(secs(1));
    let mut edited = assignment(1, secs(60));
    edited.check_hash = CheckHash(2);
    world.assign(vec![edited]);
    let starts = world.starts_of(1);
    assert_eq!(
        starts.len(),
        2,
        "the new check does not wait for the running one"
    );
    assert_eq!(starts[1].check_hash, CheckHash(2));
}

#[test]
fn another_interval_takes_effect_with_the_next_slot() {
    let mut world = World::new(Limits::default());
    world.assign(vec![assignment(1, secs(3600))]);
    world.advance(secs(10));
    world.assign(vec![assignment(1, secs(10))]);
    assert_eq!(world.starts_of(1).len(), 1, "the check hash is unchanged");
    world.advance(secs(20));
    assert_eq!(world.starts_of(1).len(), 3);
}

#[test]
fn an_unassigned_monitor_stops_and_is_checked_immediately_when_reassigned() {
    let mut world = World::new(Limits::default());
    world.assign(vec![assignment(1, secs(10)), assignment(2, secs(10))]);
    world.advance(secs(1));
    world.on(Input::Unassign(vec![id(1)]));
    world.assign(vec![assignment(2, secs(10))]);
    assert_eq!(world.scheduler.monitors(), 1);
    world.advance(secs(60));
    assert_eq!(world.starts_of(1).len(), 1);
    world.assign(vec![assignment(1, secs(10))]);
    assert_eq!(world.starts_of(1).len(), 2);
    world.on(Input::Unassign(vec![id(1), id(2), id(3)]));
    assert_eq!(world.scheduler.monitors(), 0);
}

#[test]
fn regions_are_spread_evenly_over_the_interval() {
    let mut slots = Vec::new();
    for rank in 0..3 {
        let mut world = World::new(Limits::default());
        let mut one = assignment(1, secs(30));
        one.place = Place::new(rank, 3, 0, 1).unwrap();
        world.assign(vec![one]);
        world.advance(secs(75));
        let last = world.starts_of(1).last().unwrap().wall.as_millis();
        slots.push(last.rem_euclid(30_000) / 10);
    }
    slots.sort_unstable();
    assert_eq!(slots[1] - slots[0], 1000);
    assert_eq!(slots[2] - slots[1], 1000);
}
