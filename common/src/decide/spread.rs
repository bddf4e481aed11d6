//! Pages again when the partial outage of a global incident becomes total.
//!
//! A global incident can be open while regions pass: with `any`, or after its failing regions were
//! lost. It must not cover a later outage in all of them. It therefore widens from global to global if
//! a region passed for [`LASTING_RELAPSE`] after the last page, then keeps failing, and no region passes.
//!
//! An outage that spreads within minutes, single passes and a region that returns without a pass cause
//! no page. Neither does a total outage that ends within a silence: the failing regions would release the
//! held page, so only checks after the silence count.

use vigilmon_model::time::Time;

use super::evidence::Decision;
use super::region::RegionState;
use super::{Effect, MonitorState, WARM_UP};
use crate::incident::{LASTING_RELAPSE, Scope};

impl MonitorState {
    /// Updates [`RegionState::has_lasting_passes`]. It survives failures and edits, because an outage
    /// often begins with a brief failure or with an edit. It is stored, because agents forget their passes
    /// when they restart.
    pub(super) fn note_lasting_passes(&mut self) {
        let incident = self.incident().filter(|_| self.is_known_down());
        let Some(failed_at) = incident.map(|it| it.failed_at_on_current_clock()) else {
            return self.forget_lasting_passes();
        };
        for index in 0..self.regions.len() {
            let region = &self.regions[index];
            let required = region.repaired_at.max(failed_at) + LASTING_RELAPSE;
            let passes = self
                .voters_in(index)
                .filter_map(|it| it.streak.as_ref()?.last_pass_at());
            // With several `successes`, single passes change neither the vote nor `repaired_at`.
            let has_passed = passes.max() >= Some(required)
                && region.vote.is_some()
                && (!region.is_down() || region.down_since >= required);
            self.unsaved |= has_passed && !region.has_lasting_passes;
            self.regions[index].has_lasting_passes |= has_passed;
        }
    }

    pub(super) fn widen_if_total(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        let since = self.total_outage_since(|it| it.has_lasting_passes, now);
        let Some(since) = since.filter(|_| self.is_known_down()) else {
            return false;
        };
        self.rescope(Scope::Global, &Decision::Spread, since, now, effects);
        self.forget_lasting_passes();
        true
    }

    /// When the last region began to fail, if no region passes, all failures have lasted, and one `is_new`.
    pub(super) fn total_outage_since(
        &self,
        is_new: impl Fn(&RegionState) -> bool,
        now: Time,
    ) -> Option<Time> {
        let failing = self.regions.iter().filter(|it| it.is_down());
        // After a restart, the passing region may reconnect last.
        let is_total = self.count.up == 0
            && !self.awaits_agents(now)
            && failing.clone().any(is_new)
            && failing.clone().all(|it| self.stays_down(it));
        let since = failing.map(|it| it.streak_started_at.min(now)).max();
        since.filter(|_| is_total)
    }

    /// The only time at which [`Self::total_outage_since`] can apply without any input.
    pub(super) fn total_outage_due_at(&self) -> Option<Time> {
        let is_down = self.is_known_down() || self.durable.muted_until_not_down;
        (self.was_stored && is_down).then(|| self.created_at + WARM_UP)
    }

    /// Whether a failure has lasted as long as a notified relapse. Each widening counts toward
    /// flapping, which limits a recurring outage to three pages an hour.
    fn stays_down(&self, region: &RegionState) -> bool {
        let required = match self.flap_hold(region.newest).is_zero() {
            true => self.rules.constants.relapse_after,
            false => LASTING_RELAPSE,
        };
        region.confirmed
            && region.newest >= region.down_since + required.max(self.rules.down_after)
            && region.newest > self.silenced_until
    }

    fn forget_lasting_passes(&mut self) {
        for region in &mut self.regions {
            self.unsaved |= std::mem::take(&mut region.has_lasting_passes);
        }
    }
}
