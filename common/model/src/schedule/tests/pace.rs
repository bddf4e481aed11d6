//! The rate limit of an agent that is short of CPU, and the order of checks under it.

use std::assert_matches;

use super::*;

const EVERY: Duration = secs(30);
const MONITORS: u16 = 1200;
/// With three times this spacing, 20 of the 40 due checks start per second.
const COST: Duration = Duration::from_micros(16_667);
/// The time in which each monitor has one turn.
const CYCLE: Duration = secs(60);

fn pace_with_cost(cost: Duration) -> Pace {
    let mut pace = Pace::default();
    (0..1000).for_each(|_| pace.record_cost(cost * 2, 2));
    pace
}

/// Records the shortest series of late timers that limits the starts.
fn record_late_series(pace: &mut Pace, end: Duration) {
    pace.record_late_timer(end - secs(1));
    pace.record_late_timer(end);
}

/// The number of starts in one second of unlimited demand.
fn rate(pace: &mut Pace, from: Duration) -> u32 {
    let steps = (0..=1000).map(|step| from + millis(step));
    let starts = steps.map(|now| {
        let allowance = pace.allowance(now);
        pace.record_starts(allowance, now);
        allowance
    });
    // The first step includes the burst.
    starts.skip(1).sum()
}

/// An agent at twice its capacity, after each monitor has had a turn.
fn starved(monitor: impl Fn(u16) -> Assignment) -> World {
    let mut world = World::new(Limits {
        checks: 4096,
        ..Limits::default()
    });
    world.assign((0..MONITORS).map(monitor).collect());
    world.advance(EVERY);
    world.pace = pace_with_cost(COST);
    world.has_late_timers = true;
    world.advance(CYCLE * 2);
    world.starts.clear();
    world
}

fn on_own_host(n: u16) -> Assignment {
    assignment(n, EVERY)
}

fn request(n: u16) -> Input {
    Input::Request(check_request(n))
}

fn check_request(n: u16) -> CheckRequest {
    CheckRequest {
        nonce: n.into(),
        target: Target::Assigned(id(n)),
        count: 1,
        spacing: secs(1),
        delay: Duration::ZERO,
        timeout: Some(HANG),
        result_only: false,
    }
}

fn unchecked(world: &World) -> Vec<u16> {
    let checked: HashSet<_> = world.starts.iter().map(|start| start.monitor).collect();
    (0..MONITORS)
        .filter(|&n| !checked.contains(&id(n)))
        .collect()
}

#[test]
fn stalls_between_checks_limit_the_starts_to_half_as_many_again_as_finish() {
    let mut pace = Pace::default();
    // Two checks finish per period, and three schedulers observe its stall.
    for period in 1..=500 {
        let now = millis(100 * period);
        (0..3).for_each(|_| pace.record_wakeup(now - millis(98), now));
        pace.record_wakeup(now, now + millis(2));
        (0..2).for_each(|_| pace.record_cost(millis(1), 1));
    }
    assert_eq!(pace.allowance(secs(50)), u32::MAX);
    record_late_series(&mut pace, secs(50));
    assert_matches!(rate(&mut pace, secs(50)), 30..=33);
    assert!(pace.is_throttled());
    (0..400).for_each(|_| pace.record_cost(millis(1), 1));
    assert!(!pace.is_throttled());
}

#[test]
fn one_long_stall_barely_limits_the_starts() {
    let mut pace = Pace::default();
    pace.record_wakeup(secs(1), secs(60));
    record_late_series(&mut pace, secs(60));
    pace.record_cost(millis(1), 1);
    assert!(rate(&mut pace, secs(60)) > 250);
}

#[test]
fn starts_are_unlimited_without_a_late_timer() {
    let mut pace = pace_with_cost(COST);
    pace.record_starts(100_000, secs(1));
    assert_eq!(pace.allowance(secs(1)), u32::MAX);
}

#[test]
fn separate_stalls_do_not_limit_the_starts() {
    let mut pace = pace_with_cost(COST);
    for stall in (1..100).map(|n| secs(6 * n)) {
        // A stall delays the timers of all running checks.
        (0..500).for_each(|n| pace.record_late_timer(stall + millis(n)));
        assert_eq!(pace.allowance(stall + millis(500)), u32::MAX);
    }
}

#[test]
fn late_timers_space_starts_by_their_cost_until_the_limit_fades() {
    let mut pace = pace_with_cost(millis(1));
    record_late_series(&mut pace, secs(100));
    assert_eq!(pace.allowance(secs(100)), 17);
    for (age, expected) in [(0, 330..350), (15, 660..700), (45, 2650..2800)] {
        let rate = rate(&mut pace, secs(100 + age));
        assert!(expected.contains(&rate), "{rate} after {age} s");
    }
    assert_eq!(pace.allowance(secs(100_000_000)), u32::MAX);
}

#[test]
fn a_suspension_during_one_check_hardly_raises_the_cost() {
    let mut pace = pace_with_cost(millis(1));
    pace.record_cost(secs(3600), 1);
    record_late_series(&mut pace, secs(100));
    assert!(rate(&mut pace, secs(100)) > 60);
}

