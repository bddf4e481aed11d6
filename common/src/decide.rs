//! The state machine that turns one monitor's check results into incidents.
//!
//! [`MonitorState::on`] takes an input and the current time, and produces effects. It performs no
//! I/O and reads no clock. The caller stores results before passing them in, and commits the
//! durable state before sending notifications.
//!
//! # How a result becomes an incident
//! ```text
//! result ──► voter ──────► region ─────────► count ────► scope ──► transition + evidence
//!            an agent's    a region's vote,  down and    opens, widens,
//!            streak, vote  live? confirmed?  up votes    narrows, resolves
//!                 └──► rounds: immediate confirmation checks
//! ```
//! Results are handled here, and other inputs in `summary`, `replay`, `saved` and `manual`. After
//! each input, `evaluate` recounts the votes and applies all possible transitions. Due timers fire
//! before an input is processed, so the order of timers and inputs never affects a decision.
//!
//! [`backstop`] bounds the time for which these rules can leave an outage unreported.
//!
//! # Modules
//! | Role | Modules |
//! |---|---|
//! | Inputs | `interface`, `summary`, `replay`, `saved`, `manual`, `clock` |
//! | Settings | `rules`, `constants`, `facts` |
//! | Votes | `voter`, `region`, `handover`, `inconclusive`, `declined`, `local_name`, `built_in`, `outvoted` |
//! | Transitions | `evaluate`, `scope`, `spread`, `narrowed`, `pending`, `crash_loop`, `flapping`, `missing_votes`, `mute` |
//! | Contents of an incident | `times`, `evidence`, `current`, `snapshot`, `last_pass` |
//! | Requested checks | `rounds`, `verification` |
//! | Silent outages | `backstop` |
//! | Warnings | `warnings`, `expiry`, `partial`, `intermittent`, `addresses` |
//! | Stored state | `durable` |
//! | Views | `view`, `readings`, `status_notes`, `issues`, `advice` |
//!
//! Storing results, check budgets, notification routing and decisions that span several monitors
//! are handled elsewhere.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::id::{AgentId, Epoch};
use vigilmon_model::monitor::{CheckHash, CompactMonitor};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::Outcome;
use vigilmon_model::result::CheckResult;
use vigilmon_model::time::Time;

use crate::incident::{Incident, Rejection};

mod addresses;
mod advice;
mod backstop;
mod built_in;
mod clock;
mod constants;
mod crash_loop;
mod current;
mod declined;
mod durable;
mod evaluate;
mod evidence;
mod expiry;
mod facts;
mod flapping;
mod handover;
mod inconclusive;
mod interface;
mod intermittent;
mod issues;
mod last_pass;
mod local_name;
mod manual;
mod missing_votes;
mod mute;
mod narrowed;
mod outvoted;
mod partial;
mod pending;
mod readings;
mod region;
mod replay;
mod rounds;
mod rules;
mod saved;
mod scope;
mod snapshot;
mod spread;
mod status_notes;
mod summary;
mod times;
mod verification;
mod view;
mod voter;
mod warnings;

#[cfg(test)]
mod tests;

pub use advice::{all_advice, detection_bound, detection_time};
pub use advice::{current_advice, quorum_advice};
pub use backstop::Unreported;
pub use constants::Constants;
pub use declined::{Decline, PassedRegions};
pub use flapping::Flapping;
pub(crate) use inconclusive::is_fault;
pub use interface::Checks;
pub use interface::{AgentStatus, CheckNow, Durable, Effect, Feedback, Input, LastStatus};
pub use issues::{AgentIssue, AgentIssueKind};
pub use mute::ALERTS_AGAIN;
pub use outvoted::Outvoted;
pub use pending::PendingOutage;
pub use readings::Readings;
pub use status_notes::StatusNotes;
pub use view::{RegionView, Status, StatusSummary, View};

use backstop::Backstop;
use durable::CompactDurable;
use facts::Facts;
use region::{Count, RegionState};
use rounds::Round;
use rules::Rules;
use verification::Verification;
use voter::{Vote, Voter};

