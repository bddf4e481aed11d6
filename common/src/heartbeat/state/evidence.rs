//! Builds the evidence for a heartbeat decision: the facts, the rule that applied, and what would
//! have changed the outcome.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::format::{at, failure, span};
use super::incident::Cause;
use crate::heartbeat::interface::HeartbeatDetails;
use crate::heartbeat::{HeartbeatStatus, NO_PING, Schedule, Signal, TIMED_RUNS_MAX, UNTRACKED};
use crate::incident::{Evidence, TransitionKind, UpSpans};

/// The type of decision, which selects the wording of the evidence.
pub(super) enum Decision<'a> {
    Opened(&'a Cause<'a>),
    /// A success ping arrived.
    Recovered {
        at: Time,
    },
    /// "Up for now", or a relapse.
    Flapping,
    /// The flapping hold has ended.
    Stable {
        since: Time,
    },
    ResolvedManually,
    Paused,
    Removed,
}

/// Times include seconds if the allowed time for a ping is below this.
const SECONDS_BELOW: Duration = Duration::from_secs(3600);

impl HeartbeatState {
    pub(super) fn evidence(&self, decision: &Decision<'_>, now: Time) -> Evidence {
        let (rule, counterfactual) = self.describe_decision(decision, now);
        Evidence {
            rule,
            policy: String::new(),
            required: 0,
            counterfactual,
            regions: Vec::new(),
            heartbeat: Some(self.details(decision, now)),
        }
    }

    fn details(&self, decision: &Decision<'_>, now: Time) -> HeartbeatDetails {
        let spec = &self.heartbeat.spec;
        let due_at = match decision {
            Decision::Opened(Cause::Missed) => self.expected_ping().map(|awaited| awaited.due),
            Decision::Opened(Cause::Unfinished { started }) => Some(*started),
            Decision::Opened(_) | Decision::Flapping | Decision::Stable { .. } => None,
            Decision::Recovered { .. }
            | Decision::ResolvedManually
            | Decision::Paused
            | Decision::Removed => self.missing_since(),
        };
        let state = match decision {
            Decision::Opened(_) => HeartbeatStatus::Down,
            Decision::Flapping => self.job_status(),
            Decision::Recovered { .. } | Decision::Stable { .. } => HeartbeatStatus::Up,
            Decision::ResolvedManually if self.durable.muted => HeartbeatStatus::Late,
            Decision::ResolvedManually
                if self
                    .durable
                    .last_ping
                    .is_some_and(|it| it.signal.is_failure()) =>
            {
                HeartbeatStatus::Down
            }
            Decision::ResolvedManually => HeartbeatStatus::Up,
            Decision::Paused | Decision::Removed => HeartbeatStatus::Paused,
        };
        let until = match decision {
            Decision::Recovered { at } => *at,
            Decision::Opened(_)
            | Decision::Flapping
            | Decision::Stable { .. }
            | Decision::ResolvedManually
            | Decision::Paused
            | Decision::Removed => now,
        };
        HeartbeatDetails {
            state,
            schedule: spec.schedule.clone(),
            grace: spec.grace,
            last_ping_at: self.durable.last_ping.map(|ping| ping.at),
            due_at,
            late: due_at.map(|due| until.since(due)),
        }
    }

    /// The status during an incident, regardless of the flapping hold.
    pub(super) fn job_status(&self) -> HeartbeatStatus {
        match self.is_failing() {
            true => HeartbeatStatus::Down,
            false => HeartbeatStatus::Up,
        }
    }

    /// The due time of the missed ping that opened the incident, unless the job has recovered since.
    fn missing_since(&self) -> Option<Time> {
        let incident = self
            .incident()
            .filter(|it| *it.up_spans == UpSpans::default())?;
        let mut all = incident.transitions.iter();
        let opened = all.find(|t| t.kind == TransitionKind::Opened)?;
        opened.evidence.as_ref()?.heartbeat.as_ref()?.due_at
    }

