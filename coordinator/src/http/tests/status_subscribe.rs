//! Subscribing, confirming and unsubscribing over a real connection.

use vigilmon_common::status_page::subscriber::{
    CONFIRMATIONS_PER_HOUR, Subscriber, SubscriberState,
};
use vigilmon_common::status_page::{StatusPage, StatusPageDraft};
use vigilmon_engine::engine::Actor;
use vigilmon_runtime::exposition::Format;

use crate::http::testkit::{Fixture, TestResponse};

const HOST: &str = "status.example.com";
const FORM: &str = "/status/acme/subscribe";

fn draft(slug: &str) -> StatusPageDraft {
    StatusPageDraft {
        slug: slug.to_owned(),
        title: "Acme".to_owned(),
        monitors: vec!["import".to_owned()],
        subscriptions: true,
        ..StatusPageDraft::default()
    }
}

async fn save(
    fixture: &Fixture,
    draft: StatusPageDraft,
    existing: Option<&StatusPage>,
) -> StatusPage {
    let (actor, existing) = (Actor::coordinator(), existing.map(|page| (page.id, None)));
    let saved = fixture
        .engine
        .save_status_page(actor, draft, existing)
        .await;
    saved.unwrap()
}

async fn start(draft: StatusPageDraft) -> (Fixture, StatusPage) {
    let fixture = Fixture::start().await;
    fixture.heartbeat("import").await;
    let page = save(&fixture, draft, None).await;
    (fixture, page)
}

