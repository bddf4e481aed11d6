//! The webhook of a Google Chat space.

use std::time::Duration;

use serde_json::json;

use super::{CANARY, Received, Response};

/// The path and query of the webhook.
pub const WEBHOOK: &str = "/v1/spaces/AAAA/messages?key=canary5f1c&token=canary5f1c%3D";

/// Responds to `spaces.messages.create`.
#[must_use]
pub fn respond(request: &Received, earlier: &[Received]) -> Response {
    let error = |code: u16, text: &str| {
        let body = json!({ "error": { "code": code, "message": text } });
        (code, body)
    };
    let is_recent = |it: &Received| request.at.duration_since(it.at) < Duration::from_secs(1);
    let has_thread = !request.text("/thread/threadKey").is_empty();
    if request.method != http::Method::POST || request.path() != "/v1/spaces/AAAA/messages" {
        error(404, "Not found")
    } else if request.query("key").as_deref() != Some(CANARY) {
        error(400, "API key not valid")
    } else if request.query("token") != Some(format!("{CANARY}=")) {
        error(400, "Missing or malformed token")
    } else if request.text("/text").is_empty() || request.raw.len() > 32_000 {
        error(400, "The message is empty or too long")
    } else if request.query("messageReplyOption").is_some() && !has_thread {
        error(
            400,
            "The request does not specify which message to reply to",
        )
    } else if earlier.iter().any(|it| it.is_accepted() && is_recent(it)) {
        error(429, "Resource has been exhausted")
    } else {
        (200, json!({ "name": "spaces/AAAA/messages/1" }))
    }
}
