//! The history that is kept long term, in backups and under retention.

use futures_util::TryStreamExt;
use vigilmon_common::id::{Epoch, ProjectId};
use vigilmon_common::response_times::HOUR;
use vigilmon_common::storage::retention::{INCIDENTS_RECENT, Retention};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, Span, UptimeMark};

use super::fixture::{Fixture, open_directory};
use super::samples::{self, DAY_START};
use crate::history::month_of;
use crate::tables::Table;
use crate::{AssignmentSpan, AuditEntry, Change, Entry, HistoryRecord, Plain, Stores, backup};

async fn entries(stores: &Stores, table: Table) -> Vec<Entry> {
    let history = &stores.history;
    let mut all: Vec<Entry> = Vec::new();
    loop {
        let from = all.last().map(|(key, _)| [&key[..], &[0]].concat());
        let page = history.page(table, from.unwrap_or_default()).await.unwrap();
        if page.is_empty() {
            return all;
        }
        all.extend(page);
    }
}

/// Records of each type at `DAY_START` plus `n` seconds, for two projects and two channels.
fn records(n: u64) -> Vec<HistoryRecord> {
    let mut incident = samples::incident(n, 0);
    incident.decided_at = samples::audit(n).at;
    vec![
        HistoryRecord::Audit(samples::audit(n)),
        HistoryRecord::Audit(AuditEntry {
            project: ProjectId::from_bytes([7; 16]),
            ..samples::audit(n)
        }),
        HistoryRecord::Delivery(samples::delivery(n, 1)),
        HistoryRecord::Delivery(samples::delivery(n, 2)),
        HistoryRecord::Incident(Box::new(incident)),
        HistoryRecord::Span(samples::span(n, 0, Some(n))),
    ]
}

async fn back_up_and_restore(fixture: Fixture) {
    let history = &fixture.stores.history;
    // These take several pages.
    let large = (10..22).map(|n| {
        HistoryRecord::Audit(AuditEntry {
            detail: "x".repeat(200_000),
            ..samples::audit(n)
        })
    });
    history.record(large.collect()).await.unwrap();
    let now = DAY_START + HOUR * 24;
    let running = UptimeMark {
        state: MarkState::Running,
        from: DAY_START,
        to: Some(DAY_START + HOUR),
    };
    history.mark(&[running]).await.unwrap();
    let no = history.append(&[samples::up(1, 1, DAY_START)]).await;
    history.compact_results(no.unwrap(), now).await.unwrap();
    fixture.summarize(now).await;
    let pending = records(1).into_iter().map(Change::Record).collect();
    fixture.stores.state.commit(pending).await.unwrap();

    let directory = tempfile::tempdir().unwrap();
    let [file, into] = ["backup", "data"].map(|name| directory.path().join(name));
    let pieces = backup::stream(fixture.stores.clone(), now, now)
        .await
        .unwrap();
    std::fs::write(&file, pieces.try_concat().await.unwrap()).unwrap();
    let read = backup::read(&file, &Plain).unwrap();
    read.restore(&into, &[], Epoch::from_bytes([9; 16]))
        .unwrap();
    let (_data, opened) = open_directory(&into).await;
    let restored = opened.unwrap().stores;
    for (table, count) in [
        (Table::Audit, 14),
        (Table::Deliveries, 2),
        (Table::Incidents, 1),
        (Table::IncidentsOf, 1),
        (Table::Month(month_of(DAY_START)), 1),
    ] {
        let found = entries(&restored, table).await;
        assert_eq!(found.len(), count, "{table:?}");
        assert!(found == entries(&fixture.stores, table).await, "{table:?}");
    }
    let marks = restored.history.marks(Time::EPOCH + HOUR).await.unwrap();
    assert!(marks.contains(&running));
}

