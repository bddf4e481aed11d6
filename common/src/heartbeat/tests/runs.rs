//! Tests ping signals, run tracking and run time limits.

use super::*;
use HeartbeatStatus::{Down, New, Up};

const BEGIN: &str = "2026-11-25T10:00:00Z";

/// A daily job with a two-hour run limit.
fn limited() -> World {
    let mut draft = every(hours(25));
    draft.max_run = Some(hours(2));
    World::begin(&draft, at(BEGIN))
}

#[test]
fn a_failure_opens_one_incident_immediately_and_a_success_resolves_it() {
    for (signal, text) in [
        (Signal::Fail, "the job reported a failure"),
        (Signal::Exit(3), "exit code 3"),
        (Signal::Exit(255), "exit code 255"),
    ] {
        let mut world = World::begin(&every(hours(25)), at(BEGIN));
        world.send(signal);
        assert_eq!(
            world.status(),
            Down,
            "a failure counts even as the first ping"
        );
        assert_eq!(world.open().reason.code, ReasonCode::HeartbeatFailed);
        assert_eq!(world.open().reason.text, text);
        assert_eq!(world.state.view(world.now).reason, text);
        world.advance(mins(5));
        world.send(signal);
        // A missed ping during the incident adds no transition.
        world.advance(hours(100));
        assert_eq!(world.open().transitions.len(), 1);
        world.send(Signal::Exit(0));
        assert_eq!((world.status(), world.incidents.len()), (Up, 1));
        assert_eq!(world.incidents[0].duration(), Some(hours(100) + mins(5)));
        world.advance(mins(1));
        world.send(signal);
        assert_eq!(
            world.incidents.len(),
            2,
            "the next failure opens a new incident"
        );
    }
}

#[test]
fn an_incident_includes_the_failure_message() {
    for (signal, text) in [
        (Signal::Fail, "the job reported a failure: disk full"),
        (Signal::Exit(3), "exit code 3: disk full"),
    ] {
        let mut world = World::begin(&every(hours(25)), at(BEGIN));
        let mut ping = ping(1, world.now, signal);
        ping.message = Some("disk full".into());
        assert!(world.state.number(&mut ping));
        world.apply(Input::Ping(&ping)).unwrap();
        assert_eq!(world.open().reason.text, text);
        let evidence = world.open().transitions[0].evidence.clone().unwrap();
        assert!(evidence.rule.ends_with(text), "{}", evidence.rule);
    }
}

#[test]
fn a_job_that_stops_pinging_is_missed_until_its_next_success() {
    let mut world = World::begin(&every(mins(5)), at(BEGIN));
    for _ in 0..12 {
        world.success();
        world.advance(mins(4));
    }
    assert!(world.incidents.is_empty());
    world.advance(hours(1));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatMissed);
    world.success();
    assert_eq!(world.status(), Up);
}

#[test]
fn a_log_changes_nothing() {
    let mut world = World::begin(&every(mins(5)), at(BEGIN));
    world.send(Signal::Log);
    assert_eq!(world.status(), New);
    world.success();
    world.advance(mins(4));
    world.send(Signal::Log);
    world.advance(mins(1) + secs(1));
    assert_eq!(world.status(), Down);
    world.send(Signal::Log);
    assert_eq!(world.status(), Down);
    let view = world.state.view(world.now);
    assert_eq!((view.pings, view.last_ping.unwrap().at), (4, at(BEGIN)));
}

#[test]
fn a_start_satisfies_the_deadline_and_requires_an_end() {
    let mut draft = cron("0 2 * * *", "UTC");
    draft.max_run = Some(hours(6));
    let mut world = World::begin(&draft, at("2026-11-25T02:00:00Z"));
    world.send(Signal::Start);
    assert_eq!(world.status(), Up);
    assert_eq!(
        world.state.status_summary().due,
        Some(at("2026-11-26T02:00:00Z"))
    );
    world.advance(hours(5));
    assert_eq!(world.state.view(world.now).reason, "running for 5h");
    world.success();
    assert_eq!(world.state.view(world.now).last_run, Some(hours(5)));
    // With an interval schedule, the deadline is suspended until the run ends.
    let mut draft = every(hours(1));
    draft.max_run = Some(hours(6));
    let mut world = World::begin(&draft, at(BEGIN));
    world.send(Signal::Start);
    world.advance(hours(6));
    assert_eq!((world.status(), world.incidents.len()), (Up, 0));
    world.success();
    world.advance(hours(1));
    assert!(world.incidents.is_empty());
    world.advance(secs(1));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatMissed);
}

