//! Access for agents, which authenticate with agent tokens.

use tokio::sync::mpsc;
use vigilmon_common::fleet::skew::Reading;
use vigilmon_common::id::{AgentId, MonitorId, SessionId};
use vigilmon_common::name::Region;
use vigilmon_common::outcome::Reason;
use vigilmon_common::result::CheckResult;
use vigilmon_common::session::admission::Fences;
use vigilmon_common::session::assignment::{Reject, Snapshot};
use vigilmon_common::session::messages::Health;
use vigilmon_common::vote::SummaryEntry;
use vigilmon_runtime::clock::SharedClock;

use crate::engine::HandedOver;
pub(crate) use crate::engine::{Arrival, CommandError, SESSION_QUEUE, ToAgent};
pub(crate) use crate::store::AgentTokenRecord;

access! {
    /// Opens sessions, reads assignments and submits results.
    pub struct AgentAccess;
}

impl AgentAccess {
    delegate! {
        pub(crate) fn clock() -> &SharedClock;
        pub(crate) fn agent_token(text: &str) -> Option<AgentTokenRecord>;
        pub(crate) fn is_live(agent: AgentId, session: SessionId) -> bool;
        pub(crate) fn is_checked_from(monitor: MonitorId, region: &Region) -> bool;
        pub(crate) fn record_agent_clock(agent: AgentId, reading: Reading);
        pub(crate) fn agent_said(agent: AgentId, health: Option<Health>, rejected: Option<Vec<Reject>>);
        pub(crate) fn answer(nonce: u64, result: Result<CheckResult, Reason>);
    }

    delegate! {
        pub(crate) async fn connect(arrival: Arrival, sender: mpsc::Sender<ToAgent>) -> Result<Snapshot, CommandError>;
        pub(crate) async fn disconnect(agent: AgentId, session: SessionId);
        pub(crate) async fn snapshot(agent: AgentId) -> Result<Snapshot, CommandError>;
        pub(crate) async fn summary(agent: AgentId, entries: Vec<SummaryEntry>) -> Result<(), CommandError>;
        pub(crate) async fn results(region: &Region, results: Vec<CheckResult>) -> Result<HandedOver, CommandError>;
        pub(crate) async fn backfill(region: &Region, results: Vec<CheckResult>) -> Result<(), CommandError>;
    }

    /// Access to the project in which the token's agents are registered.
    pub(crate) fn for_token(&self, token: &AgentTokenRecord) -> Self {
        Self(self.engine().in_project_of(token.project))
    }

    /// Drops the fences of agents that are no longer registered.
    pub(crate) fn forget_removed(&self, fences: &mut Fences) {
        let registered = self.engine().all_agents();
        fences.forget_removed(|agent| registered.contains(&agent));
    }
}
