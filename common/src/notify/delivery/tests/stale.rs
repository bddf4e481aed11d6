//! Incidents that were resolved before their alerts could be delivered.

use super::*;

/// Two resolved incidents and an open one, which are this many seconds old. Also returns the
/// entries that are attempted separately.
fn backlog(age: u64, takes_digests: bool) -> (Fixture, Vec<u64>) {
    let mut fixture = Fixture::new();
    fixture
        .machine
        .set_takes_digests(channel_id(B), takes_digests);
    fixture.wait(age);
    let started = fixture.add(vec![
        opened(1, 1, B),
        resolved(2, 1, B),
        opened(3, 2, B),
        opened(4, 3, B),
        resolved(5, 3, B),
    ]);
    (fixture, started)
}

#[test]
fn old_resolved_incidents_share_a_digest_and_an_open_one_keeps_its_alert() {
    let (mut fixture, started) = backlog(121, true);
    assert_eq!(started, [3]);
    fixture.deliver(3);
    fixture.fail(1);
    assert_eq!(fixture.wait(10), NONE);
    assert_eq!(fixture.digests, [[1, 2, 4, 5]; 2]);
    fixture.deliver(1);
    assert!((1..=5).all(|id| matches!(fixture.state(id), OutboxEntryState::Sent(_))));
}

#[test]
fn recent_incidents_and_channels_without_digests_keep_separate_alerts() {
    assert_eq!(backlog(120, true).1, [1, 3, 4]);
    assert_eq!(backlog(720, false).1, [1, 3, 4]);
}

#[test]
fn the_retries_of_a_few_alerts_do_not_start_a_storm() {
    let (mut fixture, mut started) = backlog(0, true);
    for _ in 0..5 {
        while let Some(id) = started.pop() {
            started.extend(fixture.fail(id));
        }
        started = fixture.wait(RETRY_MIN.as_secs());
    }
    assert!(fixture.digests.is_empty());
    assert_eq!(fixture.stored[&3].attempts, 5);
}
