//! The system incident about heartbeats that still wait for their first ping.

use vigilmon_common::incident::Subject;
use vigilmon_common::monitor::Severity;

use super::*;
use crate::engine::testkit::by;

const HOUR: u64 = 3600;

/// Restarts the engine after this time. Returns the heartbeats of the open incident after a review.
async fn listed_after(fixture: &mut Option<Fixture>, hours: u64) -> Vec<String> {
    let restarted = fixture.take().unwrap().restart(secs(hours * HOUR)).await;
    tokio::time::sleep(secs(61)).await;
    let mut open = fixture.insert(restarted).engine.incidents(true);
    open.retain(|it| it.reason.code.as_str() == "never_pinged");
    assert!(open.len() <= 1 && open.iter().all(|it| it.severity == Severity::Warning));
    match open.first().map(|it| &it.subject) {
        Some(Subject::System(details)) => details.affected.clone(),
        Some(Subject::Monitor(_)) | None => Vec::new(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_heartbeat_is_reported_a_day_after_its_first_deadline_until_it_is_pinged() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let job = fixture.create("nightly", every(2 * HOUR)).await;
    let slot = &mut Some(fixture);
    assert_eq!(listed_after(slot, 25).await, [""; 0]);
    assert_eq!(listed_after(slot, 2).await, ["nightly"]);
    assert_eq!(listed_after(slot, 30 * 24).await, ["nightly"]);

    let fixture = slot.take().unwrap();
    assert_eq!(fixture.status(job).await, HeartbeatStatus::New);
    fixture.ping(job, Signal::Success).await;
    tokio::time::sleep(secs(61)).await;
    assert_eq!(
        fixture.only_incident().resolution,
        Some(Resolution::Recovered)
    );
    assert_eq!(fixture.notifications().last().unwrap(), "system.resolved");
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_heartbeat_whose_first_deadline_passed_over_a_week_ago_is_not_reported() {
    let fixture = Fixture::start().await;
    fixture.create("unused", every(60)).await;
    assert_eq!(listed_after(&mut Some(fixture), 7 * 24 + 1).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn neither_an_open_nor_a_dismissed_incident_hides_a_later_heartbeat() {
    let fixture = Fixture::start().await;
    fixture.create("first", every(60)).await;
    fixture.create("second", every(2 * HOUR)).await;
    fixture.create("third", every(72 * HOUR)).await;
    let slot = &mut Some(fixture);
    let count = |slot: &Option<Fixture>| slot.as_ref().unwrap().engine.incidents(false).len();
    assert_eq!(listed_after(slot, 25).await, ["first"]);
    assert_eq!(listed_after(slot, 2).await, ["second", "first"]);
    assert_eq!(count(slot), 1);
    assert_eq!(listed_after(slot, 23).await, ["second", "first"]);
    assert_eq!(count(slot), 2);

    let engine = &slot.as_ref().unwrap().engine;
    let open = engine.incidents(true)[0].id;
    engine.resolve(by(), open, true).await.unwrap();
    assert_eq!(listed_after(slot, 24).await, [""; 0]);
    assert_eq!(listed_after(slot, 24).await, ["third", "second", "first"]);
}
