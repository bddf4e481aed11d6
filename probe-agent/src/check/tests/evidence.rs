//! What a failed HTTP check records about the response.

use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::result::Observation;

use super::support::*;

const HTML: &str = "Content-Type: Text/HTML; charset=utf-8";

async fn observe(status: &str, headers: &[&str], body: &str, secret: &str) -> Observation {
    let (address, _) = serve_response(response(status, headers, body.as_bytes()));
    let http = HttpDraft {
        basic: Some(format!("ops:{secret}").into()),
        ..contains("absent keyword")
    };
    *check(&format!("http://{address}/"), http)
        .await
        .observation
        .unwrap()
}

fn page(body: &str) -> String {
    format!(
        "<!doctype html><STYLE>{}</STYLE><body>{body}",
        "p > a { margin: 0 }".repeat(60)
    )
}

#[tokio::test]
async fn a_long_html_error_page_is_reduced_to_its_masked_text() {
    let token = "canary".repeat(200);
    for (body, secret, expected) in [
        (
            "<h1>Oops</h1><p>pool\n  <b>ex</b>hausted &amp; &lt;full&gt;",
            "hunter2",
            "Oops pool exhausted & <full>",
        ),
        (
            "<script>a<b;'<p>x'</script><svg><svg/><svg></svg><text>x</text></svg><!-- x -->text",
            "script",
            "text",
        ),
        (
            "at postgres://app:<b>s3cret</b>@db/shop",
            "hunter2",
            "at postgres://app:…@db/shop",
        ),
        ("bad hun<wbr>ter&#50;.", "hunter2", "bad …."),
        ("bad open<ses>ame  now.", "open<ses>ame  now", "bad …."),
        (&format!("bad token {token}"), &token, "bad token …"),
        (
            &format!("{} hunter2", "é".repeat(296)),
            "hunter2",
            &format!("{} …", "é".repeat(296)),
        ),
        (&"é".repeat(50_000), "hunter2", &"é".repeat(300)),
    ] {
        assert_eq!(
            observe("500 Oops", &[HTML], &page(body), secret)
                .await
                .body_excerpt,
            expected
        );
    }
}

#[tokio::test]
async fn other_responses_keep_their_source() {
    for (status, header, body) in [
        ("200 OK", HTML, page("text")),
        ("500 Oops", "Content-Type: text/plain", page("text")),
        ("500 Oops", HTML, page("<div id=app></div>")),
        ("500 Oops", HTML, "<h1>short</h1>".to_owned()),
    ] {
        let excerpt = observe(status, &[header], &body, "hunter2")
            .await
            .body_excerpt;
        assert_eq!(excerpt, body[..body.len().min(1024)]);
    }
}

#[tokio::test]
async fn a_failure_lists_at_most_two_plain_request_ids() {
    let long = format!("x-request-id: {}", "a".repeat(149));
    for (headers, expected) in [
        (
            &["CF-Ray: c", "X-Request-ID: a", "x-vercel-id: d"][..],
            Some("x-request-id a or cf-ray c"),
        ),
        (
            &[
                "x-amzn-RequestId: a",
                "x-correlation-id: b",
                "x-trace-id: c",
            ],
            Some("x-amzn-requestid a or x-correlation-id b"),
        ),
        (&[&long, "x-azure-ref: z"], Some("x-azure-ref z")),
        (
            &[
                "request-id: a b",
                "trace-id: é",
                "x-trace-id:",
                "cf-ray: 1-hunter2",
                "etag: 1",
            ],
            None,
        ),
    ] {
        for status in ["200 OK", "503 Busy"] {
            let hint = observe(status, headers, "", "hunter2").await.hint;
            assert_eq!(hint.strip_prefix("search the logs for "), expected);
        }
    }
}

#[tokio::test]
async fn the_hint_for_a_bot_challenge_replaces_the_request_ids() {
    let hint = observe(
        "403 No",
        &["cf-mitigated: challenge", "cf-ray: 1"],
        "",
        "hunter2",
    )
    .await
    .hint;
    assert!(
        hint.contains("exempt from the challenge") && !hint.contains("cf-ray"),
        "{hint}"
    );
}
