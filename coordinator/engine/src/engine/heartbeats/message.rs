//! The messages of the heartbeat owner's mailbox.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::oneshot;
use vigilmon_common::heartbeat::{Durable, Heartbeat, Method, Signal, View};
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;

use super::in_flight::InFlightPing;
use crate::engine::command::IncidentMessage;

/// The parsed content of a ping request.
#[derive(Clone, Debug)]
pub struct PingRequest {
    pub signal: Signal,
    /// The run ID, validated by [`vigilmon_common::heartbeat::is_rid`].
    pub rid: Option<Box<str>>,
    pub method: Method,
    /// The client's address, if known.
    pub from: Option<std::net::IpAddr>,
    /// The client's user agent.
    pub agent: Box<str>,
    /// The part of the body to store, if there is one.
    pub body: Option<Bytes>,
    /// The number of body bytes read.
    pub body_size: u64,
    /// The failure message for users, from [`vigilmon_common::heartbeat::failure_message`].
    pub message: Option<Box<str>>,
}

/// The reason that a ping was rejected. A rejected ping is not stored.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum PingRejection {
    /// The heartbeat was removed.
    #[error("not found")]
    Gone,
    /// The mailbox is full.
    #[error("too many pings are queued; try again in a moment")]
    Overloaded,
    /// The engine is stopping, or its store failed.
    #[error("the coordinator is stopping; try again in a moment")]
    Stopping,
}

/// A ping that is waiting to be stored.
pub(crate) struct PingMessage {
    pub(crate) ping: InFlightPing,
    pub(crate) request: PingRequest,
    /// Completed once the ping is stored and applied.
    pub(crate) done: oneshot::Sender<Result<(), PingRejection>>,
}

pub(crate) enum HeartbeatMessage {
    /// A ping to store, apply and acknowledge.
    Ping(Box<PingMessage>),
    /// A new or updated heartbeat was committed.
    Saved(Arc<Heartbeat>),
    /// A heartbeat is being removed, so its open incident must be resolved.
    Removed {
        heartbeat: MonitorId,
        /// Receives its final state, after the commit.
        done: oneshot::Sender<Durable>,
    },
    /// A removed heartbeat was committed again, with its kept state.
    Restored(Arc<Heartbeat>, Box<Durable>),
    Incident(IncidentMessage),
    /// Requests a checkpoint for a backup, which does not include the ping log.
    Checkpoint {
        /// Receives the time up to which the completed checkpoint covers all pings.
        done: oneshot::Sender<Time>,
    },
    /// Requests the current state of heartbeats.
    Views {
        /// `None` selects all.
        of: Option<Vec<MonitorId>>,
        reply: oneshot::Sender<Vec<(MonitorId, View)>>,
    },
}
