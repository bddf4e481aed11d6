//! Applies the flapping hold of monitors to a job that keeps failing and recovering.
//!
//! Only one failure counts per scheduled run and per minute, so that manual tests and hourly jobs are
//! never held. During the hold, deadlines run as if no incident were open, and what would open one is
//! a relapse. Its delay counts from its detection, because a miss is dated back to its due time.

use std::time::Duration;

use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::evidence::Decision;
use crate::decide::Constants;
use crate::heartbeat::interface::{Downtime, Effect};
use crate::incident::{Author, Incident, LASTING_RELAPSE, Resolution, relapse_note};

const FAILURES_APART: Duration = Duration::from_mins(1);

impl HeartbeatState {
    /// Sets whether the next inputs fall within a maintenance window, in which failures do not count.
    pub const fn set_in_maintenance(&mut self, is_in_maintenance: bool) {
        self.is_in_maintenance = is_in_maintenance;
    }

    /// Whether an incident is open, and not only because of the hold.
    #[must_use]
    pub fn is_failing(&self) -> bool {
        self.incident().is_some_and(|it| !it.up_spans.is_up())
    }

    pub(super) fn constants(&self) -> Constants {
        Constants {
            flap_hold: Duration::from_millis(self.flap_hold_millis.into()),
            ..Constants::default()
        }
    }

    pub(super) fn count_failure(&mut self, now: Time) {
        let last = self.disruptions().and_then(|it| it.flapping.changes.last());
        let is_new_run = last.is_none_or(|&at| {
            now >= at + FAILURES_APART
                && self.expected_ping_after(at).is_some_and(|it| now >= it.due)
        });
        if is_new_run && !self.is_in_maintenance {
            let constants = self.constants();
            self.disruptions_mut().flapping.count(now, &constants);
        }
    }

    /// Starts the hold after a success at `at`, or returns `false` if the job is not flapping.
    pub(super) fn start_hold(&mut self, at: Time, now: Time, effects: &mut Vec<Effect>) -> bool {
        let constants = self.constants();
        let (Some(incident), Some(state)) =
            (&mut self.durable.incidents.open, &mut self.disruptions)
        else {
            return false;
        };
        if state.flapping.hold(at, &constants).is_zero() {
            return false;
        }
        incident.up_spans.begin(at.max(incident.counted_from()));
        state.flapping.held_since = Some(at);
        state.relapsed_at = None;
        self.unsaved = true;
        let resolution = Some(Resolution::Recovered);
        if let Some(note) = state.flapping.take_up_note(resolution, now, &constants) {
            self.notify_flapping(note, now, effects);
        }
        true
    }

    pub(super) fn held_until(&self) -> Option<Time> {
        let up_since = self.incident()?.up_since()?;
        let held_since = self.disruptions().and_then(|it| it.flapping.held_since);
        Some(held_since.unwrap_or(up_since) + self.constants().flap_hold)
    }

    /// Resolves the incident if only the hold keeps it open. Returns whether it did.
    pub(super) fn end_hold(
        &mut self,
        author: Author,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let Some(since) = self.incident().and_then(Incident::up_since) else {
            return false;
        };
        self.close(
            Resolution::Recovered,
            since,
            author,
            &Decision::Stable { since },
            now,
            effects,
        );
        self.refresh(now, effects);
        true
    }

    /// Records a failure during the hold that began at this time.
    pub(super) fn relapse(&mut self, reason: Reason, began: Time, now: Time) {
        if let Some(incident) = &mut self.durable.incidents.open {
            incident.up_spans.relapse(began);
            incident.set_reason(&reason);
            incident.latest.job_failure =
                (reason.code == ReasonCode::HeartbeatFailed).then_some(reason);
        }
        let state = self.disruptions_mut();
        state.flapping.held_since = None;
        state.relapsed_at = Some(now);
        state.postponed_until = None;
    }

    /// When the relapse will have lasted long enough to be notified.
    fn relapse_lasts_at(&self) -> Option<Time> {
        let detected_at = self.disruptions()?.relapsed_at?;
        Some(match self.incident()?.total_reached_at(detected_at) {
            Some(at) => at.min(detected_at + self.constants().relapse_after),
            None => detected_at + LASTING_RELAPSE,
        })
    }

    pub(super) fn relapse_due_at(&self) -> Option<Time> {
        Some(self.relapse_lasts_at()?).max(self.disruptions()?.postponed_until)
    }

    /// Lets a relapse wait for the next run, unless it was due before the downtime.
    pub(super) fn postpone_relapse(&mut self, downtime: Downtime) {
        if self.relapse_lasts_at() >= Some(downtime.from)
            && let Some(next) = self.expected_ping_after(downtime.to)
        {
            let until = next.due + self.constants().relapse_after;
            self.disruptions_mut().postponed_until = Some(until.min(downtime.to + LASTING_RELAPSE));
        }
    }

    /// Cancels the notification of a relapse.
    pub(super) fn forget_relapse(&mut self) {
        if let Some(state) = &mut self.disruptions {
            state.relapsed_at = None;
        }
    }

    /// Ends the hold or notifies the relapse, if either is due.
    pub(super) fn tick_flapping(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if self.held_until().is_some_and(|at| now > at) {
            self.end_hold(Author::default(), now, effects);
        } else if self.relapse_due_at().is_some_and(|at| now > at) {
            self.refresh_incident(now);
            let detected_at = self.disruptions_mut().relapsed_at.take();
            let note = relapse_note(detected_at <= Some(now - self.constants().relapse_after));
            self.notify_flapping(note, now, effects);
        }
    }

    fn notify_flapping(&mut self, note: String, now: Time, effects: &mut Vec<Effect>) {
        let evidence = self.evidence(&Decision::Flapping, now);
        let changed = self.durable.incidents.flapped(note, evidence, now);
        effects.extend(changed.map(Effect::Transition));
    }
}
