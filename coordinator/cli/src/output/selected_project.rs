//! Adds the selected project to the commands that hints suggest. Without it, an operator who copies
//! such a command would act on `default`.

use std::sync::OnceLock;

use vigilmon_common::project::{DEFAULT_PROJECT, ProjectName};

/// The commands that act on a project.
const COMMANDS: [&str; 22] = [
    "agent",
    "apply",
    "audit",
    "changes",
    "channel",
    "diff",
    "export",
    "heartbeat",
    "incident",
    "maintenance",
    "member",
    "monitor",
    "objective",
    "on-call",
    "region",
    "route",
    "silence",
    "status-page",
    "token",
    "undo",
    "uptime",
    "watch",
];

static SELECTED: OnceLock<ProjectName> = OnceLock::new();

/// Records the value of `--project`, unless it is `default` or invalid.
pub(crate) fn select_project(name: &str) {
    let name = ProjectName::parse(name).ok();
    if let Some(name) = name.filter(|name| name.as_str() != DEFAULT_PROJECT) {
        SELECTED.get_or_init(|| name);
    }
}

/// Everything on stderr passes through this. Call it directly only for a hint on stdout.
pub(crate) fn with_selected_project(text: &str) -> String {
    match SELECTED.get() {
        Some(project) => with_project(text, project.as_str()),
        None => text.to_owned(),
    }
}

fn with_project(text: &str, project: &str) -> String {
    let mut text = text.to_owned();
    for command in COMMANDS {
        for end in [' ', '`'] {
            text = text.replace(
                &format!("`vigilmon {command}{end}"),
                &format!("`vigilmon --project {project} {command}{end}"),
            );
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_that_act_on_a_project_get_the_flag() {
        assert_eq!(
            with_project(
                "run `vigilmon diff`, then `vigilmon region remove eu`",
                "acme"
            ),
            "run `vigilmon --project acme diff`, then `vigilmon --project acme region remove eu`"
        );
        let unchanged = "`vigilmon up`, `vigilmon --project beta token add`, `vigilmon agents`";
        assert_eq!(with_project(unchanged, "acme"), unchanged);
    }
}
