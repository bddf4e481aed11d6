//! Regions that do not count toward the quorum, because their agents decline to check the monitor.
//!
//! An agent declines a monitor if it lacks a capability, if its address policy forbids the target, or
//! if the target has a [local hostname](super::local_name) of another network. That follows from its
//! configuration and is no fault. A lost, blind or overloaded region still counts, because a fault must
//! not make it easier to open an incident.
//!
//! Nor may a fault raise the quorum. A region that declines and has never passed the check keeps
//! declining when it loses an agent, until it reports a result. This is not stored.
//!
//! A region that has passed the check can reach the target. If it later denies the address, the
//! target has changed, as with a wrong DNS record. That is a fault, so the region still counts.

use std::borrow::Cow;
use std::sync::Arc;

use vigilmon_model::id::AgentId;
use vigilmon_model::identity;
use vigilmon_model::identity::Place;
use vigilmon_model::interner::Interner;
use vigilmon_model::monitor::CheckHash;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::quorum::Quorum;
use vigilmon_model::time::Time;

use super::region::RegionState;
use super::voter::Voter;
use super::{Effect, MonitorState, WARM_UP};

static REGION_LISTS: Interner<Vec<Region>> = Interner::empty();

/// Why an agent declines a monitor without checking it.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Decline {
    AddressDenied,
    Unsupported,
}

/// The regions that have passed a check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PassedRegions {
    /// The target hash, or the check hash if an older version stored it. An edit is committed before
    /// this state, so a crash can leave the regions of the previous target.
    pub check_hash: CheckHash,
    pub regions: Arc<Vec<Region>>,
    /// The regions that have [kept passing](super::spread) since the last page, whatever the target was.
    pub lasting: Arc<Vec<Region>>,
}

impl PassedRegions {
    /// Returns `None` without any region. Shares the lists with other monitors, because all are in memory
    /// at startup.
    #[must_use]
    pub fn new(check_hash: CheckHash, regions: Vec<Region>, lasting: Vec<Region>) -> Option<Self> {
        (!regions.is_empty() || !lasting.is_empty()).then(|| Self {
            check_hash,
            regions: REGION_LISTS.intern(Cow::Owned(regions)),
            lasting: REGION_LISTS.intern(Cow::Owned(lasting)),
        })
    }
}

impl MonitorState {
    /// Records whether a connected agent rejects the monitor or cannot be assigned to it. This takes
    /// effect with the next input. A denied hostname needs no call, because it is reported as a result.
    pub fn set_declining(&mut self, agent: AgentId, region: &Region, why: Option<Decline>) {
        let others = self.declining.iter().filter(|(other, ..)| *other != agent);
        self.declining = others
            .cloned()
            .chain(why.map(|why| (agent, region.clone(), why)))
            .collect();
        self.wake = Time::EPOCH;
    }

    /// Derives the quorum from the regions that can check the monitor.
    pub(super) fn apply_declines(&mut self, now: Time) {
        for voter in &mut self.voters {
            voter.rejects = self
                .declining
                .iter()
                .any(|(agent, ..)| *agent == voter.agent);
        }
        self.mark_missing_names(now);
        self.mark_redundant_regions();
        let mut eligible = 0;
        for index in 0..self.regions.len() {
            self.update_decline(index);
            eligible += usize::from(self.regions[index].is_eligible());
        }
        // If too few are left, the quorum stays as configured and cannot be reached.
        let quorum = |regions| Quorum::new(self.rules.policy, regions).ok();
        let quorum = quorum(eligible).or_else(|| quorum(self.regions.len()));
        if let Some(quorum) = quorum.filter(|quorum| *quorum != self.rules.quorum) {
            self.rules = self.rules.with_quorum(quorum);
        }
        self.apply_quarantine();
    }

    fn update_decline(&mut self, index: usize) {
        let current = self.decline_of_agents(index);
        let has_agent = self.voters_in(index).next().is_some() || current.is_some();
        let has_lost_agent = !has_agent || self.voters_in(index).any(|it| it.lost.is_some());
        let region = &mut self.regions[index];
        region.keeps_decline |= region.declines() && !region.has_passed && has_lost_agent;
        region.decline = current.or(region.decline.filter(|_| region.keeps_decline));
    }

