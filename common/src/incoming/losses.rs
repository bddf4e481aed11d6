//! The `alerts_unreported` system incidents. Each cause has its own, which resolves after an hour without it.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::{Now, RULE_LABEL};
use crate::fleet::system::Cause;
use crate::incident::{AFFECTED_MAX, Incident, IncidentStatus, ScheduledKind, Subject};
use crate::notify::exclusion;
use crate::notify::matching::{MatchInput, silenced};
use crate::notify::routing::Routing;

const RESOLVED_AFTER: Duration = Duration::from_hours(1);
/// The shortest time between two notifications about unrouted alerts.
const REPEAT_AFTER: Duration = Duration::from_mins(10);
/// Further kinds of unrouted alerts are listed, but notify nobody.
const KINDS_MAX: usize = 1000;

/// Why alerts reach nobody.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Loss {
    /// A request or an alert exceeded a limit, or the sender truncated a request.
    Limit,
    PreviousKey,
    Unrouted,
}

impl Loss {
    pub const ALL: [Self; 3] = [Self::Limit, Self::PreviousKey, Self::Unrouted];

    /// The subject of its incident.
    #[must_use]
    pub const fn resource(self) -> &'static str {
        match self {
            Self::Limit => "alert limits",
            Self::PreviousKey => "previous alert URL",
            Self::Unrouted => "alert routing",
        }
    }

    /// The problem and its remedy.
    const fn summary(self) -> (&'static str, &'static str) {
        match self {
            Self::Limit => (
                "incoming alerts were lost, because too many were open or a request was too large",
                "fix the rules that fire for very many series, set `group_by: ['...']` in the sender, and remove its \
                 `max_alerts`",
            ),
            Self::PreviousKey => (
                "incoming alerts were rejected, because a sender still uses the previous URL",
                "update it, or rotate the URL again if it has leaked",
            ),
            Self::Unrouted => (
                "no channel was notified of a critical incoming alert",
                exclusion::REMEDY,
            ),
        }
    }
}

/// A firing critical alert that has no recipient.
#[derive(Clone, Debug)]
pub struct UnroutedAlert {
    name: String,
    /// A hash of its rule, and of its labels that routes match on. A rule that flaps, or fires for ever new pods, is one
    /// kind. The same rule in staging and production is two.
    kind: u64,
}

impl UnroutedAlert {
    /// `None` if the alert has notified a channel, selects a channel or an escalation step, or is excluded. It keeps the
    /// kind of `known`, so that a change of the routes pages nobody.
    #[must_use]
    pub fn of(incident: &Incident, known: Option<Self>, routing: &Routing) -> Option<Self> {
        let Subject::Monitor(details) = &incident.subject else {
            return None;
        };
        let has_notified = incident.notified.iter().any(|it| it.opened);
        if has_notified || !exclusion::is_omitted(&MatchInput::of(incident), routing) {
            return None;
        }
        let kind = || {
            let matchers = routing.routes.values().flat_map(|it| it.labels.iter());
            let keys = BTreeSet::from_iter(matchers.map(|it| it.key.as_str()).chain([RULE_LABEL]));
            let labels = details
                .labels
                .iter()
                .filter(|(key, _)| keys.contains(key.as_str()));
            BuildHasherDefault::<DefaultHasher>::new().hash_one(Vec::from_iter(labels))
        };
        Some(Self {
            name: details.name.clone(),
            kind: known.map_or_else(kind, |it| it.kind),
        })
    }
}

/// A cause that has occurred within the last hour.
#[derive(Clone, Debug)]
struct LossReport {
    /// The newest kinds of alerts come first.
    names: Vec<String>,
    /// When each kind of alert last occurred.
    kinds: BTreeMap<u64, Time>,
    /// When it began, or last gained a kind. Only that notifies again.
    joined: Time,
    seen_at: Time,
}

/// The current causes of all projects.
#[derive(Clone, Debug, Default)]
pub struct Losses(BTreeMap<(ProjectId, Loss), LossReport>);

impl Losses {
    /// Records an occurrence. Returns whether its incident changes.
    pub fn record(&mut self, project: ProjectId, loss: Loss, now: Now) -> bool {
        let is_new = !self.0.contains_key(&(project, loss));
        self.report(project, loss, now.wall, now);
        is_new
    }

