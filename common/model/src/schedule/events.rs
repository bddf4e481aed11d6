//! The scheduler's inputs and effects.

use std::sync::Arc;
use std::time::Duration;

use super::assignment::CheckSpec;
use super::compact::CompactAssignment;
use super::concurrency::Permit;
use super::timers::RunRef;
use crate::id::MonitorId;
use crate::monitor::CheckHash;
use crate::outcome::{Outcome, ReasonCode};
use crate::result::Run;
use crate::time::Time;

/// The placeholder monitor ID of inline checks.
pub const NO_MONITOR: MonitorId = MonitorId::from_bytes([0; 16]);

/// The current time on both clocks.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// Identifies slots. May jump.
    pub wall: Time,
    /// Drives timers.
    pub monotonic: Duration,
}

#[derive(Debug)]
pub enum Input {
    /// Monitors that are new or changed.
    Assign(Vec<CompactAssignment>),
    /// Monitors that are no longer assigned.
    Unassign(Vec<MonitorId>),
    /// An on-demand check request.
    Request(CheckRequest),
    /// A run that was started has ended.
    Finished(Ticket),
    /// Time has passed.
    Tick,
}

/// An on-demand check request.
#[derive(Clone, Debug)]
pub struct CheckRequest {
    /// Correlates the results with the request.
    pub nonce: u64,
    pub target: Target,
    /// The number of runs.
    pub count: u32,
    /// The minimum time between two starts.
    pub spacing: Duration,
    /// The time from now to the first start.
    pub delay: Duration,
    /// Overrides the monitor's timeout for each run.
    pub timeout: Option<Duration>,
    /// Whether the results are only returned to a waiting caller, and neither stored nor counted as
    /// votes.
    pub result_only: bool,
}

/// The target of an on-demand check.
#[derive(Clone, Debug)]
pub enum Target {
    Assigned(MonitorId),
    /// An ad hoc check without a stored monitor.
    Inline(Arc<CheckSpec>),
}

/// An action for the scheduler's caller.
#[derive(Debug)]
pub enum Effect {
    /// Start this check, and return the ticket with [`Input::Finished`].
    Start(DueRun, Ticket),
    /// Report this run as overloaded, because it could not start in time.
    Overloaded(DueRun),
    /// Slots passed while the agent could not check.
    Missed {
        monitor: MonitorId,
        first: Time,
        last: Time,
        count: u64,
    },
    /// An on-demand request was rejected.
    Rejected {
        nonce: u64,
        /// Whether a caller is waiting for the result.
        result_only: bool,
        rejection: Rejection,
    },
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Rejection {
    #[error("the monitor is not assigned to this agent")]
    NotAssigned,
    #[error("too many checks were requested at the same time")]
    TooMany,
}

/// A check that is due.
#[derive(Clone, Debug)]
pub struct DueRun {
    /// [`NO_MONITOR`] for an inline check.
    pub monitor: MonitorId,
    /// The check hash.
    pub check_hash: CheckHash,
    pub run: Run,
    pub check: Arc<CheckSpec>,
    /// The timeout of the entire check.
    pub timeout: Duration,
    /// The time since the run became due.
    pub lateness: Duration,
    /// Whether the result is only returned to a waiting caller, and neither stored nor counted as a
    /// vote.
    pub result_only: bool,
    /// The hash of the monitor's project. Zero for `default`, and for an inline check.
    pub project: u32,
}

/// Represents the concurrency permit of a running check.
#[derive(Debug)]
#[must_use = "a run whose ticket is lost holds its permit for ever"]
pub struct Ticket {
    pub(super) run_ref: RunRef,
    pub(super) initial_generation: u32,
    pub(super) monitor: MonitorId,
    pub(super) permit: Permit,
    /// The monotonic start time.
    pub(super) started: Duration,
    pub(super) completion: Option<Completion>,
}

/// The outcome of a check, as far as it affects scheduling.
#[derive(Clone, Copy, Debug)]
pub(super) enum Completion {
    Passed,
    Failed,
    OutOfDescriptors,
}

impl Ticket {
    /// Records the outcome of the check, which determines the monitor's priority during an overload.
    pub fn record(&mut self, outcome: &Outcome) {
        self.completion = match outcome {
            Outcome::Up | Outcome::Degraded(_) => Some(Completion::Passed),
            Outcome::Inconclusive(it) if it.code == ReasonCode::AgentDescriptors => {
                Some(Completion::OutOfDescriptors)
            }
            Outcome::Inconclusive(it) if it.code == ReasonCode::AgentOverload => None,
            // A hanging resolver or proxy holds permits just like a hanging target.
            Outcome::Down(_) | Outcome::Inconclusive(_) => Some(Completion::Failed),
        };
    }
}

/// Scheduler statistics. The counters cover the time since they were last read.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Load {
    pub running: u32,
    /// Checks that wait for a permit.
    pub waiting: u32,
    pub started: u64,
    /// Slots missed and runs that could not start in time.
    pub skipped: u64,
    /// The longest start delay.
    pub lateness_max: Duration,
}
