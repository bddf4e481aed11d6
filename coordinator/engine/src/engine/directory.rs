//! A directory holds one project's resources, by ID and by name. The fleet owner changes it after each
//! commit, and the API layer reads it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use vigilmon_common::decide::View;
use vigilmon_common::dependency::Graph;
use vigilmon_common::fleet::presence::LOST_AFTER;
use vigilmon_common::fleet::skew::SkewTracker;
use vigilmon_common::fleet::unevaluated;
use vigilmon_common::id::{
    AgentId, ChannelId, MonitorId, ObjectiveId, ProjectId, RouteId, SessionId, SilenceId,
    StatusPageId, TokenId,
};
use vigilmon_common::incident::{AgentEvidence, Incident, VoteState};
use vigilmon_common::monitor::{self, CompactMonitor};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, Route, check_fallback};
use vigilmon_common::notify::route::RouteNames;
use vigilmon_common::objective::Objective;
use vigilmon_common::outcome::{Reason, ReasonCode};
use vigilmon_common::problem::Problems;
use vigilmon_common::project::quota::EmailCount;
use vigilmon_common::references::{self, Edit, Referrers, Updates};
use vigilmon_common::report::{ChannelReport, ReportSettings};
use vigilmon_common::rotation::{Overrides, ShiftNotices};
use vigilmon_common::session::admission::Takeovers;
use vigilmon_common::session::assignment::Reject;
use vigilmon_common::session::messages::Health;
use vigilmon_common::silence::Silence;
use vigilmon_common::status_page::subscriber::Subscribers;
use vigilmon_common::text::abbreviated_to;
use vigilmon_common::time::Time;

mod capacity;
mod catalog;
mod default_regions;
mod dependencies;
mod heartbeats;
mod incoming_key;
mod index;
mod labeled;
mod load;
mod monitors;
mod objectives;
mod quota;
mod region_counts;
mod removals;
mod status_pages;
mod subscribers;

pub use catalog::{Catalog, CatalogEntry, alphabetical, contains_folded};
pub use heartbeats::{CREATED_BY, PingTarget, SlugRejection};
use index::Entries;
pub(crate) use index::Index;
pub use index::Key;
use labeled::LabelCache;
pub use labeled::Labeled;
pub use region_counts::RegionCount;
use region_counts::RegionCounts;
use removals::Removals;
pub use status_pages::PublicPage;
use vigilmon_store::{AgentRecord, AgentTokenRecord, ApiTokenRecord, RegionRecord};

use super::command::{CommandError, Object};

/// Minimum length of an agent ID prefix.
const ID_PREFIX_MIN: usize = 4;
/// Maximum number of candidates listed in an ambiguous agent error.
const CANDIDATES_MAX: usize = 10;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AgentState {
    /// The agent has a session.
    Connected,
    /// The agent has no session.
    Lost,
    /// The agent or its token was revoked.
    Revoked,
}

impl std::fmt::Display for AgentState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Connected => "connected",
            Self::Lost => "lost",
            Self::Revoked => "revoked",
        })
    }
}

/// An agent's stored record and live state.
#[derive(Clone, Debug)]
pub struct AgentView {
    pub record: AgentRecord,
    /// `None` while disconnected.
    pub session: Option<SessionId>,
    /// When the agent last connected or disconnected.
    pub since: Time,
    /// How many monitors are assigned to it.
    pub monitors: usize,
    /// Monitors that it cannot check.
    pub rejected: Vec<Reject>,
    /// The agent's self-reported health.
    pub health: Option<Health>,
    /// How often other processes with the same name and token have displaced it.
    pub takeovers: Takeovers,
    /// Whether its clock differs from the coordinator's.
    pub clock: SkewTracker,
}

