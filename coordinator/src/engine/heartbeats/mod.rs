//! The heartbeat owner: the one place that takes pings, lets deadlines fire and changes the
//! incidents of heartbeats.
//!
//! The order of every group: pings are numbered, stored and synced; all go through
//! [`HeartbeatState::on`](vigilmon_common::heartbeat::HeartbeatState::on); own downtime is told to
//! all; deadlines fire, as [`Deadlines`](vigilmon_common::heartbeat::Deadlines) says; what must
//! last is committed and synced; then pings are answered, the notifier is woken, pages are told.
//!
//! What pings alone change is not committed with them: the log brings it back. Checkpoints keep
//! the log short.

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
pub use intake::{IntakeStatus, LimitReached};
pub(crate) use message::{HeartbeatMessage, PingMessage};
pub use message::{PingRefusal, PingRequest};
pub(crate) use owner::Owner;
pub(crate) use unobserved::{OwnDowntime, OwnDowntimes};

/// Messages that may wait for the owner: pings beyond are refused, other senders wait.
pub(crate) const MAILBOX: usize = 8192;

/// The way to the owner, and what it shares with who comes that way; cheap to clone.
#[derive(Clone)]
pub(crate) struct Heartbeats {
    /// What it is told.
    pub(crate) mailbox: mpsc::Sender<HeartbeatMessage>,
    /// Pings that are being read or stored.
    pub(crate) in_flight: InFlightPings,
    /// Whether pings can come in.
    pub(crate) intake: IntakeStatus,
}

#[cfg(test)]
mod tests;
