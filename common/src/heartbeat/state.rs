//! The state machine for one heartbeat's deadlines, runs and open incident.
//!
//! The state can be rebuilt exactly from the durable state and the pings stored since. The next
//! [`ExpectedPing`] and deadline are cached, so that a ping costs a few comparisons and no
//! allocation.
//!
//! Only an [`Input::Tick`] after a deadline fires it, never a ping. The caller applies every ping
//! that was read in time before the tick, however delayed its processing is.

use std::time::Duration;

use vigilmon_model::id::Epoch;
use vigilmon_model::time::Time;

use super::interface::{Durable, Effect, Input, StatusSummary, StoredBody, Unobserved};
use super::{
    BODIES_KEPT, Disruptions, EarlyEnds, Heartbeat, HeartbeatStatus, PINGS_KEPT, Ping, Schedule,
};
use crate::decide::Constants;
use crate::incident::{Incident, Rejection};

mod current;
mod downtime;
mod evidence;
mod expecting;
mod flapping;
mod format;
mod incident;
mod manual;
mod numbers;
mod pinged;
mod runs;
mod saved;
mod view;

use expecting::ExpectedPing;
use numbers::RecordCounter;
pub(super) use numbers::second;

/// One heartbeat's deadlines, runs and open incident.
#[derive(Clone, Debug)]
pub struct HeartbeatState {
    heartbeat: Heartbeat,
    epoch: Epoch,
    durable: Durable,
    /// Boxed, because most heartbeats have none.
    disruptions: Option<Box<Disruptions>>,
    /// [`Constants::flap_hold`], which would make every heartbeat larger as a `Duration`.
    flap_hold_millis: u32,
    is_in_maintenance: bool,
    status: HeartbeatStatus,
    /// The ping that is expected next, or is overdue.
    expected_ping: ExpectedPing,
    wake: Time,
    /// The time of the latest ping other than `log`, used to detect out-of-order pings.
    newest: Time,
    numbers: RecordCounter,
    /// Whether the durable state has a change that replaying pings would not restore.
    unsaved: bool,
}

impl HeartbeatState {
    /// Restores the stored state. The caller must then replay the pings stored since, in order,
    /// then send [`Input::Downtime`] for the restart, and only then ticks.
    #[must_use]
    pub fn new(
        heartbeat: &Heartbeat,
        (durable, disruptions): (Durable, Option<Disruptions>),
        epoch: Epoch,
        constants: &Constants,
        now: Time,
    ) -> Self {
        let newest = durable.last_ping.map_or(Time::EPOCH, |ping| ping.at);
        let mut state = Self {
            heartbeat: heartbeat.clone(),
            epoch,
            durable,
            disruptions: disruptions.map(Box::new),
            flap_hold_millis: u32::try_from(constants.flap_hold.as_millis()).unwrap_or(u32::MAX),
            is_in_maintenance: false,
            status: HeartbeatStatus::New,
            expected_ping: ExpectedPing::NEVER,
            wake: Time::FAR_FUTURE,
            newest: newest.min(now),
            numbers: RecordCounter::default(),
            unsaved: false,
        };
        state.recover_interrupted_edit(now);
        state.repair_anchor();
        state.durable.since.get_or_insert(heartbeat.created_at);
        state.update_expected_ping();
        let (status, since) = state.status_at(now);
        let was_published = state.durable.since == Some(since);
        // Only a tick may set Late, after the stored pings have been replayed.
        let is_newly_late = status == HeartbeatStatus::Late && !was_published;
        state.status = if is_newly_late {
            state.status_at(since).0
        } else {
            status
        };
        state.wake = state.next_due();
        state
    }

    /// Registers a ping's body, and returns the sequence numbers of bodies that are neither among the
    /// last ten of the retained pings nor the newest failure's. Call it for every numbered ping in order,
    /// with or without a body.
    pub fn body_drops(&mut self, ping: &Ping) -> Vec<u64> {
        let bodies = &mut self.durable.bodies;
        let last = bodies.last().map_or(0, |body| body.seq);
        if ping.body_kept > 0 && ping.seq > last {
            if bodies.capacity() == 0 {
                bodies.reserve_exact(BODIES_KEPT + 2);
            }
            bodies.push(StoredBody {
                seq: ping.seq,
                n: ping.n,
                size: ping.body_kept,
                is_failure: ping.signal.is_failure(),
            });
        }
        let kept = u64::try_from(PINGS_KEPT).unwrap_or(u64::MAX);
        let failure = bodies.iter().rfind(|it| it.is_failure).map(|it| it.seq);
        let newest_surplus = bodies.iter().nth_back(BODIES_KEPT).map(|it| it.seq);
        let is_dropped = |body: &mut StoredBody| {
            let seq = Some(body.seq);
            body.n + kept <= ping.n || (seq <= newest_surplus && seq != failure)
        };
        bodies.extract_if(.., is_dropped).map(|it| it.seq).collect()
    }

    /// Records that a body was evicted because of the total size limit.
    pub fn body_dropped(&mut self, seq: u64) {
        self.durable.bodies.retain(|body| body.seq != seq);
    }

    /// Applies an input and appends the resulting effects.
    ///
    /// # Errors
    /// A manual action is rejected, and has no effect.
    pub fn on(
        &mut self,
        input: Input<'_>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        let before = effects.len();
        match input {
            Input::Ping(ping) => self.on_ping(ping, now, effects),
            Input::Saved(heartbeat) => self.on_saved(heartbeat, now, effects),
            Input::Removed => self.on_removed(now, effects),
            Input::Downtime(downtime) => self.apply_downtime(downtime, now, effects),
            Input::SetBack(by) => self.set_back(by, now),
            Input::Action(by, action) => self.apply_action(by, action, now, effects)?,
            Input::Tick => self.tick(now, effects),
        }
        self.wake = self.next_due();
        if std::mem::take(&mut self.unsaved) {
            let new_effects = effects[before..].iter();
            // A transition's commit includes all other durable state.
            if !new_effects
                .into_iter()
                .any(|e| matches!(e, Effect::Transition(_)))
            {
                effects.push(Effect::Save);
            }
        }
        Ok(())
    }

