use std::io::{Read, Write};
use std::time::Duration;

use tokio::net::TcpSocket;
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_runtime::clock::Stopwatch;

use super::support::*;
use crate::check::{Checker, TimeLimits};
use crate::probe::CheckOutput;

async fn check_within(url: &str, timeout: Duration) -> (CheckOutput, Duration) {
    check_for(url, HttpDraft::default(), timeout).await
}

async fn check_for(url: &str, http: HttpDraft, timeout: Duration) -> (CheckOutput, Duration) {
    let (checker, spec) = (checker(), spec(url, http));
    let watch = Stopwatch::start();
    let checked = checker.check_once(&spec, timeout).await;
    (checked, watch.elapsed())
}

const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

#[tokio::test]
async fn a_closed_port_is_reported_as_refused() {
    // Bind without listening, which reserves the port.
    let reserved = TcpSocket::new_v4().unwrap();
    reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = reserved.local_addr().unwrap();
    let checked = get(address).await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::TcpRefused,
            format!("{address} refused the connection").as_str()
        )
    );
}

#[tokio::test]
async fn a_connection_closed_without_a_response_is_reported() {
    let address = serve(|mut stream| {
        read_request(&mut stream);
    });
    let checked = get(address).await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::HttpProtocol,
            "connection closed before a response was received"
        )
    );
}

#[tokio::test]
async fn a_connection_reset_is_reported() {
    let address = serve(|stream| {
        // Closing a socket with unread bytes resets the connection.
        let _ = stream.peek(&mut [0]);
    });
    let checked = get(address).await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::TcpReset,
            "connection reset before a response was received"
        )
    );
}

#[tokio::test]
async fn an_unresponsive_server_times_out_in_the_first_byte_phase() {
    let address = serve(|mut stream| {
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let (checked, duration) = check_within(&format!("http://{address}/"), SHORT_TIMEOUT).await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::Timeout,
            "timeout after 2s waiting for the first byte of the response"
        )
    );
    assert!(checked.phases.connect.is_some() && checked.phases.first_byte.is_none());
    assert!(
        duration >= SHORT_TIMEOUT && duration < TEST_TIMEOUT / 2,
        "{duration:?}"
    );
}