/// The in-memory index of one project's resources.
#[derive(Debug, Default)]
pub struct Directory {
    entries: Entries,
    monitors: HashMap<MonitorId, Arc<CompactMonitor>>,
    names: BTreeMap<Name, Arc<CompactMonitor>>,
    catalog: OnceLock<Arc<Catalog>>,
    labeled: LabelCache,
    region_counts: RegionCounts,
    heartbeats: heartbeats::Heartbeats,
    dependencies: Arc<Graph>,
    channels: BTreeMap<ChannelId, Channel>,
    reports: BTreeMap<ChannelId, ChannelReport>,
    overrides: BTreeMap<ChannelId, Overrides>,
    shift_notices: BTreeMap<ChannelId, ShiftNotices>,
    routes: BTreeMap<RouteId, Route>,
    objectives: BTreeMap<ObjectiveId, Objective>,
    /// Oldest first.
    silences: Vec<Silence>,
    status_pages: status_pages::StatusPages,
    subscribers: BTreeMap<StatusPageId, Subscribers>,
    regions: BTreeMap<Region, RegionRecord>,
    /// The regions of `default` that this project can use. Empty in `default` itself.
    shared_regions: Arc<BTreeMap<Region, RegionRecord>>,
    /// The directory of `default`, which has the agents of the shared regions. It is locked after this
    /// one, so never read another project's directory while holding the lock of `default`.
    shared_agents: Option<SharedDirectory>,
    /// Whether the project's checks in shared regions require the `public_only` capability.
    untrusted: bool,
    agents: BTreeMap<AgentId, AgentView>,
    agent_tokens: HashMap<[u8; 32], AgentTokenRecord>,
    api_tokens: HashMap<[u8; 32], ApiTokenRecord>,
    incoming_key: Option<vigilmon_store::IncomingKey>,
    emails: EmailCount,
    removals: Removals,
}

impl Directory {
    /// An empty directory that records its keys in `index`.
    pub(crate) fn new(project: ProjectId, index: &Index) -> Self {
        let index = index.clone();
        Self {
            entries: Entries { project, index },
            ..Self::default()
        }
    }

    pub(crate) const fn project(&self) -> ProjectId {
        self.entries.project
    }

    pub fn monitor_count(&self) -> usize {
        self.monitors.len()
    }

    /// The monitors in display order.
    pub fn catalog(&self) -> Arc<Catalog> {
        let build = || Arc::new(Catalog::new(self.monitors()));
        Arc::clone(self.catalog.get_or_init(build))
    }

    pub(crate) fn put_monitor(&mut self, monitor: Arc<CompactMonitor>) {
        self.catalog.take();
        self.labeled = LabelCache::default();
        if let Some(former) = self.monitors.get(&monitor.id) {
            self.names.remove(&former.spec.name);
            self.region_counts.remove(former);
        }
        self.region_counts.add(&monitor);
        self.names
            .insert(monitor.spec.name.clone(), Arc::clone(&monitor));
        self.entries.add(Key::Monitor(monitor.id));
        self.set_parents(monitor.id, &monitor.spec.depends_on);
        self.monitors.insert(monitor.id, monitor);
    }

    pub(crate) fn remove_monitor(&mut self, id: MonitorId) {
        self.catalog.take();
        self.labeled = LabelCache::default();
        self.remove_dependencies(id);
        if let Some(former) = self.monitors.remove(&id) {
            self.entries.remove(&Key::Monitor(id));
            self.region_counts.remove(&former);
            self.names.remove(&former.spec.name);
        }
    }

    /// A channel by id or name.
    #[must_use]
    pub fn channel(&self, reference: &str) -> Option<&Channel> {
        by_reference(
            reference,
            |id| self.channels.get(&id),
            |name| self.channels.values().find(|c| c.name == *name),
        )
    }

    #[must_use]
    pub const fn channels(&self) -> &BTreeMap<ChannelId, Channel> {
        &self.channels
    }

