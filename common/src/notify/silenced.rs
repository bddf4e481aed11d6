//! What becomes of messages in a silence. It is decided in the commit of their transition: judged at sending,
//! the channel would count as told already.
//!
//! | message                                             | in a silence                                      |
//! |-----------------------------------------------------|---------------------------------------------------|
//! | a beginning, a widening, a warning                  | is held, and decided again when the silence ends  |
//! | a step, a reminder                                  | waits on                                          |
//! | the acknowledgement and the end of what was told    | goes out                                          |
//! | anything else                                       | is suppressed                                     |
//!
//! A held row waits in the outbox as a step does, with the silence as its `last_error`.

use std::time::Duration;

use crate::id::ChannelId;
use crate::incident::{Incident, IncidentStatus};
use crate::notify::body::Body;
use crate::notify::channel::event;
use crate::notify::dependencies::Kind;
use crate::notify::matching::asks_for;
use crate::notify::routing::Routing;
use crate::notify::row::{Purpose, Row, RowState};
use crate::notify::{hold, plan, reminders, reroute, steps};
use crate::time::Time;

/// A row that waits until a time. That is never the time that it had: by it the outbox tells an answer
/// from the row as it was.
pub(super) fn later(row: Row, due: Time) -> Row {
    let next_at = if row.next_at == due {
        due + Duration::from_millis(1)
    } else {
        due
    };
    Row { next_at, ..row }
}

/// A row that has waited, to be sent now.
pub(super) fn release(row: Row, body: &Body, routing: &Routing, now: Time) -> Row {
    Row {
        purpose: if row.purpose == Purpose::Held {
            Purpose::Notice
        } else {
            row.purpose
        },
        body: body.to_json(),
        region_names: routing.names_in(body),
        created_at: now,
        next_at: now,
        last_error: String::new(),
        ..row
    }
}

/// A held row that is not sent after all.
#[must_use]
pub fn withdraw(row: Row, why: &str) -> Row {
    let why = format!("{}; {why}", row.last_error);
    steps::withdraw(row, &why)
}

/// A waiting row whose incident is over, or whose monitor is gone.
#[must_use]
pub fn over(row: Row) -> Row {
    match row.purpose {
        _ if row.is_held_by_dependency() || row.last_error == hold::PASSING => {
            withdraw(row, "the incident was resolved before the hold ended")
        }
        Purpose::Held => withdraw(row, "the problem ended before the silence did"),
        Purpose::Reminder(_) => steps::withdraw(
            row,
            "the incident was resolved before this reminder was due",
        ),
        Purpose::Step | Purpose::Notice | Purpose::Fallback(_) => steps::withdraw(row, steps::OVER),
    }
}

/// Decides on any waiting row of an incident: the row as it is to be stored, then the reminder that follows
/// it. `incident.told` is brought up to date; `notify` is the monitor's own list.
pub fn decide(
    row: Row,
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
    ids: &mut dyn FnMut() -> u64,
) -> Vec<Row> {
    let (row, next) = match row.purpose {
        _ if !incident.is_open() => return vec![over(row)],
        _ if reroute::is_replaced(&row, incident) => {
            let why = "it was rescheduled after a configuration change";
            return vec![steps::withdraw(row, why)];
        }
        Purpose::Reminder(n) => (
            reminders::fire(row, incident, routing, now),
            n.saturating_add(1),
        ),
        Purpose::Held => (fire(row, incident, notify, routing, now), 1),
        Purpose::Step | Purpose::Notice | Purpose::Fallback(_) => {
            (steps::fire(row, incident, routing, now), 1)
        }
    };
    let is_sent = row.state == RowState::Pending && !row.is_waiting();
    let reminder = is_sent.then(|| reminders::plan(next, row.channel, incident, routing, now, ids));
    let rows: Vec<Row> = [row].into_iter().chain(reminder.flatten()).collect();
    reroute::record(incident, &rows);
    rows
}

/// Cancels, holds or releases a held opening.
fn fire(
    mut row: Row,
    incident: &mut Incident,
    notify: &[ChannelId],
    routing: &Routing,
    now: Time,
) -> Row {
    let during = match row.is_held_by_dependency() || row.last_error == hold::PASSING {
        true => "before the hold ended",
        false => "during the silence",
    };
    if incident.status == IncidentStatus::Acknowledged {
        let by = incident.acknowledged_by.as_deref().unwrap_or("a user");
        return withdraw(row, &format!("{by} acknowledged the incident {during}"));
    }
    let is_same = incident
        .last_scoped()
        .is_some_and(|last| last.seq == row.seq);
    let Some(body) =
        Body::as_it_stands(&row.event, incident, &routing.public_url, now).filter(|_| is_same)
    else {
        return withdraw(row, &format!("the incident's scope changed {during}"));
    };
    if let Some(reason) = hold::while_failing(incident, (row.channel, Kind::Opening), routing, now)
    {
        return reason.hold(row, now);
    }
    let mut picked = plan::picked(incident, notify, routing);
    picked.retain(|_, events| asks_for(events, event::OPENED));
    if !steps::is_told(incident, row.channel) {
        let Some(events) = picked.remove(&row.channel) else {
            let step = Row {
                purpose: Purpose::Step,
                body: String::new(),
                ..row
            };
            return steps::fire(step, incident, routing, now);
        };
        steps::tell(incident, row.channel, events);
    }
    // A fallback that is picked too has a held row of its own.
    row.fallback =
        steps::fallback(incident, row.channel, routing, now).filter(|to| !picked.contains_key(to));
    release(row, &body, routing, now)
}

#[cfg(test)]
mod tests;
