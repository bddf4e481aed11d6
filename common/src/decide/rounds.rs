//! Rounds: the immediate re-check of other regions and the first failing agent, and what else is asked
//! outside the slots.
//!
//! A round of suspicion starts at a counted Down result of an agent that was not failing before,
//! while no global incident is open. All others are asked at once, the first failing agent 1 s later. "All
//! others" are the agents of the other regions and the first failing agent's neighbours in its own: a region
//! needs a majority of its agents. One round at a time; a further such result joins the running
//! one and adds only its own second look, unless that agent has seen it up since the round began.
//!
//! A round of recovery starts at a result other than Down of an agent that votes Down, while an
//! incident is open, in all regions that vote Down.
//!
//! # What this module does not do
//! It judges nothing: a round only brings results forward, and narrows which Down votes may open
//! ([`super::region`]). Budgets, which may refuse what is asked here, belong to the fleet.

use std::time::Duration;

use super::rules::{self, SPACING};
use super::voter::Vote;
use super::{CheckNow, Effect, MonitorState};
use crate::id::AgentId;
use crate::identity;
use crate::result::Run;
use crate::time::Time;

/// Above this interval the slots are too far apart to notice a recovery by themselves.
const ASK_ABOVE: Duration = Duration::from_secs(60);
/// The regions that vote Down are asked every tenth of the incident's age, at least this far apart.
const ASK_EVERY_MIN: Duration = Duration::from_secs(60);
const ASK_AGE_PART: u32 = 10;

/// A running round.
#[derive(Clone, Debug)]
pub(super) struct Round {
    /// The start of the result that began it.
    pub(super) first_failed_at: Time,
    pub(super) ends: Time,
    /// Of what was asked for its sake.
    nonces: Vec<u64>,
    looked_twice: Vec<AgentId>,
}

impl Round {
    /// The wall clock was set forward by so much: what is held goes with it.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        self.first_failed_at = self.first_failed_at.moved(by_millis);
        self.ends = self.ends.moved(by_millis);
    }

    fn is_answered_by(&self, run: Option<Run>) -> bool {
        matches!(run, Some(Run::Asked { nonce, .. }) if self.nonces.contains(&nonce))
    }
}

impl MonitorState {
    /// A Down result of a voter that was not failing: starts a round or joins the running one.
    pub(super) fn suspect(
        &mut self,
        voter: usize,
        started: Time,
        run: Option<Run>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let count = self.rules.failures;
        let first_failing = self.voters[voter].agent;
        // What the running round found is out of date where a slot fails after it was seen up. Answers start no
        // rounds: on a lossy line they would never end.
        let last_up = self.voters[voter]
            .streak
            .as_ref()
            .and_then(|streak| streak.other);
        let is_outdated = |round: &Round| {
            matches!(run, Some(Run::Slot(_))) && last_up > Some(round.first_failed_at)
        };
        let Some(mut round) = self.round.take().filter(|round| !is_outdated(round)) else {
            let nonce = self.next_nonce(now);
            for other in self.voters.iter().filter(|s| s.agent != first_failing) {
                if other.can_be_asked() {
                    effects.push(check_now(other.agent, nonce, count, Duration::ZERO));
                }
            }
            self.second_look(voter, count, now, effects);
            self.anticipate_deadline(now.since(started), now, effects);
            self.round = Some(Box::new(Round {
                first_failed_at: started,
                ends: now + rules::round(self.rules.timeout, count),
                nonces: vec![nonce],
                looked_twice: vec![first_failing],
            }));
            return;
        };
        // Where several runs were asked for, the rest of them is the second look.
        let follows = count > 1 && round.is_answered_by(run);
        if !follows && !round.looked_twice.contains(&first_failing) {
            round.looked_twice.push(first_failing);
            self.second_look(voter, count, now, effects);
        }
        self.round = Some(round);
    }

    /// A result other than Down of a voter that voted Down, while an incident is open. The voter has
    /// taken it already; the regions stand as before it.
    pub(super) fn recover(
        &mut self,
        voter: usize,
        run: Option<Run>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let count = self.rules.successes;
        let agent = self.voters[voter].agent;
        let mut round = match self.recovery.take() {
            Some(round) => round,
            None => {
                let nonce = self.next_nonce(now);
                self.ask_down(nonce, count, Some(agent), effects);
                Box::new(Round {
                    first_failed_at: now,
                    ends: now + rules::round(self.rules.timeout, count),
                    nonces: vec![nonce],
                    looked_twice: Vec::new(),
                })
            }
        };
        let undecided = self.voters[voter].vote == Some(Vote::Down) && !round.is_answered_by(run);
        if undecided && !round.looked_twice.contains(&agent) {
            round.looked_twice.push(agent);
            self.second_look(voter, count, now, effects);
        }
        self.recovery = Some(round);
    }

