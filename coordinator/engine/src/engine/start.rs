//! Engine startup: creates the owners from the stored state, and replays unapplied results and
//! pings, including their effects.

use std::collections::BTreeMap;
use std::mem::take;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread;

use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::decide::{AgentStatus, Constants};
use vigilmon_common::fleet::budget::Budgets;
use vigilmon_common::fleet::system;
use vigilmon_common::heartbeat::Disruptions;
use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::IncidentLog;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::storage::retention::Retention;
use vigilmon_common::time::Time;
use vigilmon_common::warning::{DegradedWarning, PartialFailure};
use vigilmon_runtime::clock::{ClockSteps, SharedClock};
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_store::undo::RETENTION;
use vigilmon_store::{State, Stores};

use super::applied::AppliedWatermark;
use super::command::owner_of;
use super::context::{EngineContext, Notifier, OutboxIds};
use super::dependencies::Ancestors;
use super::dispatch::Dispatch;
use super::erasures::Erasures;
use super::events::Events;
use super::fleet::assign::Assignments;
use super::fleet::{Fleet, MAILBOX as FLEET_MAILBOX, stored_quarantines};
use super::handle::{Handle, PendingChecks};
use super::heartbeats::{self, CoordinatorDowntimes, Heartbeats, IntakeStatus};
use super::incoming;
use super::janitor;
use super::jumps::JumpDetector;
use super::mailings::SharedMailings;
use super::owner::{AgentStatusChange, MAILBOX, Owner, ShardMessage};
use super::projects::Projects;
use super::replay::replay;
use super::reports;
use super::reroutes::StoredOutbox;
use super::response_times;
use super::uptime::{self, SharedUptime};
use crate::metrics::Metrics;

/// One commit creates fewer than `2^n` outbox entries.
const OUTBOX_ID_BITS_PER_COMMIT: u32 = 16;

pub struct Options {
    pub stores: Stores,
    pub clock: SharedClock,
    pub notifier: Arc<dyn Notifier>,
    pub metrics: Arc<Metrics>,
    /// The number of shard owners, at least one.
    pub owners: usize,
    /// The base URL for links to the dashboard.
    pub public_url: String,
    /// The agents' address policy. Known only if all agents run in this process.
    pub probe_addresses: Option<Arc<AddressPolicy>>,
    /// Whether pings can be received.
    pub intake: IntakeStatus,
    /// Maximum total size of the stored ping bodies, in bytes.
    pub bodies_max: u64,
}

/// Spawns the owners of the stored `state` under `tasks`, and replays unapplied inputs. `built_in`
/// has the regions whose agents run in this process.
///
/// The future is boxed, so that the owner tasks are compiled in this crate and not in the caller's.
pub fn start(
    state: State,
    options: Options,
    constants: Constants,
    built_in: Vec<Region>,
    retention: Retention,
    tasks: &Supervisor,
) -> BoxFuture<'_, anyhow::Result<Handle>> {
    Box::pin(start_tasks(
        state, options, constants, built_in, retention, tasks,
    ))
}

/// Like [`Handle::outage_routing`] of `default`, for a coordinator without a running engine.
pub fn stored_routing(stored: &State, public_url: &str, clock: &SharedClock) -> Arc<Routing> {
    let mut state = State {
        channels: stored.channels.clone(),
        reports: stored.reports.clone(),
        overrides: stored.overrides.clone(),
        routes: stored.routes.clone(),
        ..State::new(stored.epoch)
    };
    let projects = Projects::load(&mut state, public_url, clock, clock.now());
    projects.default_project().routing_in(state.epoch)
}

