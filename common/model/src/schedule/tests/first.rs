//! First checks are immediate for a few monitors and rate-limited for many.

use proptest::prelude::*;

use super::*;
use crate::schedule::first::{BURST, HOST_SPACING, LONG_INTERVAL, SPACING};
use crate::schedule::scheduler::START_STEP;

/// A site with a typical rate limit: 10 requests per second, with a burst of 20.
struct Site {
    tokens: f64,
    last: Duration,
}

impl Site {
    fn admits(&mut self, at: Duration) -> bool {
        let refilled = (at - self.last).as_secs_f64() * 10.0;
        self.last = at;
        self.tokens = (self.tokens + refilled).min(20.0);
        let admitted = self.tokens >= 1.0;
        self.tokens -= f64::from(u8::from(admitted));
        admitted
    }
}

/// Returns the first checks, which run outside the regular slots.
fn first_checks(world: &World, interval: Duration) -> Vec<Started> {
    let mut first: Vec<_> = world.starts.clone();
    first.retain(|start| {
        let Run::Slot(slot) = start.run else {
            panic!("no on-demand check was requested")
        };
        let phase = identity::phase(start.monitor, interval, Place::ALONE);
        Grid::new(interval, phase).at_or_before(slot) != slot
    });
    first
}

/// Whether `times` conform to a token bucket of size [`BURST`] that gains one token per `spacing`.
fn are_paced(times: &[Duration], spacing: Duration) -> bool {
    let mut refilled_at = Duration::ZERO;
    times.iter().all(|&at| {
        refilled_at = refilled_at.max(at) + spacing;
        refilled_at <= at + spacing * BURST
    })
}

#[test]
fn forty_monitors_of_one_site_stay_within_a_typical_rate_limit() {
    for batch in 0..20 {
        let mut requests = Vec::new();
        for region in 0..3 {
            let mut world = World::new(Limits::default());
            let pages = (0..40).map(|n| Assignment {
                place: Place::new(region, 3, 0, 1).unwrap(),
                ..on_host(batch * 40 + n, secs(30), "site.example.org")
            });
            world.assign(pages.collect());
            world.advance(secs(90));
            requests.extend(world.starts.iter().map(|start| start.at));
        }
        requests.sort_unstable();
        let mut site = Site {
            tokens: 20.0,
            last: requests[0],
        };
        assert!(requests.into_iter().all(|at| site.admits(at)), "{batch}");
    }
}

#[test]
fn a_monitor_added_while_hundreds_wait_is_checked_immediately() {
    let mut world = World::new(Limits::default());
    let many = (1..=600).map(|n| assignment(n, secs(300)));
    world.assign(many.collect());
    world.advance(secs(20));
    world.assign(vec![assignment(0, secs(300))]);
    world.advance(SPACING);
    assert_eq!(world.starts_of(0).len(), 1);
}

#[test]
fn monitors_with_long_intervals_do_not_wait_for_their_slots() {
    let mut world = World::new(Limits::default());
    let pages = (0..40).map(|n| on_host(n, secs(3600), "site.example.org"));
    world.assign(pages.collect());
    world.advance(HOST_SPACING * 40);
    let checked: HashSet<_> = world.starts.iter().map(|start| start.monitor).collect();
    assert_eq!(checked.len(), 40);
}

#[test]
fn an_interval_change_keeps_a_pending_first_check() {
    let mut world = World::new(Limits::default());
    let pages = (0..40).map(|n| on_host(n, secs(3600), "site.example.org"));
    world.assign(pages.collect());
    world.advance(secs(5));
    let waits = (0..40).find(|&n| world.starts_of(n).is_empty()).unwrap();
    world.assign(vec![on_host(waits, secs(7200), "site.example.org")]);
    world.advance(secs(5));
    assert_eq!(world.starts_of(waits).len(), 1);
}

#[test]
fn all_agents_check_a_batch_in_the_same_order() {
    let order = |monitors: Vec<u16>| {
        let mut world = World::new(Limits::default());
        let list = monitors.into_iter().map(|n| assignment(n, secs(3600)));
        world.assign(list.collect());
        world.advance(secs(5));
        let first = world.starts.iter().take(6).map(|start| start.monitor);
        first.collect::<HashSet<_>>()
    };
    assert_eq!(order((0..20).collect()), order((0..20).rev().collect()));
}

