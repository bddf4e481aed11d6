//! Name resolution through the DNS server that a monitor specifies with `--resolver`.
//!
//! Only that server is queried, for the name as written. That includes `localhost`.

use std::net::IpAddr;
use std::time::Duration;

use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::{RData, RecordType};
use tokio::time::{Instant, timeout_at};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::CustomResolver;
use vigilmon_model::monitor::dns::Rcode;
use vigilmon_model::monitor::http::IpFamily;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_runtime::clock;

use super::root::ResolverId;
use super::{
    BROKEN, QUERIES_MAX, Resolver, is_forwarded, no_address, parse_name, unresponsive_name_servers,
};
use crate::check::failure::Failure;
use crate::check::protocols::dns;
use crate::check::transport::connect;

impl Resolver {
    /// The addresses of a name according to `server`, IPv6 first; never an empty list.
    pub(in crate::check) async fn resolve_through(
        &self,
        server: &CustomResolver,
        policy: &AddressPolicy,
        host: &str,
        family: IpFamily,
        time_limit: Duration,
    ) -> Result<Vec<IpAddr>, Failure> {
        connect::permitted(vec![server.address.ip()], policy)?;
        let deadline = clock::tokio_now() + time_limit;
        let query = |record| lookup(self, server, host, record, deadline);
        let families = self.families(family, Some(policy), time_limit);
        let (v6, v4) = families.query(query).await;
        let found: Vec<IpAddr> = v6.iter().chain(&v4).flatten().copied().collect();
        if !found.is_empty() {
            return Ok(found);
        }
        // The failure of the A query comes first, because some servers mishandle AAAA queries.
        v4.and(v6)?;
        Err(no_address(host, family))
    }
}

/// The addresses of one record type; empty if the name exists without any.
async fn lookup(
    resolver: &Resolver,
    server: &CustomResolver,
    host: &str,
    record: RecordType,
    deadline: Instant,
) -> Result<Vec<IpAddr>, Failure> {
    let mut name = parse_name(host)?;
    let system = resolver.system.names().await;
    let id = match system.servers.iter().any(|it| it.address == server.address) {
        true => ResolverId::System,
        false => ResolverId::Custom(server.address),
    };
    for _ in 0..QUERIES_MAX {
        let mut liveness = resolver.liveness(id, deadline);
        let question = dns::question(name.clone(), record);
        // The phases of the query are all part of the check's DNS phase.
        let retry = dns::TcpRetry::default();
        let mut trace = retry.trace();
        let query = dns::query(server.address, server.transport, question, true, &mut trace);
        let query = liveness.watch(server.address, server.transport, query);
        let response = timeout_at(deadline, query).await;
        let problem = || match retry.has_failed() {
            true => format!("failed: {}", dns::RETRY_FAILED),
            false => "did not respond".to_owned(),
        };
        let response = match response {
            Ok(response) => response.map_err(|failure| unreachable(server, &problem(), failure))?,
            Err(_) if liveness.blames_domain(&trace) => {
                return Err(retry.explain(host, unresponsive_name_servers(host)));
            }
            Err(_) => return Err(unusable(server, &problem())),
        };
        if response.response_code == ResponseCode::Refused {
            liveness.record_refusal();
        }
        if response.response_code == ResponseCode::ServFail && is_forwarded(host) {
            let root = liveness.test(server.address, server.transport);
            if timeout_at(deadline, root).await != Ok(true) {
                return Err(unusable(server, BROKEN));
            }
        }
        let alias = dns::aliases(&response, &name).pop();
        check_rcode(&response, server, host, alias.as_deref())?;
        if !dns::referral(&response).is_empty() {
            return Err(unusable(server, "returned a referral instead of an answer"));
        }
        let records = dns::records(&response, &name, record);
        let found: Vec<IpAddr> = records.filter_map(RData::ip_addr).collect();
        match alias {
            Some(alias) if found.is_empty() && !response.metadata.recursion_available => {
                name = parse_name(&alias)?;
            }
            Some(_) | None => return Ok(found),
        }
    }
    let text = format!("{host} cannot be resolved: its CNAME records form a loop or a long chain");
    Err(Failure::down(ReasonCode::DnsFailure, text))
}

fn check_rcode(
    response: &Message,
    server: &CustomResolver,
    host: &str,
    alias: Option<&str>,
) -> Result<(), Failure> {
    match response.metadata.response_code {
        ResponseCode::NoError => Ok(()),
        ResponseCode::NXDomain => {
            let text = super::nonexistent(host, alias);
            let text = format!("{text} according to the resolver {server}");
            Err(Failure::down(ReasonCode::DnsNxdomain, text))
        }
        ResponseCode::Refused => Err(unusable(server, "refused the query")),
        code => {
            let code = Rcode(code.into());
            let text = format!("{host} cannot be resolved: the resolver {server} returned {code}");
            Err(Failure::down(ReasonCode::DnsFailure, text))
        }
    }
}

/// A failed exchange with the resolver is no evidence about the target.
fn unreachable(server: &CustomResolver, problem: &str, failure: Failure) -> Failure {
    match &failure.outcome {
        Outcome::Down(reason) => unusable(server, &format!("{problem}: {}", reason.text)),
        Outcome::Up | Outcome::Degraded(_) | Outcome::Inconclusive(_) => failure,
    }
}

fn unusable(server: &CustomResolver, problem: &str) -> Failure {
    let text = format!("the resolver {server} {problem}");
    Failure::inconclusive(ReasonCode::AgentResolver, text)
        .with_hint("check --resolver, and that the server accepts queries from the agent")
}
