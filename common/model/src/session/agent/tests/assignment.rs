//! Snapshots, deltas and rejected monitors.

use super::*;

#[test]
fn a_delta_of_another_revision_or_epoch_is_not_applied() {
    let after = [assigned(1, 2), assigned(2, 1)];
    let matching = delta(10, &after[..1], &[], &after);
    let mut stale = matching.clone();
    stale.prev_revision = 9;
    let mut foreign = matching.clone();
    foreign.position.epoch = epoch(2);
    let mut wrong_digest = matching.clone();
    wrong_digest.position.digest = position(11, &[]).digest;
    for delta in [stale, foreign, wrong_digest] {
        let mut fixture = Fixture::connected();
        let before = fixture.end.position();
        let effects = fixture.receive(CoordinatorMessage::Delta(delta), at(1));
        assert!(requests_snapshot(&effects) && change(&effects).is_none());
        assert_eq!(fixture.end.position(), before);
    }
    let effects = Fixture::connected().receive(CoordinatorMessage::Delta(matching), at(1));
    let upserts = &change(&effects).unwrap().upserts;
    assert_eq!(upserts.len(), 1);
}

#[test]
fn a_snapshot_is_applied_atomically() {
    let whole = snapshot(20, &[assigned(3, 1), assigned(4, 1)]);
    for cut_after in 1..=3 {
        let mut fixture = Fixture::connected();
        let before = fixture.end.position();
        let mut applied = false;
        for message in transfer(&whole).into_iter().take(cut_after) {
            applied |= change(&fixture.receive(message, at(1))).is_some();
        }
        fixture.disconnect(at(2));
        let is_whole = cut_after == 3;
        assert_eq!(applied, is_whole);
        let after = if is_whole {
            Some(whole.position)
        } else {
            before
        };
        assert_eq!(fixture.end.position(), after);
    }
}

#[test]
fn a_mismatched_snapshot_is_requested_again() {
    let mut fixture = Fixture::connected();
    let mut messages = transfer(&snapshot(20, &[assigned(3, 1), assigned(4, 1)]));
    messages[1] = CoordinatorMessage::SnapshotPart(vec![assigned(3, 1), assigned(4, 2)]);
    let effects: Vec<_> = messages
        .into_iter()
        .flat_map(|m| fixture.receive(m, at(1)))
        .collect();
    assert!(requests_snapshot(&effects) && change(&effects).is_none());
}

#[test]
fn a_snapshot_restarts_only_what_changed() {
    let mut fixture = Fixture::connected();
    let next = snapshot(20, &[assigned(1, 1), assigned(3, 1)]);
    let effects: Vec<_> = transfer(&next)
        .into_iter()
        .flat_map(|m| fixture.receive(m, at(1)))
        .collect();
    let change = change(&effects).unwrap();
    let upserts: Vec<_> = change
        .upserts
        .iter()
        .map(crate::schedule::CompactAssignment::monitor)
        .collect();
    assert_eq!(
        (upserts, &change.removes[..]),
        (vec![monitor(3)], &[monitor(2)][..])
    );
}

#[test]
fn deltas_are_ignored_while_a_snapshot_is_pending() {
    let mut fixture = Fixture::connected();
    let mut mismatched = delta(10, &[], &[1], &[assigned(2, 1)]);
    mismatched.prev_revision = 3;
    assert!(requests_snapshot(
        &fixture.receive(CoordinatorMessage::Delta(mismatched.clone()), at(1))
    ));
    assert!(
        fixture
            .receive(CoordinatorMessage::Delta(mismatched), at(1))
            .is_empty()
    );
}

#[test]
fn an_unsupported_check_type_is_rejected_but_stays_in_the_digest() {
    let mut fixture = Fixture::new(settings());
    fixture.connect(at(0), welcome(Sync::Snapshot, 10));
    let monitors = [assigned(1, 1), unreadable(2)];
    let effects = fixture.assign(&monitors, at(0));
    let change = change(&effects).unwrap();
    assert_eq!(change.upserts.len(), 1);
    assert_eq!(
        change.rejects[0].reason,
        MonitorRejectionReason::Unsupported
    );
    assert_eq!(fixture.end.position(), Some(position(10, &monitors)));
}

#[test]
fn rejections_are_reported_again_in_every_session() {
    let mut fixture = Fixture::connected();
    let denied = Reject {
        monitor: monitor(1),
        reason: MonitorRejectionReason::AddressDenied,
        text: "127.0.0.1 is denied".to_owned(),
    };
    let position = fixture.end.position().unwrap();
    let rejects = vec![denied.clone()];
    fixture.on(Input::Applied { position, rejects }, at(1));
    fixture.disconnect(at(2));
    let effects = fixture.connect(at(10), welcome(Sync::Resume, 4096));
    let expected = Effect::Send(AgentMessage::AssignmentAck {
        applied: position,
        rejects: vec![denied],
    });
    assert!(effects.contains(&expected));
    let after = [assigned(1, 2), assigned(2, 1)];
    fixture.receive(
        CoordinatorMessage::Delta(delta(10, &after[..1], &[], &after)),
        at(11),
    );
    let position = fixture.end.position().unwrap();
    let rejects = Vec::new();
    let effects = fixture.on(Input::Applied { position, rejects }, at(11));
    let expected = Effect::Send(AgentMessage::AssignmentAck {
        applied: position,
        rejects: Vec::new(),
    });
    assert_eq!(effects, [expected], "the check hash changed");
}

#[test]
fn an_orphan_agent_stops_probing_after_the_time_to_live() {
    let mut fixture = Fixture::connected();
    fixture.disconnect(at(100));
    let ttl = i64::try_from(ASSIGNMENT_TTL.as_secs()).unwrap();
    let before = fixture.on(Input::Tick, at(100 + ttl - 1));
    assert!(change(&before).is_none());
    fixture.disconnect(at(100 + ttl - 1));
    let effects = fixture.on(Input::Tick, at(100 + ttl));
    assert_eq!(change(&effects).unwrap().removes, [monitor(1), monitor(2)]);
    assert_eq!(fixture.end.position(), None);
}

#[test]
fn a_replaced_agent_stops_checking_and_does_not_reconnect() {
    let mut fixture = Fixture::connected();
    let window = Duration::ZERO;
    let why = CloseReason::Replaced;
    let effects = fixture.receive(CoordinatorMessage::GoAway { window, why }, at(1));
    assert_eq!(change(&effects).unwrap().removes.len(), 2);
    assert!(effects.contains(&Effect::Stop(why)) && effects.contains(&Effect::Disconnect));
    fixture.disconnect(at(2));
    assert!(fixture.on(Input::Tick, at(100_000)).is_empty() && fixture.end.next_wake().is_none());
}
