//! Which channels the configuration picks for an incident, by which route, and what keeps a route
//! from it: the one place that compares routes and silences with incidents.
//!
//! Planning asks it what is sent ([`crate::notify::plan`], [`crate::notify::steps`]), and people
//! ask it why ([`crate::notify::explain`]): both get the same answer.
//!
//! # The rules
//! - An absent matcher takes all, an absent scope only global incidents, an absent event list
//!   everything but system incidents. Warnings count as global.
//! - System incidents go by routes that name `system`; without such a route to every channel.
//! - While a project has no route and the monitor no `notify`, every channel gets everything of
//!   scope global. A monitor's own `notify` adds channels for scope global.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::ChannelId;
use crate::incident::{Incident, NotifiedChannel, Scope, Subject};
use crate::monitor::Severity;
use crate::name::{Name, is_same};
use crate::notify::channel::{Route, event};
use crate::notify::routing::Routing;
use crate::silence::Silence;
use crate::time::Time;

/// What routes compare: an incident as it stands, or one that might be.
#[derive(Clone, Copy, Debug)]
pub struct Case<'a> {
    /// Its severity.
    pub severity: Severity,
    /// Its scope.
    pub scope: Scope,
    /// What it is about.
    pub about: About<'a>,
    /// Of a warning its word in a route's `event` list; `None`: an incident.
    pub warning: Option<&'static str>,
}

/// What a case is about.
#[derive(Clone, Copy, Debug)]
pub enum About<'a> {
    /// A monitor.
    Monitor {
        /// Its name.
        name: &'a str,
        /// Its labels.
        labels: &'a BTreeMap<String, String>,
    },
    /// Vigilmon itself.
    System,
}

impl<'a> Case<'a> {
    /// A global incident of a monitor or heartbeat.
    #[doc(hidden)]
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
            about: About::Monitor { name, labels },
            warning: None,
        }
    }

    /// An incident as it stands.
    #[must_use]
    pub const fn of(incident: &'a Incident) -> Self {
        let about = match &incident.subject {
            Subject::Monitor(facts) => About::Monitor {
                name: facts.name.as_str(),
                labels: &facts.labels,
            },
            Subject::System(_) => About::System,
        };
        Self {
            severity: incident.severity,
            scope: incident.scope,
            about,
            warning: None,
        }
    }
}

/// What keeps a route from a case.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Mismatch<'a> {
    /// It asks for other events.
    Event,
    /// It asks for other scopes.
    Scope,
    /// It asks for other severities.
    Severity,
    /// It asks for other monitors.
    Monitor,
    /// It asks for a label with this key and value.
    Label(&'a str, &'a str),
}

/// Who picks a channel.
#[derive(Clone, Copy, Debug)]
pub enum Picker<'a> {
    /// A route.
    Route(&'a Route),
    /// The monitor's own `notify`.
    Notify,
    /// The rule that holds where nothing else picks.
    Default,
}

impl<'a> Picker<'a> {
    /// The events that it asks for, of a monitor's incidents; empty means all.
    #[must_use]
    pub fn events(self) -> &'a [String] {
        match self {
            Self::Route(route) => &route.events,
            Self::Notify | Self::Default => &[],
        }
    }
}

/// A step of a route that takes a case, and one channel that it leads to.
#[derive(Clone, Copy, Debug)]
pub struct StepPick<'a> {
    /// The channel.
    pub channel: ChannelId,
    /// How long after the beginning.
    pub after: Duration,
    /// Which step of its route, from 1.
    pub number: usize,
    /// The route.
    pub route: &'a Route,
}

/// All that keeps a route from a case; empty when it takes it.
#[must_use]
pub fn mismatches<'a>(route: &'a Route, case: &Case<'_>) -> Vec<Mismatch<'a>> {
    let mut found = Vec::new();
    let names_system = route.events.iter().any(|e| e == event::SYSTEM);
    let fits = match case.warning {
        Some(word) => asks_for(&route.events, word),
        None => event::OF_INCIDENTS
            .iter()
            .any(|word| asks_for(&route.events, word)),
    };
    let (event_fits, scope_fits) = match case.about {
        About::System => (names_system, true),
        About::Monitor { .. } if route.scopes.is_empty() => (fits, case.scope == Scope::Global),
        About::Monitor { .. } => (fits, route.scopes.contains(&case.scope)),
    };
    if !event_fits {
        found.push(Mismatch::Event);
    }
    if !scope_fits {
        found.push(Mismatch::Scope);
    }
    found.extend(differences(
        &route.severity,
        &route.monitors,
        &route.labels,
        case,
    ));
    found
}

/// The same of the matchers that routes and silences share.
fn differences<'a>(
    severity: &[Severity],
    monitors: &[Name],
    labels: &'a BTreeMap<String, String>,
    case: &Case<'_>,
) -> Vec<Mismatch<'a>> {
    let mut found = Vec::new();
    if !severity.is_empty() && !severity.contains(&case.severity) {
        found.push(Mismatch::Severity);
    }
    let monitor_fits = monitors.is_empty()
        || match case.about {
            About::Monitor { name, .. } => monitors.iter().any(|m| m.as_str() == name),
            About::System => false,
        };
    if !monitor_fits {
        found.push(Mismatch::Monitor);
    }
    let has = |key: &str, value: &str| match case.about {
        About::Monitor { labels, .. } => labels.get(key).is_some_and(|v| is_same(v, value)),
        About::System => false,
    };
    let missing = labels.iter().filter(|(key, value)| !has(key, value));
    found.extend(missing.map(|(key, value)| Mismatch::Label(key, value)));
    found
}

