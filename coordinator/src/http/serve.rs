//! Accepts and serves HTTP connections, with timeouts, bounded buffers and a connection limit.

use std::error::Error;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use http::header::{CONNECTION, EXPECT};
use http::{HeaderValue, Request, Response, Version};
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use prometheus_client::metrics::counter::Counter;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use vigilmon_api::api::access::ping::IntakeStatus;
use vigilmon_api::api::incoming::INCOMING_PATH;
use vigilmon_common::public_url::BasePath;
use vigilmon_engine::metrics::HttpMetrics;
use vigilmon_runtime::descriptors::ConnectionBudget;
use vigilmon_web::response::CloseWhenBusy;

use super::ping::Pings;
use super::routes::{Client, Handler, Routes};
use crate::listener::{ConnectionLimit, ConnectionSlots, Evictable, Listener, Usage};

mod activity;
mod admission;
mod body_deadline;
mod linger;
mod ping_connection;

use activity::{Activity, TrackedBody};
pub(crate) use admission::Admission;
use body_deadline::BodyDeadline;
use linger::Lingering;
pub(super) use ping_connection::Ping;
use ping_connection::{ActivePings, PingConnection};

/// The timeout for request headers, including the wait for the first or next request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// The total time allowed for a request body. Pings have a shorter limit.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest time without any I/O. Ping responses and event stream keepalives come sooner.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// The longest time without a new request or response progress. The connection then shuts down
/// gracefully, which may take as long again.
const INACTIVITY_TIMEOUT: Duration = Duration::from_secs(180);
/// The interval and timeout of HTTP/2 keepalives.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// The size of HTTP/1 read and write buffers, which also limits request headers, and of an HTTP/2
/// stream's send buffer.
const BUFFER_MAX: usize = 64 << 10;
/// The HTTP/2 flow control windows.
const STREAM_WINDOW: u32 = 64 << 10;
const CONNECTION_WINDOW: u32 = 256 << 10;
/// The HTTP/2 limits for concurrent requests per connection and for header bytes per request.
const STREAMS_MAX: u32 = 64;
const STREAM_HEADERS_MAX: u32 = 16 << 10;

pub struct HttpServer {
    pub(crate) handler: Arc<dyn Handler>,
    /// The connection limit.
    pub places: usize,
    /// The optional prefix of all paths.
    pub base: BasePath,
    pub(crate) intake: IntakeStatus,
    pub(crate) counters: Arc<HttpMetrics>,
    /// If set, idle connections are evicted at the connection limit, and counted here.
    pub(crate) evictions: Option<Counter>,
}

impl HttpServer {
    /// Creates a server whose connection limit is derived from the file descriptor limit.
    #[must_use]
    pub fn new(pages: Router, pings: Option<Pings>, descriptors: u64) -> Self {
        Self::of_routes(
            Routes {
                pages,
                pings,
                status_pages: None,
                base: BasePath::default(),
            },
            descriptors,
        )
    }

    pub(super) fn of_routes(routes: Routes, descriptors: u64) -> Self {
        let pings = routes.pings.as_ref();
        Self {
            intake: pings.map(Pings::intake).unwrap_or_default(),
            counters: pings.map(Pings::counters).unwrap_or_default(),
            ..Self::of(Arc::new(routes), descriptors)
        }
    }

    pub(crate) fn of(handler: Arc<dyn Handler>, descriptors: u64) -> Self {
        Self {
            handler,
            places: ConnectionBudget::of(descriptors).http,
            base: BasePath::default(),
            intake: IntakeStatus::default(),
            counters: Arc::default(),
            evictions: None,
        }
    }
}

/// Serves until `stop`, then waits for the requests in flight.
///
/// # Errors
/// Never fails. The result type matches that of other tasks.
pub async fn serve<L>(
    mut listener: L,
    server: HttpServer,
    stop: CancellationToken,
) -> anyhow::Result<()>
where
    L: Listener,
{
    let builder = Arc::new(builder());
    let mut limit = ConnectionLimit::new(server.places, server.intake.clone());
    if let Some(evictions) = server.evictions.clone() {
        limit = limit.evicting(evictions);
    }
    let admission = Admission::default();
    let mut connections = JoinSet::new();
    let mut was_full = false;
    loop {
        let is_full = limit.is_reached();
        if is_full && !was_full {
            server.counters.full.inc();
            tracing::warn!(
                connections = server.places,
                "reached the HTTP connection limit"
            );
        }
        was_full = is_full;
        let next = limit.accept(&mut listener);
        let Some((stream, peer, slot)) = stop.run_until_cancelled(next).await else {
            break;
        };
        let (unread, to_discard) = mpsc::channel(1);
        let connection = Connection {
            unread,
            usage: L::usage(&stream).unwrap_or_else(|| slot.usage()),
            handler: Arc::clone(&server.handler),
            admission: admission.clone(),
            slots: limit.slots().clone(),
            shutdown: Arc::default(),
            base: server.base.clone(),
            peer: peer.ip().to_canonical(),
            active_pings: ActivePings::default(),
            activity: Activity::new(),
            counters: Arc::clone(&server.counters),
        };
        let counters = Arc::clone(&server.counters);
        let stream = Evictable::new(stream, slot);
        let serving = serve_connection(Arc::clone(&builder), stream, connection, stop.clone());
        connections.spawn(async move {
            counters.connections.inc();
            let ended = tokio::select! {
                ended = serving => ended,
                never = linger::discard(to_discard) => never,
            };
            if let Err(error) = ended {
                if is_timeout(&*error) {
                    counters.late.inc();
                }
                tracing::debug!(%peer, error, "connection closed with an error");
            }
            counters.connections.dec();
        });
        while connections.try_join_next().is_some() {}
    }
    drop(listener);
    while connections.join_next().await.is_some() {}
    Ok(())
}

