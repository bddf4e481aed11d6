//! The scope of a digest's link in a long delivery log, and an acknowledgment that races with a relapse.

use vigilmon_common::heartbeat::Signal;
use vigilmon_common::id::ChannelId;
use vigilmon_common::incident::IncidentStatus;
use vigilmon_common::notify::ack::DigestLink;
use vigilmon_store::{DeliveryRecord, DeliveryResult, HistoryRecord};

use crate::engine::testkit::{Fixture, by, every, secs};

#[tokio::test]
async fn the_owner_rejects_the_acknowledgment_of_an_earlier_failure() {
    let fixture = Fixture::start().await;
    let job = fixture.create("job", every(60)).await;
    let recover_and_fail = async || {
        for signal in [Signal::Success, Signal::Fail] {
            fixture.pass(secs(40)).await;
            fixture.ping(job, signal).await;
        }
    };
    for _ in 0..3 {
        recover_and_fail().await;
    }
    let open = || fixture.engine.incidents(true).remove(0);
    let seen = open();
    recover_and_fail().await;

    let acknowledge = |at| fixture.engine.acknowledge_as_of(by(), seen.id, at);
    assert!(acknowledge(seen.failed_at()).await.is_err());
    assert_eq!((open().id, open().status), (seen.id, IncidentStatus::Open));
    let acknowledged = acknowledge(open().failed_at()).await.unwrap();
    assert_eq!(acknowledged.status, IncidentStatus::Acknowledged);
}

#[tokio::test]
async fn a_link_covers_a_delivery_that_precedes_a_page_of_others() {
    let fixture = Fixture::start().await;
    let job = fixture.create("job", every(60)).await;
    fixture.ping(job, Signal::Fail).await;
    let incident = fixture.engine.incidents(true).remove(0);
    let link = DigestLink {
        channel: ChannelId::from_bytes([1; 16]),
        at: incident.failed_at() + secs(60),
    };
    let record = |row| {
        HistoryRecord::Delivery(DeliveryRecord {
            entry_id: row,
            key: row.to_string(),
            channel: link.channel,
            incident: (row == 0).then_some(incident.id),
            event: "incident.opened".to_owned(),
            attempt: 1,
            at: if row == 0 {
                incident.failed_at()
            } else {
                link.at
            },
            duration: secs(0),
            result: DeliveryResult::Sent,
            detail: String::new(),
            subject: String::new(),
            message: None,
            receiver: None,
            rejected_recipients: Vec::new(),
        })
    };
    let history = &fixture.engine.stores().history;
    history
        .record((0..1200).map(record).collect())
        .await
        .unwrap();
    assert_eq!(
        fixture.engine.covered_incidents(link).await.unwrap(),
        [incident]
    );
}
