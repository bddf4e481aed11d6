//! Gotify behind a reverse proxy, at the path `/gotify`.

use serde_json::json;

use super::{Received, Response};

/// The token of its only application.
pub const TOKEN: &str = "Acanary5f1c.x_y";

/// Responds to `POST /gotify/message`.
#[must_use]
pub fn respond(request: &Received, earlier: &[Received]) -> Response {
    let error = |status: u16, text: &str| {
        let body = json!({ "errorCode": status, "errorDescription": text });
        (status, body)
    };
    let token = request.query("token");
    let priority = &request.body["priority"];
    if request.method != http::Method::POST || request.path() != "/gotify/message" {
        error(404, "page not found")
    } else if token.as_deref().unwrap_or(request.header("x-gotify-key")) != TOKEN {
        error(401, "you need to provide a valid access token")
    } else if request.text("/message").is_empty() {
        error(400, "Field 'message' is required")
    } else if !priority.is_null() && !priority.is_i64() {
        error(400, "priority must be an integer")
    } else {
        (200, json!({ "id": earlier.len() + 1, "appid": 1 }))
    }
}