    /// Resolves a channel's fallback, which must exist and must not form a cycle.
    pub fn find_fallback(
        &self,
        channel: ChannelId,
        fallback: Option<&str>,
    ) -> Result<Option<ChannelId>, Problems> {
        let Some(reference) = fallback else {
            return Ok(None);
        };
        let Some(found) = self.channel(reference) else {
            let mut problems = Problems::none();
            problems.add_dangling(
                "fallback",
                format!("channel `{reference}` does not exist"),
                "add it first with `vigilmon channel add`",
            );
            return Err(problems);
        };
        check_fallback(channel, found.id, self.channels())?;
        Ok(Some(found.id))
    }

    /// Channel IDs by name.
    #[must_use]
    pub fn channel_names(&self) -> BTreeMap<Name, ChannelId> {
        self.channels
            .values()
            .map(|c| (c.name.clone(), c.id))
            .collect()
    }

    /// The routes, monitors, heartbeats and other channels (by fallback or rotation) that refer to a
    /// channel.
    #[must_use]
    pub fn users_of_channel(&self, id: ChannelId) -> Vec<String> {
        let (routes, channels) = (self.routes.values(), self.channels.values());
        let specs = self.monitors().map(|it| &it.spec);
        let users = specs.filter_map(|it| it.notify.contains(&id).then_some(&it.name));
        references::channel_users(id, routes, users, self.heartbeats(), channels)
    }

    /// The updates that keep all references valid after an edit.
    #[must_use]
    pub fn follow(&self, edit: &Edit, now: Time) -> Updates {
        let dependents: BTreeSet<MonitorId> = match edit {
            Edit::Remove(removed) => {
                let ids = removed.keys();
                ids.flat_map(|id| self.dependencies.children(*id)).collect()
            }
            Edit::Rename { .. } | Edit::RemoveChannel(_) => BTreeSet::new(),
        };
        self.follow_with(&dependents, edit, now)
    }

    /// The notes of [`Self::follow`], without the cost of updating dependents.
    #[must_use]
    pub fn reference_notes(&self, edit: &Edit, now: Time) -> Vec<String> {
        self.follow_with(&BTreeSet::new(), edit, now).notes
    }

    fn follow_with(&self, dependents: &BTreeSet<MonitorId>, edit: &Edit, now: Time) -> Updates {
        let ids = || dependents.iter().copied();
        let monitors = ids().filter_map(|id| self.monitor_by_id(id));
        let monitors: Vec<_> = monitors.map(|it| Arc::new(it.expand())).collect();
        let referrers = Referrers {
            monitors: monitors.iter().collect(),
            heartbeats: ids().filter_map(|id| self.heartbeat_by_id(id)).collect(),
            routes: self.routes.values().collect(),
            silences: &self.silences,
            status_pages: self.status_pages().values().map(|one| &one.page).collect(),
            exists: &|name| self.is_watched(name),
        };
        referrers.follow(edit, now)
    }

    /// The names in a monitor matcher that no monitor or heartbeat has.
    #[must_use]
    pub fn missing_monitors(&self, matcher: &[Name]) -> Vec<String> {
        let missing = matcher.iter().filter(|name| !self.is_watched(name));
        missing.map(ToString::to_string).collect()
    }

    /// Whether a monitor matcher is empty or includes a monitor or heartbeat that exists.
    #[must_use]
    pub fn can_match(&self, matcher: &[Name]) -> bool {
        matcher.is_empty() || matcher.iter().any(|name| self.is_watched(name))
    }

    fn is_watched(&self, name: &Name) -> bool {
        self.taken(name, None).is_some()
    }

    pub(crate) fn put_references(&mut self, updates: &Updates) {
        for route in &updates.routes {
            self.put_route(route.clone());
        }
        for silence in &updates.silences {
            self.put_silence(silence.clone());
        }
        for page in &updates.status_pages {
            self.put_status_page(page.clone());
        }
        for monitor in &updates.monitors {
            self.put_monitor(CompactMonitor::shared(monitor));
        }
        for heartbeat in &updates.heartbeats {
            self.put_heartbeat(Arc::clone(heartbeat));
        }
    }

