//! The specification of an HTTP check: the request and the assertions on the response.
//!
//! Validating an [`HttpDraft`] ensures that the settings are consistent. `Debug` omits everything
//! that may be a credential: the user, query values, header values and the body.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use url::{Host, Url};

use super::certificates::CustomCertificates;
use super::options::{self, joined, thresholds};
use super::{Check, MinValidity, Options, ProxyProtocol};
use crate::assertion::{JsonAssertion, Pattern};
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::duration;
use crate::monitor::StatusSet;
use crate::monitor::check_hash::CheckHasher;
use crate::monitor::destination::Destination;
use crate::monitor::misread_login::{MISREAD_LOGIN, has_misread_login};
use crate::problem::InvalidKeyword;
use crate::redact::{self, Secret};
use crate::text::excerpt;

mod draft;
mod extras;
pub(in crate::monitor) mod parts;

pub use super::options::{ConnectTo, DegradedLatency, IpFamily};
pub use draft::HttpDraft;
pub use extras::HttpExtras;

pub(super) const CONNECT_TO: &str = "http.connect_to";
/// The capability for `--tls-ca` and `--client-cert`.
pub(super) const OWN_CERTIFICATES: &str = "http.own_certificates";
pub(super) const NOT_MATCHES: &str = "http.not_matches";
/// The capability for the JSON operators `matches`, `in`, `missing` and `length`.
pub(super) const JSON_OPERATORS: &str = "http.json_operators";
/// The default redirect limit, unless a 3xx status is expected.
pub const REDIRECTS_DEFAULT: u32 = 10;

/// A request and the assertions on its response.
#[derive(Clone, Eq, PartialEq)]
#[non_exhaustive]
pub struct HttpSpec {
    /// An `http` or `https` URL without user info and fragment. WebSocket checks use `ws` or `wss`.
    pub url: Url,
    pub method: Method,
    /// Headers in addition to those that the check sets, in the user's order.
    pub headers: Vec<Header>,
    pub body: Option<String>,
    /// User and password, sent as basic authentication; never together with `bearer`.
    pub basic: Option<Basic>,
    /// The token sent as bearer authentication.
    pub bearer: Option<Secret>,
    /// The redirect limit. With 0, the redirect response itself is evaluated.
    pub follow_redirects: u32,
    /// Whether to skip certificate verification.
    pub insecure: bool,
    pub ip: IpFamily,
    /// Overrides DNS resolution for connections to the URL's origin.
    pub connect_to: Option<ConnectTo>,
    pub expect_status: StatusSet,
    pub expect_headers: Vec<ExpectHeader>,
    pub contains: Vec<String>,
    pub not_contains: Vec<String>,
    pub matches: Vec<Pattern>,
    pub json: Vec<JsonAssertion>,
    /// A slower response is Down.
    pub max_latency: Option<Duration>,
    /// A slower response is Degraded.
    pub degraded_latency: Option<DegradedLatency>,
    /// How long before the certificate expires to send warnings.
    pub cert_warn: ExpiryWarnings,
    /// Custom CA and client certificates.
    pub certificates: CustomCertificates,
    extras: Option<Box<HttpExtras>>,
}

impl HttpSpec {
    /// A GET request for `url` whose only assertion is a 2xx status.
    #[must_use]
    pub fn to(url: Url) -> Self {
        Self {
            url,
            method: Method::default(),
            headers: Vec::new(),
            body: None,
            basic: None,
            bearer: None,
            follow_redirects: REDIRECTS_DEFAULT,
            insecure: false,
            ip: IpFamily::Any,
            connect_to: None,
            expect_status: StatusSet::default(),
            expect_headers: Vec::new(),
            contains: Vec::new(),
            not_contains: Vec::new(),
            matches: Vec::new(),
            json: Vec::new(),
            max_latency: None,
            degraded_latency: None,
            cert_warn: ExpiryWarnings::default(),
            certificates: CustomCertificates::default(),
            extras: None,
        }
    }

    /// The rarely used settings.
    #[must_use]
    pub fn extras(&self) -> &HttpExtras {
        self.extras.as_deref().unwrap_or(&extras::NONE)
    }

    /// The rarely used settings, which this allocates if there are none.
    pub fn extras_mut(&mut self) -> &mut HttpExtras {
        self.extras.get_or_insert_default()
    }

    /// The settings that other check types share.
    pub(super) fn options(&self) -> Options {
        Options {
            ip: self.ip,
            max_latency: self.max_latency,
            degraded_latency: self.degraded_latency,
            insecure: self.insecure,
            connect_to: self.connect_to,
            cert_warn: self.cert_warn.clone(),
            cert_min_validity: self.cert_min_validity(),
            certificates: self.certificates.clone(),
            resolver: self.extras().resolver.map(Box::new),
        }
    }

    /// The `connect_to` override for one request of the check. It does not apply after a redirect
    /// to another origin.
    #[must_use]
    pub fn backend_of(&self, url: &Url) -> Option<ConnectTo> {
        self.connect_to
            .filter(|_| url.origin() == self.url.origin())
    }

