//! HTTP clients for URLs from the server settings: the alive URL and the OIDC provider. The operator
//! chose these URLs, so no address policy applies.

use std::time::Duration;

use vigilmon_common::proxy::ProxySettings;
use vigilmon_engine::notify::{client_config, request_failure};
use vigilmon_engine::smtp::CaCertificates;
use vigilmon_runtime::tls_failure::causes;

/// A client that trusts `authorities` in addition to the system's CA certificates.
pub fn client(
    authorities: &CaCertificates,
    timeout: Duration,
) -> anyhow::Result<reqwest::ClientBuilder> {
    Ok(reqwest::Client::builder()
        .timeout(timeout)
        .referer(false)
        .user_agent(concat!("Vigilmon/", env!("CARGO_PKG_VERSION")))
        .tls_backend_preconfigured(client_config(authorities.certificates())?))
}

/// The URL of the proxy to use for a request, as reqwest expects it.
pub fn proxy_url(settings: &ProxySettings, url: &url::Url) -> Option<String> {
    Some(settings.proxy_for(url)?.url().expose().to_owned())
}

/// The cause of a failed request, without the URL, which can be a secret.
pub fn describe(error: &reqwest::Error, timeout: Duration) -> String {
    if let Some(status) = error.status() {
        return format!("the server responded with {status}");
    }
    if error.is_timeout() {
        return format!("no response within {}s", timeout.as_secs());
    }
    if error.is_redirect() {
        return "too many redirects".to_owned();
    }
    // The type of a proxy's error is private, and channels open their tunnels themselves.
    let tunnel = causes(error)
        .find_map(|cause| Some(cause.to_string().strip_prefix("tunnel error: ")?.to_owned()));
    match tunnel {
        Some(cause) => format!("cannot connect through the proxy: {cause}"),
        None => request_failure(error, None).text,
    }
}
