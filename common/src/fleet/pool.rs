//! The agents of one region that monitors can be assigned to.
//!
//! A disconnected agent keeps its monitors for a minute ([`eligible`]), so that a reconnection moves
//! nothing. That must not leave monitors unchecked when agents are replaced under new names:
//!
//! - A disconnected agent loses its monitors as soon as a new agent joins its region.
//! - Every monitor is assigned to at least one active agent, if the region has a capable one.
//!
//! An agent is *active* if it is connected or about to reconnect. When a whole region disconnects,
//! as in a coordinator restart, the first agent to return must not receive all of its monitors.
//!
//! This module does not decide whose votes count: see [`crate::decide`].

use std::time::Duration;

use vigilmon_model::id::{AgentId, MonitorId};
use vigilmon_model::time::Time;

use super::assignment::{Candidate, choose, eligible};

/// How long the other agents of a region are awaited after the first one has reconnected. This is
/// twice the time that agents take to reconnect.
pub const RECONNECT_GRACE: Duration = Duration::from_secs(10);
/// How long a disconnected agent stays listed if its region has a connected one.
pub const REMOVE_AFTER: Duration = Duration::from_secs(24 * 3600);
/// Agents that disconnect within one keepalive interval are assumed to do so for the same reason.
const SAME_OUTAGE: Duration = vigilmon_model::session::coordinator::KEEPALIVE_INTERVAL;

/// An agent of a region that has not been revoked.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Member {
    pub agent: AgentId,
    /// When the agent first connected.
    pub first_seen: Time,
    /// When it disconnected, or `None` while it is connected.
    pub lost_since: Option<Time>,
    /// Whether it is within its [`RECONNECT_GRACE`].
    pub awaited: bool,
}

/// The input to the assignment in one region. Equal pools assign monitors in the same way.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Pool {
    /// Each agent with the time at which it first connected.
    active: Vec<(AgentId, Time)>,
    /// Each agent with the time at which it disconnected.
    inactive: Vec<(AgentId, Time)>,
}

impl Pool {
    /// Builds the pool of a region from all of its agents.
    #[must_use]
    pub fn new(members: &[Member], now: Time) -> Self {
        let candidate = |member: &Member| Candidate {
            agent: member.agent,
            lost_since: member.lost_since,
        };
        let eligible = eligible(&members.iter().map(candidate).collect::<Vec<_>>(), now);
        let last = last_to_leave(members);
        let (mut active, mut inactive) = (Vec::new(), Vec::new());
        for member in members.iter().filter(|m| eligible.contains(&m.agent)) {
            let is_expected =
                last.contains(&member.agent) || (member.awaited && !is_replaced(member, members));
            match member.lost_since {
                Some(at) if !is_expected => inactive.push((member.agent, at)),
                Some(_) | None => active.push((member.agent, member.first_seen)),
            }
        }
        Self { active, inactive }
    }

    /// Whether the agent is connected or about to reconnect.
    #[must_use]
    pub fn is_active(&self, agent: AgentId) -> bool {
        self.active.iter().any(|&(active, _)| active == agent)
    }

    /// The agents that check `monitor`, sorted.
    #[must_use]
    pub fn choose(&self, monitor: MonitorId, is_capable: impl Fn(AgentId) -> bool) -> Vec<AgentId> {
        let active = self.active.iter().filter(|(agent, _)| is_capable(*agent));
        let newest = active.clone().map(|&(_, first_seen)| first_seen).max();
        let active: Vec<AgentId> = active.map(|&(agent, _)| agent).collect();
        let keeps_share = |&(agent, lost_since): &(AgentId, Time)| {
            (is_capable(agent) && newest <= Some(lost_since)).then_some(agent)
        };
        let mut all: Vec<AgentId> = self.inactive.iter().filter_map(keeps_share).collect();
        all.extend(&active);
        all.sort_unstable();
        let mut chosen = choose(monitor, &all);
        if !chosen.iter().any(|agent| active.contains(agent))
            && let Some(substitute) = super::assignment::best(monitor, &active)
        {
            chosen.pop();
            chosen.push(substitute);
            chosen.sort_unstable();
        }
        chosen
    }
}

/// The agents that were still in service when the region lost its last connection. Empty while an
/// agent is connected.
#[must_use]
pub fn last_to_leave(members: &[Member]) -> Vec<AgentId> {
    let latest = members
        .iter()
        .try_fold(Time::EPOCH, |latest, m| Some(latest.max(m.lost_since?)));
    let Some(latest) = latest else {
        return Vec::new();
    };
    members
        .iter()
        .filter(|m| {
            m.lost_since
                .is_some_and(|at| latest.since(at) <= SAME_OUTAGE)
        })
        .filter(|m| !is_replaced(m, members))
        .map(|m| m.agent)
        .collect()
}

/// Whether a new agent has joined the region since this one disconnected.
fn is_replaced(member: &Member, members: &[Member]) -> bool {
    let joined_after = |at| members.iter().any(|other| other.first_seen > at);
    member.lost_since.is_some_and(joined_after)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Time = Time::from_secs(1000);

    fn agent(n: u8) -> AgentId {
        AgentId::from_bytes([n; 16])
    }

    fn member(n: u8, first_seen: i64, lost_since: Option<i64>) -> Member {
        Member {
            agent: agent(n),
            first_seen: Time::from_secs(first_seen),
            lost_since: lost_since.map(Time::from_secs),
            awaited: false,
        }
    }

    fn assign(members: &[Member], is_capable: impl Fn(AgentId) -> bool) -> Vec<Vec<AgentId>> {
        let pool = Pool::new(members, NOW);
        let monitors = (0..100).map(|n| MonitorId::from_bytes([n; 16]));
        monitors.map(|m| pool.choose(m, &is_capable)).collect()
    }

    #[test]
    fn a_new_agent_takes_over_from_those_that_left_before_it_joined() {
        let members = [member(1, 0, Some(990)), member(2, 995, None)];
        assert!(assign(&members, |_| true).iter().all(|c| *c == [agent(2)]));
    }

    #[test]
    fn a_new_agent_does_not_take_over_what_it_cannot_check() {
        let members = [member(1, 0, Some(990)), member(2, 995, None)];
        let chosen = assign(&members, |one| one == agent(1));
        assert!(chosen.iter().all(|c| *c == [agent(1)]));
    }

    #[test]
    fn every_monitor_has_a_connected_agent() {
        let mut members: Vec<_> = (1..5).map(|n| member(n, 0, Some(990))).collect();
        members.push(member(5, 0, None));
        let chosen = assign(&members, |_| true);
        assert!(chosen.iter().all(|c| c.contains(&agent(5)) && c.len() == 2));
    }

    #[test]
    fn one_disconnection_moves_nothing() {
        let mut members: Vec<_> = (1..5).map(|n| member(n, 0, None)).collect();
        let before = assign(&members, |_| true);
        members[0].lost_since = Some(NOW);
        assert_eq!(assign(&members, |_| true), before);
    }

    #[test]
    fn nothing_moves_while_a_whole_region_reconnects() {
        let mut members: Vec<_> = (1..5).map(|n| member(n, 0, None)).collect();
        let before = assign(&members, |_| true);
        for (member, at) in members.iter_mut().zip(990..) {
            member.lost_since = Some(Time::from_secs(at));
        }
        assert_eq!(last_to_leave(&members).len(), 4);
        assert_eq!(assign(&members, |_| true), before);
        members.iter_mut().for_each(|member| member.awaited = true);
        members[0].lost_since = None;
        assert_eq!(assign(&members, |_| true), before);
    }
}