/// One monitor's votes, confirmation round and open incident.
#[derive(Clone, Debug)]
pub struct MonitorState {
    facts: Facts,
    rules: Arc<Rules>,
    check_hash: CheckHash,
    activity: Activity,
    /// The assigned regions, in the order of the specification.
    regions: Box<[RegionState]>,
    voters: Vec<Voter>,
    quarantined: Box<[Region]>,
    /// The connected agents that reject the monitor or cannot be assigned to it.
    declining: Box<[(AgentId, Region, Decline)]>,
    outvoted: Box<[Outvoted]>,
    count: Count,
    durable: CompactDurable,
    /// Results that started up to this time were evaluated before the restart, and are ignored.
    decided_until: Time,
    is_replaying: bool,
    is_in_maintenance: bool,
    /// See [`Feedback::has_global_only_recipient`].
    has_global_only_recipient: bool,
    /// Checks that started up to this time do not [prove a total outage](spread).
    silenced_until: Time,
    /// Whether the durable state has changed without a transition.
    unsaved: bool,
    reason_changes: current::ReasonChanges,
    pending_change: Option<Box<snapshot::PendingChange>>,
    round: Option<Box<Round>>,
    recovery: Option<Box<Round>>,
    verification: Option<Box<Verification>>,
    backstop: Backstop,
    downtime: Option<Box<crash_loop::DowntimeCounter>>,
    /// When a restart or an edit discarded the votes. Cleared by the next verdict.
    votes_reset_at: Option<Time>,
    /// Makes nonces unique.
    nonce_counter: u64,
    /// When checks were last requested from the Down regions because the interval is long.
    down_polled_at: Time,
    /// Since when the open global incident has been continuously refuted.
    refuted_since: Option<Time>,
    failing_since: Option<Time>,
    status: Status,
    since: Time,
    /// The status before the restart. Cleared by the first verdict.
    status_before_restart: Option<LastStatus>,
    created_at: Time,
    /// Whether the monitor existed before the restart, so that its agents have yet to reconnect.
    was_stored: bool,
    /// Whether the votes that were missing after the start have been requested.
    has_requested_votes: bool,
    wake: Time,
    /// Whether an Up result of a region that votes Up changes nothing.
    steady: bool,
    /// When response times returned to normal, while a degraded warning is still active.
    fast_since: Option<Time>,
    partial: partial::PartialFailures,
    /// The start of the latest conclusive check. Unlike votes, it outlasts a pause or an edit.
    last_checked_at: Option<Time>,
}

/// Whether a monitor's results are evaluated.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Activity {
    Active,
    Paused,
    Removed,
}

/// A result that starts further in the future than this indicates clock skew, and is ignored.
const FUTURE_MAX: Duration = Duration::from_secs(10);
/// How long the Unknown status is suppressed after startup, while agents reconnect.
const WARM_UP: Duration = Duration::from_secs(90);
/// The steps that one input can cause: open, widen, narrow, resolve, and a final no-op.
const STEPS_MAX: usize = 5;