#[test]
fn a_run_without_a_limit_does_not_suspend_the_deadline() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.send(Signal::Start);
    world.advance(hours(1) + secs(1));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatMissed);
}

#[test]
fn an_overrun_alerts_and_its_late_end_resolves_the_incident() {
    let mut world = limited();
    world.send(Signal::Start);
    world.advance(hours(2));
    assert!(world.incidents.is_empty());
    world.advance(secs(1));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatOverrun);
    assert_eq!(world.open().reason.text, "a run did not finish within 2h");
    assert_eq!(world.open().started_at, at(BEGIN) + hours(2));
    world.advance(hours(1));
    world.success();
    assert_eq!(world.status(), Up);
    assert_eq!(
        world.state.view(world.now).last_run,
        Some(hours(3) + secs(1))
    );
    world.advance(hours(25));
    assert_eq!(world.incidents.len(), 1);
}

#[test]
fn runs_with_ids_end_independently() {
    let mut world = limited();
    world.send_for_run(Signal::Start, Some("a"));
    world.advance(hours(1));
    world.send_for_run(Signal::Start, Some("b"));
    world.advance(mins(30));
    world.send_for_run(Signal::Success, Some("a"));
    assert_eq!(world.state.view(world.now).last_run, Some(mins(90)));
    assert_eq!(world.state.view(world.now).runs.len(), 1);
    world.send_for_run(Signal::Success, None);
    assert_eq!(
        world.state.view(world.now).runs.len(),
        1,
        "a ping without a run ID does not end the other run"
    );
    world.advance(mins(90));
    assert!(world.incidents.is_empty());
    world.advance(secs(1));
    assert_eq!(world.open().started_at, at(BEGIN) + hours(3));
    assert_eq!(world.open().reason.text, "run b did not finish within 2h");
}

#[test]
fn a_run_that_never_ended_is_counted() {
    let mut world = limited();
    world.send(Signal::Start);
    world.advance(hours(1));
    world.send(Signal::Start);
    let view = world.state.view(world.now);
    assert_eq!((view.never_finished, view.runs.len()), (1, 1));
    world.advance(hours(1) + secs(1));
    assert!(world.incidents.is_empty(), "the first run is abandoned");
}

#[test]
fn a_hung_run_among_many_parallel_ones_is_reported() {
    for hung in [0, 17, 39] {
        let mut world = limited();
        for signal in [Signal::Start, Signal::Success] {
            for n in (0..40).filter(|n| signal == Signal::Start || *n != hung) {
                world.send_for_run(signal, Some(&format!("w{n}")));
            }
            world.restart();
            world.advance(mins(1));
        }
        assert_eq!(world.state.view(world.now).never_finished, 0);
        world.advance(hours(2));
        let reason = format!("run w{hung} did not finish within 2h");
        assert_eq!(world.open().reason.text, reason);
    }
}

#[test]
fn runs_above_the_limit_cause_an_alert_that_names_the_limit() {
    let mut world = limited();
    for signal in [Signal::Start, Signal::Success] {
        for n in 0..TIMED_RUNS_MAX + 5 {
            world.advance(Duration::from_millis(20));
            world.send_for_run(signal, Some(&format!("w{n}")));
            assert!(world.state.durable().runs.len() <= TIMED_RUNS_MAX + 1);
        }
    }
    world.advance(hours(2));
    assert!(world.open().reason.text.starts_with("more than 1000 runs"));
}

#[test]
fn runs_that_were_reported_do_not_accumulate() {
    let mut world = limited();
    for n in 0..100 {
        world.send_for_run(Signal::Start, Some(&format!("w{n}")));
        world.advance(hours(1));
    }
    assert_eq!(world.state.view(world.now).runs.len(), RUNS_MAX);
    assert_eq!(world.incidents.len(), 1);
}