    /// All silences, oldest first.
    #[must_use]
    pub fn silences(&self) -> &[Silence] {
        &self.silences
    }

    pub(crate) fn put_silence(&mut self, silence: Silence) {
        match self.silences.iter_mut().find(|one| one.id == silence.id) {
            Some(stored) => *stored = silence,
            None => self.silences.push(silence),
        }
    }

    pub(crate) fn remove_silence(&mut self, id: SilenceId) {
        self.silences.retain(|one| one.id != id);
    }

    pub(crate) fn put_channel(&mut self, channel: Channel) {
        self.entries.add(Key::Channel(channel.id));
        if !channel.kind.is_rotation() {
            self.overrides.remove(&channel.id);
        }
        self.channels.insert(channel.id, channel);
    }

    pub(crate) fn remove_channel(&mut self, id: ChannelId) {
        self.entries.remove(&Key::Channel(id));
        self.channels.remove(&id);
        self.reports.remove(&id);
        self.overrides.remove(&id);
        self.shift_notices.remove(&id);
    }

    /// The overrides, by rotation. They can include some that have ended.
    #[must_use]
    pub const fn overrides(&self) -> &BTreeMap<ChannelId, Overrides> {
        &self.overrides
    }

    pub(crate) fn put_overrides(&mut self, rotation: ChannelId, overrides: Overrides) {
        self.overrides.insert(rotation, overrides);
    }

    /// The records of the rotations with `notify_shifts`.
    pub(crate) const fn shift_notices(&self) -> &BTreeMap<ChannelId, ShiftNotices> {
        &self.shift_notices
    }

    #[must_use]
    pub fn notifies_shifts(&self, rotation: ChannelId) -> bool {
        self.shift_notices.contains_key(&rotation)
    }

    pub(crate) fn set_shift_notices(&mut self, rotation: ChannelId, record: Option<ShiftNotices>) {
        match record {
            Some(record) => self.shift_notices.insert(rotation, record),
            None => self.shift_notices.remove(&rotation),
        };
    }

    /// The scheduled reports, by channel.
    #[must_use]
    pub const fn reports(&self) -> &BTreeMap<ChannelId, ChannelReport> {
        &self.reports
    }

    pub(crate) fn report_settings(&self) -> impl Iterator<Item = (&ChannelId, &ReportSettings)> {
        self.reports.iter().map(|(id, it)| (id, &it.settings))
    }

    pub(crate) fn set_report(&mut self, channel: ChannelId, report: Option<ChannelReport>) {
        match report {
            Some(report) => self.reports.insert(channel, report),
            None => self.reports.remove(&channel),
        };
    }

    /// A route by id or name.
    #[must_use]
    pub fn route(&self, reference: &str) -> Option<&Route> {
        by_reference(
            reference,
            |id| self.routes.get(&id),
            |name| self.routes.values().find(|r| r.name == *name),
        )
    }

    #[must_use]
    pub const fn routes(&self) -> &BTreeMap<RouteId, Route> {
        &self.routes
    }

    pub(crate) fn put_route(&mut self, route: Route) {
        self.routes.insert(route.id, route);
    }

    pub(crate) fn remove_route(&mut self, id: RouteId) {
        self.routes.remove(&id);
    }

    /// The project's own regions.
    #[must_use]
    pub const fn regions(&self) -> &BTreeMap<Region, RegionRecord> {
        &self.regions
    }

    /// The regions in which the project's monitors can run: its own, then the shared ones.
    pub fn usable_regions(&self) -> impl Iterator<Item = &RegionRecord> {
        self.regions.values().chain(self.shared_regions.values())
    }

