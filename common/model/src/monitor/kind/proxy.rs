//! The `--proxy` option: the HTTP or SOCKS5 proxy that a check connects through.
//!
//! The proxy of a daemon's own connections is [`crate::proxy`], which also has the `CONNECT`
//! exchange.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use url::Url;

use super::address::HostPort;
use super::http::Basic;
use super::options::{IpFamily, check_host};
use crate::address::AddressPolicy;
use crate::problem::Problems;
use crate::redact::Secret;

/// The capability to connect through a monitor's proxy.
pub(super) const CAPABILITY: &str = "proxy";

const FIELD: &str = "proxy";
const REMEDY: &str = "use http://HOST:PORT or socks5://HOST:PORT, with an optional USER:PASSWORD@ \
    before the host, and percent-encode special characters in the credentials";
/// Longest username or password of an HTTP proxy, in bytes.
const CREDENTIAL_MAX: usize = 2048;
/// Longest username or password of a SOCKS5 proxy, in bytes (RFC 1929).
const SOCKS_CREDENTIAL_MAX: usize = 255;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ProxyProtocol {
    /// Absolute-form requests for plain HTTP, and `CONNECT` for everything else.
    Http,
    /// SOCKS5, with hostnames resolved by the proxy.
    Socks5,
}

impl ProxyProtocol {
    const fn scheme(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Socks5 => "socks5",
        }
    }

    const fn default_port(self) -> u16 {
        match self {
            Self::Http => 80,
            Self::Socks5 => 1080,
        }
    }
}

/// The proxy of a check. `Display` and `Debug` omit the credentials.
#[derive(Clone, Eq, PartialEq)]
pub struct CheckProxy {
    pub protocol: ProxyProtocol,
    pub server: HostPort,
    /// The decoded username and password.
    pub credentials: Option<Basic>,
}

impl CheckProxy {
    /// Parses a proxy URL. An empty value selects a direct connection.
    pub(super) fn check(
        input: Option<&Secret>,
        family: IpFamily,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> Option<Self> {
        let text = Some(input?.expose().trim()).filter(|text| !text.is_empty())?;
        let proxy = Self::parse(text)
            .map_err(|message| problems.add(FIELD, message, REMEDY))
            .ok()?;
        if let Some(ip) = proxy.server.ip().filter(|ip| !family.includes(*ip)) {
            let message = format!("{ip} is not an IPv{} address", family.as_str());
            let remedy = "remove `ip`, which applies to the connection to the proxy";
            problems.add(FIELD, message, remedy);
        }
        if let Some(policy) = policy {
            check_host(FIELD, &proxy.server.host(), policy, problems);
        }
        Some(proxy)
    }

    /// The error never quotes the URL: an unencoded password can end up in any part of it.
    fn parse(text: &str) -> Result<Self, &'static str> {
        const MALFORMED: &str = "the proxy URL must contain only credentials, a host and a port";
        let (scheme, _) = text.split_once("://").unwrap_or_default();
        let protocol = match scheme.to_ascii_lowercase().as_str() {
            "http" => ProxyProtocol::Http,
            "socks5" | "socks5h" => ProxyProtocol::Socks5,
            _ => return Err("the proxy URL must start with http://, socks5:// or socks5h://"),
        };
        let url = Url::parse(text).map_err(|_| MALFORMED)?;
        let port = url.port().unwrap_or(protocol.default_port());
        let has_more = url.path().len() > 1 || url.query().is_some() || url.fragment().is_some();
        if has_more || port == 0 {
            return Err(MALFORMED);
        }
        // Outside of `http`, the parser leaves the host percent-encoded and in its original case.
        let address = format!("{}:{port}", url.host_str().ok_or(MALFORMED)?);
        Ok(Self {
            protocol,
            server: HostPort::read(FIELD, &address, &mut Problems::none()).ok_or(MALFORMED)?,
            credentials: credentials(&url, protocol)?,
        })
    }

    /// The canonical URL, with the credentials.
    #[must_use]
    pub fn url(&self) -> Secret {
        let user_info = self.credentials.as_ref().map(|basic| {
            let [user, password] =
                [basic.user.as_str(), basic.password.expose()].map(crate::percent::encode);
            format!("{user}:{password}@")
        });
        let (scheme, user_info) = (self.protocol.scheme(), user_info.unwrap_or_default());
        Secret::new(format!("{scheme}://{user_info}{}", self.server))
    }

