//! The per-monitor side of [`crate::fleet::quarantine`]: finds outvoted regions, and excludes the
//! votes of quarantined ones.

use vigilmon_model::name::Region;
use vigilmon_model::time::Time;

use super::MonitorState;
use super::region::RegionState;
use super::voter::Vote;

/// A region that keeps reporting a monitor as down while the others report it as up.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Outvoted {
    pub region: Region,
    /// When the region's vote became Down.
    pub since: Time,
}

impl MonitorState {
    /// The outvoted regions, including quarantined ones. Cheap enough to call after each input.
    #[must_use]
    pub fn outvoted(&self) -> &[Outvoted] {
        &self.outvoted
    }

    pub(super) fn find_outvoted(&self) -> Box<[Outvoted]> {
        // A region whose cache is newer than the others' does not have a network problem.
        if self.rules.is_cached {
            return Box::default();
        }
        let quorum = self.rules.quorum;
        // A quorum of `any` cannot be refuted, so it requires Up votes from all other regions.
        let needed = usize::from(quorum.refuting().min(quorum.assigned() - 1).max(1));
        let fails = |region: &&RegionState| {
            region.raw_vote == Some(Vote::Down) && region.repeated && !region.is_redundant
        };
        let is_refuted = |region: &&RegionState| self.regions_up_during_failure(region) >= needed;
        let outvoted = self.regions.iter().filter(fails).filter(is_refuted);
        outvoted
            .map(|region| Outvoted {
                region: region.name.clone(),
                since: region.down_since,
            })
            .collect()
    }

    /// Counts the regions whose checks passed while `failing` was down. The overlap matters,
    /// because some region is always the first or last to see a real outage.
    fn regions_up_during_failure(&self, failing: &RegionState) -> usize {
        let is_quarantined = self.quarantined.contains(&failing.name);
        let saw_it_up = |&index: &usize| {
            let region = &self.regions[index];
            let mut streaks = self
                .voters_in(index)
                .filter_map(|voter| voter.streak.as_ref());
            match region.raw_vote.filter(|_| !region.is_redundant) {
                Some(Vote::Up) => streaks.any(|streak| {
                    !streak.is_down()
                        && streak.started > failing.down_since
                        && streak.streak_started_at < failing.newest
                }),
                // A total outage is no evidence that the quarantined region has recovered.
                Some(Vote::Down) => {
                    is_quarantined
                        && region.name != failing.name
                        && streaks.any(|it| it.last_pass_at() > Some(failing.down_since))
                }
                // The loss of a region must end the quarantine, or too few regions would vote.
                None => false,
            }
        };
        (0..self.regions.len()).filter(saw_it_up).count()
    }

    /// Excludes the votes of quarantined regions, unless too few regions would remain for the
    /// quorum.
    pub(super) fn apply_quarantine(&mut self) {
        let trusted = self
            .regions
            .iter()
            .filter(|region| region.is_eligible() && !self.quarantined.contains(&region.name));
        let is_spare = trusted.count() >= usize::from(self.rules.quorum.required());
        for region in &mut self.regions {
            region.abstains =
                region.is_redundant || (is_spare && self.quarantined.contains(&region.name));
        }
    }
}
