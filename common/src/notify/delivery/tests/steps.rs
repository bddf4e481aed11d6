//! Tests how the outbox defers escalation steps and applies their owner's decision.

use std::assert_matches;

use super::*;

/// An escalation step to `B` that is due in `after` seconds.
fn step_entry(id: u64, incident: u8, seq: u32, after: u64) -> OutboxEntry {
    let subject = subject(incident);
    OutboxEntry {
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
        ..test_entry(id, incident, seq, B, "incident.opened")
    }
}

fn fired(mut entry: OutboxEntry, now: Time) -> OutboxEntry {
    entry.body = "as it stands".to_owned();
    entry.created_at = now;
    entry.next_at = now;
    entry
}

fn suppressed(entry: OutboxEntry) -> OutboxEntry {
    crate::notify::steps::withdraw(entry, "ada acknowledged it")
}

impl Fixture {
    /// Advances the clock and returns the steps that were dispatched to their owners.
    fn dispatched_after(&mut self, seconds: u64) -> Vec<u64> {
        self.dispatched.clear();
        self.wait(seconds);
        ids(self.dispatched.clone())
    }
}

#[test]
fn a_step_is_dispatched_to_its_owner_once_before_any_attempt() {
    let mut fixture = Fixture::new();
    assert_eq!(
        fixture.add(vec![opened(1, 1, A), step_entry(2, 1, 1, 300)]),
        [1]
    );
    fixture.deliver(1);
    assert_eq!(
        fixture.machine.next_wake(),
        Some(START + Duration::from_secs(300))
    );
    let waiting: Vec<u64> = fixture
        .machine
        .waiting_for(channel_id(B))
        .map(|w| w.0.id)
        .collect();
    assert_eq!(waiting, [2]);
    assert_eq!(fixture.dispatched_after(299), NONE);
    assert_eq!(fixture.dispatched_after(1), [2]);
    assert_eq!(fixture.dispatched_after(1_000), NONE);
    assert_eq!(fixture.machine.next_wake(), None);
}

#[test]
fn a_fired_step_precedes_the_resolution_and_expires_a_day_after_firing() {
    let mut fixture = Fixture::new();
    let step = step_entry(1, 1, 1, 2 * 86_400);
    fixture.add(vec![step.clone()]);
    fixture.dispatched_after(2 * 86_400);
    let now = fixture.now;
    assert_eq!(fixture.add(vec![fired(step, now)]), [1]);
    assert_eq!(fixture.add(vec![resolved(2, 1, B)]), NONE);
    fixture.fail(1);
    assert_eq!(fixture.state(1), &OutboxEntryState::Pending);
    assert_eq!(fixture.wait(10), [1]);
    assert_eq!(fixture.deliver(1), [2]);
    fixture.deliver(2);
    assert!(fixture.stored.is_empty());
}

#[test]
fn a_step_that_its_owner_withholds_leaves_the_outbox_with_the_reason() {
    let mut fixture = Fixture::new();
    let step = step_entry(1, 1, 1, 60);
    fixture.add(vec![step.clone()]);
    fixture.dispatched_after(60);
    assert_eq!(fixture.add(vec![suppressed(step)]), NONE);
    let reason = OutboxEntryState::Suppressed("ada acknowledged it".to_owned());
    assert_eq!(fixture.state(1), &reason);
    assert!(fixture.stored.is_empty());
}

#[test]
fn a_postponed_step_is_dispatched_again() {
    let mut fixture = Fixture::new();
    let step = step_entry(1, 1, 1, 60);
    fixture.add(vec![step.clone()]);
    assert_eq!(fixture.dispatched_after(60), [1]);
    fixture.add(vec![step]);
    assert_eq!(
        fixture.dispatched_after(100),
        NONE,
        "adding an unchanged step does not dispatch it again"
    );
    fixture.add(vec![step_entry(1, 1, 1, 300)]);
    assert_eq!(fixture.dispatched_after(139), NONE);
    assert_eq!(fixture.dispatched_after(1), [1]);
}

#[test]
fn a_newer_step_supersedes_a_waiting_one() {
    let mut fixture = Fixture::new();
    fixture.add(vec![step_entry(1, 1, 1, 60), step_entry(2, 2, 1, 60)]);
    let newer = step_entry(3, 1, 2, 120);
    let key = newer.key.clone();
    fixture.add(vec![newer]);
    assert_eq!(fixture.state(1), &OutboxEntryState::Superseded(key));
    assert_eq!(fixture.dispatched_after(60), [2]);
    assert_eq!(fixture.dispatched_after(60), [3]);
}

#[test]
fn a_dispatched_step_is_not_superseded() {
    let mut fixture = Fixture::new();
    let step = step_entry(1, 1, 1, 60);
    fixture.add(vec![step.clone()]);
    assert_eq!(fixture.dispatched_after(60), [1]);
    fixture.add(vec![step_entry(2, 1, 2, 120)]);
    assert_eq!(fixture.state(1), &OutboxEntryState::Pending);
    fixture.add(vec![suppressed(step)]);
    assert_matches!(fixture.state(1), OutboxEntryState::Suppressed(_));
    assert_eq!(fixture.dispatched_after(60), [2]);
}

#[test]
fn a_restart_dispatches_waiting_steps_again_and_settles_decided_ones() {
    let mut fixture = Fixture::new();
    let withheld = step_entry(2, 2, 1, 60);
    let sent = step_entry(3, 3, 1, 60);
    fixture.add(vec![
        step_entry(1, 1, 1, 60),
        withheld.clone(),
        sent.clone(),
    ]);
    assert_eq!(fixture.dispatched_after(60), [1, 2, 3]);
    let now = fixture.now;
    fixture.stored.insert(2, suppressed(withheld));
    fixture.stored.insert(3, fired(sent, now));
    fixture.dispatched.clear();
    assert_eq!(fixture.restart(), [3]);
    assert_eq!(ids(fixture.dispatched.clone()), [1]);
    assert_matches!(fixture.state(2), OutboxEntryState::Suppressed(_));
}

#[test]
fn a_clock_jump_does_not_change_the_delay_of_a_step() {
    for by in [-600, 600] {
        let mut fixture = Fixture::new();
        let step = step_entry(2, 1, 1, 300);
        fixture.add(vec![opened(1, 1, A), step.clone()]);
        fixture.fail(1);
        fixture.set_clock(by);
        assert_eq!(
            fixture.stored[&2].next_at,
            step.next_at.moved(by * 1000),
            "the adjusted time is stored"
        );
        assert_eq!(fixture.dispatched_after(299), NONE);
        assert_eq!(fixture.dispatched_after(1), [2]);
    }
}

#[test]
fn a_wrong_clock_before_or_after_a_restart_does_not_postpone_a_step() {
    const TWO_YEARS: i64 = 2 * 365 * 24 * 3600;
    for was_ahead in [true, false] {
        let mut fixture = Fixture::new();
        fixture.add(vec![step_entry(2, 1, 1, 300)]);
        if was_ahead {
            fixture.set_clock(TWO_YEARS);
        }
        fixture.now = fixture.now.moved(-TWO_YEARS * 1000);
        fixture.restart();
        if !was_ahead {
            fixture.set_clock(TWO_YEARS);
        }
        assert_eq!(fixture.dispatched_after(299), NONE);
        assert_eq!(fixture.dispatched_after(1), [2], "{was_ahead}");
    }
}
