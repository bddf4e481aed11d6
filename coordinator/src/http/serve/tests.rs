//! The HTTP server's timeouts and limits, with slow and stalled clients.

use std::net::SocketAddr;

use axum::extract::ConnectInfo;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::routing::{get, post};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use vigilmon_runtime::clock::tokio_now;
use vigilmon_web::hosts::Peer;

use super::*;
use crate::http::routes::without_base;

/// Larger than the socket buffers.
const LARGE: usize = 64 << 20;
const GET: &[u8] = b"GET / HTTP/1.1\r\nhost: x\r\n\r\n";
/// The HTTP/2 client preface with an empty SETTINGS frame.
const H2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/// The preface with an initial window size of zero, which blocks every response body.
const H2_PREFACE_ZERO_WINDOW: &[u8] =
    b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x06\x04\0\0\0\0\0\0\x04\0\0\0\0";
/// An HTTP/2 HEADERS frame for `GET http://x/`.
const H2_GET: &[u8] = b"\0\0\x06\x01\x05\0\0\0\x01\x82\x86\x84\x41\x01x";

struct Fixture {
    address: SocketAddr,
    stop: CancellationToken,
    served: JoinSet<anyhow::Result<()>>,
    counters: Arc<HttpMetrics>,
}

impl Fixture {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let hello = |ConnectInfo(Peer(peer)): ConnectInfo<Peer>| async move { peer.to_string() };
        let silent = || async {
            Sse::new(futures_util::stream::pending::<Result<Event, !>>())
                .keep_alive(KeepAlive::default())
        };
        let router = Router::new()
            .route("/", get(hello))
            .route("/large", get(|| async { vec![0_u8; LARGE] }))
            .route("/live", get(silent))
            .route("/form", post(|body: String| async move { body }));
        let stop = CancellationToken::new();
        let server = HttpServer::new(router, None, 64);
        let counters = Arc::clone(&server.counters);
        let mut served = JoinSet::new();
        served.spawn(serve(listener, server, stop.clone()));
        Self {
            address,
            stop,
            served,
            counters,
        }
    }

    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }

    async fn stop(mut self) {
        self.stop.cancel();
        let ended = timeout(IDLE_MAX * 2, self.served.join_next()).await;
        ended
            .expect("the server stops before the timeout")
            .unwrap()
            .unwrap()
            .unwrap();
    }
}

/// Reads until the end of a response.
async fn read_response(stream: &mut TcpStream) -> String {
    let mut text = Vec::new();
    while !text.ends_with(b"127.0.0.1") {
        assert!(stream.read_buf(&mut text).await.unwrap() > 0, "{text:?}");
    }
    String::from_utf8(text).unwrap()
}

/// Sends `prefix`, then only acknowledges HTTP/2 pings. Returns the time until the server closes
/// the connection.
async fn idle_lifetime(mut stream: TcpStream, prefix: &[&[u8]]) -> Duration {
    let since = tokio_now();
    stream.write_all(&prefix.concat()).await.unwrap();
    let mut head = [0; 9];
    while stream.read_exact(&mut head).await.is_ok() {
        let [_, length_high, length_low, kind, flags, ..] = head;
        let mut rest = vec![0; usize::from(u16::from_be_bytes([length_high, length_low]))];
        stream.read_exact(&mut rest).await.unwrap();
        // Acknowledge a PING frame unless it is itself an ACK.
        if (kind, flags) == (6, 0) {
            head[4] = 1;
            let pong = [&head[..], &rest].concat();
            if stream.write_all(&pong).await.is_err() {
                break;
            }
        }
    }
    since.elapsed()
}

