//! Formats routes as text and JSON. Text mentions the default scope only if `has_scopes` is set.

use serde_json::{Value, json};
use vigilmon_common::matcher::label_texts;
use vigilmon_proto::v1;

use crate::format;

/// One line of `route list`.
pub(super) fn row(route: &v1::Route, has_scopes: bool) -> [String; 4] {
    [
        route.name.clone(),
        matches(route, has_scopes),
        route.to.join(", "),
        escalation(route).join("; "),
    ]
}

/// A one-line summary of the matchers, channels and escalation.
pub(super) fn summary(route: &v1::Route, has_scopes: bool) -> String {
    let first = format!("{} → {}", matches(route, has_scopes), route.to.join(", "));
    [vec![first], escalation(route)].concat().join("; ")
}

/// The escalation steps and the reminder.
fn escalation(route: &v1::Route) -> Vec<String> {
    let remind = |after| format!("reminder after {}", format::span_text(Some(after)));
    let steps = route.then.iter().map(step);
    steps.chain(route.remind.as_ref().map(remind)).collect()
}

/// The output of `route show`.
pub(super) fn lines(route: &v1::Route, has_scopes: bool) -> Vec<String> {
    let mut lines = vec![route.name.clone()];
    let mut add_field = |label: &str, value: String| lines.push(format::field(label, &value));
    for (_, label, values) in matchers(route) {
        if !values.is_empty() {
            add_field(label, values.join(", "));
        }
    }
    if has_scopes && route.scopes.is_empty() {
        add_field("Scope", "global".to_owned());
    }
    add_field("Channels", route.to.join(", "));
    for (index, one) in route.then.iter().enumerate() {
        add_field(if index == 0 { "Escalation" } else { "" }, step(one));
    }
    if route.remind.is_some() {
        add_field(
            "Reminder",
            format!("after {}", format::span_text(route.remind.as_ref())),
        );
    }
    lines
}

pub(super) fn to_json(route: &v1::Route) -> Value {
    let labels: std::collections::BTreeMap<_, _> = route.labels.iter().collect();
    let step = |step: &v1::RouteStep| {
        json!({
            "after_seconds": format::seconds(format::span(step.after.as_ref())),
            "to": step.to,
        })
    };
    json!({
        "id": route.id,
        "name": route.name,
        "severity": severities(route),
        "labels": labels,
        "matchers": route.matchers,
        "monitors": route.monitors,
        "event": route.events,
        "scope": scopes(route),
        "to": route.to,
        "then": route.then.iter().map(step).collect::<Value>(),
        "remind_seconds": format::seconds(format::span(route.remind.as_ref())),
        "created_at": format::time_json(route.create_time.as_ref()),
        "etag": route.etag,
    })
}

fn step(step: &v1::RouteStep) -> String {
    let after = format::span_text(step.after.as_ref());
    format!("after {after} → {}", step.to.join(", "))
}

fn severities(route: &v1::Route) -> Vec<String> {
    route
        .severities
        .iter()
        .map(|&severity| format::severity(severity))
        .collect()
}

fn scopes(route: &v1::Route) -> Vec<String> {
    route
        .scopes
        .iter()
        .map(|&scope| scope_word(scope))
        .collect()
}

pub(super) fn scope_word(scope: i32) -> String {
    let scope = v1::Scope::try_from(scope).unwrap_or_default();
    format::word(scope.as_str_name(), "SCOPE_")
}

/// Each matcher: its flag name, its label in `route show`, and its values.
fn matchers(route: &v1::Route) -> [(&'static str, &'static str, Vec<String>); 5] {
    let mut labels = label_texts(&route.labels);
    labels.extend(route.matchers.iter().cloned());
    labels.sort();
    let monitor = |name: &String| match route.missing_monitors.contains(name) {
        true => format!("{name} (removed)"),
        false => name.clone(),
    };
    [
        ("severity", "Severity", severities(route)),
        ("label", "Labels", labels),
        (
            "monitor",
            "Monitors",
            route.monitors.iter().map(monitor).collect(),
        ),
        ("event", "Events", route.events.clone()),
        ("scope", "Scope", scopes(route)),
    ]
}

fn matches(route: &v1::Route, has_scopes: bool) -> String {
    let parts: Vec<String> = matchers(route)
        .into_iter()
        .filter(|(_, _, values)| !values.is_empty())
        // All labels must match, and `|` also occurs in their regular expressions.
        .map(|(name, _, values)| match name {
            "label" => format!("{name} {}", values.join(",")),
            _ => format!("{name} {}", values.join("|")),
        })
        .collect();
    if parts.is_empty() {
        let scope = if has_scopes { "global " } else { "" };
        format!("all {scope}incidents")
    } else if !route.monitors.is_empty() && route.monitors == route.missing_monitors {
        format!("nothing: {}", parts.join(", "))
    } else {
        parts.join(", ")
    }
}
