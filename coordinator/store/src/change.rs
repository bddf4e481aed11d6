//! The contents of the state store, and the changes that a commit can make.

use std::collections::BTreeMap;
use std::sync::Arc;

use vigilmon_common::account::{AccountChange, Accounts, MemberRole};
use vigilmon_common::decide::Durable;
use vigilmon_common::heartbeat::{self, Disruptions, Heartbeat};
use vigilmon_common::id::{
    AgentId, ChannelId, Epoch, IncidentId, MonitorId, ObjectiveId, ProjectId, RouteId, SilenceId,
    StatusPageId, TokenId,
};
use vigilmon_common::incident::Incident;
use vigilmon_common::maintenance::{self, LogChange};
use vigilmon_common::monitor::{CompactMonitor, Monitor};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, Route};
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::objective::Objective;
use vigilmon_common::project::Project;
use vigilmon_common::project::quota::EmailCount;
use vigilmon_common::report::ChannelReport;
use vigilmon_common::rotation::{Overrides, ShiftNotices};
use vigilmon_common::server_settings::StoredSettings;
use vigilmon_common::silence::Silence;
use vigilmon_common::status_page::mailing::{Mailings, Progress};
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::status_page::subscriber::{SubscriberChange, Subscribers};
use vigilmon_common::status_page::{Post, StatusPage};
use vigilmon_common::time::Time;
use vigilmon_common::warning::{DegradedWarning, PartialFailure};

use super::erasure::Erasure;
use super::error::StoreError;
use super::history::{HistoryNo, HistoryRecord, PendingId};
use super::undo::{ObjectId, Removal};

/// The sequence number of a state commit. It starts at 1 and continues across restarts.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct CommitNo(pub u64);

/// The ID of an outbox entry: [`OutboxEntry::id`].
pub(crate) type OutboxEntryId = u64;

