use std::assert_matches;

use super::*;
use crate::outcome::Outcome;
use crate::session::messages::{PROTOCOLS, ResultRejectionReason, Waiting};
use crate::session::testing::{
    agent, assigned, at, batch, boot, delta, down, monitor, position, result, session, settings,
    snapshot,
};

struct Fixture {
    end: CoordinatorEnd,
    out: Vec<Effect>,
}

fn initial_monitors() -> [Assigned; 2] {
    [assigned(1, 1), assigned(2, 1)]
}

fn hello(have: Option<Position>) -> Hello {
    let settings = settings();
    Hello {
        name: settings.name,
        boot: boot(1),
        build: settings.build,
        protocols: PROTOCOLS,
        capabilities: settings.capabilities,
        region: settings.region,
        have,
        waiting: Waiting::default(),
        clock: at(0),
    }
}

impl Fixture {
    /// A session opened at time 0 with monitors 1 and 2, at revision 10.
    fn open(have: Option<Position>) -> Self {
        let admitted = Admitted {
            agent: agent(),
            session: session(1),
            protocol: 1,
            assignment: snapshot(10, &initial_monitors()),
        };
        let mut out = Vec::new();
        let end = CoordinatorEnd::open(&hello(have), admitted, at(0), &mut out);
        Self { end, out }
    }

    fn connected() -> Self {
        let mut fixture = Self::open(Some(position(10, &initial_monitors())));
        fixture.out.clear();
        fixture
    }

    fn on(&mut self, input: Input, now: Time) -> Vec<Effect> {
        self.end.on(input, now, &mut self.out);
        std::mem::take(&mut self.out)
    }

    fn receive(&mut self, message: AgentMessage, now: Time) -> Vec<Effect> {
        self.on(Input::Received(message), now)
    }

    fn results(&mut self, first_seq: u64, results: Vec<CheckResult>, now: Time) -> Vec<Effect> {
        self.receive(AgentMessage::Results(batch(first_seq, now, results)), now)
    }

    /// Repeats a keepalive, and returns the second at which it causes a snapshot request.
    fn snapshot_requested_at(&mut self, have: Position, from: i64) -> Option<i64> {
        (from..600).step_by(5).find(|&now| {
            let effects = self.keepalive(have, at(now));
            effects.contains(&Effect::WantSnapshot)
        })
    }

    fn keepalive(&mut self, have: Position, now: Time) -> Vec<Effect> {
        let keepalive = Keepalive {
            clock: now,
            have: Some(have),
            health: Health::default(),
        };
        self.receive(AgentMessage::Keepalive(keepalive), now)
    }
}

fn stored(effects: &[Effect]) -> Vec<CheckResult> {
    let results = |effect: &Effect| {
        if let Effect::Results { results, .. } = effect {
            Some(results.clone())
        } else {
            None
        }
    };
    effects.iter().find_map(results).unwrap_or_default()
}

fn acks(effects: &[Effect]) -> Vec<Ack> {
    let ack = |effect: &Effect| {
        if let Effect::Send(CoordinatorMessage::Ack(ack)) = effect {
            Some(ack.clone())
        } else {
            None
        }
    };
    effects.iter().filter_map(ack).collect()
}

fn welcome(effects: &[Effect]) -> &Welcome {
    let [Effect::Send(CoordinatorMessage::Welcome(welcome)), ..] = effects else {
        panic!("{effects:?}")
    };
    welcome
}

fn snapshots(effects: &[Effect]) -> usize {
    let begins = |effect: &&Effect| {
        matches!(
            effect,
            Effect::Send(CoordinatorMessage::SnapshotBegin { .. })
        )
    };
    effects.iter().filter(begins).count()
}

fn closed(effects: &[Effect]) -> Option<Closed> {
    effects.iter().find_map(|effect| {
        if let Effect::Close(why) = effect {
            Some(*why)
        } else {
            None
        }
    })
}

// ---- the assignment

