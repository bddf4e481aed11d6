//! Who checks what: the assignments of all agents, their revisions and digests, and what changes
//! in them when monitors or agents come and go.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use vigilmon_common::decide::AgentStatus;
use vigilmon_common::fleet::pool::{Member, Pool, RECONNECT_GRACE, last_to_leave};
use vigilmon_common::id::{AgentId, Epoch, MonitorId};
use vigilmon_common::identity::AssignmentDigest;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::Region;
use vigilmon_common::schedule::Placement;
use vigilmon_common::session::assignment::{Assigned, Delta, Position, Snapshot};
use vigilmon_common::time::Time;

use crate::engine::owner::AgentStatusChange;
use crate::engine::projects::Projects;
use crate::store::{AssignmentSpan, Change, HistoryRecord};

/// Every shard: this coordinator owns all.
const ALL_SHARDS: u64 = 0;

/// What each agent gets and loses.
type Deltas = BTreeMap<AgentId, (Vec<MonitorId>, Vec<MonitorId>)>;

#[derive(Debug, Default)]
struct Of {
    region: Option<Region>,
    first_seen: Option<Time>,
    lost_since: Option<Time>,
    /// Until when it is expected to reconnect after its whole region was disconnected.
    awaited_until: Option<Time>,
    revoked: bool,
    /// What it can do; monitors that need more go to others.
    capabilities: Vec<String>,
    /// The monitors of its region for which it lacks a capability.
    unsupported: BTreeSet<MonitorId>,
    revision: u64,
    digest: AssignmentDigest,
    /// Ordered, so that the same events have the same effects.
    set: BTreeMap<MonitorId, (Placement, Time)>,
}

/// What a change of assignments brings.
#[derive(Default)]
pub(crate) struct Reassigned {
    /// To be committed.
    pub(crate) changes: Vec<Change>,
    /// To be told to shard owners.
    pub(crate) moved: Vec<AgentStatusChange>,
    /// To be told to agents.
    pub(crate) deltas: Vec<(AgentId, Delta)>,
}

/// See the module.
pub(crate) struct Assignments {
    projects: Projects,
    epoch: Epoch,
    revision: u64,
    agents: BTreeMap<AgentId, Of>,
    checked_by: HashMap<MonitorId, Vec<AgentId>>,
    /// The pool from which all monitors of a region were assigned. Absent if they differ.
    applied: HashMap<Region, Pool>,
}

impl Assignments {
    /// Nobody checks anything yet.
    pub(crate) fn new(epoch: Epoch, revision: u64, projects: Projects) -> Self {
        Self {
            projects,
            epoch,
            revision,
            agents: BTreeMap::new(),
            checked_by: HashMap::new(),
            applied: HashMap::new(),
        }
    }

    /// An agent is known, or stands otherwise than before.
    pub(crate) fn set_agent(&mut self, agent: AgentId, region: &Region, lost: Option<Time>) {
        let revision = self.revision;
        let of = self.agents.entry(agent).or_insert_with(|| Of {
            revision,
            ..Of::default()
        });
        of.region = Some(region.clone());
        of.lost_since = lost;
        of.awaited_until = None;
    }

    /// Records when a known agent connected for the first time.
    pub(crate) fn set_first_seen(&mut self, agent: AgentId, first_seen: Time) {
        if let Some(of) = self.agents.get_mut(&agent) {
            // The clock may have been set back since the time was stored.
            of.first_seen = Some(of.lost_since.map_or(first_seen, |at| at.min(first_seen)));
        }
    }

    /// Marks an agent as connected. If it is the first to return after its whole region was
    /// disconnected, the others are awaited.
    pub(super) fn connect(&mut self, agent: AgentId, region: &Region, now: Time) {
        let members = self.members_by_region(now).remove(region);
        let last = last_to_leave(&members.unwrap_or_default());
        if last.contains(&agent) {
            for other in &last {
                if let Some(of) = self.agents.get_mut(other) {
                    of.awaited_until = Some(now + RECONNECT_GRACE);
                }
            }
        }
        let is_new = !self.agents.contains_key(&agent);
        self.set_agent(agent, region, None);
        if is_new {
            self.set_first_seen(agent, now);
        }
    }