impl MonitorState {
    /// Restores the stored state. An active monitor is `Unknown` until votes arrive.
    #[must_use]
    pub fn new(
        monitor: &Arc<CompactMonitor>,
        mut durable: Durable,
        epoch: Epoch,
        constants: Arc<Constants>,
        now: Time,
    ) -> Self {
        let status = match monitor.paused {
            true => Status::Paused,
            false => Status::Unknown,
        };
        let known = durable
            .last_status
            .filter(|published| published.status == status);
        let passed = durable.passed.take();
        let mut state = Self {
            facts: Facts(Arc::clone(monitor)),
            rules: Rules::of(&monitor.spec.expand(), constants, Arc::default(), epoch),
            check_hash: monitor.spec.check_hash(),
            activity: match monitor.paused {
                true => Activity::Paused,
                false => Activity::Active,
            },
            regions: Box::default(),
            voters: Vec::with_capacity(monitor.spec.regions.len()),
            quarantined: Box::default(),
            declining: Box::default(),
            outvoted: Box::default(),
            count: Count::default(),
            // The clock may have been set back.
            decided_until: last_decision_at(&durable).min(now),
            status_before_restart: durable.last_status,
            was_stored: durable.last_status.is_some(),
            // A monitor that is created paused has no status change that would store the time of the pause.
            unsaved: monitor.paused && durable.last_status.is_none(),
            durable: CompactDurable::new(durable),
            is_replaying: false,
            is_in_maintenance: false,
            has_global_only_recipient: false,
            silenced_until: Time::EPOCH,
            has_requested_votes: false,
            reason_changes: current::ReasonChanges::NONE,
            pending_change: None,
            round: None,
            recovery: None,
            verification: None,
            backstop: Backstop::new(now),
            downtime: None,
            votes_reset_at: Some(now),
            nonce_counter: 0,
            down_polled_at: now,
            refuted_since: None,
            failing_since: None,
            status,
            since: known.map_or(now, |published| published.since),
            created_at: now,
            wake: now,
            steady: false,
            fast_since: None,
            partial: partial::PartialFailures::default(),
            last_checked_at: None,
        };
        state
            .durable
            .last_status
            .get_or_insert(LastStatus { status, since: now });
        // The clock may have been set back since these were stored.
        let CompactDurable {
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
        // An edit is committed before this state, so a crash can leave what the votes on the
        // previous target established.
        let open = state.incident();
        if open.is_some_and(|it| !state.facts.has_target_of(&it.subject)) {
            state.durable.recovered = Box::default();
            state.durable.muted_regions = Box::default();
            state.durable.pending = None;
            state.unsaved = true;
        }
        state.assign(&monitor.spec.regions, now);
        let lasting = passed.as_ref().map(|it| Arc::clone(&it.lasting));
        let passed = passed.filter(|it| {
            it.check_hash == state.check_hash || it.check_hash == state.facts.target_hash()
        });
        for region in &mut state.regions {
            region.recovered = state.durable.recovered.contains(&region.name);
            region.has_passed = passed
                .as_ref()
                .is_some_and(|it| it.regions.contains(&region.name));
            region.has_lasting_passes =
                lasting.as_ref().is_some_and(|it| it.contains(&region.name));
        }
        state.wake = state.next_due(now);
        state.durable.shrink();
        state
    }

    /// Replaces the copy of the monitor that [`Input::Saved`] created with the caller's, which is equal.
    pub fn share_monitor(&mut self, monitor: &Arc<CompactMonitor>) {
        self.facts = Facts(Arc::clone(monitor));
    }

    /// Sets the routing feedback for the next inputs. Call this before an input that can cause a transition.
    pub fn set_feedback(&mut self, feedback: Feedback, now: Time) {
        self.is_in_maintenance = feedback.is_in_maintenance;
        self.has_global_only_recipient = feedback.has_global_only_recipient;
        self.silenced_until = match feedback.is_silenced {
            true => Time::FAR_FUTURE,
            false => self.silenced_until.min(now),
        };
    }

    /// Applies an input and appends the resulting effects. An agent's results count only after it
    /// has been registered with [`Input::Agent`].
    ///
    /// # Errors
    /// A manual action is rejected, and has no effect.
    pub fn on(
        &mut self,
        input: Input<'_>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        if now >= self.wake {
            self.evaluate(now, effects);
        }
        let mut outcome = Ok(());
        match input {
            Input::Result(result) => {
                if let Some(verification) = &mut self.verification {
                    verification.record(result);
                }
                self.on_result(result, now, effects);
            }
            Input::Summary { agent, entry } => self.on_summary(agent, &entry, now, effects),
            Input::Agent {
                agent,
                region,
                status,
            } => self.agent_changed(agent, region, status, now, effects),
            Input::Replay(result) => self.replay(result, now, effects),
            Input::Replayed => self.replayed(now, effects),
            Input::Quarantined(regions) => {
                self.quarantined = regions.into();
                self.evaluate(now, effects);
            }
            Input::Saved(monitor) => self.on_saved(monitor, now, effects),
            Input::Removed => self.on_removed(now, effects),
            Input::Action(by, action) => outcome = self.apply_action(by, action, now, effects),
            Input::Verify(since) => self.request_verification(since),
            Input::Tick => {}
        }
        // An old pass can restart the backstop's wait with an expired deadline, without changing a vote.
        if now >= self.wake {
            self.evaluate(now, effects);
        }
        self.advance_verification(now, effects);
        self.durable.shrink();
        outcome
    }

    /// When to send the next [`Input::Tick`]; any other input fires due timers too. Cheap enough to
    /// call after each input. Renewing a vote does not update this time, so a tick may only
    /// postpone it.
    #[must_use]
    pub fn next_wake(&self) -> Option<Time> {
        let verification = self.verification.as_ref().and_then(|it| it.next_wake());
        let wake = verification.map_or(self.wake, |at| at.min(self.wake));
        (wake < Time::FAR_FUTURE).then_some(wake)
    }

