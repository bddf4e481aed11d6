//! Opens gRPC connections to the coordinators, directly or through a proxy.

use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Uri;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tonic::codegen::{BoxFuture, Service};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};
use url::{Host, Url};
use vigilmon_model::join_token;
use vigilmon_model::proxy::{Proxy, authority};
use vigilmon_proto::v1::agent_service_client::AgentServiceClient;
use vigilmon_runtime::proxy::{self, TunnelError};
use vigilmon_runtime::tls;

use crate::options::Options;

/// The total timeout for DNS, TCP and TLS. A coordinator that has accepted the connection may be
/// busy with a thousand others.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The TCP connect timeout. It is short, so that a dead attempt does not delay reconnecting to a
/// coordinator that has recovered.
const TCP_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// HTTP/2 pings detect a dead connection before the session's own timeout does.
const PING_EVERY: Duration = Duration::from_secs(10);
const PONG_TIMEOUT: Duration = Duration::from_secs(10);
/// The message size limit in both directions. Snapshot parts and batches are far smaller.
const MESSAGE_MAX: usize = 4 * 1024 * 1024;

/// The hint for a certificate from an untrusted CA.
const CA_REMEDY: &str = "set --ca-file to `ca.pem` from the coordinator's data directory, unless a \
    proxy terminates TLS: then set it to the proxy's CA";
/// The same, if the CA comes from a join token.
const JOIN_CA_REMEDY: &str =
    "if a proxy terminates TLS, create the token with --system-ca, or set --ca-file";

/// Invalid settings for the connection to a coordinator.
#[derive(Debug, thiserror::Error)]
pub enum InvalidLink {
    /// The token has characters that cannot be sent.
    #[error("the agent token contains invalid characters; copy it again")]
    Token,
    /// The CA certificates or the URL are invalid.
    #[error("cannot use TLS with {url}: {error}")]
    Tls { url: String, error: String },
}

/// Dials the coordinators in turn.
#[derive(Debug)]
pub(crate) struct Dialer {
    endpoints: Vec<(Endpoint, Option<Tunnel>)>,
    token: MetadataValue<Ascii>,
    has_join_ca: bool,
    attempts: usize,
}

/// The connection settings for one coordinator.
#[derive(Clone, Debug)]
pub(crate) struct DialTarget {
    endpoint: Endpoint,
    tunnel: Option<Tunnel>,
    token: MetadataValue<Ascii>,
    has_join_ca: bool,
}

/// Connects to one coordinator through a proxy. TLS runs inside the tunnel.
#[derive(Clone, Debug)]
struct Tunnel {
    proxy: Proxy,
    target: String,
}

impl Service<Uri> for Tunnel {
    type Response = TokioIo<TcpStream>;
    type Error = TunnelError;
    type Future = BoxFuture<Self::Response, TunnelError>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TunnelError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let Self { proxy, target } = self.clone();
        Box::pin(async move { proxy::tunnel(&proxy, &target).await.map(TokioIo::new) })
    }
}

impl Dialer {
    /// Whether both dialers use the same token.
    pub(crate) fn has_token_of(&self, other: &Self) -> bool {
        self.token == other.token
    }

    pub(crate) fn new(options: &Options) -> Result<Self, InvalidLink> {
        let token = format!("Bearer {}", options.token.expose());
        let mut token: MetadataValue<Ascii> = token.parse().map_err(|_| InvalidLink::Token)?;
        token.set_sensitive(true);
        let urls = options.coordinators.as_slice().iter();
        let tunnel = |url: &Url| {
            let proxy = options.coordinators.proxy().proxy_for(url)?.clone();
            Some(Tunnel {
                proxy,
                target: authority(url),
            })
        };
        let endpoints: Result<_, InvalidLink> = urls
            .map(|url| Ok((endpoint(url, options)?, tunnel(url))))
            .collect();
        Ok(Self {
            endpoints: endpoints?,
            token,
            has_join_ca: options.coordinators.has_join_ca(),
            attempts: 0,
        })
    }

    /// The next coordinator, in round-robin order.
    pub(crate) fn next(&mut self) -> DialTarget {
        let (endpoint, tunnel) = self.endpoints[self.attempts % self.endpoints.len()].clone();
        self.attempts = self.attempts.wrapping_add(1);
        DialTarget {
            endpoint,
            tunnel,
            token: self.token.clone(),
            has_join_ca: self.has_join_ca,
        }
    }
}

impl DialTarget {
    pub(crate) fn name(&self) -> String {
        self.endpoint.uri().to_string()
    }