/// One change to the state. A `Put` replaces the record with the same ID.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    PutMonitor(Box<Monitor>),
    /// Removes a monitor and its decision state, but not its incidents.
    RemoveMonitor(MonitorId),
    /// Saves a monitor's decision state, with only the ID of its open incident. The incident needs
    /// a [`Change::PutIncident`] in the same or an earlier commit.
    PutDurable(MonitorId, Box<Durable>),
    PutPartialWarning(MonitorId, PartialFailure, Box<DegradedWarning>),
    RemovePartialWarning(MonitorId, PartialFailure),
    PutDisruptions(MonitorId, Box<Disruptions>),
    PutHeartbeat(Box<Heartbeat>),
    /// Removes a heartbeat and its decision state, but not its incidents. Remove its pings with
    /// [`HistoryStore::remove_pings`](super::HistoryStore::remove_pings).
    RemoveHeartbeat(MonitorId),
    /// Saves a heartbeat's decision state, with only the ID of its open incident.
    PutHeartbeatDurable(MonitorId, Box<heartbeat::Durable>),
    PutIncident(Box<Incident>),
    /// Removes an old closed incident that has moved to the history store.
    RemoveIncident(IncidentId),
    /// Saves an outbox entry.
    PutOutboxEntry(Box<OutboxEntry>),
    /// Removes an outbox entry that has a final outcome.
    RemoveOutboxEntry(OutboxEntryId),
    PutChannel(Box<Channel>),
    /// Removes a channel, its report, its overrides and its shift notices.
    RemoveChannel(ChannelId),
    PutReport(ChannelId, Box<ChannelReport>),
    RemoveReport(ChannelId),
    PutOverrides(ChannelId, Box<Overrides>),
    RemoveOverrides(ChannelId),
    PutShiftNotices(ChannelId, Box<ShiftNotices>),
    RemoveShiftNotices(ChannelId),
    PutRoute(Box<Route>),
    RemoveRoute(RouteId),
    PutObjective(Box<Objective>),
    RemoveObjective(ObjectiveId),
    PutSilence(Box<Silence>),
    RemoveSilence(SilenceId),
    /// A record of the maintenance log was saved or deleted.
    Maintenance(LogChange),
    PutStatusPage(Box<StatusPage>),
    /// Removes a status page and its details. Each of its posts needs a [`Change::RemovePost`].
    RemoveStatusPage(StatusPageId),
    PutPageDetails(StatusPageId, Box<PageDetails>),
    PutPost(StatusPageId, Box<Post>),
    /// Removes a post by its number.
    RemovePost(StatusPageId, u64),
    /// The subscribers of a status page changed.
    Subscriber(StatusPageId, SubscriberChange),
    /// A status page's announced events or pending mailings changed.
    PutMailings(StatusPageId, Box<Mailings>),
    /// The cursor of a status page's mailings moved.
    PutMailingProgress(StatusPageId, Box<Progress>),
    /// Removes a status page's mailings and their cursor.
    RemoveMailings(StatusPageId),
    PutRemoval(Arc<Removal>),
    DeleteRemoval(ObjectId),
    PutRegion(RegionRecord),
    RemoveRegion(Region),
    PutAgent(AgentRecord),
    RemoveAgent(AgentId),
    PutAgentToken(AgentTokenRecord),
    RemoveAgentToken(TokenId),
    PutApiToken(ApiTokenRecord),
    RemoveApiToken(TokenId),
    /// How often a system cause, such as `region_lost:us-east`, has opened an incident. Other keys hold a
    /// number for a channel, such as [`keepalive_key`].
    PutGeneration(String, u64),
    RemoveGeneration(String),
    /// The revision of the assignments.
    SetRevision(u64),
    /// Results up to this batch have been applied.
    SetApplied(HistoryNo),
    /// The stored heartbeats reflect all pings up to this number, so the log may drop them.
    SetPinged(u64),
    /// The last time at which pings could be received and stored.
    SetAlive(Time),
    /// A project's ping key was created or replaced.
    PutPingKey(PingKeyRecord),
    RemovePingKey(ProjectId),
    /// Deleted with its project.
    PutIncomingKey(IncomingKey),
    PutProject(Project),
    /// Removes only the project's own record and its email count.
    RemoveProject(ProjectId),
    PutErasure(Erasure),
    RemoveErasure(ProjectId),
    PutEmailCount(ProjectId, EmailCount),
    PutSettings(Box<StoredSettings>),
    /// An account, a member, a session or a one-time link changed.
    Account(AccountChange),
    /// Starts a new epoch, for tests. It invalidates assignments and event cursors.
    SetEpoch(Epoch),
    /// A history record, committed atomically with the change that it describes.
    Record(HistoryRecord),
    /// A pending record has been written to the history store.
    Settled(PendingId),
}

impl Change {
    /// The project of the resource that this change saves, if users configure such resources.
    pub fn resource_owner(&self) -> Option<ProjectId> {
        match self {
            Self::PutMonitor(it) => Some(it.project),
            Self::PutHeartbeat(it) => Some(it.project),
            Self::PutChannel(it) => Some(it.project),
            Self::PutRoute(it) => Some(it.project),
            Self::PutObjective(it) => Some(it.project),
            Self::PutSilence(it) => Some(it.project),
            Self::PutStatusPage(it) => Some(it.project),
            Self::PutRegion(it) => Some(it.project),
            Self::PutAgentToken(it) => Some(it.project),
            Self::PutPingKey(it) => Some(it.project),
            Self::PutIncomingKey(it) => Some(it.project),
            _ => None,
        }
    }
}

