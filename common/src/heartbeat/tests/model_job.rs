//! Drives a model job for a month. The oracle uses only the job's own record of its runs.

use proptest::prelude::*;

use super::*;

const MONTH: Duration = Duration::from_hours(31 * 24);
/// A relapse waits for ten minutes, and for at most ten more after a coordinator downtime.
const NOTIFIED_WITHIN: Duration = Duration::from_mins(21);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Ending {
    Succeeds,
    Fails,
    IsKilled,
    /// It succeeds during a downtime that outlasts its retries.
    IsLost,
}

#[derive(Clone, Copy, Debug)]
struct Run {
    /// How many seconds after its scheduled time it starts.
    delay: u64,
    /// Its duration, in percent of the longest.
    length: u32,
    ending: Ending,
    /// Whether responses are lost, so that it sends each ping twice.
    repeats_pings: bool,
    /// Whether a short restart of the coordinator delays its pings.
    meets_restarts: bool,
    /// Whether someone starts the job again after its result, and interrupts that run.
    is_repeated_manually: bool,
}

fn run() -> impl Strategy<Value = Run> {
    let ending = prop_oneof![
        10 => Just(Ending::Succeeds),
        2 => Just(Ending::Fails),
        3 => Just(Ending::IsKilled),
        3 => Just(Ending::IsLost),
    ];
    let rarely = || prop::bool::weighted(0.1);
    (0..5_u64, 1..=100_u32, ending, rarely(), rarely(), rarely()).prop_map(
        |(delay, length, ending, repeats_pings, meets_restarts, is_repeated_manually)| Run {
            delay,
            length,
            ending,
            repeats_pings,
            meets_restarts,
            is_repeated_manually,
        },
    )
}

struct Job {
    world: World,
    /// Whether it runs often enough to count as flapping.
    can_flap: bool,
    /// When its current failure became detectable.
    failing_since: Option<Time>,
    recovered_at: Time,
}

impl Job {
    fn ping(&mut self, run: Run, signal: Signal, rid: Option<&str>) {
        if run.meets_restarts {
            self.world.restart();
            self.world.down_for(secs(8));
        }
        self.verify();
        self.world.send_for_run(signal, rid);
        if run.repeats_pings {
            self.world.advance(secs(1));
            self.world.send_for_run(signal, rid);
        }
    }

    fn fail(&mut self) {
        self.failing_since.get_or_insert(self.world.now);
    }

    /// A failure counts as downtime and pages once. Only flapping lets a short one go without a page.
    fn verify(&mut self) {
        let (now, open) = (self.world.now, self.world.state.incident());
        let is_down = open.is_some_and(|it| it.up_since().is_none());
        assert_eq!(is_down, self.failing_since.is_some(), "at {now}");
        let transitions = self.world.incidents.iter().flat_map(|it| &it.transitions);
        let pages = transitions.filter(|it| {
            it.at > self.recovered_at && (it.kind == TransitionKind::Opened || it.is_relapse())
        });
        let allowed = match self.failing_since {
            None => 0..=0,
            Some(since) if self.can_flap && now < since + NOTIFIED_WITHIN => 0..=1,
            Some(_) => 1..=1,
        };
        assert!(allowed.contains(&pages.count()), "at {now}");
        let hold = if self.can_flap {
            mins(21)
        } else {
            Duration::ZERO
        };
        assert!(
            is_down || open.is_none() || now < self.recovered_at + hold,
            "at {now}"
        );
        self.world.incidents.retain(Incident::is_open);
    }
}

