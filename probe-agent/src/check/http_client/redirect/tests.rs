use vigilmon_model::monitor::HttpDraft;

use super::*;
use crate::check::tests::support;

fn spec() -> HttpSpec {
    let http = HttpDraft {
        method: Some("POST".into()),
        body: Some("data".into()),
        ..HttpDraft::default()
    };
    let kind = support::spec("https://a.example/x/y?q=1", http).kind;
    kind.http().unwrap().clone()
}

fn after(status: u16, location: &str) -> Option<Hop> {
    let spec = spec();
    let hop = Hop::first(&spec).after(
        status,
        Some(location.as_bytes()),
        &spec,
        &SentSecrets::default(),
    );
    hop.unwrap()
}

#[test]
fn locations_are_relative_to_the_hop() {
    let url = |location: &str| after(302, location).unwrap().url.to_string();
    assert_eq!(url("z"), "https://a.example/x/z");
    assert_eq!(url("/z#part"), "https://a.example/z");
    assert_eq!(url("//b.example/"), "https://b.example/");
    assert_eq!(url("?r=2"), "https://a.example/x/y?r=2");
}

#[test]
fn non_ascii_location_bytes_are_percent_encoded() {
    let spec = spec();
    for (location, path) in [
        (&b"/caf\xe9"[..], "/caf%E9"),
        ("/café?q=é".as_bytes(), "/caf%C3%A9?q=%C3%A9"),
        (b"/caf%e9/%", "/caf%e9/%"),
        (b" /two words?a b ", "/two%20words?a%20b"),
        (b"/\xff\x00\"<>", "/%FF%00%22%3C%3E"),
        (b"/100%|a^b`{c}[d]", "/100%|a%5Eb%60%7Bc%7D[d]"),
    ] {
        let hop = Hop::first(&spec).after(302, Some(location), &spec, &SentSecrets::default());
        let url = hop.unwrap().unwrap().url;
        assert_eq!(&url[url::Position::BeforePath..], path);
        assert!(
            http::Uri::try_from(path).is_ok(),
            "{path} is a valid request target"
        );
    }
}

#[test]
fn a_location_may_have_a_non_ascii_host() {
    let url = after(302, "https://bücher.example/").unwrap().url;
    assert_eq!(url.as_str(), "https://xn--bcher-kva.example/");
}

#[test]
fn only_redirects_with_a_location_are_followed() {
    for status in [200, 300, 304, 305, 404] {
        assert_eq!(after(status, "/z"), None, "{status}");
    }
    let spec = spec();
    assert_eq!(
        Hop::first(&spec).after(302, None, &spec, &SentSecrets::default()),
        Ok(None)
    );
}

#[test]
fn credentials_are_dropped_permanently_after_leaving_the_origin() {
    let spec = spec();
    for (location, kept) in [
        ("/z", true),
        ("https://a.example:443/z", true),
        ("http://a.example/z", false),
        ("https://a.example:8443/z", false),
        ("https://b.example/z", false),
    ] {
        assert_eq!(
            after(307, location).unwrap().with_credentials,
            kept,
            "{location}"
        );
    }
    let away = after(307, "https://b.example/").unwrap();
    let back = away
        .after(
            307,
            Some(b"https://a.example/"),
            &spec,
            &SentSecrets::default(),
        )
        .unwrap()
        .unwrap();
    assert!(!back.with_credentials);
}

#[test]
fn credentials_follow_an_upgrade_on_the_same_host_but_no_downgrade() {
    let mut spec = spec();
    spec.url = "http://a.example/".parse().unwrap();
    for (locations, kept) in [
        (&["https://a.example/"][..], true),
        (&["https://A.example:8443/", "/next"], true),
        (&["http://a.example:8080/"], false),
        (&["https://www.a.example/"], false),
        (&["https://a.example/", "http://a.example/"], false),
        (&["http://b.example/", "https://a.example/"], false),
    ] {
        let last = locations.iter().fold(Hop::first(&spec), |hop, location| {
            let location = Some(location.as_bytes());
            let next = hop.after(301, location, &spec, &SentSecrets::default());
            next.unwrap().unwrap()
        });
        assert_eq!(last.with_credentials, kept, "{locations:?}");
    }
}

#[test]
fn a_masked_header_stays_within_the_host_and_its_subdomains() {
    let [masked, plain] = ["0123456789abcdef", "prod"].map(|value| Header {
        name: "x-bypass".into(),
        value: value.into(),
    });
    for url in ["https://a.example/", "https://www.a.example/"] {
        let mut spec = spec();
        spec.url = url.parse().unwrap();
        for (location, is_sent) in [
            ("/z", true),
            ("https://a.example.:8443/", true),
            ("https://WWW.a.example/", true),
            ("https://app.a.example/", true),
            ("http://app.a.example/", false),
            ("https://nota.example/", false),
            ("https://a.example.b.example/", false),
            ("https://example/", false),
        ] {
            let location = Some(location.as_bytes());
            let hop = Hop::first(&spec).after(302, location, &spec, &SentSecrets::default());
            let hop = hop.unwrap().unwrap();
            assert_eq!(!hop.withholds(&spec, &masked), is_sent, "{}", hop.url);
            assert!(!hop.withholds(&spec, &plain));
        }
    }
}
