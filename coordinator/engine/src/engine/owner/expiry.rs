//! Repeats an expiry warning if none of its recipients can deliver, once its monitor has another.
//!
//! The recipients are those at the warning or at a start. A channel that is merely no longer selected still
//! counts. Otherwise, a rotation would repeat the warning in every shift.

use std::collections::BTreeMap;

use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::warnings::ExpiryRecipients;

use super::Owner;
use crate::engine::pending_commit::PendingCommit;
use crate::engine::reroutes::Reroutes;

/// The recipients of each monitor's latest expiry warning.
#[derive(Default)]
pub(super) struct ExpiryWarnings {
    recipients: BTreeMap<MonitorId, ExpiryRecipients>,
    due: Reroutes,
}

impl ExpiryWarnings {
    pub(super) fn warned(&mut self, monitor: &CompactMonitor, routing: &Routing) {
        let recipients = ExpiryRecipients::of(&monitor.spec, routing);
        self.recipients.insert(monitor.id, recipients);
    }

    pub(super) fn edited(&mut self, id: MonitorId) {
        if self.recipients.contains_key(&id) {
            self.due.add(id);
        }
    }

    pub(super) fn removed(&mut self, id: MonitorId) {
        self.recipients.remove(&id);
    }
}

impl Owner {
    /// Call this before the batch's results. A warning that one of them sends would otherwise be repeated.
    pub(super) fn rearm_expiry_warnings(&mut self, out: &mut PendingCommit) {
        let ExpiryWarnings { recipients, due } = &mut self.expiry_warnings;
        let version = self.context.projects.routing_version();
        for id in due.take(version, recipients.keys().copied()) {
            let Some(watched) = self.monitors.get_mut(&id) else {
                continue;
            };
            let routing = self.context.projects.get(watched.monitor.project).routing();
            let notified = recipients.get_mut(&id);
            if notified.is_some_and(|it| it.are_replaced(&watched.monitor.spec, &routing)) {
                recipients.remove(&id);
                watched.state.rearm_expiry_warnings();
                out.save.insert(id);
            }
        }
    }
}
