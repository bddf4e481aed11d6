//! Dependencies in the output of the `monitor`, `heartbeat`, `incident` and `route` commands.

use serde_json::{Value, json};
use vigilmon_common::plural::pluralize;
use vigilmon_proto::v1;

use crate::{format, output};

/// The maximum number of dependents that text output lists by name.
const NAMES_MAX: usize = 20;

/// The lines for the parents and dependents of a monitor or heartbeat.
pub(super) fn lines(parents: &[String], dependents: Option<&v1::Dependents>) -> Vec<String> {
    let mut lines = dependents_lines("Dependents", dependents);
    if !parents.is_empty() {
        lines = [format::filled("Depends on", parents.to_vec(), ", "), lines].concat();
    }
    lines
}

/// The lines for an incident's ancestors and affected dependents.
pub(super) fn incident_lines(incident: &v1::Incident) -> Vec<String> {
    let mut lines = ancestor_lines(&incident.down_ancestors);
    lines.extend(dependents_lines(
        "Affected",
        incident.affected_dependents.as_ref(),
    ));
    lines
}

/// The section of `route explain`.
pub(super) fn routing_lines(response: &v1::ExplainResponse) -> Vec<String> {
    if response.ancestors.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![
        String::new(),
        format!("dependencies of {}", response.monitor),
    ];
    lines.extend(format::filled(
        "Ancestors",
        response.ancestors.clone(),
        ", ",
    ));
    if response.down_ancestors.is_empty() {
        let text = "no ancestor is down; while one is, the channels that it notifies are held";
        lines.extend(format::wrapped_field("Dependency", text));
    }
    lines.extend(ancestor_lines(&response.down_ancestors));
    lines
}

/// Warns that a command has ended an outage that held notifications. `dependents` is from before the command.
pub(super) fn warn_of_release(dependents: Option<&v1::Dependents>) {
    if let Some(dependents) = dependents.filter(|it| it.held_count > 0) {
        let held = pluralize(dependents.held_count as usize, "failing dependent");
        output::note(&format!(
            "warning: this releases the held notifications of {held}"
        ));
        output::note("hint: a silence or a maintenance window keeps them held");
    }
}

fn dependents_lines(label: &str, dependents: Option<&v1::Dependents>) -> Vec<String> {
    let Some(dependents) = dependents else {
        return Vec::new();
    };
    let mut names: Vec<String> = dependents.names.iter().take(NAMES_MAX).cloned().collect();
    let more = (dependents.count as usize).saturating_sub(names.len());
    names.extend((more > 0).then(|| format!("and {more} more")));
    format::filled(label, names, ", ")
}

fn ancestor_lines(ancestors: &[v1::AncestorIncident]) -> Vec<String> {
    let mut lines = Vec::new();
    for ancestor in ancestors {
        let name = &ancestor.name;
        let state = match (&ancestor.start_time, &ancestor.end_time) {
            (None, _) => format!("{name} was down"),
            (start, None) => format!(
                "{name} is down since {}",
                format::zoned_text(start.as_ref())
            ),
            (_, end) => format!("{name} was down until {}", format::zoned_text(end.as_ref())),
        };
        lines.extend(format::wrapped_field("Dependency", &state));
        if !ancestor.incident.is_empty() {
            lines.push(format::field(
                "",
                &format!("incident {}", ancestor.incident),
            ));
        }
        let held = match (ancestor.held_channels.join(", "), ancestor.holding) {
            (channels, _) if channels.is_empty() => {
                "this dependency holds no notifications".to_owned()
            }
            (channels, true) if ancestor.end_time.is_some() => format!(
                "notifications to {channels} are held during the grace period after its recovery"
            ),
            (channels, true) => format!("notifications to {channels} are held"),
            (channels, false) => format!("notifications to {channels} were held"),
        };
        lines.extend(format::wrapped_field("", &held));
    }
    lines
}

/// Adds `depends_on`, `dependents` and `dependent_count` to a monitor or heartbeat.
pub(super) fn add_json(value: &mut Value, parents: &[String], dependents: Option<&v1::Dependents>) {
    value["depends_on"] = json!(parents);
    value["dependents"] = json!(dependents.map(|it| &it.names));
    value["dependent_count"] = json!(dependents.map(|it| it.count));
}

pub(super) fn ancestors_json(ancestors: &[v1::AncestorIncident]) -> Value {
    let one = |ancestor: &v1::AncestorIncident| {
        json!({
            "name": ancestor.name,
            "incident": format::text(&ancestor.incident),
            "started_at": format::time_json(ancestor.start_time.as_ref()),
            "ended_at": format::time_json(ancestor.end_time.as_ref()),
            "held_channels": ancestor.held_channels,
            "holding": ancestor.holding,
        })
    };
    ancestors.iter().map(one).collect()
}
