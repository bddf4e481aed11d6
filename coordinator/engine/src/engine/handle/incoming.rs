//! Handle methods for incoming alerts and their key.

use tokio::sync::oneshot;
use vigilmon_common::incident::Incident;
use vigilmon_common::incoming::{self, Loss, Request};
use vigilmon_common::time::Time;
use vigilmon_store::IncomingKey;

use super::Handle;
use crate::engine::command::{Actor, CommandError};
use crate::engine::incoming::{IncomingError, IncomingMessage};

/// The number of alerts per message. Other requests and commits proceed between the parts of a large one.
const PART_MAX: usize = 100;

impl Handle {
    /// The engine bound to the project of a key, and whether that is its current key or the previous one.
    #[must_use]
    pub fn find_incoming_key(&self, key: &str) -> Option<(Self, bool)> {
        let (project, digest) = self.secret_owner(key);
        let stored = project.directory.read().incoming_key().cloned()?;
        let is_current = stored.digest == digest;
        (is_current || stored.previous_digest == Some(digest))
            .then(|| (self.in_project_of(project.id), is_current))
    }

    #[must_use]
    pub fn incoming_key(&self) -> Option<IncomingKey> {
        self.directory.read().incoming_key().cloned()
    }

    /// Applies and commits a request. Returns how many of its alerts exceeded the project's limit.
    pub async fn receive_alerts(&self, request: Request) -> Result<usize, IncomingError> {
        if request.is_truncated {
            self.report_lost_alerts(Loss::Limit).await;
        }
        let (mut rest, mut rejected) = (request.alerts.into_iter().peekable(), 0);
        while rest.peek().is_some() {
            let (done, response) = oneshot::channel();
            let (project, alerts) = (self.project.id, rest.by_ref().take(PART_MAX).collect());
            // If sending fails, so does the response.
            let _ = self
                .incoming
                .send(IncomingMessage::Alerts {
                    project,
                    alerts,
                    done,
                })
                .await;
            rejected += response.await.unwrap_or(Err(IncomingError::Stopping))?;
        }
        Ok(rejected)
    }

    pub async fn report_lost_alerts(&self, loss: Loss) {
        // Sending fails only while the engine stops.
        let _ = self
            .incoming
            .send(IncomingMessage::Lost(self.project.id, loss))
            .await;
    }

    /// The time and result of the last request with the project's key since startup.
    #[must_use]
    pub fn last_incoming_request(&self) -> Option<(Time, Result<usize, String>)> {
        self.project.last_incoming_request.lock().clone()
    }

    /// Records the number of alerts in a request, or its error.
    pub fn set_last_incoming_request(&self, result: Result<usize, String>) {
        *self.project.last_incoming_request.lock() = Some((self.context.clock.now(), result));
    }

    /// See [`incoming::deadline`]. `None` for other incidents.
    #[must_use]
    pub fn incoming_deadline(&self, incident: &Incident) -> Option<Time> {
        incoming::deadline(incident, &self.context.constants).filter(|_| incident.is_incoming())
    }
}

fleet_commands! {
    /// Stores the key for incoming alerts, unless the project has one and `rotates` is false. Returns the
    /// current key.
    pub fn set_incoming_key(by: Actor, key: IncomingKey, rotates: bool) -> IncomingKey
        = set_incoming_key(&by, key, rotates);
}