#[test]
fn a_session_resumes_only_if_epoch_revision_and_digest_agree() {
    let right = position(10, &initial_monitors());
    let resumed = Fixture::open(Some(right));
    assert_eq!(welcome(&resumed.out).sync, Sync::Resume);
    assert_eq!(snapshots(&resumed.out), 0);
    let mut other_epoch = right;
    other_epoch.epoch = crate::session::testing::epoch(2);
    let mut other_revision = right;
    other_revision.revision = 11;
    let other_digest = position(10, &initial_monitors()[..1]);
    let others = [other_epoch, other_revision, other_digest].map(Some);
    for have in others.into_iter().chain([None]) {
        let fixture = Fixture::open(have);
        assert_eq!(welcome(&fixture.out).sync, Sync::Snapshot);
        assert_eq!(snapshots(&fixture.out), 1);
    }
}

#[test]
fn a_digest_mismatch_triggers_an_immediate_snapshot() {
    let mut fixture = Fixture::connected();
    let mismatched = position(10, &initial_monitors()[..1]);
    assert!(
        fixture
            .keepalive(mismatched, at(5))
            .contains(&Effect::WantSnapshot)
    );
    assert!(
        !fixture
            .keepalive(mismatched, at(6))
            .contains(&Effect::WantSnapshot),
        "a snapshot was already requested"
    );
    let effects = fixture.on(Input::Snapshot(snapshot(10, &initial_monitors())), at(6));
    assert_eq!(snapshots(&effects), 1);
}

#[test]
fn a_lost_delta_is_detected_at_the_second_keepalive() {
    let mut fixture = Fixture::connected();
    let after = [assigned(1, 2), assigned(2, 1)];
    let delta = delta(10, &after[..1], &[], &after);
    assert_matches!(
        fixture.on(Input::Delta(delta), at(1))[..],
        [Effect::Send(CoordinatorMessage::Delta(_))]
    );
    let before = position(10, &initial_monitors());
    assert!(
        !fixture
            .keepalive(before, at(5))
            .contains(&Effect::WantSnapshot)
    );
    assert!(
        fixture
            .keepalive(before, at(10))
            .contains(&Effect::WantSnapshot)
    );
}

#[test]
fn a_snapshot_in_transit_is_repeated_only_after_five_minutes() {
    for revision in [9, 10, 11] {
        let outdated = position(revision, &initial_monitors()[..1]);
        let mut fixture = Fixture::open(Some(outdated));
        assert_eq!(fixture.snapshot_requested_at(outdated, 5), Some(310));
    }
}

#[test]
fn a_delta_lost_after_a_snapshot_is_detected_at_the_second_keepalive() {
    let monitors = initial_monitors();
    // The agent receives the snapshot, or also the first of two deltas.
    for revision in [10, 11] {
        let mut fixture = Fixture::open(None);
        for previous in [10, 11] {
            fixture.on(Input::Delta(delta(previous, &[], &[], &monitors)), at(1));
        }
        fixture.keepalive(position(9, &monitors), at(5));
        let applied = position(revision, &monitors);
        assert_eq!(fixture.snapshot_requested_at(applied, 10), Some(15));
    }
}

#[test]
fn a_digest_mismatch_after_an_acknowledged_snapshot_is_detected_immediately() {
    let mut fixture = Fixture::open(None);
    let (applied, rejects) = (position(10, &initial_monitors()), Vec::new());
    fixture.receive(AgentMessage::AssignmentAck { applied, rejects }, at(1));
    let mismatched = position(10, &initial_monitors()[..1]);
    assert_eq!(fixture.snapshot_requested_at(mismatched, 5), Some(5));
}

#[test]
fn a_delta_that_a_snapshot_has_overtaken_is_not_sent() {
    let mut fixture = Fixture::connected();
    fixture.receive(AgentMessage::RequestSnapshot, at(1));
    let after = [assigned(1, 2)];
    fixture.on(Input::Snapshot(snapshot(12, &after)), at(2));
    let late = delta(10, &after, &[2], &after);
    assert!(fixture.on(Input::Delta(late), at(2)).is_empty());
}

