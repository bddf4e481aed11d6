//! Applies configuration changes to the open incidents of heartbeats.

use vigilmon_common::id::MonitorId;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::time::Time;

use super::owner::Owner;
use crate::engine::pending_commit::PendingCommit;
use crate::engine::reroutes::{StoredOutbox, has_current_routes};

impl Owner {
    /// Prepares the open incidents that an older version stored for rerouting.
    pub(in crate::engine) fn rebuild_scheduled(&mut self, outbox: &StoredOutbox<'_>, now: Time) {
        let routing = self.context.routing.load();
        for kept in self.kept.values_mut() {
            let rows = outbox.rows(kept.state.incident());
            kept.state.rebuild_scheduled(rows, &routing, now);
        }
    }

    pub(super) fn reroute(&mut self, out: &mut PendingCommit) {
        let routing = self.context.routing.load_full();
        let all = self.kept.iter();
        let open = all.filter_map(|(id, kept)| kept.state.incident().map(|_| *id));
        for id in self.reroutes.take(&routing, open) {
            if !self.has_incident(id) {
                continue;
            }
            if !self.is_current(id, &routing) {
                self.reroutes.add(id);
                continue;
            }
            let now = self.context.clock.now();
            self.refresh_incident(id, now, out);
            let Some(kept) = self.kept.get_mut(&id) else {
                continue;
            };
            let (open, notify) = (kept.state.incident(), &kept.state.heartbeat().spec.notify);
            if let Some(committed) = out.reroute(&self.context, &routing, open, notify, now) {
                kept.state.complete(committed);
            }
        }
    }

    pub(super) fn has_incident(&self, id: MonitorId) -> bool {
        let kept = self.kept.get(&id);
        kept.is_some_and(|kept| kept.state.incident().is_some())
    }

    /// Whether the heartbeat and `routing` both reflect the last configuration change.
    pub(super) fn is_current(&self, id: MonitorId, routing: &Routing) -> bool {
        let directory = self.context.directory.read();
        let both = self.kept.get(&id).zip(directory.heartbeat_by_id(id));
        both.is_none_or(|(kept, saved)| kept.state.heartbeat().spec == saved.spec)
            && has_current_routes(routing, &directory)
    }

    /// Brings the open incident up to date for a notification.
    pub(super) fn refresh_incident(&mut self, id: MonitorId, now: Time, out: &mut PendingCommit) {
        let kept = self.kept.get_mut(&id);
        if kept.is_some_and(|kept| kept.state.refresh_incident(now)) {
            out.save.insert(id);
            out.seen = true;
        }
    }
}
