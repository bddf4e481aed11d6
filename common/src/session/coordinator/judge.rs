//! Which results can be used at all. Those that cannot are acked with a reason, or the agent
//! would send them for ever.

use std::collections::HashSet;
use std::time::Duration;

use crate::id::{AgentId, MonitorId};
use crate::result::{CheckResult, Run};
use crate::session::clock::Offset;
use crate::session::messages::{Batch, Refused, RefusedWhy};
use crate::time::Time;

/// How long results are kept; older ones come too late for everything.
pub const KEPT_FOR: Duration = Duration::from_secs(7 * 24 * 3600);
/// A session does not outlive a longer stall; what seems to have travelled longer has a wrong clock.
const DELAY_MAX: Duration = Duration::from_secs(30);

/// What results of one agent are judged by.
#[derive(Clone, Debug)]
pub struct Judge {
    /// The agent.
    pub agent: AgentId,
    /// What is assigned to it.
    pub assigned: HashSet<MonitorId>,
    /// How far its clock is off.
    pub offset: Offset,
}

impl Judge {
    /// The results of a batch that can be used, by our clock and under the agent's id; the others
    /// are pushed on `refused`.
    pub fn usable(&self, batch: Batch, now: Time, refused: &mut Vec<Refused>) -> Vec<CheckResult> {
        self.usable_for(
            |monitor| self.assigned.contains(&monitor),
            batch,
            now,
            refused,
        )
    }

    /// Like [`Judge::usable`], but `accepts` decides which monitors are valid. Backfill uses this,
    /// because a monitor may have been reassigned while the agent was disconnected.
    pub fn usable_for(
        &self,
        accepts: impl Fn(MonitorId) -> bool,
        batch: Batch,
        now: Time,
        refused: &mut Vec<Refused>,
    ) -> Vec<CheckResult> {
        let Batch {
            first_seq,
            sent,
            agent_clock,
            mut results,
            unreadable,
        } = batch;
        // Batches that waited in a stalled connection come together: dated by their arrival, they would lose their order.
        let delay = agent_clock.map(|theirs| now.since(self.offset.to_ours(theirs)));
        let left = now - delay.unwrap_or_default().min(DELAY_MAX);
        let mut unreadable = unreadable.into_iter().peekable();
        let mut next = first_seq;
        let mut number = |refused: &mut Vec<Refused>| {
            while let Some(seq) = unreadable.next_if_eq(&next) {
                refused.push(Refused {
                    seq,
                    why: RefusedWhy::Invalid,
                });
                next += 1;
            }
            next += 1;
            next - 1
        };
        results.retain_mut(|result| {
            let seq = number(refused);
            result.agent = self.agent;
            result.started = left - sent.since(result.started);
            let why = if accepts(result.monitor) {
                self.why_not(result, now)
            } else {
                Some(RefusedWhy::MonitorGone)
            };
            refused.extend(why.map(|why| Refused { seq, why }));
            why.is_none()
        });
        number(refused);
        results
    }

    fn why_not(&self, result: &CheckResult, now: Time) -> Option<RefusedWhy> {
        if now.since(result.started) > KEPT_FOR {
            return Some(RefusedWhy::TooOld);
        }
        match result.run {
            Run::Slot(slot) if self.offset.is_future(slot, now) => Some(RefusedWhy::ClockOff),
            Run::Slot(_) | Run::Asked { .. } => None,
        }
    }
}
