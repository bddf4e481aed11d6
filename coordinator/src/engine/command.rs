//! What the servers ask of the engine, who has to answer, and why it may refuse.

use tokio::sync::{mpsc, oneshot};
use vigilmon_common::id::{AgentId, BootId, IncidentId, MonitorId, SessionId, TokenId};
use vigilmon_common::identity;
use vigilmon_common::incident::{ActionKind, Incident};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::problem::Problems;

/// Who asks. Written into the audit log and into transitions made by hand.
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

    /// A ping by slug that makes its heartbeat.
    #[must_use]
    pub fn slug_ping() -> Self {
        Self {
            name: "slug ping".to_owned(),
        }
    }
}

/// An agent that comes: already admitted by its token, its region and versions checked.
#[derive(Debug)]
pub struct Arrival {
    /// The token that it came with.
    pub token: TokenId,
    /// What it calls itself.
    pub name: Name,
    /// The region that it votes for.
    pub region: Region,
    /// This run of its process.
    pub boot: BootId,
    /// Its version.
    pub build: String,
    /// What it can do, as it said itself.
    pub capabilities: Vec<String>,
    /// The session that begins.
    pub session: SessionId,
}

impl Arrival {
    /// The agent's id: derived, so a restart keeps it.
    #[must_use]
    pub fn agent(&self) -> AgentId {
        identity::agent_id(self.token, self.name.as_str())
    }
}

/// Something done by hand to the open incident of a monitor.
pub(crate) struct OperatorAction {
    /// The monitor.
    pub(crate) monitor: MonitorId,
    /// The incident that is meant.
    pub(crate) incident: IncidentId,
    /// Who does it.
    pub(crate) by: Actor,
    /// What.
    pub(crate) what: ActionKind,
    /// Gets the incident as it is afterwards.
    pub(crate) reply: oneshot::Sender<Result<Incident, CommandError>>,
}

/// What kind of object a command names; the word that errors use.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Object {
    /// A monitor.
    Monitor,
    /// A heartbeat.
    Heartbeat,
    /// What came with a ping.
    PingBody,
    /// An incident.
    Incident,
    /// A channel.
    Channel,
    /// A message to a channel.
    Delivery,
    /// A route.
    Route,
    Silence,
    /// A maintenance window.
    Maintenance,
    /// A status page.
    StatusPage,
    /// A post on a status page.
    Post,
    /// An email subscriber of a status page.
    Subscriber,
    /// A region.
    Region,
    /// An agent.
    Agent,
    /// A token of agents.
    AgentToken,
    /// The configuration of a project as a whole.
    Configuration,
    /// A token of the API.
    Token,
    /// A member of a project, or an invitation.
    Member,
    /// An account.
    User,
    Project,
}

impl Object {
    /// The word for people.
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
            Self::Region => "region",
            Self::Agent => "agent",
            Self::AgentToken => "agent token",
            Self::Configuration => "configuration",
            Self::Token => "token",
            Self::Member => "member",
            Self::User => "user",
            Self::Project => "project",
        }
    }
}

/// Why a command was not carried out. Nothing changed then.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CommandError {
    /// The input breaks rules; all of them are listed.
    #[error("{0}")]
    Invalid(Problems),
    /// The named object does not exist.
    #[error("{} `{reference}` does not exist", object.as_str())]
    NotFound {
        /// What sort of object.
        object: Object,
        /// The name or id that was given.
        reference: String,
    },
    /// The name is taken.
    #[error("{} `{name}` already exists", object.as_str())]
    Exists {
        /// What sort of object.
        object: Object,
        /// The name.
        name: String,
    },
    /// The object changed since the caller read it.
    #[error("{} `{reference}` was modified concurrently; reload it and try again", object.as_str())]
    Conflict {
        /// What sort of object.
        object: Object,
        /// The name or id that was given.
        reference: String,
    },
    /// A rule forbids it now.
    #[error("{message}")]
    Refused {
        /// What and why.
        message: String,
        /// What to do instead; empty without a remedy.
        hint: String,
    },
    /// The engine is stopping or its store fails.
    #[error("the coordinator is unavailable: {0}")]
    Unavailable(String),
}

impl CommandError {
    /// The engine does not answer any more.
    #[must_use]
    pub fn stopping() -> Self {
        Self::Unavailable("it is stopping".to_owned())
    }
}

/// There is no such object.
pub(crate) fn not_found(object: Object, reference: &str) -> CommandError {
    CommandError::NotFound {
        object,
        reference: reference.to_owned(),
    }
}

/// Refuses to go on over another version than the one that the caller read; without an etag
/// whatever is stored is meant.
pub(crate) fn same_version(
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

/// Which owner has a monitor: shards are dealt out in turn.
pub(crate) fn owner_of(monitor: MonitorId, owners: usize) -> usize {
    if owners == 1 {
        0
    } else {
        usize::from(identity::shard(monitor)) % owners
    }
}

/// Hands a message to an owner; waits while its mailbox is full.
pub(crate) async fn send<T>(to: &mpsc::Sender<T>, message: T) -> Result<(), CommandError> {
    to.send(message).await.map_err(|_| CommandError::stopping())
}
