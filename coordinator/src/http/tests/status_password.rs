//! Private pages over a real connection.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::join_all;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use vigilmon_common::sign_in::throttle::FAILURES_MAX;
use vigilmon_common::status_page::notice::PostDraft;
use vigilmon_common::status_page::{
    Language, PasswordHash, PostStatus, StatusPage, StatusPageDraft,
};
use vigilmon_common::uptime::DAY;
use vigilmon_engine::engine::Actor;
use vigilmon_engine::texts::Texts;

use crate::http::testkit::{Fixture, TEST_TIMEOUT, TestResponse};

const PASSWORD: &str = "sé:same +&";
const FORM: &str = "password=s%C3%A9%3Asame+%2B%26";
const DOMAIN: &str = "acme.example.com";
const PATHS: [&str; 6] = [
    "",
    "/summary.json",
    "/feed.atom",
    "/badge/import.svg",
    "/logo",
    "/missing",
];

/// A hash with the cheapest parameters.
fn hash(password: &str) -> PasswordHash {
    use argon2::password_hash::phc::{Output, ParamsString, Salt};
    use argon2::{Algorithm, Argon2, Params, Version};

    let params = Params::new(8, 1, 1, None).unwrap();
    let (salt, mut output) = ([1; 16], [0; Params::DEFAULT_OUTPUT_LEN]);
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params.clone())
        .hash_password_into(password.as_bytes(), &salt, &mut output)
        .unwrap();
    let hash = argon2::PasswordHash {
        algorithm: Algorithm::Argon2id.ident(),
        version: Some(Version::V0x13.into()),
        params: ParamsString::try_from(&params).unwrap(),
        salt: Some(Salt::new(&salt).unwrap()),
        hash: Some(Output::new(&output).unwrap()),
    };
    PasswordHash::new(hash.to_string())
}

fn draft(slug: &str, password: Option<&str>) -> StatusPageDraft {
    StatusPageDraft {
        slug: slug.to_owned(),
        title: "Secret Project".to_owned(),
        monitors: vec!["import".to_owned()],
        host: format!("{slug}.example.com"),
        logo: "data:image/svg+xml;base64,PHN2Zy8+".to_owned(),
        password: password.map(hash),
        ..StatusPageDraft::default()
    }
}

async fn save(fixture: &Fixture, draft: StatusPageDraft) -> StatusPage {
    let stored = fixture.engine.status_page(&draft.slug).ok();
    let existing = stored.map(|stored| (stored.page.id, None));
    let saved = fixture
        .engine
        .save_status_page(Actor::coordinator(), draft, existing);
    saved.await.unwrap()
}

/// A server with the private page `acme`.
async fn start() -> Fixture {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    save(&fixture, draft("acme", Some(PASSWORD))).await;
    fixture
}

/// `target` is a method and a path. Each line of `headers` ends with CRLF.
async fn send(
    fixture: &Fixture,
    host: &str,
    target: &str,
    headers: &str,
    body: &str,
) -> TestResponse {
    let request = format!(
        "{target} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\ncontent-length: {}\r\n{headers}\r\n{body}",
        body.len()
    );
    fixture.send(request.as_bytes()).await
}

async fn get(fixture: &Fixture, path: &str, headers: &str) -> TestResponse {
    send(fixture, "x", &format!("GET /status/{path}"), headers, "").await
}

async fn submit(fixture: &Fixture, slug: &str, form: &str) -> TestResponse {
    send(fixture, "x", &format!("POST /status/{slug}"), "", form).await
}

fn basic(user: &str, password: &str) -> String {
    let credentials = STANDARD.encode(format!("{user}:{password}"));
    format!("authorization: Basic {credentials}\r\n")
}

