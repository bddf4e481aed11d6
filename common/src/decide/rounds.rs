//! Requests confirmation rounds and other unscheduled checks.
//!
//! A confirmation round starts when an agent that was not failing reports Down, while no global
//! incident is open. That agent rechecks after 1 s. All others check immediately, including those
//! in its own region, because a region's vote needs a majority. Only one round runs at a time.
//! Another newly failing agent joins it with just its own recheck, unless it has had a passed check
//! since the round began.
//!
//! A recovery round starts when an agent that votes Down reports a passed check during an incident.
//! It covers all regions that vote Down.
//!
//! A round decides nothing. It only obtains results sooner, and restricts which Down votes can open
//! an incident ([`super::region`]). The fleet owner may reject requests that exceed a budget.

use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::identity;
use vigilmon_model::result::Run;
use vigilmon_model::time::Time;

use super::rules::{self, SPACING};
use super::voter::Vote;
use super::{CheckNow, Effect, MonitorState};

/// Above this interval, scheduled checks would detect a recovery too late.
const POLL_ABOVE_INTERVAL: Duration = Duration::from_secs(60);
/// Down regions are polled at intervals of a tenth of the incident's age, with this minimum.
const POLL_INTERVAL_MIN: Duration = Duration::from_secs(60);
const POLL_AGE_DIVISOR: u32 = 10;

/// A confirmation or recovery round in progress.
#[derive(Clone, Debug)]
pub(super) struct Round {
    /// The start of the check that triggered the round.
    pub(super) first_failed_at: Time,
    pub(super) ends: Time,
    /// The nonces of the round's requests.
    nonces: Vec<u64>,
    rechecked: Vec<AgentId>,
}

impl Round {
    /// Shifts all timestamps after a wall clock step.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            first_failed_at,
            ends,
            nonces: _,
            rechecked: _,
        } = self;
        for at in [first_failed_at, ends] {
            *at = at.moved(by_millis);
        }
    }

    fn has_requested(&self, run: Option<Run>) -> bool {
        matches!(run, Some(Run::OnDemand { nonce, .. }) if self.nonces.contains(&nonce))
    }
}

impl MonitorState {
    /// Handles a Down result from a voter that was not failing: starts a round or joins the current
    /// one.
    pub(super) fn confirm_failure(
        &mut self,
        voter: usize,
        started: Time,
        run: Option<Run>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let count = self.rules.failures;
        let first_failing = self.voters[voter].agent;
        // The current round is outdated if a scheduled check fails after a pass. Requested checks
        // never restart a round, because rounds would never end on a lossy network.
        let last_up = self.voters[voter]
            .streak
            .as_ref()
            .and_then(|streak| streak.last_opposite);
        let is_outdated = |round: &Round| {
            matches!(run, Some(Run::Slot(_))) && last_up > Some(round.first_failed_at)
        };
        let Some(mut round) = self.round.take().filter(|round| !is_outdated(round)) else {
            let nonce = self.next_nonce(now);
            for other in self.voters.iter().filter(|s| s.agent != first_failing) {
                if other.is_available() {
                    effects.push(check_now(other.agent, nonce, count, Duration::ZERO));
                }
            }
            self.request_recheck(voter, count, now, effects);
            self.anticipate_deadline(now.since(started), now, effects);
            self.round = Some(Box::new(Round {
                first_failed_at: started,
                ends: now + rules::round_duration(self.rules.timeout, count),
                nonces: vec![nonce],
                rechecked: vec![first_failing],
            }));
            return;
        };
        // If several checks were requested, the remaining ones serve as the recheck.
        let recheck_follows = count > 1 && round.has_requested(run);
        if !recheck_follows && !round.rechecked.contains(&first_failing) {
            round.rechecked.push(first_failing);
            self.request_recheck(voter, count, now, effects);
        }
        self.round = Some(round);
    }