#[test]
fn a_snapshot_that_a_delta_has_overtaken_is_fetched_again() {
    let mut fixture = Fixture::connected();
    fixture.receive(AgentMessage::RequestSnapshot, at(1));
    let after = [assigned(1, 2), assigned(2, 1)];
    fixture.on(Input::Delta(delta(10, &after[..1], &[], &after)), at(2));
    let effects = fixture.on(Input::Snapshot(snapshot(10, &initial_monitors())), at(2));
    assert_eq!(effects, [Effect::WantSnapshot]);
}

#[test]
fn deltas_skipped_during_a_transfer_share_one_later_snapshot() {
    let monitors = initial_monitors();
    let many = vec![assigned(1, 2); SNAPSHOT_PART + 1];
    let mut fixture = Fixture::open(None);
    for previous in 10..13 {
        let effects = fixture.on(Input::Delta(delta(previous, &many, &[], &monitors)), at(1));
        assert!(!effects.contains(&Effect::WantSnapshot));
    }
    let (applied, rejects) = (position(10, &monitors), Vec::new());
    let effects = fixture.receive(AgentMessage::AssignmentAck { applied, rejects }, at(2));
    assert!(effects.contains(&Effect::WantSnapshot));
    let effects = fixture.keepalive(applied, at(3));
    assert!(!effects.contains(&Effect::WantSnapshot));
    fixture.on(Input::Snapshot(snapshot(13, &monitors)), at(4));
    let current = position(13, &monitors);
    assert_eq!(fixture.snapshot_requested_at(current, 5), None);
}

#[test]
fn a_delta_skipped_during_a_fetch_is_not_lost() {
    let monitors = initial_monitors();
    let mut fixture = Fixture::connected();
    for previous in [11, 12] {
        fixture.on(Input::Delta(delta(previous, &[], &[], &monitors)), at(1));
    }
    fixture.on(Input::Snapshot(snapshot(12, &monitors)), at(2));
    let applied = position(12, &monitors);
    assert_eq!(fixture.snapshot_requested_at(applied, 5), Some(5));
}

#[test]
fn a_gap_between_deltas_triggers_a_snapshot() {
    let mut fixture = Fixture::connected();
    let after = [assigned(1, 2), assigned(2, 1)];
    let effects = fixture.on(Input::Delta(delta(11, &after[..1], &[], &after)), at(1));
    assert_eq!(effects, [Effect::WantSnapshot]);
}

#[test]
fn a_delta_with_too_many_removals_is_replaced_by_a_snapshot() {
    let removes = vec![1; super::sync::REMOVES_MAX + 1];
    let effects = Fixture::connected().on(Input::Delta(delta(10, &[], &removes, &[])), at(1));
    assert_eq!(effects, [Effect::WantSnapshot]);
}

#[test]
fn an_oversized_delta_is_replaced_by_a_snapshot() {
    let many: Vec<_> = (0..=u8::try_from(SNAPSHOT_PART).unwrap())
        .map(|n| assigned(n, 1))
        .collect();
    let effects = Fixture::connected().on(Input::Delta(delta(10, &many, &[], &many)), at(1));
    assert_eq!(effects, [Effect::WantSnapshot]);
}

#[test]
fn a_delta_collects_its_monitors_only_if_they_fit_in_one_message() {
    let many: Vec<_> = (0..=u8::try_from(SNAPSHOT_PART).unwrap())
        .map(|n| assigned(n, 1))
        .collect();
    let new = |monitors: &[_]| {
        let whole = delta(10, monitors, &[], monitors);
        let upserts = whole.upserts.iter().cloned();
        let built = Delta::new(whole.position, whole.prev_revision, upserts, Vec::new());
        (whole, built)
    };
    let (whole, built) = new(&many[1..]);
    assert_eq!(built, whole);
    let (_, built) = new(&many);
    assert_eq!(built.upserts, []);
    let effects = Fixture::connected().on(Input::Delta(built), at(1));
    assert_eq!(effects, [Effect::WantSnapshot]);
}

// ---- results

