//! The heartbeat owner: the only task that applies pings, fires deadlines and changes heartbeat
//! incidents.
//!
//! Each batch is processed in this order:
//! 1. Pings are numbered, stored and synced.
//! 2. Each is passed to [`HeartbeatState::on`](vigilmon_common::heartbeat::HeartbeatState::on).
//! 3. Any coordinator downtime is applied to all heartbeats.
//! 4. Due [`Deadlines`](vigilmon_common::heartbeat::Deadlines) fire.
//! 5. Durable changes are committed and synced.
//! 6. Pings are acknowledged, and the notifier and open pages are woken.
//!
//! State that only pings changed is not committed with them, because replaying the ping log
//! restores it. Checkpoints keep the log short.

mod availability;
mod checkpoint;
mod dependencies;
mod in_flight;
mod intake;
mod message;
mod owner;
mod pings;
mod reroute;
mod unobserved;

use tokio::sync::mpsc;

pub use in_flight::InFlightPing;
pub(crate) use in_flight::InFlightPings;
pub use intake::IntakeStatus;
pub(crate) use message::{HeartbeatMessage, PingMessage};
pub use message::{PingRejection, PingRequest};
pub(crate) use owner::Owner;
pub(crate) use unobserved::{CoordinatorDowntime, CoordinatorDowntimes};

/// Mailbox capacity. While it is full, pings are rejected and other senders wait.
pub(crate) const MAILBOX: usize = 8192;

/// A handle to the heartbeat owner and the state that it shares with callers. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Heartbeats {
    pub(crate) mailbox: mpsc::Sender<HeartbeatMessage>,
    /// Pings that are being read or stored.
    pub(crate) in_flight: InFlightPings,
    /// Whether pings can be received.
    pub(crate) intake: IntakeStatus,
}

#[cfg(test)]
mod tests;
