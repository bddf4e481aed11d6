//! Judge: after each input, counts all votes anew, takes every step that the rules allow, says
//! what the monitor is now, and finds when to look again.

use super::region::{RegionState, tally};
use super::voter::Vote;
use super::{Activity, Effect, MonitorState, STEPS_MAX, Said, Status, WARM_UP};
use crate::incident::Scope;
use crate::time::Time;

impl MonitorState {
    pub(super) fn judge(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if self.is_replaying {
            return;
        }
        if self.activity == Activity::Active {
            let window = self.rules.window();
            self.supersede_absent(now);
            self.voters
                .retain(|voter| voter.assigned || voter.counts(now, window));
            self.end_rounds(now);
            self.count_votes(now);
            self.remember(now);
            self.update_pending(now);
            self.update_reason(now);
            self.note_down(now, effects);
            self.ask_what_is_due(now, effects);
            for _ in 0..STEPS_MAX {
                if !self.step(now, effects) {
                    break;
                }
            }
            self.update_pending(now);
            self.request_deadline_checks(now, effects);
            self.request_missing_votes(now, effects);
            self.update_snapshot(now);
        }
        self.outvoted = self.find_outvoted();
        self.settle(now, effects);
        self.warn_of_latency(now, effects);
        if std::mem::take(&mut self.unsaved) {
            effects.push(Effect::Save);
        }
        self.wake = self.next_due(now);
        self.steady = self.is_steady();
    }

    pub(super) fn count_votes(&mut self, now: Time) {
        self.apply_declines();
        let first_failed_at = self.round.as_ref().map(|round| round.first_failed_at);
        let decisive_from = first_failed_at.max(self.decisive_from(now));
        let (regions, voters) = (&mut self.regions, &self.voters);
        self.count = tally(regions, voters, &self.rules, decisive_from, now);
    }

    /// What outlives the votes themselves.
    fn remember(&mut self, now: Time) {
        for region in &mut self.regions {
            region.silent_since = match region.vote {
                Some(_) => None,
                None => region.silent_since.or(Some(now)),
            };
            // That a quarantined region reached the target is still worth knowing.
            let sees_up = region.sees == Some(Vote::Up) && region.live;
            region.recovered = sees_up || (region.recovered && !region.is_down());
        }
        let down = self.regions.iter().filter(|region| region.is_down());
        let earliest = down.map(|region| region.down_since).min();
        self.failing_since = earliest.map(|at| self.failing_since.unwrap_or(at));
        self.remember_recovered();
        self.unmute(now);
    }

    /// Which named regions have voted Up since their last Down is known after a start too.
    fn remember_recovered(&mut self) {
        let Some(incident) = &self.durable.incidents.open else {
            return;
        };
        let named = |region: &&RegionState| incident.named.binary_search(&region.name).is_ok();
        let recovered = self
            .regions
            .iter()
            .filter(named)
            .filter(|region| region.recovered);
        if !recovered
            .clone()
            .map(|region| &region.name)
            .eq(&self.durable.recovered)
        {
            self.durable.recovered = recovered.map(|region| region.name.clone()).collect();
            self.unsaved = true;
        }
    }

    /// Whether enough regions are heard, and too few of them vote Down for a global incident.
    pub(super) fn is_not_down(&self) -> bool {
        let quorum = self.rules.quorum;
        quorum.is_heard(self.count.heard()) && !quorum.is_met(self.count.down)
    }

    /// What was closed by hand may open again once it was not Down.
    fn unmute(&mut self, now: Time) {
        let is_certain = !self.awaits_agents(now) || self.rules.quorum.is_refuted(self.count.up);
        if self.durable.muted_until_not_down && self.is_not_down() && is_certain {
            self.durable.muted_until_not_down = false;
            self.unsaved = true;
        }
        if !self.durable.muted_regions.is_empty() {
            let muted = self.durable.muted_regions.len();
            let regions = &self.regions;
            let still = |name: &crate::name::Region| {
                let region = regions.iter().find(|region| region.name == *name);
                region.is_some_and(|region| !region.is_live_up())
            };
            self.durable.muted_regions.retain(still);
            self.unsaved |= self.durable.muted_regions.len() != muted;
        }
    }

