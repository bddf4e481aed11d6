//! Finds the agents whose results can keep an outage from alerting, for diagnostics.

use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::Reason;
use vigilmon_model::time::Time;

use super::MonitorState;
use super::voter::{Vote, Voter};

/// Agents check at different times, so a shorter issue is normal.
const REPORT_AFTER: Duration = Duration::from_secs(60);

/// A lasting problem with an agent's results for one monitor.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AgentIssue {
    pub agent: AgentId,
    pub region: Region,
    pub kind: AgentIssueKind,
    /// The reason of its latest result.
    pub reason: Reason,
    pub since: Time,
}

/// The type of an [`AgentIssue`].
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum AgentIssueKind {
    /// Its results are inconclusive, although it does not decline the monitor.
    Inconclusive,
    /// It reports down, but its region votes up because another agent passes.
    Disagrees,
}

impl MonitorState {
    /// The issues of connected agents that have lasted for a minute.
    pub fn agent_issues(&self, now: Time) -> impl Iterator<Item = AgentIssue> {
        let voters = self.voters.iter().filter(|it| it.is_available());
        voters
            .filter_map(move |voter| self.issue_of(voter, now))
            .filter(move |issue| now.since(issue.since) >= REPORT_AFTER)
    }

    fn issue_of(&self, voter: &Voter, now: Time) -> Option<AgentIssue> {
        let index = voter.region_index()?;
        let region = &self.regions[index];
        let (kind, reason, since) = match &voter.inconclusive {
            Some(run) if run.reason.is_decline() && (region.declines() || !region.has_passed) => {
                return None;
            }
            Some(run) => (AgentIssueKind::Inconclusive, &run.reason, run.since),
            None if region.vote == Some(Vote::Up) && voter.is_failing(now, self.rules.window()) => {
                // Another agent has passed during this agent's failures.
                let mut streaks = self.voters_in(index).flat_map(|it| &it.streak);
                streaks.find(|it| !it.is_down() && it.started > voter.down_since)?;
                let reason = voter.streak.as_ref()?.reason.as_deref()?;
                (AgentIssueKind::Disagrees, reason, voter.down_since)
            }
            None => return None,
        };
        Some(AgentIssue {
            agent: voter.agent,
            region: voter.region.clone(),
            kind,
            reason: reason.clone(),
            since,
        })
    }
}
