//! The API layer reports problems under the keys of configuration files, such as `every`. This module
//! renames them to the keys that a REST client writes, such as `spec.interval_seconds`.

use vigilmon_common::notify::service::Service;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_proto::json::Message;
use vigilmon_proto::keys::{CHANNEL, HEARTBEAT, MATCH, MONITOR, ROUTE, SILENCE};

use super::operation::Operation;

/// Adds the problems that the API layer reported to those found while converting the request. A field
/// that could not be converted is absent from the request, so further problems with it are dropped.
pub(super) fn merge(operation: &Operation, problems: &mut Problems, reported: &Problems) {
    let mut merged = Problems::none();
    for problem in reported.as_slice() {
        let field = json_key(operation, &problem.field);
        let mut known = problems.as_slice().iter().map(|it| it.field.as_str());
        if !known.any(|known| contains(known, &field) || contains(&field, known)) {
            let renamed = Problem {
                field,
                ..problem.clone()
            };
            merged.extend(renamed.into());
        }
    }
    problems.extend(merged);
}

/// The key that holds the unique name of what an operation creates or renames.
pub(super) fn of_name(operation: &Operation) -> &'static str {
    match operation.body_message().name() {
        "Region" => "id",
        "CreateSilenceRequest" => "maintenance",
        "CreateTokenRequest" => "label",
        _ => "name",
    }
}

fn json_key(operation: &Operation, key: &str) -> String {
    if let Some((parameter, _)) = operation.path.iter().find(|(_, field)| field.name == key) {
        return (*parameter).to_owned();
    }
    let message = operation.body_message();
    match key {
        "name" => of_name(operation).to_owned(),
        _ => message.json_path(&proto_path(message, key).unwrap_or_else(|| key.to_owned())),
    }
}

/// The path of protobuf field names for a key, if it differs from the key.
pub(super) fn proto_path(message: Message, key: &str) -> Option<String> {
    match (message.name(), key) {
        ("CheckMonitorRequest", "target") => Some("spec".to_owned()),
        ("Monitor" | "CheckMonitorRequest", _) => Some(format!("spec.{}", MONITOR.api_path(key)?)),
        ("Heartbeat", _) => Some(format!("spec.{}", HEARTBEAT.api_path(key)?)),
        ("Channel", _) => {
            let (kind, setting) = key.split_once('.').unwrap_or((key, ""));
            match Service::named(kind).filter(|_| message.field(kind).is_none()) {
                Some(_) if setting.is_empty() => Some("service".to_owned()),
                Some(_) => Some(format!("service.settings.{setting}")),
                None => CHANNEL.api_path(key),
            }
        }
        ("Route", _) => ROUTE.api_path(key).or_else(|| MATCH.api_path(key)),
        ("Region", "name" | "region") => Some("id".to_owned()),
        ("SilenceDefinition", _) => SILENCE.api_path(key),
        ("CreateSilenceRequest", _) => {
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
