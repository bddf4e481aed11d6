//! Outages below the quorum: a monitor is down in every region that reports, but too many of its
//! regions have no agent, decline it or cannot check it, for it to open an incident of its own.
//!
//! Such monitors are reported in groups. Each group is a separate `region_lost` system incident,
//! because an update to an existing incident pages nobody on services that deduplicate by incident.
//! The incident's `affected` list is the only stored state: a monitor is not reported again while
//! it is listed, and it is removed from the list when its outage ends.
//!
//! This module does not choose the channels: [`crate::notify::audience`] does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::{IncidentId, ProjectId};
use vigilmon_model::monitor::CompactSpec;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::text::abbreviated;
use vigilmon_model::time::Time;

use crate::decide::{RegionView, Status, Unreported, View};
use crate::fleet::presence::WARM_UP;
use crate::fleet::system::Cause;
use crate::incident::{Incident, Resolution, Subject, VoteState};

const REVIEW_INTERVAL: Duration = Duration::from_secs(5);
/// How long a monitor must stay down. This gives the confirmation check time to finish.
const DOWN_FOR: Duration = Duration::from_secs(10);
/// How long a monitor must stay up, so that a flapping target does not notify at every check.
const UP_FOR: Duration = Duration::from_secs(30);
/// After a notification, further outages are collected for this long.
const GROUP_INTERVAL: Duration = Duration::from_secs(30);
/// Starts the `resource` field of these incidents. A region name cannot contain a slash.
pub(crate) const ABOUT_PREFIX: &str = "outage/";

/// The state of a monitor that is down below its quorum, or was reported as such.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Condition {
    /// Every reporting region sees it down, and regions without agents prevent a quorum.
    Down,
    /// There is no passing vote, or a wait has not ended. Missing results never count as a recovery.
    Undetermined,
    Recovered,
    /// The monitor has a global incident, which sends its own notifications.
    Superseded,
    Paused,
    /// The monitor was removed or renamed.
    Removed,
}

impl Condition {
    /// How the outage ended, and the explanation for the notification. `None` if it has not ended.
    #[must_use]
    pub const fn end(self) -> Option<(Resolution, &'static str)> {
        match self {
            Self::Down | Self::Undetermined => None,
            Self::Recovered => Some((Resolution::Recovered, "recovered")),
            Self::Superseded => Some((
                Resolution::Reassigned,
                "still down; a monitor incident is now open",
            )),
            Self::Paused => Some((Resolution::Paused, "paused")),
            Self::Removed => Some((Resolution::Removed, "removed or renamed")),
        }
    }

    /// How long the condition must last before it has an effect.
    const fn delay(self) -> Duration {
        match self {
            Self::Down => DOWN_FOR,
            Self::Recovered => UP_FOR,
            Self::Undetermined | Self::Superseded | Self::Paused | Self::Removed => Duration::ZERO,
        }
    }
}

/// The timing of reviews and notifications.
#[derive(Debug)]
pub struct Outages {
    /// The incidents for which [`is_active`] holds. `None` until they are loaded after a start.
    pub incidents: Option<Vec<IncidentId>>,
    started: Time,
    next_review: Time,
    next_group: Time,
    /// Each monitor's condition and when it began, by monitor name.
    conditions: BTreeMap<String, (Condition, Time)>,
}

