//! Tests that a run that starts but never finishes is detected, whatever the job's run IDs.

use proptest::prelude::*;

use super::*;
use HeartbeatStatus::{Down, Late, Up};

const BEGIN: &str = "2026-11-25T02:00:00Z";

/// How a job assigns run IDs.
#[derive(Clone, Copy, Debug)]
enum RunIds {
    None,
    Same,
    Unique,
}

const RUN_IDS: [RunIds; 3] = [RunIds::None, RunIds::Same, RunIds::Unique];

impl RunIds {
    fn of(self, run: u64) -> Option<String> {
        match self {
            Self::None => None,
            Self::Same => Some("job".to_owned()),
            Self::Unique => Some(format!("k{run}")),
        }
    }
}

impl World {
    fn start_run(&mut self, rids: RunIds, run: u64) {
        self.send_for_run(Signal::Start, rids.of(run).as_deref());
    }

    fn finish_run(&mut self, rids: RunIds, run: u64) {
        self.send_for_run(Signal::Success, rids.of(run).as_deref());
    }
}

#[test]
fn a_job_that_only_ever_starts_is_missed_one_interval_later() {
    for (rids, minutes) in RUN_IDS.into_iter().flat_map(|rids| [(rids, 0), (rids, 10)]) {
        let mut draft = every(hours(1));
        draft.grace = Some(mins(minutes));
        let mut world = World::begin(&draft, at(BEGIN));
        world.advance(mins(50));
        world.start_run(rids, 1);
        let mut run = 2;
        while world.now < at(BEGIN) + mins(50) + hours(1) {
            world.advance(mins(12));
            assert_eq!(world.status(), Up, "{rids:?}");
            world.start_run(rids, run);
            run += 1;
        }
        if minutes > 0 {
            world.advance(mins(2));
            world.start_run(rids, run);
            assert_eq!(world.status(), Late, "one more start changes nothing");
            let view = world.state.view(world.now);
            assert!(view.reason.starts_with("a completion ping is "), "{view:?}");
        }
        world.advance(mins(10));
        let open = world.open();
        assert_eq!(open.reason.code, ReasonCode::HeartbeatMissed);
        let text = "runs have started, but none has finished yet";
        assert!(open.reason.text.starts_with(text), "{open:?}");
        assert_eq!(open.started_at, at(BEGIN) + mins(50) + hours(1));
        let evidence = open.transitions[0].evidence.as_ref().unwrap();
        assert!(evidence.rule.ends_with(match minutes {
            0 => ": expected every 1h",
            _ => ": expected every 1h, grace period 10m",
        }));
        let counterfactual = "a completion ping by 2026-11-25 0";
        assert!(
            evidence.counterfactual.starts_with(counterfactual),
            "{evidence:?}"
        );
        world.start_run(rids, run);
        assert_eq!(world.status(), Down);
        world.finish_run(rids, run);
        assert_eq!((world.status(), world.incidents.len()), (Up, 1));
        world.advance(mins(50));
        world.start_run(rids, run + 1);
        assert_eq!(world.state.status_summary().due, Some(world.now + hours(1)));
    }
}

#[test]
fn a_job_that_never_ended_even_once_is_missed_too() {
    for rids in RUN_IDS {
        let mut world = World::begin(&every(hours(1)), at(BEGIN));
        for run in 0..5 {
            world.start_run(rids, run);
            world.advance(mins(20));
        }
        assert_eq!(
            world.open().reason.text,
            "runs have started, but none has finished yet"
        );
        assert_eq!(world.open().started_at, at(BEGIN) + hours(1));
    }
}

#[test]
fn a_cron_job_that_only_ever_starts_is_missed_at_its_next_time() {
    for rids in RUN_IDS {
        let mut world = World::begin(&cron("0 2 * * *", "UTC"), at(BEGIN));
        world.success();
        for (run, day) in [(1, "2026-11-26T02:00:01Z"), (2, "2026-11-27T02:00:01Z")] {
            world.advance_to(at(day));
            assert!(world.incidents.is_empty());
            world.start_run(rids, run);
        }
        assert_eq!(world.status(), Down);
        world.restart();
        world.advance(mins(10));
        let open = world.open();
        assert_eq!(open.reason.code, ReasonCode::HeartbeatMissed);
        assert_eq!(open.started_at, at("2026-11-26T02:00:01Z"));
    }
}

