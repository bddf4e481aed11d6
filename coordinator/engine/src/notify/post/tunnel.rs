//! Sends a request through the outbound proxy, in a `CONNECT` tunnel of its own.
//!
//! reqwest's proxy support is not used, because it lets the proxy resolve the hostname, which
//! would bypass the address policy.

use std::error::Error;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{self, HeaderValue};
use http_body_util::Full;
use hyper_util::rt::TokioIo;
use reqwest::{Body, Request, Response};
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use url::{Position, Url};
use vigilmon_common::notify::delivery::{Failure, FailureKind};
use vigilmon_common::proxy::{Proxy, TunnelFault};
use vigilmon_runtime::proxy::tunnel;

use super::failure::{connect_timeout, denied_failure, of_request};
use super::{NotificationClient, REQUEST_TIMEOUT, USER_AGENT, public};

/// Limit for the local lookup if the proxy resolves hostnames: such networks often drop DNS queries.
const OPTIONAL_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// Limit for the local lookup otherwise. It allows for one retry by the system resolver.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The task that drives a connection. Dropping it closes the connection.
type Connection = JoinSet<hyper::Result<()>>;
type BoxError = Box<dyn Error + Send + Sync>;

impl NotificationClient {
    pub(super) async fn send_through(
        &self,
        proxy: &Proxy,
        request: &Request,
    ) -> Result<(Response, Connection), Failure> {
        // An untrusted project must not learn the proxy's address.
        let shown = (!self.policy.is_public_only()).then_some(proxy);
        let mut is_connected = false;
        let exchange = async {
            let stream = self.open_tunnel(proxy, request.url()).await?;
            let response = self
                .send_in_tunnel(stream, request, &mut is_connected)
                .await;
            response.map_err(|error| {
                let mut failure = of_request(&*error, shown);
                if !is_connected {
                    failure.kind = FailureKind::Unreachable;
                }
                failure
            })
        };
        let response = timeout(REQUEST_TIMEOUT, exchange).await;
        response.unwrap_or_else(|_| {
            let mut failure = match is_connected {
                true => {
                    Failure::transient(format!("no response within {}s", REQUEST_TIMEOUT.as_secs()))
                }
                false => connect_timeout(REQUEST_TIMEOUT),
            };
            failure
                .text
                .extend(shown.map(|proxy| format!(" (through proxy {proxy})")));
            Err(failure)
        })
    }

    pub(super) async fn open_tunnel(&self, proxy: &Proxy, url: &Url) -> Result<TcpStream, Failure> {
        let host = url.host_str().unwrap_or_default();
        let port = url.port_or_known_default().unwrap_or_default();
        let resolved = match url.domain().filter(|_| self.policy.is_public_only()) {
            Some(name) => {
                let found = public::resolve(name).await;
                found.map_err(|error| of_request(&error, None))?
            }
            None => self.resolve(url).await,
        };
        let targets = self
            .proxy
            .tunnel_targets((host, port), &resolved, &self.policy);
        let mut text = format!(
            "cannot resolve {host}; if only proxy {proxy} can resolve external hostnames, set --proxy-remote-dns true"
        );
        let mut kind = FailureKind::Unreachable;
        for target in targets.map_err(|denied| denied_failure(&denied))? {
            let error = match tunnel(proxy, &target).await {
                Ok(stream) => return Ok(stream),
                Err(error) => error,
            };
            text = error.to_string();
            // Frequent retries with wrong credentials could lock the account.
            if error.fault == TunnelFault::Status(407) {
                kind = FailureKind::Transient;
            }
            if error.fault == TunnelFault::Status(403)
                && url.domain().is_some()
                && !self.proxy.remote_dns
            {
                text +=
                    "; if the proxy allows destinations by hostname, set --proxy-remote-dns true";
            }
            if !error.fault.depends_on_target() {
                break;
            }
        }
        if self.policy.is_public_only() {
            tracing::warn!(error = text, "proxy tunnel failed for an untrusted project");
            text = "cannot connect through the outbound proxy; check that the server is running, \
                or contact an operator"
                .to_owned();
        }
        Err(Failure::new(kind, text))
    }

    /// The addresses of the URL's host, or none if the lookup fails.
    pub(super) async fn resolve(&self, url: &Url) -> Vec<IpAddr> {
        let limit = if self.proxy.remote_dns {
            OPTIONAL_LOOKUP_TIMEOUT
        } else {
            LOOKUP_TIMEOUT
        };
        match timeout(limit, lookup_host((bare_host(url), 0))).await {
            Ok(Ok(found)) => found.map(|address| address.ip()).collect(),
            Ok(Err(_)) | Err(_) => Vec::new(),
        }
    }

    async fn send_in_tunnel(
        &self,
        stream: TcpStream,
        request: &Request,
        is_connected: &mut bool,
    ) -> Result<(Response, Connection), BoxError> {
        if request.url().scheme() != "https" {
            *is_connected = true;
            return send(stream, request).await;
        }
        let name = ServerName::try_from(bare_host(request.url()).to_owned())?;
        let connector = TlsConnector::from(Arc::clone(&self.tls));
        let stream = connector.connect(name, stream).await?;
        *is_connected = true;
        send(stream, request).await
    }
}

async fn send(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: &Request,
) -> Result<(Response, Connection), BoxError> {
    let url = request.url();
    let body = request.body().and_then(Body::as_bytes).unwrap_or_default();
    let mut outgoing = http::Request::builder()
        .method(request.method().clone())
        .uri(&url[Position::BeforePath..Position::AfterQuery])
        .header(
            header::HOST,
            &url[Position::BeforeHost..Position::AfterPort],
        )
        .header(header::USER_AGENT, USER_AGENT)
        .header(header::ACCEPT, HeaderValue::from_static("*/*"))
        .body(Full::new(Bytes::copy_from_slice(body)))?;
    // As in a direct request, the channel's headers replace these defaults.
    outgoing.headers_mut().extend(request.headers().clone());
    let (mut sender, driver) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let mut connection = Connection::new();
    connection.spawn(driver);
    let response = sender.send_request(outgoing).await?;
    Ok((response.map(Body::wrap).into(), connection))
}

/// The host without the brackets of an IPv6 address.
fn bare_host(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests;