impl Outages {
    pub(super) const fn new(now: Time) -> Self {
        Self {
            incidents: None,
            started: now,
            next_review: now,
            next_group: now,
            conditions: BTreeMap::new(),
        }
    }

    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            incidents: _,
            started,
            next_review,
            next_group,
            conditions,
        } = self;
        let since = conditions.values_mut().map(|(_, since)| since);
        for at in [started, next_review, next_group].into_iter().chain(since) {
            *at = at.moved(by_millis);
        }
    }

    /// Returns whether a review is due, and schedules the next one if so.
    pub fn begin_review(&mut self, now: Time) -> bool {
        let is_due = now >= self.next_review;
        if is_due {
            self.next_review = now + REVIEW_INTERVAL;
        }
        is_due
    }

    /// Classifies a monitor that has no open global incident.
    #[must_use]
    pub fn condition(&self, view: &View, with_agents: &BTreeSet<Region>, now: Time) -> Condition {
        let count = |vote_state| {
            let regions = view.regions.iter();
            regions.filter(|r| r.vote_state == vote_state).count()
        };
        let (failing, passing) = (count(VoteState::Failing), count(VoteState::Passing));
        let missing = missing_regions(view, with_agents).count();
        // After a start, regions that do have an agent may still complete the quorum.
        let awaits_votes = now < self.started + WARM_UP && failing + missing < view.regions.len();
        match (view.status, failing, passing) {
            (Status::Paused, ..) => Condition::Paused,
            _ if view.down_at.is_some() => Condition::Undetermined,
            (Status::Up | Status::Degraded | Status::Unknown, _, 1..) | (Status::Down, 0, 1..) => {
                Condition::Recovered
            }
            (Status::Unknown, 1.., 0) if view.lacks_votes() && missing > 0 && !awaits_votes => {
                Condition::Down
            }
            _ => Condition::Undetermined,
        }
    }

    /// Classifies any monitor. `incident` is its own open incident.
    #[must_use]
    pub fn classify(
        &self,
        spec: &CompactSpec,
        view: &View,
        unreported: Option<Unreported>,
        incident: Option<&Incident>,
        with_agents: &BTreeSet<Region>,
        now: Time,
    ) -> Condition {
        // After a restart, the last vote of an agent that has stopped checking counts again.
        let has_passed = |r: &RegionView| {
            let is_recent = r.age.is_none_or(|age| age <= spec.interval + spec.timeout);
            r.vote_state == VoteState::Passing && (r.duration.is_some() || is_recent)
        };
        match (unreported, self.condition(view, with_agents, now)) {
            _ if incident.is_some_and(|it| it.reports_outage(now)) => Condition::Superseded,
            (Some(Unreported::QuorumUnreachable | Unreported::Outage), _)
            | (_, Condition::Down) => Condition::Down,
            (Some(Unreported::Unevaluated), _) => Condition::Undetermined,
            (None, Condition::Recovered) if !view.regions.iter().any(has_passed) => {
                Condition::Undetermined
            }
            (None, condition) => condition,
        }
    }

    /// Records the current conditions by monitor name, and returns those that have lasted long
    /// enough to act on.
    pub fn settle(
        &mut self,
        current: BTreeMap<String, Condition>,
        now: Time,
    ) -> BTreeMap<String, Condition> {
        let before = std::mem::take(&mut self.conditions);
        let mut settled = BTreeMap::new();
        for (name, condition) in current {
            let unchanged = before.get(&name).filter(|(was, _)| *was == condition);
            let since = unchanged.map_or(now, |(_, since)| *since);
            if now.since(since) >= condition.delay() {
                settled.insert(name.clone(), condition);
            }
            self.conditions.insert(name, (condition, since));
        }
        settled
    }

    /// Whether the latest review found that this monitor's outage is ending.
    #[must_use]
    pub fn is_ending(&self, name: &str) -> bool {
        self.conditions
            .get(name)
            .is_some_and(|(condition, _)| condition.end().is_some())
    }

    /// Whether new outages may be reported now.
    #[must_use]
    pub fn is_group_due(&self, now: Time) -> bool {
        now >= self.next_group
    }

    /// Returns whether new outages may be reported now, and starts the next group if so.
    pub fn begin_group(&mut self, now: Time) -> bool {
        let is_due = self.is_group_due(now);
        if is_due {
            self.next_group = now + GROUP_INTERVAL;
        }
        is_due
    }
}

/// The monitors that an incident lists, or `None` if it does not report an outage below the quorum.
#[must_use]
pub fn monitors_of(incident: &Incident) -> Option<&[String]> {
    match &incident.subject {
        Subject::System(details)
            if incident.reason.code == ReasonCode::RegionLost
                && details.resource.starts_with(ABOUT_PREFIX) =>
        {
            Some(&details.affected)
        }
        Subject::System(_) | Subject::Monitor(_) => None,
    }
}

