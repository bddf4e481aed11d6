//! The check type `domain`: which registration is looked up, and at which RDAP server.
//! [`crate::rdap`] evaluates the response.

use std::net::IpAddr;
use std::time::Duration;

use url::{Host, Url};

use super::Check;
use super::address::HostName;
use super::certificates::CustomCertificates;
use super::http::{Header, HttpDraft, HttpSpec};
use super::min_validity::{DOMAIN_CAPABILITY, MinValidity};
use super::options::{self, DegradedLatency, Options, OptionsDraft, UsesTls};
use crate::address::AddressPolicy;
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;
use crate::{identity, rdap};

/// Maximum length of `rdap_url`, in bytes. It limits the keys of the agent's cache.
const RDAP_URL_MAX: usize = 512;
/// Labels that country-code registries register domains below, as in `co.uk`.
const SECOND_LEVEL: [&str; 7] = ["ac", "co", "com", "edu", "gov", "net", "org"];

/// A lookup of a domain's registration.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct DomainSpec {
    /// The registered domain in lowercase ASCII (IDNA), without a trailing dot.
    pub name: String,
    /// How long before the registration expires to send warnings.
    pub expiry_warn: ExpiryWarnings,
    /// The check fails if the registration expires sooner than this.
    pub min_validity: Option<MinValidity>,
    /// The RDAP base URL. `None` selects it from IANA's bootstrap registry.
    pub rdap_url: Option<Url>,
    /// How the RDAP server is reached. Only `ip`, `insecure` and `tls_ca` can be set.
    pub options: Options,
}

impl DomainSpec {
    /// The request for this domain to the RDAP server at `base`.
    #[must_use]
    pub fn request(&self, base: &Url) -> HttpSpec {
        let mut url = base.clone();
        if let Ok(mut path) = url.path_segments_mut() {
            path.pop_if_empty().extend(["domain", &self.name]);
        }
        let mut request = HttpSpec::to(url);
        request.headers.push(Header {
            name: "accept".into(),
            value: "application/rdap+json, application/json;q=0.9".into(),
        });
        request.ip = self.options.ip;
        request.insecure = self.options.insecure;
        request.certificates.clone_from(&self.options.certificates);
        request
    }

    /// The cache key of a request. It includes the connection options, so that a response that
    /// one monitor did not verify is never used by another that would have.
    #[must_use]
    pub fn cache_key(request: &HttpSpec) -> String {
        let authorities = request
            .certificates
            .authorities
            .as_deref()
            .unwrap_or_default();
        let authorities = identity::h(authorities.as_bytes());
        let (url, ip, insecure) = (&request.url, request.ip.as_str(), request.insecure);
        format!("{url} {ip} {insecure} {authorities:x}")
    }

    fn tld(&self) -> &str {
        self.name.rsplit('.').next().unwrap_or_default()
    }
}

impl Check for DomainSpec {
    fn as_str(&self) -> &'static str {
        "domain"
    }

    /// Requests go to the registry, not to the domain. The top-level domain identifies its server.
    fn host(&self) -> &str {
        let host = self.rdap_url.as_ref().and_then(Url::host_str);
        host.unwrap_or_else(|| self.tld())
    }

    fn address(&self) -> Option<IpAddr> {
        match self.rdap_url.as_ref()?.host()? {
            Host::Domain(_) => None,
            Host::Ipv4(ip) => Some(ip.into()),
            Host::Ipv6(ip) => Some(ip.into()),
        }
    }

    fn target(&self) -> String {
        self.name.clone()
    }

    fn required_capabilities(&self) -> Vec<&'static str> {
        let min_validity = self.min_validity.map(|_| DOMAIN_CAPABILITY);
        std::iter::once(self.as_str()).chain(min_validity).collect()
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        None
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        Some(&self.expiry_warn)
    }

    fn custom_certificates(&self) -> Option<&CustomCertificates> {
        Some(&self.options.certificates)
    }

    fn update_hash(&self, fields: &mut CheckHasher) {
        fields.text(16, &self.name);
        if let Some(url) = &self.rdap_url {
            fields.text(17, url.as_str());
        }
        if let Some(minimum) = self.min_validity {
            fields.span(18, minimum.duration());
        }
        self.options.update_hash(fields);
    }

    fn fields(&self) -> Vec<Field> {
        let url = self.rdap_url.as_ref().map_or("", Url::as_str);
        let [tls_ca, ..] = self.options.certificates.fields(["domain.tls_ca", "", ""]);
        vec![
            Field::new("domain.name", self.target()),
            Field::new("domain.expiry_warn", options::warnings(&self.expiry_warn)),
            MinValidity::field("domain.min_validity", self.min_validity),
            Field::new("domain.rdap_url", url),
            Field::new("domain.ip", self.options.ip.as_str()),
            Field::new("domain.insecure", self.options.insecure.to_string()),
            tls_ca,
        ]
    }

    fn warnings(&self) -> Vec<String> {
        let (name, tld) = (&self.name, self.tld());
        if self.rdap_url.is_some() {
            return Vec::new();
        }
        if !rdap::has_known_service(tld) {
            return vec![format!(
                "no RDAP service is known for .{tld}, so the monitor will probably remain \
                 unknown; set --rdap-url if the registry has an RDAP server"
            )];
        }
        // Country codes and a few generic domains also register third-level names.
        let has_only_second_level = tld.len() > 2 && !matches!(tld, "name" | "pro");
        let second_last_dot = name.rmatch_indices('.').nth(1);
        let subdomain =
            second_last_dot.filter(|_| has_only_second_level && !tld.starts_with("xn--"));
        Vec::from_iter(subdomain.map(|(at, _)| {
            let registered = &name[at + 1..];
            format!("{name} is a subdomain, which the registry does not know; use {registered}")
        }))
    }
}

