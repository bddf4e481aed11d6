//! Connects the owners of dependents with the owners of their ancestors. The rules are in
//! [`vigilmon_common::notify::dependencies`].
//!
//! Owners never send to each other's mailboxes, because two full mailboxes would deadlock. Each
//! publishes its monitors' state in [`Ancestors`] after a commit, which wakes the others.

use std::collections::BTreeMap;

use vigilmon_common::id::{IncidentId, MonitorId, ProjectId};
use vigilmon_common::time::Time;

use super::context::EngineContext;

mod ancestors;
mod dependents;
mod evaluation;

pub(crate) use ancestors::Ancestors;
pub(super) use ancestors::Verified;
pub(super) use dependents::Dependents;
pub(super) use evaluation::Evaluation;

/// The monitors and heartbeats that a batch has changed, each with its changed incident, if any.
pub(super) type Changed = BTreeMap<(ProjectId, MonitorId), Option<IncidentId>>;

pub(super) fn has_dependents(context: &EngineContext, project: ProjectId, id: MonitorId) -> bool {
    let project = context.projects.get(project);
    let directory = project.directory.read();
    directory.dependencies().children(id).next().is_some()
}

/// Requests checks of the ancestors of a monitor whose notification is delayed: it starts to wait for
/// `down_after`, or becomes unknown. An ancestor's incident then opens in time to hold that notification.
pub(super) fn check_ancestors(
    context: &EngineContext,
    project: ProjectId,
    id: MonitorId,
    now: Time,
) {
    let project = context.projects.get(project);
    let ancestors = project.directory.read().dependencies().ancestors(id);
    for ancestor in ancestors {
        context.ancestors.request(ancestor, now);
    }
}

/// Publishes a batch's changes. Call it after the incidents themselves are published. `verified`
/// returns `None` for a removed monitor.
pub(super) fn publish(
    context: &EngineContext,
    changed: Changed,
    verified: impl Fn(MonitorId) -> Option<Verified>,
) {
    let mut must_wake = false;
    for ((project, id), incident) in changed {
        match verified(id) {
            Some(verified) => context.ancestors.publish(id, incident, verified),
            None => context.ancestors.remove(id),
        }
        must_wake = must_wake || has_dependents(context, project, id);
    }
    if must_wake {
        context.ancestors.wake();
    }
}