    /// The cached next deadline. [`super::Deadlines`] decides when to send its [`Input::Tick`].
    #[must_use]
    pub fn next_wake(&self) -> Option<Time> {
        (self.wake < Time::FAR_FUTURE).then_some(self.wake)
    }

    /// The open incident.
    #[must_use]
    pub fn incident(&self) -> Option<&Incident> {
        self.durable.incidents.open.as_ref()
    }

    /// Records which channels were notified of the last [`Effect::Transition`], for later
    /// transitions.
    pub fn merge_committed(&mut self, committed: &Incident) {
        self.durable.incidents.merge_committed(committed);
    }

    /// The state to persist.
    #[must_use]
    pub fn durable(&self) -> Durable {
        self.durable.clone()
    }

    /// The state to persist in addition to [`Self::durable`].
    #[must_use]
    pub fn disruptions(&self) -> Option<&Disruptions> {
        self.disruptions.as_deref()
    }

    fn disruptions_mut(&mut self) -> &mut Disruptions {
        self.unsaved = true;
        self.disruptions.get_or_insert_default()
    }

    /// The stored ping bodies, oldest first.
    #[must_use]
    pub fn bodies(&self) -> &[StoredBody] {
        &self.durable.bodies
    }

    /// A missed ping that coordinator downtime may explain. Cleared by the next ping.
    #[must_use]
    pub const fn unobserved(&self) -> Option<&Unobserved> {
        self.durable.unobserved.as_ref()
    }

    /// The state that lists sort and count by.
    #[must_use]
    pub fn status_summary(&self) -> StatusSummary {
        let incidents = &self.durable.incidents;
        let is_muted = self.status == HeartbeatStatus::Down && incidents.open.is_none();
        StatusSummary {
            muted_since: incidents.last_ended_at.filter(|_| is_muted),
            status: self.status,
            since: self.since(),
            last_ping: self.durable.last_ping.map(|ping| ping.at),
            due: self.expected_ping().map(|awaited| awaited.due),
        }
    }

    /// The heartbeat as it was last saved.
    #[must_use]
    pub const fn heartbeat(&self) -> &Heartbeat {
        &self.heartbeat
    }

    /// The IDs and start times of the open runs, oldest first.
    pub(super) fn running(&self) -> impl Iterator<Item = (Option<Box<str>>, Time)> {
        let runs = self.durable.runs.iter();
        runs.map(|run| (run.rid.clone(), run.started))
    }

    pub(super) fn early_ends(&self) -> Option<Box<EarlyEnds>> {
        self.durable.early_ends.clone()
    }

    /// The time of the latest ping other than `log`.
    pub(super) const fn newest(&self) -> Time {
        self.newest
    }

    fn since(&self) -> Time {
        self.durable.since.unwrap_or(self.heartbeat.created_at)
    }

    /// The status at `now`, and when it began.
    fn status_at(&self, now: Time) -> (HeartbeatStatus, Time) {
        let durable = &self.durable;
        if self.heartbeat.paused {
            return (HeartbeatStatus::Paused, now);
        }
        if let Some(incident) = &durable.incidents.open {
            return (HeartbeatStatus::Down, incident.started_at);
        }
        if durable.muted || self.has_dismissed_failure() {
            return (HeartbeatStatus::Down, now);
        }
        match self.late_from() {
            Some(from) if now > from => (HeartbeatStatus::Late, from),
            _ if self.is_new() => (HeartbeatStatus::New, now),
            _ => (HeartbeatStatus::Up, now),
        }
    }

    /// Whether the latest ping reported a failure whose incident has ended, other than by a pause.
    fn has_dismissed_failure(&self) -> bool {
        let (durable, ended_at) = (&self.durable, self.durable.incidents.last_ended_at);
        let failure = durable.last_ping.filter(|ping| ping.signal.is_failure());
        failure.is_some_and(|ping| ended_at > Some(ping.at) && durable.anchor <= Some(ping.at))
    }

    /// Whether no ping has arrived since creation or resumption. After a resumption, `since` equals
    /// `anchor`.
    fn is_new(&self) -> bool {
        let durable = &self.durable;
        match (durable.last_ping, durable.anchor) {
            (None, _) => true,
            (Some(ping), Some(anchor)) => ping.at < anchor && durable.since == Some(anchor),
            (Some(_), None) => false,
        }
    }

    /// Updates the status as of `at`.
    fn refresh(&mut self, at: Time, effects: &mut Vec<Effect>) {
        let (status, since) = self.status_at(at);
        self.set_status(status, since, effects);
    }

    fn set_status(&mut self, to: HeartbeatStatus, since: Time, effects: &mut Vec<Effect>) {
        if self.status == to {
            if to == HeartbeatStatus::Late {
                // A different ping may be late now, or the due time may have moved.
                self.durable.since = Some(since);
            }
            return;
        }
        let from = std::mem::replace(&mut self.status, to);
        self.durable.since = Some(since);
        effects.push(Effect::Status { from, to });
    }

    fn every(&self) -> Option<Duration> {
        match &self.heartbeat.spec.schedule {
            Schedule::Every(every) => Some(*every),
            Schedule::Cron(_) => None,
        }
    }
}
