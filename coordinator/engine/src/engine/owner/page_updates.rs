//! Limits how often passed checks update the open pages of a project.
//!
//! A passed check changes little more than a response time, and a large project has hundreds per second.
//! Failures and status changes do not go through here.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_common::id::ProjectId;

const PERIOD: Duration = Duration::from_secs(2);

/// The projects whose pages are due for an update.
#[derive(Default)]
pub(super) struct PageUpdates {
    deferred: BTreeSet<ProjectId>,
    /// The number of the period in which pages were last updated.
    last_period: Option<u64>,
}

impl PageUpdates {
    pub(super) fn defer(&mut self, project: ProjectId) {
        self.deferred.insert(project);
    }

    /// Removes and returns the deferred projects, at most once per period. All owners use the same periods
    /// of the monotonic clock, so their updates coincide.
    pub(super) fn due(&mut self, now: Duration) -> BTreeSet<ProjectId> {
        let period = Some(now.as_secs() / PERIOD.as_secs());
        if self.deferred.is_empty() || self.last_period == period {
            return BTreeSet::new();
        }
        self.last_period = period;
        std::mem::take(&mut self.deferred)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_within_a_period_cause_one_update_in_the_next() {
        let mut updates = PageUpdates::default();
        let due = [
            (0, true),
            (500, true),
            (1900, true),
            (2100, false),
            (4100, false),
            (4200, true),
        ];
        let due = due.map(|(millis, has_result)| {
            if has_result {
                updates.defer(ProjectId::DEFAULT);
            }
            updates.due(Duration::from_millis(millis)).len()
        });
        assert_eq!(due, [1, 0, 0, 1, 0, 1]);
    }
}
