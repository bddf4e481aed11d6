//! An independent record of checks, transmissions, commits and deliveries, and the invariants that
//! are verified against it at each event.
//!
//! The oracles read only the engine's output: commits, notifications and uptime reports. They
//! duplicate its constants on purpose.

mod agents;
mod alerts;
mod ancestors;
mod deadlines;
mod duty;
mod incidents;
mod keys;
pub(crate) mod links;
mod maintenance;
mod messages;
mod mutes;
mod noise;
mod pages;
mod quorum;
mod reach;
mod refutations;
mod relapses;
mod silence;
mod votes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_common::decide::Status;
use vigilmon_common::id::{AgentId, IncidentId, SessionId, SilenceId};
use vigilmon_common::incident::Incident;
use vigilmon_common::monitor::MonitorSpec;
use vigilmon_common::schedule::Assignment;
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use crate::graph::Graph;
use crate::simulation::Sim;
use crate::world::{CHANNELS, HOOK, World, describe, millis, secs};

pub(crate) use agents::Load;
pub(crate) use ancestors::{GRACE, WARM_UP};
pub(crate) use deadlines::{verification_bound, watch_deadlines};
pub(crate) use maintenance::audit_uptime;
pub(crate) use votes::{Check, Observed, required, window};

/// How long an input may be queued in the engine behind commits.
const LAG: Duration = millis(100);

#[derive(Default)]
pub(crate) struct Record {
    pub(crate) monitors: Vec<MonitorRecord>,
    pub(crate) agents: Vec<AgentRecord>,
    pub(crate) regions: Vec<RegionRecord>,
    pub(crate) jobs: Vec<JobRecord>,
    pub(crate) messages: messages::Messages,
    pub(crate) pages: pages::Pages,
    pub(crate) clock_set_at: Option<Duration>,
    pub(crate) clock_was_set_back: bool,
    pub(crate) clock_set_forward_at: Option<Duration>,
    pub(crate) killed_at: Vec<Duration>,
    started_at: Vec<Duration>,
    /// The age of stored data is unknown, because the clock was set while no coordinator ran, or
    /// before the last one had rewritten its timestamps.
    ages_unknown: bool,
    incidents: BTreeMap<IncidentId, Incident>,
    /// One for each incident of a monitor or job.
    alerts: BTreeMap<IncidentId, alerts::Alert>,
    /// The latest of each incident.
    relapses: BTreeMap<IncidentId, relapses::Relapse>,
    /// Outages without a quorum that opened while the webhook was silenced for their monitors.
    silenced_outages: BTreeSet<IncidentId>,
    backstop: silence::Backstop,
    /// The system incidents that list monitors without passes, with those monitors.
    unpassed: BTreeMap<IncidentId, BTreeSet<usize>>,
    duty: duty::Duty,
    digests: Vec<links::Digest>,
    first_attempts: links::FirstAttempts,
    /// When each channel's latest `channel_failing` incident was resolved, or will be.
    failing_until: [Option<Duration>; CHANNELS.len()],
    /// The role of each receiver. See [`World::role`].
    roles: Vec<usize>,
    nodes: Vec<ancestors::Node>,
    /// The committed dependencies.
    pub(crate) graph: Graph,
    graph_changed_at: Duration,
    windows: BTreeMap<SilenceId, maintenance::Window>,
    /// When an incident or a window was last committed.
    uptime_changed_at: Duration,
}

