//! Voters: one agent's vote on one monitor, and the run of results that it rests on.
//!
//! An agent votes Down after `failures` consecutive Down results, Up after `successes` consecutive
//! others; until then its former vote stands. The first result other than Down of an agent without
//! a vote makes it Up. `Inconclusive` results never come here as votes: they neither change, renew
//! nor break a run. That of a blind agent suspends its vote until the next conclusive one.
//!
//! # What this module does not do
//! It does not order results (its caller drops those that started before the newest), and it does
//! not know other agents: what a region votes is [`super::region`].

use std::sync::Arc;
use std::time::Duration;

use super::rules::Rules;
use crate::certificate::Expiry;
use crate::id::AgentId;
use crate::name::Region;
use crate::outcome::{Outcome, OutcomeKind, Reason, ReasonCode};
use crate::result::CheckResult;
use crate::time::Time;
use crate::trace::CheckTrace;
use crate::vote::SummaryEntry;

/// How long the votes of an agent without a session still count.
const LOST_COUNTS: Duration = Duration::from_secs(60);

/// An opinion: of an agent, or of a region.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Vote {
    Up,
    Down,
}

/// The newest conclusive result and the run of like results (Down, or not Down) that it ends.
#[derive(Clone, Debug)]
pub(super) struct Streak {
    pub(super) started: Time,
    /// `None` if restored from a summary, which has no duration.
    pub(super) took: Option<Duration>,
    pub(super) kind: OutcomeKind,
    pub(super) reason: Option<Box<Reason>>,
    pub(super) trace: Option<Arc<CheckTrace>>,
    pub(super) run_length: u32,
    pub(super) run_started: Time,
    /// The start of the last result of the other sort.
    pub(super) other: Option<Time>,
}

impl Streak {
    pub(super) fn is_down(&self) -> bool {
        self.kind == OutcomeKind::Down
    }
}

