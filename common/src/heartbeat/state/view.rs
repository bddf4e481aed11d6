//! Builds a read-only view of a heartbeat's state, with a one-line reason.

use vigilmon_model::time::Time;

use super::HeartbeatState;
use super::format::{near, span};
use crate::heartbeat::interface::{OpenRun, View};
use crate::heartbeat::{HeartbeatStatus, NO_PING, Schedule};

impl HeartbeatState {
    /// The heartbeat's current state, for display.
    #[must_use]
    pub fn view(&self, now: Time) -> View {
        let durable = &self.durable;
        View {
            status: self.status,
            since: self.since(),
            reason: self.status_reason(now),
            due: self.displayed_due_time(now),
            deadline: self.alarm_at(),
            last_ping: durable.last_ping,
            last_success: durable.last_success,
            last_run: durable.last_run,
            runs: self.shown_runs(now),
            never_finished: durable.never_finished,
            abandoned_starts: durable.abandoned_starts.clone(),
            unobserved: durable.unobserved,
            pings: durable.pings,
            incident: durable.incidents.open.as_ref().map(|incident| incident.id),
        }
    }

    /// The open runs with current `overrun` flags, which ticks do not update during an incident.
    fn shown_runs(&self, now: Time) -> Vec<OpenRun> {
        let mut runs = self.durable.runs.clone();
        for run in &mut runs {
            run.overrun |= self.exceeds_limit(run, now);
        }
        runs
    }

    /// When the next ping is expected. While one is missing, a cron schedule still has a next time.
    fn displayed_due_time(&self, now: Time) -> Option<Time> {
        let awaited = self.expected_ping()?;
        match &self.heartbeat.spec.schedule {
            Schedule::Cron(cron)
                if (!self.can_alert() || self.durable.muted) && awaited.due < now =>
            {
                cron.expected_after(now).map(|expected| expected.at)
            }
            Schedule::Cron(_) | Schedule::Every(_) => Some(awaited.due),
        }
    }

    fn status_reason(&self, now: Time) -> String {
        let durable = &self.durable;
        let near = |time: Time| near(time, self.shows_seconds(), now);
        if let Some(until) = self.held_until() {
            return format!(
                "flapping, up for now; the incident resolves at {}",
                near(until)
            );
        }
        match self.status {
            HeartbeatStatus::Paused => "alerts are suspended".to_owned(),
            HeartbeatStatus::Down if durable.muted => {
                format!("{}; resolved manually", self.missed_reason())
            }
            HeartbeatStatus::Down => {
                let reason = durable
                    .incidents
                    .open
                    .as_ref()
                    .map(|open| self.current_reason(open, now).to_string());
                reason.unwrap_or_else(|| "the last run failed; resolved manually".to_owned())
            }
            HeartbeatStatus::Late => {
                let overdue = now.since(self.late_from().unwrap_or(now));
                let overdue = format!("{} is {} overdue", self.missing_ping_type(), span(overdue));
                match self.alarm_at() {
                    Some(alarm) => format!("{overdue}; alert at {}", near(alarm)),
                    None => overdue,
                }
            }
            HeartbeatStatus::New => {
                let since = match durable.last_ping {
                    Some(_) => "since it was resumed",
                    None => "yet",
                };
                match self.alarm_at() {
                    Some(alarm) => format!("{NO_PING} {since}; alert at {}", near(alarm)),
                    None => format!("{NO_PING} {since}; alerting starts after the first ping"),
                }
            }
            HeartbeatStatus::Up => self.up_reason(now),
        }
    }

    fn up_reason(&self, now: Time) -> String {
        let near = |time: Time| near(time, self.shows_seconds(), now);
        if let Some(miss) = &self.durable.unobserved {
            let next = match self.expected_ping() {
                Some(awaited) => format!("; the next ping is expected by {}", near(awaited.due)),
                None => String::new(),
            };
            return format!(
                "pings could not be received during coordinator downtime ({}–{}){next}",
                near(miss.downtime.from).trim_end_matches(" UTC"),
                near(miss.downtime.to),
            );
        }
        match self.durable.runs.last() {
            Some(run) => format!("running for {}", span(now.since(run.started))),
            None => String::new(),
        }
    }
}
