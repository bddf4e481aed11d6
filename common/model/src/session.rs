//! The protocol between agent and coordinator, as two state machines without I/O.
//!
//! [`agent::AgentEnd`] and [`coordinator::CoordinatorEnd`] take an input and the current time, and
//! return effects. The daemons own the streams, timers and stores.
//!
//! ```text
//! agent ── Hello {boot, have} ──────────► coordinator: admits, fences older sessions
//! agent ◄─ Welcome {credits, sync} ────── coordinator
//! agent ◄─ SnapshotPart… ──────────────── coordinator: only if `have` differs
//! agent ── Summary… ────────────────────► coordinator: restores votes
//! agent ── Results {seq} ───────────────► coordinator: stores, evaluates
//! agent ◄─ Ack {seq, refused} ─────────── coordinator: once durable or rejected
//! agent ◄─ Delta, CheckNow, AskSummary ── coordinator
//! agent ── Pulse {digest} ──────────────► coordinator: detects lost deltas
//! ```
//!
//! The agent's `now` never steps: it is the wall clock at startup plus monotonic time. Start times
//! are sent as ages, so the coordinator has them on its own clock. Scheduled times (slots) stay on
//! the agent's clock, because they are part of a result's key. Keepalives provide that clock's
//! offset.
//!
//! This module does not handle verdicts, tokens or TLS. The server decides who may connect, using
//! [`admission`].

pub mod admission;
pub mod agent;
pub mod assignment;
pub mod clock;
pub mod coordinator;
pub mod messages;

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