    /// Handles a passed check from a voter that voted Down during an incident. The voter has
    /// recorded the result, but the regions have not been recounted.
    pub(super) fn confirm_recovery(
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
                self.recheck_down_regions(nonce, count, Some(agent), effects);
                Box::new(Round {
                    first_failed_at: now,
                    ends: now + rules::round_duration(self.rules.timeout, count),
                    nonces: vec![nonce],
                    rechecked: Vec::new(),
                })
            }
        };
        let undecided = self.voters[voter].vote == Some(Vote::Down) && !round.has_requested(run);
        if undecided && !round.rechecked.contains(&agent) {
            round.rechecked.push(agent);
            self.request_recheck(voter, count, now, effects);
        }
        self.recovery = Some(round);
    }

    /// Adds a reconnected agent to the current round. An earlier request is repeated, because its
    /// result may have been lost with the session.
    pub(super) fn add_to_round(&mut self, voter: usize, now: Time, effects: &mut Vec<Effect>) {
        if self.round.is_none() || !self.voters[voter].is_available() {
            return;
        }
        let nonce = self.next_nonce(now);
        if let Some(round) = &mut self.round {
            round.nonces.push(nonce);
        }
        let agent = self.voters[voter].agent;
        effects.push(check_now(agent, nonce, self.rules.failures, Duration::ZERO));
    }

    /// Requests a live result to replace an agent's summary.
    pub(super) fn request_renewal(&mut self, voter: usize, now: Time, effects: &mut Vec<Effect>) {
        if self.voters[voter].is_available() {
            let nonce = self.next_nonce(now);
            effects.push(check_now(
                self.voters[voter].agent,
                nonce,
                1,
                Duration::ZERO,
            ));
        }
    }

    /// Whether a passed check in a failing region starts a recovery round.
    pub(super) fn awaits_recovery(&self) -> bool {
        self.incident().is_some()
            || self.durable.pending.is_some()
            || self.durable.muted_until_not_down
    }

    /// Ends rounds that have timed out, or that an incident transition has made unnecessary.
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

    /// Requests checks from regions that have failed for `regional_after`, and polls for a recovery
    /// if the interval is long.
    pub(super) fn request_due_checks(&mut self, now: Time, effects: &mut Vec<Effect>) {
        for index in 0..self.regions.len() {
            let due = self.regional_due_at(index).filter(|&at| at <= now);
            let region = &mut self.regions[index];
            let needs_recheck = region.rechecked_streak != region.streak_started_at;
            if due.is_some_and(|at| needs_recheck && region.newest < at) {
                region.rechecked_streak = region.streak_started_at;
                let nonce = self.next_nonce(now);
                self.recheck_down_agents(index, nonce, 1, None, effects);
            }
        }
        if self.next_recovery_poll().is_some_and(|at| at <= now) {
            self.down_polled_at = now;
            let nonce = self.next_nonce(now);
            self.recheck_down_regions(nonce, 1, None, effects);
        }
    }

    /// When a region's failure will have lasted long enough for a regional incident. `None` if it
    /// cannot open one.
    pub(super) fn regional_due_at(&self, index: usize) -> Option<Time> {
        let region = &self.regions[index];
        let can_open = self.durable.incidents.open.is_none()
            && self.durable.pending.is_none()
            && !self.durable.muted_until_not_down
            && !self.quarantined.contains(&region.name)
            && !self.is_muted(region);
        let after = self.rules.regional_after?;
        (can_open && region.is_live_down()).then(|| region.streak_started_at + after)
    }

    /// When to poll the Down regions next.
    pub(super) fn next_recovery_poll(&self) -> Option<Time> {
        let muted_since = self.durable.muted_until_not_down.then_some(self.since);
        let down_since = self.incident().map(|it| it.started_at).or(muted_since)?;
        let age = self.down_polled_at.since(down_since);
        let interval = (age / POLL_AGE_DIVISOR).max(POLL_INTERVAL_MIN);
        (self.rules.interval > POLL_ABOVE_INTERVAL).then(|| self.down_polled_at + interval)
    }

    fn request_recheck(&mut self, voter: usize, count: u32, now: Time, effects: &mut Vec<Effect>) {
        if self.voters[voter].is_available() {
            let nonce = self.next_nonce(now);
            effects.push(check_now(self.voters[voter].agent, nonce, count, SPACING));
        }
    }

    /// Requests checks from every agent that votes Down in a region that votes Down.
    fn recheck_down_regions(
        &self,
        nonce: u64,
        count: u32,
        except: Option<AgentId>,
        effects: &mut Vec<Effect>,
    ) {
        for index in (0..self.regions.len()).filter(|&index| self.regions[index].is_down()) {
            self.recheck_down_agents(index, nonce, count, except, effects);
        }
    }

    fn recheck_down_agents(
        &self,
        index: usize,
        nonce: u64,
        count: u32,
        except: Option<AgentId>,
        effects: &mut Vec<Effect>,
    ) {
        for voter in self
            .voters
            .iter()
            .filter(|voter| voter.region_index() == Some(index))
        {
            let needs_check = voter.vote == Some(Vote::Down) && Some(voter.agent) != except;
            if needs_check && voter.is_available() {
                effects.push(check_now(voter.agent, nonce, count, Duration::ZERO));
            }
        }
    }

    pub(super) fn next_nonce(&mut self, now: Time) -> u64 {
        self.nonce_counter += 1;
        identity::nonce(self.facts.id(), now, self.nonce_counter)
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
