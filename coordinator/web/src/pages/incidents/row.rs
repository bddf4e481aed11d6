//! An incident as one row, for the incident list and the pages of monitors and heartbeats.

use vigilmon_api::api::Resources;
use vigilmon_common::incident::{Incident, Scope, Subject};
use vigilmon_common::monitor::Severity;

use super::has_quorum;
use crate::pages::components::format::{HtmlTime, format_duration};
use crate::pages::incident::scope_text;

pub(crate) struct IncidentRow {
    pub(crate) id: String,
    /// The monitor or heartbeat. `None` for a system incident.
    pub(crate) name: Option<String>,
    pub(crate) status: &'static str,
    /// The scope if it is regional, and the severity unless it is critical.
    pub(crate) tags: Vec<&'static str>,
    pub(crate) why: String,
    /// Whether `why` is a sender's text, which is displayed unchanged.
    pub(crate) is_incoming: bool,
    pub(crate) started: HtmlTime,
    pub(crate) duration: Option<String>,
    /// Whether the failure has ended, and only flapping keeps the incident open.
    pub(crate) is_held: bool,
}

impl IncidentRow {
    pub(crate) fn of(incident: &Incident, directory: &Resources) -> Self {
        let (name, why) = match &incident.subject {
            Subject::Monitor(details) => (Some(details.name.clone()), why(incident, directory)),
            Subject::System(details) => (None, details.summary.clone()),
        };
        let scope = (incident.scope == Scope::Regional).then(|| scope_text(incident));
        let severity = Some(incident.severity).filter(|it| *it != Severity::Critical);
        let tags = scope.into_iter().chain(severity.map(Severity::as_str));
        Self {
            id: incident.id.to_string(),
            name,
            status: incident.status.as_str(),
            tags: tags.collect(),
            why,
            is_incoming: incident.is_incoming(),
            started: HtmlTime::at(incident.started_at),
            duration: incident.duration().map(format_duration),
            is_held: incident.up_since().is_some(),
        }
    }
}

/// The reason, followed by the affected regions if several voted.
fn why(incident: &Incident, directory: &Resources) -> String {
    let (reason, affected_regions) = (incident.current_reason(), &incident.affected_regions);
    if affected_regions.is_empty() || !has_quorum(incident) {
        return reason.to_string();
    }
    let regions = incident
        .current_evidence()
        .map_or(&[][..], |it| &it.regions);
    if regions.len() > 1
        && regions
            .iter()
            .all(|it| affected_regions.contains(&it.region))
    {
        return format!("{reason} — all regions");
    }
    let names: Vec<String> = affected_regions
        .iter()
        .map(|it| directory.display_name(it))
        .collect();
    format!("{reason} — {}", names.join(", "))
}
