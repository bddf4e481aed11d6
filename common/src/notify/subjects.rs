//! Lists what a route or silence matches now, so that a mistyped matcher is noticed.
//!
//! Events, scopes and channels are ignored. Alerts that have not fired recently are unknown.

use std::collections::BTreeMap;

use vigilmon_model::monitor::Severity;
use vigilmon_model::name::{Name, has_labels};

use crate::incident::{Incident, Subject};
use crate::notify::channel::{Route, event};
use crate::notify::matching::{MatchInput, shared_mismatches};
use crate::notify::unrouted::Watched;
use crate::silence::Silence;

type Labels = BTreeMap<String, String>;

/// The monitors, heartbeats and recent alerts of a project.
pub struct Subjects<'a> {
    watched: BTreeMap<&'a str, Watched<'a>>,
    /// The name, labels and severity of each alert, sorted and without duplicates.
    alerts: Vec<(&'a str, &'a Labels, Severity)>,
}

impl<'a> Subjects<'a> {
    /// The incoming alerts among `incidents` count as recent, even if they are resolved.
    pub fn new(
        watched: impl Iterator<Item = Watched<'a>>,
        incidents: impl Iterator<Item = &'a Incident>,
    ) -> Self {
        let alerts = incidents.filter_map(|incident| match &incident.subject {
            Subject::Monitor(details) if details.is_incoming() => {
                Some((details.name.as_str(), &details.labels, incident.severity))
            }
            Subject::Monitor(_) | Subject::System(_) => None,
        });
        let mut alerts = Vec::from_iter(alerts);
        alerts.sort();
        alerts.dedup();
        Self {
            watched: watched.map(|it| (it.name.as_str(), it)).collect(),
            alerts,
        }
    }

    /// The names of those that a silence matches.
    pub fn of_silence(&self, silence: &Silence) -> impl Iterator<Item = &'a str> {
        let passes = move |labels: &Labels| has_labels(labels, &silence.labels);
        self.matching(&silence.severity, &silence.monitors, passes)
    }

    /// A warning if a route matches nothing. Routes without matchers or only for system incidents are exempt.
    #[must_use]
    pub fn route_warning(&self, route: &Route) -> Option<String> {
        let matches_all =
            route.labels.is_empty() && route.severity.is_empty() && route.monitors.is_empty();
        let is_system_only =
            !route.events.is_empty() && route.events.iter().all(|it| it == event::SYSTEM);
        let passes = |labels: &Labels| route.labels.hold_for(labels);
        let mut matching = self.matching(&route.severity, &route.monitors, passes);
        (!matches_all && !is_system_only && matching.next().is_none()).then(|| {
            let name = &route.name;
            format!("{name} matches no monitor, heartbeat or recent alert; check its labels and severities")
        })
    }

    /// A monitor also counts at its next lower severity, which its warnings and regional incidents have.
    fn matching(
        &self,
        severity: &[Severity],
        monitors: &[Name],
        passes: impl Fn(&Labels) -> bool + Copy,
    ) -> impl Iterator<Item = &'a str> {
        let is_match = move |input: MatchInput<'_>| {
            shared_mismatches(severity, monitors, &input)
                .next()
                .is_none()
        };
        // Looking up a list of names is faster than testing every monitor against it.
        let named = monitors
            .iter()
            .filter_map(move |name| self.watched.get(name.as_str()));
        let all = monitors.is_empty().then(|| self.watched.values());
        let watched = named.chain(all.into_iter().flatten()).filter(move |it| {
            let mut severities = [it.severity, it.severity.lower()].into_iter();
            passes(it.labels)
                && severities.any(|one| is_match(MatchInput::outage(it.name, it.labels, one)))
        });
        let alerts = self.alerts.iter();
        let alerts =
            alerts.filter(move |it| passes(it.1) && is_match(MatchInput::alert(it.1, it.2)));
        watched
            .map(|it| it.name.as_str())
            .chain(alerts.map(|it| it.0))
    }

    /// The label keys of the recent alerts, the most frequent first.
    #[must_use]
    pub fn alert_keys(&self) -> Vec<&'a str> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for key in self.alerts.iter().flat_map(|it| it.1.keys()) {
            *counts.entry(key).or_default() += 1;
        }
        let mut counts = Vec::from_iter(counts);
        counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        counts.into_iter().map(|(key, _)| key).collect()
    }
}
