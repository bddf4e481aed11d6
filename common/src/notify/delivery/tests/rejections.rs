use std::assert_matches;

use super::*;
use crate::notify::channel::{Channel, ChannelKind, Sealed};
use crate::notify::plan::channel_test_entry;
use crate::notify::service::slack::SLACK;
use crate::notify::testkit::service_channel;

/// Adds one notification to channel `B` for each incident, at the current time.
fn open(fixture: &mut Fixture, incidents: impl IntoIterator<Item = u8>) -> Vec<u64> {
    let now = fixture.now;
    let entry = |n: u8| OutboxEntry {
        created_at: now,
        next_at: now,
        ..opened(n.into(), n, B)
    };
    fixture.add(incidents.into_iter().map(entry).collect())
}

/// Responds to every request for `seconds` with `status`. Returns the number of requests.
fn respond(fixture: &mut Fixture, mut started: Vec<u64>, status: u16, seconds: u64) -> usize {
    let mut requests = 0;
    for second in 0..=seconds {
        started.extend(fixture.wait(second.min(1)));
        while let Some(id) = started.pop() {
            requests += 1;
            started.extend(fixture.finish(id, DeliveryOutcome::of_status(status, None)));
        }
    }
    requests
}

/// A channel that has rejected 40 notifications for an hour.
fn backed_off() -> Fixture {
    let mut fixture = Fixture::new();
    let started = open(&mut fixture, 1..=40);
    respond(&mut fixture, started, 400, 3_600);
    fixture
}

#[test]
fn repeated_4xx_responses_back_off_the_whole_channel() {
    for status in [400, 401, 403, 404, 429] {
        let mut fixture = Fixture::new();
        let started = open(&mut fixture, 1..=40);
        let first = respond(&mut fixture, started, status, 127);
        assert!((9..=20).contains(&first), "{status}: {first}");
        respond(&mut fixture, Vec::new(), status, 1_800);
        assert_eq!(respond(&mut fixture, Vec::new(), status, 3_600), 12);
        assert_matches!(fixture.reports[..], [Report::Failing { .. }]);
    }
}

#[test]
fn server_errors_and_timeouts_do_not_back_off_the_channel() {
    for status in [408, 425, 503] {
        let mut fixture = Fixture::new();
        let started = open(&mut fixture, 1..=40);
        assert_eq!(respond(&mut fixture, started, status, 0), 40, "{status}");
    }
}

#[test]
fn one_delivery_ends_the_backoff() {
    let mut fixture = backed_off();
    assert_eq!(respond(&mut fixture, Vec::new(), 200, 305), 40);
    assert!(fixture.stored.is_empty());
}

#[test]
fn saving_the_channel_ends_the_backoff() {
    let mut fixture = backed_off();
    let started = ids(fixture.on(Input::ChannelSaved(channel_id(B))));
    assert_eq!(respond(&mut fixture, started, 200, 5), 40);
}

#[test]
fn a_test_is_sent_during_the_backoff_and_ends_it_only_if_it_succeeds() {
    let mut fixture = backed_off();
    for (id, status, requests) in [(100, 400, 1), (101, 200, 41)] {
        let test = channel_test_entry(channel_id(B), &id.to_string(), id, fixture.now);
        assert_eq!(fixture.add(vec![test]), [id]);
        assert_eq!(respond(&mut fixture, vec![id], status, 5), requests);
    }
}

#[test]
fn one_rejected_notification_never_delays_another() {
    let mut fixture = Fixture::new();
    let started = open(&mut fixture, [1]);
    assert!(respond(&mut fixture, started, 400, 60) > 3);
    assert_eq!(open(&mut fixture, [2]), [2]);
    // Nor does it delay a retry.
    fixture.fail(2);
    assert!(fixture.machine.next_attempt(&fixture.stored[&2]) <= fixture.now + RETRY_MIN);
}

#[test]
fn retries_of_rejected_notifications_do_not_delay_a_new_one() {
    let mut fixture = backed_off();
    while respond(&mut fixture, Vec::new(), 400, 1) == 0 {}
    assert_eq!(open(&mut fixture, [41]), [41]);
}

#[test]
fn the_newest_notification_goes_first_during_the_backoff() {
    let mut fixture = Fixture::new();
    let started = open(&mut fixture, 1..=40);
    respond(&mut fixture, started, 400, 0);
    assert_eq!(open(&mut fixture, [41]), NONE);
    let expected = fixture.now + Duration::from_secs(10);
    assert_eq!(fixture.machine.next_attempt(&fixture.stored[&41]), expected);
    assert_eq!(fixture.machine.next_wake(), Some(expected));
    fixture.set_clock(-3_600);
    assert_eq!(fixture.wait(9), NONE);
    assert_eq!(fixture.wait(1), [41]);
}

#[test]
fn new_notifications_do_not_starve_an_older_one() {
    let mut fixture = backed_off();
    let started = open(&mut fixture, [41]);
    assert_eq!(respond(&mut fixture, started, 400, 0), 1);
    assert_eq!(open(&mut fixture, 42..=45), NONE);
    let mut order = Vec::new();
    for _ in 0..125 {
        let mut started = fixture.wait(1);
        while let Some(id) = started.pop() {
            order.push(id);
            started.extend(fixture.finish(id, DeliveryOutcome::of_status(400, None)));
        }
    }
    order.retain(|id| *id > 41);
    assert!(
        order.starts_with(&[42, 45, 43, 44]) || order.starts_with(&[45, 42, 44, 43]),
        "{order:?}"
    );
}

#[test]
fn the_fallback_gets_its_copies_during_the_backoff() {
    let mut fixture = Fixture::new();
    let mut started = fixture.add((1..=40).map(|n| opened(n.into(), n, A)).collect());
    for seconds in [0, COPY_AFTER.as_secs()] {
        started.extend(fixture.wait(seconds));
        while let Some(id) = started.pop() {
            let status = if id >= COPY { 200 } else { 401 };
            started.extend(fixture.finish(id, DeliveryOutcome::of_status(status, None)));
        }
    }
    assert!((COPY..COPY + 40).all(|id| matches!(fixture.state(id), OutboxEntryState::Sent(_))));
}

#[test]
fn notifications_expire_during_the_backoff_without_a_request_each() {
    let mut fixture = backed_off();
    fixture.add(vec![resolved(50, 1, B)]);
    let started = fixture.wait(EXPIRY.as_secs());
    assert_eq!(respond(&mut fixture, started, 400, 0), 1);
    assert!(fixture.stored.is_empty());
    let dead = OutboxEntryState::Dead("gave up after 24h: HTTP 400".to_owned());
    assert!(fixture.log.values().all(|entry| entry.state == dead));
}

#[test]
fn a_pushover_channel_uses_two_connections() {
    for (shown, expected) in [
        ("https://api.pushover.net/…", 2),
        ("https://a.example/…", 8),
    ] {
        let kind = ChannelKind::Webhook {
            shown: shown.to_owned(),
            url: Sealed(Vec::new()),
            secret: Sealed(Vec::new()),
            template: None,
            headers: BTreeMap::new(),
        };
        let (mut fixture, channel) = (
            Fixture::new(),
            Channel {
                kind,
                ..service_channel(B, &SLACK)
            },
        );
        fixture
            .machine
            .configure_channel(channel.id, Some(&channel));
        assert_eq!(open(&mut fixture, 1..=40).len(), expected);
    }
}
