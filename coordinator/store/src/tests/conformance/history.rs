//! Conformance tests of the history store.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_common::id::ProjectId;
use vigilmon_common::incident::{IncidentFilter, Subject};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Span;

use super::super::fixture::Fixture;
use super::super::samples::{self, DAY_START};
use super::on_every_engine;
use crate::{
    AuditEntry, COMPACTION_AGE, Change, DeliveryCursor, EventRecord, HistoryNo, HistoryRecord,
    IncidentQuery, PendingId, RegionResult, ResultQuery, StoreError,
};

const DAY: Duration = Duration::from_hours(24);

on_every_engine! {
    groups_are_numbered_and_replayed_in_order
    a_group_that_was_back_filled_stays_marked
    backfilled_results_are_distinguished_before_and_after_compaction
    concurrent_appends_get_unique_numbers
    a_result_stored_twice_is_read_once
    results_are_newest_first_by_region_time_and_limit
    compaction_changes_no_query_result
    compacting_several_partitions_keeps_every_result
    a_query_of_compacted_results_respects_hour_and_day_boundaries
    only_old_applied_groups_are_compacted
    a_late_result_joins_those_compacted_before
    days_are_dropped_whole
    records_reach_the_history_once
    settling_ends_while_records_keep_arriving
    the_records_of_a_large_commit_keep_their_order_across_restarts
    incidents_can_be_filtered_by_monitor_time_and_labels
    each_project_reads_only_its_own_records
    a_closed_store_says_so
}

fn at(secs: u64) -> Time {
    DAY_START + Duration::from_secs(secs)
}

fn query(monitor: u64) -> ResultQuery {
    ResultQuery {
        monitor: samples::monitor_id(monitor),
        region: None,
        from: Time::EPOCH,
        to: Time::FAR_FUTURE,
        limit: usize::MAX,
    }
}

async fn read(fixture: &Fixture, query: &ResultQuery) -> Vec<RegionResult> {
    fixture.stores.history.results(query).await.unwrap()
}

async fn backfilled_results_are_distinguished_before_and_after_compaction(fixture: &mut Fixture) {
    let history = &fixture.stores.history;
    let up = |seconds| samples::up(1, 1, at(seconds));
    let other_monitor = samples::up(2, 1, at(4000));
    let live = [up(10), up(4000), up(90_000), up(95_000), other_monitor];
    history.append(&live).await.unwrap();
    history
        .append_backfilled(&[up(4000), up(4001)])
        .await
        .unwrap();
    let period = Span {
        from: at(11),
        to: at(95_000),
    };
    for is_compacted in [false, true] {
        let found = history
            .recorded_results(samples::monitor_id(1), period)
            .await;
        let found = found.unwrap().into_iter();
        let mut found: Vec<_> = found.map(|r| (r.result.started, r.backfilled)).collect();
        found.sort_unstable();
        let expected = [(at(4000), false), (at(4001), true), (at(90_000), false)];
        assert_eq!(found, expected, "compacted: {is_compacted}");
        assert_eq!(read(fixture, &query(1)).await.len(), 5);
        history
            .compact_results(history.last(), at(200_000))
            .await
            .unwrap();
    }
}

async fn compacting_several_partitions_keeps_every_result(fixture: &mut Fixture) {
    let history = &fixture.stores.history;
    let result = |monitor: u64, minute: u64| match minute == monitor * 4 {
        true => samples::down(monitor, 1, at(minute * 60)),
        false => samples::up(monitor, 2, at(minute * 60)),
    };
    for monitor in 0..50 {
        let group: Vec<_> = (0..201).map(|minute| result(monitor, minute)).collect();
        history.append(&group[..150]).await.unwrap();
        history.append_backfilled(&group[150..]).await.unwrap();
    }
    history
        .compact_results(history.last(), at(90_000))
        .await
        .unwrap();
    assert!(history.replay(HistoryNo(0), 1).await.unwrap().is_empty());
    for monitor in 0..50 {
        let expected: Vec<_> = (0..201).rev().map(|it| result(monitor, it)).collect();
        assert_eq!(read(fixture, &query(monitor)).await, expected);
    }
}

