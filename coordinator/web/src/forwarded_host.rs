//! Reads the hostnames that reverse proxies report in `X-Forwarded-Host` and `Forwarded` (RFC 7239).
//!
//! Any client can send these headers. They may therefore only restrict a request to a public status
//! page, and must never be used for host validation, CSRF protection or URLs.

use axum::http::HeaderMap;

/// The value of `Vary` for a response that was selected by these headers.
pub(crate) const HEADERS: &str = "x-forwarded-host, forwarded";

/// Returns all reported hosts, with their ports.
///
/// Quoting and invalid bytes are deliberately not interpreted: a malformed value from the client must
/// not hide the host that a proxy appended to it.
pub fn forwarded_hosts(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let items = |name: &'static str| {
        let values = headers.get_all(name).into_iter();
        let items = values.flat_map(|value| value.as_bytes().split(|byte| b",;".contains(byte)));
        items.filter_map(|item| std::str::from_utf8(item).ok())
    };
    let standard = items("forwarded").filter_map(|pair| {
        let (name, value) = pair.split_once('=')?;
        name.trim().eq_ignore_ascii_case("host").then_some(value)
    });
    let hosts = items("x-forwarded-host").chain(standard);
    hosts.map(|host| host.trim().trim_matches('"'))
}
