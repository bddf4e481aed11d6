//! Opens and resolves incidents, and moves them between global and regional scope.
//!
//! | Incident | Condition (k is the quorum)                                | Result                |
//! |----------|------------------------------------------------------------|-----------------------|
//! | none     | k confirmed Down votes                                     | global                |
//! | none     | a live Down result ≥ `regional_after` into its streak      | regional              |
//! | regional | k confirmed Down votes                                     | global                |
//! | global   | the outage [has become total](super::spread)               | global, pages again   |
//! | global   | refuted for 60 s: Up votes make k Down votes impossible    | regional              |
//! | global   | the same with disregarded regions, and a region votes Down | regional              |
//! | global   | the same with disregarded regions, and no Down vote        | resolved (unobserved) |
//! | global   | the same with [muted](super::mute) regions, after a repair | resolved (refuted)    |
//! | either   | all up, and every affected region recovered                | resolved (recovered)  |
//! | regional | all up, and every affected region recovered or silent      | resolved (unobserved) |
//! | regional | it has been [narrowed](super::narrowed) for ten minutes    | resolved (refuted)    |
//!
//! A region is affected (`affected_regions`) once its Down vote is confirmed, and has recovered if it voted Up
//! since its last Down. [`super::missing_votes`] decides which regions are disregarded. If regional
//! incidents are disabled, an incident is resolved instead of narrowed: as refuted if the Up votes
//! suffice, and otherwise as unobserved.
//!
//! "All up" means no Down vote, and Up votes that reach or rule out the quorum. The latter would
//! rule it out even if every missing region voted Down, so they apply however few regions report.
//! Otherwise, the incident would outlast its outage while a region is lost, and cover the next one.
//!
//! Nothing opens while fewer than k regions report. Nothing opens or closes on votes from summaries
//! alone. [`super::flapping`] delays the last seven rows, and [`super::pending`] the first three.
//!
//! Manual actions, pauses and edits close incidents in [`super::manual`] and [`super::saved`].

use vigilmon_model::identity;
use vigilmon_model::monitor::Severity;
use vigilmon_model::time::Time;

use super::evidence::Decision;
use super::region::RegionState;
use super::times::onset_streak;
use super::voter::{Streak, Vote};
use super::{Effect, MonitorState, Status};
use crate::incident::{
    Author, Incident, IncidentStatus, Resolution, Scope, Subject, TransitionKind,
};

/// An incident's severity, given its scope and the monitor's severity.
pub(super) const fn severity_in(scope: Scope, severity: Severity) -> Severity {
    match scope {
        Scope::Global | Scope::System => severity,
        Scope::Regional => severity.lower(),
    }
}

impl MonitorState {
    /// Applies one transition from the table, or returns `false`. One can enable another: an
    /// incident that has just narrowed may already be unobserved.
    pub(super) fn step(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        match self.scope() {
            None => self.try_open(now, effects),
            Some(Scope::Global) => {
                self.add_affected_regions();
                self.note_repairs();
                self.resolve_if_recovered(now, effects)
                    || self.narrow_if_refuted(now, effects)
                    || self.widen_if_total(now, effects)
            }
            Some(Scope::Regional) => {
                self.add_affected_regions();
                self.note_repairs();
                self.widen_if_met(now, effects)
                    || self.resolve_if_recovered(now, effects)
                    || self.resolve_if_unobserved(now, effects)
                    || self.resolve_if_narrowed(now, effects)
            }
            Some(Scope::System) => false,
        }
    }

    /// The scope of the open incident.
    pub(super) fn scope(&self) -> Option<Scope> {
        self.durable
            .incidents
            .open
            .as_ref()
            .map(|incident| incident.scope)
    }

    fn try_open(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        let unmuted_at = match self.durable.muted_until_not_down {
            true => self.unmute_if_total(now),
            false => None,
        };
        if self.durable.muted_until_not_down {
            return false;
        }
        if self.rules.quorum.is_met(self.count.deciding) {
            let deciding = self.region_indexes(|region| region.confirmed);
            return self.open(Scope::Global, &deciding, unmuted_at, now, effects);
        }
        if !self.rules.quorum.has_enough_votes(self.count.reporting()) {
            return false;
        }
        let lasting: Vec<usize> = (0..self.regions.len())
            .filter(|&index| {
                let from = self.regional_due_at(index);
                from.is_some_and(|at| self.regions[index].newest >= at)
            })
            .collect();
        !lasting.is_empty() && self.open(Scope::Regional, &lasting, unmuted_at, now, effects)
    }

