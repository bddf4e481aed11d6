//! Admission of agent sessions: checks the token's region and name, negotiates the protocol
//! version, and fences off replaced processes.
//!
//! The server has already rejected unknown and revoked tokens.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::id::{AgentId, BootId};
use crate::name::{Name, Region};
use crate::session::messages::{Hello, PROTOCOLS};
use crate::shell;
use crate::time::Time;

/// Replaced processes that are remembered for each agent.
pub const FENCED_MAX: usize = 8;
/// This many takeovers within [`DUPLICATE_WINDOW`] indicate two processes with one identity. A single
/// one is normal: an agent can restart before the coordinator notices that its connection is dead.
const DUPLICATE_TAKEOVERS: usize = 3;
const DUPLICATE_WINDOW: Duration = Duration::from_secs(15 * 60);

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Rejection {
    /// The token is for another region.
    #[error(
        "the token is for region {token}, but the agent is configured for {agent}; use a token \
         for {agent}, or start the agent with --region {token}"
    )]
    WrongRegion { token: Region, agent: Region },
    /// The token is bound to another agent name.
    #[error(
        "the token is for the agent named `{token}`, but this agent is named `{agent}`; start the \
         agent with --name {}, or use another token",
        shell::shell_word(.token.as_str())
    )]
    WrongName {
        /// The name that the token is bound to.
        token: Name,
        agent: Name,
    },
    /// The supported protocol versions do not overlap.
    #[error(
        "the agent supports protocol versions {theirs_oldest} to {theirs_newest}, but the \
         coordinator supports {} to {}; upgrade whichever is older",
        PROTOCOLS.oldest,
        PROTOCOLS.newest
    )]
    NoCommonProtocol {
        /// The oldest version that the agent supports.
        theirs_oldest: u32,
        /// The newest version that the agent supports.
        theirs_newest: u32,
    },
    /// A newer process of the same agent has connected since.
    #[error(
        "a newer process connected with this agent's name and token; give each agent a unique name"
    )]
    Replaced,
}

/// Checks the region and returns the negotiated protocol version.
///
/// # Errors
/// The token is for another region, or there is no common version.
pub fn check(hello: &Hello, token_region: &Region) -> Result<u32, Rejection> {
    if hello.region != *token_region {
        return Err(Rejection::WrongRegion {
            token: token_region.clone(),
            agent: hello.region.clone(),
        });
    }
    PROTOCOLS
        .common(hello.protocols)
        .ok_or(Rejection::NoCommonProtocol {
            theirs_oldest: hello.protocols.oldest,
            theirs_newest: hello.protocols.newest,
        })
}

/// Checks an agent's name against the name that its token is bound to, if any.
///
/// # Errors
/// The token is bound to another name.
pub fn check_name(agent: &Name, token_name: Option<&Name>) -> Result<(), Rejection> {
    match token_name {
        Some(token) if token != agent => Err(Rejection::WrongName {
            token: token.clone(),
            agent: agent.clone(),
        }),
        Some(_) | None => Ok(()),
    }
}

/// Tracks each agent's newest process and the processes that it replaced.
#[derive(Debug, Default)]
pub struct Fences {
    agents: BTreeMap<AgentId, Fence>,
}

#[derive(Debug)]
struct Fence {
    newest: BootId,
    replaced: VecDeque<BootId>,
    /// Whether the agent has been registered, so that its absence means removal.
    registered: bool,
}

impl Fences {
    /// Admits a process and fences off its predecessor.
    ///
    /// # Errors
    /// The process itself was replaced.
    pub fn admit(&mut self, agent: AgentId, boot: BootId) -> Result<(), Rejection> {
        let fence = self.agents.entry(agent).or_insert_with(|| Fence {
            newest: boot,
            replaced: VecDeque::new(),
            registered: false,
        });
        if fence.replaced.contains(&boot) {
            return Err(Rejection::Replaced);
        }
        if fence.newest != boot {
            fence.replaced.push_back(fence.newest);
            fence.newest = boot;
            fence.replaced.retain_back(FENCED_MAX);
        }
        Ok(())
    }

