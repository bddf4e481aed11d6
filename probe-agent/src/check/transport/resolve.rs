//! Resolves hostnames for checks.
//!
//! Resolution follows the system's configuration ([`system`]): `/etc/hosts` first, then the name
//! servers in order, with the search list. Nothing is cached, so a check sees what a new visitor
//! sees.
//!
//! A nonexistent name is the target's fault, and an unresponsive resolver is the agent's. A
//! resolver that waits for the target's unresponsive name servers looks dead too, and a forwarder
//! such as Docker's returns SERVFAIL for every name when its upstream server fails. A slow lookup or
//! SERVFAIL therefore triggers a query for the root zone, which a working resolver can answer.

mod custom;
mod families;
mod files;
pub(in crate::check) mod liveness;
mod lookup;
mod name_server;
mod public;
pub(in crate::check) mod root;
mod search;
mod system;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::pin;
use std::time::Duration;

use futures_util::FutureExt;
use hickory_proto::op::ResponseCode;
use hickory_proto::rr::{Name, RecordType};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::dns::Rcode;
use vigilmon_model::monitor::http::IpFamily;
use vigilmon_model::outcome::ReasonCode;

use self::families::Families;
use self::lookup::Lookup;
use self::name_server::{Found, QueryError};
use self::root::{Refusals, ResolverId, RootQuery};
use self::system::{DnsConfig, Source, System};
use crate::check::failure::{Failure, Routes, SystemRoutes};

/// How long a lookup may take before the resolver's liveness is tested.
const LIVENESS_PROBE_DELAY: Duration = Duration::from_secs(1);
/// How long to wait for the AAAA answer after the A answer (RFC 8305).
const RESOLUTION_DELAY: Duration = Duration::from_millis(50);
/// Describes a resolver whose SERVFAIL is no evidence about the target.
const BROKEN: &str = "returned SERVFAIL and cannot resolve the root zone either";
/// The query limit per name and record type. A server may return one CNAME at a time.
const QUERIES_MAX: usize = 8;
const SERVFAIL: QueryError = QueryError::Code(ResponseCode::ServFail);
const REFUSED: QueryError = QueryError::Code(ResponseCode::Refused);

/// Resolves names as the system would, without a cache.
#[derive(Debug)]
pub(crate) struct Resolver {
    system: System,
    refusals: Refusals,
    /// `RESOLUTION_DELAY`, except in tests.
    resolution_delay: Duration,
    /// Queries the routing table, except in tests.
    has_route: fn(SocketAddr) -> bool,
}

impl Resolver {
    pub(crate) fn from_system() -> Self {
        Self::of(Source::default(), RESOLUTION_DELAY)
    }

    fn of(source: Source, other_family: Duration) -> Self {
        Self {
            system: System::read(source),
            refusals: Refusals::default(),
            resolution_delay: other_family,
            has_route: |address| SystemRoutes.lead_to(address),
        }
    }

    /// The addresses of a name, IPv6 first; never an empty list. `policy` determines which
    /// addresses are worth waiting for, and removes none.
    pub(crate) async fn resolve(
        &self,
        host: &str,
        family: IpFamily,
        policy: Option<&AddressPolicy>,
        time_limit: Duration,
    ) -> Result<Vec<IpAddr>, Failure> {
        let name = parse_name(host)?;
        let names = self.system.names().await;
        let known = known_hosts(&names, &name, family);
        // A hosts file often lists only one loopback family, and a server may listen on the other.
        let is_plain = |ip: &IpAddr| localhost(IpFamily::Any).contains(ip);
        if is_localhost(host) && known.iter().all(is_plain) {
            return Ok(localhost(family));
        }
        if !known.is_empty() {
            return Ok(known);
        }
        let families = self.families(family, policy, time_limit);
        self.query(&names, host, &name, &families, time_limit).await
    }

