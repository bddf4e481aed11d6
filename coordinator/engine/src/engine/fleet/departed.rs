//! Removal of agents that do not return, such as pods that were replaced under a new name.
//!
//! Results and incidents of a removed agent are kept. Its token stays valid, so it can register again.

use std::collections::BTreeSet;

use vigilmon_common::fleet::assignment::REASSIGN_AFTER;
use vigilmon_common::fleet::pool::REMOVE_AFTER;
use vigilmon_common::id::AgentId;
use vigilmon_common::name::Region;
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, ProjectFleet};
use crate::engine::directory::AgentView;
use crate::engine::owner::ShardMessage;

impl ProjectFleet<'_> {
    /// Stores a disconnection time for agents that were connected when the coordinator crashed and
    /// have not returned. Without it, every restart would treat them as just disconnected.
    pub(super) async fn record_departures(&self, now: Time) -> Result<(), Failure> {
        let mut changes = Vec::new();
        for view in self.directory.write().agents_mut().values_mut() {
            let share_lost = view.session.is_none() && now.since(view.since) >= REASSIGN_AFTER;
            if share_lost && view.record.lost_at.is_none() {
                view.record.lost_at = Some(view.since);
                changes.push(Change::PutAgent(view.record.clone()));
            }
        }
        if changes.is_empty() {
            return Ok(());
        }
        self.commit(changes).await
    }

    pub(super) async fn remove_departed(&mut self, now: Time) -> Result<(), Failure> {
        let departed = self.departed(now);
        self.remove_agents(departed).await
    }

    /// Removes agents that have no session and no monitors.
    pub(super) async fn remove_agents(&mut self, departed: Vec<AgentId>) -> Result<(), Failure> {
        if departed.is_empty() {
            return Ok(());
        }
        let changes = departed.iter().copied().map(Change::RemoveAgent);
        self.commit(changes.collect()).await?;
        for &agent in &departed {
            self.assignments.remove(agent);
            let removed = self.directory.write().agents_mut().remove(&agent);
            if let Some(AgentView { record, .. }) = removed {
                tracing::info!(%agent, name = %record.name, region = %record.region, "departed agent removed");
            }
        }
        self.context.dispatch.forget(&departed);
        for owner in self.owners.iter() {
            // Sending fails only while the engine is stopping.
            let _ = owner
                .send(ShardMessage::AgentsRemoved(departed.clone()))
                .await;
        }
        self.changed();
        Ok(())
    }

    fn departed(&self, now: Time) -> Vec<AgentId> {
        let directory = self.directory.read();
        let agents = directory.agents().values();
        let connected = agents.clone().filter(|view| view.session.is_some());
        let served: BTreeSet<&Region> = connected.map(|view| &view.record.region).collect();
        // A region without a connected agent keeps its agents for as long as it exists.
        let is_dispensable =
            |region: &Region| served.contains(region) || !directory.regions().contains_key(region);
        agents
            .filter(|view| view.session.is_none() && now.since(view.since) >= REMOVE_AFTER)
            .filter(|view| is_dispensable(&view.record.region))
            .filter(|view| !directory.enforces_revocation(view))
            .map(|view| view.record.id)
            .filter(|&id| self.assignments.count(id) == 0 && !self.assignments.is_awaited(id, now))
            .collect()
    }
}
