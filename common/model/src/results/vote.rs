//! The summaries from which the coordinator restores agents' votes.

use std::time::Duration;

use crate::id::MonitorId;
use crate::monitor::CheckHash;
use crate::outcome::Outcome;

/// The shortest time without a conclusive result that counts as an absence of the agent.
pub const ABSENCE_MIN: Duration = Duration::from_mins(10);

/// An agent's latest state of one monitor, sent after Welcome and on request. Votes are restored
/// only from these entries, never from stored results.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SummaryEntry {
    pub monitor: MonitorId,
    /// The check hash of the newest conclusive result.
    pub check_hash: CheckHash,
    /// The newest conclusive result.
    pub outcome: Outcome,
    /// How long ago that result's check started.
    pub age: Duration,
    /// The length of the current streak of Down, or of non-Down, results.
    pub streak_length: u32,
    /// How long ago the streak started.
    pub run_age: Duration,
    /// How long ago the last result before the streak started.
    pub other_age: Option<Duration>,
}