async fn a_query_of_compacted_results_respects_hour_and_day_boundaries(fixture: &mut Fixture) {
    let history = &fixture.stores.history;
    let times = [90_000, 86_401, 86_400, 86_399, 3601, 3600, 3599, 0].map(at);
    let all = times.map(|time| samples::up(1, 1, time));
    history.append(&all).await.unwrap();
    history
        .compact_results(history.last(), at(200_000))
        .await
        .unwrap();
    for (from, to) in times
        .into_iter()
        .flat_map(|from| times.map(|to| (from, to)))
    {
        let in_range = |it: &&RegionResult| (from..to).contains(&it.result.started);
        let expected: Vec<_> = all.iter().filter(in_range).take(3).cloned().collect();
        let query = ResultQuery {
            from,
            to,
            limit: 3,
            ..query(1)
        };
        assert_eq!(read(fixture, &query).await, expected, "{from} to {to}");
    }
}

async fn groups_are_numbered_and_replayed_in_order(fixture: &mut Fixture) {
    let history = &fixture.stores.history;
    for n in 1..=5 {
        let group = [samples::up(n, 1, at(n)), samples::down(n, 2, at(n))];
        assert_eq!(history.append(&group).await.unwrap(), HistoryNo(n));
    }
    assert_eq!(
        history.append(&[]).await.unwrap(),
        HistoryNo(5),
        "an empty append keeps the history number"
    );
    fixture.reopen().await;
    let history = &fixture.stores.history;
    assert_eq!(history.last(), HistoryNo(5));
    let chunks = history.replay(HistoryNo(2), 2).await.unwrap();
    let numbers: Vec<_> = chunks.iter().map(|c| c.no.0).collect();
    assert_eq!(numbers, [3, 4]);
    let third = [samples::up(3, 1, at(3)), samples::down(3, 2, at(3))];
    assert_eq!(chunks[0].results, third);
    let next = history.append(&[samples::up(6, 1, at(6))]).await.unwrap();
    assert_eq!(next, HistoryNo(6));
}

async fn a_group_that_was_back_filled_stays_marked(fixture: &mut Fixture) {
    let history = &fixture.stores.history;
    let group = [samples::down(1, 1, at(1))];
    history.append(&group).await.unwrap();
    history.append_backfilled(&group).await.unwrap();
    fixture.reopen().await;
    let chunks = fixture
        .stores
        .history
        .replay(HistoryNo(0), 9)
        .await
        .unwrap();
    let marks: Vec<_> = chunks.iter().map(|c| (c.no.0, c.back_filled)).collect();
    assert_eq!(marks, [(1, false), (2, true)]);
    assert_eq!(chunks[1].results, group);
}

async fn concurrent_appends_get_unique_numbers(fixture: &mut Fixture) {
    let append = |n| {
        let history = fixture.stores.history.clone();
        async move { history.append(&[samples::up(n, 1, at(n))]).await }
    };
    let numbers = futures_util::future::try_join_all((0..200).map(append))
        .await
        .unwrap();
    let distinct: BTreeSet<_> = numbers.iter().copied().collect();
    assert_eq!(distinct, (1..=200).map(HistoryNo).collect());
    fixture.reopen().await;
    let chunks = fixture
        .stores
        .history
        .replay(HistoryNo(0), 1000)
        .await
        .unwrap();
    for chunk in chunks {
        let n = numbers.iter().position(|no| *no == chunk.no).unwrap();
        let n = u64::try_from(n).unwrap();
        assert_eq!(chunk.results, [samples::up(n, 1, at(n))]);
    }
}

async fn a_result_stored_twice_is_read_once(fixture: &mut Fixture) {
    let result = samples::up(1, 1, at(1));
    let history = &fixture.stores.history;
    history
        .append(&[result.clone(), result.clone()])
        .await
        .unwrap();
    history.append(std::slice::from_ref(&result)).await.unwrap();
    assert_eq!(
        read(fixture, &query(1)).await,
        std::slice::from_ref(&result)
    );
    let later = at(1) + COMPACTION_AGE;
    assert_eq!(
        history.compact_results(HistoryNo(1), later).await.unwrap(),
        2
    );
    assert_eq!(
        read(fixture, &query(1)).await,
        std::slice::from_ref(&result)
    );
    assert_eq!(
        history.compact_results(HistoryNo(2), later).await.unwrap(),
        1
    );
    assert_eq!(read(fixture, &query(1)).await, [result]);
}

