//! The monitor API: CRUD, validation and on-demand checks.

use std::time::Duration;

use tonic::Code;
use tonic_types::StatusExt;
use vigilmon_common::session::assignment::{MonitorRejectionReason, Reject};
use vigilmon_engine::engine::{Actor, NewApiToken};
use vigilmon_proto::convert::duration;
use vigilmon_proto::v1;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;
use vigilmon_store::Role;

use super::fixture::{FakeAgent, Fixture, down};
use super::{api, create, get};

#[tokio::test]
async fn a_monitor_is_saved_shown_changed_and_removed() {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let mut spec = api("https://example.com/health?key=secret");
    if let Some(v1::monitor_spec::Kind::Http(http)) = &mut spec.kind {
        http.bearer = "token".to_owned();
    }
    let created = monitors
        .create_monitor(create("api", spec))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(created.kind, "http");
    assert_eq!(created.spec.as_ref().unwrap().regions, ["us-east"]);
    let text = format!("{created:?}");
    assert!(
        !text.contains("secret") && !text.contains("\"token\""),
        "{text}"
    );
    let state = created.state.unwrap();
    assert_eq!(state.status(), v1::MonitorStatus::Unknown);
    assert_eq!(state.quorum.unwrap().assigned, 1);

    let again = monitors
        .create_monitor(create("api", api("https://example.com")))
        .await;
    assert_eq!(again.unwrap_err().code(), Code::AlreadyExists);

    let change = v1::UpdateMonitorRequest {
        project: String::new(),
        r#ref: "api".to_owned(),
        monitor: Some(v1::Monitor {
            etag: created.etag.clone(),
            spec: Some(v1::MonitorSpec {
                interval: Some(duration(Duration::from_secs(5))),
                ..v1::MonitorSpec::default()
            }),
            ..v1::Monitor::default()
        }),
        update_mask: Some(prost_types::FieldMask {
            paths: vec!["spec.interval".to_owned()],
        }),
        ..Default::default()
    };
    let changed = monitors
        .update_monitor(change.clone())
        .await
        .unwrap()
        .into_inner();
    let spec = changed.spec.unwrap();
    assert_eq!(spec.interval, Some(duration(Duration::from_secs(5))));
    assert_eq!(
        spec.timeout,
        Some(duration(Duration::from_secs(5))),
        "the default timeout is derived from the new interval"
    );
    let stale = monitors.update_monitor(change).await.unwrap_err();
    assert_eq!(stale.code(), Code::Aborted, "{stale}");
    let stored = fixture.engine.monitor("api").unwrap();
    let http = stored.spec.kind.http().unwrap();
    assert_eq!(
        http.bearer.as_ref().map(|bearer| bearer.expose()),
        Some("token")
    );

    let pause = v1::PauseMonitorRequest {
        project: String::new(),
        r#ref: created.id.clone(),
    };
    let paused = monitors.pause(pause).await.unwrap().into_inner();
    assert!(paused.paused);
    assert_eq!(paused.state.unwrap().status(), v1::MonitorStatus::Paused);

    let delete = v1::DeleteMonitorRequest {
        r#ref: "api".to_owned(),
        ..Default::default()
    };
    monitors.delete_monitor(delete.clone()).await.unwrap();
    assert_eq!(
        monitors.delete_monitor(delete).await.unwrap_err().code(),
        Code::NotFound
    );
    assert_eq!(
        monitors.get_monitor(get("api")).await.unwrap_err().code(),
        Code::NotFound
    );
    fixture.stop().await;
}

