//! Limits how often an audience receives a new `monitors_unjudged` incident.
//!
//! The time between two incidents doubles up to an hour. A resolution does not reset it, or a monitor that keeps failing
//! and recovering would alert every 90 seconds. That monitor must not delay the others, so the full backoff applies only
//! to monitors that were reported in the last hour, and while the audience has an open incident.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId};
use vigilmon_model::time::Time;

use super::Audience;

/// The limit of the backoff, and the time without an incident that resets it.
const SPACING_MAX: Duration = Duration::from_hours(1);

/// The backoff of each audience of a project. `None` stands for the monitors that a region still passes.
#[derive(Debug, Default)]
pub struct Backoffs(BTreeMap<Option<Audience>, Backoff>);

#[derive(Debug)]
struct Backoff {
    opened_at: Time,
    /// The time from `opened_at` to the earliest next incident.
    spacing: Duration,
    /// Whether monitors were waiting for the next incident at the last review.
    has_backlog: bool,
    open: Vec<IncidentId>,
    /// When each monitor was last reported, within the last hour.
    reported_at: BTreeMap<MonitorId, Time>,
}

/// The start or the end of a silence does not reset the backoff.
fn key(audience: Option<&Audience>) -> Option<Audience> {
    audience.cloned().map(Audience::without_silences)
}

impl Backoffs {
    /// Shifts all timestamps after a wall clock step.
    pub fn clock_set(&mut self, by_millis: i64) {
        for backoff in self.0.values_mut() {
            let Backoff {
                opened_at,
                spacing: _,
                has_backlog: _,
                open: _,
                reported_at,
            } = backoff;
            for at in reported_at.values_mut().chain([opened_at]) {
                *at = at.moved(by_millis);
            }
        }
    }

    /// Forgets resolved incidents, and resets the audiences that had none for an hour. Call it before every review.
    pub fn expire(&mut self, is_open: impl Fn(IncidentId) -> bool, now: Time) {
        let is_recent = |at: Time| now.since(at) < SPACING_MAX;
        self.0.retain(|_, it| {
            it.open.retain(|id| is_open(*id));
            it.reported_at.retain(|_, at| is_recent(*at));
            std::mem::take(&mut it.has_backlog) || is_recent(it.opened_at)
        });
    }

    /// Whether an incident may open for the monitors that are due.
    pub fn allows(
        &mut self,
        audience: Option<&Audience>,
        due: &[MonitorId],
        spacing_min: Duration,
        now: Time,
    ) -> bool {
        let Some(backoff) = self.0.get_mut(&key(audience)) else {
            return true;
        };
        let is_repeated = due.iter().all(|id| backoff.reported_at.contains_key(id));
        let spacing = match is_repeated || !backoff.open.is_empty() {
            true => backoff.spacing,
            false => spacing_min,
        };
        backoff.has_backlog = now.since(backoff.opened_at) < spacing;
        !backoff.has_backlog
    }

    /// Records a new incident, and doubles the backoff from `spacing_min`.
    pub fn opened(
        &mut self,
        audience: Option<&Audience>,
        (incident, monitors): (IncidentId, &[MonitorId]),
        spacing_min: Duration,
        now: Time,
    ) {
        let backoff = self.0.entry(key(audience));
        let backoff = backoff
            .and_modify(|it| (it.opened_at, it.spacing) = (now, SPACING_MAX.min(it.spacing * 2)))
            .or_insert_with(|| Backoff {
                opened_at: now,
                spacing: spacing_min,
                has_backlog: false,
                open: Vec::new(),
                reported_at: BTreeMap::new(),
            });
        backoff.open.push(incident);
        backoff
            .reported_at
            .extend(monitors.iter().map(|id| (*id, now)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    /// The minutes at which incidents open. `due` returns the monitor that is due, if any.
    fn openings(minutes: i64, stay_open: bool, due: fn(i64) -> Option<u8>) -> Vec<i64> {
        let mut backoffs = Backoffs::default();
        let opens = |&minute: &i64| {
            let now = Time::from_secs(minute * 60);
            backoffs.expire(|_| stay_open, now);
            let Some(due) = due(minute).map(|n| [MonitorId::from_bytes([n; 16])]) else {
                return false;
            };
            let opens = backoffs.allows(None, &due, MINUTE, now);
            if opens {
                backoffs.opened(None, (IncidentId::from_bytes([0; 16]), &due), MINUTE, now);
            }
            opens
        };
        (0..minutes).filter(opens).collect()
    }

    #[test]
    fn the_backoff_doubles_from_a_minute_to_an_hour() {
        let expected = [0, 1, 3, 7, 15, 31, 63, 123, 183];
        assert_eq!(openings(200, false, |_| Some(1)), expected);
        assert_eq!(openings(200, true, |at| u8::try_from(at).ok()), expected);
    }

    #[test]
    fn an_hour_without_an_incident_resets_the_backoff() {
        assert_eq!(
            openings(80, false, |at| (!(16..75).contains(&at)).then_some(1)),
            [0, 1, 3, 7, 15, 75, 76, 78]
        );
    }

    #[test]
    fn resolved_incidents_delay_another_monitor_by_a_minute_at_most() {
        let due = |at| Some(if at == 16 { 2 } else { 1 });
        assert_eq!(openings(40, false, due), [0, 1, 3, 7, 15, 16]);
        assert_eq!(openings(40, true, due), [0, 1, 3, 7, 15, 31]);
    }
}
