//! Checks on request, to find out whether an ancestor is down too, or whether a held outage still lasts.
//!
//! A verification requests checks from all agents and completes once their results settle the
//! question, or at a deadline. It decides nothing: a failed check starts an ordinary
//! [round](super::rounds). One verification runs at a time, and requests that arrive meanwhile
//! share the next one.

use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::monitor::CompactMonitor;
use vigilmon_model::result::{CheckResult, Run};
use vigilmon_model::time::Time;

use super::rounds::check_now;
use super::rules::{self, SPACING};
use super::voter::{Streak, Vote, Voter};
use super::{Activity, Effect, MonitorState, Status, WARM_UP, interface};
use crate::incident::TransitionKind;

/// The verifications of one monitor.
#[derive(Clone, Debug)]
pub(super) struct Verification {
    /// The start of the latest verification.
    started: Time,
    /// The start of the latest completed verification.
    verified_at: Time,
    running: Option<Checks>,
    is_wanted: bool,
}

#[derive(Clone, Debug)]
struct Checks {
    nonce: u64,
    /// The number of checks per agent.
    count: u32,
    requested: Vec<AgentId>,
    answered: Vec<AgentId>,
    deadline: Time,
}

/// What the results of a verification show so far.
#[derive(Default)]
struct Progress {
    /// Regions that are down, or may turn out to be.
    suspect: u8,
    /// Regions that new results show to be down.
    failing: u8,
    /// Whether any new result is a failure.
    has_failure: bool,
    /// Whether a result is outstanding, or a recovery needs further ones.
    is_incomplete: bool,
}

impl Verification {
    pub(super) fn next_wake(&self) -> Option<Time> {
        match &self.running {
            Some(checks) => Some(checks.deadline),
            None => self.is_wanted.then(|| self.started + SPACING),
        }
    }

    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            started,
            verified_at,
            running,
            is_wanted: _,
        } = self;
        let deadline = running.as_mut().map(|checks| {
            let Checks {
                nonce: _,
                count: _,
                requested: _,
                answered: _,
                deadline,
            } = checks;
            deadline
        });
        for at in [started, verified_at].into_iter().chain(deadline) {
            *at = at.moved(by_millis);
        }
    }

    /// Records the result of a requested check, which need not be conclusive.
    pub(super) fn record(&mut self, result: &CheckResult) {
        if let Some(checks) = &mut self.running
            && matches!(result.run, Run::OnDemand { nonce, .. } if nonce == checks.nonce)
            && !checks.answered.contains(&result.agent)
        {
            checks.answered.push(result.agent);
        }
    }
}

impl MonitorState {
    /// The start of the last completed verification. See [`super::Input::Verify`].
    #[must_use]
    pub fn verified_at(&self) -> Time {
        let verification = self.verification.as_ref();
        verification.map_or(Time::EPOCH, |it| it.verified_at)
    }

    /// Whether a verification is running or about to start.
    #[must_use]
    pub fn is_verifying(&self) -> bool {
        let verification = self.verification.as_ref();
        verification.is_some_and(|it| it.next_wake().is_some())
    }

    /// Until when the open incident counts as an outage for the monitor's dependents. An unknown
    /// monitor holds no notifications, except while it collects votes after a start or an edit.
    #[must_use]
    pub fn known_until(&self) -> Time {
        match self.status {
            Status::Unknown => self.votes_reset_at.map_or(Time::EPOCH, |at| at + WARM_UP),
            Status::Up | Status::Degraded | Status::Down | Status::Paused => Time::FAR_FUTURE,
        }
    }

    /// What the checks that started at `since` or later show about the open incident.
    #[must_use]
    pub fn checks_since(&self, since: Time) -> interface::Checks {
        let Some(incident) = self.incident() else {
            return interface::Checks::Passing;
        };
        if incident.up_since().is_some() || self.refuted_since.is_some() {
            return interface::Checks::Passing;
        }
        let down = self.voters.iter().filter(|it| it.vote == Some(Vote::Down));
        let failures = down.map(|it| {
            it.streak
                .as_ref()
                .filter(|it| it.is_down())
                .map(|it| it.started)
        });
        let decided_at = incident.last_scoped().map(|it| it.at);
        let failed_at = failures.min().flatten().max(decided_at);
        match self.verified_at() >= since || failed_at >= Some(since) {
            true => interface::Checks::Failing,
            false => interface::Checks::Outdated,
        }
    }

