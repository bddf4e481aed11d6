//! The messages between agent and coordinator, as domain types. The protocol crate defines their
//! wire format.

use std::sync::Arc;
use std::time::Duration;

use crate::id::{AgentId, BootId, Epoch, MonitorId, SessionId};
use crate::monitor::CheckHash;
use crate::name::{Name, Region};
use crate::outcome::Reason;
use crate::result::CheckResult;
use crate::schedule::CheckSpec;
use crate::session::assignment::{Assigned, Delta, Position, Reject};
use crate::time::Time;
use crate::vote::SummaryEntry;

/// The protocol versions that this build supports.
pub const PROTOCOLS: Protocols = Protocols {
    oldest: 1,
    newest: 2,
};
/// The first protocol version with [`AddressReport`]. Older coordinators close the stream on one.
pub(super) const ADDRESS_REPORTS_SINCE: u32 = 2;

/// An inclusive range of protocol versions.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Protocols {
    pub oldest: u32,
    pub newest: u32,
}

impl Protocols {
    /// The newest version in both ranges.
    #[must_use]
    pub fn common(self, other: Self) -> Option<u32> {
        let newest = self.newest.min(other.newest);
        (newest >= self.oldest.max(other.oldest)).then_some(newest)
    }
}

/// The agent's first message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Hello {
    /// The agent's ID is derived from this name and its token.
    pub name: Name,
    /// Unique to each process start.
    pub boot: BootId,
    /// The agent's version, for display.
    pub build: String,
    pub protocols: Protocols,
    /// The supported check types and features.
    pub capabilities: Vec<String>,
    pub region: Region,
    /// The version of the agent's current assignment.
    pub have: Option<Position>,
    /// The backlog that Backfill will send.
    pub waiting: Waiting,
    /// The current time on the agent's scheduling clock.
    pub clock: Time,
}

/// Statistics about an agent's unacknowledged results.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Waiting {
    pub results: u64,
    pub bytes: u64,
    pub oldest_age: Duration,
}

/// The coordinator's first message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Welcome {
    /// Identifies the session when opening a Backfill stream.
    pub session: SessionId,
    pub agent: AgentId,
    /// The negotiated protocol version.
    pub protocol: u32,
    /// The maximum number of unacknowledged results in flight.
    pub credits: u32,
    /// The keepalive interval.
    pub keepalive_interval: Duration,
    /// The store's epoch. A change means that acknowledged results may be lost.
    pub epoch: Epoch,
    pub sync: Sync,
    /// A bitmask of the shards that the session covers, or 0 for all.
    pub scope: u64,
    /// How long the agent may keep checking without a coordinator.
    pub assignment_ttl: Duration,
    /// The coordinator's wall clock.
    pub clock: Time,
}

/// How the assignment is synchronized at the start of a session.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Sync {
    /// The agent is up to date, so only deltas follow.
    Resume,
    /// A snapshot follows.
    Snapshot,
}

/// An on-demand check request. All times are relative, because clocks differ.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CheckNow {
    /// Correlates the results with the request.
    pub nonce: u64,
    /// The number of runs.
    pub count: u32,
    /// The time between two starts.
    pub spacing: Duration,
    /// From receipt to the first start.
    pub delay: Duration,
    /// Overrides the monitor's timeout for each run.
    pub timeout: Option<Duration>,
    pub target: Target,
    /// Whether the results are only returned to a waiting caller, and neither stored nor counted as
    /// votes.
    pub returns_results: bool,
}

/// The target of a [`CheckNow`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Target {
    /// An assigned monitor, no older than this revision of the assignment.
    Monitor {
        monitor: MonitorId,
        /// The agent defers the request until it has this revision.
        revision: u64,
    },
    /// An ad hoc check. `None` if this build cannot decode it.
    Inline(Option<Arc<CheckSpec>>),
}

/// Results in production order, numbered consecutively within a session or Backfill stream.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Batch {
    /// The sequence number of the first result. A stream starts at [`FIRST_SEQ`].
    pub first_seq: u64,
    /// The send time, on the same clock as the start times. Those are encoded as ages, so the
    /// receiver gets both on its own clock.
    pub sent: Time,
    /// The send time on the clock of the agent's keepalives. Older agents omit it.
    pub agent_clock: Option<Time>,
    /// The results; `agent` is filled in by the coordinator.
    pub results: Vec<CheckResult>,
    /// The ascending sequence numbers of results that could not be decoded and are missing from
    /// `results`.
    pub unreadable: Vec<u64>,
}

/// The first sequence number of a session or a Backfill.
pub const FIRST_SEQ: u64 = 1;

impl Batch {
    /// One past the last sequence number.
    #[must_use]
    pub fn end_seq(&self) -> u64 {
        let count = self.results.len() + self.unreadable.len();
        self.first_seq
            .saturating_add(u64::try_from(count).unwrap_or(u64::MAX))
    }
}

