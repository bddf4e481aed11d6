//! Collects what qualifies a monitor's `up` status, for display.

use std::sync::Arc;

use vigilmon_model::certificate::Revocation;
use vigilmon_model::time::Time;

use super::{MonitorState, Status, StatusSummary};

/// What the status of a monitor does not show. Most monitors have nothing.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StatusNotes {
    /// The notes of the open warnings about partial failures.
    pub notes: String,
    /// When the first of those warnings was raised.
    warned_at: Option<Time>,
    /// Why the checks of a monitor that is up may not reach the application.
    pub hint: Option<Arc<String>>,
    pub revocation: Option<Arc<Revocation>>,
}

impl StatusNotes {
    /// The summary for the dashboard's lists, in which a partial failure counts as degraded.
    #[must_use]
    pub fn apply_to(&self, mut summary: StatusSummary) -> StatusSummary {
        if let (Status::Up, Some(at)) = (summary.status, self.warned_at) {
            (summary.status, summary.since) = (Status::Degraded, summary.since.max(at));
        }
        summary
    }
}

impl MonitorState {
    /// Allocates only if there are any, so it can be called after each input.
    #[must_use]
    pub fn status_notes(&self) -> Option<StatusNotes> {
        let warned_at = self.partial_warnings().map(|(_, open)| open.since).min();
        let mut assigned = self
            .voters
            .iter()
            .filter(|it| it.assigned && self.status == Status::Up);
        let hint = assigned.find_map(|it| it.hint.clone());
        let revocation = self.revocation().cloned();
        (warned_at.is_some() || hint.is_some() || revocation.is_some()).then(|| StatusNotes {
            revocation,
            notes: self.warning_notes(),
            warned_at,
            hint,
        })
    }
}
