//! The mute that follows a forced resolution. It dismisses only the regions that were failing.
//!
//! Forcing a *regional* incident mutes each of its regions until it votes Up, and a global incident can
//! still open. Forcing a *global* one also mutes the monitor, until it leaves the Down state. Missing
//! votes do not count as leaving it.
//!
//! The muted regions may never recover, for example behind a firewall. A [total outage](super::spread)
//! that includes another region therefore lifts the monitor's mute, and its repair restores it. The mute
//! also ends when too few muted regions remain for a quorum, because nobody has dismissed the others.

use vigilmon_model::time::Time;

use super::MonitorState;
use super::region::RegionState;
use crate::incident::{LASTING_RELAPSE, Scope};

/// Describes when the monitor's mute ends.
pub const ALERTS_AGAIN: &str = "alerts again if the outage recurs, moves or spreads to all regions";

impl MonitorState {
    /// Call this before the open incident is closed.
    pub(super) fn mute(&mut self) {
        let Some(incident) = self.incident() else {
            return;
        };
        let mutes_monitor = incident.scope == Scope::Global && !self.is_not_down();
        let may_be_failing = |region: &&RegionState| {
            region.is_down()
                || (incident.affected_regions.contains(&region.name) && !region.recovered)
                || (mutes_monitor && region.is_eligible() && region.vote.is_none())
        };
        let regions = self.regions.iter().filter(may_be_failing);
        self.durable.muted_regions = regions.map(|region| region.name.clone()).collect();
        self.durable.muted_until_not_down = mutes_monitor;
    }

    pub(super) fn is_muted(&self, region: &RegionState) -> bool {
        self.durable.muted_regions.contains(&region.name)
    }

    /// Lifts the mute of each region that has recovered, and that of the monitor once the dismissed outage has ended.
    pub(super) fn unmute(&mut self, now: Time) {
        let quorum = self.rules.quorum;
        let is_certain = !self.awaits_agents(now) || quorum.is_refuted(self.count.up);
        if (self.is_not_down() && is_certain) || quorum.is_refuted(self.count.live_up) {
            self.unmute_monitor();
        }
        if self.durable.muted_regions.is_empty() {
            return;
        }
        let mut muted = std::mem::take(&mut self.durable.muted_regions).into_vec();
        let before = muted.len();
        muted.retain(|name| {
            let index = self.regions.iter().position(|region| region.name == *name);
            index.is_some_and(|index| !self.has_recovered_from_mute(index))
        });
        if muted.len() != before {
            self.unsaved = true;
            if !quorum.is_met(muted.iter().map(|_| 1).sum()) {
                self.unmute_monitor();
            }
        }
        self.durable.muted_regions = muted.into();
    }

    fn unmute_monitor(&mut self) {
        self.unsaved |= std::mem::take(&mut self.durable.muted_until_not_down);
    }

    /// Lifts the monitor's mute if a region that is not muted has made the outage total. Returns since when.
    pub(super) fn unmute_if_total(&mut self, now: Time) -> Option<Time> {
        let since = self.total_outage_since(|region| !self.is_muted(region), now)?;
        self.unmute_monitor();
        Some(since)
    }

    /// The number of muted regions that still fail after a repair, if they meet the quorum and no other
    /// region fails. They would keep the incident open forever.
    pub(super) fn dismissed_votes(&self) -> u8 {
        let mut down = self.regions.iter().filter(|it| it.is_down());
        let failing = down.clone().map(|_| 1).sum();
        let are_all_muted = down.all(|it| self.is_muted(it));
        match are_all_muted && self.rules.quorum.is_met(failing) && self.repaired_at().is_some() {
            true => failing,
            false => 0,
        }
    }

    /// While the monitor is muted, a brief pass does not suffice, because the next failure would page.
    fn has_recovered_from_mute(&self, index: usize) -> bool {
        let mut streaks = self.voters_in(index).filter_map(|it| it.streak.as_ref());
        self.regions[index].is_live_up()
            && (!self.durable.muted_until_not_down
                || streaks.any(|it| {
                    !it.is_down() && it.started >= it.streak_started_at + LASTING_RELAPSE
                }))
    }
}