async fn results_are_newest_first_by_region_time_and_limit(fixture: &mut Fixture) {
    let mut all = Vec::new();
    for n in 0..240_u64 {
        // Six hours of results from two agents, interleaved with those of another monitor.
        let started = at(n * 90);
        all.push(samples::up(1, n % 2, started));
        fixture
            .stores
            .history
            .append(&[samples::up(2, 1, started)])
            .await
            .unwrap();
    }
    fixture.stores.history.append(&all).await.unwrap();
    all.reverse();
    for is_compacted in [false, true] {
        assert_eq!(
            read(fixture, &query(1)).await,
            all,
            "compacted: {is_compacted}"
        );
        let limited = ResultQuery {
            limit: 7,
            ..query(1)
        };
        assert_eq!(read(fixture, &limited).await, all[..7]);
        let middle = ResultQuery {
            from: at(9000),
            to: at(9900),
            ..query(1)
        };
        let expected: Vec<_> = all.iter().filter(|r| middle.matches(r)).cloned().collect();
        assert_eq!(expected.len(), 10);
        assert_eq!(read(fixture, &middle).await, expected);
        let regional = ResultQuery {
            region: Some(samples::region(1)),
            limit: 5,
            ..query(1)
        };
        let of_region = all.iter().filter(|r| r.region == samples::region(1));
        let expected: Vec<_> = of_region.take(5).cloned().collect();
        assert_eq!(read(fixture, &regional).await, expected);
        let last = fixture.stores.history.last();
        fixture
            .stores
            .history
            .compact_results(last, at(500_000))
            .await
            .unwrap();
        fixture.reopen().await;
    }
}

async fn compaction_changes_no_query_result(fixture: &mut Fixture) {
    for n in 0..50_u64 {
        let group: Vec<_> = (0..20)
            .map(|m| samples::up(m, n % 3, at(n * 3600 + m)))
            .collect();
        fixture.stores.history.append(&group).await.unwrap();
    }
    let mut before = Vec::new();
    for m in 0..20 {
        before.push(read(fixture, &query(m)).await);
    }
    for hours in [10, 30, 60] {
        let last = fixture.stores.history.last();
        fixture
            .stores
            .history
            .compact_results(last, at(hours * 3600))
            .await
            .unwrap();
        fixture.reopen().await;
        for (m, before) in (0..).zip(&before) {
            assert_eq!(read(fixture, &query(m)).await, *before);
        }
    }
    assert!(
        fixture
            .stores
            .history
            .replay(HistoryNo(0), 100)
            .await
            .unwrap()
            .is_empty()
    );
    assert_eq!(fixture.stores.history.last(), HistoryNo(50));
}

async fn only_old_applied_groups_are_compacted(fixture: &mut Fixture) {
    for n in 1..=4 {
        fixture
            .stores
            .history
            .append(&[samples::up(n, 1, at(n * 60))])
            .await
            .unwrap();
    }
    let history = &fixture.stores.history;
    assert_eq!(
        history
            .compact_results(HistoryNo(0), at(100_000))
            .await
            .unwrap(),
        0
    );
    assert_eq!(
        history
            .compact_results(HistoryNo(4), at(120) + COMPACTION_AGE)
            .await
            .unwrap(),
        2
    );
    assert_eq!(
        history
            .compact_results(HistoryNo(3), at(100_000))
            .await
            .unwrap(),
        1
    );
    fixture.reopen().await;
    let left = fixture
        .stores
        .history
        .replay(HistoryNo(0), 10)
        .await
        .unwrap();
    assert_eq!(left.iter().map(|c| c.no.0).collect::<Vec<_>>(), [4]);
}

