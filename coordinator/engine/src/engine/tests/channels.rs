//! Open incidents whose channels are missing, failing or repaired.

use std::collections::BTreeSet;

use vigilmon_common::heartbeat::Signal;
use vigilmon_common::notify::channel::{Channel, ChannelOptions};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::report::{Frequency, ReportSettings, ReportUpdate};
use vigilmon_common::storage::outage::StoreOutage;

use super::*;
use crate::engine::start::stored_routing;
use crate::engine::testkit::every;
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
    assert!(fixture.outbox().is_empty());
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
    assert!(fixture.outbox().is_empty());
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

#[tokio::test]
async fn a_report_only_channel_opens_an_incident_only_once_it_receives_alerts() {
    for recovers in [false, true] {
        let fixture = Fixture::start().await;
        let (engine, customer) = (&fixture.engine, fixture.channel("customer").await);
        let options = ChannelOptions {
            report: ReportUpdate::Set(ReportSettings {
                only: true,
                ..ReportSettings::new(Frequency::Monthly)
            }),
            ..ChannelOptions::default()
        };
        let edit = engine.update_channel(by(), "customer", None, None, options, None);
        edit.await.unwrap();
        report(&fixture, &customer, true).await;
        fixture.channel("ops").await;
        fixture.dispatch_due().await;
        assert!(engine.incidents(false).is_empty());
        if recovers {
            report(&fixture, &customer, false).await;
        }
        let route = RouteDraft {
            name: "all".to_owned(),
            to: vec!["customer".to_owned()],
            ..RouteDraft::default()
        };
        engine.save_route(by(), route, None).await.unwrap();
        fixture.dispatch_due().await;
        assert_eq!(engine.incidents(true).is_empty(), recovers);
        fixture.stop().await;
    }
}

/// Abandons the last notification that was queued for a channel.
async fn abandon(fixture: &Fixture, channel: &Channel) {
    let mut entries = fixture.outbox().into_iter();
    let last = entries.rfind(|entry| entry.channel == channel.id && !entry.is_waiting());
    fixture.engine.undelivered(&last.unwrap()).await;
    fixture.dispatch_due().await;
}

async fn reconfigure(fixture: &Fixture, channel: &Channel) {
    fixture.engine.reconfigured(channel.id).await;
    fixture.dispatch_due().await;
}

/// Opens a heartbeat's incident, whose notification is abandoned.
async fn with_abandoned_opening() -> (Fixture, Channel) {
    let fixture = Fixture::start().await;
    let ops = fixture.channel("ops").await;
    let id = fixture.create("export", every(3600)).await;
    fixture.ping(id, Signal::Fail).await;
    fixture.settle().await;
    abandon(&fixture, &ops).await;
    (fixture, ops)
}

#[tokio::test]
async fn an_abandoned_opening_is_sent_again_once_after_an_edit_or_a_start() {
    let (fixture, ops) = with_abandoned_opening().await;
    fixture.channel("unrelated").await;
    fixture.dispatch_due().await;
    assert_eq!(fixture.queued_for(&ops).len(), 1);
    fixture.engine.reconfigured(ops.id).await;
    reconfigure(&fixture, &ops).await;
    reconfigure(&fixture, &ops).await;
    assert_eq!(fixture.queued_for(&ops), ["incident.opened"; 2]);

    abandon(&fixture, &ops).await;
    let mut fixture = fixture;
    for _ in 0..2 {
        fixture = fixture.restart(secs(1)).await;
        fixture.dispatch_due().await;
        assert_eq!(fixture.queued_for(&ops), ["incident.opened"; 3]);
    }
    let entries = fixture.outbox();
    let keys: BTreeSet<_> = entries.iter().map(|entry| &entry.key).collect();
    let ids: BTreeSet<_> = entries.iter().map(|entry| entry.id).collect();
    assert_eq!(keys.len(), ids.len());
    fixture.stop().await;
}

#[tokio::test]
async fn recoveries_of_a_channel_repeat_an_opening_only_once() {
    let (fixture, ops) = with_abandoned_opening().await;
    for _ in 0..3 {
        report(&fixture, &ops, true).await;
        report(&fixture, &ops, false).await;
        assert_eq!(fixture.queued_for(&ops), ["incident.opened"; 2]);
        abandon(&fixture, &ops).await;
    }
    fixture.stop().await;
}

#[tokio::test]
async fn an_opening_is_not_repeated_to_a_disabled_channel_or_after_an_acknowledgment() {
    for is_disabled in [false, true] {
        let (fixture, ops) = with_abandoned_opening().await;
        let (engine, id) = (&fixture.engine, fixture.only_incident().id);
        match is_disabled {
            true => engine.disable(ops.id, "410 Gone".to_owned()).await,
            false => drop(engine.acknowledge(by(), id, String::new()).await.unwrap()),
        }
        let before = fixture.queued_for(&ops);
        reconfigure(&fixture, &ops).await;
        assert_eq!(fixture.queued_for(&ops), before);
        fixture.stop().await;
    }
}

#[tokio::test]
async fn the_abandoned_opening_of_a_system_incident_is_sent_again() {
    let fixture = Fixture::start().await;
    let (ops, broken) = (
        fixture.channel("ops").await,
        fixture.channel("broken").await,
    );
    report(&fixture, &broken, true).await;
    abandon(&fixture, &ops).await;
    reconfigure(&fixture, &ops).await;
    report(&fixture, &broken, false).await;
    assert_eq!(fixture.queued_for(&ops), [OPENED, OPENED, RESOLVED]);
    fixture.stop().await;
}

#[tokio::test]
async fn the_repeated_opening_of_a_monitor_adds_no_reminder() {
    let world = World::start(MonitorDraft::default()).await;
    let fixture = &world.fixture;
    let ops = fixture.channel("ops").await;
    let route = RouteDraft {
        name: "all".to_owned(),
        to: vec!["ops".to_owned()],
        remind: Some(secs(3600)),
        ..RouteDraft::default()
    };
    fixture.engine.save_route(by(), route, None).await.unwrap();
    world.report_for(secs(120), &[down(), down(), down()]).await;
    fixture.dispatch_due().await;
    let reminders = || {
        let events = fixture.notifications().into_iter();
        events.filter(|it| it == "incident.reminder").count()
    };
    let (mut expected, planned) = (fixture.queued_for(&ops), reminders());
    abandon(fixture, &ops).await;
    reconfigure(fixture, &ops).await;
    expected.push("incident.opened".to_owned());
    assert_eq!((fixture.queued_for(&ops), reminders()), (expected, planned));
}

#[tokio::test]
async fn leaders_and_standbys_use_one_idempotency_key_for_a_store_outage() {
    let first = Fixture::start().await;
    first.channel("ops").await;
    let outage = StoreOutage::new(1, first.now());
    let key = |routing: &Routing| outage.open("", routing, outage.since).1.remove(0).key;
    let expected = key(&first.engine.outage_routing());

    let second = first.restart(secs(60)).await;
    assert_eq!(key(&second.engine.outage_routing()), expected);
    let context = &second.engine.context;
    let loaded = context.stores.state.load().await.unwrap();
    assert_eq!(key(&stored_routing(&loaded, "", &context.clock)), expected);
}
