//! Reconstructs an agent's disconnections from its backfilled results.
//!
//! A backfilled result is no vote. On reconnecting, however, the agent restores its vote from a summary
//! of its latest results, which can date an incident back to the time when it was disconnected.

use vigilmon_model::id::AgentId;
use vigilmon_model::monitor::CheckHash;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::Outcome;
use vigilmon_model::result::CheckResult;
use vigilmon_model::time::Time;
use vigilmon_model::vote::SummaryEntry;

use super::RecordedResult;
use crate::decide::{AgentStatus, Input};

/// An agent that checks the monitor, or did so.
#[derive(Debug)]
pub(super) struct Agent {
    id: AgentId,
    pub(super) region: Region,
    pub(super) unassigned_at: Option<Time>,
    /// The check hash of its latest result.
    pub(super) check_hash: Option<CheckHash>,
    is_connected: bool,
    streak: Option<Streak>,
    /// The latest conclusive outcome, if it was backfilled.
    unreported: Option<Outcome>,
}

/// Consecutive conclusive results that are all failures, or all successes.
#[derive(Clone, Copy, Debug)]
struct Streak {
    is_down: bool,
    length: u32,
    first: Time,
    latest: Time,
    /// The start of the last result before the streak.
    previous: Option<Time>,
}

impl Agent {
    pub(super) const fn new(id: AgentId, region: Region) -> Self {
        Self {
            id,
            region,
            unassigned_at: None,
            check_hash: None,
            is_connected: true,
            streak: None,
            unreported: None,
        }
    }

    pub(super) fn status(&self, status: AgentStatus) -> Input<'static> {
        Input::Agent {
            agent: self.id,
            region: self.region.clone(),
            status,
        }
    }

    pub(super) fn forget_results(&mut self) {
        self.streak = None;
        self.unreported = None;
    }

    /// Records a result, and returns the inputs that preceded it. There usually are none.
    pub(super) fn receive(&mut self, recorded: &RecordedResult, now: Time) -> Vec<Input<'static>> {
        let (result, is_live) = (&recorded.result, !recorded.backfilled);
        let mut inputs = Vec::new();
        if is_live != self.is_connected && self.unassigned_at.is_none() {
            self.is_connected = is_live;
            if is_live {
                inputs.push(self.status(AgentStatus::Connected));
                inputs.extend(self.summary(result, now));
            } else {
                inputs.push(self.status(AgentStatus::Lost(now)));
            }
        }
        let is_newest = self.streak.is_none_or(|it| result.started > it.latest);
        if is_newest && result.outcome.is_conclusive() {
            self.extend_streak(result.outcome.is_down(), result.started);
            self.unreported = (!is_live).then(|| result.outcome.clone());
        }
        inputs
    }

    fn extend_streak(&mut self, is_down: bool, started: Time) {
        self.streak = Some(match self.streak {
            Some(streak) if streak.is_down == is_down => Streak {
                length: streak.length.saturating_add(1),
                latest: started,
                ..streak
            },
            other => Streak {
                is_down,
                length: 1,
                first: started,
                latest: started,
                previous: other.map(|streak| streak.latest),
            },
        });
    }

    /// The vote summary that the agent sent before its `next` result.
    fn summary(&mut self, next: &CheckResult, now: Time) -> Option<Input<'static>> {
        let (outcome, streak) = self.unreported.take().zip(self.streak)?;
        let entry = SummaryEntry {
            monitor: next.monitor,
            check_hash: next.check_hash,
            outcome,
            age: now.since(streak.latest),
            streak_length: streak.length,
            run_age: now.since(streak.first),
            other_age: streak.previous.map(|at| now.since(at)),
        };
        Some(Input::Summary {
            agent: self.id,
            entry,
        })
    }
}