    /// Whether a disconnected agent is expected to reconnect shortly.
    pub(super) fn is_awaited(&self, agent: AgentId, now: Time) -> bool {
        let of = self.agents.get(&agent);
        of.is_some_and(|of| of.awaited_until > Some(now))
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

    /// Reassigns `monitors`, which must be the monitors of all projects.
    pub(crate) fn reassign_all(&mut self, monitors: &[Arc<Monitor>], now: Time) -> Reassigned {
        let reassigned = self.reassign(monitors, &[], now);
        self.applied = self.pools(now).into_iter().collect();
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
        monitors: impl IntoIterator<Item = &'a Arc<Monitor>>,
        now: Time,
    ) -> Reassigned {
        let reassigned = self.reassign(monitors, &[], now);
        if let Some(pool) = self.pools(now).remove(region) {
            self.applied.insert(region.clone(), pool);
        }
        reassigned
    }

    /// What a known agent can do; says whether that changed. The next reassignment goes by it.
    pub(crate) fn set_capabilities(&mut self, agent: AgentId, capabilities: &[String]) -> bool {
        let Some(of) = self.agents.get_mut(&agent) else {
            return false;
        };
        let changes = of.capabilities != capabilities;
        of.capabilities = capabilities.to_vec();
        changes
    }

    /// The wall clock was set forward by so many milliseconds: agents are lost for as long as before.
    pub(crate) fn clock_set(&mut self, by_millis: i64) {
        for of in self.agents.values_mut() {
            for at in [
                &mut of.first_seen,
                &mut of.lost_since,
                &mut of.awaited_until,
            ] {
                *at = at.map(|at| at.moved(by_millis));
            }
        }
    }

    /// An agent may not come back; the next reassignment takes its monitors away.
    pub(crate) fn revoke(&mut self, agent: AgentId) {
        if let Some(of) = self.agents.get_mut(&agent) {
            of.revoked = true;
        }
    }

    /// What an agent has to check, whole.
    pub(crate) fn snapshot(&self, agent: AgentId) -> Snapshot {
        let Some(of) = self.agents.get(&agent) else {
            let position = self.position(self.revision, AssignmentDigest::EMPTY);
            return Snapshot {
                position,
                monitors: Vec::new(),
            };
        };
        let monitors = of
            .set
            .values()
            .map(|(a, _)| Assigned::from(a.assignment()))
            .collect();
        Snapshot {
            position: self.position(of.revision, of.digest),
            monitors,
        }
    }

    pub(super) fn region_of(&self, agent: AgentId) -> Option<&Region> {
        self.agents.get(&agent)?.region.as_ref()
    }

    /// How many monitors an agent has to check.
    pub(crate) fn count(&self, agent: AgentId) -> usize {
        self.agents.get(&agent).map_or(0, |of| of.set.len())
    }

    /// The revision of an agent's assignment.
    pub(crate) fn revision_of(&self, agent: AgentId) -> u64 {
        self.agents
            .get(&agent)
            .map_or(self.revision, |of| of.revision)
    }

    /// The monitors of an agent, each with the status that it has now.
    pub(crate) fn statuses(&self, agent: AgentId, status: AgentStatus) -> Vec<AgentStatusChange> {
        let Some(of) = self.agents.get(&agent) else {
            return Vec::new();
        };
        let Some(region) = &of.region else {
            return Vec::new();
        };
        let moved = |&monitor: &MonitorId| AgentStatusChange {
            monitor,
            agent,
            region: region.clone(),
            status,
        };
        of.set.keys().map(moved).collect()
    }

    /// Deals out these monitors anew, by the agents as they stand. `monitors` are as they are now;
    /// `gone` are no longer to be checked by anybody.
    pub(crate) fn reassign<'a>(
        &mut self,
        monitors: impl IntoIterator<Item = &'a Arc<Monitor>>,
        gone: &[MonitorId],
        now: Time,
    ) -> Reassigned {
        let by_region = self.pools(now);
        self.applied
            .retain(|region, pool| by_region.get(region) == Some(pool));
        let mut out = Reassigned::default();
        let mut deltas: Deltas = BTreeMap::new();
        for monitor in monitors {
            self.record_unsupported(monitor);
            let wanted = self.wanted(monitor, &by_region);
            self.deal(monitor.id, wanted, now, &mut out, &mut deltas);
        }
        for &monitor in gone {
            self.deal(monitor, BTreeMap::new(), now, &mut out, &mut deltas);
            self.checked_by.remove(&monitor);
            for of in self.agents.values_mut() {
                of.unsupported.remove(&monitor);
            }
        }
        self.number(deltas, &mut out);
        out
    }

