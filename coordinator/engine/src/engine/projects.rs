//! The state of each project, and the registry of all projects.
//!
//! Everything that users can read is kept per project, so code that holds one [`ProjectState`] cannot
//! see another project. Only the fleet owner adds and removes projects.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use parking_lot::{MutexGuard, RwLock};
use tokio::sync::{Mutex, Semaphore, watch};
use vigilmon_common::heartbeat::ping_token_taken;
use vigilmon_common::id::{ChannelId, Epoch, ProjectId};
use vigilmon_common::identity;
use vigilmon_common::maintenance::LogChange;
use vigilmon_common::name::Region;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::project::Project;
use vigilmon_common::report::only_channels;
use vigilmon_common::status_page::StatusPage;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SharedClock;
use vigilmon_store::State;

use super::accounts::SharedAccounts;
use super::command::{CommandError, Object};
use super::directory::{Directory, Index, Key, SharedDirectory};
use super::incidents::SharedIncidents;
use super::maintenance::SharedMaintenance;
use super::response_times::ResponseSamples;
use super::statuses::{HeartbeatStatuses, MonitorReadings, MonitorStatuses};
use super::trust::Throttle;

mod failing;

pub(crate) use failing::{FailingChannels, failing_name, lacks_member};

/// Policy simulations that run concurrently in all projects. Each one keeps a processor busy.
const SIMULATIONS_MAX: usize = 2;

/// One project's resources and their current state.
pub struct ProjectState {
    pub(crate) id: ProjectId,
    settings: ArcSwap<Project>,
    pub(crate) directory: SharedDirectory,
    /// Replaced through [`Projects::publish`].
    routing: ArcSwap<Routing>,
    failing: parking_lot::Mutex<FailingChannels>,
    /// The stored times of the channels that need keepalives. Only the fleet owner changes them.
    pub(crate) keepalives: parking_lot::Mutex<BTreeMap<ChannelId, Time>>,
    /// Open and recently resolved incidents, as last committed.
    pub incidents: SharedIncidents,
    pub(crate) maintenance: SharedMaintenance,
    pub(crate) statuses: MonitorStatuses,
    pub(crate) status_notes: super::StatusCache<vigilmon_common::decide::StatusNotes>,
    pub(crate) readings: MonitorReadings,
    pub(crate) response_samples: ResponseSamples,
    pub(crate) objective_figures: super::handle::FigureCache,
    /// The failures that system incidents must report. Usually empty.
    pub(crate) unreported: super::StatusCache<vigilmon_common::decide::Unreported>,
    pub(crate) heartbeat_statuses: HeartbeatStatuses,
    /// Incremented when something that a page may show has changed.
    pub(crate) changed: watch::Sender<u64>,
    pub(crate) throttle: Throttle,
    pub(crate) changes: super::changes::ChangeCounters,
    /// Held from reading the configuration until a change that is computed from it is applied.
    pub(crate) applying: Arc<Mutex<()>>,
    /// Held from reading a resolved incident until it is archived or its comment is committed.
    pub(crate) archiving: Arc<Mutex<()>>,
    /// The time of the last request, and its number of alerts or its error.
    pub(crate) last_incoming_request: parking_lot::Mutex<Option<(Time, Result<usize, String>)>>,
}

impl ProjectState {
    pub(crate) fn settings(&self) -> Arc<Project> {
        self.settings.load_full()
    }

    pub(crate) fn set_settings(&self, settings: Project) {
        self.directory.write().set_trusted(settings.trusted);
        self.settings.store(Arc::new(settings));
        self.notify_pages();
    }

    pub(crate) fn routing(&self) -> Arc<Routing> {
        self.routing.load_full()
    }

    /// A copy of the routing whose idempotency keys derive from another epoch.
    pub(crate) fn routing_in(&self, epoch: Epoch) -> Arc<Routing> {
        Arc::new(Routing {
            epoch,
            ..Routing::clone(&self.routing())
        })
    }

    /// Call [`Projects::publish_failing`] after changing `reported`.
    pub(crate) fn failing(&self) -> MutexGuard<'_, FailingChannels> {
        self.failing.lock()
    }

    pub(crate) fn notify_pages(&self) {
        self.changed.send_modify(|n| *n += 1);
    }
}

/// All projects. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Projects(Arc<Registry>);

struct Registry {
    default: Arc<ProjectState>,
    all: RwLock<Tables>,
    index: Index,
    accounts: SharedAccounts,
    routing_version: AtomicU64,
    simulations: Arc<Semaphore>,
    clock: SharedClock,
    start_epoch: Epoch,
}