    /// Drops the entries of agents that have been removed. An agent that was admitted but is not
    /// registered yet keeps its entry.
    pub fn forget_removed(&mut self, is_registered: impl Fn(AgentId) -> bool) {
        self.agents.retain(|&agent, fence| {
            let was_registered = fence.registered;
            fence.registered = is_registered(agent);
            fence.registered || !was_registered
        });
    }
}

/// Detects two processes that share a name and token. Each disconnects the other, which exits and
/// is restarted by its supervisor as a new process, so [`Fences`] does not stop them.
#[derive(Clone, Debug, Default)]
pub struct Takeovers {
    boot: Option<BootId>,
    /// The latest times at which a new process displaced a connected one.
    times: VecDeque<Time>,
}

impl Takeovers {
    /// Records that a process connected, and whether the agent already had a session.
    pub fn connected(&mut self, boot: BootId, had_session: bool, now: Time) {
        if self.boot.replace(boot) == Some(boot) || !had_session {
            return;
        }
        if self.times.len() == DUPLICATE_TAKEOVERS {
            self.times.pop_front();
        }
        self.times.push_back(now);
    }

    /// The time of the latest takeover, if they are frequent enough to indicate a duplicate.
    #[must_use]
    pub fn duplicate_seen_at(&self, now: Time) -> Option<Time> {
        let is_recent = |at: &&Time| now.since(**at) < DUPLICATE_WINDOW;
        let recent = self.times.iter().filter(is_recent).count();
        let latest = self.times.back().copied();
        latest.filter(|_| recent == DUPLICATE_TAKEOVERS)
    }

    /// Shifts the recorded times after the wall clock was changed.
    pub fn clock_set(&mut self, by_millis: i64) {
        let Self { boot: _, times } = self;
        for at in times {
            *at = at.moved(by_millis);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_takeovers_of_a_live_session_indicate_a_duplicate() {
        let after = |boots: [u8; 4], had_session| {
            let mut takeovers = Takeovers::default();
            for boot in boots {
                takeovers.connected(BootId::from_bytes([boot; 16]), had_session, Time::EPOCH);
            }
            takeovers
        };
        let is_duplicate = |takeovers: Takeovers, now| takeovers.duplicate_seen_at(now).is_some();
        assert!(is_duplicate(after([1, 2, 3, 4], true), Time::EPOCH));
        let later = Time::EPOCH + DUPLICATE_WINDOW;
        assert!(!is_duplicate(after([1, 2, 3, 4], true), later));
        let restarts = after([1, 2, 3, 4], false);
        assert!(!is_duplicate(restarts, Time::EPOCH));
        let reconnections = after([1, 1, 1, 1], true);
        assert!(!is_duplicate(reconnections, Time::EPOCH));
    }

    #[test]
    fn a_fence_is_dropped_only_after_its_agent_was_removed() {
        let mut fences = Fences::default();
        let (agent, boot) = (AgentId::from_bytes([1; 16]), BootId::from_bytes([1; 16]));
        fences.admit(agent, boot).unwrap();
        for (is_registered, kept) in [(false, 1), (true, 1), (false, 0)] {
            fences.forget_removed(|_| is_registered);
            assert_eq!(fences.agents.len(), kept);
        }
    }

    #[test]
    fn a_replaced_process_cannot_reconnect() {
        let agent = AgentId::from_bytes([1; 16]);
        let (old, new) = (BootId::from_bytes([1; 16]), BootId::from_bytes([2; 16]));
        let mut fences = Fences::default();
        assert_eq!(fences.admit(agent, old), Ok(()));
        assert_eq!(
            fences.admit(agent, old),
            Ok(()),
            "a reconnect does not replace the agent process"
        );
        assert_eq!(fences.admit(agent, new), Ok(()));
        assert_eq!(fences.admit(agent, old), Err(Rejection::Replaced));
        assert_eq!(fences.admit(agent, new), Ok(()));
    }
}
