//! Errors that the API layer reports in the same way for every resource.

use prost::Message;
use prost_types::FieldMask;
use tonic::Code;
use vigilmon_api::api::{Method, Viewer};
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel_service_client::ChannelServiceClient;
use vigilmon_proto::v1::heartbeat_service_client::HeartbeatServiceClient;
use vigilmon_proto::v1::route_service_client::RouteServiceClient;

use super::fixture::Fixture;

fn seconds(seconds: i64) -> prost_types::Duration {
    prost_types::Duration { seconds, nanos: 0 }
}

fn heartbeat(name: &str, grace: i64, notify: &[&str]) -> v1::Heartbeat {
    let spec = v1::HeartbeatSpec {
        schedule: Some(v1::heartbeat_spec::Schedule::Every(seconds(3600))),
        grace: Some(seconds(grace)),
        notify: notify.iter().map(ToString::to_string).collect(),
        ..Default::default()
    };
    v1::Heartbeat {
        name: name.to_owned(),
        spec: Some(spec),
        ..Default::default()
    }
}

fn create(heartbeat: v1::Heartbeat) -> v1::CreateHeartbeatRequest {
    v1::CreateHeartbeatRequest {
        heartbeat: Some(heartbeat),
        ..Default::default()
    }
}

fn authenticate(fixture: &Fixture, header: &str) -> Result<Viewer, String> {
    let headers = [(http::header::AUTHORIZATION, header.parse().unwrap())];
    let viewer = fixture.gateway.authenticate(&headers.into_iter().collect());
    viewer.map_err(|error| error.to_string())
}

/// The fields that the method's validator reports.
async fn invalid_fields(fixture: &Fixture, method: &str, request: impl Message) -> Vec<String> {
    let viewer = authenticate(fixture, &format!("Bearer {}", fixture.token)).unwrap();
    let method = Method::find(method).unwrap();
    let problems = method
        .validate(viewer, request.encode_to_vec().into())
        .await;
    problems
        .as_slice()
        .iter()
        .map(|it| it.field.clone())
        .collect()
}

#[tokio::test]
async fn a_malformed_authorization_header_is_explained() {
    let fixture = Fixture::start().await;
    for (header, expected) in [
        (fixture.token.as_str(), "lacks the Bearer scheme"),
        ("Basic abc", "lacks the Bearer scheme"),
        ("Bearer ", "is empty"),
        ("bearer vtk_wrong", "unknown, expired or revoked"),
    ] {
        let error = authenticate(&fixture, header).err().unwrap();
        assert!(
            error.contains(expected) && !error.contains(&fixture.token),
            "{error}"
        );
    }
    fixture.stop().await;
}

#[tokio::test]
async fn an_update_reports_conversion_and_validation_errors_together() {
    let fixture = Fixture::start().await;
    let mut client = HeartbeatServiceClient::new(fixture.authorized());
    client
        .create_heartbeat(create(heartbeat("job", 60, &[])))
        .await
        .unwrap();
    let paths = ["spec.grace", "spec.notify", "spec.evry"]
        .map(str::to_owned)
        .into();
    let request = v1::UpdateHeartbeatRequest {
        r#ref: "job".to_owned(),
        heartbeat: Some(heartbeat("", -1, &["nobody"])),
        update_mask: Some(FieldMask { paths }),
        ..Default::default()
    };
    let error = client.update_heartbeat(request).await.unwrap_err();
    for expected in [
        "grace:",
        "nobody",
        "unknown heartbeat field `spec.evry`",
        "fields of `spec`",
    ] {
        assert!(error.message().contains(expected), "{error}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_name_in_use_is_a_conflict_but_validators_list_it_with_other_errors() {
    let fixture = Fixture::start().await;
    let mut client = HeartbeatServiceClient::new(fixture.authorized());
    let job = create(heartbeat("job", 60, &[]));
    client.create_heartbeat(job.clone()).await.unwrap();
    assert_eq!(
        client.create_heartbeat(job).await.unwrap_err().code(),
        Code::AlreadyExists
    );
    let request = create(heartbeat("job", -1, &[]));
    let fields = invalid_fields(&fixture, "HeartbeatService/CreateHeartbeat", request).await;
    assert_eq!(fields, ["name", "grace"]);
    let request = v1::UpdateHeartbeatRequest {
        r#ref: "job".to_owned(),
        heartbeat: Some(heartbeat("job", -1, &[])),
        ..Default::default()
    };
    let fields = invalid_fields(&fixture, "HeartbeatService/UpdateHeartbeat", request).await;
    assert_eq!(
        fields,
        ["grace"],
        "a heartbeat does not conflict with its own name"
    );

    let mut client = ChannelServiceClient::new(fixture.authorized());
    let channel = |fallback: &str| {
        let webhook = v1::WebhookChannel {
            url: "https://example.org/".to_owned(),
            ..Default::default()
        };
        let channel = Some(v1::Channel {
            name: "ops".to_owned(),
            kind: Some(v1::channel::Kind::Webhook(webhook)),
            fallback: fallback.to_owned(),
            ..Default::default()
        });
        v1::CreateChannelRequest {
            channel,
            ..Default::default()
        }
    };
    client.create_channel(channel("")).await.unwrap();
    let error = client.create_channel(channel("nobody")).await.unwrap_err();
    assert_eq!(error.code(), Code::AlreadyExists);
    let fields = invalid_fields(&fixture, "ChannelService/CreateChannel", channel("nobody")).await;
    assert_eq!(fields, ["name", "fallback"]);
    fixture.stop().await;
}

#[tokio::test]
async fn validators_report_every_invalid_field() {
    let fixture = Fixture::start().await;
    let region = v1::CreateRegionRequest {
        project: String::new(),
        private: false,
        id: "Not Valid".to_owned(),
        display_name: "x".repeat(500),
    };
    let fields = invalid_fields(&fixture, "FleetService/CreateRegion", region).await;
    assert_eq!(fields, ["name", "display_name"]);
    let post = v1::CreatePostRequest {
        post: Some(v1::StatusPagePost::default()),
        ..Default::default()
    };
    let fields = invalid_fields(&fixture, "StatusPageService/CreatePost", post).await;
    assert_eq!(fields, ["status", "text"]);
    let token = v1::CreateTokenRequest {
        ttl: Some(seconds(0)),
        ..Default::default()
    };
    assert_eq!(
        invalid_fields(&fixture, "TokenService/CreateToken", token).await,
        ["role", "ttl"]
    );
    let apply = v1::ApplyRequest {
        configuration: Some(v1::Configuration {
            heartbeats: vec![heartbeat("job", -1, &[])],
            ..Default::default()
        }),
        ..Default::default()
    };
    assert_eq!(
        invalid_fields(&fixture, "ConfigService/Apply", apply).await,
        ["heartbeats[0].grace"]
    );
    fixture.stop().await;
}

#[tokio::test]
async fn too_many_escalation_steps_are_rejected_without_validating_each() {
    let fixture = Fixture::start().await;
    let mut client = RouteServiceClient::new(fixture.authorized());
    for (count, expected) in [
        (100, "too many escalation steps"),
        (100_000, "too many entries"),
    ] {
        let route = Some(v1::Route {
            then: vec![v1::RouteStep::default(); count],
            ..Default::default()
        });
        let request = v1::CreateRouteRequest {
            route,
            ..Default::default()
        };
        let error = client.create_route(request).await.unwrap_err();
        assert_eq!(error.code(), Code::InvalidArgument);
        assert!(error.message().contains(expected), "{error}");
        assert!(!error.message().contains("has no channel"), "{error}");
    }
    fixture.stop().await;
}
