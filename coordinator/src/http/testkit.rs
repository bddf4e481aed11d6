//! A test fixture that runs the engine and the HTTP server in-process, on loopback sockets.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use vigilmon_common::heartbeat::{Heartbeat, HeartbeatDraft, Ping};
use vigilmon_common::id::{Epoch, MonitorId};
use vigilmon_engine::engine;
use vigilmon_engine::engine::{Actor, Handle, NoopNotifier};
use vigilmon_engine::metrics::Metrics;
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_store::secret::SecretKey;
use vigilmon_store::{memory, token};
use vigilmon_web::hosts::Hosts;
use vigilmon_web::status;

use crate::fast_clock::FastClock;
use crate::grpc::tests::fixture::start_engine;
use crate::http::{HttpServer, Pings, PublicPages, Routes, serve};

/// Low, so that tests with many clients reach it.
pub(in crate::http) const CONNECTION_LIMIT: usize = 16;
const PUBLIC_URL: &str = "http://127.0.0.1:8440";
/// The timeout for every wait in a test.
pub(in crate::http) const TEST_TIMEOUT: Duration = Duration::from_secs(20);

pub(in crate::http) struct Fixture {
    pub(in crate::http) engine: Handle,
    pub(in crate::http) clock: Arc<FastClock>,
    pub(in crate::http) key: SecretKey,
    pub(in crate::http) address: SocketAddr,
    tasks: Supervisor,
}

/// A heartbeat and the token of its ping URL.
pub(in crate::http) struct TestHeartbeat {
    pub(in crate::http) id: MonitorId,
    pub(in crate::http) token: String,
}

#[derive(Debug)]
pub(in crate::http) struct TestResponse {
    pub(in crate::http) status: u16,
    head: String,
    pub(in crate::http) body: String,
}

impl TestResponse {
    /// Parses the last response received on a connection.
    pub(in crate::http) fn read(text: &str) -> Self {
        let text = text
            .rsplit_once("HTTP/1.")
            .expect("the text contains an HTTP response")
            .1;
        let (head, body) = text
            .split_once("\r\n\r\n")
            .expect("a blank line ends the headers");
        Self {
            status: head[2..5].parse().expect("the status code is a number"),
            head: head.to_ascii_lowercase(),
            body: body.to_owned(),
        }
    }

    pub(in crate::http) fn header(&self, name: &str) -> Option<&str> {
        self.head
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

impl Fixture {
    pub(in crate::http) async fn start() -> Self {
        let tasks = Supervisor::new(CancellationToken::new());
        let clock = FastClock::start();
        let options = engine::Options {
            stores: memory::stores(Epoch::from_bytes([1; 16])),
            clock: clock.clone(),
            notifier: Arc::new(NoopNotifier),
            metrics: Arc::new(Metrics::new()),
            owners: 1,
            public_url: PUBLIC_URL.to_owned(),
            probe_addresses: None,
            bodies_max: vigilmon_common::heartbeat::BODIES_TOTAL_MAX,
            intake: engine::IntakeStatus::default(),
        };
        let engine = start_engine(options, &tasks).await;
        let key = SecretKey::from_bytes(&[7; 32]);
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a free port is available");
        let address = listener
            .local_addr()
            .expect("the listener has a local address");
        let pings = Pings::new(engine.clone(), key.clone());
        let hosts = Hosts::new(&PUBLIC_URL.parse().expect("a URL"));
        let pages = PublicPages::new(
            engine.clone().into(),
            key.clone(),
            None,
            PUBLIC_URL,
            Arc::new(hosts),
            tasks.stop_token(),
        );
        let routes = Routes {
            pages: status::router(pages.clone()),
            pings: Some(pings),
            status_pages: Some(pages),
            base: Default::default(),
        };
        let server = HttpServer {
            places: CONNECTION_LIMIT,
            ..HttpServer::of_routes(routes, 256)
        };
        let serve = serve(listener, server, tasks.stop_token());
        tasks.spawn("HTTP server", Policy::Critical, serve);
        Self {
            engine,
            clock,
            key,
            address,
            tasks,
        }
    }

    /// Creates a heartbeat with a one-hour interval.
    pub(in crate::http) async fn heartbeat(&self, name: &str) -> TestHeartbeat {
        self.heartbeat_with(name, HeartbeatDraft::default()).await
    }

    pub(in crate::http) async fn heartbeat_with(
        &self,
        name: &str,
        draft: HeartbeatDraft,
    ) -> TestHeartbeat {
        let draft = HeartbeatDraft {
            name: Some(name.to_owned()),
            every: draft.every.or(Some(Duration::from_secs(3600))),
            ..draft
        };
        let (text, stored_token) = token::for_pings(&self.key);
        let by = Actor::coordinator();
        let heartbeat = self.engine.create_heartbeat(by, draft, stored_token).await;
        let id = heartbeat.expect("the draft is valid").id;
        // Pages omit a heartbeat until its owner has published its first status.
        let published = async {
            while self.engine.entry_statuses(&[id])[0].is_none() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        let published = tokio::time::timeout(TEST_TIMEOUT, published).await;
        published.expect("the heartbeat gets a status");
        TestHeartbeat { id, token: text }
    }

    pub(in crate::http) fn stored(&self, name: &str) -> Arc<Heartbeat> {
        self.engine.heartbeat(name).expect("the heartbeat exists")
    }

    /// Sends these bytes and reads until the other end closes.
    pub(in crate::http) async fn send(&self, request: &[u8]) -> TestResponse {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        let (mut reader, mut writer) = stream.split();
        let mut response = Vec::new();
        // The server may respond before the whole request is written.
        let write = async { writer.write_all(request).await };
        let read = reader.read_to_end(&mut response);
        let both = async { tokio::join!(write, read) };
        let (_, read) = tokio::time::timeout(TEST_TIMEOUT, both)
            .await
            .expect("the operation finishes before the timeout");
        read.expect("the response is read");
        TestResponse::read(&String::from_utf8(response).expect("the response is UTF-8"))
    }

    /// Sends a GET request with this `Host` header.
    pub(in crate::http) async fn get(&self, host: &str, path: &str) -> TestResponse {
        let request = format!("GET {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n");
        self.send(request.as_bytes()).await
    }

    /// Sends a request without a body.
    pub(in crate::http) async fn request(&self, method: &str, path: &str) -> TestResponse {
        let length = if method == "POST" || method == "PUT" {
            "content-length: 0\r\n"
        } else {
            ""
        };
        let request = format!(
            "{method} {path} HTTP/1.1\r\nhost: inner.name\r\n{length}connection: close\r\n\r\n"
        );
        self.send(request.as_bytes()).await
    }

    /// Sends a body to the ping URL of a heartbeat.
    pub(in crate::http) async fn post(
        &self,
        heartbeat: &TestHeartbeat,
        headers: &str,
        body: &[u8],
    ) -> TestResponse {
        let path = format!("/ping/{}", heartbeat.token);
        let mut request =
            format!("POST {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{headers}\r\n")
                .into_bytes();
        request.extend_from_slice(body);
        self.send(&request).await
    }

    /// The pings that are stored, oldest first.
    pub(in crate::http) async fn pings(&self, of: MonitorId) -> Vec<Ping> {
        let mut pings = self.engine.pings(of, 100).await.unwrap();
        pings.reverse();
        pings
    }

    pub(in crate::http) async fn stop(self) {
        assert!(
            self.tasks.shut_down(TEST_TIMEOUT).await,
            "all tasks stop before the timeout"
        );
    }
}