#[tokio::test]
async fn a_request_is_answered_and_its_peer_is_known() {
    let fixture = Fixture::start().await;
    let mut stream = fixture.connect().await;
    stream.write_all(GET).await.unwrap();
    let response = read_response(&mut stream).await;
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    assert!(response.contains("content-length: 9"), "{response}");
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_request_headers_times_out() {
    let fixture = Fixture::start().await;
    for prefix in [&b""[..], b"PRI * HT", b"GET / HT", H2_PREFACE] {
        let mut stream = fixture.connect().await;
        stream.write_all(prefix).await.unwrap();
        let mut rest = Vec::new();
        let read = timeout(HEADER_TIMEOUT * 2, stream.read_to_end(&mut rest)).await;
        assert!(read.is_ok(), "{prefix:?}");
    }
    fixture.stop().await;
}

/// Sends `prefix`, then one byte at intervals. Returns the time until the server closes the
/// connection, and the response.
async fn trickling_lifetime(mut stream: TcpStream, prefix: &str) -> (Duration, String) {
    let since = tokio_now();
    stream.write_all(prefix.as_bytes()).await.unwrap();
    let (mut reader, mut writer) = stream.split();
    let trickle = async {
        loop {
            sleep(HEADER_TIMEOUT / 3).await;
            if writer.write_all(b"x").await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    };
    let mut text = Vec::new();
    tokio::select! {
        _ = reader.read_to_end(&mut text) => {}
        () = trickle => {}
    }
    let text = String::from_utf8(text).unwrap();
    (since.elapsed(), text)
}

#[tokio::test(start_paused = true)]
async fn trickling_bytes_does_not_extend_the_timeout() {
    let fixture = Fixture::start().await;
    let first = fixture.connect().await;
    let (head, text) = trickling_lifetime(first, "GET / HTTP/1.1\r\nhost: x\r\nfill: ").await;
    assert!(
        head <= HEADER_TIMEOUT + HEADER_TIMEOUT / 3,
        "{head:?}: {text}"
    );
    assert_eq!(fixture.counters.late.get(), 1);

    let mut next = fixture.connect().await;
    next.write_all(GET).await.unwrap();
    read_response(&mut next).await;
    let (head, text) = trickling_lifetime(next, "GET / HTTP/1.1\r\nfill: ").await;
    assert!(
        head <= HEADER_TIMEOUT + HEADER_TIMEOUT / 3,
        "{head:?}: {text}"
    );
    assert_eq!(fixture.counters.late.get(), 2);

    let form = "POST /form HTTP/1.1\r\nhost: x\r\ncontent-length: 1000\r\n\r\n";
    let (body, text) = trickling_lifetime(fixture.connect().await, form).await;
    assert!(body >= BODY_TIMEOUT, "{body:?}: {text}");
    assert!(body <= BODY_TIMEOUT + HEADER_TIMEOUT, "{body:?}: {text}");
    assert!(text.starts_with("HTTP/1.1 400"), "{text}");
    assert_eq!(fixture.counters.late_bodies.get(), 1);

    let unread = "POST /live HTTP/1.1\r\nhost: x\r\ncontent-length: 1000\r\n\r\n";
    let (body, text) = trickling_lifetime(fixture.connect().await, unread).await;
    assert!(body <= BODY_TIMEOUT, "{body:?}: {text}");
    assert!(text.starts_with("HTTP/1.1 405"), "{text}");
    let open = || fixture.counters.connections.get() > 0;
    while open() {
        tokio::task::yield_now().await;
    }
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn requests_may_be_up_to_the_header_timeout_apart() {
    let fixture = Fixture::start().await;
    let mut stream = fixture.connect().await;
    for _ in 0..20 {
        stream.write_all(GET).await.unwrap();
        read_response(&mut stream).await;
        sleep(HEADER_TIMEOUT * 9 / 10).await;
    }
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_unread_response_times_out() {
    let fixture = Fixture::start().await;
    let mut stream = fixture.connect().await;
    let large = b"GET /large HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    stream.write_all(large).await.unwrap();
    sleep(IDLE_MAX * 2).await;
    let mut rest = Vec::new();
    let _ = stream.read_to_end(&mut rest).await;
    assert!(!rest.is_empty() && rest.len() < LARGE, "{}", rest.len());

    let mut stream = fixture.connect().await;
    let requests = async { while stream.write_all(&GET.repeat(1000)).await.is_ok() {} };
    let finished = timeout(IDLE_MAX * 2, requests).await;
    assert!(
        finished.is_ok(),
        "a client that never reads its responses is disconnected"
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_event_stream_does_not_time_out() {
    let fixture = Fixture::start().await;
    let live = b"GET /live HTTP/1.1\r\nhost: x\r\n\r\n";
    let mut stream = fixture.connect().await;
    stream.write_all(live).await.unwrap();
    let mut text = String::new();
    let read = stream.read_to_string(&mut text);
    let hour = Duration::from_secs(3600);
    assert!(timeout(hour, read).await.is_err(), "{text}");
    drop(stream);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_connection_with_only_keepalives_is_closed() {
    let fixture = Fixture::start().await;
    let none = idle_lifetime(fixture.connect().await, &[H2_PREFACE]).await;
    assert!(
        none >= HEADER_TIMEOUT && none < HEADER_TIMEOUT * 2,
        "{none:?}"
    );
    let one = idle_lifetime(fixture.connect().await, &[H2_PREFACE, H2_GET]).await;
    assert!(
        one >= INACTIVITY_TIMEOUT && one < INACTIVITY_TIMEOUT + HEADER_TIMEOUT,
        "{one:?}"
    );
    let zero_window =
        idle_lifetime(fixture.connect().await, &[H2_PREFACE_ZERO_WINDOW, H2_GET]).await;
    assert!(
        zero_window >= INACTIVITY_TIMEOUT && zero_window <= INACTIVITY_TIMEOUT * 3,
        "{zero_window:?}"
    );
    fixture.stop().await;
}

#[tokio::test]
async fn header_size_limits_match_the_documentation() {
    let fixture = Fixture::start().await;
    let head = |long: usize| {
        let mut head = b"GET / HTTP/1.1\r\nhost: x\r\nfill: ".to_vec();
        head.resize(long, b'x');
        head
    };
    let mut stream = fixture.connect().await;
    let mut long = head(BUFFER_MAX - 8);
    long.extend_from_slice(b"\r\n\r\n");
    stream.write_all(&long).await.unwrap();
    assert!(read_response(&mut stream).await.starts_with("HTTP/1.1 200"));

    let mut stream = fixture.connect().await;
    stream.write_all(&head(BUFFER_MAX)).await.unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    assert!(text.starts_with("HTTP/1.1 431"), "{text}");
    fixture.stop().await;
}

#[test]
fn the_base_path_is_stripped_and_the_query_is_kept() {
    let base = BasePath::parse("/status/").unwrap();
    let cut = |uri: &str| without_base(&uri.parse().unwrap(), &base).map(|uri| uri.to_string());
    assert_eq!(
        cut("/status/agents?a=b%20c"),
        Some("/agents?a=b%20c".to_owned())
    );
    // HTTP/2 uses absolute URIs.
    let absolute = cut("https://example.org/status/ping/secret");
    assert_eq!(absolute, Some("https://example.org/ping/secret".to_owned()));
    assert_eq!(cut("/agents?a=b"), None);
}

#[tokio::test]
async fn a_ping_overtakes_a_backlog_of_page_requests() {
    const READERS: usize = 400;
    let paths = Arc::new(parking_lot::Mutex::new(Vec::new()));
    let record = {
        let paths = Arc::clone(&paths);
        move |uri: http::Uri| async move {
            paths.lock().push(uri.path().to_owned());
            "127.0.0.1"
        }
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = HttpServer::new(Router::new().fallback(record), None, 65_536);
    let mut served = JoinSet::new();
    served.spawn(serve(listener, server, CancellationToken::new()));
    let mut streams = Vec::new();
    for _ in 0..=READERS {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(GET).await.unwrap();
        read_response(&mut stream).await;
        streams.push(stream);
    }
    paths.lock().clear();

    // The server shares this thread, so all requests are sent before it reads any.
    let ping = b"GET /ping/0123456789abcdefghijkl HTTP/1.1\r\nhost: x\r\n\r\n";
    for (number, stream) in streams.iter().enumerate() {
        let request = if number < READERS { GET } else { ping };
        assert_eq!(stream.try_write(request).unwrap(), request.len());
    }
    for stream in &mut streams {
        read_response(stream).await;
    }
    let paths = paths.lock();
    let position = paths.iter().position(|path| path != "/").unwrap();
    assert!(
        position < READERS / 2,
        "{position} page requests were served before the ping"
    );
}
