//! The accept loop of the TLS servers. Handshakes run concurrently, with a limit and a timeout, so
//! that a slow client does not delay others.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use rustls::ServerConfig;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use vigilmon_engine::engine::IntakeStatus;
use vigilmon_runtime::supervisor::{Policy, Supervisor};

use crate::listener::{ConnectionLimit, Evictable, LimitedListener, Listener, Slot, Usage};

/// The maximum number of connections that are in their handshake or waiting to be queued for the
/// server. Further connections wait in the listen backlog.
const HANDSHAKES_MAX: usize = 256;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The capacity of the queue of established connections.
const ACCEPTED_MAX: usize = 64;

/// A TLS listener for the HTTP server, which yields the connections from [`accept`].
pub struct Secure {
    pub address: SocketAddr,
    pub connections: mpsc::Receiver<io::Result<TlsStream<TcpStream>>>,
}

impl Listener for Secure {
    type Stream = TlsStream<TcpStream>;

    async fn accept(&mut self) -> io::Result<(Self::Stream, SocketAddr)> {
        match self.connections.recv().await {
            Some(accepted) => {
                let stream = accepted?;
                // A disconnected peer gets no response, so its address does not matter.
                let peer = stream.get_ref().0.peer_addr().unwrap_or(self.address);
                Ok((stream, peer))
            }
            // The accept loop has ended, and the server is about to.
            None => std::future::pending().await,
        }
    }
}

impl Listener for LimitedListener {
    type Stream = Evictable<TlsStream<TcpStream>>;

    async fn accept(&mut self) -> io::Result<(Self::Stream, SocketAddr)> {
        if let Some(accepted) = self.connections.recv().await {
            let stream = accepted?;
            // A client may send a ping and reset the connection without waiting for the response.
            let unknown = SocketAddr::from(([0, 0, 0, 0], 0));
            let peer = stream.get_ref().get_ref().0.peer_addr().unwrap_or(unknown);
            return Ok((stream, peer));
        }
        // The accept loop has ended, and the server is about to.
        std::future::pending().await
    }

    fn usage(stream: &Self::Stream) -> Option<Usage> {
        Some(stream.usage())
    }
}

impl LimitedListener {
    /// Accepts connections until `tasks` stop. `full` counts how often the limit is reached.
    pub(crate) fn spawn(
        listener: TcpListener,
        config: Arc<ServerConfig>,
        limit: ConnectionLimit,
        full: Counter,
        tasks: &Supervisor,
    ) -> Self {
        let stop = tasks.stop_token();
        let connections = spawn_loop(listener, config, limit, full, Evictable::new, tasks, stop);
        Self { connections }
    }
}

/// Accepts connections until `stop` and returns those whose handshake succeeded. Only handshakes
/// are limited: the caller must limit established connections.
///
/// Kept for library users. The coordinator's own servers use [`LimitedListener`].
pub fn accept(
    listener: TcpListener,
    config: Arc<ServerConfig>,
    intake: IntakeStatus,
    tasks: &Supervisor,
    stop: CancellationToken,
) -> mpsc::Receiver<io::Result<TlsStream<TcpStream>>> {
    let limit = ConnectionLimit::new(HANDSHAKES_MAX, intake);
    let release = |stream, _slot| stream;
    spawn_loop(
        listener,
        config,
        limit,
        Counter::default(),
        release,
        tasks,
        stop,
    )
}

fn spawn_loop<S: Send + 'static>(
    mut listener: TcpListener,
    config: Arc<ServerConfig>,
    mut limit: ConnectionLimit,
    full: Counter,
    established: fn(TlsStream<TcpStream>, Slot) -> S,
    tasks: &Supervisor,
    stop: CancellationToken,
) -> mpsc::Receiver<io::Result<S>> {
    let (sender, receiver) = mpsc::channel(ACCEPTED_MAX);
    let acceptor = TlsAcceptor::from(config);
    let inner = tasks.clone();
    tasks.spawn("TLS accept", Policy::Critical, async move {
        let mut was_full = false;
        loop {
            let is_full = limit.is_reached();
            if is_full && !was_full {
                full.inc();
                let address = listener.local_addr().ok().map(tracing::field::display);
                tracing::warn!(address, "reached the TLS connection limit");
            }
            was_full = is_full;
            let next = limit.accept(&mut listener);
            let Some((stream, _, slot)) = stop.run_until_cancelled(next).await else {
                return Ok(());
            };
            let (acceptor, sender) = (acceptor.clone(), sender.clone());
            inner.spawn("TLS handshake", Policy::BestEffort, async move {
                let _ = stream.set_nodelay(true);
                let handshake = tokio::time::timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream));
                let stream = tokio::select! {
                    result = handshake => result.ok().and_then(Result::ok),
                    () = slot.evicted() => None,
                };
                if let Some(stream) = stream
                    && let Ok(permit) = sender.reserve().await
                {
                    permit.send(Ok(established(stream, slot)));
                }
                Ok(())
            });
        }
    });
    receiver
}
