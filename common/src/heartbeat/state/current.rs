//! Keeps a heartbeat's open incident current between transitions.
//!
//! An open incident suppresses further alerts, but the job can go on to fail differently, overrun
//! or stop pinging. Later notifications report that state.

use vigilmon_model::outcome::{REASON_TEXT_MAX, Reason, ReasonCode};
use vigilmon_model::text::truncate;
use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::format::{at, failure};
use crate::heartbeat::interface::Effect;
use crate::heartbeat::{Ping, Signal};
use crate::incident::{Incident, MonitorDetails};

impl HeartbeatState {
    /// Updates the open incident's subject, reason, schedule and last ping. Call it before a
    /// notification that no ping or deadline causes. Returns whether the incident changed.
    pub fn refresh_incident(&mut self, now: Time) -> bool {
        let state = self.job_status();
        let was_edited = self.update_subject();
        let Some(reason) = self.incident().map(|open| self.current_reason(open, now)) else {
            return false;
        };
        let Some(incident) = &mut self.durable.incidents.open else {
            return false;
        };
        let mut evidence = incident.current_evidence().cloned();
        if let Some(evidence) = &mut evidence
            && let Some(details) = &mut evidence.heartbeat
        {
            details.schedule = self.heartbeat.spec.schedule.clone();
            details.state = state;
            details.grace = self.heartbeat.spec.grace;
            details.last_ping_at = self.durable.last_ping.map(|ping| ping.at);
        }
        let has_new_facts = evidence.as_ref() != incident.current_evidence();
        if has_new_facts {
            incident.latest.evidence = evidence;
        }
        incident.set_reason(&reason) || has_new_facts || was_edited
    }

    /// The open incident, if an older version stored it without its waiting notifications, and a copy
    /// with the edits that such versions did not apply.
    pub(crate) fn legacy_incident(&mut self) -> Option<(&mut Incident, Incident)> {
        let subject = self.subject();
        let stored = self
            .durable
            .incidents
            .open
            .as_mut()
            .filter(|open| open.scheduled.is_missing)?;
        let mut edited = stored.clone();
        edited.set_subject(subject, self.heartbeat.spec.severity);
        Some((stored, edited))
    }

    pub(super) fn subject(&self) -> MonitorDetails {
        MonitorDetails {
            id: self.heartbeat.id,
            name: self.heartbeat.spec.name.as_str().to_owned(),
            kind: MonitorDetails::HEARTBEAT.to_owned(),
            target: String::new(),
            invert: false,
            labels: self.heartbeat.spec.labels.clone(),
            project: self.heartbeat.project,
            annotations: self.heartbeat.spec.annotations.clone(),
        }
    }

    /// Copies the subject and severity to the open incident. Returns whether it changed.
    pub(super) fn update_subject(&mut self) -> bool {
        let (subject, severity) = (self.subject(), self.heartbeat.spec.severity);
        let open = self.durable.incidents.open.as_mut();
        open.is_some_and(|incident| incident.set_subject(subject, severity))
    }

    /// Records a failure that the job reports while an incident is open.
    pub(super) fn failed_again(&mut self, ping: &Ping, effects: &mut Vec<Effect>) {
        let Some(incident) = &mut self.durable.incidents.open else {
            return;
        };
        let reason = Reason::new(ReasonCode::HeartbeatFailed, failure(ping));
        if incident.set_reason(&reason) {
            incident.latest.job_failure = Some(reason);
            self.refresh_incident(ping.at);
            effects.push(Effect::Save);
        }
    }

    /// Why the heartbeat is down now.
    pub(super) fn current_reason(&self, incident: &Incident, now: Time) -> Reason {
        if incident.up_spans.is_up() {
            return incident.current_reason().clone();
        }
        let durable = &self.durable;
        let overrun = durable.runs.iter().rfind(|run| {
            durable.last_finished_at.is_none_or(|at| run.started > at)
                && self.exceeds_limit(run, now)
        });
        if let Some(run) = overrun {
            let text = self.overrun_reason(run.rid.as_deref());
            return Reason::new(ReasonCode::HeartbeatOverrun, text);
        }
        let first = incident.failure_reason();
        let first_failure = (first.code == ReasonCode::HeartbeatFailed).then_some(first);
        let job_failure = incident.latest.job_failure.as_ref().or(first_failure);
        let is_overdue = self.missed_after().is_some_and(|missed| now > missed);
        let relapsed_at = self.disruptions().and_then(|it| it.relapsed_at);
        let detected_at = relapsed_at.or(incident.last_failure().map(|it| it.at));
        let restarted = durable
            .last_ping
            .filter(|ping| ping.signal == Signal::Start && Some(ping.at) > detected_at);
        let text = match (is_overdue, job_failure, restarted) {
            (true, Some(failed), _) => after_failure(&failed.text, &self.missed_reason()),
            (true, None, _) => self.missed_reason(),
            (false, Some(failed), _) => return failed.clone(),
            (false, None, Some(start)) if first.code == ReasonCode::HeartbeatMissed => {
                let started = at(start.at, self.shows_seconds());
                format!("a run started at {started} and has not finished yet")
            }
            (false, None, _) => return first.clone(),
        };
        Reason::new(ReasonCode::HeartbeatMissed, text)
    }
}

/// The reason for a missed ping that follows a failure. A long failure is shortened, so that
/// Vigilmon's own text always follows the last semicolon.
fn after_failure(failure: &str, missed: &str) -> String {
    let quoted = format!("last failure: {failure}");
    let suffix = format!("; {missed}");
    let room = REASON_TEXT_MAX.saturating_sub(suffix.len());
    truncate(&quoted, room).into_owned() + &suffix
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_failure_does_not_displace_the_missed_ping() {
        for length in 80..120 {
            let text = after_failure(&"é;".repeat(length), "no ping yet");
            let reason = Reason::new(ReasonCode::HeartbeatMissed, text);
            assert!(reason.text.ends_with("; no ping yet"), "{reason}");
        }
    }
}
