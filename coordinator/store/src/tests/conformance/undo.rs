//! Removal records and changes.

use std::sync::Arc;

use vigilmon_common::id::ProjectId;
use vigilmon_common::time::Time;

use super::on_every_engine;
use crate::tests::fixture::Fixture;
use crate::undo::{
    Action, ChangeId, ChangeQuery, ChangeRecord, ChangeRetention, ChangedObject, EncodedVersion,
    ObjectKind, Removal,
};
use crate::{Change, HistoryRecord};

on_every_engine! {
    a_removal_record_is_kept_until_it_is_deleted
    changes_are_listed_by_project_and_expire_by_age_and_size
}

async fn a_removal_record_is_kept_until_it_is_deleted(fixture: &mut Fixture) {
    let record = |n: u8| Removal {
        project: ProjectId::from_bytes([n; 16]),
        change: ChangeId(n.into()),
        at: Time::from_millis(1000),
        kind: ObjectKind::Heartbeat,
        id: [n; 16],
        name: "backup".to_owned(),
        contents: vec![n; 50].into(),
    };
    let puts = [1, 2].map(|n| Change::PutRemoval(Arc::new(record(n))));
    fixture.stores.state.commit(puts.into()).await.unwrap();
    fixture
        .stores
        .state
        .commit(vec![Change::DeleteRemoval([1; 16])])
        .await
        .unwrap();
    fixture.reopen().await;
    assert_eq!(
        fixture.stores.state.load().await.unwrap().removals,
        [record(2)]
    );
    assert_eq!(fixture.exported().await.removals, [record(2)]);
}

/// A change of a little more than 2,000 bytes, in the second `id`.
fn change(project: u8, id: u8) -> ChangeRecord {
    let versions = [1, 2].map(|n| EncodedVersion(vec![n; 1000].into()));
    ChangeRecord {
        project: ProjectId::from_bytes([project; 16]),
        id: ChangeId(id.into()),
        at: Time::from_millis(i64::from(id) * 1000),
        actor: "ci".to_owned(),
        is_too_large: false,
        objects: vec![ChangedObject {
            kind: ObjectKind::Monitor,
            id: [id; 16],
            name: "api".to_owned(),
            former_name: "web".to_owned(),
            action: Action::Edit(Some(Box::new(versions))),
        }],
    }
}

async fn list(fixture: &Fixture, project: u8, before: u64, limit: usize) -> Vec<ChangeRecord> {
    let query = ChangeQuery {
        project: ProjectId::from_bytes([project; 16]),
        ids: ChangeId(0)..ChangeId(before),
        limit,
        matches: Arc::new(|_| true),
    };
    fixture.stores.history.changes(query).await.unwrap()
}

async fn changes_are_listed_by_project_and_expire_by_age_and_size(fixture: &mut Fixture) {
    let all = (1..=4).flat_map(|project| (1..=5).map(move |id| change(project, id)));
    let records = all.map(|it| Change::Record(HistoryRecord::Change(Box::new(it))));
    fixture
        .stores
        .state
        .commit(records.collect())
        .await
        .unwrap();
    fixture.stores.settle().await.unwrap();
    fixture.reopen().await;
    assert_eq!(list(fixture, 2, 5, 2).await, [change(2, 4), change(2, 3)]);

    let limits = [(1, u64::MAX), (2, 5000), (3, 10)];
    let retention = ChangeRetention {
        oldest: Time::from_millis(3000),
        limits: limits
            .map(|(n, limit)| (ProjectId::from_bytes([n; 16]), limit))
            .into(),
    };
    let only = Some(ProjectId::from_bytes([2; 16]));
    for (only, expected) in [(only, [5, 2, 5, 5]), (None, [3, 2, 1, 0])] {
        fixture
            .stores
            .history
            .expire_changes(retention.clone(), only)
            .await
            .unwrap();
        for (project, count) in (1..).zip(expected) {
            let newest = Vec::from_iter((1..=5).rev().take(count).map(|id| change(project, id)));
            assert_eq!(
                list(fixture, project, u64::MAX, 10).await,
                newest,
                "project {project}"
            );
        }
    }
}