/// A silence that holds.
#[derive(Clone, Copy, Debug)]
pub struct Silenced<'a> {
    /// Which.
    pub silence: &'a Silence,
    /// The end of its window.
    pub until: Time,
}

/// The silences that hold for a case at a time, on whichever channels. System incidents have none.
pub fn silences<'a>(
    case: &Case<'_>,
    routing: &'a Routing,
    at: Time,
) -> impl Iterator<Item = Silenced<'a>> {
    let matching = routing
        .silences
        .iter()
        .filter(|one| silence_takes(one, case));
    matching.filter_map(move |silence| {
        Some(Silenced {
            silence,
            until: silence.holds_until(at)?,
        })
    })
}

/// Of those that hold on a channel, or with `None` on all channels, the one that ends last.
#[must_use]
pub fn silenced<'a>(
    case: &Case<'_>,
    channel: Option<ChannelId>,
    routing: &'a Routing,
    at: Time,
) -> Option<Silenced<'a>> {
    let covers = |one: &Silenced<'_>| {
        let channels = &one.silence.channels;
        channels.is_empty() || channel.is_some_and(|channel| channels.contains(&channel))
    };
    silences(case, routing, at)
        .filter(covers)
        .max_by_key(|one| one.until)
}

/// Whether a silence matches messages of a monitor: those of its severity, or the lesser ones.
#[must_use]
pub fn concerns(
    silence: &Silence,
    name: &Name,
    labels: &BTreeMap<String, String>,
    severity: Severity,
) -> bool {
    [severity, severity.lower()]
        .into_iter()
        .any(|severity| silence_takes(silence, &Case::outage(name, labels, severity)))
}

fn silence_takes(silence: &Silence, case: &Case<'_>) -> bool {
    matches!(case.about, About::Monitor { .. })
        && differences(&silence.severity, &silence.monitors, &silence.labels, case).is_empty()
}

/// How soon a channel is first reminded of a case, by the routes that lead there at once or by a step.
pub(super) fn reminds_after(
    case: &Case<'_>,
    channel: ChannelId,
    routing: &Routing,
) -> Option<Duration> {
    let leads_there = |route: &&Route| {
        route.to.contains(&channel) || route.then.iter().any(|step| step.to.contains(&channel))
    };
    taking(case, routing)
        .filter(leads_there)
        .filter_map(|route| route.remind)
        .min()
}

/// Every channel that hears of a case at once, with who picks it; a channel comes as often as it
/// is picked. `notify` is the monitor's own list.
#[must_use]
pub fn picks<'a>(
    case: &Case<'_>,
    notify: &[ChannelId],
    routing: &'a Routing,
) -> Vec<(ChannelId, Picker<'a>)> {
    let by_route = taking(case, routing).flat_map(|route| {
        let to = route.to.iter();
        to.map(move |channel| (*channel, Picker::Route(route)))
    });
    let mut picks: Vec<_> = by_route.collect();
    let everybody = || routing.channels.keys().map(|c| (*c, Picker::Default));
    match case.about {
        About::System => {
            if picks.is_empty() {
                picks.extend(everybody());
            }
        }
        About::Monitor { .. } if case.scope != Scope::Global => {}
        About::Monitor { .. } if routing.routes.is_empty() && notify.is_empty() => {
            picks.extend(everybody());
        }
        About::Monitor { .. } => picks.extend(notify.iter().map(|c| (*c, Picker::Notify))),
    }
    picks
}

/// Every step of the routes that take a case. A route that does not ask for the beginning has
/// none.
pub fn steps<'a>(
    case: &Case<'_>,
    routing: &'a Routing,
) -> impl Iterator<Item = StepPick<'a>> + use<'a> {
    let wanted = match case.about {
        About::Monitor { .. } => event::OPENED,
        About::System => event::SYSTEM,
    };
    let routes: Vec<&Route> = taking(case, routing)
        .filter(|route| asks_for(&route.events, wanted))
        .collect();
    routes.into_iter().flat_map(|route| {
        route
            .then
            .iter()
            .enumerate()
            .flat_map(move |(place, step)| {
                step.to.iter().map(move |channel| StepPick {
                    channel: *channel,
                    after: step.after,
                    number: place + 1,
                    route,
                })
            })
    })
}

fn taking<'a>(case: &Case<'_>, routing: &'a Routing) -> impl Iterator<Item = &'a Route> {
    let routes = routing.routes.values();
    routes.filter(|route| mismatches(route, case).is_empty())
}

/// Whether a list asks for an event; an empty one asks for all.
#[must_use]
pub fn asks_for(events: &[String], event: &str) -> bool {
    events.is_empty() || events.iter().any(|e| e == event)
}

/// Both lists together; an empty one asks for everything.
#[must_use]
pub fn joined(one: &[String], other: &[String]) -> Vec<String> {
    if one.is_empty() || other.is_empty() {
        return Vec::new();
    }
    let both: std::collections::BTreeSet<&String> = one.iter().chain(other).collect();
    both.into_iter().cloned().collect()
}

/// What a told channel asks for from now on. One that follows changes without a beginning, as its
/// route wanted, gets no beginning in their middle.
pub(super) fn extended(told: &NotifiedChannel, events: &[String]) -> Vec<String> {
    let both = joined(&told.events, events);
    let follows = asks_for(&told.events, event::UPDATED) && !asks_for(&told.events, event::OPENED);
    if !follows || !asks_for(&both, event::OPENED) {
        return both;
    }
    let later = [event::UPDATED, event::RESOLVED];
    let kept = later.into_iter().filter(|event| asks_for(&both, event));
    kept.map(str::to_owned).collect()
}
