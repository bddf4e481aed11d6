//! The webhook payload of an event, which is serialized once when the outbox entry is created.
//!
//! The structure and field order are a public contract. All times are absolute, so the payload is
//! identical in every attempt. Human-readable notifications are rendered from it
//! ([`crate::notify::message`]), so later edits do not change them.
//!
//! This module does not decide whether or where an event is sent.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize, Serializer};
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::Reason;
use vigilmon_model::time::Time;

use crate::incident::{
    Evidence, Incident, IncidentStatus, MonitorDetails, Scope, Subject, Transition, TransitionKind,
    VoteState,
};
use crate::report::Summary;
use crate::warning::{Warning, WarningAbout};

mod heartbeat;
mod shift;

pub use heartbeat::HeartbeatPart;
pub use shift::ShiftPart;

/// A webhook payload.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Body {
    /// The event type, such as `incident.opened`, `system.resolved` or `test`.
    #[serde(rename = "type")]
    pub event: String,
    /// When the event was decided.
    pub timestamp: Time,
    pub data: Data,
}

/// The details of an event. Empty for `test`.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct Data {
    /// The incident after the transition.
    pub incident: Option<IncidentPart>,
    pub transition: Option<TransitionPart>,
    /// The monitor as it was when the notification was created; `null` for system incidents.
    pub monitor: Option<MonitorPart>,
    /// The current reason while the incident is open, and the first reason once it is resolved.
    pub reason: Option<ReasonPart>,
    /// The reason with which the incident opened. Present only if `reason` differs from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_reason: Option<ReasonPart>,
    /// The votes of the assigned regions; `null` for system incidents.
    pub regions: Option<RegionsPart>,
    /// Only for heartbeats.
    pub heartbeat: Option<HeartbeatPart>,
    /// Present only if an escalation step caused the notification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<StepPart>,
    /// Present only in the opening of an incident that is already acknowledged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledged_by: Option<String>,
    /// Present only in `system.*` events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<SystemPart>,
    /// Present only in `monitor.*` events, whose `incident` is `null`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<WarningPart>,
    /// Present only in `report.uptime`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<Box<Summary>>,
    /// Present only in `shift.started`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<Box<ShiftPart>>,
}

/// An incident within an event.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct IncidentPart {
    pub id: String,
    pub scope: String,
    pub severity: String,
    pub status: String,
    pub started_at: Time,
    /// The start of the global outage. Present only if the incident is global and was regional before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub down_since: Option<Time>,
    pub decided_at: Time,
    pub ended_at: Option<Time>,
    pub resolved_at: Option<Time>,
    pub duration_seconds: Option<Seconds>,
    /// How much of the duration a flapping monitor was up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub up_seconds: Option<Seconds>,
    pub resolution: Option<String>,
    pub url: String,
}

/// A transition within an event.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct TransitionPart {
    pub seq: u32,
    pub kind: String,
    pub at: Time,
    pub by: Option<String>,
    /// The author's note. Omitted if empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
}

/// A monitor within an event.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct MonitorPart {
    pub id: String,
    pub name: String,
    pub kind: String,
    pub target: Option<String>,
    /// Present only for an inverted monitor.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub invert: bool,
    pub labels: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runbook_url: Option<String>,
    /// Only an incoming alert can have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_url: Option<String>,
    /// How many monitors and heartbeats depend on it, directly or not. Absent if none do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dependents: Option<u32>,
}

/// A reason within an event.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct ReasonPart {
    pub code: String,
    pub text: String,
    pub status_code: Option<u16>,
}

/// Every assigned region, by id, in exactly one of the four lists.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct RegionsPart {
    pub failing: Vec<String>,
    pub passing: Vec<String>,
    pub stale: Vec<String>,
    pub abstaining: Vec<String>,
    /// The number of regions required for a quorum.
    pub required: u8,
    /// The total number of regions.
    pub assigned: usize,
    /// Those in `passing` whose latest check is from before the failure began. Omitted if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_rechecked: Vec<String>,
}

/// The escalation step that notifies a channel of an unacknowledged incident.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct StepPart {
    pub route: String,
    /// The step's position in the route, from 1.
    pub number: usize,
    /// The delay after the incident opened or became global.
    pub after_seconds: Seconds,
}

