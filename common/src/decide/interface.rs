//! The inputs, effects and durable state of a monitor's state machine.

use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::monitor::Monitor;
use vigilmon_model::name::Region;
use vigilmon_model::result::CheckResult;
use vigilmon_model::time::Time;
use vigilmon_model::vote::SummaryEntry;

use super::declined::PassedRegions;
use super::flapping::Flapping;
use super::pending::PendingOutage;
use super::view::Status;
use crate::incident::{ActionKind, Incident, IncidentLogOf};
use crate::warning::{Warning, WarningHistory};

/// An event for a monitor's state machine.
#[derive(Clone, Debug)]
pub enum Input<'a> {
    /// A live result that is already stored. Duplicate and outdated results are ignored.
    Result(&'a CheckResult),
    /// This monitor's entry in an agent's vote summary.
    Summary { agent: AgentId, entry: SummaryEntry },
    /// An agent's connection or assignment to this monitor changed.
    Agent {
        agent: AgentId,
        region: Region,
        status: AgentStatus,
    },
    /// A stored result that is replayed at startup. Nothing is decided until [`Self::Replayed`].
    Replay(&'a CheckResult),
    /// Follows the last [`Self::Replay`], and triggers the evaluation.
    Replayed,
    /// The complete set of quarantined regions.
    Quarantined(&'a [Region]),
    /// The monitor was saved: its specification, pause or labels may have changed.
    Saved(&'a Monitor),
    /// The monitor is being removed, which closes its open incident.
    Removed,
    /// A user's name and their action on the open incident.
    Action(String, ActionKind),
    /// Requests checks from all agents, unless a verification has started at this time or later.
    /// [`super::MonitorState::verified_at`] advances once their results have been evaluated.
    Verify(Time),
    /// Time has passed; due timers fire.
    Tick,
}

/// An agent's assignment and connection status for one monitor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AgentStatus {
    /// Assigned, with a session.
    Connected,
    /// Assigned, but disconnected since this time.
    Lost(Time),
    /// No longer assigned. Its vote counts until its successor's first vote.
    Unassigned,
    /// The agent was revoked. Its vote stops counting immediately.
    Revoked,
}

/// The facts about a monitor's routing that affect its decisions. [`crate::notify::feedback`] computes them.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Feedback {
    /// Whether a maintenance window covers the monitor.
    pub is_in_maintenance: bool,
    /// Whether the open incident has narrowed after notifying a channel that receives only global incidents.
    pub has_global_only_recipient: bool,
    /// Whether a silence defers the page for a total outage.
    pub is_silenced: bool,
}

/// A side effect for the caller to perform.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Request unscheduled checks from an agent, subject to the confirmation check budgets.
    CheckNow(CheckNow),
    /// Commit the incident and send the notifications for its last transition. This is a copy from
    /// right after that transition. If one input causes several, it includes neither the later ones
    /// nor the channels notified of earlier ones.
    Transition(Box<Incident>),
    /// A status change, for pages, events and metrics. Changes to Unknown are suppressed for 90 s
    /// after startup, so `from` is the last published status.
    Status { from: Status, to: Status },
    /// Send a warning, and commit it together with [`super::MonitorState::durable`].
    Warning(Box<Warning>),
    /// Commit [`super::MonitorState::durable`], which changed without a transition.
    Save,
}

/// A request for unscheduled checks.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CheckNow {
    pub agent: AgentId,
    /// Matches results to the request. Unique per monitor and confirmation round.
    pub nonce: u64,
    pub count: u32,
    /// The time between the starts of consecutive checks.
    pub spacing: Duration,
    /// The delay before the first check.
    pub delay: Duration,
}

/// The decision state that survives a restart. Votes are not stored, because agents resend them.
pub type Durable = DurableOf<Incident>;

/// A [`Durable`] that holds its open incident as `I`, which is `Incident` or `Box<Incident>`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DurableOf<I> {
    /// The open incident, and the bookkeeping for earlier ones.
    pub incidents: IncidentLogOf<I>,
    /// Set by a manual resolution while Down. No incident opens until the monitor leaves that
    /// state, or a region that is not muted makes the outage total.
    pub muted_until_not_down: bool,
    /// The open incident's affected regions that have voted Up since their last Down, sorted.
    pub recovered: Vec<Region>,
    /// The last published status, so that a restart changes neither the status nor its start time.
    pub last_status: Option<LastStatus>,
    /// The regions that were failing at a manual resolution, sorted. Each must vote Up before it
    /// can open another regional incident.
    pub muted_regions: Vec<Region>,
    /// The warnings already sent.
    pub warned: WarningHistory,
    pub flapping: Flapping,
    /// The outage that waits for `down_after`.
    pub pending: Option<Box<PendingOutage>>,
    pub passed: Option<PassedRegions>,
}

impl Default for Durable {
    fn default() -> Self {
        Self {
            incidents: IncidentLogOf::default(),
            muted_until_not_down: false,
            recovered: Vec::new(),
            last_status: None,
            muted_regions: Vec::new(),
            warned: WarningHistory::default(),
            flapping: Flapping::default(),
            pending: None,
            passed: None,
        }
    }
}

/// A published status and the time at which it began.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct LastStatus {
    pub status: Status,
    pub since: Time,
}

/// What the latest checks of a monitor show about its open incident.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Checks {
    /// They confirm the outage. Also used for subjects that cannot be checked.
    Failing,
    /// The incident is open only because of flapping, or is about to become regional.
    Passing,
    /// They are too old to justify a notification.
    Outdated,
}