async fn start_tasks(
    mut state: State,
    options: Options,
    constants: Constants,
    built_in: Vec<Region>,
    retention: Retention,
    tasks: &Supervisor,
) -> anyhow::Result<Handle> {
    let mut steps = ClockSteps::new(Arc::clone(&options.clock));
    let (now, _) = steps.now();
    // The owners continue from this reading, so that they notice a step during startup.
    let started = steps.clone();
    for agent in state.agents.values_mut() {
        // The clock may have been set back since.
        agent.lost_at = agent.lost_at.map(|at| at.min(now));
    }
    #[expect(clippy::disallowed_methods, reason = "the task is awaited below")]
    let uptime = tokio::spawn(SharedUptime::load(options.stores.clone(), steps, now));
    let projects = Projects::load(&mut state, &options.public_url, &options.clock, now);
    for (id, details) in take(&mut state.page_details) {
        let project = projects.owner(&super::Key::StatusPage(id));
        project.directory.write().put_page_details(id, details);
    }
    for (id, notices) in take(&mut state.shift_notices) {
        let project = projects.owner(&super::Key::Channel(id));
        project
            .directory
            .write()
            .set_shift_notices(id, Some(notices));
    }
    for objective in take(&mut state.objectives) {
        if let Some(project) = projects.find(objective.project) {
            project.directory.write().put_objective(objective);
        }
    }
    for key in take(&mut state.incoming_keys) {
        if let Some(project) = projects.find(key.project) {
            project.directory.write().put_incoming_key(key);
        }
    }
    for record in take(&mut state.removals) {
        if let Some(project) = projects.find(record.project) {
            project.changes.continue_after(record.change);
            project
                .directory
                .write()
                .removals_mut()
                .put(Arc::new(record));
        }
    }
    let uptime = uptime.await??;
    for incident in uptime.resume(&options.stores, &mut state, now).await? {
        projects.get(incident.project()).incidents.put(incident);
    }
    let context = build_context(
        &options, constants, built_in, &state, projects, uptime, retention,
    );
    let jumps = JumpDetector::new(started, context.uptime.jump_at_start);
    let monitors = all_monitors(&context.projects);
    let partial_warnings = take(&mut state.partial_warnings);
    let (owners, (assignments, statuses)) = thread::scope(|scope| {
        let assigning = scope.spawn(|| assign(&state, &context.projects, &monitors, now));
        let owners = create_owners(
            &context,
            &state,
            partial_warnings,
            &monitors,
            options.owners.max(1),
            &jumps,
        );
        (
            owners,
            assigning.join().unwrap_or_else(|it| resume_unwind(it)),
        )
    });
    for project in context.projects.all() {
        for (agent, view) in project.directory.write().agents_mut() {
            view.monitors = assignments.count(*agent);
        }
    }
    let senders = start_owners(owners, tasks);
    let quarantined = stored_quarantines(&context);
    for owner in senders.iter() {
        owner
            .send(ShardMessage::Quarantined(quarantined.clone()))
            .await?;
    }
    // `Saved` repairs an incident that a crash left open, and evaluates monitors that receive no
    // agent status.
    let needs_saved_input = |monitor: &&Arc<CompactMonitor>| {
        let durable = state.durables.get(&monitor.id);
        durable.is_some_and(|it| it.incidents.open.is_some()) || !assignments.has_agent(monitor.id)
    };
    let saved = monitors.iter().filter(needs_saved_input).cloned().collect();
    send_initial_inputs(&senders, statuses, saved).await?;
    replay(&context, &senders, &state).await?;

    let (downtime_sender, downtime) = watch::channel(None);
    let disruptions = take(&mut state.disruptions);
    let heartbeats = start_heartbeats(
        &context,
        &state,
        disruptions,
        &options,
        downtime_sender,
        jumps,
        tasks,
    )
    .await?;

    let (incoming, alerts) = mpsc::channel(incoming::MAILBOX);
    let (owner, losses) = incoming::Owner::new(context.clone());
    tasks.spawn(
        "incoming owner",
        Policy::Critical,
        owner.run(alerts, tasks.stop_token()),
    );

    let (fleet_sender, fleet_mailbox) = mpsc::channel(FLEET_MAILBOX);
    let fleet = fleet(
        &context,
        (&senders, &heartbeats),
        incoming.clone(),
        assignments,
        &state,
    );
    tasks.spawn(
        "fleet owner",
        Policy::Critical,
        fleet.run(fleet_mailbox, downtime, losses, tasks.stop_token()),
    );
    tasks.spawn(
        "janitor",
        Policy::Critical,
        janitor::run(context.clone(), retention, tasks.stop_token()),
    );
    tasks.spawn(
        "uptime marks",
        Policy::Critical,
        uptime::run(context.clone(), tasks.stop_token()),
    );
    tasks.spawn(
        "response times",
        Policy::Critical,
        response_times::run(context.clone(), tasks.stop_token()),
    );
    tracing::info!(
        monitors = monitors.len(),
        heartbeats = state.heartbeats.len(),
        incidents = state.incidents.values().filter(|i| i.is_open()).count(),
        "engine started"
    );
    let project = Arc::clone(context.projects.default_project());
    let engine = Handle {
        context,
        directory: project.directory.clone(),
        project,
        owners: senders,
        heartbeats,
        incoming,
        fleet: fleet_sender,
        pending_checks: PendingChecks::default(),
        tasks: tasks.clone(),
    };
    tasks.spawn(
        "uptime reports",
        Policy::Critical,
        reports::run(engine.clone(), tasks.stop_token()),
    );
    Ok(engine)
}