    /// Updates [`Self::next_wake`] after renewed votes, which is much cheaper than a tick.
    pub fn postpone_wake(&mut self, now: Time) {
        if self.steady && !self.unsaved && !self.is_replaying && now < self.wake {
            self.wake = self.next_due(now);
        }
    }

    /// The open incident.
    #[must_use]
    pub fn incident(&self) -> Option<&Incident> {
        self.durable.incidents.open.as_deref()
    }

    /// When the last resolved incident ended.
    #[must_use]
    pub const fn last_ended_at(&self) -> Option<Time> {
        self.durable.incidents.last_ended_at
    }

    /// Merges what the caller added to the last [`Effect::Transition`] before committing it: the
    /// notified channels, and why a region has no agent for the monitor.
    pub fn merge_committed(&mut self, committed: &Incident) {
        self.durable.incidents.merge_committed(committed);
    }

    /// The state to persist.
    #[must_use]
    pub fn durable(&self) -> Durable {
        self.durable.expand(self.passed_regions())
    }

    /// The monitor's current state, for display.
    #[must_use]
    pub fn view(&self, now: Time) -> View {
        self.view_at(now)
    }

    fn on_result(&mut self, result: &CheckResult, now: Time, effects: &mut Vec<Effect>) {
        let started = result.started;
        let usable = self.activity == Activity::Active
            && result.check_hash == self.check_hash
            && started > self.decided_until
            && started <= now + FUTURE_MAX;
        let Some(index) = self.voter_of(result.agent).filter(|_| usable) else {
            return;
        };
        let window = self.rules.window();
        // An older result may report an expiry date from before a renewal.
        if let Some(expiry) = result
            .certificate
            .as_ref()
            .filter(|_| now < started + window)
        {
            self.expiry_seen(index, expiry, &result.outcome, now, effects);
            if let Outcome::Degraded(reason) = &result.outcome {
                self.warn_of_renewal(expiry, reason, now, effects);
            }
            if let Some(revocation) = expiry.revocation() {
                self.warn_of_revocation(revocation, now, effects);
            }
        }
        if result.outcome.is_conclusive() {
            self.last_checked_at = self.last_checked_at.max(Some(started));
            if !result.outcome.is_down() && self.voters[index].region_index().is_some() {
                self.note_pass(started.min(now));
            }
        }
        let up = result.outcome == Outcome::Up;
        if !up || self.partial.intermittent.is_some() {
            self.sample_result(index, result, now, effects);
        }
        if self.steady && up && self.voters[index].renew(result, now, window) {
            return;
        }
        let voter = &mut self.voters[index];
        let newer = voter
            .streak
            .as_ref()
            .is_none_or(|streak| started > streak.started);
        if !newer || voter.region_index().is_none() {
            return;
        }
        if let Outcome::Inconclusive(reason) = &result.outcome {
            return self.on_inconclusive(index, reason, started, now, effects);
        }
        self.end_streak_after_absence(index, &result.outcome, started);
        let voter = &mut self.voters[index];
        voter.discard_missing_name(&result.outcome);
        // A name that is still missing needs no further confirmation.
        let was_down = voter.is_failing(now, window) || voter.lacks_name;
        self.note_conclusive(index, &result.outcome);
        self.inherit_down_vote(index, result.outcome.is_down());
        let voter = &mut self.voters[index];
        let turns_up = !result.outcome.is_down() && voter.vote == Some(Vote::Down);
        // A result that contradicts a suspended vote does not make it live again.
        voter.renewed &= voter.counts(now, window);
        voter.record(result, &self.rules);
        voter.note_critical(&result.outcome, result.duration, &self.rules);
        self.share_trace(index);
        let index = self.retire_predecessor(index);
        if result.outcome.is_down() && !was_down && !self.is_known_down() {
            self.confirm_failure(index, started, Some(result.run), now, effects);
        }
        if turns_up && self.awaits_recovery() {
            self.confirm_recovery(index, Some(result.run), now, effects);
        }
        self.evaluate(now, effects);
    }

