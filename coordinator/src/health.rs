//! The liveness check of `--health`, for container images without an HTTP client.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use anyhow::Context as _;

use crate::options::Options;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Requests `/health/live` from the local HTTP server that `options` configures.
///
/// # Errors
/// The server does not respond, or returns an error status.
pub async fn check(options: &Options) -> anyhow::Result<()> {
    let scheme = options
        .http_certificate
        .as_ref()
        .map_or("http", |_| "https");
    let url = format!("{scheme}://{}/health/live", connect_address(options.http));
    let client = reqwest::Client::builder()
        .timeout(REQUEST_TIMEOUT)
        .no_proxy()
        // The certificate does not cover this address, and the request contains no secret.
        .tls_danger_accept_invalid_certs(true)
        .build()?;
    let response = client.get(&url).send().await;
    let response = response.with_context(|| format!("no response from {url}"))?;
    anyhow::ensure!(
        response.status().is_success(),
        "{url} returned {}",
        response.status()
    );
    Ok(())
}

fn connect_address(listen: SocketAddr) -> SocketAddr {
    let ip = match listen.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, listen.port())
}
