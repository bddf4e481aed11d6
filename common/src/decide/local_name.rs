//! Local hostnames, such as `nas.home.arpa`, which exist only in some regions.
//!
//! An agent [declines](super::declined) the monitor if the name does not exist in its network, its
//! region has never passed the check, and another region has passed it or may still do so. Its results
//! are recorded as usual, so they count as soon as the name turns out to exist nowhere.

use vigilmon_model::address::is_local_name;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::time::Time;

use super::MonitorState;
use super::voter::Voter;

impl MonitorState {
    /// Marks the voters that decline the monitor because its hostname belongs to another network.
    pub(super) fn mark_missing_names(&mut self, now: Time) {
        let applies = self.voters.iter().any(|it| it.nxdomain().is_some())
            && is_local_name(self.facts.0.spec.kind.host())
            && (self.regions.iter().any(|it| it.has_passed) || self.awaits_first_result(now));
        for voter in &mut self.voters {
            let is_new = |at: usize| !self.regions[at].has_passed;
            voter.lacks_name =
                applies && voter.nxdomain().is_some() && voter.region_index().is_some_and(is_new);
        }
    }

    /// Whether a region has yet to check the monitor. One that never does must not block an alert, so
    /// the wait is limited.
    fn awaits_first_result(&self, now: Time) -> bool {
        let is_awaited = |index| {
            self.voters_in(index).all(|it| it.streak.is_none())
                && self.decline_of_agents(index).is_none()
        };
        self.is_within_detection_bound(now) && (0..self.regions.len()).any(is_awaited)
    }
}

impl Voter {
    /// The reason of the latest conclusive result, if that is a nonexistent name.
    pub(super) fn nxdomain(&self) -> Option<&Reason> {
        let reason = self.streak.as_ref()?.reason.as_deref();
        reason.filter(|it| it.code == ReasonCode::DnsNxdomain)
    }

    /// Drops the declined results once the name resolves. They must not lengthen a real failure, or
    /// delay the first Up vote.
    pub(super) fn discard_missing_name(&mut self, next: &Outcome) {
        let code = next.reason().map(|it| it.code);
        if self.lacks_name && code != Some(ReasonCode::DnsNxdomain) {
            (self.lacks_name, self.streak, self.vote) = (false, None, None);
        }
    }
}
