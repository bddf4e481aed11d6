//! WebSocket checks against scripted servers.

use std::io::Write;
use std::net::SocketAddr;

use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use vigilmon_model::monitor::WsDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::scripted::{Peer, STALL_TIMEOUT, assert_survives_broken_servers, scripted};
use super::support::{TEST_TIMEOUT, checker, down, header_of, read_request, spec_of};
use crate::probe::CheckOutput;

const UPGRADE: &str = "Upgrade: WebSocket\r\nConnection: keep-alive, upgrade\r\n";

fn monitor(address: SocketAddr, expect: Option<&str>) -> CheckSpec {
    spec_of(WsDraft {
        url: Some(format!("ws://{address}/live")),
        header: Some(vec!["Sec-WebSocket-Protocol: chat".to_owned()]),
        bearer: Some("canary".into()),
        expect: expect.map(str::to_owned),
        ..WsDraft::default()
    })
}

/// Reads the request, and sends a 101 with these headers and `frames` in one write.
fn accept(peer: &mut Peer, headers: &str, frames: &[u8]) {
    let request = read_request(peer);
    let key = header_of(&request, "sec-websocket-key").unwrap_or_default();
    let accept = derive_accept_key(key.as_bytes());
    let head = format!("HTTP/1.1 101 OK\r\n{headers}Sec-WebSocket-Accept: {accept}\r\n\r\n");
    peer.send([head.as_bytes(), frames].concat());
}

async fn check(
    expect: Option<&str>,
    script: impl Fn(&mut Peer) + Send + Sync + 'static,
) -> CheckOutput {
    let server = scripted(script);
    checker()
        .check_once(&monitor(server.address, expect), TEST_TIMEOUT)
        .await
}