    /// Queries the DNS servers. The search list applies unless `name` is fully qualified.
    async fn query(
        &self,
        names: &DnsConfig,
        host: &str,
        name: &Name,
        families: &Families<'_>,
        time_limit: Duration,
    ) -> Result<Vec<IpAddr>, Failure> {
        if names.servers.is_empty() {
            return Err(no_server("DNS server"));
        }
        let lookup = Lookup::new(names, time_limit);
        let end = lookup.started + time_limit;
        let delay = tokio::time::sleep(liveness_probe_delay(time_limit));
        let mut watch = pin!(delay.then(|()| query_root(&lookup)));
        let mut root = None;
        let mut search = pin!(search::search(&lookup, name, families));
        let searched = loop {
            tokio::select! {
                searched = &mut search => break searched,
                result = &mut watch, if root.is_none() => root = Some(result),
            }
        };
        let error = searched.found.as_ref().err();
        if error == Some(&REFUSED) {
            self.refusals.record(ResolverId::System);
        }
        let is_upstream_failure = error == Some(&SERVFAIL) && is_forwarded(host);
        if root.is_none() && error.is_some_and(is_no_response) {
            // Reuse the liveness query, which may be in progress, instead of starting over.
            root = tokio::time::timeout_at(end, watch).await.ok();
        } else if root.is_none() && is_upstream_failure {
            root = tokio::time::timeout_at(end, query_root(&lookup)).await.ok();
        }
        let is_working = root.is_some_and(|it| self.refusals.is_working(ResolverId::System, it));
        if is_upstream_failure && !is_working {
            return Err(broken_system_resolver());
        }
        let host = searched.expanded.as_ref().map_or(host.to_owned(), shown);
        let failure = match searched.found {
            Ok(found) if found.is_empty() => no_address(&host, families.wanted),
            Ok(found) => return Ok(found),
            Err(error @ QueryError::NoResponse) => lookup
                .tcp_retry()
                .explain(&host, failed(&host, error, is_working)),
            Err(error) => failed(&host, error, is_working),
        };
        Err(match searched.failed_expansion {
            // The host may come from a redirect and contain a secret, so only the domain is shown.
            Some(domain) if failure.hint.is_empty() => failure.with_hint(format!(
                "the lookup in the search domain {domain} failed; if the name belongs to that \
                 domain, check its DNS servers"
            )),
            Some(_) | None => failure,
        })
    }

    /// The system's first name server with an address of this family.
    pub(crate) async fn server(&self, family: IpFamily) -> Result<SocketAddr, Failure> {
        let names = self.system.names().await;
        let mut servers = names.servers.iter().map(|it| it.address);
        let found = servers.find(|server| family.includes(server.ip()));
        found.ok_or_else(|| match family {
            IpFamily::Any => no_server("DNS server"),
            IpFamily::V4 => no_server("DNS server with an IPv4 address"),
            IpFamily::V6 => no_server("DNS server with an IPv6 address"),
        })
    }
}

/// Queries the wanted record types.
async fn lookups(
    lookup: &Lookup<'_>,
    name: &Name,
    families: &Families<'_>,
    timeout: Duration,
) -> Found {
    let query = |record| lookup.query(name, record, timeout);
    let (v6, v4) = families.query(query).await;
    match families.wanted {
        IpFamily::V4 => v4,
        IpFamily::V6 => v6,
        IpFamily::Any => merge_families(v6, v4),
    }
}

fn parse_name(host: &str) -> Result<Name, Failure> {
    Name::from_ascii(host).map_err(|_| {
        let text = format!("{host} is not a valid hostname");
        Failure::down(ReasonCode::DnsFailure, text)
    })
}

fn known_hosts(names: &DnsConfig, name: &Name, family: IpFamily) -> Vec<IpAddr> {
    let mut known = names.hosts.get(&shown(name)).cloned().unwrap_or_default();
    known.retain(|ip| family.includes(*ip));
    // Most development servers listen on IPv4, so it comes first here.
    known.sort_by_key(IpAddr::is_ipv6);
    known
}

/// Merges the AAAA and A results. A name is nonexistent only if both agree, because some name
/// servers return NXDOMAIN for a name without an IPv6 address.
fn merge_families(v6: Found, v4: Found) -> Found {
    match (v6, v4) {
        (Ok(v6), Ok(v4)) => Ok([v6, v4].concat()),
        (Ok(found), Err(error)) | (Err(error), Ok(found)) => {
            if !found.is_empty() || is_nx_domain(&error) {
                Ok(found)
            } else {
                Err(error)
            }
        }
        (Err(v6), Err(v4)) => {
            // Prefer any response to none, and a server failure to NXDOMAIN for only one family.
            let prefers_v6 = is_no_response(&v4) || (is_nx_domain(&v4) && !is_no_response(&v6));
            Err(if prefers_v6 { v6 } else { v4 })
        }
    }
}

fn liveness_probe_delay(time_limit: Duration) -> Duration {
    LIVENESS_PROBE_DELAY.min(time_limit / 2)
}

/// Every working resolver knows the root name servers, or denies that it serves the root zone.
async fn query_root(lookup: &Lookup<'_>) -> RootQuery {
    let timeout = lookup.config.source.query_timeout;
    match lookup.query(&Name::root(), RecordType::NS, timeout).await {
        Ok(_) | Err(QueryError::NxDomain(_)) => RootQuery::Answered,
        Err(QueryError::Code(code)) => code.into(),
        Err(QueryError::NoResponse | QueryError::Exhausted(_)) => RootQuery::Failed,
    }
}

