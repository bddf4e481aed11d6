//! Pagination of monitors, heartbeats and uptime reports.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_engine::engine::Actor;
use vigilmon_proto::convert::duration;
use vigilmon_proto::v1;
use vigilmon_proto::v1::heartbeat_service_client::HeartbeatServiceClient;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;
use vigilmon_proto::v1::result_service_client::ResultServiceClient;

use super::fixture::Fixture;
use super::{api, create};

fn team(name: &str) -> HashMap<String, String> {
    [("team".to_owned(), name.to_owned())].into()
}

async fn add_monitor(fixture: &Fixture, name: &str, team_name: &str) {
    let spec = v1::MonitorSpec {
        labels: team(team_name),
        ..api("https://example.com")
    };
    let mut client = MonitorServiceClient::new(fixture.authorized());
    client.create_monitor(create(name, spec)).await.unwrap();
}

async fn add_heartbeat(fixture: &Fixture, name: &str, team_name: &str) {
    let every = duration(Duration::from_hours(1));
    let request = v1::CreateHeartbeatRequest {
        heartbeat: Some(v1::Heartbeat {
            name: name.to_owned(),
            spec: Some(v1::HeartbeatSpec {
                schedule: Some(v1::heartbeat_spec::Schedule::Every(every)),
                labels: team(team_name),
                ..Default::default()
            }),
            ..Default::default()
        }),
        ..Default::default()
    };
    let mut client = HeartbeatServiceClient::new(fixture.authorized());
    client.create_heartbeat(request).await.unwrap();
}

/// Sorted by name: `Z`, `a`, `b-job`, `c`, `d`, `e-job`, `f-job`, `öl`, `支付`.
async fn populated_fixture() -> Fixture {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("us-east").await;
    for name in ["支付", "a", "öl", "d"] {
        add_monitor(&fixture, name, "web").await;
    }
    for name in ["c", "Z"] {
        add_monitor(&fixture, name, "mail").await;
    }
    for (name, team_name) in [("f-job", "web"), ("b-job", "web"), ("e-job", "mail")] {
        add_heartbeat(&fixture, name, team_name).await;
    }
    fixture
}

/// The names on a page of two monitors, and the total.
async fn monitors(
    fixture: &Fixture,
    labels: HashMap<String, String>,
    token: &str,
    skip: i32,
) -> (String, i32) {
    let request = v1::ListMonitorsRequest {
        page_size: 2,
        page_token: token.to_owned(),
        labels,
        skip,
        ..Default::default()
    };
    let mut client = MonitorServiceClient::new(fixture.authorized());
    let page = client.list_monitors(request).await.unwrap().into_inner();
    let names: Vec<String> = page.monitors.into_iter().map(|it| it.name).collect();
    (names.join(" "), page.total_size)
}

#[tokio::test]
async fn a_page_starts_after_its_token_and_skips_only_matching_monitors() {
    let scene = populated_fixture().await;
    for (labels, token, skip, names, total) in [
        (HashMap::new(), "", 0, "Z a", 6),
        (HashMap::new(), "n:d", 0, "öl 支付", 6),
        (HashMap::new(), "n:öl", 0, "支付", 6),
        (HashMap::new(), "n:支付", 0, "", 6),
        (HashMap::new(), "n:b/not a name", 0, "c d", 6),
        (HashMap::new(), "n:a", 1, "d öl", 6),
        (HashMap::new(), "", i32::MAX, "", 6),
        (team("web"), "", 1, "d öl", 4),
        (team("web"), "n:a", 2, "支付", 4),
        (team("mail"), "n:Z", 0, "c", 2),
        (team("none"), "", 0, "", 0),
    ] {
        let page = monitors(&scene, labels, token, skip).await;
        assert_eq!(page, (names.to_owned(), total), "{token} {skip}");
    }
    scene.stop().await;
}

#[tokio::test]
async fn the_total_of_a_filtered_list_follows_changes_between_pages() {
    let scene = populated_fixture().await;
    let web = async |token| monitors(&scene, team("web"), token, 0).await;
    assert_eq!(web("").await, ("a d".to_owned(), 4));

    let removal = scene
        .engine
        .remove_monitor(Actor::coordinator(), "d", None, Vec::new());
    removal.await.unwrap();
    assert_eq!(web("n:d").await, ("öl 支付".to_owned(), 3));

    add_monitor(&scene, "e", "web").await;
    assert_eq!(web("n:d").await, ("e öl".to_owned(), 4));
    scene.stop().await;
}

#[tokio::test]
async fn pages_of_one_filter_share_one_scan_of_the_labels() {
    let scene = populated_fixture().await;
    let labeled = || scene.engine.directory().read().labeled(&team("web"));
    let first = labeled();
    monitors(&scene, team("web"), "n:a", 0).await;
    monitors(&scene, team("mail"), "", 0).await;
    assert!(Arc::ptr_eq(&first, &labeled()));
    scene.stop().await;
}

#[tokio::test]
async fn heartbeats_are_paged_and_counted_without_the_monitors() {
    let scene = populated_fixture().await;
    let list = async |labels, statuses: &[v1::HeartbeatStatus], token: &str| {
        let request = v1::ListHeartbeatsRequest {
            page_size: 1,
            page_token: token.to_owned(),
            labels,
            statuses: statuses.iter().map(|it| i32::from(*it)).collect(),
            ..Default::default()
        };
        let mut client = HeartbeatServiceClient::new(scene.authorized());
        let page = client.list_heartbeats(request).await.unwrap().into_inner();
        let names: String = page.heartbeats.into_iter().map(|it| it.name).collect();
        format!("{names} of {}", page.total_size)
    };
    let (new, down) = ([v1::HeartbeatStatus::New], [v1::HeartbeatStatus::Down]);
    assert_eq!(list(HashMap::new(), &[], "n:b-job").await, "e-job of 3");
    assert_eq!(list(team("web"), &[], "n:b-job").await, "f-job of 2");
    assert_eq!(list(team("web"), &new, "").await, "b-job of 2");
    assert_eq!(list(team("web"), &down, "").await, " of 0");

    add_heartbeat(&scene, "c-job", "web").await;
    assert_eq!(list(team("web"), &[], "n:b-job").await, "c-job of 3");
    let removal = scene
        .engine
        .remove_heartbeat(Actor::coordinator(), "b-job", None, Vec::new());
    removal.await.unwrap();
    assert_eq!(list(team("web"), &[], "n:b-job").await, "c-job of 2");
    scene.stop().await;
}

#[tokio::test]
async fn an_uptime_report_merges_monitors_and_heartbeats_at_every_page_size() {
    let scene = populated_fixture().await;
    let mut client = ResultServiceClient::new(scene.authorized());
    for page_size in 1..=10 {
        let (mut names, mut page_token) = (Vec::new(), String::new());
        loop {
            let request = v1::GetUptimeRequest {
                page_size,
                page_token,
                ..Default::default()
            };
            let page = client.get_uptime(request).await.unwrap().into_inner();
            names.extend(page.uptimes.into_iter().map(|it| it.name));
            page_token = page.next_page_token;
            if page_token.is_empty() {
                break;
            }
        }
        assert_eq!(
            names.join(" "),
            "Z a b-job c d e-job f-job öl 支付",
            "{page_size}"
        );
    }
    scene.stop().await;
}
