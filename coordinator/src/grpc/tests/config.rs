//! Applying and exporting declarative configuration.

use tokio_stream::StreamExt;
use tonic::Code;
use vigilmon_engine::engine::{Actor, NewApiToken};
use vigilmon_proto::v1;
use vigilmon_proto::v1::config_service_client::ConfigServiceClient;
use vigilmon_store::Role;

use super::api;
use super::fixture::{Bearer, Fixture};

mod heartbeats;

type Client = ConfigServiceClient<
    tonic::service::interceptor::InterceptedService<tonic::transport::Channel, Bearer>,
>;

fn client(fixture: &Fixture) -> Client {
    ConfigServiceClient::new(fixture.authorized())
        .max_decoding_message_size(vigilmon_proto::limits::RESPONSE_MAX)
}

fn monitor(name: &str) -> v1::Monitor {
    v1::Monitor {
        name: name.to_owned(),
        spec: Some(api("https://example.com/health")),
        ..v1::Monitor::default()
    }
}

fn hook(name: &str, url: &str, secret: &str) -> v1::Channel {
    let webhook = v1::WebhookChannel {
        url: url.to_owned(),
        secret: secret.to_owned(),
        ..Default::default()
    };
    v1::Channel {
        name: name.to_owned(),
        kind: Some(v1::channel::Kind::Webhook(webhook)),
        ..v1::Channel::default()
    }
}

fn full_configuration() -> v1::Configuration {
    v1::Configuration {
        regions: vec![v1::Region {
            id: "us-east".to_owned(),
            display_name: "New York".to_owned(),
            ..v1::Region::default()
        }],
        channels: vec![hook("hook", "https://example.com/hook", "")],
        routes: vec![v1::Route {
            name: "all".to_owned(),
            to: vec!["hook".to_owned()],
            ..v1::Route::default()
        }],
        monitors: vec![monitor("api"), monitor("web")],
        ..v1::Configuration::default()
    }
}

fn apply(configuration: v1::Configuration) -> v1::ApplyRequest {
    v1::ApplyRequest {
        configuration: Some(configuration),
        ..v1::ApplyRequest::default()
    }
}

fn plan(configuration: v1::Configuration) -> v1::PlanRequest {
    v1::PlanRequest {
        configuration: Some(configuration),
        ..v1::PlanRequest::default()
    }
}

async fn exported(client: &mut Client) -> v1::Configuration {
    let parts = client.export(v1::ExportRequest::default()).await.unwrap();
    let mut parts = parts.into_inner();
    let mut merged = v1::Configuration::default();
    while let Some(part) = parts.next().await {
        let part = part.unwrap();
        merged.regions.extend(part.regions);
        merged.channels.extend(part.channels);
        merged.routes.extend(part.routes);
        merged.monitors.extend(part.monitors);
        merged.heartbeats.extend(part.heartbeats);
        merged.status_pages.extend(part.status_pages);
    }
    merged
}

#[tokio::test]
async fn an_export_of_several_parts_has_every_monitor_once() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let url = format!("https://example.com/{}", "a/".repeat(900));
    let count = vigilmon_proto::limits::PAGE_BYTES / url.len() + 1;
    let names: Vec<String> = (0..count).map(|n| format!("m{n:04}")).collect();
    let long = |name: &String| v1::Monitor {
        spec: Some(api(&url)),
        ..monitor(name)
    };
    let configuration = v1::Configuration {
        monitors: names.iter().map(long).collect(),
        ..full_configuration()
    };
    client.apply(apply(configuration)).await.unwrap();

    let all = exported(&mut client).await;
    assert_eq!((all.channels.len(), all.routes.len()), (1, 1));
    assert!(all.monitors.iter().map(|it| &it.name).eq(&names));
    fixture.stop().await;
}

