//! Targets that echo the secrets of the request.

use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::Outcome;
use vigilmon_model::result::EXCERPT_MAX;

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
    let (address, _) = serve_with(|request| response("500 Oops", &[], request.as_bytes()));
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
    let (address, _) = serve_response(response("200 OK", &[&header], body.as_bytes()));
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
        let (address, _) = serve_response(response(status, &[&header], b"body"));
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
    let (address, _) = serve_with(|request| match header_of(request, "cookie") {
        Some(cookie) => response("500 Oops", &[], cookie.as_bytes()),
        None => response("302 Found", &["location: /", "set-cookie: sid=canary"], b""),
    });
    assert_eq!(
        get(address).await.observation.unwrap().body_excerpt,
        "sid=…"
    );
}

#[tokio::test]
async fn too_many_cookies_are_still_sent_and_mask_the_whole_excerpt() {
    let (address, _) = serve_with(|request| {
        let sent = header_of(request, "cookie").unwrap_or_default();
        let round = sent
            .split_once('=')
            .map_or(0, |it| it.1[..1].parse().unwrap());
        let cookie = |n| format!("set-cookie: c{n}={}{n}{}", round + 1, "a".repeat(4000));
        let cookies = Vec::from_iter((0..5).map(cookie).chain(["location: /".to_owned()]));
        match round {
            5 => response("500 Oops", &[], format!("echo {sent}").as_bytes()),
            _ => response(
                "302 Found",
                &Vec::from_iter(cookies.iter().map(String::as_str)),
                b"",
            ),
        }
    });
    let checked = get(address).await;
    let status = checked.outcome.reason().and_then(|it| it.status_code);
    assert!(
        checked.outcome.is_down() && status == Some(500),
        "{:?}",
        checked.outcome
    );
    assert_eq!(checked.observation.unwrap().body_excerpt, "…");
}

#[tokio::test]
async fn a_keyword_is_reported_verbatim_even_if_it_matches_a_secret() {
    let token = token();
    let (address, _) = serve_response(response("200 OK", &[], b"nothing"));
    for keyword in [&token[..8], &token] {
        let checked = check(&format!("http://{address}/"), with_token(contains(keyword))).await;
        assert_eq!(
            down(&checked).1,
            format!("body does not contain `{keyword}`")
        );
        let line = format!("contains {keyword}: failed, not found in the body");
        assert_eq!(checked.observation.unwrap().assertions[1], line);
    }
}

#[tokio::test]
async fn query_values_do_not_change_the_wording_of_a_result() {
    let (address, _) = serve_response(response("500 Oops", &[], b"500 from 127.0.0.1"));
    let url = format!("http://{address}/?ping=1&code=500&check=status&q=Server");
    let checked = check(&url, HttpDraft::default()).await;
    assert_eq!(down(&checked).1, "500 Internal Server Error");
    let observation = checked.observation.unwrap();
    assert_eq!(observation.assertions, ["status 2xx: failed, got 500"]);
    assert_eq!(observation.body_excerpt, "500 from 127.0.0.1");
}

#[tokio::test]
async fn a_secret_across_the_end_of_the_excerpt_is_masked() {
    let padding = ".".repeat(EXCERPT_MAX - 8);
    let body = format!("{padding}{} and more", token());
    let (address, _) = serve_response(response("500 Oops", &[], body.as_bytes()));
    let url = format!("http://{address}/");
    let checked = check(&url, with_token(HttpDraft::default())).await;
    assert_eq!(checked.observation.unwrap().body_excerpt, padding + "…");
}

#[tokio::test]
async fn a_hint_does_not_suggest_a_path_that_contains_a_secret() {
    let body = format!(r#"{{"{}":{{"a": 1}}}}"#, token());
    let (address, _) = serve_response(response("200 OK", &[], body.as_bytes()));
    let url = format!("http://{address}/");
    let checked = check(&url, with_token(contains(r#""a":1"#))).await;
    let hint = checked.observation.unwrap().hint;
    assert!(hint.contains("use --json, which ignores it"), "{hint}");
}

#[tokio::test]
async fn only_the_credentials_in_the_query_of_a_redirect_are_masked() {
    let location = "location: /file?X-Amz-Security-Token=canary%2Fvalue&next=dashboard";
    let (address, _) = serve_with(move |request| match request.starts_with("GET /file") {
        true => response("400 Bad", &[], b"<Token>canary/value</Token> dashboard"),
        false => response("302 Found", &[location], b""),
    });
    let excerpt = get(address).await.observation.unwrap().body_excerpt;
    assert_eq!(excerpt, "<Token>…</Token> dashboard");
}

#[tokio::test]
async fn the_password_of_a_connection_string_is_masked() {
    for template in [
        "Server=db;Password=…;Database=shop",
        "host=db password=… dbname=shop",
        "{\"dsn\":\"Server=db;PASSWORD=…\"} <b>db_password=…</b>",
        "host=db password='…' dbname=shop, Password=\"…\";User=app",
    ] {
        let body = template.replace('…', "hunter22");
        let (address, _) = serve_response(response("500 Oops", &[], body.as_bytes()));
        assert_eq!(
            get(address).await.observation.unwrap().body_excerpt,
            template
        );
    }
}
