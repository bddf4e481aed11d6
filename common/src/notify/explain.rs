//! Explains which channels would be notified of a monitor's incidents, and why other routes do not
//! match.
//!
//! It uses the same matching as real notifications ([`crate::notify::matching`]), so the two cannot
//! disagree.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::{ChannelId, RouteId};
use vigilmon_model::matcher::Matcher;
use vigilmon_model::monitor::{Kind, Monitor, MonitorSpec, Severity};
use vigilmon_model::time::Time;

use crate::heartbeat::Heartbeat;
use crate::incident::{Incident, Scope};
use crate::incoming::Alert;
use crate::notify::channel::{Route, event};
use crate::notify::exclusion::{excluding_route, is_omitted};
use crate::notify::matching::{
    MatchInput, MatchSubject, Mismatch, SelectionRule, includes_event, joined, mismatches,
    select_channels, silenced,
};
use crate::notify::routing::Routing;
use crate::notify::{steps, system, warnings};

/// The routing of a monitor's incidents of one scope, or of one type of warning.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Explanation {
    pub scope: Scope,
    pub severity: Severity,
    /// The route event name of the warning. `None` for incidents.
    pub warning: Option<&'static str>,
    /// The notified channels: immediate ones first, then escalations by delay.
    pub selected: Vec<SelectedChannel>,
    /// The routes that do not match, sorted by name.
    pub passed: Vec<UnmatchedRoute>,
    /// What happens if no channel is selected for the opening, if that needs an explanation.
    pub note: Option<String>,
}

impl Explanation {
    /// The channels that an ancestor's outage holds. It notifies `channels` and escalates to
    /// `escalation`, as in [`crate::notify::dependencies::Outage`].
    #[must_use]
    pub fn held_by(
        &self,
        channels: &BTreeSet<ChannelId>,
        escalation: &BTreeSet<ChannelId>,
    ) -> Vec<ChannelId> {
        let held = self.selected.iter().filter(|notified| {
            channels.contains(&notified.channel)
                || (notified.after.is_some() && escalation.contains(&notified.channel))
        });
        held.map(|notified| notified.channel).collect()
    }
}

/// A channel that would be notified.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SelectedChannel {
    pub channel: ChannelId,
    /// The escalation delay. `None` if the channel is notified immediately.
    pub after: Option<Duration>,
    /// The rules that select the channel.
    pub by: Vec<SelectedBy>,
    /// The event filter of the rules. Empty means all.
    pub events: Vec<String>,
}

/// The rule that selects a channel.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SelectedBy {
    Route(RouteId),
    /// An escalation step of a route, numbered from 1.
    Step(RouteId, usize),
    /// The monitor's own `notify`.
    Notify,
    /// Default routing, which applies without routes and `notify`.
    Default,
    /// The preceding rules select the channel because it is on duty in this rotation.
    Rotation(ChannelId),
}

/// A route that does not match.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UnmatchedRoute {
    pub route: RouteId,
    /// One entry for each failed matcher.
    pub mismatches: Vec<MismatchReason>,
}

/// The reason why a route does not match.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MismatchReason {
    /// The name of the matcher's flag.
    pub matcher: &'static str,
    /// The expected and actual values.
    pub text: String,
}

/// Explains a monitor's global incidents, then its regional ones if it can have any.
#[must_use]
pub fn explain(monitor: &Monitor, routing: &Routing) -> Vec<Explanation> {
    let mut scopes = vec![(Scope::Global, monitor.spec.severity)];
    if monitor.spec.has_regional_incidents() {
        scopes.push((Scope::Regional, monitor.spec.severity.lower()));
    }
    let about = MatchSubject::Monitor {
        name: monitor.spec.name.as_str(),
        labels: &monitor.spec.labels,
    };
    let cases = scopes.into_iter().map(|(scope, severity)| MatchInput {
        severity,
        scope,
        subject: about,
        warning: None,
    });
    let of = |input| of_input(&input, &monitor.spec.notify, routing);
    cases.map(of).collect()
}

