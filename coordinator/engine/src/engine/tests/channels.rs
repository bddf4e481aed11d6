//! Open incidents whose channels are missing, failing or repaired.

use vigilmon_common::notify::channel::{Channel, ChannelOptions};
use vigilmon_common::notify::route::RouteDraft;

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

/// Routes system incidents to `ops`. Returns that channel, `team` and `spare`.
async fn with_system_route(fixture: &Fixture) -> [Channel; 3] {
    let channels = [
        fixture.channel("ops").await,
        fixture.channel("team").await,
        fixture.channel("spare").await,
    ];
    let route = RouteDraft {
        name: "system".to_owned(),
        events: vec!["system".to_owned()],
        to: vec!["ops".to_owned()],
        ..RouteDraft::default()
    };
    fixture.engine.save_route(by(), route, None).await.unwrap();
    channels
}

#[tokio::test]
async fn the_other_channels_receive_system_incidents_while_the_routed_one_is_failing() {
    for opens_first in [false, true] {
        let fixture = Fixture::start().await;
        let [ops, team, spare] = with_system_route(&fixture).await;
        let order = if opens_first {
            [&spare, &ops]
        } else {
            [&ops, &spare]
        };
        for channel in order {
            report(&fixture, channel, true).await;
        }
        let fixture = fixture.restart(secs(1)).await;
        fixture.dispatch_due().await;
        assert_eq!(fixture.queued_for(&team), [OPENED, OPENED]);
        report(&fixture, &spare, false).await;
        report(&fixture, &ops, false).await;
        report(&fixture, &spare, true).await;
        assert_eq!(
            fixture.queued_for(&team),
            [OPENED, OPENED, RESOLVED, RESOLVED]
        );
        assert_eq!(fixture.queued_for(&ops), [OPENED, RESOLVED, OPENED]);
        fixture.stop().await;
    }
}

#[tokio::test]
async fn a_disabled_channel_is_replaced_unless_its_fallback_works() {
    for (fallback, expected) in [("", &[OPENED][..]), ("team", &[])] {
        let fixture = Fixture::start().await;
        let [ops, _, spare] = with_system_route(&fixture).await;
        let other = fixture.channel("other").await;
        let options = ChannelOptions {
            fallback: Some(fallback.to_owned()),
            ..ChannelOptions::default()
        };
        let edit = fixture
            .engine
            .update_channel(by(), "ops", None, None, options, None);
        edit.await.unwrap();
        fixture.engine.disable(ops.id, "410 Gone".to_owned()).await;
        report(&fixture, &spare, true).await;
        assert_eq!(fixture.queued_for(&other), expected);
        fixture.stop().await;
    }
}
