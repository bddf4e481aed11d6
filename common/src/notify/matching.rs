//! Matches incidents and warnings against routes and silences.
//!
//! Planning ([`crate::notify::plan`], [`crate::notify::steps`]) and [`crate::notify::explain`] both
//! use this module, so they always agree.
//!
//! # Rules
//! - An empty matcher matches everything. However, an empty scope list matches only global
//!   incidents, and an empty event list excludes system incidents. Warnings count as global.
//! - System incidents use the routes that list `system` and have no label matcher. If none matches, the
//!   [default channels](Routing::default_channels) are notified.
//! - A monitor's `notify` adds channels for global events. If it is empty and no route has a
//!   channel, the default channels receive them, unless a route [excludes](super::exclusion) them.
//! - A rotation stands for its channels that are on duty.
//! - A call channel is selected only for critical incidents, and PagerDuty and Jira not for warnings.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::matcher::Matcher;
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::{Name, has_labels};
use vigilmon_model::time::Time;

use crate::incident::{Incident, NotifiedChannel, Scope, Subject};
use crate::notify::channel::{Route, event};
use crate::notify::exclusion::excluding_route;
use crate::notify::routing::Routing;
use crate::silence::Silence;

/// The attributes that routes and silences match, for a real or hypothetical incident or warning.
#[derive(Clone, Copy, Debug)]
pub struct MatchInput<'a> {
    pub severity: Severity,
    pub scope: Scope,
    pub subject: MatchSubject<'a>,
    /// The route event name of the warning. `None` for an incident.
    pub warning: Option<&'static str>,
}

#[derive(Clone, Copy, Debug)]
pub enum MatchSubject<'a> {
    /// A monitor or heartbeat, or an incoming alert if the name is empty.
    Monitor {
        name: &'a str,
        labels: &'a BTreeMap<String, String>,
    },
    /// Vigilmon itself.
    System,
}

impl<'a> MatchInput<'a> {
    /// A global incident of a monitor or heartbeat.
    #[must_use]
    pub fn outage(
        name: &'a Name,
        labels: &'a BTreeMap<String, String>,
        severity: Severity,
    ) -> Self {
        let name = name.as_str();
        Self {
            severity,
            scope: Scope::Global,
            subject: MatchSubject::Monitor { name, labels },
            warning: None,
        }
    }

    /// An incoming alert. It has no name, so it matches no list of monitors.
    #[must_use]
    pub const fn alert(labels: &'a BTreeMap<String, String>, severity: Severity) -> Self {
        Self {
            severity,
            scope: Scope::Global,
            subject: MatchSubject::Monitor { name: "", labels },
            warning: None,
        }
    }

    /// A system incident.
    pub(super) const fn system(severity: Severity) -> Self {
        Self {
            severity,
            scope: Scope::System,
            subject: MatchSubject::System,
            warning: None,
        }
    }

    /// The current attributes of an incident.
    #[must_use]
    pub const fn of(incident: &'a Incident) -> Self {
        let about = match &incident.subject {
            Subject::Monitor(details) => MatchSubject::Monitor {
                // A route or silence that lists a monitor must not match an alert of that name.
                name: if details.is_incoming() {
                    ""
                } else {
                    details.name.as_str()
                },
                labels: &details.labels,
            },
            Subject::System(_) => MatchSubject::System,
        };
        Self {
            severity: incident.severity,
            scope: incident.scope,
            subject: about,
            warning: None,
        }
    }
}

/// A route matcher that failed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Mismatch<'a> {
    Event,
    Scope,
    Severity,
    Monitor,
    Label(&'a Matcher),
}

/// The rule that selects a channel.
#[derive(Clone, Copy, Debug)]
pub enum SelectionRule<'a> {
    Route(&'a Route),
    /// The monitor's own `notify`.
    Notify,
    /// Default routing, which selects the default channels.
    Default,
}

impl<'a> SelectionRule<'a> {
    /// The event filter for monitor incidents. Empty means all.
    #[must_use]
    pub fn events(self) -> &'a [String] {
        match self {
            Self::Route(route) => &route.events,
            Self::Notify | Self::Default => &[],
        }
    }
}

/// One channel of an escalation step of a matching route.
#[derive(Clone, Copy, Debug)]
pub struct SelectedStep<'a> {
    pub channel: ChannelId,
    /// The delay after the incident opened or became global.
    pub after: Duration,
    /// The step's position in its route, from 1.
    pub number: usize,
    pub route: &'a Route,
}

