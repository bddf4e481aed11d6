//! Connection pools to the leader. Each new connection first verifies that its peer is the leader,
//! so that a non-repeatable request is never sent to a starting or standby coordinator.

use std::net::Shutdown;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use anyhow::Context as _;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use futures_util::future::join_all;
use http::HeaderMap;
use hyper::body::{Frame, Incoming, SizeHint};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;
use vigilmon_common::cluster::Identity;
use vigilmon_common::cluster::handover::{CONNECTION_TEST_TIMEOUT, Endpoints};
use vigilmon_common::join_token::SERVER_NAME;
use vigilmon_common::storage::outage_protocol::PeerStatus;
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_store::keys::Keys;
use vigilmon_store::tls::CA_FILE;

use super::envelope::{self, Kind, Proof};
use super::probes;

/// Timeout for connecting and for a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The interval and timeout of keepalive pings.
const KEEPALIVE: Duration = Duration::from_secs(5);
/// The number of in-flight requests per connection at which another one is opened. Each gRPC call
/// gets its own, so that one agent's unread results cannot exhaust a shared flow control window.
const HTTP_IN_FLIGHT_MAX: usize = 64;
const GRPC_IN_FLIGHT_MAX: usize = 1;
/// Maximum connections per pool. At the limit, the least busy one is shared.
const CONNECTIONS_MAX: usize = 256;
/// The flow control window of one response. The connection window covers all 256 streams, so that a
/// stalled client blocks no other.
const STREAM_WINDOW: u32 = 128 << 10;
const CONNECTION_WINDOW: u32 = 256 * STREAM_WINDOW;

/// Connects to other coordinators. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Peers {
    me: Identity,
    tls: TlsConnector,
    proof: Proof,
    tasks: Supervisor,
}

impl Peers {
    pub(crate) fn new(keys: &Keys, me: &Identity) -> anyhow::Result<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(vigilmon_runtime::tls::certificates(
            keys.authority.pem().as_bytes(),
            CA_FILE,
        )?);
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Self {
            me: me.clone(),
            tls: Arc::new(config).into(),
            proof: Proof::of(&keys.secret),
            tasks: Supervisor::new(CancellationToken::new()),
        })
    }

    /// Succeeds if the coordinator responds at its address, in any role.
    pub(crate) async fn reach(&self, to: &Identity) -> anyhow::Result<PeerStatus> {
        let cut = CancellationToken::new();
        let _close = cut.drop_guard_ref();
        with_probe_timeout(async {
            let connection = self.connect(to, &cut).await?;
            Ok(self
                .probe(&connection, to, probes::STATUS, Body::empty())
                .await?
                .0)
        })
        .await
    }

    /// The endpoints to which another coordinator can connect. Empty if it does not respond.
    pub(crate) async fn reachable_from(&self, peer: &Identity, endpoints: &Endpoints) -> Endpoints {
        let cut = CancellationToken::new();
        let _close = cut.drop_guard_ref();
        let test = Box::pin(async {
            let connection = self.connect(peer, &cut).await?;
            let (_, body) = self
                .probe(
                    &connection,
                    peer,
                    probes::CONNECT,
                    probes::encode(endpoints),
                )
                .await?;
            probes::decode(body).await
        });
        let reached = timeout(PROBE_TIMEOUT + CONNECTION_TEST_TIMEOUT, test).await;
        reached.ok().and_then(Result::ok).unwrap_or_default()
    }

    async fn connect(
        &self,
        to: &Identity,
        cut: &CancellationToken,
    ) -> anyhow::Result<Arc<Connection>> {
        let socket = TcpStream::connect(&to.address).await?.into_std()?;
        socket.set_nodelay(true)?;
        let stream = TcpStream::from_std(socket.try_clone()?)?;
        let stream = self.tls.connect(SERVER_NAME.try_into()?, stream).await?;
        let (sender, driver) = Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(KEEPALIVE)
            .keep_alive_timeout(KEEPALIVE)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .handshake(TokioIo::new(stream))
            .await?;
        let cut = cut.child_token();
        let connection = Connection {
            sender,
            abort: cut.clone(),
        };
        self.tasks
            .spawn("link to a coordinator", Policy::BestEffort, async move {
                // The driver ends when no more requests can be sent. Responses continue until the
                // socket is shut down.
                cut.run_until_cancelled(driver).await;
                cut.cancelled().await;
                let _ = socket.shutdown(Shutdown::Both);
                Ok(())
            });
        Ok(Arc::new(connection))
    }

    async fn probe(
        &self,
        connection: &Connection,
        peer: &Identity,
        path: &str,
        body: Body,
    ) -> anyhow::Result<(PeerStatus, Body)> {
        let mut probe = envelope::probe_request(&self.me, path, body)?;
        self.proof.wrap(&mut probe, Kind::Probe);
        let response = connection.sender.clone().send_request(probe).await?;
        let status = envelope::peer_status(&response, peer)
            .context("a different coordinator responded at this address")?;
        Ok((status, Body::new(response.into_body())))
    }
}

async fn with_probe_timeout<T>(
    probe: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    timeout(PROBE_TIMEOUT, Box::pin(probe))
        .await
        .ok()
        .context("the request timed out")?
}

/// Each in-flight request holds a reference, so the reference count measures the load.
struct Connection {
    sender: SendRequest<Body>,
    abort: CancellationToken,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.abort.cancel();
    }
}

