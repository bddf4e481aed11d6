//! Flap detection. After three openings or widenings within an hour, an incident is resolved or
//! narrowed only once the condition has held for `flap_hold`. Opening is never delayed.
//!
//! During the hold, the incident records when the monitor was up, so that this time is not
//! downtime. A relapse counts as another opening, so a monitor that keeps flapping keeps a single
//! incident.
//!
//! "Up for now" is notified at most once an hour. The incident decides which relapses are notified.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::time::Time;

use super::evidence::Decision;
use super::{Constants, Effect, MonitorState};
use crate::incident::{Resolution, Scope, relapse_note};

const HOUR: Duration = Duration::from_secs(3600);

/// A monitor's stored flapping state.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Flapping {
    /// The times of the latest openings, widenings and relapses, oldest first.
    pub changes: Vec<Time>,
    /// The time of the last "up for now" notification.
    pub notified_at: Option<Time>,
    /// When the hold on the open incident's resolution began. A Down vote clears it; a restart does
    /// not.
    pub held_since: Option<Time>,
}

impl Flapping {
    /// Counts an opening, a widening or a relapse.
    pub(crate) fn count(&mut self, at: Time, constants: &Constants) {
        self.changes.push(at);
        if self.changes.len() > constants.flap_changes {
            self.changes.remove(0);
        }
    }

    /// How long a condition that began at `since` must hold; zero unless the subject was flapping then.
    pub(crate) fn hold(&self, since: Time, constants: &Constants) -> Duration {
        let span = self.changes.first().zip(self.changes.last());
        let is_flapping = self.changes.len() >= constants.flap_changes
            && span.is_some_and(|(&first, &last)| {
                last <= first + HOUR && since < last + HOUR.max(constants.flap_hold)
            });
        if is_flapping {
            constants.flap_hold
        } else {
            Duration::ZERO
        }
    }

    /// The note of an "up for now" notification, unless one was sent within the last hour.
    /// `resolution` ends the hold, or is `None` if the incident will narrow.
    pub(crate) fn take_up_note(
        &mut self,
        resolution: Option<Resolution>,
        now: Time,
        constants: &Constants,
    ) -> Option<String> {
        if self.notified_at.is_some_and(|at| now < at + HOUR) {
            return None;
        }
        self.notified_at = Some(now);
        let hold = duration::format(constants.flap_hold);
        let state = match self.held_since {
            Some(_) => "up",
            None => "the quorum is not met",
        };
        let next = match resolution {
            Some(Resolution::Unobserved) => "closes",
            Some(_) => "resolves",
            None => "becomes regional",
        };
        Some(format!(
            "{state} for now; the incident {next} if this lasts for {hold}, and short outages until \
             then do not trigger separate notifications"
        ))
    }

    pub(crate) fn times(&mut self) -> impl Iterator<Item = &mut Time> {
        let Self {
            changes,
            notified_at,
            held_since,
        } = self;
        changes.iter_mut().chain(notified_at).chain(held_since)
    }
}

impl MonitorState {
    /// Counts an opening, a widening or a relapse, except during maintenance.
    pub(super) fn count_change(&mut self, now: Time) {
        if !self.is_in_maintenance {
            self.durable.flapping.count(now, &self.rules.constants);
        }
    }

    pub(super) fn flap_hold(&self, since: Time) -> Duration {
        self.durable.flapping.hold(since, &self.rules.constants)
    }

    /// When the hold on the resolution expires.
    pub(super) fn held_until(&self) -> Option<Time> {
        let since = self.durable.flapping.held_since?;
        Some(since + self.flap_hold(since))
    }

