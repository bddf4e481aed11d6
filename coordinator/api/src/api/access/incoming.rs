//! Access for the senders of incoming alerts. The key in the URL is the credential.

use serde_json::Value;
use vigilmon_common::incoming::{Loss, Request};
use vigilmon_common::project::Suspended;

pub(crate) use vigilmon_engine::engine::IncomingError;

access! {
    /// Finds the project of a key.
    pub struct IncomingAccess;
}

/// Submits alerts to one project.
pub(crate) struct Sender(vigilmon_engine::engine::Handle);

impl IncomingAccess {
    /// The sender with this key, and whether the key is the current one or the previous one.
    pub(crate) fn find(&self, key: &str) -> Option<(Sender, bool)> {
        let (engine, is_current) = self.engine().find_incoming_key(key)?;
        Some((Sender(engine), is_current))
    }
}

impl Sender {
    pub(crate) fn check_active(&self) -> Result<(), Suspended> {
        self.0.project().check_active()
    }

    pub(crate) fn parse(&self, body: &Value) -> Option<Request> {
        Request::parse(body, self.0.project().id, self.0.clock().now())
    }

    /// Returns how many alerts exceeded the project's limit.
    pub(crate) async fn submit(&self, request: Request) -> Result<usize, IncomingError> {
        self.0.receive_alerts(request).await
    }

    pub(crate) async fn report(&self, loss: Loss) {
        self.0.report_lost_alerts(loss).await;
    }

    /// Records the number of alerts in a request, or its error.
    pub(crate) fn record(&self, result: Result<usize, String>) {
        self.0.set_last_incoming_request(result);
    }
}
