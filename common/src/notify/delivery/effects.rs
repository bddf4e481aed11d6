//! The inputs and effects of the outbox state machine.

use vigilmon_model::id::{ChannelId, IncidentId};
use vigilmon_model::time::Time;

use super::DeliveryOutcome;
use crate::notify::outbox::OutboxEntry;

/// An input to the outbox state machine.
#[derive(Clone, Debug)]
pub enum Input {
    /// Entries that were committed: new ones, deferred ones that their owner evaluated, or all at
    /// startup.
    Added(Vec<OutboxEntry>),
    /// An attempt has ended.
    Finished {
        /// The ID of the entry.
        entry_id: u64,
        outcome: DeliveryOutcome,
        /// A random number for backoff jitter.
        random: u64,
    },
    /// A channel was saved. Its destination may have changed, so its entries are retried
    /// immediately.
    ChannelSaved(ChannelId),
    /// The wall clock jumped by this many milliseconds (negative if backward). All timestamps are
    /// shifted, so that nothing escalates or expires early.
    ClockSet(i64),
    /// A silence may have ended early, so all held entries are evaluated again.
    SilenceEnded,
    /// The dependencies of these incidents changed, so their held entries are evaluated again.
    HoldsChanged(Vec<IncidentId>),
    /// Time has passed.
    Tick,
}

/// The actions that the caller must perform, in field order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Effects {
    /// Must be saved first, in one commit.
    pub changes: Vec<Change>,
    /// Entries to deliver. Report each outcome with [`Input::Finished`].
    pub attempts: Vec<OutboxEntry>,
    /// Groups to deliver as one notification each. Report the outcome under the first entry's ID.
    pub digests: Vec<Vec<OutboxEntry>>,
    /// Deferred entries that are due. The incident's owner evaluates and stores each one, which
    /// then returns as [`Input::Added`].
    pub steps: Vec<OutboxEntry>,
    /// Reports for the fleet owner. They can repeat, for example after a restart.
    pub reports: Vec<Report>,
}

impl Effects {
    /// Appends the effects of a later input.
    pub fn then(&mut self, later: Self) {
        self.changes.extend(later.changes);
        self.attempts.extend(later.attempts);
        self.digests.extend(later.digests);
        self.steps.extend(later.steps);
        self.reports.extend(later.reports);
    }
}

/// A change to the stored outbox.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// Saves the entry, which may be settled but still needed.
    Save(OutboxEntry),
    /// Removes a newly settled entry from the outbox.
    Settle(OutboxEntry),
    /// Removes an entry that was settled and saved earlier.
    Forget(u64),
}

impl Change {
    /// The ID of the affected entry.
    #[must_use]
    pub const fn entry_id(&self) -> u64 {
        match self {
            Self::Save(entry) | Self::Settle(entry) => entry.id,
            Self::Forget(id) => *id,
        }
    }
}

/// A channel health report for the fleet owner.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Report {
    /// The endpoint is permanently gone, so the channel must be disabled.
    Disable { channel: ChannelId, reason: String },
    /// Deliveries keep failing. Opens a system incident unless one is open.
    Failing {
        channel: ChannelId,
        since: Time,
        /// The error of the last attempt.
        error: String,
    },
    /// A delivery succeeded. Resolves the system incident, if any.
    Working { channel: ChannelId },
}
