//! `vigilmon route explain`: prints which channels are notified, and why.

use std::collections::HashMap;

use serde_json::{Value, json};
use vigilmon_proto::v1;
use vigilmon_proto::v1::picked_by::Picker;

use super::ExplainArgs;
use super::show::scope_word;
use crate::client::Client;
use crate::commands::silence::Silences;
use crate::commands::{channel, dependencies};
use crate::failure::{Failure, exit};
use crate::output::{self, Format};
use crate::{flags, format};

/// Returns the exit code.
pub(super) async fn run(
    args: &ExplainArgs,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let monitor = args.monitor.as_deref().unwrap_or_default();
    let response = fetch(monitor, flags::labels(&args.label)?, client).await?;
    let silences = match &args.monitor {
        Some(monitor) => Silences::of(monitor, client).await?,
        None => Silences(response.alert_silences.clone()),
    };
    match format {
        Format::Table => {
            let calls = omitted_calls(&response, client).await?;
            output::lines(&[lines(&response), calls, silences.lines()].concat());
        }
        format => output::data(format, &silences.added_to(to_json(&response))),
    }
    Ok(exit::DONE)
}

pub(super) async fn fetch(
    monitor: &str,
    labels: HashMap<String, String>,
    client: &Client,
) -> Result<v1::ExplainResponse, Failure> {
    let request = v1::ExplainRequest {
        project: client.project.clone(),
        monitor: monitor.to_owned(),
        labels,
    };
    Ok(client.routes().explain(request).await?.into_inner())
}

/// Explains why the project's call channels are missing for a monitor that is not critical.
async fn omitted_calls(
    response: &v1::ExplainResponse,
    client: &Client,
) -> Result<Vec<String>, Failure> {
    let mut scopes = response.explanations.iter();
    if scopes.all(|it| it.severity() == v1::Severity::Critical) {
        return Ok(Vec::new());
    }
    let channels = channel::all(client).await?;
    let calls = channels.iter().filter(|it| channel::is_call(it));
    let line = |it: &v1::Channel| format!("{} calls only for critical incidents", it.name);
    let mut lines: Vec<String> = calls.map(line).collect();
    if !lines.is_empty() {
        lines.insert(0, String::new());
    }
    Ok(lines)
}

fn lines(response: &v1::ExplainResponse) -> Vec<String> {
    let mut lines = Vec::new();
    let has_one_scope = response.explanations.len() == 1;
    for one in response.explanations.iter().chain(&response.warnings) {
        if !lines.is_empty() {
            lines.push(String::new());
        }
        let (scope, severity) = (scope_word(one.scope), format::severity(one.severity));
        lines.push(match one.event.as_str() {
            "" if has_one_scope => format!("incidents of {} ({severity})", response.monitor),
            "" => format!("{scope} incidents of {} ({severity})", response.monitor),
            event => format!("{event} events of {} ({severity})", response.monitor),
        });
        if !one.note.is_empty() {
            lines.extend(format::wrapped("  ", &one.note));
        } else if one.heard.is_empty() {
            lines.push("  no channel is notified".to_owned());
            if !one.event.is_empty() {
                lines.push("  call, PagerDuty and Jira channels receive no warnings".to_owned());
            }
        }
        let names = one
            .heard
            .iter()
            .map(|notified| output::columns(&notified.channel));
        let width = names.max().unwrap_or(0);
        for notified in &one.heard {
            let channel = &notified.channel;
            let padding = " ".repeat(width - output::columns(channel));
            lines.push(format!(
                "  {:<12} {channel}{padding}  {}",
                delay_text(notified),
                reason_text(notified)
            ));
            if !notified.held.is_empty() {
                lines.push(format!("{:15}{}", "", notified.held));
            }
        }
        for unmatched in &one.passed {
            lines.push(format!("  route {} does not match", unmatched.route));
            let because = unmatched.because.iter();
            lines.extend(because.map(|b| format!("    {}: {}", b.matcher, b.text)));
        }
    }
    lines.extend(dependencies::routing_lines(response));
    lines
}

fn delay_text(notified: &v1::HeardBy) -> String {
    match &notified.after {
        None => "immediately".to_owned(),
        after => format!("after {}", format::span_text(after.as_ref())),
    }
}

fn reason_text(notified: &v1::HeardBy) -> String {
    let by: Vec<String> = notified.by.iter().filter_map(picker).collect();
    let mut text = by.join(", ");
    if !notified.events.is_empty() {
        text.push_str(&format!("; event filter: {}", notified.events.join(", ")));
    }
    if notified.after.is_some() {
        text.push_str("; unless acknowledged");
    }
    if !notified.disabled.is_empty() {
        text.push_str(&format!("; the channel is disabled: {}", notified.disabled));
    }
    text
}

fn picker(by: &v1::PickedBy) -> Option<String> {
    let text = match by.picker.as_ref()? {
        Picker::Route(route) => format!("route {route}"),
        Picker::Step(step) => format!("route {}, step {}", step.route, step.number),
        Picker::Notify(()) => "the monitor's notify setting".to_owned(),
        Picker::DefaultRule(()) => {
            "default routing (no route to a channel, no notify setting)".to_owned()
        }
        Picker::Rotation(rotation) => format!("on call for {rotation}"),
    };
    Some(text)
}

fn to_json(response: &v1::ExplainResponse) -> Value {
    let by = |by: &v1::PickedBy| match by.picker.as_ref() {
        Some(Picker::Route(route)) => json!({ "route": route }),
        Some(Picker::Step(step)) => json!({ "route": step.route, "step": step.number }),
        Some(Picker::Notify(())) => json!({ "notify": true }),
        Some(Picker::DefaultRule(())) => json!({ "default": true }),
        Some(Picker::Rotation(rotation)) => json!({ "rotation": rotation }),
        None => Value::Null,
    };
    let notified = |notified: &v1::HeardBy| {
        json!({
            "channel": notified.channel,
            "after_seconds": format::seconds(format::span(notified.after.as_ref())),
            "by": notified.by.iter().map(by).collect::<Value>(),
            "event": notified.events,
            "held": format::text(&notified.held),
            "disabled": format::text(&notified.disabled),
        })
    };
    let unmatched = |unmatched: &v1::PassedRoute| {
        let because = unmatched.because.iter();
        let because = because.map(|b| json!({ "matcher": b.matcher, "text": b.text }));
        json!({ "route": unmatched.route, "because": because.collect::<Value>() })
    };
    let one = |one: &v1::RouteExplanation| {
        json!({
            "scope": scope_word(one.scope),
            "severity": format::severity(one.severity),
            "event": format::text(&one.event),
            "note": format::text(&one.note),
            "heard": one.heard.iter().map(notified).collect::<Value>(),
            "passed": one.passed.iter().map(unmatched).collect::<Value>(),
        })
    };
    json!({
        "monitor": response.monitor,
        "ancestors": response.ancestors,
        "down_ancestors": dependencies::ancestors_json(&response.down_ancestors),
        "scopes": response.explanations.iter().map(one).collect::<Value>(),
        "warnings": response.warnings.iter().map(one).collect::<Value>(),
    })
}
