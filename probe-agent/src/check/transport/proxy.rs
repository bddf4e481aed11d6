//! Connections through a monitor's HTTP or SOCKS5 proxy.
//!
//! A fault of the proxy is inconclusive, because the target was never contacted. When the proxy
//! reports that it cannot reach the target, the target is down. That result is inverted to up only
//! if it rules out a fault of the proxy or its resolver. The proxy resolves the target's name, so
//! the address policy covers only the proxy and literal target addresses.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};

use http::{HeaderMap, StatusCode, header};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};
use tokio_socks::Error as SocksError;
use tokio_socks::tcp::Socks5Stream;
use tokio_util::io::InspectReader;
use url::Url;
use vigilmon_model::monitor::http::{IpFamily, literal_address};
use vigilmon_model::monitor::{CheckProxy, ProxyProtocol};
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::phrase::UNEXPLAINED_PROXY_ERROR;
use vigilmon_model::proxy::{TunnelFault, authority};
use vigilmon_runtime::clock;
use vigilmon_runtime::proxy::handshake;

use super::connect::{self, Route};
use crate::check::Checker;
use crate::check::failure::Failure;
use crate::check::http_client::exchange::{ExchangeError, HttpResponse};
use crate::check::http_client::exchange_error;
use crate::check::trace::Trace;

/// How much of a response that rejects a tunnel is read, in bytes.
const REJECTION_MAX: u64 = 8 * 1024;

const NOT_HTTP: &str = "did not respond with HTTP";
const CHECK_ADDRESS: &str = "check the address in --proxy, and that the proxy is running";
const CHECK_PROTOCOL: &str = "check that the scheme and port in --proxy match the proxy's protocol";
const CHECK_LOGIN: &str = "set the correct username and password in the --proxy URL";
const CHECK_RULES: &str = "allow connections from the agent to this host and port on the proxy";

/// Whether a request for `url` is sent to the proxy in absolute form instead of through a tunnel.
pub(crate) fn forwards(proxy: &CheckProxy, url: &Url) -> bool {
    proxy.protocol == ProxyProtocol::Http && url.scheme() == "http"
}

