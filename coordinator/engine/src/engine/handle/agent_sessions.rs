//! Handle methods for agent sessions: connections, assignments, results and vote summaries.

use std::collections::HashSet;
use std::net::IpAddr;

use tokio::sync::{mpsc, oneshot};
use vigilmon_common::id::{AgentId, MonitorId, SessionId};
use vigilmon_common::name::Region;
use vigilmon_common::outcome::Reason;
use vigilmon_common::result::CheckResult;
use vigilmon_common::session::assignment::{Reject, Snapshot};
use vigilmon_common::session::messages::{AddressReport, Health};
use vigilmon_common::vote::SummaryEntry;
use vigilmon_store::{RegionResult, StoreError};

use super::Handle;
use crate::engine::command::{CommandError, ConnectingAgent, owner_of, send};
use crate::engine::directory::{AgentView, Key};
use crate::engine::dispatch::ToAgent;
use crate::engine::fleet;
use crate::engine::owner::ShardMessage;

/// Live results that were submitted to their owners and may not be stored yet.
#[derive(Debug)]
pub struct SubmittedResults {
    waiting: Vec<oneshot::Receiver<()>>,
}

impl SubmittedResults {
    /// Waits until all results are stored and evaluated.
    ///
    /// # Errors
    /// The store failed or the engine is stopping. The results must not be acknowledged.
    pub async fn durable(self) -> Result<(), CommandError> {
        for stored in self.waiting {
            stored.await.map_err(|_| CommandError::stopping())?;
        }
        Ok(())
    }
}

impl Handle {
    /// The complete assignment, for an agent that could not apply a delta.
    ///
    /// # Errors
    /// The project was removed, or the engine is stopping.
    pub async fn snapshot(&self, agent: AgentId) -> Result<Snapshot, CommandError> {
        self.fleet(move |fleet| Box::pin(async move { Ok(fleet.snapshot(agent)) }))
            .await
    }

    /// Reports the end of an agent's session.
    pub async fn disconnect(&self, agent: AgentId, session: SessionId) {
        // Sending fails only while the engine is stopping, which ends all sessions.
        let (command, _) = fleet::command(&self.project, move |fleet| {
            Box::pin(async move { fleet.disconnect(agent, session).await })
        });
        let _ = self.fleet.send(command).await;
    }

    #[must_use]
    pub fn is_live(&self, agent: AgentId, session: SessionId) -> bool {
        self.context.dispatch.is_live(agent, session)
    }

    /// The peer address of an agent's session. `None` if the agent is disconnected or belongs to
    /// another project.
    #[must_use]
    pub fn peer_address(&self, agent: &AgentView) -> Option<IpAddr> {
        let is_visible = agent.session.is_some() && agent.record.project == self.project.id;
        let peer = self.context.dispatch.peer(agent.record.id);
        peer.filter(|_| is_visible)
    }

    /// The registered agents of all projects.
    pub fn all_agents(&self) -> HashSet<AgentId> {
        let mut all = HashSet::<AgentId>::new();
        for project in self.context.projects.all() {
            all.extend(project.directory.read().agents().keys());
        }
        all
    }

    /// Records an agent's health and the monitors that it rejects.
    pub fn record_agent_status(
        &self,
        agent: AgentId,
        health: Option<Health>,
        rejected: Option<Vec<Reject>>,
    ) {
        if let Some(view) = self.directory.write().agents_mut().get_mut(&agent) {
            if health.is_some() {
                view.health = health;
            }
            if let Some(rejected) = rejected {
                view.rejected = rejected;
            }
        }
    }

    /// Submits live results, which are processed in call order. The next call need not wait until
    /// they are stored.
    ///
    /// # Errors
    /// The engine is stopping. The results must not be acknowledged.
    pub async fn results(
        &self,
        region: &Region,
        results: Vec<CheckResult>,
    ) -> Result<SubmittedResults, CommandError> {
        self.context.dispatch.record_declines(&results);
        let owners = self.owners.len();
        let mut groups: Vec<Vec<RegionResult>> = (0..owners).map(|_| Vec::new()).collect();
        for result in results {
            let owner = owner_of(result.monitor, owners);
            groups[owner].push(RegionResult {
                region: region.clone(),
                result,
            });
        }
        let mut waiting = Vec::with_capacity(owners);
        for (owner, results) in self.owners.iter().zip(groups) {
            if !results.is_empty() {
                let (done, stored) = oneshot::channel();
                send(owner, ShardMessage::Results { results, done }).await?;
                waiting.push(stored);
            }
        }
        Ok(SubmittedResults { waiting })
    }

    /// Durably stores backfilled results, which do not produce votes.
    ///
    /// # Errors
    /// The store failed. The results must not be acknowledged.
    pub async fn backfill(
        &self,
        region: &Region,
        results: Vec<CheckResult>,
    ) -> Result<(), CommandError> {
        let results: Vec<_> = results
            .into_iter()
            .map(|result| RegionResult {
                region: region.clone(),
                result,
            })
            .collect();
        let failed = |error: StoreError| CommandError::Unavailable(error.to_string());
        let history = &self.context.stores.history;
        let mut ticket = self.context.applied.begin(history.last());
        let no = history.append_backfilled(&results).await.map_err(failed)?;
        ticket.stored(no);
        ticket.applied();
        Ok(())
    }

    /// Whether the monitor exists and includes the region, whichever agent it is assigned to.
    #[must_use]
    pub fn is_checked_from(&self, monitor: MonitorId, region: &Region) -> bool {
        let project = self.context.projects.owner(&Key::Monitor(monitor));
        let directory = project.directory.read();
        let monitor = directory.monitor_by_id(monitor);
        monitor.is_some_and(|monitor| monitor.spec.regions.contains(region))
    }

    /// Applies all or part of an agent's vote summary.
    pub async fn summary(
        &self,
        agent: AgentId,
        entries: Vec<SummaryEntry>,
    ) -> Result<(), CommandError> {
        let owners = self.owners.len();
        let mut groups: Vec<Vec<SummaryEntry>> = (0..owners).map(|_| Vec::new()).collect();
        for entry in entries {
            groups[owner_of(entry.monitor, owners)].push(entry);
        }
        for (owner, entries) in self.owners.iter().zip(groups) {
            if !entries.is_empty() {
                send(owner, ShardMessage::Summary { agent, entries }).await?;
            }
        }
        Ok(())
    }

    /// Applies an agent's report of a failing address.
    pub async fn report_address(
        &self,
        agent: AgentId,
        report: AddressReport,
    ) -> Result<(), CommandError> {
        let owner = &self.owners[owner_of(report.monitor, self.owners.len())];
        send(owner, ShardMessage::AddressReport(agent, report)).await
    }

    /// Delivers the result of an on-demand check to the waiting caller.
    pub fn deliver_result(&self, nonce: u64, result: Result<CheckResult, Reason>) {
        self.pending_checks.complete(nonce, result);
    }
}

fleet_commands! {
    /// Opens an agent's session and returns its assignment. Updates are sent through `sender`.
    /// Dropping its receiver cancels a queued call. `peer` is kept for the duration of the session.
    ///
    /// # Errors
    /// The agent's token has since been revoked, or the engine is stopping.
    pub fn connect(connecting: ConnectingAgent, peer: Option<IpAddr>, sender: mpsc::Sender<ToAgent>) -> Snapshot
        = connect(connecting, peer, sender);
}