fn cookie(signed_in: &TestResponse) -> String {
    let (pair, _) = signed_in
        .header("set-cookie")
        .unwrap()
        .split_once(';')
        .unwrap();
    format!("cookie: other=1; {pair}\r\n")
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_requires_the_password_and_reveals_nothing() {
    let fixture = start().await;
    let id = fixture.engine.status_page("acme").unwrap().page.id;
    let by_id = format!("/status/{id}");
    let forwarded = format!("x-forwarded-host: {DOMAIN}\r\n");
    let routes = [
        ("x", "/status/acme", ""),
        ("x", by_id.as_str(), ""),
        (DOMAIN, "/", ""),
        ("x", "/", forwarded.as_str()),
    ];
    for (host, page, headers) in routes {
        for path in PATHS
            .into_iter()
            .chain(["/live", "/subscribe", "/notices/1"])
        {
            for method in ["GET", "HEAD", "POST", "OPTIONS"] {
                let target = format!("{method} {page}{path}").replace("//", "/");
                let response = send(&fixture, host, &target, headers, "").await;
                assert_eq!(response.status, 401, "{host} {target}");
                assert_eq!(response.header("cache-control"), Some("private"));
                for absent in ["etag", "access-control-allow-origin", "set-cookie"] {
                    assert_eq!(response.header(absent), None, "{target}");
                }
                for private in ["Secret Project", "import", "<img"] {
                    assert!(!response.body.contains(private), "{target}: {private}");
                }
            }
        }
    }
    let signed_in = get(&fixture, "acme/summary.json", &basic("", PASSWORD)).await;
    let conditional = format!("if-none-match: {}\r\n", signed_in.header("etag").unwrap());
    assert_eq!(
        get(&fixture, "acme/summary.json", &conditional)
            .await
            .status,
        401
    );
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_or_basic_credentials_open_every_route() {
    let fixture = start().await;
    let session = cookie(&submit(&fixture, "acme", FORM).await);
    let latin1 = STANDARD.encode(b"reader:s\xe9:same +&");
    for headers in [
        session.clone(),
        session + &basic("", "outdated"),
        basic("anyone", PASSWORD),
        basic("", "se\u{301}:same +&"),
        format!("authorization: basic {latin1}\r\n"),
    ] {
        for path in PATHS {
            let response = get(&fixture, &format!("acme{path}"), &headers).await;
            let expected = if path == "/missing" { 404 } else { 200 };
            assert_eq!(response.status, expected, "{path} {headers}");
            assert_eq!(response.header("cache-control"), Some("private"));
            assert_eq!(response.header("access-control-allow-origin"), None);
        }
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_feed_readers_and_scripts_are_challenged() {
    let fixture = start().await;
    let browser = "user-agent: Mozilla/5.0\r\n";
    for (path, headers, expected) in [
        ("acme", "", false),
        ("acme/live", browser, false),
        ("acme/logo", browser, false),
        ("acme/live", "", true),
        ("acme/feed.atom", browser, true),
        ("acme/summary.json", "authorization: Basic !!!\r\n", true),
    ] {
        let response = get(&fixture, path, headers).await;
        let is_challenged = response.header("www-authenticate").is_some();
        assert_eq!((response.status, is_challenged), (401, expected), "{path}");
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_form_is_translated_and_posts_to_its_page() {
    let fixture = start().await;
    for (path, action) in [("acme", "acme"), ("acme/a/b", "../../acme")] {
        let form = get(&fixture, path, "").await.body;
        assert!(form.contains(&format!("action=\"{action}\"")), "{form}");
    }
    let german = StatusPageDraft {
        language: "de".to_owned(),
        ..draft("acme", Some(PASSWORD))
    };
    save(&fixture, german).await;
    let rejected = submit(&fixture, "acme", "password=canary").await;
    assert_eq!(
        (rejected.status, rejected.header("set-cookie")),
        (401, None)
    );
    assert!(
        rejected
            .body
            .contains(&Texts::of(Language::German).password_wrong)
    );
    assert!(!rejected.body.contains("canary"));
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_is_scoped_to_its_page() {
    let fixture = start().await;
    let other = save(&fixture, draft("acme2", Some(PASSWORD))).await;
    let acme = fixture
        .engine
        .status_page("acme")
        .unwrap()
        .page
        .id
        .to_string();
    let https = "origin: https://acme.example.com\r\n";
    for (host, target, headers, path) in [
        ("x", "POST /status/acme", "", "/status/acme"),
        (
            "x",
            format!("POST /status/{acme}").as_str(),
            "",
            "/status/acme",
        ),
        (DOMAIN, "POST /", https, "/"),
    ] {
        let response = send(&fixture, host, target, headers, FORM).await;
        assert_eq!(
            (response.status, response.header("location")),
            (303, Some(path))
        );
        let attributes = response.header("set-cookie").unwrap();
        assert!(attributes.contains(&format!("; path={path}; httponly; samesite=lax;")));
        assert_eq!(attributes.ends_with("; secure"), headers == https);
    }
    let session = cookie(&submit(&fixture, "acme", FORM).await);
    let renamed = session.replace(&acme, &other.id.to_string());
    assert_ne!(renamed, session);
    assert_eq!(get(&fixture, "acme", &session).await.status, 200);
    assert_eq!(get(&fixture, "acme2", &session).await.status, 401);
    assert_eq!(get(&fixture, "acme2", &renamed).await.status, 401);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_expires_after_30_days_even_if_it_is_used() {
    let fixture = start().await;
    let signed_in = submit(&fixture, "acme", FORM).await;
    let attributes = signed_in.header("set-cookie").unwrap();
    assert!(attributes.ends_with("; max-age=2592000"), "{attributes}");
    for (days, expected) in [(29, 200), (1, 401)] {
        fixture.clock.skip(DAY * days);
        let response = get(&fixture, "acme", &cookie(&signed_in)).await;
        assert_eq!(response.status, expected);
    }
    let renewed = cookie(&submit(&fixture, "acme", FORM).await);
    assert_eq!(get(&fixture, "acme", &renewed).await.status, 200);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn guesses_are_throttled_without_locking_out_verified_visitors() {
    let fixture = start().await;
    save(&fixture, draft("other", Some(PASSWORD))).await;
    let session = cookie(&submit(&fixture, "acme", FORM).await);
    let reader = basic("reader", PASSWORD);
    assert_eq!(get(&fixture, "acme/feed.atom", &reader).await.status, 200);

    for n in 0..FAILURES_MAX / 2 {
        assert_eq!(submit(&fixture, "acme", "password=guess").await.status, 401);
        assert_eq!(
            get(&fixture, "acme/feed.atom", &basic("reader", &n.to_string()))
                .await
                .status,
            401
        );
    }
    for throttled in [
        submit(&fixture, "acme", FORM).await,
        get(&fixture, "acme/feed.atom", &basic("reader", "guess")).await,
        // Another reader's verification must not confirm a guess.
        get(&fixture, "acme/feed.atom", &basic("guesser", PASSWORD)).await,
    ] {
        assert_eq!(throttled.status, 429);
        let seconds: u64 = throttled.header("retry-after").unwrap().parse().unwrap();
        assert!((1..=60).contains(&seconds), "{seconds}");
    }
    assert_eq!(
        fixture.engine.metrics().http.page_password_throttled.get(),
        3
    );
    assert_eq!(get(&fixture, "acme", &session).await.status, 200);
    assert_eq!(get(&fixture, "acme/feed.atom", &reader).await.status, 200);
    assert_eq!(submit(&fixture, "other", FORM).await.status, 303);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_that_repeats_an_old_password_counts_as_one_guess() {
    let fixture = start().await;
    let outdated = basic("reader", "old");
    for _ in 0..FAILURES_MAX * 2 {
        assert_eq!(get(&fixture, "acme/feed.atom", &outdated).await.status, 401);
    }
    assert_eq!(submit(&fixture, "acme", FORM).await.status, 303);
    save(&fixture, draft("acme", Some("old"))).await;
    assert_eq!(get(&fixture, "acme/feed.atom", &outdated).await.status, 200);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_correct_attempts_are_not_throttled() {
    let fixture = start().await;
    let attempts = (0..FAILURES_MAX + 4).map(|_| submit(&fixture, "acme", FORM));
    for response in join_all(attempts).await {
        assert_eq!(response.status, 303);
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_change_of_the_password_ends_sessions_and_verified_credentials() {
    let fixture = start().await;
    let visitors = [
        cookie(&submit(&fixture, "acme", FORM).await),
        basic("", PASSWORD),
    ];
    let retitled = StatusPageDraft {
        title: "Acme".to_owned(),
        ..draft("acme", Some(PASSWORD))
    };
    for (edit, expected) in [(retitled, 200), (draft("acme", Some("new")), 401)] {
        save(&fixture, edit).await;
        for headers in &visitors {
            assert_eq!(get(&fixture, "acme", headers).await.status, expected);
        }
    }
    assert_eq!(get(&fixture, "acme", &basic("", "new")).await.status, 200);
    save(&fixture, draft("acme", None)).await;
    let public = get(&fixture, "acme/summary.json", "").await;
    assert_eq!(public.header("access-control-allow-origin"), Some("*"));
    assert_eq!(public.header("cache-control"), Some("public, max-age=2"));
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_stream_ends_when_the_password_is_changed_removed_or_set() {
    let fixture = start().await;
    for (before, after) in [(PASSWORD, Some("new")), ("new", None), ("", Some(PASSWORD))] {
        let request = format!(
            "GET /status/acme/live HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{}\r\n",
            basic("", before)
        );
        let mut stream = BufReader::new(TcpStream::connect(fixture.address).await.unwrap());
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_line(&mut response).await.unwrap();
        assert!(response.contains(" 200 "), "{response}");
        save(&fixture, draft("acme", after)).await;
        let ended = tokio::time::timeout(TEST_TIMEOUT, stream.read_to_string(&mut response));
        ended.await.expect("the stream ends").unwrap();
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_credentials_of_a_proxy_neither_cause_an_error_nor_throttle_the_form() {
    let fixture = start().await;
    // The last ones are throttled.
    for user in 0..FAILURES_MAX + 2 {
        let form = get(&fixture, "acme", &basic("staff", &user.to_string())).await;
        assert!(form.body.contains("<form") && !form.body.contains("id=\"error\""));
    }
    let proxied = basic("staff", "0");
    let signed_in = send(&fixture, "x", "POST /status/acme", &proxied, FORM).await;
    assert_eq!(signed_in.status, 303);
    // Guessing through the page's own URL stays limited.
    let guess = get(&fixture, "acme", &basic("guesser", PASSWORD)).await;
    assert_eq!(guess.status, 429);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_form_leads_to_the_requested_notice_and_hides_the_website() {
    let fixture = start().await;
    let linked = StatusPageDraft {
        website: Some("https://www.example.com/shop".to_owned()),
        ..draft("acme", Some(PASSWORD))
    };
    save(&fixture, linked).await;
    let (actor, text) = (Actor::coordinator(), "Slow".to_owned());
    let posted = fixture.engine.publish_post(
        actor,
        "acme",
        PostStatus::Identified,
        PostDraft {
            text,
            ..PostDraft::default()
        },
    );
    posted.await.unwrap();
    for (host, path, action) in [
        ("x", "/status/acme/notices/1", "../../acme/notices/1"),
        (DOMAIN, "/notices/1", ".././notices/1"),
    ] {
        let target = format!("GET {path}");
        let form = send(&fixture, host, &target, "", "").await.body;
        assert!(form.contains(&format!("action=\"{action}\"")), "{form}");
        assert!(!form.contains("www.example.com") && !form.contains("Slow"));
        let signed_in = send(&fixture, host, &format!("POST {path}"), "", FORM).await;
        assert_eq!(signed_in.header("location"), Some(path));
        let body = send(&fixture, host, &target, &cookie(&signed_in), "")
            .await
            .body;
        assert!(body.contains("href=\"https://www.example.com/shop\""));
        assert!(body.contains("Slow") && !body.contains("\"og:"));
    }
    fixture.stop().await;
}
