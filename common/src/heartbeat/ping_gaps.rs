//! Selects the gaps between stored pings that the ping history shows as outages.
//!
//! Missed runs are not counted. An interval is only an upper limit, and coordinator downtime, pauses
//! and edits would make a count false.

use std::borrow::Borrow;
use std::time::Duration;

use vigilmon_model::time::Time;

use super::{Heartbeat, Mark, OpenRun, Ping, Schedule};
use crate::incident::{Incident, TransitionKind};

/// The time from a stored ping to the next one, or to now.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PingGap {
    /// How long no ping arrived.
    pub length: Duration,
    /// The time of the next ping, if there is one.
    pub until: Option<Time>,
}

/// The gap after each of `pings`, which must be newest first, if both the gap and an incident lasted
/// beyond the deadline. A gap that a run spans is omitted.
#[must_use]
pub fn ping_gaps(
    heartbeat: &Heartbeat,
    pings: &[Ping],
    marks: &[Mark],
    open: &[OpenRun],
    incidents: &[impl Borrow<Incident>],
    now: Time,
) -> Vec<Option<PingGap>> {
    let gap_after = |(index, ping): (usize, &Ping)| {
        let next = index.checked_sub(1);
        let until = next.map(|next| pings[next].at);
        let end = until.unwrap_or(now);
        let is_spanned = next.is_some_and(|next| marks[next].run.is_some())
            || open.iter().any(|run| run.n == ping.n && !run.overrun);
        let is_overdue = |incident: &Incident| {
            let both_until = end.min(incident.ended_at.unwrap_or(now));
            incident.started_at < end
                && ping.at < both_until
                && deadline(heartbeat, incident, ping.at).is_some_and(|at| at < both_until)
        };
        let is_shown = !is_spanned && incidents.iter().any(|it| is_overdue(it.borrow()));
        is_shown.then(|| PingGap {
            length: end.since(ping.at),
            until,
        })
    };
    pings.iter().enumerate().map(gap_after).collect()
}

/// The deadline after a ping at `from`. Before the last edit, only the incident has the schedule.
fn deadline(heartbeat: &Heartbeat, incident: &Incident, from: Time) -> Option<Time> {
    let (schedule, grace) = if from > heartbeat.updated_at {
        (&heartbeat.spec.schedule, heartbeat.spec.grace)
    } else {
        let mut transitions = incident.transitions.iter();
        let opened = transitions.find(|it| it.kind == TransitionKind::Opened)?;
        let details = opened.evidence.as_ref()?.heartbeat.as_ref()?;
        (&details.schedule, details.grace)
    };
    let due = match schedule {
        Schedule::Every(every) => from + *every,
        Schedule::Cron(cron) => cron.expected_after(from)?.at,
    };
    Some(due + grace)
}
