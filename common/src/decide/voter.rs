//! Derives one agent's vote on one monitor from its streak of results.
//!
//! An agent votes Down after `failures` consecutive Down results, and Up after `successes`
//! consecutive passes. Until then, it keeps its previous vote. An agent without a vote needs only
//! one pass to vote Up. [Inconclusive](super::inconclusive) results neither renew nor break a
//! streak, but they can suspend the vote.
//!
//! The caller drops out-of-order results, and [`super::region`] combines the votes of several
//! agents.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::certificate::Expiry;
use vigilmon_model::id::AgentId;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Outcome, OutcomeKind, Reason};
use vigilmon_model::result::CheckResult;
use vigilmon_model::time::Time;
use vigilmon_model::trace::CheckTrace;
use vigilmon_model::vote::SummaryEntry;

use super::expiry::EarlierExpiry;
use super::inconclusive::Inconclusive;
use super::rules::Rules;

/// How long a disconnected agent's vote still counts.
const DISCONNECT_GRACE: Duration = Duration::from_secs(60);

/// The vote of an agent or a region.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Vote {
    Up,
    Down,
}

/// The latest conclusive result, and the run of consecutive failures or passes that it belongs to.
#[derive(Clone, Debug)]
pub(super) struct Streak {
    pub(super) started: Time,
    /// `None` if restored from a summary, which has no duration.
    pub(super) duration: Option<Duration>,
    pub(super) kind: OutcomeKind,
    pub(super) reason: Option<Box<Reason>>,
    pub(super) trace: Option<Arc<CheckTrace>>,
    pub(super) streak_length: u32,
    pub(super) streak_started_at: Time,
    /// The start of the last result with the opposite outcome.
    pub(super) last_opposite: Option<Time>,
}

impl Streak {
    pub(super) fn is_down(&self) -> bool {
        self.kind == OutcomeKind::Down
    }

    /// The start of the agent's last passed check.
    pub(super) fn last_pass_at(&self) -> Option<Time> {
        match self.is_down() {
            true => self.last_opposite,
            false => Some(self.started),
        }
    }
}

/// One agent's voting state for a monitor.
#[derive(Clone, Debug)]
pub(super) struct Voter {
    pub(super) agent: AgentId,
    pub(super) region: Region,
    region_index: Option<u8>,
    pub(super) assigned: bool,
    pub(super) lost: Option<Time>,
    pub(super) streak: Option<Streak>,
    /// `Some` only with a streak.
    pub(super) vote: Option<Vote>,
    /// The start of the result that made the vote Down.
    pub(super) down_since: Time,
    /// Like `down_since`, but only if the agent was known to vote Up before. Otherwise, it may have
    /// been failing for days, and cannot confirm another region.
    pub(super) turned_down: Option<Time>,
    /// Whether a live result backs the vote, rather than only a summary.
    pub(super) renewed: bool,
    /// Whether the target is degraded. Two consecutive results set or clear this.
    pub(super) degraded: bool,
    /// Whether the last two responses exceeded the critical latency threshold.
    pub(super) critical: bool,
    was_critical: bool,
    /// The last reported certificate or domain expiry, and when it reaches the next threshold.
    pub(super) expiry: Option<Arc<Expiry>>,
    pub(super) expiry_due: Time,
    pub(super) earlier_expiry: Option<Box<EarlierExpiry>>,
    degraded_change_pending: bool,
    pub(super) inconclusive: Option<Box<Inconclusive>>,
    /// The agent that this one replaces. Cleared by the first vote.
    pub(super) replaces: Option<Box<AgentId>>,
    /// Whether another agent has taken over its vote. Cleared when it reconnects.
    pub(super) superseded: bool,
    /// Whether the agent has rejected the assignment.
    pub(super) rejects: bool,
    /// Whether it declines a [local hostname](super::local_name) that does not exist in its network.
    pub(super) lacks_name: bool,
    /// The trace of the last passed check, once the streak no longer has it.
    pub(super) former_pass: Option<Arc<CheckTrace>>,
    /// Above 0 if the address has recently changed between passed checks.
    pub(super) passes_until_stable: u16,
    /// The [`CheckResult::intermediary_hint`] of the last Up result.
    pub(super) hint: Option<Arc<String>>,
}

impl Voter {
    pub(super) fn new(agent: AgentId, region: Region) -> Self {
        Self {
            agent,
            region,
            region_index: None,
            assigned: true,
            lost: None,
            streak: None,
            vote: None,
            down_since: Time::EPOCH,
            turned_down: None,
            renewed: false,
            degraded: false,
            critical: false,
            was_critical: false,
            expiry: None,
            expiry_due: Time::EPOCH,
            earlier_expiry: None,
            degraded_change_pending: false,
            inconclusive: None,
            replaces: None,
            superseded: false,
            rejects: false,
            lacks_name: false,
            former_pass: None,
            passes_until_stable: 0,
            hint: None,
        }
    }

    /// The index of its region among those assigned, or `None` if its region is not assigned.
    pub(super) fn region_index(&self) -> Option<usize> {
        self.region_index.map(usize::from)
    }