#[test]
fn every_monitor_is_checked_less_often_and_the_cpu_is_reported() {
    let mut world = starved(on_own_host);
    world.advance(CYCLE * 2);
    assert!(
        (2380..2420).contains(&world.starts.len()),
        "{}",
        world.starts.len()
    );
    assert_eq!(unchecked(&world), [0; 0]);
    assert!(
        world
            .scheduler
            .overload(world.now)
            .unwrap()
            .text
            .contains("CPU")
    );
}

#[test]
fn skipped_slots_are_reported_as_gaps_instead_of_results() {
    let mut world = starved(on_own_host);
    (world.overloaded, world.missed) = (Vec::new(), Vec::new());
    world.advance(CYCLE * 2);
    assert_eq!(world.overloaded.len(), 0);
    let missed: u64 = world.missed.iter().map(|(.., count)| count).sum();
    assert!((2300..2500).contains(&missed), "{missed}");
}

#[test]
fn the_schedule_recovers_after_the_shortage() {
    let mut world = starved(on_own_host);
    world.has_late_timers = false;
    world.advance(secs(120));
    world.starts.clear();
    world.advance(EVERY);
    assert_eq!(unchecked(&world), [0; 0]);
    assert!(world.starts.iter().all(|start| start.lateness < millis(10)));
    assert_eq!(world.scheduler.overload(world.now), None);
}

#[test]
fn hanging_checks_cost_their_host_and_project_no_turns() {
    let mut world = starved(|n| match n {
        ..100 => on_host(n, EVERY, "shared.example.org"),
        100..200 => on_own_host(n),
        _ => Assignment {
            project: 1,
            ..on_own_host(n)
        },
    });
    world.hanging_below = 50;
    world.advance(CYCLE * 2);
    assert_eq!(unchecked(&world), [0; 0]);
}

#[test]
fn monitors_that_keep_failing_get_a_tenth_of_the_starts() {
    let mut world = starved(on_own_host);
    // With fewer healthy monitors, their queue is sometimes empty, and the others use the spare turns.
    world.hanging_below = 150;
    world.advance(CYCLE * 4);
    world.starts.clear();
    world.advance(CYCLE);
    let failing = world.starts.iter().filter(|start| start.monitor < id(150));
    assert_eq!((failing.count(), world.starts.len()), (120, 1200));
}

#[test]
fn requests_for_monitors_that_are_behind_do_not_displace_a_confirmation_check() {
    let mut world = starved(on_own_host);
    world.hanging_below = 1;
    while world.starts_of(0).is_empty() {
        world.advance(secs(1));
    }
    world.advance(HANG);
    world.starts.clear();
    // The backstop requests every monitor that has waited for long.
    (0..1000).for_each(|_| world.pace.record_cost(COST * 10, 1));
    // After a late turn, a monitor's next check is due within this time.
    world.advance(EVERY * 3 / 2);
    let behind = Vec::from_iter(unchecked(&world).into_iter().filter(|&n| n != 0));
    assert!(behind.len() > 20, "{behind:?}");
    world.starts.clear();
    behind.into_iter().for_each(|n| world.on(request(n)));
    world.on(request(0));
    world.advance(secs(2));
    assert_matches!(
        world.starts_of(0)[..],
        [Started {
            run: Run::OnDemand { .. },
            ..
        }]
    );
}

#[test]
fn monitors_take_turns_although_those_that_are_behind_are_requested() {
    let mut world = starved(on_own_host);
    world.advance(CYCLE - secs(8));
    let behind = unchecked(&world);
    assert!(behind.len() > 100, "{behind:?}");
    behind.into_iter().for_each(|n| world.on(request(n)));
    world.advance(secs(9));
    assert_eq!(unchecked(&world), [0; 0]);
}

#[test]
fn a_request_for_a_monitor_that_is_on_schedule_goes_first() {
    let mut world = starved(on_own_host);
    world.advance(secs(1));
    let recent = (0..MONITORS)
        .find(|&n| !world.starts_of(n).is_empty())
        .unwrap();
    world.on(request(recent));
    world.advance(millis(200));
    assert_eq!(world.starts_of(recent).len(), 2);
}

#[test]
fn a_flood_of_requests_does_not_stop_scheduled_checks() {
    let mut world = starved(on_own_host);
    for nonce in 0..1000 {
        world.on(Input::Request(CheckRequest {
            nonce,
            target: Target::Inline(check("other.example.org")),
            result_only: true,
            ..check_request(0)
        }));
    }
    world.advance(secs(5));
    let scheduled = world
        .starts
        .iter()
        .filter(|start| start.monitor != NO_MONITOR);
    assert!(
        (38..42).contains(&scheduled.clone().count()),
        "{}",
        scheduled.count()
    );
}

#[test]
fn a_shortage_of_permits_that_outlasts_one_of_cpu_is_reported() {
    let mut world = World::new(Limits {
        checks: 40,
        ..Limits::default()
    });
    (world.pace, world.has_late_timers) = (pace_with_cost(COST), true);
    world.hanging_below = MONITORS;
    world.assign((0..MONITORS).map(on_own_host).collect());
    world.advance(CYCLE);
    world.has_late_timers = false;
    world.advance(CYCLE * 3);
    let text = world.scheduler.overload(world.now).unwrap().text;
    assert!(text.contains("40 concurrent checks"), "{text}");
}