/// Explains the warnings that a monitor can raise: about being degraded, and about the expiry of its
/// certificate or domain.
#[must_use]
pub fn explain_warnings(monitor: &Monitor, routing: &Routing) -> Vec<Explanation> {
    let spec = &monitor.spec;
    // Most monitors can fail intermittently, so that alone is explained only if a route singles it out.
    let mut events = routing.routes.values().flat_map(|it| &it.events);
    let is_routed = can_fail_intermittently(spec) && events.any(|it| it == event::DEGRADED);
    let degraded = (spec.has_degraded_warnings() || is_routed).then_some(event::DEGRADED);
    let is_domain = spec.kind.domain().is_some();
    let expiring = spec
        .has_expiry_warnings()
        .then(|| warnings::expiry_event(is_domain));
    let of = |word| {
        let input = MatchInput {
            warning: Some(word),
            ..MatchInput::outage(&spec.name, &spec.labels, spec.severity.lower())
        };
        let mut explanation = of_input(&input, &spec.notify, routing);
        for mut notified in immediate_channels(
            warnings::outage_routes(&input, spec.severity, routing),
            routing,
        ) {
            explanation
                .passed
                .retain(|it| !notified.by.contains(&SelectedBy::Route(it.route)));
            if !routing.expand(&spec.notify).contains(&notified.channel) {
                add_rotations(&mut notified, &[], routing);
                explanation.selected.push(SelectedChannel {
                    events: Vec::new(),
                    ..notified
                });
                explanation.note = None;
            }
        }
        explanation
    };
    degraded.into_iter().chain(expiring).map(of).collect()
}

/// Whether the failures of a monitor can count toward that warning, which requires a TCP connection.
fn can_fail_intermittently(spec: &MonitorSpec) -> bool {
    !spec.invert
        && !matches!(
            spec.kind,
            Kind::Ping(_) | Kind::Udp(_) | Kind::Script(_) | Kind::Domain(_)
        )
}

/// Explains a heartbeat's incidents: all of them are global.
#[must_use]
pub fn explain_heartbeat(heartbeat: &Heartbeat, routing: &Routing) -> Vec<Explanation> {
    let spec = &heartbeat.spec;
    let input = MatchInput::outage(&spec.name, &spec.labels, spec.severity);
    vec![of_input(&input, &spec.notify, routing)]
}

/// The alert that a sender's `labels` would open, and its routing.
#[must_use]
pub fn explain_alert(
    labels: &BTreeMap<String, String>,
    routing: &Routing,
    now: Time,
) -> (Alert, Explanation) {
    let alert = Alert::with_labels(labels);
    let input = MatchInput::alert(&alert.details.labels, alert.severity);
    let mut explanation = of_input(&input, &[], routing);
    if is_omitted(&input, routing) {
        let recipients = system::expected_recipients(Severity::Critical, routing);
        let channels = recipients.iter().filter_map(|id| routing.channels.get(id));
        let names = BTreeSet::from_iter(channels.map(|it| it.name.as_str()));
        let names = match names.is_empty() {
            true => "no channel".to_owned(),
            false => Vec::from_iter(names).join(", "),
        };
        let delay = silenced(&input, None, routing, now).map_or("", |_| " after its silence");
        explanation.note = Some(format!(
            "a system incident would report this alert{delay} to {names} (once for each kind of \
             alert, and at most every ten minutes)"
        ));
    }
    (alert, explanation)
}

/// Explains one incident by the current routes. `notify` is its monitor's own list.
#[must_use]
pub fn explain_incident(
    incident: &Incident,
    notify: &[ChannelId],
    routing: &Routing,
) -> Explanation {
    of_input(&MatchInput::of(incident), notify, routing)
}

fn of_input(input: &MatchInput<'_>, notify: &[ChannelId], routing: &Routing) -> Explanation {
    let mut notified = immediate_channels(select_channels(input, notify, routing), routing);
    if input.warning.is_none() {
        notified.extend(escalation_channels(input, &notified, routing));
    }
    for selected in &mut notified {
        add_rotations(selected, notify, routing);
    }
    let mut routes: Vec<&Route> = routing.routes.values().collect();
    routes.sort_by(|a, b| a.name.cmp(&b.name));
    let unmatched = routes.into_iter().filter_map(|route| {
        let mismatches: Vec<MismatchReason> = mismatches(route, input)
            .map(|mismatch| describe_mismatch(route, input, mismatch))
            .collect();
        (!mismatches.is_empty()).then_some(UnmatchedRoute {
            route: route.id,
            mismatches,
        })
    });
    Explanation {
        scope: input.scope,
        severity: input.severity,
        warning: input.warning,
        passed: unmatched.collect(),
        selected: notified,
        note: excluding_route(input, notify, routing)
            .map(|route| format!("route {} notifies nobody", route.name)),
    }
}

