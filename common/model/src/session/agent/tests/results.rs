//! Result delivery: batches, credits, backfill and gaps.

use super::*;
use crate::id::MonitorId;
use crate::outcome::{Reason, ReasonCode};
use crate::session::agent::retained::GAPS_IN_FLIGHT_MAX;
use crate::session::coordinator::CREDITS;

#[test]
fn changed_outcomes_are_sent_immediately_and_others_are_batched() {
    let mut fixture = Fixture::connected();
    assert!(fixture.produce(1, Outcome::Up, at(1)).is_empty());
    assert_eq!(fixture.end.next_wake(), Some(at(2)));
    assert_eq!(batches(&fixture.produce(1, down(), at(1))), [(1, 2)]);
    assert!(fixture.produce(1, down(), at(2)).is_empty());
    assert_eq!(batches(&fixture.on(Input::Tick, at(3))), [(3, 1)]);
    assert_eq!(batches(&fixture.produce(1, Outcome::Up, at(4))), [(4, 1)]);
    let mut on_demand = result(1, Outcome::Up, at(4));
    on_demand.run = Run::OnDemand { nonce: 7, n: 0 };
    assert_eq!(
        batches(&fixture.on(Input::Produced(on_demand), at(4))),
        [(5, 1)]
    );
}

#[test]
fn skipped_checks_are_batched_and_do_not_count_as_a_change() {
    let skipped = || Outcome::Inconclusive(Reason::new(ReasonCode::AgentOverload, "skipped"));
    let mut fixture = Fixture::connected();
    for outcome in [Outcome::Up, skipped(), Outcome::Up, skipped()] {
        assert!(fixture.produce(1, outcome, at(1)).is_empty());
    }
    assert_eq!(batches(&fixture.produce(1, down(), at(1))), [(1, 5)]);
    assert!(fixture.produce(1, skipped(), at(2)).is_empty());
    assert_eq!(batches(&fixture.produce(1, Outcome::Up, at(2))), [(6, 2)]);
}

#[test]
fn a_steady_up_result_waits_longer_but_delays_no_other_result() {
    let mut fixture = Fixture::connected();
    for second in [1, 2] {
        fixture.produce(1, Outcome::Up, at(second));
        assert_eq!(batches(&fixture.on(Input::Tick, at(second + 1))).len(), 1);
    }
    fixture.produce(1, Outcome::Up, at(3));
    assert_eq!(batches(&fixture.on(Input::Tick, at(7))), []);
    assert_eq!(batches(&fixture.on(Input::Tick, at(8))), [(3, 1)]);

    fixture.produce(1, Outcome::Up, at(9));
    fixture.produce(2, Outcome::Up, at(9));
    assert_eq!(batches(&fixture.on(Input::Tick, at(10))), [(4, 2)]);

    fixture.produce(1, Outcome::Up, at(11));
    assert_eq!(batches(&fixture.produce(1, down(), at(11))), [(6, 2)]);
}

#[test]
fn the_results_of_a_recovery_do_not_wait_longer() {
    let mut fixture = Fixture::connected();
    fixture.produce(1, down(), at(1));
    fixture.produce(1, Outcome::Up, at(2));
    for second in 3..10 {
        fixture.produce(1, Outcome::Up, at(second));
        assert_eq!(batches(&fixture.on(Input::Tick, at(second + 1))).len(), 1);
    }
}

#[test]
fn a_stopping_agent_sends_steady_results_immediately() {
    let mut fixture = Fixture::connected();
    for _ in 0..2 {
        fixture.produce(1, Outcome::Up, at(1));
    }
    assert_eq!(batches(&fixture.on(Input::Tick, at(2))), [(1, 2)]);
    assert_eq!(batches(&fixture.produce(1, Outcome::Up, at(2))), []);
    fixture.end.stop(at(2));
    assert_eq!(fixture.end.next_wake(), Some(at(2)));
    assert_eq!(batches(&fixture.on(Input::Tick, at(2))), [(3, 1)]);
    assert_eq!(batches(&fixture.produce(1, Outcome::Up, at(3))), [(4, 1)]);
}

#[test]
fn a_steady_up_result_waits_a_quarter_of_a_short_interval() {
    let mut fixture = Fixture::connected();
    let Assigned::Known(mut frequent) = assigned(1, 1) else {
        unreachable!()
    };
    frequent.interval = Duration::from_secs(8);
    fixture.assign(&[frequent.into()], at(0));
    fixture.produce(1, Outcome::Up, at(1));
    fixture.produce(1, Outcome::Up, at(1));
    assert_eq!(batches(&fixture.on(Input::Tick, at(2))), [(1, 2)]);
    fixture.produce(1, Outcome::Up, at(2));
    assert_eq!(batches(&fixture.on(Input::Tick, at(3))), []);
    assert_eq!(batches(&fixture.on(Input::Tick, at(4))), [(3, 1)]);
}

#[test]
fn a_full_batch_is_sent_immediately() {
    let mut fixture = Fixture::connected();
    let sent: Vec<_> = (0..260)
        .flat_map(|_| batches(&fixture.produce(1, Outcome::Up, at(1))))
        .collect();
    assert_eq!(sent, [(1, 256)]);
}