#[derive(Default)]
struct Tables {
    by_id: BTreeMap<ProjectId, Arc<ProjectState>>,
    by_name: BTreeMap<String, Arc<ProjectState>>,
    /// For each project with a rotation, the period in which its published `on_call` is correct. A
    /// clock step can leave it in either direction.
    on_call_periods: BTreeMap<ProjectId, Range<Time>>,
}

impl Projects {
    /// Moves the monitors, reports and overrides out of `state`, and copies the rest.
    pub(crate) fn load(
        state: &mut State,
        public_url: &str,
        clock: &SharedClock,
        now: Time,
    ) -> Self {
        let index = Index::default();
        let monitors = std::mem::take(&mut state.monitors).into_values();
        let mut directories = Directory::load(state, monitors, &index, now);
        for channel in state.channels.values() {
            if let Some(directory) = directories.get_mut(&channel.project) {
                directory.set_report(channel.id, state.reports.remove(&channel.id));
                if let Some(overrides) = state.overrides.remove(&channel.id) {
                    directory.put_overrides(channel.id, overrides);
                }
            }
        }
        let start_epoch = identity::start_epoch(state.epoch, now);
        let mut load = |settings: Project| {
            let directory = directories.remove(&settings.id).unwrap_or_default();
            new_state(settings, directory, public_url, start_epoch)
        };
        let stored = state.projects.get(&ProjectId::DEFAULT).cloned();
        let default = load(stored.unwrap_or_else(Project::default_project));
        let projects = Self(Arc::new(Registry {
            default: Arc::clone(&default),
            all: RwLock::default(),
            index,
            accounts: SharedAccounts::new(state.accounts.clone()),
            routing_version: AtomicU64::new(0),
            simulations: Arc::new(Semaphore::new(SIMULATIONS_MAX)),
            clock: Arc::clone(clock),
            start_epoch,
        }));
        projects.insert(default);
        for settings in state.projects.values().filter(|it| !it.id.is_default()) {
            projects.insert(load(settings.clone()));
        }
        for incident in state.incidents.values() {
            let project = projects.get(incident.project());
            project.incidents.put(incident.clone());
        }
        for project in projects.all() {
            let failing = FailingChannels::load(&project, &state.generations);
            *project.failing() = failing;
            super::keepalives::load(&project, &state.generations);
            let mut routing = Routing::clone(&project.routing());
            routing.failing = projects.failing_channels(&project);
            projects.set_on_call(&project, &mut routing, now);
            project.routing.store(Arc::new(routing));
        }
        for record in state.maintenance.values() {
            let project = projects.get(record.project());
            project.maintenance.apply([LogChange::Put(record.clone())]);
        }
        projects
    }

    pub(crate) fn default_project(&self) -> &Arc<ProjectState> {
        &self.0.default
    }

    pub(crate) fn accounts(&self) -> SharedAccounts {
        self.0.accounts.clone()
    }

    pub(crate) fn public_url(&self) -> String {
        self.0.default.routing().public_url.clone()
    }

    /// The epoch from which new incident IDs, warning IDs and idempotency keys derive.
    pub(crate) fn start_epoch(&self) -> Epoch {
        self.0.start_epoch
    }

    /// Makes the links in all later notifications begin with this URL.
    pub(crate) fn set_public_url(&self, public_url: &str) {
        for project in self.all() {
            let mut routing = Routing::clone(&project.routing());
            routing.public_url = dashboard_url(&project.settings(), public_url);
            self.publish(&project, routing);
            project.notify_pages();
        }
    }

    /// The permits for policy simulations, which all projects share.
    pub(super) fn simulations(&self) -> Arc<Semaphore> {
        Arc::clone(&self.0.simulations)
    }

    pub(crate) fn find(&self, id: ProjectId) -> Option<Arc<ProjectState>> {
        match id.is_default() {
            true => Some(Arc::clone(&self.0.default)),
            false => self.0.all.read().by_id.get(&id).cloned(),
        }
    }

    /// Like [`Self::find`], but a removed project is an empty one that nobody else can reach. Work that
    /// was in progress during the removal therefore has no effect.
    pub(crate) fn get(&self, id: ProjectId) -> Arc<ProjectState> {
        self.find(id).unwrap_or_else(|| {
            let settings = Project {
                id,
                trusted: false,
                ..Project::default_project()
            };
            new_state(settings, Directory::default(), "", self.0.start_epoch)
        })
    }

    pub(crate) fn named(&self, name: &str) -> Option<Arc<ProjectState>> {
        self.0.all.read().by_name.get(name).cloned()
    }

    /// All projects, sorted by name.
    pub(crate) fn all(&self) -> Vec<Arc<ProjectState>> {
        self.0.all.read().by_name.values().cloned().collect()
    }

