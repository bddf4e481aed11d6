//! Domain checks against loopback RDAP servers and a loopback bootstrap registry.

use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::net::TcpSocket;
use vigilmon_model::certificate::Expiry;
use vigilmon_model::monitor::{DomainDraft, OptionsDraft};
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;
use vigilmon_model::time::Time;
use vigilmon_runtime::clock::SystemClock;

use super::scripted::{scripted, tls_for_localhost};
use super::support::{
    TEST_TIMEOUT, checker, header_of, inconclusive, ok, read_request, response, serve, serve_with,
    spec_of,
};
use crate::check::Checker;
use crate::check::protocols::domain::Rdap;
use crate::probe::CheckOutput;

const FUTURE: &str = "2199-01-01T00:00:00Z";

/// An HTTP server that records each request before it responds.
struct Server {
    address: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Server {
    fn start(respond: impl Fn(&str) -> Vec<u8> + Send + 'static) -> Self {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::clone(&requests);
        let (address, _) = serve_with(move |request| {
            recorded.lock().push(request.to_owned());
            respond(request.split(' ').nth(1).unwrap_or_default())
        });
        Self { address, requests }
    }

    fn paths(&self) -> Vec<String> {
        let requests = self.requests.lock();
        let path = |request: &String| request.split(' ').nth(1).unwrap().to_owned();
        requests.iter().map(path).collect()
    }
}

fn domain_object(expires: &str) -> Vec<u8> {
    let event = format!(r#"{{"eventAction": "expiration", "eventDate": "{expires}"}}"#);
    ok(&format!(
        r#"{{"objectClassName": "domain", "events": [{event}]}}"#
    ))
}

fn draft(name: &str, rdap_url: Option<String>) -> DomainDraft {
    DomainDraft {
        name: Some(name.to_owned()),
        rdap_url,
        ..DomainDraft::default()
    }
}

fn spec_at(server: SocketAddr) -> CheckSpec {
    spec_of(draft("example.com", Some(format!("http://{server}/rdap"))))
}

fn with_bootstrap(server: &Server) -> Checker {
    let url = format!("http://{}/dns.json", server.address);
    Checker {
        rdap: Arc::new(Rdap::new(url.parse().unwrap())),
        ..checker()
    }
}

/// Repeats a check until its result satisfies a condition.
async fn check_until(checker: &Checker, spec: &CheckSpec, is_done: fn(&CheckOutput) -> bool) {
    let poll = async {
        while !is_done(&checker.check_once(spec, TEST_TIMEOUT).await) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, poll).await.unwrap();
}

#[tokio::test]
async fn concurrent_and_repeated_checks_share_one_request() {
    let server = Server::start(|_| domain_object(FUTURE));
    let (checker, spec) = (checker(), spec_at(server.address));
    let mut results = join_all((0..8).map(|_| checker.check_once(&spec, TEST_TIMEOUT))).await;
    results.push(checker.check_once(&spec, TEST_TIMEOUT).await);
    let expiry = Expiry::of_domain(Time::parse_rfc3339(FUTURE).unwrap());
    for checked in results {
        assert_eq!(checked.outcome, Outcome::Up);
        assert_eq!(checked.certificate.as_ref(), Some(&expiry));
    }
    assert_eq!(server.paths(), ["/rdap/domain/example.com"]);
    let request = server.requests.lock()[0].clone();
    assert!(
        header_of(&request, "accept")
            .unwrap()
            .starts_with("application/rdap+json")
    );
}

#[tokio::test]
async fn a_cached_registration_expires_without_another_request() {
    let server = Server::start(|_| {
        let soon = SystemClock::shared().now() + Duration::from_secs(2);
        domain_object(&soon.to_rfc3339())
    });
    let spec = spec_at(server.address);
    check_until(&checker(), &spec, |checked| checked.outcome.is_down()).await;
    assert_eq!(server.paths().len(), 1);
}

#[tokio::test]
async fn the_bootstrap_registry_is_requested_once_and_redirects_are_followed() {
    let registry = Server::start(|path| match path {
        "/v1/domain/moved.com" => response("301 Moved Permanently", &["location: /other"], b""),
        _ => domain_object(FUTURE),
    });
    let services = format!(
        r#"{{"services": [[["com"], ["http://{}/v1/"]]]}}"#,
        registry.address
    );
    let bootstrap = Server::start(move |_| ok(&services));
    let checker = with_bootstrap(&bootstrap);
    let check = async |name| {
        checker
            .check_once(&spec_of(draft(name, None)), TEST_TIMEOUT)
            .await
    };
    assert_eq!(check("bücher.com").await.outcome, Outcome::Up);
    assert_eq!(check("moved.com").await.outcome, Outcome::Up);
    let unlisted = check("example.de").await;
    let (code, text) = inconclusive(&unlisted);
    assert_eq!(code, ReasonCode::DomainUnknown);
    assert_eq!(text, "IANA lists no RDAP service for .de");
    assert_eq!(bootstrap.paths(), ["/dns.json"]);
    let expected = [
        "/v1/domain/xn--bcher-kva.com",
        "/v1/domain/moved.com",
        "/other",
    ];
    assert_eq!(registry.paths(), expected);
}

#[tokio::test]
async fn a_failed_bootstrap_request_is_not_repeated_for_each_domain() {
    let bootstrap = Server::start(|_| response("503 Service Unavailable", &[], b""));
    let checker = with_bootstrap(&bootstrap);
    for name in ["example.com", "example.org"] {
        let checked = checker
            .check_once(&spec_of(draft(name, None)), TEST_TIMEOUT)
            .await;
        assert_eq!(
            inconclusive(&checked).1,
            "IANA's RDAP bootstrap registry returned HTTP 503"
        );
    }
    assert_eq!(bootstrap.paths().len(), 1);
}

#[tokio::test]
async fn a_request_that_reached_no_server_is_repeated_by_the_next_check() {
    // The port refuses connections until it listens.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let (checker, spec) = (checker(), spec_at(socket.local_addr().unwrap()));
    let refused = checker.check_once(&spec, TEST_TIMEOUT).await;
    assert!(inconclusive(&refused).1.contains("refused"), "{refused:?}");

    let listener = socket.listen(1).unwrap().into_std().unwrap();
    listener.set_nonblocking(false).unwrap();
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        read_request(&mut stream);
        stream.write_all(&domain_object(FUTURE)).unwrap();
    });
    // The shortest interval of a monitor.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(checked.outcome, Outcome::Up);
}