/// Adds the rotations through which its rules select a channel.
fn add_rotations(selected: &mut SelectedChannel, notify: &[ChannelId], routing: &Routing) {
    if !routing.is_on_duty(selected.channel) {
        return;
    }
    let listed = |by: &SelectedBy| match *by {
        SelectedBy::Route(id) => Some(routing.routes.get(&id)?.to.clone()),
        SelectedBy::Step(id, number) => {
            let step = routing.routes.get(&id)?.then.get(number.checked_sub(1)?)?;
            Some(step.to.clone())
        }
        SelectedBy::Notify => Some(notify.to_vec()),
        SelectedBy::Default => Some(routing.rotations().map(|(id, _)| id).collect()),
        SelectedBy::Rotation(_) => None,
    };
    let listed: Vec<ChannelId> = selected.by.iter().filter_map(listed).flatten().collect();
    let rotations = BTreeSet::from_iter(routing.rotations_with(&listed, selected.channel));
    selected
        .by
        .extend(rotations.into_iter().map(SelectedBy::Rotation));
}

fn immediate_channels(
    selections: Vec<(ChannelId, SelectionRule<'_>)>,
    routing: &Routing,
) -> Vec<SelectedChannel> {
    let mut notified: Vec<SelectedChannel> = Vec::new();
    for (channel, rule) in selections {
        if !routing.channels.contains_key(&channel) {
            continue;
        }
        let by = match rule {
            SelectionRule::Route(route) => SelectedBy::Route(route.id),
            SelectionRule::Notify => SelectedBy::Notify,
            SelectionRule::Default => SelectedBy::Default,
        };
        match notified.iter_mut().find(|h| h.channel == channel) {
            Some(known) => {
                known.by.push(by);
                known.events = joined(&known.events, rule.events());
            }
            None => notified.push(SelectedChannel {
                channel,
                after: None,
                by: vec![by],
                events: rule.events().to_vec(),
            }),
        }
    }
    notified
}

fn escalation_channels(
    input: &MatchInput<'_>,
    immediate: &[SelectedChannel],
    routing: &Routing,
) -> Vec<SelectedChannel> {
    let is_notified = |channel| {
        let mut notified = immediate.iter().filter(|h| h.channel == channel);
        notified.any(|h| notifies_before_resolution(&h.events))
    };
    let merged = steps::earliest(input, routing, is_notified);
    let mut later: Vec<SelectedChannel> = merged
        .into_iter()
        .map(|(channel, merged)| SelectedChannel {
            channel,
            after: Some(merged.first.after),
            by: vec![SelectedBy::Step(merged.first.route.id, merged.first.number)],
            events: merged.events,
        })
        .collect();
    later.sort_by_key(|notified| notified.after);
    later
}

/// Whether this event filter notifies a channel before the resolution. Escalation skips such
/// channels.
fn notifies_before_resolution(events: &[String]) -> bool {
    includes_event(events, event::OPENED) || includes_event(events, event::UPDATED)
}

fn describe_mismatch(
    route: &Route,
    input: &MatchInput<'_>,
    mismatch: Mismatch<'_>,
) -> MismatchReason {
    let (matcher, text) = match mismatch {
        Mismatch::Event => {
            let is_system = route.events.iter().all(|word| word == event::SYSTEM);
            let text = match is_system {
                true => "matches only system incidents".to_owned(),
                false => format!("matches only these events: {}", list(&route.events)),
            };
            ("event", text)
        }
        Mismatch::Scope => {
            let merged = match route.scopes.as_slice() {
                [] => Scope::Global.to_string(),
                scopes => list(scopes),
            };
            (
                "scope",
                format!("matches only {merged} (not {})", input.scope),
            )
        }
        Mismatch::Severity => {
            let merged = list(&route.severity);
            let text = format!("matches only {merged} (not {})", input.severity);
            ("severity", text)
        }
        Mismatch::Monitor => ("monitor", format!("matches only {}", list(&route.monitors))),
        Mismatch::Label(required) => {
            let key = &required.key;
            let has = match input.subject {
                MatchSubject::Monitor { name, labels } => {
                    let noun = if name.is_empty() { "alert" } else { "monitor" };
                    match labels.get(key) {
                        Some(value) => format!("the {noun} has {}", Matcher::equal(key, value)),
                        None => format!("the {noun} has no {key} label"),
                    }
                }
                MatchSubject::System => "system incidents have no labels".to_owned(),
            };
            ("label", format!("requires {required}, but {has}"))
        }
    };
    MismatchReason { matcher, text }
}

fn list<T: ToString>(of: &[T]) -> String {
    let words: Vec<String> = of.iter().map(ToString::to_string).collect();
    words.join(", ")
}

#[cfg(test)]
mod tests;