    /// Records that the alert of `incident` is unrouted, unless a silence holds it for all channels. If its kind is new,
    /// that counts from `since`. Returns whether the system incident changes.
    pub fn record_unrouted(
        &mut self,
        (alert, incident): (&UnroutedAlert, &Incident),
        routing: &Routing,
        since: Time,
        now: Now,
    ) -> bool {
        if silenced(&MatchInput::of(incident), None, routing, now.wall).is_some() {
            return false;
        }
        let report = self.report(incident.project(), Loss::Unrouted, since, now);
        let is_kept = report.kinds.len() < KINDS_MAX || report.kinds.contains_key(&alert.kind);
        let names = &mut report.names;
        if is_kept && report.kinds.insert(alert.kind, now.steady).is_none() {
            report.joined = report.joined.max(since);
            names.retain(|it| *it != alert.name);
            names.insert(0, alert.name.clone());
            names.truncate(AFFECTED_MAX);
            return true;
        }
        let is_added = names.len() < AFFECTED_MAX && !names.contains(&alert.name);
        names.extend(is_added.then(|| alert.name.clone()));
        is_added
    }

    /// The report of a cause that occurs now. A new one begins at `since`.
    fn report(&mut self, project: ProjectId, loss: Loss, since: Time, now: Now) -> &mut LossReport {
        let report = self.0.entry((project, loss)).or_insert(LossReport {
            names: Vec::new(),
            kinds: BTreeMap::new(),
            joined: since,
            seen_at: now.steady,
        });
        report.seen_at = now.steady;
        report
    }

    /// Continues the cause of an open `alerts_unreported` incident after a start. Ignores other incidents.
    pub fn adopt(&mut self, incident: &Incident, now: Now) {
        let Subject::System(details) = &incident.subject else {
            return;
        };
        let is_own = incident.is_open() && incident.reason.code == ReasonCode::AlertsUnreported;
        if let Some(loss) = Loss::ALL
            .into_iter()
            .find(|it| is_own && it.resource() == details.resource)
        {
            let report = LossReport {
                names: details.affected.clone(),
                kinds: BTreeMap::new(),
                joined: incident.decided_at,
                seen_at: now.steady,
            };
            self.0.insert((details.project, loss), report);
        }
    }

    /// Drops the causes that have ended, and returns whether there were any. Kinds end in the same way, or one alert
    /// that never stops would hide their later outages.
    pub fn expire(&mut self, now: Now) -> bool {
        let before = self.0.len();
        let is_recent = |seen_at: Time| now.steady < seen_at + RESOLVED_AFTER;
        self.0.retain(|_, report| {
            report.kinds.retain(|_, seen_at| is_recent(*seen_at));
            is_recent(report.seen_at)
        });
        self.0.len() < before
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The cause of the incident that must be open, if any. Its `since` is the time of its latest addition.
    #[must_use]
    pub fn cause(&self, project: ProjectId, loss: Loss) -> Option<Cause> {
        let report = self.0.get(&(project, loss))?;
        let (problem, remedy) = loss.summary();
        Some(Cause {
            code: ReasonCode::AlertsUnreported,
            resource: loss.resource().to_owned(),
            summary: format!(
                "{problem} (this resolves an hour after the last occurrence); {remedy}"
            ),
            affected: report.names.clone(),
            since: report.joined,
            project,
        })
    }
}

/// Whether a new incident with this cause must replace the `open` one, whose updates notify nobody. A pending escalation
/// comes first, or a series of alerts would restart it each time.
#[must_use]
pub fn replaces(cause: &Cause, open: &Incident, now: Time) -> bool {
    let mut waiting = open.scheduled.entries.iter();
    let is_escalating =
        open.status == IncidentStatus::Open && waiting.any(|it| it.kind == ScheduledKind::Step);
    cause.since > open.decided_at && now >= open.decided_at + REPEAT_AFTER && !is_escalating
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_lasts_for_an_hour_after_its_last_occurrence() {
        let at = |minutes: i64| {
            let time = Time::from_secs(minutes * 60);
            Now {
                wall: time,
                steady: time,
            }
        };
        let (mut losses, project) = (Losses::default(), ProjectId::DEFAULT);
        assert!(losses.record(project, Loss::Limit, at(10)));
        assert!(!losses.record(project, Loss::Limit, at(30)));
        assert!(!losses.expire(at(89)));
        assert_eq!(
            losses.cause(project, Loss::Limit).unwrap().since,
            at(10).wall
        );
        assert_eq!(losses.cause(project, Loss::Unrouted), None);
        assert!(losses.expire(at(90)) && losses.is_empty());
    }
}
