use std::assert_matches;

use http::HeaderValue;
use proptest::prelude::*;
use vigilmon_model::monitor::HttpDraft;

use super::*;
use crate::check::tests::support::{self, list};

fn excerpt_of(headers: HeaderMap, body: &[u8]) -> String {
    let response = HttpResponse {
        status: http::StatusCode::OK,
        headers,
        body: body.to_vec().into(),
        truncated: false,
    };
    excerpt(&response, &SentSecrets::default())
}

fn with_content_type(content_type: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    if !content_type.is_empty() {
        headers.insert(CONTENT_TYPE, HeaderValue::from_str(content_type).unwrap());
    }
    headers
}

#[test]
fn a_body_is_decoded_with_its_declared_charset() {
    let latin1 = b"<p>St\xf6rung</p>";
    let cases: [(&str, &[u8], &str); 16] = [
        ("text/html; charset=ISO-8859-1", latin1, "Störung"),
        ("text/html;Charset = \"latin1\"; x=y", latin1, "Störung"),
        (
            "text/html; charset=windows-1251",
            b"\xd1\xe1\xee\xe9",
            "Сбой",
        ),
        ("text/plain; charset=Shift_JIS", b"\x8f\xe1\x8aQ", "障害"),
        (
            "text/plain; charset=iso-2022-jp",
            b"\x1b$B>c32\x1b(B",
            "障害",
        ),
        ("text/plain; charset=utf-16le", b"o\0k\0", "ok"),
        ("", b"<meta charset=gbk>\xb9\xca\xd5\xcf", "故障"),
        (
            "",
            b"<META content='text/html; charset=koi8-r' http-equiv=Content-Type>\xf3",
            "С",
        ),
        (
            "",
            b"<?xml version=\"1.0\" encoding=\"ISO-8859-15\"?>\xa4",
            "€",
        ),
        (
            "",
            b"<!-- <meta charset=koi8-r> --><meta charset=latin1>\xf6",
            "ö",
        ),
        (
            "text/html; charset=utf-8",
            b"<meta charset=latin1>\xc3\xb6",
            "ö",
        ),
        ("text/plain; charset=latin1", b"Caf\xe9", "Café"),
        // A byte order mark overrides the header.
        ("text/plain; charset=latin1", b"\xef\xbb\xbf\xc3\xb6", "ö"),
        ("text/plain; charset=utf-8", b"\xff\xfeo\0k\0", "ok"),
        // The charset is missing or unknown.
        ("text/html", latin1, "Störung"),
        ("text/html; charset=none", "Störung".as_bytes(), "Störung"),
    ];
    for (content_type, body, expected) in cases {
        let text = decode(&with_content_type(content_type), body);
        assert!(text.contains(expected), "{content_type}: {text}");
    }
}

#[test]
fn mislabeled_utf_8_is_decoded_as_utf_8() {
    let headers = with_content_type("text/html; charset=iso-8859-1");
    assert_eq!(decode(&headers, "Störung".as_bytes()), "Störung");
    // Truncated within a character, as can happen at the body size limit.
    assert!(decode(&headers, b"St\xc3\xb6rung \xc3").starts_with("Störung"));
    // One invalid byte, and no charset.
    assert!(decode(&with_content_type(""), b"St\xc3\xb6rung \xf6!").starts_with("Störung"));
}

#[test]
fn a_byte_order_mark_is_stripped() {
    assert_eq!(
        decode(&with_content_type("application/json"), b"\xef\xbb\xbf{}"),
        "{}"
    );
}

#[test]
fn normalized_utf_8_is_not_copied() {
    for body in ["{\"status\": \"ok\"}", "Störung"] {
        for content_type in ["", "text/html; charset=utf-8", "text/html; charset=latin1"] {
            let text = decode(&with_content_type(content_type), body.as_bytes());
            assert_matches!(text, Cow::Borrowed(_), "{content_type}");
        }
    }
}

#[test]
fn body_and_expected_text_are_both_normalized() {
    let decomposed = "Sto\u{308}rung";
    assert_eq!(
        decode(&with_content_type(""), decomposed.as_bytes()),
        "Störung"
    );
    let spec = |http| {
        let kind = support::spec("http://a.example/", http).kind;
        kind.http().unwrap().clone()
    };
    let original = spec(HttpDraft {
        contains: list(&[decomposed]),
        not_contains: list(&[decomposed]),
        matches: list(&[&format!("^{decomposed}$")]),
        json: list(&[&format!("$.a == \"{decomposed}\"")]),
        ..HttpDraft::default()
    });
    let composed = composed_spec(&original);
    assert_eq!(composed.contains, ["Störung"]);
    assert_eq!(composed.not_contains, ["Störung"]);
    assert!(composed.matches[0].is_match("Störung"));
    assert_eq!(composed.json[0].as_str(), "$.a == \"Störung\"");

    let usual = spec(HttpDraft {
        contains: list(&["Störung"]),
        ..HttpDraft::default()
    });
    assert_matches!(composed_spec(&usual), Cow::Borrowed(_));
}

#[test]
fn an_excerpt_is_bounded_and_cut_between_characters() {
    let wide: Vec<u8> = "ä€"
        .repeat(2000)
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    let excerpt = excerpt_of(with_content_type("text/plain; charset=utf-16le"), &wide);
    assert!("ä€".repeat(2000).starts_with(&excerpt), "{excerpt}");
    assert!((EXCERPT_MAX - 3..=EXCERPT_MAX).contains(&excerpt.len()));
}

proptest! {
    #[test]
    fn decoding_never_panics(
        content_type in "(text/html|;|charset|=|\"|'| |utf-16|gbk){0,8}",
        page in "(<meta|<\\?xml|<!--|-->|charset|encoding|=|\"|'|/|>|<| |latin1|gbk|\u{308}|ö){0,20}",
        bytes in prop::collection::vec(any::<u8>(), 0..40),
        cut in 0..60_usize,
    ) {
        let headers = with_content_type(&content_type);
        let whole = [page.as_bytes(), &bytes].concat();
        let body = &whole[cut.min(whole.len())..];
        let _ = decode(&headers, body);
        prop_assert!(excerpt_of(headers, body).len() <= EXCERPT_MAX);
    }
}