#[test]
fn a_start_that_arrives_after_its_end_begins_no_run() {
    for end in [Signal::Success, Signal::Exit(0), Signal::Fail] {
        let mut world = limited();
        for signal in [end, Signal::Start] {
            for rid in ["a", "b"] {
                world.send_for_run(signal, Some(rid));
            }
            world.advance(secs(2));
            world.restart();
        }
        assert!(world.state.view(world.now).runs.is_empty());
        assert_eq!(world.status() == Down, end == Signal::Fail);
        world.success();
        world.advance(hours(3));
        assert_eq!(world.status(), Up);
    }
}

#[test]
fn a_worker_with_a_constant_run_id_is_timed_again_after_a_lost_start() {
    let mut world = limited();
    for _ in 0..2 {
        world.send_for_run(Signal::Success, Some("worker"));
        world.advance(secs(5));
        world.send_for_run(Signal::Start, Some("worker"));
        world.advance(mins(5));
    }
    world.advance(hours(2));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatOverrun);
}

#[test]
fn a_reused_run_id_begins_another_run() {
    use Signal::{Start, Success};
    let cases: [(&[Signal], u64); 4] = [
        (&[Start, Success, Start], 1),
        (&[Success, Start, Start], 1),
        (&[Success, Start, Success, Start], 1),
        (&[Success, Start], 31),
    ];
    for (signals, gap) in cases {
        let mut world = limited();
        for signal in signals {
            world.send_for_run(*signal, Some("backup"));
            world.advance(secs(gap));
        }
        world.advance(hours(2));
        assert_eq!(
            world.open().reason.code,
            ReasonCode::HeartbeatOverrun,
            "{signals:?}"
        );
    }
}

#[test]
fn runs_whose_limits_pass_while_an_incident_is_open_open_no_further_one() {
    let mut draft = every(hours(1));
    draft.max_run = Some(mins(2));
    let begun = |world: &mut World, rid: &str| {
        world.send_for_run(Signal::Start, Some(rid));
        world.advance(mins(1));
    };
    // An overrun or a failure opens the incident. A success or an operator resolves it.
    for opener in [None, Some(Signal::Fail)] {
        for manually in [false, true] {
            let mut world = World::begin(&draft, at(BEGIN));
            begun(&mut world, "n1");
            if let Some(signal) = opener {
                world.send_for_run(signal, Some("n2"));
            }
            world.advance(mins(2));
            assert_eq!(world.status(), Down);
            for rid in ["n3", "n4", "n5", "n6"] {
                begun(&mut world, rid);
            }
            let view = world.state.view(world.now);
            let over: Vec<bool> = view.runs.iter().map(|run| run.overrun).collect();
            assert_eq!(
                over,
                [true, true, true, false, false],
                "overruns are recorded while the incident is open"
            );
            world.restart();
            if manually {
                let (by, force) = ("ada".to_owned(), true);
                world
                    .apply(Input::Action(by, ActionKind::Resolve { force }))
                    .unwrap();
                assert_eq!(world.status(), Up);
                world.apply(Input::Tick).unwrap();
                assert_eq!((world.status(), world.incidents.len()), (Up, 1));
                continue;
            }
            begun(&mut world, "n7");
            world.send_for_run(Signal::Success, Some("n7"));
            assert_eq!(world.status(), Up);
            world.restart();
            for n in 8..14 {
                world.advance(mins(50));
                begun(&mut world, &format!("n{n}"));
                world.send_for_run(Signal::Success, Some(&format!("n{n}")));
            }
            assert_eq!(world.incidents.len(), 1, "{opener:?}");
            let view = world.state.view(world.now);
            assert_eq!((view.never_finished, view.runs.len()), (5, 0));
        }
    }
}

