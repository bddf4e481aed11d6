//! The state that owners share about possible ancestors, and their requests to each other.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use vigilmon_common::decide::MonitorState;
use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::time::Time;

/// How current the status of a monitor is. The default applies to heartbeats.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::engine) struct Verified {
    /// The start of its last completed verification.
    pub(super) at: Time,
    /// From this time on it is unknown, and its incident holds nothing.
    pub(super) known_until: Time,
}

impl Verified {
    pub(in crate::engine) fn of(state: &MonitorState) -> Self {
        Self {
            at: state.verified_at(),
            known_until: state
                .incident()
                .map_or(Time::FAR_FUTURE, |_| state.known_until()),
        }
    }
}

impl Default for Verified {
    fn default() -> Self {
        Self {
            at: Time::EPOCH,
            known_until: Time::FAR_FUTURE,
        }
    }
}

/// The committed state of a monitor or heartbeat, as its dependents need it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Published {
    /// Its open or latest incident.
    pub(super) incident: Option<IncidentId>,
    pub(super) verified: Verified,
}

/// Changes and requests that an owner has yet to process.
#[derive(Default)]
pub(super) struct Inbox {
    pub(super) has_changes: bool,
    /// The monitors to verify, each with the earliest start that counts. Every owner gets all
    /// requests, and there is at most one for each monitor.
    pub(super) requests: BTreeMap<MonitorId, Time>,
    wake: Arc<Notify>,
}

#[derive(Default)]
struct Shared {
    /// Only monitors that have had an incident or a verification.
    published: HashMap<MonitorId, Published>,
    inboxes: Vec<Inbox>,
}

/// The ancestor state that all owners share. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Ancestors(Arc<Mutex<Shared>>);

impl Ancestors {
    /// Starts with the stored open incidents, so that no owner misses an outage during startup.
    pub(crate) fn load<'a>(incidents: impl Iterator<Item = &'a Incident>) -> Self {
        let ancestors = Self::default();
        for incident in incidents.filter(|it| it.is_open()) {
            if let Subject::Monitor(details) = &incident.subject {
                ancestors.publish(details.id, Some(incident.id), Verified::default());
            }
        }
        ancestors
    }

    pub(super) fn get(&self, id: MonitorId) -> Published {
        self.0
            .lock()
            .published
            .get(&id)
            .copied()
            .unwrap_or_default()
    }

    /// Keeps the monitor's latest incident if `incident` is `None`.
    pub(super) fn publish(&self, id: MonitorId, incident: Option<IncidentId>, verified: Verified) {
        let mut shared = self.0.lock();
        let published = shared.published.entry(id).or_default();
        published.incident = incident.or(published.incident);
        published.verified = verified;
    }

    pub(in crate::engine) fn remove(&self, id: MonitorId) {
        self.0.lock().published.remove(&id);
    }

    /// Makes all owners evaluate their dependents.
    pub(super) fn wake(&self) {
        for inbox in &mut self.0.lock().inboxes {
            inbox.has_changes = true;
            inbox.wake.notify_one();
        }
    }

    /// Requests checks of a monitor that start at `since` or later.
    pub(super) fn request(&self, id: MonitorId, since: Time) {
        for inbox in &mut self.0.lock().inboxes {
            let known = inbox.requests.entry(id).or_insert(since);
            *known = since.max(*known);
            inbox.wake.notify_one();
        }
    }

    /// Adds an owner. Returns its inbox index and wake-up signal.
    pub(super) fn register(&self) -> (usize, Arc<Notify>) {
        let (mut shared, inbox) = (self.0.lock(), Inbox::default());
        let registered = (shared.inboxes.len(), Arc::clone(&inbox.wake));
        shared.inboxes.push(inbox);
        registered
    }

    pub(super) fn with_inbox<T>(&self, number: usize, take: impl FnOnce(&mut Inbox) -> T) -> T {
        take(&mut self.0.lock().inboxes[number])
    }
}
