//! Accepts connections up to a limit. At the limit, pings may be waiting in unaccepted connections,
//! so the heartbeat owner is notified and postpones its deadlines.
//!
//! With eviction enabled, a full listener closes idle connections to make room for new ones.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tokio_rustls::server::TlsStream;
use vigilmon_engine::engine::IntakeStatus;

mod usage;

use usage::IdleConnections;

pub(crate) mod tls;

pub(crate) use usage::{Evictable, Slot, Usage};

/// The listen backlog. It is large because many jobs ping on the full minute. The system may cap it
/// (`net.core.somaxconn`).
pub(crate) const BACKLOG: u32 = 4096;
/// The delay after a failed accept, which usually means that file descriptors ran out.
const ACCEPT_RETRY: Duration = Duration::from_millis(50);
/// How often a full listener looks for a connection to evict.
const EVICT_RETRY: Duration = Duration::from_millis(50);

pub trait Listener: Send + 'static {
    type Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static;

    /// Accepts a connection and returns it with the peer's address.
    fn accept(&mut self) -> impl Future<Output = io::Result<(Self::Stream, SocketAddr)>> + Send;

    /// Where to report a connection's requests, if this listener has a connection limit of its own.
    fn usage(_stream: &Self::Stream) -> Option<Usage> {
        None
    }
}

impl Listener for TcpListener {
    type Stream = TcpStream;

    async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        Self::accept(self).await
    }
}

/// A TLS listener whose connections count against its limit from accept to close. The
/// accept loop that feeds it is in `listener/tls.rs`.
pub(crate) struct LimitedListener {
    pub(crate) connections: mpsc::Receiver<io::Result<Evictable<TlsStream<TcpStream>>>>,
}

/// Limits the number of concurrent connections.
pub(crate) struct ConnectionLimit {
    slots: ConnectionSlots,
    intake: IntakeStatus,
    /// Whether the last accept failed.
    is_failing: bool,
    idle: Arc<IdleConnections>,
    /// Counts evicted connections. `None` disables eviction.
    evictions: Option<Counter>,
}

/// How long a connection must be idle before a listener with this limit can evict it.
///
/// A distant client needs up to a second for a TLS handshake and its first request. In a burst, the
/// handshakes of all connections also share the CPU, so a larger listener waits longer.
fn evict_after(max: usize) -> Duration {
    let handshakes = Duration::from_millis(2 * max as u64);
    (Duration::from_secs(1) + handshakes).min(Duration::from_secs(10))
}

/// The connection slots of a listener. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionSlots {
    free: Arc<Semaphore>,
    max: usize,
}

impl ConnectionSlots {
    /// Whether more than half of the slots are in use.
    pub(crate) fn are_scarce(&self) -> bool {
        self.free.available_permits() < self.max / 2
    }
}

impl ConnectionLimit {
    #[must_use]
    pub(crate) fn new(max: usize, intake: IntakeStatus) -> Self {
        Self {
            slots: ConnectionSlots {
                free: Arc::new(Semaphore::new(max)),
                max,
            },
            intake,
            is_failing: false,
            idle: Arc::default(),
            evictions: None,
        }
    }

    /// Evicts idle connections whenever the limit is reached, and counts them.
    #[must_use]
    pub(crate) fn evicting(mut self, evictions: Counter) -> Self {
        self.evictions = Some(evictions);
        self
    }

    pub(crate) fn is_reached(&self) -> bool {
        self.slots.free.available_permits() == 0
    }

    pub(crate) fn slots(&self) -> &ConnectionSlots {
        &self.slots
    }

    /// Accepts a connection, which counts toward the limit until the slot is dropped.
    pub(crate) async fn accept<L: Listener>(
        &mut self,
        listener: &mut L,
    ) -> (L::Stream, SocketAddr, Slot) {
        let reached = self.is_reached().then(|| self.intake.limit_reached());
        let permit = self.acquire().await;
        drop(reached);
        loop {
            match listener.accept().await {
                Ok((stream, peer)) => {
                    self.is_failing = false;
                    return (stream, peer, Slot::new(permit, Arc::clone(&self.idle)));
                }
                Err(error) if is_connection_error(&error) => {}
                Err(error) => {
                    if !std::mem::replace(&mut self.is_failing, true) {
                        tracing::error!(%error, "cannot accept connections");
                    }
                    // Released before the next attempt, which blocks if no client is waiting
                    // anymore.
                    let _reached = self.intake.limit_reached();
                    sleep(ACCEPT_RETRY).await;
                }
            }
        }
    }

