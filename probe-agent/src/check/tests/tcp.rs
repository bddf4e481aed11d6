use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr};
use std::sync::mpsc::channel;
use std::time::Duration;

use rustls::{ServerConnection, StreamOwned};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::{OptionsDraft, TcpDraft, TlsDraft};
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::scripted::assert_survives_broken_servers;
use super::secure::{authority, config, identity};
use super::support::*;
use crate::probe::CheckOutput;

/// Long enough for a local server to respond, and short enough to let it expire in a test.
const SHORT_TIMEOUT: Duration = Duration::from_millis(700);

fn expecting(address: SocketAddr, send: &str, expect: &str) -> TcpDraft {
    let text = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    TcpDraft {
        address: Some(address.to_string()),
        send: text(send),
        expect: text(expect),
        ..TcpDraft::default()
    }
}

async fn run_check(draft: TcpDraft, timeout: Duration) -> CheckOutput {
    checker().check_once(&spec_of(draft), timeout).await
}

#[tokio::test]
async fn a_connection_is_enough_and_ends_without_a_reset() {
    let (ended, ends) = channel();
    let address = serve(move |mut stream| {
        let mut byte = [0];
        stream.write_all(b"5.7.44-server greets").unwrap();
        let stopped = stream.read(&mut byte).unwrap();
        // Data that is sent after the client has closed its write side.
        stream.write_all(b"bye").unwrap();
        stream.shutdown(Shutdown::Write).unwrap();
        let closed = stream.read(&mut byte).map_err(|error| error.kind());
        ended.send((stopped, closed)).unwrap();
    });
    let checked = run_check(expecting(address, "", ""), TEST_TIMEOUT).await;
    assert_eq!(checked.outcome, Outcome::Up);
    assert!(checked.duration.unwrap() < TEST_TIMEOUT && checked.phases.connect.is_some());
    let closed: (usize, Result<usize, ErrorKind>) = ends.recv_timeout(TEST_TIMEOUT).unwrap();
    assert_eq!(closed, (0, Ok(0)));
}

#[tokio::test]
async fn expected_text_is_found_across_packet_boundaries() {
    let address = serve(|mut stream| {
        let mut request = [0; 6];
        stream.read_exact(&mut request).unwrap();
        assert_eq!(&request, b"PING\r\n");
        for piece in [&b"+P"[..], b"ON", b"G\r\n"] {
            stream.write_all(piece).unwrap();
            std::thread::sleep(Duration::from_millis(20));
        }
        let _ = stream.read(&mut request);
    });
    let checked = run_check(expecting(address, r"PING\r\n", r"+PONG\r\n"), TEST_TIMEOUT).await;
    assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
    let phases = checked.phases;
    assert!(phases.first_byte.is_some() && phases.transfer.is_some());
}

#[tokio::test]
async fn a_response_without_the_expected_text_is_down_and_quoted() {
    let busy = serve(|mut stream| {
        let _ = stream.write_all(b"421 Too many connections\r\n");
    });
    let checked = run_check(expecting(busy, "", "220 "), TEST_TIMEOUT).await;
    let (code, text) = down(&checked);
    assert_eq!(code, ReasonCode::TcpExpect);
    let expected =
        r"`220 ` not found before the connection closed; received `421 Too many connections\r\n`";
    assert_eq!(text, expected);
    let seen = checked.observation.unwrap();
    assert_eq!(seen.body_excerpt, "421 Too many connections\r\n");

    let closing = serve(drop);
    let checked = run_check(expecting(closing, "", "220 "), TEST_TIMEOUT).await;
    let (code, text) = down(&checked);
    assert_eq!(code, ReasonCode::TcpExpect);
    assert!(text.contains("without a response"), "{text}");
}

