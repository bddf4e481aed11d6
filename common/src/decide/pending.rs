//! Outages that have not yet lasted for the monitor's `down_after`.
//!
//! While an outage is pending, only checks that start after its deadline count as deciding votes. That
//! one rule delays opening, widening and a relapse during flapping. The wait is stored, and only passed
//! checks end it, so that it survives the loss of all votes in a restart.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::region::RegionState;
use super::rounds::check_now;
use super::voter::{Streak, Voter};
use super::{Effect, MonitorState, rules};

/// The start of a check is converted from its agent's clock, and must not fall before the deadline.
const CLOCK_MARGIN: Duration = Duration::from_millis(250);
/// Unanswered requests are repeated at intervals of at least this fraction of the time without a result.
pub(super) const BACKOFF_DIVISOR: u32 = 10;

/// An outage that has no global incident yet.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PendingOutage {
    /// The start of the first failed check, from which an incident would count.
    pub started_at: Time,
    /// The start of the wait.
    pub since: Time,
    /// `false` while the monitor is down in all reporting regions, but these are too few.
    pub has_quorum: bool,
    /// Whether the quorum was met at the previous count. Not stored.
    was_met: bool,
    /// When to request checks again after the deadline. Not stored.
    pub(super) retry_at: Time,
}

impl PendingOutage {
    /// Restores a pending outage from its stored fields.
    #[must_use]
    pub const fn new(started_at: Time, since: Time, has_quorum: bool) -> Self {
        Self {
            started_at,
            since,
            has_quorum,
            was_met: false,
            retry_at: Time::EPOCH,
        }
    }

    pub(super) const fn times(&mut self) -> [&mut Time; 3] {
        let Self {
            started_at,
            since,
            has_quorum: _,
            was_met: _,
            retry_at,
        } = self;
        [started_at, since, retry_at]
    }
}

impl MonitorState {
    /// When the pending outage will have lasted for `down_after`, or earlier in a crash loop.
    #[must_use]
    pub fn down_at(&self) -> Option<Time> {
        let since = self.durable.pending.as_ref()?.since;
        let deadline = since + self.rules.down_after;
        let limit = self.downtime_limit_at().unwrap_or(deadline);
        Some(limit.clamp(since, deadline))
    }

    /// The earliest start of a check that may decide the pending outage.
    pub(super) fn decisive_from(&self, now: Time) -> Option<Time> {
        self.down_at()
            .map(|at| if now < at { Time::FAR_FUTURE } else { at })
    }

    /// Like [`Self::down_at`], but `None` once an outage without a quorum is confirmed to have lasted.
    pub(super) fn awaited_deadline(&self) -> Option<Time> {
        let has_lasted = self.is_down_without_quorum() && self.count.deciding == self.count.down;
        self.down_at().filter(|_| !has_lasted)
    }

    /// Starts or ends the wait, and then counts the votes again. They must have just been counted.
    pub(super) fn update_pending(&mut self, now: Time) {
        let can_wait = !self.rules.down_after.is_zero()
            && !self.is_known_down()
            && !self.durable.muted_until_not_down;
        if self.update_downtime(can_wait, now) {
            self.count_votes(now);
        }
        if self
            .durable
            .pending
            .as_ref()
            .is_some_and(|it| !can_wait || self.is_interrupted(it, now))
        {
            self.set_pending(None, now);
        }
        if can_wait && self.durable.pending.is_none() {
            self.start_pending(now);
        }
        let is_doubtful = self.is_continuity_doubtful();
        if is_doubtful {
            self.count.deciding = 0;
        }
        if let Some(pending) = &mut self.durable.pending {
            pending.was_met = self.rules.quorum.is_met(self.count.down) && !is_doubtful;
        }
    }

    fn set_pending(&mut self, pending: Option<PendingOutage>, now: Time) {
        self.durable.pending = pending.map(Box::new);
        self.unsaved = true;
        self.count_votes(now);
    }

