//! Ping bodies of any type, size and speed.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use vigilmon_common::heartbeat::{BODY_KEPT_MAX, Signal};

use crate::http::testkit::{Fixture, TEST_TIMEOUT, TestResponse};

#[tokio::test]
async fn a_body_is_stored_with_any_content_type() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let multipart = "content-type: multipart/form-data; boundary=x\r\ncontent-length: 9\r\n";
    let broken = "content-type: ;;=\\\u{e9}/\r\ncontent-length: 9\r\n";
    let chunked = "content-type: application/json\r\ntransfer-encoding: chunked\r\n";
    let cases: [(&str, &[u8]); 4] = [
        (multipart, b"not parts"),
        (broken, b"\x00\xff\xfe bytes"),
        (chunked, b"4\r\nnot \r\n5\r\nparts\r\n0\r\n\r\n"),
        ("content-length: 0\r\n", b""),
    ];
    for (headers, body) in cases {
        let response = fixture.post(&heartbeat, headers, body).await;
        let is_accepted = response.status == 200 && response.body.starts_with("OK");
        assert!(is_accepted, "{headers}: {response:?}");
    }
    let pings = fixture.pings(heartbeat.id).await;
    let sizes: Vec<u64> = pings.iter().map(|ping| ping.body_size).collect();
    assert_eq!(sizes, [9, 9, 9, 0]);
    let body = async |n| fixture.engine.ping_body(heartbeat.id, n).await.unwrap();
    assert_eq!(body(2).await.as_deref(), Some(&b"\x00\xff\xfe bytes"[..]));
    assert_eq!(body(3).await.as_deref(), Some(&b"not parts"[..]));
    assert_eq!(body(4).await, None);
    fixture.stop().await;
}

#[tokio::test]
async fn a_long_body_is_accepted() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    for size in [5_000_000, 10_000_000] {
        let headers = format!("content-length: {size}\r\n");
        let response = fixture.post(&heartbeat, &headers, &vec![b'x'; size]).await;
        assert_eq!((response.status, &*response.body), (200, "OK"));
    }
    let pings = fixture.pings(heartbeat.id).await;
    let sizes: Vec<u64> = pings.iter().map(|ping| ping.body_size).collect();
    assert_eq!(sizes, [5_000_000, 10_000_000]);
    for ping in &pings {
        let stored = fixture
            .engine
            .ping_body(heartbeat.id, ping.n)
            .await
            .unwrap();
        assert_eq!(stored.unwrap().len(), BODY_KEPT_MAX);
    }
    let unknown = "POST /ping/nobody HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: 5000000\r\n\r\n";
    let mut request = unknown.as_bytes().to_vec();
    request.resize(request.len() + 5_000_000, b'x');
    assert_eq!(
        fixture.send(&request).await.status,
        404,
        "a client that sends the entire body receives the error response"
    );
    fixture.stop().await;
}

#[tokio::test]
async fn expect_100_continue_is_supported() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let mut stream = TcpStream::connect(fixture.address).await.unwrap();
    let head = |path: &str| {
        format!(
            "POST {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\nexpect: 100-continue\r\ncontent-length: 4\r\n\r\n"
        )
    };
    let good = head(&format!("/ping/{}", heartbeat.token));
    stream.write_all(good.as_bytes()).await.unwrap();
    let mut interim = [0; 25];
    stream.read_exact(&mut interim).await.unwrap();
    assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
    stream.write_all(b"done").await.unwrap();
    let mut rest = String::new();
    stream.read_to_string(&mut rest).await.unwrap();
    assert_eq!(TestResponse::read(&rest).body, "OK");
    let rejected = fixture.send(head("/ping/nobody").as_bytes()).await;
    assert_eq!(
        rejected.status, 404,
        "the request is rejected before its body is sent"
    );
    assert_eq!(fixture.pings(heartbeat.id).await[0].body_size, 4);
    fixture.stop().await;
}

#[tokio::test]
async fn a_ping_counts_if_the_client_disconnects_mid_body() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let mut stream = TcpStream::connect(fixture.address).await.unwrap();
    let head = format!(
        "POST /ping/{}/fail HTTP/1.1\r\nhost: x\r\ncontent-length: 100\r\n\r\nhalf",
        heartbeat.token
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    drop(stream);
    let stored = async {
        while fixture.pings(heartbeat.id).await.is_empty() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, stored)
        .await
        .expect("the ping is stored");
    let ping = fixture.pings(heartbeat.id).await.remove(0);
    assert_eq!(
        (ping.signal.to_string().as_str(), ping.body_size),
        ("fail", 4)
    );
    fixture.stop().await;
}