#[test]
fn results_get_the_agent_id_and_are_converted_to_coordinator_time() {
    let mut fixture = Fixture::connected();
    let agent_now = at(3600);
    let started = agent_now - Duration::from_secs(2);
    let effects = fixture.receive(
        AgentMessage::Results(batch(1, agent_now, vec![result(1, down(), started)])),
        at(1),
    );
    // The slot is an hour ahead, and one clock sample is not enough to establish the skew.
    assert!(stored(&effects).is_empty());
    let mut planned = result(1, down(), started);
    planned.run = crate::result::Run::Slot(at(0));
    let effects = fixture.receive(
        AgentMessage::Results(batch(2, agent_now, vec![planned])),
        at(1),
    );
    let [stored] = &stored(&effects)[..] else {
        panic!("{effects:?}")
    };
    assert_eq!((stored.agent, stored.started), (agent(), at(-1)));
}

#[test]
fn rejected_results_are_acked_with_a_reason() {
    let mut fixture = Fixture::connected();
    let week_old = at(1) - KEPT_FOR - Duration::from_secs(1);
    let results = vec![
        result(9, down(), at(1)),
        result(1, down(), at(1)),
        result(1, Outcome::Up, at(7)),
        result(2, down(), week_old),
    ];
    let effects = fixture.results(1, results, at(1));
    assert_eq!(stored(&effects).len(), 1);
    let effects = fixture.on(Input::Durable(4), at(2));
    let [ack] = &acks(&effects)[..] else {
        panic!("{effects:?}")
    };
    let refused: Vec<_> = ack.refused.iter().map(|r| (r.seq, r.reason)).collect();
    assert_eq!(
        refused,
        [
            (1, ResultRejectionReason::MonitorGone),
            (3, ResultRejectionReason::ClockOff),
            (4, ResultRejectionReason::TooOld)
        ]
    );
    assert_eq!(ack.seq, 4);
}

#[test]
fn an_undecodable_result_is_rejected_by_sequence_number() {
    let mut fixture = Fixture::connected();
    let mut received = batch(
        1,
        at(1),
        vec![result(1, down(), at(1)), result(9, down(), at(1))],
    );
    received.unreadable = vec![1, 3, 5];
    let effects = fixture.receive(AgentMessage::Results(received), at(1));
    assert_eq!(stored(&effects).len(), 1);
    let [ack] = &acks(&fixture.on(Input::Durable(5), at(1)))[..] else {
        panic!("expected one acknowledgement for the whole batch")
    };
    let refused: Vec<_> = ack.refused.iter().map(|r| (r.seq, r.reason)).collect();
    let invalid = |seq| (seq, ResultRejectionReason::Invalid);
    let gone = (4, ResultRejectionReason::MonitorGone);
    assert_eq!(refused, [invalid(1), invalid(3), gone, invalid(5)]);
}

#[test]
fn a_coordinator_clock_step_does_not_end_the_session() {
    let mut fixture = Fixture::connected();
    fixture.end.clock_stepped(3_600_000);
    assert_eq!(fixture.end.next_wake(), Some(at(3605)));
    assert_eq!(closed(&fixture.on(Input::Tick, at(3605))), None);
}

#[test]
fn a_fully_rejected_batch_is_still_acked() {
    let mut fixture = Fixture::connected();
    let effects = fixture.results(1, vec![result(9, down(), at(1))], at(1));
    assert_eq!(
        effects,
        [Effect::Results {
            results: Vec::new(),
            seq: 1
        }]
    );
    assert_eq!(acks(&fixture.on(Input::Durable(1), at(1))).len(), 1);
}

#[test]
fn acks_are_cumulative_and_wait_for_the_disk() {
    let mut fixture = Fixture::connected();
    for seq in 1..=3 {
        let effects = fixture.results(seq, vec![result(1, down(), at(1))], at(1));
        assert!(acks(&effects).is_empty());
    }
    assert_eq!(acks(&fixture.on(Input::Durable(2), at(2)))[0].seq, 2);
    assert!(acks(&fixture.on(Input::Durable(1), at(2))).is_empty());
    assert!(!fixture.end.is_settled());
    assert_eq!(acks(&fixture.on(Input::Durable(3), at(2)))[0].seq, 3);
    assert!(fixture.end.is_settled());
}