    /// The value of the `Proxy-Authorization` header, if there are credentials.
    #[must_use]
    pub fn authorization(&self) -> Option<Secret> {
        let basic = self.credentials.as_ref()?;
        let pair = format!("{}:{}", basic.user, basic.password.expose());
        Some(Secret::new(format!("Basic {}", STANDARD.encode(pair))))
    }

    /// The request for an HTTP tunnel to `target`, which is `host:port`.
    #[must_use]
    pub fn connect_request(&self, target: &str) -> Secret {
        crate::proxy::connect_request(target, self.authorization().as_ref())
    }
}

fn credentials(url: &Url, protocol: ProxyProtocol) -> Result<Option<Basic>, &'static str> {
    let decoded = |text: &str| match percent_decode_str(text).decode_utf8() {
        Ok(text) => Ok(text.into_owned()),
        Err(_) => Err("the proxy credentials are not valid UTF-8"),
    };
    let user = decoded(url.username())?;
    let password = decoded(url.password().unwrap_or_default())?;
    let (shortest, longest) = (
        user.len().min(password.len()),
        user.len().max(password.len()),
    );
    match protocol {
        _ if longest == 0 => Ok(None),
        ProxyProtocol::Http if user.contains(':') => Err("the proxy username contains `:`"),
        ProxyProtocol::Http if longest > CREDENTIAL_MAX => {
            Err("the proxy credentials are too long")
        }
        ProxyProtocol::Socks5 if shortest == 0 || longest > SOCKS_CREDENTIAL_MAX => {
            Err("a SOCKS5 username and password must each have 1 to 255 bytes")
        }
        ProxyProtocol::Http | ProxyProtocol::Socks5 => Ok(Some(Basic {
            user,
            password: password.into(),
        })),
    }
}

impl fmt::Display for CheckProxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.protocol.scheme(), self.server)
    }
}

impl fmt::Debug for CheckProxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_url_is_stored_in_a_canonical_form_that_parses_to_the_same_proxy() {
        for (text, canonical) in [
            ("http://proxy.example", "http://proxy.example:80"),
            ("HTTP://Proxy.Example:3128/", "http://proxy.example:3128"),
            (
                "socks5h://Bücher.example",
                "socks5://xn--bcher-kva.example:1080",
            ),
            ("socks5://[2001:db8::1]:9050", "socks5://[2001:db8::1]:9050"),
            ("http://token@proxy:1", "http://token:@proxy:1"),
            (
                "socks5://me:p@ss:%2F@proxy:1",
                "socks5://me:p%40ss%3A%2F@proxy:1",
            ),
        ] {
            let proxy = CheckProxy::parse(text).unwrap();
            assert_eq!(proxy.url().expose(), canonical);
            assert_eq!(CheckProxy::parse(canonical), Ok(proxy));
        }
    }

    #[test]
    fn credentials_are_decoded_for_the_proxy_and_never_displayed() {
        let proxy = CheckProxy::parse("http://me:a%20b@proxy:3128").unwrap();
        let request = proxy.connect_request("shop.example:443");
        let header = "\r\nProxy-Authorization: Basic bWU6YSBi\r\n\r\n";
        assert!(request.expose().ends_with(header));
        assert_eq!(format!("{proxy:?}"), "http://proxy:3128");
    }

    #[test]
    fn an_invalid_url_is_rejected_with_its_cause() {
        for (text, cause) in [
            ("proxy:3128", "must start with"),
            ("https://proxy", "must start with"),
            ("socks4://proxy", "must start with"),
            ("socks5://", "only credentials"),
            ("http://proxy:0", "only credentials"),
            ("http://proxy/proxy.pac", "only credentials"),
            ("http://me:12/34@proxy", "only credentials"),
            ("http://me:12#34@proxy", "only credentials"),
            ("http://a%3Ab:c@proxy", "contains `:`"),
            ("http://me:%ff@proxy", "UTF-8"),
            ("socks5://me@proxy", "1 to 255"),
        ] {
            let error = CheckProxy::parse(text).unwrap_err();
            assert!(error.contains(cause), "{text}: {error}");
        }
    }

    proptest! {
        #[test]
        fn every_accepted_url_survives_storage(text in "(http|socks5h?)://[a1ä%:@/.\\[\\] ]{0,16}") {
            if let Ok(proxy) = CheckProxy::parse(&text) {
                prop_assert_eq!(CheckProxy::parse(proxy.url().expose()), Ok(proxy.clone()));
            }
        }
    }
}