    /// The start of the last check that passed before the failure of the open incident.
    #[must_use]
    pub fn passed_at(&self, monitor: &CompactMonitor) -> Option<Time> {
        let incident = self.incident()?;
        let failed_at = incident.failing_since();
        let streaks = self.voters.iter().filter_map(|it| it.streak.as_ref());
        let passed = streaks
            .filter(|it| it.is_down())
            .filter_map(|it| it.last_opposite);
        // A restart loses the results. A failed check in the previous interval would have started the incident.
        // That does not apply to a narrowing, because the remaining regions were failing before it.
        let is_narrowing = incident
            .last_scoped()
            .is_some_and(|it| it.kind == TransitionKind::Narrowed && it.since == Some(failed_at));
        let presumed = Some(failed_at - monitor.spec.interval)
            .filter(|at| !is_narrowing && *at >= monitor.updated_at);
        passed.filter(|at| *at <= failed_at).max().or(presumed)
    }

    pub(super) fn request_verification(&mut self, since: Time) {
        let verification = self.verification.get_or_insert_with(|| {
            Box::new(Verification {
                started: Time::EPOCH,
                verified_at: Time::EPOCH,
                running: None,
                is_wanted: false,
            })
        });
        verification.is_wanted |= since > verification.started;
    }

    /// Completes the running verification if possible, and starts the next one when it is due.
    pub(super) fn advance_verification(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let Some(mut verification) = self.verification.take_if(|it| it.next_wake().is_some())
        else {
            return;
        };
        self.continue_checks(&mut verification, now, effects);
        if verification.running.is_none() && verification.next_wake().is_some_and(|at| at <= now) {
            verification.is_wanted = false;
            verification.started = now;
            verification.running = Some(Checks {
                nonce: self.next_nonce(now),
                count: self.incident().map_or(1, |_| self.rules.successes),
                requested: Vec::new(),
                answered: Vec::new(),
                deadline: now,
            });
            self.continue_checks(&mut verification, now, effects);
        }
        self.verification = Some(verification);
    }

    fn continue_checks(
        &self,
        verification: &mut Verification,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let started = verification.started;
        let Some(checks) = &mut verification.running else {
            return;
        };
        let progress = self.progress(checks, started, now);
        let mut allowed = rules::round_duration(self.rules.timeout, checks.count);
        if progress.has_failure && !self.is_known_down() {
            allowed += rules::round_duration(self.rules.timeout, self.rules.failures);
        }
        checks.deadline = checks.deadline.max(started + allowed);
        let cannot_open = self.incident().is_none() && self.down_at() >= Some(checks.deadline);
        if now >= checks.deadline || cannot_open || self.is_settled_by(&progress) {
            verification.verified_at = started;
            verification.running = None;
            return;
        }
        for voter in &self.voters {
            if !voter.is_available() {
                // The agent gets the request again if it reconnects.
                checks.requested.retain(|agent| *agent != voter.agent);
            } else if !checks.requested.contains(&voter.agent) {
                checks.requested.push(voter.agent);
                effects.push(check_now(
                    voter.agent,
                    checks.nonce,
                    checks.count,
                    Duration::ZERO,
                ));
            }
        }
    }

    fn is_settled_by(&self, progress: &Progress) -> bool {
        let quorum = self.rules.quorum;
        if self.activity != Activity::Active || self.durable.muted_until_not_down {
            return true;
        }
        if self.is_known_down() {
            return quorum.is_met(progress.failing) || !progress.is_incomplete;
        }
        let may_resolve =
            self.incident().is_some() && progress.failing == 0 && progress.is_incomplete;
        !may_resolve && !quorum.is_met(progress.suspect)
    }

    fn progress(&self, checks: &Checks, started: Time, now: Time) -> Progress {
        // After a start, the agents are unknown at first, and then lost until they reconnect.
        let is_starting = self.awaits_agents(now);
        let is_expected = |voter: &Voter| {
            voter.assigned
                && !voter.is_suspended()
                && !voter.declines()
                && (voter.lost.is_none() || is_starting)
        };
        let mut progress = Progress::default();
        for (index, region) in self.regions.iter().enumerate() {
            if region.abstains || region.declines() {
                continue;
            }
            let (mut total, mut suspect, mut failing) = (0_usize, 0, 0);
            for voter in self.voters_in(index) {
                let streak = voter.streak.as_ref();
                let has_responded = checks.answered.contains(&voter.agent)
                    || streak.is_some_and(|streak| streak.started >= started);
                if has_responded {
                    let is_down = streak.is_some_and(Streak::is_down);
                    total += usize::from(streak.is_some());
                    suspect += usize::from(is_down);
                    failing += usize::from(is_down);
                    progress.is_incomplete |= !is_down && voter.vote == Some(Vote::Down);
                } else if is_expected(voter) {
                    total += 1;
                    suspect += 1;
                    progress.is_incomplete = true;
                }
            }
            let is_pending = is_starting && total == 0;
            progress.is_incomplete |= is_pending;
            progress.suspect += u8::from(is_pending || suspect * 2 > total);
            progress.failing += u8::from(failing * 2 > total);
            progress.has_failure |= failing > 0;
        }
        progress
    }
}
