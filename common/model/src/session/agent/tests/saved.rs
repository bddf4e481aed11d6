//! Restoring saved state, and the schedule for saving it.

use std::assert_matches;

use super::*;
use crate::session::assignment::Reject;

const DAY: i64 = 24 * 3600;

/// Returns the state that the agent saves at shutdown.
fn saved(fixture: &Fixture, now: Time) -> Saved {
    let mut saved = Saved::default();
    for checkpoint in Checkpoints::at_shutdown(&fixture.end, now) {
        match checkpoint {
            Checkpoint::Assignment(assignment) => saved.assignment = assignment,
            Checkpoint::Results(results) => saved.results = results,
        }
    }
    saved
}

/// A new process whose first connection attempt is in progress.
fn restart(fixture: &Fixture, now: Time) -> Fixture {
    let mut next = Fixture {
        end: AgentEnd::new(settings(), now),
        out: Vec::new(),
    };
    let effects = next.on(Input::Restored(saved(fixture, now)), now);
    assert_eq!(effects, [Effect::Connect]);
    next
}

fn reject(fixture: &mut Fixture, now: Time) -> Vec<Effect> {
    fixture.on(Input::Rejected { jitter: 0.0 }, now)
}

/// Performs the writes that are due, and returns each file's name and number of entries.
fn write(
    checkpoints: &mut Checkpoints,
    fixture: &Fixture,
    now: Time,
    succeeds: bool,
) -> Vec<(&'static str, usize)> {
    let mut written = Vec::new();
    while let Some(checkpoint) = checkpoints.next(&fixture.end, now) {
        assert_eq!(
            checkpoints.next(&fixture.end, now),
            None,
            "only one checkpoint is in progress at a time"
        );
        checkpoints.finished(succeeds, now);
        written.push(match checkpoint {
            Checkpoint::Assignment(saved) => ("assignment", saved.map_or(0, |s| s.monitors.len())),
            Checkpoint::Results(results) => ("results", results.len()),
        });
    }
    written
}

/// A connected agent whose files are up to date.
fn checkpointed() -> (Fixture, Checkpoints) {
    let (fixture, mut checkpoints) = (Fixture::connected(), Checkpoints::default());
    let written = write(&mut checkpoints, &fixture, at(0), true);
    assert_eq!(written, [("assignment", 2), ("results", 0)]);
    (fixture, checkpoints)
}

#[test]
fn saved_monitors_are_checked_once_the_first_connection_attempt_has_failed() {
    let mut fixture = restart(&Fixture::connected(), at(10));
    let effects = fixture.disconnect(at(11));
    let restored = change(&effects).unwrap();
    assert!(restored.is_restored());
    assert_eq!(restored.upserts.len(), 2);
    fixture.produce(1, Outcome::Up, at(12));
    assert_eq!(fixture.end.unacked(), 1);
}

#[test]
fn saved_monitors_are_not_used_if_the_coordinator_is_reachable() {
    let mut fixture = restart(&Fixture::connected(), at(10));
    assert!(change(&fixture.connect(at(10), welcome(Sync::Snapshot, 4096))).is_none());
    fixture.assign(&[assigned(3, 1)], at(10));
    assert!(change(&fixture.disconnect(at(11))).is_none());
    assert_eq!(
        saved(&fixture, at(11)).assignment.unwrap().monitors.len(),
        1
    );
}

#[test]
fn a_restored_agent_requests_a_snapshot_and_still_reports_its_denied_monitors() {
    let mut fixture = restart(&Fixture::connected(), at(10));
    let position = change(&fixture.disconnect(at(10)))
        .unwrap()
        .position
        .unwrap();
    let denied = Reject {
        monitor: monitor(1),
        reason: MonitorRejectionReason::AddressDenied,
        text: String::new(),
    };
    let rejects = vec![denied.clone()];
    fixture.on(Input::Applied { position, rejects }, at(10));
    let hello = fixture.on(Input::Connected, at(11));
    assert_matches!(&hello[..], [Effect::Send(AgentMessage::Hello(h))] if h.have.is_none());
    let resume = CoordinatorMessage::Welcome(welcome(Sync::Resume, 4096));
    assert!(requests_snapshot(&fixture.receive(resume, at(11))));
    let effects = fixture.assign(&[assigned(1, 1)], at(11));
    let snapshot = change(&effects).unwrap();
    assert_eq!(snapshot.removes, [monitor(2)]);
    let (position, rejects) = (snapshot.position.unwrap(), Vec::new());
    let ack = AgentMessage::AssignmentAck {
        applied: position,
        rejects: vec![denied],
    };
    let effects = fixture.on(Input::Applied { position, rejects }, at(11));
    assert_eq!(effects, [Effect::Send(ack)]);
}

#[test]
fn saved_results_are_backfilled_and_do_not_vote() {
    let mut fixture = Fixture::connected();
    fixture.produce(1, down(), at(1));
    fixture.produce(2, down(), at(2));
    let mut fixture = restart(&fixture, at(10));
    fixture.disconnect(at(10));
    let effects = fixture.connect(at(11), welcome(Sync::Snapshot, 4096));
    assert_eq!((backfilled(&effects), batches(&effects)), (2, vec![]));
    let no_votes = AgentMessage::Summary {
        entries: Vec::new(),
        last: true,
        request_id: 0,
    };
    assert!(effects.contains(&Effect::Send(no_votes)));
}

