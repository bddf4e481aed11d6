//! Pings over half-closed, reused, queued and HTTP/2 connections.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use vigilmon_common::heartbeat::{HeartbeatDraft, HeartbeatStatus};
use vigilmon_runtime::clock::tokio_now;

use crate::http::testkit::{CONNECTION_LIMIT, Fixture, TEST_TIMEOUT, TestResponse};

async fn read_until_eof(stream: &mut TcpStream) -> String {
    let mut text = String::new();
    let read = stream.read_to_string(&mut text);
    tokio::time::timeout(TEST_TIMEOUT, read)
        .await
        .expect("the read finishes before the timeout")
        .unwrap();
    text
}

#[tokio::test]
async fn a_half_closed_connection_receives_its_response() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let path = format!("/ping/{}", heartbeat.token);
    for request in [
        format!("GET {path} HTTP/1.0\r\n\r\n"),
        format!("GET {path} HTTP/1.1\r\nhost: x\r\n\r\n"),
        format!("POST {path} HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n\r\nhi"),
        format!("POST {path} HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\nhalf"),
    ] {
        let mut stream = TcpStream::connect(fixture.address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.shutdown().await.unwrap();
        // The server closes the connection too, despite keep-alive.
        let response = TestResponse::read(&read_until_eof(&mut stream).await);
        assert_eq!((response.status, &*response.body), (200, "OK"), "{request}");
    }
    assert_eq!(fixture.pings(heartbeat.id).await.len(), 4);
    fixture.stop().await;
}

#[tokio::test]
async fn one_connection_can_send_many_pings() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let mut stream = TcpStream::connect(fixture.address).await.unwrap();
    let path = format!("/ping/{}", heartbeat.token);
    let old = format!("GET {path} HTTP/1.0\r\nconnection: keep-alive\r\n\r\n");
    let new = format!("POST {path} HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n\r\nhi");
    let last = format!("GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    // Pipelining: all requests are sent before the first response.
    stream
        .write_all(format!("{old}{new}{new}{last}").as_bytes())
        .await
        .unwrap();
    let text = read_until_eof(&mut stream).await;
    assert_eq!(text.matches(" 200 OK").count(), 4, "{text}");
    assert_eq!(fixture.pings(heartbeat.id).await.len(), 4);
    fixture.stop().await;
}

#[tokio::test]
async fn a_ping_counts_if_the_client_does_not_read_the_response() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    for _ in 0..50 {
        let mut stream = TcpStream::connect(fixture.address).await.unwrap();
        let request = format!(
            "GET /ping/{}/log HTTP/1.1\r\nhost: x\r\n\r\n",
            heartbeat.token
        );
        stream.write_all(request.as_bytes()).await.unwrap();
        drop(stream);
    }
    let stored = async {
        while fixture.pings(heartbeat.id).await.len() < 50 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, stored)
        .await
        .expect("all pings are stored");
    fixture.stop().await;
}

#[tokio::test]
async fn clients_beyond_the_connection_limit_are_all_served() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let path = format!("/ping/{}/log", heartbeat.token);
    let clients = (0..100).map(|_| fixture.request("GET", &path));
    let responses = futures_util::future::join_all(clients).await;
    assert!(responses.iter().all(|response| response.status == 200));
    let pings = &fixture.engine.metrics().heartbeats.pings;
    assert_eq!(pings.accepted.get() + pings.thinned.get(), 100);
    fixture.stop().await;
}

#[tokio::test]
async fn a_ping_delayed_by_the_connection_limit_is_not_missed() {
    let fixture = Fixture::start().await;
    let every = Duration::from_secs(1);
    let draft = HeartbeatDraft {
        every: Some(every),
        grace: Some(Duration::ZERO),
        ..HeartbeatDraft::default()
    };
    let heartbeat = fixture.heartbeat_with("often", draft).await;
    let path = format!("/ping/{}", heartbeat.token);
    let server = &fixture.engine.metrics().http;
    assert_eq!(fixture.request("GET", &path).await.status, 200);
    let mut idle = Vec::new();
    while server.full.get() == 0 {
        // The connection of the previous request may still have held a slot.
        assert!(idle.len() <= CONNECTION_LIMIT + 1);
        idle.push(TcpStream::connect(fixture.address).await.unwrap());
        tokio::task::yield_now().await;
    }
    let since = tokio_now();
    let queued = fixture.request("GET", &path);
    let full = async {
        let status = async || {
            let views = fixture
                .engine
                .heartbeat_views(Some(vec![heartbeat.id]))
                .await;
            views.unwrap()[&heartbeat.id].status
        };
        while since.elapsed() < every * 3 {
            assert_eq!(status().await, HeartbeatStatus::Up);
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        idle.clear();
    };
    let (response, ()) = tokio::join!(queued, full);
    assert_eq!(response.status, 200);
    assert!(
        fixture.engine.incidents(false).is_empty(),
        "no incident opens"
    );
    // Below the connection limit, an absent ping counts as missed.
    let missed = async {
        while fixture.engine.incidents(true).is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, missed)
        .await
        .expect("the missed ping is detected");
    fixture.stop().await;
}

#[tokio::test]
async fn pings_work_over_http_2() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let client = reqwest::Client::builder()
        .http2_prior_knowledge()
        .no_proxy();
    let client = client.build().unwrap();
    let url = format!("http://{}/ping/{}", fixture.address, heartbeat.token);
    let get = client.get(&url).send().await.unwrap();
    assert_eq!(get.version(), http::Version::HTTP_2);
    assert_eq!(get.text().await.unwrap(), "OK");
    let head = client.head(&url).send().await.unwrap();
    assert_eq!(head.headers()["content-length"], "2");
    let post = client.post(&url).body("hello").send().await.unwrap();
    assert_eq!(post.status(), 200);
    let sizes: Vec<u64> = fixture
        .pings(heartbeat.id)
        .await
        .iter()
        .map(|p| p.body_size)
        .collect();
    assert_eq!(sizes, [0, 0, 5]);
    fixture.stop().await;
}