/// Slots of a monitor that have no result and will not get one.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Gap {
    pub monitor: MonitorId,
    /// The first slot.
    pub from: Time,
    /// The last slot.
    pub to: Time,
    /// The number of slots.
    pub count: u64,
    pub reason: GapReason,
}

crate::keyword_enum! {
    /// Why slots have no result.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum GapReason {
        /// The agent's result buffer was full.
        Overflow = "overflow";
        /// The agent could not start the checks in time.
        Missed = "missed";
    }
}

/// An agent's self-reported load and faults, which the daemon fills in.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Health {
    /// Checks in progress.
    pub running: u32,
    /// Checks waiting for a permit.
    pub waiting: u32,
    /// Checks started since the last keepalive.
    pub started: u64,
    /// Checks that could not start in time since the last keepalive.
    pub skipped: u64,
    /// The longest start delay since the last keepalive.
    pub lateness_max: Duration,
    /// Unacknowledged results. Set by the session.
    pub unacked: u64,
    /// Faults of the agent itself.
    pub faults: Vec<Reason>,
    /// The state of the agent's system clock. Older agents do not report it.
    pub clock: Option<ClockReport>,
}

/// An agent's system clock. Unlike [`Keepalive::clock`], it follows corrections made while the agent runs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ClockReport {
    /// The time at which the keepalive was sent.
    pub system_time: Time,
    /// The system time minus the coordinator's latest timestamp, measured when that arrived.
    pub lead_millis: i64,
}

/// The agent's keepalive.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Keepalive {
    /// The current time on the agent's scheduling clock.
    pub clock: Time,
    /// The version of the agent's current assignment.
    pub have: Option<Position>,
    pub health: Health,
}

/// A cumulative acknowledgment of results that are durable or permanently rejected.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Ack {
    /// The highest sequence number acknowledged.
    pub seq: u64,
    /// The rejected results among them, which the agent must discard.
    pub refused: Vec<RejectedResult>,
    /// How many results may be sent beyond `seq`.
    pub credits: u32,
}

/// A permanently rejected result. It is still acknowledged, so that it is not resent.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RejectedResult {
    pub seq: u64,
    pub reason: ResultRejectionReason,
}

#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum ResultRejectionReason {
    /// The monitor was removed or is not assigned to this agent.
    MonitorGone,
    /// The result is older than the retention period.
    TooOld,
    /// The result's scheduled time is in the future.
    ClockOff,
    Invalid,
}

/// Why a session will end.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum CloseReason {
    /// The coordinator stops, or hands its shards over.
    Drain,
    /// A newer process of the same agent has connected.
    Replaced,
    /// The agent's token was revoked.
    Revoked,
}

/// A confirmed failure of one of a target's addresses, or of an address family.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AddressReport {
    pub monitor: MonitorId,
    pub check_hash: CheckHash,
    pub reason: Reason,
}

/// From agent to coordinator.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum AgentMessage {
    /// The first message.
    Hello(Hello),
    /// One part of a vote summary.
    Summary {
        entries: Vec<SummaryEntry>,
        /// Whether this is the final part.
        last: bool,
        /// The ID of the summary request, or 0 after Welcome.
        request_id: u64,
    },
    /// Live results.
    Results(Batch),
    /// A keepalive.
    Keepalive(Keepalive),
    /// An assignment was applied, except for the rejected monitors.
    AssignmentAck {
        applied: Position,
        /// All assigned monitors that the agent cannot check.
        rejects: Vec<Reject>,
    },
    /// Slots without result.
    Gap(Gap),
    /// The result of a [`CheckNow`] that a caller is waiting for.
    CheckResponse {
        nonce: u64,
        /// The result, or why the check did not run.
        response: Result<Box<CheckResult>, Reason>,
    },
    /// Requests a snapshot after a revision or digest mismatch.
    RequestSnapshot,
    AddressReport(AddressReport),
}

/// From coordinator to agent.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum CoordinatorMessage {
    /// The session is established.
    Welcome(Welcome),
    /// Starts a snapshot of the entire assignment.
    SnapshotBegin {
        position: Position,
        /// The total number of monitors.
        monitors: u32,
    },
    SnapshotPart(Vec<Assigned>),
    /// Completes the snapshot, which the agent then applies.
    SnapshotEnd,
    Delta(Delta),
    CheckNow(CheckNow),
    /// Acknowledges results and grants credits.
    Ack(Ack),
    /// A keepalive.
    Keepalive {
        /// The coordinator's wall clock.
        clock: Time,
    },
    /// Requests a vote summary.
    RequestSummary {
        /// The request ID, from 1.
        request_id: u64,
        /// Empty for all monitors.
        monitors: Vec<MonitorId>,
    },
    /// The session will end.
    GoAway {
        /// How long the session is still served. The agent reconnects within this window.
        window: Duration,
        why: CloseReason,
    },
}
