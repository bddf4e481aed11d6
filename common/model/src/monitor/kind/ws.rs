//! WebSocket checks: an upgrade, and optionally a message and the expected reply.
//!
//! The upgrade is an HTTP request, so its settings are validated and held by an [`HttpSpec`].

use std::fmt;
use std::net::IpAddr;

use super::address::HostPort;
use super::certificates::CustomCertificates;
use super::escaped::{Escaped, check_expect, check_send};
use super::http::{HttpDraft, HttpSpec};
use super::oauth::OAuthDraft;
use super::options::{DegradedLatency, Options, OptionsDraft};
use super::web_url::WS_SCHEMES;
use super::{Check, MinValidity};
use crate::address::AddressPolicy;
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::destination::Destination;
use crate::monitor::misread_login::{MISREAD_LOGIN, has_misread_login};
use crate::problem::Problems;
use crate::redact::Secret;

/// Handshake headers that users cannot set, in addition to those of HTTP checks.
const RESERVED_HEADERS: [&str; 3] = [
    "sec-websocket-key",
    "sec-websocket-version",
    "sec-websocket-extensions",
];

/// The fields that are those of the HTTP request, under another prefix.
const REQUEST_FIELDS: &[&str] = &[
    "ws.url",
    "ws.header",
    "ws.basic",
    "ws.bearer",
    "ws.oauth_token_url",
    "ws.oauth_client",
    "ws.oauth_scope",
    "ws.oauth_audience",
    "ws.oauth_auth",
    "ws.proxy",
    "ws.resolver",
    "ws.max_latency",
    "ws.degraded_latency",
    "ws.insecure",
    "ws.ip",
    "ws.connect_to",
    "ws.cert_warn",
    "ws.cert_min_validity",
    "ws.tls_ca",
    "ws.client_cert",
    "ws.client_key",
];

/// An unvalidated `ws` check.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct WsDraft {
    /// `--ws URL`.
    pub url: Option<String>,
    pub send: Option<String>,
    pub expect: Option<String>,
    /// `--header 'K: V'`.
    pub header: Option<Vec<String>>,
    /// `--basic USER:PASSWORD`.
    pub basic: Option<Secret>,
    pub bearer: Option<Secret>,
    /// The `--oauth-*` flags.
    pub oauth: OAuthDraft,
    /// `--proxy URL`.
    pub proxy: Option<Secret>,
    pub options: OptionsDraft,
}

impl fmt::Debug for WsDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The URL, the headers and the message may contain credentials.
        f.debug_struct("WsDraft").finish_non_exhaustive()
    }
}

/// A valid `ws` check.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct WsSpec {
    /// The upgrade request. Its URL has the scheme `ws` or `wss`, and it has no assertions.
    pub request: HttpSpec,
    /// The host and port of the URL.
    pub address: HostPort,
    /// The message to send after the upgrade.
    pub send: Option<Escaped>,
    /// The text that a message must contain. Without it, the upgrade is sufficient.
    pub expect: Option<Escaped>,
}

impl WsDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// All problems, by the names of the keys below `ws`.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<WsSpec, Problems> {
        let mut problems = Problems::none();
        let request = self.request().check_for(&WS_SCHEMES, policy);
        let request = request.map_err(|found| problems.extend(found)).ok();
        for text in self.header.iter().flatten() {
            let name = text.split(':').next().unwrap_or_default();
            let name = name.trim().to_ascii_lowercase();
            if RESERVED_HEADERS.contains(&name.as_str()) {
                let remedy = "remove it; each check performs its own handshake";
                problems.add("header", format!("`{name}` cannot be set"), remedy);
            }
        }
        let send = check_send(self.send.as_deref(), &mut problems);
        let expect = check_expect(self.expect.as_deref(), &mut problems);
        let address = request.as_ref().and_then(|request| {
            let port = request.url.port_or_known_default().unwrap_or_default();
            HostPort::from_parts("url", request.host(), port, &mut problems)
        });
        let (Some(request), Some(mut address)) = (request, address) else {
            return Err(problems);
        };
        if self.url.as_deref().is_some_and(has_misread_login) {
            address.warn(MISREAD_LOGIN);
        }
        if self.url.as_ref().is_some_and(|url| url.contains('#')) {
            address.warn("this check ignores the fragment of the URL; to send `#`, write `%23`");
        }
        problems.or(WsSpec {
            request,
            address,
            send,
            expect,
        })
    }

    fn request(&self) -> HttpDraft {
        HttpDraft {
            url: self.url.clone(),
            header: self.header.clone(),
            basic: self.basic.clone(),
            bearer: self.bearer.clone(),
            oauth: self.oauth.clone(),
            proxy: self.proxy.clone(),
            ..HttpDraft::with_options(self.options.clone())
        }
    }
}

