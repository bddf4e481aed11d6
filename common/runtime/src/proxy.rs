//! Reads the outbound proxy settings of both daemons, and opens `CONNECT` tunnels.
//!
//! The rules are in [`vigilmon_model::proxy`]. The tunnel connector of `hyper-util` is not used,
//! because its errors do not distinguish 403, 502 and a response that is not HTTP.

use std::pin::pin;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use vigilmon_model::problem::Problems;
use vigilmon_model::proxy::{
    Bypass, Proxy, ProxySettings, TUNNEL_TIMEOUT, TunnelFault, is_tunnel_open,
};
use vigilmon_model::redact::Secret;

use crate::environment;
use crate::settings::{Settings, Sourced, all_over};

/// A tunnel that could not be opened. The message contains no credentials.
#[derive(Clone, Debug, thiserror::Error)]
#[error("cannot connect to {target} through proxy {proxy}: {fault}")]
pub struct TunnelError {
    /// The proxy's `host:port`.
    pub proxy: String,
    /// The destination's `host:port`.
    pub target: String,
    pub fault: TunnelFault,
}

/// Reads `--proxy` and `--no-proxy`, which override the `[proxy]` section. An empty URL disables
/// the proxy.
pub fn read(
    url: &Option<String>,
    no_proxy: &[String],
    file: &mut Settings,
    problems: &mut Problems,
) -> ProxySettings {
    let mut settings = ProxySettings::default();
    let url = file.text_under("--proxy", url, "proxy.url");
    if let Some(Sourced { value, place }) = url.filter(|url| !url.value.trim().is_empty()) {
        let remedy = "use http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, and percent-encode \
            special characters in the credentials";
        match Proxy::parse(&value) {
            Ok(proxy) => settings.proxy = Some(proxy),
            Err(error) => problems.add(place, error.to_string(), remedy),
        }
    }
    for Sourced { value, place } in all_over("--no-proxy", no_proxy, file.texts("proxy.no_proxy")) {
        let entry = value.trim();
        match Bypass::parse(entry) {
            Some(bypass) => settings.no_proxy.push(bypass),
            None if entry.is_empty() => {}
            None => {
                // A proxy URL that was put here by mistake can contain a password.
                let shown = entry.rsplit('@').next().unwrap_or_default();
                let remedy = "use a domain or an IP address without a port, a CIDR range, or *";
                problems.add(
                    place,
                    format!("`{shown}` is not a valid no-proxy entry"),
                    remedy,
                );
            }
        }
    }
    settings
}

/// Logs the proxy in use, and warns about a conventional proxy variable that does not apply to
/// `traffic`. Call it once at startup.
pub fn log_settings(settings: &ProxySettings, traffic: &str) {
    if let Some(proxy) = &settings.proxy {
        tracing::info!(%proxy, traffic, "using an outbound proxy");
    }
    let mut variables = settings.ignored_variables().iter().copied();
    if let Some(variable) = variables.find(|name| environment::var_os(name).is_some()) {
        let hint = match settings.proxy {
            Some(_) => "to bypass the proxy, set --no-proxy or VIGILMON_NO_PROXY",
            None => {
                "to use a proxy, set --proxy or VIGILMON_PROXY; to disable this warning, set --no-proxy '*'"
            }
        };
        tracing::warn!(
            variable,
            traffic,
            hint,
            "proxy environment variable is ignored"
        );
    }
}

/// Opens a tunnel to `target`, which is `host:port`, within [`TUNNEL_TIMEOUT`].
///
/// # Errors
/// The proxy is unreachable or does not open the tunnel.
pub async fn tunnel(proxy: &Proxy, target: &str) -> Result<TcpStream, TunnelError> {
    open(proxy, target, TcpStream::connect(proxy.address()))
        .await
        .inspect(|stream| {
            // Only latency depends on this option.
            let _ = stream.set_nodelay(true);
        })
}

async fn open<S: AsyncRead + AsyncWrite + Unpin>(
    proxy: &Proxy,
    target: &str,
    connect: impl Future<Output = std::io::Result<S>>,
) -> Result<S, TunnelError> {
    let error = |fault| TunnelError {
        proxy: proxy.to_string(),
        target: target.to_owned(),
        fault,
    };
    let mut deadline = pin!(tokio::time::sleep(TUNNEL_TIMEOUT));
    let connected = tokio::select! {
        stream = connect => stream.map_err(|cause| cause.to_string()),
        () = &mut deadline => Err(format!("connection timed out after {}s", TUNNEL_TIMEOUT.as_secs())),
    };
    let mut stream = connected.map_err(|cause| error(TunnelFault::Unreachable(cause)))?;
    let request = proxy.connect_request(target);
    tokio::select! {
        opened = handshake(&mut stream, &request) => opened.map_err(error)?,
        () = deadline => return Err(error(TunnelFault::Stalled)),
    }
    Ok(stream)
}

/// Sends a `CONNECT` request and reads its response, without a timeout.
pub async fn handshake(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    request: &Secret,
) -> Result<(), TunnelFault> {
    stream
        .write_all(request.expose().as_bytes())
        .await
        .map_err(|_| TunnelFault::Closed)?;
    let mut response = Vec::new();
    // One byte at a time, because everything after the response belongs to the destination.
    while !is_tunnel_open(&response)? {
        response.push(stream.read_u8().await.map_err(|_| TunnelFault::Closed)?);
    }
    Ok(())
}

#[cfg(test)]
mod tests;