/// The contents of the state store, except pending history records.
#[derive(Clone, Debug, PartialEq)]
pub struct State {
    /// Identifies this incarnation of the store. A restore changes it.
    pub epoch: Epoch,
    /// The newest commit.
    pub commit: CommitNo,
    /// Results up to this batch have been applied.
    pub applied: HistoryNo,
    /// The stored heartbeats reflect all pings up to this number.
    pub last_applied_ping: u64,
    /// The last time at which pings could be received and stored. `None` until first recorded.
    pub intake_available_at: Option<Time>,
    /// The revision of the assignments.
    pub revision: u64,
    pub monitors: BTreeMap<MonitorId, Arc<CompactMonitor>>,
    /// The decision state of each monitor, including its open incident.
    pub durables: BTreeMap<MonitorId, Durable>,
    pub partial_warnings: BTreeMap<(MonitorId, PartialFailure), DegradedWarning>,
    pub heartbeats: BTreeMap<MonitorId, Heartbeat>,
    /// The decision state of each heartbeat, including its open incident.
    pub heartbeat_durables: BTreeMap<MonitorId, heartbeat::Durable>,
    pub disruptions: BTreeMap<MonitorId, Disruptions>,
    /// The ping key of the `default` project, once there is one.
    pub ping_key: Option<PingKeyRecord>,
    /// The ping keys of the other projects.
    pub project_ping_keys: BTreeMap<ProjectId, PingKeyRecord>,
    pub incoming_keys: Vec<IncomingKey>,
    /// All projects except `default`.
    pub projects: BTreeMap<ProjectId, Project>,
    /// The removed projects whose history is being erased.
    pub erasures: Vec<Erasure>,
    /// The emails that each project sent on the last day on which it sent any.
    pub email_counts: BTreeMap<ProjectId, EmailCount>,
    /// Incidents, open and closed.
    pub incidents: BTreeMap<IncidentId, Incident>,
    /// The outbox entries.
    pub outbox: BTreeMap<OutboxEntryId, OutboxEntry>,
    pub channels: BTreeMap<ChannelId, Channel>,
    pub reports: BTreeMap<ChannelId, ChannelReport>,
    /// The overrides of each rotation.
    pub overrides: BTreeMap<ChannelId, Overrides>,
    pub shift_notices: BTreeMap<ChannelId, ShiftNotices>,
    pub routes: BTreeMap<RouteId, Route>,
    pub objectives: Vec<Objective>,
    pub silences: BTreeMap<SilenceId, Silence>,
    /// The maintenance logs of all projects.
    pub maintenance: BTreeMap<maintenance::RecordKey, maintenance::Record>,
    pub status_pages: BTreeMap<StatusPageId, StatusPage>,
    pub page_details: BTreeMap<StatusPageId, PageDetails>,
    /// Posts by status page and number.
    pub posts: BTreeMap<(StatusPageId, u64), Post>,
    /// The subscribers of each page that has ever had any.
    pub subscribers: BTreeMap<StatusPageId, Subscribers>,
    /// The mailings of each page that has subscriptions enabled.
    pub mailings: BTreeMap<StatusPageId, Mailings>,
    /// The mailing cursors that have advanced.
    pub mailing_progress: BTreeMap<StatusPageId, Progress>,
    /// The records of removed objects.
    pub removals: Vec<Removal>,
    pub regions: BTreeMap<Region, RegionRecord>,
    pub agents: BTreeMap<AgentId, AgentRecord>,
    pub agent_tokens: BTreeMap<TokenId, AgentTokenRecord>,
    pub api_tokens: BTreeMap<TokenId, ApiTokenRecord>,
    /// Accounts, members, sessions and one-time links.
    pub accounts: Accounts,
    /// How often each system cause has opened an incident.
    pub generations: BTreeMap<String, u64>,
    pub settings: StoredSettings,
}

