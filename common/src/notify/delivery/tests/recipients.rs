//! Tests channels in which only some recipients accept a notification.

use std::assert_matches;

use super::*;

fn rejection(receiver: &str, kind: FailureKind, text: &str) -> RejectedRecipient {
    RejectedRecipient {
        receiver: receiver.to_owned(),
        failure: Failure::new(kind, text),
    }
}

fn delivered_except(rejected_recipients: Vec<RejectedRecipient>) -> DeliveryOutcome {
    DeliveryOutcome::ByReceiver {
        reached: true,
        rejected_recipients,
    }
}

fn full(receiver: &str) -> RejectedRecipient {
    rejection(receiver, FailureKind::Transient, "452 mailbox full")
}

fn gone(receiver: &str) -> RejectedRecipient {
    rejection(receiver, FailureKind::Permanent, "550 no such mailbox")
}

/// The ID of the first entry that a fixture creates, such as a per-recipient retry.
const FIRST_CREATED: u64 = 1_001;

#[test]
fn only_temporarily_rejected_recipients_are_retried() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    assert_eq!(
        fixture.finish(1, delivered_except(vec![gone("ann"), full("bob")])),
        NONE
    );
    assert_eq!(fixture.state(1), &OutboxEntryState::Sent(START));
    let individual = fixture.stored[&FIRST_CREATED].clone();
    assert_eq!(individual.recipients.only.as_deref(), Some("bob"));
    assert_eq!(
        (individual.attempts, individual.last_error.as_str()),
        (1, "452 mailbox full")
    );
    assert_ne!(individual.key, fixture.log[&1].key);
    assert_eq!(fixture.stored.len(), 1);
    assert_eq!(fixture.wait(5), [FIRST_CREATED]);
    fixture.deliver(FIRST_CREATED);
    assert!(fixture.stored.is_empty());
}

#[test]
fn one_rejected_recipient_affects_neither_channel_health_nor_the_fallback() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    fixture.finish(1, delivered_except(vec![full("bob")]));
    while fixture.now.since(START) < FAILING_AFTER + FAILING_AFTER {
        fixture
            .wait(5)
            .into_iter()
            .for_each(|id| drop(fixture.fail(id)));
    }
    let channel = channel_id(A);
    assert_eq!(fixture.reports, [Report::Working { channel }]);
    assert_eq!(
        fixture.stored.keys().copied().collect::<Vec<_>>(),
        [FIRST_CREATED]
    );
}

#[test]
fn a_delayed_recipient_gets_the_resolution_in_order_without_delaying_others() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    fixture.finish(1, delivered_except(vec![full("bob")]));
    assert_eq!(fixture.add(vec![resolved(2, 1, A)]), [2]);
    assert_eq!(fixture.stored[&2].recipients.without, ["bob"]);
    fixture.deliver(2);
    assert_eq!(fixture.restart(), NONE, "the retry for bob is not due yet");
    assert_eq!(fixture.wait(5), [FIRST_CREATED]);
    assert_eq!(fixture.deliver(FIRST_CREATED), [FIRST_CREATED + 1]);
    let end = &fixture.stored[&(FIRST_CREATED + 1)];
    assert_eq!((end.seq, end.recipients.only.as_deref()), (2, Some("bob")));
    fixture.deliver(FIRST_CREATED + 1);
    assert!(
        fixture.stored.is_empty(),
        "the resolution removes all stored entries"
    );
}

#[test]
fn if_all_recipients_fail_the_retry_omits_permanent_rejections() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    let rejected_recipients = vec![full("bob"), gone("ann")];
    let reached = false;
    let outcome = DeliveryOutcome::ByReceiver {
        reached,
        rejected_recipients,
    };
    assert_eq!(fixture.finish(1, outcome), NONE);
    let entry = &fixture.stored[&1];
    assert_eq!(entry.recipients.without, ["ann"]);
    assert_eq!(
        entry.last_error,
        "ann: 550 no such mailbox; bob: 452 mailbox full"
    );
    assert_eq!(fixture.wait(10), [1]);
    let rejected_recipients = vec![gone("bob")];
    assert_eq!(
        fixture.finish(
            1,
            DeliveryOutcome::ByReceiver {
                reached,
                rejected_recipients
            }
        ),
        [FIRST_CREATED]
    );
    assert_matches!(fixture.state(1), OutboxEntryState::Dead(_));
    let copy = &fixture.stored[&FIRST_CREATED];
    assert_eq!(copy.purpose, Purpose::Fallback(channel_id(A)));
    assert_eq!(
        copy.recipients,
        Recipients::default(),
        "ann and bob may also be recipients of the fallback channel"
    );
}

#[test]
fn a_configuration_error_does_not_end_retries_of_temporary_rejections() {
    let mut fixture = Fixture::new();
    fixture.add(vec![opened(1, 1, A)]);
    let rejected = DeliveryOutcome::ByReceiver {
        reached: false,
        rejected_recipients: vec![
            rejection("ann", FailureKind::ConfigError, "504 Helo command rejected"),
            full("bob"),
        ],
    };
    fixture.finish(1, rejected.clone());
    fixture.wait(2 * CONFIG_ERROR_RETRY.as_secs());
    fixture.finish(1, rejected);
    assert_eq!(fixture.stored[&1].state, OutboxEntryState::Pending);
}

#[test]
fn a_test_is_not_retried_after_a_temporary_rejection() {
    let mut fixture = Fixture::new();
    let test = crate::notify::plan::channel_test_entry(channel_id(B), "one", 1, START);
    fixture.add(vec![test]);
    fixture.finish(1, delivered_except(vec![full("bob")]));
    assert!(fixture.stored.is_empty());
}

#[test]
fn the_backlog_of_one_recipient_does_not_block_the_channel() {
    let mut fixture = Fixture::new();
    let entries: Vec<OutboxEntry> = (0..20).map(|n| opened(n, n as u8, B)).collect();
    let mut tried = fixture.add(entries);
    while let Some(id) = tried.pop() {
        let rejected_recipients = (0..12).map(|n| full(&n.to_string())).collect();
        tried.extend(fixture.finish(id, delivered_except(rejected_recipients)));
    }
    let individual = fixture.wait(60);
    assert_eq!(individual.len(), Limits::default().per_channel);
    assert_eq!(fixture.add(vec![opened(50, 50, B)]), [50]);
}

#[test]
fn rejections_are_summarized_in_one_line_of_limited_length() {
    let rejected_recipients: Vec<RejectedRecipient> =
        (0..50).map(|n| full(&format!("r{n}"))).collect();
    let summary = RejectedRecipient::summary(&rejected_recipients);
    assert!(
        summary.starts_with("r0: 452 mailbox full; r1: "),
        "{summary}"
    );
    assert!(summary.ends_with("; and 40 more"), "{summary}");
}
