//! The fleet owner: the single writer of the configuration (monitors, channels, routes, regions,
//! tokens), agent assignments and system incidents.
//!
//! A command is validated against the directory, and committed in one batch with its audit entry
//! and assignment changes. Only then is it published to the directory, the shard owners and the
//! agents. Shard owners come before agents, so that no result arrives before its agent's status.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut, Range};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use vigilmon_common::fleet::presence::WARM_UP;
use vigilmon_common::id::{AgentId, ChannelId, IncidentId, MonitorId, ProjectId};
use vigilmon_common::incident::IncidentLog;
use vigilmon_common::incoming::Losses;
use vigilmon_common::maintenance::LogChange;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::ClockSteps;
use vigilmon_store::Change;

use super::audit;
use super::command::{CommandError, Object, not_found, owner_of};
use super::context::EngineContext;
use super::directory::{AgentView, SharedDirectory};
use super::heartbeats::{CoordinatorDowntimes, HeartbeatMessage};
use super::owner::ShardMessage;
use super::projects::ProjectState;

mod accounts;
mod agents;
mod api_tokens;
mod apply;
pub(crate) mod assign;
mod channels;
mod clock_skew;
mod coordinator_downtime;
mod declines;
mod departed;
mod failing_channels;
mod health;
mod heartbeats;
mod incoming;
mod keepalives;
mod mailings;
mod maintenance;
mod monitors;
mod never_pinged;
mod objectives;
mod offboarding;
mod overload;
mod ping_urls;
mod presence;
mod project_removal;
mod projects;
mod provision;
mod quarantine;
mod quota;
mod recipients;
mod recorder;
mod references;
mod regions;
mod reports;
mod resend;
mod resolved_incidents;
mod restorations;
mod rotations;
mod routes;
mod settings;
mod shift_notices;
mod silences;
mod smtp;
mod status_pages;
mod storage;
mod subscribers;
mod suspension;
mod system;
mod tokens;
mod unevaluated;

pub use accounts::NewInvitation;
pub(crate) use accounts::check_member_quota;
pub use api_tokens::NewApiToken;
pub(crate) use apply::plan_changes;
pub(crate) use health::stored_quarantines;
pub use heartbeats::CREATED_BY_SLUG_MAX;
pub use offboarding::UserAccess;
pub use ping_urls::OVERLAP_MAX;
pub use regions::RegionSettings;
pub(crate) use resend::Repair;

use assign::Assignments;
use health::Health;

/// Mailbox capacity. Senders wait while it is full.
pub(crate) const MAILBOX: usize = 1024;
/// How many changes of a large commit are in memory before they are encoded.
const CHANGES_PER_PART: usize = 1024;
const TICK: Duration = Duration::from_millis(500);

/// A closure that the fleet owner runs. Commands use a mailbox instead of a lock, so that a
/// canceled caller cannot interrupt a commit.
pub(crate) type Command =
    Box<dyn for<'a> FnOnce(&'a mut Fleet) -> BoxFuture<'a, anyhow::Result<()>> + Send>;

/// Store changes that are created as they are read.
pub(crate) type Changes<'a> = Box<dyn Iterator<Item = Change> + Send + 'a>;

/// A command on one project, and the receiver of its result.
pub(crate) fn command<T: Send + 'static>(
    project: &Arc<ProjectState>,
    run: impl for<'a> FnOnce(&'a mut ProjectFleet<'_>) -> BoxFuture<'a, Result<T, Failure>>
    + Send
    + 'static,
) -> (Command, oneshot::Receiver<Result<T, CommandError>>) {
    let (reply, response) = oneshot::channel();
    let project = Arc::clone(project);
    let command: Command = Box::new(move |fleet| {
        Box::pin(async move {
            // The project may have been removed while the command was queued.
            let result = match fleet.context.projects.find(project.id) {
                Some(project) => run(&mut fleet.in_project(project)).await,
                None => Err(not_found(Object::Project, project.settings().name.as_str()).into()),
            };
            let (response, ended) = match result {
                Ok(value) => (Ok(value), Ok(())),
                Err(Failure::Rejected(error)) => (Err(error), Ok(())),
                Err(Failure::Store(error)) => {
                    let unavailable = CommandError::Unavailable(error.to_string());
                    (Err(unavailable), Err(error))
                }
            };
            if let Err(Err(error)) = reply.send(response) {
                tracing::debug!(%error, "command failed after its caller stopped waiting");
            }
            ended
        })
    });
    (command, response)
}

