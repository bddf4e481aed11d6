//! Handles agent connections and disconnections, and the fleet owner's periodic tick.
//!
//! All agents reconnect together after a restart, and each gives up after a fixed time. A reconnection
//! therefore waits for no commit: the next tick stores the agent records and reassigns the monitors.

use std::net::IpAddr;
use std::sync::Arc;

use tokio::sync::mpsc;
use vigilmon_common::decide::AgentStatus;
use vigilmon_common::fleet::assignment::REASSIGN_AFTER;
use vigilmon_common::id::{AgentId, SessionId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_common::session::assignment::Snapshot;
use vigilmon_common::time::Time;
use vigilmon_store::{AgentRecord, Change};

use super::assign::Reassigned;
use super::{Failure, Fleet, ProjectFleet};
use crate::engine::command::{CommandError, ConnectingAgent, owner_of};
use crate::engine::directory::{AgentView, Key};
use crate::engine::dispatch::ToAgent;
use crate::engine::owner::{AgentStatusChange, ShardMessage};

impl Fleet {
    /// The periodic work: reassigns the monitors of lost agents, and reviews the system incidents.
    pub(in crate::engine) async fn tick(&mut self) -> anyhow::Result<()> {
        self.follow_clock();
        self.follow_rotations().await?;
        self.forget_removed_projects().await;
        log_rejection(self.store_agents().await)?;
        let now = self.context.clock.now();
        // Reassigning here and not in `disconnect` moves nothing when all sessions close together.
        for region in self.assignments.outdated_regions(now) {
            let owner = self.context.projects.owner(&Key::Region(region.clone()));
            let mut fleet = self.in_project(owner);
            let reassigned = fleet.reassign_region(&region, now);
            if !reassigned.changes.is_empty() {
                log_rejection(fleet.commit(reassigned.changes.clone()).await)?;
                fleet.announce(reassigned).await;
            }
        }
        for project in self.health.with_agents() {
            let mut fleet = self.in_project(project);
            log_rejection(fleet.record_departures(now).await)?;
            log_rejection(fleet.remove_departed(now).await)?;
            log_rejection(fleet.review_clock_skew(now).await)?;
            log_rejection(fleet.review_overload(now).await)?;
            fleet.log_capacity();
        }
        self.publish_declines().await;
        log_rejection(self.review_presence(now).await)?;
        log_rejection(self.review_quarantine(now).await)?;
        log_rejection(self.review_withheld_failures().await)?;
        log_rejection(self.reroute_system(now).await)?;
        log_rejection(self.review_mailings(now).await)?;
        log_rejection(self.review_all_unevaluated(now).await)
    }

    /// Stores the records of the agents that have connected or disconnected, in one commit.
    pub(super) async fn store_agents(&mut self) -> Result<(), Failure> {
        let current = |(project, agent)| {
            let project = self.context.projects.find(project)?;
            let record = project
                .directory
                .read()
                .agents()
                .get(&agent)?
                .record
                .clone();
            Some(Change::PutAgent(record))
        };
        let unsaved = std::mem::take(&mut self.unsaved_agents);
        let changes: Vec<Change> = unsaved.into_iter().filter_map(current).collect();
        match changes.is_empty() {
            true => Ok(()),
            false => self.commit(changes).await,
        }
    }
}

impl ProjectFleet<'_> {
    /// Opens the session of an agent in one of the project's own regions. Skips an attempt that the
    /// agent abandoned while it was queued.
    pub(crate) async fn connect(
        &mut self,
        connecting: ConnectingAgent,
        peer: Option<IpAddr>,
        sender: mpsc::Sender<ToAgent>,
    ) -> Result<Snapshot, Failure> {
        if sender.is_closed() {
            return Err(CommandError::Unavailable("the agent has disconnected".to_owned()).into());
        }
        let now = self.context.clock.now();
        let agent = connecting.agent();
        let revoked = {
            let directory = self.directory.read();
            let token = directory.agent_token_by_id(connecting.token);
            token.is_none_or(|t| t.revoked_at.is_some())
                || !directory.regions().contains_key(&connecting.region)
        };
        if revoked {
            return Err(CommandError::Rejected {
                message: "the agent's token was revoked".to_owned(),
                hint: "create a new token with `vigilmon agent token add --region R --join`"
                    .to_owned(),
            }
            .into());
        }
        let former = self.directory.read().agents().get(&agent).cloned();
        if former
            .as_ref()
            .is_some_and(|f| f.record.revoked_at.is_some())
        {
            return Err(CommandError::Rejected {
                message: format!("agent {} was revoked", connecting.name),
                hint: "start it with a different name or a new token".to_owned(),
            }
            .into());
        }
        if former.is_none() {
            self.check_quotas(&[Change::PutAgent(self.record(&connecting, None, now))])?;
            self.remove_surplus().await?;
        }
        self.assignments.connect(agent, &connecting.region, now);
        let capabilities_changed = self
            .assignments
            .set_capabilities(agent, &connecting.capabilities);
        // Without its monitors in the first snapshot, an agent would stop checking them.
        let needs_share = former
            .as_ref()
            .is_none_or(|it| it.session.is_none() && now.since(it.since) >= REASSIGN_AFTER);
        let mut reassigned = Reassigned::default();
        if capabilities_changed
            || needs_share
                && self
                    .assignments
                    .outdated_regions(now)
                    .contains(&connecting.region)
        {
            reassigned = self.reassign_region(&connecting.region, now);
        }
        let record = self.record(&connecting, former.as_ref(), now);
        if former.is_none() || !reassigned.changes.is_empty() {
            let mut changes = vec![Change::PutAgent(record.clone())];
            changes.extend(reassigned.changes.iter().cloned());
            self.commit(changes).await?;
        } else {
            self.fleet.unsaved_agents.insert((self.project.id, agent));
        }
        self.register_session(&connecting, peer, record, sender, now);
        // The snapshot below already includes this agent's changes, so its delta would not apply.
        reassigned.deltas.retain(|(to, _)| *to != agent);
        // Announce the unassigned agents first, because the new agent replaces them.
        self.announce(reassigned).await;
        self.publish_agent_status(agent, AgentStatus::Connected)
            .await;
        self.update_presence(&connecting.region, now).await?;
        let peer = peer.map(tracing::field::display);
        tracing::info!(%agent, name = %connecting.name, region = %connecting.region, peer, "agent connected");
        Ok(self.assignments.snapshot(agent))
    }

    fn record(
        &self,
        connecting: &ConnectingAgent,
        former: Option<&AgentView>,
        now: Time,
    ) -> AgentRecord {
        AgentRecord {
            project: self.project.id,
            id: connecting.agent(),
            name: connecting.name.clone(),
            region: connecting.region.clone(),
            token: connecting.token,
            first_seen: former.map_or(now, |f| f.record.first_seen),
            last_seen: now,
            build: connecting.build.clone(),
            capabilities: connecting.capabilities.clone(),
            revision: self.assignments.revision_of(connecting.agent()),
            lost_at: None,
            revoked_at: None,
        }
    }

    fn register_session(
        &self,
        connecting: &ConnectingAgent,
        peer: Option<IpAddr>,
        record: AgentRecord,
        sender: mpsc::Sender<ToAgent>,
        now: Time,
    ) {
        let (agent, session) = (record.id, connecting.session);
        let revision = self.assignments.revision_of(agent);
        self.context
            .dispatch
            .register(agent, session, connecting.boot, peer, revision, sender);
        let mut view = AgentView::lost(record, now);
        view.session = Some(session);
        view.monitors = self.assignments.count(agent);
        let mut directory = self.directory.write();
        let mut had_session = false;
        if let Some(former) = directory.agents_mut().remove(&agent) {
            had_session = former.session.is_some();
            view.takeovers = former.takeovers;
            view.clock = former.clock;
            view.clock.reconnected();
        }
        view.takeovers.connected(connecting.boot, had_session, now);
        directory.agents_mut().insert(agent, view);
    }

    /// An agent's complete assignment and its revision.
    pub(crate) fn snapshot(&self, agent: AgentId) -> Snapshot {
        self.assignments.snapshot(agent)
    }

    /// Handles the end of an agent's session.
    pub(crate) async fn disconnect(
        &mut self,
        agent: AgentId,
        session: SessionId,
    ) -> Result<(), Failure> {
        let was_live = {
            let directory = self.directory.read();
            directory
                .agents()
                .get(&agent)
                .is_some_and(|a| a.session == Some(session))
        };
        self.context.dispatch.unregister(agent, session);
        if !was_live {
            return Ok(());
        }
        let now = self.context.clock.now();
        let record = {
            let mut directory = self.directory.write();
            let Some(view) = directory.agents_mut().get_mut(&agent) else {
                return Ok(());
            };
            view.session = None;
            view.since = now;
            view.record.last_seen = now;
            view.record.lost_at = Some(now);
            view.record.clone()
        };
        tracing::info!(%agent, name = %record.name, region = %record.region, "agent disconnected");
        let region = record.region.clone();
        self.assignments.set_agent(agent, &region, Some(now));
        self.fleet.unsaved_agents.insert((self.project.id, agent));
        self.publish_agent_status(agent, AgentStatus::Lost(now))
            .await;
        self.update_presence(&region, now).await?;
        self.changed();
        Ok(())
    }

    /// Reassigns all monitors of one of the project's own regions, including those of other projects.
    pub(super) fn reassign_region(&mut self, region: &Region, now: Time) -> Reassigned {
        let projects = match self.project.id.is_default() {
            true => self.context.projects.all(),
            false => vec![Arc::clone(&self.project)],
        };
        let mut monitors: Vec<Arc<CompactMonitor>> = Vec::new();
        for project in projects {
            let directory = project.directory.read();
            let all = directory.monitors();
            monitors.extend(all.filter(|m| m.spec.regions.contains(region)).cloned());
        }
        self.assignments.reassign_region(region, &monitors, now)
    }

    /// Sends a reassignment to the shard owners, and then to the agents.
    pub(super) async fn announce(&mut self, reassigned: Reassigned) {
        let mut changes: Vec<Vec<AgentStatusChange>> =
            self.owners.iter().map(|_| Vec::new()).collect();
        for change in reassigned.status_changes {
            let owner = owner_of(change.monitor, self.owners.len());
            changes[owner].push(change);
        }
        for (owner, changes) in self.owners.iter().zip(changes) {
            if !changes.is_empty() {
                // Sending fails only while the engine is stopping.
                let _ = owner.send(ShardMessage::AgentStatus(changes)).await;
            }
        }
        for (agent, delta) in reassigned.deltas {
            self.update_monitor_count(agent);
            self.context.dispatch.send_delta(agent, delta);
        }
        self.changed();
    }

    /// The agent can belong to another project than the monitors that were reassigned.
    fn update_monitor_count(&self, agent: AgentId) {
        let Some(region) = self.assignments.region_of(agent) else {
            return;
        };
        let owner = self.context.projects.owner(&Key::Region(region.clone()));
        if let Some(view) = owner.directory.write().agents_mut().get_mut(&agent) {
            view.monitors = self.assignments.count(agent);
        }
        if owner.id != self.project.id {
            owner.notify_pages();
        }
    }

    pub(super) async fn publish_agent_status(&mut self, agent: AgentId, status: AgentStatus) {
        let moved = self.assignments.statuses(agent, status);
        self.announce(Reassigned {
            status_changes: moved,
            ..Reassigned::default()
        })
        .await;
    }
}

/// For internal operations, which have no caller: logs a rejection and propagates a store failure.
pub(super) fn log_rejection(result: Result<(), Failure>) -> anyhow::Result<()> {
    match result {
        Ok(()) => Ok(()),
        Err(Failure::Store(error)) => Err(error),
        Err(Failure::Rejected(error)) => {
            tracing::warn!(%error, "internal operation rejected");
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests;