#[tokio::test]
async fn an_unresponsive_bootstrap_registry_leaves_time_for_a_known_rdap_server() {
    let registry = Server::start(|_| domain_object(FUTURE));
    let silent = scripted(|peer| peer.drain());
    let rdap = Rdap::new(format!("http://{}/", silent.address).parse().unwrap());
    let services = format!(
        r#"{{"services": [[["com"], ["http://{}/"]]]}}"#,
        registry.address
    );
    rdap.insert_outdated_bootstrap(&services);
    let checker = Checker {
        rdap: Arc::new(rdap),
        ..checker()
    };
    let spec = spec_of(draft("example.com", None));
    let checked = checker.check_once(&spec, Duration::from_secs(6)).await;
    assert_eq!(checked.outcome, Outcome::Up);
    assert!(silent.received().starts_with(b"GET"));
}

#[tokio::test]
async fn a_rate_limited_request_is_retried_when_the_server_allows_it() {
    let count = AtomicUsize::new(0);
    let server = Server::start(move |_| match count.fetch_add(1, Ordering::Relaxed) {
        0 => response("429 Too Many Requests", &["retry-after: 1"], b""),
        _ => domain_object(FUTURE),
    });
    let (checker, spec) = (checker(), spec_at(server.address));
    assert_eq!(
        inconclusive(&checker.check_once(&spec, TEST_TIMEOUT).await).0,
        ReasonCode::DomainUnknown
    );
    check_until(&checker, &spec, |checked| checked.outcome == Outcome::Up).await;
    assert_eq!(server.paths().len(), 2);
}

