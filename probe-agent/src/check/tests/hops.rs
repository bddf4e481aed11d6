use std::io::{ErrorKind, Read, Write};
use std::net::TcpListener;

use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_runtime::clock::Stopwatch;

use super::support::*;

fn redirect_to(location: &str) -> Vec<u8> {
    response("302 Found", &[&format!("location: {location}")], b"moved")
}

#[tokio::test]
async fn redirects_are_followed_and_shown_without_query_values() {
    let (address, requests) = serve_with(|request| match request.split(' ').nth(1).unwrap() {
        "/" => redirect_to("/a?token=hunter2"),
        "/a?token=hunter2" => redirect_to("b#part"),
        "/b" => response("503 No", &[], b"here"),
        other => panic!("{other}"),
    });
    let checked = check(&format!("http://{address}/"), HttpDraft::default()).await;
    let reason = format!("503 Service Unavailable (redirected to http://{address}/b, hop 2)");
    assert_eq!(down(&checked), (ReasonCode::HttpStatus, reason.as_str()));
    let observation = checked.observation.unwrap();
    assert_eq!(
        observation.redirects,
        [
            format!("http://{address}/a?token=…"),
            format!("http://{address}/b")
        ]
    );
    assert_eq!(observation.body_excerpt, "here");
    assert_eq!(requests.iter().take(3).count(), 3);
}

