//! Apprise API, with one stored configuration.

use serde_json::{Value, json};

use super::{Received, Response};

/// The key of the configuration.
pub const KEY: &str = "canary5f1c-key";
/// The tag of its only destination.
pub const TAG: &str = "ops";

/// Responds to `POST /notify/KEY`.
#[must_use]
pub fn respond(request: &Received, _: &[Received]) -> Response {
    let error = |status, text: &str| (status, json!({ "error": text }));
    let Some(key) = request.path().strip_prefix("/notify/") else {
        return error(404, "Not Found");
    };
    let is_valid = ["", "info", "success", "warning", "failure"].contains(&request.text("/type"))
        && ["", "text", "markdown", "html"].contains(&request.text("/format"))
        && !request.text("/body").is_empty();
    let mut tags = request.text("/tag").split([',', '|']).map(str::trim);
    if request.method != http::Method::POST {
        error(405, "Method Not Allowed")
    } else if !is_valid {
        error(400, "Payload lacks minimum requirements")
    } else if key != KEY {
        (204, Value::Null)
    } else if !tags.any(|tag| tag == TAG || tag == "all") {
        error(424, "One or more notification could not be sent")
    } else {
        (200, json!({ "error": null, "details": [] }))
    }
}
