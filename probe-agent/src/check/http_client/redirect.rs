//! Determines the next request after an HTTP redirect.
//!
//! As in browsers, a 303, or a 301 or 302 after POST, becomes a GET without a body, while 307 and
//! 308 repeat the request. Credentials (user, token, cookies and headers that look secret) are sent
//! only to the monitor's origin (its scheme, host and port), and after an upgrade to HTTPS on the
//! same host. Other masked headers stay within the monitor's host and its subdomains. A redirect from
//! HTTPS to HTTP gets none of them, and no masked body.
//! [`super::cookies`] handles cookies set by responses.

use std::fmt::Write;

use http::header::{HeaderMap, HeaderValue, LOCATION};
use url::Url;
use vigilmon_model::monitor::HttpSpec;
use vigilmon_model::monitor::http::Header;
use vigilmon_model::outcome::{Outcome, REASON_TEXT_MAX, ReasonCode};
use vigilmon_model::plural::pluralize;
use vigilmon_model::redact::{SentSecrets, is_masked_body, is_masked_header};
use vigilmon_model::text::truncate;

use crate::check::failure::Failure;

/// Maximum length of a URL in a reason or hint, in bytes.
const URL_MAX: usize = 100;
const INVALID_LOCATION: &str = "invalid redirect location";

/// Whether this status is a redirect, provided that the response has a `Location`.
pub(crate) fn is_redirect(status: u16) -> bool {
    matches!(status, 301 | 302 | 303 | 307 | 308)
}

/// The redirect target.
pub(crate) fn location(headers: &HeaderMap) -> Option<&[u8]> {
    locations(headers).next()
}

/// Rejects a redirect with different targets, as browsers and curl do.
pub(crate) fn require_one_location(headers: &HeaderMap) -> Result<(), Failure> {
    let mut locations = locations(headers);
    let first = locations.next();
    if locations.all(|other| Some(other) == first) {
        return Ok(());
    }
    Err(
        Failure::down(ReasonCode::HttpProtocol, "conflicting Location headers").with_hint(
            "check whether the application and a proxy in front of it both set the header",
        ),
    )
}

/// An empty `Location` is ignored, as in curl.
fn locations(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    let all = headers.get_all(LOCATION).into_iter();
    all.map(HeaderValue::as_bytes).filter(|it| !it.is_empty())
}

/// A hostname as reported. One from a response may repeat a secret, but masking that of the monitor's
/// visible `target` would reveal it.
pub(crate) fn shown_host(host: &str, target: &Url, secrets: &SentSecrets) -> String {
    match target.host_str() == Some(host) {
        true => host.to_owned(),
        false => secrets.mask(host),
    }
}

pub(super) fn host(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_end_matches('.')
}

pub(super) fn without_www(host: &str) -> &str {
    host.trim_prefix("www.")
}

/// Whether `to` is HTTPS on the host of the plain HTTP URL `from`, on any port.
pub(crate) fn is_upgrade(from: &Url, to: &Url) -> bool {
    from.scheme() == "http" && to.scheme() == "https" && from.host() == to.host()
}

/// The failure of a check whose `followed` redirects have reached the limit.
pub(crate) fn too_many(followed: &[String], next: &str) -> Failure {
    let text = format!("more than {}", pluralize(followed.len(), "redirect"));
    // A single repetition can be a page that sets a cookie and reloads itself.
    let hint = match followed.iter().filter(|url| *url == next).count() {
        0 | 1 => "monitor the final URL, or increase --follow-redirects".to_owned(),
        _ => format!(
            "the redirects form a loop through {}; fix it on the server",
            truncate(next, URL_MAX)
        ),
    };
    Failure::down(ReasonCode::HttpRedirects, text).with_hint(hint)
}

/// The failure for a redirect to a denied loopback address. Unlike a private address, which a VPN
/// could make reachable, it leads to the visitor's own machine from everywhere.
pub(crate) fn to_loopback(url: &str) -> Failure {
    let text = format!("redirect to a loopback address: {}", truncate(url, URL_MAX));
    Failure::down(ReasonCode::HttpRedirects, text).with_hint(
        "check the application's base URL, and the Host header that its reverse proxy sends",
    )
}