#[tokio::test]
async fn a_stalled_body_does_not_block_the_ping() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    tokio::time::pause();
    let response = fixture
        .post(&heartbeat, "content-length: 100\r\n", b"half")
        .await;
    tokio::time::resume();
    assert_eq!((response.status, &*response.body), (200, "OK"));
    assert_eq!(response.header("connection"), Some("close"));
    let ping = fixture.pings(heartbeat.id).await.remove(0);
    assert_eq!((ping.body_size, ping.body_kept), (4, 4));
    fixture.stop().await;
}

#[tokio::test]
async fn a_failure_report_in_the_body_is_distinguished_from_a_log() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let json = "content-type: application/json\r\n";
    let form = "content-type: application/x-www-form-urlencoded\r\n";
    // Longer than the limit for stored bodies.
    let long = format!(r#"{{"msg": "{}", "status": "down"}}"#, "x".repeat(20_000));
    let cases = [
        (json, long.as_str(), Signal::Fail),
        (form, "exit_code=3", Signal::Exit(3)),
        (json, r#"{"jobs": [{"status": "failed"}]}"#, Signal::Success),
    ];
    for (headers, body, _) in cases {
        let headers = format!("{headers}content-length: {}\r\n", body.len());
        let response = fixture.post(&heartbeat, &headers, body.as_bytes()).await;
        assert_eq!((response.status, &*response.body), (200, "OK"), "{body}");
    }
    let pings = fixture.pings(heartbeat.id).await;
    let signals: Vec<_> = pings.iter().map(|ping| ping.signal).collect();
    assert_eq!(signals, cases.map(|(_, _, signal)| signal));
    fixture.stop().await;
}

#[tokio::test]
async fn a_query_message_is_prepended_to_the_body() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let path = format!("/ping/{}?status=down&msg=disk+full", heartbeat.token);
    let request = format!(
        "POST {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: 8\r\n\r\n/dev/sda"
    );
    assert_eq!(fixture.send(request.as_bytes()).await.status, 200);
    let ping = &fixture.pings(heartbeat.id).await[0];
    let body = fixture
        .engine
        .ping_body(heartbeat.id, ping.n)
        .await
        .unwrap();
    assert_eq!(body.as_deref(), Some(&b"disk full\n/dev/sda"[..]));
    assert_eq!(ping.body_size, 18);
    fixture.stop().await;
}

#[tokio::test]
async fn the_end_of_a_long_log_is_stored_and_quoted_in_the_failure() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    for (number, lines) in [(1, 1_500), (2, 100_000)] {
        let log = format!(
            "begin\n{}ERROR: no space\n",
            "copied a file\n".repeat(lines)
        );
        let request = format!(
            "POST /ping/{}/1 HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{log}",
            heartbeat.token,
            log.len()
        );
        assert_eq!(fixture.send(request.as_bytes()).await.status, 200);
        let stored = fixture
            .engine
            .ping_body(heartbeat.id, number)
            .await
            .unwrap()
            .unwrap();
        let stored = std::str::from_utf8(&stored).unwrap();
        assert!(stored.starts_with("begin\n") && stored.ends_with("ERROR: no space\n"));
        assert!(stored.len() <= BODY_KEPT_MAX && stored.contains(" bytes omitted ...]"));
    }
    let reason = fixture.engine.incidents(true)[0].reason.text.clone();
    assert!(reason.starts_with("exit code 1: … copied"), "{reason}");
    assert!(reason.ends_with("ERROR: no space"), "{reason}");
    fixture.stop().await;
}

#[tokio::test]
async fn a_failure_after_a_very_long_log_in_the_same_body_is_a_failure() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let cases = [
        (
            "json",
            format!(
                r#"{{"log": "{}", "status": "failed"}}"#,
                r"é\u00e9\n".repeat(50_000)
            ),
        ),
        (
            "x-www-form-urlencoded",
            format!("log={}&status=failed", "a%20".repeat(50_000)),
        ),
    ];
    for (subtype, body) in &cases {
        let length = body.len();
        let headers =
            format!("content-type: application/{subtype}\r\ncontent-length: {length}\r\n");
        assert_eq!(
            fixture
                .post(&heartbeat, &headers, body.as_bytes())
                .await
                .status,
            200
        );
    }
    let pings = fixture.pings(heartbeat.id).await;
    let signals: Vec<_> = pings.iter().map(|ping| ping.signal).collect();
    assert_eq!(signals, [Signal::Fail; 2]);
    fixture.stop().await;
}