#[test]
fn a_job_that_only_starts_is_detected_despite_a_long_run_limit() {
    for rids in RUN_IDS {
        let mut draft = every(mins(6));
        draft.max_run = Some(hours(2));
        let mut world = World::begin(&draft, at(BEGIN));
        for run in 0..30 {
            world.start_run(rids, run);
            world.advance(mins(5));
        }
        let open = world.open();
        // A run is abandoned before its limit only if the next one has the same ID.
        let (code, after) = match rids {
            RunIds::None | RunIds::Same => (ReasonCode::HeartbeatMissed, mins(126)),
            RunIds::Unique => (ReasonCode::HeartbeatOverrun, mins(120)),
        };
        assert_eq!(open.reason.code, code);
        assert_eq!(open.transitions[0].at, at(BEGIN) + after + MILLI);
    }
}

const MILLI: Duration = Duration::from_millis(1);

#[test]
fn a_crashed_run_alerts_even_if_the_next_ends_on_time() {
    for rids in RUN_IDS {
        let mut world = World::begin(&every(hours(25)), at(BEGIN));
        for run in 0..20 {
            let day = at(BEGIN) + hours(24 * run);
            world.advance_to(day);
            world.start_run(rids, run);
            world.advance_to(day + mins(40));
            if run % 3 != 1 {
                world.finish_run(rids, run);
            }
        }
        assert_eq!(world.incidents.len(), 6, "{rids:?}");
        assert_eq!(world.state.view(world.now).never_finished, 6, "{rids:?}");
    }
}

#[test]
fn a_nightly_job_with_long_sundays_alerts_only_for_its_killed_run() {
    for draft in [every(hours(25)), cron("0 2 * * *", "UTC")] {
        for (rids, killed) in RUN_IDS.into_iter().zip([10, 11, 12]) {
            let mut world = World::begin(&draft, at(BEGIN));
            let night = |run| at(BEGIN) + hours(24 * run);
            for run in 0..31 {
                world.advance_to(night(run));
                world.start_run(rids, run);
                world.advance(if run % 7 == 4 { hours(2) } else { mins(1) });
                if run != killed {
                    world.finish_run(rids, run);
                }
            }
            let [incident] = world.incidents.try_into().unwrap();
            assert_eq!(
                (incident.started_at, incident.decided_at),
                (night(killed), night(killed + 1))
            );
            assert!(incident.reason.text.contains("--max-run"));
        }
    }
}

#[test]
fn an_interrupted_run_between_cron_windows_neither_alerts_nor_hides_a_killed_one() {
    for (rids, killed) in RUN_IDS.into_iter().zip([2, 3, 4]) {
        let mut world = World::begin(&cron("0 2 * * *", "UTC"), at(BEGIN));
        let night = |run| at(BEGIN) + hours(24 * run);
        for run in 0..7 {
            world.advance_to(night(run));
            world.start_run(rids, run);
            world.advance(mins(40));
            if run != killed {
                world.finish_run(rids, run);
            }
            world.advance(hours(9));
            world.start_run(rids, 100 + run);
        }
        let [incident] = world.incidents.try_into().unwrap();
        assert_eq!(incident.decided_at, night(killed + 1));
    }
}

#[test]
fn a_killed_run_is_tolerated_only_if_the_grace_period_covers_the_next() {
    // The result after three minutes is in the window of the next run.
    for (grace, first_takes, incidents) in [(2, 1, 1), (4, 3, 1), (6, 1, 0)] {
        let draft = HeartbeatDraft {
            grace: Some(mins(grace)),
            ..cron("*/5 * * * *", "UTC")
        };
        let mut world = World::begin(&draft, at(BEGIN));
        for (minute, signal) in [
            (0, Signal::Start),
            (first_takes, Signal::Success),
            (5, Signal::Start),
            (10, Signal::Start),
            (11, Signal::Success),
        ] {
            world.advance_to(at(BEGIN) + mins(minute));
            world.send(signal);
        }
        assert_eq!(world.incidents.len(), incidents, "{grace}");
    }
}

