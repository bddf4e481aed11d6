//! Builds audit log entries, which are committed together with the change that they record.

use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::ProjectId;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::time::Time;
use vigilmon_store::{AuditEntry, Change, HistoryRecord, PendingId};

use super::command::Actor;

/// Assigns the audit entries among `changes` to a project.
pub(crate) fn assign(changes: &mut [Change], project: ProjectId) {
    for change in changes {
        if let Change::Record(HistoryRecord::Audit(entry)) = change {
            entry.project = project;
        }
    }
}

/// The actions that turn `former` into `monitor`, without the `monitor.` prefix.
pub(crate) fn monitor_actions(former: Option<&Monitor>, monitor: &Monitor) -> Vec<&'static str> {
    former.map_or_else(
        || vec!["create"],
        |former| edit_actions(former.spec != monitor.spec, former.paused, monitor.paused),
    )
}

/// The actions that turn `former` into `heartbeat`, without the `heartbeat.` prefix.
pub(crate) fn heartbeat_actions(
    former: Option<&Heartbeat>,
    heartbeat: &Heartbeat,
) -> Vec<&'static str> {
    let Some(former) = former else {
        return vec!["create"];
    };
    let mut actions = edit_actions(
        former.spec != heartbeat.spec,
        former.paused,
        heartbeat.paused,
    );
    actions.extend(heartbeat.replaces_token_of(former).then_some("rotate"));
    actions
}

fn edit_actions(is_updated: bool, was_paused: bool, is_paused: bool) -> Vec<&'static str> {
    let pause = match (was_paused, is_paused) {
        (false, true) => Some("pause"),
        (true, false) => Some("resume"),
        (false, false) | (true, true) => None,
    };
    is_updated
        .then_some("update")
        .into_iter()
        .chain(pause)
        .collect()
}

/// The change that records an action, which must then be [`assign`]ed. `detail` has no secret.
pub(crate) fn entry(
    by: &Actor,
    action: &str,
    object: &str,
    name: &str,
    detail: &str,
    now: Time,
) -> Change {
    Change::Record(HistoryRecord::Audit(AuditEntry {
        place: PendingId::START,
        at: now,
        actor: by.name.clone(),
        action: action.to_owned(),
        object: object.to_owned(),
        name: name.to_owned(),
        detail: detail.to_owned(),
        project: ProjectId::DEFAULT,
    }))
}
