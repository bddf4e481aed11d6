//! Reconstructs what happened to a monitor apart from its results: assignments, pauses, edits of the
//! interval and the regions, and quarantines.
//!
//! Earlier versions of a monitor are not stored, so edits are inferred from its assignments to agents.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::monitor::Monitor;
use vigilmon_model::monitor::draft::REGIONS_MAX;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use crate::incident::{Incident, Subject};

/// A period in which an agent was assigned to check the monitor.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Assignment {
    pub agent: AgentId,
    pub region: Region,
    /// The monitor's interval during the period.
    pub interval: Duration,
    pub from: Time,
    /// The end of the period, if one was recorded.
    pub until: Option<Time>,
}

/// The settings that affect decisions but are not part of the policy.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Settings {
    pub(super) paused: bool,
    pub(super) interval: Duration,
    /// Sorted, and never empty.
    pub(super) regions: Vec<Region>,
}

#[derive(Debug)]
pub(super) enum Change {
    Assigned(AgentId, Region),
    Unassigned(AgentId),
    Edited(Settings),
    /// All regions that are quarantined from now on.
    Quarantined(Vec<Region>),
}

/// The changes that have not been applied yet, oldest first.
#[derive(Debug)]
pub(super) struct Timeline(VecDeque<(Time, Change)>);

impl Timeline {
    pub(super) fn new(
        monitor: &Monitor,
        assignments: &[Assignment],
        incidents: &[Arc<Incident>],
    ) -> Self {
        let mut changes = assignment_changes(monitor, assignments);
        changes.extend(quarantine_changes(incidents));
        changes.sort_by_key(|(at, _)| *at);
        Self(changes.into())
    }

    pub(super) fn pop_due(&mut self, now: Time) -> Option<(Time, Change)> {
        self.0.front().filter(|(at, _)| *at <= now)?;
        self.0.pop_front()
    }
}

fn assignment_changes(monitor: &Monitor, assignments: &[Assignment]) -> Vec<(Time, Change)> {
    let mut edges = Vec::new();
    for assignment in assignments
        .iter()
        .filter(|assignment| assignment.until != Some(assignment.from))
    {
        edges.push((assignment.from, true, assignment));
        edges.extend(assignment.until.map(|until| (until, false, assignment)));
    }
    edges.sort_by_key(|&(at, starts, _)| (at, starts));

    let memberships = memberships(monitor, assignments);
    let mut intervals = BTreeMap::new();
    let (mut changes, mut previous) = (Vec::new(), None);
    for group in edges.chunk_by(|a, b| a.0 == b.0) {
        let at = group[0].0;
        for &(_, starts, assignment) in group {
            match starts {
                true => intervals.insert(assignment.agent, assignment.interval),
                false => intervals.remove(&assignment.agent),
            };
        }
        let latest = group.iter().rfind(|(_, starts, _)| *starts);
        let interval = latest.map(|(_, _, assignment)| assignment.interval);
        let interval = interval.or_else(|| intervals.values().next().copied());
        let settings = Settings {
            // A pause is an edit. After the last edit, no agents means that all were revoked.
            paused: intervals.is_empty() && at <= monitor.updated_at,
            interval: interval.unwrap_or(monitor.spec.interval),
            regions: regions_at(at, monitor, &memberships),
        };
        if previous.as_ref() != Some(&settings) {
            previous = Some(settings.clone());
            changes.push((at, Change::Edited(settings)));
        }
        for &(_, starts, assignment) in group {
            if starts {
                changes.push((
                    at,
                    Change::Assigned(assignment.agent, assignment.region.clone()),
                ));
            } else if !intervals.contains_key(&assignment.agent) {
                changes.push((at, Change::Unassigned(assignment.agent)));
            }
        }
    }
    changes
}

/// From when and until when each region belonged to the monitor. A region that is temporarily without
/// agents still counts toward the quorum, so gaps between its assignments are ignored.
fn memberships(monitor: &Monitor, assignments: &[Assignment]) -> BTreeMap<Region, (Time, Time)> {
    let mut memberships: BTreeMap<Region, (Time, Time)> = BTreeMap::new();
    for assignment in assignments {
        let (from, until) = (assignment.from, assignment.until.unwrap_or(assignment.from));
        let known = memberships
            .entry(assignment.region.clone())
            .or_insert((from, until));
        *known = (known.0.min(from), known.1.max(until));
    }
    for region in &monitor.spec.regions {
        let first = memberships.get(region).map(|&(from, _)| from);
        // If its first agent came after the last edit, nothing shows when the region was added.
        let added = first.filter(|&from| from <= monitor.updated_at);
        let membership = (added.unwrap_or(Time::EPOCH), Time::FAR_FUTURE);
        memberships.insert(region.clone(), membership);
    }
    memberships
}

fn regions_at(
    at: Time,
    monitor: &Monitor,
    memberships: &BTreeMap<Region, (Time, Time)>,
) -> Vec<Region> {
    let members = memberships.iter();
    let members = members.filter(|(_, (from, until))| (*from..*until).contains(&at));
    let regions: Vec<Region> = members.map(|(region, _)| region.clone()).collect();
    match at < monitor.updated_at && (1..=REGIONS_MAX).contains(&regions.len()) {
        true => regions,
        false => monitor.spec.regions.clone(),
    }
}

fn quarantine_changes(incidents: &[Arc<Incident>]) -> Vec<(Time, Change)> {
    let mut edges = Vec::new();
    for incident in incidents {
        let is_system = matches!(incident.subject, Subject::System(_));
        if is_system && incident.reason.code == ReasonCode::RegionQuarantined {
            // The incident of a blind region has the same code, but lists no region.
            for region in &incident.affected_regions {
                edges.push((incident.decided_at, true, region));
                edges.extend(incident.resolved_at.map(|at| (at, false, region)));
            }
        }
    }
    edges.sort_by_key(|&(at, starts, _)| (at, !starts));
    let mut quarantined: Vec<Region> = Vec::new();
    let mut changes = Vec::new();
    for (at, starts, region) in edges {
        if starts {
            quarantined.push(region.clone());
        } else if let Some(index) = quarantined.iter().position(|other| other == region) {
            quarantined.swap_remove(index);
        }
        changes.push((at, Change::Quarantined(quarantined.clone())));
    }
    changes
}
