//! Tracks the starts and ends of runs. A run is abandoned as never finished if:
//!
//! - another run starts with the same ID;
//! - it is the oldest of more than `RUNS_MAX` open runs, and can no longer cause an alert;
//! - it has overrun or is outdated, and a later run succeeds;
//! - it has no time limit, and a later run resolves the incident that covers it.
//!
//! A run without a limit is outdated once a ping expected from its start would be missed. An
//! incident covers the runs that began while it was open, and an overrun incident also covers
//! earlier ones. Covered runs open no further incident. Those with a limit stay open until it
//! expires, because they may still finish.

use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::HeartbeatState;
use crate::heartbeat::interface::OpenRun;
use crate::heartbeat::{PINGS_KEPT, Ping, RUNS_MAX, Signal, TIMED_RUNS_MAX, UNTRACKED};

impl HeartbeatState {
    /// Starts or ends the ping's run. Returns the number of open runs that began before the ended
    /// one.
    pub(super) fn update_runs(&mut self, ping: &Ping, is_newest: bool) -> usize {
        if let Some(index) = self.run_ended_by(ping) {
            let run = self.durable.runs.remove(index);
            self.durable.last_run = Some(ping.at.since(run.started));
            return index;
        }
        if ping.shared || ping.signal != Signal::Start {
            return 0;
        }
        if !is_newest {
            // The run's end may already have been applied.
            return 0;
        }
        let known = self.durable.runs.iter().position(|run| run.rid == ping.rid);
        if let Some(index) = known.or_else(|| self.evictable(ping.at)) {
            self.abandon_run(index, ping);
        }
        let mut rid = ping.rid.clone();
        let runs = &self.durable.runs;
        if runs.len() >= TIMED_RUNS_MAX {
            // Dropping the run could hide an overrun. The placeholder overruns in its place.
            rid = Some(UNTRACKED.into());
            if runs.iter().any(|run| run.rid == rid) {
                return 0;
            }
        }
        self.durable.runs.push(OpenRun {
            rid,
            n: ping.n,
            started: ping.at,
            extra_grace: std::time::Duration::ZERO,
            end_may_be_lost: false,
            overrun: false,
            is_reported: false,
        });
        0
    }

    /// The index of the open run that a ping ends.
    pub(super) fn run_ended_by(&self, ping: &Ping) -> Option<usize> {
        let runs = &self.durable.runs;
        let index = runs.iter().position(|run| run.rid == ping.rid)?;
        // The previous run's end may arrive after this run's start.
        (!ping.shared && ping.signal != Signal::Start && runs[index].started <= ping.at)
            .then_some(index)
    }

    /// The run to abandon before another is added: the oldest, if there are too many and it cannot
    /// cause an alert.
    fn evictable(&self, now: Time) -> Option<usize> {
        let durable = &self.durable;
        let oldest = durable.runs.first()?;
        let is_reported = oldest.overrun || self.is_failing() && self.exceeds_limit(oldest, now);
        let can_alert =
            self.heartbeat.spec.max_run.is_some() && !self.heartbeat.paused && !is_reported;
        (durable.runs.len() >= RUNS_MAX && !can_alert).then_some(0)
    }

    /// Abandons stale runs among the first `earlier`, after a later run has succeeded. `resolves`
    /// is whether that success resolves the open incident.
    pub(super) fn abandon_stale_runs(&mut self, earlier: usize, ping: &Ping, resolves: bool) {
        let incident = self.incident().filter(|_| resolves && self.is_failing());
        let covered_from = incident.map(|incident| {
            let is_overrun = incident.failure_reason().code == ReasonCode::HeartbeatOverrun;
            if is_overrun {
                Time::EPOCH
            } else {
                incident.failing_since()
            }
        });
        if covered_from.is_some() {
            self.mark_overruns(ping.at);
        }
        for index in (0..earlier).rev() {
            let run = &self.durable.runs[index];
            let is_covered = covered_from.is_some_and(|from| run.started >= from);
            let is_limited = self.heartbeat.spec.max_run.is_some();
            if run.overrun || is_covered && !is_limited || self.is_outdated(run, ping.at) {
                self.abandon_run(index, ping);
            } else {
                self.durable.runs[index].is_reported |= is_covered;
            }
        }
    }

    fn abandon_run(&mut self, index: usize, ping: &Ping) {
        let durable = &mut self.durable;
        let run = durable.runs.remove(index);
        durable.never_finished += 1;
        let kept = u64::try_from(PINGS_KEPT).unwrap_or(u64::MAX);
        durable.abandoned_starts.retain(|n| n + kept > ping.n);
        durable.abandoned_starts.push(run.n);
    }

    /// Marks the runs that have exceeded their limit, so that they open no incident later.
    pub(super) fn mark_overruns(&mut self, now: Time) {
        for index in 0..self.durable.runs.len() {
            let is_over = self.exceeds_limit(&self.durable.runs[index], now);
            self.durable.runs[index].overrun |= is_over;
        }
    }

    /// Whether a run has exceeded its limit, regardless of its `overrun` flag.
    pub(super) fn exceeds_limit(&self, run: &OpenRun, now: Time) -> bool {
        self.run_limit(run).is_some_and(|limit| now > limit)
    }

    fn is_outdated(&self, run: &OpenRun, now: Time) -> bool {
        let spec = &self.heartbeat.spec;
        if spec.max_run.is_some() {
            return false;
        }
        let awaited = self.expected_ping_after(run.started + run.extra_grace);
        awaited.is_some_and(|awaited| now > awaited.due + spec.grace)
    }
}
