//! The `clock_off` system incident, which is open in an agent's project while its clock is skewed.
//!
//! [`vigilmon_common::fleet::skew`] decides which clocks are skewed.

use std::time::Duration;

use vigilmon_common::fleet::presence::LOST_AFTER;
use vigilmon_common::fleet::skew::{self, Reading, Skew};
use vigilmon_common::fleet::system::Cause;
use vigilmon_common::id::AgentId;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Failure, ProjectFleet};
use crate::engine::Handle;

impl Handle {
    /// Records what a keepalive shows about an agent's clock.
    pub fn record_agent_clock(&self, agent: AgentId, reading: Reading) {
        let (now, monotonic) = (self.clock().now(), self.clock().monotonic());
        if let Some(view) = self.directory().write().agents_mut().get_mut(&agent) {
            view.clock.on(reading, now, monotonic);
        }
    }
}

impl ProjectFleet<'_> {
    pub(super) async fn review_clock_skew(&mut self, now: Time) -> Result<(), Failure> {
        let skewed = self.skewed_agents(now);
        let joined = skewed
            .iter()
            .map(|(_, skew)| skew.began(self.skew_new_from))
            .max();
        if let Some(cause) = skew::cause(skewed) {
            self.health().skew_unknown_until = Duration::ZERO;
            let project = self.project.id;
            return self
                .upsert_system(Cause { project, ..cause }, joined, now)
                .await;
        }
        // Skew is not stored, so agents need time to report it again after a start.
        if self.context.clock.monotonic() < self.health().skew_unknown_until {
            return Ok(());
        }
        self.resolve_cause(ReasonCode::ClockOff, skew::ABOUT, now)
            .await
    }

    /// Includes agents that have only just disconnected, so that a restart does not resolve the incident.
    fn skewed_agents(&self, now: Time) -> Vec<(String, Skew)> {
        let directory = self.directory.read();
        let agents = directory.agents().values();
        agents
            .filter(|view| view.record.revoked_at.is_none())
            .filter(|view| view.session.is_some() || now.since(view.since) < LOST_AFTER)
            .filter_map(|view| {
                let skew = view.clock.skew()?;
                Some((
                    format!("{} in {}", view.record.name, view.record.region),
                    skew,
                ))
            })
            .collect()
    }
}
