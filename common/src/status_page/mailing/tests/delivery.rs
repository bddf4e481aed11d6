//! The order of emails, retries and restarts.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use vigilmon_model::time::Time;

use crate::account::Email;
use crate::status_page::mailing::{
    Confirmations, DEFERRED_MAX, Delivery, Event, Job, Next, Outcome, Progress,
};
use crate::status_page::subscriber::{Subscriber, SubscriberChange, SubscriberState, Subscribers};

const NOW: Time = Time::from_secs(1000);
const TWO_YEARS: Duration = Duration::from_hours(2 * 365 * 24);

fn subscriber(number: u64) -> Subscriber {
    Subscriber {
        number,
        email: Email::parse(&format!("user{number}@example.com")).unwrap(),
        state: SubscriberState::Confirmed,
        since: Time::EPOCH,
        confirmation_due: false,
        secret: [0; 16],
    }
}

fn subscribers(all: impl IntoIterator<Item = Subscriber>) -> Subscribers {
    let mut subscribers = Subscribers::default();
    for one in all {
        subscribers.apply(SubscriberChange::Put(one));
    }
    subscribers
}

fn job(number: u64) -> Job {
    Job {
        number,
        at: NOW,
        event: Event::Post(number),
    }
}

/// Sends everything, and returns each attempt as its second, job and subscriber.
fn attempts(
    jobs: &[&Job],
    subscribers: &Subscribers,
    respond: impl Fn(Delivery, u64) -> Outcome,
) -> Vec<(u64, u64, u64)> {
    let (mut progress, mut now, mut attempts) = (Progress::default(), NOW, Vec::new());
    loop {
        match progress.next(jobs, subscribers, now) {
            Next::Send(delivery) => {
                let second = now.since(NOW).as_secs();
                attempts.push((second, delivery.job, delivery.subscriber));
                progress.record(delivery, respond(delivery, second), now);
            }
            Next::WaitUntil(at) => now = at,
            Next::Done => break,
        }
    }
    assert!(jobs.iter().all(|job| progress.has_finished(job)));
    attempts
}

#[test]
fn only_subscribers_who_confirmed_before_the_event_receive_it() {
    let pending = Subscriber {
        state: SubscriberState::Pending,
        ..subscriber(1)
    };
    let late = Subscriber {
        since: NOW + Duration::from_secs(1),
        ..subscriber(2)
    };
    let all = subscribers([pending, late, subscriber(3)]);
    assert_eq!(
        attempts(&[&job(1)], &all, |_, _| Outcome::Sent),
        [(0, 1, 3)]
    );
}

#[test]
fn a_deferred_recipient_blocks_nobody_else_and_keeps_the_order() {
    let all = subscribers((1..=3).map(subscriber));
    let respond = |delivery: Delivery, second| match delivery.subscriber {
        1 if second < 30 => Outcome::Deferred,
        2 => Outcome::Rejected,
        _ => Outcome::Sent,
    };
    let expected = [
        (0, 1, 1),
        (0, 1, 2),
        (0, 1, 3),
        (0, 2, 2),
        (0, 2, 3),
        (5, 1, 1),
        (35, 1, 1),
        (35, 2, 1),
    ];
    assert_eq!(attempts(&[&job(1), &job(2)], &all, respond), expected);
}

#[test]
fn a_subscriber_who_confirmed_while_the_clock_was_ahead_receives_events() {
    let all = subscribers([Subscriber {
        since: NOW + TWO_YEARS,
        ..subscriber(1)
    }]);
    let attempts = attempts(&[&job(1)], &all, |_, _| Outcome::Sent);
    assert_eq!(attempts, [(0, 1, 1)]);
}

#[test]
fn a_retry_from_a_clock_that_was_ahead_keeps_its_delay() {
    let all = subscribers([Subscriber {
        confirmation_due: true,
        ..subscriber(1)
    }]);
    let (job, due) = (job(1), NOW + Duration::from_secs(5));
    let mut progress = Progress::default();
    let Next::Send(delivery) = progress.next(&[&job], &all, NOW) else {
        unreachable!();
    };
    progress.record(delivery, Outcome::Deferred, NOW + TWO_YEARS);
    assert_eq!(progress.next(&[&job], &all, NOW), Next::WaitUntil(due));
    assert_eq!(progress.next(&[&job], &all, due), Next::Send(delivery));

    let mut confirmations = Confirmations::default();
    confirmations.record(1, Outcome::Deferred, NOW + TWO_YEARS);
    assert_eq!(confirmations.next(&all, NOW), Next::WaitUntil(due));
}