    fn members_by_region(&self, now: Time) -> BTreeMap<Region, Vec<Member>> {
        let mut members: BTreeMap<Region, Vec<Member>> = BTreeMap::new();
        for (&agent, of) in self.agents.iter().filter(|(_, of)| !of.revoked) {
            if let Some(region) = &of.region {
                members.entry(region.clone()).or_default().push(Member {
                    agent,
                    first_seen: of.first_seen.unwrap_or(Time::EPOCH),
                    lost_since: of.lost_since,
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
            .flat_map(|of| &of.unsupported)
            .copied()
    }

    fn record_unsupported(&mut self, monitor: &Monitor) {
        let spec = &monitor.spec;
        for of in self.agents.values_mut() {
            let region = of.region.as_ref().filter(|it| spec.regions.contains(it));
            let missing = region.and_then(|region| {
                let public_only = self.projects.is_public_only(monitor.project, region);
                spec.missing_capability(public_only, &of.capabilities)
            });
            match missing {
                Some(_) => of.unsupported.insert(monitor.id),
                None => of.unsupported.remove(&monitor.id),
            };
        }
    }

    /// Who should check a monitor, and how.
    fn wanted(
        &self,
        monitor: &Arc<Monitor>,
        by_region: &BTreeMap<Region, Pool>,
    ) -> BTreeMap<AgentId, (Region, Placement)> {
        let mut wanted = BTreeMap::new();
        if monitor.paused {
            return wanted;
        }
        let meaning = monitor.spec.meaning();
        for region in &monitor.spec.regions {
            let Some(pool) = by_region.get(region) else {
                continue;
            };
            let public_only = self.projects.is_public_only(monitor.project, region);
            let is_able = |agent| !self.agents[&agent].unsupported.contains(&monitor.id);
            let mut chosen = pool.choose(monitor.id, is_able);
            // The first replica has the region's slot, on which the detection time depends.
            chosen.sort_by_key(|&agent| !pool.is_active(agent));
            let replicas = u16::try_from(chosen.len()).unwrap_or(u16::MAX);
            for (replica, agent) in (0..).zip(chosen) {
                let placement =
                    Placement::new(monitor, meaning, region, (replica, replicas), public_only);
                wanted.extend(placement.map(|placement| (agent, (region.clone(), placement))));
            }
        }
        wanted
    }

    /// Brings one monitor to the agents that are wanted for it.
    fn deal(
        &mut self,
        monitor: MonitorId,
        wanted: BTreeMap<AgentId, (Region, Placement)>,
        now: Time,
        out: &mut Reassigned,
        deltas: &mut Deltas,
    ) {
        self.withdraw(monitor, &wanted, now, out, deltas);
        let checked_by = wanted.keys().copied().collect();
        self.checked_by.insert(monitor, checked_by);
        self.hand_over(monitor, wanted, now, out, deltas);
    }

    /// Takes one monitor from the agents that are no longer wanted for it.
    fn withdraw(
        &mut self,
        monitor: MonitorId,
        wanted: &BTreeMap<AgentId, (Region, Placement)>,
        now: Time,
        out: &mut Reassigned,
        deltas: &mut Deltas,
    ) {
        let former = self.checked_by.remove(&monitor).unwrap_or_default();
        for agent in former.iter().filter(|a| !wanted.contains_key(a)) {
            let Some(of) = self.agents.get_mut(agent) else {
                continue;
            };
            let Some((was, from)) = of.set.remove(&monitor) else {
                continue;
            };
            of.digest.remove(monitor, was.spec_hash());
            let region = of.region.clone();
            let status = if of.revoked {
                AgentStatus::Revoked
            } else {
                AgentStatus::Unassigned
            };
            deltas.entry(*agent).or_default().1.push(monitor);
            let Some(region) = region else { continue };
            out.changes
                .push(span(&was, *agent, &region, from, Some(now)));
            out.moved.push(AgentStatusChange {
                monitor,
                agent: *agent,
                region,
                status,
            });
        }
    }

    /// Brings one monitor, as it is now, to the agents that do not have it so.
    fn hand_over(
        &mut self,
        monitor: MonitorId,
        wanted: BTreeMap<AgentId, (Region, Placement)>,
        now: Time,
        out: &mut Reassigned,
        deltas: &mut Deltas,
    ) {
        for (agent, (region, placement)) in wanted {
            let Some(of) = self.agents.get_mut(&agent) else {
                continue;
            };
            let had = match of.set.get_mut(&monitor) {
                Some((was, _)) if was.spec_hash() == placement.spec_hash() => {
                    // Releases the previous version of the monitor.
                    *was = placement;
                    continue;
                }
                had => had.cloned(),
            };
            let mut from = now;
            if let Some((was, since)) = &had {
                of.digest.remove(monitor, was.spec_hash());
                if was.interval() == placement.interval() {
                    from = *since;
                } else {
                    out.changes
                        .push(span(was, agent, &region, *since, Some(now)));
                }
            }
            if from == now {
                out.changes
                    .push(span(&placement, agent, &region, now, None));
            }
            of.digest.add(monitor, placement.spec_hash());
            let status = of
                .lost_since
                .map_or(AgentStatus::Connected, AgentStatus::Lost);
            deltas.entry(agent).or_default().0.push(monitor);
            of.set.insert(monitor, (placement, from));
            if had.is_none() {
                out.moved.push(AgentStatusChange {
                    monitor,
                    agent,
                    region,
                    status,
                });
            }
        }
    }

    /// One new revision for all agents whose assignment changed.
    fn number(&mut self, deltas: Deltas, out: &mut Reassigned) {
        if deltas.is_empty() {
            return;
        }
        self.revision += 1;
        out.changes.push(Change::SetRevision(self.revision));
        for (agent, (upserts, removes)) in deltas {
            let Some(of) = self.agents.get_mut(&agent) else {
                continue;
            };
            let prev_revision = of.revision;
            of.revision = self.revision;
            let of = &self.agents[&agent];
            let position = self.position(self.revision, of.digest);
            let upserts = upserts.iter().map(|id| of.set[id].0.assignment().into());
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
        monitor: placement.monitor().id,
        agent,
        region: region.clone(),
        interval: placement.interval(),
        from,
        until,
    }))
}
