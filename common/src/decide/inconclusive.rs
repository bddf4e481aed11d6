//! Handles inconclusive results, which are no votes.
//!
//! An agent that cannot check a monitor must not block an alert with its last vote, so repeated
//! faults suspend that vote until the next conclusive result. The quorum does not change. The check
//! is retried with backoff, because the next scheduled one may be a day away.

use std::time::Duration;

use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use super::pending::BACKOFF_DIVISOR;
use super::rounds::check_now;
use super::{CheckNow, Effect, MonitorState, rules};

/// The delay of the first retry. It doubles until it exceeds the interval.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// An agent's inconclusive results since its last conclusive one.
#[derive(Clone, Debug)]
pub(super) struct Inconclusive {
    pub(super) reason: Reason,
    /// The start of the first one.
    pub(super) since: Time,
    /// The start of the latest one.
    started: Time,
    /// How many of them were faults.
    faults: u32,
    pub(super) suspends_vote: bool,
    pub(super) retry_at: Option<Time>,
    retry_nonce: Option<u64>,
}

impl Inconclusive {
    pub(super) fn times(&mut self) -> impl Iterator<Item = &mut Time> {
        let Self {
            reason: _,
            since,
            started,
            faults: _,
            suspends_vote: _,
            retry_at,
            retry_nonce: _,
        } = self;
        [since, started].into_iter().chain(retry_at)
    }

    fn retry_delay(&self) -> Duration {
        RETRY_AFTER.saturating_mul(2_u32.saturating_pow(self.faults.saturating_sub(1)))
    }
}

/// Whether an inconclusive result is a fault that a retry may overcome. A retry would worsen an
/// overload, and agents retry domain lookups themselves. Call it only for regions that do not decline.
pub(crate) const fn is_fault(reason: &Reason) -> bool {
    use ReasonCode::{AgentCapability, AgentOverload, DomainUnknown};
    !matches!(reason.code, AgentCapability | AgentOverload | DomainUnknown)
}

impl MonitorState {
    /// Whether a request repeats an inconclusive check. Retries must not use up the monitor's
    /// allowance for confirmation checks.
    #[must_use]
    pub fn is_retry(&self, check: &CheckNow) -> bool {
        let mut all = self.voters.iter().flat_map(|it| &it.inconclusive);
        all.any(|it| it.retry_nonce == Some(check.nonce))
    }

    pub(super) fn on_inconclusive(
        &mut self,
        index: usize,
        reason: &Reason,
        started: Time,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let voter = &mut self.voters[index];
        if voter
            .inconclusive
            .as_ref()
            .is_some_and(|it| started <= it.started)
        {
            return;
        }
        let has_passed = voter
            .region_index()
            .is_some_and(|at| self.regions[at].has_passed);
        let is_fault = is_fault(reason) && (has_passed || !reason.is_decline());
        let declined = voter.declines();
        let run = voter.inconclusive.get_or_insert_with(|| {
            Box::new(Inconclusive {
                reason: reason.clone(),
                since: started,
                started,
                faults: 0,
                suspends_vote: false,
                retry_at: None,
                retry_nonce: None,
            })
        });
        run.started = started;
        // Another inconclusive result does not show that a blind agent has regained connectivity.
        if run.reason.code != ReasonCode::AgentBlind {
            run.reason.clone_from(reason);
        }
        if is_fault {
            run.faults = run.faults.saturating_add(1);
            run.suspends_vote |= run.faults >= self.rules.constants.inconclusive_max
                || reason.code == ReasonCode::AgentBlind
                || reason.is_decline();
            let delay = run.retry_delay();
            run.retry_at = (delay <= self.rules.interval).then(|| now + delay);
        } else {
            run.retry_at = None;
        }
        let has_changed = voter.declines() != declined;
        let has_resumed = !reason.is_decline() && self.end_kept_decline(index);
        if is_fault || has_changed || has_resumed {
            self.evaluate(now, effects);
        }
    }

    pub(super) fn request_retries(&mut self, now: Time, effects: &mut Vec<Effect>) {
        for index in 0..self.voters.len() {
            if self.voters[index].retry_at().is_none_or(|at| now < at) {
                continue;
            }
            let nonce = self.next_nonce(now);
            let voter = &mut self.voters[index];
            effects.push(check_now(voter.agent, nonce, 1, Duration::ZERO));
            if let Some(run) = &mut voter.inconclusive {
                // The request is repeated if no result arrives, as when it exceeds a budget.
                let allowed = rules::round_duration(self.rules.timeout, 1);
                let backoff = now.since(run.started) / BACKOFF_DIVISOR;
                run.retry_at = Some(now + allowed + run.retry_delay().max(backoff));
                run.retry_nonce = Some(nonce);
            }
        }
    }
}
