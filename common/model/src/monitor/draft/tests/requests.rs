//! Tests the validation of HTTP requests: URLs, credentials and redirects.

use super::*;
use crate::monitor::multistep::StepDraft;
use crate::monitor::{MultistepDraft, WsDraft};

#[test]
fn redirects_are_not_followed_if_3xx_is_expected() {
    let expects = |status: &str| {
        let http_draft = HttpDraft {
            expect_status: Some(status.into()),
            ..HttpDraft::default()
        };
        http_of(&check(&http(http_draft)).unwrap()).follow_redirects
    };
    assert_eq!(
        (expects("200"), expects("301"), expects("200,302")),
        (10, 0, 0)
    );
}

#[test]
fn invalid_urls_are_rejected_with_the_fix() {
    let cases = [
        ("", "the URL is missing"),
        (
            "api.example.com/health",
            "use https://api.example.com/health",
        ),
        ("localhost:8000/x", "use https://localhost:8000/x"),
        (
            "“http://example.com/ok”",
            "extra characters around the URL; use http://example.com/ok",
        ),
        ("<https://example.com/ok>", "use https://example.com/ok"),
        ("'example.com/ok'", "use https://example.com/ok, or"),
        ("http//example.com/ok", "use https://example.com/ok, or"),
        ("//example.com/ok", "use https://example.com/ok, or"),
        ("ftp://example.com", "not an HTTP or HTTPS URL"),
        ("https://", "is not a valid URL"),
        ("https://exa mple.com", "is not a valid URL"),
        ("https://example.com:99999/", "is not a valid URL"),
        ("https://example.com:0/", "port 0"),
        (
            "https://example.com/a\u{200b}",
            "a zero-width character (U+200B) at position 22; remove it",
        ),
        (
            "https://example.com/a\u{a0}b",
            "a no-break space (U+00A0) at position 22",
        ),
    ];
    for (text, expected) in cases {
        let shown = problem(&url(text));
        assert!(
            shown.starts_with("http.url: ") && shown.contains(expected),
            "{text}: {shown}"
        );
    }
}

#[test]
fn a_denied_address_is_rejected_during_validation() {
    for denied in [
        "http://127.0.0.1:8000/",
        "http://localhost:8000/",
        "http://[::1]/",
        "http://10.0.0.1/",
        "http://169.254.169.254/latest",
        "http://2130706433/",
        "http://[::ffff:127.0.0.1]/",
    ] {
        let shown = problem(&url(denied));
        assert!(
            shown.contains("agents are not allowed to connect to; ")
                && shown.contains("to --allow-net"),
            "{denied}: {shown}"
        );
    }
    let (regions, local) = (regions(), AddressPolicy::local());
    let known = ValidationContext {
        regions: Some(&regions),
        addresses: Some(&local),
        ..ValidationContext::default()
    };
    assert!(url("http://localhost:8000/").check(&known).is_ok());
    assert!(url("http://169.254.169.254/").check(&known).is_err());
}

#[test]
fn user_info_in_a_url_becomes_basic_authentication() {
    let spec = check(&url("https://me:p%40ss@api.example.com/x")).unwrap();
    let http = http_of(&spec);
    let basic = http.basic.as_ref().unwrap();
    assert_eq!(
        (basic.user.as_str(), basic.password.expose()),
        ("me", "p@ss")
    );
    assert_eq!(http.url.as_str(), "https://api.example.com/x");
}

#[test]
fn multiple_credentials_are_rejected() {
    let twice = [
        HttpDraft {
            basic: Some("a:b".into()),
            bearer: Some("t".into()),
            ..HttpDraft::default()
        },
        HttpDraft {
            url: Some("https://a:b@x.example/".into()),
            bearer: Some("t".into()),
            ..HttpDraft::default()
        },
        HttpDraft {
            basic: Some("a:b".into()),
            header: texts(&["Authorization: x"]),
            ..HttpDraft::default()
        },
    ];
    for draft in twice {
        assert!(problem(&http(draft)).contains("specified more than once"));
    }
}

#[test]
fn a_body_assertion_on_head_is_rejected() {
    let head = HttpDraft {
        method: Some("HEAD".into()),
        contains: texts(&["ok"]),
        ..HttpDraft::default()
    };
    assert!(problem(&http(head)).contains("have no body"));
}