#[test]
fn retries_end_after_about_eight_hours() {
    let all = subscribers([subscriber(1)]);
    let attempts = attempts(&[&job(1)], &all, |_, _| Outcome::Deferred);
    assert_eq!((attempts.len(), attempts[8].0 / 60), (9, 7 * 60 + 42));
}

#[test]
fn the_cursor_waits_while_too_many_emails_are_deferred() {
    let limit = DEFERRED_MAX as u64;
    let all = subscribers((1..=limit + 1).map(subscriber));
    let attempts = attempts(&[&job(1)], &all, |_, second| match second {
        0 => Outcome::Deferred,
        _ => Outcome::Sent,
    });
    assert_eq!(attempts.iter().filter(|it| it.0 == 0).count(), DEFERRED_MAX);
    assert_eq!(attempts.last(), Some(&(5, 1, limit + 1)));
}

#[test]
fn the_remaining_emails_include_the_deferred_ones() {
    let (all, job) = (subscribers((1..=3).map(subscriber)), job(1));
    let mut progress = Progress::default();
    assert_eq!(progress.count(&job, &all), (3, 3));
    for outcome in [Outcome::Deferred, Outcome::Sent] {
        let Next::Send(delivery) = progress.next(&[&job], &all, NOW) else {
            unreachable!();
        };
        progress.record(delivery, outcome, NOW);
    }
    assert_eq!(progress.count(&job, &all), (2, 3));
}

#[test]
fn a_deferred_confirmation_does_not_block_the_others() {
    let due = |number| Subscriber {
        state: SubscriberState::Pending,
        confirmation_due: true,
        ..subscriber(number)
    };
    let mut all = subscribers([due(1), due(2)]);
    let mut confirmations = Confirmations::default();
    assert_eq!(confirmations.next(&all, NOW), Next::Send(1));
    assert!(confirmations.record(1, Outcome::Deferred, NOW));
    assert_eq!(confirmations.next(&all, NOW), Next::Send(2));
    assert!(!confirmations.record(2, Outcome::Rejected, NOW));
    all.apply(SubscriberChange::Remove(2));
    let retry_at = NOW + Duration::from_secs(5);
    assert_eq!(confirmations.next(&all, NOW), Next::WaitUntil(retry_at));
    assert_eq!(confirmations.next(&all, retry_at), Next::Send(1));
    all.apply(SubscriberChange::Remove(1));
    assert_eq!(confirmations.next(&all, NOW), Next::Done);
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    None,
    Defer,
    /// The email is accepted, but its outcome is not stored.
    Crash,
    Unsubscribe(u64),
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn nobody_is_skipped_and_each_crash_repeats_at_most_one_email(
        faults in prop::collection::vec(
            prop_oneof![
                4 => Just(Fault::None),
                2 => Just(Fault::Defer),
                2 => Just(Fault::Crash),
                1 => (1_u64..=6).prop_map(Fault::Unsubscribe),
            ],
            0..30,
        ).prop_filter("retries are not exhausted", |faults| {
            faults.iter().filter(|it| matches!(it, Fault::Defer)).count() <= 8
        }),
    ) {
        let jobs = [&job(1), &job(2), &job(4)];
        let mut all = subscribers((1..=6).map(subscriber));
        let (mut progress, mut stored) = (Progress::default(), Progress::default());
        let (mut faults, mut now, mut crashes) = (faults.into_iter(), NOW, 0);
        let mut received: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        loop {
            let fault = faults.next().unwrap_or(Fault::None);
            if let Fault::Unsubscribe(number) = fault {
                all.apply(SubscriberChange::Remove(number));
            }
            let delivery = match progress.next(&jobs, &all, now) {
                Next::Send(delivery) => delivery,
                Next::WaitUntil(at) => {
                    prop_assert!(at > now);
                    now = at;
                    continue;
                }
                Next::Done => break,
            };
            prop_assert!(all.get(delivery.subscriber).is_some());
            let outcome = match fault {
                Fault::Defer => Outcome::Deferred,
                Fault::None | Fault::Crash | Fault::Unsubscribe(_) => Outcome::Sent,
            };
            if outcome == Outcome::Sent {
                received.entry(delivery.subscriber).or_default().push(delivery.job);
            }
            if let Fault::Crash = fault {
                crashes += 1;
                progress.clone_from(&stored);
            } else {
                progress.record(delivery, outcome, now);
                stored.clone_from(&progress);
            }
        }
        let mut repeats = 0;
        for subscriber in all.confirmed_after(0) {
            let mut jobs = received.remove(&subscriber.number).unwrap_or_default();
            repeats += jobs.len().saturating_sub(3);
            jobs.dedup();
            prop_assert_eq!(jobs, [1, 2, 4]);
        }
        prop_assert!(repeats <= crashes);
    }
}
