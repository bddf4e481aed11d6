//! The status page API: entries, permissions and posts.

use tonic::{Code, Status};
use tonic_types::StatusExt;
use vigilmon_engine::engine::{Actor, NewApiToken};
use vigilmon_proto::v1;
use vigilmon_proto::v1::heartbeat_service_client::HeartbeatServiceClient;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;
use vigilmon_proto::v1::status_page_service_client::StatusPageServiceClient;
use vigilmon_store::Role;

use super::fixture::Fixture;
use super::{api, create};

fn page(name: &str, monitors: &[&str]) -> v1::StatusPage {
    v1::StatusPage {
        name: name.to_owned(),
        title: "Acme".to_owned(),
        monitors: monitors.iter().map(ToString::to_string).collect(),
        ..Default::default()
    }
}

fn create_request(page: v1::StatusPage) -> v1::CreateStatusPageRequest {
    v1::CreateStatusPageRequest {
        status_page: Some(page),
        ..Default::default()
    }
}

/// An update request for the page `acme`.
fn update_request(page: v1::StatusPage, paths: &[&str]) -> v1::UpdateStatusPageRequest {
    v1::UpdateStatusPageRequest {
        r#ref: "acme".to_owned(),
        status_page: Some(page),
        update_mask: Some(prost_types::FieldMask {
            paths: paths.iter().map(ToString::to_string).collect(),
        }),
        ..Default::default()
    }
}

fn get_request(name: &str) -> v1::GetStatusPageRequest {
    v1::GetStatusPageRequest {
        r#ref: name.to_owned(),
        ..Default::default()
    }
}

fn post(status: v1::PostStatus, text: &str) -> v1::CreatePostRequest {
    v1::CreatePostRequest {
        r#ref: "acme".to_owned(),
        post: Some(v1::StatusPagePost {
            status: status.into(),
            text: text.to_owned(),
            ..Default::default()
        }),
        ..Default::default()
    }
}

/// The invalid fields listed in an error.
fn fields(rejected: &Status) -> Vec<String> {
    let details = rejected
        .get_details_bad_request()
        .expect("the status has BadRequest details");
    let fields = details.field_violations.into_iter();
    fields.map(|one| one.field).collect()
}

/// Creates the monitors `api` and `shop`, and the heartbeat `nightly`.
async fn add_monitors(fixture: &Fixture) {
    let _agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    for name in ["api", "shop"] {
        let created = monitors.create_monitor(create(name, api("https://example.com")));
        created.await.unwrap();
    }
    let every = prost_types::Duration {
        seconds: 3600,
        nanos: 0,
    };
    let spec = v1::HeartbeatSpec {
        schedule: Some(v1::heartbeat_spec::Schedule::Every(every)),
        ..Default::default()
    };
    let nightly = v1::CreateHeartbeatRequest {
        heartbeat: Some(v1::Heartbeat {
            name: "nightly".to_owned(),
            spec: Some(spec),
            ..Default::default()
        }),
        ..Default::default()
    };
    let mut heartbeats = HeartbeatServiceClient::new(fixture.authorized());
    heartbeats.create_heartbeat(nightly).await.unwrap();
}

#[tokio::test]
async fn a_page_follows_its_monitors_and_keeps_their_public_names() {
    let fixture = Fixture::start().await;
    add_monitors(&fixture).await;
    let mut pages = StatusPageServiceClient::new(fixture.authorized());
    let typed = ["Core/api=Public\u{a0}API", " shop", "nightly"];
    let shown = ["Core/api=Public API", "shop", "nightly"];
    let created = pages.create_status_page(create_request(page("acme", &typed)));
    let created = created.await.unwrap().into_inner();
    assert_eq!(created.url, "http://127.0.0.1:8440/status/acme");
    assert_eq!(created.monitors, shown);

    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let rename = v1::UpdateMonitorRequest {
        r#ref: "shop".to_owned(),
        monitor: Some(v1::Monitor {
            name: "shop-2".to_owned(),
            ..Default::default()
        }),
        update_mask: Some(prost_types::FieldMask {
            paths: vec!["name".to_owned()],
        }),
        ..Default::default()
    };
    monitors.update_monitor(rename).await.unwrap();
    let remove = v1::DeleteMonitorRequest {
        r#ref: "api".to_owned(),
        ..Default::default()
    };
    monitors.delete_monitor(remove).await.unwrap();
    let mut heartbeats = HeartbeatServiceClient::new(fixture.authorized());
    let remove = v1::DeleteHeartbeatRequest {
        r#ref: "nightly".to_owned(),
        ..Default::default()
    };
    heartbeats.delete_heartbeat(remove).await.unwrap();
    let now = pages.get_status_page(get_request("acme")).await.unwrap();
    assert_eq!(now.into_inner().monitors, ["shop-2=shop"]);
    // The remaining entries can be saved exactly as they were returned.
    let saved = pages.update_status_page(update_request(page("", &["shop-2=shop"]), &["monitors"]));
    assert_eq!(saved.await.unwrap().into_inner().monitors, ["shop-2=shop"]);
    fixture.stop().await;
}

