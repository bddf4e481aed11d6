//! Converts route requests to drafts, and routing explanations to responses.

use vigilmon_common::id::{ChannelId, RouteId};
use vigilmon_common::incident::Scope;
use vigilmon_common::notify::explain::{Explanation, SelectedBy, SelectedChannel, UnmatchedRoute};
use vigilmon_common::notify::route::{RouteDraft, StepDraft};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::steps::STEPS_MAX;
use vigilmon_common::notify::unrouted::Unrouted;
use vigilmon_common::problem::Problems;

use super::monitor::severity_from_wire;
use super::{duration, span};
use crate::v1;

/// The maximum number of unrouted names in a response.
const UNROUTED_NAMES_MAX: usize = 100;

/// The unrouted monitors and heartbeats for a response, or `None` if there are none.
#[must_use]
pub fn unrouted_to_wire(unrouted: &Unrouted) -> Option<v1::Unheard> {
    let names = unrouted.names.iter().take(UNROUTED_NAMES_MAX);
    (!unrouted.names.is_empty()).then(|| v1::Unheard {
        names: names.map(ToString::to_string).collect(),
        count: u32::try_from(unrouted.names.len()).unwrap_or(u32::MAX),
        remedy: unrouted.remedy.clone(),
    })
}

/// A routing explanation for a response, with channels and routes by name.
#[must_use]
pub fn explanation_to_wire(explanation: &Explanation, routing: &Routing) -> v1::RouteExplanation {
    v1::RouteExplanation {
        scope: v1::Scope::from(explanation.scope).into(),
        severity: v1::Severity::from(explanation.severity).into(),
        heard: explanation
            .selected
            .iter()
            .map(|h| recipient_to_wire(h, routing))
            .collect(),
        passed: explanation
            .passed
            .iter()
            .map(|p| skipped_route_to_wire(p, routing))
            .collect(),
        event: explanation.warning.unwrap_or_default().to_owned(),
        note: explanation.note.clone().unwrap_or_default(),
    }
}

fn recipient_to_wire(recipient: &SelectedChannel, routing: &Routing) -> v1::HeardBy {
    let channel = routing.channels.get(&recipient.channel);
    v1::HeardBy {
        channel: channel_name(recipient.channel, routing),
        after: recipient.after.map(duration),
        by: recipient
            .by
            .iter()
            .map(|by| picked_by(*by, routing))
            .collect(),
        events: recipient.events.clone(),
        held: String::new(),
        disabled: channel.and_then(|c| c.disabled.clone()).unwrap_or_default(),
    }
}

fn picked_by(by: SelectedBy, routing: &Routing) -> v1::PickedBy {
    use v1::picked_by::Picker;
    let rule = match by {
        SelectedBy::Route(route) => Picker::Route(route_name(route, routing)),
        SelectedBy::Step(route, number) => Picker::Step(v1::PickingStep {
            route: route_name(route, routing),
            number: u32::try_from(number).unwrap_or(u32::MAX),
        }),
        SelectedBy::Notify => Picker::Notify(()),
        SelectedBy::Default => Picker::DefaultRule(()),
        SelectedBy::Rotation(rotation) => Picker::Rotation(channel_name(rotation, routing)),
    };
    v1::PickedBy { picker: Some(rule) }
}

fn skipped_route_to_wire(skipped: &UnmatchedRoute, routing: &Routing) -> v1::PassedRoute {
    let mismatches = skipped
        .mismatches
        .iter()
        .map(|mismatches| v1::PassedBecause {
            matcher: mismatches.matcher.to_owned(),
            text: mismatches.text.clone(),
        });
    v1::PassedRoute {
        route: route_name(skipped.route, routing),
        because: mismatches.collect(),
    }
}

pub(super) fn channel_name(id: ChannelId, routing: &Routing) -> String {
    let channel = routing.channels.get(&id);
    channel.map_or_else(|| id.to_string(), |c| c.name.to_string())
}