#[test]
fn a_run_covered_by_a_resolved_incident_stays_open_without_alerting() {
    let mut draft = every(hours(1));
    draft.max_run = Some(hours(2));
    for finishes in [true, false] {
        let mut world = World::begin(&draft, at(BEGIN));
        world.send(Signal::Fail);
        assert_eq!(world.status(), Down);
        world.send_for_run(Signal::Start, Some("long"));
        world.advance(mins(1));
        world.send_for_run(Signal::Start, Some("short"));
        world.advance(mins(3));
        world.send_for_run(Signal::Success, Some("short"));
        world.restart();
        world.advance(mins(115));
        assert_eq!((world.status(), world.incidents.len()), (Up, 1));
        if finishes {
            world.send_for_run(Signal::Success, Some("long"));
            let view = world.state.view(world.now);
            assert_eq!(view.last_run, Some(mins(119)));
            assert_eq!((view.never_finished, view.runs.len()), (0, 0));
            continue;
        }
        // The run exceeds its limit, and there has been no other ping for almost two hours.
        world.advance(mins(1) + secs(1));
        assert_eq!(world.incidents.len(), 2);
        assert_eq!(world.open().reason.code, ReasonCode::HeartbeatMissed);
        world.send(Signal::Start);
        world.success();
        let view = world.state.view(world.now);
        assert_eq!((view.never_finished, view.runs.len()), (1, 0));
    }
}

#[test]
fn reverting_a_shortened_run_limit_restores_it() {
    let mut draft = every(hours(1));
    draft.max_run = Some(hours(3));
    let mut world = World::begin(&draft, at(BEGIN));
    world.send(Signal::Start);
    world.advance(mins(90));
    world.save(|h| h.spec.max_run = Some(hours(1)));
    assert!(world.state.view(world.now).runs[0].overrun);
    world.advance(mins(1));
    world.save(|h| h.spec.max_run = Some(hours(3)));
    world.advance(mins(89));
    assert_eq!((world.status(), world.incidents.len()), (Up, 0));
    world.advance(secs(1));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatOverrun);
}

#[test]
fn a_run_that_began_before_a_failure_is_still_timed() {
    let mut world = limited();
    world.send_for_run(Signal::Start, Some("long"));
    world.advance(hours(1));
    world.send_for_run(Signal::Fail, Some("other"));
    world.advance(mins(1));
    world.send_for_run(Signal::Start, Some("next"));
    world.advance(mins(1));
    world.send_for_run(Signal::Success, Some("next"));
    assert_eq!(world.status(), Up);
    world.advance(mins(58) + secs(1));
    assert_eq!(
        world.open().reason.text,
        "run long did not finish within 2h"
    );
    assert_eq!(world.open().started_at, at(BEGIN) + hours(2));
}

#[test]
fn an_outdated_run_without_a_limit_is_abandoned_when_a_later_one_succeeds() {
    let mut world = World::begin(&every(hours(25)), at(BEGIN));
    let counted = |world: &World| {
        let view = world.state.view(world.now);
        let open: Vec<u64> = view.runs.iter().map(|run| run.n).collect();
        (view.never_finished, view.abandoned_starts, open)
    };
    world.send_for_run(Signal::Start, Some("k1"));
    world.advance(hours(24));
    world.send_for_run(Signal::Start, Some("k2"));
    world.advance(mins(30));
    world.send_for_run(Signal::Success, Some("k2"));
    assert_eq!(
        counted(&world),
        (0, vec![], vec![1]),
        "the first run may still finish"
    );
    world.advance(hours(24));
    world.send_for_run(Signal::Start, Some("k3"));
    world.advance(mins(30));
    world.send_for_run(Signal::Fail, Some("k3"));
    assert_eq!(
        counted(&world).0,
        0,
        "a failed run does not abandon earlier runs"
    );
    world.success();
    assert_eq!(
        counted(&world).0,
        0,
        "a success without a later start does not abandon earlier runs"
    );
    world.send_for_run(Signal::Start, Some("k4"));
    world.send_for_run(Signal::Start, Some("k5"));
    world.send_for_run(Signal::Success, Some("k4"));
    assert_eq!(counted(&world), (1, vec![1], vec![8]));
    world.restart();
    assert_eq!(counted(&world), (1, vec![1], vec![8]));
}