/// Serves one connection until the client closes it, `stop` is canceled or it becomes inactive.
async fn serve_connection<S>(
    builder: Arc<Builder<TokioExecutor>>,
    stream: S,
    connection: Connection,
    stop: CancellationToken,
) -> Result<(), Box<dyn Error + Send + Sync>>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let activity = connection.activity.clone();
    let counters = Arc::clone(&connection.counters);
    let shutdown = Arc::clone(&connection.shutdown);
    let tracking = (activity.clone(), Arc::clone(&counters));
    let stream = PingConnection::new(stream, connection.active_pings.clone(), tracking);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), connection));
    tokio::select! {
        ended = connection.as_mut() => ended,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
        () = shutdown.notified() => {
            connection.as_mut().graceful_shutdown();
            timeout(INACTIVITY_TIMEOUT, connection).await?
        }
        () = activity.inactive_for(INACTIVITY_TIMEOUT) => {
            counters.quiet.inc();
            connection.as_mut().graceful_shutdown();
            timeout(INACTIVITY_TIMEOUT, connection).await?
        }
    }
}

/// Whether the request headers or a keepalive timed out.
fn is_timeout(error: &(dyn Error + Send + Sync + 'static)) -> bool {
    let known = error.downcast_ref::<hyper::Error>();
    known.is_some_and(hyper::Error::is_timeout)
}

/// The hyper service of one connection.
struct Connection {
    handler: Arc<dyn Handler>,
    admission: Admission,
    slots: ConnectionSlots,
    usage: Usage,
    /// Requests a graceful shutdown of the connection.
    shutdown: Arc<Notify>,
    base: BasePath,
    peer: IpAddr,
    active_pings: ActivePings,
    /// Receives the bodies of API requests that were rejected early.
    unread: mpsc::Sender<Body>,
    activity: Activity,
    counters: Arc<HttpMetrics>,
}

impl hyper::service::Service<Request<Incoming>> for Connection {
    type Response = Response<TrackedBody<Body>>;
    type Error = !;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, !>> + Send>>;

    fn call(&self, request: Request<Incoming>) -> Self::Future {
        self.activity.touch();
        let in_flight = self.usage.begin_request();
        let (activity, version) = (self.activity.clone(), request.version());
        let path = self.base.inside(request.uri().path());
        let is_ping = Pings::is_ping_path(path);
        // A client that expects `100 Continue` reads an early response, and sends no body.
        let lingers = (path.starts_with("/api/v1/") || path.starts_with(INCOMING_PATH))
            && version != Version::HTTP_2
            && !request.headers().contains_key(EXPECT);
        let request = request.map(|body| {
            if is_ping {
                return Body::new(body);
            }
            let body = Body::new(BodyDeadline::new(body, self.counters.late_bodies.clone()));
            if !lingers {
                return body;
            }
            let unread = self.unread.clone();
            Body::new(Lingering { body, unread })
        });
        let client = Client {
            address: self.peer,
            ping: is_ping.then(|| self.active_pings.begin()),
        };
        let shutdown = self.slots.are_scarce().then(|| Arc::clone(&self.shutdown));
        let handler = Arc::clone(&self.handler);
        let admission = (!is_ping).then(|| self.admission.clone());
        Box::pin(async move {
            if let Some(admission) = admission {
                admission.wait().await;
            }
            let mut response = handler.respond(request, client).await;
            match shutdown.filter(|_| response.extensions().get::<CloseWhenBusy>().is_some()) {
                Some(shutdown) if version == Version::HTTP_2 => shutdown.notify_one(),
                Some(_) => {
                    let close = HeaderValue::from_static("close");
                    response.headers_mut().insert(CONNECTION, close);
                }
                None => {}
            }
            Ok(response.map(|body| TrackedBody::new(in_flight.attach(body), activity)))
        })
    }
}

fn builder() -> Builder<TokioExecutor> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(BUFFER_MAX);
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(STREAM_HEADERS_MAX)
        .max_send_buf_size(BUFFER_MAX);
    builder
}

#[cfg(test)]
mod tests;
