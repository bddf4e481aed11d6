//! Conformance tests of housekeeping after the clock was wrong.

use std::time::Duration;

use vigilmon_common::response_times::{HOUR, SteppedSpan};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Span;

use super::super::fixture::Fixture;
use super::super::samples::{self, DAY_START};
use super::on_every_engine;
use crate::{Change, EventRecord, HistoryNo, HistoryRecord, PendingId, RAW_RETENTION, ResultQuery};

const DAY: Duration = Duration::from_hours(24);

on_every_engine! {
    housekeeping_continues_after_the_clock_was_ahead
    summaries_continue_after_a_fast_clock_has_expired_all_results
    a_clock_that_is_behind_deletes_nothing
    a_clock_that_is_behind_replaces_no_summary
}

/// Stores a result and an event.
async fn write(fixture: &Fixture, at: Time) {
    let (stores, result) = (&fixture.stores, samples::up(1, 1, at));
    stores.history.append(&[result]).await.unwrap();
    let event = HistoryRecord::Event(EventRecord {
        cursor: PendingId::START,
        at,
        event: "incident.opened".to_owned(),
        data: "{}".to_owned(),
        project: Default::default(),
    });
    let changes = vec![Change::Record(event)];
    stores.state.commit(changes).await.unwrap();
    stores.settle().await.unwrap();
}

async fn sweep(fixture: &Fixture, now: Time) {
    let history = &fixture.stores.history;
    history.compact_results(history.last(), now).await.unwrap();
    fixture.summarize(now).await;
    history.drop_before(now - RAW_RETENTION).await.unwrap();
}

async fn result_times(fixture: &Fixture) -> Vec<Time> {
    let (from, to) = (Time::EPOCH, Time::FAR_FUTURE);
    let query = ResultQuery::all(samples::monitor_id(1), Span { from, to });
    let found = fixture.stores.history.results(&query).await.unwrap();
    found.iter().rev().map(|one| one.result.started).collect()
}

async fn event_times(fixture: &Fixture) -> Vec<Time> {
    let events = fixture.stores.events(PendingId::START, 100).await.unwrap();
    events.iter().map(|event| event.at).collect()
}

/// The number of results in the summary of an hour.
async fn summarized(fixture: &Fixture, hour: Time) -> u32 {
    let span = SteppedSpan {
        from: hour,
        to: hour + HOUR,
        step: HOUR,
        results_from: Time::FAR_FUTURE,
    };
    let history = &fixture.stores.history;
    let points = history.response_times(samples::monitor_id(1), span).await;
    points.unwrap().values().map(|point| point.up).sum()
}

async fn housekeeping_continues_after_the_clock_was_ahead(fixture: &mut Fixture) {
    let (future, later) = (DAY_START + DAY * 730, DAY_START + DAY * 10);
    write(fixture, future).await;
    write(fixture, DAY_START).await;
    sweep(fixture, DAY_START + HOUR * 2).await;
    let log = fixture.stores.history.replay(HistoryNo(0), 1).await;
    assert!(log.unwrap().is_empty());
    assert_eq!(summarized(fixture, DAY_START).await, 1);
    assert_eq!(event_times(fixture).await, [future, DAY_START]);

    fixture.reopen().await;
    write(fixture, later).await;
    sweep(fixture, later + HOUR * 2).await;
    assert_eq!(result_times(fixture).await, [later, future]);
    assert_eq!(event_times(fixture).await, [later]);
}

async fn summaries_continue_after_a_fast_clock_has_expired_all_results(fixture: &mut Fixture) {
    let future = DAY_START + DAY * 730;
    write(fixture, future).await;
    sweep(fixture, future + DAY * 10).await;
    assert_eq!(result_times(fixture).await, []);

    write(fixture, DAY_START).await;
    sweep(fixture, DAY_START + HOUR * 2).await;
    assert_eq!(summarized(fixture, DAY_START).await, 1);
}

async fn a_clock_that_is_behind_deletes_nothing(fixture: &mut Fixture) {
    write(fixture, DAY_START).await;
    let past = Time::EPOCH + DAY * 30;
    write(fixture, past).await;
    sweep(fixture, past + HOUR * 2).await;
    assert_eq!(result_times(fixture).await, [past, DAY_START]);
    assert_eq!(event_times(fixture).await, [DAY_START, past]);
}

async fn a_clock_that_is_behind_replaces_no_summary(fixture: &mut Fixture) {
    write(fixture, DAY_START).await;
    write(fixture, DAY_START + HOUR / 4).await;
    let present = DAY_START + DAY * 180;
    sweep(fixture, present).await;

    write(fixture, DAY_START + HOUR / 2).await;
    for now in [DAY_START + HOUR, DAY_START + HOUR * 2, present] {
        sweep(fixture, now).await;
        assert_eq!(summarized(fixture, DAY_START).await, 2);
    }
}
