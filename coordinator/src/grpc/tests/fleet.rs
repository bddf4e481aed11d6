//! Agents, regions and their tokens.

use std::time::Duration;

use tokio::sync::mpsc;
use tonic::Code;
use vigilmon_common::id::{BootId, SessionId};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::session::messages::Health;
use vigilmon_engine::engine::{Actor, ConnectingAgent, SESSION_QUEUE};
use vigilmon_proto::v1;
use vigilmon_proto::v1::admin_service_client::AdminServiceClient;
use vigilmon_proto::v1::fleet_service_client::FleetServiceClient;
use vigilmon_runtime::exposition::Format;

use super::fixture::Fixture;
use crate::fast_clock::FastClock;

#[tokio::test]
async fn the_fleet_is_listed_and_its_tokens_revoked() {
    let fixture = Fixture::start().await;
    let agent = fixture.agent("us-east").await;
    let mut fleet = FleetServiceClient::new(fixture.authorized());
    let all = fleet
        .list_agents(v1::ListAgentsRequest::default())
        .await
        .unwrap()
        .into_inner();
    assert_eq!(all.agents[0].id, agent.id.to_string());
    assert_eq!(all.agents[0].state(), v1::AgentState::Connected);
    let regions = fleet
        .list_regions(v1::ListRegionsRequest {
            project: String::new(),
        })
        .await
        .unwrap()
        .into_inner()
        .regions;
    assert_eq!(
        (
            regions[0].display_name.as_str(),
            regions[0].agents_connected
        ),
        ("US-East", 1)
    );

    let created = fleet
        .create_agent_token(v1::CreateAgentTokenRequest {
            region: "eu-west".to_owned(),
            label: "rack 7".to_owned(),
            ..Default::default()
        })
        .await
        .unwrap()
        .into_inner();
    assert!(created.secret.starts_with("vta_"));
    assert!(fixture.engine.agent_token(&created.secret).is_some());
    let id = created.token.unwrap().id;
    let revoke = |reference: &str| v1::RevokeAgentTokenRequest {
        project: String::new(),
        r#ref: reference.to_owned(),
    };
    let revoked = fleet
        .revoke_agent_token(revoke(&id))
        .await
        .unwrap()
        .into_inner();
    assert!(revoked.revoke_time.is_some());
    assert!(fixture.engine.agent_token(&created.secret).is_none());
    let unknown = fleet
        .revoke_agent_token(revoke("nothing"))
        .await
        .unwrap_err();
    assert_eq!(unknown.code(), Code::NotFound);
    let bad = v1::CreateAgentTokenRequest {
        region: "EU WEST".to_owned(),
        ..Default::default()
    };
    let rejected = fleet.create_agent_token(bad).await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    let without_join = v1::CreateAgentTokenRequest {
        region: "eu-west".to_owned(),
        system_ca: true,
        ..Default::default()
    };
    let rejected = fleet.create_agent_token(without_join).await.unwrap_err();
    assert!(
        rejected.message().contains("only to join tokens"),
        "{rejected}"
    );
    fixture.stop().await;
}

#[tokio::test]
async fn an_ambiguous_agent_reference_fails_and_lists_the_ids() {
    let fixture = Fixture::start().await;
    let agents = [
        fixture.agent("us-east").await,
        fixture.agent("us-east").await,
    ];
    let ids = agents.each_ref().map(|agent| agent.id.to_string());
    let mut fleet = FleetServiceClient::new(fixture.authorized());
    let get = |text: &str| v1::GetAgentRequest {
        project: String::new(),
        r#ref: text.to_owned(),
    };
    let revoke = |text: &str| v1::RevokeAgentRequest {
        project: String::new(),
        r#ref: text.to_owned(),
    };
    let get_error = fleet.get_agent(get("us-east-1")).await.unwrap_err();
    let revoke_error = fleet.revoke_agent(revoke("us-east-1")).await.unwrap_err();
    for rejected in [get_error, revoke_error] {
        assert_eq!(rejected.code(), Code::FailedPrecondition);
        for id in &ids {
            let named = format!("{id} (us-east, connected)");
            assert!(rejected.message().contains(&named), "{rejected}");
        }
    }
    let missing = fleet.get_agent(get("us-east-2")).await.unwrap_err();
    assert_eq!(missing.code(), Code::NotFound);

    let by_prefix = fleet.get_agent(get(&ids[0][..12])).await.unwrap();
    assert_eq!(by_prefix.into_inner().id, ids[0]);
    let revoked = fleet.revoke_agent(revoke(&ids[0])).await.unwrap();
    assert_eq!(revoked.into_inner().state(), v1::AgentState::Revoked);
    let left = fleet.get_agent(get("us-east-1")).await.unwrap();
    assert_eq!(
        left.into_inner().id,
        ids[1],
        "the name now refers to the remaining agent"
    );
    fixture.stop().await;
}