    /// Why all agents of a region decline the monitor. `None` if one does not, or if it is a fault.
    pub(super) fn decline_of_agents(&self, index: usize) -> Option<ReasonCode> {
        let region = &self.regions[index];
        let declines = |it: &Voter| it.declines() && (it.lost.is_none() || !region.has_passed);
        if !self.voters_in(index).all(declines) {
            return None;
        }
        let rejections = self
            .declining
            .iter()
            .filter(|(_, it, _)| *it == region.name);
        let rejections = rejections.map(|(.., why)| match why {
            Decline::AddressDenied => ReasonCode::AddressDenied,
            Decline::Unsupported => ReasonCode::AgentCapability,
        });
        let results = self.voters_in(index).filter_map(|voter| {
            let declined = voter.inconclusive_reason().filter(|it| it.is_decline());
            Some(
                declined
                    .or(voter.nxdomain().filter(|_| voter.lacks_name))?
                    .code,
            )
        });
        let mut codes = rejections.chain(results).peekable();
        let first = *codes.peek()?;
        let is_fault = region.has_passed && codes.any(|it| it == ReasonCode::AddressDenied);
        (!is_fault).then_some(first)
    }

    /// Records a conclusive result in the voter's region. The caller must then evaluate the monitor.
    pub(super) fn note_conclusive(&mut self, voter: usize, outcome: &Outcome) {
        self.end_kept_decline(voter);
        if let Some(index) = self.voters[voter]
            .region_index()
            .filter(|_| !outcome.is_down())
        {
            self.unsaved |= !std::mem::replace(&mut self.regions[index].has_passed, true);
        }
    }

    /// Ends the decline that the voter's region has kept. If it returns `true`, evaluate the monitor.
    pub(super) fn end_kept_decline(&mut self, voter: usize) -> bool {
        let region = self.voters[voter]
            .region_index()
            .map(|at| &mut self.regions[at]);
        let Some(region) = region.filter(|it| it.keeps_decline) else {
            return false;
        };
        (region.keeps_decline, region.decline) = (false, None);
        true
    }

    /// Forgets which regions can reach the target.
    pub(super) fn forget_reachability(&mut self) {
        for region in &mut self.regions {
            (region.keeps_decline, region.decline) = (false, None);
            self.unsaved |= std::mem::take(&mut region.has_passed);
        }
    }

    pub(super) fn passed_regions(&self) -> Option<PassedRegions> {
        let names = |holds: fn(&RegionState) -> bool| {
            let regions = self.regions.iter().filter(|it| holds(it));
            regions.map(|it| it.name.clone()).collect()
        };
        let (passed, lasting) = (names(|it| it.has_passed), names(|it| it.has_lasting_passes));
        PassedRegions::new(self.facts.target_hash(), passed, lasting)
    }

    /// When to call [`Self::request_missing_votes`]. The times of all monitors are spread over the warm-up.
    pub(super) fn missing_votes_due_at(&self) -> Option<Time> {
        let lacks_votes = !self.rules.quorum.has_enough_votes(self.count.reporting());
        (lacks_votes && self.was_stored && !self.has_requested_votes).then(|| {
            self.created_at
                + WARM_UP / 3
                + identity::phase(self.facts.id(), WARM_UP / 2, Place::ALONE)
        })
    }

    /// Requests a check from agents that have reported nothing since the start. Their summaries omit
    /// inconclusive results, which would leave the monitor unknown for up to an interval.
    pub(super) fn request_missing_votes(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if self.missing_votes_due_at().is_none_or(|at| now < at) {
            return;
        }
        self.has_requested_votes = true;
        for at in 0..self.voters.len() {
            let voter = &self.voters[at];
            if voter.streak.is_none() && voter.inconclusive.is_none() {
                self.request_renewal(at, now, effects);
            }
        }
    }
}
