//! Assigns monitors to agents. Tracks each assignment's revision and digest, and computes the
//! deltas when monitors or agents change.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use vigilmon_common::decide::AgentStatus;
use vigilmon_common::fleet::pool::{Member, Pool, RECONNECT_GRACE, last_to_leave};
use vigilmon_common::id::{AgentId, Epoch, MonitorId};
use vigilmon_common::identity::AssignmentDigest;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_common::schedule::Placement;
use vigilmon_common::session::assignment::{Assigned, Delta, Position, Snapshot};
use vigilmon_common::time::Time;
use vigilmon_store::{AssignmentSpan, Change, HistoryRecord};

use crate::engine::owner::AgentStatusChange;
use crate::engine::projects::Projects;

/// The scope that covers all shards, all of which this coordinator owns.
const ALL_SHARDS: u64 = 0;

/// The upserted and the removed monitors of each agent.
type Deltas = BTreeMap<AgentId, (Vec<MonitorId>, Vec<MonitorId>)>;

#[derive(Debug, Default)]
struct AgentAssignment {
    region: Option<Region>,
    first_seen: Option<Time>,
    lost_since: Option<Time>,
    /// Until when it is expected to reconnect after its whole region was disconnected.
    awaited_until: Option<Time>,
    revoked: bool,
    /// Monitors that need other capabilities are assigned to other agents.
    capabilities: Vec<String>,
    /// The monitors of its region for which it lacks a capability.
    unsupported: BTreeSet<MonitorId>,
    revision: u64,
    digest: AssignmentDigest,
    /// Ordered for determinism.
    monitors: BTreeMap<MonitorId, (Placement, Time)>,
}

/// The effects of a reassignment.
#[derive(Default)]
pub(crate) struct Reassigned {
    /// To be committed.
    pub(crate) changes: Vec<Change>,
    /// To be sent to the shard owners.
    pub(crate) status_changes: Vec<AgentStatusChange>,
    /// To be sent to the agents.
    pub(crate) deltas: Vec<(AgentId, Delta)>,
}

pub(crate) struct Assignments {
    projects: Projects,
    epoch: Epoch,
    revision: u64,
    agents: BTreeMap<AgentId, AgentAssignment>,
    checked_by: HashMap<MonitorId, Box<[AgentId]>>,
    /// The pool from which all monitors of a region were assigned. Absent if they differ.
    applied: HashMap<Region, Pool>,
    /// False until the assignments are restored, because their spans are already stored.
    records_spans: bool,
}

impl Assignments {
    pub(crate) fn new(epoch: Epoch, revision: u64, projects: Projects) -> Self {
        Self {
            projects,
            epoch,
            revision,
            agents: BTreeMap::new(),
            checked_by: HashMap::new(),
            applied: HashMap::new(),
            records_spans: false,
        }
    }

    /// Adds an agent, or updates its region and disconnection time.
    pub(crate) fn set_agent(&mut self, agent: AgentId, region: &Region, lost: Option<Time>) {
        let revision = self.revision;
        let state = self.agents.entry(agent).or_insert_with(|| AgentAssignment {
            revision,
            ..AgentAssignment::default()
        });
        state.region = Some(region.clone());
        state.lost_since = lost;
        state.awaited_until = None;
    }

    /// Records when a known agent connected for the first time.
    pub(crate) fn set_first_seen(&mut self, agent: AgentId, first_seen: Time) {
        if let Some(state) = self.agents.get_mut(&agent) {
            // The clock may have been set back since the time was stored.
            state.first_seen = Some(state.lost_since.map_or(first_seen, |at| at.min(first_seen)));
        }
    }

    /// Marks an agent as connected. If it is the first to return after its whole region was
    /// disconnected, the others are awaited.
    pub(super) fn connect(&mut self, agent: AgentId, region: &Region, now: Time) {
        let members = self.members_by_region(now).remove(region);
        let last = last_to_leave(&members.unwrap_or_default());
        if last.contains(&agent) {
            for other in &last {
                if let Some(state) = self.agents.get_mut(other) {
                    state.awaited_until = Some(now + RECONNECT_GRACE);
                }
            }
        }
        let is_new = !self.agents.contains_key(&agent);
        self.set_agent(agent, region, None);
        if is_new {
            self.set_first_seen(agent, now);
        }
    }

    pub(super) fn is_assigned(&self, agent: AgentId, monitor: &MonitorId) -> bool {
        let state = self.agents.get(&agent);
        state.is_some_and(|state| state.monitors.contains_key(monitor))
    }

