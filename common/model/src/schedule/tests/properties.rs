//! Property tests of the scheduler's invariants.

use proptest::prelude::*;

use super::*;
use crate::schedule::scheduler::START_STEP;

#[derive(Clone, Debug)]
enum Event {
    Advance(u64),
    Sleep(u64),
    Step(i64),
    Assign(u16, u64, u64),
    Unassign(u16),
    Swap(Vec<u16>),
    Request(u16, u32),
    SetCheckDuration(u64),
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let monitor = 0..12u16;
    let event = prop_oneof![
        6 => (1..20_000u64).prop_map(Event::Advance),
        1 => (1..120_000u64).prop_map(Event::Sleep),
        1 => (-90_000..90_000i64).prop_map(Event::Step),
        4 => (monitor.clone(), 0..3u64, 1..8u64).prop_map(|(m, v, i)| Event::Assign(m, v, i)),
        1 => monitor.clone().prop_map(Event::Unassign),
        1 => proptest::collection::vec(monitor.clone(), 0..12).prop_map(Event::Swap),
        2 => (monitor, 1..4u32).prop_map(|(m, n)| Event::Request(m, n)),
        1 => (1..3_000u64).prop_map(Event::SetCheckDuration),
    ];
    proptest::collection::vec(event, 1..60)
}

/// The time of each monitor's last assignment change. Earlier starts do not constrain later ones.
type Touched = HashMap<MonitorId, Duration>;

fn play(events: &[Event], world: &mut World) -> Touched {
    let mut touched = Touched::new();
    let mut nonce = 0;
    for event in events {
        let now = world.now.monotonic;
        match event {
            Event::Advance(span) => world.advance(millis(*span)),
            Event::Sleep(span) => {
                world.sleep(millis(*span));
                world.on(Input::Tick);
            }
            Event::Step(step) => world.step_wall(*step),
            Event::Assign(n, check_hash, interval) => {
                touched.insert(id(*n), now);
                let mut one = on_host(*n, secs(*interval), &format!("h{}.example.org", n % 3));
                one.check_hash = CheckHash(*check_hash);
                world.assign(vec![one]);
            }
            Event::Unassign(n) => {
                touched.insert(id(*n), now);
                world.on(Input::Unassign(vec![id(*n)]));
            }
            Event::Swap(list) => {
                touched.extend((0..12).map(|n| (id(n), now)));
                let list: HashSet<_> = list.iter().collect();
                let removed = (0..12).filter(|n| !list.contains(n)).map(id);
                world.on(Input::Unassign(removed.collect()));
                let list = list
                    .into_iter()
                    .map(|n| on_host(*n, secs(2), "h.example.org"));
                world.assign(list.collect());
            }
            Event::Request(n, count) => {
                nonce += 1;
                world.on(Input::Request(CheckRequest {
                    nonce,
                    target: Target::Assigned(id(*n)),
                    count: *count,
                    spacing: secs(1),
                    delay: Duration::ZERO,
                    timeout: None,
                    result_only: false,
                }));
            }
            Event::SetCheckDuration(span) => world.check_duration = millis(*span),
        }
    }
    touched
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn caps_hold_and_no_slot_lies_in_the_future(events in events(), checks in 1..8u32, per in 1..4u32) {
        let mut world = World::new(Limits { checks, per_destination: per });
        play(&events, &mut world);
        prop_assert!(world.peak <= checks as usize);
        prop_assert!(world.overlap <= 2 + REQUESTS_PER_MONITOR);
    }

    #[test]
    fn scheduled_starts_are_at_least_half_an_interval_apart(events in events(), checks in 1..8u32) {
        let mut world = World::new(Limits { checks, per_destination: 2 });
        let steady: Vec<_> = (20..24).map(|n| assignment(n, secs(4))).collect();
        world.assign(steady);
        play(&events, &mut world);
        for n in 20..24 {
            let starts = world.starts_of(n);
            // One of the first two starts is the first check, which is outside the slots.
            for pair in starts.windows(2).skip(1) {
                prop_assert!(pair[1].at.saturating_sub(pair[0].at) >= secs(2), "{pair:?}");
            }
        }
    }

    #[test]
    fn every_monitor_runs_and_none_waits_in_the_steady_state(events in events()) {
        let mut world = World::new(Limits::default());
        play(&events, &mut world);
        world.check_duration = millis(20);
        world.advance(secs(30));
        let quiet = world.now.monotonic;
        world.advance(secs(8));
        let monitors = world.scheduler.monitors();
        let since: HashSet<_> = world
            .starts
            .iter()
            .filter(|start| start.at >= quiet)
            .map(|start| start.monitor)
            .collect();
        prop_assert_eq!(since.len(), monitors);
        let load = world.scheduler.take_load();
        prop_assert_eq!(load.waiting, 0);
    }

    #[test]
    fn a_pause_is_followed_by_no_more_starts_than_monitors(more in 0..100_000u64, interval in 1..9u64) {
        let mut world = World::new(Limits::default());
        world.assign((0..50).map(|n| assignment(n, secs(interval))).collect());
        world.advance(secs(20));
        // The scheduler detects a pause when a start is over a second late, and a start is due
        // within every interval.
        world.sleep(secs(1 + interval) + START_STEP + millis(more + 1));
        world.on(Input::Tick);
        let woke = world.now.monotonic;
        world.advance(secs(interval));
        prop_assert!(world.starts_between(woke, woke + secs(interval)) <= 50);
    }
}
