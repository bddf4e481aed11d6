//! The notifications of a flapping job.

use vigilmon_common::id::MonitorId;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::message::Message;
use vigilmon_common::notify::outbox::OutboxEntryState;
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_store::DataDir;

use super::*;
use crate::engine::testkit::by;

/// Lets three runs fail and then succeed.
async fn flapping_job(fixture: &Fixture) -> MonitorId {
    let mut draft = every(60);
    draft.grace = Some(secs(600));
    let job = fixture.create("job", draft).await;
    for _ in 0..3 {
        fixture.pass(secs(60)).await;
        fixture.ping(job, Signal::Fail).await;
        fixture.pass(secs(5)).await;
        fixture.ping(job, Signal::Success).await;
    }
    job
}

/// The title prefixes of the notifications that were sent.
fn prefixes(fixture: &Fixture) -> Vec<String> {
    let mut entries = fixture.outbox();
    entries.retain(|it| it.state == OutboxEntryState::Pending && !it.is_waiting());
    let bodies = entries.iter().map(|it| Body::from_json(&it.body).unwrap());
    let titles = bodies.map(|it| Message::render(&it, &Default::default(), None).title);
    titles
        .map(|it| it.split(':').next().unwrap().to_owned())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn a_new_channel_waits_for_the_next_failure_and_a_reminder_for_a_notified_relapse() {
    let fixture = Fixture::start().await;
    let route = |to: &str| RouteDraft {
        name: to.to_owned(),
        to: vec![to.to_owned()],
        remind: Some(secs(120)),
        ..RouteDraft::default()
    };
    let (team, later) = (
        fixture.channel("team").await,
        fixture.channel("later").await,
    );
    fixture
        .engine
        .save_route(by(), route("team"), None)
        .await
        .unwrap();
    let job = flapping_job(&fixture).await;
    fixture
        .engine
        .save_route(by(), route("later"), None)
        .await
        .unwrap();
    fixture.pass(secs(200)).await;
    fixture.dispatch_due().await;
    assert_eq!(
        prefixes(&fixture),
        ["FAILED", "UP", "FAILED", "UP", "FAILED", "FLAPPING"]
    );

    let is_reminded = || {
        fixture
            .queued_for(&team)
            .iter()
            .any(|it| it == "incident.reminder")
    };
    // The held entries are due during this failure, which is too short to be notified.
    for _ in 0..2 {
        fixture.pass(secs(285)).await;
        fixture.ping(job, Signal::Success).await;
    }
    fixture.take_changed_holds();
    fixture.ping(job, Signal::Fail).await;
    fixture.pass(secs(40)).await;
    assert_eq!(fixture.take_changed_holds().len(), 1);
    fixture.dispatch_due().await;
    assert_eq!(fixture.queued_for(&later), ["incident.opened"]);
    assert!(!is_reminded());

    fixture.pass(secs(30)).await;
    assert_eq!(fixture.take_changed_holds().len(), 1);
    fixture.pass(secs(600)).await;
    fixture.dispatch_due().await;
    assert!(is_reminded());
    fixture.stop().await;
}

#[tokio::test]
async fn a_relapse_that_is_not_yet_due_survives_a_crash() {
    let directory = tempfile::tempdir().unwrap();
    let data = DataDir::open(directory.path()).unwrap();
    let fixture = Fixture::start_on(&data).await;
    fixture.channel("team").await;
    let job = flapping_job(&fixture).await;
    fixture.ping(job, Signal::Fail).await;
    let fixture = fixture.crash_and_restart_on(&data).await;
    let before = prefixes(&fixture).len();
    fixture.pass(secs(130)).await;
    assert_eq!(prefixes(&fixture)[before..], ["FAILED"]);
    fixture.stop().await;
}
