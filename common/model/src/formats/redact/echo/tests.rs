use std::assert_matches;

use proptest::prelude::*;

use super::*;
use crate::monitor::HttpDraft;

fn sent(query: &str, headers: &[&str]) -> SentSecrets {
    let draft = HttpDraft {
        url: Some(format!("https://shop.example/?{query}")),
        header: Some(headers.iter().map(ToString::to_string).collect()),
        ..HttpDraft::default()
    };
    SentSecrets::of(&draft.check(None).unwrap())
}

fn excerpt(secrets: &SentSecrets, body: &str) -> String {
    secrets.excerpt(body, false)
}

const HEADER: &str = "X-Api-Key: Zq/7 \"é&😀";
const SPELLINGS: [&str; 7] = [
    "Zq/7 \"é&😀",
    "Zq%2F7+%22%C3%A9%26%F0%9F%98%80",
    "zq%2f7%20%22%c3%a9%26%f0%9f%98%80",
    "Zq%252F7%2B%2522%25C3%25A9%2526%25F0%259F%2598%2580",
    r#"Zq\/7 \"\u00e9\u0026\ud83d\ude00"#,
    r#"Zq/7 \\\"é&😀"#,
    "Zq&#x2F;7 &quot;&#233;&amp;😀",
];

#[test]
fn long_header_values_and_the_credentials_of_a_body_are_masked() {
    let headers = [
        "X-Verify: 0123456789abcdef",
        "X-Env: prod",
        "Accept: application/json",
    ];
    let echo = "0123456789abcdef prod application/json";
    assert_eq!(sent("", &headers).mask(echo), "… prod application/json");

    let mut spec = HttpSpec::to(Url::parse("https://shop.example/").unwrap());
    for body in [
        r#"{"user":"monitor","password":"hunter2"}"#,
        "user=monitor&password=hunter2",
    ] {
        spec.body = Some(body.to_owned());
        assert_eq!(SentSecrets::of(&spec).mask("monitor hunter2"), "monitor …");
    }
}

#[test]
fn escaped_secrets_are_masked() {
    let secrets = sent("", &[HEADER]);
    for spelling in SPELLINGS {
        let body = format!("<p>{spelling} &lt; {spelling}</p>");
        assert_eq!(excerpt(&secrets, &body), "<p>… &lt; …</p>", "{spelling}");
    }
}

#[test]
fn a_secret_is_masked_wherever_the_excerpt_truncates_it() {
    let secrets = sent("", &[HEADER]);
    for spelling in SPELLINGS {
        for kept in 1..=spelling.len() {
            let padding = ".".repeat(EXCERPT_MAX - kept);
            let masked = excerpt(&secrets, &format!("{padding}{spelling} and more"));
            let rest = masked.trim_start_matches('.');
            assert_matches!(rest, "" | "…", "{spelling} at {kept}: {rest}");
        }
    }
}

#[test]
fn query_values_are_masked_as_sent_and_as_decoded() {
    let secrets = sent("id=a%2Bb%3Dcd&pin=4242&QUJDREVGR0hJSg==", &[]);
    let body = "a%2Bb%3Dcd, a+b=cd, 4242 of 1420, QUJDREVGR0hJSg==.";
    assert_eq!(excerpt(&secrets, body), "…, …, … of 1420, ….");
}

#[test]
fn short_options_are_masked_only_after_their_name() {
    let secrets = sent("v=1&format=json", &["Accept: text/plain"]);
    let body = "/?v=1&amp;format=json: 1 json error, rev=12, text/plain";
    let masked = "/?v=…&amp;format=…: 1 json error, rev=12, text/plain";
    assert_eq!(excerpt(&secrets, body), masked);
}

#[test]
fn parts_of_secret_headers_are_masked() {
    let headers = [
        "Authorization: Basic YW5hOmh1bnRlcjI=",
        "Cookie: lang=en; sid=\"0a1b2c3d\"",
    ];
    let body = "Basic YW5hOmh1bnRlcjI= is ana:hunter2 in session 0a1b2c3d (en)";
    let masked = "Basic … is ana:… in session … (en)";
    assert_eq!(excerpt(&sent("", &headers), body), masked);
}

