//! Notifications about several failing channels.

use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::incident::TransitionKind;
use crate::notify::body::Body;
use crate::notify::service::slack::SLACK;
use crate::notify::testkit::{service_channel, step, system_incident};

fn system(code: ReasonCode, entry: OutboxEntry) -> OutboxEntry {
    let mut incident = system_incident(code, "other");
    step(&mut incident, TransitionKind::Opened);
    let event = entry.event.replace("incident", "system");
    let body = Body::of_incident(&event, &incident, "").unwrap().to_json();
    OutboxEntry {
        event,
        body,
        ..entry
    }
}

fn failing(entry: OutboxEntry) -> OutboxEntry {
    system(ReasonCode::ChannelFailing, entry)
}

/// Entry 1 is in flight, and 2 and 3 are held.
fn three_failing() -> Fixture {
    let (mut fixture, channel) = (Fixture::new(), service_channel(B, &SLACK));
    fixture
        .machine
        .configure_channel(channel.id, Some(&channel));
    let entries = (1..=3).map(|n: u8| failing(opened(n.into(), n, B)));
    assert_eq!(fixture.add(entries.collect()), [1]);
    fixture
}

fn reload(fixture: &mut Fixture) -> Vec<u64> {
    fixture.machine = Delivery::new(Limits::default());
    fixture.machine.set_is_read_by_people(channel_id(B), true);
    let entries = fixture.stored.values().cloned().collect();
    fixture.add(entries)
}

#[test]
fn returned_channels_cause_one_page_and_one_that_still_fails_is_reported() {
    for clock_step in [0, 3_600, -3_600] {
        let mut fixture = three_failing();
        assert_eq!(fixture.fail(1), NONE);
        assert_eq!(fixture.wait(720), [1]);
        assert_eq!(fixture.deliver(1), NONE);
        let resolutions = vec![failing(resolved(4, 1, B)), failing(resolved(5, 2, B))];
        assert_eq!(fixture.add(resolutions), [4]);
        fixture.deliver(4);
        fixture.set_clock(clock_step);
        let end = fixture.now + Duration::from_secs(90);
        assert_eq!(fixture.machine.next_wake(), Some(end));
        assert_eq!(fixture.wait(89), NONE);
        assert_eq!(fixture.wait(1), [3]);
        let superseded = OutboxEntryState::Superseded(fixture.log[&1].key.clone());
        assert_eq!([fixture.state(2), fixture.state(5)], [&superseded; 2]);
    }
}

#[test]
fn other_incidents_are_not_held_and_their_digest_omits_held_lines() {
    let mut fixture = three_failing();
    let lost = |n: u8| system(ReasonCode::RegionLost, opened(n.into(), n, B));
    assert_eq!(fixture.add((4..=9).map(lost).collect()), [4, 5, 6, 7]);
    fixture.wait(10);
    assert_eq!(fixture.digests, [[8, 9]]);
}

#[test]
fn a_rejected_opening_does_not_block_the_others() {
    let mut fixture = three_failing();
    fixture.finish(1, DeliveryOutcome::of_status(400, None));
    assert_eq!(fixture.wait(90), [1]);
    assert_eq!(fixture.fail(1), [2]);
}

#[test]
fn any_delivery_starts_the_grace_period() {
    let mut fixture = three_failing();
    assert_eq!(fixture.add(vec![opened(4, 4, B)]), [4]);
    fixture.deliver(4);
    assert_eq!(fixture.wait(90), [2, 3]);
}

#[test]
fn a_restart_holds_only_openings_that_cannot_have_arrived() {
    let mut fixture = three_failing();
    assert_eq!(reload(&mut fixture), [1]);
    fixture.deliver(1);
    assert_eq!(fixture.wait(90), [2, 3]);
    assert_eq!(reload(&mut fixture), [2, 3]);
}

#[test]
fn a_channel_that_becomes_a_webhook_gets_every_event() {
    let mut fixture = three_failing();
    fixture.add(vec![failing(resolved(4, 2, B))]);
    fixture.machine.set_is_read_by_people(channel_id(B), false);
    assert_eq!(fixture.wait(0), [2, 3]);
    assert_eq!(fixture.deliver(2), [4]);
}
