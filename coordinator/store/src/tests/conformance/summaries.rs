//! Conformance tests of hourly summaries, which must cover all results and outlive them.

use std::time::Duration;

use vigilmon_common::response_times::{HOUR, Points, SteppedSpan};
use vigilmon_common::time::Time;

use super::super::bed::Bed;
use super::super::samples::{self, DAY_START};
use super::on_every_engine;
use crate::{HistoryNo, RegionResult, SUMMARY_AGE};

const DAY: Duration = Duration::from_hours(24);

on_every_engine! {
    an_hour_is_summarised_once_it_is_over_and_sealed
    repeated_and_late_results_count_once
    after_ten_days_offline_results_are_summarized_before_they_expire
    a_result_that_comes_after_its_day_was_dropped_replaces_no_summary
    days_merge_from_hours_and_the_last_day_from_results
    summaries_are_dropped_by_the_month
}

fn at(secs: u64) -> Time {
    DAY_START + Duration::from_secs(secs)
}

/// So many results of three agents, the times of which differ, from a moment on.
fn results(count: u64, from: Time) -> Vec<RegionResult> {
    let result = |n: u64| {
        let mut one = samples::up(1, n % 3, from + Duration::from_secs(n * 20));
        one.result.took = Duration::from_micros(40_000 + n * n * 100);
        one
    };
    (0..count).map(result).collect()
}

async fn read(bed: &Bed, from: Time, results_from: Time) -> Points {
    let span = SteppedSpan {
        from,
        to: from + DAY,
        step: HOUR,
        results_from,
    };
    let history = &bed.stores.history;
    let found = history.response_times(samples::monitor_id(1), span).await;
    found.unwrap()
}

/// The hours of a day by their summaries.
async fn summarised(bed: &Bed, from: Time) -> Points {
    read(bed, from, Time::FAR_FUTURE).await
}

/// The hours of a day by the results that are there.
async fn raw(bed: &Bed, from: Time) -> Points {
    read(bed, from, from).await
}

async fn append_and_seal(bed: &Bed, results: &[RegionResult], now: Time) -> HistoryNo {
    let history = &bed.stores.history;
    let no = history.append(results).await.unwrap();
    history.seal(no, now).await.unwrap();
    no
}

fn count(points: &Points) -> u32 {
    points.values().map(|summary| summary.up).sum()
}

async fn an_hour_is_summarised_once_it_is_over_and_sealed(bed: &mut Bed) {
    append_and_seal(bed, &results(270, at(0)), at(5400 + 600)).await;
    let over = at(3600) + SUMMARY_AGE;
    let history = &bed.stores.history;
    assert!(!history.summarise(over - HOUR / 3600).await.unwrap());
    assert_eq!(summarised(bed, at(0)).await, Points::new());
    bed.summarise(over).await;
    let first = summarised(bed, at(0)).await;
    assert_eq!((first.len(), count(&first)), (3, 180));
    bed.reopen().await;
    bed.summarise(over + HOUR).await;
    let both = summarised(bed, at(0)).await;
    assert_eq!((both.len(), count(&both)), (6, 270));
    assert_eq!(both, raw(bed, at(0)).await);
}

async fn repeated_and_late_results_count_once(bed: &mut Bed) {
    let all = results(360, at(0));
    let (late, in_time): (Vec<_>, Vec<_>) = all.into_iter().partition(|r| {
        let second = r.result.started.since(DAY_START).as_secs();
        (600..1200).contains(&second)
    });
    let now = at(3 * 3600);
    append_and_seal(bed, &in_time, now).await;
    append_and_seal(bed, &in_time[..50], now).await;
    bed.summarise(now).await;
    assert_eq!(count(&summarised(bed, at(0)).await), 330);
    bed.reopen().await;
    // A Backfill, with some that came before.
    let again = [&late[..], &in_time[20..90]].concat();
    append_and_seal(bed, &again, now).await;
    assert_eq!(count(&summarised(bed, at(0)).await), 330);
    bed.summarise(now).await;
    let points = summarised(bed, at(0)).await;
    assert_eq!(count(&points), 360);
    assert_eq!(points, raw(bed, at(0)).await);
}

async fn after_ten_days_offline_results_are_summarized_before_they_expire(bed: &mut Bed) {
    append_and_seal(bed, &results(200, at(0)), at(4600)).await;
    // The last ones are in the log when it ends.
    let history = &bed.stores.history;
    history.append(&results(400, at(0))).await.unwrap();
    let before = raw(bed, at(0)).await;
    assert_eq!(count(&before), 400);
    bed.reopen().await;

    let (now, week_ago) = (at(0) + DAY * 10, at(0) + DAY * 3);
    let history = &bed.stores.history;
    history.drop_before(week_ago).await.unwrap();
    history.seal(HistoryNo(2), now).await.unwrap();
    history.drop_before(week_ago).await.unwrap();
    assert_eq!(raw(bed, at(0)).await, before);
    bed.summarise(now).await;
    bed.stores.history.drop_before(week_ago).await.unwrap();
    assert_eq!(raw(bed, at(0)).await, Points::new());
    assert_eq!(summarised(bed, at(0)).await, before);
}

async fn a_result_that_comes_after_its_day_was_dropped_replaces_no_summary(bed: &mut Bed) {
    let now = at(0) + DAY * 9;
    append_and_seal(bed, &results(180, at(0)), now).await;
    bed.summarise(now).await;
    let before = summarised(bed, at(0)).await;
    bed.stores.history.drop_before(at(0) + DAY).await.unwrap();
    bed.reopen().await;
    append_and_seal(bed, &results(1, at(7)), now).await;
    bed.summarise(now).await;
    assert_eq!(summarised(bed, at(0)).await, before);
}

async fn days_merge_from_hours_and_the_last_day_from_results(bed: &mut Bed) {
    let now = at(0) + DAY * 8;
    for day in 0..8 {
        append_and_seal(bed, &results(4000, at(0) + DAY * day), now).await;
    }
    bed.summarise(now).await;
    let span = SteppedSpan::new(now - DAY * 90, now, now);
    let history = &bed.stores.history;
    let points = history.response_times(samples::monitor_id(1), span).await;
    let points = points.unwrap();
    assert_eq!((points.len(), count(&points)), (8 * 3, 8 * 4000));
    let days = points.into_iter().collect::<Vec<_>>();
    for same in days.chunk_by(|a, b| a.0.0 == b.0.0) {
        // The days are alike, whatever they are made of.
        assert!(same.iter().all(|(_, day)| *day == same[0].1));
    }
}

async fn summaries_are_dropped_by_the_month(bed: &mut Bed) {
    let now = at(0) + DAY * 40;
    // The last day of February, and the first of March.
    append_and_seal(bed, &results(30, at(0) - DAY), now).await;
    append_and_seal(bed, &results(30, at(0)), now).await;
    bed.summarise(now).await;
    bed.reopen().await;
    let history = &bed.stores.history;
    history.drop_summaries_before(at(0) - DAY).await.unwrap();
    assert_eq!(count(&summarised(bed, at(0) - DAY).await), 30);
    let history = &bed.stores.history;
    history
        .drop_summaries_before(at(0) + DAY * 9)
        .await
        .unwrap();
    assert_eq!(summarised(bed, at(0) - DAY).await, Points::new());
    assert_eq!(count(&summarised(bed, at(0)).await), 30);
}