/// One agent's place among those that check a monitor.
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
    /// The same, where the agent was known to see the target up before. An agent that first saw it
    /// down may have failed for days: it confirms nobody.
    pub(super) turned_down: Option<Time>,
    /// Whether a live result stands behind the vote, rather than a summary alone.
    pub(super) renewed: bool,
    /// Whether the agent sees the target degraded: twice in a row, and left likewise.
    pub(super) degraded: bool,
    /// Whether its last two answers were slower than the second threshold.
    pub(super) critical: bool,
    was_critical: bool,
    /// The certificate or domain expiry that it reported last, and when that reaches the next threshold.
    pub(super) expiry: Option<Expiry>,
    pub(super) expiry_due: Time,
    contrary: bool,
    /// Why its newest result was inconclusive, if it was.
    pub(super) inconclusive: Option<Box<Reason>>,
    /// The agent that it was assigned instead of, until its first vote.
    pub(super) replaces: Option<AgentId>,
    /// Whether another agent has taken over its vote. Cleared when it reconnects.
    pub(super) superseded: bool,
    /// Whether it has rejected the assignment.
    pub(super) rejects: bool,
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
            contrary: false,
            inconclusive: None,
            replaces: None,
            superseded: false,
            rejects: false,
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

    /// Forgets every result: they were made under another meaning, or before a pause.
    pub(super) fn forget(&mut self) {
        let fresh = Self::new(self.agent, self.region.clone());
        *self = Self {
            region_index: self.region_index,
            assigned: self.assigned,
            lost: self.lost,
            replaces: self.replaces,
            ..fresh
        };
    }

    /// Whether it can be asked for checks.
    pub(super) fn can_be_asked(&self) -> bool {
        self.assigned && self.lost.is_none() && self.region_index.is_some() && !self.rejects
    }

    /// Whether it votes Down and its newest result says so too: one more failure is no news.
    pub(super) fn is_failing(&self, now: Time, window: Duration) -> bool {
        self.counts(now, window)
            && self.vote == Some(Vote::Down)
            && self.streak.as_ref().is_some_and(Streak::is_down)
    }

    pub(super) fn is_blind(&self) -> bool {
        self.inconclusive
            .as_ref()
            .is_some_and(|reason| reason.code == ReasonCode::AgentBlind)
    }

    /// See [`super::declined`].
    pub(super) fn declines(&self) -> bool {
        let code = self.inconclusive.as_ref().map(|reason| reason.code);
        self.rejects
            || matches!(
                code,
                Some(ReasonCode::AddressDenied | ReasonCode::AgentCapability)
            )
    }

    /// Whether its vote counts.
    pub(super) fn counts(&self, now: Time, window: Duration) -> bool {
        self.counts_until(window).is_some_and(|until| now < until)
    }

    /// Until when its vote counts, if nothing renews it.
    pub(super) fn counts_until(&self, window: Duration) -> Option<Time> {
        self.vote
            .filter(|_| !self.is_blind() && !self.superseded && !self.declines())?;
        let stale = self.streak.as_ref()?.started + window;
        Some(self.lost.map_or(stale, |at| stale.min(at + LOST_COUNTS)))
    }

    /// Takes an Up result where it changes nothing but the age of a vote: the way of nearly every
    /// result, so it touches nothing else. `false`: it may change something, look closer.
    pub(super) fn renew(&mut self, result: &CheckResult, now: Time, window: Duration) -> bool {
        let started = result.started;
        let quiet = self.vote == Some(Vote::Up)
            && self.renewed
            && self.region_index.is_some()
            && self.assigned
            && self.lost.is_none()
            && !self.degraded
            && !self.contrary
            && self.inconclusive.is_none();
        match &mut self.streak {
            Some(streak)
                if quiet
                    && streak.kind == OutcomeKind::Up
                    && started > streak.started
                    && now < streak.started + window =>
            {
                streak.started = started;
                streak.took = Some(result.took);
                // An equal trace may be shared with other voters.
                if streak.trace != result.trace {
                    streak.trace.clone_from(&result.trace);
                }
                streak.run_length = streak.run_length.saturating_add(1);
                true
            }
            Some(_) | None => false,
        }
    }

    /// Takes a live conclusive result that is newer than the newest.
    pub(super) fn absorb(&mut self, result: &CheckResult, rules: &Rules) {
        let (started, outcome) = (result.started, &result.outcome);
        let down = outcome.is_down();
        let was_up = self.is_known_up(started, rules);
        let (run_length, run_started, other) = match &self.streak {
            Some(t) if t.is_down() == down => {
                (t.run_length.saturating_add(1), t.run_started, t.other)
            }
            Some(t) => (1, started, Some(t.started)),
            None => (1, started, None),
        };
        let from_observation = || Some(Arc::new(CheckTrace::from(result.observation.as_deref()?)));
        self.streak = Some(Streak {
            started,
            took: Some(result.took),
            kind: outcome.kind(),
            reason: outcome.reason().cloned().map(Box::new),
            trace: result.trace.clone().or_else(from_observation),
            run_length,
            run_started,
            other,
        });
        self.inconclusive = None;
        self.note_degraded(outcome.kind() == OutcomeKind::Degraded);
        if down && run_length >= rules.failures {
            self.turn_down(started, was_up);
        } else if !down && (self.vote.is_none() || run_length >= rules.successes) {
            self.vote = Some(Vote::Up);
        }
        // A result that contradicts a vote which stands nevertheless does not make it live.
        self.renewed |= (self.vote == Some(Vote::Down)) == down;
    }

    /// Takes what a summary says, in place of all that was known. Where it says too little to
    /// know the former vote, `presumed` stands for it. Whether the target is degraded is decided by
    /// two results in a row here too; a voter without results brings its former state in `degraded`.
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
            took: None,
            kind: entry.outcome.kind(),
            reason: entry.outcome.reason().cloned().map(Box::new),
            trace: None,
            run_length: entry.run_length,
            run_started: (now - entry.run_age).min(started),
            other: entry.other_age.map(|age| now - age),
        };
        self.renewed = false;
        self.inconclusive = None;
        if down && entry.run_length >= rules.failures {
            self.turn_down(streak.run_started, was_up);
        } else if !down && entry.run_length >= rules.successes {
            self.vote = Some(Vote::Up);
        } else if self.vote.is_none() {
            let first_of_its_life = entry.other_age.is_none();
            self.vote = match (first_of_its_life, down) {
                (true, true) => None,
                (true, false) => Some(Vote::Up),
                (false, _) => Some(presumed),
            };
            self.down_since = streak.run_started;
        }
        self.streak = Some(streak);
    }

    /// Whether it voted Up before that moment, and not so long ago that it says nothing any more.
    fn is_known_up(&self, at: Time, rules: &Rules) -> bool {
        let streak = self.streak.as_ref();
        let known = streak.is_some_and(|streak| at < streak.started + rules.silence());
        self.vote == Some(Vote::Up) && known
    }

    fn turn_down(&mut self, at: Time, was_up: bool) {
        if self.vote != Some(Vote::Down) {
            self.down_since = at;
            self.turned_down = was_up.then_some(at);
        }
        self.vote = Some(Vote::Down);
    }

    /// The wall clock was set forward by so much: what is held goes with it.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        if let Some(streak) = &mut self.streak {
            streak.started = streak.started.moved(by_millis);
            streak.run_started = streak.run_started.moved(by_millis);
            streak.other = streak.other.map(|at| at.moved(by_millis));
        }
        self.lost = self.lost.map(|at| at.moved(by_millis));
        self.down_since = self.down_since.moved(by_millis);
        self.turned_down = self.turned_down.map(|at| at.moved(by_millis));
    }

    /// Whether an answer was so slow that it is as bad as an outage.
    pub(super) fn note_critical(&mut self, outcome: &Outcome, took: Duration, rules: &Rules) {
        let limit = rules
            .degraded_latency
            .as_ref()
            .and_then(|limits| limits.critical);
        let is_degraded = outcome.kind() == OutcomeKind::Degraded;
        let is_critical = is_degraded && limit.is_some_and(|limit| took > limit);
        self.critical = is_critical && self.was_critical;
        self.was_critical = is_critical;
    }

    fn note_degraded(&mut self, seen: bool) {
        let differs = seen != self.degraded;
        if differs && self.contrary {
            self.degraded = seen;
        }
        self.contrary = differs && !self.contrary;
    }
}
