//! Scope: what opens an incident, moves it between global and regional, and ends it.
//!
//! | open     | condition                                                           | becomes     |
//! |----------|---------------------------------------------------------------------|-------------|
//! | none     | k confirmed Down votes                                              | global      |
//! | none     | floor held, a live Down result ≥ `regional_after` into its run      | regional    |
//! | regional | k confirmed Down votes                                              | global      |
//! | global   | refuted for 60 s                                                    | regional; resolved where regional incidents are off |
//! | either   | D = 0, U ≥ k, every named region voted Up since its last Down       | resolved: recovered |
//! | regional | D = 0, U ≥ k, every named region voted Up since or is silent        | resolved: unobserved |
//!
//! Below the floor nothing opens and nothing closes. Votes from summaries alone never open and
//! never close. A region joins those named when its Down vote is confirmed. [`super::flapping`] makes
//! the last three rows wait, and [`super::pending`] the first three.
//!
//! # What this module does not do
//! Operator actions, pauses and edits end incidents in [`super::manual`] and [`super::saved`].

use super::evidence::Decided;
use super::region::RegionState;
use super::times::dating;
use super::voter::{Streak, Vote};
use super::{Effect, MonitorState};
use crate::identity;
use crate::incident::{
    Author, Incident, IncidentStatus, Resolution, Scope, Subject, TransitionKind,
};
use crate::monitor::Severity;
use crate::time::Time;

/// The severity of an incident of a monitor with this severity.
pub(super) const fn severity_in(scope: Scope, severity: Severity) -> Severity {
    match scope {
        Scope::Global | Scope::System => severity,
        Scope::Regional => severity.lower(),
    }
}

