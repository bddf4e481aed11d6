//! Handle methods for acknowledgment links.

use std::collections::BTreeMap;
use std::sync::Arc;

use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{ActionKind, Incident};
use vigilmon_common::notify::ack::{DigestLink, LoggedAttempt};
use vigilmon_common::time::Time;
use vigilmon_store::{DeliveryCursor, DeliveryResult, StoreError};

use super::Handle;
use crate::engine::command::{Actor, CommandError};

/// Records of the delivery log per query.
const PAGE: usize = 500;
/// Enough for several of the largest digests. The link does not cover earlier records.
const PAGES_MAX: usize = 50;

impl Handle {
    /// The project's open incidents that a digest's link covers. Settle the stores first.
    ///
    /// # Errors
    /// The delivery log cannot be read.
    pub async fn covered_incidents(
        &self,
        link: DigestLink,
    ) -> Result<Vec<Arc<Incident>>, StoreError> {
        let history = &self.context.stores.history;
        // A call is `sent` once it is queued, and leaves nothing to read if it is not answered.
        let routing = self.project.routing();
        let is_call = (routing.channels.get(&link.channel)).is_some_and(|it| it.kind.is_call());
        let mut covered = BTreeMap::new();
        let mut before = DeliveryCursor {
            at: link.at.moved(1),
            ..DeliveryCursor::END
        };
        for _ in 0..PAGES_MAX {
            let records = history.deliveries(link.channel, before, PAGE).await?;
            for record in records.iter().filter(|it| it.attempt > 0) {
                let attempt = LoggedAttempt {
                    at: record.at,
                    is_delivered: record.result == DeliveryResult::Sent && !is_call,
                    message: record.message.as_ref().map(|it| (it.seq, it.body.as_str())),
                };
                let incident = record
                    .incident
                    .and_then(|id| self.project.incidents.get(id));
                if let Some(incident) = incident.filter(|it| link.covers(attempt, it)) {
                    covered.insert(incident.id, incident);
                }
            }
            match records.get(PAGE - 1).filter(|last| last.at >= link.since()) {
                Some(last) => before = last.cursor(),
                None => break,
            }
        }
        Ok(covered.into_values().collect())
    }

    /// Acknowledges an incident, unless it has widened or relapsed after `seen_at`.
    ///
    /// # Errors
    /// It has, or there is no such open incident.
    pub async fn acknowledge_as_of(
        &self,
        by: Actor,
        id: IncidentId,
        seen_at: Time,
    ) -> Result<Incident, CommandError> {
        let kind = ActionKind::Acknowledge(String::new());
        self.action(by, id, kind, seen_at).await
    }
}
