//! Converts incidents to API responses.

use vigilmon_common::incident::comparison::{Cell, Comparison, Group, Row, Value};
use vigilmon_common::incident::{
    AgentEvidence, Evidence, Incident, IncidentStatus, RegionEvidence, Resolution, Scope, Subject,
    Transition, TransitionKind, VoteState,
};
use vigilmon_common::name::Region;

use super::{duration, timestamp};
use crate::v1;

/// How much of an incident a response includes.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Detail {
    /// No transitions: for lists.
    WithoutTransitions,
    /// Transitions without their evidence.
    Transitions,
    /// Transitions with their evidence.
    Evidence,
}

/// An incident for a response. `url` is its dashboard page, if known.
#[must_use]
pub fn incident_to_wire(
    incident: &Incident,
    project: &str,
    url: String,
    detail: Detail,
) -> v1::Incident {
    let transitions = incident
        .transitions
        .iter()
        .filter(|_| detail >= Detail::Transitions);
    let evidence = incident
        .transitions
        .iter()
        .rev()
        .find_map(|t| t.evidence.as_ref());
    v1::Incident {
        id: incident.id.to_string(),
        project: project.to_owned(),
        scope: v1::Scope::from(incident.scope).into(),
        severity: v1::Severity::from(incident.severity).into(),
        status: v1::IncidentStatus::from(incident.status).into(),
        subject: Some(subject_to_wire(&incident.subject)),
        named: incident
            .affected_regions
            .iter()
            .map(ToString::to_string)
            .collect(),
        reason: Some((&incident.reason).into()),
        down_ancestors: Vec::new(),
        affected_dependents: None,
        opening_failure: None,
        other_failures: Vec::new(),
        excluded: false,
        latest_reason: incident.latest.reason.as_ref().map(Into::into),
        start_time: Some(timestamp(incident.started_at)),
        decide_time: Some(timestamp(incident.decided_at)),
        end_time: incident.ended_at.map(timestamp),
        resolve_time: incident.resolved_at.map(timestamp),
        duration: incident.duration().map(duration),
        up_since: incident.up_since().map(timestamp),
        up_duration: incident.up_duration().map(duration),
        resolution: incident
            .resolution
            .map_or(v1::Resolution::Unspecified, Into::into)
            .into(),
        acknowledged_by: incident.acknowledged_by.clone().unwrap_or_default(),
        transitions: transitions
            .map(|one| transition_to_wire(one, detail))
            .collect(),
        regions: evidence.filter(|e| e.heartbeat.is_none()).map(tally),
        heartbeat: incident
            .current_evidence()
            .and_then(|e| e.heartbeat.as_ref())
            .map(Into::into),
        comparison: (detail >= Detail::Transitions)
            .then(|| incident.comparison())
            .flatten()
            .map(comparison_to_wire),
        url,
    }
}

fn comparison_to_wire(comparison: Comparison) -> v1::RegionComparison {
    let ids = |regions: &[Region]| regions.iter().map(ToString::to_string).collect();
    let group = |group: Group| v1::ComparisonGroup {
        failing: group.is_failing,
        regions: ids(&group.regions),
    };
    let value = |value: Value| v1::ComparisonValue {
        text: value.text,
        observed: value.is_observed,
        regions: ids(&value.regions),
    };
    let cell = |cell: Cell| v1::ComparisonCell {
        differs: cell.differs,
        values: cell.values.into_iter().map(value).collect(),
    };
    let row = |row: Row| v1::ComparisonRow {
        fact: row.fact.as_str().to_owned(),
        label: row.fact.label().to_owned(),
        cells: row.cells.into_iter().map(cell).collect(),
    };
    v1::RegionComparison {
        record_time: Some(timestamp(comparison.at)),
        superseded: comparison.is_superseded,
        conclusion: comparison.conclusion,
        groups: comparison.groups.into_iter().map(group).collect(),
        rows: comparison.rows.into_iter().map(row).collect(),
        omitted_regions: ids(&comparison.omitted),
    }
}

