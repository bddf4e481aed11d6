//! Adjusts deadlines for coordinator downtime and backward clock steps.
//!
//! A ping that could not be received must not cause an alert. A short downtime postpones the
//! affected deadlines by its length, to allow for retries. A long one within a ping's window marks
//! the miss as `unobserved`. A run that may have ended in it gets its time limit again, and is then
//! `unobserved` too. A deadline that expired before the downtime still alerts.
//!
//! Short downtimes accumulate until the next ping. Beyond [`MOVED_MAX`], they count as long ones,
//! whose misses are reported. Separate long downtimes excuse at most two misses in a row, and runs at
//! most twice between results, so that they cannot suppress alerts forever.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::expecting::DOWNTIME_GAP_MIN;
use super::{HeartbeatState, RecordCounter};
use crate::heartbeat::interface::{Downtime, Effect, Unobserved};
use crate::heartbeat::{DOWNTIME_SHORT_MAX, MOVED_MAX};

/// How many separate downtimes between two results can excuse runs.
const EXCUSES_MAX: u32 = 2;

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
        self.postpone_relapse(downtime);
        if self.is_failing() {
            return;
        }
        if self.missed_after().is_some_and(|d| d < downtime.from) {
            // First excuse the miss from the previous downtime. This downtime affects the next
            // ping.
            self.excuse_miss(effects);
        }
        let (Some(awaited), Some(deadline)) = (self.expected_ping(), self.deadline()) else {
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
        let window = self.expected_ping().map(|it| it.due.since(it.opens));
        let allowed = self.every().or(window).unwrap_or_default() + self.heartbeat.spec.grace;
        downtime.length() > DOWNTIME_SHORT_MAX
            || self.durable.deadline_extension + downtime.length() > MOVED_MAX.max(allowed / 2)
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
        self.durable.deadline_extension += by;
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
        let downtimes = self.downtimes_with(downtime);
        let mut has_excused = false;
        for run in self.durable.runs.iter_mut().filter(|run| !run.overrun) {
            let until = max_run.map(|max_run| run.started + max_run + run.extra_grace);
            if !downtime.touches(run.started, until.unwrap_or(Time::FAR_FUTURE)) {
                continue;
            }
            if !is_long {
                run.extra_grace += downtime.length();
            } else if downtimes <= EXCUSES_MAX {
                // Without a limit, a run that is already excused gains nothing.
                has_excused |= max_run.is_some() || !run.end_may_be_lost;
                run.end_may_be_lost = true;
                run.extra_grace = run.extra_grace.max(downtime.to.since(run.started));
            }
            self.unsaved = true;
        }
        if has_excused {
            let state = self.disruptions_mut();
            state.downtime = Some(Downtime {
                stepped: Duration::ZERO,
                ..downtime
            });
            state.downtimes = downtimes;
        }
    }

    /// The number of separate downtimes that have excused runs since the last result, if this one does too.
    fn downtimes_with(&self, downtime: Downtime) -> u32 {
        self.disruptions().map_or(1, |state| {
            let is_separate = state
                .downtime
                .is_none_or(|it| downtime.from > it.to + DOWNTIME_GAP_MIN);
            (state.downtimes + u32::from(is_separate)).max(1)
        })
    }

    /// Drops a run that has reached its limit, but whose result may have been lost. The heartbeat is
    /// unobserved until it has pinged since the downtime.
    pub(super) fn excuse_run(&mut self, index: usize, limit: Time, effects: &mut Vec<Effect>) {
        let run = self.durable.runs.remove(index);
        self.unsaved = true;
        // Older data formats did not store the downtime.
        let downtime = self
            .disruptions()
            .and_then(|it| it.downtime)
            .unwrap_or(Downtime {
                from: run.started,
                to: run.started + run.extra_grace,
                stepped: Duration::ZERO,
            });
        if self.newest < downtime.to && self.durable.unobserved.is_none() {
            self.durable.unobserved = Some(Unobserved {
                due: limit,
                downtime,
            });
            effects.push(Effect::Unobserved);
            // A later downtime can still excuse the next ping.
            self.durable.downtime.take_if(|it| it.to <= downtime.to);
            self.update_expected_ping();
        }
    }

    /// Shifts the timestamps after a backward clock step, preserving their ages. Must precede any
    /// ping that was read after the step.
    pub(super) fn set_back(&mut self, by: Duration, now: Time) {
        let durable = &mut self.durable;
        let back = |at: &mut Time| *at = (*at - by).min(now);
        for at in self.disruptions.iter_mut().flat_map(|it| it.times()) {
            *at = *at - by;
        }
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
        if let Some(verdict_at) = &mut self.durable.last_finished_at {
            // Preserve the order relative to the starts of runs.
            *verdict_at = (*verdict_at - by).min(now);
        }
        self.unsaved = true;
        self.update_expected_ping();
    }
}