/// The unvalidated settings of a domain check. An empty string or list is the same as none.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct DomainDraft {
    /// `--domain NAME`, `domain.name`.
    pub name: Option<String>,
    /// `--expiry-warn D[,D]`. `0s` alone disables the warnings.
    pub expiry_warn: Option<Vec<Duration>>,
    pub min_validity: Option<Duration>,
    pub rdap_url: Option<String>,
    pub options: OptionsDraft,
}

impl std::fmt::Debug for DomainDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Before validation, either URL may contain credentials.
        f.debug_struct("DomainDraft").finish_non_exhaustive()
    }
}

impl DomainDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// Every problem, by the name of its field below `domain`.
    pub fn check(&self, addresses: Option<&AddressPolicy>) -> Result<DomainSpec, Problems> {
        let mut problems = Problems::none();
        let name = check_name(self.name.as_deref(), &mut problems).unwrap_or_default();
        let thresholds = self.expiry_warn.as_deref();
        let expiry_warn = ExpiryWarnings::check("expiry_warn", thresholds, &mut problems);
        let min_validity = MinValidity::check("min_validity", self.min_validity, &mut problems);
        let rdap_url = options::non_empty(self.rdap_url.as_deref());
        let rdap_url =
            rdap_url.and_then(|url| check_rdap_url(url, &name, addresses, &mut problems));
        let options = self.check_options(&mut problems);
        problems.or(DomainSpec {
            name,
            expiry_warn,
            min_validity,
            rdap_url,
            options,
        })
    }

    fn check_options(&self, problems: &mut Problems) -> Options {
        let options = self.options.check(UsesTls::Always, None, problems);
        let supported = Options {
            ip: options.ip,
            insecure: options.insecure,
            certificates: CustomCertificates {
                authorities: options.certificates.authorities.clone(),
                client: None,
            },
            ..Options::default()
        };
        if options != supported {
            let message = "a domain check has no latency, certificate or connection overrides";
            problems.add("options", message, "set only ip, insecure and tls_ca");
        }
        options
    }
}

fn check_name(input: Option<&str>, problems: &mut Problems) -> Option<String> {
    const FIELD: &str = "name";
    // Users paste the address of their site.
    let url = input.and_then(|input| Url::parse(input).ok());
    let host = url.as_ref().and_then(Url::host_str).or(input);
    let host = HostName::check(FIELD, host, problems)?;
    let name = host.as_str().trim_end_matches('.');
    let (message, remedy) = match name.split('.').collect::<Vec<_>>()[..] {
        _ if host.ip().is_some() => ("an IP address", "a domain such as example.com"),
        [_] => (
            "not a registered domain",
            "the full name, such as example.com",
        ),
        // www.com and www.gov.uk are registered domains.
        ["www", second, tld] if tld.len() == 2 && SECOND_LEVEL.contains(&second) => {
            return Some(name.to_owned());
        }
        ["www", _, _, ..] => (
            "a subdomain, which has no registration",
            &name["www.".len()..],
        ),
        _ => return Some(name.to_owned()),
    };
    problems.add(
        FIELD,
        format!("`{host}` is {message}"),
        format!("use {remedy}"),
    );
    None
}

