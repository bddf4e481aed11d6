//! Validates the settings of an HTTP check.

use std::time::Duration;

use url::{Host, Url};

use super::parts::{
    bearer, check_length, header, patterns, request_headers, split_credentials, take_user_info,
    texts,
};
use super::{ExpectHeader, HttpExtras, HttpSpec, Method};
use crate::address::AddressPolicy;
use crate::assertion::JsonAssertion;
use crate::certificate::ExpiryWarnings;
use crate::monitor::StatusSet;
use crate::monitor::kind::certificates::CustomCertificatesDraft;
use crate::monitor::kind::oauth::OAuthDraft;
use crate::monitor::kind::web_url::{self, HTTP_SCHEMES, Schemes};
use crate::monitor::kind::{CheckProxy, CustomResolver, MinValidity, OptionsDraft, options};
use crate::problem::Problems;
use crate::redact::{self, Secret};

const REDIRECTS_MAX: u32 = 20;

/// An unvalidated `http` check. Empty strings, empty lists and zero durations count as absent.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct HttpDraft {
    /// `--http URL`, `http.url`.
    pub url: Option<String>,
    pub method: Option<String>,
    /// `--header 'K: V'`.
    pub header: Option<Vec<String>>,
    pub body: Option<String>,
    /// `--expect-status 200|2xx|200,302,400-404`.
    pub expect_status: Option<String>,
    pub contains: Option<Vec<String>>,
    pub not_contains: Option<Vec<String>>,
    pub matches: Option<Vec<String>>,
    pub not_matches: Option<Vec<String>>,
    /// `--json 'PATH OP VALUE'`.
    pub json: Option<Vec<String>>,
    /// `--expect-header 'K: V'`.
    pub expect_header: Option<Vec<String>>,
    pub max_latency: Option<Duration>,
    /// `--degraded-latency`: one or two thresholds.
    pub degraded_latency: Option<Vec<Duration>>,
    pub follow_redirects: Option<u32>,
    pub insecure: Option<bool>,
    /// `--basic USER:PASSWORD`.
    pub basic: Option<Secret>,
    pub bearer: Option<Secret>,
    /// The `--oauth-*` flags.
    pub oauth: OAuthDraft,
    /// `--ip any|4|6`.
    pub ip: Option<String>,
    /// `--connect-to IP[:PORT]`.
    pub connect_to: Option<String>,
    /// `--resolver IP[:PORT]`.
    pub resolver: Option<String>,
    /// `--proxy URL`.
    pub proxy: Option<Secret>,
    /// `--cert-warn D[,D]…`: none for the default, `0s` alone for no warning.
    pub cert_warn: Option<Vec<Duration>>,
    pub cert_min_validity: Option<Duration>,
    /// `--tls-ca`, `--client-cert`, `--client-key`.
    pub certificates: CustomCertificatesDraft,
}

impl std::fmt::Debug for HttpDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let url = self.url.as_deref().map(redact::url_like);
        f.debug_struct("HttpDraft")
            .field("url", &url)
            .finish_non_exhaustive()
    }
}

impl HttpDraft {
    /// A draft that has only the settings that other check types share.
    pub(in crate::monitor::kind) fn with_options(options: OptionsDraft) -> Self {
        let OptionsDraft {
            ip,
            max_latency,
            degraded_latency,
            insecure,
            connect_to,
            cert_warn,
            cert_min_validity,
            certificates: own,
            resolver,
        } = options;
        Self {
            ip,
            max_latency,
            degraded_latency,
            insecure,
            connect_to,
            cert_warn,
            cert_min_validity,
            certificates: own,
            resolver,
            ..Self::default()
        }
    }

    /// Validates the draft.
    ///
    /// # Errors
    /// Every field below `http` that is malformed, out of range, or a denied address.
    pub fn check(&self, addresses: Option<&AddressPolicy>) -> Result<HttpSpec, Problems> {
        self.check_for(&HTTP_SCHEMES, addresses)
    }

