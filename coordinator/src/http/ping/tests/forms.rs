//! Accepted and rejected ping URL formats and methods.

use vigilmon_common::heartbeat::{HeartbeatDraft, Method, Signal};
use vigilmon_engine::engine::Actor;
use vigilmon_runtime::random;
use vigilmon_store::token;

use crate::http::testkit::Fixture;

#[tokio::test]
async fn every_url_format_works_with_every_method() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let forms = [
        ("", Signal::Success),
        ("/", Signal::Success),
        ("/start", Signal::Start),
        ("/fail?rid=a", Signal::Fail),
        ("/log/", Signal::Log),
        ("/0", Signal::Exit(0)),
        ("/3?rid=run-7.b_1&x=y", Signal::Exit(3)),
    ];
    let mut expected = Vec::new();
    for before in ["/ping", "/api/heartbeat", "/api/heartbeats"] {
        for (after, signal) in forms {
            for method in [Method::Get, Method::Head, Method::Post, Method::Put] {
                let path = format!("{before}/{}{after}", heartbeat.token);
                let response = fixture.request(method.as_str(), &path).await;
                let body = if method == Method::Head { "" } else { "OK" };
                assert_eq!(
                    (response.status, &*response.body),
                    (200, body),
                    "{response:?}"
                );
                assert_eq!(response.header("cache-control"), Some("no-store"));
                assert_eq!(response.header("content-length"), Some("2"));
                assert_eq!(response.header("set-cookie"), None);
                let rid = after.split_once("rid=").map(|(_, rest)| rest);
                let rid = rid.and_then(|rest| rest.split('&').next());
                expected.push((signal, method, rid.map(str::to_owned)));
            }
        }
    }
    let pings = fixture.pings(heartbeat.id).await;
    let recorded: Vec<_> = pings
        .iter()
        .map(|ping| {
            (
                ping.signal,
                ping.method,
                ping.rid.as_deref().map(str::to_owned),
            )
        })
        .collect();
    assert_eq!(recorded, expected[expected.len() - recorded.len()..]);
    let counted: u32 = pings.iter().map(|ping| ping.count).sum();
    assert_eq!(usize::try_from(counted).unwrap(), expected.len());
    assert!(
        pings
            .iter()
            .all(|ping| ping.from == "127.0.0.1".parse().ok())
    );
    fixture.stop().await;
}

#[tokio::test]
async fn an_unknown_token_is_not_found_and_not_echoed() {
    let fixture = Fixture::start().await;
    fixture.heartbeat("nightly").await;
    let foreign = random::alphanumeric::<22>();
    let paths = [
        format!("/ping/{foreign}"),
        format!("/ping/{foreign}/start"),
        format!("/ping/{foreign}/nonsense?rid=%20"),
        format!("/api/heartbeats/{foreign}"),
        "/ping/s".to_owned(),
        "/ping/s/start".to_owned(),
        format!("/ping/s/pk_{foreign}/nightly"),
        format!("/ping/s/pk_{foreign}/other?create=1"),
        "/ping/short".to_owned(),
        "/ping/".to_owned(),
    ];
    for path in &paths {
        for method in ["GET", "POST"] {
            let response = fixture.request(method, path).await;
            assert_eq!(
                (response.status, &*response.body),
                (404, "not found"),
                "{path}"
            );
            assert_eq!(response.header("cache-control"), Some("no-store"));
        }
    }
    let unknown = fixture.engine.metrics().heartbeats.pings.unknown.get();
    assert_eq!(usize::try_from(unknown).unwrap(), 2 * paths.len());
    fixture.stop().await;
}

