//! Tracks which connections of a listener are idle, so that a full listener can close them.
//!
//! A connection is idle while it has no request in flight. Bytes do not count as activity, because
//! HTTP/2 clients answer keepalives without ever sending a request.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Body;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep};
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::{Connected, TcpConnectInfo};
use vigilmon_runtime::clock::tokio_now;

/// The idle connections of one listener, longest idle first. Each has at most one entry.
#[derive(Default)]
pub(super) struct IdleConnections {
    queue: Mutex<BTreeMap<IdleKey, CancellationToken>>,
    next: AtomicU64,
}

/// When a connection became idle, and a tie-breaker.
type IdleKey = (Instant, u64);

impl IdleConnections {
    /// Closes the connection that has been idle longest, if that is at least `min_idle`.
    pub(super) fn evict(&self, min_idle: Duration) -> bool {
        let mut queue = self.queue.lock();
        let oldest = queue.first_entry();
        let oldest = oldest.filter(|entry| entry.key().0.elapsed() >= min_idle);
        oldest.map(|entry| entry.remove().cancel()).is_some()
    }
}

/// A connection's share of the listener's limit, released on drop.
pub(crate) struct Slot {
    usage: Usage,
    _permit: OwnedSemaphorePermit,
}

impl Slot {
    pub(super) fn new(permit: OwnedSemaphorePermit, idle: Arc<IdleConnections>) -> Self {
        let usage = Usage(Arc::new(Shared {
            idle,
            close: CancellationToken::new(),
            state: Mutex::default(),
        }));
        usage.update(|_| {});
        Self {
            usage,
            _permit: permit,
        }
    }

    pub(crate) fn usage(&self) -> Usage {
        self.usage.clone()
    }

    /// Completes when the listener wants the slot back.
    pub(crate) fn evicted(&self) -> impl Future<Output = ()> + Send + use<> {
        self.usage.0.close.clone().cancelled_owned()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.usage.update(|state| state.is_closed = true);
    }
}

/// The handle through which a server reports the requests of one connection.
#[derive(Clone)]
pub struct Usage(Arc<Shared>);

struct Shared {
    idle: Arc<IdleConnections>,
    close: CancellationToken,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    in_flight: usize,
    had_request: bool,
    is_closed: bool,
    idle_key: Option<IdleKey>,
}

impl Usage {
    /// Protects the connection from eviction until the guard is dropped.
    pub(crate) fn begin_request(&self) -> InFlight {
        self.update(|state| {
            state.in_flight += 1;
            state.had_request = true;
        });
        InFlight(self.clone())
    }

    fn update(&self, change: impl FnOnce(&mut State)) {
        let Shared { idle, close, state } = &*self.0;
        let mut state = state.lock();
        change(&mut state);
        let mut queue = idle.queue.lock();
        if let Some(key) = state.idle_key.take() {
            queue.remove(&key);
        }
        if state.in_flight == 0 && !state.is_closed {
            let key = (tokio_now(), idle.next.fetch_add(1, Ordering::Relaxed));
            queue.insert(key, close.clone());
            state.idle_key = Some(key);
        }
    }
}

/// A request whose response has not been sent completely.
pub(crate) struct InFlight(Usage);

impl InFlight {
    /// Keeps the request in flight for as long as its response body exists.
    pub(crate) fn attach(self, body: Body) -> Body {
        // Unlike `map_frame`, `map_err` preserves the size hint, and with it `Content-Length`.
        Body::new(body.map_err(move |error| {
            let _in_flight = &self;
            error
        }))
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.update(|state| state.in_flight -= 1);
    }
}

/// A stream that holds a [`Slot`]. All I/O fails once it is evicted, so its server drops it.
pub(crate) struct Evictable<S> {
    // Declared before the slot, so that the descriptor is closed before the slot is released.
    inner: S,
    slot: Slot,
    /// `None` once it has completed.
    closed: Option<BoxFuture<'static, ()>>,
}

