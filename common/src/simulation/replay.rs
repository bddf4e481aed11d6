//! Drives one [`MonitorState`] on a simulated clock, and collects its incidents.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::id::Epoch;
use vigilmon_model::monitor::{CompactMonitor, Monitor, MonitorSpec};
use vigilmon_model::name::Region;
use vigilmon_model::quorum::{Policy, Quorum};
use vigilmon_model::time::Time;

use super::notifications::{Recipients, was_global};
use super::report::{PolicyOutcome, SimulatedIncident};
use super::timeline::Settings;
use crate::decide::{Constants, Durable, Effect, Input, MonitorState};
use crate::incident::{Incident, IncidentFilter, Scheduled};

/// The replay under one policy.
#[derive(Debug)]
pub(super) struct Replay {
    /// The monitor as it was at the simulated time, except for the policy.
    monitor: Monitor,
    state: MonitorState,
    now: Time,
    /// The start of the reported period. What ends before it only prepares the state.
    since: Time,
    effects: Vec<Effect>,
    /// The notifications about the open incident in the reported period.
    notifications: u32,
    declined: Vec<Region>,
    outcome: PolicyOutcome,
}

impl Replay {
    pub(super) fn new(
        monitor: &Monitor,
        spec: MonitorSpec,
        constants: &Arc<Constants>,
        start: Time,
        since: Time,
    ) -> Self {
        let outcome = PolicyOutcome::new(&spec);
        let monitor = Monitor {
            spec,
            paused: false,
            ..monitor.clone()
        };
        let (durable, constants) = (Durable::default(), Arc::clone(constants));
        Self {
            state: MonitorState::new(
                &CompactMonitor::shared(&monitor),
                durable,
                Epoch::default(),
                constants,
                start,
            ),
            monitor,
            now: start,
            since,
            effects: Vec::new(),
            notifications: 0,
            declined: Vec::new(),
            outcome,
        }
    }

    pub(super) const fn now(&self) -> Time {
        self.now
    }

    /// Moves the clock forward, and fires each timer at its exact time.
    pub(super) fn advance(&mut self, until: Time, recipients: &Recipients) {
        while let Some(due) = self.state.next_wake().filter(|&due| due <= until) {
            self.now = self.now.max(due);
            self.apply(Input::Tick, recipients);
        }
        self.now = self.now.max(until);
    }

    pub(super) fn apply(&mut self, input: Input<'_>, recipients: &Recipients) {
        if let Some(open) = self.state.incident() {
            let feedback = recipients.feedback(open, self.now);
            self.state.set_feedback(feedback, self.now);
        }
        // Only manual actions can be refused, and none is replayed.
        let _ = self.state.on(input, self.now, &mut self.effects);
        if self.effects.is_empty() {
            return;
        }
        let mut previous: Option<Box<Incident>> = None;
        for effect in std::mem::take(&mut self.effects) {
            if let Effect::Transition(mut incident) = effect {
                // The copy lacks the channels that an earlier transition of this input notified.
                if let Some(earlier) = previous.filter(|it| it.id == incident.id) {
                    incident.notified = earlier.notified;
                }
                self.transition(&mut incident, recipients);
                previous = Some(incident);
            }
        }
    }

    pub(super) fn edit(&mut self, settings: &Settings, recipients: &Recipients) {
        let (spec, quorum) = (&mut self.monitor.spec, self.outcome.quorum);
        spec.interval = settings.interval;
        spec.regions.clone_from(&settings.regions);
        let eligible = spec.regions.iter().filter(|it| !self.declined.contains(it));
        if Quorum::new(quorum, eligible.count()).is_ok() {
            spec.regions.retain(|it| !self.declined.contains(it));
        }
        // The monitor may have had fewer regions than today's quorum requires.
        spec.quorum = Quorum::new(quorum, spec.regions.len()).map_or(Policy::All, |_| quorum);
        self.monitor.paused = settings.paused;
        self.save(recipients);
    }

    pub(super) fn decline(&mut self, region: &Region, recipients: &Recipients) {
        self.declined.push(region.clone());
        let settings = Settings {
            interval: self.monitor.spec.interval,
            regions: self.monitor.spec.regions.clone(),
            paused: self.monitor.paused,
        };
        self.edit(&settings, recipients);
    }

    pub(super) fn resume(&mut self, recipients: &Recipients) {
        if std::mem::take(&mut self.monitor.paused) {
            self.save(recipients);
        }
    }

    /// Has the effect of an edit of the check, whose earlier settings are not stored. Any change of the
    /// check hash discards the votes, so the timeout is changed and restored.
    pub(super) fn discard_votes(&mut self, recipients: &Recipients) {
        let timeout = self.monitor.spec.timeout;
        for timeout in [timeout + Duration::from_millis(1), timeout] {
            self.monitor.spec.timeout = timeout;
            self.save(recipients);
        }
    }

    pub(super) fn finish(mut self) -> PolicyOutcome {
        if let Some(open) = self.state.incident().cloned() {
            self.record(&open);
        }
        self.outcome
    }

    fn save(&mut self, recipients: &Recipients) {
        let monitor = self.monitor.clone();
        self.apply(Input::Saved(&monitor), recipients);
    }

    fn transition(&mut self, incident: &mut Incident, recipients: &Recipients) {
        let count = recipients.count(incident, self.now);
        if self.now >= self.since {
            self.notifications = self.notifications.saturating_add(count);
        }
        // Scheduled notifications never fire in a replay, so the next transition must not find them waiting.
        *incident.scheduled = Scheduled::default();
        self.state.merge_committed(incident);
        if !incident.is_open() {
            self.record(incident);
        }
    }

    fn record(&mut self, incident: &Incident) {
        let notifications = std::mem::take(&mut self.notifications);
        let in_period = IncidentFilter {
            since: Some(self.since),
            ..IncidentFilter::default()
        };
        if in_period.matches(incident) {
            self.outcome.add(SimulatedIncident {
                scope: incident.scope,
                was_global: was_global(incident),
                started_at: incident.started_at,
                decided_at: incident.decided_at,
                ended_at: incident.ended_at,
                notifications,
            });
        }
    }
}
