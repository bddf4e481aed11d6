//! Incidents and results.

use std::time::Duration;

use tonic::Code;
use tonic_types::StatusExt;
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{Incident, IncidentStatus};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::outcome::Outcome;
use vigilmon_proto::v1;
use vigilmon_proto::v1::incident_service_client::IncidentServiceClient;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;
use vigilmon_proto::v1::result_service_client::ResultServiceClient;
use vigilmon_store::HistoryRecord;

use super::fixture::{FakeAgent, Fixture, TEST_TIMEOUT, down};
use super::{api, create};

/// Creates a monitor that is down in its only region. Returns the agent, the monitor and the ID of
/// the open incident.
async fn start_outage(fixture: &Fixture) -> (FakeAgent, std::sync::Arc<Monitor>, String) {
    start_outage_with(fixture, api("https://example.com")).await
}

/// Like `start_outage`, with a custom monitor spec.
async fn start_outage_with(
    fixture: &Fixture,
    spec: v1::MonitorSpec,
) -> (FakeAgent, std::sync::Arc<Monitor>, String) {
    let agent = fixture.agent("us-east").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    monitors.create_monitor(create("api", spec)).await.unwrap();
    let monitor = fixture.engine.monitor("api").unwrap();
    let check_hash = monitor.spec.check_hash();
    let now = fixture.engine.clock().now();
    let at = |secs| now - Duration::from_secs(secs);
    let up = agent.result(monitor.id, check_hash, at(9), Outcome::Up);
    let first = agent.result(monitor.id, check_hash, at(6), down());
    let second = agent.result(monitor.id, check_hash, at(2), down());
    agent.report(vec![up, first, second]).await;
    let mut incidents = IncidentServiceClient::new(fixture.authorized());
    let open = v1::ListIncidentsRequest {
        open_only: true,
        ..Default::default()
    };
    let found = tokio::time::timeout(TEST_TIMEOUT, async {
        loop {
            let list = incidents
                .list_incidents(open.clone())
                .await
                .unwrap()
                .into_inner();
            match list.incidents.into_iter().next() {
                Some(incident) => return incident,
                None => tokio::task::yield_now().await,
            }
        }
    });
    let incident = found
        .await
        .expect("two consecutive failures open an incident");
    (agent, monitor, incident.id)
}

#[tokio::test]
async fn the_evidence_includes_the_capability_that_a_region_lacked() {
    let fixture = Fixture::start().await;
    let _old = fixture.agent_with_capabilities("eu-west", &["http"]).await;
    let mut spec = api("https://example.com");
    spec.quorum = "any".to_owned();
    if let Some(v1::monitor_spec::Kind::Http(http)) = &mut spec.kind {
        http.connect_to = "1.1.1.1:8443".to_owned();
    }
    let (_agent, _, id) = start_outage_with(&fixture, spec).await;
    let no_vote_reason = async || {
        let explain = v1::ExplainIncidentRequest {
            r#ref: id.clone(),
            ..Default::default()
        };
        let mut incidents = IncidentServiceClient::new(fixture.authorized());
        let explained = incidents.explain(explain).await.unwrap().into_inner();
        let evidence = explained.incident.unwrap().transitions[0].evidence.clone();
        let regions = evidence.unwrap().regions;
        assert_eq!(regions[0].region, "eu-west");
        regions[0].because.clone()
    };
    let original = no_vote_reason().await;
    assert!(
        original.contains("too old to support http.connect_to"),
        "{original}"
    );
    // Later changes do not alter the recorded evidence.
    let _newer = fixture.agent("eu-west").await;
    assert_eq!(no_vote_reason().await, original);
    fixture.stop().await;
}