#[tokio::test]
async fn an_update_respects_its_field_mask_and_etag() {
    let fixture = Fixture::start().await;
    add_monitors(&fixture).await;
    let mut pages = StatusPageServiceClient::new(fixture.authorized());
    let first = v1::StatusPage {
        accent: "#1F5F8B".to_owned(),
        host: "Status.Example.com".to_owned(),
        language: v1::Language::De.into(),
        ..page("acme", &["api"])
    };
    let created = pages
        .create_status_page(create_request(first))
        .await
        .unwrap();
    let created = created.into_inner();
    assert_eq!(created.accent, "#1f5f8b");
    assert_eq!(created.url, "http://status.example.com:8440/");

    let titled = v1::StatusPage {
        title: "Acme Inc.".to_owned(),
        etag: created.etag.clone(),
        ..Default::default()
    };
    let saved = pages.update_status_page(update_request(titled.clone(), &["title"]));
    let saved = saved.await.unwrap().into_inner();
    let expected = v1::StatusPage {
        title: "Acme Inc.".to_owned(),
        etag: saved.etag.clone(),
        ..created.clone()
    };
    assert_eq!(saved, expected);
    assert_ne!(saved.etag, created.etag);
    let stale = pages
        .update_status_page(update_request(titled, &["title"]))
        .await;
    assert_eq!(stale.unwrap_err().code(), Code::Aborted);
    let stale = v1::DeleteStatusPageRequest {
        r#ref: "acme".to_owned(),
        etag: created.etag,
        ..Default::default()
    };
    let stale = pages.delete_status_page(stale).await;
    assert_eq!(stale.unwrap_err().code(), Code::Aborted);
    let unknown = pages.update_status_page(update_request(page("", &[]), &["colour"]));
    assert_eq!(fields(&unknown.await.unwrap_err()), ["update_mask"]);

    // Without a mask the page is replaced, but an empty name keeps the current one.
    let replaced = pages.update_status_page(update_request(page("", &["shop"]), &[]));
    let replaced = replaced.await.unwrap().into_inner();
    assert_eq!(
        (replaced.name.as_str(), replaced.accent.as_str()),
        ("acme", "")
    );
    assert_eq!(replaced.url, "http://127.0.0.1:8440/status/acme");
    fixture.stop().await;
}

#[tokio::test]
async fn a_client_that_does_not_know_the_newer_settings_keeps_them() {
    let fixture = Fixture::start().await;
    add_monitors(&fixture).await;
    let mut pages = StatusPageServiceClient::new(fixture.authorized());
    let settings = |page: v1::StatusPage| {
        (
            page.password,
            page.subscriptions,
            page.notify_after.map(|it| it.seconds),
            page.website,
        )
    };
    let private = v1::StatusPage {
        password: Some("canary".to_owned()),
        website: Some(" https://example.com ".to_owned()),
        subscriptions: Some(true),
        notify_after: Some(prost_types::Duration::default()),
        ..page("acme", &["api"])
    };
    pages
        .create_status_page(create_request(private))
        .await
        .unwrap();

    let replaced = pages.update_status_page(update_request(page("", &["shop"]), &[]));
    let website = Some("https://example.com".to_owned());
    let kept = (Some("…".to_owned()), Some(true), Some(0), website);
    assert_eq!(settings(replaced.await.unwrap().into_inner()), kept);

    let mask = ["password", "subscriptions", "notify_after", "website"];
    let reset = pages.update_status_page(update_request(page("", &[]), &mask));
    let defaults = (
        Some(String::new()),
        Some(false),
        Some(300),
        Some(String::new()),
    );
    assert_eq!(settings(reset.await.unwrap().into_inner()), defaults);
    fixture.stop().await;
}

#[tokio::test]
async fn all_problems_of_a_page_are_reported_together() {
    let fixture = Fixture::start().await;
    add_monitors(&fixture).await;
    let mut pages = StatusPageServiceClient::new(fixture.authorized());
    let invalid = v1::StatusPage {
        title: String::new(),
        logo: "https://example.com/logo.png".to_owned(),
        accent: "gold".to_owned(),
        host: "127.0.0.1".to_owned(),
        ..page("Acme Inc.", &["api", "ghost", "api=api"])
    };
    let rejected = pages
        .create_status_page(create_request(invalid))
        .await
        .unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    let named = [
        "name", "title", "monitors", "monitors", "logo", "accent", "host",
    ];
    assert_eq!(fields(&rejected), named, "{rejected}");
    let ghost = pages.create_status_page(create_request(page("acme", &["api", "ghost"])));
    let ghost = ghost.await.unwrap_err();
    assert_eq!(ghost.code(), Code::FailedPrecondition);
    assert!(ghost.message().contains("`ghost`"), "{ghost}");

    let with_host = |name: &str| v1::StatusPage {
        host: "status.example.com".to_owned(),
        ..page(name, &["api"])
    };
    let created = pages
        .create_status_page(create_request(with_host("acme")))
        .await;
    created.unwrap();
    let taken = pages
        .create_status_page(create_request(with_host("acme")))
        .await;
    assert_eq!(taken.unwrap_err().code(), Code::AlreadyExists);
    let taken = pages
        .create_status_page(create_request(with_host("other")))
        .await;
    assert_eq!(fields(&taken.unwrap_err()), ["host"]);
    fixture.stop().await;
}

