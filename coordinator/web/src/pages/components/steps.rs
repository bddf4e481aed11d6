//! The table of steps in the result of a multi-step check.

use vigilmon_common::result::CheckResult;

use super::format::format_latency;

/// A row of the `step_table` macro in `pages/components/parts.html`.
pub(crate) struct StepRow {
    pub(crate) name: String,
    pub(crate) outcome: &'static str,
    pub(crate) status: Option<u16>,
    pub(crate) duration: Option<String>,
}

/// Empty for other check types.
pub(crate) fn step_rows(result: &CheckResult) -> Vec<StepRow> {
    let steps = result.observation.iter().flat_map(|it| &it.steps);
    let rows = steps.map(|step| StepRow {
        name: step.name.clone(),
        outcome: step.outcome_name(),
        status: step.status_code,
        duration: step.duration.map(format_latency),
    });
    rows.collect()
}
