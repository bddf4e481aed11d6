//! Binds the servers' sockets, with a backlog large enough for connection bursts.

use std::io;
use std::net::SocketAddr;

use anyhow::Context as _;
use tokio::net::{TcpListener, TcpSocket};

use crate::listener::BACKLOG;
use crate::options::Options;

pub(super) struct Listeners {
    pub(super) http: TcpListener,
    pub(super) grpc: TcpListener,
    pub(super) metrics: Option<TcpListener>,
}

/// Called early in startup, because a port in use is the most common failure.
pub(super) fn listen(options: &Options) -> anyhow::Result<Listeners> {
    let bind = |flag: &str, address: SocketAddr| {
        bind(address).with_context(|| {
            format!(
                "cannot listen on {address}; stop the process that uses this address, or set \
                 {flag}"
            )
        })
    };
    Ok(Listeners {
        http: bind("--http (VIGILMON_HTTP)", options.http)?,
        grpc: bind("--grpc (VIGILMON_GRPC)", options.grpc)?,
        metrics: match options.metrics {
            Some(address) => Some(bind("--metrics (VIGILMON_METRICS)", address)?),
            None => None,
        },
    })
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    // Allows a restart while the previous process's connections are in `TIME_WAIT`.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::net::TcpStream;

    use super::*;

    #[tokio::test]
    async fn the_backlog_holds_a_connection_burst() {
        let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        let somaxconn = std::fs::read_to_string("/proc/sys/net/core/somaxconn");
        let somaxconn = somaxconn.ok().and_then(|text| text.trim().parse().ok());
        let burst_size: usize = somaxconn.unwrap_or(300).min(300);
        let mut waiting = Vec::new();
        for n in 0..burst_size {
            // A client that finds the backlog full retries only after a second.
            let connected =
                tokio::time::timeout(Duration::from_millis(900), TcpStream::connect(address));
            let stream = connected
                .await
                .unwrap_or_else(|_| panic!("connection {n} did not fit in the listen backlog"));
            waiting.push(stream.unwrap());
        }
        assert_eq!(waiting.len(), burst_size);
    }

    #[tokio::test]
    async fn binding_a_port_in_use_fails() {
        let first = bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let second = bind(first.local_addr().unwrap());
        assert_eq!(second.unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }
}
