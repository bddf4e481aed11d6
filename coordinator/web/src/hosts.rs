//! The client's address, and validation of the `Host` header against DNS rebinding.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use askama::Template;
use axum::extract::Request;
use axum::http::header::{ACCEPT, HOST};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use url::Url;
use vigilmon_common::public_url::BasePath;

/// The connection's remote address. Behind a reverse proxy, this is the proxy's.
#[derive(Clone, Copy, Debug)]
pub struct Peer(pub IpAddr);

/// Marks a request whose host was accepted by the coordinator that first received it.
#[derive(Clone, Copy)]
pub struct KnownHost;

/// The allowed hosts: `localhost`, any IP address, and those of the public URL and the operator's origin.
///
/// Behind NAT or a published container port, clients use an IP address that this process cannot know.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Hosts {
    public: String,
    /// The host at which an operator last saved the server settings.
    operator: Option<String>,
}

impl Hosts {
    #[must_use]
    pub fn new(public_url: &Url) -> Self {
        let public = public_url.host_str().unwrap_or("localhost").to_owned();
        Self {
            public,
            operator: None,
        }
    }

    /// Also allows the host of this origin.
    #[must_use]
    pub fn with_origin(self, origin: Option<&Url>) -> Self {
        let operator = origin.and_then(Url::host_str).map(str::to_owned);
        Self { operator, ..self }
    }

    /// Whether a `Host` header is allowed, ignoring its port.
    #[must_use]
    pub fn allow(&self, header: &str) -> bool {
        let host = host_of(header);
        let bracketed = host.strip_circumfix('[', ']');
        host.parse::<Ipv4Addr>().is_ok()
            || bracketed.is_some_and(|ip| ip.parse::<Ipv6Addr>().is_ok())
            || host.eq_ignore_ascii_case("localhost")
            || host.eq_ignore_ascii_case(&self.public)
            || self.operator.iter().any(|it| host.eq_ignore_ascii_case(it))
    }

    /// Whether a request's host is allowed, or was accepted by the standby that forwarded it.
    pub fn allow_request(&self, request: &Request) -> bool {
        request.extensions().get::<KnownHost>().is_some()
            || request_host(request).is_some_and(|host| self.allow(host))
    }
}

#[derive(Template)]
#[template(path = "pages/unknown_host.html")]
struct UnknownHostPage<'a> {
    base: &'a BasePath,
}

/// The response to a request whose host is not allowed. Only browsers receive a page.
pub fn unknown_host(headers: &HeaderMap, base: &BasePath) -> Response {
    let accept = headers.get(ACCEPT).and_then(|it| it.to_str().ok());
    let text = "unknown hostname; set VIGILMON_PUBLIC_URL or --public-url to the URL that users \
                open to reach the coordinator, or use its IP address\n";
    let body = match (UnknownHostPage { base }).render() {
        Ok(page) if accept.is_some_and(|it| it.contains("text/html")) => Html(page).into_response(),
        Ok(_) | Err(_) => text.into_response(),
    };
    (StatusCode::MISDIRECTED_REQUEST, body).into_response()
}

/// A Host header without its port.
pub fn host_of(header: &str) -> &str {
    let end = match header.starts_with('[') {
        true => header.find(']').map(|at| at + 1),
        false => header.find(':'),
    };
    &header[..end.unwrap_or(header.len())]
}

/// A request's host, with its port.
pub fn request_host<B>(request: &axum::http::Request<B>) -> Option<&str> {
    let header = request.headers().get(HOST).and_then(|h| h.to_str().ok());
    // HTTP/2 carries the host in the URI.
    header.or_else(|| request.uri().authority().map(|a| a.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ip_addresses_and_known_hostnames_are_served() {
        let public = Url::parse("https://status.example.org:8443/").unwrap();
        let hosts = Hosts::new(&public);
        for good in [
            "localhost:8440",
            "127.0.0.1",
            "[::1]:8440",
            "Status.Example.Org",
            "10.1.2.3:8440",
            "192.168.1.5:9000",
            "[fd00::2]",
            "[::ffff:10.1.2.4]:9000",
        ] {
            assert!(hosts.allow(good), "{good}");
        }
        for bad in [
            "evil.example",
            "status.example.org.evil.example",
            "",
            "10.1.2.3.evil.example",
            "localhost.evil.example:8440",
            "[evil.example]",
            "[::2",
        ] {
            assert!(!hosts.allow(bad), "{bad}");
        }
    }
}
