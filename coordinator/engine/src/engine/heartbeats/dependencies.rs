//! Keeps the holds of open heartbeat incidents current.

use vigilmon_common::id::MonitorId;
use vigilmon_common::notify::outbox::OutboxEntry;

use super::owner::Owner;
use crate::engine::pending_commit::PendingCommit;

impl Owner {
    pub(super) fn receipt(
        &mut self,
        id: MonitorId,
        outbox_entry: &OutboxEntry,
        out: &mut PendingCommit,
    ) {
        if let Some(entry) = self.heartbeats.get_mut(&id)
            && let Some(changed) = out.receipt(entry.state.incident(), outbox_entry)
        {
            entry.state.merge_committed(changed);
        }
    }

    pub(super) fn update_dependencies(&mut self, out: &mut PendingCommit) {
        // Heartbeats cannot be verified.
        drop(self.dependents.take_requests());
        let (now, monotonic) = (self.context.clock.now(), self.context.clock.monotonic());
        let all = &self.heartbeats;
        let has_incident =
            |id: MonitorId| all.get(&id).is_some_and(|it| it.state.incident().is_some());
        for id in self.dependents.take_due(out, monotonic, has_incident) {
            let Some(entry) = self.heartbeats.get_mut(&id) else {
                continue;
            };
            out.dependencies
                .passed_at
                .insert(id, entry.state.last_success());
            if let Some(changed) = out.update_holds(&self.context, entry.state.incident(), now) {
                entry.state.merge_committed(changed);
            }
        }
    }
}