#[tokio::test]
async fn a_rejection_lists_the_allowed_values() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let path = format!("/ping/{}", heartbeat.token);
    for method in ["DELETE", "PATCH", "OPTIONS", "PROPFIND"] {
        let response = fixture.request(method, &path).await;
        assert_eq!(response.status, 405, "{method}");
        assert_eq!(response.header("allow"), Some("get, head, post, put"));
        assert_eq!(response.header("cache-control"), Some("no-store"));
    }
    for bad in ["/256", "/done", "/-1", "/start/start"] {
        let response = fixture.request("GET", &format!("{path}{bad}")).await;
        assert_eq!(response.status, 400, "{bad}");
        assert!(response.body.contains("exit code"), "{response:?}");
    }
    assert!(fixture.pings(heartbeat.id).await.is_empty());
    assert_eq!(fixture.engine.metrics().heartbeats.pings.refused.get(), 8);
    fixture.stop().await;
}

#[tokio::test]
async fn an_invalid_run_id_is_ignored_and_reported() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let path = format!("/ping/{}", heartbeat.token);
    let response = fixture.request("GET", &format!("{path}?rid=")).await;
    assert_eq!((response.status, &*response.body), (200, "OK"));
    let long = format!("rid={}", "x".repeat(65));
    for bad in ["rid=a%20b", "rid=2026-11-27T00:35:36+00:00", &long] {
        let response = fixture.request("GET", &format!("{path}?{bad}")).await;
        let expected = "OK; ignored invalid rid: use 1 to 64 characters from A-Z a-z 0-9 . _ -";
        assert_eq!((response.status, &*response.body), (200, expected), "{bad}");
    }
    let pings = fixture.pings(heartbeat.id).await;
    assert_eq!(pings.len(), 4);
    assert!(pings.iter().all(|ping| ping.rid.is_none()));
    fixture.stop().await;
}

#[tokio::test]
async fn a_post_only_heartbeat_rejects_link_previews() {
    let fixture = Fixture::start().await;
    let draft = HeartbeatDraft {
        post_only: Some(true),
        ..HeartbeatDraft::default()
    };
    let heartbeat = fixture.heartbeat_with("nightly", draft).await;
    let path = format!("/ping/{}", heartbeat.token);
    for method in ["GET", "HEAD", "PUT", "DELETE"] {
        let response = fixture.request(method, &path).await;
        let allow = if method == "DELETE" {
            "get, head, post, put"
        } else {
            "post"
        };
        assert_eq!(
            (response.status, response.header("allow")),
            (405, Some(allow))
        );
    }
    assert_eq!(fixture.request("POST", &path).await.status, 200);
    assert_eq!(fixture.pings(heartbeat.id).await.len(), 1);
    fixture.stop().await;
}

#[tokio::test]
async fn a_rotated_token_is_valid_during_the_overlap() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let rotate = async |overlap| {
        let (text, record) = token::for_pings(&fixture.key);
        let actor = Actor::coordinator();
        let rotated = fixture
            .engine
            .rotate_ping_token(actor, "nightly", record, overlap);
        rotated.await.unwrap();
        text
    };
    let status = async |token: &str| {
        fixture
            .request("GET", &format!("/ping/{token}"))
            .await
            .status
    };
    let second = rotate(None).await;
    assert_eq!(
        (status(&heartbeat.token).await, status(&second).await),
        (200, 200)
    );
    let third = rotate(Some(std::time::Duration::ZERO)).await;
    assert_eq!((status(&second).await, status(&third).await), (404, 200));
    assert_eq!(
        status(&heartbeat.token).await,
        404,
        "only one previous token stays valid"
    );
    fixture
        .engine
        .remove_heartbeat(Actor::coordinator(), "nightly", None, Vec::new())
        .await
        .unwrap();
    assert_eq!(status(&third).await, 404);
    fixture.stop().await;
}

#[tokio::test]
async fn a_ping_to_a_paused_heartbeat_is_recorded() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    fixture
        .engine
        .pause_heartbeat(Actor::coordinator(), "nightly", true)
        .await
        .unwrap();
    let response = fixture
        .request("GET", &format!("/ping/{}", heartbeat.token))
        .await;
    assert_eq!(response.status, 200);
    assert_eq!(fixture.pings(heartbeat.id).await.len(), 1);
    assert!(fixture.stored("nightly").paused);
    fixture.stop().await;
}

