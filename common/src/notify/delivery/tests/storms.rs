use super::*;
use crate::notify::delivery::digests::DIGEST_MAX;

/// Entries 1 to 5 were sent immediately, and 6 to 9 wait for a digest.
fn storm() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.machine.set_takes_digests(channel_id(A), true);
    let entries = (1..=9).map(|n: u8| opened(n.into(), n, A)).collect();
    assert_eq!(fixture.add(entries), [1, 2, 3, 4, 5]);
    for id in 1..=5 {
        assert!(fixture.deliver(id).is_empty());
    }
    fixture
}

fn open_now(fixture: &mut Fixture, n: u8) -> Vec<u64> {
    let (created_at, next_at) = (fixture.now, fixture.now);
    fixture.add(vec![OutboxEntry {
        created_at,
        next_at,
        ..opened(n.into(), n, A)
    }])
}

#[test]
fn a_long_storm_slows_to_a_digest_a_minute_and_leaves_the_fallback_alone() {
    let mut fixture = storm();
    let mut times = Vec::new();
    for second in 1..=240 {
        assert!(open_now(&mut fixture, second + 9).is_empty());
        assert!(fixture.wait(1).is_empty());
        if let Some(digest) = fixture.digests.pop() {
            times.push(second);
            fixture.deliver(digest[0]);
        }
    }
    assert_eq!(times, [10, 20, 30, 40, 50, 60, 120, 180, 240]);
    assert_eq!((fixture.stored.len(), fixture.log.len()), (0, 249));

    fixture.wait(61);
    assert_eq!(open_now(&mut fixture, 250), [250]);
    assert_eq!(open_now(&mut fixture, 251), [251]);
}

#[test]
fn a_resolution_shares_the_digest_of_its_opening_or_waits_for_its_outcome() {
    let mut fixture = storm();
    fixture.add(vec![resolved(10, 7, A)]);
    fixture.wait(10);
    assert_eq!(fixture.digests, [[6, 7, 10, 8, 9]]);
    fixture.add(vec![resolved(11, 8, A)]);
    assert!(fixture.wait(15).is_empty());
    assert_eq!(fixture.deliver(6), [11]);
}

#[test]
fn a_failed_digest_is_retried_as_a_digest_and_then_copied() {
    let mut fixture = storm();
    fixture.random = 14_999;
    let mut copies = Vec::new();
    for _ in 0..COPY_AFTER_FAILURES {
        assert!(fixture.wait(25).is_empty());
        assert_eq!(fixture.digests.pop().unwrap(), [6, 7, 8, 9]);
        copies = fixture.fail(6);
    }
    assert_eq!(copies.len(), 4);
}

#[test]
fn a_test_and_other_channels_do_not_wait() {
    let mut fixture = storm();
    let subject = OutboxEntrySubject::Test("t".to_owned());
    assert_eq!(
        fixture.add(vec![OutboxEntry {
            subject,
            ..opened(10, 0, A)
        }]),
        [10]
    );
    let entries = (11..=18).map(|n: u8| opened(n.into(), n, B)).collect();
    assert_eq!(fixture.add(entries).len(), 8);
    assert!(fixture.digests.is_empty());
}

#[test]
fn a_channel_that_becomes_a_webhook_gets_each_entry_immediately() {
    let mut fixture = storm();
    fixture.machine.set_takes_digests(channel_id(A), false);
    assert_eq!(fixture.wait(0), [6, 7, 8, 9]);
}

#[test]
fn the_next_digest_moves_with_the_clock() {
    let mut fixture = storm();
    fixture.set_clock(-3_600);
    assert_eq!(
        fixture.machine.next_wake(),
        Some(fixture.now + Duration::from_secs(10))
    );
}

#[test]
fn entries_for_other_recipients_get_a_separate_concurrent_digest() {
    let mut fixture = storm();
    for n in [10_u8, 11] {
        let mut entry = opened(n.into(), n, A);
        entry.recipients.without.push("gone@example.com".to_owned());
        fixture.add(vec![entry]);
    }
    fixture.wait(10);
    assert_eq!(fixture.digests, [vec![6, 7, 8, 9], vec![10, 11]]);
}

#[test]
fn entries_over_the_digest_limit_follow_immediately() {
    let mut fixture = storm();
    let update = |n: u32| test_entry(n.into(), 9, n, A, "incident.updated");
    fixture.add((10..).take(DIGEST_MAX).map(update).collect());
    fixture.wait(10);
    fixture.deliver(6);
    let sizes: Vec<usize> = fixture.digests.iter().map(Vec::len).collect();
    assert_eq!(sizes, [DIGEST_MAX, 4]);
}

#[test]
fn single_outages_are_sent_immediately_during_a_storm_of_warnings() {
    let mut fixture = Fixture::new();
    fixture.machine.set_takes_digests(channel_id(A), true);
    let mut messages = 0;
    for second in 0..300 {
        let mut started = fixture.add(vec![warning(500 + second, A, fixture.now)]);
        started.extend(fixture.wait(1));
        started.extend(fixture.digests.pop().map(|it| it[0]));
        if second % 7 == 0 {
            let n = second / 7 + 1;
            assert_eq!(open_now(&mut fixture, n.try_into().unwrap()), [n]);
            fixture.deliver(n);
        }
        for id in started {
            fixture.deliver(id);
            messages += 1;
        }
    }
    assert_eq!(messages, 14);
}
