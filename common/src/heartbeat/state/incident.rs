//! Incidents of a heartbeat: what opens one, what ends it, and when it had begun.
//!
//! At most one is open. It began when the missing ping was due, when the job said that it failed,
//! or when a run had taken all its time; never before the previous one ended. It is over with the
//! ping that says so.

use vigilmon_model::identity;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::evidence::Decided;
use crate::heartbeat::Ping;
use crate::heartbeat::interface::Effect;
use crate::incident::{Author, Incident, Resolution, Scope, Subject};

/// Why an incident opens.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cause<'a> {
    /// The awaited ping did not come.
    Missed,
    /// The job said that it failed.
    Failed(&'a Ping),
    /// A run has not ended in its time.
    Overrun {
        /// Its id, where the job gave one.
        rid: Option<&'a str>,
        /// When it should have.
        limit: Time,
    },
}

impl HeartbeatState {
    pub(super) fn open(&mut self, cause: &Cause<'_>, now: Time, effects: &mut Vec<Effect>) {
        let began = match cause {
            Cause::Missed => self.awaited().map_or(now, |awaited| awaited.due),
            Cause::Failed(ping) => ping.at,
            Cause::Overrun { limit, .. } => *limit,
        };
        let not_before = self.durable.incidents.last_ended_at.unwrap_or(Time::EPOCH);
        let spec = &self.heartbeat.spec;
        let evidence = self.evidence(&Decided::Opened(cause), now);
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
        let opened = self.durable.incidents.begin(incident, Some(evidence), now);
        if let (Some(miss), Some(anchor)) = (&self.durable.unobserved, &mut self.durable.anchor) {
            // What was missed now was counted from the end of that downtime.
            *anchor = (*anchor).max(miss.downtime.to);
        }
        self.forget_unobserved(effects);
        effects.push(Effect::Transition(opened));
    }

    pub(super) fn recover(&mut self, at: Time, now: Time, effects: &mut Vec<Effect>) {
        let decided = Decided::Recovered { at };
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
        decided: &Decided<'_>,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        if self.durable.incidents.open.is_none() {
            return;
        }
        let evidence = Some(self.evidence(decided, now));
        let incidents = &mut self.durable.incidents;
        let closed = incidents.close(resolution, ended_at, author, evidence, now);
        // It began ahead of a clock that was set back since.
        incidents.last_ended_at = incidents.last_ended_at.map(|at| at.min(now));
        effects.extend(closed.map(Effect::Transition));
    }

    fn reason(&self, cause: &Cause<'_>) -> Reason {
        match cause {
            Cause::Missed => Reason::new(ReasonCode::HeartbeatMissed, self.silence()),
            Cause::Failed(ping) => {
                Reason::new(ReasonCode::HeartbeatFailed, super::format::failure(ping))
            }
            Cause::Overrun { rid, .. } => {
                Reason::new(ReasonCode::HeartbeatOverrun, self.overrun(*rid))
            }
        }
    }
}