async fn a_late_result_joins_those_compacted_before(fixture: &mut Fixture) {
    let results: Vec<_> = (0..10).map(|n| samples::up(1, 1, at(n * 60))).collect();
    let (late, in_time): (Vec<_>, Vec<_>) = results
        .iter()
        .cloned()
        .partition(|r| r.result.started == at(300));
    fixture.stores.history.append(&in_time).await.unwrap();
    let compacted = fixture
        .stores
        .history
        .compact_results(HistoryNo(1), at(3600))
        .await
        .unwrap();
    assert_eq!(compacted, 9);
    fixture.stores.history.append(&late).await.unwrap();
    let sorted: Vec<_> = results.into_iter().rev().collect();
    assert_eq!(read(fixture, &query(1)).await, sorted);
    fixture
        .stores
        .history
        .compact_results(HistoryNo(2), at(7200))
        .await
        .unwrap();
    fixture.reopen().await;
    assert_eq!(read(fixture, &query(1)).await, sorted);
}

async fn days_are_dropped_whole(fixture: &mut Fixture) {
    let days: Vec<_> = (0..4)
        .map(|day| samples::up(1, 1, DAY_START + DAY * day))
        .collect();
    fixture.stores.history.append(&days).await.unwrap();
    fixture
        .stores
        .history
        .compact_results(HistoryNo(1), DAY_START + DAY * 9)
        .await
        .unwrap();
    fixture.summarize(DAY_START + DAY * 9).await;
    fixture
        .stores
        .history
        .drop_before(DAY_START + DAY * 2 + DAY / 2)
        .await
        .unwrap();
    let left = [days[3].clone(), days[2].clone()];
    assert_eq!(read(fixture, &query(1)).await, left);
    fixture.reopen().await;
    assert_eq!(read(fixture, &query(1)).await, left);
    // Late results for a dropped day are stored normally.
    fixture.stores.history.append(&days[..1]).await.unwrap();
    fixture
        .stores
        .history
        .compact_results(HistoryNo(2), DAY_START + DAY * 9)
        .await
        .unwrap();
    assert_eq!(read(fixture, &query(1)).await.len(), 3);
}

/// The names in the audit entries before a position.
async fn audit(fixture: &Fixture, before: (Time, PendingId), limit: usize) -> Vec<String> {
    let found = fixture
        .stores
        .audit(ProjectId::DEFAULT, before, limit)
        .await
        .unwrap();
    found.into_iter().map(|entry| entry.name).collect()
}

async fn the_records_of_a_large_commit_keep_their_order_across_restarts(fixture: &mut Fixture) {
    let entry = |n: u64| AuditEntry {
        at: samples::audit(0).at,
        ..samples::audit(n)
    };
    for numbers in [0..3, 3..1500, 1500..1503] {
        let changes = numbers.map(|n| Change::Record(HistoryRecord::Audit(entry(n))));
        fixture
            .stores
            .state
            .commit(changes.collect())
            .await
            .unwrap();
    }
    let newest = (Time::FAR_FUTURE, PendingId::START);
    let all: Vec<String> = (0..1503).rev().map(|n| entry(n).name).collect();
    fixture.reopen().await;
    assert_eq!(audit(fixture, newest, 2000).await, all);
    assert_eq!(fixture.stores.settle().await.unwrap(), all.len());
    fixture.reopen().await;
    assert_eq!(fixture.stores.settle().await.unwrap(), 0);
    assert_eq!(audit(fixture, newest, 2000).await, all);
}

