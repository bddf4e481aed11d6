//! Metrics derived from the engine's state.

use vigilmon_proto::v1;
use vigilmon_proto::v1::fleet_service_client::FleetServiceClient;
use vigilmon_runtime::exposition::Format;

use super::fixture::Fixture;

/// The connected, lost and revoked agents of the region `eu`.
async fn agents(fixture: &Fixture) -> [i64; 3] {
    assert!(fixture.engine.is_responsive().await);
    let text = fixture
        .engine
        .render_metrics(Format::OpenMetrics)
        .await
        .unwrap();
    ["connected", "lost", "revoked"].map(|state| {
        let series = format!("vigilmon_region_agents{{region=\"eu\",state=\"{state}\"}} ");
        let value = text.lines().find_map(|line| line.strip_prefix(&series));
        value.expect("every state is exported").parse().unwrap()
    })
}

#[tokio::test]
async fn a_region_exports_every_agent_state_from_its_creation() {
    let fixture = Fixture::start().await;
    let mut fleet = FleetServiceClient::new(fixture.authorized());
    let token = v1::CreateAgentTokenRequest {
        region: "eu".to_owned(),
        ..Default::default()
    };
    fleet.create_agent_token(token).await.unwrap();
    assert_eq!(agents(&fixture).await, [0, 0, 0]);

    let agent = fixture.agent("eu").await;
    assert_eq!(agents(&fixture).await, [1, 0, 0]);
    agent.disconnect().await;
    assert_eq!(agents(&fixture).await, [0, 1, 0]);

    let r#ref = agent.id.to_string();
    let revoke = v1::RevokeAgentRequest {
        project: String::new(),
        r#ref,
    };
    fleet.revoke_agent(revoke).await.unwrap();
    assert_eq!(agents(&fixture).await, [0, 0, 1]);
    fixture.stop().await;
}
