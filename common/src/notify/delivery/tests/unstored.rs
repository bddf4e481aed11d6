use super::*;
use crate::notify::delivery::unstored::{NextAttempt, UnstoredDelivery};
use crate::notify::routing::Routing;
use crate::notify::testkit::{add_rotation, route, routing};
use crate::storage::outage::StoreOutage;

const FALLBACK: u8 = 9;

/// Routes system incidents to two channels that share a fallback.
fn shared_fallback() -> Routing {
    let mut system = route(1, &[A, B]);
    system.events = vec!["system".to_owned()];
    let mut routing = routing(&[A, B, FALLBACK], vec![system]);
    for primary in [A, B] {
        let channel = routing.channels.get_mut(&channel_id(primary)).unwrap();
        channel.fallback = Some(channel_id(FALLBACK));
    }
    routing
}

fn start(routing: &Routing) -> (UnstoredDelivery, Vec<OutboxEntry>) {
    let (_, entries) = StoreOutage::new(1, START).open("down", routing, START);
    (UnstoredDelivery::new(&entries, routing), entries)
}

fn failure_of(kind: FailureKind) -> DeliveryOutcome {
    DeliveryOutcome::Failed(Failure::new(kind, "error"))
}

fn count_to(channel: u8, attempts: &[NextAttempt]) -> usize {
    let all = attempts.iter();
    all.filter(|it| it.entry.channel == channel_id(channel))
        .count()
}

/// The seconds at which an entry is attempted within an hour, if every attempt has this outcome.
fn schedule(outcome: &DeliveryOutcome) -> Vec<u64> {
    let (mut delivery, entries) = start(&routing(&[A], Vec::new()));
    let mut next = entries.into_iter().map(NextAttempt::immediate).next();
    let (mut times, mut elapsed) = (Vec::new(), Duration::ZERO);
    while let Some(NextAttempt { entry, delay }) = next.filter(|_| elapsed < RETRY_MAX) {
        elapsed += delay;
        times.push(elapsed.as_secs());
        next = delivery.finished(entry, outcome.clone(), elapsed).pop();
    }
    times
}

#[test]
fn every_failure_causes_one_copy_and_only_temporary_ones_are_retried() {
    // The outcome, the retries and the copies.
    let mut cases = vec![
        (DeliveryOutcome::Delivered, 0, 0),
        (DeliveryOutcome::Skipped(String::new()), 0, 0),
        (DeliveryOutcome::Withheld(String::new()), 0, 1),
    ];
    for (kind, retries) in [
        (FailureKind::Transient, 1),
        (FailureKind::Rejected, 1),
        (FailureKind::ConfigError, 1),
        (FailureKind::Permanent, 0),
        (FailureKind::Gone, 0),
        (FailureKind::Unreachable, 1),
        (FailureKind::ServerError, 1),
    ] {
        cases.push((failure_of(kind), retries, 1));
        for reached in [false, true] {
            let rejected_recipients = vec![RejectedRecipient {
                receiver: "ann@example.com".to_owned(),
                failure: Failure::new(kind, "error"),
            }];
            let outcome = DeliveryOutcome::ByReceiver {
                reached,
                rejected_recipients,
            };
            cases.push((outcome, retries, usize::from(!reached)));
        }
    }
    for (outcome, retries, copies) in cases {
        let (mut delivery, entries) = start(&shared_fallback());
        let mut next = Vec::new();
        for entry in entries {
            next.extend(delivery.finished(entry, outcome.clone(), Duration::ZERO));
        }
        next.extend(delivery.copy_unfinished());
        let counts = [A, B, FALLBACK].map(|it| count_to(it, &next));
        assert_eq!(counts, [retries, retries, copies], "{outcome:?}");
    }
}

#[test]
fn a_copy_has_the_same_key_whichever_channel_fails_or_hangs() {
    let (mut hanging, entries) = start(&shared_fallback());
    let copies = hanging.copy_unfinished();
    assert_eq!((copies.len(), count_to(FALLBACK, &copies)), (1, 1));
    for entry in entries {
        let gone = || failure_of(FailureKind::Gone);
        let (mut failing, _) = start(&shared_fallback());
        let next = failing.finished(entry.clone(), gone(), Duration::ZERO);
        assert_eq!(next[0].entry.key, copies[0].entry.key);
        assert!(hanging.finished(entry, gone(), Duration::ZERO).is_empty());
    }
}

#[test]
fn a_rotation_receives_no_copy_and_its_member_falls_back() {
    let mut routing = shared_fallback();
    add_rotation(&mut routing, 5, &[A, B]);
    for route in routing.routes.values_mut() {
        route.to = vec![channel_id(5)];
    }
    assert_eq!(count_to(FALLBACK, &start(&routing).0.copy_unfinished()), 1);
    add_rotation(&mut routing, FALLBACK, &[B]);
    assert!(start(&routing).0.copy_unfinished().is_empty());
}

#[test]
fn the_backoff_depends_on_the_failure() {
    let bad_gateway = schedule(&DeliveryOutcome::of_status(502, None));
    assert_eq!(bad_gateway[..9], [0, 1, 2, 4, 8, 16, 32, 62, 92]);
    assert!(bad_gateway.iter().any(|it| (540..=648).contains(it)));
    let unreachable = schedule(&failure_of(FailureKind::Unreachable));
    assert!(unreachable.windows(2).all(|it| it[1] - it[0] <= 30));
    let paused = DeliveryOutcome::of_status(429, Some(Duration::from_secs(20)));
    assert_eq!(schedule(&paused)[..4], [0, 20, 40, 70]);
    let wrong_password = schedule(&failure_of(FailureKind::ConfigError));
    assert_eq!(wrong_password.last(), Some(&256));
}
