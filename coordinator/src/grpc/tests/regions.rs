//! Warnings about regions without agents, and region changes in many monitors.

use tonic::{Code, Status};
use vigilmon_common::name::Region;
use vigilmon_engine::engine::Actor;
use vigilmon_proto::v1;
use vigilmon_proto::v1::admin_service_client::AdminServiceClient;
use vigilmon_proto::v1::config_service_client::ConfigServiceClient;
use vigilmon_proto::v1::fleet_service_client::FleetServiceClient;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;

use super::fixture::Fixture;
use super::{api, create};

fn spec(regions: &[&str]) -> v1::MonitorSpec {
    v1::MonitorSpec {
        regions: regions.iter().map(|&region| region.to_owned()).collect(),
        ..api("https://example.com")
    }
}

async fn add(fixture: &Fixture, name: &str, spec: v1::MonitorSpec) -> v1::Monitor {
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    let created = monitors.create_monitor(create(name, spec)).await;
    created.unwrap().into_inner()
}

async fn add_token(fixture: &Fixture, region: &str) -> v1::AgentToken {
    let request = v1::CreateAgentTokenRequest {
        region: region.to_owned(),
        ..Default::default()
    };
    let mut fleet = FleetServiceClient::new(fixture.authorized());
    let created = fleet.create_agent_token(request).await.unwrap();
    created.into_inner().token.unwrap()
}

async fn reassign(
    fixture: &Fixture,
    (old, new): (&str, &str),
    dry_run: bool,
) -> Result<v1::ReassignRegionResponse, Status> {
    let request = v1::ReassignRegionRequest {
        old_region: old.to_owned(),
        new_region: new.to_owned(),
        dry_run,
        ..Default::default()
    };
    let mut config = ConfigServiceClient::new(fixture.authorized());
    Ok(config.reassign_region(request).await?.into_inner())
}

fn regions(fixture: &Fixture, monitor: &str) -> String {
    let monitor = fixture.engine.monitor(monitor).unwrap();
    let regions: Vec<_> = monitor.spec.regions.iter().map(|r| r.as_str()).collect();
    regions.join(",")
}

async fn region_findings(fixture: &Fixture) -> Vec<v1::Finding> {
    let mut admin = AdminServiceClient::new(fixture.authorized());
    let response = admin.diagnose(v1::DiagnoseRequest {}).await.unwrap();
    let mut findings = response.into_inner().findings;
    findings.retain(|one| one.check == "regions" && one.level() != v1::FindingLevel::Ok);
    findings
}