/// The details of a system incident within an event.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct SystemPart {
    pub about: String,
    pub summary: String,
    pub affected: Vec<String>,
}

/// A warning within an event.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct WarningPart {
    /// The same in all events of one warning.
    pub id: String,
    pub severity: String,
    pub reason: ReasonPart,
    /// The exceeded latency threshold. Only in `monitor.degraded`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threshold_ms: Option<u64>,
    /// How long the monitor was degraded. Only in `monitor.degraded_cleared`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration_seconds: Option<Seconds>,
    /// The threshold that was reached, in days before expiry. This and `expires_at` are present in
    /// `monitor.certificate_expiring` and `monitor.domain_expiring`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threshold_days: Option<f64>,
    /// When the certificate or the domain expires, or when the certificate was revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Time>,
    /// Whose certificate expires, unless it is the server certificate of the monitor's own target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
    /// The monitor's page.
    pub url: String,
}

/// A duration serialized as seconds: an integer unless it has milliseconds.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
#[serde(from = "f64")]
pub struct Seconds(pub Duration);

impl Serialize for Seconds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0.subsec_millis() {
            0 => serializer.serialize_u64(self.0.as_secs()),
            _ => serializer.serialize_f64(self.0.as_secs_f64()),
        }
    }
}

impl From<f64> for Seconds {
    fn from(seconds: f64) -> Self {
        Self(Duration::try_from_secs_f64(seconds).unwrap_or_default())
    }
}

impl Body {
    /// The event for an incident's last transition, or `None` if it has none. `public_url` has no
    /// trailing slash.
    #[must_use]
    pub fn of_incident(event: &str, incident: &Incident, public_url: &str) -> Option<Self> {
        let transition = incident.transitions.last()?;
        Some(Self {
            event: event.to_owned(),
            timestamp: transition.at,
            data: data(event, incident, transition, public_url),
        })
    }

    /// The event for an escalation step: the incident's current state with the transition that set
    /// its scope, ignoring later ones.
    #[must_use]
    pub fn of_step(
        event: &str,
        incident: &Incident,
        step: StepPart,
        public_url: &str,
        now: Time,
    ) -> Option<Self> {
        let mut body = Self::of_current_state(event, incident, public_url, now)?;
        body.data.step = Some(step);
        Some(body)
    }

    /// Like `of_step`, for reminders and held notifications.
    pub(super) fn of_current_state(
        event: &str,
        incident: &Incident,
        public_url: &str,
        now: Time,
    ) -> Option<Self> {
        let transition = incident.last_scoped()?;
        Some(Self::of_delayed(
            event, incident, transition, public_url, now,
        ))
    }

    /// Reports an earlier transition with the incident's current state.
    pub(super) fn of_delayed(
        event: &str,
        incident: &Incident,
        transition: &Transition,
        public_url: &str,
        now: Time,
    ) -> Self {
        Self {
            event: event.to_owned(),
            timestamp: now,
            data: data(event, incident, transition, public_url),
        }
    }

    /// The event that watch streams receive for an incident's last transition, regardless of
    /// routes. `None` if the transition has no event type.
    #[must_use]
    pub fn of_transition(incident: &Incident, public_url: &str) -> Option<Self> {
        let last = incident.transitions.last()?;
        let event = match (&incident.subject, last.kind) {
            (Subject::System(_), TransitionKind::Opened) => "system.opened",
            (Subject::System(_), TransitionKind::Resolved) => "system.resolved",
            (
                Subject::System(_),
                TransitionKind::Widened
                | TransitionKind::Narrowed
                | TransitionKind::Acknowledged
                | TransitionKind::Commented
                | TransitionKind::Flapping,
            ) => return None,
            (Subject::Monitor(_), TransitionKind::Opened) => "incident.opened",
            (Subject::Monitor(_), TransitionKind::Resolved) => "incident.resolved",
            (
                Subject::Monitor(_),
                TransitionKind::Widened
                | TransitionKind::Narrowed
                | TransitionKind::Acknowledged
                | TransitionKind::Commented
                | TransitionKind::Flapping,
            ) => "incident.updated",
        };
        Self::of_incident(event, incident, public_url)
    }