fn route_name(id: RouteId, routing: &Routing) -> String {
    let route = routing.routes.get(&id);
    route.map_or_else(|| id.to_string(), |r| r.name.to_string())
}

/// Applies an update with a field mask to a stored route.
///
/// # Errors
/// The mask contains an unknown field.
pub fn updated(
    stored: &v1::Route,
    update: &v1::Route,
    mask: &[String],
) -> Result<v1::Route, Problems> {
    const FIELDS: &[&str] = &[
        "name",
        "severities",
        "labels",
        "matchers",
        "monitors",
        "events",
        "scopes",
        "to",
        "then",
        "remind",
    ];
    let mut merged = super::mask::merge_flat(
        ("vigilmon.v1.Route", FIELDS),
        stored,
        (&update.name, update),
        mask,
    )?;
    // Older clients never set the field.
    if mask.is_empty() && update.matchers.is_empty() {
        merged.matchers.clone_from(&stored.matchers);
    }
    Ok(merged)
}

impl v1::Route {
    /// Replaces empty `matchers` with an empty string, which clears the stored ones. For callers that
    /// specify the complete route.
    pub fn make_matchers_explicit(&mut self) {
        if self.matchers.is_empty() {
            self.matchers.push(String::new());
        }
    }
}

/// Converts a route to a draft, and adds conversion errors to `problems`.
#[must_use]
pub fn draft_from_wire(wire: v1::Route, problems: &mut Problems) -> RouteDraft {
    let severity = severities(&wire.severities, problems);
    let mut scopes = Vec::new();
    for one in &wire.scopes {
        match v1::Scope::try_from(*one)
            .ok()
            .and_then(|scope| Scope::try_from(scope).ok())
        {
            Some(scope) => scopes.push(scope.to_string()),
            None => {
                let message = format!("this version does not support the value {one}");
                problems.add("scope", message, "use global or regional");
            }
        }
    }
    let then = steps(wire.then, problems);
    RouteDraft {
        name: wire.name,
        severity,
        labels: wire.labels.into_iter().collect(),
        matchers: wire.matchers,
        monitors: wire.monitors,
        events: wire.events,
        scopes,
        to: wire.to,
        then,
        remind: wire.remind.as_ref().and_then(span),
    }
}

pub(super) fn severities(wire: &[i32], problems: &mut Problems) -> Vec<String> {
    let mut severity = Vec::new();
    for one in wire {
        match severity_from_wire("severity", *one, problems) {
            Some(word) => severity.push(word),
            None if *one == 0 => problems.add("severity", "contains an empty value", "remove it"),
            None => {}
        }
    }
    severity
}

fn steps(wire: Vec<v1::RouteStep>, problems: &mut Problems) -> Vec<StepDraft> {
    // Validation rejects too many steps as a whole.
    let is_too_long = wire.len() > STEPS_MAX;
    let mut step = |step: v1::RouteStep| {
        let after = step.after.as_ref().and_then(span);
        if after.is_none() && !is_too_long {
            problems.add(
                "then",
                "an escalation step has no delay",
                "specify `after`, such as 5m",
            );
        }
        StepDraft {
            after: after.unwrap_or_default(),
            to: step.to,
        }
    };
    wire.into_iter().map(&mut step).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_matchers_keep_the_stored_ones_unless_the_mask_lists_them() {
        let stored = v1::Route {
            matchers: vec!["team!=shop".to_owned()],
            ..v1::Route::default()
        };
        let mut update = v1::Route::default();
        let matchers = |update: &v1::Route, mask: &[String]| {
            updated(&stored, update, mask).unwrap().matchers.concat()
        };
        assert_eq!(matchers(&update, &[]), "team!=shop");
        assert_eq!(matchers(&update, &["labels".to_owned()]), "team!=shop");
        assert_eq!(matchers(&update, &["matchers".to_owned()]), "");
        update.make_matchers_explicit();
        assert_eq!(matchers(&update, &[]), "");
    }
}
