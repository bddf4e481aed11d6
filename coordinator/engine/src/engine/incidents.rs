//! The in-memory cache of open and recently resolved incidents. Owners update it after each commit,
//! and the API layer reads it. The reason of an open incident can be newer than its last commit.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use parking_lot::RwLock;
use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::incident::Incident;
use vigilmon_common::incident::context::{CONCURRENT_WINDOW, Concurrent, Onset, monitor_of};
use vigilmon_common::time::Time;

use super::IncidentCursor;

/// One project's cached incidents.
#[derive(Clone, Debug, Default)]
pub struct SharedIncidents(Arc<RwLock<Tables>>);

#[derive(Debug, Default)]
struct Tables {
    by_id: HashMap<IncidentId, Arc<Incident>>,
    all: BTreeMap<IncidentCursor, Arc<Incident>>,
    open: BTreeMap<IncidentCursor, Arc<Incident>>,
    by_monitor: HashMap<MonitorId, BTreeMap<IncidentCursor, Arc<Incident>>>,
    by_start: BTreeMap<(Time, IncidentId), Onset>,
    /// How many resolved incidents were added since archiving last began.
    newly_resolved: usize,
}

impl Tables {
    fn remove(&mut self, id: IncidentId) {
        if let Some(former) = self.by_id.remove(&id) {
            let cursor = IncidentCursor::of(&former);
            self.all.remove(&cursor);
            self.open.remove(&cursor);
            self.by_start.remove(&(former.started_at, id));
            if let Some(monitor) = monitor_of(&former)
                && let Some(own) = self.by_monitor.get_mut(&monitor)
            {
                own.remove(&cursor);
                if own.is_empty() {
                    self.by_monitor.remove(&monitor);
                }
            }
        }
    }
}

impl SharedIncidents {
    #[must_use]
    pub(crate) fn get(&self, id: IncidentId) -> Option<Arc<Incident>> {
        self.0.read().by_id.get(&id).cloned()
    }

    /// All cached incidents, newest first.
    #[must_use]
    pub(crate) fn all(&self) -> Vec<Arc<Incident>> {
        self.0.read().all.values().rev().cloned().collect()
    }

    /// The open incidents, newest first.
    pub(crate) fn open(&self) -> Vec<Arc<Incident>> {
        self.0.read().open.values().rev().cloned().collect()
    }

    pub(crate) fn open_count(&self) -> usize {
        self.0.read().open.len()
    }

    /// The incidents that began together with this one.
    pub(crate) fn concurrent(&self, incident: &Incident) -> Option<Concurrent> {
        let start = incident.started_at;
        let first = (start - CONCURRENT_WINDOW, IncidentId::from_bytes([0; 16]));
        let last = (
            start + CONCURRENT_WINDOW,
            IncidentId::from_bytes([u8::MAX; 16]),
        );
        let tables = self.0.read();
        let onsets = tables.by_start.range(first..=last).map(|(_, it)| it);
        Concurrent::select(incident, onsets, |id| tables.by_id.get(&id).cloned())
    }

    pub(crate) fn newly_resolved(&self) -> usize {
        self.0.read().newly_resolved
    }

    /// Returns the resolved incidents, newest first, and resets [`Self::newly_resolved`].
    pub(crate) fn begin_archiving(&self) -> Vec<Arc<Incident>> {
        let mut tables = self.0.write();
        tables.newly_resolved = 0;
        let capacity = tables.by_id.len() * 2;
        tables.by_id.shrink_to(capacity);
        let all = tables.all.values().rev();
        all.filter(|it| it.resolved_at.is_some()).cloned().collect()
    }

    /// Up to `limit` matching incidents that are older than `cursor`, newest first.
    pub(crate) fn find(
        &self,
        monitor: Option<MonitorId>,
        cursor: Option<IncidentCursor>,
        only_open: bool,
        matches: impl Fn(&Incident) -> bool,
        limit: usize,
    ) -> Vec<Arc<Incident>> {
        let tables = self.0.read();
        let table = match monitor {
            Some(monitor) => tables.by_monitor.get(&monitor),
            None if only_open => Some(&tables.open),
            None => Some(&tables.all),
        };
        let Some(table) = table else {
            return Vec::new();
        };
        let end = cursor.map_or(Bound::Unbounded, Bound::Excluded);
        let older = table.range((Bound::Unbounded, end)).rev().map(|(_, it)| it);
        older
            .filter(|it| (!only_open || it.is_open()) && matches(it))
            .take(limit)
            .cloned()
            .collect()
    }

    pub fn put(&self, incident: Incident) {
        let (cursor, incident) = (IncidentCursor::of(&incident), Arc::new(incident));
        let mut tables = self.0.write();
        tables.remove(incident.id);
        if incident.is_open() {
            tables.open.insert(cursor, Arc::clone(&incident));
        } else {
            tables.newly_resolved += 1;
        }
        if let Some((monitor, onset)) = monitor_of(&incident).zip(Onset::of(&incident)) {
            let own = tables.by_monitor.entry(monitor).or_default();
            own.insert(cursor, Arc::clone(&incident));
            tables
                .by_start
                .insert((incident.started_at, incident.id), onset);
        }
        tables.all.insert(cursor, Arc::clone(&incident));
        tables.by_id.insert(incident.id, incident);
    }

    pub(crate) fn remove(&self, id: IncidentId) {
        self.0.write().remove(id);
    }
}
