//! Uptime reports: monitor selection and validation of the period.

use std::time::Duration;

use tonic::{Code, Status};
use tonic_types::StatusExt;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;
use vigilmon_proto::v1::heartbeat_service_client::HeartbeatServiceClient;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;
use vigilmon_proto::v1::result_service_client::ResultServiceClient;

use super::fixture::Fixture;
use super::{api, create, get};

/// Fetches all pages of a report. `since` and `until` are in days before now.
async fn fetch_uptime(
    fixture: &Fixture,
    refs: &[&str],
    (since, until): (Option<i64>, Option<i64>),
) -> Result<Vec<v1::Uptime>, Status> {
    let now = fixture.engine.clock().now();
    let at = |days: i64| timestamp(now.moved(-days * 86_400_000));
    let mut results = ResultServiceClient::new(fixture.authorized());
    let mut found = Vec::new();
    let mut page_token = String::new();
    loop {
        let request = v1::GetUptimeRequest {
            refs: refs.iter().map(ToString::to_string).collect(),
            since: since.map(at),
            until: until.map(at),
            page_size: 1,
            page_token,
            ..Default::default()
        };
        let page = results.get_uptime(request).await?.into_inner();
        found.extend(page.uptimes);
        page_token = page.next_page_token;
        if page_token.is_empty() {
            return Ok(found);
        }
    }
}

async fn populated_fixture() -> Fixture {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let created = monitors.create_monitor(create("shop", api("https://example.com")));
    created.await.unwrap();
    let mut heartbeats = HeartbeatServiceClient::new(fixture.authorized());
    let every = prost_types::Duration {
        seconds: 3600,
        nanos: 0,
    };
    let heartbeat = v1::Heartbeat {
        name: "backup".to_owned(),
        spec: Some(v1::HeartbeatSpec {
            schedule: Some(v1::heartbeat_spec::Schedule::Every(every)),
            ..Default::default()
        }),
        ..Default::default()
    };
    let request = v1::CreateHeartbeatRequest {
        heartbeat: Some(heartbeat),
        ..Default::default()
    };
    heartbeats.create_heartbeat(request).await.unwrap();
    fixture
}

#[tokio::test]
async fn a_report_has_the_requested_monitors_or_all_sorted_by_name() {
    let scene = populated_fixture().await;
    let names = async |refs: &[&str]| -> Vec<String> {
        let found = fetch_uptime(&scene, refs, (None, None)).await.unwrap();
        found.into_iter().map(|one| one.name).collect()
    };
    assert_eq!(names(&[]).await, ["backup", "shop"]);
    assert_eq!(names(&["shop"]).await, ["shop"]);
    let id = scene.engine.monitor("shop").unwrap().id.to_string();
    assert_eq!(names(&["shop", "backup", &id]).await, ["backup", "shop"]);

    let rejected = fetch_uptime(&scene, &["shp", "shop", "bckup"], (None, None)).await;
    let rejected = rejected.unwrap_err();
    assert_eq!(rejected.code(), Code::NotFound);
    let expected = "no monitor or heartbeat is named `shp` or `bckup`";
    assert_eq!(rejected.message(), expected);

    // The job has never pinged, so it has no uptime.
    let backup = fetch_uptime(&scene, &["backup"], (None, None))
        .await
        .unwrap();
    assert_eq!((backup[0].uptime_percent, backup[0].outages), (None, 0));
    let mut monitors = MonitorServiceClient::new(scene.authorized());
    let shop = monitors.get_monitor(get("shop")).await.unwrap();
    let spans = shop.into_inner().uptime.into_iter().map(|one| one.span);
    assert_eq!(spans.collect::<Vec<_>>(), ["24h", "7d", "30d", "90d"]);
    scene.stop().await;
}

#[tokio::test]
async fn an_invalid_period_is_rejected_with_a_remedy() {
    let scene = populated_fixture().await;
    let refused = async |since, until| {
        let refused = fetch_uptime(&scene, &[], (since, until)).await.unwrap_err();
        assert_eq!(refused.code(), Code::InvalidArgument);
        let details = refused.get_error_details();
        let field = details.bad_request().unwrap().field_violations[0].clone();
        assert_eq!(field.field, "since");
        field.description
    };
    let future = refused(Some(-1), None).await;
    assert!(
        future.contains("is in the future; specify a time"),
        "{future}"
    );
    let future = refused(Some(-1), Some(-2)).await;
    assert!(future.contains("is in the future"), "{future}");
    let reversed = refused(Some(5), Some(9)).await;
    assert!(reversed.contains("is not before the end"), "{reversed}");
    assert!(reversed.contains("specify an earlier start"), "{reversed}");

    // The end may be in the future. Without a start, the period is the month before the end.
    let year = fetch_uptime(&scene, &["shop"], (Some(300), Some(-60)))
        .await
        .unwrap();
    let now = scene.engine.clock().now();
    let until = vigilmon_proto::convert::time(&year[0].until.unwrap());
    assert!(until <= now && now.since(until) < Duration::from_mins(1));
    fetch_uptime(&scene, &["shop"], (None, Some(100)))
        .await
        .unwrap();
    scene.stop().await;
}
