//! Applies a ping to a heartbeat's deadline, runs and incident.
//!
//! Every ping except `log` satisfies the due time of its window, even a failure. Only one start
//! does so until the job reports a result, or a job that always crashes would stay up forever. A
//! failure opens an incident immediately, and a success resolves it unless the job is flapping. A result
//! that arrives after a newer one, because of a slow body, does neither.
//!
//! Without a run time limit, a run is missed if it has no result when the next scheduled run starts.

use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::expecting::ExpectedPing;
use super::incident::Cause;
use crate::heartbeat::early_ends::is_late_start;
use crate::heartbeat::interface::{Effect, LastPing};
use crate::heartbeat::{EARLY_MAX, HeartbeatStatus, Ping, Schedule, Signal};

impl HeartbeatState {
    pub(super) fn on_ping(&mut self, ping: &Ping, now: Time, effects: &mut Vec<Effect>) {
        if ping.seq <= self.durable.seq {
            return;
        }
        self.durable.seq = ping.seq;
        self.durable.n = self.durable.n.max(ping.n);
        self.durable.pings = self.durable.pings.max(ping.total);
        if ping.body_kept > 0 || !self.durable.bodies.is_empty() {
            // A replayed ping's body has not been registered yet.
            drop(self.body_drops(ping));
        }
        let is_open = self.durable.runs.iter().any(|run| run.rid == ping.rid);
        if ping.signal == Signal::Log || is_late_start(&mut self.durable.early_ends, ping, is_open)
        {
            return;
        }
        let is_newest = ping.at >= self.newest;
        // Evaluate this before a new run can suspend the deadline.
        let was_late = self.late_from().is_some_and(|from| ping.at > from);
        let satisfies = self.satisfies_deadline(ping);
        let missed_run = (!satisfies).then(|| self.missed_run(ping)).flatten();
        let counts_at = self.before_next_window(ping).unwrap_or(ping.at);
        let earlier_runs = self.update_runs(ping, is_newest);
        let is_latest_result = self.record_result(ping);
        if ping.signal.is_success() {
            self.abandon_stale_runs(earlier_runs, ping, is_latest_result);
        }
        if !is_newest {
            // A newer `start` does not cancel the previous run's result.
            if is_latest_result && !self.heartbeat.paused {
                self.advance_deadline_out_of_order(ping.at);
                self.apply_signal(ping, now, effects);
            }
        } else {
            self.newest = ping.at;
            self.durable.last_ping = Some(LastPing {
                at: ping.at,
                signal: ping.signal,
            });
            self.durable.muted = false;
            let was_unobserved = self.forget_unobserved(effects);
            if !self.heartbeat.paused {
                if let Some(started) = missed_run {
                    self.fail(&Cause::Unfinished { started }, now, effects);
                    self.advance_deadline(ping.at, was_unobserved);
                }
                if !satisfies {
                    self.refresh(ping.at, effects);
                } else {
                    self.advance_deadline(counts_at, was_unobserved);
                    if is_latest_result || ping.signal == Signal::Start {
                        self.apply_signal(ping, now, effects);
                    }
                }
                if was_late && self.status == HeartbeatStatus::Up {
                    // Also covers lateness that no tick observed, as during a replay.
                    self.durable.since = Some(ping.at);
                }
            }
        }
    }

    /// The instant before a cron window opens, if the ping arrives in it before its due time and ends a run that
    /// belongs to an earlier one. Such a result is no early ping for the next run.
    fn before_next_window(&self, ping: &Ping) -> Option<Time> {
        let Schedule::Cron(cron) = &self.heartbeat.spec.schedule else {
            return None;
        };
        let started = self.durable.runs[self.run_ended_by(ping)?].started;
        let first = cron.expected_after(started.max((ping.at - EARLY_MAX).moved(-1)));
        let mut windows = std::iter::successors(first, |it| cron.expected_after(it.at));
        let window = windows.find(|it| it.at > ping.at)?;
        let own_due = *cron
            .times_after(started - self.heartbeat.spec.grace, 1)
            .first()?;
        (window.opens <= ping.at && own_due < window.at).then(|| window.opens.moved(-1))
    }

