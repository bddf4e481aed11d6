//! The reports of channels.

use vigilmon_common::id::ChannelId;
use vigilmon_common::report::{ChannelReport, Frequency, ReportDraft};

use super::on_every_engine;
use crate::Change;
use crate::tests::fixture::Fixture;

on_every_engine! {
    a_report_is_kept_until_it_or_its_channel_is_removed
}

async fn a_report_is_kept_until_it_or_its_channel_is_removed(fixture: &mut Fixture) {
    let draft = ReportDraft {
        every: Some(Frequency::Weekly),
        at: "7:30".to_owned(),
        labels: [("customer".to_owned(), "acme".to_owned())].into(),
        target: "99.995".to_owned(),
        only: true,
    };
    let report = ChannelReport {
        settings: draft.check().unwrap(),
        reported_until: "2026-11-30".parse().unwrap(),
    };
    let ids = [1, 2, 3].map(|n| ChannelId::from_bytes([n; 16]));
    let puts = ids.map(|id| Change::PutReport(id, Box::new(report.clone())));
    fixture.stores.state.commit(puts.into()).await.unwrap();
    let removals = vec![Change::RemoveReport(ids[1]), Change::RemoveChannel(ids[2])];
    fixture.stores.state.commit(removals).await.unwrap();
    fixture.reopen().await;
    let loaded = fixture.stores.state.load().await.unwrap();
    assert_eq!(loaded.reports, [(ids[0], report)].into());
    assert_eq!(fixture.exported().await.reports, loaded.reports);
}