pub(crate) struct MonitorRecord {
    pub(crate) spec: MonitorSpec,
    pub(crate) is_active: bool,
    edited_at: Duration,
    /// Per agent, in order of completion.
    pub(crate) checks: Vec<Vec<Check>>,
    /// The regions that are stored as having passed the current check.
    passed: BTreeSet<usize>,
    pub(crate) open: Option<Incident>,
    opened_at: Duration,
    resolved_at: Option<Duration>,
    refutation: refutations::Refutation,
    last_end: Time,
    /// When it went down or changed its scope.
    pub(crate) changes: Vec<Duration>,
    /// The commits that do not count toward flapping: those during maintenance, and those that replace a narrowed
    /// incident.
    uncounted_changes: Vec<Duration>,
    /// The times at which the stored state alternated between down and not down.
    pub(crate) status_flips: Vec<Duration>,
    /// Whether an operator has edited or paused it, or acted on one of its incidents.
    pub(crate) has_operator_action: bool,
    pub(crate) mutes: mutes::Mutes,
    /// The total for resolved incidents.
    pub(crate) downtime: Duration,
    flapping_notified_at: Option<Duration>,
    /// The times of notifications that no operator caused.
    notified_at: Vec<Duration>,
}

#[derive(Clone, Default)]
pub(crate) struct AgentRecord {
    pub(crate) id: Option<AgentId>,
    pub(crate) assigned: BTreeMap<usize, Assignment>,
    pub(crate) revoked_at: Option<Duration>,
    session: Option<SessionId>,
    connected_at: Duration,
    pub(crate) lost_at: Option<Duration>,
    /// The engine may or may not have processed its new connection.
    is_connecting: bool,
    /// How much of a confirmation budget was in use, and when, by host and by whether only renewals count.
    budget_used: BTreeMap<(usize, bool), (f64, Duration)>,
}

#[derive(Clone, Default)]
pub(crate) struct RegionRecord {
    /// Whether the region is reported as blind or quarantined.
    pub(crate) is_reported: bool,
    pub(crate) quarantined_at: Option<Duration>,
    was_quarantined: bool,
}

#[derive(Clone, Default)]
pub(crate) struct JobRecord {
    pub(crate) skipped_at: Option<Duration>,
    pub(crate) is_down: bool,
}

impl MonitorRecord {
    pub(crate) fn is_down(&self) -> bool {
        self.status_flips.len() % 2 == 1
    }
}

impl Record {
    pub(crate) fn new(world: &World) -> Self {
        let monitors = world.monitors.iter().map(|monitor| MonitorRecord {
            spec: monitor.spec.clone(),
            is_active: true,
            edited_at: Duration::ZERO,
            checks: vec![Vec::new(); world.agents.len()],
            passed: BTreeSet::new(),
            open: None,
            opened_at: Duration::ZERO,
            resolved_at: None,
            refutation: Default::default(),
            last_end: Time::EPOCH,
            changes: Vec::new(),
            uncounted_changes: Vec::new(),
            status_flips: Vec::new(),
            has_operator_action: false,
            mutes: Default::default(),
            downtime: Duration::ZERO,
            flapping_notified_at: None,
            notified_at: Vec::new(),
        });
        Self {
            monitors: monitors.collect(),
            agents: vec![AgentRecord::default(); world.agents.len()],
            regions: vec![RegionRecord::default(); world.regions.len()],
            jobs: vec![JobRecord::default(); world.jobs.len()],
            nodes: vec![ancestors::Node::default(); world.nodes()],
            roles: (0..CHANNELS.len()).map(|it| world.role(it)).collect(),
            graph: world.graph.clone(),
            backstop: silence::Backstop::new(world),
            ..Self::default()
        }
    }

    /// Whether the webhook has received all notifications about a monitor's open incident.
    pub(crate) fn is_hook_notified(&self, monitor: usize) -> bool {
        let open = self.monitors[monitor].open.as_ref();
        open.is_some_and(|open| {
            self.notified_at(open.id, HOOK).is_some()
                && self.messages.is_hook_notified(open.id, &self.roles)
        })
    }

    pub(crate) fn coordinator_starts(&mut self, sim: &Sim) {
        sim.trace(format_args!("the coordinator starts"));
        if let Some(&killed_at) = self.killed_at.last() {
            self.started_at.push(sim.now());
            self.ages_unknown |= self
                .clock_set_at
                .is_some_and(|at| killed_at < at + secs(62));
            self.messages.restarted(killed_at);
        }
        self.messages.keys.coordinator_starts(sim);
        self.backstop.restart(sim.now());
        for agent in &mut self.agents {
            agent.session = None;
            agent.connected_at = sim.now();
            agent.lost_at = Some(sim.now());
            agent.budget_used.clear();
        }
    }