impl WsSpec {
    /// Whether the URL has the scheme `wss`.
    #[must_use]
    pub fn uses_tls(&self) -> bool {
        self.request.url.scheme() == "wss"
    }

    /// The request's settings that other check types share.
    #[must_use]
    pub fn options(&self) -> Options {
        self.request.options()
    }
}

impl Check for WsSpec {
    fn as_str(&self) -> &'static str {
        "ws"
    }

    fn host(&self) -> &str {
        self.request.host()
    }

    fn address(&self) -> Option<IpAddr> {
        self.request.address()
    }

    fn target(&self) -> String {
        self.request.target()
    }

    fn required_capabilities(&self) -> Vec<&'static str> {
        [vec![self.as_str()], self.request.required_capabilities()].concat()
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.request.degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        self.request.expiry_warnings().filter(|_| self.uses_tls())
    }

    fn cert_min_validity(&self) -> Option<MinValidity> {
        self.request.cert_min_validity()
    }

    fn custom_certificates(&self) -> Option<&CustomCertificates> {
        // Also without TLS, because they apply to the token request.
        self.request.custom_certificates()
    }

    fn update_hash(&self, hasher: &mut CheckHasher) {
        self.request.update_hash(hasher);
        if let Some(send) = &self.send {
            hasher.put(90, send.as_bytes());
        }
        if let Some(expect) = &self.expect {
            hasher.put(91, expect.as_bytes());
        }
    }

    fn fields(&self) -> Vec<Field> {
        let fields = self.request.fields().into_iter();
        let fields = fields.filter_map(|field| field.renamed(REQUEST_FIELDS));
        let own = [
            Field::new("ws.send", Escaped::text(self.send.as_ref())),
            Field::new("ws.expect", Escaped::text(self.expect.as_ref())),
        ];
        fields.chain(own).collect()
    }

    fn destination(&self) -> Destination {
        self.request.destination()
    }

    fn warnings(&self) -> Vec<String> {
        self.address.warnings()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draft(url: &str) -> WsDraft {
        WsDraft {
            url: Some(url.to_owned()),
            ..WsDraft::default()
        }
    }

    #[test]
    fn credentials_are_not_part_of_the_target() {
        let url = " WSS://me:canary@Chat.Example/live?key=canary#top ";
        let spec = draft(url).check(None).unwrap();
        assert_eq!(spec.target(), "wss://chat.example/live?key=…");
        assert_eq!(spec.address.to_string(), "chat.example:443");
        assert_eq!(spec.request.basic.as_ref().unwrap().user, "me");
        assert!(!format!("{spec:?}").contains("canary"));
        assert_eq!(spec.required_capabilities(), ["ws"]);
        // Every name in the list belongs to a field of the request.
        assert_eq!(spec.fields().len(), REQUEST_FIELDS.len() + 2);
    }

    #[test]
    fn a_url_with_another_scheme_is_rejected_with_the_correct_one() {
        let cases = [
            ("https://chat.example/live", "use wss://chat.example/live"),
            ("http://chat.example/live", "use ws://chat.example/live"),
            ("chat.example/live", "use wss://chat.example/live, or ws://"),
            ("mqtt://chat.example", "is not a WebSocket URL"),
        ];
        for (url, expected) in cases {
            let error = draft(url).check(None).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn all_problems_are_reported_together() {
        let invalid = WsDraft {
            header: Some(vec!["Sec-WebSocket-Key: x".to_owned()]),
            expect: Some(r"\q".to_owned()),
            ..draft("ws://10.0.0.1/")
        };
        let problems = invalid.check(Some(&AddressPolicy::public_only()));
        let problems = problems.unwrap_err();
        let fields = problems.as_slice().iter().map(|it| it.field.as_str());
        assert_eq!(fields.collect::<Vec<_>>(), ["url", "header", "expect"]);
    }
}