fn build_context(
    options: &Options,
    constants: Constants,
    mut built_in: Vec<Region>,
    state: &State,
    projects: Projects,
    uptime: SharedUptime,
    retention: Retention,
) -> EngineContext {
    let newest_entry = state.outbox.keys().max().copied().unwrap_or_default();
    // Finished entries are no longer in the state, but the commit number bounds their IDs.
    let newest_entry = newest_entry.max(state.commit.0 << OUTBOX_ID_BITS_PER_COMMIT);
    let budgets = Budgets::new(constants.budget_per_agent, constants.budget_per_host);
    built_in.sort();
    EngineContext {
        stores: options.stores.clone(),
        clock: Arc::clone(&options.clock),
        store_epoch: state.epoch,
        constants: Arc::new(constants),
        built_in: built_in.into(),
        dispatch: Arc::new(Dispatch::new(budgets)),
        metrics: Arc::clone(&options.metrics),
        applied: AppliedWatermark::new(state.applied),
        outbox_ids: Arc::new(OutboxIds::above(newest_entry)),
        notifier: Arc::clone(&options.notifier),
        accounts: projects.accounts(),
        projects,
        mailings: SharedMailings::load(state),
        erasures: Erasures::load(&state.erasures),
        events: Events::new(state.commit),
        outvoted: Default::default(),
        ancestors: Ancestors::load(state.incidents.values()),
        uptime,
        older_uptime_marks: Default::default(),
        has_reports: Arc::default(),
        smtp_failures: Arc::default(),
        change_retention: retention.audit.map_or(RETENTION, |it| it.min(RETENTION)),
        probe_addresses: Arc::new(options.probe_addresses.clone().into()),
        settings: watch::Sender::new(Arc::new(state.settings.clone())),
    }
}

/// Restores the assignments. Agents that were connected when the process ended count as
/// disconnected from now until they reconnect. The others keep their disconnection time.
fn assign(
    state: &State,
    projects: &Projects,
    monitors: &[Arc<CompactMonitor>],
    now: Time,
) -> (Assignments, Vec<AgentStatusChange>) {
    let mut assignments = Assignments::new(state.epoch, state.revision, projects.clone());
    for agent in state.agents.values() {
        assignments.set_agent(agent.id, &agent.region, Some(agent.lost_at.unwrap_or(now)));
        assignments.set_first_seen(agent.id, agent.first_seen);
        assignments.set_capabilities(agent.id, &agent.capabilities);
        if agent.revoked_at.is_some() {
            assignments.revoke(agent.id);
        }
    }
    // The spans and revisions are already stored.
    let assigned = assignments.reassign_all(monitors, now);
    (assignments, assigned.status_changes)
}

fn start_owners(owners: Vec<Owner>, tasks: &Supervisor) -> Arc<[mpsc::Sender<ShardMessage>]> {
    let start = |owner: Owner| {
        let (sender, mailbox) = mpsc::channel(MAILBOX);
        let run = owner.run(mailbox, tasks.stop_token());
        tasks.spawn("shard owner", Policy::Critical, run);
        sender
    };
    owners.into_iter().map(start).collect()
}