pub(crate) struct Fleet {
    context: EngineContext,
    owners: Arc<[mpsc::Sender<ShardMessage>]>,
    heartbeats: mpsc::Sender<HeartbeatMessage>,
    incoming: super::incoming::Mailbox,
    assignments: Assignments,
    health: Health,
    /// When the monitors that cannot be evaluated were last reviewed.
    reviewed_at: Time,
    /// A skew that was confirmed before this time may date from before the start.
    skew_new_from: Time,
    steps: ClockSteps,
    /// System incidents, by cause.
    system: BTreeMap<String, IncidentLog>,
    /// The routing version that the open system incidents reflect, if any.
    rerouted: Option<u64>,
    /// The routing version and the period for which all shift notifications were queued.
    shifts_notified: Option<(u64, Range<Time>)>,
    /// The openings that were sent again because their channel had recovered.
    resent: BTreeSet<(ProjectId, IncidentId, ChannelId)>,
    /// The agents whose records in the directory are newer than the stored ones.
    unsaved_agents: BTreeSet<(ProjectId, AgentId)>,
}

impl Fleet {
    pub(crate) fn new(
        context: EngineContext,
        owners: Arc<[mpsc::Sender<ShardMessage>]>,
        heartbeats: mpsc::Sender<HeartbeatMessage>,
        incoming: super::incoming::Mailbox,
        assignments: Assignments,
        system: BTreeMap<String, IncidentLog>,
    ) -> Self {
        let now = context.clock.now();
        Self {
            health: Health::load(&context),
            reviewed_at: now,
            skew_new_from: now + WARM_UP,
            steps: ClockSteps::new(Arc::clone(&context.clock)),
            context,
            owners,
            heartbeats,
            incoming,
            assignments,
            system,
            rerouted: None,
            shifts_notified: None,
            resent: BTreeSet::new(),
            unsaved_agents: BTreeSet::new(),
        }
    }

    /// Processes commands until `stop` is canceled, and then drains the mailbox.
    pub(crate) async fn run(
        mut self,
        mut mailbox: mpsc::Receiver<Command>,
        mut downtime: watch::Receiver<Option<CoordinatorDowntimes>>,
        mut losses: watch::Receiver<Losses>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        agents::log_rejection(self.log_stored_windows().await)?;
        agents::log_rejection(self.resend_all_openings().await)?;
        // Also process the downtime found at startup.
        downtime.mark_changed();
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        let mut prune = tokio::time::interval(accounts::PRUNE_INTERVAL);
        prune.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        let mut review = tokio::time::interval(never_pinged::REVIEW_INTERVAL);
        review.reset();
        review.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        loop {
            let (handoff, is_running) = (self.imminent_handoff(), !mailbox.is_closed());
            tokio::select! {
                biased;
                () = stop.cancelled(), if is_running => mailbox.close(),
                Ok(()) = downtime.changed(), if is_running => {
                    let known = downtime.borrow_and_update().clone();
                    if let Some(known) = known {
                        agents::log_rejection(self.coordinator_downtime(known).await)?;
                    }
                }
                Ok(()) = losses.changed(), if is_running => {
                    let known = losses.borrow_and_update().clone();
                    agents::log_rejection(self.report_lost_alerts(&known).await)?;
                }
                _ = prune.tick(), if is_running => {
                    agents::log_rejection(self.in_default().prune_accounts().await)?;
                    agents::log_rejection(self.prune_subscribers().await)?;
                }
                _ = review.tick(), if is_running => {
                    agents::log_rejection(self.review_never_pinged().await)?;
                    // The replacement of an incident may have become due.
                    losses.mark_changed();
                }
                _ = tick.tick(), if is_running => {
                    // Later commands cannot starve the tick. The queued ones precede it, or it would
                    // report agents as lost that are waiting for their sessions.
                    for _ in 0..mailbox.len() {
                        if let Ok(command) = mailbox.try_recv() {
                            self.execute(command).await?;
                        }
                    }
                    self.tick().await?;
                    self.wake_reports();
                }
                command = mailbox.recv() => match command {
                    Some(command) => self.execute(command).await?,
                    None => return agents::log_rejection(self.store_agents().await),
                },
                () = rotations::wait(handoff) => self.follow_rotations().await?,
            }
        }
    }

    async fn execute(&mut self, command: Command) -> anyhow::Result<()> {
        self.follow_clock();
        self.follow_rotations().await?;
        command(self).await
    }

