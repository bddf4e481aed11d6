//! Connections through a monitor's HTTP or SOCKS5 proxy.
//!
//! A fault of the proxy is inconclusive, because the target was never contacted. When the proxy
//! reports that it cannot reach the target, the target is down. The proxy resolves the target's
//! name, so the address policy covers only the proxy and literal target addresses.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};

use http::{HeaderMap, StatusCode, header};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};
use tokio_socks::Error as SocksError;
use tokio_socks::tcp::Socks5Stream;
use tokio_util::io::InspectReader;
use url::Url;
use vigilmon_model::monitor::http::{IpFamily, literal_address};
use vigilmon_model::monitor::{CheckProxy, ProxyProtocol};
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::proxy::{TunnelFault, authority};
use vigilmon_runtime::clock;
use vigilmon_runtime::proxy::handshake;

use super::connect::{self, Route};
use crate::check::Checker;
use crate::check::failure::Failure;
use crate::check::http_client::exchange::{ExchangeError, HttpResponse};
use crate::check::http_client::exchange_error;
use crate::check::trace::Trace;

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
        ProxyProtocol::Http => handshake(&mut stream, &proxy.connect_request(&target))
            .await
            .map_err(|fault| connect_failure(proxy, &target, &fault)),
        ProxyProtocol::Socks5 => socks(&mut stream, proxy, &target, deadline).await,
    };
    trace.leave();
    opened.map(|()| stream)
}

/// The proxy's own fault, if the response to an absolute-form request shows one.
pub(crate) fn fault(
    proxy: &CheckProxy,
    response: &Result<HttpResponse, ExchangeError>,
) -> Option<Failure> {
    match response {
        Ok(page) => rejection(proxy, page.status, &page.headers),
        Err(ExchangeError::Failed(failure)) if exchange_error::is_not_http(failure) => {
            Some(failed(proxy, NOT_HTTP, CHECK_PROTOCOL))
        }
        Err(_) => None,
    }
}

fn rejection(proxy: &CheckProxy, status: StatusCode, headers: &HeaderMap) -> Option<Failure> {
    // Tinyproxy responds to a wrong password with 401. It adds `Via` to what it forwards.
    let server = headers.get(header::SERVER);
    let is_tinyproxy = server.is_some_and(|server| server.as_bytes().starts_with(b"tinyproxy"))
        && !headers.contains_key(header::VIA);
    let status = status.as_u16();
    (status == 407 || (is_tinyproxy && matches!(status, 401 | 403)))
        .then(|| rejected(proxy, status))
}

/// Leaves time to attribute a stall to the proxy before the whole check times out.
fn shortly_before(deadline: Instant) -> Instant {
    deadline - deadline.saturating_duration_since(clock::by_timers()) / 20
}

fn connect_failure(proxy: &CheckProxy, target: &str, fault: &TunnelFault) -> Failure {
    match fault {
        TunnelFault::Status(status @ 500..=599) => {
            target_unreachable(proxy, target, &status_text(*status))
        }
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
    let unreachable = |cause: &str| target_unreachable(proxy, target, cause);
    match error {
        SocksError::GeneralSocksServerFailure => unreachable("general failure"),
        SocksError::NetworkUnreachable => unreachable("network unreachable"),
        SocksError::HostUnreachable => unreachable("host unreachable"),
        SocksError::ConnectionRefused => unreachable("connection refused"),
        SocksError::TtlExpired => unreachable("TTL expired"),
        SocksError::AddressTypeNotSupported => unreachable("address type not supported"),
        SocksError::InvalidTargetAddress(cause) => unreachable(cause),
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
        401 | 407 => ("login", CHECK_LOGIN),
        403 => ("request", CHECK_RULES),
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

fn target_unreachable(proxy: &CheckProxy, target: &str, cause: &str) -> Failure {
    let text = format!("the proxy {} cannot reach {target}: {cause}", proxy.server);
    Failure::down(ReasonCode::TcpUnreachable, text)
}

fn failed(proxy: &CheckProxy, problem: &str, hint: &str) -> Failure {
    let text = format!("the proxy {} {problem}", proxy.server);
    Failure::inconclusive(ReasonCode::ProxyFailed, text).with_hint(hint)
}