    /// Updates [`Self::region_index`].
    pub(super) fn locate<'a>(&mut self, assigned: impl Iterator<Item = &'a Region>) {
        let mut numbered = (0..=u8::MAX).zip(assigned);
        self.region_index = numbered.find_map(|(n, it)| (*it == self.region).then_some(n));
    }

    pub(super) fn trace(&self) -> Option<&Arc<CheckTrace>> {
        self.streak.as_ref()?.trace.as_ref()
    }

    /// Discards all results, after a pause or a change of the check hash.
    pub(super) fn forget(&mut self) {
        let fresh = Self::new(self.agent, self.region.clone());
        *self = Self {
            region_index: self.region_index,
            assigned: self.assigned,
            lost: self.lost,
            replaces: self.replaces.take(),
            ..fresh
        };
    }

    /// Discards a failure streak or a Down vote.
    pub(super) fn forget_failures(&mut self) {
        if self.vote == Some(Vote::Down) || self.streak.as_ref().is_some_and(Streak::is_down) {
            (self.streak, self.vote, self.renewed) = (None, None, false);
        }
    }

    /// Whether checks can be requested from the agent.
    pub(super) fn is_available(&self) -> bool {
        self.assigned && self.lost.is_none() && self.region_index.is_some() && !self.rejects
    }

    /// Whether both the vote and the latest result are Down.
    pub(super) fn is_failing(&self, now: Time, window: Duration) -> bool {
        self.counts(now, window)
            && self.vote == Some(Vote::Down)
            && self.streak.as_ref().is_some_and(Streak::is_down)
    }

    /// Why the latest result was inconclusive, if it was.
    pub(super) fn inconclusive_reason(&self) -> Option<&Reason> {
        self.inconclusive.as_ref().map(|it| &it.reason)
    }

    /// Whether inconclusive results have suspended the vote.
    pub(super) fn is_suspended(&self) -> bool {
        self.inconclusive
            .as_ref()
            .is_some_and(|it| it.suspends_vote)
    }

    /// When to retry an inconclusive check.
    pub(super) fn retry_at(&self) -> Option<Time> {
        self.inconclusive
            .as_ref()?
            .retry_at
            .filter(|_| self.is_available())
    }

    /// See [`super::declined`].
    pub(super) fn declines(&self) -> bool {
        self.rejects
            || self.lacks_name
            || self.inconclusive_reason().is_some_and(Reason::is_decline)
    }

    /// Whether the vote is still valid.
    pub(super) fn counts(&self, now: Time, window: Duration) -> bool {
        self.counts_until(window).is_some_and(|until| now < until)
    }

    /// When the vote expires unless it is renewed.
    pub(super) fn counts_until(&self, window: Duration) -> Option<Time> {
        self.vote
            .filter(|_| !self.is_suspended() && !self.superseded && !self.declines())?;
        let stale = self.streak.as_ref()?.started + window;
        Some(
            self.lost
                .map_or(stale, |at| stale.min(at + DISCONNECT_GRACE)),
        )
    }

    /// The fast path for an Up result that only refreshes the vote, as nearly all do. Returns
    /// `false` if the result needs a full evaluation.
    pub(super) fn renew(&mut self, result: &CheckResult, now: Time, window: Duration) -> bool {
        let started = result.started;
        let is_steady = self.vote == Some(Vote::Up)
            && self.renewed
            && self.region_index.is_some()
            && self.assigned
            && self.lost.is_none()
            && !self.degraded
            && !self.degraded_change_pending
            && self.inconclusive.is_none();
        let continues = self.streak.as_ref().is_some_and(|streak| {
            streak.kind == OutcomeKind::Up
                && started > streak.started
                && now < streak.started + window
        });
        if !is_steady || !continues {
            return false;
        }
        self.note_passed_trace(result.trace.as_deref());
        self.note_hint(result);
        if let Some(streak) = &mut self.streak {
            streak.started = started;
            streak.duration = Some(result.duration);
            // An equal trace may be shared with other voters.
            if streak.trace != result.trace {
                streak.trace.clone_from(&result.trace);
            }
            streak.streak_length = streak.streak_length.saturating_add(1);
        }
        true
    }

    /// Records a live conclusive result, which must be newer than the previous one.
    pub(super) fn record(&mut self, result: &CheckResult, rules: &Rules) {
        let (started, outcome) = (result.started, &result.outcome);
        let down = outcome.is_down();
        let was_up = self.is_known_up(started, rules);
        let (streak_length, streak_started_at, other) = match &self.streak {
            Some(t) if t.is_down() == down => (
                t.streak_length.saturating_add(1),
                t.streak_started_at,
                t.last_opposite,
            ),
            Some(t) => (1, started, Some(t.started)),
            None => (1, started, None),
        };
        match down {
            true => self.retain_passed_trace(),
            false => self.note_passed_trace(result.trace.as_deref()),
        }
        if *outcome == Outcome::Up {
            self.note_hint(result);
        }
        let from_observation = || Some(Arc::new(CheckTrace::from(result.observation.as_deref()?)));
        self.streak = Some(Streak {
            started,
            duration: Some(result.duration),
            kind: outcome.kind(),
            reason: outcome.reason().cloned().map(Box::new),
            trace: result.trace.clone().or_else(from_observation),
            streak_length,
            streak_started_at,
            last_opposite: other,
        });
        self.inconclusive = None;
        self.note_degraded(outcome.kind() == OutcomeKind::Degraded);
        if down && streak_length >= rules.failures {
            self.turn_down(started, was_up);
        } else if !down && (self.vote.is_none() || streak_length >= rules.successes) {
            self.vote = Some(Vote::Up);
        }
        // Only a result that agrees with the vote makes it live.
        self.renewed |= (self.vote == Some(Vote::Down)) == down;
    }

    /// Replaces the streak with a summary's. `presumed` applies if the summary does not determine
    /// the vote. The degraded state still needs two consecutive results to change, so a new voter
    /// must have its previous state in `degraded`.
    pub(super) fn restore(
        &mut self,
        entry: &SummaryEntry,
        now: Time,
        rules: &Rules,
        presumed: Vote,
    ) {
        let started = now - entry.age;
        let down = entry.outcome.is_down();
        let was_up = entry.other_age.is_some() || self.is_known_up(started, rules);
        self.note_degraded(entry.outcome.kind() == OutcomeKind::Degraded);
        let streak = Streak {
            started,
            duration: None,
            kind: entry.outcome.kind(),
            reason: entry.outcome.reason().cloned().map(Box::new),
            trace: None,
            streak_length: entry.streak_length,
            streak_started_at: (now - entry.run_age).min(started),
            last_opposite: entry.other_age.map(|age| now - age),
        };
        self.renewed = false;
        self.inconclusive = None;
        if down && entry.streak_length >= rules.failures {
            self.turn_down(streak.streak_started_at, was_up);
        } else if !down && entry.streak_length >= rules.successes {
            self.vote = Some(Vote::Up);
        } else if self.vote.is_none() {
            let is_first_streak = entry.other_age.is_none();
            self.vote = match (is_first_streak, down) {
                (true, true) => None,
                (true, false) => Some(Vote::Up),
                (false, _) => Some(presumed),
            };
            self.down_since = streak.streak_started_at;
        }
        self.retain_passed_trace();
        self.streak = Some(streak);
    }

    /// Whether the agent has an Up vote that was still recent at `at`.
    fn is_known_up(&self, at: Time, rules: &Rules) -> bool {
        let streak = self.streak.as_ref();
        let known = streak.is_some_and(|streak| at < streak.started + rules.silence_timeout());
        self.vote == Some(Vote::Up) && known
    }

    fn turn_down(&mut self, at: Time, was_up: bool) {
        if self.vote != Some(Vote::Down) {
            self.down_since = at;
            self.turned_down = was_up.then_some(at);
        }
        self.vote = Some(Vote::Down);
    }

    /// Shifts all timestamps after a wall clock step.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            agent: _,
            region: _,
            region_index: _,
            assigned: _,
            lost,
            streak,
            vote: _,
            down_since,
            turned_down,
            renewed: _,
            degraded: _,
            critical: _,
            was_critical: _,
            // An expiry is a calendar date, and so are its thresholds.
            expiry: _,
            expiry_due: _,
            earlier_expiry,
            degraded_change_pending: _,
            inconclusive,
            replaces: _,
            superseded: _,
            rejects: _,
            lacks_name: _,
            former_pass: _,
            passes_until_stable: _,
            hint: _,
        } = self;
        let times = [down_since].into_iter().chain(lost).chain(turned_down);
        let times = times.chain(earlier_expiry.as_mut().map(|it| &mut it.until));
        for at in times.chain(inconclusive.iter_mut().flat_map(|it| it.times())) {
            *at = at.moved(by_millis);
        }
        if let Some(Streak {
            started,
            duration: _,
            kind: _,
            reason: _,
            trace: _,
            streak_length: _,
            streak_started_at,
            last_opposite,
        }) = streak
        {
            for at in [started, streak_started_at]
                .into_iter()
                .chain(last_opposite)
            {
                *at = at.moved(by_millis);
            }
        }
    }

    /// Records whether a response exceeded the critical latency threshold.
    pub(super) fn note_critical(&mut self, outcome: &Outcome, duration: Duration, rules: &Rules) {
        let limit = rules
            .degraded_latency
            .as_ref()
            .and_then(|limits| limits.critical);
        let is_degraded = outcome.kind() == OutcomeKind::Degraded;
        let is_critical = is_degraded && limit.is_some_and(|limit| duration > limit);
        self.critical = is_critical && self.was_critical;
        self.was_critical = is_critical;
    }

    fn note_hint(&mut self, result: &CheckResult) {
        let hint = result.intermediary_hint();
        if self.hint.as_deref().map(String::as_str) != hint {
            self.hint = hint.map(|it| Arc::new(it.to_owned()));
        }
    }

    fn note_degraded(&mut self, is_degraded: bool) {
        let differs = is_degraded != self.degraded;
        if differs && self.degraded_change_pending {
            self.degraded = is_degraded;
        }
        self.degraded_change_pending = differs && !self.degraded_change_pending;
    }
}
