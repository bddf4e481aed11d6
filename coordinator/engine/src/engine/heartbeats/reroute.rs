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
        for entry in self.heartbeats.values_mut() {
            let routing = self.context.projects.get(entry.project()).routing();
            let entries = outbox.entries(entry.state.incident());
            entry.state.rebuild_scheduled(entries, &routing, now);
        }
    }

    pub(super) fn reroute(&mut self, out: &mut PendingCommit) {
        let version = self.context.projects.routing_version();
        let all = self.heartbeats.iter();
        let open = all.filter_map(|(id, entry)| entry.state.incident().map(|_| *id));
        for id in self.reroutes.take(version, open) {
            let Some(entry) = self.heartbeats.get(&id).filter(|it| it.state.is_failing()) else {
                continue;
            };
            let routing = out.routing(&self.context, entry.project());
            if !self.is_current(id, Some(&routing)) {
                self.reroutes.add(id);
                continue;
            }
            let now = self.context.clock.now();
            self.refresh_incident(id, now, out);
            let Some(entry) = self.heartbeats.get_mut(&id) else {
                continue;
            };
            let (open, notify) = (entry.state.incident(), &entry.state.heartbeat().spec.notify);
            if let Some(committed) = out.reroute(&self.context, &routing, open, notify, now) {
                entry.state.merge_committed(committed);
            }
        }
    }

    pub(super) fn has_incident(&self, id: MonitorId) -> bool {
        let entry = self.heartbeats.get(&id);
        entry.is_some_and(|entry| entry.state.incident().is_some())
    }

    /// Whether the heartbeat and its routing both reflect the last configuration change. `routing`
    /// defaults to the published one.
    pub(super) fn is_current(&self, id: MonitorId, routing: Option<&Routing>) -> bool {
        let Some(entry) = self.heartbeats.get(&id) else {
            return true;
        };
        let project = self.context.projects.get(entry.project());
        let (directory, published) = (project.directory.read(), project.routing());
        let saved = directory.heartbeat_by_id(id);
        saved.is_none_or(|saved| entry.state.heartbeat().spec == saved.spec)
            && has_current_routes(routing.unwrap_or(&published), &directory)
    }

    /// Brings the open incident up to date for a notification.
    pub(super) fn refresh_incident(&mut self, id: MonitorId, now: Time, out: &mut PendingCommit) {
        if let Some(entry) = self.heartbeats.get_mut(&id)
            && entry.state.refresh_incident(now)
        {
            out.save.insert(id);
            out.changed(entry.project());
        }
    }
}
