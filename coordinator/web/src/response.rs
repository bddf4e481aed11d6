//! Headers, markers and responses that the pages share with the HTTP server.

use axum::http::HeaderName;
use axum::response::IntoResponse;
use data_encoding::HEXLOWER;
use vigilmon_api::token;

/// Disables nginx's response buffering, which would delay streamed events.
pub const UNBUFFERED: [(HeaderName, &str); 1] =
    [(HeaderName::from_static("x-accel-buffering"), "no")];

/// Marks a response that closes its connection if connection slots are scarce, to leave room for
/// pings.
#[derive(Clone, Copy)]
pub struct CloseWhenBusy;

/// An `ETag` derived from a hash of the text.
pub fn entity_tag(text: &str) -> String {
    let digest = token::digest(text);
    format!("\"{}\"", HEXLOWER.encode(&digest[..8]))
}

pub fn alive() -> impl IntoResponse {
    axum::Json(serde_json::json!({ "status": "live" }))
}
