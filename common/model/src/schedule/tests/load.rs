//! Concurrency limits, lateness and overload.

use super::*;
use crate::schedule::scheduler::START_STEP;

fn limits(checks: u32, per_destination: u32) -> Limits {
    Limits {
        checks,
        per_destination,
    }
}

#[test]
fn the_concurrency_limit_is_never_exceeded() {
    let mut world = World::new(limits(2, 10));
    world.check_duration = millis(100);
    world.assign((0..50).map(|n| assignment(n, secs(10))).collect());
    world.advance(secs(60));
    assert_eq!(world.peak, 2);
    assert!(
        world.overloaded.is_empty(),
        "the scheduler is not overloaded"
    );
    assert!(world.starts.iter().any(|start| start.lateness > millis(50)));
    assert!(world.scheduler.take_load().lateness_max > millis(50));
}

#[test]
fn one_slow_host_holds_up_only_its_own_monitors() {
    let mut world = World::new(limits(100, 2));
    world.check_duration = secs(3);
    let slow = (0..20).map(|n| on_host(n, secs(10), "slow.example.org"));
    let others = (20..40).map(|n| assignment(n, secs(10)));
    world.assign(slow.chain(others).collect());
    world.advance(secs(30));
    let concurrent = |start: &Started| {
        let during = start.at..start.at + world.check_duration;
        let slow = world.starts.iter().filter(|other| other.monitor < id(20));
        slow.filter(|other| during.contains(&other.at)).count()
    };
    assert_eq!(world.starts.iter().map(concurrent).max(), Some(2));
    for n in 20..40 {
        assert!(
            world
                .starts_of(n)
                .iter()
                .all(|start| start.lateness <= START_STEP + millis(1))
        );
    }
    assert!(world.overloaded.iter().all(|run| run.monitor < id(20)));
}

#[test]
fn a_check_that_cannot_start_in_time_ends_as_overload() {
    let mut world = World::new(limits(1, 10));
    world.check_duration = secs(60);
    world.assign(vec![assignment(1, secs(10)), assignment(2, secs(10))]);
    world.advance(secs(59));
    assert_eq!(world.starts_of(1).len(), 1);
    assert_eq!(world.starts_of(2).len(), 0);
    let of_second = world.overloaded.iter().filter(|run| run.monitor == id(2));
    assert!(of_second.clone().count() >= 4);
    for run in of_second {
        assert!(run.lateness >= secs(5) && run.lateness <= millis(10_001));
    }
    let load = world.scheduler.take_load();
    assert!(load.skipped >= 8 && load.running == 1);
}

#[test]
fn every_slot_is_started_or_reported_as_overloaded_or_missed() {
    let mut world = World::new(limits(2, 10));
    world.check_duration = millis(700);
    let begin = world.now.wall;
    world.assign((0..12).map(|n| assignment(n, secs(3))).collect());
    world.advance(secs(20));
    world.sleep(secs(17));
    world.on(Input::Tick);
    world.advance(secs(31));
    let end = world.now.wall - secs(5);
    for n in 0..12 {
        let mut seen: Vec<_> = world.planned_slots()[&id(n)].iter().copied().collect();
        let overloaded = world.overloaded.iter().filter(|run| run.monitor == id(n));
        seen.extend(overloaded.filter_map(|run| match run.run {
            Run::Slot(slot) => Some(slot),
            Run::OnDemand { .. } => None,
        }));
        for (monitor, first, last, count) in &world.missed {
            if *monitor == id(n) {
                let slots = (0u32..).map(|k| *first + secs(3) * k);
                let slots: Vec<_> = slots.take_while(|slot| slot <= last).collect();
                assert_eq!(slots.len() as u64, *count);
                seen.extend(slots);
            }
        }
        // A first check replaces a slot that is still waiting for a permit.
        let mut slot = grid(n, secs(3)).after(begin + secs(5));
        while slot < end {
            let times = seen.iter().filter(|other| **other == slot).count();
            assert_eq!(times, 1, "slot {slot} of monitor {n}");
            slot = slot + secs(3);
        }
    }
}

#[test]
fn edits_of_a_waiting_monitor_do_not_accumulate_stale_entries() {
    let mut world = World::new(limits(1, 1));
    world.check_duration = secs(3600);
    world.assign(vec![assignment(1, secs(3600))]);
    for n in 0..10_000 {
        let mut edited = assignment(2, secs(3600));
        edited.check_hash = CheckHash(n);
        world.assign(vec![edited]);
    }
    assert_eq!(world.scheduler.take_load().waiting, 1);
    assert!(world.scheduler.timers.len() < 2_000);
    assert!(world.scheduler.first.len() <= 1);
}

#[test]
fn a_recurring_cpu_shortage_is_reported_until_it_ends() {
    let at = |seconds| Now {
        wall: crate::time::Time::EPOCH,
        monotonic: secs(seconds),
    };
    let mut scheduler = Scheduler::new(Limits::default(), SCRIPTS_DEFAULT);
    scheduler.record_cpu_shortage(at(1));
    assert_eq!(scheduler.overload(at(11)), None);
    scheduler.record_cpu_shortage(at(11));
    assert!(scheduler.overload(at(11)).unwrap().text.contains("CPU"));
    assert_eq!(scheduler.overload(at(71)), None);
}
