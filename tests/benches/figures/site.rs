//! A minimal HTTP server for monitors to check. It listens on many loopback addresses, so that the
//! agents' limit per destination is not reached.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use vigilmon_proto::v1;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::up::REGIONS;

pub(crate) const EVERY_SECONDS: i64 = 30;
/// How many hosts there are to check.
const HOSTS: u8 = 100;
/// Longest request of an agent that the server reads.
const REQUEST_MAX: usize = 4096;
const ANSWER: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-type: application/json\r\n\
    content-length: 15\r\nconnection: close\r\n\r\n{\"status\":\"ok\"}";

/// What is checked.
pub(crate) struct Site {
    hosts: Vec<SocketAddr>,
    checks: Arc<AtomicU64>,
}

impl Site {
    pub(crate) fn start() -> Self {
        let checks = Arc::<AtomicU64>::default();
        let hosts = wait_for(async {
            let mut hosts = Vec::new();
            for host in 1..=HOSTS {
                let address = (Ipv4Addr::new(127, 0, 1, host), 0);
                let listener = TcpListener::bind(address).await.expect("it is loopback");
                hosts.push(listener.local_addr().expect("a listener has an address"));
                tokio::spawn(serve(listener, Arc::clone(&checks)));
            }
            hosts
        });
        Self { hosts, checks }
    }

    pub(crate) fn checks(&self) -> u64 {
        self.checks.load(Ordering::Relaxed)
    }

    /// Watches one of the hosts.
    pub(crate) fn spec(&self, n: u64) -> v1::MonitorSpec {
        let host = self.hosts[n as usize % self.hosts.len()];
        let http = v1::HttpSpec {
            url: format!("http://{host}/health/{n}"),
            json: vec![r#"$.status == "ok""#.to_owned()],
            ..Default::default()
        };
        v1::MonitorSpec {
            interval: Some(prost_types::Duration {
                seconds: EVERY_SECONDS,
                nanos: 0,
            }),
            regions: REGIONS.map(str::to_owned).to_vec(),
            kind: Some(v1::monitor_spec::Kind::Http(http)),
            ..Default::default()
        }
    }
}

async fn serve(listener: TcpListener, checks: Arc<AtomicU64>) {
    while let Ok((stream, _)) = listener.accept().await {
        let checks = Arc::clone(&checks);
        tokio::spawn(async move {
            if answer(stream).await.is_some() {
                checks.fetch_add(1, Ordering::Relaxed);
            }
        });
    }
}

/// One request, one answer.
async fn answer(mut stream: TcpStream) -> Option<()> {
    let mut request = [0; REQUEST_MAX];
    let mut read = 0;
    while !request[..read].ends_with(b"\r\n\r\n") {
        match stream.read(&mut request[read..]).await {
            Ok(more) if more > 0 => read += more,
            _ => return None,
        }
    }
    stream.write_all(ANSWER).await.ok()
}
