//! The state of an open incident between its transitions.
//!
//! Transitions and their evidence are a permanent record. The failure and the monitor can both
//! change without a transition, and later notifications must describe them as they are.

use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::Reason;

use super::context::LastPass;
use super::{Evidence, Incident, Jumps, MonitorDetails, Snapshot, Subject};

/// What was observed after the incident opened.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Latest {
    /// The latest failure reason, if it differs from the first.
    pub reason: Option<Reason>,
    /// The latest failure that a heartbeat's job reported while the incident was open.
    pub job_failure: Option<Reason>,
    /// The votes or the heartbeat's state, if newer than the last decision. It has no rule.
    pub evidence: Option<Evidence>,
    /// The votes for [`Incident::comparison`], if they changed after the last change of scope. They
    /// are kept when the incident is resolved.
    pub snapshot: Option<Snapshot>,
    /// The last passed checks of the regions that opened the incident. They never change.
    pub last_passes: Vec<LastPass>,
    /// `None` unless the clock jumped during the incident.
    pub jumps: Option<Jumps>,
}

impl Incident {
    /// The latest reason while the incident is open, and the first once it is resolved. The last
    /// failure before a recovery is often only the restart that fixed the problem.
    #[must_use]
    pub fn current_reason(&self) -> &Reason {
        let latest = self.latest.reason.as_ref().filter(|_| self.is_open());
        latest.unwrap_or(&self.reason)
    }

    /// The reason with which the incident opened, or the latest one if it has relapsed.
    pub(crate) fn failure_reason(&self) -> &Reason {
        match self.up_spans.ended.is_empty() {
            true => &self.reason,
            false => self.current_reason(),
        }
    }

    /// The newest known votes or heartbeat state.
    #[must_use]
    pub fn current_evidence(&self) -> Option<&Evidence> {
        let mut newest_first = self.transitions.iter().rev();
        let decided = newest_first.find_map(|transition| transition.evidence.as_ref());
        self.latest.evidence.as_ref().or(decided)
    }

    /// Records the latest reason. Returns whether it changed.
    pub(crate) fn set_reason(&mut self, reason: &Reason) -> bool {
        let has_changed = self.current_reason() != reason;
        if has_changed {
            self.latest.reason = (*reason != self.reason).then(|| reason.clone());
        }
        has_changed
    }

    /// Applies an edit of the monitor or heartbeat. Returns whether the incident changed.
    pub(crate) fn set_subject(&mut self, details: MonitorDetails, severity: Severity) -> bool {
        let subject = Subject::Monitor(details);
        let has_changed = self.subject != subject || self.severity != severity;
        self.subject = subject;
        self.severity = severity;
        has_changed
    }
}
