//! What a coordinator remembers between leadership terms in order to report lost commits.
//!
//! Only the former leader knows what a lagging replica is missing. The other coordinators therefore give
//! it a head start whenever a report is due.

use std::time::Duration;

use vigilmon_common::storage::{Snapshot, lost_commits};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_store::Stores;

/// How long the other coordinators leave a free lease to the former leader.
const HEAD_START: Duration = Duration::from_secs(5);
/// How far back uptime marks are read to find the start of a lost period.
const MARKS_LOOKBACK: Duration = Duration::from_hours(24);

#[derive(Default)]
pub(super) struct LostCommits {
    /// Monotonic time since which the lease has been left to the former leader.
    deferring_since: Option<Duration>,
    /// The snapshot of the last term that served requests, if that was this coordinator's.
    served: Option<Snapshot>,
    /// If the next term has to report lost commits: up to when the database is complete.
    lost_after: Option<Time>,
}

impl LostCommits {
    /// Whether to leave the free lease to the former leader for now.
    pub(super) fn defers(&mut self, now: Duration) -> bool {
        self.served.is_none() && now < *self.deferring_since.get_or_insert(now) + HEAD_START
    }

    pub(super) fn restart_head_start(&mut self) {
        self.deferring_since = None;
    }

    /// Records that the database has lost commits of this term or later ones.
    pub(super) fn found_in(&mut self, term: i64) {
        self.lost_after.get_or_insert(Time::from_millis(term));
    }

    /// Narrows the lost period, if there is one. Must be called before the engine starts writing.
    pub(super) async fn narrow(&mut self, stores: &Stores, now: Time) -> anyhow::Result<()> {
        if let Some(from) = &mut self.lost_after {
            let marks = stores.history.marks(now - MARKS_LOOKBACK).await?;
            *from = lost_commits::complete_until(&marks, *from);
        }
        Ok(())
    }

    /// Stores the lost commits, if there are any. Must be called before the new term accepts requests.
    pub(super) async fn report(&mut self, engine: &Handle) -> anyhow::Result<()> {
        if let Some(from) = self.lost_after {
            engine
                .report_lost_commits(from, self.served.as_ref())
                .await?;
        }
        *self = Self::default();
        Ok(())
    }

    pub(super) fn term_ended(&mut self, engine: &Handle) {
        self.served = Some(engine.storage_snapshot());
    }
}