    /// An agent has come back while a round runs: it is asked too, also if it was before, since the
    /// answer may have been lost with its session.
    pub(super) fn ask_newcomer(&mut self, voter: usize, now: Time, effects: &mut Vec<Effect>) {
        if self.round.is_none() || !self.voters[voter].can_be_asked() {
            return;
        }
        let nonce = self.next_nonce(now);
        if let Some(round) = &mut self.round {
            round.nonces.push(nonce);
        }
        let agent = self.voters[voter].agent;
        effects.push(check_now(agent, nonce, self.rules.failures, Duration::ZERO));
    }

    /// Asks one agent for a live result in place of its summary.
    pub(super) fn ask_renewal(&mut self, voter: usize, now: Time, effects: &mut Vec<Effect>) {
        if self.voters[voter].can_be_asked() {
            let nonce = self.next_nonce(now);
            effects.push(check_now(
                self.voters[voter].agent,
                nonce,
                1,
                Duration::ZERO,
            ));
        }
    }

    /// Whether a passed check in a failing region starts a round of recovery.
    pub(super) fn awaits_recovery(&self) -> bool {
        self.incident().is_some()
            || self.durable.pending.is_some()
            || self.durable.muted_until_not_down
    }

    /// Ends rounds whose time is over, or whose question an incident has answered.
    pub(super) fn end_rounds(&mut self, now: Time) {
        let global = self.is_known_down();
        if self
            .round
            .as_ref()
            .is_some_and(|round| global || now >= round.ends)
        {
            self.round = None;
        }
        let open = self.awaits_recovery();
        if self
            .recovery
            .as_ref()
            .is_some_and(|round| !open || now >= round.ends)
        {
            self.recovery = None;
        }
    }

    /// Asks what has become due: whether a lasting failure still lasts, and, where slots are far
    /// apart, whether an open incident is over.
    pub(super) fn ask_what_is_due(&mut self, now: Time, effects: &mut Vec<Effect>) {
        for place in 0..self.regions.len() {
            let due = self.lasts_from(place).filter(|&at| at <= now);
            let region = &mut self.regions[place];
            let unasked = region.asked_run != Some(region.run_started);
            if due.is_some_and(|at| unasked && region.newest < at) {
                region.asked_run = Some(region.run_started);
                let nonce = self.next_nonce(now);
                self.ask_down_at(place, nonce, 1, None, effects);
            }
        }
        if self.next_periodic_ask().is_some_and(|at| at <= now) {
            self.asked_down = now;
            let nonce = self.next_nonce(now);
            self.ask_down(nonce, 1, None, effects);
        }
    }

    /// When a region's failure has lasted long enough for an incident of its own; `None` where
    /// none can open.
    pub(super) fn lasts_from(&self, place: usize) -> Option<Time> {
        let region = &self.regions[place];
        let free = self.durable.incidents.open.is_none()
            && self.durable.pending.is_none()
            && !self.durable.muted_until_not_down
            && !self.quarantined.contains(&region.name)
            && self
                .durable
                .muted_regions
                .binary_search(&region.name)
                .is_err();
        let after = self.rules.regional_after?;
        (free && region.is_live_down()).then(|| region.run_started + after)
    }

    /// When the regions that vote Down are asked next.
    pub(super) fn next_periodic_ask(&self) -> Option<Time> {
        let muted_since = self.durable.muted_until_not_down.then_some(self.since);
        let down_since = self.incident().map(|it| it.started_at).or(muted_since)?;
        let age = self.asked_down.since(down_since);
        let every = (age / ASK_AGE_PART).max(ASK_EVERY_MIN);
        (self.rules.interval > ASK_ABOVE).then(|| self.asked_down + every)
    }

    fn second_look(&mut self, voter: usize, count: u32, now: Time, effects: &mut Vec<Effect>) {
        if self.voters[voter].can_be_asked() {
            let nonce = self.next_nonce(now);
            effects.push(check_now(self.voters[voter].agent, nonce, count, SPACING));
        }
    }

    /// Asks every agent that votes Down in a region that does.
    fn ask_down(&self, nonce: u64, count: u32, except: Option<AgentId>, effects: &mut Vec<Effect>) {
        for place in (0..self.regions.len()).filter(|&place| self.regions[place].is_down()) {
            self.ask_down_at(place, nonce, count, except, effects);
        }
    }

    fn ask_down_at(
        &self,
        place: usize,
        nonce: u64,
        count: u32,
        except: Option<AgentId>,
        effects: &mut Vec<Effect>,
    ) {
        for voter in self
            .voters
            .iter()
            .filter(|voter| voter.region_index() == Some(place))
        {
            let wanted = voter.vote == Some(Vote::Down) && Some(voter.agent) != except;
            if wanted && voter.can_be_asked() {
                effects.push(check_now(voter.agent, nonce, count, Duration::ZERO));
            }
        }
    }

    pub(super) fn next_nonce(&mut self, now: Time) -> u64 {
        self.asks += 1;
        identity::nonce(self.id, now, self.asks)
    }
}

pub(super) fn check_now(agent: AgentId, nonce: u64, count: u32, delay: Duration) -> Effect {
    Effect::CheckNow(CheckNow {
        agent,
        nonce,
        count,
        spacing: SPACING,
        delay,
    })
}
