//! `--proxy`, against proxies that follow a script. The end-to-end tests use real ones.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::support::*;
use crate::probe::CheckOutput;

const SHORT_TIMEOUT: Duration = Duration::from_millis(300);
/// Base64 of `ann:hunter2`.
const ENCODED: &str = "YW5uOmh1bnRlcjI=";

async fn through(scheme: &str, proxy: SocketAddr, url: &str, timeout: Duration) -> CheckOutput {
    let http = HttpDraft {
        proxy: Some(format!("{scheme}://ann:hunter2@{proxy}").into()),
        ..HttpDraft::default()
    };
    checker().check_once(&spec(url, http), timeout).await
}

fn drain(mut stream: TcpStream) {
    let _ = std::io::copy(&mut stream, &mut std::io::sink());
}

/// Accepts a SOCKS5 client without a login, and returns the target of its request.
fn read_socks_request(stream: &mut TcpStream) -> String {
    let mut head = [0; 5];
    stream.read_exact(&mut head[..4]).unwrap();
    stream.write_all(&[5, 0]).unwrap();
    stream.read_exact(&mut head).unwrap();
    let mut host = vec![0; head[4].into()];
    let mut port = [0; 2];
    stream.read_exact(&mut host).unwrap();
    stream.read_exact(&mut port).unwrap();
    let host = String::from_utf8(host).unwrap();
    format!("{host}:{}", u16::from_be_bytes(port))
}

const fn socks_reply(code: u8) -> [u8; 10] {
    [5, code, 0, 1, 0, 0, 0, 0, 0, 0]
}

#[tokio::test]
async fn plain_http_uses_the_absolute_form_and_https_a_tunnel_on_every_hop() {
    let (proxy, requests) = serve_with(|request| match request.starts_with("CONNECT") {
        true => response("502 hunter2", &[], b""),
        false => response("302 Found", &["location: https://next.test/"], b""),
    });
    let checked = through("http", proxy, "http://shop.test:81/a?b=c", TEST_TIMEOUT).await;
    let (code, text) = down(&checked);
    assert_eq!(code, ReasonCode::TcpUnreachable);
    let cause = "cannot reach next.test:443: HTTP 502 Bad Gateway";
    let expected = format!("the proxy {proxy} did not specify why it {cause}");
    assert!(text.starts_with(&expected), "{text}");
    assert!(checked.unanswered.is_empty());
    for line in ["GET http://shop.test:81/a?b=c ", "CONNECT next.test:443 "] {
        let request = requests.recv().unwrap();
        assert!(request.starts_with(line), "{request}");
        let authorization = header_of(&request, "proxy-authorization");
        assert_eq!(authorization, Some(format!("Basic {ENCODED}").as_str()));
    }
}

#[tokio::test]
async fn the_target_receives_no_proxy_credentials_and_may_respond_with_407() {
    let (sender, requests) = std::sync::mpsc::channel();
    let proxy = serve(move |mut stream| {
        let target = read_socks_request(&mut stream);
        stream.write_all(&socks_reply(0)).unwrap();
        sender.send((target, read_request(&mut stream))).unwrap();
        let _ = stream.write_all(&response("407 Login", &[], b""));
    });
    let checked = through("socks5", proxy, "http://shop.test/a", TEST_TIMEOUT).await;
    assert_eq!(down(&checked).0, ReasonCode::HttpStatus);
    let (target, request) = requests.recv().unwrap();
    assert_eq!(target, "shop.test:80");
    assert!(request.starts_with("GET /a HTTP/1.1"), "{request}");
    assert_eq!(header_of(&request, "proxy-authorization"), None);
}

#[tokio::test]
async fn only_a_rejection_by_the_proxy_itself_is_inconclusive() {
    let tinyproxy = "server: tinyproxy/1.11.1";
    let squid = "x-squid-error: ERR_ACCESS_DENIED 0";
    for (status, headers, is_rejection) in [
        ("407 Login", &[][..], true),
        ("401 Login", &[tinyproxy], true),
        ("401 Login", &[tinyproxy, "via: 1.1 tinyproxy"], false),
        ("401 Login", &[], false),
        ("403 Denied", &[squid, "via: 1.1 forward"], true),
        (
            "403 Denied",
            &[squid, "via: 1.1 reverse, 1.1 forward"],
            false,
        ),
    ] {
        let echo = format!("ann:hunter2 is {ENCODED}");
        let (proxy, _) = serve_response(response(status, headers, echo.as_bytes()));
        let checked = through("http", proxy, "http://shop.test/", TEST_TIMEOUT).await;
        match is_rejection {
            true => assert_eq!(inconclusive(&checked).0, ReasonCode::ProxyFailed),
            false => assert_eq!(down(&checked).0, ReasonCode::HttpStatus),
        }
        let shown = format!("{checked:?}");
        assert!(!shown.contains("hunter2") && !shown.contains(ENCODED));
    }
}

