//! Selects incidents by subject, status and period.

use std::collections::{BTreeMap, HashSet};

use vigilmon_model::id::MonitorId;
use vigilmon_model::name::has_labels;
use vigilmon_model::time::Time;

use super::{Incident, IncidentStatus, Subject};

/// The conditions that an incident must meet. The default matches every incident.
#[derive(Clone, Debug, Default)]
pub struct IncidentFilter {
    /// The monitor or heartbeat.
    pub monitor: Option<MonitorId>,
    /// Labels that the monitor or heartbeat had during the incident, unless it is in `labeled`.
    pub labels: BTreeMap<String, String>,
    /// The monitors and heartbeats that have all of `labels` now.
    pub labeled: HashSet<MonitorId>,
    /// The accepted statuses. If empty, all are accepted.
    pub statuses: Vec<IncidentStatus>,
    /// Excludes resolved incidents, whatever `statuses` contains.
    pub open_only: bool,
    /// The start of a period that the incident must overlap.
    pub since: Option<Time>,
    /// The exclusive end of that period.
    pub until: Option<Time>,
}

impl IncidentFilter {
    /// Whether the incident meets all conditions.
    #[must_use]
    pub fn matches(&self, incident: &Incident) -> bool {
        self.accepts(incident.status)
            && self.matches_subject(&incident.subject)
            && self.overlaps(incident.started_at, incident.ended_at)
    }

    /// Whether incidents with this status can match.
    #[must_use]
    pub fn accepts(&self, status: IncidentStatus) -> bool {
        (self.statuses.is_empty() || self.statuses.contains(&status))
            && !(self.open_only && status == IncidentStatus::Resolved)
    }

    /// Whether an incident with this subject can match.
    #[must_use]
    pub fn matches_subject(&self, subject: &Subject) -> bool {
        match subject {
            Subject::Monitor(details) => {
                self.monitor.is_none_or(|id| id == details.id)
                    && (self.labeled.contains(&details.id)
                        || has_labels(&details.labels, &self.labels))
            }
            Subject::System(_) => self.monitor.is_none() && self.labels.is_empty(),
        }
    }

    /// Whether the period overlaps an incident with this start and end.
    #[must_use]
    pub fn overlaps(&self, start: Time, end: Option<Time>) -> bool {
        // An incident without a duration belongs to the period in which it started.
        let reaches = |since| start >= since || end.is_none_or(|end| end > since);
        self.since.is_none_or(reaches) && self.until.is_none_or(|until| start < until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incident::{MonitorDetails, Resolution, Scope};
    use vigilmon_model::id::{IncidentId, ProjectId};
    use vigilmon_model::monitor::Severity;
    use vigilmon_model::outcome::{Reason, ReasonCode};

    const MONITOR: MonitorId = MonitorId::from_bytes([1; 16]);

    fn team(name: &str) -> BTreeMap<String, String> {
        [("team".to_owned(), name.to_owned())].into()
    }

    fn incident(start: i64, end: Option<i64>) -> Incident {
        let details = MonitorDetails {
            id: MONITOR,
            name: "api".to_owned(),
            kind: "http".to_owned(),
            target: String::new(),
            invert: false,
            labels: team("web"),
            annotations: Default::default(),
            project: ProjectId::DEFAULT,
        };
        let start = Time::from_secs(start);
        let mut incident = Incident::new(
            IncidentId::from_bytes([2; 16]),
            Scope::Global,
            Severity::Critical,
            Subject::Monitor(details),
            Reason::new(ReasonCode::HeartbeatMissed, ""),
            start,
            start,
        );
        if let Some(end) = end.map(Time::from_secs) {
            incident.end(Resolution::Recovered, end, end);
        }
        incident
    }

    #[test]
    fn an_incident_matches_every_period_that_it_overlaps() {
        let filter = IncidentFilter {
            since: Some(Time::from_secs(10)),
            until: Some(Time::from_secs(20)),
            ..IncidentFilter::default()
        };
        for (start, end, expected) in [
            (0, Some(10), false),
            (0, Some(11), true),
            (0, Some(30), true),
            (0, None, true),
            (10, Some(10), true),
            (19, Some(30), true),
            (20, None, false),
        ] {
            let matches = filter.matches(&incident(start, end));
            assert_eq!(matches, expected, "{start} to {end:?}");
        }
    }

    #[test]
    fn both_recorded_and_current_labels_match() {
        let matches = |name, labeled: &[MonitorId]| {
            let filter = IncidentFilter {
                labels: team(name),
                labeled: labeled.iter().copied().collect(),
                ..IncidentFilter::default()
            };
            filter.matches(&incident(0, None))
        };
        assert!(matches("web", &[]));
        assert!(matches("db", &[MONITOR]));
        assert!(!matches("db", &[]));
    }
}
