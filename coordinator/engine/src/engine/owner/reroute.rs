//! Applies configuration changes to the open incidents of monitors.

use std::collections::HashMap;

use vigilmon_common::decide::Status;
use vigilmon_common::notify::hold::Checks;
use vigilmon_common::time::Time;

use super::{MonitorEntry, Owner, STEPS_WARM_UP};
use crate::engine::directory::Directory;
use crate::engine::pending_commit::PendingCommit;
use crate::engine::reroutes::has_current_routes;

impl MonitorEntry {
    /// Whether the owner has received the monitor's last edit.
    pub(super) fn is_current(&self, directory: &Directory) -> bool {
        let saved = directory.monitor_by_id(self.monitor.id);
        saved.is_none_or(|saved| saved.spec == self.monitor.spec)
    }

    /// Whether no check has confirmed the failure since a recent start or edit. The incident's
    /// reason may be outdated then, or belong to another target.
    pub(super) fn awaits_results(&self, started: Time, now: Time) -> bool {
        let is_recent = |at: Time| (at..at + STEPS_WARM_UP).contains(&now);
        let summary = self.state.status_summary();
        let is_unknown = summary.status == Status::Unknown;
        let was_edited = self.monitor.version > 1 && is_recent(self.monitor.updated_at);
        let incident = self.state.incident();
        let opened_since_start =
            incident.is_some_and(|it| (started..=now).contains(&it.decided_at));
        if !is_unknown {
            return was_edited && !summary.failing;
        }
        // An edit that kept the votes is not the reason why they are missing.
        (was_edited && now < self.state.known_until())
            || (!opened_since_start && now < started + STEPS_WARM_UP)
    }
}

impl Owner {
    pub(super) fn reroute(&mut self, now: Time, out: &mut PendingCommit) {
        let version = self.context.projects.routing_version();
        let all = self.monitors.iter();
        let open = all.filter_map(|(id, watched)| watched.state.incident().map(|_| *id));
        let mut current_routing = HashMap::new();
        for id in self.reroutes.take(version, open) {
            let Some(watched) = self.monitors.get_mut(&id) else {
                continue;
            };
            if watched.state.incident().is_none() {
                continue;
            }
            let project = self.context.projects.get(watched.monitor.project);
            let directory = project.directory.read();
            let (routing, routes_are_current) =
                &*current_routing.entry(project.id).or_insert_with(|| {
                    let routing = out.routing(&self.context, project.id);
                    let is_current = has_current_routes(&routing, &directory);
                    (routing, is_current)
                });
            let since = out
                .dependencies
                .last_silence_end(&self.context, project.id, now);
            if watched.state.checks_since(since) != Checks::Failing
                || watched.awaits_results(self.started, now)
                || !routes_are_current
                || !watched.is_current(&directory)
            {
                self.reroutes.add(id);
                continue;
            }
            drop(directory);
            watched.state.refresh_incident(now);
            let notify = &watched.monitor.spec.notify;
            // The checks also count as failing without any result, as when no agent reaches a new host.
            let has_failed = watched.state.status_summary().failing;
            let failing = watched.state.incident().filter(|_| has_failed);
            if let Some(committed) = out.repeat_restored(&self.context, failing, notify, now) {
                watched.state.merge_committed(committed);
            }
            let open = watched.state.incident();
            if open.is_some_and(|it| it.scheduled.is_restored) {
                self.reroutes.add(id);
            }
            if let Some(committed) = out.reroute(&self.context, routing, open, notify, now) {
                watched.state.merge_committed(committed);
            }
        }
    }
}
