//! The REST API of Home Assistant, which bans a client after three failed logins.

use serde_json::{Value, json};

use super::{Received, Response};

/// A long-lived access token.
pub const TOKEN: &str = "eyJhbGciOiJIUzI1NiJ9.canary5f1c.signature";

/// Responds to `POST /api/services/notify/ACTION`, for the actions `notify` and `mobile_app_pixel`.
#[must_use]
pub fn respond(request: &Received, earlier: &[Received]) -> Response {
    let action = request.path().strip_prefix("/api/services/notify/");
    let is_known = |key: &String| ["message", "title", "target", "data"].contains(&key.as_str());
    let fields = request.body.as_object();
    let is_valid = fields.is_some_and(|fields| fields.keys().all(is_known))
        && request.body["message"].is_string();
    let status = if earlier.iter().filter(|it| it.status == 401).count() >= 3 {
        403
    } else if request.method != http::Method::POST || action.is_none() {
        404
    } else if request.header("authorization") != format!("Bearer {TOKEN}") {
        401
    } else if !is_valid || !matches!(action, Some("notify" | "mobile_app_pixel")) {
        400
    } else {
        return (200, json!([]));
    };
    (status, Value::Null)
}
