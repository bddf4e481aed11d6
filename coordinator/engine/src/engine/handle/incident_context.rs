//! Indexed lookups of the incidents in memory.

use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::Incident;
use vigilmon_common::incident::context::Concurrent;

use super::Handle;

impl Handle {
    #[must_use]
    pub fn open_incident_count(&self) -> usize {
        self.project.incidents.open_count()
    }

    /// The open incident of a monitor or heartbeat.
    #[must_use]
    pub fn open_incident_of(&self, monitor: MonitorId) -> Option<Arc<Incident>> {
        let incidents = &self.project.incidents;
        incidents.find(Some(monitor), None, true, |_| true, 1).pop()
    }

    /// The project's incidents that began together with this one, except archived ones.
    #[must_use]
    pub fn concurrent_incidents(&self, incident: &Incident) -> Option<Concurrent> {
        self.project.incidents.concurrent(incident)
    }
}