#[test]
fn the_end_of_an_overlapping_run_counts_and_so_does_the_start_after_it() {
    let mut world = World::begin(&every(mins(6)), at(BEGIN));
    world.start_run(RunIds::Unique, 0);
    world.advance(mins(5));
    world.start_run(RunIds::Unique, 1);
    world.finish_run(RunIds::Unique, 0);
    // Run 1 started before run 0 ended.
    world.advance(mins(4));
    world.start_run(RunIds::Unique, 2);
    assert_eq!(world.state.status_summary().due, Some(world.now + mins(6)));
    world.advance(mins(4));
    world.start_run(RunIds::Unique, 3);
    assert_eq!(world.open().started_at, world.now - mins(4));
}

#[test]
fn a_start_counts_for_a_run_whose_end_may_be_lost() {
    for (down, is_up) in [(secs(40), true), (secs(20), false)] {
        let mut world = World::begin(&every(hours(1)), at(BEGIN));
        world.start_run(RunIds::Unique, 1);
        world.advance(mins(2));
        world.down_for(down);
        world.restart();
        world.advance(mins(50));
        world.start_run(RunIds::Unique, 2);
        world.advance(mins(20));
        assert_eq!(world.status() == Up, is_up, "{down:?}");
        world.start_run(RunIds::Unique, 3);
        world.advance(mins(50));
        assert_eq!(
            world.status(),
            Down,
            "the second start was outside the downtime"
        );
    }
}

#[test]
fn only_one_start_counts_after_a_manual_resolution() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    for run in 0..3 {
        world.start_run(RunIds::Unique, run);
        world.advance(mins(40));
    }
    let (by, force) = ("ada".to_owned(), true);
    world
        .apply(Input::Action(by, ActionKind::Resolve { force }))
        .unwrap();
    world.advance(mins(50));
    assert_eq!(world.status(), HeartbeatStatus::Down, "resolved manually");
    world.start_run(RunIds::Unique, 3);
    assert_eq!(world.status(), Up);
    world.advance(mins(50));
    world.start_run(RunIds::Unique, 4);
    world.advance(mins(11));
    assert_eq!(world.incidents.len(), 2);
}

#[test]
fn a_success_and_a_start_both_count_if_they_arrive_out_of_order() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.start_run(RunIds::Unique, 1);
    world.advance(mins(55));
    world.start_run(RunIds::Unique, 2);
    // This ping is applied late because its body took longer to read.
    world.ping_read_at(world.now - secs(2), Signal::Success, Some("k1"));
    let due = Some(world.now + hours(1));
    assert_eq!(
        world.state.status_summary().due,
        due,
        "the due time is based on the latest start"
    );
    world.restart();
    assert_eq!(world.state.status_summary().due, due);
    world.advance(mins(50));
    world.start_run(RunIds::Unique, 3);
    world.advance(mins(11));
    world.start_run(RunIds::Unique, 4);
    assert_eq!(world.status(), Down, "only one start extends the deadline");
    // The same applies if the late success resolves an incident.
    world.ping_read_at(world.now - secs(2), Signal::Success, Some("k3"));
    assert_eq!((world.status(), world.incidents.len()), (Up, 1));
    world.advance(mins(59));
    assert_eq!(world.status(), Up);
}

#[test]
fn an_edit_or_a_pause_restarts_the_deadline() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.start_run(RunIds::Unique, 1);
    world.advance(mins(30));
    world.save(|h| h.spec.schedule = Schedule::Every(hours(2)));
    let due = Some(world.now + hours(2));
    world.advance(mins(10));
    world.start_run(RunIds::Unique, 2);
    assert_eq!(
        world.state.status_summary().due,
        due,
        "the first run may have crashed"
    );
    world.save(|h| h.paused = true);
    world.start_run(RunIds::Unique, 3);
    world.advance(hours(9));
    world.save(|h| h.paused = false);
    world.advance(mins(90));
    world.start_run(RunIds::Unique, 4);
    assert_eq!(world.state.status_summary().due, Some(world.now + hours(2)));
}