#[tokio::test]
async fn ping_formats_of_other_tools_keep_their_meaning() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let path = format!("/ping/{}", heartbeat.token);
    let cases = [
        ("?status=down&msg=disk%20full&ping=", "OK", Signal::Fail),
        ("?status=up&msg=OK&ping=", "OK", Signal::Success),
        ("?state=run&series=a", "OK", Signal::Start),
        ("?state=fail&status_code=3&series=a", "OK", Signal::Exit(3)),
        ("/finish", "OK", Signal::Success),
        ("/fail?status=up", "OK", Signal::Fail),
        ("/start?status=purple", "OK", Signal::Start),
        ("?status=running", "OK", Signal::Success),
        (
            "?exit_code=",
            "OK; ignored empty exit_code (possibly an unset variable): use an integer",
            Signal::Success,
        ),
        ("?status=&exit_code=3", "OK", Signal::Exit(3)),
    ];
    for (after, expected, _) in cases {
        let response = fixture.request("GET", &format!("{path}{after}")).await;
        assert_eq!(
            (response.status, &*response.body),
            (200, expected),
            "{after}"
        );
    }
    let pings = fixture.pings(heartbeat.id).await;
    let signals: Vec<_> = pings.iter().map(|ping| ping.signal).collect();
    assert_eq!(signals, cases.map(|(_, _, signal)| signal));
    assert_eq!(pings[2].rid.as_deref(), Some("a"));
    assert_eq!(pings[0].body_size, 9, "the message is stored as the body");
    assert_eq!(pings[0].message.as_deref(), Some("disk full"));
    assert!(pings[1..].iter().all(|ping| ping.message.is_none()));
    assert_eq!(pings[1].body_size, 0, "a default message is not stored");
    fixture.stop().await;
}

#[tokio::test]
async fn an_unrecognized_value_in_the_query_is_a_failure_that_quotes_it() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let path = format!("/ping/{}", heartbeat.token);
    let cases = [
        ("status=cancelled", "status=cancelled", ""),
        ("STATE=exit-code", "state=exit-code", ""),
        ("status=1", "status=1", ""),
        ("exit_code=KILL", "exit_code=KILL", ""),
        ("success=perhaps", "success=perhaps", ""),
        ("status=running&state=a%0Ab", "state=a", ""),
        (
            "status=cancelled&msg=by+ana",
            "status=cancelled",
            ": by ana",
        ),
    ]
    .map(|(query, result, message)| {
        let text = format!("unrecognized `{result}` (ping /0 if this is a success){message}");
        (query, text)
    });
    for (query, _) in &cases {
        let response = fixture.request("GET", &format!("{path}?{query}")).await;
        assert_eq!(response.status, 200, "{query}");
        assert!(response.body.contains("as a failure"), "{response:?}");
    }
    let pings = fixture.pings(heartbeat.id).await;
    let stored = Vec::from_iter(pings.iter().map(|it| (it.signal, it.message.as_deref())));
    let expected = cases.each_ref().map(|(_, it)| (Signal::Fail, Some(&**it)));
    assert_eq!(stored, expected);
    fixture.stop().await;
}

#[tokio::test]
async fn extra_slashes_and_line_breaks_in_the_url_are_ignored() {
    let fixture = Fixture::start().await;
    let heartbeat = fixture.heartbeat("nightly").await;
    let token = &heartbeat.token;
    let paths = [
        format!("//ping/{token}"),
        format!("/ping//{token}"),
        format!("/ping/{token}//"),
        format!("/ping/{token}//start"),
        format!("/ping/{token}%0D"),
        format!("/ping/%22{token}%22?rid=a%0D"),
    ];
    for path in &paths {
        let response = fixture.request("GET", path).await;
        assert_eq!((response.status, &*response.body), (200, "OK"), "{path}");
    }
    assert_eq!(fixture.pings(heartbeat.id).await.len(), paths.len());
    fixture.stop().await;
}
