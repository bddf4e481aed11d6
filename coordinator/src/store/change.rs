//! The state: what it consists of and how it may change.

use std::collections::BTreeMap;

use vigilmon_common::account::{AccountChange, Accounts, MemberRole};
use vigilmon_common::decide::Durable;
use vigilmon_common::heartbeat::{self, Heartbeat};
use vigilmon_common::id::{
    AgentId, ChannelId, Epoch, IncidentId, MonitorId, ProjectId, RouteId, SilenceId, StatusPageId,
    TokenId,
};
use vigilmon_common::incident::Incident;
use vigilmon_common::maintenance::{self, LogChange};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, Route};
use vigilmon_common::notify::row::Row;
use vigilmon_common::project::Project;
use vigilmon_common::project::quota::EmailCount;
use vigilmon_common::silence::Silence;
use vigilmon_common::status_page::mailing::{Mailings, Progress};
use vigilmon_common::status_page::subscriber::{SubscriberChange, Subscribers};
use vigilmon_common::status_page::{Post, StatusPage};
use vigilmon_common::time::Time;

use super::error::StoreError;
use super::history::{HistoryNo, HistoryRecord, PendingId};

/// Numbers commits of the state, from 1, over restarts.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct CommitNo(pub u64);

/// The id of an outbox row: [`Row::id`].
pub type RowId = u64;

/// One change of the state. Putting replaces what had the same id.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// A monitor was saved.
    PutMonitor(Box<Monitor>),
    /// A monitor is gone, with what decides on it; its incidents stay.
    RemoveMonitor(MonitorId),
    /// What decides on a monitor. Of the open incident only the id is kept here: the incident
    /// itself comes by [`Change::PutIncident`], in the same commit or an earlier one.
    PutDurable(MonitorId, Box<Durable>),
    /// A heartbeat was saved.
    PutHeartbeat(Box<Heartbeat>),
    /// A heartbeat is gone, with what decides on it; its incidents stay, its pings go by
    /// [`HistoryStore::remove_pings`](super::HistoryStore::remove_pings).
    RemoveHeartbeat(MonitorId),
    /// What decides on a heartbeat; of the open incident only the id, as of monitors.
    PutHeartbeatDurable(MonitorId, Box<heartbeat::Durable>),
    /// An incident opened or changed.
    PutIncident(Box<Incident>),
    /// An incident left the state: it closed long ago and is in the history.
    RemoveIncident(IncidentId),
    /// An outbox row was made or changed.
    PutRow(Box<Row>),
    /// An outbox row is settled.
    RemoveRow(RowId),
    /// A channel was saved.
    PutChannel(Box<Channel>),
    /// A channel is gone.
    RemoveChannel(ChannelId),
    /// A route was saved.
    PutRoute(Box<Route>),
    /// A route is gone.
    RemoveRoute(RouteId),
    PutSilence(Box<Silence>),
    RemoveSilence(SilenceId),
    /// A record of the maintenance log was saved or deleted.
    Maintenance(LogChange),
    /// A status page was saved.
    PutStatusPage(Box<StatusPage>),
    /// A status page is gone; its posts go by [`Change::RemovePost`].
    RemoveStatusPage(StatusPageId),
    /// Something was posted on a status page.
    PutPost(StatusPageId, Box<Post>),
    /// A post is gone, by its number.
    RemovePost(StatusPageId, u64),
    /// The subscribers of a status page changed.
    Subscriber(StatusPageId, SubscriberChange),
    /// A status page's announced events or pending mailings changed.
    PutMailings(StatusPageId, Box<Mailings>),
    /// The cursor of a status page's mailings moved.
    PutMailingProgress(StatusPageId, Box<Progress>),
    /// Removes a status page's mailings and their cursor.
    RemoveMailings(StatusPageId),
    /// A region was named.
    PutRegion(RegionRecord),
    /// A region is gone.
    RemoveRegion(Region),
    /// An agent came or changed.
    PutAgent(AgentRecord),
    /// An agent is forgotten.
    RemoveAgent(AgentId),
    /// A token of agents was made or changed.
    PutAgentToken(AgentTokenRecord),
    /// A token of agents is forgotten.
    RemoveAgentToken(TokenId),
    /// A token of the API was made or changed.
    PutApiToken(ApiTokenRecord),
    /// A token of the API is forgotten.
    RemoveApiToken(TokenId),
    /// How often a system cause, such as `region_lost:us-east`, has opened an incident.
    PutGeneration(String, u64),
    RemoveGeneration(String),
    /// The revision of the assignments.
    SetRevision(u64),
    /// Results up to this group have been applied.
    SetApplied(HistoryNo),
    /// All heartbeats are stored as of this ping: what the log holds up to it may go.
    SetPinged(u64),
    /// Until when pings could be heard and stored.
    SetAlive(Time),
    /// A project's ping key was created or replaced.
    PutPingKey(PingKeyRecord),
    RemovePingKey(ProjectId),
    PutProject(Project),
    /// Removes only the project's own record and its email count.
    RemoveProject(ProjectId),
    PutEmailCount(ProjectId, EmailCount),
    /// An account, a member, a session or a one-time link changed.
    Account(AccountChange),
    /// The store begins a new life.
    SetEpoch(Epoch),
    /// Something for the history, committed with what it is about.
    Record(HistoryRecord),
    /// A record has reached the history.
    Settled(PendingId),
}