/// Whether an incident covers outages that have not ended. One that was resolved manually does so
/// until its monitors recover, or they would be reported again immediately.
#[must_use]
pub fn is_active(incident: &Incident) -> bool {
    monitors_of(incident).is_some_and(|monitors| !monitors.is_empty())
        && (incident.is_open() || incident.resolution == Some(Resolution::Forced))
}

/// The `resource` field of the open incident with this number. Numbers are reused.
#[must_use]
pub fn resource(number: usize) -> String {
    format!("{ABOUT_PREFIX}{number}")
}

/// Describes a group of monitors, given by name.
#[must_use]
pub fn cause(
    resource: String,
    monitors: &[(&str, &View)],
    with_agents: &BTreeSet<Region>,
    now: Time,
) -> Cause {
    let views = || monitors.iter().map(|(_, view)| *view);
    let mut missing: BTreeSet<&str> = views()
        .flat_map(|view| missing_regions(view, with_agents))
        .map(Region::as_str)
        .collect();
    let names = || monitors.iter().map(|(name, _)| *name);
    let verb = if monitors.len() == 1 { "is" } else { "are" };
    let regions = || {
        views()
            .flat_map(|view| &view.regions)
            .filter(|r| !super::is_redundant(r))
    };
    let lack = if missing.is_empty() {
        let others = regions().filter(|r| r.vote_state != VoteState::Failing);
        missing.extend(others.map(|r| r.region.as_str()));
        "no conclusive result"
    } else if regions().any(|r| r.declines) {
        "no agent can run the check"
    } else {
        "no agent"
    };
    let why = match missing.is_empty() {
        true => String::new(),
        false => format!(": {lack} in {}", abbreviated(missing)),
    };
    let failing = regions().filter(|r| r.vote_state == VoteState::Failing);
    let mut reasons = failing.filter_map(|r| r.reason.as_ref());
    let reason = match reasons.next() {
        Some(first) if reasons.all(|it| it == first) => format!(": {first}"),
        Some(first) => format!(": {first}, and other reasons"),
        None => String::new(),
    };
    let summary = format!(
        "{} {verb} down in every reporting region (no quorum{why}){reason}",
        abbreviated(names()),
    );
    let since = views().filter_map(|view| view.failing_since).min();
    Cause {
        code: ReasonCode::RegionLost,
        resource,
        summary,
        affected: names().map(str::to_owned).collect(),
        since: since.unwrap_or(now),
        project: ProjectId::DEFAULT,
    }
}

/// The resolution and note of an incident whose last monitors have these conditions. It counts as
/// recovered only if all of them did.
#[must_use]
pub fn resolution(ended: &[(&str, Condition)]) -> (Resolution, String) {
    let mut by_end: BTreeMap<(Resolution, &str), Vec<&str>> = BTreeMap::new();
    for (name, condition) in ended {
        if let Some(end) = condition.end() {
            by_end.entry(end).or_default().push(name);
        }
    }
    let mut resolutions = by_end.keys().map(|(resolution, _)| *resolution);
    let other = resolutions.rfind(|resolution| *resolution != Resolution::Recovered);
    let notes: Vec<_> = by_end
        .into_iter()
        .map(|((_, text), names)| format!("{}: {text}", abbreviated(names)))
        .collect();
    (other.unwrap_or(Resolution::Recovered), notes.join("; "))
}

fn missing_regions<'a>(
    view: &'a View,
    with_agents: &'a BTreeSet<Region>,
) -> impl Iterator<Item = &'a Region> {
    let silent = view.regions.iter().filter(|r| !super::has_vote(r));
    silent
        .filter(|r| (r.declines && !super::is_redundant(r)) || !with_agents.contains(&r.region))
        .map(|r| &r.region)
}

#[cfg(test)]
mod tests;