    fn describe_decision(&self, decision: &Decision<'_>, now: Time) -> (String, String) {
        match decision {
            Decision::Opened(Cause::Missed) => self.describe_miss(now),
            Decision::Opened(Cause::Unfinished { started }) => (
                self.unfinished_reason(*started),
                "a success ping before the next start would have been on time".to_owned(),
            ),
            Decision::Opened(Cause::Failed(ping)) => (
                format!(
                    "failure ping received at {}: {}",
                    at(ping.at, true),
                    failure(ping)
                ),
                "a plain ping or exit code 0 would have counted as success".to_owned(),
            ),
            Decision::Opened(Cause::Overrun { rid, limit }) => (
                self.overrun_reason(*rid),
                format!(
                    "the run would have been on time if it had finished by {}",
                    at(*limit, self.shows_seconds())
                ),
            ),
            Decision::Recovered { at: received_at } => (
                format!("success ping received at {}", at(*received_at, true)),
                "without this ping, or with a failure ping, the incident would have stayed open"
                    .to_owned(),
            ),
            Decision::Flapping => (
                format!(
                    "the job went down at least {} times within an hour",
                    self.constants().flap_changes
                ),
                "with fewer failures, each one would have opened an incident".to_owned(),
            ),
            Decision::Stable { since } => (
                format!("no failure since the success ping at {}", at(*since, true)),
                "another failure would have kept the incident open".to_owned(),
            ),
            Decision::ResolvedManually => (
                "resolved manually before the job reported success".to_owned(),
                UNTIL_SUCCESS.to_owned(),
            ),
            Decision::Paused => (
                "the heartbeat was paused".to_owned(),
                UNTIL_SUCCESS.to_owned(),
            ),
            Decision::Removed => (
                "the heartbeat was removed".to_owned(),
                UNTIL_SUCCESS.to_owned(),
            ),
        }
    }

    fn describe_miss(&self, now: Time) -> (String, String) {
        let seconds = self.shows_seconds();
        let grace = match self.heartbeat.spec.grace {
            Duration::ZERO => String::new(),
            grace => format!(", grace period {}", duration::format(grace)),
        };
        let since = match self.durable.last_ping {
            Some(ping) if !self.has_only_starts() => format!(
                "{NO_PING} for {} since {}",
                span(now.since(ping.at)),
                at(ping.at, seconds)
            ),
            _ => self.missed_reason(),
        };
        let expected = match &self.heartbeat.spec.schedule {
            Schedule::Every(every) => format!("every {}", duration::format(*every)),
            Schedule::Cron(cron) => {
                let due = self.expected_ping().map_or(now, |awaited| awaited.due);
                format!(
                    "at {} (`{}` in {})",
                    at(due, seconds),
                    cron.expression(),
                    cron.time_zone()
                )
            }
        };
        let deadline = at(self.missed_after().unwrap_or(now), seconds);
        let missing = self.missing_ping_type();
        (
            format!("{since}: expected {expected}{grace}"),
            format!("{missing} by {deadline} would have been on time"),
        )
    }

    /// The reason text for missing pings, or for runs that start but never finish.
    pub(super) fn missed_reason(&self) -> String {
        let at = |time| at(time, self.shows_seconds());
        match (self.durable.last_ping, self.durable.last_finished_at) {
            (Some(_), None) if self.has_only_starts() => {
                "runs have started, but none has finished yet".to_owned()
            }
            (Some(_), Some(finished_at)) if self.has_only_starts() => {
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
    pub(super) fn missing_ping_type(&self) -> &'static str {
        if self.has_only_starts() {
            "a completion ping"
        } else {
            "a ping"
        }
    }

    /// Whether the latest ping is a start that did not advance the deadline.
    fn has_only_starts(&self) -> bool {
        let (Some(ping), Some(anchor)) = (self.durable.last_ping, self.durable.anchor) else {
            return false;
        };
        ping.signal == Signal::Start && ping.at > anchor
    }

    pub(super) fn unfinished_reason(&self, started: Time) -> String {
        format!(
            "the run of {} had not finished when the next one started (set --max-run to alert \
             sooner, or to allow overlapping runs)",
            at(started, self.shows_seconds())
        )
    }

    /// The reason text for an overrun.
    pub(super) fn overrun_reason(&self, rid: Option<&str>) -> String {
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
    pub(super) fn shows_seconds(&self) -> bool {
        let spec = &self.heartbeat.spec;
        let allowed_time = spec.grace + self.every().unwrap_or_default();
        allowed_time < SECONDS_BELOW
    }
}

const UNTIL_SUCCESS: &str = "the incident would have stayed open until the job reported success";