    pub(crate) async fn open(&self) -> Result<AgentServiceClient<Channel>, String> {
        let channel = tokio::time::timeout(CONNECT_TIMEOUT, self.connect())
            .await
            .map_err(|_| {
                self.with_proxy_name(format!(
                    "connection timed out after {}s",
                    CONNECT_TIMEOUT.as_secs()
                ))
            })?
            .map_err(|error| {
                if root_cause(&error).is::<TunnelError>() {
                    innermost(&error)
                } else {
                    self.with_proxy_name(describe_error(&error, self.has_join_ca))
                }
            })?;
        Ok(AgentServiceClient::new(channel)
            .max_decoding_message_size(MESSAGE_MAX)
            .max_encoding_message_size(MESSAGE_MAX))
    }

    async fn connect(&self) -> Result<Channel, tonic::transport::Error> {
        let Some(tunnel) = self.tunnel.clone() else {
            return self.endpoint.connect().await;
        };
        // With a custom connector, this timeout also covers the tunnel and TLS. It only applies
        // to tonic's own reconnects, because the one in `open` is shorter.
        let endpoint = self.endpoint.clone().connect_timeout(CONNECT_TIMEOUT * 2);
        Box::pin(endpoint.connect_with_connector(tunnel)).await
    }

    fn with_proxy_name(&self, error: String) -> String {
        match &self.tunnel {
            Some(Tunnel { proxy, .. }) => format!("{error} (through proxy {proxy})"),
            None => error,
        }
    }

    /// A request authenticated with the token.
    pub(crate) fn request<T>(&self, body: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(body);
        request
            .metadata_mut()
            .insert("authorization", self.token.clone());
        request
    }
}

fn endpoint(url: &Url, options: &Options) -> Result<Endpoint, InvalidLink> {
    let invalid = |error: &(dyn std::error::Error + 'static)| InvalidLink::Tls {
        url: url.to_string(),
        error: innermost(error),
    };
    let mut config = ClientTlsConfig::new();
    config = match &options.ca {
        Some(pem) => config.ca_certificate(Certificate::from_pem(pem)),
        None => config.with_native_roots(),
    };
    if options.coordinators.has_join_ca() {
        config = config.domain_name(join_token::SERVER_NAME);
    } else if let Some(Host::Ipv6(ip)) = url.host() {
        // IPv6 addresses are bracketed in URIs, but not in certificates.
        config = config.domain_name(ip.to_string());
    }
    let endpoint = Endpoint::from_shared(url.to_string()).map_err(|error| invalid(&error))?;
    endpoint
        .connect_timeout(TCP_CONNECT_TIMEOUT)
        .tcp_nodelay(true)
        .http2_keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PONG_TIMEOUT)
        .keep_alive_while_idle(true)
        .tls_config(config)
        .map_err(|error| invalid(&error))
}

/// Describes a connection error, with a fix if a setting is the cause.
fn describe_error(error: &(dyn std::error::Error + 'static), has_join_ca: bool) -> String {
    match tls::refused_name(error) {
        _ if tls::lacks_http2(error) => {
            format!("the server does not support HTTP/2; {}", tls::HTTP2_REMEDY)
        }
        _ if has_join_ca && tls::is_of_unknown_authority(error) => format!(
            "the coordinator's certificate is not signed by the CA in the join token; use a token \
             from this coordinator, or {JOIN_CA_REMEDY}"
        ),
        // A proxy may reject the handshake because it has no certificate for `SERVER_NAME`.
        _ if has_join_ca && tls::received_alert(error).is_some() => format!(
            "the server rejected the TLS handshake ({}); {JOIN_CA_REMEDY}",
            innermost(error)
        ),
        Some(name) => format!(
            "the coordinator's certificate is not valid for {name}; {}",
            tls::NAME_REMEDY
        ),
        None if tls::is_plain(error) => format!(
            "the server does not use TLS on this port; {}",
            tls::PLAIN_REMEDY
        ),
        None if tls::is_of_unknown_authority(error) => format!(
            "the coordinator's certificate is not signed by a trusted CA ({}); {CA_REMEDY}",
            innermost(error)
        ),
        None => innermost(error),
    }
}

/// The root cause's message, because tonic's own is just `transport error`.
fn innermost(error: &(dyn std::error::Error + 'static)) -> String {
    let error = root_cause(error);
    match error.downcast_ref::<io::Error>().map(io::Error::kind) {
        Some(io::ErrorKind::TimedOut) => {
            format!(
                "connection timed out after {}s",
                TCP_CONNECT_TIMEOUT.as_secs()
            )
        }
        _ => error.to_string(),
    }
}

fn root_cause<'a>(
    mut error: &'a (dyn std::error::Error + 'static),
) -> &'a (dyn std::error::Error + 'static) {
    while let Some(cause) = error.source() {
        error = cause;
    }
    error
}
