//! Unusual HTTP/1 responses: those that curl accepts are up, and the others are described.

use std::io::{Read, Write};
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::support::*;

async fn assert_up(response: impl Into<Vec<u8>>) {
    let response = response.into();
    let shown = response.escape_ascii().to_string();
    let (address, _) = serve_response(response);
    let http = HttpDraft {
        matches: list(&["^pong$"]),
        ..HttpDraft::default()
    };
    let checked = check(&format!("http://{address}/"), http).await;
    assert_eq!(checked.outcome, Outcome::Up, "{shown}");
}

#[tokio::test]
async fn irregular_status_lines_are_accepted() {
    for line in [
        "HTTP/1.1  200 OK",
        "HTTP/1.1 200   OK",
        "HTTP/1.1\t200\tOK",
        "HTTP/1.1 200",
        "HTTP/1.1 200OK",
        "HTTP/1.1 200 O\u{1}K\r",
        "http/1.0 200 ok",
        "HTTP/2 200",
        "\r\nHTTP/1.1 200 OK",
        "HTTP/1.1  100 Continue\r\n\r\nHTTP/1.1  200 OK",
    ] {
        assert_up(format!("{line}\r\nContent-Length: 4\r\n\r\npong")).await;
    }
}

#[tokio::test]
async fn irregular_headers_and_framing_are_accepted() {
    for rest in [
        "Content-Length: 4\n\npong",
        " X-Indented: 1\r\nX-Cr: a\rb\r\nX-Nul: a\0b\r\r\n\r\r\npong",
        "Content-Length: 4\r\nContent-Length: 4\r\n\r\npong",
        "Content-Length: 4, 4\r\n\r\npong",
        "Transfer-Encoding: chunked\nContent-Length: 1\nContent-Length: 2\n\n4\npong\n0\n\n",
        "Content-Length: +4 bytes\r\n\r\npong and more",
        "Content-Length:\r\n 4\r\n\r\npong and more",
        "Content-Length: 99999999999999999999999\r\n\r\npong",
        "Transfer-Encoding: identity\r\nContent-Length: 4\r\n\r\npong and more",
        "Transfer-Encoding: chunked\r\n\r\n4\r\npong\r\n0\r\n\r\n",
        "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n4\r\npong\r\n0\r\n\r\n",
        "Transfer-Encoding: chunked, identity\r\n\r\n4\r\npong\r\n0\r\n\r\n",
        "Transfer-Encoding: chunked\n\n1\np\n3 x\nong\n0\nno colon\n\n",
    ] {
        for version in ["1.0", "1.1"] {
            assert_up(format!("HTTP/{version} 200 OK\r\n{rest}")).await;
        }
    }
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(b"pong").unwrap();
    let body = encoder.finish().unwrap();
    let head = format!(
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n{:x}\r\n",
        body.len()
    );
    assert_up([head.as_bytes(), &body, b"\r\n0\r\n\r\n"].concat()).await;
}

#[tokio::test]
async fn a_large_chunked_body_is_read_to_its_end() {
    let chunks = format!("3e8\n{}\n", "x".repeat(1000)).repeat(900);
    let (address, _) = serve_response(format!(
        "HTTP/1.0 200 OK\nTransfer-Encoding: chunked\n\n{chunks}3\nend\n0\n\n"
    ));
    let checked = check(&format!("http://{address}/"), contains("xend")).await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_response_without_a_body_may_omit_the_empty_line() {
    let (address, _) = serve_response("HTTP/1.0 200 OK\nServer: relay\n");
    assert_eq!(get(address).await.outcome, Outcome::Up);
}

#[tokio::test]
async fn a_server_may_respond_before_it_reads_the_request() {
    let address = serve(|mut stream| {
        let _ = stream.write_all(&ok("pong"));
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let (checker, spec) = (
        checker(),
        spec(&format!("http://{address}/"), contains("pong")),
    );
    // Whether the response precedes the request is a race.
    for _ in 0..50 {
        assert_eq!(
            checker.check_once(&spec, TEST_TIMEOUT).await.outcome,
            Outcome::Up
        );
    }
}

#[tokio::test]
async fn a_rejected_response_is_described_with_what_was_received() {
    let chunked =
        |body: &str| format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{body}");
    for (response, reason, hint) in [
        (
            "\0\0\0\u{4}\0\0\0\0\0",
            "the server supports only HTTP/2 (h2c)",
            "--grpc",
        ),
        (
            "\u{15}\u{3}\u{3}\0\u{2}\u{2}\n",
            "the server expects TLS",
            "https://",
        ),
        (
            "220 mail ready\r\n",
            "the response is not HTTP; received `220 mail ready`",
            "--tcp",
        ),
        (
            "\0\u{1b}",
            r"the response is not HTTP; received `\x00\x1b`",
            "--tcp",
        ),
        (
            "HTTP/1.1 2000 OK\r\n\r\n",
            "invalid HTTP status line; received `HTTP/1.1 2000 OK`",
            "",
        ),
        (
            "HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n",
            "invalid Content-Length header; received `-1`",
            "",
        ),
        (
            "HTTP/1.1 200 OK\r\nContent-Length: 9\r\nContent-Length: 4\r\n\r\npong",
            "conflicting Content-Length headers; received `9, 4`",
            "",
        ),
        (
            "HTTP/1.1 302 Found\r\nLocation: /a\r\nLocation: /b\r\n\r\n",
            "conflicting Location headers",
            "proxy",
        ),
        (
            "HTTP/1.1 200 OK\r\nContent-Le",
            "connection closed before the response headers",
            "logs",
        ),
        (
            &chunked("database error\n"),
            "invalid chunked body: expected a chunk size; received `database error`",
            "",
        ),
        (
            &chunked("2\r\npong\r\n0\r\n\r\n"),
            "invalid chunked body: a chunk does not have",
            "",
        ),
    ] {
        let (address, _) = serve_response(response);
        let checked = get(address).await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::HttpProtocol, "{text}");
        assert!(text.starts_with(reason), "{text}");
        assert!(checked.observation.unwrap().hint.contains(hint), "{reason}");
    }
}

#[tokio::test]
async fn an_echoed_request_line_is_quoted_without_its_secrets() {
    for length in [16, usize::MAX] {
        let (address, _) = serve_with(move |request| request.bytes().take(length).collect());
        let url = format!("http://{address}/?key=canary-0123456789");
        let checked = check(&url, HttpDraft::default()).await;
        let text = down(&checked).1;
        assert!(text.contains("not HTTP") && !text.contains("can"), "{text}");
    }
}

#[tokio::test]
async fn a_timeout_within_the_headers_does_not_claim_that_nothing_arrived() {
    let address = serve(|mut stream| {
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\n");
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let spec = spec(&format!("http://{address}/"), HttpDraft::default());
    let checked = checker().check_once(&spec, Duration::from_secs(2)).await;
    assert_eq!(
        down(&checked).1,
        "timeout after 2s reading the response headers"
    );
}