    /// The only project whose directory can contain the key. This is `default` for an unknown key, so
    /// the caller must still look the key up in that directory.
    pub(crate) fn owner(&self, key: &Key) -> Arc<ProjectState> {
        self.get(self.0.index.get(key))
    }

    /// Adds an empty project.
    pub(crate) fn add(&self, settings: Project) -> Arc<ProjectState> {
        let mut directory = Directory::new(settings.id, &self.0.index);
        directory.set_shared_regions(self.0.default.directory.read().regions_to_share());
        let project = new_state(settings, directory, &self.public_url(), self.0.start_epoch);
        self.insert(Arc::clone(&project));
        project
    }

    /// Unregisters a project and empties it, so that requests in progress find nothing.
    pub(crate) fn remove(&self, project: &ProjectState) {
        {
            let mut all = self.0.all.write();
            all.by_name.remove(project.settings().name.as_str());
            all.by_id.remove(&project.id);
            all.on_call_periods.remove(&project.id);
        }
        self.0.index.remove_project(project.id);
        *project.directory.write() = Directory::new(project.id, &Index::default());
        for incident in project.incidents.all() {
            project.incidents.remove(incident.id);
        }
        project.notify_pages();
    }

    /// Derives the project's routing from its directory.
    pub(crate) fn publish_directory(&self, project: &ProjectState) {
        let url = project.routing().public_url.clone();
        let mut routing = routing(&project.directory.read(), url, self.0.start_epoch);
        project.failing().retain(&routing.channels);
        routing.failing = self.failing_channels(project);
        self.set_on_call(project, &mut routing, self.0.clock.now());
        self.publish(project, routing);
        project.notify_pages();
    }

    /// Republishes the routing if other channels are failing now. Call it after a change of their
    /// health, or of the project's members or trust.
    pub(crate) fn publish_failing(&self, project: &ProjectState) {
        if self.failing_channels(project) != project.routing().failing {
            self.publish_directory(project);
        }
    }

    fn failing_channels(&self, project: &ProjectState) -> BTreeSet<ChannelId> {
        let mut failing = project.failing().reported.clone();
        if !project.settings().trusted {
            let (directory, accounts) = (project.directory.read(), self.0.accounts.read());
            let channels = directory.channels().values();
            let blocked = channels.filter(|it| lacks_member(it, project.id, &accounts));
            failing.extend(blocked.map(|it| it.id));
        }
        failing
    }

    /// Republishes the routing of each project in which other channels are now on duty. Returns
    /// whether there was any.
    pub(crate) fn publish_handoffs(&self, now: Time) -> bool {
        let outdated: Vec<ProjectId> = {
            let all = self.0.all.read();
            let periods = all.on_call_periods.iter();
            periods
                .filter(|(_, it)| !it.contains(&now))
                .map(|(id, _)| *id)
                .collect()
        };
        let mut has_changed = false;
        for project in outdated.into_iter().filter_map(|id| self.find(id)) {
            let published = project.routing();
            let mut routing = Routing::clone(&published);
            self.set_on_call(&project, &mut routing, now);
            if routing.on_call != published.on_call {
                tracing::info!(project = %project.settings().name, "on-call handoff");
                self.publish(&project, routing);
                has_changed = true;
            }
            // Pages also show when the shift ends.
            project.notify_pages();
        }
        has_changed
    }

    /// The next shift boundary in any project.
    pub(crate) fn next_handoff(&self) -> Option<Time> {
        self.0
            .all
            .read()
            .on_call_periods
            .values()
            .map(|it| it.end)
            .min()
    }

    /// Resolves the rotations of a routing that is about to be published.
    fn set_on_call(&self, project: &ProjectState, routing: &mut Routing, now: Time) {
        let next = routing.set_on_call(project.directory.read().overrides(), now);
        if routing.has_rotations() {
            let period = now..next.unwrap_or(Time::FAR_FUTURE);
            self.0
                .all
                .write()
                .on_call_periods
                .insert(project.id, period);
        } else {
            self.0.all.write().on_call_periods.remove(&project.id);
        }
    }

    pub(crate) fn publish(&self, project: &ProjectState, routing: Routing) {
        project.routing.store(Arc::new(routing));
        self.0.routing_version.fetch_add(1, Ordering::SeqCst);
    }

    /// Incremented after the routing of any project has changed. Read it before the routing.
    pub(crate) fn routing_version(&self) -> u64 {
        self.0.routing_version.load(Ordering::SeqCst)
    }

    /// Passes a change of the shared regions on to the other projects.
    pub(crate) fn share_regions(&self) {
        let shared = self.0.default.directory.read().regions_to_share();
        for project in self.all().iter().filter(|it| !it.id.is_default()) {
            project
                .directory
                .write()
                .set_shared_regions(Arc::clone(&shared));
            self.publish_directory(project);
        }
    }

