//! Findings about the projects other than `default`.

use vigilmon_common::plural::pluralize;
use vigilmon_engine::engine::ProjectSummary;
use vigilmon_proto::v1::{Finding, FindingLevel};

use super::{finding, or_ok};

/// These are warnings, because the cause is often the project's own agent or channel.
pub(super) fn system_incidents(projects: &[ProjectSummary]) -> Vec<Finding> {
    if projects.is_empty() {
        return Vec::new();
    }
    let found = projects.iter().filter_map(|project| {
        let (name, open) = (&project.name, &project.open_system_incidents);
        let newest = open.first()?.reason.code;
        let count = pluralize(open.len(), "open system incident");
        let text = format!("project {name} has {count}, most recently {newest}");
        let remedy = format!("run `vigilmon --project {name} incident list --open`");
        Some(finding("projects", FindingLevel::Warn, text, &remedy))
    });
    let count = pluralize(projects.len(), "other project");
    or_ok(
        "projects",
        found.collect(),
        format!("{count}, no open system incidents"),
    )
}