#[tokio::test]
async fn reported_lateness_is_the_maximum_of_connected_agents() {
    let fixture = Fixture::start().await;
    let (east, west) = (
        fixture.agent("us-east").await,
        fixture.agent("eu-west").await,
    );
    for (agent, secs) in [(&east, 3), (&west, 1)] {
        let health = Health {
            lateness_max: Duration::from_secs(secs),
            ..Health::default()
        };
        fixture
            .engine
            .record_agent_status(agent.id, Some(health), None);
    }
    let shown = async || {
        let text = fixture
            .engine
            .render_metrics(Format::OpenMetrics)
            .await
            .unwrap();
        let mut lines = text.lines();
        let line = lines.find_map(|line| line.strip_prefix("vigilmon_agent_lateness_seconds "));
        line.map(str::to_owned)
    };
    assert_eq!(shown().await.as_deref(), Some("3.0"));
    east.disconnect().await;
    assert!(fixture.engine.is_responsive().await);
    assert_eq!(shown().await.as_deref(), Some("1.0"));
    fixture.stop().await;
}

#[tokio::test]
async fn doctor_warns_before_and_after_an_agent_token_expires() {
    const DAY: Duration = Duration::from_hours(24);
    let clock = FastClock::start();
    let fixture = Fixture::start_with_clock(clock.clone()).await;
    let _permanent = fixture.agent("us-east").await;
    let region = Region::parse("eu-west").unwrap();
    let create = async || {
        let (actor, ttl) = (Actor::coordinator(), Some(DAY * 30));
        let created = fixture
            .engine
            .create_agent_token(actor, region.clone(), String::new(), ttl);
        created.await.unwrap().0
    };
    let (token, _unused) = (create().await, create().await);
    let connecting = ConnectingAgent {
        token: token.id,
        name: Name::parse("rack-7").unwrap(),
        region: region.clone(),
        boot: BootId::from_bytes([1; 16]),
        build: "test".to_owned(),
        capabilities: Vec::new(),
        session: SessionId::from_bytes([3; 16]),
    };
    let (sender, _inbox) = mpsc::channel(SESSION_QUEUE);
    fixture
        .engine
        .connect(connecting, None, sender)
        .await
        .unwrap();
    let warnings = async || {
        let mut admin = AdminServiceClient::new(fixture.authorized());
        let response = admin.diagnose(v1::DiagnoseRequest::default()).await;
        let mut findings = response.unwrap().into_inner().findings;
        findings.retain(|finding| finding.text.starts_with("the token of"));
        findings
    };
    assert_eq!(warnings().await, []);

    for expected in ["expires at", "expired at"] {
        clock.skip(DAY * 20);
        let [warning] = warnings().await.try_into().unwrap();
        assert_eq!(warning.level(), v1::FindingLevel::Warn);
        let expected = format!("rack-7 in eu-west {expected}");
        assert!(warning.text.contains(&expected), "{warning:?}");
        assert!(warning.remedy.contains(&token.id.to_string()));
    }

    let revoke = v1::RevokeAgentTokenRequest {
        project: String::new(),
        r#ref: token.id.to_string(),
    };
    let mut fleet = FleetServiceClient::new(fixture.authorized());
    fleet.revoke_agent_token(revoke).await.unwrap();
    assert_eq!(warnings().await, []);
    drop(fleet);
    fixture.stop().await;
}

#[tokio::test]
async fn all_problems_of_an_agent_token_request_are_listed_without_misplaced_tokens() {
    let fixture = Fixture::start().await;
    let digits = "0".repeat(32);
    let request = v1::CreateAgentTokenRequest {
        region: format!("vta_{digits}"),
        agent_name: format!("vta_{digits}"),
        label: format!("replaces vtk_{digits}"),
        ttl: Some(prost_types::Duration::default()),
        ..Default::default()
    };
    let mut fleet = FleetServiceClient::new(fixture.authorized());
    let status = fleet.create_agent_token(request).await.unwrap_err();
    let details = tonic_types::StatusExt::get_details_bad_request(&status).unwrap();
    let fields: Vec<_> = details
        .field_violations
        .iter()
        .map(|it| &it.field)
        .collect();
    assert_eq!(fields, ["region", "agent_name", "label", "ttl"]);
    assert!(!format!("{status} {details:?}").contains(&digits));
}