    /// `unmuted_at` is the start of the total outage that has just lifted a mute.
    fn open(
        &mut self,
        scope: Scope,
        deciding: &[usize],
        unmuted_at: Option<Time>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let Some(first) = onset_streak(self.down_streaks(deciding, now)) else {
            return false;
        };
        let Some(reason) = first.reason.as_deref().cloned() else {
            return false;
        };
        let not_before = self.durable.incidents.last_ended_at.unwrap_or(Time::EPOCH);
        let pending = self.durable.pending.as_ref();
        let mut onset = pending.map_or(first.streak_started_at, |it| it.started_at);
        // While the monitor was up, an outage cannot precede its quorum by more than a vote window.
        // The last passes usually ensure that, but a region that returns from an absence has none.
        if scope == Scope::Global && matches!(self.status, Status::Up | Status::Degraded) {
            let quorum_since = self.quorum_down_since(now);
            if onset + self.rules.window() < quorum_since {
                onset = quorum_since;
            }
        }
        let started_at = onset
            .max(unmuted_at.unwrap_or(Time::EPOCH))
            .max(not_before)
            .min(now);
        let decided = match scope {
            Scope::Global if unmuted_at.is_some() => Decision::OpenedDespiteMute,
            Scope::Global => Decision::OpenedGlobal,
            Scope::Regional | Scope::System => Decision::OpenedRegional(deciding),
        };
        let evidence = self.evidence(&decided, now);
        self.down_polled_at = now;
        self.refuted_since = None;
        let generation = self.durable.incidents.next_generation();
        let mut incident = Incident {
            affected_regions: self.regions_of(deciding),
            ..Incident::new(
                identity::incident_id(self.rules.epoch, self.facts.id(), generation),
                scope,
                severity_in(scope, self.rules.severity),
                Subject::Monitor(self.facts.expand()),
                reason,
                started_at,
                now,
            )
        };
        incident.latest.last_passes = self.last_passes(&incident.affected_regions);
        // A regional incident that replaces a narrowed one continues its failure.
        if scope == Scope::Global || not_before != now {
            self.count_change(now);
        }
        let opened = self.durable.incidents.begin(incident, Some(evidence), now);
        self.transition(opened, effects);
        self.end_rounds(now);
        true
    }

    /// Adds regions with a confirmed Down vote to the incident's affected regions.
    fn add_affected_regions(&mut self) {
        let confirmed = self.region_indexes(|region| region.confirmed);
        let Some(incident) = &mut self.durable.incidents.open else {
            return;
        };
        for index in confirmed {
            let region = &self.regions[index].name;
            if let Err(at) = incident.affected_regions.binary_search(region) {
                incident.affected_regions.insert(at, region.clone());
                self.unsaved = true;
            }
        }
    }

    fn widen_if_met(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        if !self.rules.quorum.is_met(self.count.deciding) {
            return false;
        }
        // If a disregarded region returns, all failure streaks can precede the narrowing.
        let narrowed_at = self.incident().and_then(|it| it.last_scoped()?.since);
        let not_before = narrowed_at.filter(|&at| at <= now).unwrap_or(Time::EPOCH);
        let since = self.quorum_down_since(now).max(not_before);
        self.rescope(Scope::Global, &Decision::Widened, since, now, effects);
        self.end_rounds(now);
        true
    }

    /// When the last region needed for the quorum began to fail. The first may have been failing
    /// alone for days.
    pub(super) fn quorum_down_since(&self, now: Time) -> Time {
        if let Some(pending) = &self.durable.pending {
            return pending.since;
        }
        let confirmed = self.region_indexes(|region| region.confirmed).into_iter();
        let began = confirmed.filter_map(|index| onset_streak(self.down_streaks(&[index], now)));
        let mut began: Vec<Time> = began.map(|streak| streak.streak_started_at).collect();
        began.sort_unstable();
        let last = usize::from(self.rules.quorum.required()).saturating_sub(1);
        began.get(last).copied().unwrap_or(now).min(now)
    }

    pub(super) fn first_confirmed_failure(&self, now: Time) -> Option<Time> {
        let confirmed = self.region_indexes(|region| region.confirmed);
        onset_streak(self.down_streaks(&confirmed, now)).map(|streak| streak.streak_started_at)
    }

