//! Opens and updates system incidents, which report problems with Vigilmon itself. They involve no
//! votes, and each cause has at most one open incident.

use vigilmon_model::id::{Epoch, ProjectId};
use vigilmon_model::identity::system_incident_id;
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use super::quarantine::is_about_blindness;
use crate::incident::{
    AFFECTED_MAX, Incident, IncidentLog, Resolution, Scope, Subject, SystemDetails,
};

/// The cause of a system incident.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Cause {
    pub code: ReasonCode,
    /// The subject, such as the name of a region or channel.
    pub resource: String,
    /// A one-line description.
    pub summary: String,
    /// The names of the affected objects, worst first. The incident keeps [`AFFECTED_MAX`] of them.
    pub affected: Vec<String>,
    pub since: Time,
    pub project: ProjectId,
}

impl Cause {
    /// The unique key of this cause, such as `region_lost:us-east`.
    #[must_use]
    pub fn key(&self) -> String {
        project_key(self.project, self.code, &self.resource)
    }
}

/// The unique key of a cause, such as `region_lost:us-east`.
#[must_use]
pub fn cause_key(code: ReasonCode, resource: &str) -> String {
    format!("{code}:{resource}")
}

/// The key of a cause in one project. For `default`, this is [`cause_key`].
#[must_use]
pub fn project_key(project: ProjectId, code: ReasonCode, resource: &str) -> String {
    match project.is_default() {
        true => cause_key(code, resource),
        false => format!("{project}/{}", cause_key(code, resource)),
    }
}

#[must_use]
pub fn key_of(incident: &Incident) -> Option<String> {
    match &incident.subject {
        Subject::System(details) => Some(project_key(
            details.project,
            incident.reason.code,
            &details.resource,
        )),
        Subject::Monitor(_) => None,
    }
}

/// Opens a new incident in the cause's log.
pub fn open(incidents: &mut IncidentLog, cause: Cause, epoch: Epoch, now: Time) -> Box<Incident> {
    let id = system_incident_id(epoch, &cause.key(), incidents.next_generation());
    let reason = Reason::new(cause.code, cause.summary.as_str());
    // Checks and other alerts continue despite these, so they wake nobody.
    let severity = match matches!(
        cause.code,
        ReasonCode::ClockOff
            | ReasonCode::CertificateExpiring
            | ReasonCode::NeverPinged
            | ReasonCode::BackupFailing
    ) {
        true => Severity::Warning,
        false => Severity::Critical,
    };
    let mut affected = cause.affected;
    affected.truncate(AFFECTED_MAX);
    let subject = Subject::System(SystemDetails {
        resource: cause.resource,
        summary: cause.summary,
        affected,
        project: cause.project,
    });
    let since = cause.since.min(now);
    let incident = Incident::new(id, Scope::System, severity, subject, reason, since, now);
    incidents.begin(incident, None, now)
}

/// Updates an incident's summary and affected objects without a transition. Returns whether it
/// changed.
pub fn revise(incident: &mut Incident, cause: Cause) -> bool {
    let Subject::System(details) = &mut incident.subject else {
        return false;
    };
    let mut affected = cause.affected;
    affected.truncate(AFFECTED_MAX);
    if details.summary == cause.summary && details.affected == affected {
        return false;
    }
    details.affected = affected;
    incident.reason = Reason::new(cause.code, cause.summary.as_str());
    details.summary = cause.summary;
    true
}

/// The region that an incident reports as lost or blind.
#[must_use]
pub fn unavailable_region(incident: &Incident) -> Option<Region> {
    let Subject::System(details) = &incident.subject else {
        return None;
    };
    let code = incident.reason.code;
    let is_blind = code == ReasonCode::RegionQuarantined && is_about_blindness(incident);
    Region::parse(&details.resource)
        .ok()
        .filter(|_| is_blind || code == ReasonCode::RegionLost)
}

/// When the last resolved incident with this code recovered. `None` if it was resolved manually.
#[must_use]
pub fn last_recovery<'a>(
    all: impl Iterator<Item = &'a Incident>,
    code: ReasonCode,
) -> Option<Time> {
    let matching =
        all.filter(|it| matches!(it.subject, Subject::System(_)) && it.reason.code == code);
    let last = matching.max_by_key(|it| it.resolved_at)?;
    last.resolved_at
        .filter(|_| last.resolution == Some(Resolution::Recovered))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incident::{ActionKind, Author};

    fn lost(now: Time) -> IncidentLog {
        let cause = Cause {
            code: ReasonCode::RegionLost,
            resource: "us-east".to_owned(),
            summary: "us-east has no agent".to_owned(),
            affected: (0..80).map(|n| format!("m{n}")).collect(),
            since: now,
            project: Default::default(),
        };
        assert_eq!(cause.key(), "region_lost:us-east");
        let mut incidents = IncidentLog::default();
        open(&mut incidents, cause, Epoch::from_bytes([1; 16]), now);
        incidents
    }

    #[test]
    fn a_system_incident_opens_and_ends_with_its_cause() {
        let mut incidents = lost(Time::from_secs(10));
        let incident = incidents.open.clone().unwrap();
        assert_eq!(key_of(&incident).as_deref(), Some("region_lost:us-east"));
        let Subject::System(details) = &incident.subject else {
            panic!("expected a system incident")
        };
        assert_eq!(details.affected.len(), AFFECTED_MAX);
        let looking = ActionKind::Acknowledge("looking".to_owned());
        incidents.act("ann".to_owned(), looking, Time::from_secs(11));
        let now = Time::from_secs(12);
        let author = Author::default();
        let incident = incidents.close(Resolution::Recovered, now, author, None, now);
        let incident = incident.unwrap();
        assert_eq!(incident.seq(), 3);
        assert_eq!(incident.resolution, Some(Resolution::Recovered));
        assert!(!incident.is_open());
    }

    #[test]
    fn a_cause_that_grows_is_revised_without_a_transition() {
        let mut incident = lost(Time::from_secs(10)).open.unwrap();
        let cause = |affected: &[&str]| Cause {
            code: ReasonCode::RegionLost,
            resource: "us-east".to_owned(),
            summary: format!("{} suffer", affected.len()),
            affected: affected.iter().map(|&name| name.to_owned()).collect(),
            since: Time::from_secs(10),
            project: Default::default(),
        };
        assert!(revise(&mut incident, cause(&["api", "web"])));
        assert!(!revise(&mut incident, cause(&["api", "web"])));
        let Subject::System(details) = &incident.subject else {
            panic!("expected a system incident")
        };
        assert_eq!(details.affected, ["api", "web"]);
        assert_eq!(details.summary, "2 suffer");
        assert_eq!(incident.reason.text, "2 suffer");
        assert_eq!(incident.seq(), 1);
    }

    #[test]
    fn each_generation_has_a_distinct_id() {
        let epoch = Epoch::from_bytes([1; 16]);
        let id = |n| system_incident_id(epoch, "region_lost:us-east", n);
        assert_eq!(id(1), id(1));
        assert_ne!(id(1), id(2));
    }
}