impl MonitorState {
    /// Takes one step of the table; `false` when none is possible. A step may make another
    /// possible: an incident that has just narrowed may be unobserved already.
    pub(super) fn step(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        match self.scope() {
            None => self.try_open(now, effects),
            Some(Scope::Global) => {
                self.name_confirmed();
                self.resolve_if_recovered(now, effects) || self.narrow_if_refuted(now, effects)
            }
            Some(Scope::Regional) => {
                self.name_confirmed();
                self.widen_if_met(now, effects)
                    || self.resolve_if_recovered(now, effects)
                    || self.resolve_if_unobserved(now, effects)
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
        if self.durable.muted_until_not_down {
            return false;
        }
        if self.rules.quorum.is_met(self.count.deciding) {
            let deciding = self.places(|region| region.confirmed);
            return self.open(Scope::Global, &deciding, now, effects);
        }
        if !self.rules.quorum.is_heard(self.count.heard()) {
            return false;
        }
        let lasting: Vec<usize> = (0..self.regions.len())
            .filter(|&place| {
                let from = self.lasts_from(place);
                from.is_some_and(|at| self.regions[place].newest >= at)
            })
            .collect();
        !lasting.is_empty() && self.open(Scope::Regional, &lasting, now, effects)
    }

    fn open(
        &mut self,
        scope: Scope,
        deciding: &[usize],
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let Some(first) = dating(self.down_streaks(deciding, now)) else {
            return false;
        };
        let Some(reason) = first.reason.as_deref().cloned() else {
            return false;
        };
        let not_before = self.durable.incidents.last_ended_at.unwrap_or(Time::EPOCH);
        let pending = self.durable.pending.as_ref();
        let started_at = pending
            .map_or(first.run_started, |it| it.started_at)
            .max(not_before)
            .min(now);
        let decided = match scope {
            Scope::Global => Decided::OpenedGlobal,
            Scope::Regional | Scope::System => Decided::OpenedRegional(deciding),
        };
        let evidence = self.evidence(&decided, now);
        self.asked_down = now;
        self.refuted_since = None;
        let generation = self.durable.incidents.next_generation();
        let incident = Incident {
            named: self.regions_of(deciding),
            ..Incident::new(
                identity::incident_id(self.epoch, self.id, generation),
                scope,
                severity_in(scope, self.rules.severity),
                Subject::Monitor(self.facts.expand()),
                reason,
                started_at,
                now,
            )
        };
        self.count_change(now);
        let opened = self.durable.incidents.begin(incident, Some(evidence), now);
        self.transition(opened, effects);
        self.end_rounds(now);
        true
    }

    /// Confirmed Down votes join the named regions.
    fn name_confirmed(&mut self) {
        let confirmed = self.places(|region| region.confirmed);
        let Some(incident) = &mut self.durable.incidents.open else {
            return;
        };
        for place in confirmed {
            let region = &self.regions[place].name;
            if let Err(at) = incident.named.binary_search(region) {
                incident.named.insert(at, region.clone());
                self.unsaved = true;
            }
        }
    }

    fn widen_if_met(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        if !self.rules.quorum.is_met(self.count.deciding) {
            return false;
        }
        let since = self.quorum_down_since(now);
        self.rescope(Scope::Global, since, now, effects);
        self.end_rounds(now);
        true
    }

    /// When so many regions were down that the open incident widens: the last of them made it so,
    /// since one alone may have failed for days.
    pub(super) fn quorum_down_since(&self, now: Time) -> Time {
        if let Some(pending) = &self.durable.pending {
            return pending.since;
        }
        let confirmed = self.places(|region| region.confirmed).into_iter();
        let began = confirmed.filter_map(|place| dating(self.down_streaks(&[place], now)));
        let mut began: Vec<Time> = began.map(|streak| streak.run_started).collect();
        began.sort_unstable();
        let last = usize::from(self.rules.quorum.required()).saturating_sub(1);
        began.get(last).copied().unwrap_or(now).min(now)
    }

    pub(super) fn first_confirmed_failure(&self, now: Time) -> Option<Time> {
        let confirmed = self.places(|region| region.confirmed);
        dating(self.down_streaks(&confirmed, now)).map(|streak| streak.run_started)
    }

    fn narrow_if_refuted(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        let quorum = self.rules.quorum;
        let heard = quorum.is_heard(self.count.heard());
        let end_waits = self.held_until().is_some_and(|until| now < until);
        if end_waits || !heard || !quorum.is_refuted(self.count.live_up) {
            self.refuted_since = None;
            return false;
        }
        let since = *self.refuted_since.get_or_insert(now);
        if now < since + self.rules.constants.narrow_after {
            return false;
        }
        if now < since + self.flap_hold(since) {
            self.note_up(since, now, effects);
            return false;
        }
        if self.rules.regional_after.is_none() {
            let ended_at = self.recovered_at().unwrap_or(since);
            let author = Author::default();
            self.close(Resolution::Refuted, ended_at, author, now, effects);
            return true;
        }
        let Some(incident) = &self.durable.incidents.open else {
            return false;
        };
        let unwell = |region: &RegionState| {
            let named = incident.named.binary_search(&region.name).is_ok();
            region.is_down() || (named && !region.recovered)
        };
        let named = self.regions_of(&self.places(unwell));
        if named.is_empty() {
            // All that is missing for the end is that a summary's Up vote is renewed.
            return false;
        }
        if let Some(incident) = &mut self.durable.incidents.open {
            incident.named = named;
        }
        self.rescope(Scope::Regional, since, now, effects);
        true
    }

    fn resolve_if_recovered(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        if !self.all_up() || !self.named_all(|region| region.recovered) {
            return false;
        }
        let ended_at = self.up_since(now);
        if self.hold_end(ended_at, now, effects) {
            return false;
        }
        let author = Author::default();
        self.close(Resolution::Recovered, ended_at, author, now, effects);
        true
    }

    fn resolve_if_unobserved(&mut self, now: Time, effects: &mut Vec<Effect>) -> bool {
        let given_up = |region: &RegionState| self.given_up_at(region).is_some_and(|at| at <= now);
        if !self.all_up() || !self.named_all(|region| region.recovered || given_up(region)) {
            return false;
        }
        if self.hold_end(now, now, effects) {
            return false;
        }
        let ended_at = self.durable.flapping.held_since.unwrap_or(now);
        let author = Author::default();
        self.close(Resolution::Unobserved, ended_at, author, now, effects);
        true
    }

    /// When a silent region is given up, unless it was heard well since it failed.
    pub(super) fn given_up_at(&self, region: &RegionState) -> Option<Time> {
        let silent = region.silent_since.filter(|_| !region.recovered)?;
        Some(silent + self.rules.silence())
    }

    /// Nobody votes Down, and enough vote Up to end what is open.
    pub(super) fn all_up(&self) -> bool {
        self.count.down == 0 && self.rules.quorum.is_met(self.count.live_up)
    }

    /// Whether it holds of every named region that is still assigned.
    pub(super) fn named_all(&self, holds: impl Fn(&RegionState) -> bool) -> bool {
        let Some(incident) = &self.durable.incidents.open else {
            return false;
        };
        let named = |region: &&RegionState| incident.named.binary_search(&region.name).is_ok();
        self.regions.iter().filter(named).all(holds)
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
        let evidence = Some(self.evidence(&Decided::Closed(resolution), now));
        let incidents = &mut self.durable.incidents;
        let closed = incidents.close(resolution, ended_at, author, evidence, now);
        self.durable.recovered.clear();
        self.durable.flapping.held_since = None;
        self.refuted_since = None;
        self.recovery = None;
        if let Some(closed) = closed {
            self.transition(closed, effects);
        }
    }

    /// Says that the incident made a transition. What that commits includes everything else that
    /// must last.
    pub(super) fn transition(&mut self, changed: Box<Incident>, effects: &mut Vec<Effect>) {
        self.unsaved = false;
        effects.push(Effect::Transition(changed));
    }

    /// Moves the incident to another scope, the condition for which began at `since`. Widening voids
    /// the acknowledgement.
    fn rescope(&mut self, scope: Scope, since: Time, now: Time, effects: &mut Vec<Effect>) {
        let (kind, decided) = match scope {
            Scope::Global | Scope::System => (TransitionKind::Widened, Decided::Widened),
            Scope::Regional => (TransitionKind::Narrowed, Decided::Narrowed),
        };
        self.update_reason(now);
        let evidence = Some(self.evidence(&decided, now));
        self.count_change(now);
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

    fn places(&self, holds: impl Fn(&RegionState) -> bool) -> Vec<usize> {
        let regions = self.regions.iter().enumerate();
        regions
            .filter(|(_, region)| holds(region))
            .map(|(place, _)| place)
            .collect()
    }

    fn regions_of(&self, places: &[usize]) -> Vec<crate::name::Region> {
        places
            .iter()
            .map(|&place| self.regions[place].name.clone())
            .collect()
    }

    /// The Down runs behind the votes of these regions.
    fn down_streaks(&self, places: &[usize], now: Time) -> impl Iterator<Item = &Streak> + Clone {
        let window = self.rules.window();
        let here = |region: Option<usize>| region.is_some_and(|place| places.contains(&place));
        let voters = self
            .voters
            .iter()
            .filter(move |voter| here(voter.region_index()));
        let down =
            voters.filter(move |voter| voter.vote == Some(Vote::Down) && voter.counts(now, window));
        down.filter_map(|voter| voter.streak.as_ref())
            .filter(|streak| streak.is_down())
    }

    /// When the recovery began. An agent that restarted while the end waited dates it too late.
    pub(super) fn up_since(&self, now: Time) -> Time {
        let known_at = self.durable.flapping.held_since.unwrap_or(now);
        self.recovered_at().map_or(known_at, |at| at.min(known_at))
    }

    /// When the recovery of the named regions began, as far as they were heard.
    fn recovered_at(&self) -> Option<Time> {
        let incident = self.durable.incidents.open.as_ref()?;
        let named = |voter: &&super::voter::Voter| {
            voter.region_index().is_some() && incident.named.binary_search(&voter.region).is_ok()
        };
        let voters = self.voters.iter().filter(named);
        let up = voters.filter(|voter| voter.vote == Some(Vote::Up));
        let streaks = up
            .filter_map(|voter| voter.streak.as_ref())
            .filter(|streak| !streak.is_down());
        dating(streaks).map(|streak| streak.run_started)
    }
}