    fn narrow_if_refuted(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        let is_held = self.held_until().is_some_and(|until| now < until);
        if is_held || !self.is_refuted(now) {
            self.refuted_since = None;
            return false;
        }
        let since = *self.refuted_since.get_or_insert(now);
        if now < since + self.rules.constants.narrow_after {
            return false;
        }
        let is_dismissed = self.dismissed_votes() > 0;
        let resolution = match is_dismissed {
            true => Some(Resolution::Refuted),
            false => self.resolution_of_refuted(),
        };
        if now < since + self.flap_hold(since) {
            // With a quorum of Down votes, "up for now" would count as a relapse.
            if !is_dismissed {
                self.note_up(since, resolution, now, effects);
            }
            return false;
        }
        self.durable.muted_until_not_down |= is_dismissed;
        match resolution {
            None => self.narrow(since, now, effects),
            Some(Resolution::Unobserved) => self.close_unobserved(since, now, effects),
            Some(resolution) => {
                let ended_at = self.recovered_at().unwrap_or(since);
                self.close(resolution, ended_at, Author::default(), now, effects);
            }
        }
        true
    }

    /// Whether live Up votes rule out the quorum, alone or together with disregarded and muted regions.
    fn is_refuted(&self, now: Time) -> bool {
        let disregarded =
            || self.disregarded_regions(now).len() + usize::from(self.dismissed_votes());
        let live_up = usize::from(self.count.live_up);
        live_up > 0 && live_up + disregarded() >= self.rules.quorum.refuting().into()
    }

    /// How a refuted incident is resolved. `None` if it narrows instead.
    fn resolution_of_refuted(&self) -> Option<Resolution> {
        let can_narrow = self.rules.regional_after.is_some();
        match self.rules.quorum.is_refuted(self.count.live_up) {
            true => (!can_narrow).then_some(Resolution::Refuted),
            false => (!can_narrow || self.count.down == 0).then_some(Resolution::Unobserved),
        }
    }

    fn narrow(&mut self, since: Time, now: Time, effects: &mut Vec<Effect>) {
        let Some(incident) = &self.durable.incidents.open else {
            return;
        };
        let is_unrecovered = |region: &RegionState| {
            let affected_regions = incident
                .affected_regions
                .binary_search(&region.name)
                .is_ok();
            region.is_down() || (affected_regions && !region.recovered)
        };
        let affected_regions = self.regions_of(&self.region_indexes(is_unrecovered));
        // This depends on the recovered regions, which are about to leave the incident.
        let disregarded = self.disregarded_regions(now);
        if let Some(incident) = &mut self.durable.incidents.open {
            incident.affected_regions = affected_regions;
        }
        let decided = Decision::Narrowed(&disregarded);
        self.rescope(Scope::Regional, &decided, since, now, effects);
        if !disregarded.is_empty() {
            self.forget_expired_failures(now);
        }
    }

    fn resolve_if_recovered(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        if !self.all_up() || !self.all_affected(|region| region.recovered) {
            return false;
        }
        let ended_at = self.up_since(now);
        if self.hold_resolution(ended_at, Resolution::Recovered, now, effects) {
            return false;
        }
        let author = Author::default();
        self.close(Resolution::Recovered, ended_at, author, now, effects);
        true
    }

    fn resolve_if_unobserved(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        let given_up =
            |region: &RegionState| self.silence_deadline(region).is_some_and(|at| at <= now);
        if !self.all_up() || !self.all_affected(|region| region.recovered || given_up(region)) {
            return false;
        }
        if self.hold_resolution(now, Resolution::Unobserved, now, effects) {
            return false;
        }
        let ended_at = self.durable.flapping.held_since.unwrap_or(now);
        self.close_unobserved(ended_at, now, effects);
        true
    }

    fn close_unobserved(&mut self, ended_at: Time, now: Time, effects: &mut Vec<Effect>) {
        let author = Author::default();
        self.close(Resolution::Unobserved, ended_at, author, now, effects);
        self.forget_expired_failures(now);
    }

    /// Otherwise, an agent's first failure after its return would continue the old streak, and start
    /// an outage that covers the whole absence.
    fn forget_expired_failures(&mut self, now: Time) {
        let window = self.rules.window();
        for voter in self.voters.iter_mut().filter(|it| !it.counts(now, window)) {
            voter.forget_failures();
        }
    }

    /// When to stop waiting for a region without a vote. `None` if it has recovered.
    pub(super) fn silence_deadline(&self, region: &RegionState) -> Option<Time> {
        let index = self.regions.iter().position(|it| it.name == region.name)?;
        self.silence_ends_at(index).filter(|_| !region.recovered)
    }

    /// Whether no region votes Down, and enough vote Up to resolve an incident.
    pub(super) fn all_up(&self) -> bool {
        self.count.down == 0 && self.count.live_up >= self.up_votes_required()
    }

    /// The number of Up votes that reach or rule out the quorum.
    pub(super) fn up_votes_required(&self) -> u8 {
        let quorum = self.rules.quorum;
        quorum.required().min(quorum.refuting())
    }

