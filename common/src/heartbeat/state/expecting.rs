//! Calculates the next expected ping and its deadline, and fires expired deadlines.
//!
//! | Schedule | Due time                                    | Window in which downtime excuses a miss |
//! |----------|---------------------------------------------|-----------------------------------------|
//! | interval | anchor + every                              | the second half of anchor … due + grace |
//! | cron     | the first whose window opens after `anchor` | opens … due + grace                     |
//!
//! The anchor is usually the last ping. After an unobserved miss, the end of the downtime replaces
//! it. After a long cron run, it is the instant before the next window opens. An open run with a time
//! limit suspends the deadline until it ends or overruns. Repeated starts cannot suspend it for longer
//! than one run could.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::incident::Cause;
use crate::heartbeat::interface::{Downtime, Effect, OpenRun, Unobserved};
use crate::heartbeat::{HeartbeatStatus, Schedule};

/// How long the coordinator must be available for the next downtime to count as another one.
pub(super) const DOWNTIME_GAP_MIN: Duration = Duration::from_mins(5);

/// How long a job that stays silent cannot alert after a forced resolution, however often it should run.
const MUTED_FOR: Duration = Duration::from_hours(1);

/// The ping that is expected next, or is overdue.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct ExpectedPing {
    /// The start of the ping's window. For a cron schedule, earlier pings do not count.
    pub(super) opens: Time,
    pub(super) due: Time,
}

impl ExpectedPing {
    /// No ping is expected. An `Option` would make every heartbeat 8 bytes larger.
    pub(super) const NEVER: Self = Self {
        opens: Time::FAR_FUTURE,
        due: Time::FAR_FUTURE,
    };
}

impl HeartbeatState {
    #[must_use]
    pub const fn last_success(&self) -> Option<Time> {
        self.durable.last_success
    }

    pub(super) fn expected_ping(&self) -> Option<ExpectedPing> {
        Some(self.expected_ping).filter(|awaited| *awaited != ExpectedPing::NEVER)
    }

    /// Recalculates the next expected ping.
    pub(super) fn update_expected_ping(&mut self) {
        let durable = &self.durable;
        let awaited = durable.anchor.and_then(|anchor| {
            let available_at = durable.unobserved.map_or(anchor, |miss| miss.downtime.to);
            self.expected_ping_after(anchor.max(available_at))
        });
        self.expected_ping = awaited.unwrap_or(ExpectedPing::NEVER);
    }

    /// The next expected ping, counted from `from`.
    pub(super) fn expected_ping_after(&self, from: Time) -> Option<ExpectedPing> {
        match &self.heartbeat.spec.schedule {
            Schedule::Every(every) => Some(ExpectedPing {
                opens: from + (*every + self.heartbeat.spec.grace) / 2,
                due: from + *every,
            }),
            Schedule::Cron(cron) => cron.expected_after(from).map(|expected| ExpectedPing {
                opens: expected.opens,
                due: expected.at,
            }),
        }
    }

    /// Advances to the next expected ping, and discards the previous one's downtime adjustments.
    pub(super) fn reset_expected_ping(&mut self) {
        self.durable.deadline_extension = Duration::ZERO;
        self.durable.downtime = None;
        self.update_expected_ping();
    }

    /// Restarts the schedule from `now` if a crash separated an edit from its state update, because
    /// the schedule may have changed.
    pub(super) fn recover_interrupted_edit(&mut self, now: Time) {
        let (recorded, version) = (self.durable.version, self.heartbeat.version);
        self.durable.version = version;
        if recorded == 0 || recorded == version {
            return;
        }
        self.mark_overruns(now);
        if self.durable.anchor.is_some() {
            self.durable.anchor = Some(now);
            self.durable.deadline_extension = Duration::ZERO;
            self.durable.downtime = None;
        } else {
            // The heartbeat was resumed.
            self.durable.runs.clear();
        }
    }

    /// Ensures that there is an anchor exactly if alerts are armed. With `alarm_before_first_ping`,
    /// it starts at the last save, which created, resumed or restored the heartbeat.
    pub(super) fn repair_anchor(&mut self) {
        let heartbeat = &self.heartbeat;
        let durable = &mut self.durable;
        let pinged = durable.last_ping.is_some();
        if heartbeat.paused || !(pinged || heartbeat.spec.alarm_before_first_ping) {
            durable.anchor = None;
        } else {
            let pinged_at = durable.last_ping.map(|ping| ping.at);
            durable.anchor.get_or_insert(match pinged_at {
                Some(at) => heartbeat.updated_at.max(at),
                None => heartbeat.updated_at,
            });
        }
    }

    /// The end of the expected ping's grace period.
    pub(super) fn deadline(&self) -> Option<Time> {
        let awaited = self.expected_ping()?;
        Some(awaited.due + self.heartbeat.spec.grace + self.durable.deadline_extension)
    }

    /// The time after which the expected ping is late.
    pub(super) fn late_from(&self) -> Option<Time> {
        let awaited = self
            .expected_ping()
            .filter(|_| !self.is_deadline_suspended())?;
        Some(awaited.due + self.durable.deadline_extension)
    }

    /// The time after which the expected ping is missed: its deadline, plus the run time limit
    /// while a run is in progress. Only repeatedly abandoned runs reach the extended deadline.
    pub(super) fn missed_after(&self) -> Option<Time> {
        let running = self.durable.runs.iter().filter(|run| !run.overrun);
        let held = match (
            running.map(|run| run.extra_grace).max(),
            self.heartbeat.spec.max_run,
        ) {
            (Some(extra_grace), Some(max_run)) => max_run + extra_grace,
            _ => Duration::ZERO,
        };
        let resolved_at = self.durable.incidents.last_ended_at;
        let muted_until = resolved_at
            .filter(|_| self.durable.muted)
            .map(|at| at + MUTED_FOR);
        Some(self.deadline()? + held).max(muted_until)
    }

