//! The agent's validated startup options.

use url::{Host, Url};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::HostPort;
use vigilmon_model::name::{Name, Region};
use vigilmon_model::proxy::ProxySettings;
use vigilmon_model::redact::Secret;
use vigilmon_model::schedule::Limits;

/// An agent's startup options.
#[derive(Clone, Debug)]
pub struct Options {
    /// Tried in order until one responds.
    pub coordinators: Coordinators,
    /// The region that the agent votes in.
    pub region: Region,
    /// The name and the token determine the agent ID, so the name should be stable across restarts.
    pub name: Name,
    /// Authenticates the agent to the coordinator.
    pub token: Secret,
    /// PEM CA certificates for verifying coordinators. `None` uses the system's CAs.
    pub ca: Option<Vec<u8>>,
    /// The addresses that the agent may check.
    pub addresses: AddressPolicy,
    /// Concurrency limits for checks.
    pub limits: Limits,
    /// Reference servers, which distinguish an unresponsive target from an agent without
    /// connectivity.
    pub references: Vec<HostPort>,
}

/// The addresses of one or more coordinators, and the proxy for reaching them.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Coordinators {
    urls: Vec<Url>,
    proxy: ProxySettings,
    has_join_ca: bool,
}

/// An invalid coordinator address.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidCoordinator {
    /// No address was specified.
    #[error("at least one coordinator URL is required")]
    None,
    #[error("`{0}` is not a valid URL")]
    NotAUrl(String),
    /// Without TLS, the token would be sent in plaintext.
    #[error("`{0}` must use https to protect the agent token")]
    NotHttps(String),
    /// More than scheme, host and port.
    #[error("the URL for `{0}` must contain only a scheme, host and port")]
    TooMuch(String),
}

impl Coordinators {
    /// Parses addresses such as `https://coordinator.example.org:8441`.
    ///
    /// # Errors
    /// The list is empty, or an address is invalid.
    pub fn parse<T: AsRef<str>>(texts: &[T]) -> Result<Self, InvalidCoordinator> {
        let urls: Result<Vec<_>, _> = texts.iter().map(|text| parse(text.as_ref())).collect();
        let urls = urls?;
        if urls.is_empty() {
            return Err(InvalidCoordinator::None);
        }
        Ok(Self {
            urls,
            proxy: ProxySettings::default(),
            has_join_ca: false,
        })
    }

    /// Sets the proxy for connections to the coordinators. Checks never use it.
    #[must_use]
    pub fn with_proxy(self, proxy: ProxySettings) -> Self {
        Self { proxy, ..self }
    }

    /// Declares that the CA comes from a join token. That CA signs only the coordinators' own
    /// certificates, so any of them is accepted at any address, including one behind NAT.
    pub(crate) fn with_join_ca(self) -> Self {
        Self {
            has_join_ca: true,
            ..self
        }
    }

    pub(crate) const fn has_join_ca(&self) -> bool {
        self.has_join_ca
    }

    #[must_use]
    pub const fn proxy(&self) -> &ProxySettings {
        &self.proxy
    }

    pub(crate) fn as_slice(&self) -> &[Url] {
        &self.urls
    }
}

fn parse(text: &str) -> Result<Url, InvalidCoordinator> {
    let url = Url::parse(text).map_err(|_| InvalidCoordinator::NotAUrl(text.to_owned()))?;
    if url.scheme() != "https" {
        return Err(InvalidCoordinator::NotHttps(text.to_owned()));
    }
    let plain = url.path() == "/"
        && url.query().is_none()
        && url.fragment().is_none()
        && url.username().is_empty()
        && url.password().is_none();
    if plain {
        Ok(url)
    } else {
        // Report only the host, because the URL may contain a password.
        let host = url.host().unwrap_or(Host::Domain("")).to_string();
        Err(InvalidCoordinator::TooMuch(host))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_coordinator_url_has_only_https_scheme_host_and_port() {
        let parse = |text: &str| Coordinators::parse(&[text]);
        for good in [
            "https://localhost:8441",
            "https://[::1]:8441/",
            "https://a.example",
        ] {
            assert!(parse(good).is_ok(), "{good}");
        }
        for bad in [
            "localhost:8441",
            "http://localhost:8441",
            "",
            "https://a/b",
            "https://a?b",
        ] {
            assert!(parse(bad).is_err(), "{bad}");
        }
        let secret = parse("https://user:hunter2@a.example").unwrap_err();
        assert!(!secret.to_string().contains("hunter2"));
        assert_eq!(
            Coordinators::parse::<&str>(&[]),
            Err(InvalidCoordinator::None)
        );
    }
}
