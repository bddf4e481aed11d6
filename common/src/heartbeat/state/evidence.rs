//! Builds the evidence for a heartbeat decision: the facts, the rule that applied, and what would
//! have changed the outcome.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::format::{at, failure, span};
use super::incident::Cause;
use crate::heartbeat::interface::HeartbeatFacts;
use crate::heartbeat::{HeartbeatStatus, NO_PING, Schedule, Signal, TIMED_RUNS_MAX, UNTRACKED};
use crate::incident::{Evidence, TransitionKind};

/// The type of decision, which selects the wording of the evidence.
pub(super) enum Decided<'a> {
    /// An incident opens.
    Opened(&'a Cause<'a>),
    /// A success ping arrived.
    Recovered {
        at: Time,
    },
    ByHand,
    Paused,
    Removed,
}

/// Times include seconds if the allowed time for a ping is below this.
const SECONDS_BELOW: Duration = Duration::from_secs(3600);

impl HeartbeatState {
    pub(super) fn evidence(&self, decision: &Decided<'_>, now: Time) -> Evidence {
        let (rule, otherwise) = self.wording(decision, now);
        Evidence {
            rule,
            policy: String::new(),
            required: 0,
            otherwise,
            regions: Vec::new(),
            heartbeat: Some(self.facts(decision, now)),
        }
    }

    fn facts(&self, decision: &Decided<'_>, now: Time) -> HeartbeatFacts {
        let spec = &self.heartbeat.spec;
        let due_at = match decision {
            Decided::Opened(Cause::Missed) => self.awaited().map(|awaited| awaited.due),
            Decided::Opened(_) => None,
            Decided::Recovered { .. } | Decided::ByHand | Decided::Paused | Decided::Removed => {
                self.missing_since()
            }
        };
        let state = match decision {
            Decided::Opened(_) => HeartbeatStatus::Down,
            Decided::Recovered { .. } => HeartbeatStatus::Up,
            Decided::ByHand if self.durable.muted => HeartbeatStatus::Late,
            Decided::ByHand
                if self
                    .durable
                    .last_ping
                    .is_some_and(|it| it.signal.is_failure()) =>
            {
                HeartbeatStatus::Down
            }
            Decided::ByHand => HeartbeatStatus::Up,
            Decided::Paused | Decided::Removed => HeartbeatStatus::Paused,
        };
        let until = match decision {
            Decided::Recovered { at } => *at,
            Decided::Opened(_) | Decided::ByHand | Decided::Paused | Decided::Removed => now,
        };
        HeartbeatFacts {
            state,
            schedule: spec.schedule.clone(),
            grace: spec.grace,
            last_ping_at: self.durable.last_ping.map(|ping| ping.at),
            due_at,
            late: due_at.map(|due| until.since(due)),
        }
    }

    /// The due time of the missed ping that opened the incident.
    fn missing_since(&self) -> Option<Time> {
        let incident = self.durable.incidents.open.as_ref()?;
        let mut all = incident.transitions.iter();
        let opened = all.find(|t| t.kind == TransitionKind::Opened)?;
        opened.evidence.as_ref()?.heartbeat.as_ref()?.due_at
    }

    fn wording(&self, decision: &Decided<'_>, now: Time) -> (String, String) {
        match decision {
            Decided::Opened(Cause::Missed) => self.missed(now),
            Decided::Opened(Cause::Failed(ping)) => (
                format!(
                    "failure ping received at {}: {}",
                    at(ping.at, true),
                    failure(ping)
                ),
                "a plain ping or exit code 0 would have counted as success".to_owned(),
            ),
            Decided::Opened(Cause::Overrun { rid, limit }) => (
                self.overrun(*rid),
                format!(
                    "the run would have been on time if it had finished by {}",
                    at(*limit, self.tells_seconds())
                ),
            ),
            Decided::Recovered { at: received_at } => (
                format!("success ping received at {}", at(*received_at, true)),
                "without this ping, or with a failure ping, the incident would have stayed open"
                    .to_owned(),
            ),
            Decided::ByHand => (
                "resolved manually before the job reported success".to_owned(),
                UNTIL_WELL.to_owned(),
            ),
            Decided::Paused => ("the heartbeat was paused".to_owned(), UNTIL_WELL.to_owned()),
            Decided::Removed => (
                "the heartbeat was removed".to_owned(),
                UNTIL_WELL.to_owned(),
            ),
        }
    }

    fn missed(&self, now: Time) -> (String, String) {
        let seconds = self.tells_seconds();
        let grace = match self.heartbeat.spec.grace {
            Duration::ZERO => String::new(),
            grace => format!(", grace period {}", duration::format(grace)),
        };
        let since = match self.durable.last_ping {
            Some(ping) if !self.only_begins() => format!(
                "{NO_PING} for {} since {}",
                span(now.since(ping.at)),
                at(ping.at, seconds)
            ),
            _ => self.silence(),
        };
        let expected = match &self.heartbeat.spec.schedule {
            Schedule::Every(every) => format!("every {}", duration::format(*every)),
            Schedule::Cron(cron) => {
                let due = self.awaited().map_or(now, |awaited| awaited.due);
                format!(
                    "at {} (`{}` in {})",
                    at(due, seconds),
                    cron.expression(),
                    cron.time_zone()
                )
            }
        };
        let deadline = at(self.missed_after().unwrap_or(now), seconds);
        let missing = self.wanted();
        (
            format!("{since}: expected {expected}{grace}"),
            format!("{missing} by {deadline} would have been on time"),
        )
    }

    /// The reason text for missing pings, or for runs that start but never finish.
    pub(super) fn silence(&self) -> String {
        let at = |time| at(time, self.tells_seconds());
        match (self.durable.last_ping, self.durable.last_verdict) {
            (Some(_), None) if self.only_begins() => {
                "runs have started, but none has finished yet".to_owned()
            }
            (Some(_), Some(finished_at)) if self.only_begins() => {
                format!(
                    "runs have started, but none has finished since {}",
                    at(finished_at)
                )
            }
            (Some(ping), _) => format!("{NO_PING} since {}", at(ping.at)),
            (None, _) => format!("{NO_PING} yet"),
        }
    }

    /// The type of ping that is missing, as a noun phrase.
    pub(super) fn wanted(&self) -> &'static str {
        if self.only_begins() {
            "a completion ping"
        } else {
            "a ping"
        }
    }

    /// Whether the latest ping is a start that did not advance the deadline.
    fn only_begins(&self) -> bool {
        let (Some(ping), Some(anchor)) = (self.durable.last_ping, self.durable.anchor) else {
            return false;
        };
        ping.signal == Signal::Start && ping.at > anchor
    }

    /// The reason text for an overrun.
    pub(super) fn overrun(&self, rid: Option<&str>) -> String {
        if rid == Some(UNTRACKED) {
            return format!(
                "more than {TIMED_RUNS_MAX} runs were in progress, so the run time of some is unknown; \
                 split the job across several heartbeats"
            );
        }
        let max_run = self.heartbeat.spec.max_run.unwrap_or_default();
        let run = rid.map_or_else(|| "a run".to_owned(), |rid| format!("run {rid}"));
        format!("{run} did not finish within {}", duration::format(max_run))
    }

    /// Whether the allowed time is short enough to show seconds.
    pub(super) fn tells_seconds(&self) -> bool {
        let spec = &self.heartbeat.spec;
        let allowed_time = spec.grace + self.every().unwrap_or_default();
        allowed_time < SECONDS_BELOW
    }
}

const UNTIL_WELL: &str = "the incident would have stayed open until the job reported success";