/// Adds the last redirect to the reason, because a notification shows only the monitor's own URL.
pub(crate) fn append_redirect_to_reason(outcome: &mut Outcome, followed: &[String]) {
    let (Outcome::Down(reason) | Outcome::Inconclusive(reason), Some(url)) =
        (outcome, followed.last())
    else {
        return;
    };
    // These concern the whole chain.
    if reason.code == ReasonCode::Latency
        || (reason.code == ReasonCode::HttpRedirects && !reason.text.contains(INVALID_LOCATION))
    {
        return;
    }
    let hop = format!(
        " (redirected to {}, hop {})",
        truncate(url, URL_MAX),
        followed.len()
    );
    reason.text = truncate(&reason.text, REASON_TEXT_MAX - hop.len()).into_owned() + &hop;
}

/// One request of a check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Hop {
    pub(crate) url: Url,
    pub(crate) method: String,
    /// Whether the monitor's body is sent.
    pub(crate) with_body: bool,
    /// Whether the monitor's credentials are sent.
    pub(crate) with_credentials: bool,
}

impl Hop {
    /// The monitor's initial request.
    pub(crate) fn first(spec: &HttpSpec) -> Self {
        Self {
            url: spec.url.clone(),
            method: spec.method.as_str().to_owned(),
            with_body: spec.body.is_some(),
            with_credentials: true,
        }
    }

    /// The next hop, or `None` if the response is not a redirect.
    pub(crate) fn after(
        &self,
        status: u16,
        location: Option<&[u8]>,
        spec: &HttpSpec,
        secrets: &SentSecrets,
    ) -> Result<Option<Self>, Failure> {
        let Some(location) = location.filter(|_| is_redirect(status)) else {
            return Ok(None);
        };
        let keeps_method = match status {
            301 | 302 => self.method != "POST",
            303 => self.method == "HEAD",
            _ => true,
        };
        let url = self.target(&as_ascii(location), secrets)?;
        let with_credentials = self.with_credentials
            && (url.origin() == self.url.origin() || is_upgrade(&spec.url, &url));
        let next = Self {
            url,
            method: if keeps_method {
                self.method.clone()
            } else {
                "GET".to_owned()
            },
            with_body: self.with_body && keeps_method,
            with_credentials,
        };
        let body = spec.body.as_deref().filter(|_| next.with_body);
        if next.is_downgrade(spec) && body.is_some_and(is_masked_body) {
            let text =
                "redirect from HTTPS to HTTP would expose the body; monitor the final HTTPS URL";
            return Err(Failure::down(ReasonCode::HttpRedirects, text));
        }
        Ok(Some(next))
    }

    /// Whether this hop is sent in plain text, although the monitor's URL is HTTPS.
    fn is_downgrade(&self, spec: &HttpSpec) -> bool {
        spec.url.scheme() == "https" && self.url.scheme() == "http"
    }

    /// Whether this hop omits the header to keep it secret. A later hop can send it again, because such a
    /// chain usually returns to a firewall that needs it.
    pub(crate) fn withholds(&self, spec: &HttpSpec, header: &Header) -> bool {
        let subdomain = host(&self.url).strip_suffix(without_www(host(&spec.url)));
        let is_related = subdomain.is_some_and(|it| it.is_empty() || it.ends_with('.'));
        (self.is_downgrade(spec) || !is_related) && is_masked_header(&header.name, &header.value)
    }

    /// The URL of this hop, as reported. `location` is the header that led to it.
    pub(crate) fn shown(&self, location: &[u8], secrets: &SentSecrets) -> String {
        // The fragment is not reported, but a secret that contains `#` continues there.
        let location = as_ascii(location);
        let mut url = self.url.clone();
        url.set_fragment(location.split_once('#').map(|(_, fragment)| fragment));
        secrets.url(&url)
    }

    fn target(&self, location: &str, secrets: &SentSecrets) -> Result<Url, Failure> {
        let nowhere = || {
            let text = format!("{INVALID_LOCATION} `{}`", secrets.url_like(location));
            Failure::down(ReasonCode::HttpRedirects, text)
        };
        let mut url = self.url.join(location).map_err(|_| nowhere())?;
        if !matches!(url.scheme(), "http" | "https") || url.host_str().is_none() {
            return Err(nowhere());
        }
        // Ignore credentials in the redirect URL.
        let _ = url.set_username("");
        let _ = url.set_password(None);
        url.set_fragment(None);
        Ok(url)
    }
}

/// Percent-encodes each non-ASCII byte regardless of charset, as browsers do, so that the server
/// gets back exactly the bytes that it sent.
fn as_ascii(location: &[u8]) -> String {
    let mut text = String::with_capacity(location.len());
    for &byte in location {
        if byte.is_ascii() {
            text.push(char::from(byte));
        } else {
            let _ = write!(text, "%{byte:02X}");
        }
    }
    text
}

#[cfg(test)]
mod tests;
