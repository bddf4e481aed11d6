//! The transport to the coordinator: connecting, the session stream and the backfill stream.
//!
//! Every stream is numbered. The runner discards events with the number of an abandoned stream, so
//! closing a stream requires no waiting.
//!
//! This module makes no decisions. The session logic determines when to connect, what to send and
//! when to give up.

mod dial;
mod streams;

pub(crate) use dial::Dialer;
pub use dial::InvalidLink;
pub(crate) use streams::{Backfill, Cause, Connection, Event, QueueFull, StreamEventKind};

#[cfg(test)]
mod tests;
