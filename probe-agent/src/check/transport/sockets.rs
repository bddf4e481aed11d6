//! Opens the sockets of checks, without using the descriptors that the rest of the process needs.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use hickory_resolver::net::runtime::iocompat::AsyncIoTokioAsStd;
use hickory_resolver::net::runtime::{RuntimeProvider, TokioHandle, TokioTime};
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

/// Makes the DNS resolver use these sockets. It opens one for every query and retransmission.
#[derive(Clone, Default)]
pub(crate) struct ResolverRuntime(TokioHandle);

impl RuntimeProvider for ResolverRuntime {
    type Handle = TokioHandle;
    type Timer = TokioTime;
    type Udp = UdpSocket;
    type Tcp = AsyncIoTokioAsStd<TcpStream>;

    fn create_handle(&self) -> TokioHandle {
        self.0.clone()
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
    ) -> BoxFuture<'static, io::Result<UdpSocket>> {
        Box::pin(async move { bind_udp(local).await.inspect_err(count_shortage) })
    }
}