/// Whether the lookup of `host` depends on the resolver's upstream servers. Docker resolves the name
/// of a running container without them, so SERVFAIL for a single label means that it has stopped.
pub(crate) fn is_forwarded(host: &str) -> bool {
    host == "." || host.trim_end_matches('.').contains('.')
}

/// The failure for SERVFAIL from a system resolver that cannot resolve the root zone either.
pub(in crate::check) fn broken_system_resolver() -> Failure {
    let text = format!("the agent's DNS resolver {BROKEN}");
    Failure::inconclusive(ReasonCode::AgentResolver, text).with_hint(format!(
        "{RESOLVER_HINT}, and the servers that they forward to"
    ))
}

/// An overloaded forwarder refuses queries for any domain, so REFUSED is no evidence about the target.
pub(in crate::check) fn refused_by_system_resolver() -> Failure {
    let text = "the agent's DNS resolver refused or referred the query";
    Failure::inconclusive(ReasonCode::AgentResolver, text).with_hint(RESOLVER_HINT)
}

/// The failure for a lookup that timed out although the resolver works.
pub(in crate::check) fn unresponsive_name_servers(host: &str) -> Failure {
    let text = format!("{host} cannot be resolved: its DNS servers did not respond");
    Failure::down(ReasonCode::DnsFailure, text)
}

const fn is_nx_domain(error: &QueryError) -> bool {
    matches!(error, QueryError::NxDomain(_))
}

const fn is_no_response(error: &QueryError) -> bool {
    matches!(error, QueryError::NoResponse | QueryError::Exhausted(_))
}

fn no_server(what: &str) -> Failure {
    let text = format!("no {what} is configured on the agent's host");
    Failure::inconclusive(ReasonCode::AgentResolver, text)
        .with_hint("add one to /etc/resolv.conf on the agent's host")
}

/// The hint for an unusable system resolver.
pub(crate) const RESOLVER_HINT: &str =
    "check the DNS servers in /etc/resolv.conf on the agent's host";

fn failed(host: &str, error: QueryError, alive: bool) -> Failure {
    match error {
        QueryError::Exhausted(failure) => failure,
        QueryError::NxDomain(alias) => {
            Failure::down(ReasonCode::DnsNxdomain, nonexistent(host, alias.as_deref()))
        }
        REFUSED => refused_by_system_resolver(),
        QueryError::Code(code) => Failure::down(
            ReasonCode::DnsFailure,
            format!(
                "{host} cannot be resolved: the DNS resolver returned {}",
                Rcode(code.into())
            ),
        )
        .with_hint("check the domain's DNS servers and, if it uses DNSSEC, its signatures"),
        QueryError::NoResponse if alive => unresponsive_name_servers(host),
        QueryError::NoResponse => Failure::inconclusive(
            ReasonCode::AgentResolver,
            "the agent's DNS resolver did not respond",
        )
        .with_hint(RESOLVER_HINT),
    }
}

/// A name in lowercase, without its trailing dot.
pub(crate) fn shown(name: &Name) -> String {
    let text = name.to_ascii().to_ascii_lowercase();
    let bare = text.strip_suffix('.').filter(|bare| !bare.is_empty());
    bare.unwrap_or(&text).to_owned()
}

/// Describes NXDOMAIN for a host, or for the target of its CNAME record.
fn nonexistent(host: &str, target: Option<&str>) -> String {
    match target {
        Some(target) => format!("{host} is a CNAME to {target}, which does not exist"),
        None => format!("{host} does not exist"),
    }
}

fn no_address(host: &str, family: IpFamily) -> Failure {
    let what = match family {
        IpFamily::Any => "no address",
        IpFamily::V4 => "no IPv4 address",
        IpFamily::V6 => "no IPv6 address",
    };
    Failure::down(ReasonCode::DnsFailure, format!("{host} has {what}"))
}

pub(crate) fn is_localhost(host: &str) -> bool {
    let host = host.trim_end_matches('.');
    host == "localhost" || host.ends_with(".localhost")
}

/// `localhost` always resolves to loopback, regardless of DNS (RFC 6761).
fn localhost(family: IpFamily) -> Vec<IpAddr> {
    let both = [
        IpAddr::from(Ipv4Addr::LOCALHOST),
        Ipv6Addr::LOCALHOST.into(),
    ];
    both.into_iter().filter(|ip| family.includes(*ip)).collect()
}

#[cfg(test)]
pub(crate) mod tests;