#[tokio::test]
async fn an_apply_without_matchers_keeps_them_unless_it_replaces() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let mut configuration = full_configuration();
    configuration.routes[0].matchers = vec!["team!=shop".to_owned()];
    client.apply(apply(configuration)).await.unwrap();
    for (replace, expected) in [(false, "team!=shop"), (true, "")] {
        let mut configuration = full_configuration();
        configuration.routes[0].events = vec!["opened".to_owned()];
        let request = v1::ApplyRequest {
            replace,
            ..apply(configuration)
        };
        client.apply(request).await.unwrap();
        let route = exported(&mut client).await.routes.remove(0);
        assert_eq!(route.events, ["opened"]);
        assert_eq!(route.matchers.concat(), expected);
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_second_apply_changes_nothing() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let first = client
        .apply(apply(full_configuration()))
        .await
        .unwrap()
        .into_inner();
    assert_eq!((first.steps.len(), first.unchanged), (5, 0));
    let generated = &first.secrets[0].secret;
    assert!(generated.starts_with("whsec_"), "{generated}");

    let mut again = full_configuration();
    again.channels = vec![hook("hook", "https://example.com/hook", generated)];
    for configuration in [full_configuration(), again] {
        let second = client.apply(apply(configuration)).await.unwrap();
        let second = second.into_inner();
        assert_eq!((second.steps.len(), second.unchanged), (0, 5));
        assert!(
            second.secrets.is_empty(),
            "the second apply generates no secrets"
        );
    }
    fixture.stop().await;
}

#[tokio::test]
async fn an_editor_can_apply_a_configuration_that_changes_no_region() {
    let fixture = Fixture::start().await;
    client(&fixture)
        .apply(apply(full_configuration()))
        .await
        .unwrap();
    let editor = NewApiToken {
        role: Role::Editor,
        ..NewApiToken::admin("edits")
    };
    let actor = Actor::coordinator();
    let (_, editor) = fixture
        .engine
        .create_api_token(actor, editor)
        .await
        .unwrap();
    let mut editor = ConfigServiceClient::new(fixture.with_token(&editor));

    let mut desired = full_configuration();
    desired.monitors.push(monitor("shop"));
    let applied = editor.apply(apply(desired.clone())).await.unwrap();
    assert_eq!(applied.into_inner().steps.len(), 1);
    desired.regions[0].display_name = "Elsewhere".to_owned();
    desired.monitors.push(monitor("news"));
    let denied = editor.apply(apply(desired)).await.unwrap_err();
    assert_eq!(denied.code(), Code::PermissionDenied);
    let monitors = fixture.engine.configuration().monitors;
    assert_eq!(monitors.len(), 3, "a denied apply changes nothing");
    fixture.stop().await;
}

#[tokio::test]
async fn an_export_matches_the_stored_configuration() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let mut configuration = full_configuration();
    let secret = v1::HttpSpec {
        url: "https://user:hunter2@example.com/x?key=hunter3".to_owned(),
        headers: vec![v1::Header {
            name: "X-Api-Key".to_owned(),
            value: "hunter4".to_owned(),
        }],
        ..v1::HttpSpec::default()
    };
    configuration.monitors[0].spec = Some(v1::MonitorSpec {
        kind: Some(v1::monitor_spec::Kind::Http(secret)),
        ..v1::MonitorSpec::default()
    });
    client.apply(apply(configuration)).await.unwrap();

    let exported = exported(&mut client).await;
    assert!(!format!("{exported:?}").contains("hunter"));
    let planned = client.plan(plan(exported)).await.unwrap().into_inner();
    assert_eq!((planned.steps, planned.problems), (vec![], vec![]));
    assert_eq!(planned.unchanged, 5);
    fixture.stop().await;
}