/// The failed matchers of a route, evaluated lazily with the labels last. Empty if the route matches.
pub fn mismatches<'a>(
    route: &'a Route,
    input: &MatchInput<'_>,
) -> impl Iterator<Item = Mismatch<'a>> {
    let names_system = route.events.iter().any(|e| e == event::SYSTEM);
    let fits = match input.warning {
        Some(word) => includes_event(&route.events, word),
        None => event::OF_INCIDENTS
            .iter()
            .any(|word| includes_event(&route.events, word)),
    };
    let (event_fits, scope_fits) = match input.subject {
        MatchSubject::System => (names_system, true),
        MatchSubject::Monitor { .. } if route.scopes.is_empty() => {
            (fits, input.scope == Scope::Global)
        }
        MatchSubject::Monitor { .. } => (fits, route.scopes.contains(&input.scope)),
    };
    let labels = match input.subject {
        MatchSubject::Monitor { labels, .. } => Some(labels),
        MatchSubject::System => None,
    };
    let conditions = route.labels.conditions().iter();
    let failed = conditions.filter(move |it| !labels.is_some_and(|labels| it.holds_for(labels)));
    let event = (!event_fits).then_some(Mismatch::Event);
    event
        .into_iter()
        .chain((!scope_fits).then_some(Mismatch::Scope))
        .chain(shared_mismatches(&route.severity, &route.monitors, input))
        .chain(failed.map(|it| Mismatch::Label(&it.matcher)))
}

/// Evaluates the matchers that routes and silences share.
pub(super) fn shared_mismatches<'a>(
    severity: &[Severity],
    monitors: &[Name],
    input: &MatchInput<'_>,
) -> impl Iterator<Item = Mismatch<'a>> + use<'a> {
    let severity_matches = severity.is_empty() || severity.contains(&input.severity);
    let monitor_matches = monitors.is_empty()
        || match input.subject {
            MatchSubject::Monitor { name, .. } => monitors.iter().any(|m| m.as_str() == name),
            MatchSubject::System => false,
        };
    let severity = (!severity_matches).then_some(Mismatch::Severity);
    severity
        .into_iter()
        .chain((!monitor_matches).then_some(Mismatch::Monitor))
}

/// An active silence.
#[derive(Clone, Copy, Debug)]
pub struct Silenced<'a> {
    pub silence: &'a Silence,
    /// The end of the current window.
    pub until: Time,
}

/// The matching silences that are active at `at`, for any channel. System incidents are never
/// silenced.
pub fn silences<'a>(
    input: &MatchInput<'_>,
    routing: &'a Routing,
    at: Time,
) -> impl Iterator<Item = Silenced<'a>> {
    let matching = routing
        .silences
        .iter()
        .filter(|one| silence_matches(one, input));
    matching.filter_map(move |silence| {
        Some(Silenced {
            silence,
            until: silence.holds_until(at)?,
        })
    })
}

/// The active silence for `channel` that ends last. With `None`, considers only silences that cover
/// all channels.
#[must_use]
pub fn silenced<'a>(
    input: &MatchInput<'_>,
    channel: Option<ChannelId>,
    routing: &'a Routing,
    at: Time,
) -> Option<Silenced<'a>> {
    let covers = |active: &Silenced<'_>| {
        let channels = &active.silence.channels;
        channels.is_empty() || channel.is_some_and(|channel| channels.contains(&channel))
    };
    silences(input, routing, at)
        .filter(covers)
        .max_by_key(|active| active.until)
}

/// Whether a silence matches a monitor's notifications, at its severity or the next lower one.
#[must_use]
pub fn concerns(
    silence: &Silence,
    name: &Name,
    labels: &BTreeMap<String, String>,
    severity: Severity,
) -> bool {
    [severity, severity.lower()]
        .into_iter()
        .any(|severity| silence_matches(silence, &MatchInput::outage(name, labels, severity)))
}

impl Routing {
    /// Whether a maintenance window covers a monitor or heartbeat.
    #[must_use]
    pub fn is_in_maintenance(
        &self,
        name: &Name,
        labels: &BTreeMap<String, String>,
        severity: Severity,
        now: Time,
    ) -> bool {
        self.silences.iter().any(|it| {
            it.is_planned_downtime()
                && concerns(it, name, labels, severity)
                && it.holds_until(now).is_some()
        })
    }
}

