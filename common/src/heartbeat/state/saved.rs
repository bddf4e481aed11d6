//! Applies an edit, pause, resumption or removal to a heartbeat's deadlines and incident.
//!
//! Pausing or removing closes the open incident. Resuming or changing the schedule restarts the
//! deadline if alerts are armed, that is, after the first ping or with `alarm_before_first_ping`. A
//! schedule change leaves an incident open, because the job has not reported success.
//!
//! Changing the run time limit never alerts by itself. If an open run no longer suspends the
//! deadline, the schedule applies from its start or the last ping, or from the edit if that
//! deadline has passed.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::evidence::Decision;
use crate::heartbeat::interface::Effect;
use crate::heartbeat::{Heartbeat, HeartbeatStatus};
use crate::incident::{Author, Resolution};

impl HeartbeatState {
    pub(super) fn on_saved(&mut self, heartbeat: &Heartbeat, now: Time, effects: &mut Vec<Effect>) {
        let was_suspended = self.is_deadline_suspended();
        let previous = std::mem::replace(&mut self.heartbeat, heartbeat.clone());
        self.unsaved |= self.durable.version != heartbeat.version;
        self.durable.version = heartbeat.version;
        self.unsaved |= self.update_subject();
        let schedule_changed = previous.spec.schedule != heartbeat.spec.schedule;
        match (previous.paused, heartbeat.paused) {
            (_, true) => self.suspend(Resolution::Paused, &Decision::Paused, now, effects),
            (true, false) => self.resume(now, effects),
            (false, false) if schedule_changed => self.restart_schedule(now, effects),
            (false, false) => self.adjust(&previous, was_suspended, now, effects),
        }
    }

    pub(super) fn on_removed(&mut self, now: Time, effects: &mut Vec<Effect>) {
        self.suspend(Resolution::Removed, &Decision::Removed, now, effects);
    }

    fn suspend(
        &mut self,
        resolution: Resolution,
        decision: &Decision<'_>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let author = Author::default();
        self.close(resolution, now, author, decision, now, effects);
        let durable = &mut self.durable;
        let changes = durable.anchor.is_some() || !durable.runs.is_empty() || durable.muted;
        durable.anchor = None;
        durable.runs.clear();
        durable.muted = false;
        self.unsaved |= changes;
        self.unsaved |= self.forget_unobserved(effects);
        self.reset_expected_ping();
        if self.status != HeartbeatStatus::Paused {
            self.set_status(HeartbeatStatus::Paused, now, effects);
            self.unsaved = true;
        }
    }

    fn resume(&mut self, now: Time, effects: &mut Vec<Effect>) {
        self.durable.runs.clear();
        let from = self.arm(now, effects);
        self.set_status(HeartbeatStatus::New, from, effects);
    }

    fn restart_schedule(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let from = self.arm(now, effects);
        match self.status {
            HeartbeatStatus::New => self.durable.since = Some(from),
            HeartbeatStatus::Late => {
                let last_ping_at = self.durable.last_ping.map_or(now, |ping| ping.at);
                let (status, _) = self.status_at(now);
                self.set_status(status, last_ping_at.min(now), effects);
            }
            HeartbeatStatus::Up | HeartbeatStatus::Down | HeartbeatStatus::Paused => {}
        }
    }

    /// Restarts the deadline from `now` if alerts are armed. Adds 1 ms if needed to distinguish the
    /// anchor from the last ping.
    pub(super) fn arm(&mut self, now: Time, effects: &mut Vec<Effect>) -> Time {
        let last = self.durable.last_ping.map(|ping| ping.at);
        let from = match last {
            Some(last) if last == now => now + Duration::from_millis(1),
            _ => now,
        };
        let armed = last.is_some() || self.heartbeat.spec.alarm_before_first_ping;
        self.durable.anchor = armed.then_some(from);
        self.durable.muted = false;
        self.forget_unobserved(effects);
        self.unsaved = true;
        self.reset_expected_ping();
        from
    }

    /// Applies an edit that does not change the schedule.
    fn adjust(
        &mut self,
        previous: &Heartbeat,
        was_suspended: bool,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let spec = &self.heartbeat.spec;
        if previous.spec.alarm_before_first_ping != spec.alarm_before_first_ping
            && self.durable.last_ping.is_none()
        {
            self.arm(now, effects);
        }
        if previous.spec.max_run != self.heartbeat.spec.max_run {
            // A run that already exceeds the new limit must not alert because of the edit. During
            // an incident, existing overrun flags are kept.
            if !self.is_failing() {
                self.durable
                    .runs
                    .iter_mut()
                    .for_each(|run| run.overrun = false);
            }
            self.mark_overruns(now);
            self.unsaved |= !self.durable.runs.is_empty();
        }
        self.update_expected_ping();
        let is_overdue = self.can_alert() && self.missed_after().is_some_and(|missed| now > missed);
        if was_suspended && is_overdue {
            self.arm(now, effects);
        }
        if self.status == HeartbeatStatus::Late {
            self.refresh(now, effects);
        }
    }
}