#[test]
fn errors_and_debug_output_contain_no_secrets() {
    let secret = HttpDraft {
        url: Some("https://u:hunter2@api.example.com/x?key=hunter2".into()),
        header: texts(&["X-Api-Key: hunter2", "hunter2-without-colon"]),
        body: Some("password=hunter2".into()),
        ..HttpDraft::default()
    };
    let mut shown = format!("{secret:?}");
    let error = check(&http(secret.clone())).unwrap_err().to_string();
    shown.push_str(&error);
    let fine = HttpDraft {
        header: texts(&["X-Api-Key: hunter2"]),
        ..secret
    };
    let spec = check(&http(fine)).unwrap();
    shown.push_str(&format!(
        "{spec:?} {:?} {}",
        http_of(&spec).headers,
        spec.kind.target()
    ));
    let broken = [
        url("https://u:hunter2@:80/"),
        url("htp://u:hunter2@x/?hunter2"),
        url("u:hunter2@api.example.com"),
        http(HttpDraft {
            basic: Some("hunter2".into()),
            ..HttpDraft::default()
        }),
        http(HttpDraft {
            bearer: Some("hunter2 \n".into()),
            ..HttpDraft::default()
        }),
    ];
    for draft in broken {
        shown.push_str(&check(&draft).unwrap_err().to_string());
    }
    assert!(!shown.contains("hunter2"), "{shown}");
}

fn backend(text: &str) -> MonitorDraft {
    http(HttpDraft {
        connect_to: Some(text.into()),
        ..HttpDraft::default()
    })
}

#[test]
fn connect_to_requires_an_ip_address() {
    for text in [
        "1.1.1.1",
        "1.1.1.1:8443",
        "2606:4700::1",
        "[2606:4700::1]:8443",
    ] {
        let spec = check(&backend(text)).unwrap();
        assert_eq!(http_of(&spec).connect_to.unwrap().to_string(), text);
    }
    let spec = check(&backend("[2606:4700::1]")).unwrap();
    assert_eq!(http_of(&spec).connect_to.unwrap().port, None);
    assert_eq!(http_of(&check(&backend(" ")).unwrap()).connect_to, None);
    for text in ["backend-1", "1.1.1.1:0", "https://1.1.1.1", "1.1.1.1:https"] {
        let error = problem(&backend(text));
        assert!(error.starts_with("http.connect_to: `"), "{error}");
        assert!(error.contains("specify an IP address"), "{error}");
    }
}

#[test]
fn a_backend_obeys_the_address_policy_and_the_family() {
    let error = problem(&backend("127.0.0.1:8443"));
    assert!(
        error.starts_with("http.connect_to: 127.0.0.1 is a loopback address"),
        "{error}"
    );
    assert!(error.contains("add 127.0.0.1/32 to --allow-net"), "{error}");
    let other_family = http(HttpDraft {
        connect_to: Some("1.1.1.1".into()),
        ip: Some("6".into()),
        ..HttpDraft::default()
    });
    assert!(problem(&other_family).contains("1.1.1.1 is not an IPv6 address"));
    // With `connect_to`, the agent never connects to the URL's host.
    let private = http(HttpDraft {
        url: Some("https://shop.localhost/".into()),
        connect_to: Some("1.1.1.1".into()),
        ..HttpDraft::default()
    });
    assert!(check(&private).is_ok());
}

#[test]
fn a_misdirected_request_suggests_connect_to() {
    let spec = |url: &str, header: &str| {
        let draft = http(HttpDraft {
            url: Some(url.into()),
            header: texts(&[header]),
            ..HttpDraft::default()
        });
        http_of(&check(&draft).unwrap()).clone()
    };
    let hint = spec("https://1.1.1.1/", "Host: shop.example").misdirected(421);
    let hint = hint.unwrap();
    assert!(
        hint.contains("replace the address in the URL with shop.example"),
        "{hint}"
    );
    assert!(hint.ends_with("--connect-to 1.1.1.1"), "{hint}");
    for (url, header, status) in [
        ("https://1.1.1.1/", "Host: shop.example", 404),
        ("https://1.1.1.1/", "Accept: */*", 421),
        ("https://shop.example/", "Host: other.example", 421),
    ] {
        assert_eq!(spec(url, header).misdirected(status), None, "{url}");
    }
}

