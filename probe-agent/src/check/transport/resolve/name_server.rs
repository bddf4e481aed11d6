//! Queries one name server of the system, so that no lookup inherits the faults of another.
//!
//! A connection pool of the resolver library has memory. It keeps a TCP connection that may have
//! become silent, and sends every query over it once a UDP query has timed out. Negative answers
//! delay its retransmissions, and a new query joins a pending one whose packets were all lost.
//! Each query therefore gets its own pool. Only lookups that start together share a query.

use std::collections::HashMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use futures_util::stream::{Once, once};
use hickory_resolver::caching_client::CachingClient;
use hickory_resolver::config::{ConnectionConfig, NameServerConfig, ResolverOpts};
use hickory_resolver::net::xfer::FirstAnswer;
use hickory_resolver::net::{DnsHandle, NetError, RetryDnsHandle};
use hickory_resolver::proto::op::{DnsRequest, DnsRequestOptions, DnsResponse, Query};
use hickory_resolver::proto::rr::{Name, RecordType};
use hickory_resolver::{NameServerPool, PoolContext, TlsConfig};
use vigilmon_runtime::clock::Stopwatch;

use super::system::{Found, Source};
use crate::check::transport::sockets::{ResolverRuntime, resolver_shortages};

/// How long lookups can join a query. Sharing limits the sockets that the monitors of one
/// unresponsive domain hold. The first retransmission follows later, after 333 ms.
const SHARING_WINDOW: Duration = Duration::from_millis(250);

type PendingQuery = BoxFuture<'static, Result<DnsResponse, NetError>>;

pub(super) struct NameServer {
    /// Follows CNAME records. Its cache is disabled.
    client: CachingClient<RetryDnsHandle<Queries>>,
    options: DnsRequestOptions,
}

impl NameServer {
    pub(super) fn new(address: SocketAddr, source: &Source, edns0: bool) -> Result<Self, NetError> {
        let connections = [ConnectionConfig::udp(), ConnectionConfig::tcp()].map(|mut it| {
            it.port = address.port();
            it
        });
        let mut settings = ResolverOpts::default();
        settings.timeout = source.query_timeout;
        let mut options = DnsRequestOptions::default();
        options.recursion_desired = true;
        options.use_edns = edns0;
        options.edns_payload_len = settings.edns_payload_len;
        let preserve_intermediates = settings.preserve_intermediates;
        let queries = Queries {
            server: NameServerConfig::new(address.ip(), true, connections.into()),
            context: Arc::new(PoolContext::new(settings, TlsConfig::new()?)),
            window: Arc::new(Mutex::new(Window::open())),
        };
        let queries = RetryDnsHandle::new(queries, source.retries);
        Ok(Self {
            client: CachingClient::new(0, queries, preserve_intermediates),
            options,
        })
    }

    pub(super) async fn lookup(&self, name: &Name, record: RecordType) -> Found {
        let shortages = resolver_shortages();
        let query = Query::query(name.clone(), record);
        match Box::pin(self.client.lookup(query, self.options)).await {
            Err(NetError::NoConnections) if resolver_shortages() != shortages => {
                Err(std::io::Error::from_raw_os_error(crate::check::failure::EMFILE).into())
            }
            Ok(found) => {
                let answers = found.answers().iter();
                Ok(answers.filter_map(|r| r.data.ip_addr()).collect())
            }
            Err(error) if error.is_no_records_found() && !error.is_nx_domain() => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }
}

impl fmt::Debug for NameServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NameServer").finish_non_exhaustive()
    }
}

/// Sends each query through a new pool, unless the same one has just started.
#[derive(Clone)]
struct Queries {
    server: NameServerConfig,
    context: Arc<PoolContext>,
    window: Arc<Mutex<Window>>,
}

/// The queries of one [`SHARING_WINDOW`]. Each ends with the last lookup that waits for it.
struct Window {
    age: Stopwatch,
    pending: HashMap<Vec<Query>, WeakShared<PendingQuery>>,
}

impl Window {
    fn open() -> Self {
        Self {
            age: Stopwatch::start(),
            pending: HashMap::new(),
        }
    }
}

impl DnsHandle for Queries {
    type Response = Once<Shared<PendingQuery>>;
    type Runtime = ResolverRuntime;

    fn send(&self, request: DnsRequest) -> Self::Response {
        let mut window = self.window.lock().unwrap_or_else(PoisonError::into_inner);
        if window.age.elapsed() >= SHARING_WINDOW {
            *window = Window::open();
        }
        let pending = window
            .pending
            .get(&request.queries)
            .and_then(WeakShared::upgrade);
        if let Some(query) = pending.filter(|query| query.peek().is_none()) {
            return once(query);
        }
        let (question, context) = (request.queries.clone(), Arc::clone(&self.context));
        let pool =
            NameServerPool::from_config([self.server.clone()], context, ResolverRuntime::default());
        let query = async move { pool.send(request).first_answer().await }
            .boxed()
            .shared();
        window
            .pending
            .extend(query.downgrade().map(|weak| (question, weak)));
        once(query)
    }
}
