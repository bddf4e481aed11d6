//! Lets any website read the machine-readable documents of a public status page.
//!
//! Errors are included, so that a script can distinguish a deleted page from a network failure.

use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
};
use axum::http::{HeaderName, Method, StatusCode};
use axum::response::{IntoResponse, Response};

const HEADERS: [(HeaderName, &str); 3] = [
    (ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
    (ACCESS_CONTROL_EXPOSE_HEADERS, "etag"),
    (
        HeaderName::from_static("cross-origin-resource-policy"),
        "cross-origin",
    ),
];
const PREFLIGHT_HEADERS: [(HeaderName, &str); 3] = [
    (ACCESS_CONTROL_ALLOW_METHODS, "GET, HEAD"),
    (ACCESS_CONTROL_ALLOW_HEADERS, "*"),
    (ACCESS_CONTROL_MAX_AGE, "86400"),
];

/// Whether a path below a page is its summary, its feed or a badge.
pub(super) fn is_machine_readable(path: &str) -> bool {
    matches!(path, "summary.json" | "feed.atom") || path.starts_with("badge/")
}

/// Answers a preflight request, or adds the CORS headers to the response.
pub(super) fn apply(method: &Method, is_for_machines: bool, response: Response) -> Response {
    if !is_for_machines {
        return response;
    }
    match *method {
        Method::OPTIONS => (StatusCode::NO_CONTENT, HEADERS, PREFLIGHT_HEADERS, ()).into_response(),
        _ => (HEADERS, response).into_response(),
    }
}