#[tokio::test]
async fn posts_are_numbered_and_can_be_deleted() {
    let fixture = Fixture::start().await;
    add_monitors(&fixture).await;
    let mut pages = StatusPageServiceClient::new(fixture.authorized());
    let none = pages.create_post(post(v1::PostStatus::Resolved, "x")).await;
    assert_eq!(none.unwrap_err().code(), Code::NotFound);
    let created = pages.create_status_page(create_request(page("acme", &["api"])));
    let etag = created.await.unwrap().into_inner().etag;
    for (status, text, field) in [
        (v1::PostStatus::Unspecified, "x", "status"),
        (v1::PostStatus::Resolved, " \n", "text"),
    ] {
        let rejected = pages.create_post(post(status, text)).await.unwrap_err();
        assert_eq!(fields(&rejected), [field]);
    }
    for (status, text) in [
        (v1::PostStatus::Investigating, "We look into it.\r\n"),
        (v1::PostStatus::Identified, "Wrong."),
        (v1::PostStatus::Resolved, "<b>Done</b>"),
    ] {
        pages.create_post(post(status, text)).await.unwrap();
    }
    let mistaken = v1::DeletePostRequest {
        r#ref: "acme".to_owned(),
        number: 2,
        ..Default::default()
    };
    pages.delete_post(mistaken.clone()).await.unwrap();
    let again = pages.delete_post(mistaken).await.unwrap_err();
    assert_eq!(again.code(), Code::NotFound);
    let now = pages.get_status_page(get_request("acme")).await.unwrap();
    let now = now.into_inner();
    let posts: Vec<_> = now
        .posts
        .iter()
        .map(|one| (one.number, one.text.as_str()))
        .collect();
    assert_eq!(posts, [(3, "<b>Done</b>"), (1, "We look into it.")]);
    assert_eq!(now.etag, etag, "a post does not change the page's etag");

    let remove = v1::DeleteStatusPageRequest {
        r#ref: "acme".to_owned(),
        etag,
        ..Default::default()
    };
    pages.delete_status_page(remove).await.unwrap();
    let recreated = pages.create_status_page(create_request(page("acme", &["api"])));
    recreated.await.unwrap();
    let recreated = pages.get_status_page(get_request("acme")).await.unwrap();
    assert_eq!(
        recreated.into_inner().posts,
        [],
        "the posts were deleted with the page"
    );
    fixture.stop().await;
}

#[tokio::test]
async fn viewers_read_pages_and_editors_change_them() {
    let fixture = Fixture::start().await;
    add_monitors(&fixture).await;
    let mut tokens = Vec::new();
    for role in [Role::Viewer, Role::Editor] {
        let token = NewApiToken {
            role,
            ..NewApiToken::admin(role.as_str())
        };
        let created = fixture.engine.create_api_token(Actor::coordinator(), token);
        tokens.push(created.await.unwrap().1);
    }
    let mut viewer = StatusPageServiceClient::new(fixture.with_token(&tokens[0]));
    let mut editor = StatusPageServiceClient::new(fixture.with_token(&tokens[1]));
    let created = editor.create_status_page(create_request(page("acme", &["api"])));
    created.await.unwrap();
    let list = viewer.list_status_pages(v1::ListStatusPagesRequest::default());
    assert_eq!(list.await.unwrap().into_inner().status_pages.len(), 1);
    viewer.get_status_page(get_request("acme")).await.unwrap();

    let remove = v1::DeleteStatusPageRequest {
        r#ref: "acme".to_owned(),
        ..Default::default()
    };
    let first = v1::DeletePostRequest {
        r#ref: "acme".to_owned(),
        number: 1,
        ..Default::default()
    };
    let post_request = post(v1::PostStatus::Resolved, "x");
    let rejected = [
        viewer
            .create_status_page(create_request(page("b", &["api"])))
            .await
            .err(),
        viewer
            .update_status_page(update_request(page("b", &["api"]), &[]))
            .await
            .err(),
        viewer.delete_status_page(remove.clone()).await.err(),
        viewer.create_post(post_request.clone()).await.err(),
        viewer.delete_post(first.clone()).await.err(),
    ];
    let codes = rejected.map(|rejected| rejected.map(|status| status.code()));
    assert_eq!(codes, [Some(Code::PermissionDenied); 5]);
    editor.create_post(post_request).await.unwrap();
    editor.delete_post(first).await.unwrap();
    editor.delete_status_page(remove).await.unwrap();
    fixture.stop().await;
}
