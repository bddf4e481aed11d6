//! Checks with OAuth2, against scripted token endpoints and targets.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Duration;

use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::monitor::oauth::OAuthDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;
use vigilmon_runtime::clock::Stopwatch;

use super::scripted::assert_survives_broken_servers;
use super::support::{
    TEST_TIMEOUT, checker, down, header_of, inconclusive, ok, response, serve_response, serve_with,
    spec,
};

fn monitor(target: SocketAddr, endpoint: SocketAddr) -> CheckSpec {
    let http = HttpDraft {
        oauth: OAuthDraft {
            token_url: Some(format!("http://{endpoint}/token")),
            client: Some("app:canary secret+".into()),
            ..OAuthDraft::default()
        },
        ..HttpDraft::default()
    };
    spec(&format!("http://{target}/"), http)
}

/// Issues `canary-1`, `canary-2` and so on.
fn endpoint(expires_in: f64) -> SocketAddr {
    let count = AtomicUsize::new(1);
    let respond = move |_: &str| {
        let number = count.fetch_add(1, Ordering::Relaxed);
        ok(&format!(
            r#"{{"access_token": "canary-{number}", "expires_in": {expires_in}}}"#
        ))
    };
    serve_with(respond).0
}

/// Responds to the first requests with these statuses, and then with 200. It echoes each request.
fn target(statuses: &'static [&'static str]) -> (SocketAddr, Receiver<String>) {
    let count = AtomicUsize::new(0);
    serve_with(move |request| {
        let status = statuses.get(count.fetch_add(1, Ordering::Relaxed));
        response(status.unwrap_or(&"200 OK"), &[], request.as_bytes())
    })
}