#[tokio::test]
async fn malformed_input_is_rejected_by_field_and_changes_nothing() {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let fields = |status: &tonic::Status| -> Vec<String> {
        let bad = status
            .get_details_bad_request()
            .expect("the status has BadRequest details");
        bad.field_violations
            .into_iter()
            .map(|violation| violation.field)
            .collect()
    };

    let mut bad = api("not a url");
    bad.quorum = "5".to_owned();
    bad.timeout = Some(duration(Duration::from_secs(60)));
    let rejected = monitors.create_monitor(create("-", bad)).await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    assert_eq!(fields(&rejected), ["name", "http.url", "timeout", "quorum"]);

    let mut dangling = api("https://example.com");
    dangling.notify = vec!["nobody".to_owned()];
    let rejected = monitors
        .create_monitor(create("api", dangling))
        .await
        .unwrap_err();
    assert_eq!(
        rejected.code(),
        Code::FailedPrecondition,
        "the referenced resource does not exist"
    );
    assert_eq!(fields(&rejected), ["notify"]);

    let nothing = v1::CreateMonitorRequest::default();
    let rejected = monitors.create_monitor(nothing).await.unwrap_err();
    assert_eq!(fields(&rejected), ["monitor"]);

    let huge = "x".repeat(400_000);
    let rejected = monitors
        .create_monitor(create(&huge, api(&huge)))
        .await
        .unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    let rejected = monitors
        .get_monitor(get(&"é".repeat(100_000)))
        .await
        .unwrap_err();
    assert_eq!(rejected.code(), Code::NotFound);
    let larger = "x".repeat(vigilmon_proto::limits::REQUEST_MAX);
    let rejected = monitors
        .create_monitor(create(&larger, api("https://example.com")))
        .await;
    assert_eq!(rejected.unwrap_err().code(), Code::OutOfRange);

    let list = v1::ListMonitorsRequest {
        page_token: "x".to_owned(),
        ..Default::default()
    };
    assert_eq!(
        fields(&monitors.list_monitors(list).await.unwrap_err()),
        ["page_token"]
    );
    assert_eq!(fixture.engine.directory().read().monitors().count(), 0);
    fixture.stop().await;
}

