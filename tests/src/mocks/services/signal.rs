//! signal-cli-rest-api, with one registered account.

use serde_json::json;

use super::{Received, Response};

/// The number of the account.
pub const ACCOUNT: &str = "+15550001111";
/// A recipient that receives messages.
pub const RECIPIENT: &str = "+15550002222";
/// A recipient for which Signal requires a captcha.
pub const RATE_LIMITED: &str = "+15550003333";

/// Responds to `POST /v2/send`.
#[must_use]
pub fn respond(request: &Received, _: &[Received]) -> Response {
    let error = |status, text: &str| (status, json!({ "error": text }));
    if request.method != http::Method::POST || request.path() != "/v2/send" {
        return error(404, "page not found");
    }
    match (request.text("/number"), request.text("/recipients/0")) {
        (_, "") => error(400, "please provide at least one recipient"),
        (ACCOUNT, RECIPIENT) => (201, json!({ "timestamp": "1700000000000" })),
        (ACCOUNT, RATE_LIMITED) => {
            let text = "Failed to send message due to rate limiting";
            (429, json!({ "error": text, "challenge_tokens": ["c-17"] }))
        }
        (ACCOUNT, _) => error(400, "Unregistered user"),
        _ => error(400, "User is not registered"),
    }
}