    /// The IDs of [`Self::usable_regions`], sorted.
    pub fn usable_region_ids(&self) -> Vec<Region> {
        let mut ids: Vec<Region> = self.usable_regions().map(|r| r.region.clone()).collect();
        ids.sort();
        ids
    }

    pub fn shared_region_ids(&self) -> Vec<Region> {
        self.shared_regions.keys().cloned().collect()
    }

    /// The regions that are not private. Only meaningful for `default`.
    pub(crate) fn regions_to_share(&self) -> Arc<BTreeMap<Region, RegionRecord>> {
        let mut shared = self.regions.clone();
        shared.retain(|_, region| !region.private);
        Arc::new(shared)
    }

    pub(crate) fn set_shared_regions(&mut self, shared: Arc<BTreeMap<Region, RegionRecord>>) {
        self.shared_regions = shared;
    }

    pub(crate) const fn set_trusted(&mut self, trusted: bool) {
        self.untrusted = !trusted;
    }

    fn is_public_only(&self, region: &Region) -> bool {
        self.untrusted && self.is_shared(region)
    }

    pub(crate) fn set_shared_agents(&mut self, default: SharedDirectory) {
        self.shared_agents = Some(default);
    }

    /// Whether the region belongs to `default` and this other project can use it.
    pub fn is_shared(&self, region: &Region) -> bool {
        self.shared_regions.contains_key(region)
    }

    /// Reads the directory that has the region's agents. For a shared region, this is `default`'s.
    pub(crate) fn in_region<T>(&self, region: &Region, read: impl FnOnce(&Self) -> T) -> T {
        match &self.shared_agents {
            Some(default) if self.is_shared(region) => read(&default.read()),
            Some(_) | None => read(self),
        }
    }

    pub(crate) fn put_region(&mut self, region: RegionRecord) {
        self.entries.add(Key::Region(region.region.clone()));
        self.regions.insert(region.region.clone(), region);
    }

    pub(crate) fn remove_region(&mut self, region: &Region) {
        if self.regions.remove(region).is_some() {
            self.entries.remove(&Key::Region(region.clone()));
        }
    }

    /// A region's configured display name, or the one derived from its ID.
    #[must_use]
    pub fn display_name(&self, region: &Region) -> String {
        let set = self
            .regions
            .get(region)
            .or_else(|| self.shared_regions.get(region))
            .and_then(|r| r.display_name.clone());
        set.unwrap_or_else(|| region.display_name())
    }

    /// Finds an agent by ID, name or ID prefix. Among agents with the same name, revoked ones yield
    /// to the others.
    ///
    /// # Errors
    /// No agent matches, or several do, in which case the error lists their IDs.
    pub fn find_agent(&self, reference: &str) -> Result<&AgentView, CommandError> {
        if let Some(found) = reference.parse().ok().and_then(|id| self.agents.get(&id)) {
            return Ok(found);
        }
        let all = || self.agents.values();
        let name = Name::parse(reference).ok();
        let named: Vec<_> = all()
            .filter(|a| Some(&a.record.name) == name.as_ref())
            .collect();
        let active = named.iter().filter(|a| a.record.revoked_at.is_none());
        let active: Vec<_> = active.copied().collect();
        match (&active[..], &named[..]) {
            ([only], _) | ([], [only]) => return Ok(only),
            ([], []) => {}
            ([], several) | (several, _) => {
                return Err(ambiguous_agent(several, "are named", reference));
            }
        }
        let prefix = reference.to_ascii_lowercase();
        let has_prefix = |a: &&AgentView| a.record.id.to_string().starts_with(&prefix);
        let by_prefix: Vec<_> = match prefix.len() {
            0..ID_PREFIX_MIN => Vec::new(),
            _ => all().filter(has_prefix).collect(),
        };
        match &by_prefix[..] {
            [only] => Ok(only),
            [] => Err(CommandError::NotFound {
                object: Object::Agent,
                reference: reference.to_owned(),
            }),
            several => Err(ambiguous_agent(
                several,
                "have IDs that start with",
                reference,
            )),
        }
    }