#[test]
fn a_proxy_excludes_other_routes_and_is_subject_to_the_address_policy() {
    let policy = crate::address::AddressPolicy::public_only();
    let proxied = |url: &str, proxy: &str| HttpDraft {
        url: Some(url.to_owned()),
        proxy: Some(proxy.into()),
        ..HttpDraft::default()
    };
    let valid = || proxied("http://localhost/", "socks5://ann:hunter2@proxy.example");
    assert!(valid().check(Some(&policy)).is_ok());
    for (http, start) in [
        (
            proxied("http://127.0.0.1/", "http://proxy.example"),
            "url: 127.0.0.1 is a loopback",
        ),
        (
            proxied("http://shop.example/", "socks5://ann:hunter2@127.0.0.1"),
            "proxy: 127.0.0.1 is a loopback",
        ),
        (
            HttpDraft {
                resolver: Some("9.9.9.9".into()),
                ..valid()
            },
            "proxy: cannot be combined with `resolver`",
        ),
        (
            HttpDraft {
                connect_to: Some("9.9.9.9".into()),
                ..valid()
            },
            "proxy: cannot be combined with `connect_to`",
        ),
        (
            HttpDraft {
                header: Some(vec!["Proxy-Authorization: Basic hunter2".into()]),
                ..valid()
            },
            "header: `proxy-authorization`",
        ),
    ] {
        let error = http.check(Some(&policy)).unwrap_err().to_string();
        assert!(error.starts_with(start), "{error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
}

#[test]
fn an_encoded_colon_in_the_username_starts_the_password() {
    let spec = check(&url("http://team%3Aci:secret@example.com/")).unwrap();
    let basic = http_of(&spec).basic.as_ref().unwrap();
    assert_eq!(
        (&*basic.user, basic.password.expose()),
        ("team", "ci:secret")
    );
}

#[test]
fn a_request_whose_normalized_form_is_invalid_is_rejected_but_still_loads() {
    let long = |scheme: &str| Some(format!("{scheme}://example.com/{}", "я".repeat(700)));
    let short = || Some("http://example.com/".to_owned());
    let request = |url| HttpDraft {
        url,
        ..HttpDraft::default()
    };
    let json = HttpDraft {
        json: Some(vec![format!("$.a==\"{}\"", "x".repeat(2041))]),
        ..request(short())
    };
    let mut oauth = request(short());
    oauth.oauth.token_url = long("https");
    oauth.oauth.client = Some("id:canary".into());
    let ws = |url| WsDraft {
        url,
        ..WsDraft::default()
    };
    let steps = |url, request| MultistepDraft {
        url,
        steps: vec![StepDraft {
            request,
            ..StepDraft::default()
        }],
        ..MultistepDraft::default()
    };
    let login = |text: &str| Some(text.to_owned());
    let (too_long, control) = ("too long after percent-encoding", "control character");
    #[rustfmt::skip]
    let cases: [(KindDraft, _, _); 10] = [
        (request(login("http://ci:canary%0A@a.test/")).into(), "http.basic", control),
        (request(login("http://c%00i:canary@a.test/")).into(), "http.basic", control),
        (request(long("http")).into(), "http.url", too_long),
        (json.clone().into(), "http.json", "2050 bytes"),
        (oauth.into(), "http.oauth_token_url", too_long),
        (ws(long("ws")).into(), "ws.url", too_long),
        (ws(login("ws://ci:canary%0D@a.test/")).into(), "ws.basic", control),
        (steps(long("http"), request(short())).into(), "multistep.url", too_long),
        (steps(short(), request(long("http"))).into(), "multistep.steps[0].url", too_long),
        (steps(short(), json).into(), "multistep.steps[0].json", "2050 bytes"),
    ];
    for (kind, field, reason) in cases {
        assert!(kind.check(None).is_ok(), "{field}");
        let error = problem(&MonitorDraft {
            kind: Some(kind),
            ..draft()
        });
        assert!(
            error.starts_with(field) && error.contains(reason),
            "{error}"
        );
        assert!(!error.contains("canary"), "{error}");
    }
}

#[test]
fn regular_expressions_beyond_the_limit_are_not_compiled() {
    let mut matches = vec!["a".to_owned(); 32];
    matches.push("(".to_owned());
    let error = problem(&http(HttpDraft {
        matches: Some(matches),
        ..HttpDraft::default()
    }));
    assert!(error.contains("too many values (33)"), "{error}");
}