    /// The status that the verdict amounts to, said where it changed.
    fn settle(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let quorum = self.rules.quorum;
        let status = match self.activity {
            Activity::Paused | Activity::Removed => Status::Paused,
            Activity::Active if !quorum.is_heard(self.count.heard()) => Status::Unknown,
            Activity::Active if self.scope() == Some(Scope::Global) => Status::Down,
            Activity::Active if self.durable.muted_until_not_down => Status::Down,
            Activity::Active if self.count.degraded >= quorum.required() => Status::Degraded,
            Activity::Active => Status::Up,
        };
        if status != Status::Unknown {
            self.votes_reset_at = None;
        }
        let said = self.durable.said;
        if status != self.status {
            self.status = status;
            // After a start a monitor is Unknown for a moment, which nobody was told.
            let mut known = said.into_iter().chain(self.before_start);
            let goes_on = known.find(|said| said.status == status);
            self.since = goes_on.map_or(now, |said| said.since);
            if status != Status::Unknown {
                self.before_start = None;
            }
        }
        // Unknown right after a start says only that agents are still coming back.
        let held_back = status == Status::Unknown && self.is_starting(now);
        if self.last_said() != Some(status) && !held_back {
            effects.push(Effect::Status {
                from: self.last_said().unwrap_or(Status::Unknown),
                to: status,
            });
            let since = self.since;
            self.durable.said = Some(Said { status, since });
            self.unsaved = true;
        }
    }

    /// The status that was said last.
    pub(super) fn last_said(&self) -> Option<Status> {
        self.durable.said.map(|said| said.status)
    }

    /// Whether agents may still be coming back after a start.
    pub(super) fn is_starting(&self, now: Time) -> bool {
        now < self.born + WARM_UP
    }

    /// Whether votes may be missing only because agents have not reconnected since a restart.
    pub(super) fn awaits_agents(&self, now: Time) -> bool {
        self.was_stored && self.is_starting(now)
    }

    fn is_steady(&self) -> bool {
        // An Up result may be what outvotes one of them.
        let failing = self
            .regions
            .iter()
            .filter(|region| region.sees == Some(Vote::Down));
        self.activity == Activity::Active
            && self.durable.incidents.open.is_none()
            && self.round.is_none()
            && self.durable.pending.is_none()
            && self.outvoted.len() == failing.count()
            && !self.durable.muted_until_not_down
            && self.durable.muted_regions.is_empty()
            && self.voters.iter().all(|voter| voter.assigned)
    }

    /// The next time at which something changes by itself.
    pub(super) fn next_due(&self, now: Time) -> Time {
        if self.activity != Activity::Active {
            return Time::FAR_FUTURE;
        }
        let window = self.rules.window();
        let stale = self
            .voters
            .iter()
            .filter_map(|voter| voter.counts_until(window));
        let rounds = self
            .round
            .iter()
            .chain(&self.recovery)
            .map(|round| round.ends);
        let lasting = (0..self.regions.len()).filter_map(|place| self.lasts_from(place));
        let narrows = self
            .refuted_since
            .map(|since| since + self.rules.constants.narrow_after);
        let narrows_held = self
            .refuted_since
            .map(|since| since + self.flap_hold(since));
        let regional = self.scope() == Some(Scope::Regional);
        let silent = self.regions.iter().filter(|_| regional);
        let given_up = silent.filter_map(|region| self.given_up_at(region));
        let unsaid = (self.last_said() != Some(self.status)).then(|| self.born + WARM_UP);
        let all = stale.chain(rounds).chain(lasting).chain(given_up);
        all.chain(narrows)
            .chain(narrows_held)
            .chain(self.held_until())
            .chain(self.relapse_due_at())
            .chain(self.next_periodic_ask())
            .chain(self.degraded_clears_at())
            .chain(self.next_deadline_checks())
            .chain(self.missing_votes_due_at())
            .chain(unsaid)
            .filter(|&at| at > now)
            .min()
            .unwrap_or(Time::FAR_FUTURE)
    }
}
