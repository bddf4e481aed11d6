//! Access for agents, which authenticate with agent tokens.

use std::net::IpAddr;

use tokio::sync::mpsc;
use vigilmon_common::fleet::skew::Reading;
use vigilmon_common::id::{AgentId, MonitorId, SessionId};
use vigilmon_common::name::Region;
use vigilmon_common::outcome::Reason;
use vigilmon_common::result::CheckResult;
use vigilmon_common::session::admission::Fences;
use vigilmon_common::session::assignment::{Reject, Snapshot};
use vigilmon_common::session::messages::{AddressReport, Health};
use vigilmon_common::vote::SummaryEntry;
use vigilmon_engine::engine::SubmittedResults;
use vigilmon_runtime::clock::SharedClock;

pub use vigilmon_engine::engine::{CommandError, ConnectingAgent, SESSION_QUEUE, ToAgent};
pub use vigilmon_store::AgentTokenRecord;

access! {
    /// Opens sessions, reads assignments and submits results.
    pub struct AgentAccess;
}

impl AgentAccess {
    delegate! {
        pub fn clock() -> &SharedClock;
        pub fn agent_token(text: &str) -> Option<AgentTokenRecord>;
        pub fn is_live(agent: AgentId, session: SessionId) -> bool;
        pub fn is_checked_from(monitor: MonitorId, region: &Region) -> bool;
        pub fn record_agent_clock(agent: AgentId, reading: Reading);
        pub fn record_agent_status(agent: AgentId, health: Option<Health>, rejected: Option<Vec<Reject>>);
        pub fn deliver_result(nonce: u64, result: Result<CheckResult, Reason>);
    }

    delegate! {
        pub async fn connect(
            connecting: ConnectingAgent, peer: Option<IpAddr>, sender: mpsc::Sender<ToAgent>
        ) -> Result<Snapshot, CommandError>;
        pub async fn disconnect(agent: AgentId, session: SessionId);
        pub async fn snapshot(agent: AgentId) -> Result<Snapshot, CommandError>;
        pub async fn report_address(agent: AgentId, report: AddressReport) -> Result<(), CommandError>;
        pub async fn summary(agent: AgentId, entries: Vec<SummaryEntry>) -> Result<(), CommandError>;
        pub async fn results(region: &Region, results: Vec<CheckResult>) -> Result<SubmittedResults, CommandError>;
        pub async fn backfill(region: &Region, results: Vec<CheckResult>) -> Result<(), CommandError>;
    }

    /// Access to the project in which the token's agents are registered.
    pub fn for_token(&self, token: &AgentTokenRecord) -> Self {
        Self(self.engine().in_project_of(token.project))
    }

    /// Drops the fences of agents that are no longer registered.
    pub fn forget_removed(&self, fences: &mut Fences) {
        let registered = self.engine().all_agents();
        fences.forget_removed(|agent| registered.contains(&agent));
    }
}
