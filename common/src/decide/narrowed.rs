//! Resolves a narrowed incident whose remaining regions keep failing, for example behind a firewall.
//!
//! Otherwise, a channel that receives only global incidents would never be notified of the repair, and the
//! next outage would inherit the recipients and escalation steps of this one. A new regional incident
//! reports the remaining failure.

use vigilmon_model::time::Time;

use super::voter::Vote;
use super::{Effect, MonitorState};
use crate::incident::{Author, Resolution};

impl MonitorState {
    /// The earliest time at which [`Self::resolve_if_narrowed`] applies. The narrowing has already waited
    /// for any flapping hold.
    pub(super) fn narrowed_until(&self) -> Option<Time> {
        let incident = self.incident()?;
        let at = incident.time_of(incident.last_narrowing()?);
        Some(at + self.rules.silence_timeout())
    }

    pub(super) fn resolve_if_narrowed(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        let mut regions = self.regions.iter();
        let is_due = self.has_global_only_recipient
            && self.narrowed_until().is_some_and(|at| at <= now)
            && self.rules.quorum.is_refuted(self.count.live_up)
            && regions.any(|it| it.raw_vote == Some(Vote::Down))
            && !self.is_temporarily_up();
        if is_due {
            self.close(Resolution::Refuted, now, Author::default(), now, effects);
        }
        is_due
    }
}
