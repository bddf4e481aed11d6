//! Opens the sockets of checks, without using the descriptors that the rest of the process needs.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use hickory_resolver::net::runtime::iocompat::AsyncIoTokioAsStd;
use hickory_resolver::net::runtime::{DnsUdpSocket, RuntimeProvider, TokioHandle, TokioTime};
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use vigilmon_runtime::descriptors::admit_check_socket;

pub(crate) async fn connect_tcp(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    admit_check_socket(socket)?.connect(address).await
}

pub(crate) async fn bind_udp(address: SocketAddr) -> io::Result<UdpSocket> {
    admit_check_socket(UdpSocket::bind(address).await?)
}

static RESOLVER_SHORTAGES: AtomicU64 = AtomicU64::new(0);

/// How often the DNS resolver could not get a socket. It discards the error itself.
pub(crate) fn resolver_shortages() -> u64 {
    RESOLVER_SHORTAGES.load(Ordering::Relaxed)
}

fn count_shortage(error: &io::Error) {
    if crate::check::failure::exhausted(error).is_some() {
        RESOLVER_SHORTAGES.fetch_add(1, Ordering::Relaxed);
    }
}

/// Provides the resolver library with the sockets for one DNS query at a time.
#[derive(Clone, Default)]
pub(crate) struct ResolverRuntime {
    tasks: TokioHandle,
    /// The library requests another socket for each retransmission, and gets this one again.
    /// Otherwise, a descriptor shortage would end all unanswered lookups together, and the scheduler
    /// would reduce the agent's capacity once for each of them.
    udp: Arc<Mutex<Weak<UdpSocket>>>,
}

pub(crate) struct QuerySocket(Arc<UdpSocket>);

impl DnsUdpSocket for QuerySocket {
    type Time = TokioTime;

    fn poll_recv_from(
        &self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<(usize, SocketAddr)>> {
        DnsUdpSocket::poll_recv_from(&*self.0, cx, buffer)
    }

    fn poll_send_to(
        &self,
        cx: &mut Context<'_>,
        buffer: &[u8],
        target: SocketAddr,
    ) -> Poll<io::Result<usize>> {
        self.0.poll_send_to(cx, buffer, target)
    }
}

impl RuntimeProvider for ResolverRuntime {
    type Handle = TokioHandle;
    type Timer = TokioTime;
    type Udp = QuerySocket;
    type Tcp = AsyncIoTokioAsStd<TcpStream>;

    fn create_handle(&self) -> TokioHandle {
        self.tasks.clone()
    }

    fn connect_tcp(
        &self,
        server: SocketAddr,
        _: Option<SocketAddr>,
        timeout: Option<Duration>,
    ) -> BoxFuture<'static, io::Result<Self::Tcp>> {
        Box::pin(async move {
            let timeout = timeout.unwrap_or(Duration::MAX);
            let stream = tokio::time::timeout(timeout, connect_tcp(server))
                .await?
                .inspect_err(count_shortage)?;
            stream.set_nodelay(true)?;
            Ok(AsyncIoTokioAsStd(stream))
        })
    }

    fn bind_udp(
        &self,
        local: SocketAddr,
        _: SocketAddr,
    ) -> BoxFuture<'static, io::Result<QuerySocket>> {
        let udp = Arc::clone(&self.udp);
        Box::pin(async move {
            let current = || udp.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(socket) = current().upgrade() {
                return Ok(QuerySocket(socket));
            }
            let socket = Arc::new(bind_udp(local).await.inspect_err(count_shortage)?);
            *current() = Arc::downgrade(&socket);
            Ok(QuerySocket(socket))
        })
    }
}