#[tokio::test]
async fn servers_that_never_send_the_expected_text_are_down_within_the_timeout() {
    let silent = serve(|mut stream| {
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let slow = serve(|mut stream| {
        while stream.write_all(b"a").is_ok() {
            std::thread::sleep(Duration::from_millis(100));
        }
    });
    let endless = serve(|mut stream| while stream.write_all(&[b'a'; 4096]).is_ok() {});
    for (address, timeout, code, expected) in [
        (silent, SHORT_TIMEOUT, ReasonCode::Timeout, "first byte"),
        (slow, SHORT_TIMEOUT, ReasonCode::TcpExpect, "within 700ms"),
        (endless, TEST_TIMEOUT, ReasonCode::TcpExpect, "first 64 KiB"),
    ] {
        let checked = run_check(expecting(address, "", "220 "), timeout).await;
        let (seen, text) = down(&checked);
        assert_eq!(seen, code, "{text}");
        assert!(text.contains(expected), "{text}");
    }
    // Without expected text, an endless response is not a failure.
    let checked = run_check(expecting(endless, "", ""), TEST_TIMEOUT).await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn broken_servers_are_down() {
    let spec = |address| spec_of(expecting(address, "", "220 "));
    assert_survives_broken_servers(spec, &[ReasonCode::TcpExpect]).await;
}

#[tokio::test]
async fn a_closed_port_is_refused_and_a_denied_address_is_never_contacted() {
    // Bind without listening, which reserves the port.
    let reserved = tokio::net::TcpSocket::new_v4().unwrap();
    reserved.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let closed = reserved.local_addr().unwrap();
    let checked = run_check(expecting(closed, "", ""), TEST_TIMEOUT).await;
    assert_eq!(down(&checked).0, ReasonCode::TcpRefused);

    let spec = spec_of(expecting(closed, "", ""));
    let strict = checker_of(AddressPolicy::default(), Vec::new());
    let checked = strict.check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(inconclusive(&checked).0, ReasonCode::AddressDenied);
}

#[tokio::test]
async fn the_line_ending_hint_appears_only_without_a_response() {
    let silent = serve(|mut stream| {
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let spec = spec_of(expecting(silent, "PING", "+PONG"));
    let hints = |checked: CheckOutput| checked.observation.unwrap().hint.contains("line ending");
    assert!(hints(checker().check_once(&spec, SHORT_TIMEOUT).await));
    let strict = checker_of(AddressPolicy::default(), Vec::new());
    assert!(!hints(strict.check_once(&spec, SHORT_TIMEOUT).await));
}

#[tokio::test]
async fn a_slow_connection_is_degraded() {
    let address = serve(|mut stream| {
        std::thread::sleep(Duration::from_millis(50));
        let _ = stream.write_all(b"220 ready\r\n");
    });
    let draft = TcpDraft {
        options: OptionsDraft {
            degraded_latency: Some(vec![Duration::from_millis(20)]),
            ..OptionsDraft::default()
        },
        ..expecting(address, "", "220 ")
    };
    let checked = run_check(draft, TEST_TIMEOUT).await;
    let Outcome::Degraded(reason) = &checked.outcome else {
        panic!("{checked:?}");
    };
    assert_eq!(reason.code, ReasonCode::Latency);
    assert_eq!(checked.observation.unwrap().assertions.len(), 1);
}

#[tokio::test]
async fn over_tls_verifies_the_certificate_and_offers_no_http_alpn() {
    let root = authority();
    // A server with ALPN rejects a client that offers only other protocols.
    let config = std::sync::Arc::new(config(identity(&root, "localhost", |_| {}), &[b"imap"]));
    let address = serve(move |mut stream| {
        let mut tls = ServerConnection::new(config.clone()).unwrap();
        if tls.complete_io(&mut stream).is_err() {
            return;
        }
        let mut stream = StreamOwned::new(tls, stream);
        let _ = stream.write_all(b"* OK ready\r\n");
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let named = |host: &str| Some(format!("{host}:{}", address.port()));
    let imap = TcpDraft {
        address: named("localhost"),
        over_tls: Some(true),
        ..expecting(address, "", "* OK")
    };
    let tls = TlsDraft {
        address: named("localhost"),
        ..TlsDraft::default()
    };
    let other_name = TlsDraft {
        address: named("127.0.0.1"),
        ..TlsDraft::default()
    };
    let checker = checker_of(AddressPolicy::local(), vec![root.der().clone()]);
    for spec in [spec_of(imap), spec_of(tls.clone())] {
        let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
        assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
        assert!(checked.phases.tls.is_some());
    }
    let checked = checker.check_once(&spec_of(other_name), TEST_TIMEOUT).await;
    assert_eq!(down(&checked).0, ReasonCode::TlsWrongHost);
    let checked = super::support::checker()
        .check_once(&spec_of(tls), TEST_TIMEOUT)
        .await;
    assert_eq!(down(&checked).0, ReasonCode::TlsUntrusted);
}

#[tokio::test]
async fn a_tls_check_of_a_plaintext_port_fails() {
    let greeting = serve(|mut stream| {
        let _ = stream.write_all(b"220 ready, and this is no TLS\r\n");
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let silent = serve(|mut stream| {
        let _ = stream.read_to_end(&mut Vec::new());
    });
    for (address, timeout, code) in [
        (greeting, TEST_TIMEOUT, ReasonCode::TlsHandshake),
        (silent, SHORT_TIMEOUT, ReasonCode::Timeout),
    ] {
        let draft = TlsDraft {
            address: Some(address.to_string()),
            ..TlsDraft::default()
        };
        let checked = checker().check_once(&spec_of(draft), timeout).await;
        assert_eq!(down(&checked).0, code, "{checked:?}");
    }
}

#[tokio::test]
async fn a_tls_alert_on_a_plain_connection_suggests_tls() {
    let address = serve(|mut stream| {
        stream.write_all(&[0x15, 3, 3, 0, 2, 2, 70]).unwrap();
    });
    let checked = run_check(expecting(address, "", "+PONG"), TEST_TIMEOUT).await;
    assert!(checked.observation.unwrap().hint.contains("--over-tls"));
}