#[test]
fn beyond_the_limits_of_received_secrets_every_text_is_masked() {
    for (count, bytes) in [(500, 8), (16, 4096)] {
        let mut secrets = SentSecrets::default();
        secrets.add(&"configured".repeat(10_000));
        // Each response adds the whole cookie jar again.
        for n in (0..count).chain(0..count) {
            secrets.add_received("id", &format!("{n:0bytes$}"));
        }
        assert_eq!(secrets.mask("text"), "text");
        secrets.add_redirect(&"https://a.test/?token=one-more".parse().unwrap());
        secrets.add_received("id", "uncollected");
        let text = "<p>uncollected</p>";
        let masked = [
            secrets.mask(text),
            secrets.mask_in_markup(text),
            secrets.excerpt(text, true),
        ];
        assert_eq!(masked, ["…"; 3]);
        assert_eq!(secrets.mask(""), "");
    }
}

#[test]
fn overlapping_secrets_are_masked_together() {
    let secrets = sent("a=abcdef12&b=ef123456&c=xxxxxy", &[]);
    assert_eq!(excerpt(&secrets, "(abcdef123456) xxxxxxy"), "(…) x…");
}

#[test]
fn a_partial_body_does_not_end_with_the_start_of_a_secret() {
    let secrets = sent("", &[HEADER]);
    for spelling in SPELLINGS {
        for (kept, _) in spelling.char_indices() {
            let body = format!("{}{}", ".".repeat(100), &spelling[..kept]);
            let masked = secrets.excerpt(&body, true);
            assert!(masked.starts_with('.'), "{masked}");
            assert_eq!(masked.trim_start_matches('.'), "");
        }
    }
}

#[test]
fn a_prefix_of_a_secret_is_not_masked() {
    let text = "`canary` canary… canary";
    assert_eq!(sent("key=canary-query", &[]).mask(text), text);
}

#[test]
fn only_whole_parts_of_a_name_suggest_a_credential() {
    for name in "ping bypass design keyword zipcode author".split(' ') {
        let masked = sent(&format!("{name}=true"), &[]).mask(&format!("true, {name}=true"));
        assert_eq!(masked, format!("true, {name}=…"));
    }
    let names = "password passwd pwd signature APIKEY api_key x-sig a.pin myKey userPIN SMSCode";
    for name in names.split(' ') {
        let masked = sent(&format!("{name}=1234"), &[]).mask("1234");
        assert_eq!(masked, "…", "{name}");
    }
}

#[test]
fn very_short_values_are_masked_only_after_their_name() {
    let secrets = sent("0&ping=1&code=500&pin=42", &[]);
    let masked = secrets.mask("500 from 127.0.0.1, 42 times: /?0&code=500&pin=42");
    assert_eq!(masked, "500 from 127.0.0.1, 42 times: /?…&code=…&pin=…");
}

#[test]
fn url_delimiters_in_a_secret_do_not_expose_its_start() {
    for secret in ["canary==", "canary?1", "canary#1", "canary=1&2"] {
        let secrets = sent("", &[&format!("X-Api-Key: {secret}")]);
        for start in ["https://a.example/", "https://a.example/?"] {
            let text = format!("{start}{secret}");
            for shown in [secrets.url(&text.parse().unwrap()), secrets.url_like(&text)] {
                assert!(!shown.contains("canary"), "{shown}");
            }
        }
    }
}

proptest! {
    #[test]
    fn masking_any_text_removes_the_secret_and_respects_the_limit(
        secret in r"[a-f0-9%&#;\\ux+é]{4,12}",
        before in r"[a-f0-9%&#;\\ux+é…`]{0,40}",
        after in r"[a-f0-9%&#;\\ux+é…` ]{0,1100}",
    ) {
        let mut secrets = SentSecrets::default();
        secrets.add(&secret);
        secrets.add("a");
        secrets.add_parameter("%4", "1");
        let masked = excerpt(&secrets, &format!("{before}{secret}{after}"));
        prop_assert!(!masked.contains(&secret));
        prop_assert!(masked.len() <= EXCERPT_MAX);
    }
}
