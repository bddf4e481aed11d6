//! Builds audit log entries, which are committed together with the change that they record.

use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::incident::context::changed_settings;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::name::Name;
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

/// The entries for the actions that turn `former` into `monitor`.
pub(crate) fn of_monitor(
    by: &Actor,
    former: Option<&Monitor>,
    monitor: &Monitor,
    detail: &str,
    now: Time,
) -> Vec<Change> {
    let actions = former.map_or_else(
        || vec!["create"],
        |former| edit_actions(former.spec != monitor.spec, former.paused, monitor.paused),
    );
    let changed = changed_settings::of_monitor(former.map(|it| &it.spec), &monitor.spec);
    entries(
        by,
        ("monitor", monitor.id, &monitor.spec.name),
        &actions,
        &changed,
        detail,
        now,
    )
}

/// The entries for the actions that turn `former` into `heartbeat`.
pub(crate) fn of_heartbeat(
    by: &Actor,
    former: Option<&Heartbeat>,
    heartbeat: &Heartbeat,
    detail: &str,
    now: Time,
) -> Vec<Change> {
    let mut actions = former.map_or_else(
        || vec!["create"],
        |former| {
            edit_actions(
                former.spec != heartbeat.spec,
                former.paused,
                heartbeat.paused,
            )
        },
    );
    if former.is_some_and(|former| heartbeat.replaces_token_of(former)) {
        actions.push("rotate");
    }
    let changed = changed_settings::of_heartbeat(former.map(|it| &it.spec), &heartbeat.spec);
    entries(
        by,
        ("heartbeat", heartbeat.id, &heartbeat.spec.name),
        &actions,
        &changed,
        detail,
        now,
    )
}

fn entries(
    by: &Actor,
    (kind, id, name): (&str, MonitorId, &Name),
    actions: &[&str],
    changed: &[&str],
    detail: &str,
    now: Time,
) -> Vec<Change> {
    let object = format!("{kind} {id}");
    let of_action = |&action: &&str| {
        let changed = if action == "update" { changed } else { &[] };
        let (action, detail) = (
            format!("{kind}.{action}"),
            changed_settings::encode(detail, changed),
        );
        entry(by, &action, &object, name.as_str(), &detail, now)
    };
    actions.iter().map(of_action).collect()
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