fn simulate(draft: &HeartbeatDraft, period: Duration, has_run_ids: bool, runs: &[Run]) {
    let begin = at("2026-11-01T00:00:00Z");
    let mut job = Job {
        world: World::begin(draft, begin),
        can_flap: period < hours(1),
        failing_since: None,
        recovered_at: begin,
    };
    job.world.success();
    let longest = draft.max_run.map_or(period / 2, |limit| limit * 2 / 3);
    let (mut is_unfinished, mut lost_in_a_row) = (false, 0);
    for (number, &run) in (1..)
        .take_while(|n| period * *n < MONTH)
        .zip(runs.iter().cycle())
    {
        let rid = has_run_ids.then(|| number.to_string());
        job.world
            .advance_to(begin + period * number + secs(run.delay));
        job.ping(run, Signal::Start, rid.as_deref());
        if is_unfinished {
            job.fail();
        }
        job.verify();
        job.world.advance(longest * run.length / 100);
        match run.ending {
            Ending::Succeeds => {
                job.ping(run, Signal::Success, rid.as_deref());
                if job.failing_since.take().is_some() {
                    job.recovered_at = job.world.now;
                }
                lost_in_a_row = 0;
            }
            Ending::Fails => {
                job.ping(run, Signal::Exit(1), rid.as_deref());
                job.fail();
                lost_in_a_row = 0;
            }
            Ending::IsKilled => {}
            Ending::IsLost => {
                job.world.restart();
                job.world.down_for(secs(45));
                lost_in_a_row += 1;
            }
        }
        job.verify();
        is_unfinished = run.ending == Ending::IsKilled || lost_in_a_row > 2;
        let has_result = matches!(run.ending, Ending::Succeeds | Ending::Fails);
        if let Some(limit) = draft.max_run {
            job.world.advance(limit + secs(1));
            if is_unfinished {
                job.fail();
            }
            job.verify();
        } else if run.is_repeated_manually && has_result && draft.every.is_none() {
            job.world.advance(secs(1));
            let rid = rid.map(|it| format!("manual-{it}"));
            job.world.send_for_run(Signal::Start, rid.as_deref());
        }
    }
}

/// A cron job whose runs are skipped, or else end this many seconds before the next is due.
fn simulate_long_runs(draft: &HeartbeatDraft, period: Duration, runs: &[Option<u64>]) {
    let begin = at("2026-11-01T00:00:00Z");
    let mut world = World::begin(draft, begin);
    world.success();
    for (number, margin) in (1..).zip(runs) {
        let due = begin + period * number;
        world.advance_to(due + secs(1));
        if let Some(margin) = margin {
            world.send(Signal::Start);
            world.advance_to(due + period - secs(*margin));
            world.success();
            world.restart();
        } else {
            world.advance_to(due + world.heartbeat.spec.grace + secs(1));
        }
        assert_eq!(
            world.state.incident().is_some(),
            margin.is_none(),
            "run {number}"
        );
    }
}

#[test]
fn a_run_that_outlasts_its_due_time_or_starts_early_satisfies_that_due_time() {
    let draft = HeartbeatDraft {
        max_run: Some(hours(2)),
        ..cron("@hourly", "UTC")
    };
    let begin = at("2026-11-01T00:00:00Z");
    // The minutes of the start and the result, and the hour of the next expected run.
    for (start, end, next) in [(30, 57, 2), (57, 58, 2), (60, 125, 3), (60, 178, 3)] {
        let mut world = World::begin(&draft, begin);
        world.success();
        for (minute, signal) in [(start, Signal::Start), (end, Signal::Success)] {
            world.advance_to(begin + mins(minute));
            world.send(signal);
        }
        let due = world.state.status_summary().due;
        assert_eq!(due, Some(begin + hours(next)), "{start} {end}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4, max_shrink_iters: 50, ..ProptestConfig::default() })]

    #[test]
    fn a_skipped_run_alerts_however_long_the_previous_one_took(
        runs in prop::collection::vec(prop::option::weighted(0.7, 1..600_u64), 50),
    ) {
        for (period, expression) in [(hours(1), "@hourly"), (hours(24), "@daily")] {
            for max_run in [None, Some(period)] {
                simulate_long_runs(&HeartbeatDraft { max_run, ..cron(expression, "UTC") }, period, &runs);
            }
        }
    }

    #[test]
    fn a_job_alerts_exactly_when_its_own_record_shows_a_failure(
        runs in prop::collection::vec(run(), 200..400),
    ) {
        for (period, expression) in [(mins(15), "*/15 * * * *"), (hours(1), "@hourly"), (hours(24), "@daily")] {
            for schedule in [every(period), cron(expression, "UTC")] {
                for (max_run, has_run_ids) in [(None, false), (None, true), (Some(period / 3), true)] {
                    let draft = HeartbeatDraft { grace: Some(period / 10), max_run, ..schedule.clone() };
                    simulate(&draft, period, has_run_ids, &runs);
                }
            }
        }
    }
}
