//! Subscribing, confirming and unsubscribing over a real connection.

use vigilmon_common::status_page::subscriber::{
    CONFIRMATIONS_PER_HOUR, Subscriber, SubscriberState,
};
use vigilmon_common::status_page::{StatusPage, StatusPageDraft};
use vigilmon_engine::engine::Actor;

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

async fn save(scene: &Fixture, draft: StatusPageDraft, over: Option<&StatusPage>) -> StatusPage {
    let (by, over) = (Actor::coordinator(), over.map(|page| (page.id, None)));
    let saved = scene.engine.save_status_page(by, draft, over).await;
    saved.unwrap()
}

async fn start(draft: StatusPageDraft) -> (Fixture, StatusPage) {
    let scene = Fixture::start().await;
    scene.heartbeat("import").await;
    let page = save(&scene, draft, None).await;
    (scene, page)
}

async fn post(scene: &Fixture, host: &str, path: &str, body: &str) -> TestResponse {
    let request = format!(
        "POST {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\
         content-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    scene.send(request.as_bytes()).await
}

async fn subscribe(scene: &Fixture, address: &str) -> TestResponse {
    let address: String = url::form_urlencoded::byte_serialize(address.as_bytes()).collect();
    post(scene, "x", FORM, &format!("email={address}")).await
}

fn subscribers(scene: &Fixture, page: &StatusPage) -> Vec<Subscriber> {
    let directory = scene.engine.directory().read();
    directory.subscribers(page.id).sorted().cloned().collect()
}

/// The paths of the confirmation and unsubscribe links of the first subscriber.
fn links(scene: &Fixture, page: &StatusPage) -> (String, String) {
    let subscriber = subscribers(scene, page).remove(0);
    let path = |link: String| url::Url::parse(&link).unwrap().path().to_owned();
    (
        path(subscriber.confirm_url(page, "http://x")),
        path(subscriber.unsubscribe_url(page, "http://x")),
    )
}

#[track_caller]
fn assert_page(answer: &TestResponse, status: u16, text: &str) {
    assert_eq!(answer.status, status, "{}", answer.body);
    assert!(answer.body.contains(text), "{text}: {}", answer.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn links_act_only_on_post_and_are_idempotent() {
    let (scene, page) = start(draft("acme")).await;
    subscribe(&scene, "reader@example.com").await;
    let (confirm, unsubscribe) = links(&scene, &page);
    let state = || subscribers(&scene, &page).pop().map(|it| it.state);

    for path in [&confirm, &unsubscribe] {
        let button = scene.get("x", path).await;
        assert_page(&button, 200, "<form method=\"post\">");
        assert_eq!(button.header("referrer-policy"), Some("no-referrer"));
        assert_eq!(button.header("cache-control"), Some("private, no-store"));
        assert_eq!(scene.request("PUT", path).await.status, 405);
        assert_eq!(state(), Some(SubscriberState::Pending));
    }
    for _ in 0..2 {
        let confirmed = post(&scene, "x", &confirm, "").await;
        assert_page(&confirmed, 200, "You are subscribed");
        assert_eq!(state(), Some(SubscriberState::Confirmed));
    }
    for _ in 0..2 {
        let removed = post(&scene, "x", &unsubscribe, "List-Unsubscribe=One-Click").await;
        assert_page(&removed, 200, "You are unsubscribed");
        assert_eq!(state(), None);
    }
    assert_page(&post(&scene, "x", &confirm, "").await, 410, "has expired");
    assert_eq!(state(), None);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_response_is_the_same_for_every_well_formed_address() {
    let (scene, page) = start(draft("acme")).await;
    let first = subscribe(&scene, "a+tag@bücher.example").await;
    assert_page(&first, 200, "Check your inbox");
    let mut others = vec![subscribe(&scene, " A+Tag@BÜCHER.example\r\n").await];
    post(&scene, "x", &links(&scene, &page).0, "").await;
    others.push(subscribe(&scene, "a+tag@xn--bcher-kva.example").await);
    for n in 0..CONFIRMATIONS_PER_HOUR {
        others.push(subscribe(&scene, &format!("reader{n}@example.com")).await);
    }

    for other in others {
        assert_eq!((other.status, &other.body), (first.status, &first.body));
    }
    assert_eq!(subscribers(&scene, &page).len(), CONFIRMATIONS_PER_HOUR);
    let metrics = scene.engine.metrics().render();
    for reason in ["address_limit", "already_confirmed", "page_limit"] {
        let line = format!("vigilmon_subscriptions_dropped_total{{reason=\"{reason}\"}} 1\n");
        assert!(metrics.contains(&line), "{line}");
    }
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_malformed_address_is_rejected_in_the_language_of_the_page() {
    let mut german = draft("acme");
    german.language = "de".to_owned();
    let (scene, page) = start(german).await;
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
        let rejected = subscribe(&scene, address).await;
        assert_page(&rejected, 400, "gültige E-Mail-Adresse");
        assert!(!rejected.body.contains("<i>") && !rejected.body.contains("victim"));
    }
    let typo = subscribe(&scene, "reader@example,com").await;
    assert_page(&typo, 400, "value=\"reader@example,com\"");
    assert_eq!(post(&scene, "x", FORM, "name=x").await.status, 400);
    assert_eq!(subscribers(&scene, &page), []);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_altered_or_misplaced_link_changes_nothing() {
    let (scene, page) = start(draft("acme")).await;
    save(&scene, draft("other"), None).await;
    subscribe(&scene, "reader@example.com").await;
    let before = subscribers(&scene, &page);
    let (confirm, unsubscribe) = links(&scene, &page);
    for path in [
        confirm.replace("/confirm/", "/unsubscribe/"),
        unsubscribe.replace("/unsubscribe/", "/confirm/"),
        confirm.replace("/acme/", "/other/"),
        unsubscribe[..unsubscribe.len() - 4].to_owned(),
        format!("{unsubscribe}%ff"),
        "/status/acme/confirm".to_owned(),
    ] {
        assert_page(&scene.get("x", &path).await, 404, "link is not valid");
        assert_page(
            &post(&scene, "x", &path, "").await,
            404,
            "link is not valid",
        );
    }
    assert_eq!(subscribers(&scene, &page), before);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unsubscribing_works_after_a_rename_and_with_subscriptions_off() {
    let (scene, page) = start(draft("acme")).await;
    let shown = scene.get("x", "/status/acme").await;
    assert_page(&shown, 200, "action=\"acme/subscribe\"");
    assert!(!shown.body.contains("http-equiv=\"refresh\""));
    subscribe(&scene, "reader@example.com").await;
    let (_, unsubscribe) = links(&scene, &page);

    let mut renamed = draft("cloud");
    renamed.subscriptions = false;
    save(&scene, renamed, Some(&page)).await;
    assert!(!scene.get("x", "/status/cloud").await.body.contains("<form"));
    let path = "/status/cloud/subscribe";
    let rejected = post(&scene, "x", path, "email=new@example.com").await;
    assert_page(&rejected, 404, "does not offer email subscriptions");
    assert_eq!(subscribers(&scene, &page).len(), 1);

    let removed = post(&scene, "x", &unsubscribe, "").await;
    assert_page(&removed, 200, "href=\"../../cloud\"");
    assert_eq!(subscribers(&scene, &page), []);
    scene.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_form_and_the_links_work_on_a_custom_domain() {
    let mut hosted = draft("acme");
    hosted.host = HOST.to_owned();
    let (scene, page) = start(hosted).await;
    assert_page(&scene.get(HOST, "/").await, 200, "action=\"subscribe\"");
    post(&scene, HOST, "/subscribe", "email=reader@example.com").await;
    let (confirm, unsubscribe) = links(&scene, &page);
    assert!(confirm.starts_with("/confirm/"));
    assert_page(
        &post(&scene, HOST, &confirm, "").await,
        200,
        "are subscribed",
    );
    post(&scene, HOST, &unsubscribe, "").await;
    assert_eq!(subscribers(&scene, &page), []);
    scene.stop().await;
}
