//! Separates a destination's warnings from its other notifications, so that they cannot delay or group
//! the alerts about incidents.

use std::collections::BTreeSet;

use vigilmon_model::monitor::Severity;
use vigilmon_model::time::Time;

use super::pace::Pace;
use super::rejections::Rejections;
use crate::notify::body::Body;
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject};

/// Entries that are paced and grouped together.
#[derive(Debug, Default)]
pub(super) struct Lane {
    /// Heads of lines by the time at which they are due.
    pub(super) due: BTreeSet<(Time, u64)>,
    pub(super) pace: Pace,
}

impl Lane {
    /// The index of the lane for a line that starts with this entry. A lower one goes first. Warnings and
    /// non-critical incoming alerts can be numerous, and must not delay a page.
    pub(super) fn index_of(entry: &OutboxEntry) -> usize {
        let is_minor =
            |it: Body| it.data.is_incoming() && it.data.severity() != Some(Severity::Critical);
        usize::from(
            matches!(entry.subject, OutboxEntrySubject::Warning(_))
                || Body::from_json(&entry.body).is_ok_and(is_minor),
        )
    }

    pub(super) fn next_start(&self, rejections: &Rejections) -> Option<Time> {
        let due = rejections.next_start(&self.due)?;
        self.pace.next_digest().max(Some(due))
    }

    pub(super) fn waiting(&self) -> impl Iterator<Item = u64> {
        self.due.iter().map(|(_, id)| *id)
    }
}
