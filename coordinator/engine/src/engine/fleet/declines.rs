//! Keeps the shard owners informed of the monitors that connected agents decline to check.

use std::collections::BTreeMap;

use vigilmon_common::decide::Decline;
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::name::Region;
use vigilmon_common::session::assignment::MonitorRejectionReason;

use super::Fleet;
use crate::engine::owner::ShardMessage;

/// The declined monitors of each agent that has any, sorted.
pub(super) type Declines = BTreeMap<(AgentId, Region, Decline), Vec<MonitorId>>;

impl Fleet {
    pub(super) async fn publish_declines(&mut self) {
        let current = self.current_declines();
        if current == self.health.declines {
            return;
        }
        // A monitor whose reason has changed is in both differences.
        self.send_difference(&self.health.declines, &current, false)
            .await;
        self.send_difference(&current, &self.health.declines, true)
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
                let rejected = agent.rejected.iter().filter_map(|it| match it.reason {
                    MonitorRejectionReason::AddressDenied => {
                        Some((it.monitor, Decline::AddressDenied))
                    }
                    MonitorRejectionReason::Unsupported | MonitorRejectionReason::Invalid => {
                        Some((it.monitor, Decline::Unsupported))
                    }
                    // Too many monitors are an overload, which must not lower the quorum.
                    MonitorRejectionReason::Limit => None,
                });
                let unsupported = self.assignments.unsupported(id);
                // One reason per monitor.
                let all: BTreeMap<_, _> = rejected
                    .chain(unsupported.map(|it| (it, Decline::Unsupported)))
                    .collect();
                for (monitor, why) in all {
                    let key = (id, agent.record.region.clone(), why);
                    declines.entry(key).or_default().push(monitor);
                }
            }
        }
        declines
    }

    /// Sends the entries of `all` that are not in `except`. Each owner ignores the monitors of others.
    async fn send_difference(&self, all: &Declines, except: &Declines, declines: bool) {
        for (key @ (agent, region, why), monitors) in all {
            let except = except.get(key).map_or(&[][..], Vec::as_slice);
            let mut monitors = monitors.clone();
            monitors.retain(|monitor| except.binary_search(monitor).is_err());
            for owner in self.owners.iter().filter(|_| !monitors.is_empty()) {
                let message = ShardMessage::Declines {
                    agent: *agent,
                    region: region.clone(),
                    monitors: monitors.clone(),
                    why: declines.then_some(*why),
                };
                // Sending fails only while the engine is stopping.
                let _ = owner.send(message).await;
            }
        }
    }
}
