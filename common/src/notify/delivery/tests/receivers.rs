//! Tests channels in which only some recipients accept a notification.

use super::*;

fn refusal(receiver: &str, kind: FailureKind, text: &str) -> Refusal {
    Refusal {
        receiver: receiver.to_owned(),
        failure: Failure::new(kind, text),
    }
}

fn reached_but(refusals: Vec<Refusal>) -> Answer {
    Answer::ByReceiver {
        reached: true,
        refusals,
    }
}

fn full(receiver: &str) -> Refusal {
    refusal(receiver, FailureKind::Transient, "452 mailbox full")
}

fn gone(receiver: &str) -> Refusal {
    refusal(receiver, FailureKind::Permanent, "550 no such mailbox")
}

/// The first row of a receiver's own that a desk makes.
const APART: u64 = 1_001;

#[test]
fn who_refused_for_a_while_gets_the_message_later_and_who_refused_for_good_does_not() {
    let mut desk = Desk::new();
    desk.add(vec![opened(1, 1, A)]);
    assert_eq!(
        desk.finish(1, reached_but(vec![gone("ann"), full("bob")])),
        NONE
    );
    assert_eq!(desk.state(1), &RowState::Sent(START));
    let apart = desk.stored[&APART].clone();
    assert_eq!(apart.recipients.only.as_deref(), Some("bob"));
    assert_eq!(
        (apart.attempts, apart.last_error.as_str()),
        (1, "452 mailbox full")
    );
    assert_ne!(apart.key, desk.log[&1].key);
    assert_eq!(desk.stored.len(), 1);
    assert_eq!(desk.wait(5), [APART]);
    desk.deliver(APART);
    assert!(desk.stored.is_empty());
}

#[test]
fn the_channel_works_and_its_fallback_hears_nothing_while_one_receiver_refuses() {
    let mut desk = Desk::new();
    desk.add(vec![opened(1, 1, A)]);
    desk.finish(1, reached_but(vec![full("bob")]));
    while desk.now.since(START) < FAILING_AFTER + FAILING_AFTER {
        desk.wait(5)
            .into_iter()
            .for_each(|row| drop(desk.fail(row)));
    }
    let channel = channel_id(A);
    assert_eq!(desk.reports, [Report::Working { channel }]);
    assert_eq!(desk.stored.keys().copied().collect::<Vec<_>>(), [APART]);
}

#[test]
fn the_end_reaches_the_others_at_once_and_the_one_who_waits_in_order() {
    let mut desk = Desk::new();
    desk.add(vec![opened(1, 1, A)]);
    desk.finish(1, reached_but(vec![full("bob")]));
    assert_eq!(desk.add(vec![resolved(2, 1, A)]), [2]);
    assert_eq!(desk.stored[&2].recipients.without, ["bob"]);
    desk.deliver(2);
    assert_eq!(desk.restart(), NONE, "bob is asked again when that is due");
    assert_eq!(desk.wait(5), [APART]);
    assert_eq!(desk.deliver(APART), [APART + 1]);
    let end = &desk.stored[&(APART + 1)];
    assert_eq!((end.seq, end.recipients.only.as_deref()), (2, Some("bob")));
    desk.deliver(APART + 1);
    assert!(desk.stored.is_empty(), "all is forgotten with the end");
}

#[test]
fn where_all_refuse_the_message_goes_on_without_those_who_refused_for_good() {
    let mut desk = Desk::new();
    desk.add(vec![opened(1, 1, A)]);
    let refusals = vec![full("bob"), gone("ann")];
    let reached = false;
    let answer = Answer::ByReceiver { reached, refusals };
    assert_eq!(desk.finish(1, answer), NONE);
    let row = &desk.stored[&1];
    assert_eq!(row.recipients.without, ["ann"]);
    assert_eq!(
        row.last_error,
        "ann: 550 no such mailbox; bob: 452 mailbox full"
    );
    assert_eq!(desk.wait(10), [1]);
    let refusals = vec![gone("bob")];
    assert_eq!(
        desk.finish(1, Answer::ByReceiver { reached, refusals }),
        [APART]
    );
    assert!(matches!(desk.state(1), RowState::Dead(_)));
    let copy = &desk.stored[&APART];
    assert_eq!(copy.purpose, Purpose::Fallback(channel_id(A)));
    assert_eq!(
        copy.recipients,
        Recipients::default(),
        "ann and bob may be receivers of the fallback too"
    );
}

#[test]
fn a_refusal_that_a_setting_causes_ends_no_attempts_for_whoever_refuses_for_a_while() {
    let mut desk = Desk::new();
    desk.add(vec![opened(1, 1, A)]);
    let refused = Answer::ByReceiver {
        reached: false,
        refusals: vec![
            refusal("ann", FailureKind::Doubtful, "504 Helo command rejected"),
            full("bob"),
        ],
    };
    desk.finish(1, refused.clone());
    desk.wait(2 * DOUBT.as_secs());
    desk.finish(1, refused);
    assert_eq!(desk.stored[&1].state, RowState::Pending);
}

#[test]
fn a_test_is_over_though_a_receiver_refused_it_for_a_while() {
    let mut desk = Desk::new();
    let test = crate::notify::plan::test_row(channel_id(B), "one", 1, START);
    desk.add(vec![test]);
    desk.finish(1, reached_but(vec![full("bob")]));
    assert!(desk.stored.is_empty());
}

#[test]
fn one_receiver_with_many_messages_leaves_room_for_the_channel() {
    let mut desk = Desk::new();
    let rows: Vec<Row> = (0..20).map(|n| opened(n, n as u8, B)).collect();
    let mut tried = desk.add(rows);
    while let Some(row) = tried.pop() {
        let refusals = (0..12).map(|n| full(&n.to_string())).collect();
        tried.extend(desk.finish(row, reached_but(refusals)));
    }
    let apart = desk.wait(60);
    assert_eq!(apart.len(), Limits::default().per_channel);
    assert_eq!(desk.add(vec![opened(50, 50, B)]), [50]);
}

#[test]
fn refusals_are_told_in_one_line_of_bounded_length() {
    let refusals: Vec<Refusal> = (0..50).map(|n| full(&format!("r{n}"))).collect();
    let told = Refusal::told(&refusals);
    assert!(told.starts_with("r0: 452 mailbox full; r1: "), "{told}");
    assert!(told.ends_with("; and 40 more"), "{told}");
}
