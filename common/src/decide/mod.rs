//! The heart: from results to incidents, one monitor at a time.
//!
//! [`MonitorState::on`] takes what happened and the time, and returns what must follow. It does
//! no I/O and knows no clock. The caller stores results before they come in, commits what must
//! last before anything leaves, and hands the rest over.
//!
//! # How a result becomes an incident
//! ```text
//! result ──► voter ──────► region ─────────► count ────► scope ──► transition + evidence
//!            an agent's    a region's vote,  D, U,       opens, widens,
//!            run, vote     live? confirmed?  heard       narrows, resolves
//!               └──► rounds: who else is asked, at once
//! ```
//! The inputs each have a file: results here, `summary`, `replay`, `saved`, `manual`. After each,
//! `judge` counts all votes anew and takes every step that the rules allow. Nothing is decided by
//! the order of timers and inputs: what was due is judged before the next input is looked at.
//!
//! # What this module does not do
//! It does not store results, keep budgets, decide who is told, or look at more than one monitor.

use std::sync::Arc;
use std::time::Duration;

use crate::id::{AgentId, Epoch, MonitorId};
use crate::incident::{Incident, Refusal};
use crate::monitor::Monitor;
use crate::name::Region;
use crate::outcome::Outcome;
use crate::result::CheckResult;
use crate::time::Time;

mod advice;
mod constants;
mod current;
mod declined;
mod evidence;
mod facts;
mod flapping;
mod handover;
mod interface;
mod judge;
mod manual;
mod outvoted;
mod pending;
mod readings;
mod region;
mod replay;
mod rounds;
mod rules;
mod saved;
mod scope;
mod snapshot;
mod summary;
mod times;
mod verification;
mod view;
mod voter;
mod warnings;

#[cfg(test)]
mod tests;

pub use advice::{advice, all_advice, detection_bound, detection_time};
#[doc(hidden)]
pub use advice::{current_advice, quorum_advice};
pub use constants::Constants;
pub use flapping::Flapping;
#[doc(hidden)]
pub use interface::Checks;
pub use interface::{AgentStatus, CheckNow, Durable, DurableOf, Effect, Input, Said};
pub use outvoted::Outvoted;
#[doc(hidden)]
pub use pending::PendingOutage;
pub use readings::Readings;
pub use view::{RegionView, Status, StatusSummary, View};

use facts::Facts;
use region::{Count, RegionState};
use rounds::Round;
use rules::Rules;
use verification::Verification;
use voter::{Vote, Voter};

/// One monitor's votes, round and open incident.
#[derive(Clone, Debug)]
pub struct MonitorState {
    id: MonitorId,
    epoch: Epoch,
    facts: Facts,
    rules: Rules,
    activity: Activity,
    /// Of each assigned region, in the order of the specification.
    regions: Vec<RegionState>,
    voters: Vec<Voter>,
    quarantined: Box<[Region]>,
    /// The connected agents that reject the monitor or cannot be assigned to it.
    declining: Box<[(AgentId, Region)]>,
    outvoted: Vec<Outvoted>,
    count: Count,
    /// Most monitors have no open incident, so it is boxed.
    durable: DurableOf<Box<Incident>>,
    /// What started up to here was decided on before the start; applied again, it changes nothing.
    settled: Time,
    is_replaying: bool,
    is_in_maintenance: bool,
    /// What is durable changed without a transition.
    unsaved: bool,
    reason_changes: current::ReasonChanges,
    pending_change: Option<Box<snapshot::PendingChange>>,
    round: Option<Box<Round>>,
    recovery: Option<Box<Round>>,
    verification: Option<Box<Verification>>,
    /// When a start or an edit discarded the votes, until there is a verdict again.
    votes_reset_at: Option<Time>,
    /// Makes nonces differ.
    asks: u64,
    /// When the regions that vote Down were last asked for the sake of a long interval.
    asked_down: Time,
    /// Since when the open global incident has been refuted without a break.
    refuted_since: Option<Time>,
    failing_since: Option<Time>,
    status: Status,
    since: Time,
    /// What held before the start, until the first verdict since.
    before_start: Option<Said>,
    born: Time,
    /// Whether it existed before the start, in which case its agents have yet to reconnect.
    was_stored: bool,
    /// Whether the votes that were missing after the start have been requested.
    has_requested_votes: bool,
    wake: Time,
    /// Whether an Up result of a region that votes Up changes nothing.
    steady: bool,
    /// Since when answers are fast again while people think that they are slow.
    fast_since: Option<Time>,
    /// The start of the latest conclusive check. Unlike votes, it outlasts a pause or an edit.
    last_checked_at: Option<Time>,
}