    #[must_use]
    pub const fn agents(&self) -> &BTreeMap<AgentId, AgentView> {
        &self.agents
    }

    /// The name of an agent of the project or of a shared region.
    pub fn agent_name(&self, id: AgentId) -> Option<Name> {
        if let Some(own) = self.agents.get(&id) {
            return Some(own.record.name.clone());
        }
        let default = self.shared_agents.as_ref()?.read();
        let record = &default.agents.get(&id)?.record;
        self.is_shared(&record.region).then(|| record.name.clone())
    }

    /// The numbers of connected and of disconnected agents in an own or shared region.
    pub fn agent_counts(&self, region: &Region) -> (u32, u32) {
        self.in_region(region, |owner| {
            let agents = owner.agents.values();
            let agents = agents.filter(|agent| agent.record.region == *region);
            agents.fold((0, 0), |(connected, lost), agent| match agent.state() {
                AgentState::Connected => (connected + 1, lost),
                AgentState::Lost => (connected, lost + 1),
                AgentState::Revoked => (connected, lost),
            })
        })
    }

    pub(crate) fn connected_agents(&self, region: &Region) -> u32 {
        self.agent_counts(region).0
    }

    /// The monitors of this project that an agent cannot check. An agent in a shared region also
    /// reports the monitors of other projects, which must not be shown here.
    pub fn rejected_by<'a>(&self, agent: &'a AgentView) -> Vec<&'a Reject> {
        let all = agent.rejected.iter();
        all.filter(|reject| self.monitors.contains_key(&reject.monitor))
            .collect()
    }

    /// Any connected agent in the region.
    #[must_use]
    pub fn connected_agent(&self, region: &Region) -> Option<&AgentView> {
        self.agents
            .values()
            .find(|a| a.record.region == *region && a.session.is_some())
    }

    /// The own and shared regions with a connected agent, or one that is only restarting.
    pub fn regions_with_agents(&self, now: Time) -> BTreeSet<Region> {
        let active = self
            .agents
            .values()
            .filter(|a| a.record.revoked_at.is_none());
        let present = active.filter(|a| a.session.is_some() || now.since(a.since) < LOST_AFTER);
        let mut regions: BTreeSet<Region> = present.map(|a| a.record.region.clone()).collect();
        if let Some(default) = &self.shared_agents {
            let theirs = default.read().regions_with_agents(now).into_iter();
            regions.extend(theirs.filter(|region| self.is_shared(region)));
        }
        regions
    }

    /// A connected agent in the region that can run a check. `missing` returns a required capability
    /// that is not among those of an agent.
    ///
    /// # Errors
    /// No agent is connected, or all connected agents lack a required capability.
    pub(crate) fn capable_agent(
        &self,
        region: &Region,
        missing: impl Fn(&[String]) -> Option<&'static str>,
    ) -> Result<&AgentView, Reason> {
        let connected = self
            .agents
            .values()
            .filter(|a| a.record.region == *region && a.session.is_some());
        let mut lacking = None;
        for agent in connected {
            match missing(&agent.record.capabilities) {
                None => return Ok(agent),
                Some(capability) => lacking = Some(capability),
            }
        }
        Err(match lacking {
            None => Reason::new(
                ReasonCode::RegionLost,
                "no agent is connected in this region",
            ),
            Some(capability) => Reason::new(
                ReasonCode::AgentCapability,
                monitor::missing_capability_reason(capability),
            ),
        })
    }

    pub fn agents_mut(&mut self) -> &mut BTreeMap<AgentId, AgentView> {
        &mut self.agents
    }

    /// The valid agent token with this digest.
    #[must_use]
    pub fn agent_token(&self, digest: &[u8; 32], now: Time) -> Option<&AgentTokenRecord> {
        self.agent_tokens
            .get(digest)
            .filter(|token| token.is_valid(now))
    }

    #[must_use]
    pub fn agent_token_by_id(&self, id: TokenId) -> Option<&AgentTokenRecord> {
        self.agent_tokens.values().find(|t| t.id == id)
    }

    /// All agent tokens, newest first.
    #[must_use]
    pub fn agent_tokens(&self) -> Vec<AgentTokenRecord> {
        let mut all: Vec<_> = self.agent_tokens.values().cloned().collect();
        all.sort_by_key(|t| std::cmp::Reverse((t.created_at, t.id)));
        all
    }

    pub(crate) fn put_agent_token(&mut self, token: AgentTokenRecord) {
        self.entries.add(Key::Secret(token.digest));
        self.agent_tokens.insert(token.digest, token);
    }

    /// The valid API token with this digest.
    #[must_use]
    pub fn api_token(&self, digest: &[u8; 32], now: Time) -> Option<&ApiTokenRecord> {
        self.api_tokens
            .get(digest)
            .filter(|token| token.is_valid(now))
    }

    /// All API tokens, newest first.
    #[must_use]
    pub fn api_tokens(&self) -> Vec<ApiTokenRecord> {
        let mut all: Vec<_> = self.api_tokens.values().cloned().collect();
        all.sort_by_key(|t| std::cmp::Reverse((t.created_at, t.id)));
        all
    }

    pub(crate) fn put_api_token(&mut self, token: ApiTokenRecord) {
        self.entries.add(Key::Secret(token.digest));
        self.api_tokens.insert(token.digest, token);
    }

    /// Adds to the evidence of an incident's last transition why a region does not check the
    /// monitor. The decision logic knows only that the region abstains.
    pub(crate) fn complete_evidence(&self, monitor: &CompactMonitor, incident: &mut Incident) {
        let last = incident.transitions.last_mut();
        let evidence = last.and_then(|last| last.evidence.as_mut());
        let regions = evidence.into_iter().flat_map(|it| &mut it.regions);
        for region in regions.filter(|region| region.vote_state == VoteState::Abstaining) {
            let public_only = self.is_public_only(&region.region);
            let why = |owner: &Self| {
                owner.abstention_reason(monitor, &region.region, &region.agents, public_only)
            };
            if let Some(why) = self.in_region(&region.region, why) {
                region.no_vote_reason = why;
            }
        }
    }

    /// `agents` are the region's agents to which the monitor is assigned.
    fn abstention_reason(
        &self,
        monitor: &CompactMonitor,
        region: &Region,
        agents: &[AgentEvidence],
        public_only: bool,
    ) -> Option<String> {
        if agents.is_empty() {
            let why = self
                .capable_agent(region, |has| {
                    monitor.spec.missing_capability(public_only, has)
                })
                .err();
            return why.map(|why| why.text);
        }
        let connected = agents.iter().filter_map(|one| self.agents.get(&one.agent));
        let mut rejected = connected.flat_map(|agent| &agent.rejected);
        let reject = rejected.find(|reject| reject.monitor == monitor.id)?;
        Some(unevaluated::rejection_text(reject))
    }

    /// Adds the reason to each region that has no vote because its agents cannot check the monitor.
    pub(crate) fn explain_abstentions(&self, views: &mut HashMap<MonitorId, View>) {
        self.note_rejects(views);
        if let Some(default) = &self.shared_agents {
            default.read().note_rejects(views);
        }
        for (monitor, view) in views {
            if view
                .regions
                .iter()
                .all(|it| it.vote_state != VoteState::Abstaining)
            {
                continue;
            }
            let spec = self.monitors.get(monitor).map(|monitor| &monitor.spec);
            let Some(spec) =
                spec.filter(|spec| spec.missing_capability(self.untrusted, &[]).is_some())
            else {
                continue;
            };
            let regions = view.regions.iter_mut();
            for region in regions.filter(|region| region.vote_state == VoteState::Abstaining) {
                let public_only = self.is_public_only(&region.region);
                let missing = |has: &[String]| spec.missing_capability(public_only, has);
                let why = |owner: &Self| owner.capable_agent(&region.region, missing).err();
                let why = self.in_region(&region.region, why);
                if let Some(why) = why.filter(|why| why.code == ReasonCode::AgentCapability) {
                    region.no_vote_reason.clone_from(&why.text);
                    (region.reason, region.is_inconclusive) = (Some(why), true);
                }
            }
        }
    }

    fn note_rejects(&self, views: &mut HashMap<MonitorId, View>) {
        let connected = self.agents.values().filter(|a| a.session.is_some());
        for agent in connected {
            for reject in &agent.rejected {
                if let Some(view) = views.get_mut(&reject.monitor) {
                    unevaluated::note_reject(view, &agent.record.region, reject);
                }
            }
        }
    }
}