    /// Whether the predicate holds for every affected region that is still assigned.
    pub(super) fn all_affected(&self, holds: impl Fn(&RegionState) -> bool) -> bool {
        let Some(incident) = &self.durable.incidents.open else {
            return false;
        };
        let affected_regions = |region: &&RegionState| {
            incident
                .affected_regions
                .binary_search(&region.name)
                .is_ok()
        };
        self.regions.iter().filter(affected_regions).all(holds)
    }

    /// Ends the open incident, if there is one.
    pub(super) fn close(
        &mut self,
        resolution: Resolution,
        ended_at: Time,
        author: Author,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        if self.durable.incidents.open.is_none() {
            return;
        }
        let evidence = Some(self.evidence(&Decision::Closed(resolution), now));
        let incidents = &mut self.durable.incidents;
        let closed = incidents.close(resolution, ended_at, author, evidence, now);
        self.durable.recovered = Box::default();
        self.durable.flapping.held_since = None;
        self.refuted_since = None;
        self.recovery = None;
        // A backend that still has that certificate restores the date at its next check.
        for voter in &mut self.voters {
            voter.earlier_expiry = None;
        }
        if let Some(closed) = closed {
            self.transition(closed, effects);
        }
    }

    /// Emits a transition. Its commit includes all other durable state.
    pub(super) fn transition(&mut self, changed: Box<Incident>, effects: &mut Vec<Effect>) {
        self.unsaved = false;
        effects.push(Effect::Transition(changed));
    }

    /// Sets the incident's scope as of `since`. Widening clears the acknowledgment.
    pub(super) fn rescope(
        &mut self,
        scope: Scope,
        decided: &Decision<'_>,
        since: Time,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let kind = match scope {
            Scope::Global | Scope::System => TransitionKind::Widened,
            Scope::Regional => TransitionKind::Narrowed,
        };
        self.update_reason(now);
        let evidence = Some(self.evidence(decided, now));
        // A narrowing is part of a recovery, so counting it would count one outage twice.
        if scope == Scope::Global {
            self.count_change(now);
        }
        let severity = severity_in(scope, self.rules.severity);
        self.refuted_since = None;
        let incidents = &mut self.durable.incidents;
        if let Some(incident) = &mut incidents.open {
            incident.up_spans.end(since);
            incident.scope = scope;
            incident.severity = severity;
            if scope == Scope::Global {
                incident.status = IncidentStatus::Open;
                incident.acknowledged_by = None;
            }
        }
        if let Some(changed) = incidents.rescoped(kind, since, evidence, now) {
            self.transition(changed, effects);
        }
    }

    fn region_indexes(&self, holds: impl Fn(&RegionState) -> bool) -> Vec<usize> {
        let regions = self.regions.iter().enumerate();
        regions
            .filter(|(_, region)| holds(region))
            .map(|(index, _)| index)
            .collect()
    }

    fn regions_of(&self, indexes: &[usize]) -> Vec<vigilmon_model::name::Region> {
        indexes
            .iter()
            .map(|&index| self.regions[index].name.clone())
            .collect()
    }

    /// The Down streaks behind the votes of these regions.
    fn down_streaks(&self, indexes: &[usize], now: Time) -> impl Iterator<Item = &Streak> + Clone {
        let window = self.rules.window();
        let here = |region: Option<usize>| region.is_some_and(|index| indexes.contains(&index));
        let voters = self
            .voters
            .iter()
            .filter(move |voter| here(voter.region_index()));
        let down =
            voters.filter(move |voter| voter.vote == Some(Vote::Down) && voter.counts(now, window));
        down.filter_map(|voter| voter.streak.as_ref())
            .filter(|streak| streak.is_down())
    }

    /// When the recovery began. An agent that restarted during the flap hold would report too late
    /// a time.
    pub(super) fn up_since(&self, now: Time) -> Time {
        let known_at = self.durable.flapping.held_since.unwrap_or(now);
        self.recovered_at().map_or(known_at, |at| at.min(known_at))
    }

    /// When the affected regions began to recover, according to those that have reported.
    pub(super) fn recovered_at(&self) -> Option<Time> {
        let incident = self.durable.incidents.open.as_ref()?;
        let affected_regions = |voter: &&super::voter::Voter| {
            voter.region_index().is_some()
                && incident
                    .affected_regions
                    .binary_search(&voter.region)
                    .is_ok()
        };
        let voters = self.voters.iter().filter(affected_regions);
        let up = voters.filter(|voter| voter.vote == Some(Vote::Up));
        let streaks = up
            .filter_map(|voter| voter.streak.as_ref())
            .filter(|streak| !streak.is_down());
        onset_streak(streaks).map(|streak| streak.streak_started_at)
    }
}
