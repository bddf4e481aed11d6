//! Separates a destination's warnings from its other notifications, so that they cannot delay or group
//! the alerts about incidents.

use std::collections::BTreeSet;

use vigilmon_model::time::Time;

use super::pace::Pace;
use super::rejections::Rejections;
use crate::notify::row::RowSubject;

/// Entries that are paced and grouped together.
#[derive(Debug, Default)]
pub(super) struct Lane {
    /// Heads of lines by the time at which they are due.
    pub(super) due: BTreeSet<(Time, u64)>,
    pub(super) pace: Pace,
}

impl Lane {
    /// The index of a subject's lane. A lower one goes first.
    pub(super) fn index_of(subject: &RowSubject) -> usize {
        usize::from(matches!(subject, RowSubject::Warning(_)))
    }

    pub(super) fn next_start(&self, rejections: &Rejections) -> Option<Time> {
        let due = rejections.next_start(&self.due)?;
        self.pace.next_digest().max(Some(due))
    }

    pub(super) fn waiting(&self) -> impl Iterator<Item = u64> {
        self.due.iter().map(|(_, id)| *id)
    }
}
