//! Warnings about partial failures.

use vigilmon_common::id::WarningId;
use vigilmon_common::monitor::Severity;
use vigilmon_common::time::Time;
use vigilmon_common::warning::{DegradedWarning, PartialFailure};

use super::on_every_engine;
use crate::Change;
use crate::tests::fixture::Fixture;
use crate::tests::samples::{channel_id, monitor_id};

on_every_engine! {
    a_warning_is_kept_until_it_or_its_monitor_is_removed
}

async fn a_warning_is_kept_until_it_or_its_monitor_is_removed(fixture: &mut Fixture) {
    let warning = DegradedWarning {
        id: WarningId::from_bytes([9; 16]),
        seq: 1,
        since: Time::from_millis(1_001),
        severity: Severity::Warning,
        notified: vec![channel_id(8)],
    };
    let ids = [1, 2, 3].map(monitor_id);
    for kind in PartialFailure::ALL {
        let puts = ids.map(|id| Change::PutPartialWarning(id, kind, Box::new(warning.clone())));
        fixture.stores.state.commit(puts.into()).await.unwrap();
        let removals = vec![
            Change::RemovePartialWarning(ids[1], kind),
            Change::RemoveMonitor(ids[2]),
        ];
        fixture.stores.state.commit(removals).await.unwrap();
    }
    fixture.reopen().await;
    let loaded = fixture.stores.state.load().await.unwrap();
    let expected = PartialFailure::ALL
        .map(|kind| ((ids[0], kind), warning.clone()))
        .into();
    assert_eq!(loaded.partial_warnings, expected);
    assert_eq!(fixture.exported().await.partial_warnings, expected);
}
