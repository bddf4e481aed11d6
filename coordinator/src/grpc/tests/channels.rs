//! Channels and routes.

use tonic::Code;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{ChannelKind, Sealed};
use vigilmon_engine::engine::Actor;
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel_service_client::ChannelServiceClient;
use vigilmon_proto::v1::route_service_client::RouteServiceClient;

use super::fixture::{self, Fixture};

#[tokio::test]
async fn a_channel_never_shows_its_secrets_again() {
    let fixture = Fixture::start().await;
    let mut channels = ChannelServiceClient::new(fixture.authorized());
    let webhook = |url: &str, secret: &str| {
        v1::channel::Kind::Webhook(v1::WebhookChannel {
            url: url.to_owned(),
            secret: secret.to_owned(),
            ..Default::default()
        })
    };
    let hook = |kind| v1::Channel {
        name: "hook".to_owned(),
        kind: Some(kind),
        ..Default::default()
    };
    let request = v1::CreateChannelRequest {
        channel: Some(hook(webhook("https://example.com/hidden", ""))),
        ..Default::default()
    };
    let created = channels.create_channel(request).await.unwrap().into_inner();
    let Some(v1::channel::Kind::Webhook(shown)) = created.kind else {
        panic!("{created:?}");
    };
    assert_eq!(shown.url, "…");
    let is_shown = shown.secret.starts_with("whsec_");
    assert!(is_shown, "a generated secret is shown once");
    let get = v1::GetChannelRequest {
        r#ref: "hook".to_owned(),
        ..Default::default()
    };
    let shown = channels.get_channel(get).await.unwrap().into_inner();
    assert_eq!(shown.kind, Some(webhook("…", "…")));
    assert_eq!(shown.target, "https://example.com/…");

    let before = fixture
        .engine
        .directory()
        .read()
        .channel("hook")
        .unwrap()
        .clone();
    let update = v1::UpdateChannelRequest {
        r#ref: "hook".to_owned(),
        channel: Some(v1::Channel {
            name: "renamed".to_owned(),
            ..shown
        }),
        ..Default::default()
    };
    channels.update_channel(update).await.unwrap();
    let after = fixture
        .engine
        .directory()
        .read()
        .channel("renamed")
        .unwrap()
        .clone();
    assert_eq!(
        after.kind, before.kind,
        "submitting a masked value keeps the stored value"
    );

    let bad = v1::CreateChannelRequest {
        channel: Some(v1::Channel {
            name: "x".to_owned(),
            kind: Some(webhook("no", "")),
            ..Default::default()
        }),
        ..Default::default()
    };
    let rejected = channels.create_channel(bad).await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    assert!(
        rejected.message().starts_with("webhook.url: "),
        "{rejected}"
    );
    fixture.stop().await;
}

