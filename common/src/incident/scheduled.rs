//! An incident's record of the notifications that wait in the outbox.
//!
//! The incident's owner cannot read the outbox. [`crate::notify::reroute`] uses this record to add
//! only the notifications that are missing after a configuration change.

use std::collections::BTreeSet;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use super::Dependencies;

/// The notifications that were scheduled since the last transition that set the scope or cleared an
/// acknowledgment.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Scheduled {
    /// For each channel, at most one reminder and one other notification.
    pub entries: Vec<ScheduledEntry>,
    /// How many configuration changes have added notifications. Part of their idempotency keys.
    pub reroutes: u32,
    /// Whether the incident was stored by a version that kept no such record. The record is then
    /// rebuilt at startup.
    pub is_missing: bool,
    /// The ancestors that hold its notifications.
    pub dependencies: Dependencies,
    pub handoffs: Handoffs,
    /// Whether this system incident follows the routing of its monitors. See [`crate::notify::audience`].
    pub has_audience: bool,
    /// Whether it is from an old backup, and has not alerted since. See [`crate::notify::restored`].
    pub is_restored: bool,
}

/// What channels have received, beyond the list of notified ones: in earlier shifts of a rotation
/// ([`crate::notify::handoff`]), and after failed deliveries ([`crate::notify::receipts`]).
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Handoffs {
    /// The rotations that an escalation step has notified.
    pub escalated: BTreeSet<ChannelId>,
    /// The notified channels that are no longer selected.
    pub relieved: BTreeSet<ChannelId>,
    /// The channels that came on duty and await their reminder or held opening. An acknowledgment
    /// does not cancel that opening.
    pub returning: BTreeSet<ChannelId>,
    /// The members who missed the last widening or relapse because they were off duty.
    pub skipped: BTreeSet<ChannelId>,
    /// The channels in [`Dependencies::undelivered`] that lack the opening, not only a later page.
    pub unopened: BTreeSet<ChannelId>,
    /// The fallback channels that were sent a copy, each with its primary channel.
    pub copies: BTreeSet<(ChannelId, ChannelId)>,
}

/// A waiting outbox entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ScheduledEntry {
    /// The entry's number in the outbox.
    pub id: u64,
    pub channel: ChannelId,
    pub kind: ScheduledKind,
    /// When the entry is evaluated next.
    pub due: Time,
}

/// Why an outbox entry waits.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ScheduledKind {
    /// An immediate notification that a silence or a dependency holds.
    Held,
    /// An escalation step.
    Step,
    /// The nth reminder, from 1.
    Reminder(u32),
}

impl ScheduledEntry {
    #[must_use]
    pub const fn is_reminder(&self) -> bool {
        matches!(self.kind, ScheduledKind::Reminder(_))
    }
}

impl Scheduled {
    /// A channel's reminder, or its escalation step or held notification.
    #[must_use]
    pub fn find(&self, channel: ChannelId, is_reminder: bool) -> Option<ScheduledEntry> {
        let mut entries = self.entries.iter().copied();
        entries.find(|row| row.channel == channel && row.is_reminder() == is_reminder)
    }

    /// Records that a channel is sent a page that replaces any undelivered one.
    pub(crate) fn clear_undelivered(&mut self, channel: ChannelId) {
        self.dependencies.undelivered.remove(&channel);
        self.handoffs.unopened.remove(&channel);
    }

    /// Removes the entry that [`Self::find`] returns.
    pub(crate) fn remove(&mut self, channel: ChannelId, is_reminder: bool) {
        self.entries
            .retain(|row| row.channel != channel || row.is_reminder() != is_reminder);
    }
}