#[test]
fn results_in_flight_never_exceed_the_credits() {
    let mut fixture = Fixture::new(settings());
    fixture.connect(at(0), welcome(Sync::Snapshot, 3));
    fixture.assign(&[assigned(1, 1)], at(0));
    let sent: usize = (1..=5)
        .flat_map(|n| {
            let outcome = if n % 2 == 0 { Outcome::Up } else { down() };
            batches(&fixture.produce(1, outcome, at(n)))
        })
        .map(|(_, count)| count)
        .sum();
    assert_eq!(sent, 3);
    let effects = fixture.receive(CoordinatorMessage::Ack(ack(1, 3)), at(6));
    assert_eq!(batches(&effects), [(4, 1)]);
}

#[test]
fn unacked_results_of_a_lost_session_are_resent_only_as_backfill() {
    let mut fixture = Fixture::connected();
    fixture.produce(1, down(), at(1));
    fixture.produce(2, down(), at(1));
    fixture.ack(1, at(2));
    fixture.disconnect(at(3));
    fixture.produce(1, down(), at(4));
    let effects = fixture.connect(at(10), welcome(Sync::Resume, 4096));
    assert!(batches(&effects).is_empty() && backfilled(&effects) == 2);
    assert!(effects.contains(&Effect::OpenBackfill(crate::session::testing::session(1))));
    let effects = fixture.on(Input::BackfillAcked(ack(2, 4096)), at(11));
    assert_eq!(effects, [Effect::CloseBackfill]);
    assert_eq!(fixture.end.unacked(), 0);
}

#[test]
fn at_most_two_backfill_batches_are_in_flight() {
    for (has_details, size) in [(false, BATCH_MAX), (true, 64)] {
        let mut fixture = Fixture::connected();
        fixture.disconnect(at(3));
        for _ in 0..size * 5 {
            let mut failed = result(1, down(), at(4));
            if has_details {
                failed.observation = Some(Box::default());
            }
            fixture.on(Input::Produced(failed), at(4));
        }
        let effects = fixture.connect(at(10), welcome(Sync::Resume, 4096));
        assert_eq!(backfilled(&effects), size * 2);
        let effects = fixture.produce(2, down(), at(11));
        assert_eq!(batches(&effects), [(1, 1)], "live results do not wait");
        assert_eq!(backfilled(&effects), 0);

        let acked = |count: usize| Input::BackfillAcked(ack((size * count) as u64, 4096));
        assert_eq!(backfilled(&fixture.on(acked(1), at(12))), size);
        assert_eq!(backfilled(&fixture.on(acked(3), at(12))), size * 2);
        assert_eq!(fixture.on(acked(5), at(12)), [Effect::CloseBackfill]);
    }
}

#[test]
fn a_failed_backfill_is_retried() {
    let mut fixture = Fixture::connected();
    fixture.disconnect(at(3));
    fixture.produce(1, down(), at(4));
    fixture.connect(at(10), welcome(Sync::Resume, 4096));
    fixture.on(Input::BackfillEnded { jitter: 0.0 }, at(11));
    let again = fixture.on(Input::Tick, at(16));
    assert_eq!(backfilled(&again), 1);
}

#[test]
fn acked_results_are_sent_again_to_a_store_of_another_epoch() {
    let mut fixture = Fixture::connected();
    fixture.produce(1, down(), at(1));
    fixture.ack(1, at(2));
    fixture.disconnect(at(3));
    let mut restored = welcome(Sync::Snapshot, 4096);
    restored.epoch = epoch(2);
    let effects = fixture.connect(at(10), restored);
    assert_eq!(backfilled(&effects), 1);
}

#[test]
fn acked_results_are_kept_for_five_minutes_only() {
    let mut fixture = Fixture::connected();
    fixture.produce(1, down(), at(1));
    fixture.ack(1, at(2));
    for now in (10..300).step_by(10) {
        fixture.receive(CoordinatorMessage::Keepalive { clock: at(now) }, at(now));
    }
    fixture.produce(1, Outcome::Up, at(302));
    fixture.ack(2, at(302));
    fixture.disconnect(at(303));
    let mut restored = welcome(Sync::Snapshot, 4096);
    restored.epoch = epoch(2);
    let effects = fixture.connect(at(310), restored);
    assert_eq!(
        backfilled(&effects),
        1,
        "only the second result is backfilled"
    );
}

#[test]
fn a_rejected_result_is_never_resent() {
    let mut fixture = Fixture::connected();
    fixture.produce(1, down(), at(1));
    let mut rejecting = ack(1, 4096);
    rejecting.refused.push(RejectedResult {
        seq: 1,
        reason: ResultRejectionReason::ClockOff,
    });
    fixture.receive(CoordinatorMessage::Ack(rejecting), at(2));
    fixture.disconnect(at(3));
    let mut restored = welcome(Sync::Snapshot, 4096);
    restored.epoch = epoch(2);
    assert_eq!(backfilled(&fixture.connect(at(10), restored)), 0);
}