/// An event for a job that only sends start pings.
#[derive(Clone, Debug)]
enum Event {
    Start(u64),
    ShortDowntime(u64),
    Restart,
}

proptest! {
    #[test]
    fn a_job_that_only_starts_is_up_for_at_most_twice_the_allowed_time(
        (kind, grace, max_run) in (0..3_u64, 0..30_u64, prop_oneof![Just(0), 1..300_u64]),
        rids in (0..3_usize).prop_map(|n| RUN_IDS[n]),
        events in prop::collection::vec(
            prop_oneof![
                // The delay, in thousandths of the allowed time.
                10 => (0..=1_000_u64).prop_map(Event::Start),
                // Short enough that their sum does not count as a long downtime.
                1 => (1..=4_000_u64).prop_map(Event::ShortDowntime),
                1 => Just(Event::Restart),
            ],
            1..60,
        ),
    ) {
        let (mut draft, gap) = match kind {
            0 => (every(mins(40)), mins(40)),
            1 => (cron("*/15 * * * *", "Europe/Berlin"), mins(15) + mins(5)),
            // A ping counts up to five minutes early, and the day of the DST change has 25 hours.
            _ => (cron("30 2 * * *", "Europe/Berlin"), hours(25) + mins(5)),
        };
        draft.grace = Some(mins(grace));
        draft.max_run = Some(mins(max_run));
        let allowance = gap + mins(grace);
        let mut world = World::begin(&draft, at("2026-10-23T00:00:00Z"));
        world.success();
        let mut bound = world.now + allowance * 2 + mins(max_run);
        for (event, run) in events.iter().zip(0..) {
            match event {
                Event::Start(share) => {
                    world.start_run(rids, run);
                    world.advance(allowance / 1_000 * u32::try_from(*share).unwrap());
                }
                Event::ShortDowntime(millis) => {
                    let span = Duration::from_millis(*millis);
                    world.down_for(span);
                    // Once for the deadline, once for the run.
                    bound = bound + span * 2;
                }
                Event::Restart => world.restart(),
            }
            prop_assert!(world.now <= bound || world.status() == Down, "{:?}", world.now);
        }
    }

    #[test]
    fn runs_that_end_on_time_or_during_coordinator_downtime_never_alert(
        rids in (0..3_usize).prop_map(|n| RUN_IDS[n]),
        runs in prop::collection::vec((0..=240_u64, 0..=200_u64), 2..30),
        downtimes in prop::collection::vec((1..2_000_u64, 1..40_u64), 0..8),
    ) {
        // The interval is 25 hours. Runs start 20 to 24 hours apart and take at most 200 minutes.
        let mut world = World::begin(&every(hours(25)), at(BEGIN));
        let mut timeline = vec![(at(BEGIN), None)];
        let mut begins = at(BEGIN);
        for (run, (later, takes)) in (0_u64..).zip(&runs) {
            begins = begins + hours(20) + mins(*later);
            timeline.push((begins, Some((true, run))));
            timeline.push((begins + mins(*takes), Some((false, run))));
        }
        let mut downtimes = downtimes.into_iter();
        let mut downtime = None;
        for (when, what) in timeline {
            let (from, to) = *downtime.get_or_insert_with(|| next_downtime(&mut downtimes, world.now));
            if from <= when {
                world.advance_to(from);
                world.down_for(to.since(from));
                downtime = Some(next_downtime(&mut downtimes, to));
            }
            if world.now > when {
                continue;
            }
            world.advance_to(when);
            match what {
                None => world.success(),
                Some((true, run)) => world.start_run(rids, run),
                Some((false, run)) => world.finish_run(rids, run),
            }
            prop_assert!(world.incidents.is_empty(), "{:?}", world.incidents);
        }
    }
}

/// Returns the next coordinator downtime, from a delay after `after` and a length in minutes.
fn next_downtime(downtimes: &mut impl Iterator<Item = (u64, u64)>, after: Time) -> (Time, Time) {
    match downtimes.next() {
        Some((later, length)) => (after + mins(later), after + mins(later + length)),
        None => (Time::FAR_FUTURE, Time::FAR_FUTURE),
    }
}
