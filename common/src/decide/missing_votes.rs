//! Limits how long a region without a vote keeps an incident global.
//!
//! Such a region may still be failing, so it first counts as a Down vote. Without a limit, the
//! incident would outlast the repair and cover every later outage. The region is *disregarded* when:
//!
//! | The region is                      | and                                               |
//! |------------------------------------|---------------------------------------------------|
//! | without an available agent         | another region has observed a repair              |
//! | silent for `silence_timeout`       | the same, or enough regions vote for a verdict    |
//!
//! A *repair* is the recovery of an affected region from a confirmed failure, after the missing region's
//! last failed check. The passes of a region that never failed are not a repair, because one fault may
//! have cut off both the target and the agents that saw it fail.
//!
//! This never makes a monitor up, and never counts as a recovery. [`super::scope`] acts on it.

use vigilmon_model::time::Time;

use super::voter::Voter;
use super::{MonitorState, WARM_UP};
use crate::incident::Scope;

impl MonitorState {
    /// The indexes of the regions whose missing votes no longer keep the incident global.
    pub(super) fn disregarded_regions(&self, now: Time) -> Vec<usize> {
        let has_verdict = self.rules.quorum.has_enough_votes(self.count.reporting());
        let is_disregarded = |&index: &usize| {
            let is_repaired = self.repaired_at() > self.last_failed_at(index);
            // A connected agent has no vote until it reaches `failures`, such as after an edit.
            let is_lost =
                !self.awaits_agents(now) && !self.voters_in(index).any(Voter::is_available);
            let is_silent = self.silence_ends_at(index).is_some_and(|at| at <= now);
            (is_lost && is_repaired) || (is_silent && (is_repaired || has_verdict))
        };
        self.missing_regions().filter(is_disregarded).collect()
    }

    /// Records the recoveries of affected regions. The start of the current passes would not do, because
    /// one lost response or a new agent resets it.
    pub(super) fn note_repairs(&mut self) {
        let recovered_at = self.recovered_at();
        for region in &mut self.regions {
            region.awaits_repair |= region.confirmed;
            if let Some(at) = recovered_at.filter(|_| region.awaits_repair && region.is_live_up()) {
                (region.awaits_repair, region.repaired_at) = (false, at);
            }
        }
    }

    /// The regions whose missing votes are all that keeps the incident global.
    pub(super) fn awaited_regions(&self) -> Vec<usize> {
        let quorum = self.rules.quorum;
        let is_undecided = !quorum.is_met(self.count.down) && !quorum.is_refuted(self.count.up);
        self.missing_regions().filter(|_| is_undecided).collect()
    }

    /// The times at which a region can become disregarded without any input.
    pub(super) fn disregard_deadlines(&self) -> impl Iterator<Item = Time> {
        let deadlines = |index| [self.silence_ends_at(index), Some(self.created_at + WARM_UP)];
        self.missing_regions().flat_map(deadlines).flatten()
    }

    /// The eligible regions without a vote, while a global incident is open.
    fn missing_regions(&self) -> impl Iterator<Item = usize> {
        let is_global = self.scope() == Some(Scope::Global);
        (0..self.regions.len()).filter(move |&index| {
            let region = &self.regions[index];
            is_global && region.is_eligible() && region.vote.is_none()
        })
    }

    /// The latest repair in an affected region that still has a live Up vote.
    pub(super) fn repaired_at(&self) -> Option<Time> {
        let affected_regions = &self.incident()?.affected_regions;
        let regions = self
            .regions
            .iter()
            .filter(|it| affected_regions.contains(&it.name));
        let repaired = regions.filter(|it| it.is_live_up() && !it.awaits_repair);
        repaired.map(|it| it.repaired_at).max()
    }

    fn last_failed_at(&self, index: usize) -> Option<Time> {
        let streaks = self.voters_in(index).filter_map(|it| it.streak.as_ref());
        let failures = streaks.filter_map(|streak| match streak.is_down() {
            true => Some(streak.started),
            false => streak.last_opposite,
        });
        failures.max()
    }

    /// When the incident stops waiting for a region without a vote. Failed checks prolong the wait. Those
    /// of a quarantined region do so only if it is affected, or it would hold every later incident.
    pub(super) fn silence_ends_at(&self, index: usize) -> Option<Time> {
        let region = &self.regions[index];
        let is_affected = self.incident()?.affected_regions.contains(&region.name);
        let failed_at = self
            .last_failed_at(index)
            .filter(|_| is_affected || !region.abstains);
        let silent_since = region.silent_since?.max(failed_at.unwrap_or(Time::EPOCH));
        Some(silent_since + self.rules.silence_timeout())
    }
}