async fn post(fixture: &Fixture, host: &str, path: &str, body: &str) -> TestResponse {
    let request = format!(
        "POST {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\
         content-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    fixture.send(request.as_bytes()).await
}

async fn subscribe(fixture: &Fixture, address: &str) -> TestResponse {
    let address: String = url::form_urlencoded::byte_serialize(address.as_bytes()).collect();
    post(fixture, "x", FORM, &format!("email={address}")).await
}

fn subscribers(fixture: &Fixture, page: &StatusPage) -> Vec<Subscriber> {
    let directory = fixture.engine.directory().read();
    directory
        .subscribers(page.id)
        .sorted_after("")
        .cloned()
        .collect()
}

/// The paths of the confirmation and unsubscribe links of the first subscriber.
fn links(fixture: &Fixture, page: &StatusPage) -> (String, String) {
    let subscriber = subscribers(fixture, page).remove(0);
    let path = |link: String| url::Url::parse(&link).unwrap().path().to_owned();
    (
        path(subscriber.confirm_url(page, "http://x")),
        path(subscriber.unsubscribe_url(page, "http://x")),
    )
}

#[track_caller]
fn assert_page(response: &TestResponse, status: u16, text: &str) {
    assert_eq!(response.status, status, "{}", response.body);
    assert!(response.body.contains(text), "{text}: {}", response.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn links_act_only_on_post_and_are_idempotent() {
    let (fixture, page) = start(draft("acme")).await;
    subscribe(&fixture, "reader@example.com").await;
    let (confirm, unsubscribe) = links(&fixture, &page);
    let state = || subscribers(&fixture, &page).pop().map(|it| it.state);

    for path in [&confirm, &unsubscribe] {
        let button = fixture.get("x", path).await;
        assert_page(&button, 200, "<form method=\"post\">");
        assert_eq!(button.header("referrer-policy"), Some("no-referrer"));
        assert_eq!(button.header("cache-control"), Some("private, no-store"));
        assert_eq!(fixture.request("PUT", path).await.status, 405);
        assert_eq!(state(), Some(SubscriberState::Pending));
    }
    for _ in 0..2 {
        let confirmed = post(&fixture, "x", &confirm, "").await;
        assert_page(&confirmed, 200, "You are subscribed");
        assert_eq!(state(), Some(SubscriberState::Confirmed));
    }
    for _ in 0..2 {
        let removed = post(&fixture, "x", &unsubscribe, "List-Unsubscribe=One-Click").await;
        assert_page(&removed, 200, "You are unsubscribed");
        assert_eq!(state(), None);
    }
    assert_page(&post(&fixture, "x", &confirm, "").await, 410, "has expired");
    assert_eq!(state(), None);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_response_is_the_same_for_every_well_formed_address() {
    let (fixture, page) = start(draft("acme")).await;
    let first = subscribe(&fixture, "a+tag@bücher.example").await;
    assert_page(&first, 200, "Check your inbox");
    let mut others = vec![subscribe(&fixture, " A+Tag@BÜCHER.example\r\n").await];
    post(&fixture, "x", &links(&fixture, &page).0, "").await;
    others.push(subscribe(&fixture, "a+tag@xn--bcher-kva.example").await);
    for n in 0..CONFIRMATIONS_PER_HOUR {
        others.push(subscribe(&fixture, &format!("reader{n}@example.com")).await);
    }

    for other in others {
        assert_eq!((other.status, &other.body), (first.status, &first.body));
    }
    assert_eq!(subscribers(&fixture, &page).len(), CONFIRMATIONS_PER_HOUR);
    let metrics = fixture.engine.metrics().render(Format::OpenMetrics);
    for reason in ["address_limit", "already_confirmed", "page_limit"] {
        let line = format!("vigilmon_subscriptions_dropped_total{{reason=\"{reason}\"}} 1\n");
        assert!(metrics.contains(&line), "{line}");
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_malformed_address_is_rejected_in_the_language_of_the_page() {
    let mut german = draft("acme");
    german.language = "de".to_owned();
    let (fixture, page) = start(german).await;
    let too_long = format!("{}@example.com", "a".repeat(300));
    for address in [
        "",
        "reader",
        "root@localhost",
        "reader@example.com\r\nBcc: victim@example.com",
        "reader@example.com\0",
        "reader@example.com, other@example.com",
        "\"><i>Reader <reader@example.com>",
        &too_long,
    ] {
        let rejected = subscribe(&fixture, address).await;
        assert_page(&rejected, 400, "gültige E-Mail-Adresse");
        assert!(!rejected.body.contains("<i>") && !rejected.body.contains("victim"));
    }
    let typo = subscribe(&fixture, "reader@example,com").await;
    assert_page(&typo, 400, "value=\"reader@example,com\"");
    assert_eq!(post(&fixture, "x", FORM, "name=x").await.status, 400);
    assert_eq!(subscribers(&fixture, &page), []);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_altered_or_misplaced_link_changes_nothing() {
    let (fixture, page) = start(draft("acme")).await;
    save(&fixture, draft("other"), None).await;
    subscribe(&fixture, "reader@example.com").await;
    let before = subscribers(&fixture, &page);
    let (confirm, unsubscribe) = links(&fixture, &page);
    for path in [
        confirm.replace("/confirm/", "/unsubscribe/"),
        unsubscribe.replace("/unsubscribe/", "/confirm/"),
        confirm.replace("/acme/", "/other/"),
        unsubscribe[..unsubscribe.len() - 4].to_owned(),
        format!("{unsubscribe}%ff"),
        "/status/acme/confirm".to_owned(),
    ] {
        assert_page(&fixture.get("x", &path).await, 404, "link is not valid");
        assert_page(
            &post(&fixture, "x", &path, "").await,
            404,
            "link is not valid",
        );
    }
    assert_eq!(subscribers(&fixture, &page), before);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unsubscribing_works_after_a_rename_and_with_subscriptions_off() {
    let (fixture, page) = start(draft("acme")).await;
    let shown = fixture.get("x", "/status/acme").await;
    assert_page(&shown, 200, "action=\"acme/subscribe\"");
    assert!(!shown.body.contains("http-equiv=\"refresh\""));
    subscribe(&fixture, "reader@example.com").await;
    let (_, unsubscribe) = links(&fixture, &page);

    let mut renamed = draft("cloud");
    renamed.subscriptions = false;
    save(&fixture, renamed, Some(&page)).await;
    assert!(
        !fixture
            .get("x", "/status/cloud")
            .await
            .body
            .contains("<form")
    );
    let path = "/status/cloud/subscribe";
    let rejected = post(&fixture, "x", path, "email=new@example.com").await;
    assert_page(&rejected, 404, "does not offer email subscriptions");
    assert_eq!(subscribers(&fixture, &page).len(), 1);

    let removed = post(&fixture, "x", &unsubscribe, "").await;
    assert_page(&removed, 200, "href=\"../../cloud\"");
    assert_eq!(subscribers(&fixture, &page), []);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_form_and_the_links_work_on_a_custom_domain() {
    let mut hosted = draft("acme");
    hosted.host = HOST.to_owned();
    let (fixture, page) = start(hosted).await;
    assert_page(&fixture.get(HOST, "/").await, 200, "action=\"subscribe\"");
    post(&fixture, HOST, "/subscribe", "email=reader@example.com").await;
    let (confirm, unsubscribe) = links(&fixture, &page);
    assert!(confirm.starts_with("/confirm/"));
    assert_page(
        &post(&fixture, HOST, &confirm, "").await,
        200,
        "are subscribed",
    );
    post(&fixture, HOST, &unsubscribe, "").await;
    assert_eq!(subscribers(&fixture, &page), []);
    fixture.stop().await;
}
