//! Agents that come and go.

use std::sync::Arc;

use tokio::sync::mpsc;
use vigilmon_common::decide::AgentStatus;
use vigilmon_common::fleet::presence;
use vigilmon_common::id::{AgentId, SessionId};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::Region;
use vigilmon_common::session::assignment::Snapshot;
use vigilmon_common::time::Time;

use super::assign::Reassigned;
use super::{Failure, ProjectFleet};
use crate::engine::command::{Arrival, CommandError};
use crate::engine::directory::AgentView;
use crate::engine::dispatch::ToAgent;
use crate::store::{AgentRecord, Change};

impl ProjectFleet<'_> {
    pub(crate) async fn connect(
        &mut self,
        arrival: Arrival,
        sender: mpsc::Sender<ToAgent>,
    ) -> Result<Snapshot, Failure> {
        let now = self.context.clock.now();
        let agent = arrival.agent();
        let revoked = {
            let directory = self.directory.read();
            let token = directory.agent_token_by_id(arrival.token);
            token.is_none_or(|t| t.revoked_at.is_some())
        };
        if revoked {
            return Err(CommandError::Refused {
                message: "the agent's token was revoked".to_owned(),
                hint: "create a new token with `vigilmon agent token add --join`".to_owned(),
            }
            .into());
        }
        let former = self.directory.read().agents().get(&agent).cloned();
        if former
            .as_ref()
            .is_some_and(|f| f.record.revoked_at.is_some())
        {
            return Err(CommandError::Refused {
                message: format!("agent {} was revoked", arrival.name),
                hint: "start it with a different name or a new token".to_owned(),
            }
            .into());
        }
        if former.is_none() {
            self.check_quotas(&[Change::PutAgent(self.record(&arrival, None, now))])?;
            self.remove_surplus().await?;
        }
        self.assignments.connect(agent, &arrival.region, now);
        let can_else = self
            .assignments
            .set_capabilities(agent, &arrival.capabilities);
        let outdated = self.assignments.outdated_regions(now);
        let mut reassigned = Reassigned::default();
        if can_else || outdated.contains(&arrival.region) {
            reassigned = self.reassign_region(&arrival.region, now);
        }
        let record = self.record(&arrival, former.as_ref(), now);
        let mut changes = vec![Change::PutAgent(record.clone())];
        changes.extend(reassigned.changes.iter().cloned());
        self.commit(changes).await?;
        self.enter(&arrival, record, sender, now);
        // The snapshot below has this agent's part already; the delta would not fit.
        reassigned.deltas.retain(|(to, _)| *to != agent);
        // First who is no longer assigned: the newcomer takes their place.
        self.announce(reassigned).await;
        self.tell_agent_status(agent, AgentStatus::Connected).await;
        self.presence_of(&arrival.region, now).await?;
        tracing::info!(%agent, name = %arrival.name, region = %arrival.region, "agent connected");
        Ok(self.assignments.snapshot(agent))
    }

    fn record(&self, arrival: &Arrival, former: Option<&AgentView>, now: Time) -> AgentRecord {
        AgentRecord {
            project: self.project.id,
            id: arrival.agent(),
            name: arrival.name.clone(),
            region: arrival.region.clone(),
            token: arrival.token,
            first_seen: former.map_or(now, |f| f.record.first_seen),
            last_seen: now,
            build: arrival.build.clone(),
            capabilities: arrival.capabilities.clone(),
            revision: self.assignments.revision_of(arrival.agent()),
            lost_at: None,
            revoked_at: None,
        }
    }

    fn enter(
        &self,
        arrival: &Arrival,
        record: AgentRecord,
        sender: mpsc::Sender<ToAgent>,
        now: Time,
    ) {
        let (agent, session) = (record.id, arrival.session);
        let revision = self.assignments.revision_of(agent);
        self.context
            .dispatch
            .enter(agent, session, revision, sender);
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
        view.takeovers.connected(arrival.boot, had_session, now);
        directory.agents_mut().insert(agent, view);
    }

    /// All that an agent is to check, and the revision of it.
    pub(crate) fn snapshot(&self, agent: AgentId) -> Snapshot {
        self.assignments.snapshot(agent)
    }

    /// The session of an agent is over.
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
        self.context.dispatch.leave(agent, session);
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
        self.commit(vec![Change::PutAgent(record)]).await?;
        self.tell_agent_status(agent, AgentStatus::Lost(now)).await;
        self.presence_of(&region, now).await?;
        self.changed();
        Ok(())
    }

    /// What time alone brings: lost agents lose their share, lost regions are told.
    pub(super) async fn tick(&mut self) -> anyhow::Result<()> {
        self.follow_clock();
        let now = self.context.clock.now();
        // Reassigning here and not in `disconnect` moves nothing when all sessions close together.
        for region in self.assignments.outdated_regions(now) {
            let reassigned = self.reassign_region(&region, now);
            if !reassigned.changes.is_empty() {
                store(self.commit(reassigned.changes.clone()).await)?;
                self.announce(reassigned).await;
            }
        }
        store(self.record_departures(now).await)?;
        store(self.remove_departed(now).await)?;
        store(self.review_clock_skew(now).await)?;
        let effects = self.presence.due(now);
        store(self.presence_effects(effects, now).await)?;
        store(self.review_quarantine(now).await)?;
        store(self.look_for_unjudged(now).await)
    }

    pub(super) fn reassign_region(&mut self, region: &Region, now: Time) -> Reassigned {
        let monitors: Vec<Arc<Monitor>> = {
            let directory = self.directory.read();
            directory
                .monitors()
                .filter(|m| m.spec.regions.contains(region))
                .cloned()
                .collect()
        };
        self.assignments
            .reassign_region(region, monitors.iter().map(Arc::as_ref), now)
    }

    pub(super) async fn tell_agent_status(&mut self, agent: AgentId, status: AgentStatus) {
        let moved = self.assignments.statuses(agent, status);
        self.announce(Reassigned {
            moved,
            ..Reassigned::default()
        })
        .await;
    }

    pub(super) async fn presence_of(&mut self, region: &Region, now: Time) -> Result<(), Failure> {
        let connected = {
            let directory = self.directory.read();
            let here = |a: &&AgentView| a.record.region == *region && a.session.is_some();
            directory.agents().values().filter(here).count()
        };
        let count = u32::try_from(connected).unwrap_or(u32::MAX);
        let effects = self
            .presence
            .on(region, presence::Input::Agents(count), now);
        self.presence_effects(effects, now).await
    }
}

/// Outside of commands there is nobody to refuse to.
pub(super) fn store(result: Result<(), Failure>) -> anyhow::Result<()> {
    match result {
        Ok(()) => Ok(()),
        Err(Failure::Store(error)) => Err(error),
        Err(Failure::Refused(error)) => {
            tracing::warn!(%error, "internal operation rejected");
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests;
