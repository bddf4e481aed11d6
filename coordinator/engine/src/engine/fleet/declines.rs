//! Keeps the shard owners informed of the monitors that connected agents decline to check.

use std::collections::BTreeMap;

use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::name::Region;
use vigilmon_common::session::assignment::RejectWhy;

use super::Fleet;
use crate::engine::owner::ShardMessage;

/// The declined monitors of each agent that has any, sorted.
pub(super) type Declines = BTreeMap<(AgentId, Region), Vec<MonitorId>>;

impl Fleet {
    pub(super) async fn publish_declines(&mut self) {
        let current = self.current_declines();
        if current == self.health.declines {
            return;
        }
        self.send_difference(&current, &self.health.declines, true)
            .await;
        self.send_difference(&self.health.declines, &current, false)
            .await;
        self.health.declines = current;
    }

    fn current_declines(&self) -> Declines {
        let mut declines = Declines::new();
        for project in self.health.with_agents() {
            let directory = project.directory.read();
            for (&id, agent) in directory
                .agents()
                .iter()
                .filter(|(_, it)| it.session.is_some())
            {
                // Too many monitors are an overload, which must not lower the quorum.
                let rejected = agent
                    .rejected
                    .iter()
                    .filter(|it| it.why != RejectWhy::Limit);
                let mut monitors: Vec<_> = self.assignments.unsupported(id).collect();
                monitors.extend(rejected.map(|reject| reject.monitor));
                if !monitors.is_empty() {
                    monitors.sort();
                    declines.insert((id, agent.record.region.clone()), monitors);
                }
            }
        }
        declines
    }

    /// Sends the entries of `all` that are not in `except`. Each owner ignores the monitors of others.
    async fn send_difference(&self, all: &Declines, except: &Declines, declines: bool) {
        for (key @ (agent, region), monitors) in all {
            let except = except.get(key).map_or(&[][..], Vec::as_slice);
            let mut monitors = monitors.clone();
            monitors.retain(|monitor| except.binary_search(monitor).is_err());
            for owner in self.owners.iter().filter(|_| !monitors.is_empty()) {
                let message = ShardMessage::Declines {
                    agent: *agent,
                    region: region.clone(),
                    monitors: monitors.clone(),
                    declines,
                };
                // Sending fails only while the engine is stopping.
                let _ = owner.send(message).await;
            }
        }
    }
}
