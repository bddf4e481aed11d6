//! Headers, markers and responses that the pages share with the HTTP server.

use axum::http::HeaderName;
use axum::response::IntoResponse;

use crate::token;

/// Has nginx pass on at once what comes bit by bit; otherwise it waits until a buffer is full.
pub(crate) const UNBUFFERED: [(HeaderName, &str); 1] =
    [(HeaderName::from_static("x-accel-buffering"), "no")];

/// Marks an answer after which the connection closes while places are scarce: jobs that ping need one.
#[derive(Clone, Copy)]
pub(crate) struct GivesWay;

/// The entity tag of a text: another text has another one.
pub(crate) fn entity_tag(text: &str) -> String {
    let digest = token::digest(text);
    let digits = digest[..8].iter().map(|byte| format!("{byte:02x}"));
    format!("\"{}\"", digits.collect::<String>())
}

pub(crate) fn alive() -> impl IntoResponse {
    axum::Json(serde_json::json!({ "status": "live" }))
}
