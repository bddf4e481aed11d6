//! HTTP targets on many loopback addresses, which can hang. The path of a request selects its behavior.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use vigilmon_tests::background;

#[derive(Default)]
pub(crate) struct State {
    /// Whether `/hanging` gets no response.
    pub(crate) hanging: AtomicBool,
    /// Whether `/unrelated` gets no response.
    pub(super) unrelated: AtomicBool,
    /// The number of requests for `/healthy`.
    pub(super) healthy_checks: AtomicU64,
}

pub(crate) struct Hosts {
    pub(crate) addresses: Vec<SocketAddr>,
    pub(crate) state: Arc<State>,
    _listeners: JoinSet<()>,
}

impl Hosts {
    /// `delay` is the response time of `/healthy`.
    pub(crate) fn start(count: u32, delay: Duration) -> Self {
        let (state, mut listeners, mut addresses) =
            (Arc::<State>::default(), JoinSet::new(), Vec::new());
        background::wait_for(async {
            for n in 0..count {
                let ip = Ipv4Addr::from_bits(Ipv4Addr::new(127, 1, 0, 1).to_bits() + n);
                let socket = TcpSocket::new_v4().expect("a socket can be created");
                socket.bind((ip, 0).into()).expect("the address is local");
                let listener = socket.listen(4096).expect("the socket is bound");
                addresses.push(listener.local_addr().expect("the socket is bound"));
                let state = Arc::clone(&state);
                listeners.spawn(async move {
                    loop {
                        let (stream, _) = listener
                            .accept()
                            .await
                            .expect("a file descriptor is available");
                        tokio::spawn(respond(stream, Arc::clone(&state), delay));
                    }
                });
            }
        });
        Self {
            addresses,
            state,
            _listeners: listeners,
        }
    }
}

async fn respond(mut stream: TcpStream, state: Arc<State>, delay: Duration) -> std::io::Result<()> {
    let mut buffer = [0; 1024];
    let length = stream.read(&mut buffer).await?;
    let hangs = match buffer[..length].split(|&byte| byte == b' ').nth(1) {
        Some(b"/hanging") => state.hanging.load(Ordering::Relaxed),
        Some(b"/unrelated") => state.unrelated.load(Ordering::Relaxed),
        _ => {
            state.healthy_checks.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(delay).await;
            false
        }
    };
    if !hangs {
        stream
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
            .await?;
    }
    while stream.read(&mut buffer).await? > 0 {}
    Ok(())
}
