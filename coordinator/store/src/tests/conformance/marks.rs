//! Conformance tests of uptime marks.

use std::time::Duration;

use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, UptimeMark};

use super::super::fixture::Fixture;
use super::super::samples::{self, DAY_START};
use super::on_every_engine;
use crate::HistoryRecord;

on_every_engine! {
    marks_are_deduplicated_and_ongoing_marks_are_replaced_when_they_end
    a_scan_returns_marks_that_ended_later_and_old_marks_expire
    archiving_an_incident_stores_its_outages
}

fn at(minutes: u64) -> Time {
    DAY_START + Duration::from_mins(minutes)
}

fn mark(state: MarkState, from: u64, to: Option<u64>) -> UptimeMark {
    UptimeMark {
        state,
        from: at(from),
        to: to.map(at),
    }
}

async fn marks(fixture: &Fixture, since: Time) -> Vec<UptimeMark> {
    fixture.stores.history.marks(since).await.unwrap()
}

async fn marks_are_deduplicated_and_ongoing_marks_are_replaced_when_they_end(
    fixture: &mut Fixture,
) {
    let unevaluated = MarkState::Unevaluated(samples::monitor_id(1));
    let other = MarkState::Unevaluated(samples::monitor_id(2));
    let short = MarkState::Unevaluated(samples::monitor_id(3));
    let history = &fixture.stores.history;
    for minute in 0..5 {
        let mut batch = vec![mark(MarkState::Running, 0, Some(minute + 1))];
        if minute == 1 {
            batch.push(mark(unevaluated, 1, None));
            batch.push(mark(other, 1, None));
            batch.push(mark(short, 1, None));
        }
        history.mark(&batch).await.unwrap();
        history.mark(&batch).await.unwrap();
    }
    let ended = [mark(unevaluated, 1, Some(4)), mark(short, 1, Some(1))];
    history.mark(&ended).await.unwrap();
    fixture.reopen().await;
    let expected = [
        mark(MarkState::Running, 0, Some(5)),
        mark(unevaluated, 1, Some(4)),
        mark(other, 1, None),
    ];
    assert_eq!(marks(fixture, Time::EPOCH).await, expected);
}

async fn a_scan_returns_marks_that_ended_later_and_old_marks_expire(fixture: &mut Fixture) {
    let unevaluated = |n| MarkState::Unevaluated(samples::monitor_id(n));
    let hours = |n: u64| n * 60;
    let all = [
        mark(MarkState::Running, hours(1), Some(hours(2))),
        mark(unevaluated(1), hours(1), Some(hours(3))),
        mark(MarkState::Running, hours(5), Some(hours(6))),
        mark(unevaluated(2), hours(1), Some(hours(9))),
        mark(unevaluated(3), hours(1), None),
    ];
    let history = &fixture.stores.history;
    history.mark(&all).await.unwrap();
    assert_eq!(marks(fixture, at(hours(6))).await, all[2..]);
    assert_eq!(marks(fixture, at(hours(8))).await, all[3..]);
    history.drop_marks_before(at(hours(3))).await.unwrap();
    fixture.reopen().await;
    assert_eq!(marks(fixture, Time::EPOCH).await, all[1..]);
}

async fn archiving_an_incident_stores_its_outages(fixture: &mut Fixture) {
    let incident = samples::incident(7, 1);
    let record = HistoryRecord::Incident(Box::new(incident.clone()));
    let history = &fixture.stores.history;
    history.record(vec![record.clone(), record]).await.unwrap();
    fixture.reopen().await;
    let outage = UptimeMark {
        state: MarkState::Down(samples::monitor_id(7), incident.id),
        from: incident.started_at,
        to: incident.ended_at,
    };
    assert_eq!(marks(fixture, Time::EPOCH).await, [outage]);
}

#[tokio::test]
async fn outages_that_predate_marks_are_backfilled_at_startup() {
    let mut fixture = Fixture::disk().await;
    let incidents = (0..3).map(|n| HistoryRecord::Incident(Box::new(samples::incident(n, 1))));
    let history = &fixture.stores.history;
    history.record(incidents.collect()).await.unwrap();
    let known = marks(&fixture, Time::EPOCH).await;
    assert_eq!(known.len(), 3);
    // Simulate a store written by a version without marks.
    history.drop_marks_before(Time::FAR_FUTURE).await.unwrap();
    assert_eq!(marks(&fixture, Time::EPOCH).await, []);
    fixture.reopen().await;
    assert_eq!(marks(&fixture, Time::EPOCH).await, known);
}
