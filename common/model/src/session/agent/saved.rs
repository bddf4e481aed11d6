//! The state that survives a restart of the agent, and how it is restored.
//!
//! Saved results are queued for backfill and never enter the vote summary. Saved monitors are a
//! fallback: they take effect only after a connection attempt has failed, and a rejected agent
//! checks nothing. One failed attempt is enough even with several addresses, because waiting for
//! each to time out would delay checks. The next session replaces the monitors.

use std::time::Duration;

use super::{AgentEnd, Effect};
use crate::result::CheckResult;
use crate::schedule::CompactAssignment;
use crate::session::coordinator::KEPT_FOR;
use crate::time::Time;

/// What an earlier process of the same agent saved.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Saved {
    /// The monitors that it was checking.
    pub assignment: Option<SavedAssignment>,
    /// Its unacknowledged results, oldest first.
    pub results: Vec<CheckResult>,
}

/// An agent's monitors, and how long it may check them without a coordinator.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SavedAssignment {
    /// The monitors, including those that the address policy denied.
    pub monitors: Vec<CompactAssignment>,
    /// When the agent last had a session.
    pub last_contact: Time,
    /// How long after `last_contact` the assignment expires.
    pub ttl: Duration,
}

impl SavedAssignment {
    /// Whether the monitors may no longer be checked.
    #[must_use]
    pub fn is_expired(&self, now: Time) -> bool {
        now.since(self.last_contact) >= self.ttl
    }
}

/// The outcome of the latest connection attempt.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Contact {
    /// The first attempt is in progress, or there is a session.
    Expected,
    Failed,
    /// The coordinator rejected the agent. Only a new session ends this state.
    Rejected,
}

impl AgentEnd {
    /// The assignment to save, unless there is none or the agent has been rejected.
    pub(super) fn saved_assignment(&self, now: Time) -> Option<SavedAssignment> {
        self.has_assignment_to_save().then(|| SavedAssignment {
            monitors: self.assignment.known().cloned().collect(),
            last_contact: self.disconnected_since.unwrap_or(now),
            ttl: self.ttl,
        })
    }

    /// The unacknowledged results, oldest first.
    #[must_use]
    pub fn results_to_save(&self) -> Vec<CheckResult> {
        let (old, live) = (&self.retained.backlog, &self.retained.live);
        old.iter().chain(live.iter()).cloned().collect()
    }

    pub(super) fn has_assignment_to_save(&self) -> bool {
        self.assignment.position().is_some() && self.contact != Contact::Rejected
    }

    pub(super) fn restore(&mut self, saved: Saved, now: Time) {
        self.fallback = saved.assignment;
        for result in saved.results {
            if now.since(result.started) <= KEPT_FOR {
                self.retained.keep(result, false, now);
            }
        }
    }

    /// Applies or drops the saved assignment once the connection shows whether it is needed.
    pub(super) fn fall_back(&mut self, now: Time, out: &mut Vec<Effect>) {
        match self.contact {
            Contact::Rejected => {
                self.fallback = None;
                if self.assignment.is_restored() {
                    self.expire_assignment(out);
                }
            }
            Contact::Expected | Contact::Failed if self.assignment.position().is_some() => {
                self.fallback = None;
            }
            Contact::Expected => {}
            Contact::Failed => {
                let saved = self.fallback.take();
                if let Some(saved) = saved.filter(|saved| !saved.is_expired(now)) {
                    self.disconnected_since = Some(saved.last_contact.min(now));
                    self.ttl = saved.ttl;
                    out.push(Effect::Apply(self.assignment.restore(saved.monitors)));
                }
            }
        }
    }
}
