//! The reads behind an incident's page whose cost does not depend on the size of the project.

use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::Incident;
use vigilmon_common::incident::context::Concurrent;
use vigilmon_common::time::Time;
use vigilmon_store::{AuditEntry, PendingId};

use super::Viewer;
use crate::api::Result;

impl Viewer {
    delegate! {
        pub fn open_incident_count() -> usize;
        pub fn incoming_deadline(incident: &Incident) -> Option<Time>;
        pub fn last_incoming_request() -> Option<(Time, std::result::Result<usize, String>)>;
        pub(in crate::api) fn open_incident_of(monitor: MonitorId) -> Option<Arc<Incident>>;
        pub(in crate::api) fn concurrent_incidents(incident: &Incident) -> Option<Concurrent>;
    }

    /// The project's audit entries up to and including a time, newest first. Only admins may see
    /// their actors.
    pub(in crate::api) async fn audit_until(
        &self,
        at: Time,
        limit: usize,
    ) -> Result<Vec<AuditEntry>> {
        let (stores, project) = (self.engine().stores(), self.project.id);
        // Otherwise, each read would decode all pending records of a large commit.
        stores.settle().await?;
        let before = (at.moved(1), PendingId::START);
        Ok(stores.audit(project, before, limit).await?)
    }
}