impl State {
    #[must_use]
    pub fn new(epoch: Epoch) -> Self {
        Self {
            epoch,
            commit: CommitNo::default(),
            applied: HistoryNo::default(),
            last_applied_ping: 0,
            intake_available_at: None,
            revision: 0,
            monitors: BTreeMap::new(),
            durables: BTreeMap::new(),
            partial_warnings: BTreeMap::new(),
            heartbeats: BTreeMap::new(),
            heartbeat_durables: BTreeMap::new(),
            disruptions: BTreeMap::new(),
            ping_key: None,
            project_ping_keys: BTreeMap::new(),
            incoming_keys: Vec::new(),
            projects: BTreeMap::new(),
            erasures: Vec::new(),
            email_counts: BTreeMap::new(),
            incidents: BTreeMap::new(),
            outbox: BTreeMap::new(),
            channels: BTreeMap::new(),
            reports: BTreeMap::new(),
            overrides: BTreeMap::new(),
            shift_notices: BTreeMap::new(),
            routes: BTreeMap::new(),
            objectives: Vec::new(),
            silences: BTreeMap::new(),
            maintenance: BTreeMap::new(),
            status_pages: BTreeMap::new(),
            page_details: BTreeMap::new(),
            posts: BTreeMap::new(),
            subscribers: BTreeMap::new(),
            mailings: BTreeMap::new(),
            mailing_progress: BTreeMap::new(),
            removals: Vec::new(),
            regions: BTreeMap::new(),
            agents: BTreeMap::new(),
            agent_tokens: BTreeMap::new(),
            api_tokens: BTreeMap::new(),
            accounts: Accounts::default(),
            generations: BTreeMap::new(),
            settings: StoredSettings::default(),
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
}

/// The error for an open incident that is missing from the store.
pub(super) fn missing_incident_error(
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

/// A region: a group of agents with one vote.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RegionRecord {
    pub region: Region,
    /// The name in notifications and pages, if configured.
    pub display_name: Option<String>,
    pub created_at: Time,
    pub project: ProjectId,
    /// Whether a region of `default` is hidden from other projects. Other regions always are.
    pub private: bool,
}

/// An agent that has connected at least once.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AgentRecord {
    pub id: AgentId,
    /// The name that the agent reported.
    pub name: Name,
    pub region: Region,
    /// The token that the agent authenticated with.
    pub token: TokenId,
    pub first_seen: Time,
    /// Only as recent as the last save.
    pub last_seen: Time,
    /// When its last session ended. `None` while it is connected, or if it was when the coordinator
    /// died.
    pub lost_at: Option<Time>,
    /// The agent's build version.
    pub build: String,
    /// The capabilities that the agent reported.
    pub capabilities: Vec<String>,
    /// The revision of its assignments.
    pub revision: u64,
    pub revoked_at: Option<Time>,
    pub project: ProjectId,
}

/// A token that authenticates the agents of a region. Only its digest is stored.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AgentTokenRecord {
    pub id: TokenId,
    /// SHA-256 of the token.
    pub digest: [u8; 32],
    pub region: Region,
    /// The only agent name that may use it. `None` allows any name.
    pub agent_name: Option<Name>,
    /// A user-defined description. May be empty.
    pub label: String,
    pub created_at: Time,
    pub expires_at: Option<Time>,
    pub revoked_at: Option<Time>,
    pub project: ProjectId,
}

impl AgentTokenRecord {
    /// Whether the token is valid: neither revoked nor expired.
    #[must_use]
    pub fn is_valid(&self, now: Time) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|at| at > now)
    }
}

/// An API token. Only its digest is stored.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ApiTokenRecord {
    pub id: TokenId,
    /// SHA-256 of the token.
    pub digest: [u8; 32],
    pub role: Role,
    /// The project that the token is bound to.
    pub project: String,
    /// A user-defined description. May be empty.
    pub label: String,
    pub created_at: Time,
    pub expires_at: Option<Time>,
    pub revoked_at: Option<Time>,
    /// The creator's name in the audit log. Empty if it was not recorded.
    pub created_by: String,
}

impl ApiTokenRecord {
    /// Whether the token is valid: neither revoked nor expired.
    #[must_use]
    pub fn is_valid(&self, now: Time) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|at| at > now)
    }
}

/// A project's key for pings by slug. It is never stored in plaintext.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PingKeyRecord {
    /// SHA-256 of the key.
    pub digest: [u8; 32],
    /// The encrypted key, so that it can be shown to authorized users.
    pub sealed: Vec<u8>,
    pub project: ProjectId,
}

/// A project's key for incoming alerts. It is independent of the ping key, so that rotating one never breaks
/// the other.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct IncomingKey {
    pub project: ProjectId,
    /// SHA-256 of the key.
    pub digest: [u8; 32],
    /// The encrypted key, so that it can be shown to editors.
    pub sealed: Vec<u8>,
    /// Identifies a sender that missed the last rotation.
    pub previous_digest: Option<[u8; 32]>,
}

vigilmon_common::keyword_enum! {
    /// The permissions of an API token.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum Role {
        /// Full access.
        Admin = "admin";
        /// Everything except administration, such as tokens and agents.
        Editor = "editor";
        /// Read-only access.
        Viewer = "viewer";
        /// Can only send heartbeat pings.
        Ingest = "ingest";
    }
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

/// The generation with a channel's last known delivery or keepalive, in Unix milliseconds. It is removed
/// with the channel.
#[must_use]
pub fn keepalive_key(channel: ChannelId) -> String {
    format!("keepalive/{channel}")
}
