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
use vigilmon_runtime::supervisor::{Policy, Supervisor};

use crate::listener::{ConnectionLimit, Evictable, LimitedListener, Listener, Usage};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The capacity of the queue of established connections.
const ACCEPTED_MAX: usize = 64;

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
        mut listener: TcpListener,
        config: Arc<ServerConfig>,
        mut limit: ConnectionLimit,
        full: Counter,
        tasks: &Supervisor,
    ) -> Self {
        let stop = tasks.stop_token();
        let (sender, connections) = mpsc::channel(ACCEPTED_MAX);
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
                    let handshake =
                        tokio::time::timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream));
                    let stream = tokio::select! {
                        result = handshake => result.ok().and_then(Result::ok),
                        () = slot.evicted() => None,
                    };
                    if let Some(stream) = stream
                        && let Ok(permit) = sender.reserve().await
                    {
                        permit.send(Ok(Evictable::new(stream, slot)));
                    }
                    Ok(())
                });
            }
        });
        Self { connections }
    }
}