impl RouteNames for Directory {
    fn is_rotation(&self, id: ChannelId) -> bool {
        let channel = self.channels().get(&id);
        channel.is_some_and(|it| it.kind.is_rotation())
    }

    fn monitor(&self, reference: &str) -> Option<Name> {
        let monitor = self.monitor(reference).map(|monitor| &monitor.spec.name);
        let found = monitor.or_else(|| Some(&self.heartbeat(reference)?.spec.name));
        found.cloned()
    }

    fn channel(&self, reference: &str) -> Option<ChannelId> {
        Self::channel(self, reference).map(|channel| channel.id)
    }
}

impl AgentView {
    #[must_use]
    pub const fn state(&self) -> AgentState {
        match (self.record.revoked_at, self.session) {
            (Some(_), _) => AgentState::Revoked,
            (None, Some(_)) => AgentState::Connected,
            (None, None) => AgentState::Lost,
        }
    }

    /// An agent that has been disconnected since `since`.
    #[must_use]
    pub fn lost(record: AgentRecord, since: Time) -> Self {
        Self {
            record,
            session: None,
            since,
            monitors: 0,
            rejected: Vec::new(),
            health: None,
            takeovers: Takeovers::default(),
            clock: SkewTracker::default(),
        }
    }
}

/// The error for a reference that matches several agents. Lists the candidates.
fn ambiguous_agent(several: &[&AgentView], criterion: &str, reference: &str) -> CommandError {
    let mut sorted = several.to_vec();
    sorted.sort_by_key(|a| (&a.record.region, a.record.id));
    let candidates = sorted
        .iter()
        .map(|a| format!("{} ({}, {})", a.record.id, a.record.region, a.state()));
    CommandError::Rejected {
        message: format!(
            "{} agents {criterion} `{reference}`: {}",
            several.len(),
            abbreviated_to(candidates, CANDIDATES_MAX)
        ),
        hint: "specify the agent by its ID".to_owned(),
    }
}

fn by_reference<'a, I: std::str::FromStr, T>(
    reference: &str,
    by_id: impl FnOnce(I) -> Option<&'a T>,
    by_name: impl FnOnce(&Name) -> Option<&'a T>,
) -> Option<&'a T> {
    if let Ok(id) = reference.parse::<I>()
        && let Some(found) = by_id(id)
    {
        return Some(found);
    }
    by_name(&Name::parse(reference).ok()?)
}

/// A shared directory. Hold its lock only for lookups.
#[derive(Clone, Debug, Default)]
pub struct SharedDirectory(Arc<RwLock<Directory>>);

impl SharedDirectory {
    #[must_use]
    pub fn new(directory: Directory) -> Self {
        Self(Arc::new(RwLock::new(directory)))
    }

    pub fn read(&self) -> RwLockReadGuard<'_, Directory> {
        self.0.read()
    }

    pub fn write(&self) -> RwLockWriteGuard<'_, Directory> {
        self.0.write()
    }
}
