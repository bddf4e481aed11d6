//! The integration events API of Jira Service Management.

use serde_json::{Value, json};

use super::{Received, Response, has_up_to};

pub const KEY: &str = "canary5f1c-0000-4000-8000-000000000000";
/// The path of the API's base URL.
pub const BASE: &str = "/jsm/ops/integration";

#[must_use]
pub fn respond(request: &Received, _: &[Received]) -> Response {
    let path = request.path().strip_prefix(BASE).unwrap_or_default();
    let segments: Vec<&str> = path.split('/').collect();
    let limits: &[(&str, usize)] = match (request.method.as_str(), &segments[..]) {
        ("POST", ["", "v2", "alerts"]) => &[
            ("message", 130),
            ("alias", 512),
            ("description", 15_000),
            ("entity", 512),
            ("source", 100),
        ],
        ("POST", ["", "v2", "alerts", _, "acknowledge" | "close"]) => {
            &[("user", 100), ("source", 100)]
        }
        _ => return (404, Value::Null),
    };
    if request.header("authorization") != format!("GenieKey {KEY}") {
        return (401, json!({ "message": "Could not authenticate" }));
    }
    let body = &request.body;
    let is_invalid = |(name, max): &(&str, usize)| {
        (*name == "message" || !body[*name].is_null()) && !has_up_to(&body[*name], *max)
    };
    let has_priority = ["", "P1", "P2", "P3", "P4", "P5"].contains(&request.text("/priority"));
    if !body.is_object() || !has_priority || limits.iter().any(is_invalid) {
        return (422, json!({ "message": "Request body is not processable" }));
    }
    (202, json!({ "result": "Request will be processed" }))
}
