//! Conformance tests of hourly summaries, which must cover all results and outlive them.

use std::time::Duration;

use vigilmon_common::response_times::{HOUR, Points, SteppedSpan};
use vigilmon_common::time::Time;

use super::super::fixture::Fixture;
use super::super::samples::{self, DAY_START};
use super::on_every_engine;
use crate::{HistoryNo, RegionResult, SUMMARY_AGE};

const DAY: Duration = Duration::from_hours(24);

on_every_engine! {
    an_hour_is_summarized_once_it_is_over_and_compacted
    repeated_and_late_results_count_once
    after_ten_days_offline_results_are_summarized_before_they_expire
    a_result_that_comes_after_its_day_was_dropped_replaces_no_summary
    days_merge_from_hours_and_the_last_day_from_results
    summaries_are_dropped_by_the_month
}

fn at(secs: u64) -> Time {
    DAY_START + Duration::from_secs(secs)
}

/// `count` results from three agents, with varying latencies, starting at `from`.
fn results(count: u64, from: Time) -> Vec<RegionResult> {
    let result = |n: u64| {
        let mut one = samples::up(1, n % 3, from + Duration::from_secs(n * 20));
        one.result.duration = Duration::from_micros(40_000 + n * n * 100);
        one
    };
    (0..count).map(result).collect()
}

async fn read(fixture: &Fixture, from: Time, results_from: Time) -> Points {
    let span = SteppedSpan {
        from,
        to: from + DAY,
        step: HOUR,
        results_from,
    };
    let history = &fixture.stores.history;
    let found = history.response_times(samples::monitor_id(1), span).await;
    found.unwrap()
}

/// The hourly points of a day, read from summaries.
async fn summarized(fixture: &Fixture, from: Time) -> Points {
    read(fixture, from, Time::FAR_FUTURE).await
}

/// The hourly points of a day, computed from raw results.
async fn raw(fixture: &Fixture, from: Time) -> Points {
    read(fixture, from, from).await
}

async fn append_and_compact(fixture: &Fixture, results: &[RegionResult], now: Time) -> HistoryNo {
    let history = &fixture.stores.history;
    let no = history.append(results).await.unwrap();
    history.compact_results(no, now).await.unwrap();
    no
}

fn count(points: &Points) -> u32 {
    points.values().map(|summary| summary.up).sum()
}

async fn an_hour_is_summarized_once_it_is_over_and_compacted(fixture: &mut Fixture) {
    append_and_compact(fixture, &results(270, at(0)), at(5400 + 600)).await;
    let over = at(3600) + SUMMARY_AGE;
    let history = &fixture.stores.history;
    assert!(!history.summarize(over - HOUR / 3600).await.unwrap());
    assert_eq!(summarized(fixture, at(0)).await, Points::new());
    fixture.summarize(over).await;
    let first = summarized(fixture, at(0)).await;
    assert_eq!((first.len(), count(&first)), (3, 180));
    fixture.reopen().await;
    fixture.summarize(over + HOUR).await;
    let both = summarized(fixture, at(0)).await;
    assert_eq!((both.len(), count(&both)), (6, 270));
    assert_eq!(both, raw(fixture, at(0)).await);
}

async fn repeated_and_late_results_count_once(fixture: &mut Fixture) {
    let all = results(360, at(0));
    let (late, in_time): (Vec<_>, Vec<_>) = all.into_iter().partition(|r| {
        let second = r.result.started.since(DAY_START).as_secs();
        (600..1200).contains(&second)
    });
    let now = at(3 * 3600);
    append_and_compact(fixture, &in_time, now).await;
    append_and_compact(fixture, &in_time[..50], now).await;
    fixture.summarize(now).await;
    assert_eq!(count(&summarized(fixture, at(0)).await), 330);
    fixture.reopen().await;
    // A backfill that includes duplicates.
    let again = [&late[..], &in_time[20..90]].concat();
    append_and_compact(fixture, &again, now).await;
    assert_eq!(count(&summarized(fixture, at(0)).await), 330);
    fixture.summarize(now).await;
    let points = summarized(fixture, at(0)).await;
    assert_eq!(count(&points), 360);
    assert_eq!(points, raw(fixture, at(0)).await);
}

async fn after_ten_days_offline_results_are_summarized_before_they_expire(fixture: &mut Fixture) {
    append_and_compact(fixture, &results(200, at(0)), at(4600)).await;
    // The newest results are still in the log at shutdown.
    let history = &fixture.stores.history;
    history.append(&results(400, at(0))).await.unwrap();
    let before = raw(fixture, at(0)).await;
    assert_eq!(count(&before), 400);
    fixture.reopen().await;

    let (now, week_ago) = (at(0) + DAY * 10, at(0) + DAY * 3);
    let history = &fixture.stores.history;
    history.drop_before(week_ago).await.unwrap();
    history.compact_results(HistoryNo(2), now).await.unwrap();
    history.drop_before(week_ago).await.unwrap();
    assert_eq!(raw(fixture, at(0)).await, before);
    fixture.summarize(now).await;
    fixture.stores.history.drop_before(week_ago).await.unwrap();
    assert_eq!(raw(fixture, at(0)).await, Points::new());
    assert_eq!(summarized(fixture, at(0)).await, before);
}

async fn a_result_that_comes_after_its_day_was_dropped_replaces_no_summary(fixture: &mut Fixture) {
    let now = at(0) + DAY * 9;
    append_and_compact(fixture, &results(180, at(0)), now).await;
    fixture.summarize(now).await;
    let before = summarized(fixture, at(0)).await;
    fixture
        .stores
        .history
        .drop_before(at(0) + DAY)
        .await
        .unwrap();
    fixture.reopen().await;
    append_and_compact(fixture, &results(1, at(7)), now).await;
    fixture.summarize(now).await;
    assert_eq!(summarized(fixture, at(0)).await, before);
}

async fn days_merge_from_hours_and_the_last_day_from_results(fixture: &mut Fixture) {
    let now = at(0) + DAY * 8;
    for day in 0..8 {
        append_and_compact(fixture, &results(4000, at(0) + DAY * day), now).await;
    }
    fixture.summarize(now).await;
    let span = SteppedSpan::new(now - DAY * 90, now, now);
    let history = &fixture.stores.history;
    let points = history.response_times(samples::monitor_id(1), span).await;
    let points = points.unwrap();
    assert_eq!((points.len(), count(&points)), (8 * 3, 8 * 4000));
    let days = points.into_iter().collect::<Vec<_>>();
    for same in days.chunk_by(|a, b| a.0.0 == b.0.0) {
        // All days are equal, whether computed from summaries or raw results.
        assert!(same.iter().all(|(_, day)| *day == same[0].1));
    }
}

async fn summaries_are_dropped_by_the_month(fixture: &mut Fixture) {
    let now = at(0) + DAY * 40;
    // The last day of February, and the first of March.
    append_and_compact(fixture, &results(30, at(0) - DAY), now).await;
    append_and_compact(fixture, &results(30, at(0)), now).await;
    fixture.summarize(now).await;
    fixture.reopen().await;
    let history = &fixture.stores.history;
    history.drop_summaries_before(at(0) - DAY).await.unwrap();
    assert_eq!(count(&summarized(fixture, at(0) - DAY).await), 30);
    let history = &fixture.stores.history;
    history
        .drop_summaries_before(at(0) + DAY * 9)
        .await
        .unwrap();
    assert_eq!(summarized(fixture, at(0) - DAY).await, Points::new());
    assert_eq!(count(&summarized(fixture, at(0)).await), 30);
}