#[tokio::test]
async fn saving_a_monitor_warns_if_too_few_regions_have_agents() {
    let fixture = Fixture::start().await;
    let _agent = fixture.agent("a").await;
    // The default regions would omit a region that a token has created.
    let (by, b) = (Actor::coordinator(), Region::parse("b").unwrap());
    fixture.engine.add_region(by, b).await.unwrap();
    let warning = "the quorum (2 of 2 regions) cannot be reached because there is no agent in b";
    let added = add(&fixture, "api", spec(&[])).await;
    assert!(added.advice.contains(warning), "{}", added.advice);
    let covered = add(&fixture, "web", spec(&["a"])).await;
    assert!(!covered.advice.contains("no agent"), "{}", covered.advice);

    let request = v1::PlanRequest {
        configuration: Some(v1::Configuration {
            monitors: create("web", spec(&[])).monitor.into_iter().collect(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let mut config = ConfigServiceClient::new(fixture.authorized());
    let steps = config.plan(request).await.unwrap().into_inner().steps;
    assert!(steps[0].advice.contains(warning), "{steps:?}");
    fixture.stop().await;
}

#[tokio::test]
async fn revoking_the_last_agent_of_a_region_warns_about_its_monitors() {
    let fixture = Fixture::start().await;
    let (a, b) = (fixture.agent("a").await, fixture.agent("b").await);
    let _c = fixture.agent("c").await;
    add(&fixture, "api", spec(&[])).await;
    let mut fleet = FleetServiceClient::new(fixture.authorized());
    let spare = v1::RevokeAgentTokenRequest {
        project: String::new(),
        r#ref: add_token(&fixture, "a").await.id,
    };
    let revoked = fleet.revoke_agent_token(spare).await.unwrap().into_inner();
    assert_eq!(revoked.warning, "");

    let r#ref = a.id.to_string();
    let revoked = fleet
        .revoke_agent(v1::RevokeAgentRequest {
            project: String::new(),
            r#ref,
        })
        .await;
    let warning = revoked.unwrap().into_inner().warning;
    let expected = "a has no agent but is assigned to 1 monitor; start";
    assert!(warning.starts_with(expected), "{warning}");

    let r#ref = b.id.to_string();
    let agent = fleet
        .get_agent(v1::GetAgentRequest {
            project: String::new(),
            r#ref,
        })
        .await;
    let r#ref = agent.unwrap().into_inner().token;
    let revoked = fleet.revoke_agent_token(v1::RevokeAgentTokenRequest {
        project: String::new(),
        r#ref,
    });
    let warning = revoked.await.unwrap().into_inner().warning;
    assert!(warning.contains("api cannot reach a quorum"), "{warning}");
    fixture.stop().await;
}

#[tokio::test]
async fn an_idle_region_is_reported_until_it_is_assigned() {
    let fixture = Fixture::start().await;
    let _a = fixture.agent("a").await;
    assert_eq!(region_findings(&fixture).await, []);
    add(&fixture, "api", spec(&[])).await;
    let command = "vigilmon region assign b";
    assert!(add_token(&fixture, "b").await.warning.contains(command));
    let findings = region_findings(&fixture).await;
    assert!(
        findings[0]
            .text
            .starts_with("b has no agent and no monitors")
    );
    let _b = fixture.agent("b").await;
    let findings = region_findings(&fixture).await;
    let remedy = &findings[0].remedy;
    assert!(
        remedy.starts_with("if that agent can reach") && remedy.contains(command),
        "{remedy}"
    );

    let planned = reassign(&fixture, ("", "b"), true).await.unwrap();
    assert_eq!(regions(&fixture, "api"), "a");
    assert_eq!(reassign(&fixture, ("", "b"), false).await.unwrap(), planned);
    assert_eq!(regions(&fixture, "api"), "a,b");
    assert_eq!(region_findings(&fixture).await, []);
    let again = reassign(&fixture, ("", "b"), false).await.unwrap();
    assert_eq!((again.steps.len(), again.unchanged), (0, 1));
    fixture.stop().await;
}

#[tokio::test]
async fn a_region_change_lists_every_problem_and_changes_all_monitors_or_none() {
    let fixture = Fixture::start().await;
    for region in ["a", "b", "c"] {
        add_token(&fixture, region).await;
    }
    add(&fixture, "both", spec(&["a", "b"])).await;
    add(&fixture, "other", spec(&["b"])).await;
    for n in 0..20 {
        add(&fixture, &format!("only-{n}"), spec(&["a"])).await;
    }
    let problems = reassign(&fixture, ("a", ""), true).await.unwrap().problems;
    assert_eq!(problems.len(), 20);
    let rejected = reassign(&fixture, ("a", ""), false).await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    assert_eq!(regions(&fixture, "both"), "a,b");
    let unknown = reassign(&fixture, ("a", "typo"), false).await.unwrap_err();
    assert_eq!(unknown.code(), Code::NotFound);

    let replaced = reassign(&fixture, ("a", "c"), false).await.unwrap();
    assert_eq!((replaced.steps.len(), replaced.unchanged), (21, 1));
    let after = ["both", "other", "only-0"].map(|name| regions(&fixture, name));
    assert_eq!(after, ["b,c", "b", "c"]);
    fixture.stop().await;
}
