//! Formats objectives as text and JSON.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_common::matcher::label_texts;
use vigilmon_common::uptime::report::Month;
use vigilmon_proto::v1;

use crate::commands::uptime::percent;
use crate::{format, output};

/// `month` replaces the windows.
pub(super) fn print_table(all: &[v1::Objective], month: Option<Month>) {
    let row = |objective: &v1::Objective| {
        let state = objective.state.clone().unwrap_or_default();
        [
            objective.name.clone(),
            month.map_or(objective.window.clone(), |it| it.to_string()),
            format!("{}%", objective.target),
            percent(state.uptime_percent),
            state
                .budget_remaining_seconds
                .map_or("-".to_owned(), |it| remaining(it, "")),
            percent(state.coverage_percent),
            members(&state),
        ]
    };
    let header = [
        "NAME…",
        "WINDOW",
        "TARGET",
        "UPTIME",
        "BUDGET LEFT",
        "OBSERVED",
        "MEMBERS…",
    ];
    output::wrapped_table(header, all.iter().map(row).collect());
}

/// The settings in one line.
pub(super) fn summary(objective: &v1::Objective) -> String {
    let (target, window) = (&objective.target, window(objective));
    format!("{target}% for {}, window {window}", labels(objective))
}

/// The output of `objective show`.
pub(super) fn lines(objective: &v1::Objective) -> Vec<String> {
    let state = objective.state.clone().unwrap_or_default();
    let mut lines = vec![objective.name.clone()];
    let mut add = |label: &str, value: String| lines.extend(format::wrapped_field(label, &value));
    add("Labels", labels(objective));
    add("Members", members(&state));
    add("Target", format!("{}%", objective.target));
    add("Window", window(objective));
    let Some((total, left)) = state.budget_seconds.zip(state.budget_remaining_seconds) else {
        add("Uptime", "not observed".to_owned());
        return lines;
    };
    let [since, until] = [state.since, state.until].map(|it| format::zoned_text(it.as_ref()));
    let [uptime, observed] = [state.uptime_percent, state.coverage_percent].map(percent);
    add("Period", format!("{since} to {until}"));
    add("Uptime", format!("{uptime} ({observed} observed)"));
    add(
        "Budget",
        format!("{}, {}", seconds_text(total), remaining(left, " left")),
    );
    add("Outages", state.outages.to_string());
    if !state.most_downtime.is_empty() {
        let down = |it: Option<prost_types::Duration>| {
            format::elapsed_text(format::span(it.as_ref()).unwrap_or_default())
        };
        add("Downtime", down(state.down));
        let member = |it: &v1::MemberDowntime| format!("{} ({})", it.name, down(it.down));
        add(
            "Most downtime",
            Vec::from_iter(state.most_downtime.iter().map(member)).join(", "),
        );
    }
    lines
}

pub(super) fn to_json(objective: &v1::Objective) -> Value {
    let state = objective.state.clone().unwrap_or_default();
    let seconds =
        |span: Option<prost_types::Duration>| format::seconds(format::span(span.as_ref()));
    let member =
        |it: &v1::MemberDowntime| json!({ "name": it.name, "down_seconds": seconds(it.down) });
    let coverage = |it: &v1::MemberCoverage| json!({ "name": it.name, "coverage_percent": it.coverage_percent });
    json!({
        "id": objective.id,
        "name": objective.name,
        "labels": BTreeMap::from_iter(&objective.labels),
        "target_percent": objective.target.parse::<f64>().ok(),
        "window": objective.window,
        "time_zone": objective.time_zone,
        "created_at": format::time_json(objective.create_time.as_ref()),
        "etag": objective.etag,
        "since": format::time_json(state.since.as_ref()),
        "until": format::time_json(state.until.as_ref()),
        "uptime_percent": state.uptime_percent,
        "coverage_percent": state.coverage_percent,
        "observed_seconds": seconds(state.observed),
        "down_seconds": seconds(state.down),
        "outages": state.outages,
        "maintenance_seconds": seconds(state.maintenance),
        "budget_seconds": state.budget_seconds,
        "budget_remaining_seconds": state.budget_remaining_seconds,
        "members": state.members,
        "inactive_members": state.inactive_members,
        "most_downtime": state.most_downtime.iter().map(member).collect::<Value>(),
        "least_observed": state.least_observed.as_ref().map(coverage),
    })
}

fn labels(objective: &v1::Objective) -> String {
    label_texts(&objective.labels).join(",")
}

fn window(objective: &v1::Objective) -> String {
    match objective.window.as_str() {
        "month" => format!("month ({})", objective.time_zone),
        days => days.to_owned(),
    }
}

fn members(state: &v1::ObjectiveState) -> String {
    let inactive =
        (state.inactive_members > 0).then(|| format!("{} inactive", state.inactive_members));
    let least_observed = state.least_observed.iter();
    let least_observed = least_observed.map(|it| {
        format!(
            "{} observed {}",
            it.name,
            percent(Some(it.coverage_percent))
        )
    });
    match Vec::from_iter(inactive.into_iter().chain(least_observed)).as_slice() {
        [] => state.members.to_string(),
        gaps => format!("{} ({})", state.members, gaps.join("; ")),
    }
}

/// `suffix` follows a remainder that is not negative.
fn remaining(seconds: f64, suffix: &str) -> String {
    let suffix = if seconds < 0.0 { " over" } else { suffix };
    seconds_text(seconds.abs()) + suffix
}

fn seconds_text(seconds: f64) -> String {
    format::elapsed_text(Duration::try_from_secs_f64(seconds).unwrap_or_default())
}
