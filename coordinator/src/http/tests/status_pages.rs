//! Public status pages over a real connection.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::{Request, StatusCode, Uri};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft};
use vigilmon_common::name::Region;
use vigilmon_common::status_page::notice::PostDraft;
use vigilmon_common::status_page::{
    Language, PasswordHash, PostStatus, StatusPage, StatusPageDraft,
};
use vigilmon_engine::engine::Actor;
use vigilmon_web::hosts::Hosts;
use vigilmon_web::status::{PublicPages, live};

use crate::http::testkit::{CONNECTION_LIMIT, Fixture, TEST_TIMEOUT, TestResponse};

const HOST: &str = "status.example.com";

async fn page(fixture: &Fixture, monitors: &[String], title: &str) -> StatusPage {
    let draft = StatusPageDraft {
        slug: "acme".to_owned(),
        title: title.to_owned(),
        monitors: monitors.to_vec(),
        host: HOST.to_owned(),
        logo: "data:image/svg+xml;base64,PHN2Zy8+".to_owned(),
        ..StatusPageDraft::default()
    };
    let actor = Actor::coordinator();
    let saved = fixture.engine.save_status_page(actor, draft, None).await;
    saved.expect("the draft is valid")
}

#[tokio::test(flavor = "multi_thread")]
async fn internal_details_are_hidden_and_markup_is_escaped() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("db-primary-7").await;
    let entry = "<b>Core</b>".replace('/', "|") + "/db-primary-7=Data <i>store";
    page(&fixture, &[entry], "<script>alert(1)</script>").await;
    let actor = Actor::coordinator();
    let text = "<img src=x onerror=alert(1)> see https://example.com/?a=1&b=\"2".to_owned();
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
    for path in [
        "",
        "/summary.json",
        "/feed.atom",
        "/badge/Data%20%3Ci%3Estore.svg",
    ] {
        let response = fixture.get("x", &format!("/status/acme{path}")).await;
        assert_eq!(response.status, 200, "{path}: {}", response.body);
        if path != "/feed.atom" {
            assert!(response.body.contains("store"), "{path}");
        }
        assert!(!response.body.contains("db-primary"), "{path}");
        if path != "/summary.json" {
            for markup in ["<i>", "<b>", "<img src=x", "<script>alert"] {
                assert!(!response.body.contains(markup), "{path}: {markup}");
            }
        }
        assert_eq!(response.header("set-cookie"), None);
        assert!(response.header("cache-control").unwrap().contains("public"));
    }
    let response = fixture.get("x", "/status/acme").await;
    assert!(response.body.contains("We have identified a problem"));
    assert!(
        response
            .body
            .contains("href=\"https://example.com/?a=1&#38;b=\"")
    );
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_custom_domain_serves_only_its_page() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    for path in [
        "/",
        "/summary.json",
        "/feed.atom",
        "/badge/import.svg",
        "/logo",
    ] {
        for host in ["Status.Example.com:8440", "status.example.com."] {
            let response = fixture.get(host, path).await;
            assert_eq!(response.status, 200, "{host}{path}");
        }
    }
    let ping = format!("/ping/{}", heartbeat.token);
    for path in [
        "/metrics",
        "/health/ready",
        "/status/acme/summary.json",
        "/api/push",
        "/agents",
        "/sign-in",
        "/assets/pages.css",
        "/demo",
        "/api/heartbeat",
        ping.as_str(),
        "//metrics",
    ] {
        let response = fixture.get(HOST, path).await;
        assert_eq!(response.status, 404, "{path}");
        assert!(response.body.contains("Page not found"), "{path}");
    }
    assert_eq!(fixture.get(HOST, "/health/live").await.status, 200);
    assert!(fixture.pings(heartbeat.id).await.is_empty());
    assert_eq!(
        fixture.get("x", &ping).await.status,
        200,
        "the ping is accepted on another host"
    );
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_paths_are_not_found() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    for path in [
        "/status/other",
        "/status/acme/badge/other.svg",
        "/status/acme/nothing",
        "/status/acme/badge/%ff.svg",
    ] {
        let response = fixture.get("x", path).await;
        assert_eq!(response.status, 404, "{path}");
        assert!(response.body.contains("Page not found"), "{path}");
    }
    let response = fixture.get("x", "/status/acme/").await;
    assert_eq!(
        (response.status, response.header("location")),
        (308, Some("../acme"))
    );
    assert_eq!(fixture.request("POST", "/status/acme").await.status, 405);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_survives_the_deletion_of_its_entries() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    let shown = fixture.get("x", "/status/acme").await;
    assert!(shown.body.contains("import"));
    let actor = Actor::coordinator();
    let removed = fixture
        .engine
        .remove_heartbeat(actor, "import", None, Vec::new())
        .await;
    removed.unwrap();
    let shown = fixture.get("x", "/status/acme").await;
    assert_eq!(shown.status, 200);
    assert!(shown.body.contains("No systems are listed"));
    assert!(!shown.body.contains("import"));
    let summary = fixture.get("x", "/status/acme/summary.json").await;
    let nothing = r#"{"title":"Acme","status":"unknown","entries":[],"posts":[],"maintenance":[]}"#;
    assert_eq!(summary.body, nothing);
    let badge = fixture.get("x", "/status/acme/badge/import.svg").await;
    assert_eq!(badge.status, 404);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fifty_entries_take_less_than_a_hundred_kilobytes() {
    let fixture = Fixture::start().await;
    let mut monitors = Vec::new();
    for number in 0..50 {
        let name = format!("A service with a usual name {number}");
        fixture.heartbeat(&name).await;
        monitors.push(format!("Group {}/{name}", number / 10));
    }
    page(&fixture, &monitors, "Acme").await;
    let response = fixture.get("x", "/status/acme").await;
    let bytes = response.body.len();
    println!("{bytes} bytes");
    assert!(bytes < 100_000, "{bytes}");
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn visitor_connections_are_closed_while_slots_are_scarce() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    let fetch = async |host: &str, path: &str| {
        let stream = TcpStream::connect(fixture.address).await.unwrap();
        let mut stream = BufReader::new(stream);
        let request = format!("GET {path} HTTP/1.1\r\nhost: {host}\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert!(stream.read_line(&mut head).await.unwrap() > 0, "{head}");
        }
        (head.contains("connection: close"), stream)
    };
    let (is_closed, first) = fetch("x", "/status/acme/logo").await;
    assert!(!is_closed, "the connection stays open below the limit");
    let mut others = Vec::new();
    for _ in 0..=CONNECTION_LIMIT / 2 {
        others.push(TcpStream::connect(fixture.address).await.unwrap());
    }
    let few_are_left = async {
        while !fetch("x", "/status/acme/logo").await.0 {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, few_are_left)
        .await
        .unwrap();
    assert!(fetch(HOST, "/logo").await.0);
    drop((first, others));
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_live_stream_reports_posts_but_not_unrelated_changes() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    let other = fixture.heartbeat("another").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    let body = fixture.get("x", "/status/acme").await.body;
    let mark = body.split("data-mark=\"").nth(1).unwrap();
    let mark = mark.split('"').next().unwrap();

    let stream = TcpStream::connect(fixture.address).await.unwrap();
    let mut stream = BufReader::new(stream);
    let request = format!("GET /status/acme/live?since={mark} HTTP/1.1\r\nhost: x\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    // First change something that is not on the page.
    let ping = format!("/ping/{}", other.token);
    assert_eq!(fixture.get("x", &ping).await.status, 200);
    let actor = Actor::coordinator();
    let text = "Slow since noon".to_owned();
    let posted = fixture.engine.publish_post(
        actor,
        "acme",
        PostStatus::Investigating,
        PostDraft {
            text,
            ..PostDraft::default()
        },
    );
    posted.await.unwrap();
    let mut marks = Vec::new();
    let listening = async {
        loop {
            let mut line = String::new();
            assert!(stream.read_line(&mut line).await.unwrap() > 0);
            if let Some(mark) = line.strip_prefix("data: ") {
                marks.push(mark.trim().to_owned());
                return;
            }
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, listening).await.unwrap();
    let now = fixture.get("x", "/status/acme").await.body;
    assert!(now.contains("Slow since noon"));
    assert!(
        now.contains(&format!("data-mark=\"{}\"", marks[0])),
        "{marks:?}"
    );
    assert!(!now.contains(mark));
    drop(stream);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_headline_of_a_notice_names_no_entry() {
    let fixture = Fixture::start().await;
    let pinged = fixture.heartbeat("import").await;
    // The region has no agent, so the monitor is unknown.
    let (engine, region) = (&fixture.engine, Region::parse("eu").unwrap());
    let added = engine.add_region(Actor::coordinator(), region);
    added.await.unwrap();
    let http = HttpDraft {
        url: Some("https://example.com".to_owned()),
        ..HttpDraft::default()
    };
    let draft = MonitorDraft {
        name: Some("backup".to_owned()),
        kind: Some(http.into()),
        regions: Some(vec!["eu".to_owned()]),
        ..MonitorDraft::default()
    };
    let created = engine.create_monitor(Actor::coordinator(), draft);
    created.await.unwrap();
    page(
        &fixture,
        &["import".to_owned(), "backup".to_owned()],
        "Acme",
    )
    .await;
    let ping = format!("/ping/{}", pinged.token);
    assert_eq!(fixture.get("x", &ping).await.status, 200);
    let named = r#"<p class="which" dir="auto">backup</p>"#;
    let is_named = async {
        while !fixture.get("x", "/status/acme").await.body.contains(named) {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, is_named).await.unwrap();

    let (actor, text) = (Actor::coordinator(), "Mail is slow".to_owned());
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

    let body = fixture.get("x", "/status/acme").await.body;
    assert!(body.contains("We have identified a problem"), "{body}");
    assert!(!body.contains(named), "{body}");
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_badge_period_is_rejected_with_a_reason() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    for (span, status) in [("1d", 200), ("90d", 200), ("30", 400), ("100d", 400)] {
        let path = format!("/status/acme/badge/import.svg?uptime={span}");
        let response = fixture.get("x", &path).await;
        assert_eq!(response.status, status, "{span}");
        assert_eq!(response.body.contains("1d to 90d"), status == 400, "{span}");
    }
    fixture.stop().await;
}

fn public_pages(fixture: &Fixture) -> PublicPages {
    let url = "http://127.0.0.1:8440";
    let hosts = Arc::new(Hosts::new(&url.parse().unwrap()));
    let (access, key) = (fixture.engine.clone().into(), fixture.key.clone());
    PublicPages::new(access, key, None, url, hosts, CancellationToken::new())
}

/// Runs a test with a page of one heartbeat, on a runtime with a single blocking thread.
fn with_one_blocking_thread(test: impl AsyncFnOnce(&Fixture, &PublicPages, &str)) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().max_blocking_threads(1).build();
    runtime.unwrap().block_on(Box::pin(async {
        let fixture = Fixture::start().await;
        let ping = format!("/ping/{}", fixture.heartbeat("import").await.token);
        page(&fixture, &["import".to_owned()], "Acme").await;
        test(&fixture, &public_pages(&fixture), &ping).await;
        fixture.stop().await;
    }));
}

/// Occupies that thread, and so stalls every rebuild, until the result is dropped.
fn stall() -> std::sync::mpsc::Sender<()> {
    let (release, stalled) = std::sync::mpsc::channel();
    tokio::task::spawn_blocking(move || stalled.recv());
    release
}

/// Looks the page up now, and requests its HTML when polled.
fn visit(pages: &PublicPages) -> Pin<Box<dyn Future<Output = String>>> {
    let request = Request::get("/").header("host", HOST);
    let request = request.body(Body::empty()).unwrap();
    let domain = pages.custom_domain(&request).unwrap();
    Box::pin(async move {
        let response = domain.respond(request, [127, 0, 0, 1].into()).await;
        let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        String::from_utf8_lossy(&body).into_owned()
    })
}

async fn replace_entry(fixture: &Fixture, name: &str, password: Option<PasswordHash>) {
    let draft = StatusPageDraft {
        slug: "acme".to_owned(),
        title: "Acme".to_owned(),
        monitors: vec![format!("import={name}")],
        host: HOST.to_owned(),
        password,
        ..StatusPageDraft::default()
    };
    let (engine, by) = (&fixture.engine, Actor::coordinator());
    let id = engine.status_page("acme").unwrap().page.id;
    let saved = engine.save_status_page(by, draft, Some((id, None)));
    saved.await.unwrap();
}

#[test]
fn a_stalled_rebuild_delays_no_ping_and_serves_all_waiting_visitors_despite_changes() {
    with_one_blocking_thread(async |fixture, pages, ping| {
        let (release, mut visits) = (stall(), [visit(pages), visit(pages)]);
        for waiting in &mut visits {
            let is_waiting = timeout(Duration::ZERO, waiting).await.is_err();
            assert!(is_waiting, "the page was built on the runtime's thread");
        }
        let mut changes = fixture.engine.changes();
        assert_eq!(fixture.get("x", ping).await.status, 200);
        timeout(TEST_TIMEOUT, changes.changed())
            .await
            .unwrap()
            .unwrap();
        drop(release);
        let [first, second] = visits;
        let html = first.await;
        let _release = stall();
        let second = timeout(TEST_TIMEOUT, second).await;
        assert_eq!(second.expect("the second visitor needs no thread"), html);
    });
}

#[test]
fn a_visitor_gets_only_the_version_of_the_page_that_admitted_it() {
    with_one_blocking_thread(async |fixture, pages, _| {
        let names = ["Removed entry", "Public entry", "Private entry"];
        let shown = |html: String| names.map(|name| html.contains(name));
        replace_entry(fixture, names[0], None).await;
        assert_eq!(shown(visit(pages).await), [true, false, false]);
        replace_entry(fixture, names[1], None).await;
        assert_eq!(shown(visit(pages).await), [false, true, false]);

        let admitted = visit(pages);
        let password = PasswordHash::new("$argon2id$unused".to_owned());
        replace_entry(fixture, names[2], Some(password)).await;
        // The first event of a stream builds the private snapshot, and exceeds this limit.
        let private = fixture.engine.status_page("acme").unwrap();
        let events = live::stream(pages, &private, &Uri::from_static("/live"));
        to_bytes(events.into_body(), 0).await.unwrap_err();
        assert_eq!(shown(admitted.await), [false, true, false]);
        assert_eq!(shown(visit(pages).await), [false; 3]);
    });
}

/// Calls the handler directly, because the fixture's connection limit is below the stream limit.
#[tokio::test(flavor = "multi_thread")]
async fn a_live_stream_beyond_256_is_rejected_until_one_ends() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    let pages = public_pages(&fixture);
    let one = fixture.engine.status_page("acme").unwrap();
    let open = || live::stream(&pages, &one, &Uri::from_static("/status/acme/live"));

    let mut streams: Vec<_> = (0..256).map(|_| open()).collect();
    assert!(streams.iter().all(|one| one.status() == StatusCode::OK));
    let rejected = open();
    assert_eq!(rejected.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(rejected.headers()["retry-after"], "30");

    drop(streams.pop());
    assert_eq!(open().status(), StatusCode::OK);
    drop((streams, pages));
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn feeds_and_badges_contain_only_valid_xml_characters() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    page(&fixture, &["import=Job\u{ffff}".to_owned()], "Acme\u{ffff}").await;
    let (actor, text) = (Actor::coordinator(), "Down\u{fffe}".to_owned());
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
    for (path, expected) in [
        ("feed.atom", "Acme\u{fffd}"),
        ("feed.atom", "Down\u{fffd}"),
        ("badge/Job%EF%BF%BF.svg", "Job\u{fffd}"),
    ] {
        let body = fixture.get("x", &format!("/status/acme/{path}")).await.body;
        assert!(body.contains(expected), "{body}");
        assert!(!body.contains(['\u{fffe}', '\u{ffff}']), "{body}");
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn badges_distinguish_equal_names_by_group() {
    let fixture = Fixture::start().await;
    for name in ["a", "b", "c", "d"] {
        fixture.heartbeat(name).await;
    }
    let entries = ["North/a=Web", "South/b=Web", "c=Web", "North/d=I/O, x=1?"];
    page(&fixture, &entries.map(str::to_owned), "Acme").await;
    for (path, label) in [
        ("Web.svg", "North / Web"),
        ("Web.svg?group=South&uptime=7d", "South / Web"),
        ("Web.svg?group=", "Web"),
        ("I%2FO,%20x=1%3F.svg", "I/O, x=1?"),
        ("I/O,%20x=1%3F.svg?group=North", "I/O, x=1?"),
    ] {
        let body = fixture
            .get("x", &format!("/status/acme/badge/{path}"))
            .await
            .body;
        assert!(
            body.contains(&format!("<title>{label}: ")),
            "{path}: {body}"
        );
    }
    let missing = fixture
        .get("x", "/status/acme/badge/Web.svg?group=West")
        .await;
    assert_eq!(missing.status, 404);
    fixture.stop().await;
}

async fn request(fixture: &Fixture, method: &str, path: &str, header: &str) -> TestResponse {
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: 127.0.0.1\r\n{header}\r\nconnection: close\r\n\r\n"
    );
    fixture.send(request.as_bytes()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_custom_domain_serves_its_page_and_nothing_else() {
    let fixture = Fixture::start().await;
    let job = fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    let ping = format!("/ping/{}", job.token);
    for header in [
        "X-Forwarded-Host: status.example.com",
        "X-Forwarded-Host: Status.Example.COM.:8443",
        "X-Forwarded-Host: status.example.com, edge.internal",
        "X-Forwarded-Host: localhost, ü,status.example.com",
        "X-Forwarded-Host: localhost\r\nX-Forwarded-Host: status.example.com",
        "Forwarded: for=192.0.2.1;Host=\"status.example.com:443\";proto=https",
        "Forwarded: for=\"unclosed, host=status.example.com",
        "X-Forwarded-Host: localhost\r\nForwarded: host=status.example.com",
    ] {
        let root = request(&fixture, "GET", "/", header).await;
        assert_eq!(root.status, 200, "{header}");
        assert!(root.body.contains("Acme"), "{header}");
        for path in [ping.as_str(), "/status/acme/summary.json"] {
            let response = request(&fixture, "GET", path, header).await;
            assert_eq!(response.status, 404, "{header}: {path}");
            assert_eq!(response.header("vary"), Some("x-forwarded-host, forwarded"));
        }
    }
    assert!(fixture.pings(job.id).await.is_empty());
    for header in [
        "X-Forwarded-Host: other.example.com",
        "Forwarded: by=status.example.com",
    ] {
        assert_eq!(request(&fixture, "GET", &ping, header).await.status, 200);
    }
    let escape = format!(
        "GET {ping} HTTP/1.1\r\nhost: {HOST}\r\nx-forwarded-host: localhost\r\nconnection: close\r\n\r\n"
    );
    assert_eq!(fixture.send(escape.as_bytes()).await.status, 404);
    fixture.stop().await;
}

/// Waits until the feed has `count` entries, and returns the ID, title and content of each.
async fn feed_entries(fixture: &Fixture, slug: &str, count: usize) -> Vec<[String; 3]> {
    let poll = async {
        loop {
            let feed = fixture
                .get("x", &format!("/status/{slug}/feed.atom"))
                .await
                .body;
            let entries = feed.split("<entry>").skip(1).map(|entry| {
                ["<id", "<title", "<content"].map(|tag| {
                    let rest = entry.split_once(tag).unwrap().1;
                    let rest = rest.split_once('>').unwrap().1;
                    rest.split_once('<').unwrap().0.to_owned()
                })
            });
            let entries: Vec<_> = entries.collect();
            if entries.len() == count {
                return entries;
            }
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, poll).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_start_and_end_of_an_outage_are_separate_feed_entries_with_stable_ids() {
    let fixture = Fixture::start().await;
    let job = fixture.heartbeat("import").await;
    let entries = ["import=Sync {span}", "Again/import=Sync {span}"].map(str::to_owned);
    let saved = page(&fixture, &entries, "Acme").await;

    fixture.get("x", &format!("/ping/{}/fail", job.token)).await;
    let during = feed_entries(&fixture, "acme", 1).await;
    assert_eq!(during[0][1], "Sync {span} is down");
    assert!(during[0][2].starts_with("An outage of Sync {span} began at 2"));

    fixture.get("x", &format!("/ping/{}", job.token)).await;
    let after = feed_entries(&fixture, "acme", 2).await;
    assert_eq!(after[1], during[0]);
    assert_ne!(after[0][0], after[1][0]);
    assert!(after[0][2].starts_with("The outage of Sync {span} lasted "));

    for language in Language::ALL {
        let draft = StatusPageDraft {
            slug: "renamed".to_owned(),
            title: "Renamed".to_owned(),
            monitors: vec!["Jobs/import=Transfer".to_owned()],
            language: language.as_str().to_owned(),
            ..StatusPageDraft::default()
        };
        let existing = Some((saved.id, None));
        let renamed = fixture
            .engine
            .save_status_page(Actor::coordinator(), draft, existing);
        renamed.await.unwrap();
        let entries = feed_entries(&fixture, "renamed", 2).await;
        assert_ne!(entries[0][1], entries[1][1]);
        for ([id, title, text], former) in entries.iter().zip(&after) {
            assert_eq!(*id, former[0]);
            assert!(title.contains("Transfer") && text.contains("Transfer"));
            assert!(text.ends_with(['.', '。']) && !text.contains('{'), "{text}");
        }
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_origins_can_read_responses_and_errors() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    for (method, path, status) in [
        ("GET", "/status/acme/feed.atom", 200),
        ("GET", "/status/gone/summary.json", 404),
        ("GET", "/status/gone/feed.atom", 404),
        ("GET", "/status/acme/badge/gone.svg", 404),
        ("GET", "/status/acme/badge/import.svg?uptime=x", 400),
        ("DELETE", "/status/acme/summary.json", 405),
        ("OPTIONS", "/status/acme/summary.json", 204),
    ] {
        let response = request(&fixture, method, path, "origin: https://shop.example").await;
        let origin = response.header("access-control-allow-origin");
        assert_eq!(
            (response.status, origin),
            (status, Some("*")),
            "{method} {path}"
        );
        let allows_headers = response.header("access-control-allow-headers") == Some("*");
        assert_eq!(allows_headers, method == "OPTIONS");
    }
    let missing = fixture.get(HOST, "/badge/gone.svg").await;
    assert_eq!(missing.header("access-control-allow-origin"), Some("*"));
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_notice_has_its_own_page_and_older_ones_are_only_linked() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    page(&fixture, &["import".to_owned()], "Acme").await;
    let post = async |status: PostStatus, title: &str| {
        let draft = PostDraft {
            title: title.to_owned(),
            text: "Tpyo".to_owned(),
            ..PostDraft::default()
        };
        let posted = fixture
            .engine
            .publish_post(Actor::coordinator(), "acme", status, draft);
        posted.await.unwrap();
    };
    post(PostStatus::Investigating, "Orders <i>").await;
    post(PostStatus::Resolved, "Orders <i>").await;
    for _ in 0..10 {
        post(PostStatus::Resolved, "").await;
    }
    post(PostStatus::Investigating, "Search").await;
    post(PostStatus::Monitoring, "Mail").await;

    let body = fixture.get("x", "/status/acme").await.body;
    let preview = r#""og:title" content="We are investigating a problem · Acme""#;
    let (recent, older) = body.split_once(r#"<details id="older">"#).unwrap();
    assert!(
        recent.contains(preview) && !recent.contains("Orders"),
        "{body}"
    );
    let link = r#"href="acme/notices/1" dir="auto">Orders &#60;i&#62;</a>"#;
    assert!(older.contains(link) && !older.contains("Tpyo"), "{body}");
    assert!(body.contains(r#"href="acme/notices/13""#), "{body}");
    for (host, path, back) in [
        ("x", "/status/acme/notices/1", "../../acme"),
        ("x", "/status/acme/notices/2", "../../acme"),
        (HOST, "/notices/1", ".././"),
    ] {
        let body = fixture.get(host, path).await.body;
        assert!(body.contains("Orders &#60;i&#62;"), "{body}");
        assert!(!body.contains("<i>") && !body.contains("Search"), "{body}");
        assert!(body.contains(&format!("href=\"{back}\"")), "{body}");
    }
    for number in ["0", "15", "x", "1/", "99999999999999999999"] {
        let path = format!("/status/acme/notices/{number}");
        assert_eq!(fixture.get("x", &path).await.status, 404, "{number}");
    }
    let summary = fixture.get("x", "/status/acme/summary.json").await.body;
    assert!(summary.contains(r#""title":"Mail""#) && summary.contains(r#""title":null"#));

    let feed = feed_entries(&fixture, "acme", 14).await;
    assert_eq!(feed[0][1], "Monitoring: Mail");
    let path = "/status/acme/notices/14";
    let before = fixture.get("x", path).await;
    let (actor, text) = (Actor::coordinator(), "Corrected".to_owned());
    let edited = fixture
        .engine
        .update_post(actor, "acme", 14, None, Some(text));
    edited.await.unwrap();
    let after = fixture.get("x", path).await;
    assert!(after.body.contains("Corrected"));
    assert_ne!(after.header("etag"), before.header("etag"));
    let [id, _, text] = feed_entries(&fixture, "acme", 14).await.remove(0);
    assert_eq!((&id, text.as_str()), (&feed[0][0], "Corrected"));
    fixture.stop().await;
}
