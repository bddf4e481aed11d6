//! The agent's session state machine: reconnection, assignment sync and expiry, result batching,
//! credit-based flow control and backfill.
//!
//! | Event | Action |
//! |---|---|
//! | A `CheckNow` result, or a changed outcome | Send all pending results immediately |
//! | Any other result | Batch until [`BATCH_MAX`], [`BATCH_WAIT`] or [`STEADY_WAIT`] |
//! | Disconnect | Queue unacknowledged results for Backfill |
//! | Welcome | Send a vote summary, then backfill alongside live results |
//! | Welcome with a new epoch | Also backfill recently acknowledged results |
//! | Mismatched delta | Request a snapshot, and change nothing until it is complete |
//! | No session for the assignment's TTL | Stop all checks |
//! | Replaced or revoked | Stop all checks and never reconnect |
//!
//! It has no sockets or timers: [`AgentEnd::next_wake`] returns when to send [`Input::Tick`]. `now`
//! must come from a clock that never steps, which results and slots also use.

use std::time::Duration;

use crate::id::{BootId, Epoch, SessionId};
use crate::name::{Name, Region};
use crate::outcome::Reason;
use crate::result::CheckResult;
use crate::session::assignment::{Position, Reject};
use crate::session::messages::{Ack, AgentMessage, Batch, CloseReason, CoordinatorMessage, Gap};
use crate::time::Time;

mod acked;
mod assignment_state;
mod checkpoints;
mod compact_outcome;
mod control;
mod held;
mod link;
mod on_demand;
mod reconnect;
mod result_queue;
mod results;
mod retained;
mod saved;
mod summaries;

pub use assignment_state::{Change, MONITORS_MAX};
pub use checkpoints::{Checkpoint, Checkpoints, RETRY_INTERVAL};
pub use on_demand::{OnDemandTarget, RunNow};
pub use retained::Limits;
pub use saved::{Saved, SavedAssignment};

use assignment_state::AssignmentState;
use link::Link;
use on_demand::DeferredRequests;
use reconnect::Reconnect;
use retained::Retained;
use saved::Contact;
use summaries::Summaries;

/// The most results in one message. Larger batches would delay the urgent result at their end.
pub const BATCH_MAX: usize = 256;
/// The batching delay of a result with an unchanged outcome.
pub const BATCH_WAIT: Duration = Duration::from_secs(1);
/// How long the result of a steadily healthy monitor may wait instead, up to a quarter of its interval.
/// Each batch costs the coordinator one disk sync.
pub const STEADY_WAIT: Duration = Duration::from_secs(5);
/// Entries of a vote summary in one message.
pub const SUMMARY_MAX: usize = 256;
pub const WELCOME_WAIT: Duration = Duration::from_secs(10);
/// Either side ends a session after this many keepalive periods without a message.
pub const KEEPALIVES_MISSED: u32 = 3;
/// How long an agent keeps checking without a coordinator. Welcome overrides it.
pub const ASSIGNMENT_TTL: Duration = Duration::from_secs(24 * 3600);

/// An agent's identity, capabilities and limits.
#[derive(Clone, Debug)]
pub struct Settings {
    pub name: Name,
    /// Unique to each process start.
    pub boot: BootId,
    /// The version, for display.
    pub build: String,
    /// The supported check types and features.
    pub capabilities: Vec<String>,
    pub region: Region,
    /// Limits on buffered results.
    pub limits: Limits,
}

#[derive(Clone, Debug)]
pub enum Input {
    /// The stream that [`Effect::Connect`] asked for is open.
    Connected,
    /// The stream ended, or could not be opened.
    Disconnected {
        /// The coordinator returned an error that an immediate retry would repeat.
        refused: bool,
        /// A random fraction in `0.0..1.0`.
        jitter: f64,
    },
    /// Like a refused [`Input::Disconnected`], because the token is invalid or does not permit
    /// this agent. This also discards the saved assignment.
    Rejected {
        /// A random fraction in `0.0..1.0`.
        jitter: f64,
    },
    Received(CoordinatorMessage),
    /// A check finished.
    Produced(CheckResult),
    /// The result of an on-demand check that a caller is waiting for.
    CheckFinished {
        nonce: u64,
        /// The result, or why the check did not run.
        response: Result<Box<CheckResult>, Reason>,
    },
    /// Slots passed without a run.
    Missed(Gap),
    /// A [`Change`] was applied.
    Applied {
        position: Position,
        /// The change's rejected monitors, and those rejected while applying it.
        rejects: Vec<Reject>,
    },
    /// Results on the Backfill stream were acknowledged.
    BackfillAcked(Ack),
    /// The Backfill stream ended unexpectedly.
    BackfillEnded {
        /// A random fraction in `0.0..1.0`.
        jitter: f64,
    },
    /// The state of an earlier process was loaded from local storage.
    Restored(Saved),
    /// Time has passed.
    Tick,
}