/// Whether a monitor's results are wanted.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Activity {
    Active,
    Paused,
    Removed,
}

/// A result that claims to start later than this from now is not counted: a clock is off.
const FUTURE_MAX: Duration = Duration::from_secs(10);
/// Unknown is not announced so soon after a start: agents are still coming back.
const WARM_UP: Duration = Duration::from_secs(90);
/// Steps that one input may cause: open, widen, narrow, resolve, and one that finds nothing more.
const STEPS_MAX: usize = 5;

impl MonitorState {
    /// Starts from what was stored. Nothing was heard yet: `Unknown(no votes yet)`.
    #[must_use]
    pub fn new(monitor: &Monitor, durable: Durable, epoch: Epoch, now: Time) -> Self {
        Self::with_constants(monitor, durable, epoch, Arc::default(), now)
    }

    /// The same, with other constants than the default.
    #[must_use]
    pub fn with_constants(
        monitor: &Monitor,
        durable: Durable,
        epoch: Epoch,
        constants: Arc<Constants>,
        now: Time,
    ) -> Self {
        let status = match monitor.paused {
            true => Status::Paused,
            false => Status::Unknown,
        };
        let known = durable.said.filter(|said| said.status == status);
        let mut state = Self {
            id: monitor.id,
            epoch,
            facts: Facts::of(monitor),
            rules: Rules::of(&monitor.spec, constants),
            activity: match monitor.paused {
                true => Activity::Paused,
                false => Activity::Active,
            },
            regions: Vec::new(),
            voters: Vec::with_capacity(monitor.spec.regions.len()),
            quarantined: Box::default(),
            declining: Box::default(),
            outvoted: Vec::new(),
            count: Count::default(),
            // A clock that was set back since cannot make it later than now.
            settled: settled(&durable).min(now),
            before_start: durable.said,
            was_stored: durable.said.is_some(),
            // A monitor that is created paused has no status change that would store the time of the pause.
            unsaved: monitor.paused && durable.said.is_none(),
            durable: durable.map_incident(Box::new),
            is_replaying: false,
            is_in_maintenance: false,
            has_requested_votes: false,
            reason_changes: current::ReasonChanges::NONE,
            pending_change: None,
            round: None,
            recovery: None,
            verification: None,
            votes_reset_at: Some(now),
            asks: 0,
            asked_down: now,
            refuted_since: None,
            failing_since: None,
            status,
            since: known.map_or(now, |said| said.since),
            born: now,
            wake: now,
            steady: false,
            fast_since: None,
            last_checked_at: None,
        };
        state
            .durable
            .said
            .get_or_insert(Said { status, since: now });
        // The clock may have been set back since these were stored.
        let DurableOf {
            flapping,
            incidents,
            pending,
            ..
        } = &mut state.durable;
        let pending = pending.iter_mut().flat_map(|it| it.times());
        for at in flapping
            .times()
            .chain(pending)
            .chain(&mut incidents.last_ended_at)
        {
            *at = now.min(*at);
        }
        state.assign(&monitor.spec.regions, now);
        for region in &mut state.regions {
            region.recovered = state.durable.recovered.contains(&region.name);
        }
        state.wake = state.next_due(now);
        state
    }