#[tokio::test]
async fn a_route_refers_to_channels_by_name() {
    let fixture = Fixture::start().await;
    let mut channels = ChannelServiceClient::new(fixture.authorized());
    let mut routes = RouteServiceClient::new(fixture.authorized());
    let to = v1::EmailChannel {
        to: vec!["ops@example.com".to_owned()],
    };
    let mail = v1::CreateChannelRequest {
        channel: Some(v1::Channel {
            name: "mail".to_owned(),
            kind: Some(v1::channel::Kind::Email(to)),
            ..Default::default()
        }),
        ..Default::default()
    };
    channels.create_channel(mail).await.unwrap();
    let route = |to: &str| v1::CreateRouteRequest {
        route: Some(v1::Route {
            name: "critical".to_owned(),
            severities: vec![v1::Severity::Critical.into()],
            scopes: vec![v1::Scope::Global.into(), v1::Scope::Regional.into()],
            to: vec![to.to_owned()],
            ..Default::default()
        }),
        ..Default::default()
    };
    let rejected = routes.create_route(route("missing")).await.unwrap_err();
    assert_eq!(rejected.code(), Code::FailedPrecondition, "{rejected}");
    let created = routes
        .create_route(route("mail"))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(created.to, ["mail"]);
    let update = v1::UpdateRouteRequest {
        r#ref: "critical".to_owned(),
        route: Some(v1::Route {
            etag: created.etag.clone(),
            ..Default::default()
        }),
        update_mask: Some(prost_types::FieldMask {
            paths: vec!["scopes".to_owned()],
        }),
        ..Default::default()
    };
    let changed = routes.update_route(update).await.unwrap().into_inner();
    assert!(changed.scopes.is_empty() && changed.severities == created.severities);
    let in_use = v1::DeleteChannelRequest {
        r#ref: "mail".to_owned(),
        ..Default::default()
    };
    assert_eq!(
        channels.delete_channel(in_use).await.unwrap_err().code(),
        Code::FailedPrecondition
    );
    let stale = v1::DeleteRouteRequest {
        r#ref: "critical".to_owned(),
        etag: created.etag,
        ..Default::default()
    };
    assert_eq!(
        routes.delete_route(stale).await.unwrap_err().code(),
        Code::Aborted
    );
    fixture.stop().await;
}

#[tokio::test]
async fn the_url_of_a_chat_service_is_a_secret_like_any_other() {
    use v1::channel::Kind;
    let fixture = Fixture::start().await;
    let mut channels = ChannelServiceClient::new(fixture.authorized());
    let slack = |url: &str| {
        let url = url.to_owned();
        Kind::Slack(v1::SlackChannel { url })
    };
    let discord = |url: &str| {
        let url = url.to_owned();
        Kind::Discord(v1::DiscordChannel { url })
    };
    let named = |name: &str, kind: Kind| v1::Channel {
        name: name.to_owned(),
        kind: Some(kind),
        ..Default::default()
    };
    for (name, valid, shown, bad) in [
        (
            "slack",
            slack("https://example.com/T0"),
            slack("…"),
            slack("no"),
        ),
        (
            "discord",
            discord("https://example.com/1"),
            discord("…"),
            discord("no"),
        ),
    ] {
        let create = |kind| v1::CreateChannelRequest {
            channel: Some(named(name, kind)),
            ..Default::default()
        };
        let rejected = channels.create_channel(create(bad)).await.unwrap_err();
        let field = format!("{name}.url: ");
        assert!(rejected.message().starts_with(&field), "{rejected}");
        let created = channels.create_channel(create(valid)).await.unwrap();
        assert_eq!(created.into_inner().kind, Some(shown.clone()));
        let before = fixture
            .engine
            .directory()
            .read()
            .channel(name)
            .unwrap()
            .clone();
        let update = v1::UpdateChannelRequest {
            r#ref: name.to_owned(),
            channel: Some(named(name, shown)),
            update_mask: Some(prost_types::FieldMask {
                paths: vec![name.to_owned()],
            }),
            ..Default::default()
        };
        channels.update_channel(update).await.unwrap();
        let after = fixture
            .engine
            .directory()
            .read()
            .channel(name)
            .unwrap()
            .clone();
        assert_eq!(
            after.kind, before.kind,
            "a masked value keeps the stored value"
        );
    }
    // If the channel type changes, the mask does not refer to any stored secret.
    let update = v1::UpdateChannelRequest {
        r#ref: "slack".to_owned(),
        channel: Some(named("slack", discord("…"))),
        ..Default::default()
    };
    let rejected = channels.update_channel(update).await.unwrap_err();
    assert!(
        rejected.message().starts_with("discord.url: "),
        "{rejected}"
    );
    fixture.stop().await;
}