    /// Whether a disconnected agent is expected to reconnect shortly.
    pub(super) fn is_awaited(&self, agent: AgentId, now: Time) -> bool {
        let state = self.agents.get(&agent);
        state.is_some_and(|state| state.awaited_until > Some(now))
    }

    /// Removes an agent that has no monitors.
    pub(super) fn remove(&mut self, agent: AgentId) {
        self.agents.remove(&agent);
    }

    /// The regions whose agents have changed since all of their monitors were assigned, sorted.
    pub(super) fn outdated_regions(&self, now: Time) -> Vec<Region> {
        let mut pools = self.pools(now);
        pools.retain(|region, pool| self.applied.get(region) != Some(pool));
        pools.into_keys().collect()
    }

    /// Restores the assignments at startup. `monitors` must be the monitors of all projects.
    pub(crate) fn reassign_all(
        &mut self,
        monitors: &[Arc<CompactMonitor>],
        now: Time,
    ) -> Reassigned {
        let reassigned = self.reassign(monitors, &[], now);
        self.applied = self.pools(now).into_iter().collect();
        self.records_spans = true;
        reassigned
    }

    /// Whether the monitor is assigned to at least one agent.
    pub(crate) fn has_agent(&self, monitor: MonitorId) -> bool {
        let agents = self.checked_by.get(&monitor);
        agents.is_some_and(|agents| !agents.is_empty())
    }

