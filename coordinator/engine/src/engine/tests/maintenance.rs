//! Maintenance windows in the engine: exact figures, the public status, and a past that never changes.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_common::heartbeat::{HeartbeatDraft, Signal};
use vigilmon_common::id::{MonitorId, ProjectId, SilenceId};
use vigilmon_common::project::{Project, ProjectName};
use vigilmon_common::silence::{SILENCES_MAX, SilenceDraft};
use vigilmon_common::status_page::{PageEntryStatus, PublicStatus};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{DAY, Span, Uptime};
use vigilmon_store::Change;

use crate::engine::testkit::{Fixture, by, every, secs};
use crate::engine::{maintenance, uptime};

fn window(name: &str, seconds: u64) -> SilenceDraft {
    SilenceDraft {
        maintenance: Some(name.to_owned()),
        span: Some(secs(seconds)),
        ..SilenceDraft::default()
    }
}

fn team(name: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("team".to_owned(), name.to_owned())])
}

async fn add(fixture: &Fixture, draft: SilenceDraft) {
    fixture.engine.create_silence(by(), draft).await.unwrap();
}

async fn edit(fixture: &Fixture, id: MonitorId, name: &str, label: &str) {
    let draft = HeartbeatDraft {
        name: Some(name.to_owned()),
        labels: Some(team(label)),
        ..every(86_400)
    };
    let reference = id.to_string();
    let edited =
        fixture
            .engine
            .update_heartbeat(by(), &reference, None, move |_| Ok(draft), None, None);
    edited.await.unwrap();
}

async fn uptime_of(fixture: &Fixture, id: MonitorId) -> Uptime {
    let watched = fixture.engine.watched(&id.to_string()).unwrap();
    let span = Span {
        from: Time::EPOCH,
        to: fixture.now(),
    };
    fixture.engine.uptime(&[watched], span).await.unwrap()[0]
}

/// Lets time pass, with an uptime mark every second.
async fn observe(fixture: &Fixture, seconds: u64) {
    for _ in 0..seconds {
        uptime::mark(&fixture.engine.context).await.unwrap();
        fixture.pass(secs(1)).await;
    }
}

async fn stored_records(fixture: &Fixture) -> usize {
    fixture.stores.state.load().await.unwrap().maintenance.len()
}

#[tokio::test]
async fn an_outage_that_outlasts_its_window_begins_at_the_end_of_the_window() {
    let fixture = Fixture::start().await;
    let job = fixture.create("job", every(86_400)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.settle().await;
    observe(&fixture, 10).await;
    add(&fixture, window("upgrade", 5)).await;
    let end = fixture.now() + secs(5);
    observe(&fixture, 1).await;
    fixture.ping(job, Signal::Fail).await;
    fixture.settle().await;
    observe(&fixture, 3).await;
    let status = || {
        fixture
            .engine
            .project
            .public_statuses(&[job], fixture.now())[0]
            .unwrap()
    };
    let shown = || {
        fixture
            .engine
            .combined_uptime([[job]], 90)
            .remove(0)
            .unwrap()
    };
    assert_eq!(status().status, PublicStatus::Maintenance);
    assert_eq!((shown().periods.len(), shown().daily.whole.outages), (0, 0));

    observe(&fixture, 8).await;
    let expected = PageEntryStatus {
        status: PublicStatus::Down,
        since: end,
    };
    assert_eq!(status(), expected);
    assert_eq!(shown().daily.outages[0].from, end);
    let uptime = uptime_of(&fixture, job).await;
    assert_eq!(
        (uptime.observed, uptime.maintenance, uptime.down),
        (secs(17), secs(5), secs(7))
    );
    fixture.stop().await;
}

#[tokio::test]
async fn renaming_relabeling_eviction_and_a_crash_do_not_change_the_past() {
    let fixture = Fixture::start().await;
    let (named, labeled) = (
        fixture.create("named", every(86_400)).await,
        fixture.create("labeled", every(86_400)).await,
    );
    let mut by_name = window("by-name", 100);
    by_name.monitors = vec!["named".to_owned()];
    add(&fixture, by_name).await;
    let mut by_label = window("by-label", 100);
    by_label.labels = team("db");
    add(&fixture, by_label).await;

    fixture.clock.advance(secs(10));
    edit(&fixture, named, "renamed", "web").await;
    edit(&fixture, labeled, "labeled", "db").await;
    fixture.clock.advance(secs(20));
    edit(&fixture, labeled, "named", "web").await;
    fixture.clock.advance(secs(10));
    let ended = fixture.engine.remove_silence(by(), "by-name".to_owned());
    ended.await.unwrap();
    fixture.clock.advance(secs(100));
    for _ in 0..SILENCES_MAX {
        let mut silence = window("", 1);
        silence.maintenance = None;
        add(&fixture, silence).await;
    }
    let silences = fixture.engine.routing().silences.clone();
    assert!(silences.iter().all(|it| it.maintenance.is_none()));

    let figures = async |fixture: &Fixture| {
        [
            uptime_of(fixture, named).await.maintenance,
            uptime_of(fixture, labeled).await.maintenance,
        ]
    };
    assert_eq!(figures(&fixture).await, [secs(40), secs(20)]);
    let fixture = fixture.crash_and_restart(DAY * 100).await;
    assert_eq!(figures(&fixture).await, [secs(40), secs(20)]);
    fixture.stop().await;
}

#[tokio::test]
async fn a_window_from_before_the_upgrade_applies_from_the_first_start() {
    let fixture = Fixture::start().await;
    let job = fixture.create("job", every(86_400)).await;
    let (id, now) = (SilenceId::from_bytes([1; 16]), fixture.now());
    let silence = window("old", 3600).check(&*fixture.engine.directory().read(), id, "ann", now);
    let put = Change::PutSilence(Box::new(silence.unwrap()));
    fixture.stores.state.commit(vec![put]).await.unwrap();

    let fixture = fixture.restart(secs(600)).await;
    // The fleet owner handles commands only after it has logged the stored windows.
    fixture.create("other", every(86_400)).await;
    fixture.clock.advance(secs(60));
    assert_eq!(uptime_of(&fixture, job).await.maintenance, secs(60));
    fixture.stop().await;
}

#[tokio::test]
async fn records_are_deleted_when_they_expire_and_with_their_project() {
    let fixture = Fixture::start().await;
    let project = Project {
        id: ProjectId::from_bytes([1; 16]),
        name: ProjectName::parse("acme").unwrap(),
        ..Project::default_project()
    };
    fixture.engine.create_project(by(), project).await.unwrap();
    let job = fixture.create("job", every(86_400)).await;
    let acme = fixture.engine.in_project("acme").unwrap();
    acme.create_silence(by(), window("w", 3600)).await.unwrap();
    add(&fixture, window("w", 60)).await;
    fixture.clock.advance(secs(120));
    assert_eq!(uptime_of(&fixture, job).await.maintenance, secs(60));

    let context = &fixture.engine.context;
    let before_the_end = fixture.now() - Duration::from_secs(61);
    maintenance::sweep(context, before_the_end).await.unwrap();
    assert_eq!(stored_records(&fixture).await, 2);
    maintenance::sweep(context, fixture.now()).await.unwrap();
    assert_eq!(stored_records(&fixture).await, 1);
    acme.remove_project(by(), true).await.unwrap();
    assert_eq!(stored_records(&fixture).await, 0);
    fixture.stop().await;
}