/// Creates the shard owners, each with the stored state of its monitors.
fn create_owners(
    context: &EngineContext,
    stored: &State,
    mut partial_warnings: BTreeMap<(MonitorId, PartialFailure), DegradedWarning>,
    monitors: &[Arc<CompactMonitor>],
    count: usize,
    jumps: &JumpDetector,
) -> Vec<Owner> {
    let now = context.clock.now();
    let mut owners: Vec<Owner> = (0..count)
        .map(|_| Owner::new(context.clone(), jumps.clone()))
        .collect();
    let outbox = StoredOutbox::new(stored);
    for monitor in monitors {
        let durable = stored.durables.get(&monitor.id).cloned();
        let mut state = context.monitor_state(monitor, durable.unwrap_or_default(), now);
        for kind in PartialFailure::ALL {
            if let Some(warning) = partial_warnings.remove(&(monitor.id, kind)) {
                state.restore_partial_warning(kind, warning);
            }
        }
        if state.incident().is_some() {
            let routing = context.projects.get(monitor.project).routing();
            let entries = outbox.entries(state.incident());
            state.rebuild_scheduled(&monitor.spec.expand(), entries, &routing, now);
        }
        owners[owner_of(monitor.id, count)].adopt(Arc::clone(monitor), state);
    }
    owners
}

/// The monitors of all projects, ordered by ID.
fn all_monitors(projects: &Projects) -> Vec<Arc<CompactMonitor>> {
    let mut all = Vec::new();
    for project in projects.all() {
        all.extend(project.directory.read().monitors().cloned());
    }
    all.sort_by_cached_key(|monitor| monitor.id);
    all
}

/// Starts the heartbeat owner from the stored state and the pings after the last checkpoint.
async fn start_heartbeats(
    context: &EngineContext,
    state: &State,
    mut disruptions: BTreeMap<MonitorId, Disruptions>,
    options: &Options,
    downtimes: watch::Sender<Option<CoordinatorDowntimes>>,
    jumps: JumpDetector,
    tasks: &Supervisor,
) -> anyhow::Result<Heartbeats> {
    let (mailbox, messages) = mpsc::channel(heartbeats::MAILBOX);
    let heartbeats = Heartbeats {
        mailbox,
        in_flight: Default::default(),
        intake: options.intake.clone(),
    };
    let mut owner = heartbeats::Owner::new(
        context.clone(),
        &heartbeats,
        downtimes,
        options.bodies_max,
        jumps,
    );
    let now = context.clock.now();
    for project in context.projects.all() {
        for heartbeat in project.directory.read().heartbeats() {
            let durable = state.heartbeat_durables.get(&heartbeat.id);
            let durable = durable.cloned().unwrap_or_default();
            owner.adopt(heartbeat, (durable, disruptions.remove(&heartbeat.id)), now);
        }
    }
    owner.rebuild_scheduled(&StoredOutbox::new(state), now);
    owner
        .recover(state.last_applied_ping, state.intake_available_at)
        .await?;
    tasks.spawn(
        "heartbeat owner",
        Policy::Critical,
        owner.run(messages, tasks.stop_token()),
    );
    Ok(heartbeats)
}

async fn send_initial_inputs(
    senders: &[mpsc::Sender<ShardMessage>],
    statuses: Vec<AgentStatusChange>,
    saved: Vec<Arc<CompactMonitor>>,
) -> anyhow::Result<()> {
    let mut changes: Vec<Vec<AgentStatusChange>> = senders.iter().map(|_| Vec::new()).collect();
    for change in statuses {
        assert!(
            !vigilmon_runtime::IS_DEV_BUILD
                || matches!(change.status, AgentStatus::Lost(_) | AgentStatus::Revoked)
        );
        changes[owner_of(change.monitor, senders.len())].push(change);
    }
    for (owner, changes) in senders.iter().zip(changes) {
        owner.send(ShardMessage::AgentStatus(changes)).await?;
    }
    for monitor in saved {
        let owner = &senders[owner_of(monitor.id, senders.len())];
        owner.send(ShardMessage::Saved(monitor)).await?;
    }
    Ok(())
}

fn fleet(
    context: &EngineContext,
    (senders, heartbeats): (&Arc<[mpsc::Sender<ShardMessage>]>, &Heartbeats),
    incoming: incoming::Mailbox,
    assignments: Assignments,
    state: &State,
) -> Fleet {
    let mut system: BTreeMap<String, IncidentLog> = BTreeMap::new();
    for (cause, &generation) in &state.generations {
        system.entry(cause.clone()).or_default().generation = generation;
    }
    for open in state.incidents.values().filter(|i| i.is_open()) {
        if let Some(cause) = system::key_of(open) {
            system.entry(cause).or_default().open = Some(open.clone());
        }
    }
    Fleet::new(
        context.clone(),
        Arc::clone(senders),
        heartbeats.mailbox.clone(),
        incoming,
        assignments,
        system,
    )
}