    pub(crate) fn committed(&mut self, sim: &Sim, changes: &[Change]) {
        self.update_duty(sim);
        // One commit may end an incident and open the next.
        let mut in_order: Vec<&Change> = changes.iter().collect();
        in_order.sort_by_key(|change| match change {
            Change::PutIncident(incident) => Some((
                !self.incidents.contains_key(&incident.id),
                incident.is_open(),
                incident.started_at,
            )),
            _ => None,
        });
        let mut rows = Vec::new();
        for change in in_order {
            match change {
                Change::PutMonitor(saved) => {
                    sim.trace(format_args!(
                        "{}, paused {}",
                        describe(&saved.spec),
                        saved.paused
                    ));
                    self.update_wait(sim, saved);
                    let monitor = &mut self.monitors[sim.world.monitor(saved.id)];
                    if monitor.spec.check_hash() != saved.spec.check_hash() {
                        monitor.passed.clear();
                    }
                    monitor.spec = saved.spec.clone();
                    monitor.is_active = !saved.paused;
                    monitor.edited_at = sim.now();
                    monitor.has_operator_action = true;
                    self.parents_saved(sim, saved.id, &saved.spec.depends_on);
                }
                Change::PutHeartbeat(saved) => {
                    self.parents_saved(sim, saved.id, &saved.spec.depends_on);
                }
                Change::PutDurable(id, durable) => {
                    let is_unknown = durable
                        .last_status
                        .is_some_and(|it| it.status == Status::Unknown);
                    let node = sim.world.node(*id);
                    self.nodes[node].is_unknown = is_unknown;
                    if node < self.monitors.len() {
                        self.passes_stored(sim, node, durable);
                        self.mute_stored(sim, node, durable.muted_until_not_down);
                        self.backstop.status_stored(
                            node,
                            durable.last_status.map(|it| it.status),
                            sim.now(),
                        );
                    }
                }
                Change::PutSilence(silence) => self.window_saved(sim, silence),
                Change::RemoveSilence(id) => {
                    self.windows.remove(id);
                }
                Change::RemoveMonitor(id) => {
                    self.monitors[sim.world.monitor(*id)].is_active = false
                }
                Change::PutAgent(agent) if agent.revoked_at.is_some() => {
                    let number: usize = agent.name.as_str()[1..].parse().unwrap();
                    self.agents[number].revoked_at.get_or_insert(sim.now());
                }
                Change::PutIncident(incident) => self.incident_committed(sim, incident, changes),
                Change::PutOverrides(_, saved) => self.overrides_saved(sim, &saved.list),
                Change::RemoveOverrides(_) => self.overrides_saved(sim, &[]),
                Change::PutOutboxEntry(row) => rows.push((row, self.messages.stored(sim, row))),
                _ => {}
            }
        }
        self.update_ancestors(sim);
        for (row, is_queued) in rows {
            self.member_entry_stored(sim, row, is_queued);
            if is_queued {
                self.queued(sim, row);
                self.record_notification(sim, row);
                self.check_report_silences(sim, row);
            }
        }
        for change in changes {
            if let Change::PutIncident(incident) = change
                && !incident.is_open()
            {
                self.check_members_resolved(sim, incident.id);
                self.check_resolution(sim, incident.id);
            }
        }
        self.check_timeliness(sim);
    }

    fn check_timeliness(&mut self, sim: &Sim) {
        self.update_duty(sim);
        self.record_refutations(sim);
        self.check_mutes(sim);
        self.check_silence(sim);
        self.check_reach(sim);
        self.check_system_handoffs(sim);
        if sim.world.has_holds() || sim.world.rotation.is_some() {
            self.check_deadlines(sim);
        }
    }
}
