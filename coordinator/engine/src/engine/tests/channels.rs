//! Open incidents whose channels are missing, failing or repaired.

use vigilmon_common::notify::channel::Channel;

use super::*;
use crate::notify::Channels;

const OPENED: &str = "system.opened";
const RESOLVED: &str = "system.resolved";

/// Reports a channel as failing or working, as the notifier would.
async fn report(fixture: &Fixture, channel: &Channel, is_failing: bool) {
    let error = is_failing.then(|| "503 Service Unavailable".to_owned());
    fixture.engine.failing(channel.id, error).await;
    fixture.dispatch_due().await;
}

#[tokio::test]
async fn a_system_incident_that_reached_no_channel_goes_to_the_first_new_one() {
    let fixture = Fixture::start().await;
    let broken = fixture.channel("broken").await;
    report(&fixture, &broken, true).await;
    assert!(fixture.rows().is_empty());
    let first = fixture.channel("first").await;
    fixture.dispatch_due().await;
    let fixture = fixture.restart(secs(1)).await;
    let second = fixture.channel("second").await;
    fixture.dispatch_due().await;
    report(&fixture, &broken, false).await;
    assert_eq!(fixture.queued_for(&first), [OPENED, RESOLVED]);
    assert!(fixture.queued_for(&second).is_empty());
    assert!(fixture.queued_for(&broken).is_empty());
    fixture.stop().await;
}

#[tokio::test]
async fn an_acknowledged_system_incident_gains_no_channel() {
    let fixture = Fixture::start().await;
    let broken = fixture.channel("broken").await;
    report(&fixture, &broken, true).await;
    let id = fixture.only_incident().id;
    let acknowledged = fixture.engine.acknowledge(by(), id, String::new());
    acknowledged.await.unwrap();
    fixture.channel("first").await;
    fixture.dispatch_due().await;
    assert!(fixture.rows().is_empty());
    fixture.stop().await;
}
