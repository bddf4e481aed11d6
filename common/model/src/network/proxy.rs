//! Outbound HTTP proxy: its settings, which hosts bypass it, and the `CONNECT` exchange as bytes.
//!
//! The proxy carries notifications and the agent's connection to the coordinator. Checks use only
//! their own [`CheckProxy`](crate::monitor::CheckProxy). `HTTPS_PROXY` and similar variables are
//! reported but not honored, because a variable that was set for other software must not reroute
//! alerts. `vigilmon_runtime::proxy` does the I/O.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ipnet::IpNet;
use percent_encoding::percent_decode_str;
use url::{Host, Url};

use crate::address::{AddressPolicy, Denied};
use crate::redact::Secret;

/// Time to connect to the proxy and receive its response. It is shorter than the timeouts of the
/// callers, so that a stall is attributed to the proxy.
pub const TUNNEL_TIMEOUT: Duration = Duration::from_secs(8);
/// Largest response to `CONNECT`, in bytes. Real ones have a few headers at most.
const RESPONSE_MAX: usize = 16 * 1024;
/// Addresses tried for one request: two stalled tunnels fit into a notification's timeout.
const ADDRESSES_MAX: usize = 2;

/// The proxy settings of a daemon. By default, all connections are direct.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ProxySettings {
    pub proxy: Option<Proxy>,
    /// Hosts that are reached directly.
    pub no_proxy: Vec<Bypass>,
    /// Whether the proxy resolves the hostnames of channels. See [`Self::tunnel_targets`].
    pub remote_dns: bool,
}

/// An HTTP proxy. `Display` and `Debug` omit the credentials.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Proxy {
    address: String,
    url: Secret,
    /// The value of the `Proxy-Authorization` header.
    authorization: Option<Secret>,
}

/// An entry of the no-proxy list.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Bypass {
    All,
    /// A lowercase domain and its subdomains.
    Domain(String),
    /// IP addresses that appear in a URL. Hostnames are not resolved for this comparison.
    Network(IpNet),
}

/// An unusable proxy URL. The message never quotes it, because it can contain a password.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidProxy {
    /// Another scheme, or none.
    #[error("the proxy URL must start with http:// (HTTPS and SOCKS proxies are not supported)")]
    Scheme,
    /// Not a URL, or more than credentials, host and port.
    #[error("the proxy URL must contain only credentials, a host and a port")]
    Malformed,
}

/// Why a proxy did not open a tunnel.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum TunnelFault {
    /// No TCP connection to the proxy.
    #[error("{0}; check --proxy and that the proxy is running")]
    Unreachable(String),
    /// The proxy accepted the connection but did not complete its response.
    #[error(
        "no response to CONNECT within {}s; check that the proxy can reach the destination",
        TUNNEL_TIMEOUT.as_secs()
    )]
    Stalled,
    /// The connection ended before the response was complete.
    #[error("the connection was closed during CONNECT; check --proxy and the proxy's log")]
    Closed,
    /// The server uses another protocol.
    #[error("the response is not valid HTTP; set --proxy to the port of an HTTP proxy")]
    NotHttp,
    /// A status other than 2xx.
    #[error("HTTP {0}: {hint}", hint = status_hint(*.0))]
    Status(u16),
}

impl ProxySettings {
    /// The proxy to use for a URL, or `None` for a direct connection.
    #[must_use]
    pub fn proxy_for(&self, url: &Url) -> Option<&Proxy> {
        let host = url.host()?;
        let is_direct = self.no_proxy.iter().any(|entry| entry.matches(&host));
        self.proxy.as_ref().filter(|_| !is_direct)
    }

    /// The conventional variables that an operator may expect to have an effect, if they are set.
    #[must_use]
    pub fn ignored_variables(&self) -> &'static [&'static str] {
        match &self.proxy {
            None if !self.no_proxy.contains(&Bypass::All) => &[
                "HTTPS_PROXY",
                "https_proxy",
                "HTTP_PROXY",
                "http_proxy",
                "ALL_PROXY",
                "all_proxy",
            ],
            Some(_) if self.no_proxy.is_empty() => &["NO_PROXY", "no_proxy"],
            None | Some(_) => &[],
        }
    }

    /// The `CONNECT` targets to try for a channel's host, given the addresses it has locally.
    ///
    /// They are IP addresses that the policy allows, so that a second lookup by the proxy cannot
    /// lead elsewhere. With `remote_dns`, the target is the host itself, and a single denied
    /// address rejects it, because the proxy could choose that one.
    ///
    /// # Errors
    /// The policy denies the host.
    pub fn tunnel_targets(
        &self,
        (host, port): (&str, u16),
        resolved: &[IpAddr],
        policy: &AddressPolicy,
    ) -> Result<Vec<String>, Denied> {
        let mut allowed = resolved.to_vec();
        allowed.retain(|ip| policy.check(*ip).is_ok());
        if self.remote_dns || allowed.is_empty() {
            resolved.iter().try_for_each(|ip| policy.check(*ip))?;
        }
        if self.remote_dns {
            return Ok(vec![format!("{host}:{port}")]);
        }
        // The local resolver's order says nothing about the proxy's network, which may lack IPv6.
        allowed.sort_by_key(IpAddr::is_ipv6);
        let targets = allowed.into_iter().take(ADDRESSES_MAX);
        Ok(targets
            .map(|ip| SocketAddr::new(ip, port).to_string())
            .collect())
    }
}