#[test]
fn every_abandoned_run_is_marked_at_its_start() {
    let mut world = World::begin(&every(hours(25)), at(BEGIN));
    for n in 0..RUNS_MAX + 2 {
        world.send_for_run(Signal::Start, Some(&format!("r{n}")));
    }
    world.send_for_run(Signal::Start, Some("r5"));
    let abandoned_starts = |world: &World| {
        let view = world.state.view(world.now);
        let pings: Vec<Ping> = world.log.iter().rev().cloned().collect();
        let marks = marks(&pings, &view.abandoned_starts);
        let all = pings.iter().zip(marks);
        let marked = all.filter(|(_, mark)| mark.never_finished);
        let mut marked: Vec<u64> = marked.map(|(ping, _)| ping.n).collect();
        marked.reverse();
        assert_eq!(u64::try_from(marked.len()).unwrap(), view.never_finished);
        marked
    };
    assert_eq!(abandoned_starts(&world), [1, 2, 6]);
    // A late end ping does not match an abandoned run.
    world.send_for_run(Signal::Success, Some("r0"));
    assert_eq!(abandoned_starts(&world), [1, 2, 6]);
    world.send_for_run(Signal::Success, Some("r5"));
    assert_eq!(world.state.view(world.now).runs.len(), RUNS_MAX - 1);
    // Abandoned runs are forgotten once their start pings are no longer retained.
    world.advance(mins(1));
    for n in 0..PINGS_KEPT {
        world.send_for_run(Signal::Start, Some(&format!("s{n}")));
    }
    let view = world.state.view(world.now);
    assert_eq!(view.abandoned_starts.len(), PINGS_KEPT - RUNS_MAX);
    assert!(view.abandoned_starts.iter().all(|n| n + 100 > view.pings));
}

#[test]
fn an_out_of_order_result_does_not_affect_incidents() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.advance(secs(10));
    world.success();
    world.ping_read_at(at(BEGIN) + secs(9), Signal::Fail, None);
    assert!(world.incidents.is_empty());
    world.advance(secs(10));
    world.send(Signal::Fail);
    world.ping_read_at(at(BEGIN) + secs(19), Signal::Success, None);
    assert_eq!(world.status(), Down);
    world.ping_read_at(at(BEGIN) + secs(20), Signal::Success, None);
    assert_eq!(
        world.status(),
        Up,
        "the later of two pings in the same millisecond wins"
    );
}

#[test]
fn a_start_does_not_hide_the_delayed_result_of_the_previous_run() {
    let mut draft = every(hours(1));
    draft.max_run = Some(mins(10));
    let mut world = World::begin(&draft, at(BEGIN));
    world.send(Signal::Start);
    world.advance(secs(10));
    world.send(Signal::Start);
    // This ping is applied late because its body took longer to read.
    world.ping_read_at(at(BEGIN) + secs(9), Signal::Fail, None);
    assert_eq!(world.status(), Down);
    let view = world.state.view(world.now);
    assert_eq!(
        view.runs.len(),
        1,
        "a delayed failure does not end a run that started later"
    );
    world.restart();
    world.ping_read_at(at(BEGIN) + secs(8), Signal::Success, None);
    assert_eq!(world.status(), Down, "the failure is newer");
    world.advance(secs(10));
    world.send(Signal::Success);
    assert_eq!(world.status(), Up);
    world.advance(secs(10));
    world.send(Signal::Fail);
    world.advance(secs(10));
    world.send(Signal::Start);
    world.ping_read_at(world.now - secs(5), Signal::Success, None);
    assert_eq!(world.status(), Up, "a delayed success also sets the status");
}

#[test]
fn a_ping_exactly_at_its_deadline_is_on_time_even_if_applied_late() {
    let mut world = World::begin(&every(mins(5)), at(BEGIN));
    world.success();
    world.now = at(BEGIN) + mins(5) + Duration::from_millis(40);
    // The engine applies pings that were received on time before the tick.
    world.ping_read_at(at(BEGIN) + mins(5), Signal::Success, None);
    world.apply(Input::Tick).unwrap();
    assert!(world.incidents.is_empty());
}

#[test]
fn an_early_cron_ping_counts_only_within_its_window() {
    let mut world = World::begin(&cron("0 2 * * *", "UTC"), at("2026-11-25T02:00:00Z"));
    world.success();
    let mut early = world.clone();
    early.advance_to(at("2026-11-26T01:55:00Z"));
    early.success();
    assert_eq!(
        early.state.status_summary().due,
        Some(at("2026-11-27T02:00:00Z"))
    );
    world.advance_to(at("2026-11-26T01:54:59Z"));
    world.success();
    assert_eq!(
        world.state.status_summary().due,
        Some(at("2026-11-26T02:00:00Z"))
    );
    world.advance(mins(16));
    assert_eq!(world.status(), Down);
}
