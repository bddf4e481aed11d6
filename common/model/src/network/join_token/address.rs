//! The coordinator addresses in a join token.

use std::net::{IpAddr, Ipv6Addr};

use url::{Host, Url};

use super::ADDRESSES_MAX;
use crate::address::AddressClass;
use crate::problem::Problems;
use crate::server_names::is_host_name;
use crate::{redact, text};

/// Why agents cannot connect to an address.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidAddress {
    /// The host or the port cannot be parsed.
    #[error("is not a valid address")]
    Syntax,
    /// The URL has another scheme.
    #[error("must use https")]
    NotHttps,
    /// The URL has a path, query, fragment or credentials.
    #[error("must contain only a host and a port")]
    NotAnOrigin,
    /// The address is `0.0.0.0`, `::` or a multicast address.
    #[error("is not the address of a single host")]
    NotAHost,
}

impl InvalidAddress {
    #[must_use]
    pub const fn remedy(self) -> &'static str {
        match self {
            Self::Syntax | Self::NotHttps | Self::NotAnOrigin => {
                "specify the coordinator's gRPC address as HOST, HOST:PORT or https://HOST:PORT, \
                 such as monitor.example.org:8441"
            }
            Self::NotAHost => {
                "use the hostname or IP address at which agents reach the coordinator"
            }
        }
    }
}

/// Parses `HOST`, `HOST:PORT`, an IPv6 address or an `https` URL.
///
/// `default_port` applies to a bare host. A URL without a port means port 443, as everywhere.
///
/// # Errors
/// An agent cannot connect to the address.
pub fn parse_address(text: &str, default_port: u16) -> Result<Url, InvalidAddress> {
    let text = text::value(text).map_err(|_| InvalidAddress::Syntax)?;
    let url = if text.contains("://") {
        text.to_owned()
    } else if let Ok(ip) = text.parse::<Ipv6Addr>() {
        format!("https://[{ip}]:{default_port}")
    } else {
        let (authority, path) = text.split_once('/').unwrap_or((text, ""));
        match authority.rsplit_once(':') {
            Some((_, "")) => return Err(InvalidAddress::Syntax),
            Some((_, port)) if !port.ends_with(']') => format!("https://{text}"),
            _ => format!("https://{authority}:{default_port}/{path}"),
        }
    };
    let url = Url::parse(&url).map_err(|_| InvalidAddress::Syntax)?;
    if url.scheme() != "https" {
        return Err(InvalidAddress::NotHttps);
    }
    let has_credentials = !url.username().is_empty() || url.password().is_some();
    if has_credentials || url.path() != "/" || url.query().is_some() || url.fragment().is_some() {
        return Err(InvalidAddress::NotAnOrigin);
    }
    let is_valid = |name: &str| is_host_name(name.trim_suffix('.'));
    if url.port() == Some(0) || !url.domain().is_none_or(is_valid) {
        return Err(InvalidAddress::Syntax);
    }
    if let Some(AddressClass::Unspecified | AddressClass::Multicast) = class(&url) {
        return Err(InvalidAddress::NotAHost);
    }
    Ok(url)
}

/// Parses the addresses for one join token and removes duplicates. Each text may be a
/// comma-separated list.
///
/// # Errors
/// Lists every invalid address under `field`.
pub fn parse_addresses<T: AsRef<str>>(
    texts: &[T],
    default_port: u16,
    field: &str,
) -> Result<Vec<Url>, Problems> {
    let mut problems = Problems::none();
    let mut urls = Vec::new();
    for text in texts.iter().flat_map(|text| text.as_ref().split(',')) {
        match parse_address(text, default_port) {
            Ok(url) if urls.contains(&url) => {}
            Ok(url) => urls.push(url),
            Err(error) => {
                let shown = redact::url_like(text.trim());
                problems.add(field, format!("`{shown}` {error}"), error.remedy());
            }
        }
    }
    if urls.len() > ADDRESSES_MAX {
        let message = format!("{} addresses are too many for a join token", urls.len());
        problems.add(field, message, format!("specify at most {ADDRESSES_MAX}"));
    }
    problems.or(urls)
}

/// Whether the address is a loopback or link-local one, which agents elsewhere cannot use.
#[must_use]
pub fn is_local_only(url: &Url) -> bool {
    match url.domain().map(|name| name.trim_end_matches('.')) {
        Some(name) => name == "localhost" || name.ends_with(".localhost"),
        None => matches!(
            class(url),
            Some(AddressClass::Loopback | AddressClass::LinkLocal)
        ),
    }
}

pub(super) fn class(url: &Url) -> Option<AddressClass> {
    match url.host()? {
        Host::Domain(_) => None,
        Host::Ipv4(ip) => AddressClass::of(ip.into()),
        Host::Ipv6(ip) => AddressClass::of(IpAddr::from(ip).to_canonical()),
    }
}
