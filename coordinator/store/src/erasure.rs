//! The record that identifies the history of a removed project.
//!
//! Only what such a record identifies is erased. If the state is lost or older than the history, every
//! project looks as if it had been removed.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_common::id::{ChannelId, ProjectId};
use vigilmon_common::time::Time;

/// Pending escalation steps still write to the delivery log long after the removal.
const REPEAT_FOR: Duration = Duration::from_hours(7 * 24);

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Erasure {
    project: ProjectId,
    /// Its channels, including the removed ones that could still be restored.
    pub(crate) channels: BTreeSet<ChannelId>,
    pub(crate) removed_at: Time,
}

impl Erasure {
    /// `None` for `default`, whose empty key prefix matches the records of all projects.
    #[must_use]
    pub fn new(
        project: ProjectId,
        channels: BTreeSet<ChannelId>,
        removed_at: Time,
    ) -> Option<Self> {
        (!project.is_default()).then_some(Self {
            project,
            channels,
            removed_at,
        })
    }

    #[must_use]
    pub const fn project(&self) -> ProjectId {
        self.project
    }

    /// Whether the record can be deleted after an erasure at this time.
    #[must_use]
    pub fn is_expired(&self, now: Time) -> bool {
        self.removed_at + REPEAT_FOR <= now
    }
}
