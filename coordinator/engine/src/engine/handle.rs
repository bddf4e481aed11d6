//! The engine's interface for the API layer. Commands are sent to the owner task, which validates
//! them and replies.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};
use vigilmon_common::decide::{Status, View};
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::incident::{ActionKind, Incident, MonitorDetails, Subject};
use vigilmon_common::monitor::draft::MonitorDraft;
use vigilmon_common::monitor::{Monitor, MonitorSpec};
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_runtime::supervisor::Supervisor;

/// Defines asynchronous methods of [`Handle`] that run one method of the fleet owner. Each returns a
/// `Result` with a [`CommandError`]. `cloning` lists the borrowed arguments.
macro_rules! fleet_commands {
    ($(
        $(#[$attribute:meta])*
        $vis:vis fn $name:ident($($arg:ident: $type:ty),*) -> $output:ty
            = $method:ident($($value:expr),*) $(, cloning $($borrowed:ident)+)?;
    )*) => {
        impl Handle {$(
            $(#[$attribute])*
            $vis async fn $name(&self, $($arg: $type),*) -> Result<$output, CommandError> {
                // Code in the async body would be compiled again in every calling crate.
                fn create(handle: &Handle, $($arg: $type),*) -> crate::engine::handle::Call<$output> {
                    $($(let $borrowed = $borrowed.to_owned();)+)?
                    crate::engine::fleet::command(&handle.project, move |fleet| {
                        Box::pin(async move { fleet.$method($($value),*).await })
                    })
                }
                self.call(create(self, $($arg),*)).await
            }
        )*}
    };
}

mod accounts;
mod ack_links;
mod administration;
mod agent_sessions;
mod changes;
mod configuration;
mod heartbeats;
mod incident_context;
mod incident_history;
mod incoming;
mod mailings;
mod members;
mod objectives;
mod observe;
mod on_demand;
mod projects;
mod provision;
mod quota;
mod recent_history;
mod rotations;
mod settings;
mod simulation;
mod status_pages;
mod subscribers;
mod suspension;
mod uptime;

pub use agent_sessions::SubmittedResults;
pub use incident_history::IncidentCursor;
pub(crate) use objectives::FigureCache;
pub use objectives::ObjectiveResults;
pub use observe::{AlertingFault, ProjectSummary};
pub(crate) use on_demand::PendingChecks;
pub use on_demand::{CheckRow, CheckTarget};
pub use recent_history::MonitorHistory;
pub use settings::BlockedChannel;
pub use simulation::SimulationPermit;
pub(crate) use uptime::BATCH;
pub use uptime::{RecentUptimes, Watched};
use vigilmon_store::{AgentTokenRecord, ApiTokenRecord, Stores};

use super::command::{
    Actor, CommandError, IncidentMessage, Object, OperatorAction, not_found, owner_of, send,
};
use super::context::EngineContext;
use super::directory::{Key, SharedDirectory};
use super::fleet::{self, Command, Failure, ProjectFleet};
use super::heartbeats::{HeartbeatMessage, Heartbeats};
use super::incoming::IncomingMessage;
use super::owner::{ShardMessage, views};
use super::projects::ProjectState;

/// Access to the engine, bound to one project. Cheap to clone.
///
/// Only the lookups of tokens, ping URLs and agents span all projects.
#[derive(Clone)]
pub struct Handle {
    pub(crate) context: EngineContext,
    pub project: Arc<ProjectState>,
    pub(crate) directory: SharedDirectory,
    pub(crate) owners: Arc<[mpsc::Sender<ShardMessage>]>,
    pub(crate) heartbeats: Heartbeats,
    pub(crate) incoming: super::incoming::Mailbox,
    pub(crate) fleet: mpsc::Sender<Command>,
    pub(crate) pending_checks: PendingChecks,
    pub tasks: Supervisor,
}

/// A command for the fleet owner, and the receiver of its result.
type Call<T> = (fleet::Command, oneshot::Receiver<Result<T, CommandError>>);

impl Handle {
    /// The project's resources.
    #[must_use]
    pub const fn directory(&self) -> &SharedDirectory {
        &self.directory
    }

    /// The stores, for reading results, closed incidents, deliveries and the audit log.
    #[must_use]
    pub const fn stores(&self) -> &Stores {
        &self.context.stores
    }

    /// The clock that all decisions use.
    #[must_use]
    pub fn clock(&self) -> &vigilmon_runtime::clock::SharedClock {
        &self.context.clock
    }

    #[must_use]
    pub fn metrics(&self) -> &Arc<crate::metrics::Metrics> {
        &self.context.metrics
    }

    /// The cached status of each monitor, for sorting and counting in lists.
    #[must_use]
    pub fn statuses(&self) -> &super::statuses::MonitorStatuses {
        &self.project.statuses
    }

    /// The cached status notes of the monitors that have any. Take no other lock while reading them.
    #[must_use]
    pub fn status_notes(&self) -> &super::StatusCache<vigilmon_common::decide::StatusNotes> {
        &self.project.status_notes
    }

    /// A counter that increases whenever the dashboard may need a refresh.
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.project.changed.subscribe()
    }

    // ---- tokens

    /// The valid API token with this secret.
    #[must_use]
    pub fn api_token(&self, secret: &str) -> Option<ApiTokenRecord> {
        self.api_token_of(&vigilmon_store::token::digest(secret))
    }

    /// The valid API token with this digest.
    #[must_use]
    pub fn api_token_of(&self, digest: &[u8; 32]) -> Option<ApiTokenRecord> {
        let now = self.context.clock.now();
        let project = self.context.projects.owner(&Key::Secret(*digest));
        project.directory.read().api_token(digest, now).cloned()
    }

    /// The valid agent token with this secret.
    #[must_use]
    pub fn agent_token(&self, secret: &str) -> Option<AgentTokenRecord> {
        let now = self.context.clock.now();
        let (project, digest) = self.secret_owner(secret);
        project.directory.read().agent_token(&digest, now).cloned()
    }

    // ---- monitors

    /// Saves a new monitor.
    ///
    /// # Errors
    /// The draft is invalid, or its name is taken.
    pub async fn create_monitor(
        &self,
        by: Actor,
        draft: MonitorDraft,
    ) -> Result<Arc<Monitor>, CommandError> {
        self.add_monitor(by, draft, false).await
    }

    /// Replaces a monitor's settings with the draft that `edit` returns.
    ///
    /// # Errors
    /// The monitor does not exist, the draft is invalid, or `etag` is set and stale.
    pub async fn update_monitor(
        &self,
        by: Actor,
        reference: &str,
        etag: Option<u64>,
        edit: impl FnOnce(&MonitorSpec) -> Result<MonitorDraft, Problems> + Send + 'static,
    ) -> Result<Arc<Monitor>, CommandError> {
        self.change_monitor(by, reference, etag, Some(edit), None)
            .await
    }

    /// Pauses or resumes a monitor. Idempotent.
    ///
    /// # Errors
    /// The monitor does not exist.
    pub async fn pause_monitor(
        &self,
        by: Actor,
        reference: &str,
        paused: bool,
    ) -> Result<Arc<Monitor>, CommandError> {
        let no_edit = None::<fn(&MonitorSpec) -> Result<MonitorDraft, Problems>>;
        self.change_monitor(by, reference, None, no_edit, Some(paused))
            .await
    }

    /// A monitor by ID or name.
    ///
    /// # Errors
    /// The monitor does not exist.
    pub fn monitor(&self, reference: &str) -> Result<Arc<Monitor>, CommandError> {
        self.directory
            .read()
            .monitor(reference)
            .map(|monitor| Arc::new(monitor.expand()))
            .ok_or_else(|| not_found(Object::Monitor, reference))
    }

    /// The regions whose agents run in this process, sorted.
    #[must_use]
    pub fn built_in_regions(&self) -> &[vigilmon_common::name::Region] {
        &self.context.built_in
    }

    /// The lasting problems with the agents of the project's monitors, ordered by monitor ID.
    pub async fn agent_issues(
        &self,
    ) -> Result<Vec<(MonitorId, vigilmon_common::decide::AgentIssue)>, CommandError> {
        let own: Vec<MonitorId> = self.directory.read().monitors().map(|it| it.id).collect();
        let found = super::owner::agent_issues(&self.owners, &own)
            .await?
            .into_iter();
        let mut all: Vec<_> = found
            .flat_map(|(id, issues)| issues.into_iter().map(move |it| (id, it)))
            .collect();
        all.sort_by_key(|(id, issue)| (*id, issue.agent));
        Ok(all)
    }

    /// The current state of these monitors, or of all if `None`.
    pub async fn views(
        &self,
        filter: Option<&[MonitorId]>,
    ) -> Result<HashMap<MonitorId, View>, CommandError> {
        let own: Vec<MonitorId> = {
            let directory = self.directory.read();
            let is_own = |id: &MonitorId| directory.monitor_by_id(*id).is_some();
            match filter {
                Some(ids) => ids.iter().copied().filter(is_own).collect(),
                None => directory.monitors().map(|monitor| monitor.id).collect(),
            }
        };
        views(&self.owners, &self.directory, Some(&own)).await
    }

    /// The current state of a monitor.
    ///
    /// # Errors
    /// The engine is stopping, or the monitor was removed.
    pub async fn view(&self, monitor: MonitorId) -> Result<View, CommandError> {
        let mut views = self.views(Some(&[monitor])).await?;
        views
            .remove(&monitor)
            .ok_or_else(|| not_found(Object::Monitor, &monitor.to_string()))
    }

    // ---- incidents

    /// Acknowledges an incident.
    ///
    /// # Errors
    /// There is no such open incident.
    pub async fn acknowledge(
        &self,
        by: Actor,
        id: IncidentId,
        note: String,
    ) -> Result<Incident, CommandError> {
        self.action(by, id, ActionKind::Acknowledge(note), Time::FAR_FUTURE)
            .await
    }

    /// Resolves an incident manually.
    ///
    /// # Errors
    /// There is no such open incident, or the outage is ongoing and `force` is not set.
    pub async fn resolve(
        &self,
        by: Actor,
        id: IncidentId,
        force: bool,
    ) -> Result<Incident, CommandError> {
        self.action(by, id, ActionKind::Resolve { force }, Time::FAR_FUTURE)
            .await
    }

    /// Adds a comment to an incident.
    ///
    /// # Errors
    /// The incident does not exist or has been archived.
    pub async fn comment(
        &self,
        by: Actor,
        id: IncidentId,
        note: String,
    ) -> Result<Incident, CommandError> {
        if self.incident_ever(id).await?.is_open() {
            let kind = ActionKind::Comment(note.clone());
            let result = self.action(by.clone(), id, kind, Time::FAR_FUTURE).await;
            // The owner rejects a comment if the incident is resolved while it is queued.
            let is_rejected = matches!(
                result,
                Err(CommandError::NotFound { .. } | CommandError::Rejected { .. })
            );
            if !is_rejected || self.incident(id).is_ok_and(|it| it.is_open()) {
                return result;
            }
        }
        // The command owns the guard, because it still runs if this call is canceled.
        let guard = Arc::clone(&self.project.archiving).lock_owned().await;
        self.fleet(move |fleet| {
            Box::pin(async move {
                let _guard = guard;
                fleet.comment_on_resolved(by, id, note).await
            })
        })
        .await
    }

    /// Excludes a resolved incident from uptime, or removes its exclusion.
    pub async fn set_excluded(
        &self,
        by: Actor,
        incident: Arc<Incident>,
        excluded: bool,
    ) -> Result<(), CommandError> {
        self.fleet(move |fleet| {
            Box::pin(async move { fleet.set_excluded(&by, &incident, excluded).await })
        })
        .await?;
        self.project.objective_figures.clear().await;
        Ok(())
    }

    /// Whether an incident is excluded from uptime.
    #[must_use]
    pub fn is_excluded(&self, incident: &Incident) -> bool {
        self.project.maintenance.read().is_excluded(incident)
    }

    /// An open or recently resolved incident.
    ///
    /// # Errors
    /// The incident does not exist or has been archived.
    pub fn incident(&self, id: IncidentId) -> Result<Arc<Incident>, CommandError> {
        let found = self.project.incidents.get(id);
        found.ok_or_else(|| not_found(Object::Incident, &id.to_string()))
    }

    /// The incidents that are not archived, newest first.
    #[must_use]
    pub fn incidents(&self, only_open: bool) -> Vec<Arc<Incident>> {
        match only_open {
            true => self.project.incidents.open(),
            false => self.project.incidents.all(),
        }
    }

    /// The monitors and heartbeats that are down without an incident, because it was resolved with `--force`.
    #[must_use]
    pub fn resolved_while_down(&self) -> HashSet<MonitorId> {
        let mut down = HashSet::new();
        for (&id, it) in self.project.statuses.read().iter() {
            down.extend((it.status == Status::Down).then_some(id));
        }
        for (&id, it) in self.project.heartbeat_statuses.read().iter() {
            down.extend((it.status == HeartbeatStatus::Down).then_some(id));
        }
        for incident in self.incidents(true) {
            if let Subject::Monitor(details) = &incident.subject {
                down.remove(&details.id);
            }
        }
        down
    }

    /// See [`OperatorAction::seen_at`]. A system incident never fails again.
    async fn action(
        &self,
        by: Actor,
        id: IncidentId,
        kind: ActionKind,
        seen_at: Time,
    ) -> Result<Incident, CommandError> {
        let incident = self.incident_ever(id).await?;
        if !incident.is_open() {
            return Err(CommandError::Rejected {
                message: format!("incident {id} is already resolved"),
                hint: String::new(),
            });
        }
        match &incident.subject {
            Subject::Monitor(details) => {
                let (reply, response) = oneshot::channel();
                let action = OperatorAction {
                    monitor: details.id,
                    incident: id,
                    by,
                    kind,
                    seen_at,
                    reply,
                };
                let message = IncidentMessage::OperatorAction(action);
                self.send_to_owner(details, message).await?;
                response.await.map_err(|_| CommandError::stopping())?
            }
            Subject::System(_) => {
                self.fleet(move |fleet| {
                    Box::pin(async move { fleet.system_action(by, id, kind).await })
                })
                .await
            }
        }
    }

    // ---- internals

    pub(crate) fn owner(&self, monitor: MonitorId) -> &mpsc::Sender<ShardMessage> {
        &self.owners[owner_of(monitor, self.owners.len())]
    }

    /// Sends a message to the owner of the incident that has this subject.
    pub(super) async fn send_to_owner(
        &self,
        subject: &MonitorDetails,
        message: IncidentMessage,
    ) -> Result<(), CommandError> {
        if subject.is_heartbeat() {
            let message = HeartbeatMessage::Incident(message);
            send(&self.heartbeats.mailbox, message).await
        } else if subject.is_incoming() {
            let message = IncomingMessage::Incident(subject.project, message);
            send(&self.incoming, message).await
        } else {
            send(self.owner(subject.id), ShardMessage::Incident(message)).await
        }
    }

    /// Runs a command on the fleet owner and waits for its result.
    pub(super) async fn fleet<T: Send + 'static>(
        &self,
        run: impl for<'a> FnOnce(&'a mut ProjectFleet<'_>) -> BoxFuture<'a, Result<T, Failure>>
        + Send
        + 'static,
    ) -> Result<T, CommandError> {
        self.call(fleet::command(&self.project, run)).await
    }

    async fn call<T>(&self, (command, response): Call<T>) -> Result<T, CommandError> {
        send(&self.fleet, command).await?;
        response.await.map_err(|_| CommandError::stopping())?
    }
}

fleet_commands! {
    /// Saves a new monitor that may be paused from the start.
    pub fn add_monitor(by: Actor, draft: MonitorDraft, paused: bool) -> Arc<Monitor>
        = create_monitor(&by, draft, paused);

    /// Edits a monitor and pauses or resumes it in one commit. Without an edit, the stored settings
    /// are not validated again, so that a monitor can always be paused.
    pub fn change_monitor(
        by: Actor, reference: &str, etag: Option<u64>,
        edit: Option<impl FnOnce(&MonitorSpec) -> Result<MonitorDraft, Problems> + Send + 'static>,
        paused: Option<bool>
    ) -> Arc<Monitor>
        = update_monitor(&by, &reference, etag, edit, paused), cloning reference;

    /// Removes a monitor and resolves its open incident.
    /// Its labels with one of the `keys` are recorded as the reason for pruning it.
    ///
    /// # Errors
    /// The monitor does not exist, or `etag` is set and stale.
    pub fn remove_monitor(by: Actor, reference: &str, etag: Option<u64>, keys: Vec<String>) -> ()
        = remove_monitor(&by, &reference, etag, &keys), cloning reference;
}