#[tokio::test]
async fn pagination_returns_every_monitor_once() {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    for n in 0..5 {
        let request = create(&format!("m{n}"), api("https://example.com"));
        monitors.create_monitor(request).await.unwrap();
    }
    let mut names = Vec::new();
    let mut page_token = String::new();
    loop {
        let list = v1::ListMonitorsRequest {
            page_size: 2,
            page_token,
            ..Default::default()
        };
        let page = monitors.list_monitors(list).await.unwrap().into_inner();
        assert_eq!(page.total_size, 5);
        names.extend(page.monitors.into_iter().map(|one| one.name));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    assert_eq!(names, ["m0", "m1", "m2", "m3", "m4"]);
    fixture.stop().await;
}

#[tokio::test]
async fn the_list_is_filtered_by_status_and_labels() {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    for (name, team) in [("m0", "web"), ("m1", "web"), ("m2", "web"), ("m3", "mail")] {
        let mut spec = api("https://example.com");
        spec.labels.insert("team".to_owned(), team.to_owned());
        monitors.create_monitor(create(name, spec)).await.unwrap();
    }
    for name in ["m1", "m2", "m3"] {
        let pause = v1::PauseMonitorRequest {
            r#ref: name.to_owned(),
            ..Default::default()
        };
        monitors.pause(pause).await.unwrap();
    }
    let mut list = async |statuses: &[i32], labels: &[(&str, &str)], page_token: &str| {
        let labels = labels.iter().map(|(k, v)| (k.to_string(), v.to_string()));
        let list = v1::ListMonitorsRequest {
            page_size: 1,
            page_token: page_token.to_owned(),
            statuses: statuses.to_vec(),
            labels: labels.collect(),
            ..Default::default()
        };
        let page = monitors.list_monitors(list).await?.into_inner();
        let names: Vec<String> = page.monitors.into_iter().map(|one| one.name).collect();
        Ok::<_, tonic::Status>((names.join(" "), page.total_size, page.next_page_token))
    };
    let paused = [v1::MonitorStatus::Paused.into()];
    let web = [("team", "web")];
    let first = list(&paused, &web, "").await.unwrap();
    assert_eq!((first.0.as_str(), first.1), ("m1", 2));
    let second = list(&paused, &web, &first.2).await.unwrap();
    assert_eq!(second, ("m2".to_owned(), 2, String::new()));
    let both = [paused[0], v1::MonitorStatus::Unknown.into()];
    assert_eq!(list(&both, &[], "").await.unwrap().1, 4);
    assert_eq!(list(&[], &[("team", "none")], "").await.unwrap().1, 0);
    let rejected = list(&[99], &[], "").await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    fixture.stop().await;
}

#[tokio::test]
async fn a_selected_field_has_the_same_value_as_in_the_full_list() {
    use prost::Message as _;
    use vigilmon_proto::json::{Message, Selection};

    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let mut spec = api("https://example.com/health?key=secret");
    spec.labels.insert("team".to_owned(), "web".to_owned());
    spec.paused = Some(true);
    monitors.create_monitor(create("api", spec)).await.unwrap();
    let mut list = async |fields: &[String]| {
        let request = v1::ListMonitorsRequest {
            fields: fields.to_vec(),
            ..Default::default()
        };
        monitors.list_monitors(request).await.unwrap().into_inner()
    };
    let full = list(&[]).await;
    for (prefix, message) in [
        ("", "Monitor"),
        ("spec.", "MonitorSpec"),
        ("state.", "MonitorState"),
    ] {
        // The uptime changes between two requests.
        let fields = Message::find(message).unwrap().fields().iter();
        for field in fields.filter(|field| field.name != "uptime") {
            let paths = [format!("{prefix}{}", field.name)];
            let (selection, _) = Selection::parse("Monitor", &paths);
            let expected = selection.apply_to_items(full.encode_to_vec());
            assert_eq!(list(&paths).await.encode_to_vec(), expected, "{paths:?}");
        }
    }
    let only_name = v1::Monitor {
        name: "api".to_owned(),
        ..Default::default()
    };
    let page = list(&["name,field_of_a_newer_version".to_owned()]).await;
    assert_eq!((page.monitors, page.total_size), (vec![only_name], 1));
    fixture.stop().await;
}

#[tokio::test]
async fn the_counts_by_region_follow_every_change() {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let counts = || {
        let directory = fixture.engine.directory().read();
        let counts = directory.region_counts().values();
        Vec::from_iter(counts.map(|it| (it.monitors, it.active)))
    };
    for name in ["a", "b"] {
        let request = create(name, api("https://example.com"));
        monitors.create_monitor(request).await.unwrap();
    }
    assert_eq!(counts(), [(2, 2)]);
    let (engine, by) = (&fixture.engine, Actor::coordinator);
    engine.pause_monitor(by(), "a", true).await.unwrap();
    assert_eq!(counts(), [(2, 1)]);
    engine
        .remove_monitor(by(), "a", None, Vec::new())
        .await
        .unwrap();
    assert_eq!(counts(), [(1, 1)]);
    engine
        .remove_monitor(by(), "b", None, Vec::new())
        .await
        .unwrap();
    assert_eq!(counts(), []);
    fixture.stop().await;
}

#[tokio::test]
async fn an_on_demand_check_returns_one_result_per_region() {
    let fixture = Fixture::start().await;
    let mut agent = fixture.agent("us-east").await;
    let actor = vigilmon_engine::engine::Actor::coordinator();
    let empty = vigilmon_common::name::Region::parse("eu-west").unwrap();
    fixture.engine.add_region(actor, empty).await.unwrap();
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let request = v1::CheckMonitorRequest {
        project: String::new(),
        target: Some(v1::check_monitor_request::Target::Spec(api(
            "https://example.com",
        ))),
    };
    let mut results = monitors.check(request).await.unwrap().into_inner();
    let first = results.message().await.unwrap().unwrap();
    assert_eq!(
        (first.region.as_str(), first.outcome()),
        ("eu-west", v1::Outcome::Inconclusive)
    );
    assert_eq!(first.reason.unwrap().code, "region_lost");
    let check_request = agent.next_check_request().await;
    assert!(
        check_request.returns_results,
        "an on-demand check does not count as a vote"
    );
    let now = fixture.engine.clock().now();
    let seen = agent.result(
        vigilmon_common::id::MonitorId::from_bytes([0; 16]),
        vigilmon_common::monitor::CheckHash(0),
        now,
        down(),
    );
    fixture.engine.deliver_result(check_request.nonce, Ok(seen));
    let second = results.message().await.unwrap().unwrap();
    assert_eq!(
        (second.region.as_str(), second.agent.as_str()),
        ("us-east", "us-east-1")
    );
    assert_eq!(second.outcome(), v1::Outcome::Down);
    assert_eq!(second.reason.unwrap().status_code, Some(503));
    assert!(results.message().await.unwrap().is_none());
    fixture.stop().await;
}

#[tokio::test]
async fn checking_a_backend_by_address_requires_a_capable_agent() {
    let mut spec = api("https://example.com");
    if let Some(v1::monitor_spec::Kind::Http(http)) = &mut spec.kind {
        http.connect_to = "1.1.1.1:8443".to_owned();
    }
    Box::pin(assert_requires_capable_agent(spec)).await;
}

#[tokio::test]
async fn a_newer_check_type_runs_on_agents_that_advertise_it() {
    let tcp = v1::TcpCheck {
        address: "example.com:22".to_owned(),
        ..Default::default()
    };
    let check = v1::CheckKind {
        kind: Some(v1::check_kind::Kind::Tcp(tcp)),
        ..Default::default()
    };
    Box::pin(assert_requires_capable_agent(v1::MonitorSpec {
        kind: Some(v1::monitor_spec::Kind::Check(check)),
        ..Default::default()
    }))
    .await;
}

async fn assert_requires_capable_agent(spec: v1::MonitorSpec) {
    let fixture = Fixture::start().await;
    let old = fixture.agent_with_capabilities("eu-west", &["http"]).await;
    let new = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let request = v1::CreateMonitorRequest {
        project: String::new(),
        monitor: Some(v1::Monitor {
            name: "backend".to_owned(),
            spec: Some(spec.clone()),
            ..Default::default()
        }),
        ..Default::default()
    };
    let created = monitors.create_monitor(request).await.unwrap().into_inner();
    let regions = created.state.unwrap().regions;
    let reason = |region: &v1::RegionState| region.reason.clone().map(|reason| reason.code);
    assert_eq!(reason(&regions[0]).as_deref(), Some("agent_capability"));
    assert!(regions[0].because.contains("upgrade them"));
    assert_eq!(reason(&regions[1]), None);
    let assigned = |agent: &FakeAgent| {
        let directory = fixture.engine.directory().read();
        directory.agents()[&agent.id].monitors
    };
    assert_eq!((assigned(&old), assigned(&new)), (0, 1));

    let request = v1::CheckMonitorRequest {
        project: String::new(),
        target: Some(v1::check_monitor_request::Target::Spec(spec)),
    };
    let mut results = monitors.check(request).await.unwrap().into_inner();
    let first = results.message().await.unwrap().unwrap();
    assert_eq!(first.region, "eu-west");
    assert_eq!(first.reason.unwrap().code, "agent_capability");

    // An upgraded agent is assigned the monitor immediately.
    let newer = fixture.agent("eu-west").await;
    assert_eq!(assigned(&newer), 1);
    fixture.stop().await;
}

#[tokio::test]
async fn a_region_that_denies_the_target_reports_the_reason_instead_of_voting() {
    let fixture = Fixture::start().await;
    let agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let request = v1::CreateMonitorRequest {
        project: String::new(),
        monitor: Some(v1::Monitor {
            name: "inner".to_owned(),
            spec: Some(api("https://example.com")),
            ..Default::default()
        }),
        ..Default::default()
    };
    let created = monitors.create_monitor(request).await.unwrap().into_inner();
    let reject = Reject {
        monitor: created.id.parse().unwrap(),
        reason: MonitorRejectionReason::AddressDenied,
        text: "10.0.0.1 is a private address; start the agents with --allow-net".to_owned(),
    };
    fixture
        .engine
        .record_agent_status(agent.id, None, Some(vec![reject]));
    let request = v1::GetStateRequest {
        project: String::new(),
        r#ref: "inner".to_owned(),
    };
    let state = monitors.get_state(request).await.unwrap().into_inner();
    let region = &state.regions[0];
    assert_eq!(region.standing(), v1::Standing::Abstaining);
    let reason = region.reason.clone().unwrap();
    assert_eq!(reason.code, "address_denied");
    assert!(reason.text.contains("--allow-net"), "{reason:?}");
    fixture.stop().await;
}

#[tokio::test]
async fn only_an_admin_can_send_a_stored_secret_to_another_host() {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    let mut admin = MonitorServiceClient::new(fixture.authorized());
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
    let mut editor = MonitorServiceClient::new(fixture.with_token(&editor));
    let spec = |url: &str| {
        let mut spec = api(url);
        if let Some(v1::monitor_spec::Kind::Http(http)) = &mut spec.kind {
            http.bearer = "hunter2".to_owned();
        }
        spec
    };
    let update = |url: &str, fields: &[&str]| v1::UpdateMonitorRequest {
        project: String::new(),
        r#ref: "api".to_owned(),
        monitor: create("api", spec(url)).monitor,
        update_mask: Some(prost_types::FieldMask {
            paths: fields
                .iter()
                .map(|field| format!("spec.http.{field}"))
                .collect(),
        }),
        ..Default::default()
    };
    admin
        .create_monitor(create("api", spec("https://example.com/")))
        .await
        .unwrap();

    let moved = update("https://other.example/", &["url"]);
    let rejected = editor.update_monitor(moved.clone()).await.unwrap_err();
    let violations = rejected.get_details_bad_request().unwrap().field_violations;
    assert_eq!(violations[0].field, "http.bearer");
    assert_eq!(
        fixture.engine.monitor("api").unwrap().spec.kind.host(),
        "example.com"
    );
    for allowed in [
        update("https://example.com/v2", &["url"]),
        update("https://example.org/", &["url", "bearer"]),
    ] {
        let saved = editor.update_monitor(allowed).await.unwrap().into_inner();
        assert!(!saved.advice.contains("secrets"), "{}", saved.advice);
    }

    let saved = admin.update_monitor(moved).await.unwrap().into_inner();
    assert_eq!(saved.target, "https://other.example/");
    assert!(
        saved.advice.contains("stored secrets (bearer)"),
        "{}",
        saved.advice
    );
    fixture.stop().await;
}

#[tokio::test]
async fn a_monitor_of_an_untrusted_project_goes_only_to_agents_that_restrict_it() {
    use vigilmon_common::id::ProjectId;
    use vigilmon_common::project::{Project, ProjectName};

    let fixture = Fixture::start().await;
    let old = fixture.agent_with_capabilities("eu-west", &["http"]).await;
    let new = fixture.agent("us-east").await;
    let project = Project {
        id: ProjectId::from_bytes([7; 16]),
        name: ProjectName::parse("acme").unwrap(),
        trusted: false,
        ..Project::default_project()
    };
    let actor = vigilmon_engine::engine::Actor::coordinator();
    fixture.engine.create_project(actor, project).await.unwrap();
    let request = v1::CreateMonitorRequest {
        project: "acme".to_owned(),
        monitor: Some(v1::Monitor {
            name: "site".to_owned(),
            spec: Some(api("https://example.com")),
            ..Default::default()
        }),
        ..Default::default()
    };
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let created = monitors.create_monitor(request).await.unwrap().into_inner();
    let because = &created.state.unwrap().regions[0].because;
    assert!(because.contains("too old"), "{because}");
    let assigned = |agent: &FakeAgent| {
        let directory = fixture.engine.directory().read();
        directory.agents()[&agent.id].monitors
    };
    assert_eq!((assigned(&old), assigned(&new)), (0, 1));
    fixture.stop().await;
}