    /// The hint for a 421 response when the URL has an IP address and the hostname is in a `Host`
    /// header. The server then receives no SNI by which to select the site.
    #[must_use]
    pub fn misdirected(&self, status: u16) -> Option<String> {
        const MISDIRECTED_REQUEST: u16 = 421;
        let address = literal_address(&self.url)?;
        let site = self.headers.iter().find(|header| header.name == "host")?;
        (status == MISDIRECTED_REQUEST).then(|| {
            let site = &site.value;
            format!("replace the address in the URL with {site}, and add --connect-to {address}")
        })
    }

    /// The default redirect limit for these expected statuses.
    #[must_use]
    pub fn default_redirects(expect_status: &StatusSet) -> u32 {
        if expect_status.expects_redirect() {
            0
        } else {
            REDIRECTS_DEFAULT
        }
    }

    /// Whether any assertion looks at the body.
    #[must_use]
    pub fn reads_body(&self) -> bool {
        let texts = self.contains.len() + self.not_contains.len();
        texts + self.matches.len() + self.extras().not_matches.len() + self.json.len() > 0
    }

    /// Whether an assertion requires that the body lacks some text.
    #[must_use]
    pub fn forbids_text(&self) -> bool {
        !self.not_contains.is_empty() || !self.extras().not_matches.is_empty()
    }
}

impl Check for HttpSpec {
    fn as_str(&self) -> &'static str {
        "http"
    }

    fn host(&self) -> &str {
        self.url.host_str().unwrap_or_default()
    }

    fn address(&self) -> Option<IpAddr> {
        let backend = self.connect_to.map(|backend| backend.ip);
        backend.or_else(|| literal_address(&self.url))
    }

    fn target(&self) -> String {
        redact::url(&self.url)
    }

    fn required_capabilities(&self) -> Vec<&'static str> {
        let connect_to = self.connect_to.map(|_| CONNECT_TO);
        let own = (!self.certificates.is_empty()).then_some(OWN_CERTIFICATES);
        let is_extended = self.json.iter().any(JsonAssertion::has_extended_operator);
        let required_capabilities = [connect_to, own, is_extended.then_some(JSON_OPERATORS)];
        required_capabilities
            .into_iter()
            .flatten()
            .chain(self.extras().required_capabilities())
            .collect()
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        options::expiry_warnings(&self.cert_warn, self.insecure)
    }

    fn cert_min_validity(&self) -> Option<MinValidity> {
        self.extras().cert_min_validity
    }

    fn custom_certificates(&self) -> Option<&CustomCertificates> {
        Some(&self.certificates)
    }

    fn update_hash(&self, fields: &mut CheckHasher) {
        fields.text(16, self.url.as_str());
        fields.text(17, self.method.as_str());
        for header in &self.headers {
            fields.pair(18, &header.name, &header.value);
        }
        if let Some(body) = &self.body {
            fields.text(19, body);
        }
        if let Some(basic) = &self.basic {
            fields.pair(20, &basic.user, basic.password.expose());
        }
        if let Some(bearer) = &self.bearer {
            fields.text(21, bearer.expose());
        }
        fields.put(22, &self.follow_redirects.to_be_bytes());
        if self.insecure {
            fields.put(23, &[1]);
        }
        if self.ip != IpFamily::Any {
            fields.text(24, self.ip.as_str());
        }
        fields.text(25, &self.expect_status.to_string());
        for header in &self.expect_headers {
            fields.pair(26, &header.name, &header.value);
        }
        self.contains.iter().for_each(|text| fields.text(27, text));
        self.not_contains
            .iter()
            .for_each(|text| fields.text(28, text));
        self.matches
            .iter()
            .for_each(|pattern| fields.text(29, pattern.as_str()));
        self.json
            .iter()
            .for_each(|json| fields.text(30, json.as_str()));
        if let Some(limit) = self.max_latency {
            fields.span(31, limit);
        }
        if let Some(degraded) = self.degraded_latency {
            fields.span(32, degraded.warning);
            if let Some(critical) = degraded.critical {
                fields.span(33, critical);
            }
        }
        if let Some(connect_to) = self.connect_to {
            fields.text(48, &connect_to.to_string());
        }
        self.certificates.update_hash(fields, 49);
        self.extras().update_hash(fields);
    }

    fn fields(&self) -> Vec<Field> {
        let span = |span: Option<Duration>| span.map(duration::format).unwrap_or_default();
        let line = |name: &str, value: &str| format!("{name}: {value}");
        let expected = self.expect_headers.iter();
        let basic = self.basic.as_ref();
        let basic = basic.map(|basic| format!("{}:{}", basic.user, basic.password.expose()));
        let connect_to = self.connect_to.map(|to| to.to_string());
        let mut fields = vec![
            Field::secret("http.url", self.url.as_str(), redact::url(&self.url))
                .with_secrets(self.url.query_pairs().into_owned()),
            Field::new("http.method", self.method.as_str()),
            parts::headers_field("http.header", &self.headers),
            parts::body_field("http.body", self.body.as_deref().unwrap_or_default()),
            Field::new("http.expect_status", self.expect_status.to_string()),
            Field::new("http.contains", self.contains.join(", ")),
            Field::new("http.not_contains", self.not_contains.join(", ")),
            Field::new(
                "http.matches",
                joined(", ", self.matches.iter().map(|p| p.as_str().to_owned())),
            ),
            Field::new(
                "http.json",
                joined(", ", self.json.iter().map(|j| j.as_str().to_owned())),
            ),
            Field::new(
                "http.expect_header",
                joined(", ", expected.map(|h| line(&h.name, &h.value))),
            ),
            Field::new("http.max_latency", span(self.max_latency)),
            Field::new("http.degraded_latency", thresholds(self.degraded_latency)),
            Field::new("http.follow_redirects", self.follow_redirects.to_string()),
            Field::new("http.insecure", self.insecure.to_string()),
            Field::hidden("http.basic", basic.as_deref()),
            Field::hidden("http.bearer", self.bearer.as_ref().map(Secret::expose)),
            Field::new("http.ip", self.ip.as_str()),
            Field::new("http.connect_to", connect_to.unwrap_or_default()),
            Field::new("http.cert_warn", options::warnings(&self.cert_warn)),
        ];
        let own = ["http.tls_ca", "http.client_cert", "http.client_key"];
        fields.extend(self.certificates.fields(own));
        fields.extend(self.extras().fields());
        fields
    }

    fn destination(&self) -> Destination {
        let port = self.url.port_or_known_default();
        let proxy = self.extras().proxy.as_ref().map(ToString::to_string);
        let oauth = self.extras().oauth.as_ref();
        Destination::new(self.url.scheme(), self.host(), port)
            .with("proxy", proxy.unwrap_or_default())
            .with_resolver(self.extras().resolver.as_ref())
            .with("token URL", oauth.map_or("", |it| it.token_url.as_str()))
            .with_backend(self.connect_to)
            .with_host_headers(&self.headers)
    }

    fn warnings(&self) -> Vec<String> {
        let has = |name: &str| self.headers.iter().any(|header| header.name == name);
        let proxy = self.extras().proxy.as_ref();
        let is_forwarded = self.url.scheme() == "http"
            && proxy.is_some_and(|proxy| proxy.protocol == ProxyProtocol::Http);
        // In an edit, the flag replaces all headers.
        let untyped = (self.body.is_some() && !has("content-type")).then_some(
            "the body has no Content-Type header, so the server may ignore it; specify one \
             together with any other headers, such as --header 'Content-Type: application/json'",
        );
        let replaced = (is_forwarded && has("host")).then_some(
            "an HTTP proxy replaces the Host header of an http:// request; put the hostname in \
             the URL",
        );
        let login = has_misread_login(self.url.as_str()).then_some(MISREAD_LOGIN);
        let warnings = login.into_iter().chain(untyped).chain(replaced);
        warnings.map(str::to_owned).collect()
    }
}