impl<S> Evictable<S> {
    pub(crate) fn new(inner: S, slot: Slot) -> Self {
        let closed = Some(slot.evicted().boxed());
        Self {
            inner,
            slot,
            closed,
        }
    }

    /// Also closes the stream, and counts that, if no request begins within `deadline`.
    pub(crate) fn with_first_request_deadline(
        mut self,
        deadline: Duration,
        timeouts: Counter,
    ) -> Self {
        let (usage, evicted, expired) = (self.usage(), self.slot.evicted(), sleep(deadline));
        let unused = async move {
            expired.await;
            let had_request = usage.0.state.lock().had_request;
            if had_request {
                std::future::pending::<()>().await;
            }
            timeouts.inc();
        };
        self.closed = Some(Box::pin(async move {
            tokio::select! {
                () = evicted => {}
                () = unused => {}
            }
        }));
        self
    }

    pub(crate) fn usage(&self) -> Usage {
        self.slot.usage()
    }

    pub(crate) const fn get_ref(&self) -> &S {
        &self.inner
    }
}

impl<S: Unpin> Evictable<S> {
    fn poll_io<T>(
        &mut self,
        context: &mut Context<'_>,
        io: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let closed = self.closed.as_mut();
        if closed.is_some_and(|closed| closed.poll_unpin(context).is_pending()) {
            return io(Pin::new(&mut self.inner), context);
        }
        self.closed = None;
        Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Evictable<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.poll_io(context, |inner, context| inner.poll_read(context, buffer))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Evictable<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_io(context, |inner, context| inner.poll_write(context, bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_io(context, |inner, context| {
            inner.poll_write_vectored(context, parts)
        })
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_io(context, AsyncWrite::poll_flush)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_io(context, AsyncWrite::poll_shutdown)
    }
}

/// Makes tonic add the connection's [`Usage`] and addresses to the extensions of each request.
impl Connected for Evictable<TlsStream<TcpStream>> {
    type ConnectInfo = (Usage, TcpConnectInfo);

    fn connect_info(&self) -> Self::ConnectInfo {
        (self.usage(), self.inner.get_ref().0.connect_info())
    }
}

#[cfg(test)]
mod tests {
    use futures_util::poll;
    use tokio::io::{AsyncReadExt, duplex};
    use tokio::sync::Semaphore;
    use tokio::time::timeout;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn slot(idle: &Arc<IdleConnections>) -> Slot {
        let permit = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
        Slot::new(permit, Arc::clone(idle))
    }

    #[tokio::test(start_paused = true)]
    async fn only_idle_connections_are_evicted_and_the_oldest_first() {
        let idle = Arc::default();
        let [busy, closed, older, newer] = [(); 4].map(|()| slot(&idle));
        let response = busy.usage().begin_request().attach(Body::empty());
        drop(closed);
        assert!(!idle.evict(SECOND), "new connections get a grace period");
        sleep(SECOND).await;
        assert!(idle.evict(SECOND));
        assert!(poll!(Box::pin(older.evicted())).is_ready());
        assert!(poll!(Box::pin(newer.evicted())).is_pending());
        assert!(idle.evict(SECOND));
        assert!(!idle.evict(SECOND), "a response is still being sent");

        drop(response);
        assert!(!idle.evict(SECOND), "the grace period starts again");
        sleep(SECOND).await;
        assert!(idle.evict(SECOND));
        assert!(poll!(Box::pin(busy.evicted())).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_request_deadline_closes_only_unused_connections() {
        let (idle, timeouts) = (Arc::default(), Counter::default());
        for is_used in [false, true] {
            let (_client, server) = duplex(1);
            let mut stream = Evictable::new(server, slot(&idle))
                .with_first_request_deadline(SECOND, timeouts.clone());
            if is_used {
                drop(stream.usage().begin_request());
            }
            let read = timeout(SECOND * 100, stream.read_u8()).await;
            assert_eq!(read.is_err(), is_used);
        }
        assert_eq!(timeouts.get(), 1);
    }
}
