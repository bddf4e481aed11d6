//! What the owner of heartbeats is told, in the order in which it reaches it.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::oneshot;
use vigilmon_common::heartbeat::{Heartbeat, Method, Signal, View};
use vigilmon_common::id::MonitorId;
use vigilmon_common::notify::row::Row;
use vigilmon_common::time::Time;

use super::in_flight::InFlightPing;
use crate::engine::command::OperatorAction;

/// What a ping's request says.
#[derive(Clone, Debug)]
pub struct PingRequest {
    /// What it means.
    pub signal: Signal,
    /// Which run it is about; checked by [`vigilmon_common::heartbeat::is_rid`].
    pub rid: Option<Box<str>>,
    /// By which method it came.
    pub method: Method,
    /// Whence it came, as far as the connection tells.
    pub from: Option<std::net::IpAddr>,
    /// What the client calls itself.
    pub agent: Box<str>,
    /// What is kept of its body; `None` without one.
    pub body: Option<Bytes>,
    /// The size of its body, as far as it was read.
    pub body_size: u64,
    /// What a failure says to people; made by [`vigilmon_common::heartbeat::failure_message`].
    pub message: Option<Box<str>>,
}

/// Why a ping does not count. Nothing of it is kept then.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum PingRefusal {
    /// Its heartbeat was removed meanwhile.
    #[error("not found")]
    Gone,
    /// More pings wait than may.
    #[error("too many pings are queued; try again in a moment")]
    Overloaded,
    /// The engine stops, or its store fails.
    #[error("the coordinator is stopping; try again in a moment")]
    Stopping,
}

/// A ping on its way to the disk.
pub(crate) struct PingMessage {
    pub(crate) ping: InFlightPing,
    pub(crate) request: PingRequest,
    /// Answered when it is durable and applied.
    pub(crate) done: oneshot::Sender<Result<(), PingRefusal>>,
}

/// What the owner of heartbeats is told.
pub(crate) enum HeartbeatMessage {
    /// A ping, to be stored, applied and answered.
    Ping(Box<PingMessage>),
    /// A heartbeat was created or changed; it is committed already.
    Saved(Arc<Heartbeat>),
    /// A heartbeat is being removed: what is open closes now.
    Removed {
        /// Which.
        heartbeat: MonitorId,
        /// Answered when that is committed: the numbers of pings whose bodies are kept.
        done: oneshot::Sender<Vec<u64>>,
    },
    /// Somebody does something to an incident.
    OperatorAction(OperatorAction),
    /// A step of a heartbeat's incident is due.
    StepDue {
        /// The heartbeat.
        heartbeat: MonitorId,
        /// The step as it waits in the outbox.
        row: Box<Row>,
    },
    /// A notification of a heartbeat's incident was skipped or given up.
    Undelivered {
        /// The heartbeat.
        heartbeat: MonitorId,
        /// The settled notification.
        row: Box<Row>,
    },
    /// All heartbeats are to be stored as they stand, for a backup: pings are not part of one.
    Checkpoint {
        /// Answered when that is done: up to when pings are in it.
        done: oneshot::Sender<Time>,
    },
    /// Somebody wants to see how heartbeats stand.
    Views {
        /// Which; `None` for all.
        of: Option<Vec<MonitorId>>,
        /// Gets them.
        reply: oneshot::Sender<Vec<(MonitorId, View)>>,
    },
}
