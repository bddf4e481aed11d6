//! The `alerts_unreported` system incidents. Each cause has its own, which resolves after an hour without it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::Now;
use crate::fleet::system::Cause;
use crate::incident::{AFFECTED_MAX, Incident, Subject};
use crate::notify::matching::MatchInput;
use crate::notify::routing::Routing;
use crate::notify::unrouted::has_recipient;

const RESOLVED_AFTER: Duration = Duration::from_hours(1);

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

    const fn summary(self) -> &'static str {
        match self {
            Self::Limit => {
                "incoming alerts were lost, because too many were open or a request was too large; fix the rules \
                 that fire for very many series, set `group_by: ['...']` in the sender, and remove its `max_alerts`"
            }
            Self::PreviousKey => {
                "incoming alerts were rejected, because a sender still uses the previous URL; update it, or \
                 rotate the URL again if it has leaked"
            }
            Self::Unrouted => {
                "no channel was notified of a critical incoming alert; review the routes for the label `incoming=true`"
            }
        }
    }
}

/// A cause that has occurred within the last hour.
#[derive(Clone, Debug)]
struct LossReport {
    names: BTreeSet<String>,
    /// When it began, or last gained a name. Only that reopens an incident that was resolved manually.
    joined: Time,
    seen_at: Time,
}

/// The current causes of all projects.
#[derive(Clone, Debug, Default)]
pub struct Losses(BTreeMap<(ProjectId, Loss), LossReport>);

impl Losses {
    /// Records an occurrence, which may concern the alert `name`. Returns whether its incident changes.
    pub fn record(&mut self, project: ProjectId, loss: Loss, name: Option<&str>, now: Now) -> bool {
        let mut has_changed = !self.0.contains_key(&(project, loss));
        let report = self.0.entry((project, loss)).or_insert(LossReport {
            names: BTreeSet::new(),
            joined: now.wall,
            seen_at: now.steady,
        });
        report.seen_at = now.steady;
        if let Some(name) =
            name.filter(|it| report.names.len() < AFFECTED_MAX && !report.names.contains(*it))
        {
            report.names.insert(name.to_owned());
            (report.joined, has_changed) = (now.wall, true);
        }
        has_changed
    }

    /// Continues the cause of an open `alerts_unreported` incident after a start. Ignores other incidents.
    pub fn adopt(&mut self, incident: &Incident, now: Now) {
        let Subject::System(facts) = &incident.subject else {
            return;
        };
        let is_own = incident.is_open() && incident.reason.code == ReasonCode::AlertsUnreported;
        if let Some(loss) = Loss::ALL
            .into_iter()
            .find(|it| is_own && it.resource() == facts.resource)
        {
            let report = LossReport {
                names: facts.affected.iter().cloned().collect(),
                joined: incident.decided_at,
                seen_at: now.steady,
            };
            self.0.insert((facts.project, loss), report);
        }
    }

    /// Drops the causes that have ended. Returns whether there were any.
    pub fn expire(&mut self, now: Now) -> bool {
        let before = self.0.len();
        self.0
            .retain(|_, it| now.steady < it.seen_at + RESOLVED_AFTER);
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
        Some(Cause {
            code: ReasonCode::AlertsUnreported,
            resource: loss.resource().to_owned(),
            summary: format!(
                "{}; this resolves an hour after the last occurrence",
                loss.summary()
            ),
            affected: report.names.iter().cloned().collect(),
            since: report.joined,
            project,
        })
    }
}

/// Whether an alert is critical, has notified no channel, and selects neither a channel nor an escalation step.
#[must_use]
pub fn is_unrouted(incident: &Incident, routing: &Routing) -> bool {
    let case = MatchInput::of(incident);
    incident.severity == Severity::Critical
        && incident.notified.is_empty()
        && !has_recipient(&case, &[], routing)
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
        for (minute, name, is_change) in [(0, "a", true), (10, "b", true), (30, "a", false)] {
            assert_eq!(
                losses.record(project, Loss::Unrouted, Some(name), at(minute)),
                is_change
            );
        }
        assert!(!losses.expire(at(89)));
        let cause = losses.cause(project, Loss::Unrouted).unwrap();
        assert_eq!(
            (cause.affected.join(" "), cause.since),
            ("a b".to_owned(), at(10).wall)
        );
        assert_eq!(losses.cause(project, Loss::Limit), None);
        assert!(losses.expire(at(90)) && losses.is_empty());
    }
}