impl Change {
    /// The project of the resource that this change saves, if users configure such resources.
    pub(crate) fn resource_owner(&self) -> Option<ProjectId> {
        match self {
            Self::PutMonitor(it) => Some(it.project),
            Self::PutHeartbeat(it) => Some(it.project),
            Self::PutChannel(it) => Some(it.project),
            Self::PutRoute(it) => Some(it.project),
            Self::PutSilence(it) => Some(it.project),
            Self::PutStatusPage(it) => Some(it.project),
            Self::PutRegion(it) => Some(it.project),
            Self::PutAgentToken(it) => Some(it.project),
            Self::PutPingKey(it) => Some(it.project),
            _ => None,
        }
    }
}

/// Everything that the state store keeps, save records on their way to the history.
#[derive(Clone, Debug, PartialEq)]
pub struct State {
    /// The store's life.
    pub epoch: Epoch,
    /// The newest commit.
    pub commit: CommitNo,
    /// Results up to this group have been applied.
    pub applied: HistoryNo,
    /// All heartbeats are stored as of this ping.
    pub pinged: u64,
    /// Until when pings could be heard and stored; `None` before the first mark.
    pub alive: Option<Time>,
    /// The revision of the assignments.
    pub revision: u64,
    /// Monitors.
    pub monitors: BTreeMap<MonitorId, Monitor>,
    /// What decides on them, open incident included.
    pub durables: BTreeMap<MonitorId, Durable>,
    /// Heartbeats.
    pub heartbeats: BTreeMap<MonitorId, Heartbeat>,
    /// What decides on them, open incident included.
    pub heartbeat_durables: BTreeMap<MonitorId, heartbeat::Durable>,
    /// The ping key of the `default` project, once there is one.
    pub ping_key: Option<PingKeyRecord>,
    /// The ping keys of the other projects.
    pub project_ping_keys: BTreeMap<ProjectId, PingKeyRecord>,
    /// All projects except `default`.
    pub projects: BTreeMap<ProjectId, Project>,
    /// The emails that each project sent on the last day on which it sent any.
    pub email_counts: BTreeMap<ProjectId, EmailCount>,
    /// Incidents, open and closed.
    pub incidents: BTreeMap<IncidentId, Incident>,
    /// Outbox rows.
    pub rows: BTreeMap<RowId, Row>,
    /// Channels.
    pub channels: BTreeMap<ChannelId, Channel>,
    /// Routes.
    pub routes: BTreeMap<RouteId, Route>,
    pub silences: BTreeMap<SilenceId, Silence>,
    /// The maintenance logs of all projects.
    pub maintenance: BTreeMap<maintenance::RecordKey, maintenance::Record>,
    /// Status pages.
    pub status_pages: BTreeMap<StatusPageId, StatusPage>,
    /// Their posts, by number.
    pub posts: BTreeMap<(StatusPageId, u64), Post>,
    /// The subscribers of each page that has ever had any.
    pub subscribers: BTreeMap<StatusPageId, Subscribers>,
    /// The mailings of each page that has subscriptions enabled.
    pub mailings: BTreeMap<StatusPageId, Mailings>,
    /// Their cursors, once they have moved.
    pub mailing_progress: BTreeMap<StatusPageId, Progress>,
    /// Regions.
    pub regions: BTreeMap<Region, RegionRecord>,
    /// Agents.
    pub agents: BTreeMap<AgentId, AgentRecord>,
    /// Tokens of agents.
    pub agent_tokens: BTreeMap<TokenId, AgentTokenRecord>,
    /// Tokens of the API.
    pub api_tokens: BTreeMap<TokenId, ApiTokenRecord>,
    /// Accounts, members, sessions and one-time links.
    pub accounts: Accounts,
    /// How often each system cause has opened an incident.
    pub generations: BTreeMap<String, u64>,
}

