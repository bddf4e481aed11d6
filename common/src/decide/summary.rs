//! Summaries: how votes come back after a start of the coordinator or a reconnect of an agent.
//!
//! A vote taken from a summary counts for the floor, but neither opens nor closes until a live
//! result renews it; one that turned Down starts a round, which brings that result. While an
//! incident is open, or a region fails, every agent whose summary was taken is asked once more.

use std::time::Duration;

use super::voter::Vote;
use super::{Activity, Effect, MonitorState};
use crate::id::AgentId;
use crate::time::Time;
use crate::vote::SummaryEntry;

/// Ages grow on the way, so a summary's newest result may seem a little younger than it is.
const AGE_SLACK: Duration = Duration::from_secs(1);

impl MonitorState {
    pub(super) fn summarised(
        &mut self,
        agent: AgentId,
        entry: &SummaryEntry,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let usable = self.activity == Activity::Active
            && entry.meaning == self.rules.meaning
            && entry.outcome.is_conclusive();
        let Some(voter) = self.voter_of(agent).filter(|_| usable) else {
            return;
        };
        if self.voters[voter].region_index().is_none() {
            return;
        }
        let window = self.rules.window();
        let was_down = self.voters[voter].is_failing(now, window);
        if !self.is_known(voter, entry, now) {
            let presumed = self.presumed(voter);
            self.voters[voter].restore(entry, now, &self.rules, presumed);
            self.last_checked_at = self.last_checked_at.max(Some(now - entry.age));
        } else if self.voters[voter].renewed {
            return;
        }
        let is_down = self.voters[voter].is_failing(now, window);
        let turned = is_down && !was_down;
        if turned && !self.is_known_down() {
            self.suspect(voter, now - entry.age, None, now, effects);
        }
        // Where a region fails, an incident may open before the next slot: its end needs live votes.
        let needed = is_down || self.failing_since.is_some();
        if self.durable.incidents.open.is_some() || (needed && !turned) {
            self.ask_renewal(voter, now, effects);
        }
        self.judge(now, effects);
    }

    /// Whether the summary says nothing newer than what came live.
    fn is_known(&self, voter: usize, entry: &SummaryEntry, now: Time) -> bool {
        let started = now - entry.age;
        self.voters[voter].streak.as_ref().is_some_and(|streak| {
            let same_sort = streak.is_down() == entry.outcome.is_down();
            started <= streak.started || (same_sort && started <= streak.started + AGE_SLACK)
        })
    }

    /// The former vote of an agent that says too little about it: the one that changes least.
    pub(super) fn presumed(&self, voter: usize) -> Vote {
        let region = &self.voters[voter].region;
        let incident = self.durable.incidents.open.as_ref();
        let named = incident.is_some_and(|i| i.named.binary_search(region).is_ok());
        if named { Vote::Down } else { Vote::Up }
    }
}
