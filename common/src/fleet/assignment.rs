//! Assigns each monitor to up to [`REPLICAS`] agents per region. Rendezvous hashing ensures that an
//! agent that joins or leaves moves only its own monitors.

use std::time::Duration;
use vigilmon_model::id::{AgentId, MonitorId};
use vigilmon_model::identity::h;
use vigilmon_model::time::Time;

/// The maximum number of agents per region that check a monitor. With two, losing one leaves no
/// gap, and the load on the target only doubles.
pub const REPLICAS: usize = 2;

/// How long a disconnected agent keeps its monitors: as long as its votes count.
pub const REASSIGN_AFTER: Duration = Duration::from_secs(60);

/// An agent to which monitors might be assigned.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Candidate {
    pub agent: AgentId,
    /// When the agent disconnected, or `None` while it is connected.
    pub lost_since: Option<Time>,
}

/// A region's agents that are connected, or disconnected for less than [`REASSIGN_AFTER`]. Falls back
/// to the most recently seen, so that the monitors are still assigned when those reconnect.
#[must_use]
pub fn eligible(candidates: &[Candidate], now: Time) -> Vec<AgentId> {
    let present = |c: &&Candidate| c.lost_since.is_none_or(|at| now.since(at) < REASSIGN_AFTER);
    let mut chosen: Vec<AgentId> = candidates.iter().filter(present).map(|c| c.agent).collect();
    if chosen.is_empty() {
        let mut lost: Vec<_> = candidates.iter().collect();
        lost.sort_by_key(|c| (std::cmp::Reverse(c.lost_since), c.agent));
        chosen = lost.iter().take(REPLICAS).map(|c| c.agent).collect();
    }
    chosen.sort_unstable();
    chosen
}

/// Chooses the agents for `monitor` from a region's eligible ones. The result is sorted.
#[must_use]
pub fn choose(monitor: MonitorId, eligible: &[AgentId]) -> Vec<AgentId> {
    if eligible.len() <= REPLICAS {
        return eligible.to_vec();
    }
    let mut scored: Vec<(u64, AgentId)> = eligible
        .iter()
        .map(|&agent| (score(monitor, agent), agent))
        .collect();
    scored.sort_unstable_by(|a, b| b.cmp(a));
    let mut chosen: Vec<AgentId> = scored[..REPLICAS].iter().map(|&(_, agent)| agent).collect();
    chosen.sort_unstable();
    chosen
}

/// The agent that ranks highest for `monitor`.
pub(super) fn best(monitor: MonitorId, agents: &[AgentId]) -> Option<AgentId> {
    agents
        .iter()
        .copied()
        .max_by_key(|&agent| score(monitor, agent))
}

fn score(monitor: MonitorId, agent: AgentId) -> u64 {
    let mut bytes = [0; 32];
    bytes[..16].copy_from_slice(monitor.as_bytes());
    bytes[16..].copy_from_slice(agent.as_bytes());
    h(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agent(n: u8) -> AgentId {
        AgentId::from_bytes([n; 16])
    }

    fn monitor(n: u8) -> MonitorId {
        MonitorId::from_bytes([n; 16])
    }

    #[test]
    fn an_agent_that_leaves_moves_only_its_own_share() {
        let all: Vec<_> = (1..=5).map(agent).collect();
        let left: Vec<_> = all.iter().copied().filter(|&a| a != agent(3)).collect();
        for n in 0..=255 {
            let before = choose(monitor(n), &all);
            let after = choose(monitor(n), &left);
            if !before.contains(&agent(3)) {
                assert_eq!(before, after);
            }
            assert_eq!(after.len(), REPLICAS);
        }
    }

    #[test]
    fn a_lost_agent_keeps_its_share_for_a_minute() {
        let now = Time::from_secs(1000);
        let lost = |secs| Candidate {
            agent: agent(1),
            lost_since: Some(now - Duration::from_secs(secs)),
        };
        let here = Candidate {
            agent: agent(2),
            lost_since: None,
        };
        assert_eq!(eligible(&[lost(59), here], now), [agent(1), agent(2)]);
        assert_eq!(eligible(&[lost(60), here], now), [agent(2)]);
    }

    #[test]
    fn the_last_seen_agents_keep_the_monitors_if_all_are_disconnected() {
        let now = Time::from_secs(1000);
        let lost = |n, secs| Candidate {
            agent: agent(n),
            lost_since: Some(now - Duration::from_secs(secs)),
        };
        assert_eq!(
            eligible(&[lost(1, 900), lost(2, 300), lost(3, 100)], now),
            [agent(2), agent(3)]
        );
    }
}
