//! Groups the monitors that cannot be evaluated into `monitors_unjudged` incidents.
//!
//! A monitor that no agent passes is reported to its [audience](crate::notify::audience), until its next pass. One that
//! a region still passes is reported like any other problem of Vigilmon, so that a healthy site does not page its
//! owners. That incident does not cover a later outage.
//!
//! An open incident never absorbs a monitor, because that would notify nobody. The monitors of an audience that are
//! due share the next incident instead, and a backoff limits how often one opens. An incident is
//! resolved when its last monitor has left it.

use std::collections::BTreeMap;

use vigilmon_model::id::{IncidentId, MonitorId};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::{ABOUT, Unevaluated, last_pass};
use crate::decide::View;
use crate::incident::{AFFECTED_MAX, Incident, Resolution, Subject};

/// The incidents of each reported monitor of one project. A monitor stays in an incident that was resolved manually,
/// or it would be reported again.
#[derive(Debug)]
pub struct Groups {
    /// The monitors that were reported to their audience, and when.
    failing: BTreeMap<MonitorId, (IncidentId, Time)>,
    /// The monitors that were reported while a region still passed them.
    passing: BTreeMap<MonitorId, IncidentId>,
}

impl Groups {
    pub(super) const fn new() -> Self {
        Self {
            failing: BTreeMap::new(),
            passing: BTreeMap::new(),
        }
    }

    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            failing,
            passing: _,
        } = self;
        for (_, reported_at) in failing.values_mut() {
            *reported_at = reported_at.moved(by_millis);
        }
    }

    /// Removes the monitors whose report has ended, and returns the others by incident.
    pub fn remaining<'a>(
        &mut self,
        found: &BTreeMap<MonitorId, Unevaluated>,
        view: impl Fn(MonitorId) -> Option<&'a View>,
        now: Time,
    ) -> BTreeMap<IncidentId, Vec<MonitorId>> {
        self.passing.retain(|id, _| found.contains_key(id));
        self.failing.retain(|&id, (_, reported_at)| {
            found.contains_key(&id)
                && view(id).is_some_and(|view| last_pass(view, now) < Some(*reported_at))
        });
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let failing = self
            .failing
            .iter()
            .map(|(id, (incident, _))| (id, incident));
        for (&monitor, &incident) in failing.chain(&self.passing) {
            groups.entry(incident).or_default().push(monitor);
        }
        groups
    }

    /// Ends the reports for which `is_outdated` holds, given the monitor, its incident and the time of the report.
    pub fn remove_outdated(&mut self, is_outdated: impl Fn(MonitorId, IncidentId, Time) -> bool) {
        self.failing
            .retain(|id, (incident, reported_at)| !is_outdated(*id, *incident, *reported_at));
    }

    /// All monitors of an incident with an audience. The incident itself lists only the first.
    pub fn members(&self, incident: IncidentId) -> impl Iterator<Item = MonitorId> {
        let members = self.failing.iter().filter(move |(_, it)| it.0 == incident);
        members.map(|(id, _)| *id)
    }

    /// Whether the monitor has been reported.
    #[must_use]
    pub fn contains(&self, monitor: MonitorId) -> bool {
        self.failing.contains_key(&monitor) || self.passing.contains_key(&monitor)
    }

    /// Whether the monitor has been reported to its audience since its last pass.
    #[must_use]
    pub fn is_current(&self, monitor: MonitorId, view: &View, now: Time) -> bool {
        let report = self.failing.get(&monitor);
        report.is_some_and(|(_, reported_at)| last_pass(view, now) < Some(*reported_at))
    }

    /// Records that an incident reports a monitor.
    pub fn add(&mut self, incident: &Incident, monitor: MonitorId) {
        if incident.scheduled.has_audience {
            self.failing
                .insert(monitor, (incident.id, incident.decided_at));
        } else {
            self.passing.insert(monitor, incident.id);
        }
    }
}

/// The `resource` field of the open incident with this number. Numbers are reused.
#[must_use]
pub fn resource(number: usize) -> String {
    match number {
        1 => ABOUT.to_owned(),
        _ => format!("{ABOUT}/{number}"),
    }
}

/// Whether an incident reports monitors that cannot be evaluated.
#[must_use]
pub fn is_group(incident: &Incident) -> bool {
    incident.reason.code == ReasonCode::MonitorsUnjudged
}

/// Whether an incident may have more monitors than it lists.
#[must_use]
pub fn is_full(incident: &Incident) -> bool {
    matches!(&incident.subject, Subject::System(details) if details.affected.len() == AFFECTED_MAX)
}

/// Whether an incident from before a restart has reported a monitor whose status dates from `since`.
/// An incident stores only the first names.
#[must_use]
pub fn has_reported(incident: &Incident, name: &str, since: Time) -> bool {
    let Subject::System(details) = &incident.subject else {
        return false;
    };
    let is_listed = details.affected.iter().any(|it| it == name);
    let is_omitted = is_full(incident)
        && details
            .affected
            .last()
            .is_some_and(|last| last.as_str() < name);
    let is_unchanged = since <= incident.decided_at;
    match incident.resolution {
        None => is_listed || (is_omitted && is_unchanged),
        Some(Resolution::Forced) => (is_listed || is_omitted) && is_unchanged,
        Some(_) => false,
    }
}
