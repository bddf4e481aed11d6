//! The dashboard's cookies. Each name is the session cookie's name plus a suffix.

use std::time::Duration;

use axum::http::header::{COOKIE, SET_COOKIE};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use vigilmon_api::api::ServerSettings;

use super::guard::{cookie_name, is_cookie_secure, origin};
use crate::pages::Pages;

/// The suffix of the session cookie.
pub(crate) const SESSION: &str = "";

/// Adds a cookie to the response. A zero lifetime deletes it.
pub(crate) fn set(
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
    if is_cookie_secure(headers, &pages.public_url) && !is_plain_operator_origin(pages, headers) {
        line.push_str("; Secure");
    }
    if let Ok(line) = HeaderValue::from_str(&line) {
        response.headers_mut().append(SET_COOKIE, line);
    }
    response
}

/// Without this exception, a wrong `https` public URL would prevent an operator from signing in.
fn is_plain_operator_origin(pages: &Pages, headers: &HeaderMap) -> bool {
    let settings = pages.gateway.server_settings();
    let stored = settings.and_then(ServerSettings::operator_origin);
    stored.is_some_and(|stored| stored.scheme() == "http" && origin(headers) == Some(stored))
}

/// The values of a cookie. Other coordinators on the same host can set cookies of the same name.
pub(crate) fn get<'a>(
    pages: &Pages,
    headers: &'a HeaderMap,
    suffix: &str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    values(
        headers,
        format!("{}{suffix}", cookie_name(&pages.public_url)),
    )
}

pub(crate) fn values(headers: &HeaderMap, name: String) -> impl Iterator<Item = &str> {
    all(headers).filter_map(move |(key, value)| (key == name).then_some(value))
}

/// The names and values of a request's cookies. Those of other applications may contain any bytes.
pub(crate) fn all(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let lines = headers.get_all(COOKIE).into_iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='))
}
