//! The erasure of a removed project's history.

use vigilmon_common::id::ProjectId;
use vigilmon_common::incident::Subject;
use vigilmon_common::time::Time;

use super::on_every_engine;
use crate::tables::Table;
use crate::tests::fixture::Fixture;
use crate::tests::samples::{self, channel_id};
use crate::{AuditEntry, Change, DeliveryCursor, Erasure, HistoryRecord, IncidentQuery, PendingId};

on_every_engine! {
    only_what_the_record_identifies_is_erased
    a_pending_erasure_is_stored_and_exported
}

const REMOVED: ProjectId = ProjectId::from_bytes([7; 16]);
/// Its keys directly follow those of the removed project.
const KEPT: ProjectId = ProjectId::from_bytes([7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8]);
/// More than one batch.
const ENTRIES: u64 = 1100;

fn erasure() -> Erasure {
    Erasure::new(REMOVED, [1, 3].map(channel_id).into(), Time::EPOCH).unwrap()
}

async fn only_what_the_record_identifies_is_erased(fixture: &mut Fixture) {
    let projects = [REMOVED, KEPT, ProjectId::DEFAULT];
    let mut records = Vec::new();
    for (project, channel) in projects.into_iter().zip([2, 4, 5]) {
        let mut incident = samples::incident(channel, 1);
        let Subject::Monitor(monitor) = &mut incident.subject else {
            unreachable!()
        };
        monitor.project = project;
        records.push(HistoryRecord::Incident(Box::new(incident)));
        records.extend((0..ENTRIES).map(|n| {
            HistoryRecord::Audit(AuditEntry {
                project,
                object: format!("channel {}", channel_id(channel)),
                ..samples::audit(n)
            })
        }));
    }
    records.extend((1..=5).map(|channel| HistoryRecord::Delivery(samples::delivery(1, channel))));
    fixture.stores.history.record(records).await.unwrap();

    let (erasure, exists) = (erasure(), |id| id == channel_id(3));
    fixture
        .stores
        .history
        .erase(&erasure, exists)
        .await
        .unwrap();
    fixture.reopen().await;
    let history = &fixture.stores.history;
    for (project, is_kept) in projects.into_iter().zip([false, true, true]) {
        let audit = history.audit(project, (Time::FAR_FUTURE, PendingId::START), usize::MAX);
        assert_eq!(
            audit.await.unwrap().len() as u64,
            ENTRIES * u64::from(is_kept)
        );
        let incidents = history.incidents(IncidentQuery::all(project)).await;
        assert_eq!(incidents.unwrap().len(), usize::from(is_kept));
    }
    let index = history.page(Table::IncidentsOf, Vec::new()).await;
    assert_eq!(index.unwrap().len(), 2);
    for (channel, kept) in (1..=5).zip([0, 0, 1, 1, 1]) {
        let deliveries = history.deliveries(channel_id(channel), DeliveryCursor::END, 10);
        assert_eq!(deliveries.await.unwrap().len(), kept, "{channel}");
    }
}

async fn a_pending_erasure_is_stored_and_exported(fixture: &mut Fixture) {
    assert_eq!(
        Erasure::new(ProjectId::DEFAULT, [].into(), Time::EPOCH),
        None
    );
    let finished = Erasure::new(KEPT, [].into(), Time::EPOCH).unwrap();
    let changes = vec![
        Change::PutErasure(erasure()),
        Change::PutErasure(finished),
        Change::RemoveErasure(KEPT),
    ];
    fixture.stores.state.commit(changes).await.unwrap();
    fixture.reopen().await;
    assert_eq!(
        fixture.stores.state.load().await.unwrap().erasures,
        [erasure()]
    );
    assert_eq!(fixture.exported().await.erasures, [erasure()]);
}
