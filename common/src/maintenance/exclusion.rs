//! Incidents that a user excluded from uptime, which is the only way to change past maintenance.
//!
//! An exclusion refers to its monitor by ID, because the log does not have every former name. It is
//! not a window, so it is never listed, announced or exported, and it holds no notifications.

use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId, ProjectId};
use vigilmon_model::time::Time;

use super::{MaintenanceLog, RecordKey};
use crate::incident::{Incident, Subject};
use crate::uptime::{Span, outages};

const MILLISECOND: Duration = Duration::from_millis(1);

/// The period of a resolved incident, which counts as maintenance for its monitor or heartbeat.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Exclusion {
    pub monitor: MonitorId,
    pub incident: IncidentId,
    pub period: Span,
    /// The parts of `period` that are excluded, if the incident spanned a clock jump. Otherwise empty.
    pub parts: Vec<Span>,
    pub project: ProjectId,
}

impl Exclusion {
    /// The exclusion of an incident. `None` for a system incident, and for one that is open.
    #[must_use]
    pub fn of(incident: &Incident) -> Option<Self> {
        let Subject::Monitor(details) = &incident.subject else {
            return None;
        };
        // An instantaneous outage counts too, so the period must contain its millisecond.
        let ends = outages(incident).into_iter().map(|it| it.from.moved(1));
        let mut period = Span {
            from: incident.started_at,
            to: ends.fold(incident.ended_at?, Time::max),
        };
        let mut parts = Vec::new();
        if let Some(jumps) = &incident.latest.jumps {
            let mut all = jumps.outages.clone();
            all.add(Span {
                from: jumps.resumed_at,
                to: jumps.ended_at?.max(jumps.resumed_at + MILLISECOND),
            });
            parts.extend(all);
            (period.from, period.to) = (parts.first()?.from, parts.last()?.to);
        }
        Some(Self {
            monitor: details.id,
            incident: incident.id,
            period,
            parts,
            project: details.project,
        })
    }

    /// The key of its record.
    #[must_use]
    pub const fn key(&self) -> RecordKey {
        RecordKey::Exclusion(self.monitor, self.incident)
    }
}

impl MaintenanceLog {
    /// Whether an incident is excluded from uptime.
    #[must_use]
    pub fn is_excluded(&self, incident: &Incident) -> bool {
        match &incident.subject {
            Subject::Monitor(details) => self.exclusions.contains_key(&(details.id, incident.id)),
            Subject::System(_) => false,
        }
    }

    /// The excluded periods of a monitor or heartbeat.
    pub(super) fn excluded(&self, monitor: MonitorId) -> impl Iterator<Item = Span> {
        let [first, last] = [0, u8::MAX].map(|byte| (monitor, IncidentId::from_bytes([byte; 16])));
        self.exclusions.range(first..=last).flat_map(|(_, it)| {
            let whole = it.parts.is_empty().then_some(it.period);
            it.parts.iter().copied().chain(whole)
        })
    }
}