impl State {
    /// A store that was just made.
    #[must_use]
    pub fn new(epoch: Epoch) -> Self {
        Self {
            epoch,
            commit: CommitNo::default(),
            applied: HistoryNo::default(),
            pinged: 0,
            alive: None,
            revision: 0,
            monitors: BTreeMap::new(),
            durables: BTreeMap::new(),
            heartbeats: BTreeMap::new(),
            heartbeat_durables: BTreeMap::new(),
            ping_key: None,
            project_ping_keys: BTreeMap::new(),
            projects: BTreeMap::new(),
            email_counts: BTreeMap::new(),
            incidents: BTreeMap::new(),
            rows: BTreeMap::new(),
            channels: BTreeMap::new(),
            routes: BTreeMap::new(),
            silences: BTreeMap::new(),
            maintenance: BTreeMap::new(),
            status_pages: BTreeMap::new(),
            posts: BTreeMap::new(),
            subscribers: BTreeMap::new(),
            mailings: BTreeMap::new(),
            mailing_progress: BTreeMap::new(),
            regions: BTreeMap::new(),
            agents: BTreeMap::new(),
            agent_tokens: BTreeMap::new(),
            api_tokens: BTreeMap::new(),
            accounts: Accounts::default(),
            generations: BTreeMap::new(),
        }
    }

    pub(super) fn change_subscribers(&mut self, page: StatusPageId, change: SubscriberChange) {
        let subscribers = self.subscribers.entry(page).or_default();
        subscribers.apply(change);
        if *subscribers == Subscribers::new() {
            self.subscribers.remove(&page);
        }
    }

    pub(super) fn put_ping_key(&mut self, key: PingKeyRecord) {
        match key.project.is_default() {
            true => self.ping_key = Some(key),
            false => drop(self.project_ping_keys.insert(key.project, key)),
        }
    }

    /// Puts the open incidents as they stand into what decides on their monitors and heartbeats.
    ///
    /// # Errors
    /// One of them names an open incident that is not stored.
    pub(super) fn rejoin(&mut self, store: &'static str) -> Result<(), StoreError> {
        let monitors = self.durables.iter_mut();
        let monitors = monitors.map(|(id, durable)| (id, &mut durable.incidents.open));
        let heartbeats = self.heartbeat_durables.iter_mut();
        let heartbeats = heartbeats.map(|(id, durable)| (id, &mut durable.incidents.open));
        for (monitor, open) in monitors.chain(heartbeats) {
            let Some(open) = open else { continue };
            let stored = self.incidents.get(&open.id);
            *open = stored
                .cloned()
                .ok_or_else(|| incident_gone(store, *monitor, open.id))?;
        }
        Ok(())
    }
}

