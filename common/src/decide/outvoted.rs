//! A monitor's part in [`crate::fleet::quarantine`]: which regions fail it against the others, and which abstain.

use super::MonitorState;
use super::region::RegionState;
use super::voter::Vote;
use crate::name::Region;
use crate::time::Time;

/// A region that keeps seeing a monitor down while the others see it up.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Outvoted {
    /// Which.
    pub region: Region,
    /// Since when it sees it down.
    pub since: Time,
}

impl MonitorState {
    /// The regions that are outvoted, quarantined ones too. Reads one field, so it may be asked after each input.
    #[must_use]
    pub fn outvoted(&self) -> &[Outvoted] {
        &self.outvoted
    }

    pub(super) fn find_outvoted(&self) -> Vec<Outvoted> {
        // A region whose cache is newer than the others' does not have a network problem.
        if self.rules.is_cached {
            return Vec::new();
        }
        let quorum = self.rules.quorum;
        // With `any` nothing is ever refuted; there all the others must see it up.
        let needed = usize::from(quorum.refuting().min(quorum.assigned() - 1).max(1));
        let fails = |region: &&RegionState| region.sees == Some(Vote::Down) && region.repeated;
        let is_refuted = |region: &&RegionState| self.seen_up_meanwhile(region) >= needed;
        let outvoted = self.regions.iter().filter(fails).filter(is_refuted);
        outvoted
            .map(|region| Outvoted {
                region: region.name.clone(),
                since: region.down_since,
            })
            .collect()
    }

    /// Regions that saw it up while that one failed. Each outage has a region that sees it first, and one that sees it last.
    fn seen_up_meanwhile(&self, failing: &RegionState) -> usize {
        let saw_it_up = |&place: &usize| {
            let mut streaks = self
                .voters_in(place)
                .filter_map(|voter| voter.streak.as_ref());
            self.regions[place].sees == Some(Vote::Up)
                && streaks.any(|streak| {
                    !streak.is_down()
                        && streak.started > failing.down_since
                        && streak.run_started < failing.newest
                })
        };
        (0..self.regions.len()).filter(saw_it_up).count()
    }

    /// A quarantined region keeps its vote where the other assigned regions are too few for the quorum.
    pub(super) fn apply_quarantine(&mut self) {
        let trusted = self
            .regions
            .iter()
            .filter(|region| !region.declines && !self.quarantined.contains(&region.name));
        let is_spare = trusted.count() >= usize::from(self.rules.quorum.required());
        for region in &mut self.regions {
            region.abstains = is_spare && self.quarantined.contains(&region.name);
        }
    }
}