async fn expire(fixture: Fixture) {
    let history = &fixture.stores.history;
    let mut all: Vec<_> = [1, 2000, 2001].into_iter().flat_map(records).collect();
    // More than one batch.
    all.extend((2..1102).map(|n| HistoryRecord::Audit(samples::audit(n))));
    all.push(HistoryRecord::Span(samples::span(5, 0, None)));
    history.record(all).await.unwrap();
    let cutoff = samples::audit(2000).at;
    let tables = [
        Table::Audit,
        Table::Deliveries,
        Table::Incidents,
        Table::IncidentsOf,
    ];
    for ([audit, deliveries, incidents], counts) in [
        ([None; 3], [1106, 6, 3, 3]),
        ([Some(HOUR), None, None], [4, 6, 3, 3]),
        ([None, Some(HOUR), None], [4, 4, 3, 3]),
        ([Some(HOUR); 3], [4, 4, 3, 3]),
    ] {
        let retention = Retention {
            audit,
            deliveries,
            incidents,
        };
        history.expire(retention, cutoff + HOUR).await.unwrap();
        for (table, count) in tables.into_iter().zip(counts) {
            assert_eq!(
                entries(&fixture.stores, table).await.len(),
                count,
                "{table:?}"
            );
        }
    }
    // The second incident opened before this time, but was resolved after it.
    let recent_from = cutoff.moved(500);
    let retention = Retention {
        incidents: Some(HOUR),
        ..Retention::default()
    };
    let expired = history.expire(retention, recent_from + INCIDENTS_RECENT);
    expired.await.unwrap();
    assert_eq!(entries(&fixture.stores, Table::IncidentsOf).await.len(), 2);
    let always = Span {
        from: Time::EPOCH,
        to: Time::FAR_FUTURE,
    };
    for (n, count) in [(1, 0), (2000, 1), (2001, 1)] {
        let (stores, id) = (&fixture.stores, samples::incident(n, 0).id);
        let found = stores.archived_incidents(ProjectId::DEFAULT, id..=id, always, 2);
        assert_eq!(found.await.unwrap().len(), count, "{n}");
    }
    history.drop_spans_before(cutoff).await.unwrap();
    assert_eq!(entries(&fixture.stores, Table::Spans).await.len(), 3);
}

#[tokio::test]
async fn retention_deletes_only_expired_records() {
    expire(Fixture::disk().await).await;
}

#[tokio::test]
async fn an_open_span_expires_with_a_later_span_of_its_monitor_and_agent() {
    let fixture = Fixture::disk().await;
    let of_other_agent = AssignmentSpan {
        agent: samples::agent_id(2),
        ..samples::span(1, 1, None)
    };
    let expired = [samples::span(1, 0, None), samples::span(1, 10, Some(20))];
    let kept = [
        of_other_agent,
        samples::span(1, 30, None),
        samples::span(2, 0, None),
        samples::span(2, 10, Some(200)),
        // The clock was set back while this monitor was assigned.
        samples::span(3, 0, None),
        samples::span(3, 200, Some(0)),
    ];
    // These must not affect the open spans of the monitors that precede them.
    let others = (4..40).map(|monitor| samples::span(monitor, 10, Some(20)));
    let all = expired.into_iter().chain(kept.clone()).chain(others);
    let history = &fixture.stores.history;
    let records = all.map(HistoryRecord::Span).collect();
    history.record(records).await.unwrap();
    let cutoff = DAY_START.moved(100_000);
    history.drop_spans_before(cutoff).await.unwrap();
    let mut found = Vec::new();
    for monitor in (1..40).map(samples::monitor_id) {
        let spans = history.spans(monitor, Time::EPOCH, Time::FAR_FUTURE);
        found.extend(spans.await.unwrap());
    }
    assert_eq!(found, kept);
}

#[tokio::test]
async fn a_backup_restores_the_long_term_history() {
    back_up_and_restore(Fixture::disk().await).await;
}

mod with_postgres {
    use super::*;

    #[tokio::test]
    async fn retention_deletes_only_expired_records() {
        expire(Fixture::postgres().await).await;
    }

    #[tokio::test]
    async fn a_backup_restores_the_long_term_history() {
        back_up_and_restore(Fixture::postgres().await).await;
    }
}
