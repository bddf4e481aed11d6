//! Resolves a host and connects to one of its addresses.
//!
//! Every address is checked against the address policy first. Multiple addresses are raced as in
//! RFC 8305 (Happy Eyeballs): the next attempt uses the other family, and starts after 250 ms or as
//! soon as the previous one fails. The first connection wins, and the others are dropped.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::net::TcpStream;
use tokio::time::Instant;
use url::{Host, Url};
use vigilmon_model::address::{AddressClass, AddressPolicy};
use vigilmon_model::monitor::http::{ConnectTo, IpFamily};
use vigilmon_model::monitor::{CustomResolver, HostPort, HttpSpec, Options};
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_runtime::clock;

use super::{proxy, sockets};
use crate::check::failure::{Failure, SystemRoutes};
use crate::check::trace::{Phase, Trace};
use crate::check::{Checker, failure};

/// The delay before the next address is tried in parallel.
const STAGGER: Duration = Duration::from_millis(250);
/// The maximum number of addresses tried per hostname.
const ADDRESSES_MAX: usize = 16;

/// The settings that select the address of a host.
#[derive(Clone, Copy, Default)]
pub(crate) struct Route<'a> {
    pub(crate) backend: Option<&'a ConnectTo>,
    pub(crate) family: IpFamily,
    pub(crate) resolver: Option<&'a CustomResolver>,
}

impl<'a> Route<'a> {
    fn of(options: &'a Options) -> Self {
        Self {
            backend: options.connect_to.as_ref(),
            family: options.ip,
            resolver: options.resolver.as_deref(),
        }
    }
}