#[tokio::test]
async fn an_export_can_be_applied_when_a_status_page_has_nothing_left() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let page = |name: &str, shows: &str| v1::StatusPage {
        name: name.to_owned(),
        title: "Acme".to_owned(),
        monitors: vec![shows.to_owned()],
        ..v1::StatusPage::default()
    };
    let mut configuration = full_configuration();
    configuration.status_pages = vec![page("first", "api"), page("second", "web")];
    client.apply(apply(configuration)).await.unwrap();
    let actor = Actor::coordinator();
    let removed = fixture
        .engine
        .remove_monitor(actor, "web", None, Vec::new())
        .await;
    removed.unwrap();

    let exported = exported(&mut client).await;
    let pages = exported.status_pages.iter().map(|page| page.name.as_str());
    assert_eq!(pages.collect::<Vec<_>>(), ["first"]);
    let planned = client.plan(plan(exported)).await.unwrap().into_inner();
    assert_eq!((planned.steps, planned.problems), (vec![], vec![]));
    fixture.stop().await;
}

#[tokio::test]
async fn one_bad_monitor_of_fifty_changes_nothing() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let mut configuration = full_configuration();
    configuration.monitors = (0..50).map(|n| monitor(&format!("m{n}"))).collect();
    configuration.monitors[17].spec = Some(api("ftp://example.com"));
    let rejected = client.apply(apply(configuration.clone())).await;
    assert_eq!(rejected.unwrap_err().code(), Code::InvalidArgument);
    let planned = client.plan(plan(configuration)).await.unwrap().into_inner();
    assert_eq!(planned.problems.len(), 1);
    assert_eq!(planned.problems[0].field, "monitors[17].http.url");
    assert!(planned.steps.is_empty());
    assert_eq!(exported(&mut client).await, v1::Configuration::default());
    fixture.stop().await;
}

#[tokio::test]
async fn an_apply_with_a_stale_etag_is_rejected() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let etag = client
        .plan(plan(full_configuration()))
        .await
        .unwrap()
        .into_inner()
        .etag;
    let with_etag = |name: &str| v1::ApplyRequest {
        etag: etag.clone(),
        ..apply(v1::Configuration {
            monitors: vec![monitor(name)],
            ..full_configuration()
        })
    };
    client.apply(with_etag("api")).await.unwrap();
    let rejected = client.apply(with_etag("web")).await.unwrap_err();
    assert_eq!(rejected.code(), Code::Aborted);
    assert_eq!(exported(&mut client).await.monitors.len(), 1);
    fixture.stop().await;
}

#[tokio::test]
async fn a_change_is_reported_by_field_without_secrets() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    client.apply(apply(full_configuration())).await.unwrap();
    let mut changed = full_configuration();
    changed.channels = vec![hook("hook", "https://example.com/hunter2", "")];
    changed.routes[0].events = vec!["opened".to_owned()];
    let spec = changed.monitors[0].spec.as_mut().unwrap();
    spec.interval = Some(prost_types::Duration {
        seconds: 60,
        nanos: 0,
    });
    let planned = client.plan(plan(changed)).await.unwrap().into_inner();
    let changes: Vec<String> = planned
        .steps
        .iter()
        .flat_map(|step| {
            let name = &step.name;
            let line =
                move |c: &v1::ConfigChange| format!("{name} {}: {} -> {}", c.field, c.from, c.to);
            step.changes.iter().map(line)
        })
        .collect();
    assert_eq!(
        changes,
        [
            "hook secret: … -> …",
            "all match.event:  -> opened",
            "api every: 30s -> 1m"
        ]
    );
    fixture.stop().await;
}

#[tokio::test]
async fn agents_receive_applied_changes_immediately() {
    let fixture = Fixture::start().await;
    let agent = fixture.agent("us-east").await;
    let mut client = client(&fixture);
    let mut configuration = full_configuration();
    configuration.monitors = (0..200).map(|n| monitor(&format!("m{n}"))).collect();
    client.apply(apply(configuration)).await.unwrap();
    let snapshot = fixture.engine.snapshot(agent.id).await.unwrap();
    assert_eq!(snapshot.monitors.len(), 200);

    let prune = v1::ApplyRequest {
        prune: Some(v1::Prune {
            labels: [("team".to_owned(), "web".to_owned())].into(),
        }),
        ..apply(v1::Configuration::default())
    };
    let nothing = client.apply(prune).await.unwrap().into_inner();
    assert!(nothing.steps.is_empty(), "no monitor has that label");
    fixture.stop().await;
}