#[tokio::test]
async fn escalation_steps_are_validated_and_keep_their_channels_in_use() {
    let fixture = Fixture::start().await;
    let mut channels = ChannelServiceClient::new(fixture.authorized());
    let mut routes = RouteServiceClient::new(fixture.authorized());
    for name in ["mail", "on-call"] {
        let to = v1::EmailChannel {
            to: vec!["ops@example.com".to_owned()],
        };
        let channel = v1::CreateChannelRequest {
            channel: Some(v1::Channel {
                name: name.to_owned(),
                kind: Some(v1::channel::Kind::Email(to)),
                ..Default::default()
            }),
            ..Default::default()
        };
        channels.create_channel(channel).await.unwrap();
    }
    let step = |seconds: i64, to: &str| v1::RouteStep {
        after: Some(prost_types::Duration { seconds, nanos: 0 }),
        to: vec![to.to_owned()],
    };
    let route = |then| v1::CreateRouteRequest {
        route: Some(v1::Route {
            name: "all".to_owned(),
            to: vec!["mail".to_owned()],
            then,
            ..Default::default()
        }),
        ..Default::default()
    };
    let twice = route(vec![step(300, "mail")]);
    let rejected = routes.create_route(twice).await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    assert!(
        rejected
            .message()
            .contains("`mail` is already notified before"),
        "{rejected}"
    );
    let without_delay = v1::RouteStep {
        after: None,
        to: vec!["on-call".to_owned()],
    };
    let rejected = routes
        .create_route(route(vec![without_delay]))
        .await
        .unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);

    let created = routes.create_route(route(vec![step(300, "on-call")])).await;
    assert_eq!(created.unwrap().into_inner().then, [step(300, "on-call")]);
    let in_use = v1::DeleteChannelRequest {
        r#ref: "on-call".to_owned(),
        ..Default::default()
    };
    let rejected = channels.delete_channel(in_use).await.unwrap_err();
    assert!(rejected.message().contains("route `all`"), "{rejected}");

    let both = v1::ExplainRequest {
        monitor: "nothing".to_owned(),
        labels: [("team".to_owned(), "db".to_owned())].into(),
        ..Default::default()
    };
    for request in [both, v1::ExplainRequest::default()] {
        let rejected = routes.explain(request).await.unwrap_err();
        assert_eq!(rejected.code(), Code::InvalidArgument);
    }
    let unknown = v1::ExplainRequest {
        monitor: "nothing".to_owned(),
        ..Default::default()
    };
    let rejected = routes.explain(unknown).await.unwrap_err();
    assert_eq!(rejected.code(), Code::NotFound);
    fixture.stop().await;
}

#[tokio::test]
async fn a_url_of_another_service_is_rejected_unless_already_stored() {
    let fixture = Fixture::start().await;
    let mut channels = ChannelServiceClient::new(fixture.authorized());
    let url = "https://hooks.slack.com/services/T0/B0/x";
    let hook = v1::Channel {
        name: "hook".to_owned(),
        kind: Some(v1::channel::Kind::Webhook(v1::WebhookChannel {
            url: url.to_owned(),
            secret: String::new(),
            ..Default::default()
        })),
        ..Default::default()
    };
    let create = v1::CreateChannelRequest {
        channel: Some(hook.clone()),
        ..Default::default()
    };
    let rejected = channels.create_channel(create).await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    assert!(rejected.message().contains("--slack"), "{rejected}");
    assert!(!rejected.message().contains("T0"), "{rejected}");

    let kind = ChannelKind::Webhook {
        shown: "https://hooks.slack.com/…".to_owned(),
        url: Sealed(fixture::key().seal(url.as_bytes())),
        secret: Sealed(Vec::new()),
        template: None,
        headers: [].into(),
    };
    let name = Name::parse("hook").unwrap();
    let actor = Actor::coordinator();
    let stored = fixture.engine.create_channel(actor, name, kind, None).await;
    stored.unwrap();
    let update = v1::UpdateChannelRequest {
        r#ref: "hook".to_owned(),
        channel: Some(hook),
        ..Default::default()
    };
    channels.update_channel(update).await.unwrap();
    fixture.stop().await;
}
