//! Commands that create and revoke agent tokens, and revoke agents.

use std::time::Duration;

use vigilmon_common::decide::AgentStatus;
use vigilmon_common::id::{AgentId, TokenId};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::session::messages::CloseReason;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::{AgentTokenRecord, Change, token};

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, Object, not_found};
use crate::engine::directory::AgentView;

impl ProjectFleet<'_> {
    pub(crate) async fn create_agent_token(
        &mut self,
        by: &Actor,
        region: Region,
        agent_name: Option<Name>,
        label: String,
        ttl: Option<Duration>,
        private: bool,
    ) -> Result<(AgentTokenRecord, String), Failure> {
        let now = self.context.clock.now();
        let secret = random::token(token::AGENT_PREFIX);
        let (at, bytes) = random::for_id(now);
        let mut record = AgentTokenRecord {
            project: self.project.id,
            id: TokenId::new(at, bytes),
            digest: token::digest(&secret),
            region,
            agent_name,
            label,
            created_at: now,
            expires_at: ttl.map(|ttl| now + ttl),
            revoked_at: None,
        };
        let awaits_agent = true;
        self.add_agent_token(by, &mut record, awaits_agent, private)
            .await?;
        Ok((record, secret))
    }

    /// Stores a new agent token, and creates its region if necessary. With `awaits_agent`, a new region
    /// is pending, which is recorded by giving the token the same creation time. `private` applies only to
    /// a new region.
    pub(super) async fn add_agent_token(
        &mut self,
        by: &Actor,
        record: &mut AgentTokenRecord,
        awaits_agent: bool,
        private: bool,
    ) -> Result<(), Failure> {
        self.check_quotas(&[Change::PutAgentToken(record.clone())])?;
        let is_new = !self.directory.read().regions().contains_key(&record.region);
        self.add_region(by, record.region.clone(), private).await?;
        let region_created_at = self.known_region(&record.region)?.created_at;
        if is_new && awaits_agent {
            record.created_at = region_created_at;
        } else if record.created_at == region_created_at {
            record.created_at = region_created_at.moved(1);
        }
        let now = self.context.clock.now();
        let object = format!("agent_token {}", record.id);
        let detail = match &record.agent_name {
            Some(name) => format!("region {}, agent {name}", record.region),
            None => format!("region {}", record.region),
        };
        let changes = vec![
            Change::PutAgentToken(record.clone()),
            audit::entry(
                by,
                "agent_token.create",
                &object,
                &record.label,
                &detail,
                now,
            ),
        ];
        self.commit(changes).await?;
        self.directory.write().put_agent_token(record.clone());
        self.remove_surplus().await
    }

    /// Returns the token, and the sorted names of the agents that were connected with it.
    pub(crate) async fn revoke_agent_token(
        &mut self,
        by: &Actor,
        reference: &str,
    ) -> Result<(AgentTokenRecord, Vec<Name>), Failure> {
        let not_there = || not_found(Object::AgentToken, reference);
        let id: TokenId = reference.parse().map_err(|_| not_there())?;
        let found = self.directory.read().agent_token_by_id(id).cloned();
        let mut record = found.ok_or_else(not_there)?;
        if record.revoked_at.is_some() {
            return Ok((record, Vec::new()));
        }
        let now = self.context.clock.now();
        record.revoked_at = Some(now);
        let (agents, mut connected): (Vec<AgentId>, Vec<Name>) = {
            let directory = self.directory.read();
            let users = directory.agents().values().filter(|a| a.record.token == id);
            let connected = users.clone().filter(|a| a.session.is_some());
            (
                users.map(|a| a.record.id).collect(),
                connected.map(|a| a.record.name.clone()).collect(),
            )
        };
        connected.sort();
        let object = format!("agent_token {id}");
        let changes = vec![
            Change::PutAgentToken(record.clone()),
            audit::entry(by, "agent_token.revoke", &object, &record.label, "", now),
        ];
        let region = record.region.clone();
        self.revoke_agents(&agents, &region, changes, now).await?;
        self.directory.write().put_agent_token(record.clone());
        Ok((record, connected))
    }

    pub(crate) async fn revoke_agent(
        &mut self,
        by: &Actor,
        reference: &str,
    ) -> Result<Box<AgentView>, Failure> {
        let found = self.directory.read().find_agent(reference).cloned()?;
        let record = &found.record;
        if record.revoked_at.is_some() {
            return Ok(Box::new(found));
        }
        let now = self.context.clock.now();
        let object = format!("agent {}", record.id);
        let name = record.name.as_str();
        let changes = vec![audit::entry(by, "agent.revoke", &object, name, "", now)];
        self.revoke_agents(&[record.id], &record.region, changes, now)
            .await?;
        let after = self.directory.read().agents().get(&record.id).cloned();
        Ok(Box::new(after.unwrap_or(found)))
    }

    /// Revokes agents of a region in one commit with `changes`, then closes their sessions and
    /// publishes the reassignment.
    async fn revoke_agents(
        &mut self,
        agents: &[AgentId],
        region: &Region,
        mut changes: Vec<Change>,
        now: Time,
    ) -> Result<(), Failure> {
        for &agent in agents {
            self.assignments.revoke(agent);
        }
        let reassigned = self.reassign_region(region, now);
        changes.extend(self.revoked_records(agents, now));
        changes.extend(reassigned.changes.iter().cloned());
        self.commit(changes).await?;
        for &agent in agents {
            self.publish_agent_status(agent, AgentStatus::Revoked).await;
            self.context.dispatch.close(agent, CloseReason::Revoked);
        }
        self.announce(reassigned).await;
        self.update_presence(region, now).await
    }

    fn revoked_records(&self, agents: &[AgentId], now: Time) -> Vec<Change> {
        let mut directory = self.directory.write();
        let mut changes = Vec::new();
        for agent in agents {
            if let Some(view) = directory.agents_mut().get_mut(agent) {
                view.session = None;
                view.since = now;
                view.record.lost_at = Some(now);
                view.record.revoked_at = Some(now);
                changes.push(Change::PutAgent(view.record.clone()));
            }
        }
        changes
    }
}
