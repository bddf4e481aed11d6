//! Findings about results that cannot lead to an alert.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_common::decide::{AgentIssue, AgentIssueKind};
use vigilmon_common::monitor::HttpSpec;
use vigilmon_common::name::Name;
use vigilmon_common::shell::shell_word;
use vigilmon_common::text::abbreviated;
use vigilmon_proto::v1::{Finding, FindingLevel};

use super::{Operator, Result, finding};

/// One finding for each agent, however many of the project's monitors it affects.
pub(super) async fn agent_issues(ctx: &Operator) -> Result<Vec<Finding>> {
    let issues = ctx.agent_issues().await?;
    let directory = ctx.directory();
    let mut agents: BTreeMap<_, BTreeMap<&Name, &AgentIssue>> = BTreeMap::new();
    for (monitor, issue) in &issues {
        if let Some(monitor) = directory.monitor_by_id(*monitor) {
            let monitors = agents.entry((&issue.region, issue.agent)).or_default();
            monitors.insert(&monitor.spec.name, issue);
        }
    }
    let found = agents
        .into_iter()
        .filter_map(|((region, agent), monitors)| {
            let kinds = [AgentIssueKind::Inconclusive, AgentIssueKind::Disagrees];
            let problems: Vec<_> = kinds
                .into_iter()
                .filter_map(|kind| problem(kind, &monitors))
                .collect();
            let agent = directory.agent_name(agent)?;
            let text = format!("{agent} in {region} {}", problems.join(", and "));
            let remedy = format!(
                "run `vigilmon monitor results {}` to see the reasons, and check the agent's log",
                shell_word(monitors.keys().next()?.as_str())
            );
            Some(finding("monitors", FindingLevel::Warn, text, &remedy))
        });
    Ok(found.collect())
}

/// One finding for the monitors whose checks may not reach the application, and require no text from it.
pub(super) fn intermediaries(ctx: &Operator) -> Option<Finding> {
    let directory = ctx.directory();
    let requires_text = |http: &HttpSpec| !http.contains.is_empty() || !http.matches.is_empty();
    let status_notes = ctx.status_notes().read().clone();
    let names: BTreeSet<&str> = status_notes
        .iter()
        .filter(|(_, status_notes)| status_notes.hint.is_some())
        .filter_map(|(id, _)| directory.monitor_by_id(*id))
        .filter(|it| !it.spec.kind.expand().http().is_some_and(requires_text))
        .map(|it| it.spec.name.as_str())
        .collect();
    let remedy = format!(
        "run `vigilmon monitor show {}` to see why; if a redirect is intended, monitor the final URL, or \
         require text that only the right page contains",
        shell_word(names.first()?)
    );
    let text = format!(
        "up, but the checks may not reach the application: {}",
        abbreviated(names)
    );
    Some(finding("monitors", FindingLevel::Warn, text, &remedy))
}

/// The monitors with this kind of issue, and the reason of the first.
fn problem(kind: AgentIssueKind, monitors: &BTreeMap<&Name, &AgentIssue>) -> Option<String> {
    let affected = monitors.iter().filter(|(_, issue)| issue.kind == kind);
    let reason = &affected.clone().next()?.1.reason;
    let names = abbreviated(affected.map(|(name, _)| name.as_str()));
    Some(match kind {
        AgentIssueKind::Inconclusive => {
            format!("has only inconclusive results for {names} ({reason})")
        }
        AgentIssueKind::Disagrees => {
            format!("reports {names} down ({reason}) while another agent of the region does not")
        }
    })
}