    /// Reassigns `monitors`, which must be all the monitors of `region`.
    pub(super) fn reassign_region<'a>(
        &mut self,
        region: &Region,
        monitors: impl IntoIterator<Item = &'a Arc<CompactMonitor>>,
        now: Time,
    ) -> Reassigned {
        let reassigned = self.reassign(monitors, &[], now);
        if let Some(pool) = self.pools(now).remove(region) {
            self.applied.insert(region.clone(), pool);
        }
        reassigned
    }

    /// Sets a known agent's capabilities for the next reassignment. Returns whether they changed.
    pub(crate) fn set_capabilities(&mut self, agent: AgentId, capabilities: &[String]) -> bool {
        let Some(state) = self.agents.get_mut(&agent) else {
            return false;
        };
        let has_changed = state.capabilities != capabilities;
        state.capabilities = capabilities.to_vec();
        has_changed
    }

    /// Shifts all timestamps after a wall clock change, which preserves disconnection durations.
    pub(crate) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            projects: _,
            epoch: _,
            revision: _,
            agents,
            checked_by: _,
            // These are only compared with the current pools, and a difference reassigns.
            applied: _,
            records_spans: _,
        } = self;
        for state in agents.values_mut() {
            let AgentAssignment {
                region: _,
                first_seen,
                lost_since,
                awaited_until,
                revoked: _,
                capabilities: _,
                unsupported: _,
                revision: _,
                digest: _,
                // The time of an assignment is history.
                monitors: _,
            } = state;
            for at in [first_seen, lost_since, awaited_until] {
                *at = at.map(|at| at.moved(by_millis));
            }
        }
    }

    /// Marks an agent as revoked. The next reassignment moves its monitors.
    pub(crate) fn revoke(&mut self, agent: AgentId) {
        if let Some(state) = self.agents.get_mut(&agent) {
            state.revoked = true;
        }
    }

    /// An agent's complete assignment.
    pub(crate) fn snapshot(&self, agent: AgentId) -> Snapshot {
        let Some(state) = self.agents.get(&agent) else {
            let position = self.position(self.revision, AssignmentDigest::EMPTY);
            return Snapshot {
                position,
                monitors: Vec::new(),
            };
        };
        let monitors = state
            .monitors
            .values()
            .map(|(a, _)| Assigned::from(a.assignment()))
            .collect();
        Snapshot {
            position: self.position(state.revision, state.digest),
            monitors,
        }
    }

    pub(super) fn region_of(&self, agent: AgentId) -> Option<&Region> {
        self.agents.get(&agent)?.region.as_ref()
    }

    /// The number of monitors assigned to an agent.
    pub(crate) fn count(&self, agent: AgentId) -> usize {
        self.agents
            .get(&agent)
            .map_or(0, |state| state.monitors.len())
    }

    pub(crate) fn revision_of(&self, agent: AgentId) -> u64 {
        self.agents
            .get(&agent)
            .map_or(self.revision, |state| state.revision)
    }

    /// A change to `status` for each of the agent's monitors.
    pub(crate) fn statuses(&self, agent: AgentId, status: AgentStatus) -> Vec<AgentStatusChange> {
        let Some(state) = self.agents.get(&agent) else {
            return Vec::new();
        };
        let Some(region) = &state.region else {
            return Vec::new();
        };
        let moved = |&monitor: &MonitorId| AgentStatusChange {
            monitor,
            agent,
            region: region.clone(),
            status,
        };
        state.monitors.keys().map(moved).collect()
    }

    /// Assigns the current versions of `monitors` to the current agents, and unassigns `removed`.
    pub(crate) fn reassign<'a>(
        &mut self,
        monitors: impl IntoIterator<Item = &'a Arc<CompactMonitor>>,
        removed: &[MonitorId],
        now: Time,
    ) -> Reassigned {
        let by_region = self.pools(now);
        self.applied
            .retain(|region, pool| by_region.get(region) == Some(pool));
        let mut out = Reassigned::default();
        let mut deltas: Deltas = BTreeMap::new();
        for monitor in monitors {
            self.record_unsupported(monitor);
            let desired = self.desired_placements(monitor, &by_region);
            self.reconcile(monitor.id, desired, now, &mut out, &mut deltas);
        }
        for &monitor in removed {
            self.reconcile(monitor, BTreeMap::new(), now, &mut out, &mut deltas);
            self.checked_by.remove(&monitor);
            for state in self.agents.values_mut() {
                state.unsupported.remove(&monitor);
            }
        }
        self.finish_revision(deltas, &mut out);
        out
    }

    fn members_by_region(&self, now: Time) -> BTreeMap<Region, Vec<Member>> {
        let mut members: BTreeMap<Region, Vec<Member>> = BTreeMap::new();
        for (&agent, state) in self.agents.iter().filter(|(_, state)| !state.revoked) {
            if let Some(region) = &state.region {
                members.entry(region.clone()).or_default().push(Member {
                    agent,
                    first_seen: state.first_seen.unwrap_or(Time::EPOCH),
                    lost_since: state.lost_since,
                    awaited: self.is_awaited(agent, now),
                });
            }
        }
        members
    }

    fn pools(&self, now: Time) -> BTreeMap<Region, Pool> {
        self.members_by_region(now)
            .into_iter()
            .map(|(region, members)| (region, Pool::new(&members, now)))
            .collect()
    }

    pub(super) fn unsupported(&self, agent: AgentId) -> impl Iterator<Item = MonitorId> {
        self.agents
            .get(&agent)
            .into_iter()
            .flat_map(|state| &state.unsupported)
            .copied()
    }

    fn record_unsupported(&mut self, monitor: &CompactMonitor) {
        let spec = &monitor.spec;
        for state in self.agents.values_mut() {
            let region = state.region.as_ref().filter(|it| spec.regions.contains(it));
            let missing = region.and_then(|region| {
                let public_only = self.projects.is_public_only(monitor.project, region);
                spec.missing_capability(public_only, &state.capabilities)
            });
            match missing {
                Some(_) => state.unsupported.insert(monitor.id),
                None => state.unsupported.remove(&monitor.id),
            };
        }
    }

    /// The agents that should check a monitor, with their placements.
    fn desired_placements(
        &self,
        monitor: &Arc<CompactMonitor>,
        by_region: &BTreeMap<Region, Pool>,
    ) -> BTreeMap<AgentId, (Region, Placement)> {
        let mut desired = BTreeMap::new();
        if monitor.paused {
            return desired;
        }
        for region in &monitor.spec.regions {
            let Some(pool) = by_region.get(region) else {
                continue;
            };
            let public_only = self.projects.is_public_only(monitor.project, region);
            let is_able = |agent| !self.agents[&agent].unsupported.contains(&monitor.id);
            let mut chosen = pool.choose(monitor.id, is_able);
            // The first replica checks at the region's scheduled time, which determines the
            // detection time.
            chosen.sort_by_key(|&agent| !pool.is_active(agent));
            let replicas = u16::try_from(chosen.len()).unwrap_or(u16::MAX);
            for (replica, agent) in (0..).zip(chosen) {
                let placement = Placement::of(monitor, region, (replica, replicas), public_only);
                desired.extend(placement.map(|placement| (agent, (region.clone(), placement))));
            }
        }
        desired
    }

    /// Moves a monitor to the `desired` agents.
    fn reconcile(
        &mut self,
        monitor: MonitorId,
        desired: BTreeMap<AgentId, (Region, Placement)>,
        now: Time,
        out: &mut Reassigned,
        deltas: &mut Deltas,
    ) {
        self.withdraw(monitor, &desired, now, out, deltas);
        let checked_by = desired.keys().copied().collect();
        self.checked_by.insert(monitor, checked_by);
        self.assign(monitor, desired, now, out, deltas);
    }

    /// Unassigns a monitor from the agents that are not in `desired`.
    fn withdraw(
        &mut self,
        monitor: MonitorId,
        desired: &BTreeMap<AgentId, (Region, Placement)>,
        now: Time,
        out: &mut Reassigned,
        deltas: &mut Deltas,
    ) {
        let former = self.checked_by.remove(&monitor).unwrap_or_default();
        for agent in former.iter().filter(|a| !desired.contains_key(a)) {
            let Some(state) = self.agents.get_mut(agent) else {
                continue;
            };
            let Some((previous, from)) = state.monitors.remove(&monitor) else {
                continue;
            };
            state.digest.remove(monitor, previous.spec_hash());
            let region = state.region.clone();
            let status = if state.revoked {
                AgentStatus::Revoked
            } else {
                AgentStatus::Unassigned
            };
            deltas.entry(*agent).or_default().1.push(monitor);
            let Some(region) = region else { continue };
            out.changes
                .push(span(&previous, *agent, &region, from, Some(now)));
            out.status_changes.push(AgentStatusChange {
                monitor,
                agent: *agent,
                region,
                status,
            });
        }
    }

    /// Assigns a monitor to the `desired` agents that lack its current version.
    fn assign(
        &mut self,
        monitor: MonitorId,
        desired: BTreeMap<AgentId, (Region, Placement)>,
        now: Time,
        out: &mut Reassigned,
        deltas: &mut Deltas,
    ) {
        for (agent, (region, placement)) in desired {
            let Some(state) = self.agents.get_mut(&agent) else {
                continue;
            };
            let existing = match state.monitors.get_mut(&monitor) {
                Some((previous, _)) if previous.spec_hash() == placement.spec_hash() => {
                    // Releases the previous version of the monitor.
                    *previous = placement;
                    continue;
                }
                existing => existing.cloned(),
            };
            let mut from = now;
            if let Some((previous, since)) = &existing {
                state.digest.remove(monitor, previous.spec_hash());
                if previous.interval() == placement.interval() {
                    from = *since;
                } else {
                    out.changes
                        .push(span(previous, agent, &region, *since, Some(now)));
                }
            }
            if from == now && self.records_spans {
                out.changes
                    .push(span(&placement, agent, &region, now, None));
            }
            state.digest.add(monitor, placement.spec_hash());
            let status = state
                .lost_since
                .map_or(AgentStatus::Connected, AgentStatus::Lost);
            deltas.entry(agent).or_default().0.push(monitor);
            state.monitors.insert(monitor, (placement, from));
            if existing.is_none() {
                out.status_changes.push(AgentStatusChange {
                    monitor,
                    agent,
                    region,
                    status,
                });
            }
        }
    }

    /// Allocates one new revision, and builds the delta of each agent whose assignment changed.
    fn finish_revision(&mut self, deltas: Deltas, out: &mut Reassigned) {
        if deltas.is_empty() {
            return;
        }
        self.revision += 1;
        out.changes.push(Change::SetRevision(self.revision));
        for (agent, (upserts, removes)) in deltas {
            let Some(state) = self.agents.get_mut(&agent) else {
                continue;
            };
            let prev_revision = state.revision;
            state.revision = self.revision;
            let state = &self.agents[&agent];
            let position = self.position(self.revision, state.digest);
            let upserts = upserts
                .iter()
                .map(|id| state.monitors[id].0.assignment().into());
            let delta = Delta::new(position, prev_revision, upserts, removes);
            out.deltas.push((agent, delta));
        }
    }

    const fn position(&self, revision: u64, digest: AssignmentDigest) -> Position {
        Position {
            scope: ALL_SHARDS,
            epoch: self.epoch,
            revision,
            digest,
        }
    }
}

fn span(
    placement: &Placement,
    agent: AgentId,
    region: &Region,
    from: Time,
    until: Option<Time>,
) -> Change {
    Change::Record(HistoryRecord::Span(AssignmentSpan {
        monitor: placement.monitor_id(),
        agent,
        region: region.clone(),
        interval: placement.interval(),
        from,
        until,
    }))
}