#[must_use]
pub fn silence_matches(silence: &Silence, input: &MatchInput<'_>) -> bool {
    matches!(input.subject, MatchSubject::Monitor { labels, .. } if has_labels(labels, &silence.labels))
        && shared_mismatches(&silence.severity, &silence.monitors, input)
            .next()
            .is_none()
}

/// The shortest reminder delay among the matching routes that notify or escalate to a channel.
pub(super) fn reminds_after(
    input: &MatchInput<'_>,
    channel: ChannelId,
    routing: &Routing,
) -> Option<Duration> {
    matching_routes(input, routing)
        .filter(|route| route.remind.is_some() && routing.selects(route, channel))
        .filter_map(|route| route.remind)
        .min()
}

/// The channels to notify immediately, once for each rule that selects them. `notify` is the
/// monitor's own list.
#[must_use]
pub fn select_channels<'a>(
    input: &MatchInput<'_>,
    notify: &[ChannelId],
    routing: &'a Routing,
) -> Vec<(ChannelId, SelectionRule<'a>)> {
    let by_route = matching_routes(input, routing).flat_map(|route| {
        let to = routing.expand(&route.to).into_iter();
        to.map(move |channel| (channel, SelectionRule::Route(route)))
    });
    let is_accepted = |(channel, _): &(ChannelId, _)| routing.accepts(*channel, input);
    let mut selections: Vec<_> = by_route.filter(is_accepted).collect();
    let everybody = || {
        let all = routing.default_recipients(input);
        all.map(|channel| (channel, SelectionRule::Default))
    };
    match input.subject {
        MatchSubject::System => {
            if selections.is_empty() {
                selections.extend(everybody());
            }
        }
        MatchSubject::Monitor { .. } if input.scope != Scope::Global => {}
        MatchSubject::Monitor { .. } if routing.has_default_routing() && notify.is_empty() => {
            if excluding_route(input, notify, routing).is_none() {
                selections.extend(everybody());
            }
        }
        MatchSubject::Monitor { .. } => {
            let own = routing.expand(notify).into_iter();
            let own = own.map(|channel| (channel, SelectionRule::Notify));
            selections.extend(own.filter(is_accepted));
        }
    }
    selections
}

/// The escalation steps of all matching routes, except routes that exclude the opening event.
pub fn steps<'a>(
    input: &MatchInput<'_>,
    routing: &'a Routing,
) -> impl Iterator<Item = SelectedStep<'a>> + use<'a> {
    let opening_event = match input.subject {
        MatchSubject::Monitor { .. } => event::OPENED,
        MatchSubject::System => event::SYSTEM,
    };
    let mut selections = Vec::new();
    for route in
        matching_routes(input, routing).filter(|it| includes_event(&it.events, opening_event))
    {
        for (number, step) in (1..).zip(&route.then) {
            let to = routing.expand(&step.to).into_iter();
            let to = to.filter(|channel| routing.accepts(*channel, input));
            selections.extend(to.map(|channel| SelectedStep {
                channel,
                after: step.after,
                number,
                route,
            }));
        }
    }
    selections.into_iter()
}

pub(super) fn matching_routes<'a>(
    input: &MatchInput<'_>,
    routing: &'a Routing,
) -> impl Iterator<Item = &'a Route> {
    let routes = routing.routes.values();
    routes.filter(|route| mismatches(route, input).next().is_none())
}

/// Whether an event filter includes `event`. An empty filter includes everything.
#[must_use]
pub fn includes_event(events: &[String], event: &str) -> bool {
    events.is_empty() || events.iter().any(|e| e == event)
}

/// The union of two event filters. An empty filter includes everything.
#[must_use]
pub fn joined(one: &[String], other: &[String]) -> Vec<String> {
    if one.is_empty() || other.is_empty() {
        return Vec::new();
    }
    let both: std::collections::BTreeSet<&String> = one.iter().chain(other).collect();
    both.into_iter().cloned().collect()
}

/// Extends the event filter of a notified channel. A channel that already receives updates without
/// `opened` does not gain it, because the opening would arrive out of order.
pub(super) fn extended_events(notified: &NotifiedChannel, events: &[String]) -> Vec<String> {
    let both = joined(&notified.events, events);
    let follows = includes_event(&notified.events, event::UPDATED)
        && !includes_event(&notified.events, event::OPENED);
    if !follows || !includes_event(&both, event::OPENED) {
        return both;
    }
    let later = [event::UPDATED, event::RESOLVED];
    let kept = later
        .into_iter()
        .filter(|event| includes_event(&both, event));
    kept.map(str::to_owned).collect()
}

#[cfg(test)]
mod call_tests;
