//! Connects to every address of the servers that a check reached. See [`vigilmon_model::address_checks`].
//!
//! It sends no HTTP request, which could be billed, trigger work, or send credentials to a stale address.

use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;
use vigilmon_model::address::AddressClass;
use vigilmon_model::address_checks::{Attempt, ServerAttempts};
use vigilmon_model::monitor::Kind;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::Checker;
use super::failure::{Failure, source_address};
use super::protocols::http;
use super::trace::Trace;
use super::transport::connect;
use super::transport::tls::Peer;

/// How long to wait for a server to close its side of a TLS connection.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// A hostname and port with several permitted public addresses.
#[derive(Debug, PartialEq)]
pub(crate) struct Server {
    host: String,
    /// The hostname with secrets masked.
    shown: String,
    is_tls: bool,
    addresses: Vec<SocketAddr>,
}

impl Server {
    /// The server that `trace` has just connected to, if it has several addresses.
    pub(super) fn of(
        host: &str,
        shown: impl FnOnce() -> String,
        is_tls: bool,
        trace: &Trace,
    ) -> Option<Self> {
        let used = trace.address.filter(|_| !trace.raced.is_empty())?;
        let ips = trace.raced.iter().copied().chain([used.ip()]);
        let public = ips.filter(|ip| is_public(*ip) && !is_synthesized(*ip));
        let mut addresses =
            Vec::from_iter(public.map(|ip| SocketAddr::new(ip.to_canonical(), used.port())));
        addresses.sort_unstable();
        addresses.dedup();
        (addresses.len() > 1).then(|| Self {
            host: host.to_owned(),
            shown: shown(),
            is_tls,
            addresses,
        })
    }
}

pub(crate) fn is_public(ip: IpAddr) -> bool {
    matches!(
        AddressClass::of(ip.to_canonical()),
        None | Some(AddressClass::Reserved)
    )
}

/// Whether DNS64 derived the address from an IPv4 address (RFC 6052). The site has no such record.
fn is_synthesized(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.segments()[..6] == [0x64, 0xff9b, 0, 0, 0, 0])
}

/// Whether a connection to `peer` shows that the agent's IPv6 works beyond its own /48.
pub(crate) fn proves_ipv6_uplink(peer: SocketAddr) -> bool {
    let site = |ip: IpAddr| match ip.to_canonical() {
        IpAddr::V6(ip) => ip.octets().first_chunk::<6>().copied(),
        IpAddr::V4(_) => None,
    };
    let Some(remote) = site(peer.ip()) else {
        return false;
    };
    is_public(peer.ip())
        && !is_synthesized(peer.ip())
        && source_address(peer)
            .and_then(site)
            .is_some_and(|own| own != remote)
}

/// Tests the addresses of each server concurrently, within `time_limit` per server.
pub(super) async fn check(
    checker: &Checker,
    kind: &Kind,
    servers: &[Server],
    time_limit: Duration,
) -> Vec<ServerAttempts> {
    let mut all = Vec::new();
    for server in servers {
        let attempts = server.addresses.iter().map(|&address| async move {
            (
                address,
                attempt(checker, kind, server, address, time_limit).await,
            )
        });
        all.push(ServerAttempts {
            host: server.shown.clone(),
            attempts: join_all(attempts).await,
        });
    }
    all
}

async fn attempt(
    checker: &Checker,
    kind: &Kind,
    server: &Server,
    address: SocketAddr,
    time_limit: Duration,
) -> Attempt {
    let (insecure, own) = match kind {
        Kind::Http(spec) => (spec.insecure, http::certificates_for(&server.host, spec)),
        Kind::Tls(spec) => (
            spec.options.insecure,
            Cow::Borrowed(&spec.options.certificates),
        ),
        _ => return Attempt::Inconclusive,
    };
    let peer = Peer {
        host: &server.host,
        port: address.port(),
        insecure,
        accepts_any_host: false,
        certificates: &own,
        revocations: None,
    };
    let (mut trace, mut is_connected) = (Trace::begin(), false);
    let opening = async {
        let tcp = connect::open(address).await?;
        is_connected = true;
        match kind {
            _ if !server.is_tls => return Ok(None),
            Kind::Http(_) => checker.tls.handshake(tcp, peer, &mut trace).await,
            _ => {
                checker
                    .tls
                    .handshake_for(Vec::new(), tcp, peer, &mut trace)
                    .await
            }
        }
        .map(Some)
    };
    // TLS errors and certificate names contain the hostname.
    let is_masked = server.shown != server.host;
    let opened = timeout(time_limit, opening).await;
    let reason = match opened {
        Ok(Ok(stream)) => {
            if let Some(mut stream) = stream {
                // Closing with unread data resets the connection, which servers log as an error.
                let close = async {
                    stream.shutdown().await?;
                    tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
                };
                let _ = timeout(CLOSE_TIMEOUT, close).await;
            }
            return Attempt::Passed(
                trace
                    .expiry
                    .map(|it| if is_masked { it.validity.into() } else { it }),
            );
        }
        Ok(Err(Failure {
            outcome: Outcome::Down(reason),
            ..
        })) => reason,
        Ok(Err(_)) => return Attempt::Inconclusive,
        Err(_) if is_connected => {
            return Attempt::HandshakeFailed("the TLS handshake timed out".to_owned());
        }
        Err(_) => return Attempt::Unreachable("the connection timed out".to_owned()),
    };
    match is_connected {
        true if is_masked => {
            Attempt::HandshakeFailed(format!("the TLS handshake failed ({})", reason.code))
        }
        true => Attempt::HandshakeFailed(reason.text),
        false if reason.code == ReasonCode::TcpRefused => {
            Attempt::Unreachable("the connection was refused".to_owned())
        }
        false => Attempt::Unreachable(reason.text),
    }
}