#[test]
fn a_slot_at_the_end_of_the_first_interval_starts_at_the_next_start_step() {
    let interval = secs(16);
    let mut world = World::new(Limits::default());
    world.assign(vec![on_host(0, interval, "site.example.org")]);
    world.advance(millis(777));
    let end = world.now.monotonic + interval;
    let batch = (1..28).map(|n| on_host(n, interval, "site.example.org"));
    world.assign(batch.collect());
    // A newer batch goes first, so monitor 7 waits for its slot.
    let batch = (28..65).map(|n| on_host(n, interval, "site.example.org"));
    world.assign(batch.collect());
    world.advance(interval + START_STEP);
    let first = world.starts_of(7)[0];
    assert_eq!(first.at - first.lateness, end - millis(1));
    assert_eq!(first.at, end + millis(3));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 30, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_host_gets_a_burst_and_all_are_checked_within_one_interval(
        batches in proptest::collection::vec((1..40u16, 0..4000u64), 1..6),
        hosts in 1..6u16,
        interval in 5..=LONG_INTERVAL.as_secs(),
    ) {
        let interval = secs(interval);
        let mut world = World::new(Limits::default());
        world.check_duration = millis(1);
        let host = |n: u16| format!("h{}.example.org", n % hosts);
        let (mut known, mut added) = (0, Vec::new());
        for (count, pause) in batches {
            let batch = known..known + count;
            known += count;
            added.extend(batch.clone().map(|n| (n, world.now.monotonic)));
            let batch = batch.map(|n| on_host(n, interval, &host(n)));
            world.assign(batch.collect());
            world.advance(millis(pause));
        }
        world.advance(interval + START_STEP);
        for (n, at) in added {
            // The slot is within the interval, and starts at the next step.
            prop_assert!(world.starts_of(n)[0].at < at + interval + START_STEP);
        }
        let beside = first_checks(&world, interval);
        let times = |of: Option<u16>| -> Vec<_> {
            let here = |start: &&Started| {
                let n = u16::from_be_bytes([start.monitor.as_bytes()[0], start.monitor.as_bytes()[1]]);
                of.is_none_or(|of| n % hosts == of)
            };
            beside.iter().filter(here).map(|start| start.at).collect()
        };
        prop_assert!(are_paced(&times(None), SPACING));
        for host in 0..hosts {
            prop_assert!(are_paced(&times(Some(host)), HOST_SPACING));
        }
    }

    #[test]
    fn monitors_with_long_intervals_are_checked_evenly_within_a_minute(
        count in 1..500u16,
        interval in 61..=86_400u64,
    ) {
        let mut world = World::new(Limits::default());
        let batch = (0..count).map(|n| on_host(n, secs(interval), "h.example.org"));
        world.assign(batch.collect());
        world.advance(secs(51));
        prop_assert_eq!(world.planned_slots().len(), usize::from(count));
        let first = first_checks(&world, secs(interval));
        prop_assert!(first.len() <= usize::from(count));
        let per_second = usize::from(count.div_ceil(50)) + BURST as usize + 1;
        prop_assert!(first.windows(per_second + 1).all(|it| it[per_second].at - it[0].at >= secs(1)));
    }

    #[test]
    fn one_added_monitor_is_checked_immediately(others in 0..200u16, interval in 1..4000u64) {
        let mut world = World::new(Limits::default());
        world.assign((1..=others).map(|n| on_host(n, secs(20), "h.example.org")).collect());
        world.advance(secs(30));
        world.assign(vec![on_host(0, secs(interval), "h.example.org")]);
        prop_assert_eq!(world.starts_of(0).len(), 1);
        let mut edited = on_host(0, secs(interval), "h.example.org");
        edited.check_hash = CheckHash(2);
        world.assign(vec![edited]);
        prop_assert_eq!(world.starts_of(0).len(), 2);
    }
}