/// That the open incident of a monitor or heartbeat is not stored.
pub(super) fn incident_gone(
    store: &'static str,
    monitor: MonitorId,
    incident: IncidentId,
) -> StoreError {
    StoreError::Unreadable {
        store,
        record: "open incident",
        cause: format!("monitor {monitor} refers to incident {incident}, which is missing"),
    }
}

/// A region: a tag that agents vote for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RegionRecord {
    /// Its id.
    pub region: Region,
    /// How messages and pages name it, where the operator set that.
    pub display_name: Option<String>,
    /// When it was first named.
    pub created_at: Time,
    /// The project that it belongs to.
    pub project: ProjectId,
    /// Whether a region of `default` is hidden from other projects. Other regions always are.
    pub private: bool,
}

/// A probe agent that has been here.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AgentRecord {
    /// Its id.
    pub id: AgentId,
    /// What it calls itself.
    pub name: Name,
    /// The region that it votes for.
    pub region: Region,
    /// The token that it came with.
    pub token: TokenId,
    /// When it first came.
    pub first_seen: Time,
    /// When it was last here, as of the last save.
    pub last_seen: Time,
    /// Since when it has had no session; `None` while it has one, or had when the process died.
    pub lost_at: Option<Time>,
    /// Its build.
    pub build: String,
    /// What it can do, as it said itself.
    pub capabilities: Vec<String>,
    /// The revision of its assignments.
    pub revision: u64,
    /// Since when it may not come back.
    pub revoked_at: Option<Time>,
    /// The project that it belongs to.
    pub project: ProjectId,
}

/// A token that agents of a region come with. The token itself is not kept.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AgentTokenRecord {
    /// Its id.
    pub id: TokenId,
    /// SHA-256 of the token.
    pub digest: [u8; 32],
    /// The region that it is bound to.
    pub region: Region,
    /// The only agent name that may use it. `None` allows any name.
    pub agent_name: Option<Name>,
    /// What the operator calls it; may be empty.
    pub label: String,
    /// When it was made.
    pub created_at: Time,
    /// When it ends by itself.
    pub expires_at: Option<Time>,
    /// Since when it counts no more.
    pub revoked_at: Option<Time>,
    /// The project that it belongs to.
    pub project: ProjectId,
}

impl AgentTokenRecord {
    /// Whether it opens a door now.
    #[must_use]
    pub fn is_good(&self, now: Time) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|at| at > now)
    }
}

/// A token of the API. The token itself is not kept.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ApiTokenRecord {
    /// Its id.
    pub id: TokenId,
    /// SHA-256 of the token.
    pub digest: [u8; 32],
    /// What it may do.
    pub role: Role,
    /// The project that it is bound to.
    pub project: String,
    /// What the operator calls it; may be empty.
    pub label: String,
    /// When it was made.
    pub created_at: Time,
    /// When it ends by itself.
    pub expires_at: Option<Time>,
    /// Since when it counts no more.
    pub revoked_at: Option<Time>,
}

impl ApiTokenRecord {
    /// Whether it opens a door now.
    #[must_use]
    pub fn is_good(&self, now: Time) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|at| at > now)
    }
}

/// The key by which pings of a whole project are known. The key itself is only kept sealed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PingKeyRecord {
    /// SHA-256 of the key.
    pub digest: [u8; 32],
    /// The key, sealed, to be shown to who may see it.
    pub sealed: Vec<u8>,
    /// The project that it belongs to.
    pub project: ProjectId,
}

/// What a token of the API may do.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Role {
    /// Everything.
    Admin,
    /// Everything but tokens and agents.
    Editor,
    /// Reading.
    Viewer,
    /// Pings of heartbeats.
    Ingest,
}

impl From<MemberRole> for Role {
    fn from(role: MemberRole) -> Self {
        match role {
            MemberRole::Admin => Self::Admin,
            MemberRole::Editor => Self::Editor,
            MemberRole::Viewer => Self::Viewer,
        }
    }
}

impl Role {
    /// The word for it in all interfaces.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::Editor => "editor",
            Self::Viewer => "viewer",
            Self::Ingest => "ingest",
        }
    }
}
