//! A burst of pings as cron jobs send them: one per connection, all at the start of the same
//! minute.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// Stays within the default file descriptor limit.
const CONCURRENT_CONNECTIONS: usize = 800;
/// The number of source addresses. A single address has too few ports.
const ADDRESSES: u64 = 100;
const PING_TIMEOUT: Duration = Duration::from_secs(30);

/// A burst that starts this long before a full minute is complete by then.
const BURST_DURATION_MAX: Duration = Duration::from_secs(25);

/// The measurements of a burst.
pub(crate) struct Burst {
    /// The number of pings that received status 200.
    pub(crate) successes: usize,
    /// From the first connection to the last response.
    pub(crate) duration: Duration,
    /// The latency of each successful ping, in ascending order.
    pub(crate) latencies: Vec<Duration>,
}

/// Sends a burst at the start of the next minute.
pub(crate) async fn at_the_full_minute(server: SocketAddr, paths: &[String]) -> Burst {
    tokio::time::sleep(until_full_minute()).await;
    send(server, paths).await
}

/// Sends a burst as soon as all pings can arrive in the same minute.
pub(crate) async fn within_one_minute(server: SocketAddr, paths: &[String]) -> Burst {
    if until_full_minute() < BURST_DURATION_MAX {
        return at_the_full_minute(server, paths).await;
    }
    send(server, paths).await
}

fn until_full_minute() -> Duration {
    const MINUTE: Duration = Duration::from_secs(60);
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let now = now.expect("the clock is not before 1970");
    MINUTE - Duration::from_nanos((now.as_nanos() % MINUTE.as_nanos()) as u64)
}

async fn send(server: SocketAddr, paths: &[String]) -> Burst {
    let start = Instant::now();
    let permits = Arc::new(Semaphore::new(CONCURRENT_CONNECTIONS));
    let mut jobs = JoinSet::new();
    for (n, path) in (0..).zip(paths) {
        let permits = Arc::clone(&permits);
        let request = format!("GET {path} HTTP/1.1\r\nhost: {server}\r\nconnection: close\r\n\r\n");
        jobs.spawn(async move {
            let _permit = permits
                .acquire()
                .await
                .expect("the semaphore is never closed");
            let start = Instant::now();
            let result = tokio::time::timeout(PING_TIMEOUT, ping(server, n, &request)).await;
            let succeeded =
                matches!(result, Ok(Ok(response)) if response.starts_with(b"HTTP/1.1 200"));
            succeeded.then(|| start.elapsed())
        });
    }
    let latencies = jobs.join_all().await;
    let duration = start.elapsed();
    let mut latencies: Vec<Duration> = latencies.into_iter().flatten().collect();
    latencies.sort();
    Burst {
        successes: latencies.len(),
        duration,
        latencies,
    }
}

async fn ping(server: SocketAddr, n: u64, request: &str) -> std::io::Result<Vec<u8>> {
    let socket = TcpSocket::new_v4()?;
    let host = u8::try_from(1 + n % ADDRESSES).expect("the host number fits in a u8");
    socket.bind((Ipv4Addr::new(127, 0, 2, host), 0).into())?;
    let mut stream = socket.connect(server).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await?;
    Ok(response)
}
