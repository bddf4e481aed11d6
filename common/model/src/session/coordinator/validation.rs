//! Validates incoming results. Rejected results are acknowledged with a reason, so that the agent
//! does not resend them.

use std::collections::HashSet;
use std::time::Duration;

use crate::id::{AgentId, MonitorId};
use crate::result::{CheckResult, Run};
use crate::session::clock::Offset;
use crate::session::messages::{Batch, RejectedResult, ResultRejectionReason};
use crate::time::Time;

/// The retention of results. Older ones are rejected.
pub const KEPT_FOR: Duration = Duration::from_secs(7 * 24 * 3600);
/// The maximum transit time. No session survives a longer stall, so more indicates a wrong clock.
const DELAY_MAX: Duration = Duration::from_secs(30);

/// The validator for one agent's results.
#[derive(Clone, Debug)]
pub struct ResultValidator {
    pub agent: AgentId,
    pub assigned: HashSet<MonitorId>,
    /// The agent's clock offset.
    pub offset: Offset,
}

impl ResultValidator {
    /// Returns the valid results with the agent's ID, and with start times on the coordinator's
    /// clock. Appends the others to `refused`.
    pub fn usable(
        &self,
        batch: Batch,
        now: Time,
        refused: &mut Vec<RejectedResult>,
    ) -> Vec<CheckResult> {
        self.usable_for(
            |monitor| self.assigned.contains(&monitor),
            batch,
            now,
            refused,
        )
    }

    /// Like [`ResultValidator::usable`], but `accepts` decides which monitors are valid. Backfill uses this,
    /// because a monitor may have been reassigned while the agent was disconnected.
    pub fn usable_for(
        &self,
        accepts: impl Fn(MonitorId) -> bool,
        batch: Batch,
        now: Time,
        refused: &mut Vec<RejectedResult>,
    ) -> Vec<CheckResult> {
        let Batch {
            first_seq,
            sent,
            agent_clock,
            mut results,
            unreadable,
        } = batch;
        // After a stall, several batches arrive together. Using their arrival time would reorder
        // the results.
        let delay = agent_clock.map(|agent_time| now.since(self.offset.to_ours(agent_time)));
        let sent_at = now - delay.unwrap_or_default().min(DELAY_MAX);
        let mut unreadable = unreadable.into_iter().peekable();
        let mut next = first_seq;
        let mut number = |refused: &mut Vec<RejectedResult>| {
            while let Some(seq) = unreadable.next_if_eq(&next) {
                refused.push(RejectedResult {
                    seq,
                    reason: ResultRejectionReason::Invalid,
                });
                next += 1;
            }
            next += 1;
            next - 1
        };
        results.retain_mut(|result| {
            let seq = number(refused);
            result.agent = self.agent;
            result.started = sent_at - sent.since(result.started);
            let why = if accepts(result.monitor) {
                self.rejection_reason(result, now)
            } else {
                Some(ResultRejectionReason::MonitorGone)
            };
            refused.extend(why.map(|why| RejectedResult { seq, reason: why }));
            why.is_none()
        });
        number(refused);
        results
    }

    fn rejection_reason(&self, result: &CheckResult, now: Time) -> Option<ResultRejectionReason> {
        if now.since(result.started) > KEPT_FOR {
            return Some(ResultRejectionReason::TooOld);
        }
        match result.run {
            Run::Slot(slot) if self.offset.is_future(slot, now) => {
                Some(ResultRejectionReason::ClockOff)
            }
            Run::Slot(_) | Run::OnDemand { .. } => None,
        }
    }
}
