//! The policy simulation next to a monitor's edit form.

use askama::Template;
use vigilmon_api::api;
use vigilmon_api::api::Viewer;
use vigilmon_common::plural::pluralize;
use vigilmon_proto::convert::{span, time};
use vigilmon_proto::v1;

use crate::pages::components::format::{HtmlTime, format_duration};

/// The number of incidents that are listed for each policy.
const INCIDENTS_SHOWN: usize = 20;

#[derive(Template)]
#[template(path = "pages/monitors/policy_preview.html")]
pub(crate) struct Preview {
    since: HtmlTime,
    results: String,
    comparison: String,
    policies: Vec<Policy>,
    notes: Vec<String>,
    /// Whether there are several regions, so that an incident can be regional.
    has_scopes: bool,
}

struct Policy {
    title: &'static str,
    settings: String,
    totals: String,
    is_truncated: bool,
    incidents: Vec<Row>,
}

struct Row {
    start: HtmlTime,
    scope: &'static str,
    delay: String,
    duration: String,
}

impl Preview {
    /// Simulates the policy in `spec` on the stored results of a monitor.
    pub(super) async fn simulate(
        ctx: &Viewer,
        monitor: String,
        spec: &v1::MonitorSpec,
    ) -> api::Result<Self> {
        let request = v1::SimulatePolicyRequest {
            monitor,
            ..v1::SimulatePolicyRequest::proposing(spec, |_| true)
        };
        let report = api::policy::simulate(ctx, request).await?;
        let has_scopes = ctx.resources().usable_region_ids().len() != 1;
        let policy = |title, outcome: Option<_>| {
            Policy::new(title, &outcome.unwrap_or_default(), has_scopes)
        };
        Ok(Self {
            since: HtmlTime::at(time(&report.since.unwrap_or_default())),
            results: pluralize(report.results, "check result"),
            comparison: report.comparison,
            policies: vec![
                policy("Current policy", report.current),
                policy("Proposed policy", report.proposed),
            ],
            notes: report.notes,
            has_scopes,
        })
    }
}

impl Policy {
    fn new(title: &'static str, outcome: &v1::PolicyOutcome, has_scopes: bool) -> Self {
        let shown = outcome.latest(INCIDENTS_SHOWN);
        Self {
            title,
            settings: outcome.settings_text(has_scopes),
            totals: format!(
                "{}, {}",
                pluralize(outcome.incident_count, "incident"),
                pluralize(outcome.notifications, "notification"),
            ),
            is_truncated: shown.len() < outcome.incidents.len(),
            incidents: shown.iter().map(Row::new).collect(),
        }
    }
}

impl Row {
    fn new(incident: &v1::SimulatedIncident) -> Self {
        let text = |of: Option<&prost_types::Duration>| of.and_then(span).map(format_duration);
        Self {
            start: HtmlTime::at(time(&incident.start_time.unwrap_or_default())),
            scope: incident.scope_text(),
            delay: text(incident.detection_delay.as_ref()).unwrap_or_default(),
            duration: text(incident.duration.as_ref()).unwrap_or_else(|| "still open".to_owned()),
        }
    }
}
