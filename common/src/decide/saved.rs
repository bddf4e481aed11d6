//! Applies an edit, pause or removal of a monitor to its votes and incident.
//!
//! Pausing or removing closes the open incident. A changed check hash discards all votes, so the
//! monitor becomes `Unknown`, but the incident stays open until new votes end it.
//! Closing it would report an unobserved recovery, and alert again if the edit fixed nothing. After
//! a quorum change, the incident likewise widens, narrows or resolves by the usual rules.
//!
//! An open incident takes the new name, type, target, labels and severity, so that its later
//! notifications describe the monitor that is checked and match the routes that refer to it.
//!
//! An incident closes if none of its affected regions is still assigned, because none could resolve
//! it.

use vigilmon_model::monitor::{CompactMonitor, Monitor};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use super::addresses::family_of;
use super::backstop::Backstop;
use super::facts::Facts;
use super::region::RegionState;
use super::rules::Rules;
use super::scope::severity_in;
use super::{Activity, Effect, MonitorState};
use crate::incident::{Author, Resolution};

impl MonitorState {
    pub(super) fn on_saved(&mut self, monitor: &Monitor, now: Time, effects: &mut Vec<Effect>) {
        let previous = std::mem::replace(&mut self.facts, Facts(CompactMonitor::shared(monitor)));
        if let Some(incident) = &mut self.durable.incidents.open {
            let severity = severity_in(incident.scope, monitor.spec.severity);
            self.unsaved |= incident.set_subject(self.facts.expand(), severity);
        }
        // A crash may have left a paused monitor with an open incident.
        let to_close = self.activity == Activity::Active || self.durable.incidents.open.is_some();
        if monitor.paused && to_close {
            self.suspend(Activity::Paused, now, effects);
        }
        let rules = Rules::of(
            &monitor.spec,
            self.rules.constants.clone(),
            self.rules.built_in.clone(),
            self.rules.epoch,
        );
        let check_hash = self.facts.0.spec.check_hash();
        let resumed = !monitor.paused && self.activity == Activity::Paused;
        if resumed || check_hash != self.check_hash {
            let has_new_target = previous.target_hash() != self.facts.target_hash();
            if resumed || has_new_target {
                self.forget_reachability();
            }
            if has_new_target
                || family_of(&previous.0.spec.kind.expand()) != family_of(&monitor.spec.kind)
            {
                let reason = Reason::new(ReasonCode::TargetChanged, "the target was changed");
                self.clear_partial(&reason, now, effects);
            }
            self.forget_votes();
            self.reset_intermittent(now);
            self.status_before_restart = None;
            self.backstop = Backstop::new(now);
            self.votes_reset_at = Some(now);
        }
        // New regions have yet to vote.
        if !self
            .regions
            .iter()
            .map(|it| &it.name)
            .eq(&monitor.spec.regions)
        {
            self.votes_reset_at = Some(now);
        }
        // A new region needs a whole wait for its first pass.
        let is_new = |name: &Region| self.regions.iter().all(|it| it.name != *name);
        if monitor.spec.regions.iter().any(is_new) {
            self.backstop = Backstop::new(now);
        }
        if resumed {
            self.activity = Activity::Active;
        }
        // Until now, the agents have checked at the previous interval.
        let shortened_by = self
            .rules
            .detection_bound
            .saturating_sub(rules.detection_bound);
        self.backstop.keep_deadline(shortened_by, now);
        let has_new_interval = rules.interval != self.rules.interval;
        self.rules = rules;
        if has_new_interval || check_hash != self.check_hash {
            self.reset_address_reports(now);
        }
        self.check_hash = check_hash;
        for voter in &mut self.voters {
            // The new thresholds may already have been reached.
            voter.expiry_due = Time::EPOCH;
        }
        self.assign(&monitor.spec.regions, now);
        self.close_if_reassigned(now, effects);
        self.evaluate(now, effects);
    }

    pub(super) fn on_removed(&mut self, now: Time, effects: &mut Vec<Effect>) {
        self.suspend(Activity::Removed, now, effects);
        self.evaluate(now, effects);
    }

    /// Sets the assigned regions, and keeps the state of those that remain.
    pub(super) fn assign(&mut self, regions: &[Region], now: Time) {
        let mut known = std::mem::take(&mut self.regions).into_vec();
        let state = |name: &Region| match known.iter().position(|region| region.name == *name) {
            Some(at) => known.swap_remove(at),
            None => RegionState::new(name.clone(), now),
        };
        self.regions = regions.iter().map(state).collect();
        self.unsaved |= known.iter().any(|removed| removed.has_passed);
        for voter in &mut self.voters {
            voter.locate(regions.iter());
            if voter.region_index().is_none() {
                // These results would be stale if the region is assigned again.
                voter.forget();
            }
        }
        self.apply_quarantine();
    }

    fn suspend(&mut self, activity: Activity, now: Time, effects: &mut Vec<Effect>) {
        let resolution = match activity {
            Activity::Active | Activity::Paused => Resolution::Paused,
            Activity::Removed => Resolution::Removed,
        };
        self.close(resolution, now, Author::default(), now, effects);
        self.forget_votes();
        self.forget_reachability();
        self.count_votes(now);
        self.activity = activity;
    }

    /// Discards all votes, and any mute from a manual resolution.
    fn forget_votes(&mut self) {
        for voter in &mut self.voters {
            voter.forget();
        }
        for region in &mut self.regions {
            (region.recovered, region.awaits_repair) = (false, true);
        }
        self.round = None;
        self.recovery = None;
        self.failing_since = None;
        self.downtime = None;
        self.unsaved |= self.durable.pending.take().is_some();
        let muted = std::mem::take(&mut self.durable.muted_until_not_down);
        let regions = std::mem::take(&mut self.durable.muted_regions);
        self.unsaved |= muted || !regions.is_empty();
    }

    fn close_if_reassigned(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let Some(incident) = &self.durable.incidents.open else {
            return;
        };
        let affected_regions = |region: &RegionState| {
            incident
                .affected_regions
                .binary_search(&region.name)
                .is_ok()
        };
        if self.regions.iter().any(affected_regions) {
            return;
        }
        self.count_votes(now);
        let author = Author::default();
        self.close(Resolution::Reassigned, now, author, now, effects);
    }
}
