//! Listing and resending a channel's deliveries.

use std::collections::BTreeMap;
use std::time::Duration;

use tonic::Code;
use vigilmon_common::id::ProjectId;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{Actor, NewApiToken};
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel_service_client::ChannelServiceClient;
use vigilmon_store::{
    DeliveryRecord, DeliveryResult, HistoryRecord, PendingId, Role, StoredMessage,
};

use super::fixture::Fixture;

#[tokio::test]
async fn deliveries_are_paged_newest_first_and_a_finished_one_can_be_resent() {
    let fixture = Fixture::start().await;
    let mut channels = ChannelServiceClient::new(fixture.authorized());
    let url = "https://example.com/T0".to_owned();
    let created = channels.create_channel(v1::CreateChannelRequest {
        channel: Some(v1::Channel {
            name: "ops".to_owned(),
            kind: Some(v1::channel::Kind::Slack(v1::SlackChannel { url })),
            ..Default::default()
        }),
        ..Default::default()
    });
    created.await.unwrap();
    let channel = fixture.engine.directory().read().channel("ops").unwrap().id;
    let record = |outbox_entry, attempt, result| DeliveryRecord {
        entry_id: outbox_entry,
        key: format!("msg_{outbox_entry}"),
        channel,
        incident: None,
        event: "test".to_owned(),
        attempt,
        // All records share a timestamp, so pagination must use the outbox entry and attempt.
        at: Time::from_millis(1_772_359_323_004),
        duration: Duration::from_millis(5),
        result,
        detail: "answered 503".to_owned(),
        subject: "TEST".to_owned(),
        receiver: None,
        rejected_recipients: Vec::new(),
        message: (result == DeliveryResult::Dead && outbox_entry == 2).then(|| StoredMessage {
            seq: 1,
            copy_of: None,
            body: "{}".to_owned(),
            region_names: BTreeMap::new(),
        }),
    };
    let records = vec![
        record(1, 1, DeliveryResult::Failed),
        record(1, 2, DeliveryResult::Dead),
        record(2, 1, DeliveryResult::Failed),
        record(2, 2, DeliveryResult::Dead),
        record(3, 1, DeliveryResult::Failed),
    ];
    let records = records.into_iter().map(HistoryRecord::Delivery).collect();
    fixture
        .engine
        .stores()
        .history
        .record(records)
        .await
        .unwrap();

    let mut seen = Vec::new();
    let mut page_token = String::new();
    loop {
        let page = channels.list_deliveries(v1::ListDeliveriesRequest {
            r#ref: "ops".to_owned(),
            page_size: 2,
            page_token,
            ..Default::default()
        });
        let page = page.await.unwrap().into_inner();
        seen.extend(
            page.deliveries
                .into_iter()
                .map(|d| (d.id, d.attempt, d.can_resend)),
        );
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    let expected = [
        ("3", 1, false),
        ("2", 2, true),
        ("2", 1, false),
        ("1", 2, false),
        ("1", 1, false),
    ];
    assert_eq!(seen, expected.map(|(id, n, can)| (id.to_owned(), n, can)));

    let mut resend = async |delivery: &str| {
        let request = v1::ResendDeliveryRequest {
            r#ref: "ops".to_owned(),
            delivery: delivery.to_owned(),
            ..Default::default()
        };
        channels.resend_delivery(request).await
    };
    assert_eq!(resend("9").await.unwrap_err().code(), Code::NotFound);
    assert_eq!(
        resend("3").await.unwrap_err().code(),
        Code::NotFound,
        "a pending delivery cannot be resent"
    );
    let rejected = resend("1").await.unwrap_err();
    assert_eq!(rejected.code(), Code::FailedPrecondition, "{rejected}");
    let again = resend("msg_2").await.unwrap().into_inner();
    assert_eq!(
        (again.key.as_str(), again.delivered),
        ("msg_2", false),
        "the fixture has no delivery worker"
    );
    let entries = fixture.engine.stores().state.load().await.unwrap().outbox;
    let outbox_entry = &entries[&again.id.parse::<u64>().unwrap()];
    assert_eq!(
        (
            outbox_entry.key.as_str(),
            outbox_entry.body.as_str(),
            outbox_entry.attempts
        ),
        ("msg_2", "{}", 0)
    );

    let actor = Actor::coordinator();
    let viewer = NewApiToken {
        role: Role::Viewer,
        ..NewApiToken::admin("looks")
    };
    let (_, viewer) = fixture
        .engine
        .create_api_token(actor, viewer)
        .await
        .unwrap();
    let mut viewer = ChannelServiceClient::new(fixture.with_token(&viewer));
    let list = v1::ListDeliveriesRequest {
        r#ref: "ops".to_owned(),
        ..Default::default()
    };
    assert!(viewer.list_deliveries(list).await.is_ok());
    let resend = v1::ResendDeliveryRequest {
        r#ref: "ops".to_owned(),
        delivery: "2".to_owned(),
        ..Default::default()
    };
    let denied = viewer.resend_delivery(resend).await.unwrap_err();
    assert_eq!(denied.code(), Code::PermissionDenied);
    let audit = fixture
        .engine
        .stores()
        .audit(ProjectId::DEFAULT, (Time::FAR_FUTURE, PendingId::START), 9)
        .await
        .unwrap();
    let resent = audit
        .iter()
        .find(|entry| entry.action == "channel.resend")
        .unwrap();
    assert_eq!((&*resent.name, &*resent.detail), ("ops", "msg_2"));
    fixture.stop().await;
}