fn check_rdap_url(
    text: &str,
    name: &str,
    addresses: Option<&AddressPolicy>,
    problems: &mut Problems,
) -> Option<Url> {
    const FIELD: &str = "rdap_url";
    let draft = HttpDraft {
        url: Some(text.to_owned()),
        ..HttpDraft::default()
    };
    let request = draft.check(addresses).inspect_err(|found| {
        for problem in found.as_slice() {
            let remedy = problem
                .remedy
                .replace("example.com/health", "rdap.example.net/");
            problems.add(FIELD, &problem.message, remedy);
        }
    });
    let HttpSpec { mut url, basic, .. } = request.ok()?;
    let path = url.path().trim_end_matches('/').to_owned();
    let lookup_path = format!("/domain/{name}");
    let base_path = path
        .strip_suffix(&lookup_path)
        .or(path.strip_suffix("/domain"));
    if basic.is_some() || url.query().is_some() {
        let message = "an RDAP base URL cannot contain credentials or a query";
        problems.add(FIELD, message, "remove them");
    } else if url.as_str().len() > RDAP_URL_MAX {
        let message = format!("the URL is too long ({} bytes)", url.as_str().len());
        problems.add(FIELD, message, format!("use at most {RDAP_URL_MAX} bytes"));
    } else if let Some(base_path) = base_path {
        url.set_path(&format!("{base_path}/"));
        let message = "the check appends /domain/NAME to this URL";
        problems.add(FIELD, message, format!("use {url}"));
    }
    Some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(name: &str, rdap_url: &str) -> Result<DomainSpec, String> {
        let draft = DomainDraft {
            name: Some(name.to_owned()),
            rdap_url: Some(rdap_url.to_owned()),
            ..DomainDraft::default()
        };
        let checked = draft.check(Some(&AddressPolicy::public_only()));
        checked.map_err(|problems| problems.to_string())
    }

    #[test]
    fn a_name_is_normalized() {
        for (input, name) in [
            (" Example.COM. ", "example.com"),
            ("https://example.com/pricing?plan=1", "example.com"),
            ("bücher.example", "xn--bcher-kva.example"),
            ("www.com", "www.com"),
            ("www.gov.uk", "www.gov.uk"),
        ] {
            assert_eq!(check(input, "").unwrap().name, name);
        }
    }

    #[test]
    fn a_name_that_cannot_be_registered_is_rejected_with_a_fix() {
        for (input, fix) in [
            ("www.example.com", "use example.com"),
            ("https://www.example.co.uk/shop", "use example.co.uk"),
            ("example.com:443", "use example.com"),
            ("example", "such as example.com"),
            ("192.0.2.1", "such as example.com"),
            ("a/../b.com", "use a"),
            ("", "such as example.com"),
        ] {
            let error = check(input, "").unwrap_err();
            assert!(
                error.starts_with("name: ") && error.ends_with(fix),
                "{error}"
            );
        }
    }

    #[test]
    fn the_request_is_below_the_base_url_with_or_without_a_trailing_slash() {
        for base in [
            "https://rdap.example.net/v1",
            "https://rdap.example.net/v1/",
        ] {
            let spec = check("example.com", base).unwrap();
            let url = spec.request(spec.rdap_url.as_ref().unwrap()).url;
            assert_eq!(
                url.as_str(),
                "https://rdap.example.net/v1/domain/example.com"
            );
        }
    }

    #[test]
    fn an_invalid_base_url_is_rejected_without_showing_secrets() {
        for (url, expected) in [
            ("rdap.example.net", "use https://rdap.example.net"),
            (
                "ftp://rdap.example.net",
                "such as https://rdap.example.net/",
            ),
            ("https://me:hunter2@rdap.example.net", "credentials"),
            ("https://rdap.example.net/?key=hunter2", "query"),
            (
                "https://r.example.net/v1/domain/example.com",
                "use https://r.example.net/v1/",
            ),
            ("http://127.0.0.1/", "127.0.0.1"),
        ] {
            let error = check("example.com", url).unwrap_err();
            assert!(
                error.starts_with("rdap_url: ") && error.contains(expected),
                "{error}"
            );
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn saving_warns_about_registries_without_rdap_and_about_subdomains() {
        let warnings = |name: &str, url| check(name, url).unwrap().warnings().concat();
        for tld in ["de", "eu", "io", "co", "me", "ru", "internal"] {
            let name = format!("example.{tld}");
            assert!(warnings(&name, "").contains(&format!("no RDAP service is known for .{tld},")));
            assert_eq!(warnings(&name, "https://rdap.example.net/"), "");
        }
        assert!(warnings("api.eu.example.com", "").ends_with("use example.com"));
        for name in ["example.com", "example.fr", "example.co.uk"] {
            assert_eq!(warnings(name, ""), "");
        }
    }

    #[test]
    fn options_that_a_cached_lookup_cannot_honor_are_rejected() {
        let latency = OptionsDraft {
            max_latency: Some(Duration::from_secs(1)),
            ..OptionsDraft::default()
        };
        let resolver = |address: &str| OptionsDraft {
            resolver: Some(address.to_owned()),
            ..OptionsDraft::default()
        };
        for options in [latency, resolver("192.0.2.53"), resolver("invalid")] {
            let draft = DomainDraft {
                name: Some("example.com".to_owned()),
                options,
                ..DomainDraft::default()
            };
            assert!(draft.check(None).is_err());
        }
    }
}