    /// The event of a warning.
    #[must_use]
    pub fn of_warning(warning: &Warning, public_url: &str) -> Self {
        let mut part = WarningPart {
            id: warning.id.to_string(),
            severity: warning.severity.to_string(),
            reason: reason_part(&warning.reason),
            threshold_ms: None,
            duration_seconds: None,
            threshold_days: None,
            expires_at: None,
            certificate: warning.certificate.clone(),
            url: format!(
                "{}/monitors/{}",
                public_url.trim_end_matches('/'),
                warning.monitor.id
            ),
        };
        match warning.about {
            WarningAbout::Degraded { threshold } => {
                let millis = u64::try_from(threshold.as_millis()).ok();
                part.threshold_ms = millis.filter(|millis| *millis > 0);
            }
            WarningAbout::DegradedCleared { lasted } => {
                part.duration_seconds = Some(Seconds(lasted))
            }
            WarningAbout::CertificateExpiring {
                expires_at,
                threshold,
            }
            | WarningAbout::DomainExpiring {
                expires_at,
                threshold,
            } => {
                part.threshold_days = Some(threshold.as_secs_f64() / 86_400.0);
                part.expires_at = Some(expires_at);
            }
        }
        Self {
            event: warning.about.event_type().to_owned(),
            timestamp: warning.at,
            data: Data {
                monitor: Some(monitor_part(&warning.monitor)),
                warning: Some(part),
                ..Data::default()
            },
        }
    }

    /// The event of a `channel test`.
    #[must_use]
    pub fn of_test(now: Time) -> Self {
        Self {
            event: "test".to_owned(),
            timestamp: now,
            data: Data::default(),
        }
    }

    /// [`Transition::is_relapse`] for a stored payload.
    pub(super) fn is_relapse(&self) -> bool {
        let data = &self.data;
        let (Some(incident), Some(transition)) = (&data.incident, &data.transition) else {
            return false;
        };
        let is_down = match (&data.regions, incident.scope.as_str()) {
            (Some(regions), "regional") => !regions.failing.is_empty(),
            (Some(regions), _) => regions.failing.len() >= usize::from(regions.required),
            (None, _) => data.heartbeat.as_ref().is_some_and(|it| it.state == "down"),
        };
        // A held payload has newer votes than its transition, and "up for now" is never held.
        transition.kind == "flapping" && (self.is_delayed() || is_down)
    }

    /// Whether it was built after its transition, like that of a step, a reminder or a held notification.
    pub(super) fn is_delayed(&self) -> bool {
        let transition = self.data.transition.as_ref();
        transition.is_some_and(|it| it.at != self.timestamp)
    }

    /// The bytes that are signed and sent.
    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("every map in a body has string keys")
    }

    /// Parses a stored payload.
    ///
    /// # Errors
    /// The text is not a valid event, so Vigilmon did not create the outbox entry.
    pub fn from_json(text: &str) -> Result<Self, serde_json::Error> {
        serde_json::from_str(text)
    }
}

impl Data {
    /// The severity of the incident or warning.
    #[must_use]
    pub fn severity(&self) -> Option<Severity> {
        let of_incident = self.incident.as_ref().map(|it| &it.severity);
        let of_warning = self.warning.as_ref().map(|it| &it.severity);
        of_incident.or(of_warning)?.parse().ok()
    }

    /// The public URL, derived from the event's link, without a trailing slash.
    #[must_use]
    pub fn public_url(&self) -> Option<&str> {
        let of_incident = self.incident.as_ref().map(|it| &it.url);
        let of_warning = self.warning.as_ref().map(|it| &it.url);
        of_incident.or(of_warning)?.rsplitn(3, '/').nth(2)
    }

    /// Serializes only the `data` object.
    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("every map in a body has string keys")
    }
}

