//! Targets that echo the secrets of the request.

use vigilmon_common::monitor::HttpDraft;
use vigilmon_common::outcome::Outcome;

use super::support::*;

/// Longer than the quoted values in a reason, so that they are truncated.
fn token() -> String {
    format!("canary{}", "0123456789".repeat(15))
}

fn with_token(http: HttpDraft) -> HttpDraft {
    HttpDraft {
        bearer: Some(token().into()),
        ..http
    }
}

#[tokio::test]
async fn an_echoed_request_is_reported_without_its_secrets() {
    let (address, _) = answer_by(|request| response("500 Oops", &[], request.as_bytes()));
    let http = HttpDraft {
        basic: Some("ana:canary-password".into()),
        header: list(&["X-Api-Key: canary-header", "X-Trace: visible"]),
        ..HttpDraft::default()
    };
    let checked = check(&format!("http://{address}/?key=canary-query"), http).await;
    let excerpt = checked.observation.unwrap().body_excerpt;
    assert!(excerpt.starts_with("GET /?key=… HTTP/1.1"), "{excerpt}");
    assert_eq!(header_of(&excerpt, "authorization"), Some("Basic …"));
    assert_eq!(header_of(&excerpt, "x-api-key"), Some("…"));
    assert_eq!(header_of(&excerpt, "x-trace"), Some("visible"));
}

#[tokio::test]
async fn assertions_see_the_secret_but_do_not_report_it() {
    let token = token();
    let body = format!(r#"{{"token":"{token}"}}"#);
    let header = format!("x-echo: {token}");
    let (address, _) = answer(response("200 OK", &[&header], body.as_bytes()));
    let url = format!("http://{address}/");
    let passing = check(&url, with_token(contains(&token))).await;
    assert_eq!(passing.outcome, Outcome::Up);

    let failing = HttpDraft {
        expect_header: list(&["x-echo: none"]),
        json: list(&["$.token == 1"]),
        ..HttpDraft::default()
    };
    let checked = check(&url, with_token(failing)).await;
    assert_eq!(down(&checked).1, "header x-echo is `…`, expected `none`");
    assert!(!format!("{checked:?}").contains("canary"), "{checked:?}");
}

#[tokio::test]
async fn redirects_and_protocol_errors_are_reported_without_secrets() {
    let token = token();
    for (status, header) in [
        ("302 Found", format!("location: /denied/{token}")),
        ("302 Found", format!("location: /denied?{token}=1")),
        ("302 Found", format!("location: app://denied/{token}")),
        ("200 OK", format!("content-encoding: {token}")),
    ] {
        let (address, _) = answer(response(status, &[&header], b"body"));
        let checked = check(&format!("http://{address}/"), with_token(contains("ok"))).await;
        let report = format!("{checked:?}");
        assert!(
            report.contains('…') && !report.contains("canary"),
            "{report}"
        );
    }
}

#[tokio::test]
async fn a_session_cookie_from_a_redirect_is_masked() {
    let (address, _) = answer_by(|request| match header_of(request, "cookie") {
        Some(cookie) => response("500 Oops", &[], cookie.as_bytes()),
        None => response("302 Found", &["location: /", "set-cookie: sid=canary"], b""),
    });
    assert_eq!(
        get(address).await.observation.unwrap().body_excerpt,
        "sid=…"
    );
}