    /// Records a success or failure ping. Returns whether it is the newest result.
    fn record_result(&mut self, ping: &Ping) -> bool {
        let durable = &mut self.durable;
        if ping.signal.is_success() {
            let previous = durable.last_success;
            durable.last_success = Some(previous.map_or(ping.at, |at| at.max(ping.at)));
        }
        let is_result = ping.signal.is_success() || ping.signal.is_failure();
        let is_latest_result = is_result && durable.last_finished_at.is_none_or(|at| ping.at >= at);
        if is_latest_result {
            durable.last_finished_at = Some(ping.at);
            if self.disruptions().is_some_and(|it| it.downtimes > 0) {
                self.disruptions_mut().downtimes = 0;
            }
        }
        is_latest_result
    }

    /// Whether a ping can satisfy the deadline. A start cannot while another run since the last
    /// result is unfinished, because the job may crash every time. Runs whose end ping may be lost
    /// are exempt.
    fn satisfies_deadline(&self, ping: &Ping) -> bool {
        let durable = &self.durable;
        let is_awaited = durable.muted || durable.unobserved.is_some();
        ping.signal != Signal::Start || is_awaited || self.unfinished_since().is_none()
    }

    /// The start of the first run since the last result, except those whose end ping may be lost.
    /// A run that starts before the next cron window is an additional one, which only a run time
    /// limit reports.
    fn unfinished_since(&self) -> Option<Time> {
        let is_additional = |started: Time| {
            self.every().is_none()
                && self.heartbeat.spec.max_run.is_none()
                && (self.awaited_after_result()).is_some_and(|it| started < it.opens)
        };
        let runs = self.durable.runs.iter().filter(|run| !run.end_may_be_lost);
        runs.map(|run| run.started)
            .find(|&at| Some(at) > self.durable.last_finished_at && !is_additional(at))
    }

    /// The run that is expected after the last one with a result.
    fn awaited_after_result(&self) -> Option<ExpectedPing> {
        let result_at = self.durable.last_finished_at?;
        self.expected_ping_after(match self.every() {
            Some(_) => result_at,
            // The result of a long run can fall in the window of the next.
            None => result_at - self.durable.last_run.unwrap_or_default(),
        })
    }

    /// The start of an unfinished run, if `next` begins the next scheduled run and the grace period
    /// does not cover both.
    fn missed_run(&self, next: &Ping) -> Option<Time> {
        let spec = &self.heartbeat.spec;
        if spec.max_run.is_some() || !self.can_alert() || next.at < self.expected_ping()?.opens {
            return None;
        }
        let started = self.unfinished_since()?;
        let due = self.awaited_after_result()?.due.max(started);
        (next.at > due + spec.grace).then_some(started)
    }

    /// Advances the deadline for a result that arrived after a newer start, as if both had arrived
    /// in order.
    fn advance_deadline_out_of_order(&mut self, result_at: Time) {
        let mut starts = self.durable.runs.iter().map(|run| run.started);
        let at = starts
            .find(|started| *started > result_at)
            .unwrap_or(result_at);
        if self.durable.anchor.is_some_and(|anchor| at > anchor) {
            self.advance_deadline(at, false);
        }
    }

    /// Calculates the next deadline from a ping at `at`.
    fn advance_deadline(&mut self, at: Time, was_unobserved: bool) {
        let anchor = self.durable.anchor.map_or(at, |anchor| anchor.max(at));
        self.durable.anchor = Some(anchor);
        let is_satisfied = match self.expected_ping() {
            // A cron due time remains pending until a ping falls in its window.
            Some(awaited) if self.every().is_none() => was_unobserved || anchor >= awaited.opens,
            _ => true,
        };
        if is_satisfied {
            self.reset_expected_ping();
        }
    }

    /// Opens, updates or resolves the incident, and updates the status.
    fn apply_signal(&mut self, ping: &Ping, now: Time, effects: &mut Vec<Effect>) {
        if ping.signal.is_success() {
            if self.is_failing() {
                self.recover(ping.at, now, effects);
            }
        } else if ping.signal.is_failure() && !self.is_failing() {
            self.fail(&Cause::Failed(ping), now, effects);
        } else if ping.signal.is_failure() {
            self.failed_again(ping, effects);
        }
        let status = match self.durable.incidents.open {
            Some(_) => HeartbeatStatus::Down,
            None => HeartbeatStatus::Up,
        };
        if self.status != status {
            let (status, since) = match self.durable.incidents.open {
                Some(_) => self.status_at(ping.at),
                None => (HeartbeatStatus::Up, ping.at),
            };
            self.set_status(status, since, effects);
        }
    }
}
