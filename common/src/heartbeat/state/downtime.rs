//! What our own downtime and a clock that was set back do to deadlines.
//!
//! A ping that could not come in is not held against a job. A short downtime moves the deadlines
//! that it touches by its length: a ping that is tried again comes a little later. A long one in
//! the span in which a ping was due makes its absence `unobserved`; a run that may have ended in it
//! gets its whole time again. A deadline that was over before the downtime alarms as ever.
//!
//! Short ones add up until the next ping, yet not without end: one after another would silence a
//! job for ever, and nobody would be told. Beyond [`MOVED_MAX`] a short one counts as a long one,
//! and a miss that it excuses is listed.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{HeartbeatState, Numbers};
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
        self.spare_runs(downtime);
        if self.durable.incidents.open.is_some() || self.durable.muted {
            return;
        }
        if self.missed_after().is_some_and(|d| d < downtime.from) {
            // The former downtime's miss is due; what is awaited after it is what this one touches.
            self.excuse(effects);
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
                // Of a period only so much has passed as really did.
                self.move_deadline(downtime.stepped, now.min(downtime.to), effects);
            }
        } else if downtime.touches(counted_from, deadline) {
            if downtime.touches(awaited.opens, deadline) {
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

    /// A run without a limit is spared, too: that no end came in says nothing.
    fn spare_runs(&mut self, downtime: Downtime) {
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

    /// Everything that deadlines are counted from is as long ago as before, by the clock as it is
    /// now. To be put before any ping that was read after the clock was set.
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
            // Else the next incident would begin ahead of the clock.
            back(ended);
        }
        for run in &mut durable.runs {
            back(&mut run.started);
        }
        let unobserved = durable.unobserved.as_mut().map(|miss| &mut miss.downtime);
        for downtime in durable.downtime.as_mut().into_iter().chain(unobserved) {
            back(&mut downtime.from);
            back(&mut downtime.to);
        }
        // What is ahead of the clock now would hide the pings to come, also after a restart.
        if let Some(ping) = &mut durable.last_ping {
            ping.at = ping.at.min(now);
        }
        durable.last_success = durable.last_success.map(|at| at.min(now));
        self.newest = self.newest.min(now);
        self.numbers = Numbers::default();
        if let Some(said) = &mut self.durable.last_verdict {
            // Runs that began after it still do.
            *said = (*said - by).min(now);
        }
        self.unsaved = true;
        self.expect();
    }
}
