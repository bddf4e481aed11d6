//! Inputs and errors of engine commands, and their routing to the owner tasks.

use tokio::sync::{mpsc, oneshot};
use vigilmon_common::id::{AgentId, BootId, IncidentId, MonitorId, SessionId, TokenId};
use vigilmon_common::identity;
use vigilmon_common::incident::{ActionKind, Incident};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;

/// The caller of a command, as recorded in the audit log and in manual incident transitions.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Actor {
    /// The token's name, the account's email address, or `coordinator` for what the process does itself.
    pub name: String,
}

impl Actor {
    /// The process itself.
    #[must_use]
    pub fn coordinator() -> Self {
        Self {
            name: "coordinator".to_owned(),
        }
    }

    /// The actor for a heartbeat that a slug ping creates automatically.
    #[must_use]
    pub fn slug_ping() -> Self {
        Self {
            name: "slug ping".to_owned(),
        }
    }
}

/// A connecting agent whose token, region and versions have been validated.
#[derive(Debug)]
pub struct ConnectingAgent {
    /// The token that it authenticated with.
    pub token: TokenId,
    /// The agent's self-reported name.
    pub name: Name,
    /// The region that it votes for.
    pub region: Region,
    /// Identifies this run of the agent process.
    pub boot: BootId,
    /// The agent's version.
    pub build: String,
    /// The agent's self-reported capabilities.
    pub capabilities: Vec<String>,
    pub session: SessionId,
}

impl ConnectingAgent {
    /// The agent's ID, derived from its token and name so that it survives restarts.
    #[must_use]
    pub fn agent(&self) -> AgentId {
        identity::agent_id(self.token, self.name.as_str())
    }
}

/// A message for the owner of a monitor, heartbeat or incoming alert. It shares that owner's mailbox, so
/// an acknowledgment and a due escalation step are handled in order.
pub(crate) enum IncidentMessage {
    OperatorAction(OperatorAction),
    /// A waiting outbox entry is due, such as an escalation step. It can also belong to a monitor's warning.
    StepDue(MonitorId, Box<OutboxEntry>),
    /// A notification was skipped, given up or sent as a fallback copy.
    Receipt(MonitorId, Box<OutboxEntry>),
}

/// A manual action on a monitor's open incident.
pub(crate) struct OperatorAction {
    pub(crate) monitor: MonitorId,
    pub(crate) incident: IncidentId,
    pub(crate) by: Actor,
    pub(crate) kind: ActionKind,
    /// The action is rejected if the incident has widened or relapsed after this time.
    pub(crate) seen_at: Time,
    /// Receives the updated incident.
    pub(crate) reply: oneshot::Sender<Result<Incident, CommandError>>,
}

/// A resource type, as named in errors.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Object {
    Monitor,
    Heartbeat,
    /// The request body of a ping.
    PingBody,
    Incident,
    Channel,
    /// A notification for one channel.
    Delivery,
    Route,
    Silence,
    /// A maintenance window.
    Maintenance,
    StatusPage,
    /// A post on a status page.
    Post,
    /// An email subscriber of a status page.
    Subscriber,
    /// An override of a rotation.
    Override,
    Region,
    Agent,
    AgentToken,
    /// The configuration of a project as a whole.
    Configuration,
    /// An API token.
    Token,
    /// A member of a project, or an invitation.
    Member,
    /// An account.
    User,
    Project,
    /// A recorded change to the configuration.
    Change,
    Objective,
}

impl Object {
    /// The name to use in messages.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Monitor => "monitor",
            Self::Heartbeat => "heartbeat",
            Self::PingBody => "body of ping",
            Self::Incident => "incident",
            Self::Channel => "channel",
            Self::Delivery => "delivery",
            Self::Route => "route",
            Self::Silence => "silence",
            Self::Maintenance => "maintenance window",
            Self::StatusPage => "status page",
            Self::Post => "post",
            Self::Subscriber => "subscriber",
            Self::Override => "override",
            Self::Region => "region",
            Self::Agent => "agent",
            Self::AgentToken => "agent token",
            Self::Configuration => "configuration",
            Self::Token => "token",
            Self::Member => "member",
            Self::User => "user",
            Self::Project => "project",
            Self::Change => "change",
            Self::Objective => "objective",
        }
    }
}

/// The reason that a command failed. A failed command changes nothing.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CommandError {
    /// The input is invalid. Lists all problems.
    #[error("{0}")]
    Invalid(Problems),
    /// The named object does not exist.
    #[error("{} `{reference}` does not exist", object.as_str())]
    NotFound {
        object: Object,
        /// The requested name or ID.
        reference: String,
    },
    /// The name is taken.
    #[error("{} `{name}` already exists", object.as_str())]
    Exists { object: Object, name: String },
    /// The object changed since the caller read it.
    #[error("{} `{reference}` was modified concurrently; reload it and try again", object.as_str())]
    Conflict {
        object: Object,
        /// The requested name or ID.
        reference: String,
    },
    /// The command is not allowed in the current state.
    #[error("{message}")]
    Rejected {
        message: String,
        /// The suggested remedy, or empty.
        hint: String,
    },
    /// The engine is stopping or its store fails.
    #[error("the coordinator is unavailable: {0}")]
    Unavailable(String),
}

impl CommandError {
    #[must_use]
    pub fn stopping() -> Self {
        Self::Unavailable("it is stopping".to_owned())
    }
}

pub(crate) fn not_found(object: Object, reference: &str) -> CommandError {
    CommandError::NotFound {
        object,
        reference: reference.to_owned(),
    }
}

/// Fails with a conflict if `etag` is set and differs from the stored version.
pub fn check_etag(
    etag: Option<u64>,
    version: u64,
    object: Object,
    reference: &str,
) -> Result<(), CommandError> {
    if etag.is_none_or(|etag| etag == version) {
        return Ok(());
    }
    Err(CommandError::Conflict {
        object,
        reference: reference.to_owned(),
    })
}

impl From<Problems> for CommandError {
    fn from(problems: Problems) -> Self {
        Self::Invalid(problems)
    }
}

/// The index of a monitor's owner. Shards are distributed round-robin.
pub(crate) fn owner_of(monitor: MonitorId, owners: usize) -> usize {
    if owners == 1 {
        0
    } else {
        usize::from(identity::shard(monitor)) % owners
    }
}

/// Sends a message to an owner, waiting while its mailbox is full.
pub(crate) async fn send<T>(to: &mpsc::Sender<T>, message: T) -> Result<(), CommandError> {
    to.send(message).await.map_err(|_| CommandError::stopping())
}
