use super::*;
use crate::notify::service::twilio_call::TWILIO_CALL;
use crate::notify::testkit::service_channel;

fn start() -> Fixture {
    let (mut fixture, channel) = (Fixture::new(), service_channel(B, &TWILIO_CALL));
    fixture
        .machine
        .configure_channel(channel.id, Some(&channel));
    fixture
}

/// Adds the openings of incidents, which have the numbers of their entries.
fn open(fixture: &mut Fixture, numbers: std::ops::RangeInclusive<u8>) -> Vec<u64> {
    let entry = |n: u8| OutboxEntry {
        created_at: fixture.now,
        next_at: fixture.now,
        ..opened(n.into(), n, B)
    };
    fixture.add(numbers.map(entry).collect())
}

fn skipped() -> DeliveryOutcome {
    DeliveryOutcome::Skipped(String::new())
}

#[test]
fn calls_are_a_minute_apart_and_a_failed_test_does_not_shorten_that() {
    let mut fixture = start();
    assert_eq!(open(&mut fixture, 1..=20), [1]);
    assert_eq!(fixture.deliver(1), NONE);
    let test = crate::notify::plan::channel_test_entry(channel_id(B), "nonce", 99, fixture.now);
    assert_eq!(fixture.add(vec![test]), [99]);
    assert_eq!(fixture.fail(99), NONE);
    assert_eq!((fixture.wait(59), fixture.digests.len()), (vec![], 0));
    fixture.wait(1);
    assert_eq!(fixture.digests, [Vec::from_iter(2..=20)]);

    fixture.deliver(2);
    assert_eq!(open(&mut fixture, 21..=21), NONE);
    assert_eq!(fixture.wait(60), [21]);
    fixture.deliver(21);
    assert_eq!(open(&mut fixture, 22..=22), NONE);
}

#[test]
fn skipped_notifications_do_not_delay_a_call() {
    let mut fixture = start();
    for (id, entry) in [(101, resolved(101, 101, B)), (102, warning(102, B, START))] {
        assert_eq!(fixture.add(vec![entry]), [id]);
        assert_eq!(fixture.finish(id, skipped()), NONE);
    }
    fixture.wait(1);
    assert_eq!(open(&mut fixture, 1..=1), [1]);

    // An outage does not wait for each of the recoveries that are ahead of it.
    let mut fixture = start();
    fixture.add((1..=50).map(|n| resolved(n.into(), n, B)).collect());
    assert_eq!(open(&mut fixture, 51..=51), NONE);
    fixture.finish(1, skipped());
    assert_eq!(fixture.digests, [Vec::from_iter(2..=51)]);
}

#[test]
fn a_call_is_retried_within_the_minute_only_if_it_was_certainly_not_made() {
    for (outcome, retried) in [
        (DeliveryOutcome::of_status(429, None), &[1][..]),
        (DeliveryOutcome::of_status(502, None), &[]),
        (timeout(), &[]),
    ] {
        let mut fixture = start();
        open(&mut fixture, 1..=1);
        fixture.finish(1, outcome);
        assert_eq!(fixture.wait(10), retried);
    }
}
