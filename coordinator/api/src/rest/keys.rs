//! The API layer reports problems under the keys of configuration files, such as `every`. This module
//! renames them to the keys that a REST client writes, such as `spec.interval_seconds`.

use std::sync::LazyLock;

use serde_json::Value;
use vigilmon_common::notify::service::Service;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_proto::json::{Hook, Message};
use vigilmon_proto::keys::{CHANNEL, HEARTBEAT, MATCH, MONITOR, OBJECTIVE, ROUTE, SILENCE};

use super::error::PROBLEMS_MAX;
use super::operation::Operation;
use super::{hints, hosted};

const CHANNEL_TYPES: &str = "specify `webhook`, `email`, `slack`, `discord`, `rotation` or `service`, such as \
                             \"service\": {\"name\": \"ntfy\", \"settings\": {\"url\": URL}}";
const WHOLE_CHANNEL_TYPE: &str = "a channel's type is replaced as a whole, so send all of its keys, \
                                  with \"…\" for each stored secret that you want to keep";

/// Writes the problems of a plan as `config/apply` reports them.
pub(super) static PLAN_HOOKS: LazyLock<[Hook; 1]> = LazyLock::new(|| {
    [Hook {
        message: hosted::message("ConfigProblem"),
        replaces: &["field", "remedy"],
        write: |problem, members| {
            members.string(
                "field",
                &json_key(hosted::message("PlanRequest"), problem.str(1)),
            );
            members.string("remedy", &hints::remedy(problem.str(3)));
        },
    }]
});

/// Adds the problems that the API layer reported to those found while converting `body`. A value that
/// could not be converted is absent from the request, so problems that can follow from that are dropped.
pub(super) fn merge(
    operation: &Operation,
    body: &Value,
    problems: &mut Problems,
    reported: &Problems,
) {
    let known = problems.clone();
    for problem in reported.as_slice().iter().take(PROBLEMS_MAX) {
        let problem = renamed(operation, body, problem.clone());
        let field = &problem.field;
        let has_valid_element = match value_at(body, field) {
            Some(Value::Array(items)) => items.iter().any(Value::is_string),
            Some(Value::Object(map)) if field.ends_with("labels") => {
                map.values().any(Value::is_string)
            }
            _ => false,
        };
        let is_cause = |known: &Problem| {
            contains(&known.field, field) || (contains(field, &known.field) && !has_valid_element)
        };
        if !known.as_slice().iter().any(is_cause) {
            problems.extend(problem.into());
        }
    }
}

fn renamed(operation: &Operation, body: &Value, mut problem: Problem) -> Problem {
    if problem.field.rsplit('.').next() == Some("kind") && problem.remedy.starts_with("use one of")
    {
        CHANNEL_TYPES.clone_into(&mut problem.remedy);
    }
    let parameter = operation
        .path
        .iter()
        .find(|(_, it)| it.name == problem.field);
    problem.field = match parameter {
        Some((name, _)) => (*name).to_owned(),
        None => json_key(operation.body_message(), &problem.field),
    };
    if value_at(body, &problem.field).is_none_or(Value::is_null) {
        let is_in_type = problem.field.contains('.') && !problem.field.starts_with("report.");
        if operation.route.operation_id == "updateChannel" && is_in_type {
            "is required".clone_into(&mut problem.message);
            WHOLE_CHANNEL_TYPE.clone_into(&mut problem.remedy);
        } else if problem.field == "spec.http" && body["spec"]["check"].is_object() {
            "spec.check".clone_into(&mut problem.field);
        }
    }
    problem
}

fn value_at<'a>(body: &'a Value, key: &str) -> Option<&'a Value> {
    body.pointer(&format!(
        "/{}",
        key.replace(['.', '['], "/").replace(']', "")
    ))
}

pub(super) fn json_key(message: Message, key: &str) -> String {
    match proto_path(message, key).as_deref().unwrap_or(key) {
        "" => "body".to_owned(),
        path => message.json_path(path),
    }
}

/// The path of protobuf field names for a key, if it differs from the key.
pub(super) fn proto_path(message: Message, key: &str) -> Option<String> {
    match (message.name(), key) {
        ("Monitor" | "Heartbeat", "name") => None,
        ("CheckMonitorRequest", "target") => Some("spec".to_owned()),
        ("Monitor" | "CheckMonitorRequest", _) => Some(format!("spec.{}", MONITOR.api_path(key)?)),
        ("Heartbeat", _) => Some(format!("spec.{}", HEARTBEAT.api_path(key)?)),
        ("Channel", "kind") => Some(String::new()),
        ("Channel", _) => {
            let (kind, setting) = key.split_once('.').unwrap_or((key, ""));
            match Service::named(kind).filter(|_| message.field(kind).is_none()) {
                Some(_) if setting.is_empty() => Some("service".to_owned()),
                Some(_) => Some(format!("service.settings.{setting}")),
                None => CHANNEL.api_path(key),
            }
        }
        ("Objective", _) => OBJECTIVE.api_path(key),
        ("Route", _) => ROUTE.api_path(key).or_else(|| MATCH.api_path(key)),
        ("Region" | "CreateRegionRequest", "name" | "region") => Some("id".to_owned()),
        ("CreateSilenceRequest", "name") => Some("maintenance".to_owned()),
        ("CreateTokenRequest", "name") => Some("label".to_owned()),
        ("SilenceDefinition", _) => SILENCE.api_path(key),
        ("CreateSilenceRequest" | "UpdateSilenceRequest", _) => {
            let path = SILENCE.api_path(key)?;
            let is_matcher = message.field(&path).is_none();
            Some(format!("{}{path}", if is_matcher { "match." } else { "" }))
        }
        ("PlanRequest" | "ApplyRequest", _) => {
            let (entry, below) = key.split_once('.').unwrap_or((key, ""));
            let list = entry.split('[').next()?;
            let resource = Message::find("Configuration")?.field(list)?.message()?;
            let below = proto_path(resource, below).unwrap_or_else(|| below.to_owned());
            let path = format!("configuration.{entry}.{below}");
            Some(path.trim_end_matches('.').to_owned())
        }
        _ => None,
    }
}

/// Whether `inner` is the key `outer` or a key below it.
fn contains(outer: &str, inner: &str) -> bool {
    let rest = inner.strip_prefix(outer);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}