#[test]
fn an_overflow_drops_the_oldest_successes_and_reports_a_gap() {
    let mut small = settings();
    small.limits = Limits {
        count: 32,
        bytes: usize::MAX,
    };
    let mut fixture = Fixture::new(small);
    fixture.connect(at(0), welcome(Sync::Snapshot, 4096));
    fixture.assign(&[assigned(1, 1), assigned(2, 1)], at(0));
    fixture.disconnect(at(0));
    fixture.produce(2, down(), at(1));
    for n in 2..=40 {
        fixture.produce(1, Outcome::Up, at(n));
        assert!(fixture.end.unacked() <= 32);
    }
    let dropped = fixture.end.dropped();
    assert_eq!(fixture.end.unacked() as u64 + dropped, 40);
    fixture.connect(at(100), welcome(Sync::Resume, 4096));
    let effects = fixture.produce(2, Outcome::Up, at(101));
    let gaps: Vec<_> = effects
        .iter()
        .filter_map(|effect| {
            if let Effect::Send(AgentMessage::Gap(gap)) = effect {
                Some(gap)
            } else {
                None
            }
        })
        .collect();
    let [gap] = &gaps[..] else {
        panic!("expected one gap with the retained failure: {gaps:?}")
    };
    assert_eq!((gap.monitor, gap.reason), (monitor(1), GapReason::Overflow));
    assert_eq!((gap.from, gap.count), (at(2), fixture.end.dropped()));
}

#[test]
fn a_gap_in_flight_is_resent_after_a_disconnect() {
    let mut fixture = Fixture::connected();
    let gap = Gap {
        monitor: monitor(1),
        from: at(1),
        to: at(1),
        count: 1,
        reason: GapReason::Missed,
    };
    let report = Effect::Send(AgentMessage::Gap(gap.clone()));
    fixture.on(Input::Missed(gap), at(1));
    assert!(fixture.on(Input::Tick, at(2)).contains(&report));
    fixture.disconnect(at(3));
    fixture.connect(at(10), welcome(Sync::Resume, 4096));
    assert!(fixture.produce(1, down(), at(11)).contains(&report));
    fixture.ack(1, at(12));
    fixture.disconnect(at(13));
    fixture.connect(at(20), welcome(Sync::Resume, 4096));
    assert!(!fixture.produce(1, Outcome::Up, at(21)).contains(&report));
}

#[test]
fn the_gaps_of_many_monitors_are_sent_as_acknowledgments_make_room() {
    let gap = |n: u128| Gap {
        monitor: MonitorId::from_bytes(n.to_be_bytes()),
        from: at(1),
        to: at(1),
        count: 1,
        reason: GapReason::Missed,
    };
    let sent_gaps = |mut effects: Vec<Effect>| {
        effects.retain(|effect| matches!(effect, Effect::Send(AgentMessage::Gap(_))));
        effects
    };
    let mut fixture = Fixture::connected();
    let mut expected = Vec::new();
    for gap in (0..10_000).map(gap) {
        fixture.on(Input::Missed(gap.clone()), at(1));
        expected.push(Effect::Send(AgentMessage::Gap(gap)));
    }
    let lost = sent_gaps(fixture.on(Input::Tick, at(2)));
    // The agent's send queue has this much room in addition to that for results.
    assert!(lost.len() + MONITORS_MAX.div_ceil(SUMMARY_MAX) < CREDITS as usize);
    assert_eq!(lost.len(), GAPS_IN_FLIGHT_MAX);
    fixture.disconnect(at(3));
    let mut now = at(10);
    fixture.connect(now, welcome(Sync::Resume, 4096));
    for (round, part) in (1..).zip(expected.chunks(GAPS_IN_FLIGHT_MAX)) {
        let mut effects = fixture.produce(1, Outcome::Up, now);
        now = now + STEADY_WAIT;
        effects.extend(fixture.on(Input::Tick, now));
        assert_eq!(sent_gaps(effects), part);

        // Waiting gaps neither hold back results nor disable their batching.
        assert_eq!(batches(&fixture.produce(1, Outcome::Up, now)), []);
        now = now + STEADY_WAIT;
        let effects = fixture.on(Input::Tick, now);
        assert_eq!(batches(&effects), [(round * 2, 1)]);
        assert_eq!(sent_gaps(effects), []);
        fixture.ack(round * 2, now);
    }
}

#[test]
fn results_of_an_unassigned_monitor_are_dropped() {
    let mut fixture = Fixture::connected();
    assert!(fixture.produce(9, down(), at(1)).is_empty());
    assert_eq!(fixture.end.unacked(), 0);
}

#[test]
fn results_with_response_details_are_sent_in_smaller_batches() {
    let mut fixture = Fixture::connected();
    for _ in 0..101 {
        let mut failed = result(1, down(), at(1));
        failed.observation = Some(Box::default());
        fixture.on(Input::Produced(failed), at(1));
    }
    assert_eq!(
        batches(&fixture.on(Input::Tick, at(2))),
        [(2, 64), (66, 36)]
    );
}
