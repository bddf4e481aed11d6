//! Decides when outages and their resolutions are announced, and which of them share an email.

use std::time::Duration;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::{Event, Observation, Outage};
use crate::incident::Incident;
use crate::status_page::PublicStatus;

/// The limits of the grouping interval.
const GROUPING_MIN: Duration = Duration::from_secs(5);
const GROUPING_MAX: Duration = Duration::from_mins(1);

/// The status of an entry. Unlike on the page, a flapping monitor stays down.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EntryStatus {
    /// The entry's monitor or heartbeat.
    pub watched: MonitorId,
    /// Its status, with maintenance windows applied.
    pub status: PublicStatus,
    /// When this status began.
    pub since: Time,
}

impl EntryStatus {
    /// Excludes the time in which only flapping kept the entry's latest incident open. Returns `None`
    /// while the checks pass, unless subscribers already know of the outage. Its resolution then waits
    /// for that of the incident, so that flapping causes no series of emails.
    #[must_use]
    pub fn without_flapping(self, incident: &Incident, is_announced: bool) -> Option<Self> {
        let since = match self.status {
            PublicStatus::Down if incident.up_since().is_some() && !is_announced => return None,
            PublicStatus::Down => {
                let relapsed_at = incident.up_spans.ended.last().map(|&(_, at)| at);
                relapsed_at.map(|at| at.max(self.since))
            }
            PublicStatus::Up | PublicStatus::Degraded => {
                incident.up_duration().and(incident.ended_at)
            }
            PublicStatus::Unknown | PublicStatus::Maintenance | PublicStatus::Partial => None,
        };
        let since = since.unwrap_or(self.since);
        Some(Self { since, ..self })
    }
}

/// An outage that has lasted for the page's `notify_after`, and whose resolution is not announced yet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct TrackedOutage {
    pub outage: Outage,
    /// False while it waits for other outages to share its email.
    pub is_announced: bool,
}

/// Updates `tracked`, and returns the events that are due. Outages from before `enabled_at` are ignored.
pub(super) fn review(
    tracked: &mut Vec<TrackedOutage>,
    page: &Observation<'_>,
    enabled_at: Time,
    now: Time,
) -> Vec<Event> {
    tracked.retain(|it| page.entries.iter().any(|e| e.watched == it.outage.watched));
    let grouping = grouping_interval(page.notify_after);
    let mut untracked = Vec::new();
    for entry in page.entries {
        let is_down = entry.status == PublicStatus::Down;
        let is_up = matches!(entry.status, PublicStatus::Up | PublicStatus::Degraded);
        let known = tracked
            .iter_mut()
            .find(|it| it.outage.watched == entry.watched);
        match known.map(|it| &mut it.outage) {
            Some(outage) if is_down => outage.ended_at = None,
            Some(outage) if is_up => {
                let ended_at = entry.since.max(outage.since);
                outage.ended_at = outage.ended_at.or(Some(ended_at));
            }
            // An unknown status or a maintenance window does not resolve an outage.
            Some(_) => {}
            // Subscriptions may have been enabled while the clock was ahead.
            None if is_down && entry.since < enabled_at && enabled_at <= now => {}
            None if is_down && entry.since + page.notify_after <= now => {
                let outage = Outage {
                    watched: entry.watched,
                    since: entry.since,
                    ended_at: None,
                };
                tracked.push(TrackedOutage {
                    outage,
                    is_announced: false,
                });
            }
            None => untracked.push(entry),
        }
    }
    let started = announce_started(tracked, &untracked, grouping, now);
    let ended = take_ended(tracked, grouping, now);
    started.into_iter().chain(ended).collect()
}

/// How far apart outages may start or end and still share an email. A common cause is detected at a
/// different time by each monitor, so a page that tolerates a longer delay gets a longer interval.
fn grouping_interval(notify_after: Duration) -> Duration {
    (notify_after / 5).clamp(GROUPING_MIN, GROUPING_MAX)
}

fn announce_started(
    tracked: &mut [TrackedOutage],
    untracked: &[&EntryStatus],
    grouping: Duration,
    now: Time,
) -> Option<Event> {
    let waiting = tracked.iter().filter(|it| !it.is_announced);
    let limit = waiting.map(|it| it.outage.since).min()? + grouping;
    let may_join = |entry: &&EntryStatus| match entry.status == PublicStatus::Down {
        true => entry.since <= limit,
        false => now < limit,
    };
    if untracked.iter().any(may_join) {
        return None;
    }
    let mut started = Vec::new();
    for it in tracked.iter_mut().filter(|it| !it.is_announced) {
        it.is_announced = true;
        started.push(it.outage);
    }
    Some(Event::OutagesStarted(started))
}

fn take_ended(tracked: &mut Vec<TrackedOutage>, grouping: Duration, now: Time) -> Option<Event> {
    let ended_at = |it: &TrackedOutage| it.outage.ended_at.filter(|_| it.is_announced);
    let limit = tracked.iter().filter_map(ended_at).min()? + grouping;
    if now < limit && tracked.iter().any(|it| it.outage.ended_at.is_none()) {
        return None;
    }
    let ended = tracked.extract_if(.., |it| ended_at(it).is_some());
    Some(Event::OutagesEnded(ended.map(|it| it.outage).collect()))
}