    /// Keeps a failure from continuing the streak before an agent's absence, which would backdate the
    /// next outage. The vote window would be too short, because an overloaded agent checks less often.
    fn end_streak_after_absence(&mut self, voter: usize, outcome: &Outcome, started: Time) {
        let streak = self.voters[voter].streak.as_ref();
        let was_absent =
            streak.is_some_and(|it| started >= it.started + self.rules.silence_timeout());
        if was_absent && outcome.is_down() && !self.is_known_down() {
            self.voters[voter].forget_failures();
        }
    }

    /// Drops an unassigned agent once its successor has voted. Returns the successor's new index.
    fn retire_predecessor(&mut self, successor: usize) -> usize {
        let agent = self.voters[successor].agent;
        let has_vote = self.voters[successor].vote.is_some();
        let Some(replaced) = self.voters[successor].replaces.take_if(|_| has_vote) else {
            return successor;
        };
        self.voters
            .retain(|voter| voter.assigned || voter.agent != *replaced);
        self.voter_of(agent).unwrap_or(successor)
    }

    /// Regions usually see the same server, so equal traces share one allocation.
    fn share_trace(&mut self, index: usize) {
        let own = self.voters[index].trace();
        let mut others = self.voters.iter().enumerate().filter(|(n, _)| *n != index);
        let equal = others.find_map(|(_, other)| other.trace().filter(|it| Some(*it) == own));
        if let (Some(equal), Some(streak)) = (equal.cloned(), &mut self.voters[index].streak) {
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
            .filter(|&index| self.voters[index].region == region);
        self.lose_predecessor(agent, status, now);
        match (status, known) {
            (AgentStatus::Connected | AgentStatus::Lost(_), _) => {
                let index = known.unwrap_or_else(|| self.add_voter(agent, region, now));
                let voter = &mut self.voters[index];
                voter.assigned = true;
                voter.lost = match status {
                    AgentStatus::Lost(since) => Some(since),
                    AgentStatus::Connected | AgentStatus::Unassigned | AgentStatus::Revoked => None,
                };
                // After a reconnect, the vote cannot decide anything until a new result renews it.
                voter.renewed &= status != AgentStatus::Connected;
                voter.superseded &= status != AgentStatus::Connected;
                self.add_to_round(index, now, effects);
                if self.backstop.awaits_check() && self.round.is_none() {
                    self.request_renewal(index, now, effects);
                }
                if let Some(pending) = &mut self.durable.pending {
                    pending.retry_at = Time::EPOCH;
                }
            }
            (AgentStatus::Unassigned, Some(index)) => self.voters[index].assigned = false,
            (AgentStatus::Unassigned, None) => {}
            (AgentStatus::Revoked, _) => self.voters.retain(|voter| voter.agent != agent),
        }
        self.evaluate(now, effects);
    }

    /// Adds a voter, replacing the agent's voter in another region. Returns its index.
    fn add_voter(&mut self, agent: AgentId, region: Region, now: Time) -> usize {
        self.voters.retain(|voter| voter.agent != agent);
        let mut voter = Voter::new(agent, region);
        voter.locate(self.regions.iter().map(|region| &region.name));
        // After a restart, the published status holds until two consecutive results contradict it.
        voter.degraded = self.is_starting(now) && self.published_status() == Some(Status::Degraded);
        let replaced = |other: &&Voter| {
            let mut predecessors = self.voters.iter().filter_map(|it| it.replaces.as_deref());
            let claimed = predecessors.any(|agent| *agent == other.agent);
            !other.assigned && other.region == voter.region && !claimed
        };
        voter.replaces = self
            .voters
            .iter()
            .find(replaced)
            .map(|other| Box::new(other.agent));
        self.voters.reserve_exact(1);
        self.voters.push(voter);
        self.voters.len() - 1
    }

    fn voter_of(&self, agent: AgentId) -> Option<usize> {
        self.voters.iter().position(|voter| voter.agent == agent)
    }
}

/// The time of the last stored decision: on the open incident, or the end of the previous one.
/// Earlier results must be ignored. Votes are not stored, so an old Up could resolve the open
/// incident, and an old Down could reopen the previous one.
fn last_decision_at(durable: &Durable) -> Time {
    let transitions = durable.incidents.open.iter().flat_map(|i| &i.transitions);
    let decisions = transitions.filter(|t| t.evidence.is_some()).map(|t| t.at);
    let last = decisions.chain(durable.incidents.last_ended_at).max();
    last.unwrap_or(Time::EPOCH)
}