#[test]
fn restarts_do_not_extend_the_lifetime_of_an_assignment() {
    let mut fixture = Fixture::connected();
    fixture.disconnect(at(5));
    for now in [at(100), at(DAY / 2), at(DAY)] {
        fixture = restart(&fixture, now);
        assert!(change(&fixture.disconnect(now)).unwrap().is_restored());
    }
    let mut too_late = restart(&fixture, at(DAY + 5));
    assert!(change(&too_late.disconnect(at(DAY + 5))).is_none());
    let effects = fixture.on(Input::Tick, at(DAY + 5));
    assert_eq!(change(&effects).unwrap().removes.len(), 2);
    for fixture in [fixture, too_late] {
        let written = write(&mut Checkpoints::default(), &fixture, at(DAY + 5), true);
        assert!(written.contains(&("assignment", 0)));
    }
}

#[test]
fn restored_results_are_subject_to_the_buffer_limit_and_the_retention_period() {
    let mut limited = settings();
    limited.limits.count = 64;
    let restore = |count: i64, now| {
        let results = (0..count).map(|n| result(1, Outcome::Up, at(n))).collect();
        let assignment = None;
        let mut fixture = Fixture::new(limited.clone());
        fixture.on(
            Input::Restored(Saved {
                assignment,
                results,
            }),
            now,
        );
        fixture.end.unacked()
    };
    assert!((1..=64).contains(&restore(200, at(200))));
    assert_eq!(restore(10, at(7 * DAY + 7)), 3);
}

#[test]
fn a_rejection_deletes_the_assignment_and_stops_restored_monitors() {
    let (mut fixture, mut checkpoints) = checkpointed();
    let mut starting = restart(&fixture, at(0));
    let mut restored = restart(&fixture, at(0));
    reject(&mut fixture, at(0));
    let written = write(&mut checkpoints, &fixture, at(0), true);
    assert_eq!(written, [("assignment", 0)]);
    fixture.disconnect(at(40));
    assert_eq!(write(&mut checkpoints, &fixture, at(40), true), []);

    assert!(change(&reject(&mut starting, at(1))).is_none());
    assert!(change(&starting.disconnect(at(40))).is_none());
    restored.disconnect(at(1));
    let effects = reject(&mut restored, at(2));
    assert_eq!(change(&effects).unwrap().removes.len(), 2);
}

#[test]
fn a_protocol_error_keeps_the_assignment_and_starts_saved_monitors() {
    let mut fixture = restart(&Fixture::connected(), at(10));
    let (refused, jitter) = (true, 0.0);
    let effects = fixture.on(Input::Disconnected { refused, jitter }, at(11));
    assert!(change(&effects).unwrap().is_restored());
    assert!(saved(&fixture, at(11)).assignment.is_some());
}

#[test]
fn a_rejected_agent_retries_until_its_token_is_provisioned() {
    let mut fixture = restart(&Fixture::connected(), at(0));
    for secs in [0, 15, 30] {
        reject(&mut fixture, at(secs));
        assert_eq!(fixture.end.next_wake(), Some(at(secs + 15)));
        assert_eq!(fixture.on(Input::Tick, at(secs + 15)), [Effect::Connect]);
    }
    fixture.connect(at(45), welcome(Sync::Snapshot, 4096));
    fixture.assign(&[assigned(3, 1)], at(45));
    assert!(saved(&fixture, at(45)).assignment.is_some());
}

#[test]
fn a_saved_assignment_is_not_overwritten_before_it_is_used_or_replaced() {
    let fixture = restart(&Fixture::connected(), at(10));
    let written = write(&mut Checkpoints::default(), &fixture, at(10), true);
    assert_eq!(written, [("results", 0)]);
    let last: Vec<Checkpoint> = Checkpoints::at_shutdown(&fixture.end, at(10));
    assert_eq!(last, [Checkpoint::Results(Vec::new())]);
}

#[test]
fn a_connected_agent_writes_only_changes_and_an_hourly_last_contact() {
    let (mut fixture, mut checkpoints) = checkpointed();
    fixture.produce(1, down(), at(0));
    assert_eq!(checkpoints.next_wake(&fixture.end, at(0)), None);
    fixture.assign(&[assigned(1, 1)], at(0));
    assert_eq!(checkpoints.next_wake(&fixture.end, at(0)), Some(at(1)));
    let mut write = |now| write(&mut checkpoints, &fixture, now, true);
    assert_eq!(write(at(1)), [("assignment", 1)]);
    assert_eq!(write(at(60)), []);
    assert_eq!(write(at(3601)), [("assignment", 1)]);
}

#[test]
fn results_are_written_periodically_while_disconnected_and_deleted_after_delivery() {
    let (mut fixture, mut checkpoints) = checkpointed();
    fixture.disconnect(at(5));
    fixture.produce(1, Outcome::Up, at(5));
    let written = write(&mut checkpoints, &fixture, at(5), true);
    assert_eq!(written, [("assignment", 2), ("results", 1)]);
    fixture.produce(2, Outcome::Up, at(6));
    assert_eq!(write(&mut checkpoints, &fixture, at(34), true), []);
    let written = write(&mut checkpoints, &fixture, at(35), true);
    assert_eq!(written, [("results", 2)]);
    fixture.connect(at(36), welcome(Sync::Resume, 4096));
    fixture.on(Input::BackfillAcked(ack(2, 4096)), at(36));
    let written = write(&mut checkpoints, &fixture, at(36), true);
    assert_eq!(written, [("assignment", 2), ("results", 0)]);
}

#[test]
fn a_failed_write_is_retried_after_a_delay() {
    let (fixture, mut checkpoints) = (Fixture::connected(), Checkpoints::default());
    assert_eq!(write(&mut checkpoints, &fixture, at(0), false).len(), 2);
    assert_eq!(checkpoints.next_wake(&fixture.end, at(1)), Some(at(30)));
    assert_eq!(write(&mut checkpoints, &fixture, at(30), true).len(), 2);
    assert_eq!(checkpoints.next_wake(&fixture.end, at(30)), None);
}
