use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::SegmentState::{Degraded, Down, Failing, NoData, Paused, Up};
use super::*;

const INTERVAL: Duration = Duration::from_secs(10);
const STATES: [SegmentState; 6] = [NoData, Paused, Up, Degraded, Failing, Down];

fn at(seconds: i64) -> Time {
    Time::from_secs(1_800_000_000 + seconds)
}

fn causes(all: &[(&str, &str)]) -> Causes {
    let mut causes = Causes::default();
    for (region, reason) in all {
        causes.set(&Region::parse(region).unwrap(), reason);
    }
    causes
}

fn up() -> RecentHistory {
    let mut history = RecentHistory::new(INTERVAL, at(0));
    history.set_current(Up, Causes::default(), at(0));
    history
}

/// The states of the last segments.
fn last(history: &RecentHistory, now: i64, count: usize) -> Vec<SegmentState> {
    let segments = history.segments(at(now));
    let last = &segments[SEGMENTS - count..];
    last.iter().map(|it| it.state).collect()
}

#[test]
fn a_healthy_history_is_small_and_frees_expired_reasons() {
    assert!(size_of::<RecentHistory>() <= 320);
    let mut history = up();
    history.record(at(1), Failing, &causes(&[("eu", "503")]), None, at(1));
    history.set_current(Up, Causes::default(), at(299));
    assert!(history.causes.is_some());
    history.set_current(Up, Causes::default(), at(300));
    assert!(history.causes.is_none());
}

#[test]
fn a_segment_lists_every_failed_region_and_drops_lesser_causes() {
    let mut history = up();
    for (state, cause) in [
        (Degraded, ("ap", "slow")),
        (Failing, ("us", "503")),
        (Down, ("eu", "timeout")),
        (Degraded, ("af", "slow")),
    ] {
        history.record(at(1), state, &causes(&[cause]), Some(INTERVAL), at(2));
    }
    let segment = history.segments(at(3)).pop().unwrap();
    assert_eq!(segment.causes, causes(&[("eu", "timeout"), ("us", "503")]));
    assert_eq!((segment.state, segment.response_time), (Down, None));
}

#[test]
fn reasons_are_limited_and_shared() {
    let long = "ü".repeat(150);
    let all = causes(&[("a", &long), ("b", "2"), ("c", "3"), ("d", "4"), ("e", "2")]);
    let reason = |index: usize| all.as_slice()[index].reason.clone();
    assert_eq!(*reason(0).unwrap(), format!("{}…", "ü".repeat(78)));
    assert_eq!(reason(3), None);
    assert!(Arc::ptr_eq(&reason(1).unwrap(), &reason(4).unwrap()));

    let mut history = up();
    history.set_current(Down, all, at(1));
    let segments = history.segments(at(1000));
    let list = |index: usize| segments[index].causes.0.clone().unwrap();
    assert!(Arc::ptr_eq(&list(0), &list(SEGMENTS - 1)));
}

#[test]
fn a_longer_interval_keeps_a_failure_and_a_shorter_one_does_not_stretch_it() {
    let mut history = up();
    history.record(at(65), Failing, &causes(&[("eu", "503")]), None, at(65));
    history.set_interval(Duration::from_secs(60), at(130));
    assert_eq!(last(&history, 130, 4), [NoData, Up, Failing, Up]);
    history.set_interval(Duration::from_secs(1), at(130));
    assert_eq!(last(&history, 131, 3), [NoData, Up, Up]);
    assert_eq!(history.unrecorded(at(131)).unwrap().to, at(130));
}

#[test]
fn a_clock_step_moves_the_segments() {
    for step in [-86_400, 86_400] {
        let mut history = up();
        history.record(at(11), Failing, &Causes::default(), None, at(21));
        history.clock_set(step * 1000);
        assert_eq!(last(&history, 21 + step, 4), [NoData, Up, Failing, Up]);
    }
}

#[test]
fn backfill_changes_only_the_time_before_recording_began() {
    let mut history = RecentHistory::new(INTERVAL, at(15));
    history.set_current(Up, Causes::default(), at(15));
    history.backfill(at(35), |span| {
        assert!(span.to <= at(15));
        (if span.to > at(0) { Down } else { Up }, Causes::default())
    });
    assert_eq!(last(&history, 35, 5), [Up, Down, Down, Up, Up]);
    assert_eq!(history.unrecorded(at(310)), None);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// A step waits, and then records a check of some age or sets the current state.
    #[test]
    fn each_segment_has_the_worst_state_of_its_interval(
        steps in prop::collection::vec(
            (prop_oneof![9 => 0_i64..25, 1 => 0_i64..400], prop::option::of(0_i64..350), 0_usize..6),
            0..60,
        ),
    ) {
        let mut history = RecentHistory::new(INTERVAL, at(0));
        let (mut now, mut current) = (0, NoData);
        let mut seen = Vec::new();
        for (wait, age, state) in steps {
            seen.extend((now..=now + wait).map(|second| (at(second), current)));
            now += wait;
            let state = STATES[state];
            let causes = if state > Up { causes(&[("eu", "503")]) } else { Causes::default() };
            seen.push((at(now - age.unwrap_or(0)), state));
            if let Some(age) = age {
                history.record(at(now - age), state, &causes, None, at(now));
            } else {
                history.set_current(state, causes, at(now));
                current = state;
            }
        }
        let segments = history.segments(at(now));
        prop_assert_eq!(segments[SEGMENTS - 1].span.from, at(now).floor(INTERVAL));
        for segment in segments {
            let within = seen.iter().filter(|(time, _)| time.floor(INTERVAL) == segment.span.from);
            prop_assert_eq!(segment.state, within.map(|(_, state)| *state).max().unwrap_or_default());
            prop_assert_eq!(segment.causes.as_slice().len(), usize::from(segment.state > Up));
        }
    }
}