#[tokio::test]
async fn a_5xx_response_of_the_proxy_is_classified_by_its_cause() {
    use ReasonCode::{DnsFailure, HttpProtocol, ProxyFailed, TcpUnreachable};
    for (status, header, code) in [
        ("500 No", "server: tinyproxy/1.11.1", TcpUnreachable),
        ("502 No", "server: tinyproxy/1.11.1", ProxyFailed),
        ("503 No", "x-squid-error: ERR_DNS_FAIL 0", DnsFailure),
        ("502 No", "x-squid-error: ERR_READ_ERROR 104", HttpProtocol),
        ("503 No", "x-squid-error: ERR_CANNOT_FORWARD 0", ProxyFailed),
    ] {
        let (proxy, _) = serve_response(response(status, &[header], b""));
        for url in ["http://shop.test/", "https://shop.test/"] {
            let checked = through("http", proxy, url, TEST_TIMEOUT).await;
            assert_eq!(checked.outcome.reason().unwrap().code, code, "{url}");
        }
    }
}

#[tokio::test]
async fn an_error_that_may_be_the_proxys_own_is_not_inverted_to_up() {
    let tinyproxy = "server: tinyproxy/1.11.1";
    let squid = "x-squid-error: ERR_CONNECT_FAIL 111";
    // The scripted proxy contacts no target.
    for (status, header, url, is_up) in [
        ("500 No", tinyproxy, "http://shop.test/", false),
        ("500 No", tinyproxy, "https://shop.test/", false),
        ("500 No", tinyproxy, "https://127.0.0.1/", true),
        ("503 No", squid, "https://shop.test/", true),
        ("503 No", "server: other", "https://127.0.0.1/", false),
    ] {
        let (proxy, _) = serve_response(response(status, &[header], b""));
        let checked = through("http", proxy, url, TEST_TIMEOUT).await;
        assert_eq!(down(&checked).0, ReasonCode::TcpUnreachable);
        let inverted = checked.outcome.inverted();
        assert_eq!(inverted == Outcome::Up, is_up, "{header} for {url}");
    }
}

#[tokio::test]
async fn a_proxy_that_closes_or_sends_garbage_or_endless_headers_is_inconclusive() {
    let closing = serve(drop);
    let garbage = serve(|mut stream| {
        let _ = stream.write_all(b"\x00\xffgarbage\r\n\r\n");
        drain(stream);
    });
    let endless = serve(|mut stream| {
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\n");
        while stream.write_all(b"x-more: yes\r\n").is_ok() {}
    });
    for proxy in [closing, garbage, endless] {
        for scheme in ["http", "socks5"] {
            let checked = through(scheme, proxy, "https://shop.test/", TEST_TIMEOUT).await;
            assert_eq!(inconclusive(&checked).0, ReasonCode::ProxyFailed);
        }
    }
}

#[tokio::test]
async fn an_absolute_form_request_to_a_server_that_is_no_http_proxy_is_inconclusive() {
    let (socks, _) = serve_response(b"\x05\xff".to_vec());
    let checked = through("http", socks, "http://shop.test/", TEST_TIMEOUT).await;
    let text = format!("the proxy {socks} did not respond with HTTP");
    assert_eq!(
        inconclusive(&checked),
        (ReasonCode::ProxyFailed, text.as_str())
    );
}

#[tokio::test]
async fn a_socks_reply_distinguishes_the_proxys_rules_from_an_unreachable_target() {
    for code in 1..=8 {
        let proxy = serve(move |mut stream| {
            read_socks_request(&mut stream);
            stream.write_all(&socks_reply(code)).unwrap();
        });
        let checked = through("socks5", proxy, "https://shop.test/", TEST_TIMEOUT).await;
        match code {
            2 | 7 | 8 => assert_eq!(inconclusive(&checked).0, ReasonCode::ProxyFailed),
            _ => assert_eq!(down(&checked).0, ReasonCode::TcpUnreachable),
        }
        let is_up = checked.outcome.inverted() == Outcome::Up;
        assert_eq!(is_up, matches!(code, 5 | 6), "{code}");
    }
}

#[tokio::test]
async fn a_stall_is_the_targets_only_after_the_proxy_has_received_the_request() {
    let silent = through("socks5", serve(drain), "https://shop.test/", SHORT_TIMEOUT).await;
    assert_eq!(inconclusive(&silent).0, ReasonCode::ProxyFailed);
    let connecting = serve(|mut stream| {
        read_socks_request(&mut stream);
        drain(stream);
    });
    // Long enough for the greeting on a busy machine.
    let timeout = Duration::from_secs(3);
    let (socks, http) = tokio::join!(
        through("socks5", connecting, "https://shop.test/", timeout),
        through("http", serve(drain), "https://shop.test/", timeout),
    );
    for checked in [socks, http] {
        assert_eq!(down(&checked).0, ReasonCode::Timeout);
    }
}

#[tokio::test]
async fn the_address_policy_applies_to_a_literal_address_in_a_redirect() {
    // The scripted proxy contacts no target.
    let (proxy, requests) =
        serve_response(response("302 Found", &["location: http://127.0.0.2/"], b""));
    let http = HttpDraft {
        proxy: Some(format!("http://{proxy}").into()),
        ..HttpDraft::default()
    };
    let policy = AddressPolicy::new(vec!["127.0.0.1/32".parse().unwrap()]);
    let checker = checker_of(policy, Vec::new());
    let checked = checker
        .check_once(&spec("http://shop.test/", http), TEST_TIMEOUT)
        .await;
    assert_eq!(down(&checked).0, ReasonCode::HttpRedirects);
    let request = requests.recv().unwrap();
    assert!(request.starts_with("GET http://shop.test/ "), "{request}");
    assert_eq!(header_of(&request, "proxy-authorization"), None);
}