async fn settling_ends_while_records_keep_arriving(fixture: &mut Fixture) {
    let commit = async |n| {
        let change = Change::Record(HistoryRecord::Audit(samples::audit(n)));
        fixture.stores.state.commit(vec![change]).await.unwrap();
    };
    commit(0).await;
    let load = async {
        for n in 1..1000 {
            commit(n).await;
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        moved = fixture.stores.settle() => assert!(moved.unwrap() > 0),
        () = load => panic!("settling did not finish under load"),
    }
}

async fn records_reach_the_history_once(fixture: &mut Fixture) {
    // Three entries share each timestamp. They are ordered by commit and position within it.
    let action = |n: u64| AuditEntry {
        at: samples::audit(n / 3).at,
        ..samples::audit(n)
    };
    let mut records: Vec<_> = (0..600).map(|n| HistoryRecord::Audit(action(n))).collect();
    records.push(HistoryRecord::Delivery(samples::delivery(1, 1)));
    records.push(HistoryRecord::Delivery(samples::delivery(2, 1)));
    records.push(HistoryRecord::Delivery(samples::delivery(3, 2)));
    records.push(HistoryRecord::Span(samples::span(1, 10, None)));
    records.push(HistoryRecord::Span(samples::span(1, 10, Some(20))));
    records.push(HistoryRecord::Span(samples::span(1, 30, None)));
    let changes = records.into_iter().map(Change::Record).collect();
    fixture.stores.state.commit(changes).await.unwrap();
    let newest = (Time::FAR_FUTURE, PendingId::START);
    let all: Vec<String> = (0..600).rev().map(|n| action(n).name).collect();
    assert_eq!(
        audit(fixture, newest, 1000).await,
        all,
        "pending audit entries are included"
    );
    fixture.reopen().await;
    // Simulate a crash between the writes to the two stores: the same records arrive again.
    let pending = fixture.stores.state.pending(700).await.unwrap();
    assert_eq!(pending.len(), 606);
    let again = pending
        .into_iter()
        .map(|p| p.record.with_position(p.id))
        .collect();
    fixture.stores.history.record(again).await.unwrap();
    assert_eq!(fixture.stores.settle().await.unwrap(), 606);
    assert_eq!(fixture.stores.settle().await.unwrap(), 0);
    fixture.reopen().await;
    assert_eq!(audit(fixture, newest, 1000).await, all);
    let history = &fixture.stores.history;
    let tenth = &history.audit(ProjectId::DEFAULT, newest, 10).await.unwrap()[9];
    let behind = audit(fixture, (tenth.at, tenth.place), 5).await;
    assert_eq!(behind, all[10..15]);
    let of_one = history
        .deliveries(samples::channel_id(1), DeliveryCursor::END, 9)
        .await
        .unwrap();
    assert_eq!(of_one, [samples::delivery(2, 1), samples::delivery(1, 1)]);
    let second = samples::delivery(2, 1).cursor();
    let before = history.deliveries(samples::channel_id(1), second, 9).await;
    assert_eq!(before.unwrap(), [samples::delivery(1, 1)]);
    let all = history
        .spans(samples::monitor_id(1), at(0), at(100))
        .await
        .unwrap();
    assert_eq!(
        all,
        [samples::span(1, 10, Some(20)), samples::span(1, 30, None)]
    );
    let between = history
        .spans(samples::monitor_id(1), at(20), at(30))
        .await
        .unwrap();
    assert!(between.is_empty());
}

async fn incidents_can_be_filtered_by_monitor_time_and_labels(fixture: &mut Fixture) {
    // The oldest incident ends last.
    let incident = |n: u64| {
        let mut incident = samples::incident(n, 10);
        incident.started_at = at(n * 10);
        incident.decided_at = at(n * 10 + 1);
        incident.ended_at = Some(at(if n == 1 { 99 } else { n * 10 + 5 }));
        if let Subject::Monitor(details) = &mut incident.subject {
            details.labels.insert("n".to_owned(), n.to_string());
        }
        incident
    };
    let records = (1..=4).map(|n| HistoryRecord::Incident(Box::new(incident(n))));
    fixture
        .stores
        .history
        .record(records.collect())
        .await
        .unwrap();
    fixture.reopen().await;
    for (monitor, (from, to), since, until, limit, expected) in [
        (None, (0, 99), None, None, 2, vec![4, 3]),
        (None, (21, 41), None, None, 9, vec![3, 2]),
        (None, (0, 99), Some(35), None, 2, vec![4, 1]),
        (None, (0, 99), None, Some(30), 1, vec![2]),
        (None, (0, 99), Some(24), Some(31), 9, vec![3, 2, 1]),
        (Some(2), (21, 22), None, None, 9, vec![2]),
        (Some(2), (22, 99), None, None, 9, vec![]),
        (Some(2), (0, 99), Some(25), None, 9, vec![]),
        (Some(1), (0, 99), Some(98), Some(99), 9, vec![1]),
    ] {
        let filter = IncidentFilter {
            monitor: monitor.map(samples::monitor_id),
            since: since.map(at),
            until: until.map(at),
            ..IncidentFilter::default()
        };
        let query = IncidentQuery {
            project: ProjectId::DEFAULT,
            decided: Span {
                from: at(from),
                to: at(to),
            },
            filter: filter.into(),
            limit,
        };
        let found = fixture
            .stores
            .history
            .incidents(query.clone())
            .await
            .unwrap();
        let expected = Vec::from_iter(expected.into_iter().map(incident));
        assert_eq!(found, expected, "{query:?}");
    }
    // The first monitor has the label now, and the third had it during its incident.
    let filter = IncidentFilter {
        labels: [("n".to_owned(), "3".to_owned())].into(),
        labeled: [samples::monitor_id(1)].into(),
        ..IncidentFilter::default()
    };
    let query = IncidentQuery {
        filter: filter.into(),
        limit: 2,
        ..IncidentQuery::all(ProjectId::DEFAULT)
    };
    let found = fixture.stores.history.incidents(query).await.unwrap();
    assert_eq!(found, [3, 1].map(incident));
}

async fn each_project_reads_only_its_own_records(fixture: &mut Fixture) {
    let projects = [[0; 16], [1; 16], [0xff; 16]].map(ProjectId::from_bytes);
    let project = |n: u64| projects[usize::try_from(n % 3).unwrap()];
    let entry = |n| AuditEntry {
        project: project(n),
        ..samples::audit(n)
    };
    let incident = |n| {
        let mut incident = samples::incident(n, 10);
        if let Subject::Monitor(details) = &mut incident.subject {
            details.project = project(n);
        }
        incident
    };
    let event = |n| EventRecord {
        cursor: entry(n).place,
        at: entry(n).at,
        event: "incident.opened".to_owned(),
        data: "{}".to_owned(),
        project: project(n),
    };
    let records = (3..12).flat_map(|n| {
        [
            HistoryRecord::Audit(entry(n)),
            HistoryRecord::Incident(Box::new(incident(n))),
            HistoryRecord::Event(event(n)),
        ]
    });
    fixture
        .stores
        .history
        .record(records.collect())
        .await
        .unwrap();
    fixture
        .stores
        .history
        .drop_before(event(6).at)
        .await
        .unwrap();
    fixture.reopen().await;
    let (history, end) = (&fixture.stores.history, Time::FAR_FUTURE);
    for n in 3..6 {
        let own = project(n);
        let entries = history.audit(own, (end, PendingId::START), 9).await;
        assert_eq!(entries.unwrap(), [n + 6, n + 3, n].map(entry));
        let all = IncidentQuery::all(own);
        let incidents = history.incidents(all.clone()).await;
        assert_eq!(incidents.unwrap(), [n + 6, n + 3, n].map(incident));
        let of_monitor = |n| {
            let monitor = Some(samples::monitor_id(n));
            let filter = IncidentFilter {
                monitor,
                ..IncidentFilter::default()
            }
            .into();
            history.incidents(IncidentQuery { filter, ..all })
        };
        assert_eq!(of_monitor(n).await.unwrap(), [incident(n)]);
        assert!(of_monitor(n + 1).await.unwrap().is_empty());
        assert_eq!(history.events_dropped(own).await.unwrap(), event(n).cursor);
    }
    history
        .forget_other_projects(vec![project(4)])
        .await
        .unwrap();
    for n in 3..6 {
        let is_kept = n == 4 || project(n).is_default();
        let dropped = history.events_dropped(project(n)).await.unwrap();
        assert_eq!(dropped != PendingId::START, is_kept, "{n}");
    }
}

async fn a_closed_store_says_so(fixture: &mut Fixture) {
    fixture.stores.close().await.unwrap();
    let error = fixture.stores.state.commit(Vec::new()).await.unwrap_err();
    assert_eq!(error, StoreError::Closed { store: "state" });
    let error = fixture
        .stores
        .history
        .append(&[samples::up(1, 1, at(1))])
        .await
        .unwrap_err();
    assert_eq!(error, StoreError::Closed { store: "history" });
    let error = fixture.stores.history.results(&query(1)).await.unwrap_err();
    assert_eq!(error, StoreError::Closed { store: "history" });
}
