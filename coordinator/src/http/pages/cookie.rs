//! The dashboard's cookies. Each name is the session cookie's name plus a suffix.

use std::time::Duration;

use axum::http::header::SET_COOKIE;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;

use super::Pages;
use super::guard::{cookie_name, is_cookie_secure};

/// The suffix of the session cookie.
pub(super) const SESSION: &str = "";

/// Adds a cookie to the response. A zero lifetime deletes it.
pub(super) fn set(
    mut response: Response,
    pages: &Pages,
    headers: &HeaderMap,
    suffix: &str,
    value: &str,
    lifetime: Duration,
) -> Response {
    let name = cookie_name(&pages.public_url);
    let (path, seconds) = (pages.base.link("/"), lifetime.as_secs());
    // Lax, so that a link in a notification opens with the session.
    let mut line =
        format!("{name}{suffix}={value}; Path={path}; HttpOnly; SameSite=Lax; Max-Age={seconds}");
    if is_cookie_secure(headers, &pages.public_url) {
        line.push_str("; Secure");
    }
    if let Ok(line) = HeaderValue::from_str(&line) {
        response.headers_mut().append(SET_COOKIE, line);
    }
    response
}