#[tokio::test]
async fn a_rate_limit_pauses_all_requests_to_that_server_only() {
    let limited = Server::start(|_| response("429 Too Many Requests", &["retry-after: 600"], b""));
    let checker = checker();
    for n in 0..8 {
        let url = format!("http://{}/v{n}/", limited.address);
        let spec = spec_of(draft(&format!("shop-{n}.com"), Some(url)));
        let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
        assert!(inconclusive(&checked).1.contains("HTTP 429"), "{checked:?}");
    }
    assert_eq!(limited.paths().len(), 1);
    let other = spec_at(Server::start(|_| domain_object(FUTURE)).address);
    assert_eq!(
        checker.check_once(&other, TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
}

#[tokio::test]
async fn a_cached_result_is_marked_whatever_its_outcome() {
    for reply in [
        domain_object(FUTURE),
        domain_object("2020-03-01"),
        response("500 Internal Server Error", &[], b""),
    ] {
        let server = Server::start(move |_| reply.clone());
        let (checker, spec) = (checker(), spec_at(server.address));
        for is_cached in [false, true] {
            let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
            let hint = checked.observation.unwrap_or_default().hint;
            assert_eq!(hint.contains("was cached at"), is_cached, "{hint}");
            assert_eq!(hint.contains("queried next at"), is_cached, "{hint}");
        }
    }
}

#[tokio::test]
async fn public_only_checks_obey_the_address_policy_and_have_their_own_cache() {
    let server = Server::start(|_| domain_object(FUTURE));
    let (checker, trusted) = (with_bootstrap(&server), spec_at(server.address));
    let restricted = |spec: &CheckSpec| CheckSpec {
        public_only: true,
        ..spec.clone()
    };
    let through_bootstrap = restricted(&spec_of(draft("example.com", None)));
    for _ in 0..2 {
        for spec in [&restricted(&trusted), &through_bootstrap] {
            assert_eq!(
                inconclusive(&checker.check_once(spec, TEST_TIMEOUT).await).0,
                ReasonCode::AddressDenied
            );
        }
        assert_eq!(
            checker.check_once(&trusted, TEST_TIMEOUT).await.outcome,
            Outcome::Up
        );
    }
    assert_eq!(server.paths(), ["/rdap/domain/example.com"]);
}

#[tokio::test]
async fn an_unverified_response_is_not_shared_with_monitors_that_verify() {
    let (config, trusting) = tls_for_localhost();
    let server = scripted(move |peer| {
        peer.start_tls(&config);
        while !peer.line().is_empty() {}
        peer.send(domain_object(FUTURE));
    });
    let verifying = draft("example.com", Some(format!("https://{}/", server.address)));
    let insecure = spec_of(DomainDraft {
        options: OptionsDraft {
            insecure: Some(true),
            ..OptionsDraft::default()
        },
        ..verifying.clone()
    });
    let (checker, verifying) = (checker(), spec_of(verifying));
    assert_eq!(
        checker.check_once(&insecure, TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    let rejected = checker.check_once(&verifying, TEST_TIMEOUT).await;
    assert_eq!(inconclusive(&rejected).0, ReasonCode::DomainUnknown);
    assert!(
        inconclusive(&rejected).1.contains("certificate"),
        "{rejected:?}"
    );
    let verified = trusting.check_once(&verifying, TEST_TIMEOUT).await;
    assert!(verified.certificate.unwrap().is_domain());
}

#[tokio::test]
async fn garbage_endless_and_stalled_responses_are_inconclusive() {
    let garbage = Server::start(|_| b"\x00\xff garbage\r\n\r\n".to_vec()).address;
    let endless = serve(|mut stream| {
        read_request(&mut stream);
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n");
        while stream.write_all(&[b'['; 8192]).is_ok() {}
    });
    let stalled = scripted(|peer| peer.drain());
    for (server, timeout, expected) in [
        (
            garbage,
            TEST_TIMEOUT,
            "the request to the RDAP server failed",
        ),
        (endless, TEST_TIMEOUT, "too large"),
        (stalled.address, Duration::from_millis(300), "timeout"),
    ] {
        let checked = checker().check_once(&spec_at(server), timeout).await;
        let (code, text) = inconclusive(&checked);
        assert_eq!(code, ReasonCode::DomainUnknown, "{text}");
        assert!(text.contains(expected), "{text}");
        assert!(checked.unanswered.is_empty());
    }
}
