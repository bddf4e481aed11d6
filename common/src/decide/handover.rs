//! Handover of a region's vote from one agent to another.
//!
//! A region votes Down only if a majority of its agents do, so the last Up vote of an agent that
//! has left would block an alert until it expires. That vote is dropped as soon as a connected
//! agent in the same region has a live vote of its own.
//!
//! The exception is an agent that contradicted the remaining one before it left. Its vote expires
//! as usual. Otherwise, restarting a healthy agent would let a faulty neighbor open an incident.
//!
//! This module does not assign monitors: see [`crate::fleet::pool`].

use vigilmon_model::id::AgentId;
use vigilmon_model::time::Time;

use super::voter::{Streak, Vote, Voter};
use super::{AgentStatus, MonitorState};

impl MonitorState {
    /// Drops the votes of disconnected agents that a connected agent has taken over.
    pub(super) fn supersede_absent(&mut self, now: Time) {
        let window = self.rules.window();
        for at in 0..self.voters.len() {
            let absent = &self.voters[at];
            if absent.lost.is_none() || !absent.counts(now, window) {
                continue;
            }
            let superseded = self.voters.iter().any(|peer| {
                peer.region_index() == absent.region_index()
                    && peer.is_available()
                    && peer.counts(now, window)
                    && live_streak(peer).is_some_and(|streak| !contradicted(absent, streak))
            });
            self.voters[at].superseded = superseded;
        }
    }

    /// Treats an unassigned agent as disconnected if its successor leaves before its first vote.
    /// An unassigned agent gets no status updates, so nothing else would release its vote.
    pub(super) fn lose_predecessor(&mut self, successor: AgentId, status: AgentStatus, now: Time) {
        let since = match status {
            AgentStatus::Lost(since) => since,
            AgentStatus::Revoked => now,
            AgentStatus::Connected | AgentStatus::Unassigned => return,
        };
        let predecessor = self
            .voter_of(successor)
            .and_then(|at| self.voters[at].replaces.as_deref().copied())
            .and_then(|agent| self.voter_of(agent));
        if let Some(at) = predecessor.filter(|&at| !self.voters[at].assigned) {
            self.voters[at].lost.get_or_insert(since);
        }
    }

    /// Starts an agent that joins during an incident from its region's Down vote, so that it needs
    /// `successes` results to vote Up, and only one failure to keep the region Down. Call this
    /// before the voter records its result.
    pub(super) fn inherit_down_vote(&mut self, at: usize, is_down: bool) {
        let required = match is_down {
            true => self.rules.failures,
            false => self.rules.successes,
        };
        let voter = &mut self.voters[at];
        if voter.vote.is_some() || required == 1 || self.durable.incidents.open.is_none() {
            return;
        }
        let region = voter.region_index().map(|index| &self.regions[index]);
        if let Some(region) = region.filter(|region| region.raw_vote == Some(Vote::Down)) {
            voter.vote = Some(Vote::Down);
            voter.down_since = region.down_since;
        }
    }
}

/// The voter's current run of results, if it is live and agrees with its vote.
fn live_streak(voter: &Voter) -> Option<&Streak> {
    let votes_down = voter.vote == Some(Vote::Down);
    let streak = voter.streak.as_ref()?;
    (voter.renewed && streak.is_down() == votes_down).then_some(streak)
}

/// Whether `voter` saw the opposite of `peer` after that run of results began.
fn contradicted(voter: &Voter, peer: &Streak) -> bool {
    let Some(own) = &voter.streak else {
        return false;
    };
    let opposite_at = match own.is_down() == peer.is_down() {
        true => own.last_opposite,
        false => Some(own.started),
    };
    opposite_at.is_some_and(|at| at >= peer.streak_started_at)
}
