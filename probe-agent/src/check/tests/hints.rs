//! Hints for unexpected statuses, and the redirect that a reason refers to.

use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::REASON_TEXT_MAX;

use super::support::*;

fn basic() -> HttpDraft {
    HttpDraft {
        basic: Some("ops:hunter2".into()),
        ..HttpDraft::default()
    }
}

async fn hint(response: Vec<u8>, http: HttpDraft) -> String {
    let (address, _) = serve_response(response);
    let checked = check(&format!("http://{address}/"), http).await;
    checked.observation.unwrap().hint
}

#[tokio::test]
async fn the_hint_for_401_depends_on_the_offered_schemes() {
    let token = HttpDraft {
        header: list(&["Authorization: Token hunter2"]),
        ..HttpDraft::default()
    };
    for (offered, http, expected) in [
        (
            &[r#"Digest realm="a, Basic b", qop = "auth,auth-int", stale=false"#][..],
            basic(),
            "only Digest authentication, which checks do not support; to check that it responds, use --expect-status 401",
        ),
        (
            &["Negotiate", "NTLM", "ntlm"],
            HttpDraft::default(),
            "only Negotiate and NTLM authentication",
        ),
        (
            &[r#"Digest realm="\"", basic realm="b""#],
            basic(),
            "rejected the monitor's credentials",
        ),
        (&["Basic realm=a"], HttpDraft::default(), "set --basic"),
        (&["Bearer"], basic(), "set --bearer"),
        (&["Token"], basic(), "--header"),
        (&["Token"], token, "rejected the monitor's credentials"),
    ] {
        let headers: Vec<_> = offered
            .iter()
            .map(|value| format!("WWW-Authenticate: {value}"))
            .collect();
        let headers: Vec<_> = headers.iter().map(String::as_str).collect();
        let hint = hint(response("401 No", &headers, b""), http).await;
        assert!(hint.contains(expected), "{offered:?}: {hint}");
    }
}

#[tokio::test]
async fn credentials_that_a_redirect_dropped_are_not_called_wrong() {
    let (other, _) = serve_response(response("401 No", &["WWW-Authenticate: Basic"], b""));
    let moved = response("301 Moved", &[&format!("Location: http://{other}/")], b"");
    let hint = hint(moved, basic()).await;
    assert!(hint.contains("not sent after a redirect"), "{hint}");
}

#[tokio::test]
async fn other_statuses_have_a_hint_only_if_it_applies() {
    for (status, header, body, expected) in [
        (
            "405 No",
            "Allow: POST",
            "",
            "allows POST, but the request used GET",
        ),
        (
            "302 Found",
            "Location: /in?sid=abcdef",
            "",
            "to /in?… was not followed",
        ),
        ("302 Found", "X: 1", "", "no Location header"),
        (
            "400 Bad",
            "X: 1",
            "The plain HTTP request was sent to HTTPS port",
            "https://",
        ),
        ("400 Bad", "X: 1", "missing field", ""),
        ("401 No", "X: 1", "", ""),
        ("403 No", "X: 1", "", ""),
    ] {
        let http = HttpDraft {
            follow_redirects: Some(0),
            ..HttpDraft::default()
        };
        let hint = hint(response(status, &[header], body.as_bytes()), http).await;
        assert!(
            hint.contains(expected) && hint.is_empty() == expected.is_empty(),
            "{status}: {hint}"
        );
    }
}

#[tokio::test]
async fn a_redirect_loop_is_distinguished_from_a_long_chain() {
    let again = response("302 Found", &["Location: /login"], b"");
    let looping = hint(again, HttpDraft::default()).await;
    assert!(
        looping.contains("loop") && looping.contains("/login"),
        "{looping}"
    );
    let deeper = response("302 Found", &["Location: a/"], b"");
    assert!(
        hint(deeper, HttpDraft::default())
            .await
            .contains("--follow-redirects")
    );
}

#[tokio::test]
async fn a_reason_after_a_redirect_keeps_both_the_cause_and_the_hop() {
    let long = "x".repeat(400);
    for (last, keyword, cause) in [
        (b"+OK\r\n".to_vec(), "a", "the response is not HTTP"),
        (ok(""), &long, "body does not contain"),
    ] {
        let (other, _) = serve_response(last);
        let (address, _) = serve_response(response(
            "302 Found",
            &[&format!("Location: http://{other}/{long}")],
            b"",
        ));
        let checked = check(&format!("http://{address}/"), contains(keyword)).await;
        let text = down(&checked).1;
        assert!(
            text.starts_with(cause) && text.len() <= REASON_TEXT_MAX,
            "{text}"
        );
        assert!(
            text.contains(&format!("(redirected to http://{other}/x"))
                && text.ends_with("…, hop 1)"),
            "{text}"
        );
    }
}

#[tokio::test]
async fn every_failed_challenge_gets_the_challenge_hint() {
    for (status, action) in [("202 Accepted", "challenge"), ("405 No", "CAPTCHA")] {
        let headers =
            [&*format!("x-amzn-waf-action: {action}"), "x-amz-cf-id: abc"].map(str::to_owned);
        let page = response(status, &headers.each_ref().map(String::as_str), b"Verify");
        let hint = hint(page, contains("Welcome")).await;
        assert!(
            hint.starts_with("the response is a bot challenge"),
            "{hint}"
        );
    }
}
