//! Scheduled reports on the whole engine.

use std::collections::BTreeMap;

use vigilmon_common::heartbeat::{HeartbeatDraft, Signal};
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::channel::{Channel, ChannelOptions};
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::report::{EVENT, Frequency, ReportSettings, ReportUpdate};

use super::*;
use crate::engine::reports::{ReportInputs, send_due};
use crate::engine::testkit::every;

const DAY: Duration = secs(86_400);

fn customer(name: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("customer".to_owned(), name.to_owned())])
}

async fn set_report(fixture: &Fixture, name: &str) -> Channel {
    let options = ChannelOptions {
        report: ReportUpdate::Set(ReportSettings {
            labels: customer(name),
            only: true,
            ..ReportSettings::new(Frequency::Daily)
        }),
        ..ChannelOptions::default()
    };
    let saved = fixture
        .engine
        .update_channel(by(), "mail", None, None, options, None);
    saved.await.unwrap()
}

/// Creates the due reports, and returns all so far.
async fn reports(fixture: &Fixture) -> Vec<OutboxEntry> {
    assert!(send_due(&fixture.engine).await);
    let mut entries = fixture.outbox();
    entries.retain(|it| it.event == EVENT);
    entries
}

async fn periods(fixture: &Fixture) -> Vec<String> {
    let period = |it: &OutboxEntry| {
        Body::from_json(&it.body)
            .unwrap()
            .data
            .report
            .unwrap()
            .period
    };
    reports(fixture).await.iter().map(period).collect()
}

#[tokio::test]
async fn a_period_is_reported_once_across_crashes_downtime_and_clock_steps() {
    // The clock starts at 2026-05-28 20:26 UTC.
    let fixture = Fixture::start().await;
    fixture.channel("mail").await;
    let channel = set_report(&fixture, "acme").await;
    fixture.engine.test_report(by(), "mail").await.unwrap();
    assert_eq!(periods(&fixture).await, ["2026-05-27"]);
    fixture.clock.advance(DAY);
    assert_eq!(periods(&fixture).await[1..], ["2026-05-28"]);

    let fixture = fixture.crash_and_restart(secs(60)).await;
    for step in [0, -86_400_000, 86_400_000] {
        fixture.clock.step(step);
        assert_eq!(periods(&fixture).await.len(), 2);
    }
    let fixture = fixture.restart(DAY * 10).await;
    assert_eq!(periods(&fixture).await[2..], ["2026-06-07"]);

    // The clock turns out to be five days ahead.
    fixture.clock.step(-5 * 86_400_000);
    assert_eq!(periods(&fixture).await.len(), 3);
    fixture.clock.advance(DAY);
    assert_eq!(periods(&fixture).await[3..], ["2026-06-03"]);
    let version = fixture.engine.directory.read().channels()[&channel.id].version;
    assert_eq!(version, channel.version);
    fixture.stop().await;
}

#[tokio::test]
async fn a_report_has_only_the_monitors_of_the_current_labels() {
    let fixture = Fixture::start().await;
    for (name, owner) in [("shop", "acme"), ("vault", "bank")] {
        let draft = HeartbeatDraft {
            labels: Some(customer(owner)),
            ..every(3_600)
        };
        let id = fixture.create(name, draft).await;
        fixture.ping(id, Signal::Fail).await;
    }
    fixture.settle().await;
    let channel = fixture.channel("mail").await;
    assert!(fixture.engine.test_report(by(), "mail").await.is_err());
    set_report(&fixture, "bank").await;
    let stale = ReportInputs::read(&fixture.engine.directory.read(), channel.id).unwrap();
    set_report(&fixture, "acme").await;
    let period = stale.schedule().latest_due(fixture.now() + DAY);
    let report = Some((period, "vault".to_owned()));
    let committed = fixture
        .engine
        .fleet(move |fleet| Box::pin(fleet.advance_report(stale, period.end, report)));
    committed.await.unwrap();

    fixture.clock.advance(DAY);
    let draft = HeartbeatDraft {
        labels: Some(customer("acme")),
        ..every(3_600)
    };
    fixture.create("added-after-the-period", draft).await;
    let sent = reports(&fixture).await;
    assert_eq!((sent.len(), sent[0].fallback), (1, None));
    assert!(!sent[0].body.contains("vault"), "{}", sent[0].body);
    let report = Body::from_json(&sent[0].body).unwrap().data.report.unwrap();
    assert!(report.monitors[0].since > report.since);
    assert_eq!(report.down, ["shop"]);
    assert_eq!((report.total, report.url.as_deref()), (1, None));
    fixture.stop().await;
}

#[tokio::test]
async fn a_report_lists_what_is_still_down_after_a_forced_resolution() {
    let labels = Some(customer("acme"));
    let monitor = MonitorDraft {
        labels: labels.clone(),
        ..MonitorDraft::default()
    };
    let world = World::start(monitor).await;
    let fixture = &world.fixture;
    let heartbeat = HeartbeatDraft {
        labels,
        ..every(30 * DAY.as_secs())
    };
    let backup = fixture.create("backup", heartbeat).await;
    fixture.channel("mail").await;
    let channel = set_report(fixture, "acme").await;
    let basis = ReportInputs::read(&fixture.engine.directory.read(), channel.id).unwrap();
    let listed_next_day = async |outcome: Outcome| {
        // The engine's own task may create the report as soon as it is due, so the results come first.
        let due = basis.schedule().next_due(fixture.now());
        fixture.clock.advance(due.since(fixture.now()) - secs(90));
        world.report_for(secs(60), &vec![outcome; 3]).await;
        fixture.settle().await;
        fixture.clock.advance(secs(30));
        let latest = reports(fixture).await.pop().unwrap();
        let report = Body::from_json(&latest.body).unwrap().data.report;
        let mut names = report.unwrap().down;
        names.sort();
        names
    };

    fixture.ping(backup, Signal::Fail).await;
    assert_eq!(listed_next_day(down()).await, ["api", "backup"]);
    for incident in fixture.engine.incidents(true) {
        fixture
            .engine
            .resolve(by(), incident.id, true)
            .await
            .unwrap();
    }
    assert_eq!(listed_next_day(down()).await, ["api", "backup"]);
    assert_eq!(fixture.engine.resolved_while_down().len(), 2);
    fixture.ping(backup, Signal::Success).await;
    assert_eq!(listed_next_day(UP).await, [""; 0]);
    world.fixture.stop().await;
}
