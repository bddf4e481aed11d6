//! Signs a visitor of the demo page in to the dashboard, without a credential.
//!
//! The router's guards reject cross-site requests and unknown hosts. The public URL is a known host,
//! so this module also rejects requests that show signs of a reverse proxy. Not every proxy does, so
//! the session is refused once the installation has real data.

use std::net::IpAddr;

use axum::Form;
use axum::extract::{ConnectInfo, State};
use axum::http::HeaderMap;
use axum::http::header::HOST;
use serde::Deserialize;

use super::guard::{safe_redirect_path, sign_in_path, user};
use super::{account, sign_in};
use crate::hosts::{Peer, host_of};
use crate::pages::{PageResult, Pages, see_other};

const PROXY_HEADERS: [&str; 5] = [
    "forwarded",
    "via",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-real-ip",
];

#[derive(Deserialize)]
pub(crate) struct Destination {
    /// A dashboard path without its leading slash.
    #[serde(default)]
    to: String,
}

/// Keeps an existing session, and otherwise falls back to the sign-in page.
pub(in crate::pages) async fn sign_in(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    headers: HeaderMap,
    Form(destination): Form<Destination>,
) -> PageResult {
    let to = format!("/{}", destination.to);
    let to = safe_redirect_path(&to);
    if user(&pages, &headers).is_some() || account::signed_in(&pages, &headers).is_some() {
        return Ok(see_other(to));
    }
    if is_local(peer, &headers, pages.public_url.host_str())
        && let Some(secret) = pages.gateway.demo_session().await?
    {
        tracing::info!(%peer, "signed in from the demo page");
        return Ok(sign_in::signed_in(&pages, &headers, &secret, to));
    }
    Ok(see_other(&sign_in_path(to)))
}

/// Whether the client is on this machine, and nothing suggests that the demo is published.
fn is_local(peer: IpAddr, headers: &HeaderMap, public_host: Option<&str>) -> bool {
    let is_loopback = |host: &str| {
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|it| it.is_loopback())
    };
    let host = headers.get(HOST).and_then(|it| it.to_str().ok());
    peer.to_canonical().is_loopback()
        && host.map(host_of).is_some_and(is_loopback)
        && public_host.is_some_and(is_loopback)
        && !PROXY_HEADERS.iter().any(|name| headers.contains_key(*name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_direct_requests_from_this_machine_are_local() {
        let check = |peer: &str, host: &str, public: &str, extra: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(HOST, host.parse().unwrap());
            headers.insert(extra, "x".parse().unwrap());
            is_local(peer.parse().unwrap(), &headers, Some(public))
        };
        for host in ["localhost:8440", "127.0.0.1:8440", "[::1]:8440"] {
            assert!(check("127.0.0.1", host, "localhost", "accept"), "{host}");
        }
        assert!(!check("192.0.2.1", "localhost", "localhost", "accept"));
        assert!(!check("::1", "localhost.example", "localhost", "accept"));
        assert!(!check("::1", "localhost", "demo.example", "accept"));
        assert!(!check("::1", "localhost", "localhost", "x-forwarded-for"));
    }
}
