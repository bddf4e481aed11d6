use proptest::prelude::*;

use super::*;

fn region(name: &str) -> Region {
    Region::parse(name).unwrap()
}

fn timing(agent: u8, slot: i64, took_ms: u64) -> Timing {
    Timing {
        agent: AgentId::from_bytes([agent; 16]),
        run: Run::Slot(Time::from_secs(slot)),
        region: region("eu-west"),
        started: Time::from_secs(slot),
        outcome: OutcomeKind::Up,
        duration: Duration::from_millis(took_ms),
        phases: Phases {
            connect: Some(Duration::from_millis(took_ms / 2)),
            ..Phases::default()
        },
    }
}

fn sketch(spans: &[u64]) -> Sketch {
    let mut sketch = Sketch::default();
    spans
        .iter()
        .for_each(|span| sketch.add(Duration::from_micros(*span)));
    sketch
}

/// Durations in microseconds, distributed evenly over orders of magnitude up to 2^39.
fn spans() -> impl Strategy<Value = Vec<u64>> {
    let span = (0_u32..40, any::<u64>()).prop_map(|(bits, any)| any % (1_u64 << bits));
    prop::collection::vec(span, 1..300)
}

proptest! {
    #[test]
    fn a_percentile_is_off_by_a_64th_of_itself_at_most(mut spans in spans(), percent in 1_u64..=100) {
        let found = sketch(&spans).percentile(percent).unwrap().as_micros() as u64;
        spans.sort_unstable();
        let rank = (spans.len() as u64 * percent).div_ceil(100);
        let exact = spans[rank as usize - 1];
        prop_assert!(found.abs_diff(exact) * 64 <= exact, "{found} for {exact}");
    }

    #[test]
    fn merged_sketches_equal_one_sketch_of_all_samples(parts in prop::collection::vec(spans(), 1..6)) {
        let mut merged = Sketch::default();
        parts.iter().for_each(|part| merged.merge(&sketch(part)));
        prop_assert_eq!(&merged, &sketch(&parts.concat()));
        prop_assert_eq!(Sketch::new(merged.buckets().to_vec()), Ok(merged));
    }

    #[test]
    fn no_duration_is_too_long(micros: u64) {
        let sketch = sketch(&[micros, u64::MAX]);
        prop_assert_eq!(Sketch::new(sketch.buckets().to_vec()), Ok(sketch));
    }
}

#[test]
fn invalid_buckets_are_rejected() {
    for bad in [
        vec![(5, 0)],
        vec![(5, 1), (5, 1)],
        vec![(6, 1), (5, 1)],
        vec![(u16::MAX, 1)],
    ] {
        assert!(Sketch::new(bad.clone()).is_err(), "{bad:?}");
    }
    assert_eq!(Sketch::default().percentile(50), None);
}

#[test]
fn a_repeated_result_counts_once_and_at_its_first_start() {
    let mut again = timing(1, 3599, 80);
    again.started = Time::from_secs(3601);
    let results = vec![again, timing(1, 3599, 80), timing(2, 3599, 90)];
    let mut points = Points::new();
    summarize(results, HOUR, &mut points);
    let summary = &points[&(region("eu-west"), Time::EPOCH)];
    assert_eq!((points.len(), summary.up), (1, 2));
}

#[test]
fn failures_are_counted_but_have_no_response_time() {
    let mut failed = timing(1, 60, 10_000);
    failed.outcome = OutcomeKind::Down;
    let mut slow = timing(1, 120, 300);
    slow.outcome = OutcomeKind::Degraded;
    let mut points = Points::new();
    summarize(vec![timing(1, 0, 100), failed, slow], HOUR, &mut points);
    let summary = points.into_values().next().unwrap();
    assert_eq!((summary.up, summary.degraded, summary.down), (1, 1, 1));
    assert_eq!(summary.duration.count(), 2);
    assert_eq!(summary.phases().connect, Some(Duration::from_millis(100)));
    assert_eq!(summary.phases().dns, None);
}

#[test]
fn a_span_has_about_a_hundred_points() {
    let now = Time::parse_rfc3339("2026-03-08T10:20:00Z").unwrap();
    let days = |days: u64| Duration::from_hours(days * 24);
    let span =
        |back: Duration, length: Duration| SteppedSpan::new(now - back, now - back + length, now);
    for (length, step, count) in [
        (days(1), Duration::from_mins(15), 96),
        (days(7), Duration::from_hours(2), 84),
        (days(30), Duration::from_hours(8), 90),
        (days(90), days(1), 90),
    ] {
        let last = SteppedSpan::last(length, now);
        assert_eq!((last.step, last.points().count()), (step, count));
        assert_eq!(span(length, length).points().count(), count + 1);
        let whole = SteppedSpan::last(length, now.floor(days(1)));
        assert_eq!(whole.points().count(), count);
    }
    // A day whose raw results have expired has only hourly points.
    let past = span(days(20), days(1));
    assert_eq!((past.step, past.points().count()), (HOUR, 25));
    assert!(past.results_from > past.to);
    let week = span(days(7), days(7));
    let yesterday = Time::parse_rfc3339("2026-03-07T10:00:00Z").unwrap();
    assert_eq!(week.results_from, yesterday);
}
