//! The messages of a shard owner's mailbox, and queries across all shard owners.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use vigilmon_common::decide::{AgentIssue, AgentStatus, Decline, Durable, View};
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::OutcomeKind;
use vigilmon_common::recent_history::RecentHistory;
use vigilmon_common::session::messages::AddressReport;
use vigilmon_common::vote::SummaryEntry;
use vigilmon_store::RegionResult;
use vigilmon_store::undo::KeptState;

use crate::engine::command::{CommandError, IncidentMessage, owner_of, send};
use crate::engine::directory::SharedDirectory;

/// Receives a value for each requested monitor that the owner has.
type Reply<T> = oneshot::Sender<Vec<(MonitorId, T)>>;

pub(crate) enum ShardMessage {
    /// Live results to store, evaluate and acknowledge.
    Results {
        results: Vec<RegionResult>,
        /// Completed once the results are stored and evaluated.
        done: oneshot::Sender<()>,
    },
    /// Stored results to replay at startup.
    Replay(Vec<RegionResult>),
    /// Follows the last [`Self::Replay`].
    Replayed,
    /// An agent's vote summary.
    Summary {
        agent: AgentId,
        entries: Vec<SummaryEntry>,
    },
    /// An agent has found a failing address.
    AddressReport(AgentId, AddressReport),
    /// Agents were assigned, connected or lost.
    AgentStatus(Vec<AgentStatusChange>),
    /// An agent has started or stopped declining these monitors.
    Declines {
        agent: AgentId,
        region: Region,
        monitors: Vec<MonitorId>,
        /// `None` if it has stopped.
        why: Option<Decline>,
    },
    /// A manual check of a saved monitor has completed in a region.
    ManualCheck(MonitorId, Region, OutcomeKind),
    /// Requests a check of a monitor that is about to be reported as not evaluated.
    Recheck(MonitorId),
    /// These agents were removed. They had no monitors.
    AgentsRemoved(Vec<AgentId>),
    /// The complete set of quarantined regions.
    Quarantined(Vec<Region>),
    /// A new or updated monitor was committed.
    Saved(Arc<CompactMonitor>),
    /// A monitor is being removed, so its open incident must be resolved.
    Removed {
        monitor: MonitorId,
        /// Receives its final state, after the commit.
        done: oneshot::Sender<KeptState>,
    },
    /// A removed monitor was committed again, with its kept state.
    Restored(Arc<CompactMonitor>, Box<Durable>),
    Incident(IncidentMessage),
    /// Requests the current state of monitors.
    Views {
        /// `None` selects all.
        of: Option<Vec<MonitorId>>,
        reply: Reply<View>,
    },
    /// Requests the lasting problems with the agents of monitors.
    AgentIssues {
        of: Vec<MonitorId>,
        reply: Reply<Vec<AgentIssue>>,
    },
    /// Requests whether the certificate or domain of each monitor has reached a warning threshold.
    Expiring {
        of: Vec<MonitorId>,
        reply: Reply<bool>,
    },
    /// Requests the recent history of monitors.
    Histories {
        of: Vec<MonitorId>,
        reply: Reply<RecentHistory>,
    },
}

/// An agent's new status for one monitor.
#[derive(Clone, Debug)]
pub(crate) struct AgentStatusChange {
    pub(crate) monitor: MonitorId,
    pub(crate) agent: AgentId,
    /// The region in which the agent votes.
    pub(crate) region: Region,
    pub(crate) status: AgentStatus,
}

/// The current state of these monitors, or of all if `None`. Each owner replies after processing
/// its earlier messages.
pub(crate) async fn views(
    owners: &[mpsc::Sender<ShardMessage>],
    directory: &SharedDirectory,
    of: Option<&[MonitorId]>,
) -> Result<HashMap<MonitorId, View>, CommandError> {
    let mut all = query(owners, of, |of, reply| ShardMessage::Views { of, reply }).await?;
    directory.read().explain_abstentions(&mut all);
    Ok(all)
}

/// The recent history of some monitors.
pub(crate) async fn histories(
    owners: &[mpsc::Sender<ShardMessage>],
    of: &[MonitorId],
) -> Result<HashMap<MonitorId, RecentHistory>, CommandError> {
    let request = |of: Option<Vec<MonitorId>>, reply| ShardMessage::Histories {
        of: of.unwrap_or_default(),
        reply,
    };
    query(owners, Some(of), request).await
}

/// Whether the certificate or domain of each of these monitors has reached a warning threshold.
pub(crate) async fn expiring(
    owners: &[mpsc::Sender<ShardMessage>],
    of: &[MonitorId],
) -> Result<HashMap<MonitorId, bool>, CommandError> {
    let request = |of: Option<Vec<MonitorId>>, reply| ShardMessage::Expiring {
        of: of.unwrap_or_default(),
        reply,
    };
    query(owners, Some(of), request).await
}

/// The agent issues of those monitors that have any.
pub(crate) async fn agent_issues(
    owners: &[mpsc::Sender<ShardMessage>],
    of: &[MonitorId],
) -> Result<HashMap<MonitorId, Vec<AgentIssue>>, CommandError> {
    let request = |of: Option<Vec<MonitorId>>, reply| ShardMessage::AgentIssues {
        of: of.unwrap_or_default(),
        reply,
    };
    query(owners, Some(of), request).await
}

/// Sends each owner a request for its share of the monitors, and collects the replies.
async fn query<T>(
    owners: &[mpsc::Sender<ShardMessage>],
    of: Option<&[MonitorId]>,
    request: fn(Option<Vec<MonitorId>>, Reply<T>) -> ShardMessage,
) -> Result<HashMap<MonitorId, T>, CommandError> {
    let mut waiting = Vec::new();
    for (number, owner) in owners.iter().enumerate() {
        let mine = |id: &&MonitorId| owner_of(**id, owners.len()) == number;
        let of = of.map(|ids| ids.iter().filter(mine).copied().collect());
        let (reply, response) = oneshot::channel();
        send(owner, request(of, reply)).await?;
        waiting.push(response);
    }
    let mut all = HashMap::with_capacity(of.map_or(0, <[_]>::len));
    for response in waiting {
        all.extend(response.await.map_err(|_| CommandError::stopping())?);
    }
    Ok(all)
}
