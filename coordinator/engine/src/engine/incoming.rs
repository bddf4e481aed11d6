//! The incoming owner: the only task that changes the incidents of
//! [incoming alerts](vigilmon_common::incoming).
//!
//! It commits each batch with its notifications before it replies. An alert's state is derived from its
//! incidents, so nothing else is stored.

use tokio::sync::{mpsc, oneshot};
use vigilmon_common::id::ProjectId;
use vigilmon_common::incoming::{Alert, Loss};

use super::command::IncidentMessage;

mod owner;

pub(crate) use owner::Owner;

/// Mailbox capacity. While it is full, senders wait.
pub(crate) const MAILBOX: usize = 256;

pub(crate) type Mailbox = mpsc::Sender<IncomingMessage>;

pub(crate) enum IncomingMessage {
    /// Part of a request. `done` receives the number of alerts that exceeded the project's limit.
    Alerts {
        project: ProjectId,
        alerts: Vec<Alert>,
        done: oneshot::Sender<Result<usize, IncomingError>>,
    },
    Lost(ProjectId, Loss),
    Incident(ProjectId, IncidentMessage),
    /// Drops the project's alerts, and rejects its later requests.
    ProjectRemoved(ProjectId, oneshot::Sender<()>),
    /// Replies after the queued messages.
    Probe(oneshot::Sender<()>),
}

/// Why a request's alerts were not applied.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum IncomingError {
    ProjectRemoved,
    Stopping,
}