    pub(crate) fn region_owner(&self, region: &Region) -> Option<ProjectId> {
        let owner = self.owner(&Key::Region(region.clone()));
        let exists = owner.directory.read().regions().contains_key(region);
        exists.then_some(owner.id)
    }

    /// Fails if another project owns the region. The error does not name that project.
    pub(crate) fn check_region_id(
        &self,
        project: ProjectId,
        region: &Region,
    ) -> Result<(), CommandError> {
        if self
            .region_owner(region)
            .is_none_or(|owner| owner == project)
        {
            return Ok(());
        }
        Err(CommandError::Rejected {
            message: format!("region `{region}` belongs to another project"),
            hint: "choose another region ID".to_owned(),
        })
    }

    /// Fails if another project uses the ping token with this digest. The error does not name it.
    pub(crate) fn check_ping_token(
        &self,
        project: ProjectId,
        digest: &[u8; 32],
    ) -> Result<(), Problem> {
        let owner = self.owner(&Key::PingToken(*digest));
        if owner.id != project && owner.directory.read().ping_token_holder(digest).is_some() {
            return Err(ping_token_taken());
        }
        Ok(())
    }

    /// Fails if another project uses the page's slug or custom domain. The error does not name it.
    pub(crate) fn check_unique(&self, page: &StatusPage) -> Result<(), CommandError> {
        let other = |key| Some(self.owner(&key)).filter(|owner| owner.id != page.project);
        let slug = page.slug.as_str();
        if other(Key::Slug(slug.to_owned()))
            .is_some_and(|owner| owner.directory.read().status_page(slug).is_some())
        {
            return Err(CommandError::Exists {
                object: Object::StatusPage,
                name: slug.to_owned(),
            });
        }
        let Some(host) = &page.host else {
            return Ok(());
        };
        if other(Key::host(host))
            .is_some_and(|owner| owner.directory.read().status_page_of_host(host).is_some())
        {
            let taken = Problem {
                field: "host".to_owned(),
                message: format!("`{host}` is already in use"),
                remedy: "choose another custom domain".to_owned(),
                dangling: false,
            };
            return Err(Problems::from(taken).into());
        }
        Ok(())
    }

    fn insert(&self, project: Arc<ProjectState>) {
        if !project.id.is_default() {
            let default = self.0.default.directory.clone();
            project.directory.write().set_shared_agents(default);
        }
        let mut all = self.0.all.write();
        let name = project.settings().name.to_string();
        all.by_name.insert(name, Arc::clone(&project));
        all.by_id.insert(project.id, project);
    }
}

fn new_state(
    settings: Project,
    mut directory: Directory,
    public_url: &str,
    epoch: Epoch,
) -> Arc<ProjectState> {
    directory.set_trusted(settings.trusted);
    let url = dashboard_url(&settings, public_url);
    Arc::new(ProjectState {
        id: settings.id,
        settings: ArcSwap::from_pointee(settings),
        routing: ArcSwap::from_pointee(routing(&directory, url, epoch)),
        failing: Default::default(),
        keepalives: Default::default(),
        directory: SharedDirectory::new(directory),
        incidents: SharedIncidents::default(),
        maintenance: SharedMaintenance::default(),
        statuses: MonitorStatuses::default(),
        readings: MonitorReadings::default(),
        response_samples: ResponseSamples::default(),
        objective_figures: Default::default(),
        status_notes: Default::default(),
        unreported: Default::default(),
        heartbeat_statuses: HeartbeatStatuses::default(),
        changed: watch::Sender::new(0),
        throttle: Throttle::default(),
        changes: Default::default(),
        applying: Arc::default(),
        last_incoming_request: Default::default(),
        archiving: Arc::default(),
    })
}

fn dashboard_url(project: &Project, public_url: &str) -> String {
    match project.dashboard_path() {
        path if path.is_empty() => public_url.to_owned(),
        path => format!("{}{path}", public_url.trim_end_matches('/')),
    }
}

/// The routing without `failing` and `on_call`, which the directory does not determine.
fn routing(directory: &Directory, public_url: String, epoch: Epoch) -> Routing {
    let region_names = directory
        .usable_regions()
        .filter_map(|r| Some((r.region.clone(), r.display_name.clone()?)))
        .collect();
    Routing {
        channels: directory.channels().clone(),
        report_only: only_channels(directory.report_settings()),
        with_report: directory.reports().keys().copied().collect(),
        routes: directory.routes().clone(),
        silences: directory.silences().to_vec(),
        region_names,
        public_url,
        epoch,
        ..Routing::default()
    }
}