#[tokio::test]
async fn a_redirect_without_a_length_is_not_read_to_its_end() {
    let (sender, ends) = std::sync::mpsc::channel();
    let address = serve(move |mut stream| {
        if read_request(&mut stream).starts_with("GET /end ") {
            let _ = stream.write_all(&ok(""));
            return;
        }
        let _ = stream.write_all(b"HTTP/1.1 301 Moved\r\nlocation: /end\r\n\r\n");
        // Ends the body only when the client has hung up.
        let watch = Stopwatch::start();
        let _ = stream.read(&mut [0]);
        sender.send(watch.elapsed()).unwrap();
    });
    let mut checker = checker();
    checker.limits.drain_timeout = TEST_TIMEOUT / 2;
    let spec = spec(&format!("http://{address}/"), HttpDraft::default());
    assert_eq!(
        checker.check_once(&spec, TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    let waited = ends.recv().unwrap();
    assert!(waited < TEST_TIMEOUT / 4, "{waited:?}");
}

#[tokio::test]
async fn a_redirect_loop_ends_at_the_limit() {
    let (address, requests) = serve_response(redirect_to("/again"));
    let three = HttpDraft {
        follow_redirects: Some(3),
        ..HttpDraft::default()
    };
    let checked = check(&format!("http://{address}/"), three).await;
    assert_eq!(
        down(&checked),
        (ReasonCode::HttpRedirects, "more than 3 redirects")
    );
    assert_eq!(checked.observation.unwrap().redirects.len(), 3);
    assert_eq!(requests.iter().take(4).count(), 4);
}

#[tokio::test]
async fn a_cookie_from_a_redirect_is_sent_to_later_hops_of_its_host() {
    let (other, other_requests) = serve_with(|_| response("302 Found", &["location: /end"], b""));
    let elsewhere = format!("location: http://{other}/");
    let (address, origin_requests) = serve_with(move |request| {
        let cookies = header_of(request, "cookie").unwrap_or_default();
        match request.split(' ').nth(1).unwrap() {
            "/" if cookies.contains("seen=1") => response("302 Found", &[&elsewhere], b""),
            "/" => response(
                "302 Found",
                &["set-cookie: seen=1; path=/", "location: /"],
                b"",
            ),
            other => panic!("{other}"),
        }
    });
    let http = HttpDraft {
        header: list(&["Cookie: own=1"]),
        follow_redirects: Some(3),
        ..HttpDraft::default()
    };
    check(&format!("http://{address}/"), http).await;
    let cookies = |request: String| header_of(&request, "cookie").map(str::to_owned);
    assert_eq!(
        cookies(origin_requests.recv().unwrap()).as_deref(),
        Some("own=1")
    );
    assert_eq!(
        cookies(origin_requests.recv().unwrap()).as_deref(),
        Some("own=1; seen=1")
    );
    let on_another_port = cookies(other_requests.recv().unwrap());
    assert_eq!(on_another_port.as_deref(), Some("seen=1"));
}

#[tokio::test]
async fn a_redirect_loop_that_sets_ever_more_cookies_ends() {
    let many: Vec<String> = (0..400)
        .map(|n| format!("set-cookie: c{n}={}", "x".repeat(100)))
        .collect();
    let (address, requests) = serve_with(move |request| {
        let mut headers: Vec<&str> = many.iter().map(String::as_str).collect();
        let again = format!("location: /{}", request.len());
        headers.push(&again);
        response("302 Found", &headers, b"")
    });
    let checked = check(&format!("http://{address}/"), HttpDraft::default()).await;
    assert_eq!(
        down(&checked),
        (ReasonCode::HttpRedirects, "more than 10 redirects")
    );
    assert!(requests.iter().take(11).all(|request| request.len() < 8000));
}

#[tokio::test]
async fn a_redirect_preserves_the_bytes_of_its_location() {
    let (address, requests) = serve_with(|request| {
        if request.starts_with("GET / ") {
            b"HTTP/1.1 302 Found\r\nlocation: /caf\xe9 au lait\r\n\r\n".to_vec()
        } else {
            ok("")
        }
    });
    let checked = check(&format!("http://{address}/"), HttpDraft::default()).await;
    assert_eq!(checked.outcome, Outcome::Up);
    let last = requests.iter().nth(1).unwrap();
    assert!(
        last.starts_with("GET /caf%E9%20au%20lait HTTP/1.1\r\n"),
        "{last}"
    );
}

#[tokio::test]
async fn a_redirect_without_a_location_is_the_final_response() {
    let (address, _) = serve_response(redirect_to(""));
    assert_eq!(
        down(&get(address).await),
        (ReasonCode::HttpStatus, "302 Found")
    );
}

#[tokio::test]
async fn an_expected_redirect_is_the_final_response() {
    let (address, _) = serve_response(redirect_to("/elsewhere"));
    let url = format!("http://{address}/");
    let expected = HttpDraft {
        expect_status: Some("302".into()),
        expect_header: list(&["Location: /elsewhere"]),
        contains: list(&["moved"]),
        ..HttpDraft::default()
    };
    assert_eq!(check(&url, expected).await.outcome, Outcome::Up);
    let not_followed = HttpDraft {
        follow_redirects: Some(0),
        ..HttpDraft::default()
    };
    assert_eq!(
        down(&check(&url, not_followed).await),
        (ReasonCode::HttpStatus, "302 Found")
    );
}

#[tokio::test]
async fn an_invalid_redirect_location_is_reported() {
    for location in [
        "ftp://x.example/",
        "http://",
        "file:///etc/passwd",
        "javascript:alert(1)",
    ] {
        let (address, _) = serve_response(redirect_to(location));
        let checked = get(address).await;
        assert_eq!(down(&checked).0, ReasonCode::HttpRedirects, "{location}");
    }
}

#[tokio::test]
async fn a_redirect_to_a_denied_address_is_not_followed() {
    let (inner, requests) = serve_response(ok("inside"));
    let (outer, _) = serve_response(redirect_to(&format!("http://localhost:{}/", inner.port())));
    let denied_listener = TcpListener::bind("127.0.0.2:0").unwrap();
    denied_listener.set_nonblocking(true).unwrap();
    let denied = redirect_to(&format!(
        "http://{}/",
        denied_listener.local_addr().unwrap()
    ));
    let (other, _) = serve_response(denied);
    let policy = AddressPolicy::new(vec!["127.0.0.1/32".parse().unwrap()]);
    let checker = checker_of(policy, Vec::new());
    let check = async |address| {
        let spec = spec(&format!("http://{address}/"), HttpDraft::default());
        checker.check_once(&spec, TEST_TIMEOUT).await
    };
    assert_eq!(check(outer).await.outcome, Outcome::Up);
    assert!(requests.recv().is_ok());
    let checked = check(other).await;
    assert_eq!(down(&checked).0, ReasonCode::HttpRedirects);
    assert_eq!(checked.observation.unwrap().redirects.len(), 1);
    let accepted = denied_listener.accept();
    assert_eq!(accepted.unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[tokio::test]
async fn credentials_stay_at_the_origin() {
    let (other, other_requests) = serve_response(ok(""));
    let elsewhere = format!("http://user:info@{other}/there");
    let (address, origin_requests) = serve_with(move |request| {
        if request.starts_with("GET /here") {
            redirect_to(&elsewhere)
        } else {
            redirect_to("/here")
        }
    });
    let http = HttpDraft {
        basic: Some("me:hunter2".into()),
        header: list(&[
            "X-Api-Key: hunter2",
            "X-JWT: hunter2",
            "AccessKey: hunter2",
            "Host: vhost.example",
            "X-Origin-Verify: 0123456789abcdef",
        ]),
        ..HttpDraft::default()
    };
    check(&format!("http://{address}/"), http).await;
    for _ in 0..2 {
        let request = origin_requests.recv().unwrap();
        assert!(header_of(&request, "authorization").is_some(), "{request}");
        assert_eq!(header_of(&request, "x-api-key"), Some("hunter2"));
        assert_eq!(header_of(&request, "host"), Some("vhost.example"));
    }
    let request = other_requests.recv().unwrap();
    assert!(
        !request.contains("hunter2") && !request.contains("uthorization"),
        "{request}"
    );
    assert_eq!(
        header_of(&request, "x-origin-verify"),
        Some("0123456789abcdef")
    );
    assert_eq!(
        header_of(&request, "host"),
        Some(other.to_string().as_str())
    );
}

#[tokio::test]
async fn post_turns_into_get_where_browsers_do_that() {
    for (status, method, body) in [
        ("302 Found", "GET", ""),
        ("303 See", "GET", ""),
        ("307 Temp", "POST", "data"),
        ("308 Perm", "POST", "data"),
    ] {
        let (address, requests) = serve_with(move |request| {
            if request.contains(" /end ") {
                ok("")
            } else {
                response(status, &["location: /end"], b"")
            }
        });
        let http = HttpDraft {
            method: Some("POST".into()),
            body: Some("data".into()),
            header: list(&["Content-Type: text/plain"]),
            ..HttpDraft::default()
        };
        check(&format!("http://{address}/"), http).await;
        requests.recv().unwrap();
        let last = requests.recv().unwrap();
        assert!(
            last.starts_with(&format!("{method} /end ")),
            "{status}: {last}"
        );
        assert!(
            last.ends_with(&format!("\r\n\r\n{body}")),
            "{status}: {last}"
        );
        assert_eq!(
            header_of(&last, "content-type").is_some(),
            !body.is_empty(),
            "{status}"
        );
    }
}

#[tokio::test]
async fn an_empty_post_put_or_patch_has_a_length_until_it_becomes_a_get() {
    for (method, status, lengths) in [
        ("POST", "307 Temp", [Some("0"), Some("0")]),
        ("POST", "302 Found", [Some("0"), None]),
        ("PUT", "301 Moved", [Some("0"), Some("0")]),
        ("PATCH", "303 See", [Some("0"), None]),
        ("GET", "302 Found", [None, None]),
    ] {
        let (address, requests) = serve_with(move |request| match request.contains(" /end ") {
            true => ok(""),
            false => response(status, &["location: /end"], b""),
        });
        let http = HttpDraft {
            method: Some(method.into()),
            ..HttpDraft::default()
        };
        check(&format!("http://{address}/"), http).await;
        for length in lengths {
            let request = requests.recv().unwrap();
            assert_eq!(header_of(&request, "content-length"), length, "{request}");
        }
    }
}