    /// Like [`Self::check`], for a URL with one of these schemes.
    pub(in crate::monitor::kind) fn check_for(
        &self,
        schemes: &Schemes,
        addresses: Option<&AddressPolicy>,
    ) -> Result<HttpSpec, Problems> {
        let mut problems = Problems::none();
        let url = self.check_url(schemes, addresses, &mut problems);
        // A placeholder URL lets validation continue. It is never returned, because a problem was
        // added.
        let placeholder = || Url::parse("http://stand-in/").expect("the constant URL is valid");
        let mut spec = HttpSpec::to(url.unwrap_or_else(placeholder));
        self.check_request(&mut spec, &mut problems);
        let backend = self.connect_to.as_deref();
        spec.connect_to = options::connect_to(backend, spec.ip, addresses, &mut problems);
        self.check_credentials(&mut spec, &mut problems);
        self.check_assertions(&mut spec, &mut problems);
        let degraded = self.degraded_latency.as_deref();
        (spec.max_latency, spec.degraded_latency) =
            options::latency(self.max_latency, degraded, &mut problems);
        spec.cert_warn =
            ExpiryWarnings::check("cert_warn", self.cert_warn.as_deref(), &mut problems);
        spec.certificates = self.certificates.check(&mut problems);
        spec.extras = self.check_extras(&spec, addresses, &mut problems).boxed();
        if spec.method.is_head() && spec.reads_body() {
            let message = "HEAD responses have no body, but an assertion checks the body";
            problems.add("method", message, "use GET");
        }
        problems.or(spec)
    }

