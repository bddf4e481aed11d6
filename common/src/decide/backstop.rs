//! The rule that bounds every silent outage, whatever kept the other rules from notifying.
//!
//! If no agent has passed the check for the monitor's [detection bound](super::detection_bound), a
//! check is requested. If none has passed a minute later, and the monitor's latest notification does
//! not report a failure, the monitor is overdue. [`crate::fleet::unevaluated`] then notifies.
//!
//! Only passed checks are evidence here, so the rule needs nothing from the agents.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::voter::Voter;
use super::{Activity, Effect, MonitorState};

/// A failure that the monitor's own incidents do not report.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Unreported {
    /// All votes are confirmed failures, and suspended regions prevent a quorum.
    QuorumUnreachable,
    /// The monitor is overdue, and an agent has a confirmed Down vote.
    Outage,
    /// The monitor is overdue without such a vote.
    Unevaluated,
}

/// The progress of the rule.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Backstop {
    /// The start of the latest passed check, or the time at which the wait was restarted.
    since: Time,
    phase: Phase,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Phase {
    Waiting,
    Requested(Time),
    Overdue,
}

impl Backstop {
    pub(super) const fn new(since: Time) -> Self {
        Self {
            since,
            phase: Phase::Waiting,
        }
    }

    /// The rule. `wait` precedes the request for a check, and `delay` follows it.
    fn advance(self, wait: Duration, delay: Duration, is_reported: bool, now: Time) -> Self {
        let phase = match self.phase {
            _ if is_reported => Phase::Waiting,
            Phase::Waiting if now >= self.since + wait => Phase::Requested(now),
            Phase::Requested(at) if now >= at + delay => Phase::Overdue,
            Phase::Waiting | Phase::Requested(_) | Phase::Overdue => self.phase,
        };
        Self { phase, ..self }
    }

    /// Keeps a shortened wait from expiring in the past. It ends at the previous deadline, or one new
    /// wait from now if that is earlier.
    pub(super) fn keep_deadline(&mut self, shortened_by: Duration, now: Time) {
        if self.phase == Phase::Waiting {
            self.since = now.min(self.since + shortened_by);
        }
    }

    pub(super) const fn is_overdue(self) -> bool {
        matches!(self.phase, Phase::Overdue)
    }

    pub(super) const fn awaits_check(self) -> bool {
        matches!(self.phase, Phase::Requested(_))
    }

    pub(super) fn times(&mut self) -> impl Iterator<Item = &mut Time> {
        let Self { since, phase } = self;
        let requested_at = match phase {
            Phase::Requested(at) => Some(at),
            Phase::Waiting | Phase::Overdue => None,
        };
        [since].into_iter().chain(requested_at)
    }
}

impl MonitorState {
    /// The failure that a system incident must report. Cheap enough to call after each input.
    #[must_use]
    pub fn unreported(&self, now: Time) -> Option<Unreported> {
        if self.activity != Activity::Active {
            None
        } else if !self.backstop.is_overdue() {
            (self.is_quorum_unreachable() && !self.is_reported(now))
                .then_some(Unreported::QuorumUnreachable)
        } else if self.voters.iter().any(|it| self.confirms_outage(it, now)) {
            Some(Unreported::Outage)
        } else {
            Some(Unreported::Unevaluated)
        }
    }

    /// Excludes from the wait a period in which the coordinator was suspended, and could not receive
    /// results. Call it before the next input.
    pub fn skip_suspension(&mut self, duration: Duration, now: Time) {
        for at in self.backstop.times() {
            *at = now.min(*at + duration);
        }
    }

    /// Requests a check from every agent, so that the report of a monitor rests on current results.
    pub fn request_checks(&mut self, now: Time, effects: &mut Vec<Effect>) {
        for voter in 0..self.voters.len() {
            self.request_renewal(voter, now, effects);
        }
    }

    /// Restarts the wait from a passed check that started at this time.
    pub(super) fn note_pass(&mut self, started: Time) {
        if started > self.backstop.since {
            self.backstop = Backstop::new(started);
            // An input that changes no vote is not evaluated. A replay ends with its own evaluation.
            if !self.is_replaying {
                self.wake = self.wake.min(self.backstop_due_at());
            }
        }
    }

    pub(super) fn update_backstop(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let (wait, delay) = (
            self.rules.detection_bound,
            self.rules.constants.backstop_delay,
        );
        let before = self.backstop;
        self.backstop = before.advance(wait, delay, self.is_reported(now), now);
        if self.backstop.awaits_check() && !before.awaits_check() {
            self.request_checks(now, effects);
        }
    }

    /// Whether the latest pass, or the restart of the wait, is less than the detection bound ago.
    pub(super) fn is_within_detection_bound(&self, now: Time) -> bool {
        now < self.backstop.since + self.rules.detection_bound
    }

    pub(super) fn backstop_due_at(&self) -> Time {
        match self.backstop.phase {
            Phase::Waiting => self.backstop.since + self.rules.detection_bound,
            Phase::Requested(at) => at + self.rules.constants.backstop_delay,
            Phase::Overdue => Time::FAR_FUTURE,
        }
    }

    /// Whether the incident covers the current failure, or a person has resolved it with `--force`.
    fn is_reported(&self, now: Time) -> bool {
        self.durable.muted_until_not_down
            || self.incident().is_some_and(|it| it.reports_outage(now))
    }

    fn confirms_outage(&self, voter: &Voter, now: Time) -> bool {
        let rules = &self.rules;
        let has_lasted = voter.streak.as_ref().is_some_and(|it| {
            it.started >= it.streak_started_at + rules.constants.confirm_after
                && it.started >= voter.down_since + rules.down_after
        });
        has_lasted
            && voter.renewed
            && voter.is_failing(now, rules.window())
            && self.takes_part(voter)
    }

    /// Such an outage need not wait for the rule, because no further result can complete the quorum.
    fn is_quorum_unreachable(&self) -> bool {
        if !self.is_down_without_quorum() || self.count.deciding < self.count.down {
            return false;
        }
        let is_suspended = |&index: &usize| {
            let region = &self.regions[index];
            let mut voters = self
                .voters_in(index)
                .filter(|it| it.assigned && it.lost.is_none())
                .peekable();
            region.is_eligible()
                && region.vote.is_none()
                && voters.peek().is_some()
                && voters.all(Voter::is_suspended)
        };
        let suspended = (0..self.regions.len()).filter(is_suspended).count();
        let quorum = self.rules.quorum;
        suspended > usize::from(quorum.assigned() - quorum.required())
    }
}