fn data(event: &str, incident: &Incident, transition: &Transition, public_url: &str) -> Data {
    let (mut monitor, system) = subject(&incident.subject);
    if let Some(monitor) = &mut monitor {
        monitor.dependents = Some(incident.scheduled.dependencies.dependents).filter(|n| *n > 0);
    }
    let reason = incident.current_reason();
    let evidence = incident.current_evidence();
    let heartbeat = evidence.and_then(|evidence| evidence.heartbeat.as_ref());
    let regions = match (&system, heartbeat) {
        (None, None) => evidence.map(|evidence| regions(incident, evidence)),
        _ => None,
    };
    let is_acknowledged_opening = matches!(event, "incident.opened" | "system.opened")
        && incident.status == IncidentStatus::Acknowledged
        && transition.kind != TransitionKind::Acknowledged;
    let acknowledged_by = incident.acknowledged_by.clone();
    Data {
        incident: Some(incident_part(incident, public_url)),
        transition: Some(transition_part(transition)),
        monitor,
        reason: Some(reason_part(reason)),
        first_reason: (*reason != incident.reason).then(|| reason_part(&incident.reason)),
        regions,
        heartbeat: heartbeat.map(HeartbeatPart::of),
        step: None,
        acknowledged_by: acknowledged_by.filter(|_| is_acknowledged_opening),
        system,
        warning: None,
        report: None,
        shift: None,
    }
}

fn reason_part(reason: &Reason) -> ReasonPart {
    ReasonPart {
        code: reason.code.to_string(),
        text: reason.text.clone(),
        status_code: reason.status_code,
    }
}

fn monitor_part(details: &MonitorDetails) -> MonitorPart {
    MonitorPart {
        id: details.id.to_string(),
        name: details.name.clone(),
        kind: details.kind.clone(),
        target: Some(details.target.clone()).filter(|target| !target.is_empty()),
        invert: details.invert,
        labels: details.labels.clone(),
        description: details.annotations.description().map(str::to_owned),
        runbook_url: details.annotations.runbook_url().map(str::to_owned),
        source_url: details.annotations.source_url().map(str::to_owned),
        dependents: None,
    }
}

fn incident_part(incident: &Incident, public_url: &str) -> IncidentPart {
    let widening = incident
        .last_scope_change()
        .filter(|it| it.scope == Scope::Global);
    IncidentPart {
        id: incident.id.to_string(),
        scope: incident.scope.to_string(),
        severity: incident.severity.to_string(),
        status: incident.status.to_string(),
        started_at: incident.started_at,
        down_since: widening
            .and_then(|it| it.since)
            .map(|at| at.max(incident.started_at)),
        decided_at: incident.decided_at,
        ended_at: incident.ended_at,
        resolved_at: incident.resolved_at,
        duration_seconds: incident.duration().map(Seconds),
        up_seconds: incident.up_duration().map(Seconds),
        resolution: incident.resolution.map(|r| r.to_string()),
        url: format!(
            "{}/incidents/{}",
            public_url.trim_end_matches('/'),
            incident.id
        ),
    }
}

fn transition_part(transition: &Transition) -> TransitionPart {
    TransitionPart {
        seq: transition.seq,
        kind: transition.kind.to_string(),
        at: transition.at,
        by: transition.by.clone(),
        note: transition.note.clone(),
    }
}

fn subject(subject: &Subject) -> (Option<MonitorPart>, Option<SystemPart>) {
    match subject {
        Subject::Monitor(details) => (Some(monitor_part(details)), None),
        Subject::System(details) => {
            let system = SystemPart {
                about: details.resource.clone(),
                summary: details.summary.clone(),
                affected: details.affected.clone(),
            };
            (None, Some(system))
        }
    }
}

fn regions(incident: &Incident, evidence: &Evidence) -> RegionsPart {
    let mut part = RegionsPart {
        required: evidence.required,
        assigned: evidence.regions.len(),
        ..RegionsPart::default()
    };
    for region in &evidence.regions {
        let list = match region.vote_state {
            VoteState::Failing => &mut part.failing,
            VoteState::Passing => &mut part.passing,
            VoteState::Stale => &mut part.stale,
            VoteState::Abstaining => &mut part.abstaining,
        };
        list.push(region.region.to_string());
    }
    let votes = incident.failing_votes();
    if let Some(votes) = votes.filter(|_| !part.failing.is_empty()) {
        let ids = votes.not_rechecked().map(ToString::to_string);
        part.not_rechecked = ids.filter(|id| part.passing.contains(id)).collect();
    }
    part
}

#[cfg(test)]
mod tests;
