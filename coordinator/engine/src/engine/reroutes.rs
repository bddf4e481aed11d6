//! Tracks the monitors to which an owner has yet to apply a configuration change. The rules for open
//! incidents are in [`vigilmon_common::notify::reroute`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::incident::Incident;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::notify::routing::Routing;
use vigilmon_store::State;

use super::directory::Directory;

/// How long a due notification is postponed while its incident cannot be evaluated.
pub(super) const POSTPONE: Duration = Duration::from_secs(2);

/// The monitors or heartbeats whose recipients must be evaluated again.
#[derive(Default)]
pub(super) struct Reroutes {
    /// `None` after a start, because a crash may have interrupted a change.
    seen: Option<u64>,
    pending: BTreeSet<MonitorId>,
}

impl Reroutes {
    pub(super) fn add(&mut self, id: MonitorId) {
        self.pending.insert(id);
    }

    /// Whether nothing has been taken since the start.
    pub(super) const fn is_first(&self) -> bool {
        self.seen.is_none()
    }

    /// Removes and returns what is pending. That includes all of `open` if any routing has changed.
    pub(super) fn take(
        &mut self,
        routing_version: u64,
        open: impl Iterator<Item = MonitorId>,
    ) -> BTreeSet<MonitorId> {
        if self.seen.replace(routing_version) != Some(routing_version) {
            self.pending.extend(open);
        }
        std::mem::take(&mut self.pending)
    }
}

/// The outbox at startup, grouped by incident.
pub(super) struct StoredOutbox<'a>(BTreeMap<IncidentId, Vec<&'a OutboxEntry>>);

impl<'a> StoredOutbox<'a> {
    pub(super) fn new(state: &'a State) -> Self {
        let mut entries: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for entry in state.outbox.values() {
            if let OutboxEntrySubject::Incident(id) = entry.subject {
                entries.entry(id).or_default().push(entry);
            }
        }
        Self(entries)
    }

    pub(super) fn entries(&self, incident: Option<&Incident>) -> &[&'a OutboxEntry] {
        let entries = incident.and_then(|incident| self.0.get(&incident.id));
        entries.map_or(&[], Vec::as_slice)
    }
}

/// Whether `routing` has the directory's routes.
///
/// One commit can change both a monitor and the routes, as a rename does, but an owner receives the
/// two parts separately. It must not match one part against the old version of the other.
pub(super) fn has_current_routes(routing: &Routing, directory: &Directory) -> bool {
    routing.routes == *directory.routes()
}
