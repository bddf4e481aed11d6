//! The heartbeat section of a webhook payload: the schedule and the last ping.

use serde::{Deserialize, Serialize};
use vigilmon_model::time::Time;

use super::Seconds;
use crate::heartbeat::{HeartbeatDetails, Schedule};

/// The state of a heartbeat after the transition. It has either `expected_every_seconds`, or `cron`
/// with `time_zone`.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct HeartbeatPart {
    pub state: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected_every_seconds: Option<Seconds>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    pub grace_seconds: Seconds,
    pub last_ping_at: Option<Time>,
    /// When the missed ping was due.
    pub due_at: Option<Time>,
    /// How late the ping was at the time of the decision.
    pub late_seconds: Option<Seconds>,
}

impl HeartbeatPart {
    pub(super) fn of(details: &HeartbeatDetails) -> Self {
        let (every, cron) = match &details.schedule {
            Schedule::Every(every) => (Some(Seconds(*every)), None),
            Schedule::Cron(cron) => (None, Some(cron)),
        };
        Self {
            state: details.state.to_string(),
            expected_every_seconds: every,
            cron: cron.map(|cron| cron.expression().to_owned()),
            time_zone: cron.map(|cron| cron.time_zone().to_owned()),
            grace_seconds: Seconds(details.grace),
            last_ping_at: details.last_ping_at,
            due_at: details.due_at,
            late_seconds: details.late.map(Seconds),
        }
    }
}