    /// Takes what happened; what must follow is pushed on `effects`. Agents must have been made known
    /// by [`Input::Agent`] before their results count.
    ///
    /// # Errors
    /// An action is refused; nothing changed.
    pub fn on(
        &mut self,
        input: Input<'_>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if now >= self.wake {
            self.judge(now, effects);
        }
        let mut answer = Ok(());
        match input {
            Input::Result(result) => {
                if let Some(verification) = &mut self.verification {
                    verification.record(result);
                }
                self.heard(result, now, effects);
            }
            Input::Summary { agent, entry } => self.summarised(agent, &entry, now, effects),
            Input::Agent {
                agent,
                region,
                status,
            } => self.agent_changed(agent, region, status, now, effects),
            Input::Replay(result) => self.replay(result, now, effects),
            Input::Replayed => self.replayed(now, effects),
            Input::Quarantined(regions) => {
                self.quarantined = regions.into();
                self.judge(now, effects);
            }
            Input::Saved(monitor) => self.saved(monitor, now, effects),
            Input::Removed => self.removed(now, effects),
            Input::Action(by, action) => answer = self.act(by, action, now, effects),
            Input::Verify(since) => self.request_verification(since),
            Input::Tick => {}
        }
        self.advance_verification(now, effects);
        answer
    }

    /// When the next timer is due; [`Input::Tick`] wanted then, or with any later input.
    /// It is cheap enough to call after each input. What renews a vote does not move it:
    /// a tick may find nothing due and then moves it outwards.
    #[must_use]
    pub fn next_wake(&self) -> Option<Time> {
        let verification = self.verification.as_ref().and_then(|it| it.next_wake());
        let wake = verification.map_or(self.wake, |at| at.min(self.wake));
        (wake < Time::FAR_FUTURE).then_some(wake)
    }

    /// The open incident.
    #[must_use]
    pub fn incident(&self) -> Option<&Incident> {
        self.durable.incidents.open.as_deref()
    }

    /// When the incident before the open one ended, or the last one.
    #[must_use]
    pub const fn last_ended_at(&self) -> Option<Time> {
        self.durable.incidents.last_ended_at
    }

    /// Takes over what the caller added to the last [`Effect::Transition`] before it committed it:
    /// which channels were told, and why a region has no agent for the monitor.
    pub fn complete(&mut self, committed: &Incident) {
        self.durable.incidents.complete(committed);
    }

    /// The wall clock was set forward by so many milliseconds (back, where negative): all that is
    /// held goes with it, so that a step ages and renews no vote and fires nothing early. The open
    /// incident keeps the times that people were told.
    pub fn clock_set(&mut self, by_millis: i64) {
        for voter in &mut self.voters {
            voter.clock_set(by_millis);
        }
        for region in &mut self.regions {
            region.clock_set(by_millis);
        }
        self.outvoted = self.find_outvoted();
        for round in self.round.iter_mut().chain(&mut self.recovery) {
            round.clock_set(by_millis);
        }
        for at in [
            &mut self.settled,
            &mut self.asked_down,
            &mut self.reason_changes.saved_at,
            &mut self.since,
            &mut self.born,
            &mut self.wake,
        ] {
            *at = at.moved(by_millis);
        }
        for at in [
            &mut self.refuted_since,
            &mut self.failing_since,
            &mut self.fast_since,
            &mut self.votes_reset_at,
            &mut self.last_checked_at,
            &mut self.durable.incidents.last_ended_at,
        ] {
            *at = at.map(|at| at.moved(by_millis));
        }
        let pending = self.durable.pending.iter_mut().flat_map(|it| it.times());
        for at in self.durable.flapping.times().chain(pending) {
            *at = at.moved(by_millis);
            self.unsaved = true;
        }
        if let Some(verification) = &mut self.verification {
            verification.clock_set(by_millis);
        }
        if let Some(incident) = &mut self.durable.incidents.open {
            incident.scheduled.dependencies.clock_set(by_millis);
        }
        if let Some(pending) = &mut self.pending_change {
            pending.since = pending.since.moved(by_millis);
        }
        if let Some(slow) = &mut self.durable.warned.degraded {
            slow.since = slow.since.moved(by_millis);
        }
        for said in self.before_start.iter_mut().chain(&mut self.durable.said) {
            said.since = said.since.moved(by_millis);
        }
    }

    /// What must last.
    #[must_use]
    pub fn durable(&self) -> Durable {
        self.durable.clone().map_incident(|boxed| *boxed)
    }

    /// How it stands, for people.
    #[must_use]
    pub fn view(&self, now: Time) -> View {
        self.view_at(now)
    }

    fn heard(&mut self, result: &CheckResult, now: Time, effects: &mut Vec<Effect>) {
        let started = result.started;
        let usable = self.activity == Activity::Active
            && result.meaning == self.rules.meaning
            && started > self.settled
            && started <= now + FUTURE_MAX;
        let Some(at) = self.voter_of(result.agent).filter(|_| usable) else {
            return;
        };
        let window = self.rules.window();
        // An older result may report an expiry date from before a renewal.
        if let Some(expiry) = result
            .certificate
            .as_ref()
            .filter(|_| now < started + window)
        {
            self.expiry_seen(at, expiry, now, effects);
        }
        if result.outcome.is_conclusive() {
            self.last_checked_at = self.last_checked_at.max(Some(started));
        }
        let up = result.outcome == Outcome::Up;
        if self.steady && up && self.voters[at].renew(result, now, window) {
            return;
        }
        let voter = &mut self.voters[at];
        let newer = voter
            .streak
            .as_ref()
            .is_none_or(|streak| started > streak.started);
        if !newer || voter.region_index().is_none() {
            return;
        }
        if let Outcome::Inconclusive(reason) = &result.outcome {
            // That an agent is overloaded does not say that it sees again.
            if !voter.is_blind() {
                let declined = voter.declines();
                voter.inconclusive = Some(Box::new(reason.clone()));
                if voter.is_blind() || voter.declines() != declined {
                    self.judge(now, effects);
                }
            }
            return;
        }
        let was_down = voter.is_failing(now, window);
        self.inherit_down_vote(at, result.outcome.is_down());
        let voter = &mut self.voters[at];
        let turns_up = !result.outcome.is_down() && voter.vote == Some(Vote::Down);
        // A result that contradicts a suspended vote does not make it live again.
        voter.renewed &= voter.counts(now, window);
        voter.absorb(result, &self.rules);
        voter.note_critical(&result.outcome, result.took, &self.rules);
        self.share_trace(at);
        let at = self.retire_predecessor(at);
        if result.outcome.is_down() && !was_down && !self.is_known_down() {
            self.suspect(at, started, Some(result.run), now, effects);
        }
        if turns_up && self.awaits_recovery() {
            self.recover(at, Some(result.run), now, effects);
        }
        self.judge(now, effects);
    }

    /// An agent no longer assigned stops counting at its successor's first vote.
    /// Returns where the successor is then.
    fn retire_predecessor(&mut self, successor: usize) -> usize {
        let agent = self.voters[successor].agent;
        let has_vote = self.voters[successor].vote.is_some();
        let Some(replaced) = self.voters[successor].replaces.take_if(|_| has_vote) else {
            return successor;
        };
        self.voters
            .retain(|voter| voter.assigned || voter.agent != replaced);
        self.voter_of(agent).unwrap_or(successor)
    }

    /// Regions usually see the same server, so equal traces share one allocation.
    fn share_trace(&mut self, at: usize) {
        let own = self.voters[at].trace();
        let mut others = self.voters.iter().enumerate().filter(|(n, _)| *n != at);
        let equal = others.find_map(|(_, other)| other.trace().filter(|it| Some(*it) == own));
        if let (Some(equal), Some(streak)) = (equal.cloned(), &mut self.voters[at].streak) {
            streak.trace = Some(equal);
        }
    }

    fn agent_changed(
        &mut self,
        agent: AgentId,
        region: Region,
        status: AgentStatus,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let known = self
            .voter_of(agent)
            .filter(|&at| self.voters[at].region == region);
        match (status, known) {
            (AgentStatus::Connected | AgentStatus::Lost(_), _) => {
                let at = known.unwrap_or_else(|| self.voter(agent, region, now));
                let voter = &mut self.voters[at];
                voter.assigned = true;
                voter.lost = match status {
                    AgentStatus::Lost(since) => Some(since),
                    AgentStatus::Connected | AgentStatus::Unassigned | AgentStatus::Revoked => None,
                };
                // What it saw before the break decides nothing until it has looked again.
                voter.renewed &= status != AgentStatus::Connected;
                voter.superseded &= status != AgentStatus::Connected;
                self.ask_newcomer(at, now, effects);
                if let Some(pending) = &mut self.durable.pending {
                    pending.retry_at = Time::EPOCH;
                }
            }
            (AgentStatus::Unassigned, Some(at)) => self.voters[at].assigned = false,
            (AgentStatus::Unassigned, None) => {}
            (AgentStatus::Revoked, _) => self.voters.retain(|voter| voter.agent != agent),
        }
        self.judge(now, effects);
    }

    /// A new voter, in place of one that the agent had in another region.
    fn voter(&mut self, agent: AgentId, region: Region, now: Time) -> usize {
        self.voters.retain(|voter| voter.agent != agent);
        let mut voter = Voter::new(agent, region);
        voter.locate(self.regions.iter().map(|region| &region.name));
        // After a start what was said last holds until two results in a row say otherwise.
        voter.degraded = self.is_starting(now) && self.last_said() == Some(Status::Degraded);
        let replaced = |other: &&Voter| {
            let claimed = self.voters.iter().any(|s| s.replaces == Some(other.agent));
            !other.assigned && other.region == voter.region && !claimed
        };
        voter.replaces = self.voters.iter().find(replaced).map(|other| other.agent);
        self.voters.reserve_exact(1);
        self.voters.push(voter);
        self.voters.len() - 1
    }

    fn voter_of(&self, agent: AgentId) -> Option<usize> {
        self.voters.iter().position(|voter| voter.agent == agent)
    }
}

/// Up to when results have been decided on, as far as what is durable shows: the last decision on
/// the open incident, or the end of the one before it. Votes do not last over a restart, so an Up
/// from before the incident would close it, and a Down of the last one open it again.
fn settled(durable: &Durable) -> Time {
    let transitions = durable.incidents.open.iter().flat_map(|i| &i.transitions);
    let decisions = transitions.filter(|t| t.evidence.is_some()).map(|t| t.at);
    let last = decisions.chain(durable.incidents.last_ended_at).max();
    last.unwrap_or(Time::EPOCH)
}