impl Proxy {
    /// Parses `http://[user:password@]host[:port]`, with percent-encoded credentials.
    ///
    /// # Errors
    /// The text has another form.
    pub fn parse(text: &str) -> Result<Self, InvalidProxy> {
        let text = text.trim();
        if !text.to_ascii_lowercase().starts_with("http://") {
            return Err(InvalidProxy::Scheme);
        }
        let url = Url::parse(text).map_err(|_| InvalidProxy::Malformed)?;
        let has_more = url.path() != "/" || url.query().is_some() || url.fragment().is_some();
        if has_more || url.port() == Some(0) {
            return Err(InvalidProxy::Malformed);
        }
        let authorization = (!url.username().is_empty() || url.password().is_some()).then(|| {
            let pair = format!("{}:{}", url.username(), url.password().unwrap_or_default());
            let encoded = STANDARD.encode(percent_decode_str(&pair).collect::<Vec<u8>>());
            Secret::new(format!("Basic {encoded}"))
        });
        Ok(Self {
            address: authority(&url),
            url: Secret::new(url),
            authorization,
        })
    }

    /// The proxy's `host:port`.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The URL with its credentials.
    #[must_use]
    pub const fn url(&self) -> &Secret {
        &self.url
    }

    /// The request for a tunnel to `target`, which is `host:port`.
    #[must_use]
    pub fn connect_request(&self, target: &str) -> Secret {
        connect_request(target, self.authorization.as_ref())
    }
}

pub(crate) fn connect_request(target: &str, authorization: Option<&Secret>) -> Secret {
    let header = authorization.map(|it| format!("Proxy-Authorization: {}\r\n", it.expose()));
    Secret::new(format!(
        "CONNECT {target} HTTP/1.1\r\nHost: {target}\r\nUser-Agent: Vigilmon/{}\r\n{}\r\n",
        env!("CARGO_PKG_VERSION"),
        header.unwrap_or_default()
    ))
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.address)
    }
}

impl Bypass {
    /// Parses `*`, a domain with an optional leading `.` or `*.`, an IP address or a CIDR range.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        if text == "*" {
            return Some(Self::All);
        }
        let address = text.parse::<IpAddr>().map(IpNet::from);
        if let Ok(network) = address.or_else(|_| text.parse()) {
            return Some(Self::Network(network));
        }
        let name = text.trim_prefix("*.").trim_matches('.');
        match Host::parse(name).ok()? {
            Host::Domain(name) => (!name.contains(['*', ','])).then_some(Self::Domain(name)),
            Host::Ipv4(ip) => Some(Self::Network(IpAddr::from(ip).into())),
            Host::Ipv6(ip) => Some(Self::Network(IpAddr::from(ip).into())),
        }
    }

    fn matches(&self, host: &Host<&str>) -> bool {
        match (self, host) {
            (Self::All, _) => true,
            (Self::Domain(domain), Host::Domain(name)) => {
                let prefix = name.trim_end_matches('.').strip_suffix(domain.as_str());
                prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
            }
            (Self::Network(network), Host::Ipv4(ip)) => network.contains(&IpAddr::from(*ip)),
            (Self::Network(network), Host::Ipv6(ip)) => network.contains(&IpAddr::from(*ip)),
            (Self::Domain(_), Host::Ipv4(_) | Host::Ipv6(_))
            | (Self::Network(_), Host::Domain(_)) => false,
        }
    }
}

impl TunnelFault {
    /// Whether the proxy might reach another address of the same host.
    #[must_use]
    pub const fn depends_on_target(&self) -> bool {
        matches!(self, Self::Stalled | Self::Status(500..))
    }
}

/// The `host:port` of an HTTP or HTTPS URL, with an IPv6 address in brackets.
#[must_use]
pub fn authority(url: &Url) -> String {
    let port = url.port_or_known_default().unwrap_or_default();
    format!("{}:{port}", url.host_str().unwrap_or_default())
}

/// Whether the bytes received so far are a complete, successful response to `CONNECT`.
///
/// # Errors
/// They cannot become one. The proxy's own text is never repeated, because it can quote the request.
pub fn is_tunnel_open(response: &[u8]) -> Result<bool, TunnelFault> {
    const VERSION: &[u8] = b"HTTP/1.";
    let is_http = response.iter().zip(VERSION).all(|(a, b)| a == b);
    if !is_http || response.len() > RESPONSE_MAX {
        return Err(TunnelFault::NotHttp);
    }
    // As in `HTTP/1.1 200`.
    let Some(status) = response.get(9..12) else {
        return Ok(false);
    };
    match String::from_utf8_lossy(status).parse() {
        Ok(200..=299) => Ok(response.ends_with(b"\n\r\n") || response.ends_with(b"\n\n")),
        Ok(status) => Err(TunnelFault::Status(status)),
        Err(_) => Err(TunnelFault::NotHttp),
    }
}

const fn status_hint(status: u16) -> &'static str {
    match status {
        // Tinyproxy responds to a wrong password with 401.
        401 | 407 => {
            "proxy authentication failed; set the correct user and password in the proxy URL"
        }
        403 => "access denied; allow CONNECT to this host and port on the proxy, or use --no-proxy",
        500 | 502..=504 => "the proxy cannot reach the destination; check that it is up",
        _ => "CONNECT was rejected; check that --proxy specifies a forward proxy",
    }
}

#[cfg(test)]
mod tests;
