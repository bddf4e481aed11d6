//! Decides which heartbeats the `never_pinged` system incident lists.
//!
//! A heartbeat alerts only after its first ping, which a proxy can intercept without any error in the job.

use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::plural::pluralize;
use vigilmon_model::time::Time;

use super::system::Cause;
use crate::heartbeat::{HeartbeatSpec, HeartbeatStatus, StatusSummary};

/// The incident's subject. All heartbeats of a project share one incident.
pub const ABOUT: &str = "heartbeats";
/// The time after its first deadline in which a job may still be being installed.
const INSTALLATION: Duration = Duration::from_hours(24);
/// A heartbeat whose first deadline is older than this is unused, and notifies nobody.
const UNUSED_AFTER: Duration = Duration::from_hours(7 * 24);
/// The shortest time between two incidents that follow each other.
const REPEAT_AFTER: Duration = Duration::from_hours(24);

/// The first deadline of a heartbeat that is still waiting for a ping a day later.
#[must_use]
pub fn missed_deadline(spec: &HeartbeatSpec, state: &StatusSummary, now: Time) -> Option<Time> {
    let is_waiting = state.status == HeartbeatStatus::New && state.due.is_none();
    // The first condition avoids evaluating most cron expressions.
    if !is_waiting || now <= state.since + INSTALLATION {
        return None;
    }
    let deadline = spec.first_deadline(state.since)?;
    (deadline + INSTALLATION < now).then_some(deadline)
}

/// The cause for these deadlines and names, in an incident that opens or opened at `opened_at`. It dates
/// from the addition of the latest heartbeat. `None` if all are unused.
#[must_use]
pub fn cause(missed: &[(Time, String)], opened_at: Time, project: ProjectId) -> Option<Cause> {
    let recent = missed.iter().filter(|it| opened_at <= it.0 + UNUSED_AFTER);
    let mut recent = Vec::from_iter(recent);
    recent.sort_unstable_by(|a, b| b.0.cmp(&a.0).then(a.1.cmp(&b.1)));
    let since = recent.first()?.0 + INSTALLATION;
    let (are, they) = match recent.len() {
        1 => ("is", "it"),
        _ => ("are", "they"),
    };
    let heartbeats = pluralize(recent.len(), "heartbeat");
    Some(Cause {
        code: ReasonCode::NeverPinged,
        resource: ABOUT.to_owned(),
        summary: format!(
            "{heartbeats} {are} still waiting for a ping, so {they} cannot alert; check the job and its ping URL"
        ),
        affected: recent.into_iter().map(|it| it.1.clone()).collect(),
        since,
        project,
    })
}

/// Whether a new incident with this cause must replace the open one, whose updates notify nobody.
#[must_use]
pub fn replaces(cause: &Cause, opened_at: Time, now: Time) -> bool {
    cause.since > opened_at && now > opened_at + REPEAT_AFTER
}
