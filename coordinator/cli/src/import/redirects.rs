//! Reports credentials that other tools send after a redirect, and agents do not.

use vigilmon_common::redact;

use super::{Document, Object, units};

/// Other clients send these headers at most to subdomains, and all other headers to any host.
const STANDARD_HEADERS: [&str; 2] = ["authorization", "cookie"];
const LOGINS: [&str; 3] = ["basic", "bearer", "oauth_client"];

pub(super) fn warn_about_credentials(monitor: &mut Object) {
    let options = &monitor.options;
    let (Some(Document::Number(1..)), Some(Document::Text(url))) =
        (options.get("follow_redirects"), options.get("url"))
    else {
        return;
    };
    let is_custom_secret = |(name, _): &(String, Document)| {
        redact::is_credential_header(name)
            && !STANDARD_HEADERS
                .iter()
                .any(|it| name.eq_ignore_ascii_case(it))
    };
    let has_custom_secret = match options.get("header") {
        Some(Document::Map(headers)) => headers.iter().any(is_custom_secret),
        // Headers are a list only if a name is in a secret.
        other => other.is_some(),
    };
    let host = units::url_host(url);
    let has_login = LOGINS.iter().any(|key| options.has(key))
        || STANDARD_HEADERS.iter().any(|name| options.has_header(name))
        || url.contains(&format!("@{host}"));
    // Only a registered domain commonly redirects to a subdomain, such as `www`.
    let is_registered = host.contains(['.', '$']) && units::registered_domain(host) == host;
    if has_custom_secret || (has_login && is_registered) {
        monitor.warn(
            "its credentials are not sent after a redirect to another host or port; make sure \
             that `url` is the final URL",
        );
    }
}
