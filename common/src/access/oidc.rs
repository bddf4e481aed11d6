//! OpenID Connect single sign-on: validation of the provider's documents and claims, and the
//! choice of an account. The coordinator sends the requests and verifies signatures.

use std::fmt;

use url::{Host, Url};

pub mod claims;
pub mod decision;
pub mod discovery;
pub mod join;

/// Bytes. Real issuer URLs have about 100.
const ISSUER_MAX: usize = 1024;
const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";

/// The URL that identifies a provider. It has no trailing slash, so adding or removing one in the
/// settings does not unlink any account.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Issuer(String);

/// Why a URL cannot be an issuer. The message never quotes it, because it can contain a password.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidIssuer {
    /// Not an HTTP or HTTPS URL, or too long.
    #[error("is not a valid HTTPS URL")]
    Malformed,
    /// The client secret would cross a network unencrypted.
    #[error("uses http://, which is allowed only for localhost and loopback addresses")]
    Insecure,
    /// It has more than a host, a port and a path.
    #[error("must not contain credentials, a query or a fragment")]
    ExtraParts,
}

impl Issuer {
    /// Parses an issuer URL, or the URL of its discovery document.
    pub fn parse(text: &str) -> Result<Self, InvalidIssuer> {
        let url = Url::parse(text.trim()).map_err(|_| InvalidIssuer::Malformed)?;
        if !matches!(url.scheme(), "http" | "https") || url.as_str().len() > ISSUER_MAX {
            return Err(InvalidIssuer::Malformed);
        }
        if !is_secure(&url) {
            return Err(InvalidIssuer::Insecure);
        }
        let has_credentials = !url.username().is_empty() || url.password().is_some();
        if has_credentials || url.query().is_some() || url.fragment().is_some() {
            return Err(InvalidIssuer::ExtraParts);
        }
        let text = url.as_str().trim_end_matches('/');
        let text = text.trim_suffix(DISCOVERY_PATH);
        Ok(Self(text.trim_end_matches('/').to_owned()))
    }

    /// The URL without a trailing slash.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    #[must_use]
    pub fn discovery_url(&self) -> String {
        format!("{}{DISCOVERY_PATH}", self.0)
    }

    /// Whether a provider's `issuer` or `iss` value is this issuer.
    #[must_use]
    pub fn matches(&self, claimed: &str) -> bool {
        // Google documents both forms of its `iss` claim.
        let is_google = self.0 == "https://accounts.google.com" && claimed == "accounts.google.com";
        is_google || Self::parse(claimed).is_ok_and(|claimed| claimed == *self)
    }
}

impl fmt::Display for Issuer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Whether requests to the URL are encrypted or stay on this host.
fn is_secure(url: &Url) -> bool {
    let is_loopback = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(ip)) => ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback(),
        None => false,
    };
    url.scheme() == "https" || url.scheme() == "http" && is_loopback
}

#[cfg(test)]
mod tests;
