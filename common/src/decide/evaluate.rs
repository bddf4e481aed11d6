//! Evaluates a monitor after each input: recounts the votes, applies all possible incident
//! transitions, publishes the status and schedules the next evaluation.

use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::region::{RegionState, tally};
use super::voter::{Vote, Voter};
use super::{Activity, Effect, LastStatus, MonitorState, STEPS_MAX, Status, WARM_UP};
use crate::incident::Scope;

impl MonitorState {
    pub(super) fn evaluate(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if self.is_replaying {
            return;
        }
        if self.activity == Activity::Active {
            // Count the votes. `update_pending` discounts those that must still wait for `down_after`.
            let window = self.rules.window();
            self.supersede_absent(now);
            self.voters
                .retain(|voter| voter.assigned || voter.counts(now, window));
            self.end_rounds(now);
            self.count_votes(now);
            self.update_region_history(now);
            self.update_pending(now);
            // Update the open incident, and apply all transitions that the votes allow.
            self.update_reason(now);
            self.note_down(now);
            self.request_due_checks(now, effects);
            for _ in 0..STEPS_MAX {
                if !self.step(now, effects) {
                    break;
                }
            }
            self.note_lasting_passes();
            self.notify_relapse(now, effects);
            // A transition can end the wait for `down_after`, or allow a new one.
            self.update_pending(now);
            // Request the checks that the next decision needs, and detect a silent outage.
            self.request_deadline_checks(now, effects);
            self.request_missing_votes(now, effects);
            self.request_retries(now, effects);
            self.update_backstop(now, effects);
            self.update_snapshot(now);
        }
        // Publish the result, and schedule the next evaluation.
        self.outvoted = self.find_outvoted();
        self.update_status(now, effects);
        self.update_warnings(now, effects);
        if std::mem::take(&mut self.unsaved) {
            effects.push(Effect::Save);
        }
        self.wake = self.next_due(now);
        self.steady = self.is_steady();
    }

    pub(super) fn count_votes(&mut self, now: Time) {
        self.apply_declines(now);
        let first_failed_at = self.round.as_ref().map(|round| round.first_failed_at);
        let decisive_from = first_failed_at.max(self.decisive_from(now));
        let (regions, voters) = (&mut self.regions, &self.voters);
        self.count = tally(regions, voters, &self.rules, decisive_from, now);
    }

    /// Updates the state that outlasts the current votes.
    fn update_region_history(&mut self, now: Time) {
        for region in &mut self.regions {
            region.silent_since = match region.vote {
                Some(_) => None,
                None => region.silent_since.or(Some(now)),
            };
            // A passed check counts as a recovery even in a quarantined region.
            let sees_up = region.raw_vote == Some(Vote::Up) && region.live;
            // A region outside the target's network could never observe a recovery.
            let is_outside = region.decline == Some(ReasonCode::DnsNxdomain);
            region.recovered = sees_up || is_outside || (region.recovered && !region.is_down());
        }
        let down = self.regions.iter().filter(|region| region.is_down());
        let earliest = down.map(|region| region.down_since).min();
        self.failing_since = earliest.map(|at| self.failing_since.unwrap_or(at));
        self.store_recovered_regions();
        self.unmute(now);
    }