    /// Whether a run that is still within its time limit suspends the deadline.
    pub(super) fn is_deadline_suspended(&self) -> bool {
        let limited = self.heartbeat.spec.max_run.is_some();
        limited && self.durable.runs.iter().any(|run| !run.overrun)
    }

    /// The time by which a run must end.
    pub(super) fn run_limit(&self, run: &OpenRun) -> Option<Time> {
        let max_run = self.heartbeat.spec.max_run?;
        Some(run.started + max_run + run.extra_grace)
    }

    /// The index and deadline of the run that must end first.
    fn first_limit(&self) -> Option<(usize, Time)> {
        self.heartbeat.spec.max_run?;
        let running = self.durable.runs.iter().enumerate();
        let limits = running
            .filter(|(_, run)| !run.overrun)
            .filter_map(|(at, run)| Some((at, self.run_limit(run)?)));
        limits.min_by_key(|(_, limit)| *limit)
    }

    /// Whether an expired deadline can open an incident or be a relapse.
    pub(super) fn can_alert(&self) -> bool {
        !self.is_failing() && !self.heartbeat.paused
    }

    /// The time after which an incident opens or a run exceeds its limit, unless a ping arrives.
    #[must_use]
    pub fn alarm_at(&self) -> Option<Time> {
        if !self.can_alert() {
            return None;
        }
        let limit = self.first_limit().map(|(_, limit)| limit);
        match (limit, self.missed_after()) {
            (Some(limit), Some(missed)) => Some(limit.min(missed)),
            (limit, missed) => limit.or(missed),
        }
    }

    /// When the alert of an incident from an old backup is [repeated](crate::notify::restored), unless the job
    /// succeeds first: after the grace period of the first run that is due after `since`.
    #[must_use]
    pub fn restored_deadline(&self, since: Time) -> Option<Time> {
        let spec = &self.heartbeat.spec;
        self.incident()
            .filter(|it| it.scheduled.is_restored && self.is_failing())?;
        let is_running = self.durable.runs.iter().any(|run| run.started >= since);
        Some(spec.first_deadline(since)? + spec.max_run.filter(|_| is_running).unwrap_or_default())
    }

    /// The time after which a tick has an effect.
    pub(super) fn next_due(&self) -> Time {
        let flapping = self
            .held_until()
            .or(self.relapse_due_at())
            .unwrap_or(Time::FAR_FUTURE);
        let Some(alarm) = self.alarm_at() else {
            return flapping;
        };
        let alarm = alarm.min(flapping);
        match self.late_from() {
            Some(from) if !matches!(self.status, HeartbeatStatus::Late | HeartbeatStatus::Down) => {
                alarm.min(from)
            }
            _ => alarm,
        }
    }

    pub(super) fn tick(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if now <= self.wake {
            return;
        }
        // A downtime excuses at most one miss, and the next opens an incident.
        while self.step(now, effects) {}
        self.tick_flapping(now, effects);
        self.refresh(now, effects);
    }

    /// Handles one expired deadline, or returns `false`.
    fn step(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        if !self.can_alert() {
            return false;
        }
        if let Some((at, limit)) = self.first_limit().filter(|(_, limit)| now > *limit) {
            let run = &mut self.durable.runs[at];
            run.overrun = true;
            if run.is_reported {
                self.unsaved = true;
                return true;
            }
            if run.end_may_be_lost {
                self.excuse_run(at, limit, effects);
                return true;
            }
            let rid = run.rid.clone();
            let rid = rid.as_deref();
            self.fail(&Cause::Overrun { rid, limit }, now, effects);
            return true;
        }
        if self.missed_after().is_none_or(|missed| now <= missed) {
            return false;
        }
        if !self.excuse_miss(effects) {
            self.fail(&Cause::Missed, now, effects);
        }
        true
    }

    /// Marks the missed ping as unobserved if coordinator downtime explains it, or returns `false`.
    pub(super) fn excuse_miss(&mut self, effects: &mut Vec<Effect>) -> bool {
        let downtime = self.durable.downtime.filter(|it| self.counts_as_long(*it));
        let (Some(awaited), Some(downtime)) = (self.expected_ping(), downtime) else {
            return false;
        };
        if self.is_recurring(downtime) {
            return false;
        }
        self.durable.unobserved = Some(Unobserved {
            due: awaited.due,
            downtime,
        });
        self.unsaved = true;
        effects.push(Effect::Unobserved);
        self.reset_expected_ping();
        true
    }

    /// Whether two misses in a row were already excused, so that recurring downtime may be hiding a
    /// dead job. A downtime that closely follows the previous one is part of it, or a crash loop of
    /// the coordinator would alert for every job.
    fn is_recurring(&self, downtime: Downtime) -> bool {
        let Some(previous) = self.durable.unobserved else {
            return false;
        };
        let first = self
            .durable
            .anchor
            .and_then(|it| self.expected_ping_after(it));
        first.is_some_and(|first| first.due < previous.due)
            && downtime.from > previous.downtime.to + DOWNTIME_GAP_MIN
    }

    /// Clears the unobserved miss. Returns whether there was one.
    pub(super) fn forget_unobserved(&mut self, effects: &mut Vec<Effect>) -> bool {
        let was_set = self.durable.unobserved.take().is_some();
        if was_set {
            effects.push(Effect::Unobserved);
        }
        was_set
    }
}
