//! Opens and closes a heartbeat's incidents.
//!
//! At most one is open. It starts at the missed ping's due time, the failure ping, the run's deadline
//! or the start of an unfinished run, but never before the previous incident ended. It ends with a
//! success ping, unless the job is [flapping](super::flapping).

use vigilmon_model::identity;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::evidence::Decision;
use crate::heartbeat::Ping;
use crate::heartbeat::interface::Effect;
use crate::incident::{Author, Incident, Resolution, Scope, Subject};
use crate::uptime::ClockJump;

/// Why an incident opens.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cause<'a> {
    /// The expected ping did not arrive.
    Missed,
    /// A run had no result when the next one started.
    Unfinished { started: Time },
    /// The job reported a failure.
    Failed(&'a Ping),
    /// A run exceeded its time limit.
    Overrun {
        /// The run ID, if the job sent one.
        rid: Option<&'a str>,
        /// The run's deadline.
        limit: Time,
    },
}

impl HeartbeatState {
    /// Splits the open incident's outage at a clock jump. Returns whether there is one to store.
    pub fn split_incident_at(&mut self, jump: ClockJump) -> bool {
        let open = self.durable.incidents.open.as_mut();
        open.map(|incident| incident.split_at(jump)).is_some()
    }

    /// Opens an incident, or records a relapse during the flapping hold.
    pub(super) fn fail(&mut self, cause: &Cause<'_>, now: Time, effects: &mut Vec<Effect>) {
        let began = match cause {
            Cause::Missed => self.expected_ping().map_or(now, |awaited| awaited.due),
            Cause::Unfinished { started } => *started,
            Cause::Failed(ping) => ping.at,
            Cause::Overrun { limit, .. } => *limit,
        };
        self.count_failure(now);
        match self.incident() {
            Some(_) => self.relapse(self.reason(cause), began.min(now), now),
            None => self.open(cause, began, now, effects),
        }
        if let (Some(miss), Some(anchor)) = (&self.durable.unobserved, &mut self.durable.anchor) {
            // The missed deadline was calculated from the end of that downtime.
            *anchor = (*anchor).max(miss.downtime.to);
        }
        self.forget_unobserved(effects);
    }

    fn open(&mut self, cause: &Cause<'_>, began: Time, now: Time, effects: &mut Vec<Effect>) {
        let not_before = self.durable.incidents.last_ended_at.unwrap_or(Time::EPOCH);
        let spec = &self.heartbeat.spec;
        let evidence = self.evidence(&Decision::Opened(cause), now);
        let generation = self.durable.incidents.next_generation();
        let incident = Incident::new(
            identity::incident_id(self.epoch, self.heartbeat.id, generation),
            Scope::Global,
            spec.severity,
            Subject::Monitor(self.subject()),
            self.reason(cause),
            began.min(now).max(not_before),
            now,
        );
        self.durable.muted = false;
        let opened = self.durable.incidents.begin(incident, Some(evidence), now);
        effects.push(Effect::Transition(opened));
    }

    pub(super) fn recover(&mut self, at: Time, now: Time, effects: &mut Vec<Effect>) {
        if self.start_hold(at, now, effects) {
            return;
        }
        let decided = Decision::Recovered { at };
        self.close(
            Resolution::Recovered,
            at,
            Author::default(),
            &decided,
            now,
            effects,
        );
    }

    /// Ends the open incident, if there is one.
    pub(super) fn close(
        &mut self,
        resolution: Resolution,
        ended_at: Time,
        author: Author,
        decided: &Decision<'_>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        if self.durable.incidents.open.is_none() {
            return;
        }
        let evidence = Some(self.evidence(decided, now));
        self.forget_relapse();
        let incidents = &mut self.durable.incidents;
        let closed = incidents.close(resolution, ended_at, author, evidence, now);
        // The clock may have been set back since the incident began.
        incidents.last_ended_at = incidents.last_ended_at.map(|at| at.min(now));
        effects.extend(closed.map(Effect::Transition));
    }

    fn reason(&self, cause: &Cause<'_>) -> Reason {
        match cause {
            Cause::Missed => Reason::new(ReasonCode::HeartbeatMissed, self.missed_reason()),
            Cause::Unfinished { started } => Reason::new(
                ReasonCode::HeartbeatMissed,
                self.unfinished_reason(*started),
            ),
            Cause::Failed(ping) => {
                Reason::new(ReasonCode::HeartbeatFailed, super::format::failure(ping))
            }
            Cause::Overrun { rid, .. } => {
                Reason::new(ReasonCode::HeartbeatOverrun, self.overrun_reason(*rid))
            }
        }
    }
}
