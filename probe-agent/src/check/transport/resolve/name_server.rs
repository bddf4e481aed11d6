//! Queries one name server of the system. Each query has its own socket, so that no lookup inherits
//! the faults of another. Only lookups that start together share a query.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::{Name, RData, RecordType};
use parking_lot::Mutex;
use tokio::sync::SetOnce;
use vigilmon_model::monitor::dns::Transport;
use vigilmon_runtime::clock::Stopwatch;

use super::{QUERIES_MAX, REFUSED};
use crate::check::failure::Failure;
use crate::check::protocols::dns::{self, Resend, TcpRetry};

/// How long lookups can join a query. Sharing limits the sockets that the monitors of one
/// unresponsive domain hold. The first retransmission follows later, after 333 ms.
const SHARING_WINDOW: Duration = Duration::from_millis(250);

/// The addresses of a name. The list is empty if the name exists without any.
pub(super) type Found = Result<Vec<IpAddr>, QueryError>;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum QueryError {
    /// Contains the missing CNAME target if the name is an alias.
    NxDomain(Option<String>),
    /// Any other error response.
    Code(ResponseCode),
    /// A timeout, a socket error or a malformed response.
    NoResponse,
    /// The agent had no descriptor or memory for the query.
    Exhausted(Failure),
}

/// A query without a timeout. It ends with the last lookup that holds it.
pub(super) struct Query {
    pub(super) found: Shared<BoxFuture<'static, Found>>,
    pub(super) port_closed: Arc<SetOnce<()>>,
    pub(super) tcp_retry: TcpRetry,
}

type Joinable = HashMap<(Name, RecordType), Weak<Query>>;

#[derive(Debug)]
pub(super) struct NameServer {
    pub(super) address: SocketAddr,
    edns0: bool,
    /// The age and the queries of the current [`SHARING_WINDOW`].
    window: Mutex<(Stopwatch, Joinable)>,
}

impl NameServer {
    pub(super) fn new(address: SocketAddr, edns0: bool) -> Self {
        Self {
            address,
            edns0,
            window: Mutex::new((Stopwatch::start(), Joinable::new())),
        }
    }

    /// Creates a query, unless the same one has just started.
    pub(super) fn query(&self, name: &Name, record: RecordType) -> Arc<Query> {
        let (age, joinable) = &mut *self.window.lock();
        if age.elapsed() >= SHARING_WINDOW {
            (*age, *joinable) = (Stopwatch::start(), Joinable::new());
        }
        let key = (name.clone(), record);
        let known = joinable.get(&key).and_then(Weak::upgrade);
        if let Some(query) = known.filter(|it| it.found.peek().is_none()) {
            return query;
        }
        let (port_closed, tcp_retry) = (Arc::new(SetOnce::new()), TcpRetry::default());
        let found = addresses(
            self.address,
            self.edns0,
            key.clone(),
            port_closed.clone(),
            tcp_retry.clone(),
        );
        let found = found.boxed().shared();
        let query = Arc::new(Query {
            found,
            port_closed,
            tcp_retry,
        });
        joinable.insert(key, Arc::downgrade(&query));
        query
    }
}

/// Follows CNAME records until a response has addresses or is negative. The first failure is retried.
async fn addresses(
    server: SocketAddr,
    edns0: bool,
    (mut name, record): (Name, RecordType),
    port_closed: Arc<SetOnce<()>>,
    tcp_retry: TcpRetry,
) -> Found {
    let (mut target, mut may_retry) = (None, true);
    for _ in 0..QUERIES_MAX {
        // RFC 6761 and RFC 7686 reserve these domains.
        let top = name.iter().next_back().unwrap_or_default();
        if top.eq_ignore_ascii_case(b"invalid") || top.eq_ignore_ascii_case(b"onion") {
            return Err(QueryError::NxDomain(target));
        }
        let mut question = dns::question(name.clone(), record);
        question.edns.take_if(|_| !edns0);
        let (resend, trace) = (Resend::InBursts(&port_closed), &mut tcp_retry.trace());
        let query = dns::query_with(resend, server, Transport::Udp, question, edns0, trace);
        let response = match query.await {
            Ok(response) => response,
            Err(failure) if failure.is_exhaustion() => return Err(QueryError::Exhausted(failure)),
            Err(_) if std::mem::take(&mut may_retry) => continue,
            Err(_) => return Err(QueryError::NoResponse),
        };
        let records = dns::records(&response, &name, record);
        let found: Vec<IpAddr> = records.filter_map(RData::ip_addr).collect();
        match (response.response_code, dns::aliases(&response, &name).pop()) {
            (ResponseCode::NoError | ResponseCode::NXDomain, Some(alias)) if found.is_empty() => {
                name = Name::from_ascii(&alias).map_err(|_| QueryError::NoResponse)?;
                target = Some(alias);
            }
            (ResponseCode::NoError, _) if is_non_answer(&response) => return Err(REFUSED),
            (ResponseCode::NoError, _) => return Ok(found),
            (ResponseCode::NXDomain, _) => return Err(QueryError::NxDomain(target)),
            _ if std::mem::take(&mut may_retry) => {}
            (code, _) => return Err(QueryError::Code(code)),
        }
    }
    Ok(Vec::new())
}

/// Whether an empty response comes from a server that neither serves the name nor resolves it, as a
/// referral does. glibc then queries the next server.
fn is_non_answer(response: &Message) -> bool {
    let mut authorities = response.authorities.iter();
    response.answers.is_empty()
        && !response.metadata.authoritative
        && !response.metadata.recursion_available
        && !authorities.any(|it| it.record_type() == RecordType::SOA)
}