/// An action for the caller. Effects must be performed in order.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Open the session stream, then report [`Input::Connected`] or [`Input::Disconnected`].
    Connect,
    /// Close the stream or cancel the attempt, then report [`Input::Disconnected`].
    Disconnect,
    /// Send a message on the session stream.
    Send(AgentMessage),
    /// Apply the change, then report [`Input::Applied`] unless the assignment expired.
    Apply(Change),
    /// Run an on-demand check.
    Run(Box<RunNow>),
    /// Open the Backfill stream for this session.
    OpenBackfill(SessionId),
    /// Send a batch on the Backfill stream.
    SendBackfill(Batch),
    /// Close the Backfill stream. All its results are acknowledged.
    CloseBackfill,
    /// Stop permanently, without reconnecting.
    Stop(CloseReason),
}

/// Why the agent closes a stream that it will reopen.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum DisconnectReason {
    #[error(
        "no response to the session handshake within {}s; check that the coordinator is not \
         overloaded, and that any proxy forwards gRPC without buffering",
        WELCOME_WAIT.as_secs()
    )]
    HandshakeTimeout,
    #[error(
        "no response within {KEEPALIVES_MISSED} keepalive periods; check the network and the \
         coordinator, and that any proxy forwards gRPC without buffering"
    )]
    KeepaliveTimeout,
    #[error("the coordinator sent an unexpected message")]
    UnexpectedMessage,
}

#[derive(Debug)]
pub struct AgentEnd {
    settings: Settings,
    link: Link,
    reconnect: Reconnect,
    assignment: AssignmentState,
    retained: Retained,
    summaries: Summaries,
    deferred: DeferredRequests,
    epoch: Option<Epoch>,
    ttl: Duration,
    disconnected_since: Option<Time>,
    contact: Contact,
    /// A saved assignment that has been neither applied nor superseded.
    fallback: Option<SavedAssignment>,
    is_stopping: bool,
    disconnect_reason: Option<DisconnectReason>,
}

impl AgentEnd {
    /// The first connection attempt is due immediately.
    #[must_use]
    pub fn new(settings: Settings, now: Time) -> Self {
        Self {
            retained: Retained::new(settings.limits),
            settings,
            link: Link::Down { retry_at: now },
            reconnect: Reconnect::default(),
            assignment: AssignmentState::new(MONITORS_MAX),
            summaries: Summaries::default(),
            deferred: DeferredRequests::default(),
            epoch: None,
            ttl: ASSIGNMENT_TTL,
            disconnected_since: Some(now),
            contact: Contact::Expected,
            fallback: None,
            is_stopping: false,
            disconnect_reason: None,
        }
    }

    /// Handles an input and appends the resulting actions to `out`.
    pub fn on(&mut self, input: Input, now: Time, out: &mut Vec<Effect>) {
        match input {
            Input::Connected => self.connected(now, out),
            Input::Disconnected { refused, jitter } => self.disconnected(refused, jitter, now),
            Input::Rejected { jitter } => {
                self.contact = Contact::Rejected;
                self.disconnected(true, jitter, now);
            }
            Input::Received(message) => self.received(message, now, out),
            Input::Produced(result) => self.produced(result, now, out),
            Input::CheckFinished { nonce, response } => {
                self.send(AgentMessage::CheckResponse { nonce, response }, out)
            }
            Input::Missed(gap) => self.missed(gap, now),
            Input::Applied { position, rejects } => {
                self.assignment.rejected(rejects);
                self.acknowledge(position, out);
            }
            Input::BackfillAcked(ack) => self.backfill_acked(&ack, now, out),
            Input::BackfillEnded { jitter } => self.backfill_ended(jitter, now),
            Input::Restored(saved) => self.restore(saved, now),
            Input::Tick => {}
        }
        self.fall_back(now, out);
        self.run_timers(now, out);
    }

    /// When the next [`Input::Tick`] is due.
    #[must_use]
    pub fn next_wake(&self) -> Option<Time> {
        let expiry = self
            .disconnected_since
            .filter(|_| self.assignment.position().is_some());
        let expiry = expiry.map(|since| since + self.ttl);
        self.link.next_wake().into_iter().chain(expiry).min()
    }

    /// Whether a session is established.
    #[must_use]
    pub const fn is_connected(&self) -> bool {
        matches!(self.link, Link::Up(_))
    }

    /// The reason for the latest [`Effect::Disconnect`], unless [`Effect::Stop`] follows it.
    #[must_use]
    pub const fn disconnect_reason(&self) -> Option<DisconnectReason> {
        self.disconnect_reason
    }

    /// The version of the current assignment.
    #[must_use]
    pub const fn position(&self) -> Option<Position> {
        self.assignment.position()
    }

    #[must_use]
    pub fn unacked(&self) -> usize {
        self.retained.unacked()
    }

    /// The number of unacknowledged results dropped since startup because the buffer was full.
    #[must_use]
    pub const fn dropped(&self) -> u64 {
        self.retained.dropped()
    }

    fn send(&self, message: AgentMessage, out: &mut Vec<Effect>) {
        if self.is_connected() {
            out.push(Effect::Send(message));
        }
    }

    fn disconnect(&mut self, reason: DisconnectReason, out: &mut Vec<Effect>) {
        self.disconnect_reason = Some(reason);
        self.link = Link::Closing;
        out.push(Effect::Disconnect);
    }
}

#[cfg(test)]
mod tests;