#[tokio::test]
async fn an_incident_is_shown_explained_acknowledged_and_resolved() {
    let fixture = Fixture::start().await;
    let (_agent, monitor, id) = start_outage(&fixture).await;
    let mut incidents = IncidentServiceClient::new(fixture.authorized());
    let about = v1::ListIncidentsRequest {
        monitor: "api".to_owned(),
        ..Default::default()
    };
    let list = incidents
        .list_incidents(about)
        .await
        .unwrap()
        .into_inner()
        .incidents;
    assert_eq!(list.len(), 1);
    assert!(
        list[0].transitions.is_empty(),
        "a list omits the transitions"
    );
    assert_eq!(list[0].reason.as_ref().unwrap().code, "http_status");
    assert_eq!(list[0].regions.as_ref().unwrap().failing, ["us-east"]);
    assert_eq!(list[0].url, format!("http://127.0.0.1:8440/incidents/{id}"));

    let explain = v1::ExplainIncidentRequest {
        r#ref: id.clone(),
        ..Default::default()
    };
    let explained = incidents
        .explain(explain)
        .await
        .unwrap()
        .into_inner()
        .incident
        .unwrap();
    let evidence = explained.transitions[0].evidence.as_ref().unwrap();
    assert_eq!(evidence.regions[0].region, "us-east");
    assert!(!evidence.rule.is_empty());

    let note = "looking".to_owned();
    let ack = v1::AcknowledgeIncidentRequest {
        r#ref: id.clone(),
        note,
        ..Default::default()
    };
    let acknowledged = incidents.acknowledge(ack).await.unwrap().into_inner();
    assert_eq!(acknowledged.status(), v1::IncidentStatus::Acknowledged);
    assert_eq!(acknowledged.acknowledged_by, "tester");

    let resolve = |force| v1::ResolveIncidentRequest {
        r#ref: id.clone(),
        force,
        ..Default::default()
    };
    let rejected = incidents.resolve(resolve(false)).await.unwrap_err();
    assert_eq!(rejected.code(), Code::FailedPrecondition);
    let info = rejected.get_details_error_info().unwrap();
    assert!(info.metadata.contains_key("hint"), "{info:?}");
    let closed = incidents.resolve(resolve(true)).await.unwrap().into_inner();
    assert_eq!(closed.status(), v1::IncidentStatus::Resolved);
    assert_eq!(closed.resolution(), v1::Resolution::Forced);

    let unknown = v1::GetIncidentRequest {
        r#ref: "no-id".to_owned(),
        ..Default::default()
    };
    assert_eq!(
        incidents.get_incident(unknown).await.unwrap_err().code(),
        Code::NotFound
    );
    assert_eq!(monitor.spec.name.as_str(), "api");
    fixture.stop().await;
}

#[tokio::test]
async fn an_archived_incident_is_found_by_id_prefix() {
    let fixture = Fixture::start().await;
    let (_agent, _, id) = start_outage(&fixture).await;
    let recent = fixture.engine.incident(id.parse().unwrap()).unwrap();
    let old = |bytes: [u8; 16]| {
        let mut old = Incident::clone(&recent);
        old.id = IncidentId::from_bytes(bytes);
        HistoryRecord::Incident(Box::new(old))
    };
    let (mut first, mut second) = ([0xfe; 16], [0xfe; 16]);
    (first[15], second[15]) = (1, 2);
    let history = &fixture.engine.stores().history;
    history.record(vec![old(first)]).await.unwrap();

    let mut incidents = IncidentServiceClient::new(fixture.authorized());
    let mut get = async |prefix: &str| {
        let request = v1::GetIncidentRequest {
            r#ref: prefix.to_owned(),
            ..Default::default()
        };
        let found = incidents.get_incident(request).await;
        found
            .map(|found| found.into_inner().id)
            .map_err(|rejected| rejected.code())
    };
    let expected = IncidentId::from_bytes(first).to_string();
    assert_eq!(get("FEFE").await, Ok(expected));
    assert_eq!(
        get("fe").await,
        Err(Code::NotFound),
        "the ID prefix is too short"
    );
    history.record(vec![old(second)]).await.unwrap();
    assert_eq!(get("fefe").await, Err(Code::FailedPrecondition));
    assert_eq!(get(&id[..8]).await, Ok(id.clone()));
    fixture.stop().await;
}