fn subject_to_wire(subject: &Subject) -> v1::incident::Subject {
    match subject {
        Subject::Monitor(details) => v1::incident::Subject::Monitor(v1::MonitorFacts {
            id: details.id.to_string(),
            name: details.name.clone(),
            kind: details.kind.clone(),
            target: details.target.clone(),
            invert: details.invert,
            labels: details.labels.clone().into_iter().collect(),
            description: details.annotations.description().map(str::to_owned),
            runbook_url: details.annotations.runbook_url().map(str::to_owned),
            source_url: details.annotations.source_url().map(str::to_owned),
        }),
        Subject::System(details) => v1::incident::Subject::System(v1::SystemFacts {
            about: details.resource.clone(),
            summary: details.summary.clone(),
            affected: details.affected.clone(),
        }),
    }
}

fn transition_to_wire(transition: &Transition, detail: Detail) -> v1::Transition {
    let evidence = transition
        .evidence
        .as_ref()
        .filter(|_| detail >= Detail::Evidence);
    v1::Transition {
        seq: transition.seq,
        kind: v1::TransitionKind::from(transition.kind).into(),
        time: Some(timestamp(transition.at)),
        by: transition.by.clone().unwrap_or_default(),
        note: transition.note.clone(),
        scope: v1::Scope::from(transition.scope).into(),
        evidence: evidence.map(evidence_to_wire),
    }
}

fn evidence_to_wire(evidence: &Evidence) -> v1::Evidence {
    v1::Evidence {
        rule: evidence.rule.clone(),
        policy: evidence.policy.clone(),
        required: evidence.required.into(),
        otherwise: evidence.counterfactual.clone(),
        regions: evidence.regions.iter().map(region_to_wire).collect(),
        heartbeat: evidence.heartbeat.as_ref().map(Into::into),
    }
}

fn region_to_wire(region: &RegionEvidence) -> v1::RegionEvidence {
    v1::RegionEvidence {
        region: region.region.to_string(),
        standing: v1::Standing::from(region.vote_state).into(),
        confirmed: region.confirmed,
        because: region.no_vote_reason.clone(),
        agents: region.agents.iter().map(agent_to_wire).collect(),
    }
}

fn agent_to_wire(agent: &AgentEvidence) -> v1::AgentEvidence {
    v1::AgentEvidence {
        agent: agent.agent.to_string(),
        outcome: agent
            .outcome
            .map_or(v1::Outcome::Unspecified, Into::into)
            .into(),
        reason: agent.reason.as_ref().map(Into::into),
        age: Some(duration(agent.age)),
        run_start_time: agent.streak_started_at.map(timestamp),
        run_length: agent.streak_length,
    }
}

fn tally(evidence: &Evidence) -> v1::RegionTally {
    let those = |vote_state: VoteState| {
        let regions = evidence
            .regions
            .iter()
            .filter(|one| one.vote_state == vote_state);
        regions.map(|one| one.region.to_string()).collect()
    };
    v1::RegionTally {
        failing: those(VoteState::Failing),
        passing: those(VoteState::Passing),
        stale: those(VoteState::Stale),
        abstaining: those(VoteState::Abstaining),
        required: evidence.required.into(),
        assigned: u32::try_from(evidence.regions.len()).unwrap_or(u32::MAX),
    }
}

macro_rules! same_words {
    ($($name:ident { $($variant:ident)* })*) => {$(
        impl From<$name> for v1::$name {
            fn from(value: $name) -> Self {
                match value { $($name::$variant => Self::$variant,)* }
            }
        }
        impl TryFrom<v1::$name> for $name {
            type Error = super::InvalidMessage;
            fn try_from(value: v1::$name) -> Result<Self, super::InvalidMessage> {
                match value {
                    $(v1::$name::$variant => Ok(Self::$variant),)*
                    v1::$name::Unspecified => {
                        Err(super::InvalidMessage::absent(stringify!($name), "value"))
                    }
                }
            }
        }
    )*};
}

same_words! {
    Scope { Global Regional System }
    IncidentStatus { Open Acknowledged Resolved }
    Resolution { Recovered Refuted Unobserved Forced Paused Removed Reassigned }
    TransitionKind { Opened Widened Narrowed Acknowledged Commented Flapping Resolved }
}