    fn start_pending(&mut self, now: Time) {
        let has_quorum = self.rules.quorum.is_met(self.count.deciding);
        let since = if has_quorum {
            self.quorum_down_since(now)
        } else if self.is_down_without_quorum() {
            let down = self.regions.iter().filter(|region| region.is_down());
            down.map(|region| region.down_since)
                .fold(Time::EPOCH, Time::max)
                .min(now)
        } else {
            return;
        };
        let started_at = self.first_confirmed_failure(now).unwrap_or(since);
        let pending = PendingOutage {
            was_met: has_quorum,
            ..PendingOutage::new(started_at, since, has_quorum)
        };
        self.set_pending(Some(pending), now);
    }

    pub(super) fn is_down_without_quorum(&self) -> bool {
        self.count.down > 0 && self.count.up == 0 && !self.rules.quorum.is_met(self.count.down)
    }

    fn is_interrupted(&self, pending: &PendingOutage, now: Time) -> bool {
        let (quorum, count) = (self.rules.quorum, self.count);
        if !pending.has_quorum {
            // Reaching the quorum starts a new wait.
            return count.up > 0 || quorum.is_met(count.down);
        }
        let passed = match (quorum.is_met(count.down), self.is_continuity_doubtful()) {
            (true, false) => return false,
            (true, true) => count.up + self.regions_passed_since(pending.since),
            (false, _) => count.up,
        };
        quorum.is_refuted(passed) || (passed > 0 && !self.awaits_agents(now))
    }

    /// Whether the quorum is met again after votes were missing, but only with regions that saw the target up.
    fn is_continuity_doubtful(&self) -> bool {
        let quorum = self.rules.quorum;
        self.durable.pending.as_ref().is_some_and(|it| {
            !it.was_met
                && quorum.is_met(self.count.down)
                && !quorum.is_met(self.count.down - self.regions_passed_since(it.since))
        })
    }

    /// Whether a region votes down, and has been seen failing for at least `down_after`.
    pub(super) fn has_lasting_failure(&self, region: &RegionState) -> bool {
        let after = self.rules.down_after;
        region.is_down() && (after.is_zero() || region.newest >= region.down_since + after)
    }

    /// The number of regions that vote down, but had a passed check after this time.
    fn regions_passed_since(&self, since: Time) -> u8 {
        let passed = |voter: &Voter| {
            voter
                .streak
                .as_ref()
                .is_some_and(|it| it.last_opposite > Some(since))
        };
        let regions = self.regions.iter().enumerate();
        regions
            .map(|(index, region)| u8::from(region.is_down() && self.voters_in(index).any(passed)))
            .sum()
    }

    pub(super) fn next_deadline_checks(&self) -> Option<Time> {
        Some(
            self.awaited_deadline()?
                .max(self.durable.pending.as_ref()?.retry_at),
        )
    }

    /// Requests the deadline checks together with the confirmation checks, if `down_after` will
    /// elapse while those hang. `duration` is the duration of the first failed check.
    pub(super) fn anticipate_deadline(
        &mut self,
        duration: Duration,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let wait = self.rules.down_after;
        // With several consecutive confirmation checks, the last one starts after such a deadline.
        if wait.is_zero() || wait >= duration.min(self.rules.timeout) || self.rules.failures > 1 {
            return;
        }
        let nonce = self.next_nonce(now);
        for voter in self.voters.iter().filter(|voter| voter.is_available()) {
            effects.push(check_now(voter.agent, nonce, 1, wait + rules::SPACING));
        }
    }

    /// Requests a check from each agent that has no live result from after the deadline.
    pub(super) fn request_deadline_checks(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let is_due = self.next_deadline_checks().is_some_and(|at| at <= now);
        let Some(deadline) = self.down_at().filter(|_| is_due) else {
            return;
        };
        let nonce = self.next_nonce(now);
        let is_fresh = |streak: &Streak| streak.started >= deadline;
        for voter in self.voters.iter().filter(|voter| voter.is_available()) {
            if !(voter.renewed && voter.streak.as_ref().is_some_and(is_fresh)) {
                effects.push(check_now(voter.agent, nonce, 1, CLOCK_MARGIN));
            }
        }
        if let Some(pending) = &mut self.durable.pending {
            let backoff = now.since(deadline) / BACKOFF_DIVISOR;
            pending.retry_at = now + backoff.max(rules::round_duration(self.rules.timeout, 1));
        }
    }
}
