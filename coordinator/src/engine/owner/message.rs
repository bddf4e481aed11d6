//! What shard owners are told, in the order in which it reaches them.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use vigilmon_common::decide::{AgentStatus, View};
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::Region;
use vigilmon_common::notify::row::Row;
use vigilmon_common::outcome::OutcomeKind;
use vigilmon_common::recent_history::RecentHistory;
use vigilmon_common::vote::SummaryEntry;

use crate::engine::command::{CommandError, OperatorAction, owner_of, send};
use crate::engine::directory::SharedDirectory;
use crate::store::RegionResult;

/// Receives a value for each requested monitor that the owner has.
type Reply<T> = oneshot::Sender<Vec<(MonitorId, T)>>;

/// What a shard owner is told.
pub(crate) enum ShardMessage {
    /// Live results, to be stored, decided and acknowledged.
    Results {
        /// The results.
        results: Vec<RegionResult>,
        /// Answered when they are durable and decided.
        done: oneshot::Sender<()>,
    },
    /// Results that were stored before a start and are applied again.
    Replay(Vec<RegionResult>),
    /// The last [`Self::Replay`] has come.
    Replayed,
    /// An agent's vote summary.
    Summary {
        /// Whose.
        agent: AgentId,
        /// What it says.
        entries: Vec<SummaryEntry>,
    },
    /// Agents were assigned, connected or lost.
    AgentStatus(Vec<AgentStatusChange>),
    /// An agent has started or stopped declining these monitors.
    Declines {
        agent: AgentId,
        region: Region,
        monitors: Vec<MonitorId>,
        declines: bool,
    },
    /// A manual check of a saved monitor has completed in a region.
    ManualCheck(MonitorId, Region, OutcomeKind),
    /// These agents were removed. They had no monitors.
    AgentsRemoved(Vec<AgentId>),
    /// These regions are quarantined now, and no others.
    Quarantined(Vec<Region>),
    /// A monitor was created or changed; it is committed already.
    Saved(Arc<Monitor>),
    /// A monitor is being removed: what is open closes now.
    Removed {
        /// Which.
        monitor: MonitorId,
        /// Answered when that is committed.
        done: oneshot::Sender<()>,
    },
    /// Somebody does something to an incident.
    OperatorAction(OperatorAction),
    /// A step of a monitor's incident is due.
    StepDue {
        /// The monitor.
        monitor: MonitorId,
        /// The step as it waits in the outbox.
        row: Box<Row>,
    },
    /// A notification of a monitor's incident was skipped or given up.
    Undelivered {
        /// The monitor.
        monitor: MonitorId,
        /// The settled notification.
        row: Box<Row>,
    },
    /// Somebody wants to see how monitors stand.
    Views {
        /// Which; `None` for all.
        of: Option<Vec<MonitorId>>,
        /// Gets them.
        reply: Reply<View>,
    },
    /// Requests the recent history of monitors.
    Histories {
        /// The monitors.
        of: Vec<MonitorId>,
        /// Receives the histories.
        reply: Reply<RecentHistory>,
    },
}

/// How an agent stands to a monitor now.
#[derive(Clone, Debug)]
pub(crate) struct AgentStatusChange {
    /// The monitor.
    pub(crate) monitor: MonitorId,
    /// The agent.
    pub(crate) agent: AgentId,
    /// Where it votes.
    pub(crate) region: Region,
    /// How it stands now.
    pub(crate) status: AgentStatus,
}

/// How some monitors stand, or all. Every owner answers behind what it was told before.
pub(crate) async fn views(
    owners: &[mpsc::Sender<ShardMessage>],
    directory: &SharedDirectory,
    of: Option<&[MonitorId]>,
) -> Result<HashMap<MonitorId, View>, CommandError> {
    let mut all = query(owners, of, |of, reply| ShardMessage::Views { of, reply }).await?;
    directory.read().explain(&mut all);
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
        let (reply, answer) = oneshot::channel();
        send(owner, request(of, reply)).await?;
        waiting.push(answer);
    }
    let mut all = HashMap::new();
    for answer in waiting {
        all.extend(answer.await.map_err(|_| CommandError::stopping())?);
    }
    Ok(all)
}
