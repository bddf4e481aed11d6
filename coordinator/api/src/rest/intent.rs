//! Keys that the JSON mapping would accept and ignore, although the caller means to change something.
//!
//! Each is rewritten to a key that has the effect, or rejected. A body with an `id` is a response that
//! was sent back. Its output-only keys and its paused state may be out of date, so they are ignored.

use serde_json::{Map, Value, json};
use vigilmon_common::heartbeat::Schedule;
use vigilmon_common::problem::Problems;
use vigilmon_proto::json::{Field, Message};

use super::hosted::{IS_ACTIVE, OUTPUT_ONLY, message};
use super::operation::{Body, Operation};
use super::request::Input;
use super::routes::Verb;
use crate::api::Viewer;

type Object = Map<String, Value>;

const PAUSED: &str = "paused";

pub(super) fn rewrite(operation: &Operation, body: &mut Value, problems: &mut Problems) {
    let Some(body) = body.as_object_mut() else {
        return;
    };
    if let (Verb::Patch, Body::Resource(_, resource)) = (operation.route.verb, &operation.body) {
        reject_without_effect(*resource, body, problems);
    }
    match operation.route.operation_id {
        "createMonitor" | "updateMonitor" => {
            if let Some(paused) = take_paused(body, problems) {
                body.insert(IS_ACTIVE.to_owned(), Value::Bool(!paused));
            }
        }
        "createHeartbeat" | "updateHeartbeat" => {
            if let Some(paused) = take_paused(body, problems)
                && let Value::Object(spec) = body.entry("spec").or_insert_with(|| json!({}))
            {
                spec.insert(PAUSED.to_owned(), Value::Bool(paused));
            }
        }
        "updateSettings" => reset_null_settings(body, problems),
        _ => {}
    }
}

/// Rejects an empty object for a check type or schedule other than the stored one. It adds no path to
/// the update mask, so the type would not change.
pub(super) fn reject_empty_type(
    operation: &Operation,
    viewer: &Viewer,
    input: &Input,
    problems: &mut Problems,
) {
    let [reference] = &input.path[..] else {
        return;
    };
    let spec = &input.body["spec"];
    let is_empty = |value: &Value| value.as_object().is_some_and(Object::is_empty);
    let mut reject = |path: &str| {
        let remedy = "specify the required keys of the new type, or remove this key";
        problems.add(format!("spec.{path}"), "cannot be empty", remedy);
    };
    match operation.route.operation_id {
        "updateMonitor" => {
            let resources = viewer.resources();
            let Some(stored) = resources.monitor(reference) else {
                return;
            };
            let kind = stored.spec.kind.as_str();
            let other = if kind == "http" { "check" } else { "http" };
            if is_empty(&spec[other]) {
                reject(other);
            }
            for field in message("CheckKind").fields() {
                if field.json_name != kind && is_empty(&spec["check"][field.json_name]) {
                    reject(&format!("check.{}", field.json_name));
                }
            }
        }
        "updateHeartbeat" if is_empty(&spec["cron"]) => {
            let stored = viewer.heartbeat(reference);
            if stored.is_ok_and(|it| matches!(it.spec.schedule, Schedule::Every(_))) {
                reject("cron");
            }
        }
        _ => {}
    }
}

fn is_set(value: Option<&Value>) -> bool {
    value.is_some_and(|value| !value.is_null())
}

/// Removes `paused`, and returns the state that it requests unless another key takes precedence.
/// Some clients send `null` for every unset key, so it keeps the state.
fn take_paused(body: &mut Object, problems: &mut Problems) -> Option<bool> {
    let value = body.remove(PAUSED).filter(|value| !value.is_null())?;
    let paused = value.as_bool();
    if paused.is_none() {
        problems.add(PAUSED, "must be true or false", "");
    }
    let in_spec = body.get("spec").and_then(|spec| spec.get(PAUSED));
    let overriding = [body.get("id"), body.get(IS_ACTIVE), in_spec];
    paused.filter(|_| !overriding.into_iter().any(is_set))
}

/// Rejects the keys that cannot be changed, if the body has no setting that can. Next to a setting
/// they are ignored, because the body may be a response from which some keys were removed.
fn reject_without_effect(resource: Message, body: &Object, problems: &mut Problems) {
    let is_output_only = |key: &str| {
        resource.field(key).is_some_and(Field::is_output_only)
            || (resource.name() == "Monitor" && OUTPUT_ONLY.contains(&key))
    };
    let keys = body.keys().map(String::as_str);
    let keys = keys.filter(|key| !["name", "etag", "project"].contains(key));
    let keys: Vec<&str> = keys.collect();
    if is_set(body.get("id")) || !keys.iter().copied().all(is_output_only) {
        return;
    }
    for key in keys.into_iter().filter(|key| is_set(body.get(*key))) {
        problems.add(key, "is output-only", remedy(resource.name(), key));
    }
    // The other resources always reject an empty name.
    let is_empty = |name: &Value| name.is_null() || name == "";
    if resource.field("spec").is_some() && body.get("name").is_some_and(is_empty) {
        problems.add("name", "cannot be empty", "specify the new name");
    }
}

fn remedy(resource: &str, key: &str) -> &'static str {
    match (resource, key) {
        ("Monitor", "target" | "kind") => "set `spec.http` or `spec.check`",
        (_, "state" | "current_status") => "to pause or resume, set `paused`",
        (_, "slug") => "it follows `name`",
        (_, "ping_url") => "set `spec.token`",
        ("Channel", "target") => "send the settings of the channel's type, such as `webhook`",
        (_, "disabled") => "any update enables a channel, and a silence holds its notifications",
        (_, "url") => "set `name` or `host`",
        (_, "posts") => "use `POST /api/v1/status-pages/{ref}/posts`",
        _ => "remove it",
    }
}

/// `UpdateSettings` has no update mask, so null would mean absent.
fn reset_null_settings(body: &mut Object, problems: &mut Problems) {
    for (key, value) in body.iter_mut().filter(|(_, value)| value.is_null()) {
        match key.as_str() {
            "public_url" | "smtp_url" | "smtp_from" => *value = json!(""),
            "sign_up" => *value = Value::Bool(false),
            // Its default depends on the listen address, and storing that value would outlast it.
            "private_networks" => problems.add(key.as_str(), "cannot be null", "use true or false"),
            _ => {}
        }
    }
}