    async fn acquire(&self) -> OwnedSemaphorePermit {
        let free = || Arc::clone(&self.slots.free).acquire_owned();
        let permit = match &self.evictions {
            None => free().await,
            Some(evictions) => loop {
                if self.is_reached() && self.idle.evict(evict_after(self.slots.max)) {
                    evictions.inc();
                }
                if let Ok(permit) = timeout(EVICT_RETRY, free()).await {
                    break permit;
                }
            },
        };
        permit.expect("the semaphore is never closed")
    }
}

/// Whether the error affects only one connection, and not the listener.
fn is_connection_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionRefused
            | io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionReset
    )
}

#[cfg(test)]
mod tests {
    use futures_util::poll;
    use std::pin::pin;
    use tokio::io::{DuplexStream, duplex};
    use vigilmon_common::heartbeat::Intake;

    use super::*;

    /// Returns the scripted results in reverse order, then stays pending.
    struct ScriptedListener(Vec<io::Result<DuplexStream>>);

    impl Listener for ScriptedListener {
        type Stream = DuplexStream;

        async fn accept(&mut self) -> io::Result<(DuplexStream, SocketAddr)> {
            match self.0.pop() {
                Some(accepted) => Ok((accepted?, ([127, 0, 0, 1], 9).into())),
                None => std::future::pending().await,
            }
        }
    }

    #[tokio::test]
    async fn the_limit_is_reached_until_a_connection_ends() {
        let intake = IntakeStatus::default();
        let mut limit = ConnectionLimit::new(1, intake.clone());
        let mut listener = ScriptedListener(vec![Ok(duplex(1).0), Ok(duplex(1).0)]);
        let (_, _, first) = limit.accept(&mut listener).await;
        assert_eq!(intake.take(), Intake::Open);
        let mut next = pin!(limit.accept(&mut listener));
        assert!(poll!(&mut next).is_pending());
        assert_eq!(intake.take(), Intake::Full);
        drop(first);
        let _second = next.await;
        assert_eq!(
            intake.take(),
            Intake::Full,
            "the intake was full since the last call"
        );
        assert_eq!(intake.take(), Intake::Open);
    }

    #[tokio::test(start_paused = true)]
    async fn an_accept_failure_does_not_leave_the_limit_marked_as_reached() {
        let intake = IntakeStatus::default();
        let mut limit = ConnectionLimit::new(9, intake.clone());
        let out_of_descriptors = io::Error::from_raw_os_error(24);
        let mut listener = ScriptedListener(vec![Err(out_of_descriptors)]);
        let mut next = pin!(limit.accept(&mut listener));
        assert!(poll!(&mut next).is_pending());
        assert_eq!(intake.take(), Intake::Full);
        sleep(ACCEPT_RETRY * 2).await;
        assert!(poll!(&mut next).is_pending(), "no client connects");
        assert_eq!(
            intake.take(),
            Intake::Full,
            "the intake was full since the last call"
        );
        assert_eq!(intake.take(), Intake::Open);
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_listener_gives_a_burst_time_for_its_handshakes() {
        let evictions = Counter::default();
        let limit = ConnectionLimit::new(4096, IntakeStatus::default()).evicting(evictions.clone());
        let mut burst = Vec::new();
        for _ in 0..4096 {
            burst.push(Slot::new(limit.acquire().await, Arc::clone(&limit.idle)));
        }
        let _ = timeout(Duration::from_secs(8), limit.acquire()).await;
        assert_eq!(evictions.get(), 0);
        let _ = timeout(Duration::from_secs(2), limit.acquire()).await;
        assert_ne!(evictions.get(), 0);
    }
}