/// Connects to the origin of a URL, directly or through a tunnel of the monitor's proxy.
pub(crate) async fn to_origin(
    url: &Url,
    spec: &HttpSpec,
    checker: &Checker,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<TcpStream, Failure> {
    if let Some(proxy) = &spec.extras().proxy {
        return Box::pin(proxy::tunnel(proxy, url, spec.ip, checker, deadline, trace)).await;
    }
    let Some(host) = url.host() else {
        let text = "the URL has no host";
        return Err(Failure::down(ReasonCode::DnsFailure, text));
    };
    let port = url.port_or_known_default().unwrap_or_default();
    let backend = spec.backend_of(url);
    let route = Route {
        backend: backend.as_ref(),
        family: spec.ip,
        resolver: spec.extras().resolver.as_ref(),
    };
    directly((host, port), route, checker, deadline, trace).await
}

/// Connects to a server, or to the monitor's `connect_to` backend instead.
pub(crate) async fn to_server(
    server: &HostPort,
    options: &Options,
    checker: &Checker,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<TcpStream, Failure> {
    let server = (server.host(), server.port());
    directly(server, Route::of(options), checker, deadline, trace).await
}

pub(crate) async fn directly(
    (host, port): (Host<&str>, u16),
    route: Route<'_>,
    checker: &Checker,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<TcpStream, Failure> {
    let ips = match route.backend {
        Some(backend) => vec![backend.ip],
        None => resolve(host, &route, checker, deadline, trace).await?,
    };
    let backend_port = route.backend.and_then(|backend| backend.port);
    let port = backend_port.unwrap_or(port);
    trace.enter(Phase::Connect);
    let stream = first(ips, port, &checker.addresses, open, trace).await?;
    trace.leave();
    Ok(stream)
}

/// Races `attempt` over the addresses that the policy allows, and returns the first success.
pub(crate) async fn first<T, F>(
    ips: Vec<IpAddr>,
    port: u16,
    policy: &AddressPolicy,
    attempt: impl Fn(SocketAddr) -> F,
    trace: &mut Trace,
) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    trace.is_denied_loopback = ips.iter().all(|&ip| is_denied_loopback(ip, policy));
    let mut addresses = interleaved(permitted(ips, policy)?, port);
    let first = addresses
        .pop_front()
        .expect("`permitted` never returns an empty list");
    trace.address = Some(first);
    if addresses.is_empty() {
        return attempt(first).await;
    }
    trace.raced = addresses.iter().map(SocketAddr::ip).collect();
    let (done, address) = race(first, addresses, attempt, &mut trace.refusals).await?;
    if let Some(winner) = trace.raced.iter_mut().find(|ip| **ip == address.ip()) {
        *winner = first.ip();
    }
    trace.refusals.clear();
    trace.address = Some(address);
    Ok(done)
}

/// The addresses of a host, for checks that do not use TCP. The policy is not applied to them yet.
pub(crate) async fn addresses(
    host: Host<&str>,
    options: &Options,
    checker: &Checker,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Vec<IpAddr>, Failure> {
    resolve(host, &Route::of(options), checker, deadline, trace).await
}

async fn resolve(
    host: Host<&str>,
    route: &Route<'_>,
    checker: &Checker,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Vec<IpAddr>, Failure> {
    let family = route.family;
    let ip: IpAddr = match host {
        Host::Domain(name) => {
            trace.enter(Phase::Dns);
            let left = deadline.saturating_duration_since(clock::tokio_now());
            // Time out before the check does: only the resolver can tell whose fault a timeout is.
            let time_limit = left - left / 10;
            let (resolver, policy) = (&checker.resolver, &checker.addresses);
            let found = match route.resolver {
                Some(server) => {
                    Box::pin(resolver.resolve_through(server, policy, name, family, time_limit))
                        .await
                }
                None if policy.is_public_only() => {
                    Box::pin(resolver.resolve_public(name, family, time_limit)).await
                }
                None => {
                    resolver
                        .resolve(name, family, Some(policy), time_limit)
                        .await
                }
            };
            trace.leave();
            return found;
        }
        Host::Ipv4(ip) => ip.into(),
        Host::Ipv6(ip) => ip.into(),
    };
    if family.includes(ip) {
        Ok(vec![ip])
    } else {
        let text = format!("{ip} is not an IPv{} address", family.as_str());
        Err(Failure::down(ReasonCode::DnsFailure, text))
    }
}

/// The addresses that the policy allows. If it denies all, the check is inconclusive, because the
/// target was never contacted.
pub(crate) fn permitted(ips: Vec<IpAddr>, policy: &AddressPolicy) -> Result<Vec<IpAddr>, Failure> {
    let mut first_denied = None;
    let mut allowed = ips;
    allowed.retain(|ip| match policy.check(*ip) {
        Ok(()) => true,
        Err(denied) => {
            first_denied.get_or_insert(denied);
            false
        }
    });
    match first_denied {
        Some(denied) if allowed.is_empty() => {
            let text = format!("{denied}, which this agent is not allowed to connect to");
            Err(Failure::inconclusive(ReasonCode::AddressDenied, text)
                .with_hint(policy.remedy(&denied)))
        }
        _ if allowed.is_empty() => {
            Err(Failure::down(ReasonCode::DnsFailure, "no IP address found"))
        }
        _ => Ok(allowed),
    }
}

/// Also covers a loopback address that is embedded in an IPv6 address.
pub(crate) fn is_denied_loopback(ip: IpAddr, policy: &AddressPolicy) -> bool {
    policy
        .check(ip)
        .is_err_and(|denied| denied.class == AddressClass::Loopback)
}

/// Alternates between the families, beginning with that of the first address.
fn interleaved(ips: Vec<IpAddr>, port: u16) -> VecDeque<SocketAddr> {
    let begins_v4 = ips.first().is_some_and(IpAddr::is_ipv4);
    let (mut preferred, mut others): (VecDeque<_>, VecDeque<_>) =
        ips.into_iter().partition(|ip| ip.is_ipv4() == begins_v4);
    let mut order = VecDeque::with_capacity(preferred.len() + others.len());
    while order.len() < ADDRESSES_MAX && !(preferred.is_empty() && others.is_empty()) {
        let next = [preferred.pop_front(), others.pop_front()];
        order.extend(
            next.into_iter()
                .flatten()
                .map(|ip| SocketAddr::new(ip, port)),
        );
    }
    order
}

pub(crate) async fn open(address: SocketAddr) -> Result<TcpStream, Failure> {
    let connected = sockets::connect_tcp(address).await;
    connected.map_err(|error| failure::connect(&error, address, &SystemRoutes))
}

fn lacks_descriptors(failure: &Failure) -> bool {
    let reason = failure.outcome.reason();
    reason.is_some_and(|reason| reason.code == ReasonCode::AgentDescriptors)
}

async fn race<T, F>(
    first: SocketAddr,
    mut waiting: VecDeque<SocketAddr>,
    attempt: impl Fn(SocketAddr) -> F,
    refusals: &mut Vec<(IpAddr, String)>,
) -> Result<(T, SocketAddr), Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    let attempt = |address| {
        let attempt = attempt(address);
        async move { (attempt.await, address) }
    };
    let mut running = FuturesUnordered::new();
    running.push(attempt(first));
    let mut worst: Option<Failure> = None;
    loop {
        let ended = if waiting.is_empty() {
            running.next().await
        } else {
            let next = tokio::time::timeout(STAGGER, running.next()).await;
            next.unwrap_or(None)
        };
        match ended {
            Some((Ok(done), address)) => return Ok((done, address)),
            // This address may be the only one that works, so a timeout of the others would prove nothing.
            Some((Err(failure), _)) if lacks_descriptors(&failure) => return Err(failure),
            Some((Err(failure), address)) => {
                let refusal = failure
                    .outcome
                    .reason()
                    .filter(|it| it.code == ReasonCode::TcpRefused);
                refusals.extend(refusal.map(|it| (address.ip(), it.text.clone())));
                worst = Some(more_significant(worst, failure));
            }
            None => {}
        }
        match waiting.pop_front() {
            Some(address) => running.push(attempt(address)),
            None if running.is_empty() => {
                let nothing = || Failure::down(ReasonCode::TcpUnreachable, "no address responded");
                return Err(worst.unwrap_or_else(nothing));
            }
            None => {}
        }
    }
}

/// The more significant of two failures, or the earlier one in a tie.
fn more_significant(earlier: Option<Failure>, later: Failure) -> Failure {
    // A missing route defers to the other family's result. Other agent faults, such as exhausted
    // descriptors or ports, override any result.
    let weight = |failure: &Failure| match &failure.outcome {
        Outcome::Inconclusive(reason) if reason.code == ReasonCode::AgentRoute => 0,
        Outcome::Up | Outcome::Degraded(_) | Outcome::Down(_) => 1,
        Outcome::Inconclusive(_) => 2,
    };
    match earlier {
        Some(earlier) if weight(&earlier) >= weight(&later) => earlier,
        _ => later,
    }
}

#[cfg(test)]
mod tests;