    fn check_url(
        &self,
        schemes: &Schemes,
        addresses: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> Option<Url> {
        let url = web_url::check("url", self.url.as_deref(), schemes, problems)?;
        // With a backend, nothing connects to the URL's host.
        let has_backend = options::non_empty(self.connect_to.as_deref()).is_some();
        self.check_host("url", &url, addresses.filter(|_| !has_backend), problems);
        Some(url)
    }

    /// Applies the address policy, except to a name that the proxy resolves.
    pub(in crate::monitor::kind) fn check_host(
        &self,
        field: &str,
        url: &Url,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) {
        let is_known = |host: &Host<&str>| !(self.has_proxy() && matches!(host, Host::Domain(_)));
        if let (Some(policy), Some(host)) = (policy, url.host().filter(is_known)) {
            options::check_host(field, &host, policy, problems);
        }
    }

    pub(in crate::monitor::kind) fn has_proxy(&self) -> bool {
        options::non_empty(self.proxy.as_ref().map(Secret::expose)).is_some()
    }

    fn check_extras(
        &self,
        spec: &HttpSpec,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> HttpExtras {
        for (other, value) in [
            ("resolver", &self.resolver),
            ("connect_to", &self.connect_to),
        ] {
            if self.has_proxy() && options::non_empty(value.as_deref()).is_some() {
                let message = format!(
                    "cannot be combined with `{other}`, because the proxy resolves the hostname"
                );
                problems.add("proxy", message, format!("remove `proxy` or `{other}`"));
            }
        }
        let mut names = spec.headers.iter().map(|header| header.name.as_str());
        if self.has_proxy() && names.any(|name| name == "proxy-authorization") {
            let message = "`proxy-authorization` would be sent to the target in a tunnel";
            problems.add("header", message, "put the credentials in the proxy URL");
        }
        let oauth = self.oauth.check(problems);
        if let Some(oauth) = &oauth {
            self.check_host("oauth_token_url", &oauth.token_url, policy, problems);
        }
        HttpExtras {
            oauth,
            resolver: CustomResolver::check(self.resolver.as_deref(), policy, problems),
            proxy: CheckProxy::check(self.proxy.as_ref(), spec.ip, policy, problems),
            not_matches: patterns("not_matches", self.not_matches.as_deref(), problems),
            cert_min_validity: MinValidity::check(
                "cert_min_validity",
                self.cert_min_validity,
                problems,
            ),
        }
    }

    fn check_request(&self, spec: &mut HttpSpec, problems: &mut Problems) {
        if let Some(text) = &self.method {
            match text.parse::<Method>() {
                Ok(method) => spec.method = method,
                Err(error) => problems.add("method", error.to_string(), ""),
            }
        }
        spec.headers = request_headers(self.header.as_deref(), problems);
        spec.body = self.body.clone().filter(|body| !body.is_empty());
        spec.insecure = self.insecure.unwrap_or_default();
        spec.ip = options::ip_family(self.ip.as_deref(), problems);
    }

    /// Moves user info from the URL to Basic authentication, so that the URL contains no
    /// credentials.
    fn check_credentials(&self, spec: &mut HttpSpec, problems: &mut Problems) {
        let mut sources = Vec::new();
        // The API represents absent credentials as an empty user and password.
        let is_set = |basic: &&Secret| !matches!(basic.expose(), "" | ":");
        if let Some(basic) = self.basic.as_ref().filter(is_set) {
            sources.push("basic");
            spec.basic = split_credentials(basic.expose());
            if spec.basic.is_none() {
                let remedy = "separate the username and password with `:`";
                problems.add("basic", "expected USER:PASSWORD", remedy);
            }
        }
        spec.bearer = bearer(self.bearer.as_ref(), problems);
        if spec.bearer.is_some() {
            sources.push("bearer");
        }
        if let Some(user_info) = take_user_info(&mut spec.url) {
            sources.push("url");
            spec.basic.get_or_insert(user_info);
        }
        if spec
            .headers
            .iter()
            .any(|header| header.name == "authorization")
        {
            sources.push("header");
        }
        if self.oauth.has_token_url() {
            sources.push("oauth_token_url");
        }
        if let [_, second, ..] = sources[..] {
            let message = format!(
                "credentials are specified more than once: {}",
                sources.join(" and ")
            );
            problems.add(
                second,
                message,
                "use only one of basic, bearer, OAuth2, credentials in the URL or an Authorization header",
            );
        }
    }

    fn check_assertions(&self, spec: &mut HttpSpec, problems: &mut Problems) {
        if let Some(text) = self
            .expect_status
            .as_ref()
            .filter(|text| !text.trim().is_empty())
        {
            match text.parse::<StatusSet>() {
                Ok(set) => spec.expect_status = set,
                Err(error) => {
                    let remedy = "use a value such as 200, 2xx, 200,302 or 400-404";
                    problems.add("expect_status", error.to_string(), remedy);
                }
            }
        }
        let redirects = HttpSpec::default_redirects(&spec.expect_status);
        spec.follow_redirects = self.follow_redirects.unwrap_or(redirects);
        if spec.follow_redirects > REDIRECTS_MAX {
            let message = format!("too many redirects ({})", spec.follow_redirects);
            problems.add(
                "follow_redirects",
                message,
                format!("use at most {REDIRECTS_MAX}"),
            );
        }
        check_length("expect_header", self.expect_header.as_deref(), problems);
        for text in self.expect_header.iter().flatten() {
            match header(text) {
                Ok((name, value)) => spec.expect_headers.push(ExpectHeader { name, value }),
                Err(message) => {
                    let remedy = "use the format 'Content-Type: application/json'";
                    problems.add("expect_header", message, remedy);
                }
            }
        }
        spec.contains = texts("contains", self.contains.as_deref(), problems);
        spec.not_contains = texts("not_contains", self.not_contains.as_deref(), problems);
        spec.matches = patterns("matches", self.matches.as_deref(), problems);
        for text in texts("json", self.json.as_deref(), problems) {
            match JsonAssertion::parse(&text) {
                Ok(json) => spec.json.push(json),
                Err(error) => problems.add("json", error.to_string(), JsonAssertion::remedy(&text)),
            }
        }
    }
}