/// The numbers of the tokens in the next `count` requests.
fn tokens(requests: &Receiver<String>, count: usize) -> String {
    let numbers = (0..count).map(|_| {
        let request = requests.recv_timeout(TEST_TIMEOUT).unwrap();
        let authorization = header_of(&request, "authorization").unwrap();
        authorization.replace("Bearer canary-", "")
    });
    numbers.collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn a_token_is_reused_only_by_its_own_monitor_and_until_it_expires() {
    let ((target, requests), checker) = (target(&[]), checker());
    let lasting = endpoint(3600.0);
    let (first, twin) = (monitor(target, lasting), monitor(target, lasting));
    let lifetime = Duration::from_millis(20);
    let expiring = monitor(target, endpoint(lifetime.as_secs_f64()));
    for spec in [&first, &first, &twin, &first, &expiring, &expiring] {
        assert_eq!(
            checker.check_once(spec, TEST_TIMEOUT).await.outcome,
            Outcome::Up
        );
        tokio::time::sleep(lifetime).await;
    }
    assert_eq!(tokens(&requests, 6), "1 1 2 1 1 2");
}

#[tokio::test]
async fn a_lasting_403_does_not_request_a_token_for_every_check() {
    let (target, requests) = target(&["200 OK", "403 No", "403 No", "403 No"]);
    let (spec, checker) = (monitor(target, endpoint(3600.0)), checker());
    for is_down in [false, true, true, false] {
        let outcome = checker.check_once(&spec, TEST_TIMEOUT).await.outcome;
        assert_eq!(outcome.is_down(), is_down);
    }
    assert_eq!(tokens(&requests, 5), "1 1 2 2 2");
}

#[tokio::test]
async fn an_intermittent_403_replaces_the_token_once_and_is_then_reported() {
    let (target, requests) = target(&["200 OK", "403 No", "200 OK", "403 No"]);
    let (spec, checker) = (monitor(target, endpoint(3600.0)), checker());
    for is_down in [false, false, true, false] {
        let outcome = checker.check_once(&spec, TEST_TIMEOUT).await.outcome;
        assert_eq!(outcome.is_down(), is_down);
    }
    assert_eq!(tokens(&requests, 5), "1 1 2 2 2");
}

#[tokio::test]
async fn a_token_that_gets_a_403_is_used_until_it_can_be_replaced() {
    let count = AtomicUsize::new(1);
    let (endpoint, _) = serve_with(move |_| match count.fetch_add(1, Ordering::Relaxed) {
        2 => response("503 No", &[], b""),
        number => ok(&format!(
            r#"{{"access_token": "canary-{number}", "expires_in": 3600}}"#
        )),
    });
    let (target, requests) = target(&["200 OK", "403 No", "200 OK", "403 No"]);
    let (spec, checker) = (monitor(target, endpoint), checker());
    for code in [None, Some(ReasonCode::HttpStatus), None, None] {
        let outcome = checker.check_once(&spec, TEST_TIMEOUT).await.outcome;
        assert_eq!(outcome.reason().map(|it| it.code), code);
    }
    assert_eq!(tokens(&requests, 5), "1 1 1 1 3");
}

#[tokio::test]
async fn a_cached_token_that_is_rejected_is_replaced_within_the_check() {
    for statuses in [&["200 OK", "401 No"], &["200 OK", "403 No"]] {
        let (target, requests) = target(statuses);
        let (spec, checker) = (monitor(target, endpoint(3600.0)), checker());
        for _ in 0..3 {
            assert_eq!(
                checker.check_once(&spec, TEST_TIMEOUT).await.outcome,
                Outcome::Up
            );
        }
        assert_eq!(tokens(&requests, 4), "1 1 2 2");
    }
}

#[tokio::test]
async fn a_new_token_that_gets_a_401_is_not_retried_or_shown() {
    let (target, requests) = target(&["200 OK", "401 No", "401 No", "401 No", "403 No"]);
    let (spec, checker) = (monitor(target, endpoint(3600.0)), checker());
    assert_eq!(
        checker.check_once(&spec, TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    for status in ["401", "401", "403"] {
        let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
        let (code, text) = down(&checked);
        assert!(code == ReasonCode::HttpStatus && text.contains(status));
        let shown = format!("{checked:?}");
        assert!(
            shown.contains("Bearer …") && !shown.contains("canary"),
            "{shown}"
        );
    }
    assert_eq!(tokens(&requests, 5), "1 1 2 3 4");
}

#[tokio::test]
async fn neither_the_token_nor_the_client_secret_follows_a_redirect() {
    let (elsewhere, requests) = serve_response(ok(""));
    let location = format!("location: http://{elsewhere}/");
    let (redirect, _) = serve_response(response("307 Temporary Redirect", &[&location], b""));
    let checked = checker()
        .check_once(&monitor(elsewhere, redirect), TEST_TIMEOUT)
        .await;
    let text = "the OAuth2 token endpoint returned 307";
    assert_eq!(down(&checked), (ReasonCode::OauthToken, text));

    let spec = monitor(redirect, endpoint(3600.0));
    assert_eq!(
        checker().check_once(&spec, TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    let request = requests.recv_timeout(TEST_TIMEOUT).unwrap();
    assert!(
        request.starts_with("GET") && !request.contains("canary"),
        "{request}"
    );
}

#[tokio::test]
async fn errors_of_the_token_endpoint_are_quoted_without_secrets() {
    let rejection = r#"{"error": "invalid_client", "error_description": "not canary secret+"}"#;
    let cases = [
        ("401 No", rejection, "401: `invalid_client: not …`"),
        ("503 No", "try again later\n", "503: `try again later`"),
        ("500 No", r#"{"access_token": "canary-1"}"#, "500"),
        (
            "200 OK",
            r#"{"token": "canary-1"}"#,
            "200 with no `access_token`",
        ),
    ];
    for (status, body, expected) in cases {
        let (endpoint, _) = serve_response(response(status, &[], body.as_bytes()));
        let checked = checker()
            .check_once(&monitor(endpoint, endpoint), TEST_TIMEOUT)
            .await;
        let text = format!("the OAuth2 token endpoint returned {expected}");
        assert_eq!(down(&checked), (ReasonCode::OauthToken, text.as_str()));
        assert!(!format!("{checked:?}").contains("canary"), "{checked:?}");
    }
}

#[tokio::test]
async fn the_token_request_is_not_part_of_the_latency() {
    const DELAY: Duration = Duration::from_millis(200);
    let (slow, _) = serve_with(|_| {
        std::thread::sleep(DELAY);
        ok(r#"{"access_token": "canary-1"}"#)
    });
    let (spec, checker) = (monitor(target(&[]).0, slow), checker());
    let watch = Stopwatch::start();
    let checked = checker.check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(checked.outcome, Outcome::Up);
    assert!(checked.duration.unwrap() + DELAY <= watch.elapsed());
}

#[tokio::test]
async fn the_token_endpoint_obeys_the_address_policy() {
    let (endpoint, requests) = serve_response(ok(""));
    let spec = CheckSpec {
        public_only: true,
        ..monitor(endpoint, endpoint)
    };
    let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
    let (code, text) = inconclusive(&checked);
    assert_eq!(code, ReasonCode::AddressDenied);
    assert!(
        text.starts_with("the OAuth2 token request failed"),
        "{text}"
    );
    assert!(requests.try_recv().is_err());
}

#[tokio::test]
async fn a_broken_token_endpoint_is_down() {
    let spec = |address| monitor(address, address);
    assert_survives_broken_servers(spec, &[ReasonCode::OauthToken]).await;
}
