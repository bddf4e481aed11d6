//! Repeats the expiry warnings that had no recipient, once their monitor has one.
//!
//! A monitor is tracked from such a warning or from a start, but never from a routing change. Otherwise,
//! a rotation with a member that skips warnings would repeat the warning in every other member's shift.

use std::collections::BTreeSet;

use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::warnings::has_expiry_recipient;

use super::Owner;
use crate::engine::pending_commit::PendingCommit;
use crate::engine::reroutes::Reroutes;

/// The monitors whose recorded expiry warnings may have reached no channel.
#[derive(Default)]
pub(super) struct UnroutedExpiries {
    monitors: BTreeSet<MonitorId>,
    due: Reroutes,
}

impl UnroutedExpiries {
    /// Tracks a monitor that has raised an expiry warning, unless `routing` has a recipient for it.
    pub(super) fn warned(&mut self, monitor: &CompactMonitor, routing: &Routing) {
        if !has_expiry_recipient(&monitor.spec, routing) {
            self.monitors.insert(monitor.id);
        }
    }

    pub(super) fn edited(&mut self, id: MonitorId) {
        if self.monitors.contains(&id) {
            self.due.add(id);
        }
    }

    pub(super) fn removed(&mut self, id: MonitorId) {
        self.monitors.remove(&id);
    }
}

impl Owner {
    /// Call this before the batch's results. A warning that one of them sends would otherwise be repeated.
    pub(super) fn rearm_expiry_warnings(&mut self, out: &mut PendingCommit) {
        let UnroutedExpiries { monitors, due } = &mut self.unrouted_expiries;
        let version = self.context.projects.routing_version();
        for id in due.take(version, monitors.iter().copied()) {
            let Some(watched) = self.monitors.get_mut(&id) else {
                continue;
            };
            let routing = self.context.projects.get(watched.monitor.project).routing();
            if has_expiry_recipient(&watched.monitor.spec, &routing) && monitors.remove(&id) {
                watched.state.rearm_expiry_warnings();
                out.save.insert(id);
            }
        }
    }
}