    pub(crate) fn in_project(&mut self, project: Arc<ProjectState>) -> ProjectFleet<'_> {
        ProjectFleet {
            directory: project.directory.clone(),
            project,
            fleet: self,
        }
    }

    fn in_default(&mut self) -> ProjectFleet<'_> {
        self.in_project(Arc::clone(self.context.projects.default_project()))
    }

    /// Shifts all timestamps if the wall clock was changed since the last call.
    fn follow_clock(&mut self) {
        let Self {
            context,
            owners: _,
            heartbeats: _,
            incoming: _,
            assignments,
            health,
            reviewed_at,
            // This is compared with the times of skews, which do not move.
            skew_new_from: _,
            steps,
            // Incidents keep their published times.
            system: _,
            rerouted: _,
            // Shifts follow the wall clock.
            shifts_notified: _,
            resent: _,
            unsaved_agents: _,
        } = self;
        let (_, Some(by_millis)) = steps.now() else {
            return;
        };
        health.clock_set(by_millis);
        assignments.clock_set(by_millis);
        context.mailings.clock_set();
        *reviewed_at = reviewed_at.moved(by_millis);
        for project in context.projects.all() {
            for agent in project.directory.write().agents_mut().values_mut() {
                let AgentView {
                    // The stored record and the start of a skew are history.
                    record: _,
                    session: _,
                    since,
                    monitors: _,
                    rejected: _,
                    health: _,
                    takeovers,
                    clock: _,
                } = agent;
                *since = since.moved(by_millis);
                takeovers.clock_set(by_millis);
            }
        }
    }

    /// Commits changes. On a store error, the supervisor ends the process.
    async fn commit(&self, mut changes: Vec<Change>) -> Result<(), Failure> {
        let mailings = &self.context.mailings;
        let page_effects = mailings.prepare(&mut changes, self.context.clock.now());
        let events = self.context.events.begin(&changes);
        let commit = self.context.stores.state.commit(changes).await;
        let commit = commit.map_err(|e| Failure::Store(e.into()))?;
        if let Some(events) = events {
            events.committed(commit);
        }
        mailings.committed(page_effects);
        Ok(())
    }

    /// Sends a message to a monitor's shard owner.
    async fn send_to_owner(&self, monitor: MonitorId, message: ShardMessage) {
        // Sending fails only while the engine is stopping.
        let _ = self.owners[owner_of(monitor, self.owners.len())]
            .send(message)
            .await;
    }
}

/// The fleet owner, acting on one project.
pub(crate) struct ProjectFleet<'a> {
    fleet: &'a mut Fleet,
    project: Arc<ProjectState>,
    directory: SharedDirectory,
}

impl ProjectFleet<'_> {
    /// Commits changes, with their audit entries in this project's log and their records in its
    /// maintenance log. Rejects changes that would exceed a quota.
    async fn commit(&self, mut changes: Vec<Change>) -> Result<(), Failure> {
        self.check_quotas(&changes)?;
        let logged = self.attribute(&mut changes);
        self.fleet.commit(changes).await?;
        self.log_maintenance(logged);
        Ok(())
    }

    /// Like [`Self::commit`], but holds only a part of the changes at a time. They must not contain
    /// events, and the caller must check the quotas.
    /// The audit entries in `assigned` already have their projects.
    async fn commit_iter(
        &self,
        mut changes: Changes<'_>,
        assigned: Vec<Change>,
    ) -> Result<(), Failure> {
        let (mailings, now) = (&self.context.mailings, self.context.clock.now());
        let (mut logged, mut page_effects) = (Vec::new(), Vec::new());
        let parts = std::iter::from_fn(|| {
            let mut part: Vec<_> = changes.by_ref().take(CHANGES_PER_PART).collect();
            logged.extend(self.attribute(&mut part));
            page_effects.extend(mailings.prepare(&mut part, now));
            (!part.is_empty()).then_some(part)
        });
        let mut all: Changes<'_> = Box::new(parts.flatten().chain(assigned));
        let commit = self.context.stores.state.commit_iter(&mut *all).await;
        drop(all);
        commit.map_err(|e| Failure::Store(e.into()))?;
        mailings.committed(page_effects);
        self.log_maintenance(logged);
        Ok(())
    }

    /// Assigns the audit entries to this project, and adds and returns its maintenance log changes.
    /// Also removes the overrides of a rotation that changes its type.
    fn attribute(&self, changes: &mut Vec<Change>) -> Vec<LogChange> {
        if vigilmon_runtime::IS_DEV_BUILD {
            let mut owners = changes.iter().filter_map(Change::resource_owner);
            assert!(owners.all(|owner| owner == self.project.id));
        }
        audit::assign(changes, self.project.id);
        self.remove_orphaned_overrides(changes);
        self.update_failing(changes);
        let logged = self.maintenance_changes(changes);
        changes.extend(logged.iter().cloned().map(Change::Maintenance));
        logged
    }

    fn log_maintenance(&self, committed: Vec<LogChange>) {
        if !committed.is_empty() {
            self.project.maintenance.apply(committed);
        }
    }

    fn changed(&self) {
        self.project.notify_pages();
    }

    /// Makes notifications follow a change of the directory.
    fn publish_directory(&self) {
        self.context.projects.publish_directory(&self.project);
    }

    /// Like [`Self::publish_directory`], after a change of regions.
    fn publish_regions(&self) {
        self.publish_directory();
        if self.project.id.is_default() {
            self.context.projects.share_regions();
        }
    }

    fn project_name(&self) -> String {
        self.project.settings().name.to_string()
    }
}

impl Deref for ProjectFleet<'_> {
    type Target = Fleet;

    fn deref(&self) -> &Fleet {
        self.fleet
    }
}

impl DerefMut for ProjectFleet<'_> {
    fn deref_mut(&mut self) -> &mut Fleet {
        self.fleet
    }
}

pub(crate) enum Failure {
    /// The command was rejected, and nothing changed.
    Rejected(CommandError),
    /// The store failed: the process must end.
    Store(anyhow::Error),
}

impl<E: Into<CommandError>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Rejected(error.into())
    }
}