    /// Starts the hold if the monitor is flapping, and returns whether the resolution must wait.
    pub(super) fn hold_resolution(
        &mut self,
        up_since: Time,
        resolution: Resolution,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> bool {
        if self.durable.flapping.held_since.is_none() && !self.flap_hold(now).is_zero() {
            self.durable.flapping.held_since = Some(now);
            self.unsaved = true;
            self.note_up(up_since, Some(resolution), now, effects);
        }
        self.held_until().is_some_and(|until| now < until)
    }

    /// Records that the monitor is up while its incident is held open. Notifies at most once an
    /// hour.
    pub(super) fn note_up(
        &mut self,
        since: Time,
        resolution: Option<Resolution>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let open = self.durable.incidents.open.as_mut();
        let Some(incident) = open.filter(|open| !open.up_spans.is_up()) else {
            return;
        };
        let since = since.max(incident.counted_from());
        incident.up_spans.begin(since);
        self.unsaved = true;
        self.recovery = None;
        if let Some(note) =
            self.durable
                .flapping
                .take_up_note(resolution, now, &self.rules.constants)
        {
            self.notify_flapping(note, now, effects);
        }
    }

    /// When the current Down votes will have lasted for `relapse_after`. `None` if they are too few.
    fn stays_down_at(&self) -> Option<Time> {
        let incident = self.incident()?;
        let required = match incident.scope {
            Scope::Global | Scope::System => self.rules.quorum.required(),
            Scope::Regional => 1,
        };
        let confirmed = self.regions.iter().filter(|it| it.confirmed);
        let mut began: Vec<Time> = confirmed.map(|it| it.down_since).collect();
        began.sort_unstable();
        let since = *began.get(usize::from(required) - 1)?;
        // An overdue monitor has waited long enough, and would be reported as lacking a quorum.
        match self.backstop.is_overdue() {
            true => Some(since),
            false => Some(since + self.rules.constants.relapse_after),
        }
    }

    /// When a relapse must be notified. It is recognized only after `down_after`.
    pub(super) fn relapse_due_at(&self) -> Option<Time> {
        let (incident, stays_down_at) = (self.incident()?, self.stays_down_at()?);
        match incident.total_reached_at(Time::EPOCH) {
            Some(at) => Some(at.min(stays_down_at)),
            None => incident.unreported_until(),
        }
    }

    /// Notifies a relapse once it is due.
    pub(super) fn notify_relapse(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if self.relapse_due_at().is_some_and(|at| at <= now) {
            let note = relapse_note(self.stays_down_at() <= Some(now));
            self.notify_flapping(note, now, effects);
        }
    }

    fn notify_flapping(&mut self, note: String, now: Time, effects: &mut Vec<Effect>) {
        let evidence = self.evidence(&Decision::Flapping, now);
        if let Some(changed) = self.durable.incidents.flapped(note, evidence, now) {
            self.transition(changed, effects);
        }
    }

    /// One Down vote that outlasts `down_after` restarts the hold. Downtime resumes only with confirmed votes.
    pub(super) fn note_down(&mut self, now: Time) {
        if self.rules.quorum.is_met(self.count.deciding)
            || self.regions.iter().any(|it| self.has_lasting_failure(it))
        {
            self.unsaved |= self.durable.flapping.held_since.take().is_some();
        }
        if !self.is_temporarily_up() {
            return;
        }
        let since = if self.scope() == Some(Scope::Regional) {
            let confirmed = self
                .regions
                .iter()
                .filter(|it| it.confirmed && self.has_lasting_failure(it));
            confirmed.map(|region| region.streak_started_at).min()
        } else if self.rules.quorum.is_met(self.count.deciding) {
            self.count_change(now);
            Some(self.quorum_down_since(now))
        } else {
            None
        };
        if let (Some(since), Some(incident)) = (since, &mut self.durable.incidents.open) {
            incident.up_spans.relapse(since);
            self.unsaved = true;
            self.end_rounds(now);
        }
    }

    pub(super) fn is_temporarily_up(&self) -> bool {
        self.incident().is_some_and(|open| open.up_spans.is_up())
    }

    /// Whether a global incident is open and not merely held by flapping, so that failed checks are
    /// expected.
    pub(super) fn is_known_down(&self) -> bool {
        self.scope() == Some(Scope::Global) && !self.is_temporarily_up()
    }
}