#[tokio::test]
async fn a_message_that_arrives_with_the_upgrade_counts_and_the_check_closes_normally() {
    let server = scripted(|peer| {
        accept(peer, UPGRADE, b"\x81\x02no\x02\x03hel\x80\x02lo");
        peer.bytes(8);
    });
    let spec = monitor(server.address, Some("hello"));
    assert_eq!(
        checker().check_once(&spec, TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    let received = server.received();
    let (request, close) = received.split_at(received.len() - 8);
    let request = String::from_utf8_lossy(request);
    assert!(request.starts_with("GET /live HTTP/1.1\r\n"), "{request}");
    assert!(request.contains(" HTTP/1.1\r\nHost: "), "{request}");
    assert!(request.contains("\r\nSec-WebSocket-Protocol: chat\r\n"));
    assert_eq!(request.matches("Connection:").count(), 1, "{request}");
    assert_eq!(close[..2], [0x88, 0x82]);
    let code = u16::from_be_bytes([close[2] ^ close[6], close[3] ^ close[7]]);
    assert_eq!(code, 1000);
}

#[tokio::test]
async fn an_invalid_upgrade_is_down() {
    let cases = [
        ("Connection: upgrade\r\n".to_owned(), "`Upgrade: websocket`"),
        ("Upgrade: websocket\r\n".to_owned(), "`Connection: Upgrade`"),
        (
            format!("{UPGRADE}Sec-WebSocket-Protocol: other\r\n"),
            "subprotocol",
        ),
        (
            format!("{UPGRADE}Sec-WebSocket-Extensions: zip\r\n"),
            "extension",
        ),
    ];
    for (headers, expected) in cases {
        let checked = check(None, move |peer| accept(peer, &headers, b"")).await;
        let (code, text) = down(&checked);
        assert!(
            code == ReasonCode::WsHandshake && text.contains(expected),
            "{text}"
        );
    }
}

#[tokio::test]
async fn any_other_response_is_reported_with_its_status() {
    let wrong_key = format!("HTTP/1.1 101 OK\r\n{UPGRADE}Sec-WebSocket-Accept: x\r\n\r\n");
    let echo = "HTTP/1.1 401 No\r\nContent-Length: 10\r\n\r\nnot canary";
    let cases = [
        (wrong_key.as_str(), 101, "is missing or wrong"),
        ("HTTP/1.0 404 No\r\n\r\n", 404, "received 404 Not Found"),
        (echo, 401, "received 401 Unauthorized: `not …`"),
    ];
    for (response, status, end) in cases {
        let response = response.to_owned();
        let checked = check(None, move |peer| {
            read_request(peer);
            peer.send(&response);
        })
        .await;
        let (code, text) = down(&checked);
        assert!(
            code == ReasonCode::WsHandshake && text.ends_with(end),
            "{text}"
        );
        assert_eq!(checked.outcome.reason().unwrap().status_code, Some(status));
    }
}

#[tokio::test]
async fn a_connection_that_ends_without_a_match_is_a_mismatch() {
    let cases: [(&'static [u8], &str); 4] = [
        (
            b"\x81\x09me canary",
            "closed the connection; the first message was `me …`",
        ),
        (
            b"\x88\x05\x03\xf3bye",
            "closed the connection with code 1011 (`bye`)",
        ),
        (b"\x83\0", "an invalid WebSocket frame"),
        (b"\x81\x01\xff", "an invalid WebSocket frame"),
    ];
    for (frames, end) in cases {
        let checked = check(Some("hello"), move |peer| accept(peer, UPGRADE, frames)).await;
        let (code, text) = down(&checked);
        assert!(
            code == ReasonCode::ReplyMismatch && text.ends_with(end),
            "{text}"
        );
    }
}

#[tokio::test]
async fn an_error_after_the_expected_message_is_down() {
    let cases: [(&'static [u8], &str); 3] = [
        (b"\x81\x02hi\x88\x05\x03\xf5bye", "with code 1013 (`bye`)"),
        (b"\x81\x02hi\x81\x01x\x88\x02\x03\xf6", "with code 1014"),
        (b"\x81\x02hi\x83\0", "an invalid WebSocket frame"),
    ];
    for (frames, end) in cases {
        let checked = check(Some("hi"), move |peer| accept(peer, UPGRADE, frames)).await;
        let (code, text) = down(&checked);
        assert!(
            code == ReasonCode::WsHandshake && text.ends_with(end),
            "{text}"
        );
    }
}

#[tokio::test]
async fn a_timeout_is_a_mismatch_only_after_a_message() {
    let cases: [(&'static [u8], _); 2] = [
        (b"\x89\0", ReasonCode::Timeout),
        (b"\x81\x02no", ReasonCode::ReplyMismatch),
    ];
    for (frames, expected) in cases {
        let server = scripted(move |peer| {
            accept(peer, UPGRADE, frames);
            peer.drain();
        });
        let spec = monitor(server.address, Some("hello"));
        // Long enough for the message to arrive on a busy machine.
        let checked = checker().check_once(&spec, 4 * STALL_TIMEOUT).await;
        assert_eq!(down(&checked).0, expected, "{checked:?}");
    }
}

#[tokio::test]
async fn endless_frames_end_at_the_read_limit() {
    let frame = |first: u8| [&[first, 125][..], &[b'x'; 125]].concat();
    let cases = [
        (Vec::new(), frame(0x81)),
        (Vec::new(), frame(0x8a)),
        (frame(0x01), frame(0x00)),
        (
            b"\x82\x7f\x7f\xff\xff\xff\xff\xff\xff\xff".to_vec(),
            vec![0],
        ),
    ];
    for (start, repeated) in cases {
        let checked = check(Some("hello"), move |peer| {
            accept(peer, UPGRADE, &start);
            while peer.write_all(&repeated.repeat(64)).is_ok() {}
        })
        .await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::ReplyMismatch);
        assert!(text.contains("in the first 1 MiB"), "{text}");
    }
}

#[tokio::test]
async fn a_plain_connection_that_is_dropped_gets_a_tls_hint() {
    let hint = check(None, |_| {}).await.observation.unwrap().hint;
    assert!(hint.contains("use wss://"), "{hint}");
}

#[tokio::test]
async fn a_broken_server_is_down() {
    let spec = |address| monitor(address, None);
    assert_survives_broken_servers(spec, &[ReasonCode::WsHandshake]).await;
}
