//! Open incidents across restarts and changing failures.

use vigilmon_common::heartbeat::Signal;
use vigilmon_common::incident::Incident;
use vigilmon_store::Change;

use super::*;
use crate::engine::testkit::every;

/// Stores a channel that the running engine does not see, as if it crashed right after the commit.
/// With `is_upgrade`, the incident is stored as older versions did.
async fn store_channel(fixture: &Fixture, is_upgrade: bool) {
    let other = Fixture::start().await;
    let channel = other.channel("ops").await;
    other.stop().await;
    let mut incident = Incident::clone(&fixture.only_incident());
    incident.scheduled.is_missing = is_upgrade;
    let changes = vec![
        Change::PutChannel(Box::new(channel)),
        Change::PutIncident(Box::new(incident)),
    ];
    fixture.stores.state.commit(changes).await.unwrap();
}

fn openings(fixture: &Fixture) -> usize {
    let events = fixture.notifications();
    events.iter().filter(|it| *it == "incident.opened").count()
}

#[tokio::test]
async fn a_restart_completes_an_interrupted_change_but_an_upgrade_sends_nothing() {
    for (is_upgrade, expected) in [(false, 1), (true, 0)] {
        let mut world = World::start(MonitorDraft::default()).await;
        let failing = [down(), down(), down()];
        world.report_for(secs(120), &failing).await;
        store_channel(&world.fixture, is_upgrade).await;
        for _ in 0..2 {
            world = world.restart().await;
            world.report_for(secs(120), &failing).await;
            assert_eq!(openings(&world.fixture), expected);
        }
    }
}

#[tokio::test]
async fn an_upgrade_sends_nothing_for_a_heartbeat_and_later_changes_apply() {
    let fixture = Fixture::start().await;
    let id = fixture.create("export", every(3600)).await;
    fixture.ping(id, Signal::Fail).await;
    fixture.settle().await;
    store_channel(&fixture, true).await;
    let fixture = fixture.restart(secs(1)).await;
    assert_eq!(openings(&fixture), 0);
    fixture.channel("pager").await;
    fixture.settle().await;
    assert_eq!(openings(&fixture), 1);
}

#[tokio::test]
async fn readers_see_a_reason_that_is_not_stored_yet() {
    let world = World::start(MonitorDraft::default()).await;
    let mut text = String::new();
    for n in 0..12 {
        text = format!("refused after {n} ms");
        let outcome = Outcome::Down(Reason::new(ReasonCode::TcpRefused, &text));
        let failing = [outcome.clone(), outcome.clone(), outcome];
        world.report_for(secs(30), &failing).await;
    }
    // The reply follows the publication of the last result.
    world.status().await;
    let shown = world.fixture.only_incident();
    assert_eq!(shown.current_reason().text, text);
    let state = world.fixture.stores.state.load().await.unwrap();
    assert_ne!(state.incidents[&shown.id].current_reason().text, text);
}
