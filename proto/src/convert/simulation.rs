//! Policy simulation in the public API.

use vigilmon_common::duration as text;
use vigilmon_common::monitor::draft::REGIONAL_AFTER_DEFAULT;
use vigilmon_common::monitor::{MonitorSpec, ValidationContext};
use vigilmon_common::problem::Problems;
use vigilmon_common::simulation::{PolicyOutcome, Report, SIMULATED_KEYS, SimulatedIncident};

use super::monitor::edited_noting;
use super::{duration, span, timestamp};
use crate::v1;

impl v1::SimulatePolicyRequest {
    /// Proposes the policy settings of `spec` for whose key `is_set` is true. As in an update, one
    /// that is unset in `spec` gets its default.
    #[must_use]
    pub fn proposing(spec: &v1::MonitorSpec, is_set: impl Fn(&str) -> bool) -> Self {
        let [quorum, failures, successes, regional_after, down_after] = SIMULATED_KEYS.map(is_set);
        let delay = spec
            .regional_after
            .unwrap_or(duration(REGIONAL_AFTER_DEFAULT));
        Self {
            quorum: quorum.then(|| spec.quorum.clone()),
            failures: failures.then_some(spec.failures.unwrap_or(1)),
            successes: successes.then_some(spec.successes.unwrap_or(1)),
            regional_after: regional_after.then_some(delay),
            down_after: down_after.then_some(spec.down_after.unwrap_or_default()),
            ..Self::default()
        }
    }

    /// The stored settings with the proposed policy, validated like an update of the monitor.
    pub fn proposed(&self, stored: &MonitorSpec) -> Result<MonitorSpec, Problems> {
        let is_set = [
            self.quorum.is_some(),
            self.failures.is_some(),
            self.successes.is_some(),
            self.regional_after.is_some(),
            self.down_after.is_some(),
        ];
        let set_keys = SIMULATED_KEYS
            .iter()
            .zip(is_set)
            .filter(|(_, is_set)| *is_set);
        let mask: Vec<String> = set_keys.map(|(key, _)| format!("spec.{key}")).collect();
        if mask.is_empty() {
            return Ok(stored.clone());
        }
        let update = v1::Monitor {
            spec: Some(v1::MonitorSpec {
                quorum: self.quorum.clone().unwrap_or_default(),
                failures: self.failures,
                successes: self.successes,
                regional_after: self.regional_after,
                down_after: self.down_after,
                ..Default::default()
            }),
            ..Default::default()
        };
        let mut problems = Problems::none();
        // The policy refers to no other object, so references need no validation.
        match edited_noting(stored, &update, &mask, &mut problems)
            .check(&ValidationContext::default())
        {
            Ok(spec) => problems.or(spec),
            Err(more) => {
                problems.extend(more);
                Err(problems)
            }
        }
    }
}

impl v1::PolicyOutcome {
    /// The policy in one line: `quorum any, failures 3, successes 1, regional after 5m`. The settings
    /// that need several regions are omitted unless `has_scopes` is set.
    #[must_use]
    pub fn settings_text(&self, has_scopes: bool) -> String {
        let delay = self.regional_after.as_ref().and_then(span);
        let regional = match delay.filter(|delay| !delay.is_zero()) {
            Some(delay) => format!("regional after {}", text::format(delay)),
            None => "no regional incidents".to_owned(),
        };
        let down_after = self
            .down_after
            .as_ref()
            .and_then(span)
            .filter(|it| !it.is_zero());
        let down_after = down_after
            .map(|it| format!(", down after {}", text::format(it)))
            .unwrap_or_default();
        let (quorum, failures, successes) = (&self.quorum, self.failures, self.successes);
        if !has_scopes {
            return format!("failures {failures}, successes {successes}{down_after}");
        }
        format!(
            "quorum {quorum}, failures {failures}, successes {successes}, {regional}{down_after}"
        )
    }

    /// Up to `limit` of the latest incidents, oldest first.
    #[must_use]
    pub fn latest(&self, limit: usize) -> &[v1::SimulatedIncident] {
        &self.incidents[self.incidents.len().saturating_sub(limit)..]
    }
}

impl v1::SimulatedIncident {
    /// The scope as tables show it.
    #[must_use]
    pub fn scope_text(&self) -> &'static str {
        match (self.scope() == v1::Scope::Global, self.was_global) {
            (true, _) => "global",
            (false, true) => "global, then regional",
            (false, false) => "regional",
        }
    }
}

/// The response to a simulation of the monitor with this name.
#[must_use]
pub fn report_to_wire(monitor: &str, report: &Report) -> v1::SimulatePolicyResponse {
    v1::SimulatePolicyResponse {
        since: Some(timestamp(report.period.from)),
        until: Some(timestamp(report.period.to)),
        current: Some(outcome_to_wire(&report.current)),
        proposed: Some(outcome_to_wire(&report.proposed)),
        monitor: monitor.to_owned(),
        results: report.results,
        comparison: report.comparison(),
        notes: report.notes().into_iter().map(str::to_owned).collect(),
        routed: report.is_routed,
    }
}

fn outcome_to_wire(outcome: &PolicyOutcome) -> v1::PolicyOutcome {
    v1::PolicyOutcome {
        incidents: outcome.incidents.iter().map(incident_to_wire).collect(),
        notifications: outcome.notifications,
        incident_count: outcome.incident_count,
        mean_detection_delay: outcome.mean_detection_delay().map(duration),
        quorum: outcome.quorum.to_string(),
        failures: outcome.failures.get().into(),
        successes: outcome.successes.get().into(),
        regional_after: Some(duration(outcome.regional_after)),
        down_after: Some(duration(outcome.down_after)),
    }
}

fn incident_to_wire(incident: &SimulatedIncident) -> v1::SimulatedIncident {
    v1::SimulatedIncident {
        scope: v1::Scope::from(incident.scope).into(),
        was_global: incident.was_global,
        start_time: Some(timestamp(incident.started_at)),
        decide_time: Some(timestamp(incident.decided_at)),
        end_time: incident.ended_at.map(timestamp),
        detection_delay: Some(duration(incident.detection_delay())),
        duration: incident.duration().map(duration),
        notifications: incident.notifications,
    }
}
