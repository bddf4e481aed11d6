//! Groups the monitors that cannot be evaluated into `monitors_unjudged` incidents.
//!
//! An open incident never absorbs a monitor, because that would notify nobody. All monitors that are
//! due share the next incident instead, and a backoff limits how often one opens. An incident is
//! resolved when its last monitor can be evaluated again.
//!
//! A monitor that lacks only some votes keeps passing, so its incident does not cover a later outage.
//! It is reported again if it becomes overdue, until its next pass.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId};
use vigilmon_model::outcome::{OutcomeKind, ReasonCode};
use vigilmon_model::time::Time;

use super::{ABOUT, Unjudged};
use crate::decide::View;
use crate::incident::{AFFECTED_MAX, Incident, Resolution, Subject};

/// The limit of the backoff, and the quiet time that resets it.
const SPACING_MAX: Duration = Duration::from_hours(1);

/// The incident of each reported monitor of one project.
#[derive(Debug)]
pub struct Groups {
    /// A monitor stays in an incident that was resolved manually, or it would be reported again.
    members: BTreeMap<MonitorId, Membership>,
    /// The members that were reported again.
    repeats: BTreeMap<MonitorId, Membership>,
    opened_at: Option<Time>,
    /// The time from `opened_at` to the earliest next incident.
    spacing: Duration,
    /// Whether monitors are waiting for the next incident.
    has_backlog: bool,
}

#[derive(Clone, Copy, Debug)]
struct Membership {
    incident: IncidentId,
    reported_at: Time,
}

impl Membership {
    fn has_passed_since(self, view: &View, now: Time) -> bool {
        let passed = view
            .regions
            .iter()
            .filter(|it| it.outcome != Some(OutcomeKind::Down));
        let age = passed.filter_map(|it| it.age).min();
        age.is_some_and(|age| now - age >= self.reported_at)
    }
}

impl Groups {
    pub(super) const fn new() -> Self {
        Self {
            members: BTreeMap::new(),
            repeats: BTreeMap::new(),
            opened_at: None,
            spacing: Duration::ZERO,
            has_backlog: false,
        }
    }

    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            members,
            repeats,
            opened_at,
            spacing: _,
            has_backlog: _,
        } = self;
        let all = members.values_mut().chain(repeats.values_mut());
        let reported = all.map(
            |Membership {
                 incident: _,
                 reported_at,
             }| reported_at,
        );
        for at in reported.chain(opened_at) {
            *at = at.moved(by_millis);
        }
    }

    /// Removes the monitors that can be evaluated again, and returns the others by incident.
    pub fn remaining<'a>(
        &mut self,
        found: &BTreeMap<MonitorId, Unjudged>,
        view: impl Fn(MonitorId) -> Option<&'a View>,
        now: Time,
    ) -> BTreeMap<IncidentId, Vec<MonitorId>> {
        self.members.retain(|id, _| found.contains_key(id));
        self.repeats
            .retain(|&id, it| view(id).is_some_and(|view| !it.has_passed_since(view, now)));
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (&monitor, membership) in self.members.iter().chain(&self.repeats) {
            groups.entry(membership.incident).or_default().push(monitor);
        }
        groups
    }

    /// Whether the monitor has been reported.
    #[must_use]
    pub fn contains(&self, monitor: MonitorId) -> bool {
        self.members.contains_key(&monitor)
    }

    /// Whether the monitor has been reported since its last pass.
    #[must_use]
    pub fn is_current(&self, monitor: MonitorId, view: &View, now: Time) -> bool {
        let latest = self.repeats.get(&monitor).or(self.members.get(&monitor));
        latest.is_some_and(|it| !it.has_passed_since(view, now))
    }

    /// Records that an incident reports a monitor.
    pub fn add(&mut self, incident: &Incident, monitor: MonitorId) {
        let membership = Membership {
            incident: incident.id,
            reported_at: incident.decided_at,
        };
        match self.contains(monitor) {
            true => self.repeats.insert(monitor, membership),
            false => self.members.insert(monitor, membership),
        };
    }

    /// Returns whether an incident opens now, and doubles the backoff from `spacing_min` if so. Call
    /// it at every review.
    pub fn begin(&mut self, has_due_monitors: bool, spacing_min: Duration, now: Time) -> bool {
        let elapsed = self.opened_at.map_or(Duration::MAX, |at| now.since(at));
        let opens = has_due_monitors && elapsed >= self.spacing;
        if opens {
            self.spacing = match elapsed >= SPACING_MAX && !self.has_backlog {
                true => spacing_min,
                false => (self.spacing * 2).min(SPACING_MAX),
            };
            self.opened_at = Some(now);
        }
        self.has_backlog = has_due_monitors && !opens;
        opens
    }
}

/// The `about` field of the open incident with this number. Numbers are reused.
#[must_use]
pub fn about(number: usize) -> String {
    match number {
        1 => ABOUT.to_owned(),
        _ => format!("{ABOUT}/{number}"),
    }
}

/// Whether an incident reports monitors that cannot be evaluated.
#[must_use]
pub fn is_group(incident: &Incident) -> bool {
    incident.reason.code == ReasonCode::MonitorsUnjudged
}

/// Whether an incident from before a restart has reported a monitor whose status dates from `since`.
/// An incident stores only the first names.
#[must_use]
pub fn has_reported(incident: &Incident, name: &str, since: Time) -> bool {
    let Subject::System(facts) = &incident.subject else {
        return false;
    };
    let is_listed = facts.affected.iter().any(|it| it == name);
    let is_omitted = facts.affected.len() == AFFECTED_MAX
        && facts
            .affected
            .last()
            .is_some_and(|last| last.as_str() < name);
    let is_unchanged = since <= incident.decided_at;
    match incident.resolution {
        None => is_listed || (is_omitted && is_unchanged),
        Some(Resolution::Forced) => (is_listed || is_omitted) && is_unchanged,
        Some(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The minutes at which incidents open, if monitors are due whenever the predicate holds.
    fn openings(minutes: i64, is_due: fn(i64) -> bool) -> Vec<i64> {
        let mut groups = Groups::new();
        let first = Duration::from_secs(60);
        let opens = |&at: &i64| groups.begin(is_due(at), first, Time::from_secs(at * 60));
        (0..minutes).filter(opens).collect()
    }

    #[test]
    fn the_backoff_doubles_from_a_minute_to_an_hour() {
        assert_eq!(openings(200, |_| true), [0, 1, 3, 7, 15, 31, 63, 123, 183]);
    }

    #[test]
    fn a_quiet_hour_resets_the_backoff() {
        assert_eq!(
            openings(80, |at| !(16..75).contains(&at)),
            [0, 1, 3, 7, 15, 75, 76, 78]
        );
    }
}
