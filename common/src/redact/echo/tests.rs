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
    let mut observation = Observation {
        body_excerpt: body[..body.floor_char_boundary(EXCERPT_MAX)].to_owned(),
        ..Observation::default()
    };
    secrets.mask_observation(&mut observation);
    observation.body_excerpt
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
            assert!(matches!(rest, "" | "…"), "{spelling} at {kept}: {rest}");
        }
    }
}

#[test]
fn query_values_are_masked_as_sent_and_as_decoded() {
    let secrets = sent("id=a%2Bb%3Dcd&pin=42&QUJDREVGR0hJSg==", &[]);
    let body = "a%2Bb%3Dcd, a+b=cd, 42 of 1420, QUJDREVGR0hJSg==.";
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
fn overlapping_secrets_are_masked_together() {
    let secrets = sent("a=abcdef12&b=ef123456&c=xxxxxy", &[]);
    assert_eq!(excerpt(&secrets, "(abcdef123456) xxxxxxy"), "(…) x…");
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