#[derive(Default)]
struct Pool {
    connections: Mutex<Vec<Arc<Connection>>>,
    /// Serializes connecting, so that a burst of pings does not open one connection each.
    connecting: tokio::sync::Mutex<()>,
}

impl Pool {
    fn least_busy(&self, max_in_flight: usize) -> Option<Arc<Connection>> {
        let mut all = self.connections.lock();
        all.retain(|one| !one.sender.is_closed());
        let idlest = all.iter().min_by_key(|one| Arc::strong_count(one))?;
        (Arc::strong_count(idlest) <= max_in_flight || all.len() >= CONNECTIONS_MAX)
            .then(|| Arc::clone(idlest))
    }
}

/// The connections to one leader.
pub(crate) struct Link {
    is_not_serving: AtomicBool,
    pub(crate) leader: Identity,
    peers: Peers,
    http: Pool,
    grpc: Pool,
    abort: CancellationToken,
}

impl Link {
    pub(crate) fn new(peers: Peers, leader: Identity) -> Self {
        Self {
            leader,
            peers,
            is_not_serving: AtomicBool::new(false),
            http: Pool::default(),
            grpc: Pool::default(),
            abort: CancellationToken::new(),
        }
    }

    /// Aborts all in-flight requests, which a dead peer would leave hanging.
    pub(crate) fn abort(&self) {
        self.abort.cancel();
    }

    /// Closes only the connections whose peer no longer responds as the leader.
    pub(crate) async fn abort_stale(&self) {
        let mut connections = self.http.connections.lock().clone();
        connections.extend(self.grpc.connections.lock().iter().cloned());
        let checks = connections.iter().map(async |connection| {
            if with_probe_timeout(self.probe(connection)).await.is_err() {
                connection.abort.cancel();
            }
        });
        join_all(checks).await;
    }

    /// Succeeds if the peer responds as the leader.
    pub(crate) async fn check(&self) -> anyhow::Result<()> {
        with_probe_timeout(async { self.probe(&*self.connection(Kind::Probe).await?).await }).await
    }

    /// Forwards a request. The error contains the request if none of it was sent, for example
    /// because there was no connection by `until`.
    pub(super) async fn send(
        &self,
        mut request: Request,
        kind: Kind,
        until: Instant,
    ) -> Result<Response, Option<Box<Request>>> {
        let connection = self
            .abort
            .run_until_cancelled(timeout_at(until, self.connection(kind)));
        let Some(Ok(Ok(connection))) = connection.await else {
            return Err(Some(Box::new(request)));
        };
        self.peers.proof.wrap(&mut request, kind);
        let response = connection.sender.clone().try_send_request(request).await;
        let mut response = response.map_err(|mut error| error.take_message().map(Box::new))?;
        *response.version_mut() = http::Version::default();
        Ok(response.map(|body| {
            Body::new(ForwardedBody {
                body,
                kind,
                _connection: connection,
            })
        }))
    }

    async fn connection(&self, kind: Kind) -> anyhow::Result<Arc<Connection>> {
        let (pool, max_in_flight) = match kind {
            Kind::Grpc => (&self.grpc, GRPC_IN_FLIGHT_MAX),
            Kind::Http(_) | Kind::Probe => (&self.http, HTTP_IN_FLIGHT_MAX),
        };
        if let Some(open) = pool.least_busy(max_in_flight) {
            return Ok(open);
        }
        let _one = pool.connecting.lock().await;
        if let Some(opened_meanwhile) = pool.least_busy(max_in_flight) {
            return Ok(opened_meanwhile);
        }
        let new = with_probe_timeout(self.peers.connect(&self.leader, &self.abort)).await?;
        with_probe_timeout(self.probe(&new)).await?;
        pool.connections.lock().push(Arc::clone(&new));
        Ok(new)
    }

    /// Whether the last response to a probe stated that the leader serves no requests.
    pub(crate) fn is_not_serving(&self) -> bool {
        self.is_not_serving.load(Ordering::Relaxed)
    }

    async fn probe(&self, connection: &Connection) -> anyhow::Result<()> {
        let leads = self
            .peers
            .probe(connection, &self.leader, probes::FOLLOW, Body::empty())
            .await?
            .0
            .leads;
        self.is_not_serving.store(!leads, Ordering::Relaxed);
        anyhow::ensure!(
            leads,
            "it has lost its database connection, or is starting or stopping"
        );
        Ok(())
    }
}

/// Buffers the body of a small response. `None` if it cannot be read completely.
pub(super) async fn buffered(response: Response) -> Option<Response> {
    let (parts, body) = response.into_parts();
    let body = axum::body::to_bytes(body, STREAM_WINDOW as usize)
        .await
        .ok()?;
    Some(Response::from_parts(parts, body.into()))
}

/// The body of the leader's response. A broken gRPC stream ends with `UNAVAILABLE`, which clients
/// retry.
struct ForwardedBody {
    body: Incoming,
    kind: Kind,
    _connection: Arc<Connection>,
}

impl hyper::body::Body for ForwardedBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        Poll::Ready(match ready!(Pin::new(&mut self.body).poll_frame(context)) {
            Some(Err(error)) if self.kind == Kind::Grpc => {
                let mut trailers = HeaderMap::new();
                let added = tonic::Status::unavailable("the connection to the leader was lost")
                    .add_header(&mut trailers);
                Some(added.map(|()| Frame::trailers(trailers)).map_err(|_| error))
            }
            other => other,
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