#[tokio::test]
async fn only_an_admin_can_apply_a_stored_secret_to_another_host() {
    let fixture = Fixture::start().await;
    let mut admin = client(&fixture);
    let with = |url: &str, bearer: &str| {
        let mut configuration = full_configuration();
        let spec = configuration.monitors[1].spec.as_mut().unwrap();
        spec.kind = Some(v1::monitor_spec::Kind::Http(v1::HttpSpec {
            url: url.to_owned(),
            bearer: bearer.to_owned(),
            ..v1::HttpSpec::default()
        }));
        configuration
    };
    admin
        .apply(apply(with("https://example.com/", "hunter2")))
        .await
        .unwrap();
    let editor = NewApiToken {
        role: Role::Editor,
        ..NewApiToken::admin("edits")
    };
    let actor = Actor::coordinator();
    let (_, editor) = fixture
        .engine
        .create_api_token(actor, editor)
        .await
        .unwrap();
    let mut editor = ConfigServiceClient::new(fixture.with_token(&editor));

    let moved = with("https://other.example/", "…");
    let planned = editor.plan(plan(moved.clone())).await.unwrap().into_inner();
    assert_eq!(planned.problems[0].field, "monitors[1].http.bearer");
    let rejected = editor.apply(apply(moved.clone())).await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    assert_eq!(
        fixture.engine.monitor("web").unwrap().spec.kind.host(),
        "example.com"
    );
    for allowed in [
        with("https://example.com/v2", "…"),
        with("https://example.org/", "hunter2"),
    ] {
        editor.apply(apply(allowed)).await.unwrap();
    }

    let planned = admin.plan(plan(moved.clone())).await.unwrap().into_inner();
    let applied = admin.apply(apply(moved)).await.unwrap().into_inner();
    for steps in [planned.steps, applied.steps] {
        assert!(
            steps[0].advice.contains("stored secrets (bearer)"),
            "{steps:?}"
        );
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_changed_channel_secret_is_listed_next_to_other_changes() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let with = |zone: &str, [path, template, token, accept]: [&str; 4]| {
        let header = |name: &str, value: &str| v1::Header {
            name: name.to_owned(),
            value: value.to_owned(),
        };
        let webhook = v1::WebhookChannel {
            url: format!("https://example.com/{path}"),
            template: format!(r#"{{"{template}": {{{{ text }}}}}}"#),
            headers: vec![header("X-Token", token), header("Accept", accept)],
            ..Default::default()
        };
        let channel = v1::Channel {
            name: "hook".to_owned(),
            time_zone: zone.to_owned(),
            kind: Some(v1::channel::Kind::Webhook(webhook)),
            ..Default::default()
        };
        v1::Configuration {
            channels: vec![channel],
            ..Default::default()
        }
    };
    client.apply(apply(with("", ["a"; 4]))).await.unwrap();
    for (values, expected) in [
        (["a", "a", "a", "a"], "tz"),
        (["b", "a", "a", "a"], "tz secret"),
        (["a", "b", "a", "a"], "tz secret"),
        (["a", "a", "b", "a"], "tz secret"),
        (["a", "a", "a", "b"], "settings tz"),
    ] {
        let planned = client.plan(plan(with("Asia/Tokyo", values))).await.unwrap();
        let changes = &planned.get_ref().steps[0].changes;
        let fields: Vec<_> = changes.iter().map(|it| it.field.as_str()).collect();
        assert_eq!(fields.join(" "), expected, "{values:?}");
    }
    fixture.stop().await;
}