#[test]
fn exceeding_the_credits_ends_the_session() {
    let mut fixture = Fixture::connected();
    let many = |count: u32| {
        (0..count)
            .map(|_| result(1, down(), at(1)))
            .collect::<Vec<_>>()
    };
    assert_eq!(closed(&fixture.results(1, many(CREDITS), at(1))), None);
    let next = u64::from(CREDITS) + 1;
    let effects = fixture.results(next, many(1), at(1));
    assert_eq!(closed(&effects), Some(Closed::BeyondCredits));
}

#[test]
fn results_out_of_order_end_the_session() {
    let effects = Fixture::connected().results(5, vec![result(1, down(), at(1))], at(1));
    let why = Closed::OutOfOrder {
        came: 5,
        expected: 1,
    };
    assert_eq!(closed(&effects), Some(why));
}

#[test]
fn results_of_a_monitor_removed_by_a_delta_are_rejected() {
    let mut fixture = Fixture::connected();
    fixture.on(
        Input::Delta(delta(10, &[], &[1], &initial_monitors()[1..])),
        at(1),
    );
    let effects = fixture.results(
        1,
        vec![result(1, down(), at(1)), result(2, down(), at(1))],
        at(1),
    );
    assert_eq!(stored(&effects).len(), 1);
}

#[test]
fn a_summary_of_unassigned_monitors_is_ignored() {
    let entry = |n| SummaryEntry {
        monitor: monitor(n),
        check_hash: crate::monitor::CheckHash(1),
        outcome: down(),
        age: Duration::from_secs(1),
        streak_length: 1,
        run_age: Duration::from_secs(1),
        other_age: None,
    };
    let message = AgentMessage::Summary {
        entries: vec![entry(1), entry(9)],
        last: true,
        request_id: 0,
    };
    let effects = Fixture::connected().receive(message, at(1));
    assert_eq!(effects, [Effect::Summary(vec![entry(1)])]);
}

// ---- session termination

#[test]
fn a_fenced_session_changes_nothing() {
    for why in [CloseReason::Replaced, CloseReason::Revoked] {
        let mut fixture = Fixture::connected();
        let effects = fixture.on(Input::Leave(why), at(1));
        assert_eq!(closed(&effects), Some(Closed::Left(why)));
        assert!(
            fixture
                .results(1, vec![result(1, down(), at(2))], at(2))
                .is_empty()
        );
        assert!(
            fixture
                .keepalive(position(10, &initial_monitors()), at(2))
                .is_empty()
        );
        assert!(fixture.on(Input::Durable(1), at(2)).is_empty());
        assert_eq!(fixture.end.next_wake(), None);
    }
}

#[test]
fn three_missed_keepalives_end_the_session() {
    let mut fixture = Fixture::connected();
    for now in [5, 10] {
        let effects = fixture.on(Input::Tick, at(now));
        assert_matches!(
            effects[..],
            [Effect::Send(CoordinatorMessage::Keepalive { .. })]
        );
    }
    assert_eq!(
        closed(&fixture.on(Input::Tick, at(15))),
        Some(Closed::Silent)
    );
}

#[test]
fn a_draining_session_still_acks_results() {
    let mut fixture = Fixture::connected();
    fixture.results(1, vec![result(1, down(), at(1))], at(1));
    let effects = fixture.on(Input::Leave(CloseReason::Drain), at(1));
    assert_eq!(closed(&effects), None);
    assert_eq!(acks(&fixture.on(Input::Durable(1), at(2))).len(), 1);
}

#[test]
fn clock_skew_is_reported_once() {
    let mut fixture = Fixture::connected();
    let ahead = |now: i64| {
        AgentMessage::Keepalive(Keepalive {
            clock: at(now + 60),
            have: Some(position(10, &initial_monitors())),
            health: Health::default(),
        })
    };
    let marked = Effect::ClockOff(Some(60_000));
    assert!(fixture.receive(ahead(5), at(5)).contains(&marked));
    assert!(!fixture.receive(ahead(10), at(10)).contains(&marked));
}