#[tokio::test]
async fn pages_interleave_the_incidents_of_the_state_and_the_history() {
    let fixture = Fixture::start().await;
    let (_agent, _, id) = start_outage(&fixture).await;
    let newest = fixture.engine.incident(id.parse().unwrap()).unwrap();
    let (state, history) = (
        &fixture.engine.project.incidents,
        &fixture.engine.stores().history,
    );
    let (mut all, mut open) = (vec![id.clone()], vec![id]);
    // Pairs of incidents share a timestamp, and the total exceeds one batch of history reads.
    for age in 2..80_u8 {
        let mut one = Incident::clone(&newest);
        one.id = IncidentId::from_bytes([u8::MAX - age; 16]);
        one.decided_at = newest.decided_at.moved(-i64::from(age / 2));
        all.push(one.id.to_string());
        if age % 3 == 0 {
            state.put(one.clone());
        }
        if age % 9 == 0 {
            open.push(one.id.to_string());
            continue;
        }
        one.status = IncidentStatus::Resolved;
        if age % 3 == 0 {
            state.put(one);
        } else {
            let archived = HistoryRecord::Incident(Box::new(one));
            history.record(vec![archived]).await.unwrap();
        }
    }

    let mut incidents = IncidentServiceClient::new(fixture.authorized());
    for (open_only, expected) in [(false, all), (true, open)] {
        for (page_size, skip) in [(1, 0_u8), (4, 0), (4, 5), (100, 3)] {
            let mut request = v1::ListIncidentsRequest {
                open_only,
                page_size,
                skip: skip.into(),
                ..Default::default()
            };
            let mut listed = Vec::new();
            loop {
                let page = incidents.list_incidents(request.clone()).await;
                let page = page.unwrap().into_inner();
                listed.extend(page.incidents.into_iter().map(|it| it.id));
                (request.page_token, request.skip) = (page.next_page_token, 0);
                if request.page_token.is_empty() {
                    break;
                }
            }
            assert_eq!(listed, expected[usize::from(skip)..], "{page_size} {skip}");
        }
    }
    fixture.stop().await;
}

#[tokio::test]
async fn results_are_listed_newest_first_each_once() {
    let fixture = Fixture::start().await;
    let (_agent, _, _) = start_outage(&fixture).await;
    let mut results = ResultServiceClient::new(fixture.authorized());
    let mut outcomes = Vec::new();
    let mut page_token = String::new();
    loop {
        let list = v1::ListResultsRequest {
            monitor: "api".to_owned(),
            page_size: 1,
            page_token,
            ..Default::default()
        };
        let page = results.list_results(list).await.unwrap().into_inner();
        outcomes.extend(page.results.iter().map(v1::CheckResult::outcome));
        assert!(page.results.iter().all(|one| one.region == "us-east"));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    assert_eq!(
        outcomes,
        [v1::Outcome::Down, v1::Outcome::Down, v1::Outcome::Up]
    );
    fixture.stop().await;
}

#[tokio::test]
async fn response_times_are_those_of_successful_checks() {
    let fixture = Fixture::start().await;
    let (_agent, _, _) = start_outage(&fixture).await;
    let mut results = ResultServiceClient::new(fixture.authorized());
    let request = v1::GetResponseTimesRequest {
        monitor: "api".to_owned(),
        ..Default::default()
    };
    let response = results.get_response_times(request.clone()).await;
    let response = response.unwrap().into_inner();
    let [region] = &response.regions[..] else {
        panic!("{response:?}");
    };
    assert_eq!(region.region, "us-east");
    let whole = region.whole.as_ref().unwrap();
    assert_eq!((whole.count, region.points.len()), (1, 1));
    assert_eq!(whole.median, region.points[0].median);

    // The future part of the period is not scanned.
    let endless = v1::GetResponseTimesRequest {
        until: Some(prost_types::Timestamp {
            seconds: i64::MAX,
            nanos: 0,
        }),
        ..request.clone()
    };
    let endless = results.get_response_times(endless).await.unwrap();
    assert_eq!(endless.into_inner().regions.len(), 1);

    let other_region = v1::GetResponseTimesRequest {
        region: "eu-west".to_owned(),
        ..request.clone()
    };
    let response = results.get_response_times(other_region).await.unwrap();
    assert!(response.into_inner().regions.is_empty());
    let backwards = v1::GetResponseTimesRequest {
        until: Some(prost_types::Timestamp::default()),
        since: Some(prost_types::Timestamp::default()),
        ..request
    };
    let rejected = results.get_response_times(backwards).await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    fixture.stop().await;
}