/// The host of a URL, if it is an IP address.
#[must_use]
pub fn literal_address(url: &Url) -> Option<IpAddr> {
    match url.host()? {
        Host::Ipv4(ip) => Some(ip.into()),
        Host::Ipv6(ip) => Some(ip.into()),
        Host::Domain(_) => None,
    }
}

impl fmt::Debug for HttpSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self
            .headers
            .iter()
            .map(|header| header.name.as_str())
            .collect();
        f.debug_struct("HttpSpec")
            .field("method", &self.method.as_str())
            .field("url", &redact::url(&self.url))
            .field("headers", &names)
            .field("expect_status", &self.expect_status.to_string())
            .finish_non_exhaustive()
    }
}

/// An HTTP method: uppercase letters, except `CONNECT`.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Method(String);

impl Method {
    const LENGTH_MAX: usize = 20;

    pub(super) fn post() -> Self {
        Self("POST".to_owned())
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    #[must_use]
    pub fn is_head(&self) -> bool {
        self.0 == "HEAD"
    }
}

impl Default for Method {
    fn default() -> Self {
        Self("GET".to_owned())
    }
}

impl FromStr for Method {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        let word = text.trim().to_ascii_uppercase();
        let letters = (1..=Self::LENGTH_MAX).contains(&word.len())
            && word.bytes().all(|b| b.is_ascii_uppercase());
        if letters && word != "CONNECT" {
            Ok(Self(word))
        } else {
            Err(InvalidKeyword {
                value: excerpt(text),
                allowed: "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS or another method",
            })
        }
    }
}

#[derive(Clone, Eq, PartialEq)]
pub struct Header {
    /// Lowercase.
    pub name: String,
    pub value: String,
}

impl fmt::Debug for Header {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let secret = redact::is_masked_header(&self.name, &self.value);
        let value = if secret { "…" } else { self.value.as_str() };
        write!(f, "{}: {value}", self.name)
    }
}

/// An assertion on a response header.
///
/// The value must be equal with or without its parameters: `application/json` matches
/// `application/json; charset=utf-8`. An empty value only requires the header to be present.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExpectHeader {
    /// Lowercase.
    pub name: String,
    pub value: String,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Basic {
    /// Contains no `:`.
    pub user: String,
    pub password: Secret,
}