/// Connects to the proxy itself, for a request to `url`.
pub(crate) async fn open(
    proxy: &CheckProxy,
    url: &Url,
    family: IpFamily,
    checker: &Checker,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<TcpStream, Failure> {
    if let Some(ip) = literal_address(url) {
        connect::permitted(vec![ip], &checker.addresses)?;
    }
    let deadline = shortly_before(deadline);
    let server = (proxy.server.host(), proxy.server.port());
    let route = Route {
        family,
        ..Route::default()
    };
    let connecting = connect::directly(server, route, checker, deadline, trace);
    let failure = match timeout_at(deadline, connecting).await {
        Ok(Ok(stream)) => return Ok(stream),
        Ok(Err(failure)) => failure,
        Err(_) => Failure::down(ReasonCode::Timeout, "the connection timed out"),
    };
    let cause = match &failure.outcome {
        Outcome::Down(reason) => reason,
        Outcome::Inconclusive(reason) if reason.code == ReasonCode::AgentResolver => reason,
        Outcome::Up | Outcome::Degraded(_) | Outcome::Inconclusive(_) => return Err(failure),
    };
    let problem = format!("is unreachable: {}", cause.text);
    Err(failed(proxy, &problem, CHECK_ADDRESS))
}

/// Opens a tunnel to the origin of `url`. The time counts toward the connect phase.
pub(crate) async fn tunnel(
    proxy: &CheckProxy,
    url: &Url,
    family: IpFamily,
    checker: &Checker,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<TcpStream, Failure> {
    let mut stream = open(proxy, url, family, checker, deadline, trace).await?;
    let target = authority(url);
    // Without a response, the check times out as it would for a target that drops packets.
    let opened = match proxy.protocol {
        ProxyProtocol::Http => {
            match handshake(&mut stream, &proxy.connect_request(&target)).await {
                Ok(()) => Ok(()),
                Err(fault) => {
                    let soon = clock::tokio_now() + checker.limits.drain_timeout;
                    let mut headers = HeaderMap::new();
                    if matches!(fault, TunnelFault::Status(500..)) {
                        let reading = read_headers(&mut stream, &mut headers);
                        let _ = timeout_at(soon.min(shortly_before(deadline)), reading).await;
                    }
                    Err(connect_failure(proxy, &target, &fault, &headers))
                }
            }
        }
        ProxyProtocol::Socks5 => socks(&mut stream, proxy, &target, deadline).await,
    };
    trace.leave();
    opened.map(|()| stream)
}

/// Reads the headers that follow a status code, because they identify the cause of an error.
async fn read_headers(stream: &mut TcpStream, headers: &mut HeaderMap) {
    let mut lines = BufReader::new(stream.take(REJECTION_MAX)).lines();
    let _reason_phrase = lines.next_line().await;
    while let Ok(Some(line)) = lines.next_line().await
        && let Some((name, value)) = line.split_once(':')
    {
        if let (Ok(name), Ok(value)) = (name.parse::<header::HeaderName>(), value.trim().parse()) {
            headers.append(name, value);
        }
    }
}

/// The failure, if the response to an absolute-form request for `url` is not the target's.
pub(crate) fn fault(
    proxy: &CheckProxy,
    url: &Url,
    response: &Result<HttpResponse, ExchangeError>,
) -> Option<Failure> {
    match response {
        Ok(page) => own_error(proxy, &authority(url), page.status.as_u16(), &page.headers),
        Err(ExchangeError::Failed(failure)) if exchange_error::is_not_http(failure) => {
            Some(failed(proxy, NOT_HTTP, CHECK_PROTOCOL))
        }
        Err(_) => None,
    }
}

/// Classifies a response that the proxy generated. Assertions must not see it, because they could
/// accept it.
fn own_error(
    proxy: &CheckProxy,
    target: &str,
    status: u16,
    headers: &HeaderMap,
) -> Option<Failure> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    // Each proxy adds itself to `Via` in what it forwards. Squid also does so in its own errors.
    let via = headers.get_all(header::VIA).iter();
    let hops = via
        .flat_map(|value| value.as_bytes().split(|&byte| byte == b','))
        .count();
    let squid = text("x-squid-error").filter(|_| hops <= 1);
    let squid = squid.and_then(|error| error.split(' ').next());
    let is_tinyproxy = hops == 0 && text("server").is_some_and(|it| it.starts_with("tinyproxy"));
    let down = |code, problem: &str| {
        let (server, status) = (&proxy.server, status_text(status));
        let text = format!("the proxy {server} {problem} {target}: {status}");
        Failure::down(code, text)
    };
    let unreachable =
        |is_proven| target_unreachable(proxy, target, &status_text(status), is_proven);
    Some(match (squid, is_tinyproxy, status) {
        (Some("ERR_CONNECT_FAIL"), ..) => unreachable(true),
        // Tinyproxy sends the same response if its DNS lookup fails.
        (None, true, 500) => unreachable(is_literal(target)),
        (Some("ERR_DNS_FAIL"), ..) => down(ReasonCode::DnsFailure, "cannot resolve"),
        (
            Some(
                "ERR_READ_ERROR"
                | "ERR_READ_TIMEOUT"
                | "ERR_WRITE_ERROR"
                | "ERR_INVALID_RESP"
                | "ERR_ZERO_SIZE_OBJECT",
            ),
            ..,
        )
        | (None, true, 503) => down(ReasonCode::HttpProtocol, "received no valid response from"),
        (Some(_), ..) | (_, true, _) | (.., 407) => rejected(proxy, status),
        (None, false, _) => return None,
    })
}

/// Leaves time to attribute a stall to the proxy before the whole check times out.
fn shortly_before(deadline: Instant) -> Instant {
    deadline - deadline.saturating_duration_since(clock::tokio_now()) / 20
}

fn connect_failure(
    proxy: &CheckProxy,
    target: &str,
    fault: &TunnelFault,
    headers: &HeaderMap,
) -> Failure {
    match fault {
        TunnelFault::Status(status @ 500..=599) => own_error(proxy, target, *status, headers)
            .unwrap_or_else(|| target_unreachable(proxy, target, &status_text(*status), false)),
        TunnelFault::Status(status) => rejected(proxy, *status),
        TunnelFault::NotHttp => failed(proxy, NOT_HTTP, CHECK_PROTOCOL),
        TunnelFault::Closed | TunnelFault::Stalled | TunnelFault::Unreachable(_) => {
            failed(proxy, "closed the connection", CHECK_PROTOCOL)
        }
    }
}

async fn socks(
    stream: &mut TcpStream,
    proxy: &CheckProxy,
    target: &str,
    deadline: Instant,
) -> Result<(), Failure> {
    let has_responded = AtomicBool::new(false);
    let stream = InspectReader::new(stream, |_| has_responded.store(true, Ordering::Relaxed));
    let mut negotiation = pin!(async {
        match &proxy.credentials {
            Some(basic) => {
                let (user, password) = (&basic.user, basic.password.expose());
                Socks5Stream::connect_with_password_and_socket(stream, target, user, password).await
            }
            None => Socks5Stream::connect_with_socket(stream, target).await,
        }
    });
    let opened = match timeout_at(shortly_before(deadline), &mut negotiation).await {
        Ok(opened) => opened,
        // A proxy responds to the greeting before it contacts the target.
        Err(_) if has_responded.load(Ordering::Relaxed) => negotiation.await,
        Err(_) => return Err(failed(proxy, "did not respond", CHECK_PROTOCOL)),
    };
    match opened {
        Ok(_) => Ok(()),
        Err(error) => Err(socks_failure(proxy, target, &error)),
    }
}

fn socks_failure(proxy: &CheckProxy, target: &str, error: &SocksError) -> Failure {
    let unreachable = |cause: &str, is_proven| target_unreachable(proxy, target, cause, is_proven);
    match error {
        SocksError::GeneralSocksServerFailure => unreachable("general failure", false),
        SocksError::NetworkUnreachable => unreachable("network unreachable", false),
        // Many proxies also send this if their DNS lookup fails.
        SocksError::HostUnreachable => unreachable("host unreachable", is_literal(target)),
        SocksError::ConnectionRefused => unreachable("connection refused", true),
        SocksError::TtlExpired => unreachable("TTL expired", true),
        SocksError::AddressTypeNotSupported | SocksError::InvalidTargetAddress(_) => {
            failed(proxy, "does not support the target's address", CHECK_RULES)
        }
        SocksError::PasswordAuthFailure(_) => failed(proxy, "rejected the login", CHECK_LOGIN),
        SocksError::NoAcceptableAuthMethods | SocksError::AuthorizationRequired => {
            failed(proxy, "requires a login", CHECK_LOGIN)
        }
        SocksError::ConnectionNotAllowedByRuleset | SocksError::CommandNotSupported => {
            failed(proxy, "does not allow the connection", CHECK_RULES)
        }
        SocksError::Io(_) => failed(proxy, "closed the connection", CHECK_PROTOCOL),
        _ => failed(proxy, "did not respond with SOCKS5", CHECK_PROTOCOL),
    }
}

fn rejected(proxy: &CheckProxy, status: u16) -> Failure {
    let (what, hint) = match status {
        // Tinyproxy responds to a wrong password with 401.
        401 | 407 => ("login", CHECK_LOGIN),
        403 => ("request", CHECK_RULES),
        500.. => ("request", "check the logs of the proxy"),
        _ => ("request", "check that --proxy specifies a forward proxy"),
    };
    let problem = format!("rejected the {what}: {}", status_text(status));
    failed(proxy, &problem, hint)
}

/// The proxy's own reason phrase is not used, because it can repeat the credentials.
fn status_text(status: u16) -> String {
    let known = StatusCode::from_u16(status).ok();
    match known.and_then(|status| status.canonical_reason()) {
        Some(phrase) => format!("HTTP {status} {phrase}"),
        None => format!("HTTP {status}"),
    }
}

/// Whether the proxy needs no DNS lookup for `target`.
fn is_literal(target: &str) -> bool {
    target.parse::<SocketAddr>().is_ok()
}

/// `is_proven` is whether `cause` shows that the proxy tried to connect to the target.
fn target_unreachable(proxy: &CheckProxy, target: &str, cause: &str, is_proven: bool) -> Failure {
    let problem = match is_proven {
        true => "cannot reach",
        false => UNEXPLAINED_PROXY_ERROR,
    };
    let text = format!("the proxy {} {problem} {target}: {cause}", proxy.server);
    Failure::down(ReasonCode::TcpUnreachable, text)
}

fn failed(proxy: &CheckProxy, problem: &str, hint: &str) -> Failure {
    let text = format!("the proxy {} {problem}", proxy.server);
    Failure::inconclusive(ReasonCode::ProxyFailed, text).with_hint(hint)
}
