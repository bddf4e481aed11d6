//! Tests how the outbox defers escalation steps and applies their owner's decision.

use super::*;

/// A step to `B` that is due after so many seconds.
fn step_row(id: u64, incident: u8, seq: u32, after: u64) -> Row {
    let subject = subject(incident);
    Row {
        key: notification_key(
            Epoch::default(),
            &subject,
            seq,
            channel_id(B),
            Purpose::Step,
            0,
        ),
        purpose: Purpose::Step,
        body: String::new(),
        next_at: START + Duration::from_secs(after),
        ..row(id, incident, seq, B, "incident.opened")
    }
}

fn fired(mut row: Row, now: Time) -> Row {
    row.body = "as it stands".to_owned();
    row.created_at = now;
    row.next_at = now;
    row
}

fn suppressed(row: Row) -> Row {
    crate::notify::steps::withdraw(row, "ada acknowledged it")
}

impl Desk {
    /// Which owners are asked after so many seconds.
    fn asks(&mut self, seconds: u64) -> Vec<u64> {
        self.asked.clear();
        self.wait(seconds);
        ids(self.asked.clone())
    }
}

#[test]
fn a_step_is_dispatched_to_its_owner_once_before_any_attempt() {
    let mut desk = Desk::new();
    assert_eq!(desk.add(vec![opened(1, 1, A), step_row(2, 1, 1, 300)]), [1]);
    desk.deliver(1);
    assert_eq!(
        desk.machine.next_wake(),
        Some(START + Duration::from_secs(300))
    );
    let waiting: Vec<u64> = desk
        .machine
        .waiting_for(channel_id(B))
        .map(|w| w.0.id)
        .collect();
    assert_eq!(waiting, [2]);
    assert_eq!(desk.asks(299), NONE);
    assert_eq!(desk.asks(1), [2]);
    assert_eq!(desk.asks(1_000), NONE);
    assert_eq!(desk.machine.next_wake(), None);
}

#[test]
fn a_fired_step_precedes_the_resolution_and_expires_a_day_after_firing() {
    let mut desk = Desk::new();
    let step = step_row(1, 1, 1, 2 * 86_400);
    desk.add(vec![step.clone()]);
    desk.asks(2 * 86_400);
    let now = desk.now;
    assert_eq!(desk.add(vec![fired(step, now)]), [1]);
    assert_eq!(desk.add(vec![resolved(2, 1, B)]), NONE);
    desk.fail(1);
    assert_eq!(desk.state(1), &RowState::Pending);
    assert_eq!(desk.wait(10), [1]);
    assert_eq!(desk.deliver(1), [2]);
    desk.deliver(2);
    assert!(desk.stored.is_empty());
}

#[test]
fn a_step_that_its_owner_withholds_leaves_the_outbox_with_the_reason() {
    let mut desk = Desk::new();
    let step = step_row(1, 1, 1, 60);
    desk.add(vec![step.clone()]);
    desk.asks(60);
    assert_eq!(desk.add(vec![suppressed(step)]), NONE);
    let reason = RowState::Suppressed("ada acknowledged it".to_owned());
    assert_eq!(desk.state(1), &reason);
    assert!(desk.stored.is_empty());
}

#[test]
fn a_postponed_step_is_dispatched_again() {
    let mut desk = Desk::new();
    let step = step_row(1, 1, 1, 60);
    desk.add(vec![step.clone()]);
    assert_eq!(desk.asks(60), [1]);
    desk.add(vec![step]);
    assert_eq!(desk.asks(100), NONE, "the store said nothing new");
    desk.add(vec![step_row(1, 1, 1, 300)]);
    assert_eq!(desk.asks(139), NONE);
    assert_eq!(desk.asks(1), [1]);
}

#[test]
fn a_newer_step_supersedes_a_waiting_one() {
    let mut desk = Desk::new();
    desk.add(vec![step_row(1, 1, 1, 60), step_row(2, 2, 1, 60)]);
    let newer = step_row(3, 1, 2, 120);
    let key = newer.key.clone();
    desk.add(vec![newer]);
    assert_eq!(desk.state(1), &RowState::Superseded(key));
    assert_eq!(desk.asks(60), [2]);
    assert_eq!(desk.asks(60), [3]);
}

#[test]
fn a_dispatched_step_is_not_superseded() {
    let mut desk = Desk::new();
    let step = step_row(1, 1, 1, 60);
    desk.add(vec![step.clone()]);
    assert_eq!(desk.asks(60), [1]);
    desk.add(vec![step_row(2, 1, 2, 120)]);
    assert_eq!(desk.state(1), &RowState::Pending);
    desk.add(vec![suppressed(step)]);
    assert!(matches!(desk.state(1), RowState::Suppressed(_)));
    assert_eq!(desk.asks(60), [2]);
}

#[test]
fn a_restart_dispatches_waiting_steps_again_and_settles_decided_ones() {
    let mut desk = Desk::new();
    let withheld = step_row(2, 2, 1, 60);
    let sent = step_row(3, 3, 1, 60);
    desk.add(vec![step_row(1, 1, 1, 60), withheld.clone(), sent.clone()]);
    assert_eq!(desk.asks(60), [1, 2, 3]);
    let now = desk.now;
    desk.stored.insert(2, suppressed(withheld));
    desk.stored.insert(3, fired(sent, now));
    desk.asked.clear();
    assert_eq!(desk.restart(), [3]);
    assert_eq!(ids(desk.asked.clone()), [1]);
    assert!(matches!(desk.state(2), RowState::Suppressed(_)));
}

#[test]
fn a_clock_jump_does_not_change_the_delay_of_a_step() {
    for by in [-600, 600] {
        let mut desk = Desk::new();
        let step = step_row(2, 1, 1, 300);
        desk.add(vec![opened(1, 1, A), step.clone()]);
        desk.fail(1);
        desk.set_clock(by);
        assert_eq!(
            desk.stored[&2].next_at,
            step.next_at.moved(by * 1000),
            "it holds over a restart"
        );
        assert_eq!(desk.asks(299), NONE);
        assert_eq!(desk.asks(1), [2]);
    }
}