    /// Stores which affected regions have voted Up since their last Down, so that this survives a
    /// restart.
    fn store_recovered_regions(&mut self) {
        let Some(incident) = &self.durable.incidents.open else {
            return;
        };
        let affected_regions = |region: &&RegionState| {
            incident
                .affected_regions
                .binary_search(&region.name)
                .is_ok()
        };
        let recovered = self
            .regions
            .iter()
            .filter(affected_regions)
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

    /// Whether enough regions are reporting, and too few vote Down for a global incident.
    pub(super) fn is_not_down(&self) -> bool {
        let quorum = self.rules.quorum;
        quorum.has_enough_votes(self.count.reporting()) && !quorum.is_met(self.count.down)
    }

    /// Derives the status from the votes, and publishes it if it has changed.
    fn update_status(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let quorum = self.rules.quorum;
        let status = match self.activity {
            Activity::Paused | Activity::Removed => Status::Paused,
            Activity::Active if !quorum.has_enough_votes(self.count.reporting()) => Status::Unknown,
            Activity::Active if self.scope() == Some(Scope::Global) => Status::Down,
            Activity::Active if self.durable.muted_until_not_down => Status::Down,
            // Failed checks alone never make a monitor up, even before they open an incident.
            Activity::Active if self.count.up == 0 && !self.was_up() => Status::Unknown,
            Activity::Active if self.count.degraded >= quorum.required() => Status::Degraded,
            Activity::Active => Status::Up,
        };
        if status != Status::Unknown {
            self.votes_reset_at = None;
        }
        let published = self.durable.last_status;
        if status != self.status {
            self.status = status;
            // The brief, unpublished Unknown after a restart must not reset the status's start
            // time.
            let mut known = published.into_iter().chain(self.status_before_restart);
            let continued = known.find(|published| published.status == status);
            let since = self.global_since().filter(|_| status == Status::Down);
            self.since = since
                .or(continued.map(|it| it.since))
                .unwrap_or(now)
                .min(now);
            if status != Status::Unknown {
                self.status_before_restart = None;
            }
        }
        // Right after startup, Unknown only means that agents are still reconnecting.
        let is_suppressed = status == Status::Unknown && self.is_starting(now);
        if self.published_status() != Some(status) && !is_suppressed {
            effects.push(Effect::Status {
                from: self.published_status().unwrap_or(Status::Unknown),
                to: status,
            });
            let since = self.since;
            self.durable.last_status = Some(LastStatus { status, since });
            self.unsaved = true;
        }
    }

    /// When the open incident last became global, or the clock last jumped.
    fn global_since(&self) -> Option<Time> {
        let incident = self.incident().filter(|it| it.scope == Scope::Global)?;
        Some(
            incident
                .last_scope_change()?
                .at
                .max(incident.counted_from()),
        )
    }

    /// Whether the previous status is Up or Degraded, ignoring the unpublished Unknown after a restart.
    fn was_up(&self) -> bool {
        let is_continuous = self.status != Status::Unknown || self.status_before_restart.is_some();
        is_continuous && matches!(self.published_status(), Some(Status::Up | Status::Degraded))
    }

    pub(super) fn published_status(&self) -> Option<Status> {
        self.durable.last_status.map(|published| published.status)
    }

    /// Whether the warm-up period, in which agents reconnect, is still running.
    pub(super) fn is_starting(&self, now: Time) -> bool {
        now < self.created_at + WARM_UP
    }

    /// Whether votes may be missing only because agents have not reconnected since a restart.
    pub(super) fn awaits_agents(&self, now: Time) -> bool {
        self.was_stored && self.is_starting(now)
    }

    fn is_steady(&self) -> bool {
        // An Up result can outvote a failing region.
        let failing = self
            .regions
            .iter()
            .filter(|region| region.raw_vote == Some(Vote::Down));
        self.activity == Activity::Active
            && self.durable.incidents.open.is_none()
            && self.round.is_none()
            && self.durable.pending.is_none()
            && self.outvoted.len() == failing.count()
            && !self.durable.muted_until_not_down
            && self.durable.muted_regions.is_empty()
            && self.voters.iter().all(|voter| voter.assigned)
    }

    /// The earliest timer deadline after `now`.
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
        let lasting = (0..self.regions.len()).filter_map(|index| self.regional_due_at(index));
        let narrows = self
            .refuted_since
            .map(|since| since + self.rules.constants.narrow_after);
        let narrows_held = self
            .refuted_since
            .map(|since| since + self.flap_hold(since));
        let regional = self.scope() == Some(Scope::Regional);
        let silent = self.regions.iter().filter(|_| regional);
        let silence_deadlines = silent.filter_map(|region| self.silence_deadline(region));
        let warm_up_end =
            (self.published_status() != Some(self.status)).then(|| self.created_at + WARM_UP);
        let all = stale.chain(rounds).chain(lasting).chain(silence_deadlines);
        all.chain(narrows)
            .chain(narrows_held)
            .chain(self.disregard_deadlines())
            .chain(self.held_until())
            .chain(self.relapse_due_at())
            .chain(self.total_outage_due_at())
            .chain(self.narrowed_until())
            .chain(self.incident().and_then(|it| it.unreported_until()))
            .chain(self.next_recovery_poll())
            .chain(self.degraded_clears_at())
            .chain(self.address_warning_clears_at())
            .chain(self.next_deadline_checks())
            .chain(self.missing_votes_due_at())
            .chain(self.voters.iter().filter_map(Voter::retry_at))
            .chain([self.backstop_due_at()])
            .chain(warm_up_end)
            .filter(|&at| at > now)
            .min()
            .unwrap_or(Time::FAR_FUTURE)
    }
}
