//! Adjusts deadlines for coordinator downtime and backward clock steps.
//!
//! A ping that could not be received must not cause an alert. A short downtime postpones the
//! affected deadlines by its length, to allow for retries. A long one within a ping's window marks
//! the miss as `unobserved`, and restarts the time limit of runs that may have ended in it. A
//! deadline that expired before the downtime still alerts.
//!
//! Short downtimes accumulate until the next ping. Beyond [`MOVED_MAX`], they count as long ones,
//! whose misses are reported. Separate long downtimes excuse at most two misses in a row, so that
//! they cannot suppress alerts forever.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{HeartbeatState, RecordCounter};
use crate::heartbeat::interface::{Downtime, Effect};
use crate::heartbeat::{DOWNTIME_SHORT_MAX, MOVED_MAX};

impl HeartbeatState {
    pub(super) fn apply_downtime(
        &mut self,
        downtime: Downtime,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        if downtime.to <= downtime.from {
            return;
        }
        self.extend_runs(downtime);
        if self.durable.incidents.open.is_some() || self.durable.muted {
            return;
        }
        if self.missed_after().is_some_and(|d| d < downtime.from) {
            // First excuse the miss from the previous downtime. This downtime affects the next
            // ping.
            self.excuse_miss(effects);
        }
        let (Some(awaited), Some(deadline)) = (self.awaited(), self.deadline()) else {
            return;
        };
        let counted_from = self.every().map_or(awaited.opens, |e| awaited.due - e);
        if self.counts_as_long(downtime) {
            if downtime.touches(awaited.opens, deadline) {
                self.durable.downtime = Some(Downtime {
                    stepped: Duration::ZERO,
                    ..downtime
                });
                self.unsaved = true;
            } else if self.every().is_some() && downtime.touches(counted_from, deadline) {
                // A forward clock step must not shorten the interval.
                self.move_deadline(downtime.stepped, now.min(downtime.to), effects);
            }
        } else if downtime.touches(counted_from, deadline) {
            if downtime.touches(awaited.due - DOWNTIME_SHORT_MAX, deadline) {
                self.record_short(downtime);
            }
            self.move_deadline(downtime.length(), now.min(downtime.to), effects);
        }
    }

    /// Whether a downtime is too long to extend the deadline by, and therefore excuses a miss.
    pub(super) fn counts_as_long(&self, downtime: Downtime) -> bool {
        let window = self.awaited().map(|it| it.due.since(it.opens));
        let allowed = self.every().or(window).unwrap_or_default() + self.heartbeat.spec.grace;
        downtime.length() > DOWNTIME_SHORT_MAX
            || self.durable.moved + downtime.length() > MOVED_MAX.max(allowed / 2)
    }

    /// Merges downtimes in quick succession, because together they can use up a job's retries.
    fn record_short(&mut self, downtime: Downtime) {
        let from = match self.durable.downtime {
            Some(previous) if downtime.from <= previous.to + DOWNTIME_SHORT_MAX => previous.from,
            Some(previous) if self.counts_as_long(previous) => return,
            Some(_) | None => downtime.from,
        };
        self.durable.downtime = Some(Downtime {
            from,
            to: downtime.to,
            stepped: Duration::ZERO,
        });
    }

    fn move_deadline(&mut self, by: Duration, now: Time, effects: &mut Vec<Effect>) {
        if by.is_zero() {
            return;
        }
        self.durable.moved += by;
        self.unsaved = true;
        self.refresh(now, effects);
    }

    /// Extends the runs that overlap the downtime. This includes runs without a limit, whose end
    /// ping may also be lost.
    fn extend_runs(&mut self, downtime: Downtime) {
        let is_long = downtime.length() > DOWNTIME_SHORT_MAX;
        let max_run = self.heartbeat.spec.max_run;
        if max_run.is_none() && !is_long {
            return;
        }
        for run in self.durable.runs.iter_mut().filter(|run| !run.overrun) {
            let until = max_run.map(|max_run| run.started + max_run + run.spared);
            if !downtime.touches(run.started, until.unwrap_or(Time::FAR_FUTURE)) {
                continue;
            }
            run.end_may_be_lost |= is_long;
            match is_long {
                true => run.spared = run.spared.max(downtime.to.since(run.started)),
                false => run.spared += downtime.length(),
            }
            self.unsaved = true;
        }
    }

    /// Shifts the timestamps after a backward clock step, preserving their ages. Must precede any
    /// ping that was read after the step.
    pub(super) fn set_back(&mut self, by: Duration, now: Time) {
        let durable = &mut self.durable;
        let back = |at: &mut Time| *at = (*at - by).min(now);
        if let Some(anchor) = &mut durable.anchor {
            back(anchor);
        }
        if let Some(since) = &mut durable.since {
            back(since);
        }
        if let Some(ended) = &mut durable.incidents.last_ended_at {
            // Otherwise, the next incident would start in the future.
            back(ended);
        }
        for run in &mut durable.runs {
            back(&mut run.started);
        }
        if let Some(miss) = &mut durable.unobserved {
            back(&mut miss.due);
        }
        let unobserved = durable.unobserved.as_mut().map(|miss| &mut miss.downtime);
        for downtime in durable.downtime.as_mut().into_iter().chain(unobserved) {
            back(&mut downtime.from);
            back(&mut downtime.to);
        }
        // A future timestamp would make new pings look outdated, even after a restart.
        if let Some(ping) = &mut durable.last_ping {
            ping.at = ping.at.min(now);
        }
        durable.last_success = durable.last_success.map(|at| at.min(now));
        self.newest = self.newest.min(now);
        self.numbers = RecordCounter::default();
        if let Some(verdict_at) = &mut self.durable.last_verdict {
            // Preserve the order relative to the starts of runs.
            *verdict_at = (*verdict_at - by).min(now);
        }
        self.unsaved = true;
        self.update_awaited();
    }
}