#[tokio::test]
async fn a_stalled_body_times_out_in_the_transfer_phase_with_the_status() {
    let address = serve(|mut stream| {
        read_request(&mut stream);
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nabc");
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let url = format!("http://{address}/");
    for http in [
        contains("not there"),
        HttpDraft {
            not_contains: list(&["error"]),
            ..HttpDraft::default()
        },
        HttpDraft {
            max_latency: Some(SHORT_TIMEOUT),
            ..HttpDraft::default()
        },
    ] {
        let (checked, _) = check_for(&url, http, SHORT_TIMEOUT).await;
        assert_eq!(
            down(&checked),
            (ReasonCode::Timeout, "timeout after 2s reading the body")
        );
        assert_eq!(checked.outcome.reason().unwrap().status_code, Some(200));
    }
}

/// Starts a server that sends its headers immediately, then an endless body. Returns its URL.
fn endless(status: &'static str) -> String {
    let address = serve(move |mut stream| {
        read_request(&mut stream);
        let head = format!("HTTP/1.1 {status}\r\ncontent-type: audio/mpeg\r\n\r\n");
        let mut piece = head.as_bytes();
        while stream.write_all(piece).is_ok() {
            piece = b"still here\n";
            std::thread::sleep(Duration::from_millis(50));
        }
    });
    format!("http://{address}/")
}

#[tokio::test]
async fn an_endless_body_is_not_waited_for() {
    for http in [HttpDraft::default(), contains("still here")] {
        let (checked, duration) = check_for(&endless("200 OK"), http, TEST_TIMEOUT).await;
        assert_eq!(checked.outcome, Outcome::Up);
        assert!(duration < TEST_TIMEOUT / 2, "{duration:?}");
    }
}

#[tokio::test]
async fn a_wrong_status_is_the_reason_whatever_the_body_does() {
    for http in [
        HttpDraft::default(),
        contains("not there"),
        HttpDraft {
            max_latency: Some(Duration::from_secs(1)),
            ..HttpDraft::default()
        },
    ] {
        let (checked, duration) = check_for(&endless("500 No"), http, TEST_TIMEOUT).await;
        assert_eq!(
            down(&checked),
            (ReasonCode::HttpStatus, "500 Internal Server Error")
        );
        let excerpt = checked.observation.unwrap().body_excerpt;
        assert!(excerpt.starts_with("still here\n"), "{excerpt}");
        assert!(duration < TEST_TIMEOUT / 2, "{duration:?}");
    }
    let truncated = "HTTP/1.1 500 No\r\ncontent-length: 10\r\n\r\nabc";
    let undecodable = "HTTP/1.1 500 No\r\ncontent-encoding: gzip\r\n\r\nabc";
    for broken in [truncated, undecodable] {
        let (address, _) = serve_response(broken);
        assert_eq!(down(&get(address).await).0, ReasonCode::HttpStatus);
    }
}

#[tokio::test]
async fn a_body_without_assertions_must_be_transferred_completely() {
    let truncated = "HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nabc";
    let (address, _) = serve_response(truncated);
    assert_eq!(down(&get(address).await).0, ReasonCode::HttpProtocol);
}

#[tokio::test]
async fn a_body_that_ends_early_after_its_keyword_is_down() {
    let address = serve(|mut stream| {
        read_request(&mut stream);
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\nready");
        std::thread::sleep(Duration::from_millis(30));
    });
    let checked = check(&format!("http://{address}/"), contains("ready")).await;
    assert_eq!(down(&checked).0, ReasonCode::HttpProtocol);
}

#[tokio::test]
async fn a_keyword_is_found_in_a_slowly_streamed_body() {
    let address = serve(|mut stream| {
        read_request(&mut stream);
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n");
        for byte in b"it will be ready" {
            let _ = stream.write_all(&[*byte]);
            std::thread::sleep(Duration::from_millis(20));
        }
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let (checked, _) = check_for(
        &format!("http://{address}/"),
        contains("ready"),
        TEST_TIMEOUT,
    )
    .await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn no_connection_is_reset_in_the_middle_of_a_small_body() {
    let (sender, ends) = std::sync::mpsc::channel();
    let address = serve(move |mut stream| {
        let moved = read_request(&mut stream).starts_with("GET /moved ");
        let head = if moved {
            "302 Found\r\nlocation: /"
        } else {
            "200 OK"
        };
        let _ = write!(stream, "HTTP/1.1 {head}\r\ncontent-length: 20000\r\n\r\n");
        std::thread::sleep(Duration::from_millis(30));
        let _ = stream.write_all(&[b'x'; 20_000]);
        sender.send(stream.read(&mut [0]).ok()).unwrap();
    });
    let url = format!("http://{address}/moved");
    for http in [HttpDraft::default(), contains("x")] {
        assert_eq!(check(&url, http).await.outcome, Outcome::Up);
        let both = [ends.recv().unwrap(), ends.recv().unwrap()];
        assert_eq!(
            both,
            [Some(0), Some(0)],
            "the connections close without a reset"
        );
    }
}

#[tokio::test]
async fn a_check_is_inconclusive_if_the_agent_stalled() {
    let hangs_up = serve(|mut stream| {
        read_request(&mut stream);
        std::thread::sleep(Duration::from_millis(300));
    });
    let responds = serve_with(|_| {
        std::thread::sleep(Duration::from_millis(300));
        response("401 No", &[], b"")
    });
    for (address, timeout) in [
        (hangs_up, TEST_TIMEOUT),
        (responds.0, TEST_TIMEOUT),
        (responds.0, Duration::from_millis(400)),
    ] {
        // Block the runtime's only thread.
        let pause = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            std::thread::sleep(Duration::from_secs(1));
        };
        let checker = Checker {
            limits: TimeLimits::default(),
            ..checker()
        };
        let spec = spec(&format!("http://{address}/"), HttpDraft::default());
        let (checked, ()) = tokio::join!(checker.check_once(&spec, timeout), pause);
        let Outcome::Inconclusive(reason) = checked.outcome else {
            panic!("{checked:?}");
        };
        assert_eq!(reason.code, ReasonCode::AgentOverload);
        assert!(reason.text.starts_with("the agent stalled for "));
    }
}

#[tokio::test]
async fn an_unresponsive_tls_server_times_out_in_the_handshake() {
    let address = serve(|mut stream| {
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let (checked, _) = check_within(&format!("https://{address}/"), SHORT_TIMEOUT).await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::Timeout,
            "timeout after 2s during the TLS handshake"
        )
    );
}

#[tokio::test]
async fn the_timeout_bounds_all_hops_together() {
    let (address, _) = serve_with(|_| {
        std::thread::sleep(Duration::from_millis(300));
        response("302 Found", &["location: /next"], b"")
    });
    let (checked, duration) = check_within(&format!("http://{address}/"), SHORT_TIMEOUT).await;
    assert_eq!(down(&checked).0, ReasonCode::Timeout);
    let hops = checked.observation.unwrap().redirects.len();
    assert!((1..10).contains(&hops), "{hops} hops");
    assert!(duration < TEST_TIMEOUT / 2, "{duration:?}");
}

#[tokio::test]
async fn a_non_http_response_is_reported() {
    for garbage in [
        "SSH-2.0-OpenSSH_9.6\r\n",
        "\0\u{1}\u{2}\u{3}\r\n\r\n",
        "HTTP/1.1 abc\r\n\r\n",
    ] {
        let (address, _) = serve_response(garbage);
        let checked = get(address).await;
        assert_eq!(
            down(&checked).0,
            ReasonCode::HttpProtocol,
            "{garbage:?}: {checked:?}"
        );
    }
}

#[tokio::test]
async fn an_incomplete_body_is_reported() {
    let (address, _) = serve_response("HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nabc");
    let checked = get(address).await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::HttpProtocol,
            "connection closed before the body was complete"
        )
    );
}

#[tokio::test]
async fn headers_are_read_up_to_their_limit() {
    let padded = |size: usize| {
        let padding = format!("x-padding: {}", "a".repeat(size));
        response("200 OK", &[&padding], &[b'x'; 1_000_000])
    };
    let (fine, _) = serve_response(padded(60 * 1024));
    let checked = check(&format!("http://{fine}/"), contains("x")).await;
    assert_eq!(checked.outcome, Outcome::Up);
    let (endless, _) = serve_response(padded(2 * 1024 * 1024));
    assert_eq!(
        down(&get(endless).await),
        (
            ReasonCode::HttpHeadersTooLarge,
            "the response headers are larger than 64 KiB"
        )
    );
    let lines = |count: usize| {
        // `Content-Length` counts as one line.
        let lines: Vec<String> = (1..count).map(|n| format!("x-rule-{n}: on")).collect();
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        response("200 OK", &lines, &[b'\n'; 1000])
    };
    let (many, _) = serve_response(lines(500));
    assert_eq!(get(many).await.outcome, Outcome::Up);
    for count in [501, 100_000] {
        let (more, _) = serve_response(lines(count));
        assert_eq!(
            down(&get(more).await),
            (
                ReasonCode::HttpHeadersTooLarge,
                "the response headers have more than 500 lines"
            )
        );
    }
}

#[tokio::test]
async fn endless_headers_stop_at_the_limit() {
    for (piece, code) in [
        (&b"x: y\r\n"[..], ReasonCode::HttpHeadersTooLarge),
        (b"endless", ReasonCode::HttpHeadersTooLarge),
        // Each repetition is a complete interim response.
        (b"\r\nHTTP/1.1 102 Wait\r\n", ReasonCode::HttpProtocol),
    ] {
        let address = serve(move |mut stream| {
            read_request(&mut stream);
            let _ = stream.write_all(b"HTTP/1.1 102 Wait\r\n");
            while stream.write_all(piece).is_ok() {}
        });
        let (checked, duration) = check_within(&format!("http://{address}/"), SHORT_TIMEOUT).await;
        assert_eq!(down(&checked).0, code, "{checked:?}");
        assert!(duration < TEST_TIMEOUT / 2, "{duration:?}");
    }
}

#[tokio::test]
async fn headers_are_parsed_as_leniently_as_in_browsers() {
    for (line, header) in [
        (
            "Content-Security-Policy: default-src 'self';\r\n\t img-src *",
            "content-security-policy: default-src 'self'; img-src *",
        ),
        ("Set-Cookie: mark=a\u{1}b", "x-after: 1"),
        ("X-Blank : 1", "x-blank: 1"),
        ("X Blank: 1", "x-after: 1"),
        ("no colon at all", "x-after: 1"),
        ("X-Ümlaut: 1", "x-after: 1"),
        ("X-Value: Störung", "x-value: Störung"),
        (": nameless", "x-after: 1"),
    ] {
        let (address, _) = serve_response(response("200 OK", &[line, "x-after: 1"], b"fine"));
        let http = HttpDraft {
            expect_header: list(&[header]),
            ..contains("fine")
        };
        let checked = check(&format!("http://{address}/"), http).await;
        assert_eq!(checked.outcome, Outcome::Up, "{line}: {checked:?}");
    }
}
