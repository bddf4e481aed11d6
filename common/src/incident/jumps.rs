//! Splits an incident's outages at clock jumps. The incident stays open and keeps its published
//! times, which can then belong to different clocks.
//!
//! Each jump converts the outages so far into fixed periods. Only the transitions and up spans that
//! follow are interpreted later, so no calculation compares the times of two clocks.

use vigilmon_model::time::Time;

use super::{Incident, Scope, Transition};
use crate::uptime::{ClockJump, MARK_EVERY, Span, Spans, since_last_jump};

/// Above this limit, the shortest periods are dropped. Merging two would cover the time in between.
const OUTAGES_MAX: usize = 512;

/// What an incident records about the clock jumps that it has spanned.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Jumps {
    /// The outages before the last jump.
    pub outages: Spans,
    /// The number of the last transition before that jump.
    pub seq: u32,
    /// The time before the jump.
    pub left_at: Time,
    /// The time after the jump.
    pub resumed_at: Time,
    /// When the incident ended. Unlike the published end, it can precede the incident's start.
    pub ended_at: Option<Time>,
}

impl Incident {
    /// The start of the incident, or its continuation after the last clock jump.
    pub(crate) fn counted_from(&self) -> Time {
        let jumps = self.latest.jumps.as_ref();
        jumps.map_or(self.started_at, |it| it.resumed_at)
    }

    /// The time of a transition, limited so that it precedes everything after a later clock jump.
    pub(crate) fn time_of(&self, transition: &Transition) -> Time {
        let later_jump = self
            .latest
            .jumps
            .as_ref()
            .filter(|it| transition.seq <= it.seq);
        later_jump.map_or(transition.at, |it| {
            transition.at.min(it.resumed_at.moved(-1))
        })
    }

    /// Ends the outage of an open incident at a jump, and continues it afterward.
    pub fn split_at(&mut self, jump: ClockJump) {
        let recent = since_last_jump(self).into_iter().map(|(from, to)| Span {
            from,
            to: to.unwrap_or(jump.from),
        });
        // The previous jump stays in place, because `resume` needs it to date the transitions.
        let earlier = self.latest.jumps.iter().flat_map(|it| it.outages.clone());
        let mut outages: Vec<Span> = earlier.chain(recent).collect();
        for outage in &mut outages {
            // A restart ends an outage with its minute. The clock has returned within that minute.
            if outage.from < jump.to && outage.to.since(jump.to) <= MARK_EVERY {
                outage.to = outage.to.min(jump.to);
            }
        }
        outages.sort_by_key(|it| std::cmp::Reverse(it.length()));
        outages.truncate(OUTAGES_MAX);
        self.resume(outages.into_iter().collect(), self.seq(), jump);
    }

    /// Applies a start to an open incident, and returns whether it changed. `recorded_until` and
    /// `jump` come from the uptime log.
    pub fn split_at_start(
        &mut self,
        recorded_until: Time,
        jump: Option<ClockJump>,
        now: Time,
    ) -> bool {
        match (&self.latest.jumps, jump) {
            // The previous start split the incident, but failed before it stored its own time.
            (Some(jumps), _) if jumps.left_at == recorded_until => {
                let repeated = ClockJump {
                    steady_since: recorded_until,
                    from: recorded_until,
                    to: jump.map_or(now, |it| it.to),
                };
                self.resume(jumps.outages.clone(), jumps.seq, repeated);
            }
            (_, Some(jump)) => self.split_at(jump),
            (_, None) => return false,
        }
        true
    }

    /// Splits an incident that was opened after `jump`, if its start was dated before it. That is the
    /// case for a deadline or a wait for `down_after` that began under the previous clock.
    pub fn split_onset_at(&mut self, jump: ClockJump) {
        if self.latest.jumps.is_some() || self.started_at >= jump.to {
            return;
        }
        let is_global = self.transitions.first().map(|it| it.scope) == Some(Scope::Global);
        let before = (is_global && !jump.is_backward()).then_some(Span {
            from: self.started_at.max(jump.steady_since),
            to: jump.from.min(self.ended_at.unwrap_or(Time::FAR_FUTURE)),
        });
        self.resume(before.into_iter().collect(), 0, jump);
    }

    fn resume(&mut self, outages: Spans, seq: u32, jump: ClockJump) {
        let was_unreported = self.unreported_until().is_some();
        self.up_spans.forget_after(jump.to);
        self.latest.jumps = Some(Jumps {
            outages,
            seq,
            left_at: jump.from,
            resumed_at: jump.to,
            ended_at: self.ended_at.map(|at| at.max(jump.to)),
        });
        // The start of the relapse was forgotten, so an empty span dates it at the jump.
        if was_unreported && self.unreported_until().is_none() {
            self.up_spans.ended.push((jump.to, jump.to));
        }
    }
}
